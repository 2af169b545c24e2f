package query

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/value"
)

// TrendResult is the result of a trend.
type TrendResult struct {
	Common
	By     []string      `json:"by,omitempty"`
	Series []TrendSeries `json:"series"`
	// Previous is the range that `compare` compares with.
	Previous *TimeRange `json:"previous,omitempty"`
}

// TrendSeries is one measure of one group over time.
type TrendSeries struct {
	Measure string       `json:"measure"`
	Event   string       `json:"event"` // "" if the query names the series
	Key     []any        `json:"key"`
	Other   bool         `json:"other,omitempty"`
	Points  []TrendPoint `json:"points"`

	// With `compare`: the values of the whole range and of the previous one, and the change as a share of the latter.
	// Change is nil if there was nothing before.
	Total         *float64 `json:"total,omitempty"`
	PreviousTotal *float64 `json:"previous_total,omitempty"`
	Change        *float64 `json:"change,omitempty"`

	persons, previous []int // behind each point; only counted to hide small groups
}

// TrendPoint is the value of the period that begins at T. It is null if there is none, or if the period has not
// begun.
type TrendPoint struct {
	T     string   `json:"t"`
	Value *float64 `json:"value"`
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`
	// Previous is the value of the same period in the previous range.
	Previous *float64 `json:"previous,omitempty"`
}

func (x *exec) trend() (Result, error) {
	ranges, err := x.trendRanges()
	if err != nil {
		return nil, err
	}
	a := &TrendResult{Series: []TrendSeries{}}
	for _, by := range x.q.By {
		a.By = append(a.By, by.String())
	}
	if len(ranges) > 1 {
		a.Previous = &TimeRange{From: x.formatLocal(ranges[1].From), To: x.formatLocal(ranges[1].To)}
	}
	groups := scan.NewTuples(len(x.q.By))
	var all []seriesData
	for i := range x.q.Trend.Series {
		data := seriesData{
			Series: &x.q.Trend.Series[i], ranges: make([][]*windowed, len(ranges)), people: make([][]*windowed, len(ranges)),
		}
		for k := range data.Measures {
			values, err := x.trendMeasure(&data.Measures[k], ranges, groups)
			if err != nil {
				return nil, err
			}
			for r := range ranges {
				data.ranges[r] = append(data.ranges[r], values[r])
			}
			if x.least == 0 {
				continue
			}
			people, err := x.trendMeasure(personsOf(&data.Measures[k]), ranges, groups)
			if err != nil {
				return nil, err
			}
			for r := range ranges {
				data.people[r] = append(data.people[r], people[r])
			}
		}
		all = append(all, data)
	}
	listed, rest := x.trendGroups(all, groups)
	for i := range x.q.By {
		x.warnOfLists(&x.q.By[i].Field, len(listed), func(g int) any { return listed[g].key[i] })
	}
	for _, s := range all {
		x.trendSeries(a, s, listed, rest, ranges)
	}
	return a, x.ctx.Err()
}

// trendMeasure computes a measure for each range.
func (x *exec) trendMeasure(m *parser.Measure, ranges []measuredRange, groups *scan.Tuples) ([]*windowed, error) {
	sel, err := x.selects(&m.Of)
	if err != nil {
		return nil, err
	}
	if input := m.Input(); input != nil && m.Agg.Input() != aggregate.Values {
		x.noteNumericMeasure(input, sel)
	}
	by := x.byFields()
	if m.Total {
		by, groups = nil, scan.NewTuples(0)
	}
	out := make([]*windowed, len(ranges))
	for r := range ranges {
		w, err := x.windows(m.Window, ranges, r)
		if err != nil {
			return nil, err
		}
		times := scan.Times{From: w.from, To: ranges[r].To}
		of := measurement{Measure: m, events: sel, times: times, by: by, buckets: w.parts}
		values, err := x.measure(of, groups)
		if err != nil {
			return nil, err
		}
		out[r] = &windowed{cells: values, windows: w, isTotal: m.Total, stop: x.ctx.Err}
	}
	return out, nil
}

// seriesData is one series of a trend: the values of its measures in the range of the query, and in the one that it is
// compared with, if any.
type seriesData struct {
	*parser.Series
	ranges [][]*windowed
	people [][]*windowed // personsOf each measure, if small groups are hidden
}

// has reports whether a period has any events that the series counts.
func (s seriesData) has(group, period int) bool {
	return slices.ContainsFunc(s.ranges[0], func(m *windowed) bool { return m.has(group, period) })
}

func (s seriesData) size(r, group int) (n int64) {
	for _, m := range s.ranges[r] {
		n += m.size(group)
	}
	return n
}

// at returns the value of a period in one of the ranges; nil if there is none.
func (s seriesData) at(r, group, period int) *float64 {
	return calculate(&s.Formula, func(m int) (float64, bool) { return s.ranges[r][m].at(group, period) })
}

// total returns the value of a whole range; nil if there is none.
func (s seriesData) total(r, group int) *float64 {
	return calculate(&s.Formula, func(m int) (float64, bool) { return s.ranges[r][m].total(group) })
}

func (s seriesData) together(groups []trendGroup) seriesData {
	return seriesData{Series: s.Series, ranges: together(s.ranges, groups), people: together(s.people, groups)}
}

func together(ranges [][]*windowed, groups []trendGroup) [][]*windowed {
	var one [][]*windowed
	for _, measures := range ranges {
		of := make([]*windowed, len(measures))
		for i, m := range measures {
			of[i] = m.together(groups)
		}
		one = append(one, of)
	}
	return one
}

// calculate returns the value of a formula; nil if there is none.
func calculate(f *parser.Formula, measure func(m int) (float64, bool)) *float64 {
	v, ok := evaluate(f, measure)
	if !ok || math.IsInf(v, 0) || math.IsNaN(v) {
		return nil
	}
	return &v
}

func evaluate(f *parser.Formula, measure func(m int) (float64, bool)) (v float64, ok bool) {
	switch f.Op {
	case parser.OpMeasure:
		return measure(f.Measure)
	case parser.OpNumber:
		return f.Number, true
	}
	left, ok := evaluate(f.Left, measure)
	if !ok {
		return 0, false
	}
	right, ok := evaluate(f.Right, measure)
	if !ok || right == 0 && f.Op == parser.OpDivide {
		return 0, false
	}
	switch f.Op {
	case parser.OpAdd:
		v = left + right
	case parser.OpSubtract:
		v = left - right
	case parser.OpMultiply:
		v = left * right
	case parser.OpDivide:
		v = left / right
	}
	return v + 0, true // no negative zero
}

// trendGroup is a value of the breakdown, with its number of events in all series together.
type trendGroup struct {
	index    int // in the cells
	key      []any
	size     int64
	previous int64 // size in the range to compare with
}

// trendGroups returns the groups of all series, the largest first, and those that are "other". All series show the same
// groups, so that they can be compared.
func (x *exec) trendGroups(all []seriesData, groups *scan.Tuples) (listed, rest []trendGroup) {
	if len(x.q.By) == 0 {
		return []trendGroup{{key: []any{}}}, nil
	}
	ordered := make([]trendGroup, groups.Len())
	for g := range ordered {
		ordered[g] = trendGroup{index: g, key: groups.Values(uint32(g))}
		for _, s := range all {
			ordered[g].size += s.size(0, g)
			if len(s.ranges) > 1 {
				ordered[g].previous += s.size(1, g)
			}
		}
	}
	slices.SortFunc(ordered, func(p, q trendGroup) int {
		return cmp.Or(cmp.Compare(q.size, p.size), cmp.Compare(q.previous, p.previous), value.CompareKeys(p.key, q.key))
	})
	listed, rest = listGroups(x, ordered, func(g trendGroup) int {
		fewest := math.MaxInt
		for _, s := range all {
			fewest = min(fewest, s.personsIn(0, g.index, wholeRange))
		}
		return fewest
	})
	orderListed(x.q, listed, func(g trendGroup) []any { return g.key })
	return listed, rest
}

// orderListed sorts groups by key if the breakdown has an order of its own, such as hours.
func orderListed[G any](q *parser.Query, listed []G, key func(G) []any) {
	if q.HasOrderedGroups() {
		slices.SortFunc(listed, func(a, b G) int { return value.CompareKeys(key(a), key(b)) })
	}
}

// trendSeries appends one series for each listed group, and one for the rest.
func (x *exec) trendSeries(a *TrendResult, s seriesData, listed, rest []trendGroup, ranges []measuredRange) {
	for _, g := range listed {
		a.Series = append(a.Series, x.oneSeries(s, g, ranges))
	}
	if len(rest) == 0 {
		return
	}
	other := x.oneSeries(s.together(rest), trendGroup{key: otherKey(len(x.q.By))}, ranges)
	other.Other = true
	a.Series = append(a.Series, other)
}

// oneSeries returns the series of a group.
func (x *exec) oneSeries(s seriesData, g trendGroup, ranges []measuredRange) TrendSeries {
	b := ranges[0].periods
	out := TrendSeries{Measure: s.Label(), Key: g.key, Points: make([]TrendPoint, b.Len())}
	if s.Name == "" {
		out.Event = s.Measures[0].Of.Label()
	}
	begun := b.Len()
	if !x.q.Every.IsZero() {
		begun = x.begun(b)
	}
	for i := range out.Points {
		out.Points[i].T = x.formatLocal(b.Starts[i])
		out.Points[i].InProgress = x.inProgress(b, i)
		if i < begun || s.has(g.index, i) {
			out.Points[i].Value = s.at(0, g.index, i)
		}
	}
	if len(ranges) == 1 {
		x.countPersons(&out, s, g.index, begun, 0)
		return out
	}
	compared := ranges[1].periods
	for i := range min(b.Len(), compared.Len()) {
		if compared.Starts[i] < compared.Starts[i+1] {
			out.Points[i].Previous = s.at(1, g.index, i)
		}
	}
	out.Total, out.PreviousTotal = s.total(0, g.index), s.total(1, g.index)
	out.Change = relativeChange(out.PreviousTotal, out.Total)
	x.countPersons(&out, s, g.index, begun, min(b.Len(), compared.Len()))
	return out
}
