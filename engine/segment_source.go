package engine

import (
	"cmp"
	"slices"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
	"spoor/segment/batch"

	"github.com/cespare/xxhash/v2"
)

// segmentSource provides rows of a segment, without deleted ones: the rows of some days, or of a
// range of persons if a day is split.
type segmentSource struct {
	r       *segment.Reader
	days    func(day int32) bool // nil selects all
	piece   piece
	drop    func(s *segment.Section) (*erasure.Drop, error)
	regroup *regrouping // nil, except for rows that get another person
	set     *rowSet
	base    int
	take    []*taken
	scratch segment.Scratch
	read    segment.Values
	cols    map[columnKey][]sectionColumn
}

// piece is a range of persons [lo, hi) according to view. Rows of deleted events belong to person
// 0.
type piece struct {
	lo, hi uint32
	view   *person.GraphSnapshot // nil selects everything
}

// spans returns the ranges of persons, as they were written, that contain the rows of the piece on
// a day of a file: its own range, and persons outside of it that were merged into it.
func (p *piece) spans(r *segment.Reader, day int32) ([]scan.Persons, error) {
	if p.view == nil {
		return []scan.Persons{{Lo: 0, Hi: segment.MaxPersons}}, nil
	}
	main := scan.Persons{Lo: p.lo, Hi: p.hi}
	spans := []scan.Persons{main}
	if p.view.Merged == nil {
		return spans, nil
	}
	persons, err := r.Persons(day)
	if err != nil {
		return nil, err
	}
	persons.And(p.view.Merged).Each(func(q uint32) {
		if now := p.view.Person(q); !main.Has(q) && main.Has(now) {
			spans = append(spans, scan.Persons{Lo: q, Hi: q + 1})
		}
	})
	slices.SortFunc(spans, func(a, b scan.Persons) int { return cmp.Compare(a.Lo, b.Lo) })
	return spans, nil
}

// has reports whether a row of a section belongs to the piece.
func (p *piece) has(s *segment.Section, person uint32) bool {
	if p.view == nil {
		return true
	}
	if !s.Erased() {
		person = p.view.Person(person)
	}
	return p.lo <= person && person < p.hi
}

// sectionColumn is a column of a selected section.
type sectionColumn struct {
	t  *taken
	at int // in its columns
}

// taken are the selected rows of a section, starting at row from. place is the position of each in
// the set, relative to base, or notTaken. Of deleted rows only the id is taken.
type taken struct {
	s       *segment.Section
	from    int
	place   []uint32
	raw     []uint32 // person of each row when it was written
	columns segment.ColumnList
	drop    *erasure.Drop
	ids     bool // whether the section holds deleted events, which only have ids
}

// notTaken is the place of rows that belong to another piece.
const notTaken = ^uint32(0)

// to returns the row after the last one.
func (t *taken) to() int { return t.from + len(t.place) }

// in reports whether row i, counted from the first, is selected; has reports whether its values
// are, too.
func (t *taken) in(i int) bool { return t.place[i] != notTaken }

func (t *taken) has(i int) bool { return t.in(i) && !t.ids && !t.drop.Has(t.from+i) }

func newSegmentSource(r *segment.Reader, days func(day int32) bool, p piece,
	drop func(s *segment.Section) (*erasure.Drop, error),
) *segmentSource {
	return &segmentSource{r: r, days: days, piece: p, drop: drop}
}

func (in *segmentSource) rows(r *rowSet) error {
	in.set, in.base = r, len(r.Time)
	var failed error
	in.r.Days(func(day int32, sections []segment.Section) {
		if failed != nil || in.days != nil && !in.days(day) {
			return
		}
		spans, err := in.spans(day)
		for i := range spans {
			if err == nil {
				err = in.day(r, day, sections, spans[i])
			}
		}
		failed = err
	})
	return failed
}

func (in *segmentSource) spans(day int32) ([]scan.Persons, error) {
	if in.regroup != nil {
		return in.regroup.spans(in.r, day)
	}
	return in.piece.spans(in.r, day)
}

