package workload

import (
	"cmp"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"time"

	"spoor/engine/query/parser"
)

func sortBy(order []int, key func(int) int64) {
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(key(a), key(b)) })
}

// queries makes the text of queries.
type questions struct {
	*rand.Rand
	w *Workload
	b strings.Builder
}

// Query makes a random query about a workload, in the query language. It uses
// all kinds and clauses but cursors, which are each engine's own.
func Query(r *rand.Rand, w *Workload) string {
	q := &questions{Rand: r, w: w}
	kinds := []func(){
		q.funnel, q.funnel, q.funnel, q.funnel, q.trend, q.trend, q.retention, q.sessions, q.paths, q.attribution,
		q.experiment, q.top, q.events, q.users, q.lifecycle, q.stickiness, q.histogram,
	}
	kinds[r.Intn(len(kinds))]()
	q.times()
	kind, _, _ := strings.Cut(q.b.String(), " ")
	if kind == "trend" && q.chance(40) || (kind == "funnel" || kind == "retention" || kind == "sessions") && q.chance(15) {
		q.compare()
	}
	if q.chance(35) {
		q.add("where %s", q.predicate(2))
	}
	if q.chance(8) {
		q.add("user %q", q.id())
	}
	return q.b.String()
}

func (q *questions) add(format string, args ...any) {
	if q.b.Len() > 0 {
		q.b.WriteByte(' ')
	}
	fmt.Fprintf(&q.b, format, args...)
}

func (q *questions) chance(percent int) bool { return q.Intn(100) < percent }

// pick takes one of several words.
func (q *questions) pick(of ...string) string { return of[q.Intn(len(of))] }

func (q *questions) id() string {
	return q.pick(fmt.Sprint("u", q.Intn(6)), fmt.Sprint("a", q.Intn(6), ".", q.Intn(2)), "nobody")
}

// times adds the range and the zone.
func (q *questions) times() {
	span := q.w.To - q.w.From
	switch q.Intn(7) {
	case 0, 1: // all of it
		q.add("from %s to %s", instant(q.w.From-day), instant(q.w.Now+day))
	case 2:
		from := q.w.From + q.Int63n(span)
		q.add("from %s to %s", instant(from), instant(from+1+q.Int63n(span)))
	case 3, 4: // whole days of the zone
		first := time.UnixMicro(q.w.From).UTC().AddDate(0, 0, q.Intn(3))
		q.add("from %s to %s", first.Format("2006-01-02"),
			first.AddDate(0, 0, 1+q.Intn(int(span/day)+3)).Format("2006-01-02"))
	case 5:
		q.add("last %s", q.pick("1h", "1d", "7d", "30d", "400d", "3 months", "1 year", "2 quarters", "1 month"))
	case 6:
		q.add("%s", q.pick("today", "yesterday", "this week", "last week", "this month", "last month", "this quarter",
			"last quarter", "this year", "last year"))
	}
	if q.chance(10) {
		q.add("weeks from sunday")
	}
	if q.chance(60) {
		q.add("tz %q", q.w.Zone)
	} else if q.chance(20) {
		q.add("tz %q", q.pick("Europe/Berlin", "America/St_Johns", "Asia/Kathmandu", "Pacific/Apia"))
	}
}

// compare adds a range to compare with, after that of the query.
func (q *questions) compare() {
	switch q.Intn(6) {
	case 0, 1:
		q.add("compare")
	case 2:
		from := q.w.From + q.Int63n(q.w.To-q.w.From)
		q.add("compare from %s to %s", instant(from), instant(from+1+q.Int63n(q.w.To-q.w.From)))
	default:
		q.add("compare %s", q.pick("yesterday", "last week", "last month", "last quarter", "last year"))
	}
	if q.chance(15) {
		q.add("match weekday")
	}
}

func instant(micros int64) string {
	return time.UnixMicro(micros).UTC().Format("2006-01-02T15:04:05.999999Z")
}

func (q *questions) every() string {
	if q.w.To-q.w.From > 4*day {
		return q.pick("day", "day", "week", "month", "quarter", "year", "12h", "3d")
	}
	return q.pick("hour", "day", "90m", "6h", "week")
}

func (q *questions) event() string {
	return q.pick("home", "home", "search", "search", "view", "view", "cart", "purchase", "purchase", "refund",
		`"Order Done"`, "any", "unheard")
}

