package dashboards

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"spoor/bench/process"
)

// client sends requests to the server.
type client struct{ process.Client }

func newClient(base string) *client { return &client{process.Client{URL: base}} }

// saveMetrics saves so many metrics with up to 20 groups each. No two are the same.
func (c *client) saveMetrics(ctx context.Context, metrics int) error {
	events := []string{"page_viewed", "view_product", "add_to_cart", "search", "any"}
	measures := []string{"count", "users", "sum(price)", "avg(price)", "max(price)"}
	fields := []string{"context.country", "productId"}
	for i := range metrics {
		query := fmt.Sprintf("trend %s of %s by %s every 1m limit 20", measures[i/len(events)%len(measures)], events[i%len(events)],
			fields[i/len(events)/len(measures)%len(fields)])
		body, err := json.Marshal(map[string]string{"query": query})
		if err != nil {
			return err
		}
		if err := c.Send(ctx, http.MethodPut, fmt.Sprintf("/api/metrics/metric_%d", i), body); err != nil {
			return err
		}
	}
	return nil
}

// follow reads the live metrics until ctx ends.
func (c *client) follow(ctx context.Context) error {
	err := c.Send(ctx, http.MethodGet, "/api/live/metrics", nil)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// isRunning reports whether the server still works on a query.
func (c *client) isRunning(ctx context.Context, id string) (bool, error) {
	_, body, err := c.Do(ctx, http.MethodGet, "/api/query/running?id="+url.QueryEscape(id), nil)
	if err != nil {
		return false, err
	}
	var list struct {
		Running []json.RawMessage `json:"running"`
	}
	err = json.Unmarshal(body, &list)
	return len(list.Running) > 0, err
}

// Limits of cancel.
const (
	cancellations  = 10
	longestWait    = 10 * time.Second
	betweenLookups = time.Millisecond
)

// slowQuery reads all events in the order in which each person caused them.
const slowQuery = "paths from page_viewed last 30d"

// cancel closes the connections of some queries, and returns how long the server worked on after that at most, in
// milliseconds. It is 0 if all queries ended before.
func (m *measurement) cancel(ctx context.Context) (slowest float64, err error) {
	for i := range cancellations {
		id := fmt.Sprint("cancelled-", i)
		asking, stop := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_ = m.client.Send(asking, http.MethodPost, "/api/query?cache=off&id="+id, []byte(slowQuery))
		}()
		err := m.client.waitFor(ctx, id, true, ended)
		stop()
		began := time.Now()
		<-ended
		if err == nil {
			err = m.client.waitFor(ctx, id, false, nil)
		}
		if err != nil {
			return 0, err
		}
		slowest = max(slowest, process.Milliseconds(time.Since(began)))
	}
	return slowest, nil
}

// waitFor returns when a query runs, or does not run any more, or when ended is closed.
func (c *client) waitFor(ctx context.Context, id string, running bool, ended <-chan struct{}) error {
	ctx, stop := context.WithTimeout(ctx, longestWait)
	defer stop()
	for {
		is, err := c.isRunning(ctx, id)
		if err != nil || is == running {
			return err
		}
		select {
		case <-ended:
			return nil
		case <-time.After(betweenLookups):
		}
	}
}
