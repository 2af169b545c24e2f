package metrics

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"time"

	"spoor/engine/query"
	"spoor/engine/query/parser"
)

// States of a window.
const (
	Open    = "open"    // it has not ended, or still waits for late events
	Final   = "final"   // it waits no longer
	Revised = "revised" // it was final, and changed since: events arrived very late
)

// Window is the value of a metric in a period.
type Window struct {
	From   time.Time `json:"from"`
	To     time.Time `json:"to"`
	State  string    `json:"state"`
	Values []Value   `json:"values"` // one for each group; only one without `by`
}

// Value is the value of one group.
type Value struct {
	Key   []any    `json:"key,omitzero"`
	Other bool     `json:"other,omitzero"` // all groups beyond the limit
	Value *float64 `json:"value"`          // null if there is none, such as an average of nothing
	// Before is the value that a revised window had when it was final.
	Before *float64 `json:"before,omitzero"`
}

// span returns the beginning of the earliest of so many windows, and the end of the current one.
func (m *Metric) span(windows int, now time.Time) (from, to int64) {
	every, location := m.query.Every, m.query.Location()
	from = every.Start(now.UnixMicro(), location)
	to = every.Next(from, location)
	for range windows - 1 {
		from = every.Start(from-1, location)
	}
	return from, to
}

// between returns the query for a time range.
func (m *Metric) between(from, to int64) *parser.Query {
	q := *m.query
	q.Range = parser.Range{From: parser.Time{Micros: from}, To: parser.Time{Micros: to}}
	return &q
}

// recent returns the windows of each metric that can change because of new events, up to defaultWindows, and at least the
// last one that has ended. A metric that fails has none. took is the time that each metric needed.
func (m *Metrics) recent(ctx context.Context, metrics []*Metric, now time.Time) (all [][]Window, took []time.Duration) {
	queries := make([]*parser.Query, len(metrics))
	for i, metric := range metrics {
		from, to := metric.span(2, now)
		settling, _ := metric.span(1, now.Add(-metric.settles))
		earliest, _ := metric.span(defaultWindows, now) // a funnel can settle after a month of minutes
		queries[i] = metric.between(min(from, max(settling, earliest)), to)
	}
	for i, outcome := range m.runner.RunTogether(ctx, queries) {
		var windows []Window
		if outcome.Err == nil {
			windows, _ = metrics[i].windows(queries[i], outcome.Result, now)
		}
		all = append(all, windows)
		took = append(took, outcome.Took)
	}
	return all, took
}

// warnings returns what the query warns of.
func (m *Metrics) warnings(ctx context.Context, metric *Metric, now time.Time) []string {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	outcome := m.runner.RunTogether(ctx, []*parser.Query{metric.between(metric.span(1, now))})[0]
	switch r := outcome.Result.(type) {
	case *query.TrendResult:
		return r.Warnings
	case *query.FunnelResult:
		return r.Warnings
	case *query.SessionsResult:
		return r.Warnings
	}
	return nil
}

// history returns the latest windows of a metric, and says which were revised. earlier is its last result, or nil: a window that
// was final and has the same values since was not revised.
func (m *Metrics) history(ctx context.Context, metric *Metric, windows int, now time.Time, earlier []Window) ([]Window, error) {
	all := metric.between(metric.span(windows, now))
	outcome := m.runner.RunTogether(ctx, []*parser.Query{all})[0]
	if outcome.Err != nil {
		return nil, outcome.Err
	}
	list, err := metric.windows(all, outcome.Result, now)
	if err != nil {
		return nil, err
	}
	var queries []*parser.Query
	var compared []*Window
	for i := range list {
		w := &list[i]
		isSame := slices.ContainsFunc(earlier, func(e Window) bool { return e.State == Final && reflect.DeepEqual(e, *w) })
		if w.State == Final && !isSame {
			queries = append(queries, metric.punctual(*w))
			compared = append(compared, w)
		}
	}
	for i, outcome := range m.runner.RunTogether(ctx, queries) {
		if outcome.Err != nil {
			return nil, outcome.Err
		}
		found, err := metric.windows(queries[i], outcome.Result, now)
		if err != nil {
			return nil, err
		}
		compared[i].compare(found[0])
	}
	return list, nil
}

