package trend

import (
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/measure"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
)

// windows divide time so that all windows of a measure, which overlap, consist of whole parts.
type windows struct {
	parts *source.Periods
	of    []partRange // of each period: the events that count
	own   []partRange // of each period: the events in it
	all   partRange   // the time range
	from  int64       // of the first event that counts
}

// partRange is the parts [from, to).
type partRange struct{ from, to int }

// windows returns the windows of a measure in one of the ranges of a trend.
func (x *plan) windows(w parser.Window, ranges []measuredRange, r int) (*windows, error) {
	in := &ranges[r]
	if w == (parser.Window{}) {
		return plainWindows(in), nil
	}
	n := in.periods.Len()
	starts := make([]int64, n)
	for i := range starts {
		starts[i] = in.From
		if w.Cumulative {
			continue
		}
		starts[i] = x.earlier(in.periods.Starts[i+1], w.Rolling)
		// The last period of a compared range can be cut off. Its window begins where that of its counterpart does.
		if current := ranges[0].periods; r > 0 && i < current.Len() && !x.Query.Every.FollowsCalendar() {
			starts[i] = x.moved(x.earlier(current.Starts[i+1], w.Rolling), in.Times)
		}
	}
	ends := make([]int64, n)
	bounds := []int64{in.From, in.To}
	for i := range ends {
		ends[i] = min(in.periods.Starts[i+1], in.To)
		starts[i] = min(starts[i], ends[i])
		bounds = append(bounds, starts[i], ends[i])
	}
	slices.Sort(bounds)
	bounds = slices.Compact(bounds)
	if len(bounds) > x.Limits.Buckets {
		return nil, result.Errorf(result.ErrTooMuch, "the windows have more than %d different parts; use longer periods or a shorter range", x.Limits.Buckets)
	}
	out := &windows{parts: source.NewPeriods(bounds), from: bounds[0]}
	at := func(t int64) int {
		i, _ := slices.BinarySearch(bounds, t)
		return i
	}
	out.all = partRange{at(in.From), at(in.To)}
	for i := range n {
		out.of = append(out.of, partRange{at(starts[i]), at(ends[i])})
		out.own = append(out.own, partRange{at(max(in.periods.Starts[i], in.From)), at(ends[i])})
	}
	return out, nil
}

// plainWindows are the periods themselves.
func plainWindows(in *measuredRange) *windows {
	w := &windows{parts: in.periods, all: partRange{0, in.periods.Len()}, from: in.From}
	for i := range in.periods.Len() {
		w.of = append(w.of, partRange{i, i + 1})
	}
	w.own = w.of
	return w
}

// earlier returns the time that a duration goes back to. Days are those of the calendar.
func (x *plan) earlier(t, duration int64) int64 {
	if duration%parser.Day != 0 {
		return t - duration
	}
	return parser.Time{Local: true, Micros: localMicros(t, x.Location) - duration}.Resolve(x.Location)
}

// windowed is a measure in its windows.
type windowed struct {
	*measure.Cells
	*windows
	isTotal bool         // it is about all groups together
	stop    func() error // an error ends the work: long windows over short periods take a while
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

// personsOver returns how many persons have a value in some parts together. The measure must be one with a value per user.
func (m *windowed) personsOver(group int, in partRange) int {
	c, i := m.cellOver(group, in)
	if !c.Has(i) {
		return 0
	}
	return len(c.State.(*aggregate.PerPerson).Persons(i))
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
	one := m.Like(m.PeriodCount)
	for _, g := range groups {
		one.MergeGroup(0, 0, m.Cells, g.index)
	}
	return &windowed{Cells: one, windows: m.windows, stop: m.stop}
}