// selection is an event, maybe with a condition, or several.
func (q *questions) selection() string {
	if q.chance(8) {
		return q.everyTime() + " first time" + q.pick("", " ["+q.predicate(1)+"]")
	}
	return q.everyTime()
}

// everyTime is a selection without `first time`.
func (q *questions) everyTime() string {
	switch q.Intn(10) {
	case 0:
		return fmt.Sprintf("(%s or %s)", q.event(), q.event())
	case 1:
		return fmt.Sprintf("(%s[%s] or %s)[%s]", q.event(), q.predicate(0), q.event(), q.predicate(0))
	case 2, 3:
		return fmt.Sprintf("%s[%s]", q.event(), q.predicate(1))
	}
	return q.event()
}

func (q *questions) field() string {
	if q.chance(15) {
		return q.function()
	}
	return q.pick("properties.price", "category", "productId", "variant", "properties.item.size", "properties.item",
		"big", "version", `properties."item count"`,
		"context.device", "context.device", "context.country", "context.campaign", "userId", "anonymousId", "eventName",
		"source", "timestamp", "receivedAt", "nowhere")
}

// function is a computed field.
func (q *questions) function() string {
	return q.pick("hour(timestamp)", "weekday(timestamp)", "day(timestamp)", "month(receivedAt)", "hour(since)",
		"month(since)", "weekday(since)", "days_since(since)", "bucket(days_since(since), 7)", "bucket(price, 10)",
		"bucket(price, 0, 10, 99.99)", "bucket(hour(timestamp), 6)", "bucket(price, 0.1)", "host(url)", "path(url)",
		"route(url)", "initial(context.campaign)", "latest(context.campaign)", "initial(category)", "latest(properties.item)",
		"initial(big)", "latest(version)", "bucket(latest(price), 10)", "host(initial(url))", "month(latest(since))",
		"days_since(initial(since))", "latest(nowhere)", "latest(context.device)", "initial(context.device)")
}

// member is a field of the members of an array.
func (q *questions) member() string {
	return q.pick("products[].name", "products[].name", "products[].price", "products[].qty", "products[].size",
		"products[].size.cm", "products[]", "item[]", "bucket(products[].price, 5)", "nowhere[].name")
}

// breakdown is a field of a trend.
func (q *questions) breakdown() string {
	if q.chance(25) {
		return q.pick("products[].name", "products[].name", "products[].qty", "products[].size.cm", "products[]",
			"bucket(products[].price, 5)")
	}
	return q.field()
}

func (q *questions) numeric() string {
	if q.chance(10) {
		return q.pick("price * price", "days_since(since)", "hour(timestamp)", "price * hour(timestamp)")
	}
	return q.pick("price", "price", "properties.item.size", "big", `"item count"`, "category", "nowhere")
}

