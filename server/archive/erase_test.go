package archive_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/server/archive"
)

func TestAnErasureReachesDaysThatHaveNoEventOfThePersonButItsId(t *testing.T) {
	w := newWorld(t, directory(t))
	w.fill(3, 100, 4)
	w.now = day0.AddDate(0, 0, 3)
	w.send("", `{"eventId":"own","eventName":"view","userId":"gone","anonymousId":"shared-phone","timestamp":"2026-05-01T12:00:00Z","properties":{"n":1}}`)
	w.send("", `{"eventId":"others","eventName":"view","userId":"u1","anonymousId":"shared-phone","timestamp":"2026-05-02T12:00:00Z","properties":{"n":1}}`)
	w.at(4, 2)
	w.round()
	before := w.days()
	require.NotEmpty(t, before[0].Who)
	w.eraseUser("gone")
	w.sent["others"] = strings.Replace(w.sent["others"], `"anonymousId":"shared-phone",`, "", 1)
	w.round()
	w.now = w.now.Add(3 * time.Hour)
	w.round()
	require.NotContains(t, w.everything(), "shared-phone")
	w.check(day0.AddDate(0, 0, 3))
	after := w.days()
	require.NotEqual(t, before[0].Files, after[0].Files)
	require.NotEqual(t, before[1].Files, after[1].Files)
	require.Equal(t, before[2], after[2], "a day that it does not reach is as it was")

	w.erase(&erasure.Request{Kind: erasure.Field, Fields: []string{"properties.price"}}, func(string, string) bool { return false })
	w.round()
	w.now = w.now.Add(3 * time.Hour)
	w.round()
	require.NotContains(t, w.everything(), `"price"`, "ids do not tell of fields: all of each day is read")
}

// BenchmarkErasureOfOnePerson is a round after an erasure of somebody with one event: of SPOOR_EVENTS events over 30 days.
func BenchmarkErasureOfOnePerson(b *testing.B) {
	events := 30_000
	if n, err := strconv.Atoi(os.Getenv("SPOOR_EVENTS")); err == nil {
		events = n
	}
	w := newWorld(b, directory(b))
	w.opts.MinRows = 0 // the default
	w.restart()
	const days = 30
	for d := range days {
		var lines []string
		for i := range events / days {
			lines = append(lines, fmt.Sprintf(`{"eventId":"0196f0a0-0000-7000-8000-%012x","eventName":"%s","userId":"u%d","timestamp":%q,"properties":{"n":%d,"price":%d.5,"category":"c%d"},"context":{"country":"c%d","device":"d%d"}}`,
				d*events+i, []string{"view", "cart", "buy"}[i%3], i%5000, day0.AddDate(0, 0, d).Add(time.Duration(i)*time.Millisecond).Format(time.RFC3339Nano), i, i%70, i%20, i%30, i%3))
			if len(lines) == 4000 {
				w.sendAll("", lines...)
				lines = nil
			}
		}
		w.sendAll("", lines...)
	}
	for i := range 100 {
		w.now = day0.AddDate(0, 0, 12)
		w.send("", `{"eventId":"own-%d","eventName":"view","userId":"gone-%d","timestamp":"2026-05-12T12:00:00Z"}`, i, i)
	}
	w.at(days+2, 0)
	require.NoError(b, w.tier.Round(b.Context()))
	person := 0
	for _, c := range []struct {
		name     string
		erasures func() ([]erasure.Record, error)
	}{{"all of each day", nil}, {"ids of each day", w.opts.Erasures}} {
		b.Run(c.name, func(b *testing.B) {
			for b.Loop() {
				b.StopTimer()
				w.opts.Erasures = c.erasures
				w.tier = archive.New(w.store, w, w.opts)
				w.erase(&erasure.Request{Kind: erasure.Person, User: fmt.Sprintf("gone-%d", person)}, func(string, string) bool { return false })
				person++
				w.now = w.now.Add(time.Minute)
				b.StartTimer()
				require.NoError(b, w.tier.Round(b.Context()))
			}
		})
	}
}

func TestADamagedOrMissingFileDoesNotKeepDeletionsFromItsDay(t *testing.T) {
	for name, harm := range map[string]func(w *world, key string) error{
		"damaged": func(w *world, key string) error {
			b := w.read(key)
			b[len(b)/2] ^= 1
			return w.store.Put(t.Context(), key, bytes.NewReader(b), int64(len(b)))
		},
		"missing": func(w *world, key string) error { return w.store.Remove(t.Context(), key) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, directory(t))
			w.fill(1, 300, 4)
			w.at(2, 2)
			w.round()
			require.NoError(t, harm(w, w.days()[0].Files[0].Key))
			w.eraseUser("u1")
			w.round()
			w.now = w.now.Add(3 * time.Hour)
			w.round()
			w.check(day0.AddDate(0, 0, 1))
		})
	}
}

func TestADayIsWrittenAgainIfItsDamagedManifestIsDeleted(t *testing.T) {
	for name, days := range map[string]int{"open": 0, "sealed": 2} {
		t.Run(name, func(t *testing.T) {
			const key = "manifest/date=2026-05-01.json"
			w := newWorld(t, directory(t))
			w.fill(1, 300, 4)
			w.at(days, 23.9)
			w.round()
			damaged := bytes.Replace(w.read(key), []byte("300"), []byte("301"), 1)
			require.NoError(t, w.store.Put(t.Context(), key, bytes.NewReader(damaged), int64(len(damaged))))
			w.restart()
			require.ErrorContains(t, w.tier.Round(t.Context()), "delete it, and the day is written again")

			require.NoError(t, w.store.Remove(t.Context(), key))
			w.round()
			w.checkTable()
			require.EqualValues(t, 300, w.allDays()[0].Rows)
		})
	}
}

