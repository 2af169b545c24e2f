// Package scan reads the rows that a query needs from segments: the keys of selected rows for a range of persons,
// conditions on columns, and values for breakdowns. Package kernel gives the rows their meaning.
package scan

import (
	"math"
	"math/bits"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/result"
	"spoor/segment"
)

// Persons is a range of person ordinals [Lo, Hi).
type Persons struct{ Lo, Hi uint32 }

// Has reports whether p is in the range.
func (r Persons) Has(p uint32) bool { return r.Lo <= p && p < r.Hi }

// Part is the selected rows of one section.
type Part struct {
	S *segment.Section
	// Where is a filter for rows; nil for all.
	Where *Filter
	// Merged is set if a few persons of the section's day and file were merged since it was written.
	Merged *MergedSection
	// Remap is set instead if many persons have another ordinal now. Each worker then reads all rows.
	Remap bool
}

// MergedOfDay returns the merged persons of the part's day and file, or nil.
func (p *Part) MergedOfDay() *Merged {
	if p.Merged == nil {
		return nil
	}
	return p.Merged.Merged
}

// Moves reports whether the rows of a range of persons can differ from those stored under their ordinals.
func (p *Part) Moves(r Persons) bool { return p.Remap || p.MergedOfDay().Affects(r) }

// Times is a range of event time [From, To) in microseconds.
type Times struct{ From, To int64 }

func (r Times) has(t int64) bool { return r.From <= t && t < r.To }

// Keys are selected rows of one day, sorted by person, time and arrival.
type Keys struct {
	K []uint64
	// Part and Row are where a key came from; only filled on request.
	Part []uint16
	Row  []uint32
}

func (k *Keys) reset() { k.K, k.Part, k.Row = k.K[:0], k.Part[:0], k.Row[:0] }

// Worker reads for one range of persons. It owns its buffers; only one goroutine may use it.
type Worker struct {
	Persons Persons
	// Person returns the current ordinal of a person, who may have been merged since the segment was written.
	Person func(uint32) uint32
	// Stop, if not nil, is called before each section. An error ends the work.
	Stop func() error
	// Memory counts the buffers. For resets it.
	Memory   *budget.Account
	reserved [buffers]int // bytes
	dayRows  int          // that are in the buffers for keys or for timelines

	all   uint32 // number of all persons
	x     segment.Scratch
	keys  []uint64
	sel   Bits
	lists []Keys
	spare Keys
	eval  evaluator

	counts, counted []uint32 // of CountSelected: rows by code, and of the codes in the section

	splicer      splicer
	block        []uint64   // keys, to find the rows of merged persons
	passes       Bits       // of these rows
	keyedGroups  [][]uint32 // buffers of readKeyed
	keyedNumbers [][]float64

	gathered gathered
	cursors  []cursor
	arena    []uint64 // keys of the cursors
	line     []uint32
	lines    []Timeline // of the files of a day
	// state of Pieces; nil until its first call.
	replayed *replay
}

// buffer is some slices of a worker that grow together.
type buffer int

const (
	keyBuffer buffer = iota
	timelineBuffer
	gatherBuffer
	sortBuffer
	walkBuffer // the copies that kinds of queries make of one person's events
	sectionBuffer
	memberBuffer
	buffers
)

// need reserves memory for a buffer. Ranges of persons keep most buffers small, but one person can have any number of events.
func (w *Worker) need(b buffer, bytes int) { w.Memory.Grow(&w.reserved[b], bytes, budget.Events) }

// NeedPerPerson reserves memory for each person of the worker's range.
func (w *Worker) NeedPerPerson(bytes int) {
	w.Memory.Reserve(bytes*int(w.Persons.Hi-w.Persons.Lo), budget.Persons)
}

// Keys collects the rows of parts, which are all of one day.
func (w *Worker) Keys(day int32, parts []Part, times Times, withRows bool, out *Keys) error {
	return w.KeysOf(nil, day, parts, times, withRows, out)
}

// KeysOf is Keys for the persons with a bit in wanted, relative to the first person of the worker; nil for all.
func (w *Worker) KeysOf(wanted []uint64, day int32, parts []Part, times Times, withRows bool, out *Keys) error {
	out.reset()
	w.dayRows = 0
	if len(parts) > math.MaxUint16 && withRows {
		return result.Errorf(result.ErrTooMuch, "one day has more than %d combinations of an event name and a file; name the events", math.MaxUint16)
	}
	if len(parts) == 1 {
		return w.part(wanted, day, 0, parts[0], times, withRows, out)
	}
	for len(w.lists) < len(parts) {
		w.lists = append(w.lists, Keys{})
	}
	lists := w.lists[:len(parts)]
	for i := range parts {
		lists[i].reset()
		if err := w.part(wanted, day, i, parts[i], times, withRows, &lists[i]); err != nil {
			return err
		}
	}
	w.merge(lists, withRows, out)
	return nil
}