// punctual returns the query for a window, without the events that came after it was final.
func (m *Metric) punctual(w Window) *parser.Query {
	q := m.between(w.From.UnixMicro(), w.To.UnixMicro())
	final := parser.Time{Micros: w.To.Add(m.settles).UnixMicro()}
	q.Where = parser.Conjoin(q.Where, &parser.Compare{
		Field: parser.Field{Scope: parser.ScopeReceivedAt}, Op: parser.Less,
		Value: parser.Literal{Kind: parser.LitTime, Time: final},
	})
	return q
}

// compare marks a window that has changed since it was final. It leaves out the groups beyond the limit: they are those
// of all windows here, and those of one window in before.
func (w *Window) compare(before Window) {
	if w.State != Final {
		return
	}
	hasOthers := slices.ContainsFunc(before.Values, func(v Value) bool { return v.Other })
	for i := range w.Values {
		v := &w.Values[i]
		if v.Other {
			continue
		}
		var earlier *float64
		at := slices.IndexFunc(before.Values, func(b Value) bool { return !b.Other && reflect.DeepEqual(b.Key, v.Key) })
		if at >= 0 {
			earlier = before.Values[at].Value
		} else if hasOthers || v.Value == nil || *v.Value == 0 { // a group without events is not in before
			continue
		}
		if !equal(earlier, v.Value) {
			v.Before = earlier
			w.State = Revised
		}
	}
}

func equal(a, b *float64) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// periods returns the windows of a query, without values.
func (m *Metric) periods(q *parser.Query, now time.Time) (list []Window) {
	for from := q.Range.From.Micros; from < q.Range.To.Micros; {
		to := q.Every.Next(from, q.Location())
		w := Window{From: time.UnixMicro(from).UTC(), To: time.UnixMicro(to).UTC(), State: Open, Values: []Value{}}
		if !now.Before(w.To.Add(m.settles)) {
			w.State = Final
		}
		list = append(list, w)
		from = to
	}
	return list
}

// windows returns the windows of a query with its result.
func (m *Metric) windows(q *parser.Query, result query.Result, now time.Time) ([]Window, error) {
	list := m.periods(q, now)
	add := func(i int, key []any, other bool, value *float64) {
		if len(key) == 0 {
			key = nil
		}
		list[i].Values = append(list[i].Values, Value{Key: key, Other: other, Value: value})
	}
	switch r := result.(type) {
	case *query.TrendResult:
		for _, series := range r.Series {
			for i, p := range series.Points {
				add(i, series.Key, series.Other, p.Value)
			}
		}
	case *query.FunnelResult:
		groups := r.Groups
		if len(q.By) == 0 {
			groups = []query.FunnelGroup{{Points: r.Points}}
		}
		for _, group := range groups {
			for i, p := range group.Points {
				add(i, group.Key, group.Other, conversion(p.Steps))
			}
		}
	case *query.SessionsResult:
		groups := r.Groups
		if len(q.By) == 0 {
			groups = []query.SessionsGroup{{Points: r.Points}}
		}
		for _, group := range groups {
			for i, p := range group.Points {
				add(i, group.Key, group.Other, sessionsValue(&p.SessionsTotals))
			}
		}
	default:
		return nil, fmt.Errorf("the query of a metric returned %T", result)
	}
	return list, nil
}

// sessionsValue returns the conversion rate of sessions, or their number if the query has no goal.
func sessionsValue(s *query.SessionsTotals) *float64 {
	if s.Conversions != nil {
		return s.ConversionRate
	}
	n := float64(s.Sessions)
	return &n
}

// conversion returns the share of people who reached the last step; nil if nobody entered the funnel.
func conversion(steps []query.FunnelStep) *float64 {
	if steps[0].Users == 0 {
		return nil
	}
	return &steps[len(steps)-1].Conversion
}
