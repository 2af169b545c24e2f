package tasks

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
)

var quiet = slog.New(slog.DiscardHandler)

// election is a Leader whose term a test sets; 0 while it does not lead.
type election struct {
	term     atomic.Uint64
	isBehind atomic.Bool
}

func (e *election) Term() (uint64, error) {
	if term := e.term.Load(); term != 0 {
		return term, nil
	}
	return 0, errors.New("not the leader")
}

func (e *election) CatchUp(context.Context) error {
	if e.isBehind.Load() {
		return errors.New("no majority")
	}
	return nil
}

func TestALeaderJobRunsOnlyAfterItsNodeHasCaughtUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var e election
		var runs, stops atomic.Int32
		r := NewRunner(quiet, &e)
		r.OnLeader(Job{Every: time.Minute, Run: func(context.Context) error { runs.Add(1); return nil }, Stop: func() { stops.Add(1) }})
		r.Start(t.Context())
		defer r.Stop()
		after := func(d time.Duration) []int32 {
			time.Sleep(d)
			synctest.Wait()
			return []int32{runs.Load(), stops.Load()}
		}
		require.Equal(t, []int32{0, 0}, after(time.Hour))
		e.isBehind.Store(true)
		e.term.Store(1)
		require.Equal(t, []int32{0, 0}, after(time.Hour))
		e.isBehind.Store(false)
		require.Equal(t, []int32{1, 0}, after(leaderPoll))

		e.isBehind.Store(true)
		e.term.Store(3) // another node has led in between
		require.Equal(t, []int32{1, 1}, after(time.Hour))
	})
}

func TestAJobBacksOffAndSurvivesAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var pauses []time.Duration
		last := time.Now()
		Repeat(ctx, quiet, Job{Every: time.Second, MaxPause: 4 * time.Second, Run: func(context.Context) error {
			pauses, last = append(pauses, time.Since(last)), time.Now()
			switch len(pauses) {
			case 5:
				panic("one bad document")
			case 6:
				return nil
			case 7:
				cancel()
			}
			return errors.New("down")
		}})
		require.Len(t, pauses, 7)
		for i, seconds := range []float64{1, 2, 4, 4, panicPause.Seconds(), 1} {
			require.InEpsilon(t, seconds, pauses[i+1].Seconds(), jitter+0.01, "pause %d", i)
		}
	})
}

type idler struct{ running *atomic.Int32 }

func (w idler) Run(ctx context.Context) {
	w.running.Add(1)
	<-ctx.Done()
	w.running.Add(-1)
}

func TestWorkersFollowTheirDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var workers Workers[idler]
		var running atomic.Int32
		started := 0
		keep := func(documents ...engine.Document) []int {
			workers.Keep(t.Context(), func() []engine.Document { return documents }, func(string) (idler, bool) {
				started++
				return idler{&running}, true
			})
			synctest.Wait()
			return []int{started, int(running.Load())}
		}
		a, b := engine.Document{Name: "a", Index: 1}, engine.Document{Name: "b", Index: 2}
		require.Equal(t, []int{2, 2}, keep(a, b))
		require.Equal(t, []int{2, 2}, keep(a, b))
		a.Index = 3
		require.Equal(t, []int{3, 1}, keep(a))
		workers.StopAll()
		require.Zero(t, running.Load())
	})
}

func TestAnOutboxBoundsAndRepeatsDeliveries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &Outbox{Log: quiet, Now: time.Now, MaxSending: 2, FirstPause: time.Minute, MaxPause: time.Hour}
		var attempts atomic.Int32
		down := errors.New("down")
		offer := func(ids ...string) int32 {
			for _, id := range ids {
				o.Send(id, func() error {
					attempts.Add(1)
					time.Sleep(time.Second)
					return down
				})
			}
			o.Wait()
			return attempts.Swap(0)
		}
		require.EqualValues(t, 2, offer("a", "a", "b", "c"))
		require.EqualValues(t, 1, offer("a", "b", "c"), "the others wait")
		require.ErrorIs(t, o.Failure("a").Err, down)
		time.Sleep(time.Minute)
		require.EqualValues(t, 1, offer("a"))
		o.Retain(func(id string) bool { return id != "a" })
		require.NoError(t, o.Failure("a").Err)
	})
}