// predicate is a condition of at most so many levels.
func (q *questions) predicate(depth int) string {
	if depth > 0 {
		switch q.Intn(6) {
		case 0:
			return q.predicate(depth-1) + " and " + q.predicate(depth-1)
		case 1:
			return "(" + q.predicate(depth-1) + " or " + q.predicate(depth-1) + ")"
		case 2:
			return "not (" + q.predicate(depth-1) + ")"
		}
	}
	switch q.Intn(18) {
	case 17:
		return q.pick(`initial(context.campaign) exists`, `latest(context.device) = "mobile"`, `initial(category) != "shoes"`,
			"latest(price) > 20", "initial(price) <= 20", `latest(version) < "1.10"`, `initial(category) in ("hats", 7)`,
			`latest(category) contains "S" ignoring case`, "initial(nowhere) missing", "latest(properties.item) exists")
	case 14:
		return q.pick(`products[].name = "cup"`, `products[].name != "cup"`, "products[].price > 3", "products[].qty >= 2",
			`products[].name in ("plate", "Käse")`, `products[].name not in ("cup", "plate")`, "products[].name missing",
			`products[].name contains "P"  ignoring case`, "products[].size exists", `products[].size = "m"`, `item[] = "a"`,
			"products[].price = null")
	case 15:
		return q.pick(`products[].name = "cup" and products[].price > 3`,
			`(products[].name = "cup" or products[].qty = 2) and products[].price < 5`)
	case 16:
		return q.pick("hour(timestamp) >= 12", `weekday(timestamp) in ("Saturday", "Sunday")`, `day(since) > "2026-03-02"`,
			"days_since(since) < 30", `bucket(price, 10) = "10 to 20"`, `host(url) ends with "example.com"`,
			`route(url) = "/product/*"`, `path(url) != "/"`, "hour(since) missing", "not days_since(since) exists",
			`month(timestamp) = "2026-05"`)
	case 12, 13:
		op := q.pick("=", "!=", "<", "<=", ">", ">=")
		if q.chance(20) {
			return fmt.Sprintf("version in (%s, true, %s)", q.pick(`"2"`, "2", "1.9"), q.pick(`"1.10"`, `"false"`, "3"))
		}
		return fmt.Sprintf("%s %s %s", q.pick("version", "version", "price", "properties.item"), op,
			q.pick(`"1.10"`, `"1.9"`, "1.9", "2", `"2"`, `"2026-05-01"`, `"plain"`, `"99"`))
	case 0, 1:
		return fmt.Sprintf("context.device %s %q", q.pick("=", "!="), q.pick(devices...))
	case 2:
		return fmt.Sprintf("price %s %s", q.pick("=", "!=", "<", "<=", ">", ">="),
			q.pick("10", "10.5", "100", "0", "-3", "99.99", "1000"))
	case 3:
		return fmt.Sprintf("category %s %s", q.pick("=", "!=", "<", ">="), q.pick(`"shoes"`, `"7"`, "7", `""`))
	case 4:
		return fmt.Sprintf("category %s (%s)", q.pick("in", "not in"),
			q.pick(`"shoes", "hats"`, `7, "7"`, "null, false", `"shoes"`))
	case 5:
		return q.field() + " " + q.pick("exists", "missing")
	case 6:
		return fmt.Sprintf("%s = %s", q.pick("category", "price", "context.country", "productId"),
			q.pick("null", "true", "false"))
	case 7:
		if q.chance(40) {
			return "category " + q.pick(`= "SHOES"`, `!= "Hats"`, `contains "H"`, `starts with "SH"`, `ends with "S"`,
				`matches "^S.*s$"`, `contains "Ö"`) + " ignoring case"
		}
		return "category " + q.pick(`contains "h"`, `starts with "sh"`, `ends with "s"`, `matches "^s.*s$"`,
			`contains "ö"`)
	case 8:
		return fmt.Sprintf("big %s %s", q.pick("=", ">", "<=", "!="),
			q.pick("9007199254740993", "9007199254740992", "5", "-9223372036854775808", "9223372036854775808",
				"9223372036854775809", `"9223372036854775809"`, "-18446744073709551617", "9223372036854775807.5"))
	case 9:
		return fmt.Sprintf("timestamp %s %s", q.pick("<", ">="), instant(q.w.From+q.Int63n(q.w.To-q.w.From)))
	case 10:
		if q.chance(50) {
			return fmt.Sprintf("user %s (users of %s %s %s)", q.pick("in", "not in"), q.event(),
				q.pick("", "at least 2", "exactly 0", "at most 1", "where "+q.predicate(0)), q.pick("", "last 400d", "last 7d"))
		}
		return q.pick("user in cohort", "user not in cohort") + " " + q.pick(`"buyers"`, `"lookers"`)
	}
	return fmt.Sprintf("%s = %q", q.pick("userId", "anonymousId", "source", "eventName"),
		q.pick("u1", "a1.0", "web", "view"))
}

// by adds a breakdown.
func (q *questions) by(percent int) {
	if !q.chance(percent) {
		return
	}
	fields := q.field()
	if q.chance(10) {
		fields = q.pick("user in (users of any at least 3 last 3d)", "user not in (users of view)")
	}
	if q.chance(25) {
		fields += ", " + q.field()
	}
	q.add("by %s", fields)
	if q.chance(40) {
		q.add("limit %d", 1+q.Intn(4))
	}
}

