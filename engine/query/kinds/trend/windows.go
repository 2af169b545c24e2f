package trend

import (
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/measure"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// windows divide time so that all windows of a measure, which overlap, consist of whole parts.
type windows struct {
	parts *source.Periods
	of    []partRange // of each period: the events that count
	own   []partRange // of each period: the events in it
	all   partRange   // the time range
	times scan.Times  // of all events that count
}

// partRange is the parts [from, to).
type partRange struct{ from, to int }

// windows returns the windows of a measure in the range of the query, or in the one that it is compared with.
func (x *plan) windows(w parser.Window, side int) (*windows, error) {
	if w == (parser.Window{}) && side == current {
		return x.plainWindows(), nil
	}
	whole, window := x.timeline.Range, x.timeline.Window
	if side == previous {
		whole, window = x.timeline.Compared, x.timeline.ComparedWindow
	}
	n := x.periods.Len()
	counted, own := make([]parser.Span, n), make([]parser.Span, n)
	bounds := []int64{whole.From, whole.To}
	for i := range n {
		period := parser.Span{From: x.periods.Starts[i], To: x.periods.Starts[i+1]}
		counted[i], own[i] = window(period, w), window(period, parser.Window{})
		bounds = append(bounds, counted[i].From, counted[i].To)
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	if w != (parser.Window{}) && len(bounds) > x.Limits.Buckets {
		return nil, result.Errorf(result.ErrTooMuch, "the windows have more than %d different parts; use longer periods or a shorter range", x.Limits.Buckets)
	}
	partsOf := func(s parser.Span) (in partRange) {
		in.from, _ = slices.BinarySearch(bounds, s.From)
		in.to, _ = slices.BinarySearch(bounds, s.To)
		return partRange{min(in.from, len(bounds)-1), min(in.to, len(bounds)-1)}
	}
	out := &windows{parts: source.NewPeriods(bounds), all: partsOf(whole), times: scan.Times{From: bounds[0], To: whole.To}}
	for i := range n {
		out.of = append(out.of, partsOf(counted[i]))
		out.own = append(out.own, partsOf(own[i]))
	}
	return out, nil
}

// plainWindows are the periods themselves.
func (x *plan) plainWindows() *windows {
	w := &windows{parts: x.periods, all: partRange{0, x.periods.Len()}, times: x.Times()}
	for i := range x.periods.Len() {
		w.of = append(w.of, partRange{i, i + 1})
	}
	w.own = w.of
	return w
}

// windowed is a measure in its windows.
type windowed struct {
	*measure.Cells
	*windows
	isTotal bool           // it is about all groups together
	other   *measure.Cells // of the groups that are not listed, if merging them would count events twice
	stop    func() error   // an error ends the work: long windows over short periods take a while
	// sum is what the windows that begin with the same part have in common, of one group.
	sum struct {
		cells *measure.Cells
		group int
		partRange
	}
}

// at returns the value of a group in a period.
func (m *windowed) at(group, period int) (v float64, ok bool) { return m.over(group, m.of[period]) }

// total returns the value of a group in the time range.
func (m *windowed) total(group int) (v float64, ok bool) { return m.over(group, m.all) }

// size returns the number of events of a group. A total is of no group.
func (m *windowed) size(group int) int64 {
	if m.isTotal {
		return 0
	}
	return m.Cells.Size(group)
}

// has reports whether a period has any events of a group.
func (m *windowed) has(group, period int) bool {
	if m.isTotal {
		return false
	}
	for i := m.own[period].from; i < m.own[period].to; i++ {
		if m.Cells.Has(group*m.PeriodCount + i) {
			return true
		}
	}
	return false
}

// over returns the value in some parts together.
func (m *windowed) over(group int, in partRange) (v float64, ok bool) {
	c, i := m.cellOver(group, in)
	return c.Finish(i)
}

// personsOver returns how many persons are behind the value of some parts together. The measure must be one with a value per user.
func (m *windowed) personsOver(group int, in partRange) int {
	c, i := m.cellOver(group, in)
	if !c.Has(i) {
		return 0
	}
	return c.State.(*aggregate.PerPerson).Count(i, result.Contributors)
}

// cellOver returns a cell with everything in some parts. It is valid until the next call.
func (m *windowed) cellOver(group int, in partRange) (c *measure.Cells, i int) {
	if m.isTotal {
		group = 0
	}
	if group >= m.GroupCount() {
		return m.Cells, math.MaxInt
	}
	if in.to-in.from == 1 {
		return m.Cells, group*m.PeriodCount + in.from
	}
	s := &m.sum
	if s.cells == nil || s.group != group || s.from != in.from || s.to > in.to {
		if s.cells != nil {
			s.cells.Release()
		}
		s.cells = m.Like(1)
		s.cells.Grow(1)
		s.group = group
		s.partRange = partRange{in.from, in.from}
	}
	for ; s.to < in.to && m.stop() == nil; s.to++ {
		if i := group*m.PeriodCount + s.to; m.Cells.Has(i) {
			s.cells.Merge(0, &m.Cells.Cells, i)
		}
	}
	return s.cells, 0
}

func (m *windowed) together(groups []trendGroup) *windowed {
	if m.isTotal {
		return m
	}
	if m.other != nil {
		return &windowed{Cells: m.other, windows: m.windows, stop: m.stop}
	}
	one := m.Like(m.PeriodCount)
	for _, g := range groups {
		one.MergeGroup(0, 0, m.Cells, g.index)
	}
	return &windowed{Cells: one, windows: m.windows, stop: m.stop}
}
