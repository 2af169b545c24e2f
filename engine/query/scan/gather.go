package scan

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/value"
	"spoor/segment"
	"spoor/segment/batch"
)

// StepFile is one day of one segment, with the steps that the rows of each section can match.
type StepFile struct {
	DayFile
	Steps [][]StepFilter
}

// StepFilter selects the rows of a section that match a step.
type StepFilter struct {
	Step  int     // bit of kernel.Event.Steps, or of Void
	Void  bool    // the step is an exclusion
	Where *Filter // nil: all
}

// Gather collects events day by day and returns them person by person.
type Gather struct {
	// Fields decide the group of an event in Groups, which becomes its tag. Without fields, the tag is Take.Mark.
	Fields []Field
	Groups *Tuples
	// HoldFields are the fields that all events of a chain share. Rows without one of them get 0.
	HoldFields []Field
	HoldGroups *Tuples
	// Value is a numeric field to read; nil for none.
	Value *Field
	// All keeps events that match no step, too.
	All bool
	// Gaps, with All, keeps only as many events that match no step as one needs to see which others follow directly.
	Gaps bool
	// Pause, with All, keeps only as many events that match no step as one needs to see the pauses longer than this.
	Pause int64

	// Wanted has a bit for each person who matters, relative to the first one of the worker; nil for all. Each can
	// return others, too.
	Wanted []uint64

	events int // so far
	*gathered
}

// gathered is the state of a Gather. Its buffers belong to the worker.
type gathered struct {
	days []gatheredDay
	// arena has the events of the latest days. Each range of persons has most of its events on another day, so a buffer for each
	// day would grow to many times what is in use.
	arena   []kernel.Event
	sorted  []kernel.Event
	line    Timeline
	keys    Keys
	sources []source
	from    []uint32 // source of each event of the day
}

// gatheredDay has the events of one day, ordered by person.
type gatheredDay struct {
	events []kernel.Event
	runs   []run
	next   int // run, in Each
}

// run is the events of a person, from the index first to that of the next run.
type run struct{ person, first uint32 }

// source is a section with the values of its rows. A nil slice means that all rows have the
// same value.
type source struct {
	file    *StepFile
	fileAt  int // index of the file
	section int
	ready   bool
	rows    spans  // of the slices; nil if there are none
	step    uint64 // steps that all rows match
	void    uint64
	tag     uint32
	steps   []uint64
	voids   []uint64
	holds   []uint32
	tags    []uint32
	nums    []float64
}

// Add collects the matching events of one day and returns their number.
func (g *Gather) Add(w *Worker, files []StepFile, times Times) (int, error) {
	if len(files) == 0 {
		return 0, nil
	}
	if g.gathered == nil {
		g.gathered = &w.gathered
		for i := range g.days {
			g.days[i].events = nil
		}
		g.days = g.days[:0]
		g.arena = g.arena[:0]
	}
	keys, rows, err := g.read(w, files, times)
	if err != nil {
		return 0, err
	}
	w.need(gatherBuffer, budget.SizeOf[kernel.Event](g.events+len(keys))*3/2)
	g.days = slices.Grow(g.days, 1)[:len(g.days)+1]
	day := &g.days[len(g.days)-1]
	day.next = 0
	runs := day.runs[:0]
	if cap(g.arena)-len(g.arena) < len(keys) { // earlier days keep the old one
		size := cap(g.arena)*3/2 + len(keys)
		if len(g.arena) == 0 { // most likely, a range is just a bit larger than the last one
			size = len(keys) + len(keys)/8
		}
		g.arena = make([]kernel.Event, 0, size)
	}
	events := g.arena[len(g.arena):][:len(keys)]
	n := 0
	last := uint32(math.MaxUint32) // person
	first := 0                     // event of the person
	for i, k := range keys {
		of := &g.sources[g.from[i]]
		if !of.ready {
			if err := g.values(w, of); err != nil {
				return 0, err
			}
		}
		t := segment.KeyTime(k, files[0].Day)
		person := segment.KeyPerson(k)
		if g.Pause > 0 && person == last && n >= first+2 && isOther(&events[n-1]) && t-events[n-2].Time <= g.Pause {
			n-- // there is no pause without the event before
		}
		row := uint32(0)
		if of.rows != nil {
			row = of.rows.index(rows[i])
		}
		e := &events[n]
		*e = kernel.Event{Time: t, Steps: of.step, Void: of.void, Tag: of.tag}
		if of.steps != nil {
			e.Steps |= of.steps[row]
		}
		if of.voids != nil {
			e.Void |= of.voids[row]
		}
		if isOther(e) && !g.All {
			continue
		}
		if of.holds != nil {
			e.Hold = of.holds[row]
		}
		if of.tags != nil {
			e.Tag = of.tags[row]
		}
		if of.nums != nil {
			e.Num = of.nums[row]
		}
		if person != last {
			runs = append(runs, run{person: person, first: uint32(n)})
			last = person
			first = n
		}
		if g.Gaps && isOther(e) && isGap(events[first:n], t) {
			continue
		}
		n++
	}
	day.events = events[:n]
	day.runs = runs
	g.arena = g.arena[:len(g.arena)+n]
	g.events += n
	return n, nil
}