func (q *questions) funnel() {
	n := 1 + q.Intn(4)
	if q.chance(10) {
		n = 6
	}
	order := q.pick("ordered", "ordered", "ordered", "strict", "any")
	var steps []string
	optional := false
	all := order != "any" && q.chance(15)
	for k := range n {
		s := q.selection()
		switch {
		case all && k == 0 && q.chance(15):
			s = fmt.Sprintf("(%s and %s and %s)", q.event(), q.event(), q.event())
		case all && k < 3 && (k == 0 || q.chance(40)):
			s = fmt.Sprintf("(%s and %s)%s", q.event(), q.event(), q.pick("", "["+q.predicate(0)+"]"))
		}
		if k > 0 && k < n-1 && q.chance(20) && order != "any" && !all {
			s += "?"
			optional = true
		}
		steps = append(steps, s)
	}
	q.add("funnel %s", strings.Join(steps, " -> "))
	if q.chance(80) {
		q.add("within %s", q.pick("1ms", "1s", "10m", "30m", "1h", "6h", "1d", "7d", "100d"))
	}
	if order != "any" && q.chance(12) {
		q.add("each within %s", q.pick("1s", "10m", "1h", "6h", "2d"))
	}
	if order != "ordered" {
		q.add("order %s", order)
	}
	if q.chance(25) {
		q.add("totals")
	}
	strict := !all && q.chance(40)
	for n > 1 && q.chance(20) {
		q.add("excluding %s", q.selection())
		if from := 1 + q.Intn(n-1); q.chance(60) {
			q.add("between %d and %d", from, from+1+q.Intn(n-from))
		}
		if strict {
			q.add("strict")
		}
	}
	if q.chance(8) {
		q.add("never %s", q.selection())
	}
	if q.chance(15) {
		q.add("holding %s", q.pick("productId", "context.device", "category, productId"))
	}
	if q.chance(30) {
		q.add("per %s", q.pick("user", "session", "session gap 10m", "productId", "context.device"))
	}
	if q.chance(20) {
		q.add("every %s", q.every())
	}
	if !q.chance(35) {
		return
	}
	field := q.field()
	switch step := 1 + q.Intn(n); {
	case q.chance(50) || optional || all: // what a step that is passed by has is a matter of taste
		q.add("by %s", field)
	case q.chance(50):
		q.add("by %s at last", field)
	default:
		q.add("by %s at step %d", field, step)
	}
	if q.chance(40) {
		q.add("limit %d", 1+q.Intn(3))
	}
}

// windowed is a measure, maybe with a window.
func (q *questions) windowed() string {
	m := q.measure()
	if q.chance(40) {
		return m
	}
	return m + q.pick(" cumulative", " rolling "+q.pick("1h", "1d", "3d", "7d", "30d")) + q.pick("", "", " total")
}

func (q *questions) measure() string {
	switch q.Intn(4) {
	case 3:
		return q.pick("sum", "avg", "min", "max", "median", "stddev", "p90", "mode") + "(" +
			q.pick("count", "first("+q.numeric()+")", "last("+q.numeric()+")", "sum("+q.numeric()+")", "avg("+q.numeric()+")", "min("+q.numeric()+")", "max("+q.numeric()+")") + " per user)"
	case 0:
		return q.pick("count", "users", "per_user")
	case 1:
		return q.pick("sum", "avg", "min", "max", "median", "stddev", "p90", "p95", "p99.9", "p0", "first", "last", "mode") + "(" + q.numeric() + ")"
	}
	return q.pick("count", "users", "distinct("+q.field()+")")
}

func (q *questions) trend() {
	every := q.chance(60)
	measure := func() string {
		if every && q.chance(30) {
			return q.windowed() + " of " + q.selection()
		}
		return q.measure() + q.pick("", "", "", " total") + " of " + q.selection()
	}
	var series []string
	for range 1 + q.Intn(3) {
		if q.chance(20) {
			series = append(series, q.pick("sum", "avg", "min", "max", "median", "stddev", "avg", "mode")+"("+q.pick("products[].price",
				"products[].qty", "products[].price * products[].qty", "products[].qty * price",
				"sum(products[].price) per user")+") of "+q.selection())
			continue
		}
		if q.chance(10) {
			series = append(series, q.pick("distinct(products[].name)", "first(products[].price)", "last(products[].price)",
				"sum(last(products[].price) per user)")+" of "+q.selection())
			continue
		}
		s := measure()
		switch q.Intn(8) {
		case 0, 1:
			s += " / " + measure()
		case 2:
			s = "100 * (" + s + " - " + measure() + ") / " + measure() + ` as "change"`
		case 3:
			s += q.pick(" - ", " + 2 * ", " - 1.5 * ") + measure()
		}
		series = append(series, s)
	}
	if strings.Contains(strings.Join(series, ""), " total") {
		series = append(series, "count of "+q.selection()) // totals alone have no groups
	}
	q.add("trend %s", strings.Join(series, ", "))
	if q.chance(25) {
		q.add("by %s%s", q.breakdown(), q.pick("", " limit 1", " limit 2"))
	} else {
		q.by(50)
	}
	if every {
		q.add("every %s", q.every())
	}
}

