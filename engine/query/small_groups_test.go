package query_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/aggregate"
	"spoor/engine/query/oracle"
	"spoor/engine/query/parser"
)

// openShop has 60 persons in DE, 35 in FR, 3 in AT and 2 in CH. Each views once a day on two days, and buys on the second; only
// those in AT do so on the third day. One of DE has a coupon, and its purchase is the only one above 1000.
func openShop(t *testing.T) *query.Engine {
	db := openStore(t)
	var lines [][]byte
	add := func(person int, country, name, day, properties string) {
		lines = append(lines, fmt.Appendf(nil, `{"eventId":"%d","eventName":%q,"userId":"u%d","timestamp":"2026-04-0%sT10:00:00Z","properties":{"country":%q%s}}`,
			len(lines), name, person, day, country, properties))
	}
	person := 0
	for _, c := range []struct {
		name    string
		persons int
	}{{"DE", 60}, {"FR", 35}, {"AT", 3}, {"CH", 2}} {
		for i := range c.persons {
			add(person, c.name, "view", "1", fmt.Sprintf(`,"page":"/%d"`, i%2))
			add(person, c.name, "view", "2", `,"page":"/"`)
			price := `,"price":10`
			if person == 0 {
				price = `,"price":4711,"coupon":9`
			}
			price += map[bool]string{true: `,"vip":1,"weight":1e9`, false: `,"vip":0,"weight":1`}[person == 0]
			add(person, c.name, "buy", "2", price)
			if c.name == "AT" {
				add(person, c.name, "view", "3", "")
			}
			person++
		}
	}
	loadAt(t, db, lines, 1)
	return query.New(db, query.Limits{}, func() time.Time { return worldNow })
}

// seenBy returns the result that somebody gets who sees no groups of fewer than 10 persons, or the code of the error.
func seenBy(t *testing.T, e *query.Engine, text string) (a query.Result, code string) {
	q, err := parser.Parse(text + " from 2026-04-01 to 2026-04-05")
	require.NoError(t, err, text)
	a, err = e.Run(context.Background(), q, query.Options{LeastPersons: 10})
	if err != nil {
		var failed *query.Error
		require.ErrorAs(t, err, &failed, text)
		return nil, failed.Code
	}
	return a, ""
}

func TestSmallGroupsAreHidden(t *testing.T) {
	e := openShop(t)
	for _, c := range []struct{ text, want string }{
		// Three and two persons are fewer than ten, so those of FR join them.
		{`trend count of view by country`, `[DE] 120 | other 83 | hidden 3`},
		{`trend users of view by country`, `[DE] 60 | other 40 | hidden 3`},
		{`trend sum(price) of buy by country`, `[DE] 5301 | other 400 | hidden 3`},
		{`trend count of view`, `[] 203 | hidden 0`},
		// On the third day, three persons came. The smallest of the others is hidden, too: the total would tell.
		{`trend count of view every day`, `[] - 100 - - | hidden 0`},
		{`trend count of view where country != "AT" every day`, `[] - 97 - - | hidden 0`},
		{`trend sum(coupon) of buy`, `small_group`},
		// Everybody has a value, but only that of one person counts.
		{`trend sum(price * vip) of buy`, `small_group`},
		{`trend sum(price * weight) of buy`, `small_group`},
		{`trend avg(price * vip) of buy`, `small_group`},
		{`trend stddev(price * vip) of buy`, `small_group`},
		{`trend avg(max(price * vip) per user) of buy`, `small_group`},
		{`trend sum(price * vip) of buy by country`, `small_group`},
		{`attribution buy by page value price * weight`, `small_group`},
		{`trend median(price) of buy`, `hidden`},
		{`trend avg(coupon) of buy`, `small_group`},
		{`trend distinct(coupon) of buy`, `small_group`},
		{`trend sum(coupon) of buy, count of buy`, `[] - | [] 100 | hidden 0`},
		{`trend sum(coupon) of buy / count of buy`, `small_group`},
		{`trend avg(count per user) of view where country = "AT"`, `small_group`},
		{`trend count of view / count total of view by country`, `[DE] 0.5911330049261084 | other 0.4088669950738916 | hidden 3`},
		{`trend max(price) of buy`, `hidden`},
		{`trend users rolling 2d of view every day`, `[] - 100 100 - | hidden 0`},
		{`trend count cumulative of view every day`, `hidden`},
		{`trend p99(price) of buy`, `hidden`},
		{`trend first(price) of buy`, `hidden`},
		{`trend count of view where country = "AT"`, `small_group`},
		{`trend count of view where country = "nowhere"`, `small_group`}, // like that of three persons
		{`trend count of view user "u1"`, `small_group`},
		{`histogram price of buy`, `hidden`},
		{`attribution buy by page cost price of buy`, `hidden`},
		{`funnel view -> buy per session`, `hidden`},
		{`funnel view -> buy totals`, `hidden`},
		{`retention view -> buy value price`, `hidden`},
	} {
		a, code := seenBy(t, e, c.text)
		if code != "" {
			require.Equal(t, c.want, code, c.text)
			continue
		}
		require.Equal(t, c.want, written(a.(*query.TrendResult)), c.text)
	}
}

