package scan

import (
	"cmp"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"unsafe"

	"spoor/index"
	"spoor/segment"
)

// When somebody logs in on a second device, two persons are merged. Files keep the rows of the merged person under the old
// ordinal until they are rewritten, and a server that always receives events has some in nearly every file. Such rows are
// out of order, and mostly belong to another worker.
//
// They are few, so they are found once, and sorted by their current key. A worker reads its own range of a section as if nobody
// was merged, drops the rows of merged persons, and inserts those that have moved to its persons.

// Merged has the persons of one day of a file who were merged since it was written, and finds their rows when they are first
// needed. It does not keep the file in memory. It is safe for concurrent use.
type Merged struct {
	set     *index.Persons // of stored
	stored  []uint32       // ascending
	current []uint32       // of each of stored
	targets []uint32       // current, ascending

	sections []MergedSection
	timeline movedRows

	bytes atomic.Int64
	grown func(bytes int64)
}

// MergedSection is Merged for one section.
type MergedSection struct {
	*Merged
	rows movedRows
}

// NewMerged takes the stored ordinals of the merged persons, ascending, the current ordinal of each, and the number of sections
// of the day. It keeps the slices. grown is called with the new value of Bytes when rows were found.
func NewMerged(stored, current []uint32, sections int, grown func(bytes int64)) *Merged {
	m := &Merged{
		set: index.NewPersons(stored), stored: stored, current: current, targets: slices.Sorted(slices.Values(current)),
		sections: make([]MergedSection, sections), grown: grown,
	}
	const bytesPerPerson = 16
	m.bytes.Store(int64(len(stored)*bytesPerPerson + sections*int(unsafe.Sizeof(MergedSection{}))))
	for i := range m.sections {
		m.sections[i].Merged = m
	}
	return m
}

// Bytes returns the memory in use.
func (m *Merged) Bytes() int64 { return m.bytes.Load() }

// Equal reports whether m was made for these persons.
func (m *Merged) Equal(stored, current []uint32) bool {
	return slices.Equal(m.stored, stored) && slices.Equal(m.current, current)
}

// Section returns a section by its index in the day, or nil if m is nil.
func (m *Merged) Section(i int) *MergedSection {
	if m == nil {
		return nil
	}
	return &m.sections[i]
}

// Affects reports whether rows can have left a range of persons, or moved to it. m may be nil.
func (m *Merged) Affects(r Persons) bool {
	return m != nil && (len(within(m.stored, r)) > 0 || len(within(m.targets, r)) > 0)
}

// within returns those of some ascending ordinals that are in a range.
func within(ordinals []uint32, r Persons) []uint32 {
	from, _ := slices.BinarySearch(ordinals, r.Lo)
	to, _ := slices.BinarySearch(ordinals, r.Hi)
	return ordinals[from:to]
}

// Replace gives ascending persons their current ordinals.
func (m *Merged) Replace(persons []uint32) {
	for i, at := 0, 0; at < len(persons); {
		if i = seek(m.stored, i, persons[at]); i == len(m.stored) {
			return
		}
		for at = seek(persons, at, m.stored[i]); at < len(persons) && persons[at] == m.stored[i]; at++ {
			persons[at] = m.current[i]
		}
	}
}

// ReplaceIn gives the persons in a set their current ordinals.
func (m *Merged) ReplaceIn(set Bits) {
	for i, person := range m.stored {
		if set.Has(int(person)) {
			set.Clear(int(person))
			set.Set(int(m.current[i]))
		}
	}
}

// seek returns the first index from at on whose value is not below v. It is fast if that is near.
func seek[T uint32 | uint64](sorted []T, at int, v T) int {
	const long, short = 256, 16
	for at+long <= len(sorted) && sorted[at+long-1] < v {
		at += long
	}
	for at+short <= len(sorted) && sorted[at+short-1] < v {
		at += short
	}
	for at < len(sorted) && sorted[at] < v {
		at++
	}
	return at
}

// movedRow is a row of a merged person.
type movedRow struct {
	key    uint64 // with the current ordinal
	row    uint32
	origin uint32 // section<<1 | isAhead
}

// section returns the index of the row's section in the day. It is only known in a timeline.
func (m *movedRow) section() uint32 { return m.origin >> 1 }

// isAhead reports whether the row is stored before those of its current person. It then comes before those with the same
// time, as it will after a compaction.
func (m *movedRow) isAhead() bool { return m.origin&1 != 0 }

