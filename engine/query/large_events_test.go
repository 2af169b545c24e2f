package query_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
)

func TestLargeEventsAreReadInPagesOfLimitedSize(t *testing.T) {
	const events, mostAtOnce = 60, 17
	db := openStore(t)
	e := query.New(db, query.Limits{}, func() time.Time { return worldNow })
	list := `["` + strings.Repeat("x", 1_000_000) + `"]`
	var ids []string
	for i := range events {
		ids = append(ids, fmt.Sprintf("e%02d", i))
		// All have the same time, and the order of people is not that of the ids.
		line := fmt.Appendf(nil, `{"eventId":%q,"eventName":"a","userId":"u%d","timestamp":"2026-04-01T10:00:00Z","properties":{"list":%s}}`, ids[i], i%7, list)
		loadAt(t, db, [][]byte{line}, int64(i+1)*1000)
	}
	require.NoError(t, db.Compact(t.Context()))
	const text = "events of a from 2026-04-01 to 2026-04-02"
	q, err := parser.Parse(text)
	require.NoError(t, err)
	var got []string
	take := func(row *event.Row) error {
		require.Len(t, row.Leaves[0].Text, len(list))
		got = append(got, string(row.ID))
		return nil
	}

	view, err := db.View()
	require.NoError(t, err)
	defer view.Release()
	require.NoError(t, e.Rows(t.Context(), view, q, take))
	require.Equal(t, ids, got, "export")

	got = nil
	for page := (&query.FeedPage{More: true}); page.More; {
		page, err = e.Feed(t.Context(), q, page.Next, 10_000)
		require.NoError(t, err)
		require.LessOrEqual(t, len(page.Events), mostAtOnce)
		for _, row := range page.Events {
			require.NoError(t, take(row))
		}
	}
	require.Equal(t, ids, got, "feed")

	listed := 0
	for after := ""; ; {
		result, err := e.Query(t.Context(), text+" limit 1000"+after)
		require.NoError(t, err)
		page := result.(*query.EventsResult)
		require.LessOrEqual(t, len(page.Events), mostAtOnce)
		require.Contains(t, string(page.Events[0][:100]), ids[listed])
		if listed += len(page.Events); page.Next == nil {
			break
		}
		after = fmt.Sprintf(" after %q", *page.Next)
	}
	require.Equal(t, events, listed)
}
