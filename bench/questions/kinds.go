package questions

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// Pair is a question beside a comparable one, which must not be much faster. Both need events with details.
type Pair struct {
	Name       string
	Text       string
	Comparable string
}

// MaxRatio is how many times as long as the comparable question a question may take.
const MaxRatio = 3

const (
	halfMonth = " from 2026-05-16 to 2026-05-31"
	funnel    = "funnel " + shopping + " within 7d"
	orders    = " of purchase_completed"
	trial     = "experiment variant exposure experiment_viewed goal purchase_completed"
	credit    = "attribution purchase_completed by context.campaign touch page_viewed"
)

// Pairs returns one or more questions for each part of the query language.
func Pairs() []Pair {
	list := []Pair{
		{"formula", "trend 100 * users of purchase_completed / users of page_viewed by context.country", "trend users of page_viewed by context.country"},
		{"revenue per user", "trend sum(price) of purchase_completed / users of any every day", "trend users of any by context.device every day"},
		{"share of the total", "trend 100 * count / count total of any by context.country", "trend count of any by context.country"},
		{"rolling users", "trend users rolling 7d of any every day", "trend users of any by context.device every day"},
		{"cumulative sum", "trend sum(price) cumulative of any every day", "trend sum(price) of any every day"},
		{"first time", "trend users of purchase_completed first time every week", "trend users of purchase_completed by context.device every week"},
		{"first time of any", "trend users of any first time every week", "trend users of any by context.device every week"},
		{"weekday and hour", "trend count of any by weekday(timestamp), hour(timestamp) limit 168", "trend count of any by context.device, context.country limit 168"},
		{"days since signup", "trend count of any by days_since(user.createdAt)", "trend count of any by user.plan"},
		{"number ranges", "trend count of any by bucket(price, 10)", "trend count of any by productId"},
		{"route of a URL", "trend count of any by route(context.page.url)", "trend count of any by context.page.path"},
		{"first value of a person", "trend count of any by initial(context.campaign)", "trend count of any by user.plan"},
		{"latest value of a person", "trend users of any by latest(context.country)", "trend users of any by context.country"},
		{"by cohort", "trend users of any by user in (users of search)", "trend users of any by context.country"},
		{"in a cohort", "trend users of any where user in (users of search at least 3) and user not in (users of purchase_completed) every week", "trend users of any by context.device every week"},
		{"ignoring case", `trend count of any where context.country = "de" ignoring case by context.device`, `trend count of any where context.country = "DE" by context.device`},

		{"first(f)", "trend first(price) of any by context.country", "trend sum(price) of any by context.country"},
		{"last(f)", "trend last(price) of any by context.country", "trend sum(price) of any by context.country"},
		{"stddev(f)", "trend stddev(price) of any by context.country", "trend sum(price) of any by context.country"},
		{"mode(f)", "trend mode(price) of any by context.country", "trend median(price) of any by context.country"},
		{"histogram", "histogram price of any", "trend median(price) of any"},
		{"orders per user", "trend avg(count per user) of any by context.country", "trend users of any by context.country"},
		{"revenue per buyer", "trend median(sum(price) per user) of any by context.country", "trend users of any by context.country"},
		{"last value per user", "trend sum(last(price) per user) of any by context.country", "trend users of any by context.country"},
		{"last value per user, cumulative", "trend sum(last(price) per user) cumulative of any every day", "trend users of any by context.device every day"},
		{"histogram of orders per user", "histogram count per user of any", "trend users of any by context.country"},

		{"revenue of products", "trend sum(products[].price)" + orders, "trend sum(price)" + orders + " by productId"},
		{"revenue by product", "trend sum(products[].price)" + orders + " by products[].name", "trend sum(price)" + orders + " by productId"},
		{"revenue by product, price * quantity", "trend sum(products[].price * products[].quantity)" + orders + " by products[].name", "trend sum(price * quantity)" + orders + " by productId"},
		{"buyers by product category", "trend users" + orders + " by products[].category", "trend users" + orders + " by productId"},
		{"top products in orders", "top products[].name" + orders, "top productId" + orders},
		{"orders with shoes", `trend count` + orders + ` where products[].category = "shoes"`, `trend count` + orders + ` where productId contains "7"`},

		{"sessions with and without", "sessions with search without purchase_completed", "sessions"},
		{"sessions with a goal's value", "sessions goal purchase_completed value price by context.campaign", "sessions by context.campaign"},
		{"sessions by entry and exit page", "sessions by context.page.path, context.page.path at last", "sessions by context.page.path"},

		{"paths by page", "paths of context.page.path from page_viewed depth 3", "paths from page_viewed depth 3"},
		{"paths by route, collapsed", "paths of route(context.page.path) depth 3 collapse", "paths from page_viewed depth 3"},
		{"paths between two events", "paths from page_viewed to purchase_completed depth 4", "paths from page_viewed depth 4"},
		{"paths by group", "paths from page_viewed depth 3 by context.device", "paths from page_viewed depth 3"},

		{"retention, brackets", "retention view_product -> any every day for 1, 7, 14-28", "retention view_product -> any every day for 28"},
		{"retention, 24-hour days", "retention view_product -> any every day for 28 relative", "retention view_product -> any every day for 28 by context.device"},
		{"retention, first time", "retention view_product -> any every day for 28 first", "retention view_product -> any every day for 28 by context.device"},
		{"retention of revenue", "retention view_product -> purchase_completed every day for 28 first value price cumulative", "retention view_product -> purchase_completed every day for 28 by context.device"},
		{"lifecycle by group", "lifecycle any every week by context.device", "trend users of any by context.device every week"},
		{"stickiness by group", "stickiness any every day by context.device", "trend users of any by context.device every day"},

		{"funnel, totals", funnel + " totals", funnel},
		{"funnel, each within", funnel + " each within 1h", funnel},
		{"funnel, one of two events", "funnel (view_product or search) -> add_to_cart -> checkout_started -> purchase_completed within 7d", funnel},
		{"funnel, two events in any order", "funnel (view_product and search) -> add_to_cart -> purchase_completed within 7d", funnel},
		{"funnel, one event twice", "funnel view_product -> view_product -> add_to_cart -> purchase_completed within 7d", funnel},
		{"funnel, excluding", funnel + " excluding refund_requested", funnel},
		{"funnel, optional step", "funnel view_product -> add_to_cart? -> checkout_started -> purchase_completed within 7d", funnel},
		{"funnel, any order", funnel + " order any", funnel},
		{"funnel, every day", funnel + " every day", funnel + " by context.device"},
		{"funnel, holding a value", funnel + " holding category", funnel + " by category"},
		{"funnel, per session", funnel + " per session", "sessions"},
		{"funnel by last value", funnel + " by context.device at last", funnel + " by context.device"},
		{"funnel by cohort", funnel + " by user in (users of search)", funnel + " by context.device"},

		{"experiment, revenue", trial + " value price cap p99", trial},
		{"experiment, goals and guardrail", trial + ", add_to_cart guardrail refund_requested sequential", trial},
		{"experiment, cuped", trial + " value price cuped 14d", trial + " value price"},

		{"attribution, position", credit + " model position 30, 20, 50 value price", credit + " model last_touch"},
		{"attribution, linear", credit + " model linear", credit + " model last_touch"},

		{"accounts, trend", "trend users of any by context.country counting user.groupId", "trend users of any by context.country"},
		{"accounts, funnel", funnel + " counting user.groupId", funnel},
		{"accounts, retention", "retention view_product -> any every day for 28 counting user.groupId", "retention view_product -> any every day for 28 by context.device"},
	}
	for i := range list {
		list[i].Text += month
		list[i].Comparable += month
	}
	for _, text := range []string{"trend sum(price) of any by category every day", funnel, "retention view_product -> any every day for 7 by context.device", "sessions by context.device"} {
		list = append(list, Pair{"compare: " + text, text + halfMonth + " compare", text + halfMonth})
	}
	return list
}

