package admission_test

import (
	"context"
	"math/rand"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/core/admission"
)

const second = time.Second

func TestUnitsAreAcquiredAndReleased(t *testing.T) {
	g := admission.NewQuota(10, 10)
	ctx := context.Background()
	require.True(t, g.Acquire(ctx, "a", 10, 10, 0))
	require.False(t, g.Acquire(ctx, "b", 1, 1, 0))
	require.EqualValues(t, 10, g.InUse())
	g.Release("a", 4)
	require.True(t, g.Acquire(ctx, "b", 4, 4, 0))
	g.Release("a", 6)
	g.Release("b", 4)
	require.Zero(t, g.InUse())
	require.Panics(t, func() { g.Release("a", 1) })
}

func TestAWaitingRequestGetsUnitsOrTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := admission.NewQuota(1, 1)
		ctx := context.Background()
		require.True(t, g.Acquire(ctx, "a", 1, 1, 0))
		begin := time.Now()
		require.False(t, g.Acquire(ctx, "b", 1, 1, 2*second))
		require.Equal(t, 2*second, time.Since(begin))
		go func() {
			time.Sleep(second)
			g.Release("a", 1)
		}()
		require.True(t, g.Acquire(ctx, "b", 1, 1, 2*second))
		require.Equal(t, 3*second, time.Since(begin))
		gone, cancel := context.WithCancel(ctx)
		cancel()
		require.False(t, g.Acquire(gone, "a", 1, 1, time.Hour))
		require.Zero(t, g.Waiting())
	})
}

func TestABusyKeyWaitsInItsOwnQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := admission.NewQuota(2, 2)
		ctx, stop := context.WithCancel(context.Background())
		var flood, quiet atomic.Int64
		work := func(name string, cost int64, served *atomic.Int64) {
			for g.Acquire(ctx, name, 1, cost, time.Hour) {
				time.Sleep(time.Duration(cost) * time.Millisecond)
				g.Release(name, 1)
				served.Add(1)
			}
		}
		var wg sync.WaitGroup
		for range 500 {
			wg.Go(func() { work("flood", 10, &flood) })
		}
		for range 2 {
			wg.Go(func() { work("quiet", 10, &quiet) })
		}
		time.Sleep(100 * second)
		stop()
		wg.Wait()
		// 20,000 grants in 100 s, half for each key.
		require.InDelta(t, 10_000, quiet.Load(), 200)
		require.InDelta(t, 10_000, flood.Load(), 700)
	})
}

func TestKeysShareByCostNotByNumberOfRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := admission.NewQuota(1, 1)
		ctx, stop := context.WithCancel(context.Background())
		var large, small atomic.Int64
		var wg sync.WaitGroup
		for name, c := range map[string]struct {
			cost   int64
			served *atomic.Int64
		}{"large": {100, &large}, "small": {1, &small}} {
			for range 8 {
				wg.Go(func() {
					for g.Acquire(ctx, name, 1, c.cost, time.Hour) {
						time.Sleep(time.Duration(c.cost) * time.Millisecond)
						g.Release(name, 1)
						c.served.Add(c.cost)
					}
				})
			}
		}
		time.Sleep(60 * second)
		stop()
		wg.Wait()
		require.InDelta(t, 30_000, small.Load(), 300)
		require.InDelta(t, 30_000, large.Load(), 1000)
	})
}

func TestNoKeyHoldsMoreThanItsShare(t *testing.T) {
	g := admission.NewQuota(100, 75)
	ctx := context.Background()
	for range 75 {
		require.True(t, g.Acquire(ctx, "flood", 1, 1, 0))
	}
	require.False(t, g.Acquire(ctx, "flood", 1, 1, 0))
	require.True(t, g.Acquire(ctx, "other", 25, 25, 0))
	g.Release("other", 25)
	for range 75 {
		g.Release("flood", 1)
	}
	require.True(t, g.Acquire(ctx, "large", 100, 100, 0), "one request that is larger than a share passes alone")
}

func TestALargeRequestIsNotOvertakenForever(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := admission.NewQuota(10, 10)
		ctx, stop := context.WithCancel(context.Background())
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				for g.Acquire(ctx, "small", 1, 1, time.Hour) {
					time.Sleep(time.Millisecond)
					g.Release("small", 1)
				}
			})
		}
		time.Sleep(second)
		begin := time.Now()
		require.True(t, g.Acquire(ctx, "large", 10, 10, time.Hour))
		require.Less(t, time.Since(begin), 100*time.Millisecond)
		g.Release("large", 10)
		stop()
		wg.Wait()
	})
}

