package benchstore_test

import (
	"context"
	"math/rand"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/feature"
	"spoor/internal/workload"
)

// BenchmarkProfilesWhileEventsArrive reads the features of people while 50,000 events a second are applied, half of the time
// of somebody who has just done something. It reports the CPU time of single reads, which others on the machine don't change
// much, and the share of them that took longer than two milliseconds.
func BenchmarkProfilesWhileEventsArrive(b *testing.B) {
	const batch, each = 500, 10 * time.Millisecond
	db, set, now := newFeatureStore(b)
	g, err := workload.New(workload.Config{Events: 5_000_000, Seed: uint64(time.Now().UnixNano()), Start: now, Days: 1})
	require.NoError(b, err)
	active := make(chan uint32, 1000)
	done := make(chan struct{})
	ctx, stop := context.WithCancel(context.Background())
	defer func() { stop(); <-done }()
	go func() {
		defer close(done)
		for next := time.Now(); ctx.Err() == nil; next = next.Add(each) {
			time.Sleep(time.Until(next))
			var body []byte
			for range batch {
				body, _ = g.Next(body)
				body = append(body, '\n')
			}
			d := event.NewDecoder(event.DefaultLimits())
			if err := d.AddAll(body, "", nil, func(event.Item) error { return nil }); err != nil {
				b.Error(err)
				return
			}
			received := now.Add(time.Duration(db.AppliedIndex()) * time.Millisecond).UnixMicro()
			if err := db.Apply(db.AppliedIndex()+1, engine.EventsEntry(nil, d.Seal(received))).Err; err != nil {
				b.Error(err)
				return
			}
			for range 20 { // the latest people have just sent their first events
				select {
				case active <- uint32(db.Persons().Persons() - 1 - rand.Intn(100)):
				default:
				}
			}
		}
	}()
	profiles := feature.NewProfiles(db, feature.ProfileBytes, func() time.Time { return now })
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cpu := func() time.Duration {
		var t unix.Timespec
		require.NoError(b, unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t))
		return time.Duration(t.Nano())
	}
	regulars := rand.Perm(db.Persons().Persons())[:5000]
	for _, person := range regulars {
		_, err := profiles.Read(context.Background(), set, uint32(person))
		require.NoError(b, err)
	}
	b.ResetTimer()
	var took []time.Duration
	for i := range b.N {
		person := uint32(regulars[i%len(regulars)])
		if i%2 == 0 {
			select {
			case person = <-active:
			case <-done:
				b.FailNow()
			}
		}
		began := cpu()
		_, err := profiles.Read(context.Background(), set, person)
		require.NoError(b, err)
		took = append(took, cpu()-began)
	}
	slices.Sort(took)
	late, _ := slices.BinarySearch(took, 2*time.Millisecond)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
	b.ReportMetric(100*float64(len(took)-late)/float64(len(took)), "%over-2ms")
}