// PairRow is the result of a Pair.
type PairRow struct {
	Row
	Comparable Row     `json:"comparable"`
	Ratio      float64 `json:"ratio"` // of the fastest runs, which other load disturbs least
}

// MeasurePairs measures both questions of each pair, one after the other.
func MeasurePairs(ctx context.Context, pairs []Pair, runs int, clock func() time.Time, ask Ask) ([]PairRow, error) {
	var out []PairRow
	for _, p := range pairs {
		rows, err := Measure(ctx, []Question{{Name: p.Name, Text: p.Text}, {Name: p.Name, Text: p.Comparable}}, runs, clock, ask)
		if err != nil {
			return nil, err
		}
		const shortest = 0.001 // milliseconds that the clock can tell apart
		ratio := rows[0].Fastest / max(rows[1].Fastest, shortest)
		out = append(out, PairRow{Row: rows[0], Comparable: rows[1], Ratio: ratio})
	}
	return out, nil
}

// WritePairs writes rows as a table. The last column marks what is slower than MaxRatio allows.
func WritePairs(out io.Writer, rows []PairRow) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	if _, err := fmt.Fprintln(w, "question\tms\tcomparable\tratio\t\t"); err != nil {
		return err
	}
	for _, r := range rows {
		verdict := ""
		if r.Ratio > MaxRatio {
			verdict = "SLOW"
		}
		if _, err := fmt.Fprintf(w, "%s\t%.2f\t%.2f\t%.1f\t%s\t\n", r.Name, r.Fastest, r.Comparable.Fastest, r.Ratio, verdict); err != nil {
			return err
		}
	}
	return w.Flush()
}