// movedRows are sorted by key, stored person and arrival.
type movedRows struct {
	mu    sync.Mutex
	found bool
	rows  []movedRow
}

// of returns the rows that have moved to a range of persons. find returns all rows in their stored order; it is called until
// it has succeeded once.
func (m *movedRows) of(r Persons, owner *Merged, find func() ([]movedRow, error)) ([]movedRow, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.found {
		rows, err := find()
		if err != nil {
			return nil, err
		}
		keys := make([]uint64, len(rows))
		for i := range rows {
			keys[i] = rows[i].key
		}
		m.rows = slices.Clone(rows) // without spare capacity
		permute(m.rows, mergeRuns(keys))
		m.found = true
		owner.grown(owner.bytes.Add(int64(len(rows)) * int64(unsafe.Sizeof(movedRow{}))))
	}
	first := func(person uint32) int {
		return sort.Search(len(m.rows), func(i int) bool { return segment.KeyPerson(m.rows[i].key) >= person })
	}
	return m.rows[first(r.Lo):first(r.Hi)], nil
}

// movedTo returns the rows of a section that have moved to a range of persons. m may be nil.
func (w *Worker) movedTo(r Persons, s *segment.Section, m *MergedSection) ([]movedRow, error) {
	if m == nil || s.Erased() || len(within(m.targets, r)) == 0 {
		return nil, nil
	}
	return m.rows.of(r, m.Merged, func() (rows []movedRow, err error) {
		if persons, err := s.Persons(); err != nil || !persons.Intersects(m.set) {
			return nil, err
		}
		for from := 0; from < s.Rows(); from += segment.BlockRows {
			if err := w.stopped(); err != nil {
				return nil, err
			}
			w.block = grow(w.block, min(segment.BlockRows, s.Rows()-from))
			keys := w.block
			if err := s.Keys(keys, from, from+len(keys), &w.x); err != nil {
				return nil, err
			}
			for i, found := nextOf(m.stored, 0, keys, 0); i < len(m.stored); i, found = nextOf(m.stored, i, keys, found.to) {
				origin := uint32(0)
				if m.stored[i] < m.current[i] {
					origin = 1
				}
				for at := found.from; at < found.to; at++ {
					rows = append(rows, movedRow{key: keys[at] - firstKey(m.stored[i]) + firstKey(m.current[i]), row: uint32(from + at), origin: origin})
				}
			}
		}
		return rows, nil
	})
}

// nextOf returns the first of some ascending persons, from index i on, who has keys from index at on, and these keys. If there
// is none, it returns the ends of both slices.
func nextOf(persons []uint32, i int, keys []uint64, at int) (int, stretch) {
	for at < len(keys) {
		if i = seek(persons, i, segment.KeyPerson(keys[at])); i == len(persons) {
			break
		}
		at = seek(keys, at, firstKey(persons[i]))
		end := at
		for end < len(keys) && segment.KeyPerson(keys[end]) == persons[i] {
			end++
		}
		if end > at {
			return i, stretch{at, end}
		}
	}
	return len(persons), stretch{len(keys), len(keys)}
}

func firstKey(person uint32) uint64 { return uint64(person) << segment.KeyTimeBits }

// movedInFile returns the rows of all sections that have moved to the worker's persons.
func (w *Worker) movedInFile(f *DayFile) ([]movedRow, error) {
	if f.Merged == nil || len(within(f.Merged.targets, w.Persons)) == 0 {
		return nil, nil
	}
	return f.Merged.timeline.of(w.Persons, f.Merged, func() ([]movedRow, error) { return w.findMovedInFile(f) })
}

// findMovedInFile follows the timeline, which alone has the order of different events with the same time.
func (w *Worker) findMovedInFile(f *DayFile) (rows []movedRow, err error) {
	type position struct {
		row   uint32
		moved []movedRow // from row on
	}
	sections := make([]position, len(f.Sections))
	total := 0
	for i := range f.Sections {
		moved, err := w.movedTo(Persons{Hi: segment.MaxPersons}, &f.Sections[i], f.Merged.Section(i))
		if err != nil {
			return nil, err
		}
		sections[i].moved = slices.SortedFunc(slices.Values(moved), func(a, b movedRow) int { return cmp.Compare(a.row, b.row) })
		total += f.Sections[i].Rows()
	}
	line := make([]uint32, min(total, segment.BlockRows))
	for from := 0; from < total; from += len(line) {
		line = line[:min(len(line), total-from)]
		if err := f.R.Timeline(f.Day, line, from, from+len(line), &w.x); err != nil {
			return nil, err
		}
		for _, s := range line {
			p := &sections[s]
			if len(p.moved) > 0 && p.moved[0].row == p.row {
				rows = append(rows, movedRow{key: p.moved[0].key, row: p.row, origin: s<<1 | p.moved[0].origin})
				p.moved = p.moved[1:]
			}
			p.row++
		}
	}
	return rows, nil
}

