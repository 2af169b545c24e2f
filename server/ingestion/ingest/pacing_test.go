package ingest_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server/ingestion/ingest"
)

func TestAHeavyKeyGivesWayOnlyToALightOne(t *testing.T) {
	const events = 10_000
	var asked, passed atomic.Int64
	m := &memory{}
	c := ingest.NewCollector(m, ingest.CollectorOptions{
		Elapsed:  func() time.Duration { return time.Duration(passed.Load()) },
		IsBehind: func() bool { return asked.Add(1) < 3 },
	})
	defer c.Close()
	storeLong := func(first int) {
		var body strings.Builder
		for i := range events {
			body.WriteString(line(first+i) + "\n")
		}
		r := ingest.NewRequest()
		defer r.Release()
		r.Sender.Key = "heavy"
		released := 0
		r.Input.Decoded = func() { released++ }
		require.NoError(t, r.StoreBatch(c, []byte(body.String())))
		require.Equal(t, events, r.Result.Accepted)
		require.Equal(t, 1, released)
	}
	storeLong(0)
	storeFor(t, c, "light", -1)
	require.Zero(t, asked.Load())
	storeLong(events)
	require.Greater(t, asked.Load(), int64(3), "it waits for the store, and asks again after each entry")

	asked.Store(0)
	passed.Add(int64(time.Second))
	storeLong(2 * events)
	require.Zero(t, asked.Load())
}