// read returns the keys and rows of the selected events of a day in order, and sets where they come from.
func (g *Gather) read(w *Worker, files []StepFile, times Times) (keys []uint64, rows []uint32, err error) {
	g.sources = g.sources[:0]
	var parts []Part
	var sourceOf []uint32 // of each part
	total, selected := 0, 0
	for f := range files {
		file := &files[f]
		w.need(sectionBuffer, 2*budget.SizeOf[source](len(g.sources)+len(file.Sections)))
		for s := range file.Sections {
			section := &file.Sections[s]
			total += section.Rows()
			if file.Take[s].Rows {
				selected += section.Rows()
				parts = append(parts, file.part(s))
				sourceOf = append(sourceOf, uint32(len(g.sources)))
			}
			g.sources = append(g.sources, source{file: file, fileAt: f, section: s, tag: file.Take[s].Mark})
		}
	}
	wantsFew := g.Wanted != nil && Bits(g.Wanted).Count() < int(w.Persons.Hi-w.Persons.Lo)/wantedShare
	if selected > total/mergedShare && !wantsFew {
		return g.replay(w, files, times)
	}
	if err := w.KeysOf(g.Wanted, files[0].Day, parts, times, true, &g.keys); err != nil {
		return nil, nil, err
	}
	g.from = grow(g.from, len(g.keys.K))
	for i, part := range g.keys.Part[:len(g.keys.K)] {
		g.from[i] = sourceOf[part]
	}
	return g.keys.K, g.keys.Row, g.settleTies(w, files)
}

// mergedShare is the share of a day's rows up to which it is faster to merge those of each section than to follow the
// order in which the file stores all of them.
const mergedShare = 2

// wantedShare is the share of persons up to which the same is true of their rows. Following the order of the file cannot skip others.
const wantedShare = 4

// tie is an event that shares its time with another one of the person.
type tie struct {
	group  int // index of the first event of that time
	source uint32
	row    uint32
	place  int // in the order of its file
}

func compareStored(a, b tie) int {
	return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.row, b.row))
}