// day appends the rows of persons on a day in timeline order, which keeps the order of arrival for
// rows with the same person and time.
func (in *segmentSource) day(r *rowSet, day int32, sections []segment.Section, persons scan.Persons) error {
	type cursor struct {
		keys   []uint64
		name   uint32
		erased uint32 // name of the section of deleted events
		at     int
		t      *taken   // nil if no row is selected
		person []uint32 // by row, if the rows get another one
	}
	begin := int64(day) * segment.MicrosPerDay
	cursors := make([]cursor, len(sections))
	first, n := 0, 0
	for i := range sections {
		s := &sections[i]
		c := &cursors[i]
		from, to, err := s.RowsOf(uint64(persons.Lo), uint64(persons.Hi), &in.scratch)
		if err != nil {
			return err
		}
		first += from
		if from == to {
			continue
		}
		n += to - from
		c.keys = make([]uint64, to-from)
		if err := s.Keys(c.keys, from, to, &in.scratch); err != nil {
			return err
		}
		drop, err := in.drop(s)
		if err != nil {
			return err
		}
		if drop.Forgotten {
			continue
		}
		if c.name = r.name([]byte(s.Event())); s.Erased() {
			c.erased = c.name
		} else if drop.Rows != nil {
			c.erased = r.name([]byte(segment.ErasedPrefix + s.Event()))
		}
		c.t = &taken{
			s: s, from: from, place: make([]uint32, to-from), raw: make([]uint32, to-from), drop: drop,
			ids: s.Erased(),
		}
		in.take = append(in.take, c.t)
		if in.regroup != nil {
			if c.person, err = in.regroup.persons(s, c.keys, from, &in.scratch); err != nil {
				return err
			}
		}
	}
	if n == 0 {
		return nil
	}
	timeline := make([]uint32, n)
	if err := in.r.Timeline(day, timeline, first, first+n, &in.scratch); err != nil {
		return err
	}
	for _, s := range timeline {
		c := &cursors[s]
		if c.at == len(c.keys) {
			return segment.ErrCorrupt
		}
		at, key := c.at, c.keys[c.at]
		c.at++
		if c.t == nil {
			continue
		}
		person := segment.KeyPerson(key)
		c.t.raw[at] = person
		isDeleted := in.regroup != nil && c.t.drop.Has(c.t.from+at)
		if !in.piece.has(c.t.s, person) || c.t.drop.IsMoved(c.t.from+at) || isDeleted {
			c.t.place[at] = notTaken
			continue
		}
		if c.person != nil {
			person = c.person[at]
		}
		c.t.place[at] = uint32(len(r.Time) - in.base)
		if !c.t.has(at) {
			r.Name = append(r.Name, c.erased)
			r.Person = append(r.Person, 0)
			r.Time = append(r.Time, begin)
			continue
		}
		r.Name = append(r.Name, c.name)
		r.Person = append(r.Person, r.person(person))
		r.Time = append(r.Time, segment.KeyTime(key, day))
	}
	return nil
}

// out returns where row i of t is in the new segment.
func (in *segmentSource) out(t *taken, i int) uint32 {
	return in.set.layout.Out[in.base+int(t.place[i])]
}

func (in *segmentSource) columns() ([]columnKey, error) {
	in.cols = map[columnKey][]sectionColumn{}
	var keys []columnKey
	for _, t := range in.take {
		var err error
		if t.columns, err = t.s.ListStoredColumns(); err != nil {
			return nil, err
		}
		for i := range t.columns.Len() {
			path, kind := t.columns.Key(i)
			if t.drop.Column(path) {
				continue
			}
			k := columnKey{path, kind}
			of, seen := in.cols[k]
			if !seen {
				keys = append(keys, k)
			}
			in.cols[k] = append(of, sectionColumn{t, i})
		}
	}
	return keys, nil
}

// keeps reports whether row i is selected and its value was not deleted.
func (t *taken) keeps(i int, wiped []*index.Persons) bool {
	if !t.has(i) {
		return false
	}
	for _, p := range wiped {
		if p.Has(t.raw[i]) {
			return false
		}
	}
	return true
}

// remapper maps the codes of several dictionaries to those of d.
type remapper struct {
	d     *dictionary
	from  *batch.Strings
	table []uint32
}

func (m *remapper) use(strs *batch.Strings) {
	if m.from != strs {
		m.from, m.table = strs, make([]uint32, strs.Len()+1)
	}
}

func (m *remapper) code(c uint32) uint32 {
	if c != 0 && m.table[c] == 0 {
		m.table[c] = m.d.code(m.from.At(int(c - 1)))
	}
	return m.table[c]
}

// add appends the values that a column keeps to out.
func (in *segmentSource) add(t *taken, c segment.Column, m *remapper, out *segment.Values) error {
	v := &in.read
	if err := c.Read(v, t.from, t.to(), &in.scratch); err != nil {
		return err
	}
	if v.Strings != nil {
		m.use(v.Strings)
	}
	wiped := t.drop.Wiped(c.Path())
	places, isText := in.set.layout.Out[in.base:], v.Strings != nil
	keepsAll := !t.ids && t.drop.Rows == nil && len(wiped) == 0
	rows, values := slices.Grow(out.Rows, len(v.Rows)), slices.Grow(out.Bits, len(v.Rows))
	for i, row := range v.Rows {
		at, bits := int(row)-t.from, v.Bits[i]
		if !t.in(at) || !keepsAll && !t.keeps(at, wiped) {
			continue
		}
		if isText {
			bits = uint64(m.code(uint32(bits)))
		}
		rows, values = append(rows, places[t.place[at]]), append(values, bits)
	}
	out.Rows, out.Bits = rows, values
	return nil
}

