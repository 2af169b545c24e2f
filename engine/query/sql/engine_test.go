package sql_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/sql"
)

// history is a random history of a store: events, merged persons, deletions and compactions.
type history struct {
	*rand.Rand
	db *engine.DB
	n  int
}

func (h *history) grow(t *testing.T) {
	lines := make([]string, 30+h.IntN(60))
	for i := range lines {
		h.n++
		id := ""
		if h.IntN(3) > 0 {
			id += fmt.Sprintf(`"userId":"u%d",`, h.IntN(6))
		}
		if id == "" || h.IntN(3) == 0 {
			id += fmt.Sprintf(`"anonymousId":"x%d",`, h.IntN(9))
		}
		at := time.Date(2026, 5, 1, 0, 0, 0, h.n*1000, time.UTC).Add(time.Duration(h.IntN(6*24*60)) * time.Minute)
		lines[i] = fmt.Sprintf(`{"eventId":"e%d",%s"eventName":%q,"timestamp":%q,"properties":{"price":%d,"item":"i%d","n":{"m":%t}},"context":{"device":"d%d"}}`,
			h.n, id, []string{"view", "buy", "search"}[h.IntN(3)], at.Format(time.RFC3339Nano), h.IntN(50), h.IntN(5), h.IntN(2) == 0, h.IntN(3))
	}
	add(t, h.db, lines...)
	ctx := context.Background()
	switch h.IntN(6) {
	case 0:
		identify(t, h.db, fmt.Sprintf("u%d", h.IntN(6)), fmt.Sprintf("x%d", h.IntN(9)), `{"plan":"pro"}`)
	case 1:
		h.erase(t, &erasure.Request{Kind: erasure.Person, User: fmt.Sprintf("u%d", h.IntN(6))})
	case 2:
		h.erase(t, &erasure.Request{Kind: erasure.Events, Where: fmt.Sprintf("properties.item = \"i%d\"", h.IntN(5))})
	case 3:
		h.erase(t, &erasure.Request{Kind: erasure.Field, Fields: []string{"context.device"}})
	case 4:
		_, err := h.db.Checkpoint(ctx)
		require.NoError(t, err)
	default:
		require.NoError(t, h.db.Compact(ctx))
	}
}

func (h *history) erase(t *testing.T, r *erasure.Request) {
	r.ID = fmt.Sprintf("er-%d", h.db.AppliedIndex())
	require.NoError(t, r.Check())
	entry, err := engine.EraseEntry(r)
	require.NoError(t, err)
	require.NotNil(t, h.db.Apply(h.db.AppliedIndex()+1, entry).Erasure)
}