func (q *questions) retention() {
	q.add("retention %s -> %s for", q.selection(), q.selection())
	if q.chance(30) {
		q.add("%s", q.pick("0, 1, 7", "1, 3-5", "2-2", "0-2, 4, 6-9"))
	} else {
		q.add("%d", 1+q.Intn(6))
	}
	every := q.every()
	q.add("every %s", every)
	switch {
	case q.chance(20) && every != "month" && every != "quarter" && every != "year":
		q.add("relative")
	case q.chance(20):
		q.add("value %s", q.pick(q.numeric(), q.numeric(), "products[].price * products[].qty"))
		if q.chance(50) {
			q.add("cumulative")
		}
	}
	if q.chance(50) {
		q.add("first")
	}
	if q.chance(25) {
		q.add("rolling")
	}
	if q.chance(25) {
		q.add("at least %d", 1+q.Intn(3))
	}
	q.by(25)
}

func (q *questions) sessions() {
	q.add("sessions gap %s", q.pick("1s", "10m", "30m", "1h", "6h"))
	if q.chance(25) {
		q.add("max %s", q.pick("5m", "1h", "2d"))
	}
	for q.chance(25) {
		q.add("%s %s", q.pick("with", "without"), q.selection())
	}
	if q.chance(40) {
		q.add("goal %s", q.selection())
		if q.chance(60) {
			q.add("value %s", q.pick(q.numeric(), q.numeric(), "products[].price * products[].qty"))
			if q.chance(40) {
				q.add("at least %d", 1+q.Intn(100))
			}
		}
	}
	q.sessionBy(40)
	if q.chance(50) {
		q.add("every %s", q.every())
	}
}

// sessionBy adds a breakdown by the first or last values of a session.
func (q *questions) sessionBy(percent int) {
	if !q.chance(percent) {
		return
	}
	atLast := func() string { return q.pick("", "", " at last") }
	fields := q.field() + atLast()
	if q.chance(5) {
		fields = "user in (users of any at least 3 last 3d)" + atLast()
	}
	if q.chance(30) {
		fields += ", " + q.field() + atLast()
	}
	q.add("by %s", fields)
	if q.chance(40) {
		q.add("limit %d", 1+q.Intn(4))
	}
}

func (q *questions) paths() {
	q.add("paths")
	if q.chance(50) {
		q.add("of %s", q.field())
	}
	ends := q.Intn(4)
	if ends&1 != 0 {
		q.add("from %s", q.selection())
	}
	if ends&2 != 0 {
		q.add("to %s", q.selection())
	}
	if q.chance(30) {
		q.add("by %s%s", q.field(), q.pick("", " at last", ", context.device"))
	}
	q.add("depth %d", 1+q.Intn(5))
	if q.chance(30) {
		q.add("collapse")
	}
	if q.chance(50) {
		q.add("gap %s", q.pick("1s", "10m", "30m", "6h"))
	}
	if q.chance(30) {
		q.add("limit %d", 1+q.Intn(10))
	}
}

func (q *questions) attribution() {
	q.add("attribution %s by %s", q.selection(), q.pick("context.campaign", "context.campaign", "context.device",
		"category", "context.campaign, context.device"))
	if q.chance(50) {
		q.add("touch %s", q.selection())
	}
	switch model := q.pick("last_touch", "first_touch", "linear", "time_decay", "position", "position 30, 20, 50",
		"position 0, 1, 0", "position 2, 0, 0.5"); model {
	case "time_decay":
		q.add("model time_decay")
		if q.chance(60) {
			q.add("half_life %s", q.pick("1s", "1h", "2d"))
		}
	default:
		q.add("model %s", model)
	}
	if q.chance(60) {
		q.add("lookback %s", q.pick("1ms", "1h", "1d", "7d"))
	}
	if q.chance(50) {
		q.add("value %s", q.pick(q.numeric(), q.numeric(), "products[].price * products[].qty"))
	}
	if q.chance(40) {
		q.add("cost %s of %s", q.pick(q.numeric(), q.numeric(), "products[].price * products[].qty"), q.selection())
	}
}