func (w *Worker) part(wanted []uint64, day int32, index int, p Part, times Times, withRows bool, out *Keys) error {
	if err := w.storedKeys(wanted, day, index, p, times, withRows, out); err != nil || !p.MergedOfDay().Affects(w.Persons) {
		return err
	}
	return w.moveKeys(wanted, day, index, p, times, withRows, out)
}

// storedKeys reads a part without regard to Merged.
func (w *Worker) storedKeys(wanted []uint64, day int32, index int, p Part, times Times, withRows bool, out *Keys) error {
	s := p.S
	from, to := 0, s.Rows()
	if !p.Remap {
		var err error
		if from, to, err = w.rowsOf(s); err != nil {
			return err
		}
	}
	n := to - from
	if n == 0 {
		return nil
	}
	const bytesPerKey = 32 // with its place, and a copy for merging
	w.dayRows += n
	w.need(keyBuffer, bytesPerKey*w.dayRows)
	out.K = slices.Grow(out.K[:0], n)[:n]
	if withRows {
		out.Row = slices.Grow(out.Row[:0], n)[:n]
	}
	clip := s.MinTime() < times.From || s.MaxTime() >= times.To
	switch {
	case p.Where == nil && wanted == nil && !clip && !p.Remap:
		if withRows {
			out.all(index, from, n)
		}
		return s.Keys(out.K, from, to, &w.x)
	case p.Where == nil && (wanted == nil || p.Remap):
		if err := s.Keys(out.K, from, to, &w.x); err != nil {
			return err
		}
		for i := range out.Row {
			out.Row[i] = uint32(from + i)
		}
	default:
		pick := segment.Pick{Persons: wanted, Lo: w.Persons.Lo}
		if p.Remap { // ordinals are mapped later
			pick.Persons = nil
		}
		if p.Where != nil {
			w.sel = w.sel.resize(n)
			if err := w.eval.run(p.Where, s, from, to, w.sel, &w.x); err != nil {
				return err
			}
			pick.Rows = w.sel
		}
		kept, err := s.PickKeys(out.K, out.Row, from, to, pick, &w.x)
		if err != nil {
			return err
		}
		out.cut(kept)
	}
	if p.Remap {
		w.remap(wanted, out)
	}
	if clip {
		out.clip(day, times)
	}
	if withRows {
		out.Part = slices.Grow(out.Part[:0], len(out.K))[:len(out.K)]
		for i := range out.Part {
			out.Part[i] = uint16(index)
		}
	}
	if p.Remap && !slices.IsSorted(out.K) {
		sortKeys(out, withRows)
	}
	return nil
}

// cut keeps the first n keys with their rows.
func (k *Keys) cut(n int) {
	k.K, k.Row = k.K[:n], k.Row[:min(n, len(k.Row))]
}

// clip keeps the keys within times.
func (k *Keys) clip(day int32, times Times) {
	n := 0
	for i, key := range k.K {
		if !times.has(segment.KeyTime(key, day)) {
			continue
		}
		k.K[n] = key
		if len(k.Row) > 0 {
			k.Row[n] = k.Row[i]
		}
		n++
	}
	k.cut(n)
}

// remap replaces merged persons and keeps the keys of wanted persons of this worker.
func (w *Worker) remap(wanted Bits, k *Keys) {
	n := 0
	for i, key := range k.K {
		person := w.Person(segment.KeyPerson(key))
		if !w.Persons.Has(person) || wanted != nil && !wanted.Has(int(person-w.Persons.Lo)) {
			continue
		}
		k.K[n] = uint64(person)<<segment.KeyTimeBits | key&(1<<segment.KeyTimeBits-1)
		if len(k.Row) > 0 {
			k.Row[n] = k.Row[i]
		}
		n++
	}
	k.cut(n)
}

// all sets the source of the keys to n consecutive rows of one part.
func (k *Keys) all(part, row, n int) {
	k.Row, k.Part = slices.Grow(k.Row[:0], n)[:n], slices.Grow(k.Part[:0], n)[:n]
	for i := range n {
		k.Row[i], k.Part[i] = uint32(row+i), uint16(part)
	}
}

