package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

func reserving(bytes int) Work {
	return func(_ context.Context, a *Account) error {
		a.Reserve(bytes, Cells)
		return nil
	}
}

func TestAJobMayHoldThreeQuartersOfThePool(t *testing.T) {
	p := NewPool(100 * mib)
	require.NoError(t, p.Run(t.Context(), reserving(75*mib-step)))
	var tooMuch *LimitError
	require.ErrorAs(t, p.Run(t.Context(), reserving(75*mib-step+1)), &tooMuch)
	require.Equal(t, Stats{Size: 100 * mib, Refused: 1}, p.Stats())
}

func TestTheErrorNamesTheLargestUse(t *testing.T) {
	err := NewPool(100*mib).Run(t.Context(), func(_ context.Context, a *Account) error {
		passing := a.Sub()
		passing.Reserve(70*mib, Events)
		passing.Reset()
		a.Reserve(60*mib, Groups)
		a.Reserve(20*mib, Cells)
		return nil
	})
	require.ErrorContains(t, err, "more than 75 MiB of memory, mostly for distinct values")
}

func TestTheLargestJobMakesRoomAndRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100 * mib)
		attempts := 0
		var large sync.WaitGroup
		large.Go(func() {
			assert.NoError(t, p.Run(t.Context(), func(ctx context.Context, a *Account) error {
				a.Reserve(70*mib, Cells)
				if attempts++; attempts == 1 {
					<-ctx.Done()
				}
				return ctx.Err()
			}))
		})
		synctest.Wait()
		require.NoError(t, p.Run(t.Context(), reserving(40*mib)))
		large.Wait()
		require.Equal(t, 2, attempts)
		require.Equal(t, Stats{Size: 100 * mib, Evicted: 1}, p.Stats())
	})
}

func TestAJobGivesUpIfSmallerOnesKeepThePoolFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100 * mib)
		for range 2 {
			defer p.Hold(30*mib, func() { t.Error("a smaller one was evicted") })()
		}
		require.ErrorIs(t, p.Run(t.Context(), reserving(50*mib)), ErrCrowded)
		require.EqualValues(t, maxAttempts, p.Stats().Evicted)
	})
}

func TestAnEvictedJobThatIsStuckIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(100 * mib)
		defer p.Hold(60*mib, func() {})()
		evicted := make(chan struct{})
		release := p.Hold(35*mib, func() { close(evicted) })
		go func() {
			<-evicted
			release()
		}()
		require.NoError(t, p.Run(t.Context(), reserving(10*mib)))
	})
}

func TestAFullHeapEvictsLargeJobsFirst(t *testing.T) {
	p := NewPool(100 * mib)
	p.Watch(260*mib, 300*mib)
	err := p.RunOnce(t.Context(), func(small context.Context, _ *Account) error {
		require.ErrorIs(t, p.RunOnce(t.Context(), func(large context.Context, a *Account) error {
			a.Reserve(20*mib, Cells)
			p.Watch(290*mib, 300*mib)
			return large.Err()
		}), ErrCrowded)
		p.Watch(299*mib, 300*mib)
		require.NoError(t, small.Err())
		p.Watch(301*mib, 300*mib)
		return small.Err()
	})
	require.ErrorIs(t, err, ErrCrowded)
	require.NoError(t, p.RunOnce(t.Context(), func(ctx context.Context, _ *Account) error {
		p.Watch(310*mib, 300*mib)
		return ctx.Err()
	}), "the heap was full before")
}

func TestOtherPanicsAreNotHidden(t *testing.T) {
	p := NewPool(mib)
	require.PanicsWithValue(t, "bug", func() {
		_ = p.Run(t.Context(), func(_ context.Context, a *Account) error {
			a.Reserve(1, Cells)
			panic("bug")
		})
	})
	require.Zero(t, p.Stats().Used)
	require.Zero(t, p.scheduler.running)
}

// working returns work of so many milliseconds, and counts it in running meanwhile.
func working(milliseconds int, running *atomic.Int32) Work {
	return func(_ context.Context, a *Account) error {
		for range milliseconds {
			a.Check()
			running.Add(1)
			time.Sleep(time.Millisecond)
			running.Add(-1)
		}
		return nil
	}
}

func TestLongQueriesLeaveAProcessorToWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(mib)
		p.scheduler.count = 3
		ctx, stop := context.WithCancel(t.Context())
		var running atomic.Int32
		var jobs sync.WaitGroup
		for range 5 {
			jobs.Go(func() { _ = p.Run(ctx, working(1e9, &running)) })
		}
		runningAfter := func(wait time.Duration) int32 {
			time.Sleep(wait + time.Millisecond/7)
			synctest.Wait()
			return running.Load()
		}
		runningAfter(0)
		p.Writing()
		require.EqualValues(t, 5, runningAfter(10*time.Millisecond), "during the burst")
		runningAfter(maxBurst)
		p.Writing()
		require.EqualValues(t, 2, runningAfter(10*time.Millisecond))
		runningAfter(200 * time.Millisecond)

		began := time.Now()
		require.NoError(t, p.Run(t.Context(), working(20, new(atomic.Int32))))
		require.Less(t, time.Since(began), 30*time.Millisecond, "a short query goes first")

		require.EqualValues(t, 5, runningAfter(writesLinger), "without writes")
		stop()
		jobs.Wait()
		require.Zero(t, p.scheduler.running)
	})
}

func TestAJobThatWaitsForAParkedOneIsNoDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(mib)
		p.scheduler.count = 2
		var running atomic.Int32
		done := make(chan struct{})
		go func() {
			defer close(done)
			assert.NoError(t, p.Run(t.Context(), working(800, &running)))
		}()
		go func() {
			_ = p.Run(t.Context(), func(context.Context, *Account) error {
				<-done
				return nil
			})
		}()
		began := time.Now()
		time.Sleep(maxBurst + tick)
		p.Writing()
		<-done
		require.Less(t, time.Since(began), maxBurst+writesLinger)
	})
}