func (q *questions) experiment() {
	goals := q.goal()
	for q.chance(25) {
		goals += ", " + q.goal()
	}
	q.add("experiment %s goal %s exposure %s", q.pick("variant", "variant", "context.device", "category"), goals,
		q.selection())
	if q.chance(50) {
		q.add("control %s", q.pick(`"control"`, `"b"`, `"mobile"`, "7"))
	}
	for first := true; q.chance(30); first = false {
		if first {
			q.add("guardrail")
		} else {
			q.add(",")
		}
		q.add("%s%s", q.goal(), q.pick("", " falling"))
	}
	if q.chance(30) {
		q.add("split %s", q.pick(`"control" 50, "b" 50`, `"b" 2, "control" 1, "nobody" 0.5`, `"mobile" 70, "desktop" 30`, `7 1, "7" 2`))
	}
	if q.chance(50) {
		q.add("within %s", q.pick("1s", "10m", "1d"))
	}
	if q.chance(30) {
		q.add("cuped %s", q.pick("10m", "1d", "14d"))
	}
	if q.chance(30) {
		q.add("sequential")
	}
}

// goal returns one goal of an experiment.
func (q *questions) goal() string {
	goal := q.selection()
	if q.chance(50) {
		goal += " value " + q.pick(q.numeric(), q.numeric(), "products[].price * products[].qty") +
			q.pick("", " cap p90", " cap p50", " cap p99.5")
	}
	return goal
}

func (q *questions) top() {
	field := q.field()
	if q.chance(30) {
		field = q.member()
	}
	q.add("top %s of %s", field, q.selection())
	if q.chance(40) {
		q.add("limit %d", 1+q.Intn(5))
	}
}

func (q *questions) events() {
	q.add("events of %s", q.selection())
	q.list()
}

func (q *questions) users() {
	q.add("users of %s", q.selection())
	switch q.Intn(5) {
	case 0:
		q.add("at least %d", 1+q.Intn(4))
	case 1:
		q.add("at most %d", q.Intn(4))
	case 2:
		q.add("exactly %d", q.Intn(3))
	}
	q.list()
}

func (q *questions) list() {
	if q.chance(40) {
		q.add("limit %d", 1+q.Intn(8))
	}
	if q.chance(30) {
		q.add("newest")
	}
}

func (q *questions) lifecycle() {
	q.add("lifecycle %s every %s", q.selection(), q.every())
	q.by(40)
}

func (q *questions) histogram() {
	q.add("histogram %s of %s", q.pick("price", "price", q.numeric(), "count per user", "sum(price) per user"), q.selection())
}

func (q *questions) stickiness() {
	q.add("stickiness %s every %s", q.selection(), q.every())
	q.by(40)
}

// Feature returns a random definition of a feature.
func Feature(r *rand.Rand, w *Workload) string {
	q := &questions{Rand: r, w: w}
	for {
		text := q.pick("count", "count", "sum("+q.numeric()+")", "avg("+q.numeric()+")", "min("+q.numeric()+")", "max("+q.numeric()+")",
			"median("+q.numeric()+")", "p90("+q.numeric()+")", "stddev("+q.numeric()+")", "distinct("+q.field()+")",
			"mode("+q.field()+")", "first("+q.field()+")", "last("+q.field()+")") + " of "
		if q.chance(25) {
			text = q.pick("minutes", "hours", "days", "weeks") + " since " + q.pick("first", "last") + " "
		}
		text += q.everyTime()
		if q.chance(25) {
			text += " where " + q.predicate(1)
		}
		text += q.pick("", "", " last 7d", " last 1d", " last 90d", " last 6h", " this month", " last week", " yesterday", " last 2 months")
		if q.chance(20) {
			text += fmt.Sprintf(" tz %q", w.Zone)
		}
		if _, err := parser.ParseFeature(text); err == nil { // it has no traits, cohorts and initial()
			return text
		}
	}
}

// Users returns a random `users` query.
func Users(r *rand.Rand, w *Workload) string {
	q := &questions{Rand: r, w: w}
	q.add("users of %s", q.everyTime())
	if q.chance(60) {
		q.add("%s %d", q.pick("at least", "at most", "exactly"), 1+q.Intn(3))
	}
	q.times()
	if q.chance(35) {
		q.add("where %s", q.predicate(2))
	}
	return q.b.String()
}
