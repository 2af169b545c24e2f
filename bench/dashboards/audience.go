package dashboards

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"spoor/bench/process"
)

// tiles are the queries of a dashboard. %s is a condition that makes the dashboards of two people different.
var tiles = []string{
	"trend users of any%s every day last 30d",
	"trend count of page_viewed%s by context.device every day last 30d",
	"trend sum(price) of purchase_completed%s by category every week last 30d limit 100",
	"trend avg(price) of purchase_completed%s every day last 30d",
	"trend count of any%s every 1m last 1h",
	"funnel view_product -> add_to_cart -> checkout_started -> purchase_completed within 7d%s last 30d",
	"retention view_product -> any every day for 7%s last 14d",
	"sessions%s last 7d",
	"top productId of view_product%s limit 10 last 30d",
	"trend p95(price) of view_product%s by category last 30d limit 100",
}

// countries are those of the workload with most people. Each viewer is responsible for one.
var countries = []string{"", "DE", "US", "GB", "FR"}

// Queries returns the queries of a viewer's dashboard. Viewers are numbered from 0.
func Queries(viewer int) (queries []string) {
	where := ""
	if country := countries[viewer%len(countries)]; country != "" {
		where = fmt.Sprintf(" where context.country = %q", country)
	}
	for _, tile := range tiles {
		queries = append(queries, fmt.Sprintf(tile, where))
	}
	return queries
}

// audience is some people who each load a dashboard again and again, as a browser does: all tiles at once.
type audience struct {
	client  *client
	viewers int

	mu      sync.Mutex
	took    []time.Duration // by dashboard
	tiles   []time.Duration
	refused int
}

func newAudience(c *client, viewers int) *audience { return &audience{client: c, viewers: viewers} }

// run loads dashboards until ctx ends.
func (a *audience) run(ctx context.Context) error {
	var viewers errgroup.Group
	for viewer := range a.viewers {
		viewers.Go(func() error { return a.watch(ctx, viewer) })
	}
	return viewers.Wait()
}

func (a *audience) watch(ctx context.Context, viewer int) error {
	queries := Queries(viewer)
	for ctx.Err() == nil {
		began := time.Now()
		var all errgroup.Group
		for _, query := range queries {
			all.Go(func() error { return a.ask(ctx, query) })
		}
		err := all.Wait()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		a.mu.Lock()
		a.took = append(a.took, time.Since(began))
		a.mu.Unlock()
	}
	return nil
}

// retryPause is how long a tile waits after the server had no time for it.
const retryPause = time.Second

// ask asks until the server has time for the query.
func (a *audience) ask(ctx context.Context, query string) error {
	began := time.Now()
	for ctx.Err() == nil {
		status, _, err := a.client.Do(ctx, http.MethodPost, "/api/query", []byte(query))
		switch {
		case err == nil:
			a.mu.Lock()
			a.tiles = append(a.tiles, time.Since(began))
			a.mu.Unlock()
			return nil
		case status != http.StatusServiceUnavailable && status != http.StatusTooManyRequests:
			return fmt.Errorf("ask %q: %w", query, err)
		}
		a.mu.Lock()
		a.refused++
		a.mu.Unlock()
		_ = process.Sleep(ctx, retryPause) // the loop checks ctx
	}
	return ctx.Err()
}

func (a *audience) summarize(row *Row, length time.Duration) {
	row.QueriesPerSecond = float64(len(a.tiles)) / length.Seconds()
	row.Refused = a.refused
	row.P50 = process.Milliseconds(process.Quantile(a.took, 0.5))
	row.P99 = process.Milliseconds(process.Quantile(a.took, 0.99))
	row.Dashboards = len(a.took)
}
