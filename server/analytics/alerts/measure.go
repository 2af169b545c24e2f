package alerts

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
)

// measure is the query of an alert.
type measure struct {
	engine  *query.Engine
	explain func(error) error // translates the errors of engine
	query   *parser.Query
	limit   int // of groups; 0 without `by`
}

// parseMeasure returns the Measure of a query.
func parseMeasure(engine *query.Engine, explain func(error) error, text string) (Measure, error) {
	q, err := queries.Parse(text)
	if err != nil {
		return nil, err
	}
	isOneValue := q.Kind == parser.KindTrend && len(q.Trend.Series) == 1 && q.Every.IsZero() && q.Comparison == nil && q.Range.Last != 0
	if !isOneValue {
		return nil, api.Fail(http.StatusBadRequest, "bad_alert", "an alert watches one value of the time just before: "+
			"a trend without every and compare, whose range is written like last 15m or last 30d")
	}
	m := measure{engine: engine, explain: explain, query: q}
	if len(q.By) == 0 {
		return m, nil
	}
	m.limit = MaxGroups
	if q.PosOf("limit") != q.At { // the limit was written
		m.limit = q.Limit
	}
	if m.limit > MaxGroups {
		return nil, api.Fail(http.StatusBadRequest, "bad_alert", "an alert can watch up to %d groups; write limit %d",
			MaxGroups, MaxGroups)
	}
	return m, nil
}

func (m measure) Window() time.Duration    { return time.Duration(m.query.Range.Last) * time.Microsecond }
func (m measure) Location() *time.Location { return m.query.Location() }
func (m measure) Limit() int               { return m.limit }

// run runs the query for a time range.
func (m measure) run(ctx context.Context, q parser.Query, from, to time.Time) (*query.TrendResult, error) {
	q.Range = parser.Range{From: parser.Time{Micros: from.UnixMicro()}, To: parser.Time{Micros: to.UnixMicro()}}
	result, err := m.engine.Run(ctx, &q, query.Options{NoCache: true, ID: "alert"})
	if err != nil {
		return nil, m.explain(err)
	}
	trend, ok := result.(*query.TrendResult)
	if !ok {
		return nil, fmt.Errorf("the query of an alert returned %T, not a trend", result)
	}
	return trend, nil
}

// Values implements Measure.
func (m measure) Values(ctx context.Context, from, to time.Time) (Values, error) {
	q := *m.query
	q.Limit = MaxFoundGroups
	trend, err := m.run(ctx, q, from, to)
	if err != nil {
		return Values{}, err
	}
	values := Values{Absent: math.NaN(), Warnings: trend.Warnings}
	for _, s := range trend.Series {
		key, err := KeyOf(s.Key)
		if err != nil {
			return Values{}, err
		}
		if s.Other || len(key) > MaxKeyBytes {
			values.More = true
			continue
		}
		values.Groups = append(values.Groups, Value{Key: key, Value: valueOf(s.Points[0])})
	}
	if m.limit > 0 && !values.More {
		values.Absent, err = m.valueOfNothing(ctx)
	}
	return values, err
}

// valueOfNothing returns the value of a group without events: 0 for a count, NaN for an average.
func (m measure) valueOfNothing(ctx context.Context) (float64, error) {
	q := *m.query
	q.By = nil
	var beginning time.Time // the year 1, before all events
	trend, err := m.run(ctx, q, beginning, beginning.Add(m.Window()))
	if err != nil {
		return 0, err
	}
	return valueOf(trend.Series[0].Points[0]), nil
}

// Series implements Measure.
func (m measure) Series(ctx context.Context, from, to time.Time, groups int) (s Series, err error) {
	q := *m.query
	q.Every = parser.Interval{Unit: parser.UnitDuration, Length: m.query.Range.Last}
	if groups > 0 {
		q.Limit = groups
	}
	trend, err := m.run(ctx, q, from, to)
	if err != nil {
		return s, err
	}
	s.First = from
	s.Warnings = trend.Warnings
	for _, one := range trend.Series {
		if one.Other {
			s.More = true
			continue
		}
		key, err := KeyOf(one.Key)
		if err != nil {
			return s, err
		}
		values := make([]float64, len(one.Points))
		for i, p := range one.Points {
			values[i] = valueOf(p)
		}
		s.Groups = append(s.Groups, key)
		s.Values = append(s.Values, values)
		if s.First, err = time.Parse(time.RFC3339, one.Points[0].T); err != nil {
			return s, err
		}
	}
	return s, nil
}

func valueOf(p query.TrendPoint) float64 {
	if p.Value == nil {
		return math.NaN()
	}
	return *p.Value
}