// settleTies orders events of one person and time by arrival. Only the order of the whole file has that, so it is
// only read if several sections have such events.
func (g *Gather) settleTies(w *Worker, files []StepFile) error {
	var ties []tie
	tied := make([]bool, len(files))
	keys := g.keys.K
	for i := 1; i < len(keys); i++ {
		if keys[i] != keys[i-1] {
			continue
		}
		from := i - 1
		isTied := false
		for ; i < len(keys) && keys[i] == keys[from]; i++ {
			one, other := g.from[i-1], g.from[i]
			if file := g.sources[one].fileAt; one != other && file == g.sources[other].fileAt {
				isTied = true
				tied[file] = true
			}
		}
		for at := from; isTied && at < i; at++ {
			ties = append(ties, tie{group: from, source: g.from[at], row: g.keys.Row[at]})
		}
	}
	if ties == nil {
		return nil
	}
	slices.SortFunc(ties, compareStored)
	first := 0 // source of the file
	for f := range files {
		if tied[f] {
			if err := w.places(&files[f].DayFile, ties, uint32(first)); err != nil {
				return err
			}
		}
		first += len(files[f].Sections)
	}
	slices.SortFunc(ties, func(a, b tie) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(g.sources[a.source].fileAt, g.sources[b.source].fileAt),
			cmp.Compare(a.place, b.place))
	})
	at := 0
	for i, t := range ties {
		if at++; i == 0 || t.group != ties[i-1].group {
			at = t.group
		}
		g.from[at] = t.source
		g.keys.Row[at] = t.row
	}
	return nil
}

// places finds the events of a file, whose sections are the sources from first on. They are sorted by source and row.
func (w *Worker) places(f *DayFile, ties []tie, first uint32) error {
	if err := w.order(f); err != nil {
		return err
	}
	next := make([]int, len(f.Sections)) // tie of each section
	for s := range next {
		next[s], _ = slices.BinarySearchFunc(ties, tie{source: first + uint32(s), row: uint32(w.cursors[s].from)}, compareStored)
	}
	for place, s := range w.line {
		c := &w.cursors[s]
		i := next[s]
		if i < len(ties) && ties[i].source == first+s && int(ties[i].row) == c.from+c.at {
			ties[i].place = place
			next[s]++
		}
		c.at++
	}
	moved, err := w.movedInFile(f)
	for place, m := range moved {
		if i, ok := slices.BinarySearchFunc(ties, tie{source: first + m.section(), row: m.row}, compareStored); ok {
			ties[i].place = len(w.line) + place
			if m.isAhead() {
				ties[i].place = place - len(moved)
			}
		}
	}
	return err
}

// replay is read with the order that the files store.
func (g *Gather) replay(w *Worker, files []StepFile, times Times) (keys []uint64, rows []uint32, err error) {
	plain := make([]DayFile, len(files))
	first := make([]uint32, len(files)) // source of each file
	sources := 0
	for i := range files {
		plain[i] = files[i].DayFile
		first[i] = uint32(sources)
		sources += len(files[i].Sections)
	}
	if err := w.Timeline(plain, times, true, &g.line); err != nil {
		return nil, nil, err
	}
	g.from = grow(g.from, len(g.line.K))
	for i, section := range g.line.Section {
		g.from[i] = first[g.line.File[i]] + section
	}
	return g.line.K, g.line.Row, nil
}

// values reads the rows of the worker's persons in a section.
func (g *Gather) values(w *Worker, out *source) (err error) {
	out.ready = true
	sec := &out.file.Sections[out.section]
	filters := out.file.Steps[out.section]
	isFiltered := slices.ContainsFunc(filters, func(s StepFilter) bool { return s.Where != nil })
	if isFiltered || len(g.HoldFields) > 0 || len(g.Fields) > 0 || g.Value != nil {
		if out.rows, err = w.spansOf(out.file.part(out.section)); err != nil {
			return err
		}
	}
	if err := w.masks(out, filters); err != nil {
		return err
	}
	if len(g.HoldFields) > 0 {
		if out.holds, err = g.holds(w, sec, out.rows); err != nil {
			return err
		}
	}
	if len(g.Fields) > 0 {
		if out.tags, err = readSpans(out.rows, nil, g.Groups.reader(w, sec, g.Fields)); err != nil {
			return err
		}
	}
	if g.Value != nil {
		out.nums, err = readSpans(out.rows, nil, w.numberReader(sec, *g.Value))
	}
	return err
}

