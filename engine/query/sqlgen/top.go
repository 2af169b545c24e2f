package sqlgen

import (
	"fmt"
	"strings"

	"spoor/engine/query/aggregate"
)

// top has a row for each value.
func (w *writer) top() string {
	selected := w.selection(&w.q.Top.Of)
	w.reach.include(w.from, w.to)
	chosen := table{from: w.events, where: []string{w.inRange(), selected}}
	list := inList(&w.q.Top.Field)
	if list != nil {
		chosen = table{from: w.eachKept(list, &w.q.Top.Of, chosen.where...)}
	}
	k := w.keyOf(&w.q.Top.Field)
	w.member = ""
	w.keys = []key{k}
	chosen.columns = []string{w.person, k.column + " AS value"}
	if list != nil { // a value counts once in each event
		chosen.columns = append(chosen.columns, w.d.name("eventId"))
		chosen.distinct = true
	}
	values := w.step("chosen", "", chosen)
	order := []string{"2 DESC"}
	for _, o := range k.order {
		order = append(order, ordering(o, "value"))
	}
	return table{
		columns: []string{"value", "count(*) AS events", "count(DISTINCT " + w.person + ") AS people"}, from: values, where: []string{"value IS NOT NULL"},
		groupBy: []string{"value"}, orderBy: order, limit: w.q.Limit,
	}.String()
}

// ordering puts a column into an expression of key.order.
func ordering(template, column string) string {
	return fmt.Sprintf(strings.ReplaceAll(template, "%s", "%[1]s"), column)
}

// maxBuckets is how many buckets reach from the 1st to the 99th percentile.
const maxBuckets = 20

// histogram has a row for each bucket, and the numbers about all values in each of them.
func (w *writer) histogram() string {
	h := w.q.Histogram
	w.reach.include(w.from, w.to)
	chosen := table{from: w.events, where: []string{w.selection(&h.Of), w.inRange()}}
	input := h.Field
	if input == nil && h.PerUser.Agg.HasField() {
		input = &h.PerUser.Field
	}
	if list := inList(input); list != nil {
		chosen = table{from: w.eachKept(list, &h.Of, chosen.where...)}
		defer func() { w.member = "" }()
	}
	switch {
	case h.Field != nil:
		chosen.columns = []string{w.measured(h.Field) + " AS v"}
	case h.PerUser.Agg.HasField():
		number := w.measured(&h.PerUser.Field)
		value := w.aggregate(h.PerUser.Agg, 0, "true", "("+number+")")
		if h.PerUser.Agg == aggregate.Sum {
			value = "sum(" + number + ")"
		}
		chosen.columns, chosen.groupBy = []string{value + " AS v"}, []string{w.person}
	default:
		chosen.columns, chosen.groupBy = []string{"CAST(count(*) AS " + w.number + ") AS v"}, []string{w.person}
	}
	values := w.step("numbers", "", chosen)
	about := w.step("about", "the buckets reach from low to high", table{
		columns: []string{
			"count(v) AS total", "avg(v) AS mean", fmt.Sprintf(w.quantile, "v", "0.5") + " AS median", fmt.Sprintf(w.quantile, "v", "0.9") + " AS p90",
			"min(v) AS least", "max(v) AS most", fmt.Sprintf(w.quantile, "v", "0.01") + " AS low", fmt.Sprintf(w.quantile, "v", "0.99") + " AS high",
			"max(CASE WHEN v <> floor(v) THEN 1 ELSE 0 END) AS has_decimals",
		}, from: values,
	})
	// A width is 1, 2, 5 or 10 times a power of ten, which is the quotient of two whole numbers, so that limits are exact.
	exponent := fmt.Sprintf("CASE WHEN high = low OR has_decimals = 0 AND high - low <= %d THEN 0 ELSE floor(log10((high - low) / %d)) END AS exponent", maxBuckets, maxBuckets)
	scale := w.step("scale", "", table{columns: []string{"*", exponent}, from: about})
	powers := w.step("powers", "", table{columns: []string{
		"*", fmt.Sprintf("power(%s, greatest(exponent, 0)) AS ten", w.d.float(10)), fmt.Sprintf("power(%s, greatest(-exponent, 0)) AS divisor", w.d.float(10)),
	}, from: scale})
	times := "CASE"
	for _, n := range []int{1, 2, 5} {
		times += fmt.Sprintf(" WHEN high - low <= %d * ten / divisor THEN %d", maxBuckets*n, n)
	}
	widths := w.step("widths", "", table{columns: []string{"*", times + " ELSE 10 END AS times"}, from: powers})
	begin := func(bucket string) string { return "(" + bucket + ") * times * ten / divisor" }
	within := "CASE WHEN v < low THEN low WHEN v > high THEN high ELSE v END"
	guessed := w.step("guessed", "", table{
		columns: []string{"v", "w.*", within + " AS near", "floor((" + within + ") * divisor / (times * ten)) AS guess"},
		from:    values + "\nCROSS JOIN " + widths + " AS w", where: []string{"v IS NOT NULL"},
	})
	placed := w.step("placed", "", table{
		columns: []string{"*", fmt.Sprintf("CASE WHEN %s <= near THEN guess + 1 WHEN %s > near THEN guess - 1 ELSE guess END AS bucket", begin("guess + 1"), begin("guess"))},
		from:    guessed,
	})
	same := []string{"total", "mean", "median", "p90", "least", "most"}
	return table{
		columns: append([]string{
			begin("bucket") + " AS " + w.d.name("from"), begin("bucket + 1") + " AS " + w.d.name("to"), "count(*) AS " + w.d.name("count"),
			"min(v) AS lowest", "max(v) AS highest",
		}, same...), from: placed, groupBy: append([]string{"bucket", "times", "ten", "divisor"}, same...), orderBy: []string{"bucket"},
	}.String()
}
