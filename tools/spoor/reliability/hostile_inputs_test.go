package reliability

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query/parser"
)

func TestHostileQueriesFollowTheGrammar(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	kinds, longest := map[parser.Kind]bool{}, 0
	for range 200 {
		path, text := hostileQuery(r)
		if q, err := parser.Parse(text); err == nil && strings.HasPrefix(path, "/api/query") {
			kinds[q.Kind] = true
			longest = max(longest, len(text))
		}
	}
	require.Len(t, kinds, 13)
	require.Greater(t, longest, parser.MaxTextBytes/2)
}

// choices makes the parts of hostile input.
type choices struct{ *rand.Rand }

func (c choices) one(of ...string) string { return of[c.IntN(len(of))] }

// upTo returns the limit half of the time, and otherwise any number from 1 to it.
func (c choices) upTo(limit int) int {
	if c.IntN(2) == 0 {
		return limit
	}
	return 1 + c.IntN(1+c.IntN(limit))
}

func (c choices) maybe(part string) string { return c.one(part, "") }

func repeat(n int, separator string, part func(i int) string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = part(i)
	}
	return strings.Join(parts, separator)
}

// hostileQuery returns a query that follows engine/query/parser/grammar.md, and takes its repetitions to their limits.
func hostileQuery(r *rand.Rand) (path, text string) {
	c := choices{r}
	if c.IntN(30) == 0 {
		return "/api/sql", c.one(
			"select * from events order by properties", "select mode(properties) from events", "select group_concat(properties) from events",
			"select count(*) from events a, events b where a.person = b.person", "select distinct properties, person from events",
			"select mode(event_id || zeroblob(100000)) from events", "select * from sessions", "select * from persons")
	}
	for text = c.query(); len(text) > parser.MaxTextBytes; {
		text = c.query()
	}
	return c.one("/api/query", "/api/query?cache=off", "/api/query?explain=1"), text
}

func (c choices) query() string {
	by := " by " + repeat(c.upTo(parser.MaxByFields), ", ", func(int) string { return c.field() })
	every := c.one(" every minute last 13d", " every hour last 800d", " every day last 36600d", " every week last 365d", " every day")
	limit := c.maybe(fmt.Sprint(" limit ", c.one("1000", "10000")))
	where := c.one("", "", " where "+c.predicate())
	compare := c.maybe(" compare")
	switch c.IntN(16) {
	case 0, 1, 2:
		return c.funnel() + c.maybe(by) + c.maybe(every) + limit + compare + where
	case 3, 4, 5:
		return "trend " + repeat(c.upTo(parser.MaxSeries), ", ", func(int) string { return c.series() }) + " of " + c.selection() + c.maybe(by) + every + limit + compare + where
	case 6:
		return fmt.Sprintf("retention %s -> %s for %d", c.selection(), c.selection(), c.upTo(parser.MaxPeriods)) +
			c.one("", " rolling", " first", " at least 2", " value price cumulative") + c.maybe(by) + every + limit + compare + where
	case 7:
		with := repeat(c.upTo(30), "", func(int) string { return c.one(" with ", " without ") + c.selection() })
		return "sessions gap " + c.one("1ms", "30m", "3000d") + c.maybe(with) + c.maybe(" goal any value price") + c.maybe(by) + c.maybe(every) + limit + compare + where
	case 8:
		return "paths" + c.maybe(" of "+c.field()) + fmt.Sprint(" depth ", parser.MaxDepth) + c.maybe(" gap 3000d") + c.maybe(by) + limit + where
	case 9:
		return "attribution " + c.selection() + by + " lookback 3000d model " + c.one("linear", "time_decay", "last_touch", "position") + " value price" + limit + where
	case 10:
		goals := repeat(c.upTo(parser.MaxGoals), ", ", func(int) string { return c.selection() + " value price" })
		return "experiment " + c.field() + " exposure any goal " + goals + c.maybe(" guardrail "+goals) + c.maybe(" cuped 100d") + where
	case 11:
		return "top " + c.one(c.field(), "list[]", "list[].a") + " of " + c.selection() + limit + " last 36600d" + where
	case 12:
		return c.one("events", "users") + " of " + c.selection() + limit + c.maybe(" newest") + " last 36600d" + where
	case 13, 14:
		return c.one("lifecycle ", "stickiness ") + c.selection() + c.maybe(by) + every + limit + where
	}
	return "histogram " + c.one("price", "count per user", "sum(price) per user") + " of " + c.selection() + " last 36600d" + where
}

func (c choices) funnel() string {
	order, steps := "", c.upTo(parser.MaxSteps)
	if c.IntN(3) == 0 {
		order, steps = c.one(" order strict", " order any"), min(steps, parser.MaxAnySteps)
	}
	steps = max(steps, 2)
	optional := c.maybe("?")
	return "funnel " + repeat(steps, " -> ", func(i int) string {
		if i == 0 || i == steps-1 {
			return c.selection()
		}
		return c.one("any", "any", c.selection()) + c.maybe(optional)
	}) + order + " within 3000d" + c.one("", "", " totals", " per session", " holding "+c.field(), " per "+c.field(),
		repeat(c.upTo(parser.MaxVoids), "", func(int) string { return " excluding " + c.selection() }))
}

func (c choices) series() string {
	return repeat(c.upTo(parser.MaxFormulaMeasures), " + ", func(int) string {
		return c.one("count", "users", "per_user", "distinct("+c.field()+")", fmt.Sprintf("p%d(price)", c.IntN(100)), "mode(price)",
			"last(price)", "median(count per user)", "stddev(sum(price) per user)", "median(list[])") + c.one("", "", "", " cumulative", " rolling 7d")
	})
}