// holds returns the group of the shared values of each row, or 0 if one is missing.
func (g *Gather) holds(w *Worker, s *segment.Section, rows spans) ([]uint32, error) {
	out, err := readSpans(rows, nil, g.HoldGroups.reader(w, s, g.HoldFields))
	if err != nil {
		return nil, err
	}
	for i, t := range out {
		if g.HoldGroups.Complete(t) {
			out[i] = t + 1
		} else {
			out[i] = 0
		}
	}
	return out, nil
}

// Complete reports whether no value of a combination is missing.
func (t *Tuples) Complete(i uint32) bool {
	return !slices.Contains(t.tuples[i], 0)
}

// masks sets the steps and exclusions that the rows match.
func (w *Worker) masks(out *source, filters []StepFilter) (err error) {
	for _, filter := range filters {
		always, some := &out.step, &out.steps
		if filter.Void {
			always, some = &out.void, &out.voids
		}
		bit := uint64(1) << filter.Step
		if filter.Where == nil {
			*always |= bit
			continue
		}
		*some, err = readSpans(out.rows, *some, func(masks []uint64, from, to int) error { // keeps the bits of other filters
			passes, err := w.Select(filter.Where, &out.file.Sections[out.section], from, to)
			for i := range masks {
				if passes.Has(i) {
					masks[i] |= bit
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// isGap reports whether the last events already show that there are others between two that match steps. That takes
// one at another time than both: the second of two with different times, if a third one follows at a later time.
func isGap(events []kernel.Event, t int64) bool {
	n := len(events)
	if n == 0 || !isOther(&events[n-1]) {
		return false
	}
	return events[n-1].Time == t || n > 1 && isOther(&events[n-2]) && events[n-2].Time < events[n-1].Time
}

func isOther(e *kernel.Event) bool { return e.Steps == 0 && e.Void == 0 }

// each calls f with the events of each person before limit who was not there yet.
func (d *gatheredDay) each(limit uint32, f func(person uint32, events []kernel.Event)) {
	for ; d.next < len(d.runs) && d.runs[d.next].person < limit; d.next++ {
		to := len(d.events)
		if d.next+1 < len(d.runs) {
			to = int(d.runs[d.next+1].first)
		}
		f(d.runs[d.next].person, d.events[d.runs[d.next].first:to])
	}
}

// personsAtOnce is the number of persons whose events Each orders together: few enough for the CPU's cache.
const personsAtOnce = 512

// Each calls f with the events of each person, ordered by time and arrival. f must not keep them.
func (g *Gather) Each(w *Worker, f func(person uint32, events []kernel.Event) error) error {
	if g.gathered == nil {
		return nil
	}
	clear(g.sources) // they hold files
	persons := w.Persons
	var starts, next [personsAtOnce + 1]uint32 // by person: the index of the first event
	for lo := persons.Lo; lo < persons.Hi; lo += personsAtOnce {
		hi := min(lo+personsAtOnce, persons.Hi)
		clear(starts[:])
		for d := range g.days {
			first := g.days[d].next
			g.days[d].each(hi, func(person uint32, events []kernel.Event) {
				starts[person-lo+1] += uint32(len(events))
			})
			g.days[d].next = first
		}
		for i := 1; i < len(starts); i++ {
			starts[i] += starts[i-1]
		}
		next = starts
		w.need(sortBuffer, budget.SizeOf[kernel.Event](int(starts[personsAtOnce]))*5/4)
		sorted := grow(g.sorted, int(starts[personsAtOnce]))
		g.sorted = sorted
		for d := range g.days {
			g.days[d].each(hi, func(person uint32, events []kernel.Event) {
				at := &next[person-lo]
				*at += uint32(copy(sorted[*at:], events))
			})
		}
		for i := range hi - lo {
			if starts[i] < starts[i+1] {
				w.Memory.Check()
				w.need(walkBuffer, 2*budget.SizeOf[kernel.Event](int(starts[i+1]-starts[i])))
				if err := f(lo+i, sorted[starts[i]:starts[i+1]]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// Numbers reads a numeric field of each key into dst; NaN without a number.
func (w *Worker) Numbers(parts []Part, keys *Keys, field Field, dst []float64) ([]float64, error) {
	dst = grow(dst, len(keys.K))
	return dst, readKeyed(parts, keys, dst, &w.keyedNumbers, func(s *segment.Section) readRange[float64] { return w.numberReader(s, field) })
}

func (w *Worker) numberReader(s *segment.Section, field Field) readRange[float64] {
	return func(dst []float64, from, to int) error { return w.ReadNumbers(s, field, dst, from, to) }
}

// ReadNumbers writes a numeric field of the rows [from, to) to out; NaN without a number.
func (w *Worker) ReadNumbers(s *segment.Section, field Field, out []float64, from, to int) error {
	switch {
	case field.ArrayPath() != "":
		return w.sumOfMembers(s, field, out, from, to)
	case field.Times != nil:
		return w.product(s, field, out, from, to)
	case field.function != nil:
		return w.computedNumbers(s, field, out, from, to)
	}
	for i := range out {
		out[i] = math.NaN()
	}
	if field.Kind == FieldTrait {
		keys := make([]uint64, len(out))
		if err := s.Keys(keys, from, to, &w.x); err != nil {
			return err
		}
		field.Trait.numbers(keys, out)
	}
	if field.Kind != FieldColumn {
		return nil
	}
	cols, err := s.Columns(field.Path)
	if err != nil {
		return err
	}
	for _, c := range cols {
		if err := w.columnNumbers(c, len(cols) == 1, out, from, to); err != nil {
			return err
		}
	}
	return nil
}

// product multiplies the factors of a field.
func (w *Worker) product(s *segment.Section, field Field, out []float64, from, to int) error {
	other := *field.Times
	field.Times = nil
	if err := w.ReadNumbers(s, field, out, from, to); err != nil {
		return err
	}
	factors := make([]float64, len(out))
	if err := w.ReadNumbers(s, other, factors, from, to); err != nil {
		return err
	}
	for i, v := range factors {
		out[i] *= v
	}
	return nil
}

// columnNumbers writes the numbers of a column to out and leaves rows without one unchanged. only is set if there is
// no other column of the path.
func (w *Worker) columnNumbers(c segment.Column, only bool, out []float64, from, to int) error {
	e := &w.eval
	switch c.Kind() {
	case batch.KindNumber:
		if only {
			return c.Numbers(out, from, to, &w.x)
		}
		e.nums = grow(e.nums, len(out))
		if err := c.Numbers(e.nums, from, to, &w.x); err != nil {
			return err
		}
		for i, v := range e.nums {
			if v == v {
				out[i] = v
			}
		}
	case batch.KindInt:
		e.ints = grow(e.ints, len(out))
		e.has = grow(e.has, len(out))
		clear(e.has)
		if err := c.Ints(e.ints, e.has, from, to, &w.x); err != nil {
			return err
		}
		for i, v := range e.ints {
			if e.has[i] {
				out[i] = float64(v)
			}
		}
	case batch.KindNumString, batch.KindString:
		e.codes = grow(e.codes, len(out))
		strs, err := c.Codes(e.codes, from, to, &w.x)
		if err != nil {
			return err
		}
		numbers := e.numbersOf(strs)
		for i, code := range e.codes {
			if code != 0 {
				out[i] = numbers[code-1]
			}
		}
	}
	return nil
}

// numbersOf returns the numbers that strings are written like; NaN for others. Those of the last strings are kept.
func (e *evaluator) numbersOf(strs *batch.Strings) []float64 {
	if e.written.strs == strs {
		return e.written.numbers
	}
	numbers := grow(e.written.numbers, strs.Len())
	for i := range numbers {
		numbers[i] = value.NumberIn(strs.At(i))
	}
	e.written.strs = strs
	e.written.numbers = numbers
	return numbers
}
