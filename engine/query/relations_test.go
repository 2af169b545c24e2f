package query_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/oracle"
	"spoor/engine/query/parser"
	"spoor/engine/query/querytest"
	"spoor/internal/testenv"
)

// These tests need no oracle, so they do not share its blind spots. Each asks one question in two ways, on random data.

type object = map[string]any

// shop has random events from December 2023 to April 2025. All events of a person have the same tier.
type shop struct {
	*rand.Rand
	t      *testing.T
	engine *query.Engine
}

func eachShop(t *testing.T, test func(s *shop)) {
	for seed := range int64(2) {
		s := &shop{Rand: rand.New(rand.NewSource(int64(testenv.Seed(t)) + seed)), t: t}
		var events []string
		for person := range 60 {
			tier := s.pick(`"tier":"a",`, `"tier":"a",`, `"tier":"b",`, `"tier":"c",`, `"tier":"d",`, `"tier":"e",`, ``)
			firstYear, firstSecond := 2023+person%2, person/2%3*35*86400 // so that every range has new persons
			var at time.Time
			for i := range 20 + s.Intn(150) {
				at = at.Add(time.Duration(1+s.Intn(1200)) * time.Second)
				if i == 0 || s.Intn(5) == 0 {
					at = time.Date(max(2023+s.Intn(2), firstYear), 12, 20, 0, 0, firstSecond+s.Intn(120*86400-firstSecond), i*1000, time.UTC)
				}
				var products []string
				for range s.Intn(5) {
					products = append(products, fmt.Sprintf(`{"name":"p%d","price":%d}`, s.Intn(6), s.Intn(9)))
				}
				events = append(events, fmt.Sprintf(`{"userId":"u%d","eventName":%q,"timestamp":%q,"properties":{%s%s"price":%d,"products":[%s]}}`,
					person, s.pick("view", "view", "cart", "buy"), at.Format(time.RFC3339Nano), tier,
					s.pick(`"color":"red",`, `"color":"blue",`, `"color":"green",`, `"color":"gray",`, ``), s.Intn(50), strings.Join(products, ",")))
			}
		}
		db := querytest.Store(t, events...)
		if seed%2 == 0 {
			_, err := db.Checkpoint(t.Context())
			require.NoError(t, err)
		}
		s.engine = query.New(db, smallRanges(s.Intn(100)), func() time.Time { return time.Date(2026, 10, 1, 0, 0, 0, 0, time.UTC) })
		test(s)
	}
}

func (s *shop) pick(of ...string) string { return of[s.Intn(len(of))] }

func (s *shop) zone() string { return s.pick("", ` tz "Europe/Berlin"`, ` tz "America/Santiago"`) }

func (s *shop) times() string {
	return s.pick(" from 2025-01-01 to 2025-04-01", " from 2024-02-10 to 2024-04-03", " from 2025-02-03T10:30 to 2025-03-31T17:00") + s.zone()
}

func (s *shop) run(text string) (result object) {
	s.t.Helper()
	a, err := s.engine.Query(s.t.Context(), text)
	require.NoError(s.t, err, text)
	data, err := json.Marshal(a)
	require.NoError(s.t, err)
	require.NoError(s.t, json.Unmarshal(data, &result))
	return result
}

func objects(list any) (all []object) {
	elements, _ := list.([]any)
	for _, e := range elements {
		all = append(all, e.(object))
	}
	return all
}

// same fails if two results differ in a field that both have, apart from those that describe the query.
func (s *shop) same(part, whole object, text string) {
	s.t.Helper()
	part, whole = maps.Clone(part), maps.Clone(whole)
	for _, name := range []string{"key", "other", "kind", "query", "stats", "as_of", "warnings", "by"} {
		delete(part, name)
	}
	maps.DeleteFunc(whole, func(name string, _ any) bool { _, ok := part[name]; return !ok })
	maps.DeleteFunc(part, func(name string, _ any) bool { _, ok := whole[name]; return !ok })
	require.NotEmpty(s.t, part, text)
	a, _ := json.Marshal(object{"result": whole})
	b, _ := json.Marshal(object{"result": part})
	require.Empty(s.t, oracle.Diff(a, b), text)
}

func (s *shop) measure() string {
	return s.pick("count", "users", "per_user", "sum(price)", "avg(price)", "median(price)", "stddev(price)", "mode(price)", "max(price)",
		"last(price)", "distinct(color)", "avg(count per user)", "median(sum(price) per user)", "sum(products[].price)",
		"avg(products[].price * price)", "distinct(products[].name)")
}

func (s *shop) every() string { return " every " + s.pick("day", "week", "month") }

func (s *shop) trend() string {
	if s.Intn(3) == 0 {
		return "trend " + s.measure() + " of buy"
	}
	return "trend " + s.measure() + s.pick("", "", " cumulative", " rolling 7d") + " of " + s.pick("buy", "any") + s.every()
}

