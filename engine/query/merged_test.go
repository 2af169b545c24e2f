package query_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/internal/race"
)

// Sections have several blocks here, which those of the random stores for the oracle do not.
func TestMergedPeopleCountAsAfterCompaction(t *testing.T) {
	const persons = 3000 // as many users as visitors
	r := rand.New(rand.NewPCG(3, 4))
	db := openStore(t)
	var lines [][]byte
	for i := range 40_000 {
		p := r.IntN(2 * persons)
		id := fmt.Sprintf(`"userId":"u%d"`, p)
		if p >= persons {
			id = fmt.Sprintf(`"anonymousId":"v%d"`, p-persons)
		}
		// Many events have the same time, also those of people who are merged later.
		lines = append(lines, fmt.Appendf(nil, `{"eventId":"e%d",%s,"eventName":"%c","timestamp":"2026-05-02T%02d:00:00Z","properties":{"n":%d,"item":"i%d"}}`,
			i, id, "aaabbcd"[r.IntN(7)], r.IntN(8), r.IntN(10), r.IntN(3)))
	}
	load(t, db, lines, 5000)
	require.NoError(t, db.Compact(t.Context()))
	visitor := 0
	logIn := func(visitors int) {
		lines = nil
		for range visitors {
			lines = append(lines, fmt.Appendf(nil, `{"eventId":"l%d","anonymousId":"v%[1]d","userId":"u%d","eventName":"login","timestamp":"2026-06-20T00:00:00Z"}`, visitor, visitor/2))
			visitor++
		}
		load(t, db, lines, visitors)
	}
	texts := []string{
		"funnel a[n > 2] -> b -> c order strict within 1d by item",
		"funnel a[n > 2] -> b within 1d by item",
		"sessions gap 1h goal c value n by item",
		"funnel c[n > 1] -> d[n < 8] within 1d holding item",
		"sessions gap 1h",
		"paths from a depth 3 gap 2h where n != 4",
		"attribution d by item touch a model linear lookback 1d value n",
		"retention a -> b every day for 2",
		"trend users of any where n < 2 by item",
		`events of any user "u0" limit 100`,
	}
	if race.Enabled {
		texts = texts[:3]
	}
	limits := query.DefaultLimits()
	limits.Workers, limits.Rows = 3, 2000
	e := query.New(db, limits, time.Now)
	ask := func() (results []any, blocks int64) {
		for _, text := range texts {
			q, err := parser.Parse(text + may)
			require.NoError(t, err)
			result, err := e.Run(t.Context(), q, query.Options{NoCache: true})
			require.NoError(t, err, text)
			results = append(results, plain(t, result))
			if funnel, ok := result.(*query.FunnelResult); ok {
				blocks += funnel.Stats.BlocksRead
			}
		}
		return results, blocks
	}

	alone, blocksAlone := ask()
	logIn(3)
	_, blocks := ask()
	require.Less(t, blocks, blocksAlone*5/4, "a few merged people must not make each worker read everything")

	for _, visitors := range []int{200, 2000} { // few, and then so many that each row is looked up
		logIn(visitors)
		merged, _ := ask()
		require.NotEqual(t, alone, merged)
		require.NoError(t, db.Compact(t.Context()))
		compacted, _ := ask()
		require.Empty(t, difference("", compacted, merged), "%d visitors", visitors)
	}
}
