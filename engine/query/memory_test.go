package query_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query"
	"spoor/engine/query/budget"
)

// Each query would need gigabytes. It must fail before it has allocated much more than it may have.
func TestAQueryReservesBeforeItAllocates(t *testing.T) {
	db := openStore(t)
	var lines [][]byte
	for i := range 2000 {
		lines = append(lines, fmt.Appendf(nil, `{"eventId":"e%d","userId":"u%d","eventName":"a","timestamp":"2026-05-02T10:%02d:%02dZ","properties":{"price":%d,"list":[%s0]}}`,
			i, i%1000, i/60, i%60, i, strings.Repeat("1,", 2000)))
	}
	load(t, db, lines, 500)
	pool := budget.NewPool(16 << 20)
	e := query.New(db, query.LimitsFor(pool), func() time.Time { return time.Date(2026, 5, 3, 0, 0, 0, 0, time.UTC) })
	const minutes = " every minute last 13d limit 1000"
	times := func(n int, part, separator string) string { return strings.Repeat(part+separator, n-1) + part }
	var traits, names []string
	for i := range 1000 {
		traits = append(traits, fmt.Sprintf("price = %d", i))
		names = append(names, fmt.Sprint("n", i))
	}
	for _, c := range []struct {
		text string
		says string
	}{
		{"funnel " + times(64, "any", " -> ") + " by price" + minutes, "a longer period"},
		{"trend " + times(19, "p1(price)", ", ") + " of any by price" + minutes, "a longer period"},
		{"trend " + times(32, "count", ", ") + " of any" + minutes, "a longer period"},
		{"sessions by price" + minutes, "a longer period"},
		{"retention a -> a for 400 by price" + minutes, "a longer period"},
		{"lifecycle a by price" + minutes, "a longer period"},
		{"stickiness a by price" + minutes, "a longer period"},
		{"trend median(list[]) of a", "reads at once"},
		{"trend count of (" + strings.Join(names, " or ") + ")[" + strings.Join(traits, " or ") + "]", "its conditions"},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := e.Query(t.Context(), c.text)
		runtime.ReadMemStats(&after)
		var tooMuch *budget.LimitError
		require.ErrorAs(t, err, &tooMuch, "%.60s", c.text)
		require.ErrorContains(t, err, c.says, "%.60s", c.text)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(64<<20), "%.60s", c.text)
		require.Zero(t, pool.Stats().Used)
	}
	_, err := e.Query(t.Context(), "funnel a -> a by price every day")
	require.NoError(t, err, "the engine still works")
}
