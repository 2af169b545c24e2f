package scan

import (
	"slices"

	"spoor/segment"
)

// DayFile is one day of one segment, for queries that read several events in order.
type DayFile struct {
	R   *segment.Reader
	Day int32
	// Sections are all sections of the day, as in Reader.Days.
	Sections []segment.Section
	// Take says what to read of each section.
	Take []Take
	// Merged and Remap are those of Part.
	Merged *Merged
	Remap  bool
}

// part returns what to read of a section.
func (f *DayFile) part(i int) Part {
	return Part{S: &f.Sections[i], Where: f.Take[i].Where, Merged: f.Merged.Section(i), Remap: f.Remap}
}

// moves is Part.Moves for a file.
func (f *DayFile) moves(r Persons) bool { return f.Remap || f.Merged.Affects(r) }

// Take says what to read of a section.
type Take struct {
	Rows  bool
	Where *Filter
	// Mark is a number for all rows of the section, such as that of the event name.
	Mark uint32
}

// Timeline is the selected events of one day, ordered by person, time and arrival.
type Timeline struct {
	K    []uint64
	Mark []uint32
	// File, Section and Row are where an event is stored; only filled on request.
	File    []uint16
	Section []uint32
	Row     []uint32
}

func (t *Timeline) reset() {
	t.K = t.K[:0]
	t.Mark = t.Mark[:0]
	t.File = t.File[:0]
	t.Section = t.Section[:0]
	t.Row = t.Row[:0]
}

// Timeline collects the events of a day from all files that hold it.
func (w *Worker) Timeline(files []DayFile, times Times, withRows bool, out *Timeline) error {
	out.reset()
	w.dayRows = 0
	w.lines = grow(w.lines, len(files))
	lines := w.lines[:0]
	for i := range files {
		line := &w.lines[len(lines)]
		if err := w.fileTimeline(uint16(i), &files[i], times, withRows, line); err != nil {
			return err
		}
		if len(line.K) > 0 {
			lines = lines[:len(lines)+1]
		}
	}
	for step := 1; step < len(lines); step *= 2 { // neighbors, so that older files stay first
		for i := 0; i+step < len(lines); i += 2 * step {
			second := len(lines[i].K)
			lines[i].append(&lines[i+step])
			w.splicer.timeline(&lines[i], second, moves{}, withRows)
		}
	}
	if len(lines) > 0 {
		*out, lines[0] = lines[0], *out
	}
	return nil
}

// fileTimeline is Timeline for one file.
func (w *Worker) fileTimeline(file uint16, f *DayFile, times Times, withRows bool, out *Timeline) error {
	out.reset()
	if err := w.replay(file, f, times, withRows, out); err != nil {
		return err
	}
	if f.Remap {
		out.sort(withRows)
	}
	if f.Merged.Affects(w.Persons) {
		return w.moveTimeline(file, f, times, withRows, out)
	}
	return nil
}

func (t *Timeline) append(o *Timeline) {
	t.K = append(t.K, o.K...)
	t.Mark = append(t.Mark, o.Mark...)
	t.File = append(t.File, o.File...)
	t.Section = append(t.Section, o.Section...)
	t.Row = append(t.Row, o.Row...)
}

// cursor is a position in a section.
type cursor struct {
	keys []uint64
	sel  Bits
	at   int
	from int // first row
	rows int
	mark uint32
	take bool
}

// replay appends the events of one file in order. The file stores the section of each event, and sections have the
// same order, so it compares no keys.
func (w *Worker) replay(file uint16, f *DayFile, times Times, withRows bool, out *Timeline) error {
	n, plain, err := w.prepare(f, times)
	if err != nil || n == 0 {
		return err
	}
	out.grow(n, withRows)
	if plain && withRows {
		return w.replayRows(file, w.cursors, out)
	}
	if plain {
		return w.replayAll(w.cursors, out)
	}
	return w.replaySome(file, f, w.cursors, withRows, out)
}

// prepare reads the timeline of a file and the keys of its sections. plain is set if all n events count unchanged.
func (w *Worker) prepare(f *DayFile, times Times) (n int, plain bool, err error) {
	if err := w.order(f); err != nil || len(w.line) == 0 {
		return 0, true, err
	}
	n = len(w.line)
	const bytesPerRow = 56 // in the arena, in the timeline, and in a copy for merging
	w.dayRows += n
	w.need(timelineBuffer, bytesPerRow*w.dayRows)
	cursors := w.cursors
	w.arena = grow(w.arena, n)
	arena := w.arena
	plain = !f.Remap
	for i := range cursors {
		c, s := &cursors[i], &f.Sections[i]
		rows := c.rows
		c.take, c.mark = f.Take[i].Rows, f.Take[i].Mark
		if !c.take || rows == 0 {
			plain = plain && rows == 0
			continue
		}
		c.keys, arena = arena[:rows:rows], arena[rows:]
		if err := s.Keys(c.keys, c.from, c.from+rows, &w.x); err != nil {
			return 0, false, err
		}
		w.keys = c.keys
		clip := s.MinTime() < times.From || s.MaxTime() >= times.To
		sel, err := w.selection(f.Day, Part{S: s, Where: f.Take[i].Where}, c.from, c.from+rows, times, clip)
		if err != nil {
			return 0, false, err
		}
		if sel != nil {
			c.sel, plain = slices.Clone(sel), false
		}
	}
	w.keys = nil
	return n, plain, nil
}