// selection returns the rows [from, to) that pass, nil for all.
func (w *Worker) selection(day int32, p Part, from, to int, times Times, clip bool) (Bits, error) {
	if p.Where == nil && !clip {
		return nil, nil
	}
	w.sel = w.sel.resize(to - from)
	if p.Where != nil {
		if err := w.eval.run(p.Where, p.S, from, to, w.sel, &w.x); err != nil {
			return nil, err
		}
	} else {
		w.sel.fill(to - from)
	}
	if clip {
		for i, k := range w.keys {
			if !times.has(segment.KeyTime(k, day)) {
				w.sel.Clear(i)
			}
		}
	}
	return w.sel, nil
}

func sortKeys(k *Keys, withRows bool) {
	if !withRows {
		slices.Sort(k.K)
		return
	}
	order := make([]uint32, len(k.K))
	for i := range order {
		order[i] = uint32(i)
	}
	slices.SortStableFunc(order, func(a, b uint32) int {
		switch {
		case k.K[a] < k.K[b]:
			return -1
		case k.K[a] > k.K[b]:
			return 1
		}
		return 0
	})
	c := Keys{K: slices.Clone(k.K), Part: slices.Clone(k.Part), Row: slices.Clone(k.Row)}
	for i, o := range order {
		k.K[i] = c.K[o]
		k.Part[i] = c.Part[o]
		k.Row[i] = c.Row[o]
	}
}

// unevenLists is from which ratio of their lengths on two lists are merged by stretches, and not row by row.
const unevenLists = 8

// merge merges sorted lists. Equal keys keep the order of the lists.
func (w *Worker) merge(lists []Keys, withRows bool, out *Keys) {
	for len(lists) > 1 {
		half := (len(lists) + 1) / 2
		for i := range half {
			if 2*i+1 == len(lists) {
				lists[i], lists[2*i] = lists[2*i], lists[i]
				continue
			}
			a, b := &lists[2*i], &lists[2*i+1]
			if len(b.K)*unevenLists < len(a.K) || len(a.K)*unevenLists < len(b.K) {
				w.splicer.insert(a, b, withRows)
				lists[i], lists[2*i] = lists[2*i], lists[i]
				continue
			}
			merge2(a, b, withRows, &w.spare)
			lists[2*i], w.spare = w.spare, lists[2*i]
			lists[i], lists[2*i] = lists[2*i], lists[i]
		}
		lists = lists[:half]
	}
	if len(lists) == 1 {
		*out, lists[0] = lists[0], *out
	}
}

func (k *Keys) append(o *Keys, withRows bool) {
	k.K = append(k.K, o.K...)
	if withRows {
		k.Row, k.Part = append(k.Row, o.Row...), append(k.Part, o.Part...)
	}
}

// outside reports whether a day of a file has no persons of this worker.
func (w *Worker) outside(r *segment.Reader, day int32) (bool, error) {
	p, err := r.Persons(day)
	if err != nil {
		return false, err
	}
	last, some := p.Max()
	if !some || last < w.Persons.Lo {
		return true, nil
	}
	first, _ := p.Min()
	return first >= w.Persons.Hi && w.Persons.Hi < w.all, nil
}

func merge2(a, b *Keys, withRows bool, out *Keys) {
	n := len(a.K) + len(b.K)
	switch { // often one list follows the other
	case len(b.K) == 0 || len(a.K) > 0 && a.K[len(a.K)-1] <= b.K[0]:
		a.append(b, withRows)
		*a, *out = *out, *a
		return
	case len(a.K) == 0 || b.K[len(b.K)-1] < a.K[0]:
		b.append(a, withRows)
		*b, *out = *out, *b
		return
	}
	out.K = slices.Grow(out.K[:0], n)[:n]
	if withRows {
		out.Row = slices.Grow(out.Row[:0], n)[:n]
		out.Part = slices.Grow(out.Part[:0], n)[:n]
	}
	if withRows {
		mergeRows(a, b, out)
		return
	}
	i, j := 0, 0
	for at := range n {
		if j == len(b.K) || i < len(a.K) && a.K[i] <= b.K[j] {
			out.K[at] = a.K[i]
			i++
		} else {
			out.K[at] = b.K[j]
			j++
		}
	}
}

