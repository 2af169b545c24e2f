//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// soakMeasures is how often a soak measures each node.
const soakMeasures = 60

// soak adds the traffic of a shop, its analysts and its operator to that of the ledgers. No request may fail, and what the
// nodes need must stay flat.
func soak(length time.Duration, visits int, charts string) step {
	return step{"soak", func(ctx context.Context, w *world, r *rand.Rand) (string, error) {
		s := &shop{w: w, latencies: map[series][]float64{}}
		if err := errors.Join(
			w.pick(r).answer(ctx, http.MethodPut, "/api/metrics/events", `{"query":"trend count of any every 1m"}`),
			w.pick(r).answer(ctx, http.MethodPut, "/api/alerts/quiet", `{"title":"Quiet","query":"trend count of any last 15m","condition":{"type":"below","value":1}}`),
			s.visit(ctx, w.pick(r), r), w.settle(ctx, time.Minute)); err != nil {
			return "soak", err
		}
		traffic, stop := context.WithCancel(ctx)
		s.repeat(traffic, r, time.Second/time.Duration(visits), s.visit)
		s.repeat(traffic, r, time.Second, s.analyze)
		s.repeat(traffic, r, 10*time.Second, watchLive)
		s.repeat(traffic, r, length/7, s.operate)
		for _, m := range w.all() {
			s.running.Go(func() { m.keepLargestHeap(traffic) })
		}
		began := time.Now()
		nodes := make([][]measure, len(w.all()))
		for i := range time.Duration(soakMeasures) {
			pause(ctx, time.Until(began.Add((i+1)*length/soakMeasures)))
			for n, m := range w.all() {
				nodes[n] = append(nodes[n], s.measure(ctx, m))
			}
			s.sayQueries()
		}
		stop()
		s.running.Wait()
		if charts != "" && ctx.Err() == nil {
			s.note(draw(charts, "soak", func(at time.Time) string { return fmt.Sprintf("%.0f min", at.Sub(began).Minutes()) }, nodes...))
		}
		for _, measures := range nodes {
			s.note(flat(measures))
		}
		return fmt.Sprintf("%s with %d more events, %d queries, and %d backups and comparisons", length, s.events, s.asked, s.operated), s.failed
	}}
}

// A shop is the traffic of a soak.
type shop struct {
	w                       *world
	running                 sync.WaitGroup
	events, asked, operated int // each belongs to one goroutine

	mu        sync.Mutex
	latencies map[series][]float64 // milliseconds, since the last measure
	failed    error                // the first one
}

// A series is the requests whose latencies are summarized together.
type series struct {
	node *machine // nil: all nodes
	name string   // allWrites, recentQueries, or the text of a query
}

const (
	allWrites     = "writes"
	recentQueries = "queries"
)

var (
	// The chart shows these. Those that follow people still read the whole day.
	queriesOfRecentEvents = []string{
		"funnel viewed -> added -> bought within 1d by context.device last 10m",
		"trend sum(price), users of bought every 1m last 10m",
		"top properties.sku of viewed last 10m limit 10",
		"sessions last 10m",
		"paths from added depth 3 last 10m",
		"events of bought newest limit 50",
	}
	// These count more and more events.
	queriesOfAllEvents = []string{
		"funnel viewed -> added -> bought within 1d by context.device last 1d",
		"retention kept -> kept every day last 7d",
		"trend sum(price), users of bought every hour last 1d",
		"top properties.sku of viewed last 1d limit 10",
		sqlOfAllEvents,
	}
	allQueries = slices.Concat(queriesOfRecentEvents, queriesOfAllEvents)
)

const sqlOfAllEvents = "select count(*), sum(price) from events where event = 'bought'"

func (s *shop) note(err error) {
	if err == nil {
		return
	}
	s.w.say("%v", err)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failed = cmp.Or(s.failed, err)
}

// repeat calls f with random machines until ctx ends.
func (s *shop) repeat(ctx context.Context, r *rand.Rand, every time.Duration, f func(context.Context, *machine, *rand.Rand) error) {
	own := rand.New(rand.NewPCG(r.Uint64(), 0))
	s.running.Go(func() {
		for pause(ctx, every); ctx.Err() == nil; pause(ctx, every) {
			if err := f(ctx, s.w.pick(own), own); ctx.Err() == nil {
				s.note(err)
			}
		}
	})
}

