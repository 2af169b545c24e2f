package events

import (
	"bytes"
	"errors"
	"slices"
	"sort"
	"strings"
	"unsafe"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/scan"
	"spoor/segment"
	"spoor/segment/batch"
)

// RowReader assembles whole events from their columns.
type RowReader struct {
	View    *engine.View
	scratch segment.Scratch
	codes   []uint32
	users   []uint32
	values  segment.Values
	ints    []int64
	strs    []byte // shared by the events that are being read

	chunk int // how many events are read at once
	limit int // of bytes
	bytes int // of the events that are being read
}

const (
	// MaxChunkBytes limits the events that are in memory together. The events of a short time are all over the files, which are sorted
	// by person, so each chunk decodes much of a day. The fewer chunks, the better.
	MaxChunkBytes = 16 << 20
	// ChunkShrink is by what factor fewer events are read after ErrTooLong.
	ChunkShrink = 4
	// stringsBytes is how much memory for strings is allocated at once.
	stringsBytes = 16 << 10
	// firstLeaves is for how many values of an event there is memory at first, at most.
	firstLeaves = 16

	rowBytes  = int(unsafe.Sizeof(event.Row{}))
	leafBytes = int(unsafe.Sizeof(event.Leaf{}))
)

// ErrTooLong means that events are too large to be read together.
var ErrTooLong = errors.New("the events are too large to be read together")

// keep copies a string of an event, which would otherwise keep all others of its block in memory.
func (r *RowReader) keep(text []byte) []byte {
	if r.bytes += len(text); r.bytes > r.limit || text == nil {
		return nil
	}
	if r.strs == nil || len(text) > cap(r.strs)-len(r.strs) {
		r.strs = make([]byte, 0, max(len(text), stringsBytes))
	}
	r.strs = append(r.strs, text...)
	return slices.Clip(r.strs[len(r.strs)-len(text):])
}

// add adds a value to an event.
func (r *RowReader) add(row *event.Row, l event.Leaf) {
	before := cap(row.Leaves)
	row.Leaves = append(row.Leaves, l)
	r.bytes += (cap(row.Leaves) - before) * leafBytes
}

// Read returns the events of refs, in the order of refs. It returns ErrTooLong if they need more memory than maxBytes.
func (r *RowReader) Read(parts []scan.Part, refs []Ref, maxBytes int) ([]*event.Row, error) {
	r.bytes, r.limit = len(refs)*rowBytes, maxBytes
	all := make([]event.Row, len(refs))
	rows := make([]*event.Row, len(refs))
	for i := range rows {
		all[i].Time = refs[i].Time
		rows[i] = &all[i]
	}
	return rows, eachPart(parts, refs, func(p *scan.Part, order []int) error {
		err := eachSpan(p, refs, order, func(columns []segment.Column, from, to int, order []int) error {
			if r.bytes > r.limit {
				return ErrTooLong
			}
			return r.span(p, columns, from, to, refs, order, rows)
		})
		if err == nil {
			err = eachID(p.S, refs, order, func(i int, id []byte) { rows[i].ID = r.keep(id) })
		}
		if err == nil && r.bytes > r.limit {
			return ErrTooLong
		}
		return err
	})
}

// readIDs returns the eventIds of refs, in the order of refs.
func readIDs(parts []scan.Part, refs []Ref) ([][]byte, error) {
	ids := make([][]byte, len(refs))
	return ids, eachPart(parts, refs, func(p *scan.Part, order []int) error {
		return eachID(p.S, refs, order, func(i int, id []byte) { ids[i] = bytes.Clone(id) })
	})
}

// eachID calls f with the indexes in order and their eventIds, which are valid until it returns.
func eachID(s *segment.Section, refs []Ref, order []int, f func(i int, id []byte)) error {
	rows := make([]int, len(order))
	for j, i := range order {
		rows[j] = s.FirstRow() + int(refs[i].Row)
	}
	return s.Reader().EachID(rows, func(j int, id []byte) { f(order[j], id) })
}