func TestTheValueOfSessionsIsNotThatOfOnePerson(t *testing.T) {
	e := openShop(t)
	for value, isShown := range map[string]bool{"price": true, "weight": false, "vip": false} {
		a, _ := seenBy(t, e, "sessions goal buy value "+value)
		require.Equal(t, isShown, a.(*query.SessionsResult).Value != nil, value)
	}
}

func written(a *query.TrendResult) string {
	var out strings.Builder
	for _, s := range a.Series {
		if s.Other {
			out.WriteString("other")
		} else {
			fmt.Fprint(&out, s.Key)
		}
		for _, p := range s.Points {
			if p.Value == nil {
				out.WriteString(" -")
			} else {
				fmt.Fprintf(&out, " %v", *p.Value)
			}
		}
		out.WriteString(" | ")
	}
	fmt.Fprintf(&out, "hidden %d", a.SmallGroups.Groups)
	return out.String()
}

func TestSmallGroupsAreHiddenInOtherKindsOfQueries(t *testing.T) {
	e := openShop(t)
	for _, c := range []struct{ text, has, lacks string }{
		{`top country of view`, `"values":[{"value":"DE","count":120,"users":60}]`, `AT`},
		{`top country of view where country in ("AT", "CH")`, `small_group`, ``},
		{`funnel view -> buy by country`, `"key":["DE"]`, `"users":3`},
		{`funnel view -> buy[coupon exists]`, `"users":null,"conversion":null`, `99`},
		{`funnel view[country = "AT"] -> buy`, `small_group`, ``},
		{`retention view -> view every day for 3`, `"size":null`, `3`},
		{`retention view -> view every day for 3 by country`, `"key":["DE"]`, `AT`},
		{`sessions by country`, `"key":["DE"]`, `AT`},
		{`sessions goal buy[coupon exists] value price`, `"users":100`, `4711`},
		{`sessions goal buy value coupon`, `"users":100`, `conversions`},
		{`sessions without buy[coupon exists]`, `"sessions":`, `all_sessions`},
		{`sessions with buy`, `"all_sessions":203`, ``},
		{`sessions goal view[country = "AT" or country = "DE"] by country`, `"users":100`, `"conversions":120`}, // those of AT would be the rest
		{`sessions where country = "AT"`, `small_group`, ``},
		{`paths of country by country`, `"key":["DE"]`, `AT`},
		{`attribution buy by country touch view`, `"touchpoints":[{"key":"DE","conversions":60},{"key":null,"other":true,"conversions":40}]`, `AT`},
		{`attribution buy by country touch view model linear value price`, `{"key":"DE","conversions":60,"value":5301}`, `AT`},
		{`attribution buy by country touch view value coupon`, `small_group`, ``},
		{`attribution buy[country = "AT"] by country touch view`, `small_group`, ``},
		{`paths where coupon exists`, `small_group`, ``},
		{`lifecycle view every day by country`, `"key":["DE"]`, `AT`},
		{`stickiness view every day by country`, `"key":["DE"]`, `AT`},
		{`stickiness view every day where country = "AT"`, `small_group`, ``},
	} {
		a, code := seenBy(t, e, c.text)
		if code != "" {
			require.Equal(t, c.has, code, c.text)
			continue
		}
		numbers := plain(t, a)
		delete(numbers, "query")
		text, err := json.Marshal(a)
		require.NoError(t, err)
		require.Contains(t, string(text), c.has, c.text)
		if c.lacks != "" {
			shown, err := json.Marshal(withoutTimes(numbers))
			require.NoError(t, err)
			require.NotContains(t, string(shown), c.lacks, c.text)
		}
	}
}

// withoutTimes removes the times, whose digits look like numbers.
func withoutTimes(v any) any {
	switch v := v.(type) {
	case map[string]any:
		delete(v, "t")
		delete(v, "small_groups")
		delete(v, "periods")
		for k := range v {
			v[k] = withoutTimes(v[k])
		}
	case []any:
		for i := range v {
			v[i] = withoutTimes(v[i])
		}
	}
	return v
}