func (in *segmentSource) values(k columnKey, out *segment.Values, d *dictionary) error {
	m := &remapper{d: d}
	for _, c := range in.cols[k] {
		column, err := c.t.columns.At(c.at)
		if err != nil {
			return err
		}
		if err := in.add(c.t, column, m, out); err != nil {
			return err
		}
	}
	return nil
}

func (in *segmentSource) received(out []int64) error {
	for _, t := range in.take {
		vals := make([]int64, len(t.place))
		if err := t.s.Received(vals, t.from, t.to(), &in.scratch); err != nil {
			return err
		}
		for row, v := range vals {
			if !t.in(row) {
				continue
			}
			if !t.has(row) { // the day limits how long the id is remembered
				v = int64(segment.Day(v)) * segment.MicrosPerDay
			}
			out[in.out(t, row)] = v
		}
	}
	return nil
}

func (in *segmentSource) refs(x *person.Graph, keys []uint64, users, anons []uint32) error {
	x.RLock()
	defer x.RUnlock()
	for _, t := range in.take {
		n := len(t.place)
		us, as := make([]uint32, n), make([]uint32, n)
		if err := t.s.Users(us, t.from, t.to(), &in.scratch); err != nil {
			return err
		}
		if err := t.s.Anons(as, t.from, t.to(), &in.scratch); err != nil {
			return err
		}
		for row := range n {
			if !t.has(row) {
				continue
			}
			o := in.out(t, row)
			person := segment.KeyPerson(keys[o])
			if x.Nameless(person) {
				continue
			}
			if person == t.raw[row] { // the references are still valid
				users[o], anons[o] = us[row], as[row]
				continue
			}
			if u, ok := x.User(t.raw[row], us[row]); ok {
				users[o] = x.UserRef(person, u)
			}
			if a, ok := x.Anon(t.raw[row], as[row]); ok {
				anons[o] = x.AnonRef(person, a)
			}
		}
	}
	return nil
}

func (in *segmentSource) sources(out []uint32, d *dictionary) error {
	return in.meta((*segment.Section).Sources, out, d)
}

func (in *segmentSource) shapes(out []uint32, d *dictionary) error {
	return in.meta((*segment.Section).Shapes, out, d)
}

func (in *segmentSource) meta(column func(*segment.Section) (segment.Column, bool, error), out []uint32,
	d *dictionary,
) error {
	m := &remapper{d: d}
	var v segment.Values
	for _, t := range in.take {
		c, ok, err := column(t.s)
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		v.Reset()
		if err := in.add(t, c, m, &v); err != nil {
			return err
		}
		for i, row := range v.Rows {
			out[row] = uint32(v.Bits[i])
		}
	}
	return nil
}

func (in *segmentSource) ids(s *idSet) error {
	const maxGap = 4096 // rows between two sections whose ids are read at once
	isWhole := in.piece.view == nil && in.regroup == nil
	for from, to := 0, 1; from < len(in.take); from, to = to, to+1 {
		for ; to < len(in.take); to++ {
			last, next := in.take[to-1], in.take[to]
			if gap := next.s.FirstRow() + next.from - last.s.FirstRow() - last.to(); !isWhole && (gap < 0 || gap > maxGap) {
				break
			}
		}
		if err := in.idsOf(s, in.take[from:to]); err != nil {
			return err
		}
	}
	return nil
}

// idsOf reads the ids of sections in ascending order.
func (in *segmentSource) idsOf(s *idSet, take []*taken) error {
	last := take[len(take)-1]
	from, to := take[0].s.FirstRow()+take[0].from, last.s.FirstRow()+last.to()
	all, err := in.r.IDs(from, to)
	if err != nil {
		return err
	}
	for _, t := range take {
		first := t.s.FirstRow() + t.from - from
		for row := range t.place {
			if !t.in(row) {
				continue
			}
			o := in.out(t, row)
			if all.Strings != nil && all.Strings[first+row] != nil {
				str := all.Strings[first+row]
				s.setString(o, xxhash.Sum64(str), str)
			} else {
				s.ids[o] = all.IDs[first+row]
			}
		}
	}
	return nil
}