// eachPart calls f with each part that has refs. order has their indexes, sorted by row.
func eachPart(parts []scan.Part, refs []Ref, f func(p *scan.Part, order []int) error) error {
	order := make([]int, len(refs))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		if refs[a].Part != refs[b].Part {
			return int(refs[a].Part) - int(refs[b].Part)
		}
		return int(refs[a].Row) - int(refs[b].Row)
	})
	for i := 0; i < len(order); {
		part := refs[order[i]].Part
		j := i
		for j < len(order) && refs[order[j]].Part == part {
			j++
		}
		if err := f(&parts[part], order[i:j]); err != nil {
			return err
		}
		i = j
	}
	return nil
}

const (
	// nearRows is the largest distance between two rows that are read as one range.
	nearRows = 1024
	// maxSpanRows is the length at which a range ends.
	maxSpanRows = 4 * segment.BlockRows
)

// eachSpan calls f with ranges of rows that contain refs close to each other.
func eachSpan(p *scan.Part, refs []Ref, order []int, f func(columns []segment.Column, from, to int, order []int) error) error {
	columns, err := p.S.AllColumns()
	if err != nil {
		return err
	}
	for i := 0; i < len(order); {
		from := int(refs[order[i]].Row)
		to := from + 1
		j := i + 1
		for j < len(order) && int(refs[order[j]].Row)-to < nearRows && to-from < maxSpanRows {
			to = int(refs[order[j]].Row) + 1
			j++
		}
		if err := f(columns, from, to, order[i:j]); err != nil {
			return err
		}
		i = j
	}
	return nil
}

// fewRows is up to how many rows of a range are read one by one.
const fewRows = 4

