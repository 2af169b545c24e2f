package engine

import (
	"fmt"
	"io"
	"math"
	"slices"
	"sort"
	"strings"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/segment"
	"spoor/segment/batch"
)

// A rowSource provides rows for a new segment: from a part of the memtable or from another segment.
// A segment is built column by column: all sources list their rows, the rows are sorted, and then
// each column is collected from all sources and written.
type rowSource interface {
	// rows appends the rows of the source in order of arrival.
	rows(r *rowSet) error
	// columns lists the columns of the JSON.
	columns() ([]columnKey, error)

	// values appends the values of one of them, with their rows in the segment. Strings get their codes from d.
	values(k columnKey, out *segment.Values, d *dictionary) error

	// Each of these fills in one column; out is in segment order.
	received(out []int64) error
	refs(x *person.Graph, keys []uint64, users, anons []uint32) error
	sources(out []uint32, d *dictionary) error
	shapes(out []uint32, d *dictionary) error
	ids(s *idSet) error
}

type columnKey struct {
	path string
	kind batch.Kind
}

func (k columnKey) compare(o columnKey) int {
	if c := strings.Compare(k.path, o.path); c != 0 {
		return c
	}
	return int(k.kind) - int(o.kind)
}

// rowSet collects the rows of all sources. person maps an ordinal to the current one.
type rowSet struct {
	segment.Rows
	names  map[string]uint32
	person func(uint32) uint32
	// layout is set when all rows are known: row i of the set is row layout.Out[i] of the segment.
	layout *segment.Layout
}

func (r *rowSet) name(name []byte) uint32 {
	i, ok := r.names[string(name)]
	if !ok {
		i = uint32(len(r.Names))
		r.names[string(name)] = i
		r.Names = append(r.Names, string(name))
	}
	return i
}

// dictionary assigns codes to strings in order of appearance, starting at 1.
type dictionary struct {
	codes map[string]uint32
	strs  batch.Strings
	long  int64 // bytes of the strings that assembledRowBytes does not cover
}

func newDictionary() *dictionary { return &dictionary{codes: map[string]uint32{}} }

func (d *dictionary) code(str []byte) uint32 {
	c, ok := d.codes[string(str)]
	if !ok {
		c = uint32(d.strs.Append(str)) + 1
		d.codes[string(str)] = c
		if len(str) > assembledRowBytes {
			d.long += int64(len(str))
		}
	}
	return c
}

// idSet collects the ids of all rows in segment order.
type idSet struct {
	ids      []batch.ID
	isString []bool // nil while all ids are UUIDs
	strs     []byte
}

func (s *idSet) setString(row uint32, hash uint64, str []byte) {
	if s.isString == nil {
		s.isString = make([]bool, len(s.ids))
	}
	s.isString[row] = true
	s.ids[row] = batch.ID{Hi: uint64(len(s.strs))<<16 | uint64(len(str)), Lo: hash}
	s.strs = append(s.strs, str...)
}

// builtSegment describes what buildSegment has written.
type builtSegment struct {
	rows               int
	bytes, longStrings int64 // see fileMeta
}

// buildSegment writes the rows of the sources, oldest first, as a segment. Persons are as in view.
func buildSegment(w io.Writer, inputs []rowSource, x *person.Graph, view *person.GraphSnapshot,
	meta segment.Meta,
) (builtSegment, error) {
	a, err := newSegmentBuilder(inputs, x, view)
	if err != nil || a.n == 0 {
		return builtSegment{}, err
	}
	a.w = segment.NewWriter(w, a.layout)
	for _, fixed := range []segment.NeedKind{
		segment.NeedReceived, segment.NeedRefs, segment.NeedSources, segment.NeedShapes, segment.NeedIDs,
	} {
		if err := a.write(a.w, segment.Need{Of: fixed}); err != nil {
			return builtSegment{}, err
		}
	}
	a.values = segment.Values{Rows: make([]uint32, 0, a.n), Bits: make([]uint64, 0, a.n)}
	for _, k := range a.keys {
		if err := a.column(k, a.holders[k]); err != nil {
			return builtSegment{}, err
		}
	}
	size, err := a.w.Finish(meta)
	return builtSegment{a.n, size, a.longStrings}, err
}

// inMemory returns the rows of some parts of a memtable as a segment, for queries. Only what they read is sorted.
func inMemory(parts []*part, x *person.Graph) (*segment.Reader, error) {
	inputs := make([]rowSource, 0, len(parts))
	for _, p := range parts {
		inputs = append(inputs, newPartSource(p))
	}
	view := x.Snapshot()
	a, err := newSegmentBuilder(inputs, x, view)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, k := range a.keys {
		paths = append(paths, k.path)
	}
	fill := func(w *segment.Writer, need segment.Need) error {
		defer func() { a.values = segment.Values{} }() // the segment may never be asked for another column
		return a.write(w, need)
	}
	return segment.NewInMemory(inMemoryName, a.layout, slices.Compact(paths), segment.Meta{IdentityIndex: view.Merges}, fill)
}