// order reads the section of each event of the worker's persons into w.line, and sets the cursors to the beginning.
func (w *Worker) order(f *DayFile) (err error) {
	w.cursors = grow(w.cursors, len(f.Sections))
	first, n := 0, 0
	for i := range f.Sections {
		s := &f.Sections[i]
		from, to := 0, s.Rows()
		if !f.Remap {
			if from, to, err = w.rowsOf(s); err != nil {
				return err
			}
		}
		first += from
		n += to - from
		w.cursors[i] = cursor{from: from, rows: to - from}
	}
	w.line = grow(w.line, n)
	if n == 0 {
		return nil
	}
	return f.R.Timeline(f.Day, w.line, first, first+n, &w.x)
}

func (w *Worker) replayAll(cursors []cursor, out *Timeline) error {
	at := len(out.K)
	n := len(w.line)
	keys, marks := out.K[at:at+n:at+n], out.Mark[at:at+n:at+n]
	for i, s := range w.line {
		c := &cursors[s]
		if c.at >= len(c.keys) {
			return segment.ErrCorrupt
		}
		keys[i] = c.keys[c.at]
		marks[i] = c.mark
		c.at++
	}
	out.K, out.Mark = out.K[:at+n], out.Mark[:at+n]
	return nil
}

// replayRows is replayAll with the places of the events.
func (w *Worker) replayRows(file uint16, cursors []cursor, out *Timeline) error {
	from, to := len(out.K), len(out.K)+len(w.line)
	out.K, out.Mark, out.File = out.K[:to], out.Mark[:to], out.File[:to]
	out.Section = append(out.Section, w.line...)
	out.Row = out.Row[:to]
	keys, marks, files, rows := out.K[from:], out.Mark[from:], out.File[from:], out.Row[from:]
	for i, s := range w.line {
		c := &cursors[s]
		if c.at >= len(c.keys) {
			return segment.ErrCorrupt
		}
		keys[i] = c.keys[c.at]
		marks[i] = c.mark
		files[i] = file
		rows[i] = uint32(c.from + c.at)
		c.at++
	}
	return nil
}

func (w *Worker) replaySome(file uint16, f *DayFile, cursors []cursor, withRows bool, out *Timeline) error {
	for _, s := range w.line {
		c := &cursors[s]
		i := c.at
		c.at++
		if !c.take {
			continue
		}
		if i >= len(c.keys) {
			return segment.ErrCorrupt
		}
		if c.sel != nil && !c.sel.Has(i) {
			continue
		}
		key := c.keys[i]
		if f.Remap {
			person := w.Person(segment.KeyPerson(key))
			if !w.Persons.Has(person) {
				continue
			}
			key = uint64(person)<<segment.KeyTimeBits | key&(1<<segment.KeyTimeBits-1)
		}
		out.K = append(out.K, key)
		out.Mark = append(out.Mark, c.mark)
		if withRows {
			out.File = append(out.File, file)
			out.Section = append(out.Section, s)
			out.Row = append(out.Row, uint32(c.from+i))
		}
	}
	return nil
}

func (t *Timeline) grow(n int, withRows bool) {
	t.K, t.Mark = slices.Grow(t.K, n), slices.Grow(t.Mark, n) // replayAll reslices into the room
	if withRows {
		t.File = slices.Grow(t.File, n)
		t.Section = slices.Grow(t.Section, n)
		t.Row = slices.Grow(t.Row, n)
	}
}

// Keep removes the events whose key is not wanted. It calls wanted in order. The timeline must have rows.
func (t *Timeline) Keep(wanted func(key uint64) bool) {
	n := 0
	for i, key := range t.K {
		if wanted(key) {
			t.K[n], t.Mark[n] = key, t.Mark[i]
			t.File[n], t.Section[n], t.Row[n] = t.File[i], t.Section[i], t.Row[i]
			n++
		}
	}
	t.K, t.Mark = t.K[:n], t.Mark[:n]
	t.File, t.Section, t.Row = t.File[:n], t.Section[:n], t.Row[:n]
}

// sort sorts by key. Equal keys keep their order.
func (t *Timeline) sort(withRows bool) {
	if slices.IsSorted(t.K) {
		return
	}
	order := mergeRuns(t.K)
	permute(t.K, order)
	permute(t.Mark, order)
	if withRows {
		permute(t.File, order)
		permute(t.Section, order)
		permute(t.Row, order)
	}
}

// mergeRuns returns the stable order of keys that consist of sorted runs.
func mergeRuns(keys []uint64) []uint32 {
	order, spare := make([]uint32, len(keys)), make([]uint32, len(keys))
	var ends []int
	for i := range order {
		order[i] = uint32(i)
		if i+1 == len(keys) || keys[i+1] < keys[i] {
			ends = append(ends, i+1)
		}
	}
	for len(ends) > 1 {
		from, left := 0, ends[:0]
		for r := 0; r < len(ends); r += 2 {
			middle, to := ends[r], ends[min(r+1, len(ends)-1)]
			i, j := from, middle
			for at := from; at < to; at++ {
				if j == to || i < middle && keys[order[i]] <= keys[order[j]] {
					spare[at] = order[i]
					i++
				} else {
					spare[at] = order[j]
					j++
				}
			}
			from, left = to, append(left, to)
		}
		ends, order, spare = left, spare, order
	}
	return order
}

func permute[T any](s []T, order []uint32) {
	c := slices.Clone(s)
	for i, o := range order {
		s[i] = c[o]
	}
}