// span reads the rows [from, to) and fills in those of order.
func (r *RowReader) span(p *scan.Part, columns []segment.Column, from, to int, refs []Ref, order []int,
	rows []*event.Row,
) error {
	s, n := p.S, to-from
	if len(order) <= fewRows {
		for _, i := range order {
			at, person := int(refs[i].Row), refs[i].Person
			if p.Moves(scan.Persons{Lo: person, Hi: person + 1}) {
				var key [1]uint64
				if err := s.Keys(key[:], at, at+1, &r.scratch); err != nil {
					return err
				}
				person = segment.KeyPerson(key[0])
			}
			if err := r.one(s, columns, at, person, rows[i]); err != nil {
				return err
			}
		}
		return nil
	}
	x := &r.scratch
	r.codes = slices.Grow(r.codes[:0], n)[:n]
	keys := make([]uint64, n)
	if err := s.Keys(keys, from, to, x); err != nil {
		return err
	}
	id := r.View.Identity
	each := func(f func(row *event.Row, at int)) {
		for _, i := range order {
			f(rows[i], int(refs[i].Row)-from)
		}
	}
	r.users = slices.Grow(r.users[:0], n)[:n]
	if err := s.Users(r.users, from, to, x); err != nil {
		return err
	}
	if err := s.Anons(r.codes, from, to, x); err != nil {
		return err
	}
	name := []byte(s.Event())
	room := min(len(columns), firstLeaves)
	leaves := make([]event.Leaf, room*len(order))
	r.bytes += len(leaves) * leafBytes
	each(func(row *event.Row, at int) {
		person := segment.KeyPerson(keys[at])
		row.Leaves, leaves = leaves[:0:room], leaves[room:]
		row.Name = name
		row.Person = []byte(id.Name(person))
		row.UserID = id.UserID(person, r.users[at])
		row.AnonymousID = id.AnonymousID(person, r.codes[at])
		row.BelongsTo = id.BelongsTo(person, r.users[at], r.codes[at])
	})
	r.ints = slices.Grow(r.ints[:0], n)[:n]
	if err := s.Received(r.ints, from, to, x); err != nil {
		return err
	}
	each(func(row *event.Row, at int) { row.ReceivedAt = r.ints[at] })
	if err := r.meta(s.Shapes, from, to, each, func(row *event.Row, t []byte) { row.Shape = t }); err != nil {
		return err
	}
	if err := r.meta(s.Sources, from, to, each, func(row *event.Row, t []byte) { row.Source = t }); err != nil {
		return err
	}
	for _, c := range columns {
		if err := r.column(c, from, to, refs, order, rows); err != nil || r.bytes > r.limit {
			return err
		}
	}
	each(func(row *event.Row, _ int) {
		slices.SortFunc(row.Leaves, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	})
	return nil
}

func (r *RowReader) meta(column func() (segment.Column, bool, error), from, to int, each func(func(*event.Row, int)),
	set func(*event.Row, []byte),
) error {
	c, ok, err := column()
	if err != nil || !ok {
		return err
	}
	strs, err := c.Codes(r.codes, from, to, &r.scratch)
	if err != nil {
		return err
	}
	each(func(row *event.Row, at int) {
		if code := r.codes[at]; code != 0 {
			set(row, strs.At(int(code-1)))
		}
	})
	return nil
}

// column adds the values of one column in the rows [from, to) to the events of order.
func (r *RowReader) column(c segment.Column, from, to int, refs []Ref, order []int, rows []*event.Row) error {
	v := &r.values
	if err := c.Read(v, from, to, &r.scratch); err != nil {
		return err
	}
	path, kind := c.Path(), c.Kind()
	for i := 0; i < len(v.Rows) && len(order) > 0; {
		switch row := uint32(refs[order[0]].Row); {
		case v.Rows[i] < row:
			i++
		case v.Rows[i] == row:
			l := event.LeafOfBits(path, kind, v.Bits[i], v.Strings)
			if kind.HasBytes() {
				l.Text = r.keep(l.Text)
			}
			r.add(rows[order[0]], l)
			order = order[1:]
		case c.IsShared():
			order = order[sort.Search(len(order), func(at int) bool { return uint32(refs[order[at]].Row) >= v.Rows[i] }):]
		default:
			order = order[1:]
		}
	}
	return nil
}

// one reads a single row, except for its eventId. person is the ordinal in the segment.
func (r *RowReader) one(s *segment.Section, columns []segment.Column, at int, person uint32, row *event.Row) error {
	id := r.View.Identity
	row.Name, row.Person = []byte(s.Event()), []byte(id.Name(person))
	user, err := s.UserAt(at)
	if err != nil {
		return err
	}
	row.UserID = id.UserID(person, user)
	anon, err := s.AnonAt(at)
	if err != nil {
		return err
	}
	row.AnonymousID = id.AnonymousID(person, anon)
	row.BelongsTo = id.BelongsTo(person, user, anon)
	if row.ReceivedAt, err = s.ReceivedAt(at); err != nil {
		return err
	}
	if row.Shape, err = r.metaAt(s.Shapes, at); err != nil {
		return err
	}
	if row.Source, err = r.metaAt(s.Sources, at); err != nil {
		return err
	}
	for _, c := range columns {
		l, ok, err := r.leaf(c, at)
		if err != nil {
			return err
		}
		if ok {
			r.add(row, l)
		}
	}
	slices.SortFunc(row.Leaves, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	return nil
}

func (r *RowReader) metaAt(column func() (segment.Column, bool, error), at int) ([]byte, error) {
	c, ok, err := column()
	if err != nil || !ok {
		return nil, err
	}
	text, _, err := c.StringAt(at, &r.scratch)
	return text, err
}

func (r *RowReader) leaf(c segment.Column, at int) (l event.Leaf, ok bool, err error) {
	l.Path, l.Kind = c.Path(), c.Kind()
	switch c.Kind() {
	case batch.KindNumber:
		l.Num, err = c.NumberAt(at, &r.scratch)
		return l, l.Num == l.Num, err
	case batch.KindInt:
		var v [1]int64
		var has [1]bool
		err = c.Ints(v[:], has[:], at, at+1, &r.scratch)
		l.Int = v[0]
		return l, has[0], err
	case batch.KindBool, batch.KindNull:
		code, err := c.CodeAt(at)
		l.Bool = code == 2
		return l, code != 0, err
	}
	l.Text, ok, err = c.StringAt(at, &r.scratch)
	l.Text = r.keep(l.Text)
	return l, ok, err
}