const inMemoryName = "memtable"

// segmentBuilder collects the rows of all sources in the order of a segment, column by column.
type segmentBuilder struct {
	inputs []rowSource
	x      *person.Graph
	layout *segment.Layout
	n      int // rows

	keys    []columnKey // of the columns of the JSON, sorted by path and kind
	holders map[columnKey][]rowSource

	w      *segment.Writer
	values segment.Values // of the current column

	longStrings    int64 // see fileMeta
	allLongStrings int64 // bytes, in all columns
}

func newSegmentBuilder(inputs []rowSource, x *person.Graph, view *person.GraphSnapshot) (*segmentBuilder, error) {
	rows := &rowSet{names: map[string]uint32{}, person: view.Person}
	for _, in := range inputs {
		if err := in.rows(rows); err != nil {
			return nil, err
		}
	}
	if len(rows.Person) > 0 && slices.Max(rows.Person) >= segment.MaxPersons {
		return nil, fmt.Errorf("person %d is beyond the limit of %d, which an earlier version has exceeded; rebuild the project from its archive",
			slices.Max(rows.Person), segment.MaxPersons)
	}
	rows.layout = segment.NewLayout(rows.Rows)
	a := &segmentBuilder{inputs: inputs, x: x, layout: rows.layout, n: len(rows.Time), holders: map[columnKey][]rowSource{}}
	for _, in := range inputs {
		keys, err := in.columns()
		if err != nil {
			return nil, err
		}
		for _, k := range keys {
			a.holders[k] = append(a.holders[k], in)
		}
	}
	for k := range a.holders {
		a.keys = append(a.keys, k)
	}
	slices.SortFunc(a.keys, columnKey.compare)
	return a, nil
}

func (a *segmentBuilder) each(f func(in rowSource) error) error {
	for _, in := range a.inputs {
		if err := f(in); err != nil {
			return err
		}
	}
	return nil
}

// write writes a part of the content.
func (a *segmentBuilder) write(w *segment.Writer, need segment.Need) error {
	a.w = w
	switch need.Of {
	case segment.NeedRefs:
		return a.refs()
	case segment.NeedReceived:
		micros := make([]int64, a.n)
		if err := a.each(func(in rowSource) error { return in.received(micros) }); err != nil {
			return err
		}
		w.Received(micros)
	case segment.NeedSources:
		return a.strs(rowSource.sources, w.Sources)
	case segment.NeedShapes:
		return a.strs(rowSource.shapes, w.Shapes)
	case segment.NeedIDs:
		s := &idSet{ids: make([]batch.ID, a.n)}
		if err := a.each(func(in rowSource) error { return in.ids(s) }); err != nil {
			return err
		}
		w.IDs(s.ids, s.isString, s.strs)
	case segment.NeedPath:
		first := sort.Search(len(a.keys), func(i int) bool { return a.keys[i].path >= need.Path })
		for _, k := range a.keys[first:] {
			if k.path != need.Path {
				break
			}
			if err := a.column(k, a.holders[k]); err != nil {
				return err
			}
		}
	}
	return nil
}

func (a *segmentBuilder) refs() error {
	users, anons := make([]uint32, a.n), make([]uint32, a.n)
	if err := a.each(func(in rowSource) error { return in.refs(a.x, a.layout.Keys, users, anons) }); err != nil {
		return err
	}
	a.w.Users(users)
	a.w.Anons(anons)
	return nil
}

// strings writes a column that every row has.
func (a *segmentBuilder) strs(read func(in rowSource, out []uint32, d *dictionary) error, write func(codes []uint32, strs *batch.Strings)) error {
	d := newDictionary()
	codes := make([]uint32, a.n)
	if err := a.each(func(in rowSource) error { return read(in, codes, d) }); err != nil {
		return err
	}
	write(codes, &d.strs)
	return nil
}

func (a *segmentBuilder) column(k columnKey, holders []rowSource) error {
	if k.kind < batch.KindString || k.kind > batch.KindJSON {
		return fmt.Errorf("build segment: column %s has the unknown kind %d", k.path, k.kind)
	}
	a.values.Reset()
	var d *dictionary
	if k.kind.HasBytes() {
		d = newDictionary()
		a.values.Strings = &d.strs
	}
	for _, in := range holders {
		if err := in.values(k, &a.values, d); err != nil {
			return err
		}
	}
	if d != nil {
		a.allLongStrings += d.long
		a.longStrings = max(a.longStrings, d.long, a.allLongStrings/2)
	}
	a.w.Column(k.path, k.kind, &a.values)
	return a.w.Err()
}