// TestTablesHaveWhatQueriesSee compares every event, and numbers that both languages can compute.
func TestTablesHaveWhatQueriesSee(t *testing.T) {
	ctx := context.Background()
	for seed := range uint64(4) {
		h := &history{Rand: rand.New(rand.NewPCG(seed, 1)), db: openStore(t)}
		e := query.New(h.db, query.Limits{}, func() time.Time { return time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC) })
		identify(t, h.db, "somebody else", "", `{"plan":"free"}`)
		for range 6 {
			h.grow(t)
			const may = " from 2026-05-01 to 2026-06-01"
			q, err := parser.Parse("events of any" + may)
			require.NoError(t, err)
			var want []string
			require.NoError(t, e.Export(ctx, q, func(line []byte, _ string) error {
				var event struct {
					EventID, EventName, Person, UserID, AnonymousID string
					Timestamp                                       time.Time
					Properties, Context                             json.RawMessage
				}
				require.NoError(t, json.Unmarshal(line, &event))
				want = append(want, strings.Join([]string{
					event.EventID, event.EventName, event.Person, event.UserID, event.AnonymousID,
					event.Timestamp.Format("2006-01-02 15:04:05.999999"), string(sorted(t, event.Properties)), string(sorted(t, event.Context)),
				}, " "))
				return nil
			}))
			slices.Sort(want)
			const columns = "select event_id, event, person, coalesce(user_id, ''), coalesce(anonymous_id, ''), timestamp, properties, context from events"
			for _, order := range []string{"", " order by timestamp", " order by event desc", " where event in ('view', 'buy', 'search') and timestamp >= '2026-05-01'"} {
				var got []string
				for line := range strings.Lines(table(t, h.db, columns+order)) {
					got = append(got, strings.ReplaceAll(strings.TrimSuffix(line, "\n"), " | ", " "))
				}
				slices.Sort(got)
				require.Equal(t, want, got, "seed %d%s", seed, order)
			}
			for text, statement := range map[string]string{
				"trend count, users, sum(properties.price) of buy by properties.item": "select count(*), count(distinct person), coalesce(sum(price), 0) from events where event = 'buy' group by item",
				"trend count of any by user.plan":                                     "select count(*) from events group by user.plan",
				"trend users of any every day":                                        "select count(distinct person) from events group by date(timestamp)",
				"sessions":                                                            "select count(*), count(distinct person), avg(duration), median(duration), avg(events), avg(events = 1) from sessions",
			} {
				result, err := e.Query(ctx, text+may)
				require.NoError(t, err)
				var got []string
				for _, field := range strings.Fields(strings.ReplaceAll(table(t, h.db, statement), "|", " ")) {
					n, err := strconv.ParseFloat(field, 64)
					require.NoError(t, err)
					got = append(got, short(n))
				}
				got = slices.DeleteFunc(got, func(n string) bool { return n == "0" })
				require.ElementsMatch(t, numbersOf(t, result), got, "seed %d: %s", seed, text)
			}
			for _, order := range []struct{ column, by, sorted string }{
				// SQLite itself sorts by +column.
				{"event_id", "timestamp", "+timestamp"},
				{"event_id", "timestamp desc", "+timestamp desc"},
				{"event_id", "person, timestamp", "+person, +timestamp"},
				{"event_id", "person desc, timestamp", "+person desc, +timestamp"},
				{"event_id", "person, timestamp desc", "+person, +timestamp desc"},
				{"person", "person desc", "+person desc"},
				{"event", "event desc", "+event desc"},
			} {
				require.Equal(t, table(t, h.db, "select "+order.column+" from events order by "+order.sorted),
					table(t, h.db, "select "+order.column+" from events order by "+order.by), "seed %d: %s", seed, order.by)
			}
			require.Equal(t, table(t, h.db, "select person, count(*), min(timestamp), max(timestamp) from events group by person order by 1"),
				table(t, h.db, "select person, events, first_seen, last_seen from persons order by 1"))
			require.Equal(t, table(t, h.db, "select count(*) from events a join (select *, item from events) b on a.person = b.person and a.item = b.item and a.timestamp <= b.timestamp"),
				table(t, h.db, "select count(*) from events a join events b on a.person = b.person and a.item = b.item and a.timestamp <= b.timestamp"))
		}
	}
}

// sorted returns an object with its members in the order of their names.
func sorted(t *testing.T, object json.RawMessage) []byte {
	if len(object) == 0 {
		return []byte("{}")
	}
	var members map[string]any
	require.NoError(t, json.Unmarshal(object, &members))
	text, err := json.Marshal(members)
	require.NoError(t, err)
	return text
}

// short leaves out digits in which sums in another order may differ.
func short(n float64) string { return strconv.FormatFloat(n, 'g', 10, 64) }

// numbersOf returns the numbers of a result other than 0.
func numbersOf(t *testing.T, result any) (values []string) {
	data, err := json.Marshal(result)
	require.NoError(t, err)
	type numbers struct {
		Value                  any // a text in a list of top values
		Sessions, Users, Count *float64
		Mean                   *float64 `json:"mean_duration_seconds"`
		Median                 *float64 `json:"median_duration_seconds"`
		Events                 *float64 `json:"mean_events"`
		Bounces                *float64 `json:"bounce_rate"`
		Retained               []float64
	}
	var r struct {
		numbers
		Series                         []struct{ Points []numbers }
		Points, Steps, Values, Cohorts []numbers
	}
	require.NoError(t, json.Unmarshal(data, &r), "%s", data)
	all := slices.Concat(r.Points, r.Steps, r.Values, r.Cohorts)
	for _, s := range r.Series {
		all = append(all, s.Points...)
	}
	if len(all) == 0 {
		all = []numbers{r.numbers}
	}
	for _, n := range all {
		if v, isNumber := n.Value.(float64); isNumber && v != 0 {
			values = append(values, short(v))
		}
		for _, v := range []*float64{n.Sessions, n.Users, n.Count, n.Mean, n.Median, n.Events, n.Bounces} {
			if v != nil && *v != 0 {
				values = append(values, short(*v))
			}
		}
		for _, v := range n.Retained {
			if v != 0 {
				values = append(values, short(v))
			}
		}
	}
	return values
}

