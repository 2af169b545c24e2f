// Package trend computes measures and formulas over time.
package trend

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/budget"
	"spoor/engine/query/kinds"
	"spoor/engine/query/measure"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
)

// Result is the result of a trend.
type Result struct {
	result.Common
	By     []string `json:"by,omitempty"`
	Series []Series `json:"series"`
	// Previous is the range that `compare` compares with.
	Previous *result.TimeRange `json:"previous,omitempty"`
}

// Series is one measure of one group over time.
type Series struct {
	Measure string  `json:"measure"`
	Event   string  `json:"event"` // "" if the query names the series
	Key     []any   `json:"key"`
	Other   bool    `json:"other,omitempty"`
	Points  []Point `json:"points"`

	// With `compare`: the values of the whole range and of the previous one, and the change as a share of the latter.
	// Change is nil if there was nothing before.
	Total         *float64 `json:"total,omitempty"`
	PreviousTotal *float64 `json:"previous_total,omitempty"`
	Change        *float64 `json:"change,omitempty"`

	persons, previous []int // behind each point; only counted to hide small groups
}

// Point is the value of the period that begins at T. It is null if there is none, or if the period has not
// begun.
type Point struct {
	T     string   `json:"t"`
	Value *float64 `json:"value"`
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`
	// Previous is the value of the same period in the previous range.
	Previous *float64 `json:"previous,omitempty"`
}

// Kind runs `trend` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	periods  *source.Periods
	timeline *parser.Timeline
	sides    int // 2 with `compare`, else 1
	// measurements are those of all series, measures and ranges. With small groups hidden, each is followed by one of its persons.
	measurements []measurement
}

// The sides of a comparison.
const (
	current = iota
	previous
)

type measurement struct {
	measure.Measurement
	windows *windows
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src, timeline: src.Query.Timeline(src.Now), sides: 1}
	if x.Query.Comparison != nil {
		x.sides = 2
	}
	if x.periods, err = x.Periods(); err != nil {
		return nil, err
	}
	for _, s := range x.Query.Trend.Series {
		for i := range s.Measures {
			m := &s.Measures[i]
			switch {
			case m.Window.Cumulative:
				err = x.Refuse("the difference between two totals", "leave out `cumulative`")
			case !m.Agg.Definition().ShowsNoEvent:
				err = x.Refuse("the value of one event", "use avg or sum")
			}
			if err == nil {
				err = x.planMeasure(m)
			}
			if err == nil && x.Least > 0 {
				err = x.planMeasure(personsOf(m))
			}
			if err != nil {
				return nil, err
			}
		}
	}
	return x, nil
}

// planMeasure adds a measurement for each range.
func (x *plan) planMeasure(m *parser.Measure) error {
	sel, err := x.Select(&m.Of)
	if err != nil {
		return err
	}
	if input := m.Input(); input != nil && m.Agg.Input() != aggregate.Values {
		x.NoteNumericMeasure(input, sel)
	}
	by := x.ByFields()
	if m.Total {
		by = nil
	}
	for side := range x.sides {
		x.Memory.Reserve(3*budget.SizeOf[partRange](x.periods.Len()), budget.Cells)
		w, err := x.windows(m.Window, side)
		if err != nil {
			return err
		}
		x.measurements = append(x.measurements, measurement{measure.Measurement{Measure: m, Selection: sel, Times: w.times, By: by, Periods: w.parts}, w})
	}
	return nil
}

// partial has the cells of each measurement. All number their groups in the same way, except for totals, which have one.
type partial struct {
	Groups *scan.Tuples
	Cells  []*measure.Cells
	// Other has one group for each measurement, with the events of the groups that are not listed. Only Refine sets it.
	Other []*measure.Cells
}

func (x *plan) Partial() (p *partial, err error) {
	p = &partial{Groups: x.NewTuples(len(x.Query.By)), Cells: make([]*measure.Cells, len(x.measurements))}
	for i, m := range x.measurements {
		groups := p.Groups
		if m.Total {
			groups = x.NewTuples(0)
		}
		if p.Cells[i], err = measure.Run(x.Source, m.Measurement, groups); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{Groups: x.NewTuples(len(x.Query.By))}
	for i, m := range x.measurements {
		cells := measure.NewCells(x.Source, m.Measure, m.Periods.Len())
		for _, p := range parts {
			switch {
			case p.Other != nil:
				if len(sum.Other) == i {
					sum.Other = append(sum.Other, measure.NewCells(x.Source, m.Measure, m.Periods.Len()))
				}
				sum.Other[i].MergeGroup(0, 0, p.Other[i], 0)
			case m.Total:
				cells.MergeGroup(0, 0, p.Cells[i], 0)
			default:
				cells.MergeGroups(sum.Groups, 0, p.Cells[i], p.Groups)
			}
		}
		sum.Cells = append(sum.Cells, cells)
	}
	return sum
}

// IsEnough implements kinds.Refiner. An order with five rare products is in five groups, but only once in "other". So with a
// breakdown by the members of a list, that group is not the sum of its parts.
func (x *plan) IsEnough(p *partial) bool {
	isMember := func(f scan.Field) bool { return f.ArrayPath() != "" }
	countsTwice := func(m measurement) bool { // a member is in one group only, and sets of persons can be merged
		isOfMembers := m.Input() != nil && isMember(x.Field(m.Input())) && !m.TakesOneEvent()
		return !m.Total && !isOfMembers && m.Agg != aggregate.Users
	}
	if !slices.ContainsFunc(x.ByFields(), isMember) || !slices.ContainsFunc(x.measurements, countsTwice) {
		return true
	}
	_, rest := x.trendGroups(x.seriesData(p), p.Groups, new(x.Guard))
	return len(rest) < 2
}

// Refine implements kinds.Refiner. It reads the events again, now that the listed groups are known.
func (x *plan) Refine(whole *partial) (*partial, error) {
	listed, _ := x.trendGroups(x.seriesData(whole), whole.Groups, new(x.Guard))
	except := map[string]bool{}
	for _, g := range listed {
		except[result.KeyString(g.key)] = true
	}
	p := &partial{}
	for _, m := range x.measurements {
		cells := measure.NewCells(x.Source, m.Measure, m.Periods.Len())
		if !m.Total {
			m.Except = except
			groups := x.NewTuples(len(m.By))
			found, err := measure.Run(x.Source, m.Measurement, groups)
			if err != nil {
				return nil, err
			}
			for g := range found.GroupCount() {
				cells.MergeGroup(0, 0, found, g)
			}
		}
		p.Other = append(p.Other, cells)
	}
	return p, nil
}

func (x *plan) Finish(p *partial) (*Result, error) {
	a := &Result{Series: []Series{}, By: x.ByNames()}
	if compared := x.timeline.Compared; x.sides > 1 {
		a.Previous = &result.TimeRange{From: x.FormatLocal(compared.From), To: x.FormatLocal(compared.To)}
	}
	all := x.seriesData(p)
	listed, others := x.trendGroups(all, p.Groups, &x.Guard)
	for i := range x.Query.By {
		x.WarnOfLists(&x.Query.By[i].Field, len(listed), func(g int) any { return listed[g].key[i] })
	}
	for _, s := range all {
		x.trendSeries(a, s, listed, others)
	}
	return a, x.Err()
}

// seriesData sorts the cells of all measurements by series.
func (x *plan) seriesData(p *partial) (all []seriesData) {
	next := 0
	take := func(byRange [][]*windowed) {
		for r := range byRange {
			m := &x.measurements[next]
			w := &windowed{Cells: p.Cells[next], windows: m.windows, isTotal: m.Total, stop: x.Err}
			if p.Other != nil {
				w.other = p.Other[next]
			}
			byRange[r] = append(byRange[r], w)
			next++
		}
	}
	for i := range x.Query.Trend.Series {
		data := seriesData{Series: &x.Query.Trend.Series[i], ranges: make([][]*windowed, x.sides), persons: make([][]*windowed, x.sides)}
		data.label = data.Label()
		if data.Name == "" {
			data.event = data.Measures[0].Of.Label()
		}
		for range data.Measures {
			take(data.ranges)
			if x.Least > 0 {
				take(data.persons)
			}
		}
		all = append(all, data)
	}
	return all
}

// seriesData is one series of a trend: the values of its measures in the range of the query, and in the one that it is
// compared with, if any.
type seriesData struct {
	*parser.Series
	label, event string // as in the result
	ranges       [][]*windowed
	persons      [][]*windowed // personsOf each measure, if small groups are hidden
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
	s.ranges, s.persons = together(s.ranges, groups), together(s.persons, groups)
	return s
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
func (x *plan) trendGroups(all []seriesData, groups *scan.Tuples, guard *result.Guard) (listed, rest []trendGroup) {
	if len(x.Query.By) == 0 {
		return []trendGroup{{key: []any{}}}, nil
	}
	ordered := make([]trendGroup, groups.Len())
	for g := range ordered {
		x.Memory.Check()
		ordered[g] = trendGroup{index: g, key: groups.Values(uint32(g))}
		for _, s := range all {
			ordered[g].size += s.size(current, g)
			if len(s.ranges) > 1 {
				ordered[g].previous += s.size(previous, g)
			}
		}
	}
	slices.SortFunc(ordered, func(p, q trendGroup) int {
		return cmp.Or(cmp.Compare(q.size, p.size), cmp.Compare(q.previous, p.previous), value.CompareKeys(p.key, q.key))
	})
	listed, rest = result.ListGroups(guard, ordered, func(g trendGroup) int {
		fewest := math.MaxInt
		for _, s := range all {
			fewest = min(fewest, s.personsIn(current, g.index, wholeRange))
		}
		return fewest
	})
	result.OrderListed(x.Query, listed, func(g trendGroup) []any { return g.key })
	return listed, rest
}

// trendSeries appends one series for each listed group, and one for the rest.
func (x *plan) trendSeries(a *Result, s seriesData, listed, rest []trendGroup) {
	for _, g := range listed {
		a.Series = append(a.Series, x.oneSeries(s, g))
	}
	if len(rest) == 0 {
		return
	}
	other := x.oneSeries(s.together(rest), trendGroup{key: result.OtherKey(len(x.Query.By))})
	other.Other = true
	a.Series = append(a.Series, other)
}

// oneSeries returns the series of a group.
func (x *plan) oneSeries(s seriesData, g trendGroup) Series {
	b := x.periods
	x.Memory.Check()
	x.Memory.Reserve(budget.SizeOf[Series](1)+b.Len()*(source.TimeBytes+8*x.sides), budget.Cells)
	out := Series{Measure: s.label, Event: s.event, Key: g.key, Points: budget.Make[Point](x.Memory, b.Len(), budget.Cells)}
	begun := b.Len()
	if !x.Query.Every.IsZero() {
		begun = x.Begun(b)
	}
	for i := range out.Points {
		out.Points[i].T = x.FormatLocal(b.Starts[i])
		out.Points[i].InProgress = x.InProgress(b, i)
		if i < begun || s.has(g.index, i) {
			out.Points[i].Value = s.at(current, g.index, i)
		}
	}
	if x.sides == 1 {
		x.countPersons(&out, s, g.index, begun)
		return out
	}
	for i := range out.Points {
		period := parser.Span{From: b.Starts[i], To: b.Starts[i+1]}
		if !x.timeline.ComparedWindow(period, parser.Window{}).IsEmpty() {
			out.Points[i].Previous = s.at(previous, g.index, i)
		}
	}
	out.Total, out.PreviousTotal = s.total(current, g.index), s.total(previous, g.index)
	out.Change = result.RelativeChange(out.PreviousTotal, out.Total)
	x.countPersons(&out, s, g.index, begun)
	return out
}