// batchSource provides the rows of a part of the memtable.
type batchSource struct {
	p    *part
	set  *rowSet
	base int     // its first row in the set
	pos  []int32 // by row of the batch: the position among the kept rows, -1 if skipped; nil if none is skipped
}

// newPartSource returns the source of a part of the memtable.
func newPartSource(p *part) rowSource {
	if p.segment != nil {
		return newSegmentSource(p.segment, nil, piece{},
			func(*segment.Section) (*erasure.Drop, error) { return &erasure.Drop{}, nil })
	}
	return &batchSource{p: p}
}

func (in *batchSource) rows(r *rowSet) error {
	in.set, in.base = r, len(r.Time)
	b := in.p.b
	names := make([]uint32, b.Names.Dict.Len())
	for i := range names {
		names[i] = r.name(b.Names.Dict.At(i))
	}
	if in.p.skip != nil {
		in.pos = make([]int32, b.N)
	}
	kept := int32(0)
	for i := range b.N {
		if in.pos != nil {
			if in.p.skip[i] {
				in.pos[i] = -1
				continue
			}
			in.pos[i] = kept
		}
		kept++
		r.Name = append(r.Name, names[b.Names.Row[i]-1])
		r.Person = append(r.Person, r.person(in.p.person[i]))
		r.Time = append(r.Time, b.Times[i])
	}
	return nil
}

// each calls f with the kept rows and their rows in the segment.
func (in *batchSource) each(f func(row int, out uint32)) {
	for i := range in.p.b.N {
		if out, ok := in.out(i); ok {
			f(i, out)
		}
	}
}

func (in *batchSource) out(row int) (uint32, bool) {
	if in.pos != nil {
		if in.pos[row] < 0 {
			return 0, false
		}
		row = int(in.pos[row])
	}
	return in.set.layout.Out[in.base+row], true
}

func (in *batchSource) columns() ([]columnKey, error) {
	cols := in.p.b.Columns
	keys := make([]columnKey, len(cols))
	for i := range cols {
		keys[i] = columnKey{cols[i].Path, cols[i].Kind}
	}
	return keys, nil
}

func (in *batchSource) values(k columnKey, out *segment.Values, d *dictionary) error {
	cols := in.p.b.Columns
	c := &cols[sort.Search(len(cols), func(i int) bool { return k.compare(columnKey{cols[i].Path, cols[i].Kind}) <= 0 })]
	var remap []uint32
	if c.Codes != nil {
		remap = make([]uint32, c.Dict.Len())
	}
	for i := range c.Len(in.p.b.N) {
		row, ok := in.out(c.Row(i))
		if !ok {
			continue
		}
		bits := uint64(1) // false or null
		switch {
		case d != nil && c.Codes != nil:
			code := c.Codes[i]
			if remap[code] == 0 {
				remap[code] = d.code(c.Dict.At(int(code)))
			}
			bits = uint64(remap[code])
		case d != nil:
			bits = uint64(d.code(c.Dict.At(i)))
		case k.kind == batch.KindNumber:
			bits = math.Float64bits(c.Nums[i])
		case k.kind == batch.KindInt:
			bits = uint64(c.Ints[i])
		case k.kind == batch.KindBool && c.Bools[i]:
			bits = 2
		}
		out.Add(row, bits)
	}
	return nil
}

func (in *batchSource) received(out []int64) error {
	in.each(func(_ int, o uint32) { out[o] = in.p.b.ReceivedAt })
	return nil
}

func (in *batchSource) refs(x *person.Graph, keys []uint64, users, anons []uint32) error {
	x.RLock()
	defer x.RUnlock()
	in.each(func(row int, o uint32) {
		person := segment.KeyPerson(keys[o])
		if u := in.p.user[row]; u != 0 {
			users[o] = x.UserRef(person, u-1)
		}
		if a := in.p.anon[row]; a != 0 {
			anons[o] = x.AnonRef(person, a-1)
		}
	})
	return nil
}

func (in *batchSource) sources(out []uint32, d *dictionary) error {
	return in.byRow(&in.p.b.Sources, out, d)
}

func (in *batchSource) shapes(out []uint32, d *dictionary) error {
	return in.byRow(&in.p.b.Shapes, out, d)
}

func (in *batchSource) byRow(c *batch.Codes, out []uint32, d *dictionary) error {
	remap := make([]uint32, c.Dict.Len()+1)
	in.each(func(row int, o uint32) {
		code := c.Row[row]
		if code != 0 && remap[code] == 0 {
			remap[code] = d.code(c.Dict.At(int(code - 1)))
		}
		out[o] = remap[code]
	})
	return nil
}

func (in *batchSource) ids(s *idSet) error {
	b := in.p.b
	in.each(func(row int, o uint32) {
		if isString(b, row) {
			s.setString(o, b.IDs[row].Lo, idString(b, row))
		} else {
			s.ids[o] = b.IDs[row]
		}
	})
	return nil
}
