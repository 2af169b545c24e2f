package ingest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/workload"
)

// measureAgainst sends 500 events to a server that responds to the request with each number as status says.
func measureAgainst(t *testing.T, c Config, status func(request int64) int) (*Report, error) {
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/events/batch" {
			return
		}
		body, _ := io.ReadAll(r.Body)
		w.WriteHeader(status(requests.Add(1)))
		_, _ = fmt.Fprintf(w, `{"accepted":%d}`, bytes.Count(body, []byte("\n")))
	}))
	defer server.Close()
	c.Remote.URL = server.URL
	c.Dir = t.TempDir()
	c.Workload.Config = workload.Config{Events: 500, Seed: 1}
	return Run(t.Context(), c)
}

func TestARateIsKeptAndEveryEventIsCounted(t *testing.T) {
	r, err := measureAgainst(t, Config{Connections: 2, Batch: 5, Rate: 2000}, func(int64) int { return http.StatusOK })
	require.NoError(t, err)
	require.EqualValues(t, 500, r.Accepted)
	require.Zero(t, r.Retries)
	require.LessOrEqual(t, r.EventsPerSecond, 2000*500/495.0, "the first batch is due at once")
	require.LessOrEqual(t, r.LatencyP50, r.LatencyP99)
	require.LessOrEqual(t, r.LatencyP99, r.LatencyMax)
}

func TestRefusalsAndFailuresAreToldApart(t *testing.T) {
	c := Config{Connections: 1, Batch: 250}
	r, err := measureAgainst(t, c, func(request int64) int { return []int{200, 429, 503}[request%3] })
	require.NoError(t, err)
	require.EqualValues(t, 500, r.Accepted)
	require.EqualValues(t, 4, r.Retries)

	_, err = measureAgainst(t, c, func(int64) int { return http.StatusBadRequest })
	require.ErrorContains(t, err, "status 400")
}