// mergeRows merges keys with their rows, without a branch that depends on the keys.
func mergeRows(a, b, out *Keys) {
	aRow, aPart := a.Row[:len(a.K)], a.Part[:len(a.K)]
	bRow, bPart := b.Row[:len(b.K)], b.Part[:len(b.K)]
	outRow, outPart := out.Row[:len(out.K)], out.Part[:len(out.K)]
	i, j, at := 0, 0, 0
	for ; i < len(a.K) && j < len(b.K); at++ {
		key, other := a.K[i], b.K[j]
		_, fromB := bits.Sub64(other, key, 0) // 1 if the other key is smaller
		mask := -fromB
		out.K[at] = key ^ (key^other)&mask
		outRow[at] = aRow[i] ^ (aRow[i]^bRow[j])&uint32(mask)
		outPart[at] = aPart[i] ^ (aPart[i]^bPart[j])&uint16(mask)
		i += int(1 - fromB)
		j += int(fromB)
	}
	rest := a
	if j < len(b.K) {
		rest, i = b, j
	}
	copy(out.K[at:], rest.K[i:])
	copy(outRow[at:], rest.Row[i:])
	copy(outPart[at:], rest.Part[i:])
}

// Rows returns the rows of a section that pass a filter. The result is valid until the next call.
func (w *Worker) Rows(f *Filter, s *segment.Section) (Bits, error) {
	return w.Select(f, s, 0, s.Rows())
}

// Select is Rows for the rows [from, to), counted from from.
func (w *Worker) Select(f *Filter, s *segment.Section, from, to int) (Bits, error) {
	w.sel = w.sel.resize(to - from)
	return w.sel, w.eval.run(f, s, from, to, w.sel, &w.x)
}

// ReadKeys reads the keys of the rows [from, to) of a section.
func (w *Worker) ReadKeys(s *segment.Section, dst []uint64, from, to int) error {
	return s.Keys(dst, from, to, &w.x)
}

// ReadPersons reads the persons of the rows [from, to) of a section, as they were written.
func (w *Worker) ReadPersons(s *segment.Section, dst []uint32, from, to int) error {
	return s.RowPersons(dst, from, to, &w.x)
}

// EachPerson calls f with every row of a section and the person ordinal stored in it.
func (w *Worker) EachPerson(s *segment.Section, f func(row int, person uint32)) error {
	w.keys = slices.Grow(w.keys[:0], s.Rows())[:s.Rows()]
	if err := s.Keys(w.keys, 0, s.Rows(), &w.x); err != nil {
		return err
	}
	for i, k := range w.keys {
		f(i, segment.KeyPerson(k))
	}
	return nil
}

// Identity resolves persons and their ids.
type Identity interface {
	Names
	Person(uint32) uint32
	Persons() int
}

// NewWorker returns a worker for a range of persons.
func NewWorker(persons Persons, id Identity) *Worker {
	return (&Worker{}).For(persons, id)
}

// TakeBlocks returns how many blocks of keys and of other columns were decoded since the last call.
func (w *Worker) TakeBlocks() (keys, others int64) {
	keys, others = w.x.KeyBlocks, w.x.Blocks
	w.x.KeyBlocks, w.x.Blocks = 0, 0
	return keys, others
}

// For changes the range of persons and keeps the buffers.
func (w *Worker) For(persons Persons, id Identity) *Worker {
	w.Memory.Reset()
	w.reserved = [buffers]int{}
	w.Persons = persons
	w.Person = id.Person
	w.all = uint32(id.Persons())
	w.eval.names = id
	w.eval.worker = w
	clear(w.eval.tests)
	clear(w.eval.numbersBy)
	w.eval.population = id.Persons()
	w.eval.written.strs = nil
	w.x.Forget()
	return w
}

// rowsOf returns the rows [from, to) of the worker's persons. The last range ends with the section, so that no
// block must be read to find its end.
func (w *Worker) rowsOf(s *segment.Section) (from, to int, err error) {
	if err := w.stopped(); err != nil {
		return 0, 0, err
	}
	if outside, err := w.outside(s.Reader(), s.Day()); err != nil || outside && !s.Erased() {
		return 0, 0, err
	}
	lo, hi := uint64(w.Persons.Lo), uint64(w.Persons.Hi)
	if w.Persons.Hi >= w.all {
		hi = segment.MaxPersons
	}
	return s.RowsOf(lo, hi, &w.x)
}

func (w *Worker) stopped() error {
	if w.Stop == nil {
		return nil
	}
	return w.Stop()
}
