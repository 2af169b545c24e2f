// Package dashboards measures a server that answers dashboards and follows live metrics while events arrive.
package dashboards

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"spoor/bench/process"
)

// Config configures a benchmark.
type Config struct {
	Events   int64         // stored before the measurement, over the last 30 days
	Seed     uint64        // of the events
	Rate     int           // events per second during the measurement
	Viewers  []int         // how many people watch at once, in each part of the measurement
	Metrics  int           // live metrics with 20 groups each
	Duration time.Duration // of each part
	Dir      string        // directory for the server's data; "": the default for temporary files
	Binary   string        // the server's executable
	Args     []string      // additional flags for it
	Progress func(step string)
}

// Limits of a Config.
const (
	MaxViewers = 1000
	MaxRate    = 1_000_000
	MaxMetrics = 200
)

func (c *Config) check() error {
	if c.Rate < batchEvents || c.Rate > MaxRate {
		return fmt.Errorf("%d events per second requested, want %d to %d", c.Rate, batchEvents, MaxRate)
	}
	if c.Metrics < 0 || c.Metrics > MaxMetrics {
		return fmt.Errorf("%d metrics requested, want 0 to %d", c.Metrics, MaxMetrics)
	}
	for _, n := range c.Viewers {
		if n < 1 || n > MaxViewers {
			return fmt.Errorf("%d viewers requested, want 1 to %d", n, MaxViewers)
		}
	}
	if c.Duration <= 0 {
		return errors.New("the duration must be positive")
	}
	return nil
}

// Run starts a server, fills it, measures it, and removes its data.
func Run(ctx context.Context, c Config) (report *Report, err error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(c.Dir, "spoor-dashboards-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	server, _, err := process.Start(ctx, c.Binary, filepath.Join(dir, "data"), c.Args)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	m := &measurement{Config: c, client: newClient("http://" + server.Address), pid: server.PID(), report: &Report{Rate: c.Rate}}
	return m.report, m.run(ctx)
}

type measurement struct {
	Config
	client *client
	pid    string
	report *Report
}

func (m *measurement) run(ctx context.Context) error {
	m.Progress("loading")
	events, err := m.fill(ctx)
	if err != nil {
		return err
	}
	m.report.Events = events
	if m.Metrics > 0 {
		if err := m.liveMetrics(ctx); err != nil {
			return err
		}
	}
	for _, viewers := range m.Viewers {
		m.Progress(fmt.Sprintf("asking for %d dashboards at once", viewers))
		row := Row{Viewers: viewers}
		watch := newAudience(m.client, viewers)
		if row.Load, err = m.during(ctx, m.Duration, watch.run); err != nil {
			return err
		}
		watch.summarize(&row, m.Duration)
		m.report.Rows = append(m.report.Rows, row)
	}
	m.Progress("cancelling queries")
	m.report.Cancelled, err = m.cancel(ctx)
	return err
}

// during measures the server for some time while events arrive and work runs, which ends with its context.
func (m *measurement) during(ctx context.Context, length time.Duration, work func(ctx context.Context) error) (l Load, err error) {
	_ = process.ResetPeak(m.pid) // if this fails, peaks are those of the whole run
	before, err := process.UsageOf(m.pid)
	if err != nil {
		return l, fmt.Errorf("measure the server: %w", err)
	}
	limited, stop := context.WithTimeout(ctx, length)
	defer stop()
	sent := make(chan error, 1)
	var took []time.Duration
	go func() {
		var err error
		took, err = m.send(limited)
		sent <- err
		if err != nil {
			stop()
		}
	}()
	began := time.Now()
	err = work(limited)
	<-limited.Done()
	err = errors.Join(<-sent, err, ctx.Err())
	if err != nil {
		return l, err
	}
	after, err := process.UsageOf(m.pid)
	if err != nil {
		return l, err
	}
	seconds := time.Since(began).Seconds()
	l.CPU = (after.CPU - before.CPU).Seconds() / seconds
	l.PeakRSS = after.PeakRSS
	l.EventsPerSecond = float64(len(took)*batchEvents) / seconds
	l.BatchP99 = process.Milliseconds(process.Quantile(took, 0.99))
	return l, nil
}

// rounds is how often the server is measured with and without metrics, in turn.
const rounds = 3

// enough is the share of the events that must be stored in time.
const enough = 0.95

// historyPause is how long the server takes at least for the history of a metric before it goes on with the next one.
const historyPause = 600 * time.Millisecond

// liveMetrics measures what the metrics cost that a client follows.
func (m *measurement) liveMetrics(ctx context.Context) error {
	if err := m.client.saveMetrics(ctx, m.Metrics); err != nil {
		return err
	}
	m.Progress("reading the history of the metrics")
	if _, err := m.during(ctx, time.Duration(m.Metrics)*historyPause, m.client.follow); err != nil {
		return err
	}
	r := &MetricsRow{Metrics: m.Metrics}
	for round := range rounds {
		m.Progress(fmt.Sprintf("following %d metrics, round %d of %d", m.Metrics, round+1, rounds))
		alone, err := m.during(ctx, m.Duration, func(context.Context) error { return nil })
		if err != nil {
			return err
		}
		followed, err := m.during(ctx, m.Duration, m.client.follow)
		if err != nil {
			return err
		}
		r.CPUAlone += alone.CPU / rounds
		r.CPU += followed.CPU / rounds
		r.Late = r.Late || min(alone.EventsPerSecond, followed.EventsPerSecond) < enough*float64(m.Rate)
	}
	r.Extra = r.CPU/r.CPUAlone - 1
	m.report.Metrics = r
	return nil
}