// passingMoved returns the rows of a part that have moved to the worker's persons and pass its filter. They must not be changed.
func (w *Worker) passingMoved(p Part) ([]movedRow, error) {
	moved, err := w.movedTo(w.Persons, p.S, p.Merged)
	if err != nil || p.Where == nil || len(moved) == 0 {
		return moved, err
	}
	blocks := newSpans(p.S)
	for _, m := range moved {
		blocks.add(m.row)
	}
	const words = segment.BlockRows / 64
	w.passes = grow(w.passes, len(blocks)*words) // of each block, from the first row of its span
	for i, b := range blocks {
		if b.to == 0 {
			continue
		}
		if b.to-b.from > segment.BlockRows/8 { // whole blocks are tested faster than long parts of them
			b = span{from: uint32(i * segment.BlockRows), to: uint32(min((i+1)*segment.BlockRows, p.S.Rows()))}
			blocks[i] = b
		}
		passes := w.passes[i*words:].resize(int(b.to - b.from))
		if err := w.eval.run(p.Where, p.S, int(b.from), int(b.to), passes, &w.x); err != nil {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(moved), func(m movedRow) bool {
		i := m.row / segment.BlockRows
		return !w.passes[i*words:].Has(int(m.row - blocks[i].from))
	}), nil
}

// moveKeys corrects the keys that were read of a part with merged persons.
func (w *Worker) moveKeys(wanted Bits, day int32, part int, p Part, times Times, withRows bool, out *Keys) error {
	moved, err := w.passingMoved(p)
	if err != nil {
		return err
	}
	stored := len(out.K)
	merges := moves{ahead: make([]bool, 0, len(moved)), without: within(p.Merged.stored, w.Persons)}
	for _, m := range moved {
		isWanted := wanted == nil || wanted.Has(int(segment.KeyPerson(m.key)-w.Persons.Lo))
		if !isWanted || !times.has(segment.KeyTime(m.key, day)) {
			continue
		}
		out.K = append(out.K, m.key)
		merges.ahead = append(merges.ahead, m.isAhead())
		if withRows {
			out.Row = append(out.Row, m.row)
			out.Part = append(out.Part, uint16(part))
		}
	}
	order := w.splicer.plan(out.K, stored, merges)
	splice(&out.K, &w.splicer.keys, order)
	if withRows {
		splice(&out.Row, &w.splicer.words, order)
		out.Part = out.Part[:len(out.K)] // all are equal
	}
	return nil
}

// moveTimeline corrects the timeline that was read of one file with merged persons.
func (w *Worker) moveTimeline(file uint16, f *DayFile, times Times, withRows bool, out *Timeline) error {
	moved, err := w.movedInFile(f)
	if err != nil {
		return err
	}
	passing := make([][]movedRow, len(f.Sections)) // in the same order as in moved
	for i, take := range f.Take {
		if take.Rows {
			if passing[i], err = w.passingMoved(f.part(i)); err != nil {
				return err
			}
		}
	}
	stored := len(out.K)
	merges := moves{ahead: make([]bool, 0, len(moved)), without: within(f.Merged.stored, w.Persons)}
	for _, m := range moved {
		next := passing[m.section()]
		if len(next) == 0 || next[0].row != m.row {
			continue
		}
		passing[m.section()] = next[1:]
		if !times.has(segment.KeyTime(m.key, f.Day)) {
			continue
		}
		out.K = append(out.K, m.key)
		merges.ahead = append(merges.ahead, m.isAhead())
		out.Mark = append(out.Mark, f.Take[m.section()].Mark)
		if withRows {
			out.File = append(out.File, file)
			out.Section = append(out.Section, m.section())
			out.Row = append(out.Row, m.row)
		}
	}
	w.splicer.timeline(out, stored, merges, withRows)
	return nil
}
