package ingest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server/ingestion/ingest"
)

// The restriction does not affect requests that share the batch, and Decoded is called once whatever happens.
func TestARequestIsRestrictedToItsEventNamesAndReportsDecodingOnce(t *testing.T) {
	m := &memory{}
	c := ingest.NewCollector(m, ingest.CollectorOptions{MaxEvents: 3000})
	var long strings.Builder // has a builder of its own
	for i := range 2000 {
		long.WriteString(strings.Replace(line(i), `"n":`, `"text":"`+strings.Repeat("x", 300)+`","n":`, 1) + "\n")
	}
	for i, body := range []string{line(1), "", "{", "[" + line(1) + "," + line(2) + "]", "[" + line(1), strings.Repeat(line(1)+"\n", 3001), long.String()} {
		for _, single := range []bool{true, false} {
			r := ingest.NewRequest()
			decoded := 0
			r.Input.Decoded = func() { decoded++ }
			r.Sender.Allows = func(name []byte) bool { return string(name) != "home" }
			if single {
				_ = r.StoreEvent(c, []byte(body))
			} else {
				_ = r.StoreBatch(c, []byte(body))
			}
			require.Equal(t, 1, decoded, "%d: %v", i, single)
			require.Zero(t, r.Result.Accepted)
			r.Release()

			r = ingest.NewRequest()
			require.NoError(t, r.StoreEvent(c, []byte(line(10_000+i))), "the next request is free of it")
			require.Equal(t, 1, r.Result.Accepted+r.Result.Duplicates)
			r.Release()
		}
	}
	r := ingest.NewRequest()
	r.Sender.Allows = func(name []byte) bool { return string(name) == "home" }
	require.NoError(t, r.StoreBatch(c, []byte(line(1)+"\n"+strings.Replace(line(2), "home", "cart", 1))))
	require.Equal(t, 1, r.Result.Accepted)
	require.Equal(t, "event_not_allowed", r.Result.Rejected[0].Code)
	require.Equal(t, "e2", string(r.Result.RejectedID(0)))
	r.Release()
	c.Close()
	r = ingest.NewRequest()
	decoded := 0
	r.Input.Decoded = func() { decoded++ }
	require.ErrorIs(t, r.StoreEvent(c, []byte(line(1))), ingest.ErrClosed)
	require.Equal(t, 1, decoded)
	r.Release()
}
