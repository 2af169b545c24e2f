package query_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/internal/vfs"
)

// eventsOfADay stores events 1 ms apart, of people who take turns, and returns a function that reads them in the order of time.
func eventsOfADay(t testing.TB, events int, idOf, textOf func(n int) string) func(func(n int, e *event.Row)) {
	db, err := engine.Open("store", engine.Options{FS: vfs.NewMem(), ManualCompaction: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	r := rand.New(rand.NewPCG(1, 2))
	midnight := worldNow.Truncate(24 * time.Hour)
	const batch = 100
	for first := 0; first < events; first += batch {
		d := event.NewDecoder(event.DefaultLimits())
		for n := first; n < first+batch; n++ {
			_, rej := d.Add(fmt.Appendf(nil, `{"eventId":%q,"userId":"u%d","eventName":"%c","timestamp":%q,"properties":{"n":%d,"sku":"s%d","text":%q}}`,
				idOf(n), r.IntN(events/10), "aaab"[n%4], midnight.Add(time.Duration(n)*time.Millisecond).Format(time.RFC3339Nano), n, r.IntN(2000), textOf(n)), "", nil)
			require.Nil(t, rej)
		}
		require.NoError(t, db.Apply(db.AppliedIndex()+1, engine.EventsEntry(nil, d.Seal(worldNow.UnixMicro()))).Err)
	}
	_, err = db.Checkpoint(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Compact(t.Context()))
	e := query.New(db, query.Limits{}, func() time.Time { return worldNow })
	q, err := parser.Parse("events of any from 2020-01-01 to 2050-01-01")
	require.NoError(t, err)
	return func(f func(int, *event.Row)) {
		view, err := db.View()
		require.NoError(t, err)
		defer view.Release()
		n := 0
		require.NoError(t, e.Rows(t.Context(), view, q, func(row *event.Row) error {
			f(n, row)
			n++
			return nil
		}))
		require.Equal(t, events, n)
	}
}

func textID(n int) string { return fmt.Sprint("order-", n) }

func uuidID(n int) string { return uuid.NewSHA1(uuid.Nil, []byte(textID(n))).String() }

func TestEventsStayInOrderWhileChunksGrowAndShrink(t *testing.T) {
	idOf := func(n int) string { return []func(int) string{textID, uuidID}[n%3%2](n) }
	textOf := func(n int) string {
		if n/1000 == 40 { // too long for one chunk
			return strings.Repeat("long", 10_000)
		}
		return fmt.Sprint("/page/", n)
	}
	eventsOfADay(t, 70_000, idOf, textOf)(func(n int, e *event.Row) {
		if string(e.ID) != idOf(n) || e.Leaves[0].Num != float64(n) || string(e.Leaves[2].Text) != textOf(n) {
			t.Fatalf("event %d is %.200s", n, event.AppendJSON(nil, e))
		}
	})
}

// BenchmarkExportOfADay reads events by time from files that are sorted by person, as exports and the archive do.
func BenchmarkExportOfADay(b *testing.B) {
	const events = 400_000
	for name, idOf := range map[string]func(int) string{"uuid": uuidID, "text": textID} {
		b.Run(name, func(b *testing.B) {
			each := eventsOfADay(b, events, idOf, func(n int) string { return fmt.Sprint("/page/", n) })
			for b.Loop() {
				each(func(int, *event.Row) {})
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*events), "ns/event")
		})
	}
}
