package feed

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/event"
	"spoor/engine/query"
)

// numbers is a store in which the event N is received at N.
type numbers struct {
	latest atomic.Int64
	text   string // makes events large
}

func (n *numbers) OpenFeed(Filter) (Reader, error) { return n, nil }

func (n *numbers) Cohort(context.Context, string) (*query.Cohort, error) { return nil, nil }

func (n *numbers) Warnings(context.Context, Filter) []string { return nil }

func (n *numbers) EndedSessions(context.Context, query.Position, int64) (*query.SessionsPage, error) {
	return nil, nil
}

func (n *numbers) FindEvent(context.Context, EventRef, func(*event.Row) error) error { return nil }

func (n *numbers) LatestPosition() (query.Position, error) {
	return query.Position{Received: n.latest.Load()}, nil
}

func (n *numbers) Read(_ context.Context, after query.Position, limit int) (*query.FeedPage, error) {
	p := &query.FeedPage{Next: after}
	for p.Next.Received < n.latest.Load() && len(p.Events) < limit {
		p.Next.Received++
		p.Events = append(p.Events, &event.Row{ReceivedAt: p.Next.Received, Name: []byte(n.text), ID: fmt.Append(nil, p.Next.Received)})
	}
	p.More = p.Next.Received < n.latest.Load()
	return p, nil
}

func TestASlowClientSkipsEventsAndIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		store := &numbers{text: strings.Repeat("x", 100_000)}
		h := NewHub(ctx, store, func() time.Time { return time.UnixMicro(store.latest.Load()) }, func(err error) { t.Error(err) })
		slow, err := h.Subscribe(Filter{}, nil)
		require.NoError(t, err)
		texts, changed, err := slow.Next(ctx)
		require.NoError(t, err)
		require.Empty(t, texts)
		for range 50 { // 10 MB, and 4 MB are kept
			store.latest.Add(2)
			time.Sleep(time.Second)
		}
		<-changed
		var all string
		for {
			texts, changed, err := slow.Next(ctx)
			require.NoError(t, err)
			for _, text := range texts {
				all += string(text)
			}
			if changed != nil {
				break
			}
		}
		lost := 100 - strings.Count(all, "id: ")
		require.Greater(t, lost, 50)
		require.Contains(t, all, fmt.Sprintf(`data: {"events":%d}`, lost))

		back, err := h.Subscribe(Filter{}, &query.Position{Received: 98}) // a client that was away
		require.NoError(t, err)
		texts, _, err = back.Next(ctx)
		require.NoError(t, err)
		require.Equal(t, 2, strings.Count(string(texts[0]), "id: "))
		cancel()
		h.Wait()
	})
}

func TestAClientThatComesBackHoldsOnePageAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(context.Background())
		store := &numbers{}
		store.latest.Store(maxMissedPages*pageSize - 1)
		h := NewHub(ctx, store, time.Now, func(err error) { t.Error(err) })
		for _, more := range []int64{0, 2} {
			store.latest.Add(more)
			time.Sleep(time.Second)
			back, err := h.Subscribe(Filter{}, &query.Position{})
			require.NoError(t, err)
			events := 0
			skipped := false
			for {
				texts, changed, err := back.Next(ctx)
				require.NoError(t, err)
				if changed != nil {
					break
				}
				page := string(bytes.Join(texts, nil))
				require.LessOrEqual(t, strings.Count(page, "id: "), pageSize)
				events += strings.Count(page, "id: ")
				skipped = skipped || strings.Contains(page, "event: skipped")
			}
			require.Equal(t, more > 0, skipped)
			require.Equal(t, min(int(store.latest.Load()), maxMissedPages*pageSize), events)
		}
		cancel()
		h.Wait()
	})
}
