package query

import (
	"slices"
	"sync/atomic"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// measureReader computes a measure for one worker, a block of rows at a time. The order of the rows does not matter,
// so nothing is sorted or merged: it finds the cell of each selected row, and adds whole blocks to the cells.
type measureReader struct {
	measurement
	x      *exec
	w      *scan.Worker
	value  *scan.Field // of the measure; nil if it has none
	groups *scan.Tuples
	// members are those of the array that the breakdown or the value is about; nil if there is none.
	members *memberReader
	*cells

	rows aggregate.Rows
	// What the aggregate needs.
	input                    aggregate.Input
	needsPersons, needsOrder bool

	all    bool     // whether all rows of the block are selected
	picked []uint32 // otherwise, their offsets in the block
	listed []bool   // by group, with only
	keys   []uint64
	// pickedKeys are the keys of the selected rows.
	pickedKeys []uint64
	at         []uint32 // the cell of each selected row
}

// rowRange is some rows of a section, the unit of work.
type rowRange struct {
	scan.Part
	from, to int
	// clipped is set if some rows may be outside the time range.
	clipped bool
	// period is that of all rows, or -1 if there are several.
	period int
	// arrival numbers the ranges with events of one name and day in the order in which they were stored.
	arrival int
}

// maxRange is the largest number of rows of a rowRange.
const maxRange = 16 * segment.BlockRows

// measurement is a measure of the selected events in a time range, by group and period.
type measurement struct {
	*parser.Measure
	events  *selection
	times   scan.Times
	by      []scan.Field
	buckets *timeBuckets
	// only, if not nil, has the values of the only field of by that count.
	only map[any]bool
}

// measure computes a measurement. groups numbers the groups; several measurements can share it.
func (x *exec) measure(m measurement, groups *scan.Tuples) (*cells, error) {
	out := x.newCells(m.Measure, m.buckets.Len())
	if m.Agg == aggregate.Users && len(m.by) == 0 && m.events.plain() {
		sets, err := x.personSets(m.events, m.times, m.buckets)
		if err != nil {
			return nil, err
		}
		groups.Empty()
		out.growGroups(1)
		for i, set := range sets {
			out.State.(*aggregate.PersonSets).Sets[i] = kernel.OrdinalSetOf(set)
			out.Events[i] = int64(set.Count())
		}
		return out, nil
	}
	first := x.newMeasureReader(m)
	rest, err := first.fromDirectories(x.daysOf(m.times))
	if err != nil {
		return nil, err
	}
	x.rec.Stage("count in directories", 0, 0)
	if first.canKeepPartials() {
		var kept []rowRange
		kept, rest = x.divideRanges(rest)
		if err := x.addPartials(out, groups, m, kept); err != nil {
			return nil, err
		}
	}
	readers := []*measureReader{first}
	for len(readers) < x.workersFor(rest) {
		readers = append(readers, x.newMeasureReader(m))
	}
	err = x.eachRange(rest, func(worker int, w *scan.Worker, s *rowRange) error {
		readers[worker].w = w
		return readers[worker].read(s)
	})
	if err != nil {
		return nil, err
	}
	for _, r := range readers {
		out.mergeGroups(groups, 0, r.cells, r.groups)
	}
	return out, nil
}

// workersFor returns how many workers eachRange uses.
func (x *exec) workersFor(ranges []rowRange) int { return min(len(ranges), max(x.e.limits.Workers, 1)) }

// turnsPerWorker is about how often a worker takes more ranges. Neighbouring ranges share the dictionaries of their file,
// which each worker has to translate; but with few turns, the workers would not end at the same time.
const turnsPerWorker = 12

// eachRange calls f with each range on one of the workers, and waits.
func (x *exec) eachRange(ranges []rowRange, f func(worker int, w *scan.Worker, s *rowRange) error) error {
	workers := x.workersFor(ranges)
	var taken atomic.Int64
	return x.parallel(make([]scan.Persons, workers), func(worker int, w *scan.Worker) error {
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

func (x *exec) newMeasureReader(m measurement) *measureReader {
	r := &measureReader{
		measurement: m, x: x, groups: scan.NewTuples(len(m.by)),
		cells: x.newCells(m.Measure, m.buckets.Len()),
	}
	r.input = m.Agg.Input()
	r.needsPersons = r.input == aggregate.Persons || m.PerUser != nil
	r.needsOrder = m.TakesOneEvent()
	if input := m.Input(); input != nil {
		field := x.field(input)
		r.value = &field
	}
	r.members = x.newMemberReader(r)
	return r
}

// fromDirectories counts events with the directories of sections where that is enough, and returns the rows that
// must be read.
func (r *measureReader) fromDirectories(days []dayData) ([]rowRange, error) {
	var rest []rowRange
	times := r.times
	for d := range days {
		if err := r.x.ctx.Err(); err != nil {
			return nil, err
		}
		parts, err := r.x.parts(&days[d], r.measurement.events, times)
		if err != nil {
			return nil, err
		}
		for _, p := range parts {
			s := rowRange{Part: p, from: 0, to: p.S.Rows(), period: -1}
			s.clipped = p.S.MinTime() < times.From || p.S.MaxTime() >= times.To
			if first := r.buckets.Of(max(p.S.MinTime(), times.From)); first == r.buckets.Of(min(p.S.MaxTime(), times.To-1)) {
				s.period = first
			}
			counted, err := r.fromDirectory(&s)
			if err != nil {
				return nil, err
			}
			for !counted && s.from < p.S.Rows() {
				s.to = min(s.from+maxRange, p.S.Rows())
				s.arrival = len(rest)
				rest = append(rest, s)
				s.from = s.to
			}
		}
	}
	return rest, r.x.checkGroups(r.groups)
}

// fromDirectory counts the events of a section without reading rows. ok is false if that is not enough.
func (r *measureReader) fromDirectory(s *rowRange) (ok bool, err error) {
	if s.clipped || s.period < 0 {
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
	return r.groups.CountDirectory(s.S, s.Where, r.by, func(group uint32, rows int) {
		r.growGroups(int(group) + 1)
		r.Events[int(group)*r.Periods+s.period] += int64(rows)
	})
}

// read adds some rows.
func (r *measureReader) read(s *rowRange) error {
	if err := r.x.ctx.Err(); err != nil {
		return err
	}
	r.x.counters.rows.Add(int64(s.to - s.from))
	var selected scan.Bits
	if s.Where != nil {
		var err error
		if selected, err = r.w.Select(s.Where, s.S, s.from, s.to); err != nil {
			return err
		}
		counted, err := r.countSelected(s, selected)
		if err != nil {
			return err
		}
		if counted {
			return r.x.checkGroups(r.groups)
		}
	}
	for from := s.from; from < s.to; from += segment.BlockRows {
		if err := r.x.rest(); err != nil {
			return err
		}
		to := min(from+segment.BlockRows, s.to)
		r.all = selected == nil
		if !r.all {
			r.picked = selected.AppendRows(r.picked[:0], from-s.from, to-s.from)
			if len(r.picked) == 0 {
				continue
			}
			r.all = len(r.picked) == to-from
		}
		if err := r.block(s, from, to); err != nil {
			return err
		}
	}
	return r.x.checkGroups(r.groups)
}

// countSelected counts events with a condition by the values of a column, if that needs no value of single rows.
func (r *measureReader) countSelected(s *rowRange, selected scan.Bits) (ok bool, err error) {
	if r.input != aggregate.Events || r.PerUser != nil || r.members != nil || r.only != nil || s.clipped || s.period < 0 {
		return false, nil
	}
	return r.groups.CountSelected(r.w, s.S, selected, s.from, s.to, r.by, func(group uint32, rows int) {
		r.growGroups(int(group) + 1)
		r.Events[int(group)*r.Periods+s.period] += int64(rows)
	})
}

// block adds the selected rows of a block, [from, to).
func (r *measureReader) block(s *rowRange, from, to int) error {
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
			return t >= r.times.From && t < r.times.To
		})
		if len(r.picked) == 0 {
			return nil
		}
	}
	if r.members != nil {
		return r.addMembers(s, from, to)
	}
	adder, isOneCell := r.State.(aggregate.BlockAdder)
	isOneCell = isOneCell && len(r.by) == 0 && s.period >= 0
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
		r.groups.Empty()
		r.growGroups(1)
		r.Events[s.period] += int64(max(len(r.rows.Numbers), len(r.rows.Values)))
		adder.AddBlock(s.period, &r.rows)
		return nil
	}
	r.Add(r.at, &r.rows)
	return nil
}

// keep leaves out selected rows of a block of n rows.
func (r *measureReader) keep(n int, wanted func(row uint32) bool) {
	if r.all {
		r.listAll(n)
	}
	r.picked = slices.DeleteFunc(r.picked, func(row uint32) bool { return !wanted(row) })
}

// keepListed leaves out rows whose group is not in only.
func (r *measureReader) keepListed() {
	for g := len(r.listed); g < r.groups.Len(); g++ {
		r.listed = append(r.listed, r.only[r.groups.Values(uint32(g))[0]])
	}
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
func (r *measureReader) listAll(n int) {
	r.all = false
	r.picked = resize(r.picked, n)
	for i := range r.picked {
		r.picked[i] = uint32(i)
	}
}

// selected returns the offsets of the selected rows, or nil for all.
func (r *measureReader) selected() []uint32 {
	if r.all {
		return nil
	}
	return r.picked
}

// findCells finds the cell of each selected row.
func (r *measureReader) findCells(s *rowRange, from, to int) (err error) {
	if len(r.by) == 0 {
		r.groups.Empty()
		n := len(r.picked)
		if r.all {
			n = to - from
		}
		r.at = resize(r.at, n)
		clear(r.at)
	} else if r.at, err = r.groups.Selected(r.w, s.S, r.by, r.at, r.selected(), from, to); err != nil {
		return err
	}
	if r.only != nil {
		r.keepListed()
	}
	r.growGroups(r.groups.Len())
	switch at, periods := r.at, uint32(r.Periods); {
	case s.period < 0 && r.all:
		r.buckets.add(at, r.keys, s.S.Day())
	case s.period < 0:
		r.pickedKeys = pick(r.pickedKeys, r.keys, r.picked)
		r.buckets.add(at, r.pickedKeys, s.S.Day())
	case periods > 1:
		period := uint32(s.period)
		for i := range at {
			at[i] = at[i]*periods + period
		}
	}
	return nil
}

func (r *measureReader) findPersons(s *rowRange, from, to int) error {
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

func (r *measureReader) readValues(s *rowRange, from, to int) (err error) {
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

// plain reports whether the selection consists of whole sections.
func (s *selection) plain() bool {
	return !slices.ContainsFunc(s.alts, func(a alternative) bool { return a.where != nil })
}

// findOrder finds the place in time of some rows of a block that begins at row from, or of all of them.
func (r *measureReader) findOrder(s *rowRange, from int, picked []uint32) {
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