func (s *shop) funnel() string {
	return "funnel " + s.pick("view -> cart -> buy", "view -> cart? -> buy", "any -> buy -> buy") + " within " + s.pick("1h", "3d") +
		s.pick("", "", " order strict", " holding color", " excluding cart[price > 40]")
}

func (s *shop) retention() string {
	return "retention " + s.pick("view -> buy", "any -> any") + " for " + s.pick("3", "0, 1-2") + s.every() + s.pick("", " first", " rolling", " at least 2")
}

func (s *shop) sessions() string {
	return "sessions gap 10m" + s.pick("", " with cart", " goal buy value price") + s.pick("", s.every())
}

// filterOf returns the condition for a group, or for everything that is not in the listed ones.
func filterOf(field string, group object, all []object) string {
	isGroup := func(g object) string {
		key := g["key"]
		if list, ok := key.([]any); ok {
			key = list[0]
		}
		if key == nil {
			return field + " missing"
		}
		return fmt.Sprintf("%s = %q", field, key)
	}
	if group["other"] == nil {
		return " where " + isGroup(group)
	}
	var terms []string
	for _, g := range all[:len(all)-1] {
		terms = append(terms, strings.NewReplacer(" = ", " != ", " missing", " exists").Replace(isGroup(g)))
	}
	rest := strings.Join(terms, " and ")
	if !strings.Contains(rest, " exists") { // an order without products has none with another name
		rest += " or " + field + " missing"
	}
	return " where " + rest
}

func TestAGroupEqualsTheQueryFilteredToItAndOtherEqualsTheRest(t *testing.T) {
	eachShop(t, func(s *shop) {
		check := func(text, field, list string) {
			grouped := fmt.Sprintf("%s by %s limit %d", text, field, 1+s.Intn(3))
			groups := objects(s.run(grouped)[list])
			require.NotEmpty(t, groups, grouped)
			for _, g := range groups {
				filter := filterOf(field, g, groups)
				filtered := s.run(text + filter)
				if list == "series" {
					filtered = objects(filtered[list])[0]
				}
				s.same(g, filtered, grouped+" against"+filter)
			}
		}
		for range 25 {
			check(s.trend()+s.times()+s.pick("", " compare", " compare last year"), s.pick("tier", "color", "products[].name"), "series")
		}
		for range 5 {
			check(s.funnel()+s.pick("", " totals", " per session", s.every())+s.times(), "tier", "groups")
			check(s.retention()+s.pick("", " value price")+s.times(), "tier", "groups")
			check(s.sessions()+s.times(), "tier", "groups")
			check("lifecycle buy"+s.every()+s.times(), "tier", "groups")
			check("stickiness buy"+s.every()+s.times(), "tier", "groups")
		}

		// The limit of paths is that of links, so all their groups are listed.
		paths := "paths " + s.pick("from view", "to buy") + " depth 2" + s.times()
		groups := objects(s.run(paths + " by tier")["groups"])
		for _, g := range groups {
			s.same(g, s.run(paths+filterOf("tier", g, groups)), paths)
		}

		// Conversions without a touch have no key, whatever the tier of their person.
		attribution := "attribution buy by tier touch view lookback 10m value price model " + s.pick("linear", "time_decay") + s.times()
		groups = objects(s.run(attribution + " limit 3")["touchpoints"])
		untouched := func(g object) bool { return g["key"] == nil && g["other"] == nil }
		require.True(t, slices.ContainsFunc(groups, untouched), attribution)
		for _, g := range slices.DeleteFunc(slices.Clone(groups), untouched) {
			conversions, value := 0.0, 0.0
			for _, part := range slices.DeleteFunc(objects(s.run(attribution + filterOf("tier", g, groups))["touchpoints"]), untouched) {
				conversions += part["conversions"].(float64)
				value += part["value"].(float64)
			}
			s.same(g, object{"conversions": conversions, "value": value}, attribution)
		}

		experiment := "experiment tier exposure view goal buy value price within 1d" + s.times()
		for _, v := range objects(s.run(experiment)["variants"]) {
			alone := objects(s.run(fmt.Sprintf("%s where tier = %q", experiment, v["name"]))["variants"])[0]
			s.same(object{"users": v["users"], "converted": v["converted"], "value": v["value"]}, alone, experiment)
		}

		// The other kinds have no groups. They agree with a trend on what a filter selects.
		field, times := s.pick("color", "products[].name"), s.times()
		for _, v := range objects(s.run("top " + field + " of buy limit 3" + times)["values"]) {
			filter := fmt.Sprintf(" of buy where %s = %q%s", field, v["value"], times)
			series := objects(s.run("trend count, users" + filter)["series"])
			require.Equal(t, v["count"], objects(series[0]["points"])[0]["value"], filter)
			require.Equal(t, v["users"], objects(series[1]["points"])[0]["value"], filter)
			require.Equal(t, v["users"], s.run("users" + filter)["count"], filter)
			require.Equal(t, v["users"], s.run("histogram count per user" + filter)["count"], filter)
			require.Equal(t, v["count"], s.run("histogram price" + filter)["count"], filter)
			require.EqualValues(t, v["count"], len(objects(s.run("events" + filter + " limit 1000")["events"])), filter)
		}
	})
}

