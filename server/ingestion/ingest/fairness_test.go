package ingest_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/ingestion/ingest"
)

// storeFor stores an event for a key.
func storeFor(t *testing.T, c *ingest.Collector, key string, id int) {
	r := ingest.NewRequest()
	defer r.Release()
	r.Sender = ingest.Sender{Key: key, Source: key}
	if err := r.StoreEvent(c, []byte(line(id))); err != nil || r.Result.Accepted != 1 {
		t.Errorf("%s %d: %v, %d accepted", key, id, err, r.Result.Accepted)
	}
}

func TestKeysWithFewRequestsAreAnsweredFirst(t *testing.T) {
	const many = 200
	for range 3 { // the scheduler can delay a sender that has its answer
		if placeOfFewBehindMany(t, many) < many/2 {
			return
		}
	}
	t.Fatal("they came last")
}

// placeOfFewBehindMany sends many requests with one key and then a few with another, and returns when the last of those was answered, from 1.
func placeOfFewBehindMany(t *testing.T, many int) int64 {
	m := &memory{gate: make(chan struct{})}
	c := ingest.NewCollector(m, ingest.CollectorOptions{})
	defer c.Close()
	var wg sync.WaitGroup
	wg.Go(func() { one(t, c, 0) })
	require.Eventually(t, func() bool { return m.begun.Load() == 1 }, 5*time.Second, 100*time.Microsecond)
	const few = 3
	var answered atomic.Int64
	var last atomic.Int64 // of those with few
	for i := range many + few {
		key := "many"
		if i >= many {
			key = "few"
		}
		wg.Go(func() {
			storeFor(t, c, key, 1+i)
			if n := answered.Add(1); key == "few" {
				last.Store(n)
			}
		})
		require.Eventually(t, func() bool { return c.Stats().Gathered == 1+i }, 5*time.Second, 10*time.Microsecond)
	}
	close(m.gate)
	wg.Wait()
	require.EqualValues(t, 2, m.begun.Load(), "all of them shared an entry")
	return last.Load()
}

func TestAllRequestsOfCompetingKeysAreAnswered(t *testing.T) {
	m := &memory{}
	c := ingest.NewCollector(m, ingest.CollectorOptions{})
	var wg sync.WaitGroup
	var serial atomic.Int64
	for key := range 12 {
		for range 1 + key*key/4 {
			wg.Go(func() {
				for range 30 {
					storeFor(t, c, fmt.Sprint(key), int(serial.Add(1)))
				}
			})
		}
	}
	for round := range 300 { // more keys than are told apart
		wg.Go(func() { storeFor(t, c, fmt.Sprint("rare", round), int(serial.Add(1))) })
	}
	wg.Wait()
	c.Close()
	require.EqualValues(t, serial.Load(), c.Stats().Rows)
	require.Zero(t, c.Stats().Waiting)
}
