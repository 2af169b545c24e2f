package server_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/analytics/metrics"
)

func (n *testNode) buy(id, at, region string) {
	n.t.Helper()
	body := fmt.Sprintf(`{"eventId":%q,"userId":%q,"eventName":"purchase","timestamp":"2026-05-02T%sZ","properties":{"region":%q}}`, id, id, at, region)
	require.Equal(n.t, 200, n.post("/api/events", body).status)
}

func (n *testNode) metric(name string, windows int) metrics.WithWindows {
	n.t.Helper()
	r := n.do("GET", fmt.Sprintf("/api/metrics/%s?windows=%d", name, windows), nil)
	require.Equal(n.t, 200, r.status, "%s", r.body)
	var m metrics.WithWindows
	require.NoError(n.t, json.Unmarshal(r.body, &m))
	return m
}

func TestAMetricSaysWhatIsFinalAndWhatLateEventsHaveChanged(t *testing.T) {
	var c clock
	c.set("11:50:30")
	n := start(t, server.Options{Now: c.now})
	put := func(name, query string) reply {
		return n.do("PUT", "/api/metrics/"+name, []byte(`{"title":"Orders","query":"`+query+`"}`))
	}
	require.Equal(t, 200, put("orders_per_minute", "trend count of purchase every 1m").status)
	require.Equal(t, 200, put("orders_by_region", "trend count of purchase by region every 10m").status)
	n.buy("a", "11:49:10", "eu")
	n.buy("b", "11:49:20", "us")
	n.buy("c", "11:50:05", "eu")

	value := func(w metrics.Window) float64 { return *w.Values[0].Value }
	windows := n.metric("orders_per_minute", 3).Windows
	require.Equal(t, []string{"final", "open", "open"}, []string{windows[0].State, windows[1].State, windows[2].State})
	require.Equal(t, []float64{0, 2, 1}, []float64{value(windows[0]), value(windows[1]), value(windows[2])})

	c.set("11:59:59")
	n.buy("late", "11:49:30", "eu")
	windows = n.metric("orders_per_minute", 11).Windows
	require.Equal(t, "revised", windows[0].State)
	require.Equal(t, []float64{3, 2}, []float64{value(windows[0]), *windows[0].Values[0].Before})
	require.Equal(t, []any{"final", 1.0}, []any{windows[1].State, value(windows[1])})

	c.set("12:00:00")
	n.buy("d", "11:59:59", `"x\`)
	text := string(n.do("GET", "/metrics/business", nil).body)
	require.Contains(t, text, "# HELP orders_per_minute Orders\n# TYPE orders_per_minute gauge\norders_per_minute 1\n")
	require.Contains(t, text, `orders_by_region{region="eu"} 1`+"\n")
	require.Contains(t, text, `orders_by_region{region="\"x\\"} 1`+"\n")

	require.Equal(t, 200, put("orders_by_region", `trend count of purchase by region, properties.\"größe\", \"grüße\" every 10m`).status)
	text = string(n.do("GET", "/metrics/business", nil).body)
	require.Contains(t, text, `orders_by_region{region="eu",_gr__e_="",_gr__e__=""} 1`+"\n")

	for query, reason := range map[string]string{
		"trend count of purchase": "every 1m", "top region of purchase": "a trend, a funnel or sessions", "trend count of purchase every 1s": "at least 10 seconds",
		"trend count cumulative of purchase every 1m": "cumulative",
		"trend count, users of purchase every 1m":     "one value", "trend count of": "expected",
	} {
		r := put("bad", query)
		require.Equal(t, 400, r.status, query)
		require.Contains(t, string(r.body), reason)
	}
	require.Equal(t, "bad_metric", put("Orders-1", "trend count of purchase every 1m").errorCode(t))
}

func TestAMetricOfSessions(t *testing.T) {
	var c clock
	c.set("11:42:00")
	n := start(t, server.Options{Now: c.now})
	n.buy("ada", "11:40:10", "eu")
	n.buy("bob", "11:41:20", "eu")
	c.set("12:00:00")
	put := func(query string) reply {
		return n.do("PUT", "/api/metrics/visits", fmt.Appendf(nil, `{"query":%q}`, query))
	}
	require.NotContains(t, string(put("sessions every 10m").body), "warnings")
	windows := n.metric("visits", 3).Windows
	require.Equal(t, []any{"final", 2.0}, []any{windows[0].State, *windows[0].Values[0].Value})
	require.Contains(t, string(put("sessions goal purchse by region every 10m").body), `no event is named \"purchse\"; did you mean \"purchase\"?`)
	windows = n.metric("visits", 3).Windows
	require.Equal(t, []any{"open", 0.0}, []any{windows[0].State, *windows[0].Values[0].Value})
}

func TestGroupsWithoutLateEventsAreNotRevised(t *testing.T) {
	var c clock
	c.set("11:49:10")
	n := start(t, server.Options{Now: c.now})
	n.buy("a", "11:48:10", "eu")
	n.buy("b", "11:48:20", "eu")
	n.buy("c", "11:49:05", "us")
	n.buy("d", "11:49:06", "asia")
	c.set("11:55:00")
	for _, limit := range []string{"", " limit 1"} {
		query := `{"query":"trend count of purchase by region every 1m` + limit + `"}`
		require.Equal(t, 200, n.do("PUT", "/api/metrics/orders", []byte(query)).status)
		for _, w := range n.metric("orders", 8).Windows[:3] {
			require.Equal(t, "final", w.State, "%s: %v", limit, w)
		}
	}
}

func TestPrometheusGetsFunnelsWithALongWindow(t *testing.T) {
	n := start(t, server.Options{})
	require.Equal(t, 200, n.do("PUT", "/api/metrics/checkout_rate", []byte(`{"query":"funnel visit -> purchase every 10s"}`)).status)
	require.Equal(t, 200, n.post("/api/events", `{"eventId":"1","userId":"a","eventName":"visit","timestamp":"2026-05-02T11:59:55Z"}`).status)
	require.Contains(t, string(n.do("GET", "/metrics/business", nil).body), "\ncheckout_rate 0\n")
}

func TestReadingMetricsCountsAsAQuery(t *testing.T) {
	n := start(t, server.Options{})
	require.Equal(t, 200, n.do("PUT", "/api/metrics/orders", []byte(`{"query":"trend count of purchase every 1m"}`)).status)
	n.metric("orders", 3)
	n.do("GET", "/metrics/business", nil)
	alert := `{"title":"x","query":"trend count of purchase last 15m","condition":{"type":"below","value":1},"channels":[]}`
	require.Equal(t, 200, n.post("/api/alerts/x/preview", alert).status)
	require.Contains(t, string(n.do("GET", "/metrics", nil).body), "\nspoor_queries_total 3\n", "they share the limit of queries")
}

func TestClientsSeeMetricsMove(t *testing.T) {
	n := start(t, server.Options{})
	require.Equal(t, 200, n.do("PUT", "/api/metrics/checkout_rate", []byte(`{"query":"funnel visit -> purchase within 1h every 10m"}`)).status)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "GET", "http://"+n.addr+"/api/live/metrics", nil)
	require.NoError(t, err)
	resp, err := n.http.Do(req)
	require.NoError(t, err)
	defer func() { _ = resp.Body.Close() }()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, 1<<20)
	next := func() metrics.Update {
		for lines.Scan() {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				var u metrics.Update
				require.NoError(t, json.Unmarshal([]byte(data), &u))
				return u
			}
		}
		t.Fatal("the stream ended")
		return metrics.Update{}
	}
	first := next()
	require.Equal(t, "checkout_rate", first.Name)
	require.Len(t, first.Windows, 60)
	require.Nil(t, first.Windows[59].Values[0].Value, "nobody has entered the funnel")

	require.Equal(t, 200, n.post("/api/events/batch", `[
		{"eventId":"1","userId":"a","eventName":"visit","timestamp":"2026-05-02T12:00:00Z"},
		{"eventId":"2","userId":"b","eventName":"visit","timestamp":"2026-05-02T12:00:00Z"},
		{"eventId":"3","userId":"a","eventName":"purchase","timestamp":"2026-05-02T12:00:00.1Z"}]`).status)
	change := next()
	require.Len(t, change.Windows, 1, "only what has changed")
	require.Equal(t, 0.5, *change.Windows[0].Values[0].Value)

	require.Equal(t, 200, n.do("DELETE", "/api/metrics/checkout_rate", nil).status)
	require.True(t, next().Deleted)
}
