package dashboards

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/internal/workload"
)

func TestEventsOfNowHaveNewIdsThoughPeopleReturn(t *testing.T) {
	now := time.Date(2026, 12, 1, 10, 0, 0, 0, time.UTC)
	persons := &returning{config: workload.Config{Events: 300, Seed: 1}} // fewer than a batch
	ids := map[string]bool{}
	for range 2 {
		body, err := persons.batch(now)
		require.NoError(t, err)
		for line := range strings.Lines(string(body)) {
			var event struct{ EventID, Timestamp string }
			require.NoError(t, json.Unmarshal([]byte(line), &event))
			require.Equal(t, "2026-12-01T10:00:00.000Z", event.Timestamp)
			ids[event.EventID] = true
		}
	}
	require.Len(t, ids, 2*batchEvents)
}

func TestAViewerAsksAgainWhenTheServerHasNoTime(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()
	a := newAudience(newClient(server.URL), 1)
	require.NoError(t, a.ask(t.Context(), "trend count of any"))
	require.EqualValues(t, 2, asked.Load())
	require.Equal(t, 1, a.refused)
	require.Len(t, a.tiles, 1)
}

func TestSettingsOutOfBoundsAreRefusedBeforeAServerStarts(t *testing.T) {
	good := Config{Rate: 1000, Viewers: []int{1}, Duration: time.Second}
	for want, change := range map[string]func(c *Config){
		"10 events per second requested": func(c *Config) { c.Rate = 10 },
		"0 viewers requested":            func(c *Config) { c.Viewers = []int{1, 0} },
		"201 metrics requested":          func(c *Config) { c.Metrics = 201 },
		"the duration must be positive":  func(c *Config) { c.Duration = 0 },
	} {
		c := good
		change(&c)
		_, err := Run(context.Background(), c)
		require.ErrorContains(t, err, want)
	}
}

func TestTheTableHasARowForEachNumberOfViewers(t *testing.T) {
	r := Report{Metrics: &MetricsRow{Metrics: 50, CPUAlone: 0.5, CPU: 0.55, Extra: 0.1}, Rows: []Row{{Viewers: 1}, {Viewers: 32, Refused: 7}}}
	var out bytes.Buffer
	require.NoError(t, r.WriteTable(&out))
	require.Contains(t, out.String(), "50 live metrics: 0.55 instead of 0.50 CPUs, +10 %")
	require.Regexp(t, `(?m)^ +32 .* 7 `, out.String())
}