func TestForceAcquireExceedsTheCapacity(t *testing.T) {
	g := admission.NewQuota(10, 10)
	ctx := context.Background()
	require.True(t, g.Acquire(ctx, "a", 8, 8, 0))
	g.ForceAcquire("a", 7)
	require.EqualValues(t, 15, g.InUse())
	g.Release("a", 10)
	require.False(t, g.Acquire(ctx, "b", 6, 6, 0))
	require.True(t, g.Acquire(ctx, "b", 5, 5, 0))
	g.Release("a", 5)
	g.Release("b", 5)
}

func TestRandomKeysNeverExceedTheCapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 50
		g := admission.NewQuota(capacity, 30)
		var wg sync.WaitGroup
		var held atomic.Int64
		for i := range 40 {
			r := rand.New(rand.NewSource(int64(i)))
			wg.Go(func() {
				name := string(rune('a' + i%7))
				for range 200 {
					units := 1 + r.Int63n(30)
					if !g.Acquire(context.Background(), name, units, units, time.Duration(r.Intn(50))*time.Millisecond) {
						continue
					}
					if h := held.Add(units); h > capacity {
						t.Errorf("%d of %d are held", h, capacity)
					}
					time.Sleep(time.Duration(r.Intn(10)) * time.Millisecond)
					held.Add(-units)
					g.Release(name, units)
				}
			})
		}
		wg.Wait()
		require.Zero(t, g.InUse())
		require.Zero(t, g.Waiting())
	})
}

func BenchmarkTakeWithoutWaiting(b *testing.B) {
	g := admission.NewQuota(1<<20, 1<<20)
	b.ReportAllocs()
	for range b.N {
		g.Acquire(context.Background(), "a", 100, 100, second)
		g.Release("a", 100)
	}
}

func TestTheContendedShareAppliesOnlyWhileOthersAreActive(t *testing.T) {
	g := admission.NewQuota(100, 100)
	g.LimitContended(func() int64 { return 10 })
	none := context.Background()
	require.True(t, g.Acquire(none, "flood", 60, 1, 0), "alone it has what there is")
	require.True(t, g.Acquire(none, "quiet", 1, 1, 0))
	require.False(t, g.Acquire(none, "flood", 5, 1, 0), "beside others its share is tight")
	require.True(t, g.Acquire(none, "quiet", 9, 1, 0), "and so is theirs")
	require.False(t, g.Acquire(none, "quiet", 1, 1, 0))
	g.Release("flood", 60)
	require.True(t, g.Acquire(none, "flood", 20, 1, 0), "one large request passes,")
	require.True(t, g.Acquire(none, "flood", 20, 1, 0), "and a few of its size")
	require.False(t, g.Acquire(none, "flood", 2, 1, 0))
	g.Release("flood", 40)
	g.Release("quiet", 10)
	for range 1000 {
		require.True(t, g.Acquire(none, "flood", 1, 1, 0))
		g.Release("flood", 1)
	}
	require.True(t, g.Acquire(none, "flood", 60, 1, 0))
	require.True(t, g.Acquire(none, "flood", 5, 1, 0), "the other has not come for long")
}

func TestRequestsBeyondTheContendedShareContinueAfterARelease(t *testing.T) {
	g := admission.NewQuota(100, 100)
	g.LimitContended(func() int64 { return 2 })
	none := context.Background()
	require.True(t, g.Acquire(none, "quiet", 1, 1, 0))
	var inside, most atomic.Int64
	var wg sync.WaitGroup
	for range 50 {
		wg.Go(func() {
			if !g.Acquire(none, "flood", 1, 1, time.Minute) {
				t.Error("it waited in vain")
				return
			}
			for now := inside.Add(1); now > most.Load(); {
				most.Store(now)
			}
			runtime.Gosched()
			inside.Add(-1)
			g.Release("flood", 1)
		})
	}
	wg.Wait()
	require.LessOrEqual(t, most.Load(), int64(4), "a few requests pass however tight it is")
	require.EqualValues(t, 1, g.InUse())
}