// field returns a field of the sample data or of hostileEvents, mostly one with many values.
func (c choices) field() string {
	return c.one("price", "timestamp", "receivedAt", "userId", "anonymousId", "eventName", "long", "mixed", "unique", "list", "context.page.url",
		"context.device", "user.unique", "initial(unique)", "latest(long)", "bucket(price, 0.001)", "hour(timestamp)", "route(long)")
}

func (c choices) selection() string {
	switch c.IntN(40) {
	case 0:
		return "(" + repeat(c.upTo(parser.MaxEventNames), " or ", func(i int) string { return fmt.Sprint("n", i) }) + ")[" + c.predicate() + "]"
	case 1:
		return "any[" + c.predicate() + "]"
	case 2:
		return "any first time"
	}
	return c.one("any", "any", "any", "hostile", "page_viewed", "view_product", "purchase_completed")
}

func (c choices) predicate() string {
	switch c.IntN(8) {
	case 0:
		return "price not in (" + repeat(c.upTo(parser.MaxInValues), ",", func(i int) string { return fmt.Sprint(i) }) + ")"
	case 1:
		return repeat(c.upTo(1000), " or ", func(i int) string { return fmt.Sprintf(`unique matches "(.{%d}x){9}"`, 1+i%100) })
	case 2:
		return repeat(c.upTo(1000), " or ", func(i int) string { return fmt.Sprintf("user in (users of any at least %d)", i+1) })
	case 3:
		return repeat(c.upTo(2000), " or ", func(i int) string { return fmt.Sprintf(`initial(p%d) = 1`, i) })
	case 4:
		return repeat(c.upTo(1500), " or ", func(i int) string {
			return fmt.Sprintf(`%s != "%d"`, c.one("long", "userId", "unique", "path(long)"), i)
		})
	case 5:
		return strings.Repeat("not ", 2*c.upTo(parser.MaxDepthOfExpr/2-2)) + "price exists"
	}
	return c.one("price > 0", "list[] > 5", `long contains "zz" ignoring case`, "unique exists")
}

// filler is random text from which long strings are cut.
var filler = func() string {
	r := rand.New(rand.NewPCG(0, 0))
	text := make([]byte, 4<<20)
	for i := range text {
		text[i] = 'a' + byte(r.IntN(26))
	}
	return string(text)
}()

// hostileEvents returns a valid request whose events have one extreme shape.
func hostileEvents(r *rand.Rand) (path, body string) {
	const maxBodyBytes, maxEvents, maxValues, maxStringBytes = 15 << 20, 10_000, 990, 60_000
	c := choices{r}
	fresh := func(int) string { return fmt.Sprintf("%x", c.Uint64()) }
	text := func(n int) string { return filler[c.IntN(len(filler)-n):][:n] }
	object := func(n int, name func(int) string, value func() string) string {
		return repeat(n, ",", func(i int) string { return `"` + name(i) + `":` + value() })
	}
	numbered := func(i int) string { return fmt.Sprint("p", i) }
	anyValue := func() string {
		return c.one("1", "1e308", "-0.5", "true", "null", `"x"`, "[]", "{}", "123456789012345678901234567890")
	}
	if c.IntN(5) == 0 {
		traits := c.one(object(c.upTo(900), fresh, anyValue), `"unique":"`+text(c.upTo(8000))+`"`)
		return "/api/identify", fmt.Sprintf(`{"userId":"h%s","anonymousId":"%s","traits":{%s}}`, c.one("1", fresh(0)), fresh(0), traits)
	}
	shape, now := c.IntN(11), time.Now()
	var b strings.Builder
	for range c.upTo(maxEvents) {
		name, user, at := "hostile", fmt.Sprint("h", c.IntN(1000)), now
		properties := fmt.Sprintf(`"price":%d.5,"unique":"%s"`, c.IntN(1e6), fresh(0))
		switch shape {
		case 0:
			name = c.one(fresh(0), fmt.Sprint("n", c.IntN(1000)))
		case 1:
			properties = object(c.upTo(maxValues), fresh, anyValue)
		case 2:
			name, properties = fmt.Sprint("n", c.IntN(1000)), object(c.upTo(maxValues), numbered, anyValue)
		case 3:
			properties = `"long":"` + text(c.upTo(maxStringBytes)) + `",` + object(c.upTo(15), numbered, func() string { return `"` + text(maxStringBytes) + `"` })
		case 4:
			properties = `"list":[` + strings.Repeat(c.one("7,", `{"a":1},`), c.upTo(7000)) + fmt.Sprint(c.IntN(10), "]")
		case 5:
			depth := c.upTo(60)
			properties = strings.Repeat(`"`+c.one("a", fresh(0))+`":{`, depth) + `"a":1` + strings.Repeat("}", depth)
		case 6:
			name, at = c.one(name, fmt.Sprint("n", c.IntN(1000))), now.Add(-time.Duration(c.IntN(50*365))*24*time.Hour)
		case 7:
			user = "h1" // one person, and all at the same time or nearly
			at = now.Add(-time.Duration(c.IntN(2)*c.IntN(1e9)) * time.Microsecond)
		case 8:
			user = fresh(0) + text(c.upTo(100))
		case 9:
			properties = `"mixed":` + anyValue() + `,"long":"` + strings.Repeat(`\u0001`, c.upTo(2000)) + fresh(0) + `"`
		}
		if b.Len()+len(properties) > maxBodyBytes {
			break
		}
		fmt.Fprintf(&b, `{"eventId":"%s","eventName":"%s","userId":"%s","timestamp":"%s","properties":{%s}}`+"\n",
			fresh(0), name, user, at.UTC().Format(time.RFC3339Nano), properties)
	}
	return "/api/events/batch", b.String()
}