func TestThePreviousValueEqualsTheQueryOnThatPeriod(t *testing.T) {
	eachShop(t, func(s *shop) {
		for _, c := range []struct {
			times, earlier string
			months, days   int // from a point to its counterpart
		}{
			{"from 2025-01-01 to 2025-04-01 compare last year", "from 2024-01-01 to 2024-04-01", 12, 0},
			{"from 2025-03-01 to 2025-05-01 compare", "from 2025-01-01 to 2025-03-01", 2, 0},
			{"from 2024-03-01 to 2024-04-01 compare", "from 2024-02-01 to 2024-03-01", 1, 0},
			{"from 2025-03-20 to 2025-04-09 compare", "from 2025-02-28 to 2025-03-20", 0, 20},
			{"from 2025-02-10 to 2025-04-09 compare last year match weekday", "from 2024-02-12 to 2024-04-10", 0, 364},
		} {
			zone := s.zone()
			both := func(text string) (compared, earlier object) {
				return s.run(text + " " + c.times + zone), s.run(text + " " + c.earlier + zone)
			}
			for _, text := range []string{s.funnel() + s.pick("", " by tier"), s.retention(), s.sessions() + s.pick("", " by tier")} {
				compared, earlier := both(text)
				s.same(compared["previous"].(object), earlier, text+" "+c.times)
			}
			for range 6 {
				measure := s.measure()
				compared, earlier := both("trend " + measure + " of any")
				require.InDelta(t, objects(objects(earlier["series"])[0]["points"])[0]["value"], objects(compared["series"])[0]["previous_total"], 1e-6, c.times)

				text := "trend " + measure + s.pick("", " cumulative", " rolling 7d") + " of any every day"
				if c.months != 0 {
					text = strings.Replace(text, "day", s.pick("day", "month"), 1)
				}
				compared, earlier = both(text)
				byDate := object{}
				for _, p := range objects(objects(earlier["series"])[0]["points"]) {
					byDate[p["t"].(string)[:10]] = p["value"]
				}
				for _, p := range objects(objects(compared["series"])[0]["points"]) {
					date, err := time.Parse(time.DateOnly, p["t"].(string)[:10])
					require.NoError(t, err)
					other := date.AddDate(0, -c.months, -c.days)
					want := byDate[other.Format(time.DateOnly)]
					if c.months != 0 && other.Day() != date.Day() {
						want = nil
					}
					s.same(object{"value": p["previous"]}, object{"value": want}, fmt.Sprint(text, " ", c.times, zone, " at ", p["t"]))
				}
			}
		}
	})
}

func TestAsManyPersonsAreListedAsTheNumberSays(t *testing.T) {
	eachShop(t, func(s *shop) {
		check := func(text string, cell query.ResultCell, want any) {
			q, err := parser.Parse(text)
			require.NoError(t, err)
			var names []string
			for cell.Limit = 25; ; {
				page, err := s.engine.Persons(t.Context(), q, cell)
				require.NoError(t, err, text)
				require.EqualValues(t, want, page.Count, "%s: %+v", text, cell)
				if names = append(names, page.Users...); page.Next == nil {
					break
				}
				cell.After = *page.Next
			}
			require.EqualValues(t, want, len(slices.Compact(slices.Sorted(slices.Values(names)))), "%s: %+v", text, cell)
		}
		for range 6 {
			text := s.funnel() + " by " + s.pick("tier", "color", "color at last") + s.pick("", " limit 2") + s.pick("", s.every()) + s.times()
			result := s.run(text)
			for _, group := range append(objects(result["groups"]), result) {
				key, _ := group["key"].([]any)
				steps := objects(group["steps"])
				for i, step := range steps {
					cell := query.ResultCell{Step: i + 1, Group: key, Other: group["other"] != nil}
					check(text, cell, step["users"])
					if cell.Lost = true; i+1 < len(steps) && !strings.Contains(text, "?") {
						check(text, cell, step["users"].(float64)-steps[i+1]["users"].(float64))
					}
				}
			}

			text = s.retention() + s.times()
			cohorts := objects(s.run(text)["cohorts"])
			for range 4 {
				row := s.Intn(len(cohorts))
				check(text, query.ResultCell{Cohort: row, Column: -1}, cohorts[row]["size"])
				for column, persons := range cohorts[row]["retained"].([]any) {
					check(text, query.ResultCell{Cohort: row, Column: column}, persons)
				}
			}

			text = "users of buy " + s.pick("", "at least 5", "exactly 0", "at most 3") + s.pick("", " newest") + s.times() + " limit 7"
			page := s.run(text)
			names := page["users"].([]any)
			for page["next"] != nil {
				page = s.run(fmt.Sprintf("%s after %q", text, page["next"]))
				names = append(names, page["users"].([]any)...)
			}
			require.EqualValues(t, page["count"], len(names), text)
		}
	})
}
