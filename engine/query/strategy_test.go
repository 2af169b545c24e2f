package query_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/oracle"
	"spoor/engine/query/parser"
)

func TestExplainShowsTheFunnelStrategy(t *testing.T) {
	_, e := did(t, [4]string{"u", "a", "2026-05-02T10:00:00Z", "x"}, [4]string{"u", "b", "2026-05-02T10:00:00Z", "x"})
	for funnel, want := range map[string]string{
		"a -> b":                       "step by step: no event can match two steps",
		"a -> b by context.device":     "step by step: no event can match two steps",
		"a -> a":                       "step by step, some people one by one: one event can match two steps",
		"a -> b excluding c":           "step by step, some people one by one: exclusions end chains",
		"a -> a totals":                "person by person: a person can convert several times",
		"a -> b order any":             "person by person: steps can happen in any order",
		"a -> b every day":             "person by person: each period is a funnel of its own",
		"a -> b by userId at last":     "person by person, all chains: the breakdown reads a later step than the first",
		"a -> c? -> b per session":     "person by person, all chains: a chain can skip optional steps",
		"a -> b excluding a order any": "person by person, all chains: exclusions end chains",
	} {
		q, err := parser.Parse("funnel " + funnel + may)
		require.NoError(t, err)
		plan, err := e.Explain(t.Context(), q)
		require.NoError(t, err)
		require.Equal(t, want, plan.Strategy, funnel)
	}
}

// Most of these people are counted step by step. Some have two events at the same time, or an excluded one.
func TestFunnelsThatNeedTwoStrategiesMatchTheOracle(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	db, want := openStore(t), &oracle.Store{}
	const received = 1_790_000_000_000_000
	start := time.Date(2026, 4, 1, 0, 0, 0, 0, time.UTC)
	for batch := range 2 { // a file and the memtable
		var lines [][]byte
		for i := range 1500 {
			lines = append(lines, fmt.Appendf(nil, `{"eventId":"e%d-%d","userId":"u%d","eventName":"%c","timestamp":%q,"properties":{"n":%d}}`,
				batch, i, r.IntN(300), "aaaaaaaaaaaabbbbbbbbccccccccx"[r.IntN(29)], start.Add(time.Duration(r.IntN(200))*30*time.Minute).Format(time.RFC3339), r.IntN(3)))
			want.Add(oracleEvent(t, lines[i], received))
		}
		loadAt(t, db, lines, received)
		if batch == 0 {
			require.NoError(t, db.Compact(t.Context()))
		}
	}
	limits := query.DefaultLimits()
	limits.Rows = 1000
	e := query.New(db, limits, func() time.Time { return worldNow })
	for _, funnel := range []string{
		"a -> a -> a", "a -> b -> a", "a -> a[n = 1] -> b", "a[n < 2] -> a[n > 0]", "any -> any -> c", "(a or b) -> b", "(a or b) -> c",
		"a -> b never x", "a -> b -> c excluding x", "a -> b -> c excluding x between 2 and 3 strict", "a -> a excluding x never c",
	} {
		for _, by := range []string{"", " by n"} {
			text := "funnel " + funnel + " within 1d" + by + " from 2026-04-01 to 2026-04-03"
			expected, err := want.Query(text, worldNow.UnixMicro())
			require.NoError(t, err, text)
			got, err := e.Query(t.Context(), text)
			require.NoError(t, err, text)
			require.Empty(t, difference("", plain(t, expected), plain(t, got)), text)
		}
	}
}
