// Package measure aggregates the selected events by group and period. It needs no order of events, so workers take ranges of
// rows instead of persons. Trends, top values, histograms and the values of other kinds of queries come from it.
package measure

import (
	"cmp"
	"slices"
	"sync/atomic"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// Reader computes a measure for one worker, a block of rows at a time. The order of the rows does not matter,
// so nothing is sorted or merged: it finds the cell of each selected row, and adds whole blocks to the cells.
type Reader struct {
	Measurement
	x      *source.Source
	w      *scan.Worker
	value  *scan.Field // of the measure; nil if it has none
	Groups *scan.Tuples
	// members are those of the array that the breakdown or the value is about; nil if there is none.
	members *memberReader
	*Cells

	rows aggregate.Rows
	// What the aggregate needs.
	input                    aggregate.Input
	needsPersons, needsOrder bool

	all    bool     // whether all rows of the block are selected
	picked []uint32 // otherwise, their offsets in the block
	listed []bool   // by group, with Only or Except: whether it counts
	keys   []uint64
	// pickedKeys are the keys of the selected rows.
	pickedKeys []uint64
	at         []uint32 // the cell of each selected row
}

// RowRange is some rows of a section, the unit of work.
type RowRange struct {
	scan.Part
	From, To int
	// clipped is set if some rows may be outside the time range.
	clipped bool
	// period is that of all rows, or -1 if there are several.
	period int
	// arrival numbers the ranges with events of one name and day in the order in which they were stored.
	arrival int
}

// maxRange is the largest number of rows of a RowRange.
const maxRange = 16 * segment.BlockRows

// Measurement is a measure of the selected events in a time range, by group and period.
type Measurement struct {
	*parser.Measure
	Selection *source.Selection
	Times     scan.Times
	By        []scan.Field
	Periods   *source.Periods
	// Only, if not nil, has the values of the only field of by that count.
	Only map[any]bool
	// Except, if not nil, has the keys of the groups to leave out of a breakdown by members, as result.KeyString writes them. All other
	// members are in one group, whose key is any of theirs.
	Except map[string]bool
	// Memory counts the cells of the result; nil for that of the source.
	Memory *budget.Account
}

// Run computes a measurement. groups numbers the groups; several measurements can share it.
func Run(x *source.Source, m Measurement, groups *scan.Tuples) (*Cells, error) {
	out := newCells(x, m.Measure, m.Periods.Len(), cmp.Or(m.Memory, x.Memory))
	if m.Agg == aggregate.Users && len(m.By) == 0 && m.Selection.Plain() {
		sets, err := x.PersonSets(m.Selection, m.Times, m.Periods)
		if err != nil {
			return nil, err
		}
		groups.Empty()
		out.GrowGroups(1)
		for i, set := range sets {
			out.State.(*aggregate.PersonSets).Sets[i] = kernel.OrdinalSetOf(set)
			out.Events[i] = int64(set.Count())
		}
		return out, nil
	}
	first := NewReader(x, m)
	rest, err := first.FromDirectories(x.DaysOf(m.Times))
	if err != nil {
		return nil, err
	}
	x.Stages.Stage("count in directories", 0, 0)
	if first.canKeep() {
		var kept []RowRange
		kept, rest = divideRanges(x, rest)
		if err := addKept(x, out, groups, m, kept); err != nil {
			return nil, err
		}
	}
	readers := []*Reader{first}
	for len(readers) < WorkersFor(x, rest) {
		readers = append(readers, NewReader(x, m))
	}
	err = EachRange(x, rest, func(worker int, w *scan.Worker, s *RowRange) error {
		readers[worker].w = w
		return readers[worker].read(s)
	})
	if err != nil {
		return nil, err
	}
	for _, r := range readers {
		out.Expect(r.moreMembers())
		if _, isLister := r.State.(aggregate.Lister); isLister && r.PerUser == nil {
			r.Close() // out takes over the numbers
		}
		out.MergeGroups(groups, 0, r.Cells, r.Groups)
		r.Close()
	}
	return out, nil
}

// WorkersFor returns how many workers EachRange uses.
func WorkersFor(x *source.Source, ranges []RowRange) int {
	return min(len(ranges), max(x.Limits.Workers, 1))
}

// turnsPerWorker is about how often a worker takes more ranges. Neighboring ranges share the dictionaries of their file,
// which each worker has to translate; but with few turns, the workers would not end at the same time.
const turnsPerWorker = 12

// EachRange calls f with each range on one of the workers, and waits.
func EachRange(x *source.Source, ranges []RowRange, f func(worker int, w *scan.Worker, s *RowRange) error) error {
	workers := WorkersFor(x, ranges)
	var taken atomic.Int64
	return x.Parallel(make([]scan.Persons, workers), func(worker int, w *scan.Worker) error {
		turn := len(ranges)/(workers*turnsPerWorker) + 1
		for {
			first := int(taken.Add(int64(turn))) - turn
			if first >= len(ranges) {
				return nil
			}
			for i := first; i < min(first+turn, len(ranges)); i++ {
				if err := f(worker, w, &ranges[i]); err != nil {
					return err
				}
			}
		}
	})
}

// NewReader returns a reader with empty cells. Close it when they are no longer needed.
func NewReader(x *source.Source, m Measurement) *Reader {
	m.Memory = x.Memory.Sub()
	r := &Reader{
		Measurement: m, x: x, Groups: scan.NewTuples(len(m.By), m.Memory),
		Cells: newCells(x, m.Measure, m.Periods.Len(), m.Memory),
	}
	r.input = m.Agg.Input()
	r.needsPersons = r.input == aggregate.Persons || m.PerUser != nil
	r.needsOrder = m.TakesOneEvent()
	if input := m.Input(); input != nil {
		field := x.Field(input)
		r.value = &field
	}
	r.members = newMemberReader(x, r)
	return r
}

// Close releases the memory of the cells and groups.
func (r *Reader) Close() { r.Memory.Reset() }

// FromDirectories counts events with the directories of sections where that is enough, and returns the rows that
// must be read.
func (r *Reader) FromDirectories(days []source.Day) ([]RowRange, error) {
	var rest []RowRange
	times := r.Times
	for d := range days {
		if err := r.x.Err(); err != nil {
			return nil, err
		}
		parts, err := r.x.Parts(&days[d], r.Measurement.Selection, times)
		if err != nil {
			return nil, err
		}
		for _, p := range parts {
			s := RowRange{Part: p, From: 0, To: p.S.Rows(), period: -1}
			s.clipped = p.S.MinTime() < times.From || p.S.MaxTime() >= times.To
			if first := r.Periods.Of(max(p.S.MinTime(), times.From)); first == r.Periods.Of(min(p.S.MaxTime(), times.To-1)) {
				s.period = first
			}
			counted, err := r.fromDirectory(&s)
			if err != nil {
				return nil, err
			}
			for !counted && s.From < p.S.Rows() {
				s.To = min(s.From+maxRange, p.S.Rows())
				s.arrival = len(rest)
				rest = append(rest, s)
				s.From = s.To
			}
		}
	}
	return rest, r.x.CheckGroups(r.Groups)
}

// fromDirectory counts the events of a section without reading rows. ok is false if that is not enough.
func (r *Reader) fromDirectory(s *RowRange) (ok bool, err error) {
	if s.clipped || s.period < 0 || r.Except != nil {
		return false, nil
	}
	if r.input != aggregate.Events {
		if r.value == nil || r.value.Kind != scan.FieldColumn {
			return false, nil
		}
		columns, err := s.S.Columns(r.value.Path)
		if err != nil || len(columns) > 0 {
			return false, err
		}
	}
	return r.Groups.CountDirectory(s.S, s.Where, r.By, func(group uint32, rows int) {
		r.GrowGroups(int(group) + 1)
		r.Events[int(group)*r.PeriodCount+s.period] += int64(rows)
	})
}

// read adds some rows.
func (r *Reader) read(s *RowRange) error {
	if err := r.x.Err(); err != nil {
		return err
	}
	r.x.Counters.Rows.Add(int64(s.To - s.From))
	var selected scan.Bits
	if s.Where != nil {
		var err error
		if selected, err = r.w.Select(s.Where, s.S, s.From, s.To); err != nil {
			return err
		}
		counted, err := r.countSelected(s, selected)
		if err != nil {
			return err
		}
		if counted {
			return r.x.CheckGroups(r.Groups)
		}
	}
	for from := s.From; from < s.To; from += segment.BlockRows {
		if err := r.x.Yield(); err != nil {
			return err
		}
		to := min(from+segment.BlockRows, s.To)
		r.all = selected == nil
		if !r.all {
			r.picked = selected.AppendRows(r.picked[:0], from-s.From, to-s.From)
			if len(r.picked) == 0 {
				continue
			}
			r.all = len(r.picked) == to-from
		}
		if err := r.block(s, from, to); err != nil {
			return err
		}
	}
	return r.x.CheckGroups(r.Groups)
}

// countSelected counts events with a condition by the values of a column, if that needs no value of single rows.
func (r *Reader) countSelected(s *RowRange, selected scan.Bits) (ok bool, err error) {
	if r.input != aggregate.Events || r.PerUser != nil || r.members != nil || r.Only != nil || s.clipped || s.period < 0 {
		return false, nil
	}
	return r.Groups.CountSelected(r.w, s.S, selected, s.From, s.To, r.By, func(group uint32, rows int) {
		r.GrowGroups(int(group) + 1)
		r.Events[int(group)*r.PeriodCount+s.period] += int64(rows)
	})
}

// block adds the selected rows of a block, [from, to).
func (r *Reader) block(s *RowRange, from, to int) error {
	needsTimes := s.clipped || s.period < 0 || r.needsOrder
	if needsTimes || r.needsPersons && r.members != nil {
		r.keys = resize(r.keys, to-from)
		if err := r.w.ReadKeys(s.S, r.keys, from, to); err != nil {
			return err
		}
	}
	if s.clipped {
		r.keep(to-from, func(row uint32) bool {
			t := segment.KeyTime(r.keys[row], s.S.Day())
			return t >= r.Times.From && t < r.Times.To
		})
		if len(r.picked) == 0 {
			return nil
		}
	}
	if r.members != nil {
		return r.addMembers(s, from, to)
	}
	adder, isOneCell := r.State.(aggregate.BlockAdder)
	isOneCell = isOneCell && len(r.By) == 0 && s.period >= 0
	if !isOneCell {
		if err := r.findCells(s, from, to); err != nil || len(r.at) == 0 {
			return err
		}
	}
	if r.needsPersons {
		if err := r.findPersons(s, from, to); err != nil {
			return err
		}
	}
	if r.value != nil {
		if err := r.readValues(s, from, to); err != nil {
			return err
		}
	}
	if r.needsOrder {
		r.findOrder(s, from, r.picked)
	}
	if isOneCell {
		r.Groups.Empty()
		r.GrowGroups(1)
		rows := max(len(r.rows.Numbers), len(r.rows.Values))
		r.Events[s.period] += int64(rows)
		r.Expect(rows)
		adder.AddBlock(s.period, &r.rows)
		return nil
	}
	r.Add(r.at, &r.rows)
	return nil
}

// keep leaves out selected rows of a block of n rows.
func (r *Reader) keep(n int, wanted func(row uint32) bool) {
	if r.all {
		r.listAll(n)
	}
	r.picked = slices.DeleteFunc(r.picked, func(row uint32) bool { return !wanted(row) })
}

// listNewGroups decides which of the groups count that were found since the last call.
func (r *Reader) listNewGroups() {
	for g := len(r.listed); g < r.Groups.Len(); g++ {
		key := r.Groups.Values(uint32(g))
		if r.Except != nil {
			r.listed = append(r.listed, !r.Except[result.KeyString(key)])
		} else {
			r.listed = append(r.listed, r.Only[key[0]])
		}
	}
}

// keepListed leaves out rows whose group is not in only.
func (r *Reader) keepListed() {
	r.listNewGroups()
	if r.all {
		r.listAll(len(r.at))
	}
	at, picked, listed := r.at, r.picked, r.listed
	n := 0
	for i, group := range at {
		at[n], picked[n] = group, picked[i]
		if listed[group] {
			n++
		}
	}
	r.at, r.picked = at[:n], picked[:n]
}

// listAll puts all rows of a block of n rows into picked.
func (r *Reader) listAll(n int) {
	r.all = false
	r.picked = resize(r.picked, n)
	for i := range r.picked {
		r.picked[i] = uint32(i)
	}
}

// selected returns the offsets of the selected rows, or nil for all.
func (r *Reader) selected() []uint32 {
	if r.all {
		return nil
	}
	return r.picked
}

// findCells finds the cell of each selected row.
func (r *Reader) findCells(s *RowRange, from, to int) (err error) {
	if len(r.By) == 0 {
		r.Groups.Empty()
		n := len(r.picked)
		if r.all {
			n = to - from
		}
		r.at = resize(r.at, n)
		clear(r.at)
	} else if r.at, err = r.Groups.Selected(r.w, s.S, r.By, r.at, r.selected(), from, to); err != nil {
		return err
	}
	if r.Only != nil {
		r.keepListed()
	}
	r.GrowGroups(r.Groups.Len())
	switch at, periods := r.at, uint32(r.PeriodCount); {
	case s.period < 0 && r.all:
		r.Periods.Add(at, r.keys, s.S.Day())
	case s.period < 0:
		r.pickedKeys = pick(r.pickedKeys, r.keys, r.picked)
		r.Periods.Add(at, r.pickedKeys, s.S.Day())
	case periods > 1:
		period := uint32(s.period)
		for i := range at {
			at[i] = at[i]*periods + period
		}
	}
	return nil
}

func (r *Reader) findPersons(s *RowRange, from, to int) error {
	persons := resize(r.rows.Persons, to-from)
	if err := r.w.ReadPersons(s.S, persons, from, to); err != nil {
		return err
	}
	r.rows.Persons = scan.Keep(persons, r.selected())
	if s.Merged != nil {
		s.Merged.Replace(r.rows.Persons)
	}
	if s.Remap {
		for i, person := range r.rows.Persons {
			r.rows.Persons[i] = r.w.Person(person)
		}
	}
	return nil
}

func (r *Reader) readValues(s *RowRange, from, to int) (err error) {
	if r.input == aggregate.Values {
		r.rows.Values, err = r.dictionary().Selected(r.w, s.S, *r.value, r.rows.Values, r.selected(), from, to)
		return err
	}
	numbers := resize(r.rows.Numbers, to-from)
	err = r.w.ReadNumbers(s.S, *r.value, numbers, from, to)
	r.rows.Numbers = scan.Keep(numbers, r.selected())
	return err
}

// pick copies the values of some rows to dst.
func pick[T any](dst, values []T, rows []uint32) []T {
	dst = resize(dst, len(rows))
	for i, row := range rows {
		dst[i] = values[row]
	}
	return dst
}

// resize returns a slice of length n with any content.
func resize[T any](s []T, n int) []T {
	if cap(s) < n {
		return make([]T, n)
	}
	return s[:n]
}

// findOrder finds the place in time of some rows of a block that begins at row from, or of all of them.
func (r *Reader) findOrder(s *RowRange, from int, picked []uint32) {
	order := &r.rows.Order
	order.Day, order.Event, order.Arrival = s.S.Day(), s.S.Event(), s.arrival
	if r.all {
		order.Keys = r.keys
		order.Rows = resize(order.Rows, len(r.keys))
		for i := range order.Rows {
			order.Rows[i] = uint32(from + i)
		}
		return
	}
	r.pickedKeys = pick(r.pickedKeys, r.keys, picked)
	order.Rows = resize(order.Rows, len(picked))
	for i, row := range picked {
		order.Rows[i] = uint32(from) + row
	}
	order.Keys = r.pickedKeys
}
