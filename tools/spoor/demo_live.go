package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"spoor/internal/workload"
	"spoor/tools/internal/client"
)

// demoMetrics are on the dashboard's page Live metrics.
var demoMetrics = []struct{ name, title, query string }{
	{"page_views_per_minute", "Page views per minute", "trend count of page_viewed every 1m"},
	{"checkout_conversion_rate", "Checkout conversion rate", "funnel checkout_started -> purchase_completed within 1h every 5m"},
	{"purchase_count_by_country", "Purchases by country", "trend count of purchase_completed by context.country every 1m"},
}

// addDemoMetrics saves the metrics. A key that may only write events cannot, and neither can older servers.
func addDemoMetrics(ctx context.Context, server *client.Client) error {
	for _, m := range demoMetrics {
		body := map[string]string{"title": m.title, "query": m.query}
		err := server.Call(ctx, client.Request{Method: http.MethodPut, Path: "/api/metrics/" + m.name, Body: body}, nil)
		var refused *client.Error
		if errors.As(err, &refused) && (refused.Status == http.StatusForbidden || refused.Status == http.StatusNotFound) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("save the metric %s: %w", m.name, err)
		}
	}
	return nil
}

func (c *demoCmd) runLive(ctx context.Context, env *environment) error {
	server, err := env.connect(1, time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	if err := addDemoMetrics(ctx, server); err != nil {
		return err
	}
	env.printf("Sending 20 events a second; see the dashboard's page Live metrics. Press Ctrl-C to stop.\n")
	return sendLive(ctx, server)
}

const (
	liveBatch = 20 // events
	livePause = time.Second
)

// sendLive sends events that happen now until ctx ends.
func sendLive(ctx context.Context, server *client.Client) error {
	// People take some seconds from one event to the next.
	stream, err := workload.New(workload.Config{
		Events: 40_000 * workload.MaxDays, Days: workload.MaxDays, Seed: uint64(time.Now().UnixNano()), Details: true,
	})
	if err != nil {
		return err
	}
	sender, err := server.NewSender(client.Zstd)
	if err != nil {
		return err
	}
	var e workload.Event
	for ; ctx.Err() == nil; _ = client.Wait(ctx, livePause) {
		var batch [][]byte
		for i := 0; i < liveBatch && stream.NextEvent(&e); i++ {
			// The events of a batch follow each other.
			e.Time = time.Now().Add(time.Duration(i-liveBatch) * livePause / liveBatch).UnixMilli()
			batch = append(batch, e.AppendJSON(nil))
		}
		if _, err := sender.Send(ctx, batch); err != nil && ctx.Err() == nil {
			return fmt.Errorf("send events: %w", err)
		}
	}
	return nil
}