// post sends a request, again if the server asks for it, and adds the whole time to each series.
func (s *shop) post(ctx context.Context, m *machine, path, body string, to ...series) (err error) {
	began := time.Now()
	_ = retry(ctx, time.Minute, func() error {
		_, err = m.wait(ctx, http.MethodPost, path, body)
		if status := statusOf(err); status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
			return err
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s %.100s: %w", path, body, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range to {
		s.latencies[key] = append(s.latencies[key], time.Since(began).Seconds()*1000)
	}
	return nil
}

// visit sends what somebody does in the shop. Some sign in.
func (s *shop) visit(ctx context.Context, m *machine, r *rand.Rand) error {
	visitor := r.IntN(20_000)
	var b strings.Builder
	for i := range 3 + r.IntN(20) {
		s.events++
		fmt.Fprintf(&b, `{"eventId":"shop-%d","eventName":%q,"anonymousId":"browser-%d","properties":{"price":%d,"sku":"sku-%d"},"context":{"device":%q}}`+"\n",
			s.events, []string{"viewed", "added", "bought", "viewed"}[min(i, 3)], visitor, r.IntN(100), r.IntN(2000), oneOf(r, "mobile", "desktop"))
	}
	if err := s.post(ctx, m, "/api/events/batch", b.String(), series{m, allWrites}); err != nil || r.IntN(10) > 0 {
		return err
	}
	identify := fmt.Sprintf(`{"userId":"customer-%d","anonymousId":"browser-%[1]d","traits":{"plan":%q}}`, visitor, oneOf(r, "free", "pro"))
	return s.post(ctx, m, "/api/identify", identify, series{m, allWrites})
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func (s *shop) analyze(ctx context.Context, m *machine, r *rand.Rand) error {
	s.asked++
	query := oneOf(r, allQueries...)
	path := "/api/query"
	if query == sqlOfAllEvents {
		path = "/api/sql"
	}
	to := []series{{name: query}}
	if slices.Contains(queriesOfRecentEvents, query) {
		to = append(to, series{m, recentQueries})
	}
	return s.post(ctx, m, path, query, to...)
}

// watchLive opens a stream of events, and goes away without a word.
func watchLive(ctx context.Context, m *machine, _ *rand.Rand) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	if _, err := m.wait(ctx, http.MethodGet, "/api/live/events", ""); ctx.Err() == nil {
		return err
	}
	return nil
}

func (s *shop) operate(ctx context.Context, m *machine, _ *rand.Rand) error {
	err := errors.Join(s.w.spoor(ctx, "backup", "--to", "soak", "--server", m.url(), "--key", adminKey),
		s.w.spoor(ctx, "cluster", "verify", "--server", m.url(), "--key", adminKey))
	if err == nil {
		s.operated++
	}
	return err
}

func (s *shop) measure(ctx context.Context, m *machine) measure {
	now := measure{at: time.Now()}
	s.note(m.measure(ctx, &now))
	now.write = s.takePercentile(series{m, allWrites}, 95)
	now.query = s.takePercentile(series{m, recentQueries}, 95)
	s.w.say("%s %s: %.0f MB memory, %.0f MB disk, %.0f files, %.0f goroutines, p95 of writes %.1f ms, of queries %.1f ms",
		now.at.Format(time.TimeOnly), m.name(), now.memory/1e6, now.disk/1e6, now.files, now.goroutines, now.write, now.query)
	return now
}

// sayQueries shows which queries are slow.
func (s *shop) sayQueries() {
	for _, query := range allQueries {
		s.w.say("median of %.1f ms: %s", s.takePercentile(series{name: query}, 50), query)
	}
}

// takePercentile returns a percentile of a series in milliseconds, or NaN if it is empty, and then empties the series.
func (s *shop) takePercentile(key series, percent int) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.latencies[key]
	delete(s.latencies, key)
	if len(all) == 0 {
		return math.NaN()
	}
	slices.Sort(all)
	return all[len(all)*percent/100]
}