func TestTranslatedQueriesHaveTheSameNumbers(t *testing.T) {
	ctx := context.Background()
	now := time.Date(2026, 5, 20, 0, 0, 0, 0, time.UTC)
	for seed := range uint64(4) {
		h := &history{Rand: rand.New(rand.NewPCG(seed, 2)), db: openStore(t)}
		identify(t, h.db, "somebody else", "", `{"plan":"free"}`)
		for range 5 {
			h.grow(t)
		}
		e := query.New(h.db, query.Limits{}, func() time.Time { return now })
		for _, text := range []string{
			"trend count, users, avg(price), median(price), per_user of buy",
			"trend count, sum(price), p90(price), distinct(item) of buy by item every day",
			"trend count of view, users of (buy or search)[price > 10], 100 * users of buy / users of any as \"Share\" every week",
			`trend users of any every day tz "America/New_York"`,
			"trend count of any where price >= 10 and not (item in (\"i1\", \"i2\") or item missing) and userId exists by eventName",
			`trend count of any where item != "i1" and item contains "i" and item starts with "i" and item ends with "3" and item matches "^i[0-9]$" and n.m = true`,
			"trend count of any where user in (users of buy at least 3 from 2026-05-01 to 2026-06-01)",
			`trend count of any by user.plan`,
			"top item of buy", "sessions", "sessions every day",
			"retention view -> buy every day for 5", "retention any -> any every week for 2",
			"funnel view -> buy within 1d", "funnel view[price > 5] -> search -> buy within 2h", "funnel (view or search) -> buy where price < 40",
		} {
			if !strings.Contains(text, " last ") {
				text += " from 2026-05-01 to 2026-06-01"
			}
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			statement, err := sql.Translate(q, now)
			require.NoError(t, err, text)
			result, err := e.Query(ctx, text)
			require.NoError(t, err, text)
			got, err := try(t, h.db, statement)
			require.NoError(t, err, "%s\n%s: %s", text, statement, describe(err))
			if seed == 0 {
				t.Logf("%s\n%s", text, statement)
			}
			require.ElementsMatch(t, numbersOf(t, result), numbersIn(got, q), "seed %d: %s\n%s\n%s", seed, text, statement, got)
		}
	}
}

// numbersIn returns the numbers in a table other than 0, without the columns that only name its rows.
func numbersIn(table string, q *parser.Query) (values []string) {
	for line := range strings.Lines(table) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), " | ")
		switch {
		case q.Kind == parser.KindRetention:
			cells = cells[2:3]
		case q.Kind == parser.KindTop:
			cells = cells[1:]
		case q.Kind == parser.KindTrend:
			cells = cells[len(q.By):]
		}
		for _, cell := range cells {
			if n, err := strconv.ParseFloat(cell, 64); err == nil && n != 0 {
				values = append(values, short(n))
			}
		}
	}
	return values
}

func TestQueriesWithoutShortSQLAreRefused(t *testing.T) {
	now := time.Date(2026, 5, 20, 0, 0, 0, 0, time.UTC)
	for _, text := range []string{
		"lifecycle any", "paths from a", "experiment properties.v goal b exposure a", "trend count of a compare", "trend count of a first time",
		"trend users rolling 7d of a every day", "trend avg(count per user) of a", "trend count of a by hour(timestamp)", "trend sum(products[].price) of a",
		"trend sum(price * quantity) of a", "trend users of a counting user.company", `trend count of a where user in cohort "x"`, `trend count of a where plan = "x" ignoring case`,
		"trend count of a where plan = null", `trend count of a where plan > "1.9"`, "trend count of a every 6h", `trend count of a user "u1"`,
		"retention a -> b every month", "retention a -> b for 1, 7, 30", "retention a -> b relative", "retention a -> b value price", "retention a -> b first",
		"funnel a -> b order any", "funnel a -> b?  -> c", "funnel a -> a", "funnel a -> b never c", "funnel a -> b by plan", "funnel a -> b every day",
		"sessions gap 10m", "sessions where plan = 1", "sessions by context.device", "users of a exactly 0",
	} {
		q, err := parser.Parse(text)
		require.NoError(t, err, text)
		statement, err := sql.Translate(q, now)
		var refused *sql.Error
		require.ErrorAs(t, err, &refused, "%s\n%s", text, statement)
		require.Contains(t, refused.Message, "cannot be written as short SQL")
	}
}