// Names can be personal data, too: {"invited":{"ada@example.com":true}}.
func TestNamesOfPropertiesThatOnlyDeletedEventsHadLeaveAllFiles(t *testing.T) {
	for _, value := range []string{`"text"`, "1.5", "true"} {
		t.Run(value, func(t *testing.T) {
			w := newWorld(t, directory(t))
			w.fill(1, 1000, 4)
			w.send("", `{"eventId":"c1","eventName":"view","userId":"gone","timestamp":"2026-05-01T10:00:00Z","properties":{"zebra":%s,"rare":%[1]s}}`, value)
			w.send("", `{"eventId":"c2","eventName":"view","userId":"stays","timestamp":"2026-05-01T11:00:00Z","properties":{"rare":%s}}`, value)
			w.at(2, 2)
			w.round()
			w.eraseUser("gone")
			w.round()
			w.now = w.now.Add(3 * time.Hour)
			w.round()
			w.check(day0.AddDate(0, 0, 1))
			require.False(t, strings.Contains(w.everything(), "zebra"), "the name is still in a file")
			require.Contains(t, strings.Join(w.table().columns(), " "), "properties/rare:")
		})
	}
}

func TestADeletionIsPendingFromTheMomentItIsStored(t *testing.T) {
	w := newWorld(t, directory(t))
	w.fill(1, 50, 4)
	w.at(2, 2)
	w.round()
	require.False(t, w.tier.Status().Pending)
	w.eraseUser("u1")
	require.True(t, w.tier.Status().Pending, "the next round can be hours away, if one is running")
	w.round()
	require.True(t, w.tier.Status().Pending)
	w.now = w.now.Add(3 * time.Hour)
	w.round()
	require.False(t, w.tier.Status().Pending)
}

func TestANewLeaderReportsAPendingDeletionImmediately(t *testing.T) {
	w := newWorld(t, directory(t))
	w.fill(1, 50, 4)
	w.at(2, 2)
	w.round()
	w.eraseUser("u1")
	var pending []bool
	w.opts.Store = func(context.Context) (string, error) { // the first thing that a round asks
		pending = append(pending, w.tier.Status().Pending)
		return "store-1", nil
	}
	w.restart()
	w.round()
	require.NotEmpty(t, pending)
	require.True(t, pending[0])
}

func TestADayThatDoesNotFitIntoMemoryIsComparedOnDisk(t *testing.T) {
	w := newWorld(t, directory(t))
	w.tier.CompareAtOnce(50)
	w.fill(1, 1000, 4)
	w.at(2, 2)
	w.round()
	w.erase(&erasure.Request{Kind: erasure.Events, Events: []string{"purchase"}, Where: "properties.n < 500"}, func(id, sent string) bool {
		n, err := strconv.Atoi(id[len("e-4-0-"):])
		return err == nil && n < 500 && strings.Contains(sent, `"purchase"`)
	})
	w.fill(1, 100, 5) // late events
	before := w.days()[0].Files
	w.round()
	w.now = w.now.Add(3 * time.Hour)
	w.round()
	w.check(day0.AddDate(0, 0, 1))
	for _, f := range before {
		if f.Event == "view" {
			require.Contains(t, w.days()[0].Files, f, "files without deleted events stay")
		}
	}
}

// BenchmarkErasureInALargeDay rewrites a day of SPOOR_EVENTS events, and reports how far the live heap grows meanwhile.
func BenchmarkErasureInALargeDay(b *testing.B) {
	events := 100_000
	if n, err := strconv.Atoi(os.Getenv("SPOOR_EVENTS")); err == nil {
		events = n
	}
	w := newWorld(b, directory(b))
	w.opts.MinRows = 0 // the default
	w.restart()
	for from := 0; from < events; from += 4000 {
		var lines []string
		for i := from; i < from+4000; i++ {
			lines = append(lines, fmt.Sprintf(`{"eventId":"0196f0a0-0000-7000-8000-%012x","eventName":"%s","userId":"u%d","timestamp":%q}`,
				i, []string{"view", "cart", "buy"}[i%3], i%5000, day0.Add(time.Duration(i)*time.Millisecond).Format(time.RFC3339Nano)))
		}
		w.sendAll("", lines...)
		clear(w.sent)
		clear(w.from)
	}
	require.NoError(b, w.db.Compact(b.Context()))
	w.at(2, 0)
	require.NoError(b, w.tier.Round(b.Context()))
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	live := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	runtime.GC()
	before := live()
	peak := before
	for person := 0; b.Loop(); person++ {
		w.restart()
		w.erase(&erasure.Request{Kind: erasure.Person, User: fmt.Sprint("u", person)}, func(string, string) bool { return false })
		done := make(chan error)
		go func() { done <- w.tier.Round(b.Context()) }()
		for isRunning := true; isRunning; peak = max(peak, live()) {
			select {
			case err := <-done:
				require.NoError(b, err)
				isRunning = false
			case <-time.After(10 * time.Millisecond):
			}
		}
	}
	b.ReportMetric(float64(peak-before)/(1<<20), "peak-MiB")
}

func TestADeletionReachesADayOfAnySize(t *testing.T) {
	w := newWorld(t, directory(t))
	w.at(0, 12)
	w.visit("gone", 0)
	w.visit("u1", 0)
	w.round()
	w.at(1, 12)
	w.round()
	w.tier.PretendRows(1<<32 + 1)
	w.eraseUser("gone")
	w.pass(time.Minute)
	w.pass(48 * time.Hour)
	w.checkEvents()
	require.NotContains(t, w.everything(), `"userId":"gone"`)
}