// Whatever somebody asks, no number of persons in the result is between 0 and the limit, and each that is shown is the true one.
func TestNoResultHasSmallGroups(t *testing.T) {
	const least = 4
	personNumbers := map[string]bool{
		"users": true, "size": true, "retained": true, "new": true, "returning": true, "resurrecting": true, "dormant": true, "open": true,
	}
	shown := 0
	for seed := range uint64(worlds(6)) {
		w := &world{r: rand.New(rand.NewPCG(seed, 23)), db: openStore(t), oracle: &oracle.Store{}}
		w.add(t, 300)
		e := query.New(w.db, query.Limits{}, func() time.Time { return worldNow })
		for range 150 {
			text := w.query()
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			if q.Kind == parser.KindTrend { // other numbers than persons are in TestSmallGroupsAreHidden
				q.Trend.Series = []parser.Series{{Measures: []parser.Measure{{Agg: aggregate.Users, Of: q.Trend.Series[0].Measures[0].Of}}}}
				personNumbers["value"] = true
			} else {
				personNumbers["value"] = false
			}
			a, err := e.Run(context.Background(), q, query.Options{LeastPersons: least})
			var failed *query.Error
			if err != nil {
				require.ErrorAs(t, err, &failed, text)
				continue
			}
			shown++
			eachNumber("", plain(t, a), func(name string, n float64) {
				if personNumbers[name] && n > 0 && n < least {
					t.Errorf("%s\nshows %s: %v", text, name, n)
				}
			})
		}
	}
	require.Greater(t, shown, 50)
}

// Nobody can subtract the groups of a result from its total to find out about few persons.
func TestHiddenGroupsCannotBeCalculated(t *testing.T) {
	const least = 3
	checked := 0
	for seed := range uint64(worlds(8)) {
		w := &world{r: rand.New(rand.NewPCG(seed, 24)), db: openStore(t), oracle: &oracle.Store{}}
		w.add(t, 400)
		e := query.New(w.db, query.Limits{}, func() time.Time { return worldNow })
		for range 60 {
			by := " by " + w.pick("context.device", "properties.item", "user.plan", "properties.p") + w.pick("", " limit 2")
			text := w.pick("funnel "+w.sel()+" -> "+w.sel()+by+w.pick("", " every day"), "lifecycle "+w.sel()+" every day"+by, "stickiness "+w.sel()+" every day"+by,
				"retention "+w.sel()+" -> "+w.sel()+" every day for 3 first"+by) + " from 2026-03-26 to 2026-04-06"
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			a, err := e.Run(context.Background(), q, query.Options{LeastPersons: least})
			if err != nil {
				continue
			}
			add := func(name string, total int, groups ...int) {
				for _, n := range groups {
					total -= n
				}
				if checked++; total > 0 && total < least {
					t.Errorf("%s\n%s: %d persons are in no group", text, name, total)
				}
			}
			switch a := a.(type) {
			case *query.FunnelResult:
				for s := range a.Steps {
					var groups []int
					for _, g := range a.Groups {
						groups = append(groups, g.Steps[s].Users)
					}
					if a.Steps[s].Users > 0 {
						add(fmt.Sprint("step ", s), a.Steps[s].Users, groups...)
					}
				}
			case *query.LifecycleResult:
				for i, p := range a.Points {
					var groups []int
					for _, g := range a.Groups {
						groups = append(groups, g.Points[i].New)
					}
					if p.New > 0 {
						add("new", p.New, groups...)
					}
				}
			case *query.StickinessResult:
				for i, d := range a.Days {
					var groups []int
					for _, g := range a.Groups {
						groups = append(groups, g.Days[i].Users)
					}
					if d.Users > 0 {
						add("days", d.Users, groups...)
					}
				}
			case *query.RetentionResult:
				for p, c := range a.Cohorts {
					var sizes, retained []int
					for _, g := range a.Groups {
						sizes = append(sizes, g.Cohorts[p].Size)
						retained = append(retained, g.Cohorts[p].Retained[0])
					}
					if c.Size > 0 {
						add("size", c.Size, sizes...)
					}
					if c.Retained[0] > 0 {
						add("retained", c.Retained[0], retained...)
					}
				}
			}
		}
	}
	require.Greater(t, checked, 25*worlds(8))
}

func eachNumber(name string, v any, f func(name string, n float64)) {
	switch v := v.(type) {
	case map[string]any:
		for k := range v {
			eachNumber(k, v[k], f)
		}
	case []any:
		for i := range v {
			eachNumber(name, v[i], f)
		}
	case float64:
		f(name, v)
	case json.Number:
		n, _ := v.Float64()
		f(name, n)
	}
}
