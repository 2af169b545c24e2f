package segment

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"slices"

	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// A column of its own costs an entry in the directory, and a step for each row of its section, with or without a value. That is
// wasted on a property that few events have, and there is no end to them if an app puts IDs into names. So the rare columns of a
// section share one region, which lists only the values, like the shared data of ClickHouse's JSON type. Section.Columns returns
// them like any other column.
//
// A column is rare in a section unless its values pay for both costs. Rare columns still get their own place while there are few
// of them, so the cost of a file is at most a constant plus a multiple of its values.
const (
	minOwnValues    = 32   // values that pay for an entry in the directory
	maxRowsPerValue = 64   // rows that a value pays for
	bytesPerValue   = 64   // of a string, which count as one more value
	maxRareColumns  = 8192 // with their own place, in a file
	maxOwnColumns   = 256  // of a section, from which on rare ones are shared
)

// Values are the values of a column, without the rows that have none.
type Values struct {
	Rows []uint32
	// Bits has the value of each of Rows: the bits of a float64 or an int64, or a code as Column.Codes returns it.
	Bits    []uint64
	Strings *batch.Strings // that the codes of a kind with text refer to
}

// Reset removes all values and keeps the memory.
func (v *Values) Reset() { *v = Values{Rows: v.Rows[:0], Bits: v.Bits[:0]} }

// Add appends a value.
func (v *Values) Add(row uint32, bits uint64) {
	v.Rows = append(v.Rows, row)
	v.Bits = append(v.Bits, bits)
}

// Text returns value i of a kind with text. The bytes must not be modified.
func (v *Values) Text(i int) []byte { return v.Strings.At(int(v.Bits[i] - 1)) }

// sharedColumns are the rare columns of a section:
//
//	region  | uvarint columns | lane of paths, ascending | texts: an entry for each column |
//	entry   | kind u8 | form u8 | per value: uvarint distance to the previous row, or to 0 | value |
//	value   uvarint code, or uvarint length and text, or the 8 bytes of a number or an integer
type sharedColumns struct {
	paths   []uint32
	entries batch.Strings
}

// sorted returns a copy in the order of paths.
func (s *sharedColumns) sorted() *sharedColumns {
	order := make([]int, len(s.paths))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(s.paths[a], s.paths[b]), a-b) })
	out := &sharedColumns{}
	for _, i := range order {
		out.paths = append(out.paths, s.paths[i])
		out.entries.Append(s.entries.At(i))
	}
	return out
}

// sharing is what a Writer needs to tell rare columns from others.
type sharing struct {
	sectionOf []uint32 // by row
	weights   []int    // of the current column, by section; all zero between columns
	own       []int    // sections in which it has its own place; nil means all
	rare      int      // rare columns that got their own place
	paths     []uint32 // by path: 1 if a section has it among its shared columns
	columns   int      // shared ones, in all sections
}

// spans returns the sections that the current column is written for.
func (w *Writer) spans() iter.Seq2[int, Span] {
	return func(yield func(int, Span) bool) {
		n := len(w.sharing.own)
		if w.sharing.own == nil {
			n = len(w.layout.Sections)
		}
		for s := range n {
			if w.sharing.own != nil {
				s = w.sharing.own[s]
			}
			if !yield(s, w.layout.Sections[s]) {
				return
			}
		}
	}
}

// Column writes the values of a path and kind, whose rows may be in any order. It takes time in proportion to their number,
// however many rows the segment has.
func (w *Writer) Column(path string, kind batch.Kind, v *Values) {
	if len(v.Rows) == 0 || kind.HasBytes() && !w.fitsStrings(path, v.Strings) {
		return
	}
	rare := w.divide(v)
	form := byte(formCodes)
	switch kind {
	case batch.KindNumber:
		form = formNumbers
		numbers := absent(w, &w.dense.numbers, math.NaN())
		for i, row := range v.Rows {
			numbers[row] = math.Float64frombits(v.Bits[i])
		}
		w.Numbers(path, numbers)
	case batch.KindInt:
		form = formInts
		ints, has := absent(w, &w.dense.ints, 0), absent(w, &w.dense.has, false)
		for i, row := range v.Rows {
			ints[row], has[row] = int64(v.Bits[i]), true
		}
		w.Ints(path, ints, has)
	default:
		codes := absent(w, &w.dense.codes, 0)
		for i, row := range v.Rows {
			codes[row] = uint32(v.Bits[i])
		}
		if kind.HasBytes() {
			form = w.text(path, kind, codes, v.Strings, rare.Bits)
		} else {
			w.codes(path, kind, codes, form)
		}
	}
	w.sharing.own = nil
	w.share(path, kind, form, &rare)
}

// absent returns a buffer by row, without values in the sections of the current column.
func absent[T any](w *Writer, buffer *[]T, none T) []T {
	*buffer = grow(*buffer, len(w.layout.Keys))
	for _, span := range w.spans() {
		rows := (*buffer)[span.From:span.To]
		for i := range rows {
			rows[i] = none
		}
	}
	return *buffer
}

// divide chooses the sections in which a column has its own place, and returns its values in the others, by row.
func (w *Writer) divide(v *Values) (rare Values) {
	const commonShare = 8 // a column that one row in so many has is not worth a look at each section
	x, sections := &w.sharing, w.layout.Sections
	if len(v.Rows) >= max(len(w.layout.Keys)/commonShare, len(sections)*minOwnValues) {
		return rare
	}
	if x.sectionOf == nil {
		x.sectionOf, x.weights = make([]uint32, len(w.layout.Keys)), make([]int, len(sections))
		for s, span := range sections {
			for row := span.From; row < span.To; row++ {
				x.sectionOf[row] = uint32(s)
			}
		}
	}
	var touched []int
	for i, row := range v.Rows {
		s := x.sectionOf[row]
		if x.weights[s] == 0 {
			touched = append(touched, int(s))
		}
		x.weights[s]++
		if v.Strings != nil {
			x.weights[s] += len(v.Text(i)) / bytesPerValue
		}
	}
	slices.Sort(touched)
	x.own = []int{}
	for _, s := range touched {
		if x.weights[s] < max(minOwnValues, w.sections[s].rows/maxRowsPerValue) {
			if x.rare >= maxRareColumns>>w.shrink || len(w.sections[s].columns) >= maxOwnColumns {
				continue
			}
			x.rare++
		}
		x.own = append(x.own, s)
		x.weights[s] = 0
	}
	if len(x.own) == len(touched) {
		return rare
	}
	var order []uint64 // row, and position in v
	for i, row := range v.Rows {
		if x.weights[x.sectionOf[row]] > 0 {
			order = append(order, uint64(row)<<32|uint64(i))
		}
	}
	slices.Sort(order)
	rare.Strings = v.Strings
	for _, at := range order {
		rare.Add(uint32(at>>32), v.Bits[uint32(at)])
		x.weights[x.sectionOf[at>>32]] = 0
	}
	return rare
}

// share adds values, which are sorted by row, to the shared columns of their sections.
func (w *Writer) share(path string, kind batch.Kind, form byte, v *Values) {
	for i := 0; i < len(v.Rows); {
		s := w.sharing.sectionOf[v.Rows[i]]
		entry := append(w.block[:0], byte(kind), form)
		span := w.layout.Sections[s]
		for last := uint32(span.From); i < len(v.Rows) && int(v.Rows[i]) < span.To; i++ {
			entry = binary.AppendUvarint(entry, uint64(v.Rows[i]-last))
			last = v.Rows[i]
			switch form {
			case formPlain:
				entry = encoding.AppendPrefixed(entry, v.Text(i))
			case formNumbers, formInts:
				entry = binary.LittleEndian.AppendUint64(entry, v.Bits[i])
			default:
				entry = binary.AppendUvarint(entry, v.Bits[i])
			}
		}
		w.block = entry[:0]
		dir := &w.sections[s]
		if dir.shared == nil {
			dir.shared = &sharedColumns{}
		}
		number := w.path(path)
		dir.shared.paths = append(dir.shared.paths, number)
		dir.shared.entries.Append(entry)
		w.fits("bytes of rare properties in a section", len(dir.shared.entries.Bytes), encoding.MaxStringBytes)
		w.sharing.paths[number] = 1
		w.sharing.columns++
	}
}

// writeShared writes the region of the shared columns of a section.
func (w *Writer) writeShared(s *sharedColumns) ref {
	if !slices.IsSorted(s.paths) {
		s = s.sorted()
	}
	lengths := make([]uint32, len(s.paths))
	for i := range lengths {
		lengths[i] = uint32(len(s.entries.At(i)))
	}
	b := encoding.AppendLane(binary.AppendUvarint(nil, uint64(len(s.paths))), s.paths, false)
	return w.region(w.comp.AppendStrings(b, lengths, s.entries.Bytes))
}

// sharedOf returns the shared columns of a section, or nil.
func (r *Reader) sharedOf(d *sectionDir) (*sharedColumns, error) {
	if d.sharedRef.len == 0 {
		return d.shared, nil
	}
	k := cacheKey{r.file, d.sharedRef.off}
	if v, ok := r.cache.get(k); ok {
		return v.decoded.(*sharedColumns), nil
	}
	b, err := r.region(d.sharedRef)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, err)
	}
	l := encoding.NewLane(b)
	s := &sharedColumns{paths: make([]uint32, l.Count(min(r.shared, len(r.paths)*int(batch.KindJSON))))}
	if err = encoding.ReadInts(l, s.paths); err == nil {
		s.entries.Off, s.entries.Bytes, err = r.comp.ReadStrings(l, len(s.paths))
	}
	hasEmpty := len(slices.Compact(slices.Clone(s.entries.Off))) != len(s.paths)+1
	if err != nil || hasEmpty || len(s.paths) == 0 || !slices.IsSorted(s.paths) || int(s.paths[len(s.paths)-1]) >= len(r.paths) {
		return nil, fmt.Errorf("read segment %s: %w", r.name, corrupt("shared columns at %d", d.sharedRef.off))
	}
	if r.held.Load() == nil {
		r.cache.set(k, cached{decoded: s, bytes: uint32(8*len(s.paths) + len(s.entries.Bytes))})
	}
	return s, nil
}

// appendShared appends the shared columns of the paths [from, to).
func (s *Section) appendShared(dst []Column, d *sectionDir, from, to uint32) ([]Column, error) {
	shared, err := s.r.sharedOf(d)
	if shared == nil {
		return dst, err
	}
	first, _ := slices.BinarySearch(shared.paths, from)
	end, _ := slices.BinarySearch(shared.paths, to)
	for i := first; i < end; i++ {
		c, err := s.sharedColumn(shared, i)
		if err != nil {
			return nil, err
		}
		dst = append(dst, c)
	}
	return dst, nil
}

func (s *Section) sharedColumn(shared *sharedColumns, i int) (Column, error) {
	c := &column{path: shared.paths[i], min: math.Inf(1), max: math.Inf(-1)}
	if !c.parseShared(shared.entries.At(i), s.rows) {
		return Column{}, fmt.Errorf("read segment %s: %w", s.r.name, corrupt("shared column %s of %s", s.r.paths[c.path], s.name))
	}
	return Column{s, c}, nil
}

// parseShared fills in a column from its entry, and reports whether that is valid.
func (c *column) parseShared(entry []byte, rows int) bool {
	if len(entry) <= 2 {
		return false
	}
	c.kind, c.form, c.shared = batch.Kind(entry[0]), entry[1], entry[2:]
	valid, last := true, -1
	switch c.kind {
	case batch.KindNumber:
		valid = c.form == formNumbers
	case batch.KindInt:
		valid = c.form == formInts
	case batch.KindBool, batch.KindNull:
		valid = c.form == formCodes
	default:
		valid = c.kind.HasBytes() && (c.form == formDict || c.form == formPlain)
	}
	err := c.eachShared(0, math.MaxInt, func(row int, bits uint64, _ []byte) {
		valid = valid && row > last && row < rows && (c.form != formCodes || bits == 1 || bits == 2 && c.kind == batch.KindBool)
		last = row
		c.present++
		if c.form == formNumbers {
			c.min, c.max = min(c.min, math.Float64frombits(bits)), max(c.max, math.Float64frombits(bits))
		}
	})
	return valid && err == nil
}

// eachShared calls f with the values of a shared column in the rows [from, to): a text in place, or the bits of any other.
func (c *column) eachShared(from, to int, f func(row int, bits uint64, text []byte)) error {
	l := encoding.NewLane(c.shared)
	for row := 0; len(l.Rest()) > 0 && l.Err() == nil; {
		if row += l.Count(math.MaxInt32); row >= to {
			break
		}
		var bits uint64
		var text []byte
		switch c.form {
		case formPlain:
			text = l.Prefixed()
		case formNumbers, formInts:
			if b := l.Bytes(8); b != nil {
				bits = binary.LittleEndian.Uint64(b)
			}
		default:
			bits = l.Uvarint()
		}
		if row >= from {
			f(row, bits, text)
		}
	}
	return l.Err()
}

// IsShared reports whether the column is a rare one, for which Read is much faster than the methods that fill in every row.
func (c Column) IsShared() bool { return c.c.shared != nil }

// Read replaces v by the values of the rows [from, to), in ascending order.
func (c Column) Read(v *Values, from, to int, x *Scratch) (err error) {
	v.Reset()
	if c.IsShared() {
		return c.readShared(v, from, to)
	}
	n := to - from
	rows, bits, found := grow(v.Rows, n), grow(v.Bits, n), 0
	switch d := &x.dense; c.c.form {
	case formNumbers:
		d.numbers = grow(d.numbers, n)
		err = c.Numbers(d.numbers, from, to, x)
		for i, number := range d.numbers {
			if number == number {
				rows[found], bits[found] = uint32(from+i), math.Float64bits(number)
				found++
			}
		}
	case formInts:
		d.ints, d.has = grow(d.ints, n), grow(d.has, n)
		err = c.Ints(d.ints, d.has, from, to, x)
		for i, has := range d.has {
			if has {
				rows[found], bits[found] = uint32(from+i), uint64(d.ints[i])
				found++
			}
		}
	default:
		d.codes = grow(d.codes, n)
		v.Strings, err = c.Codes(d.codes, from, to, x)
		for i, code := range d.codes {
			rows[found], bits[found] = uint32(from+i), uint64(code)
			found += int(min(code, 1))
		}
	}
	v.Rows, v.Bits = rows[:found], bits[:found]
	return err
}

// dense has buffers with an element for each row.
type dense struct {
	codes   []uint32
	numbers []float64
	ints    []int64
	has     []bool
}

func (c Column) readShared(v *Values, from, to int) (err error) {
	if v.Strings, err = c.Dict(); err != nil {
		return err
	}
	if c.c.form == formPlain {
		v.Strings = &batch.Strings{Off: []uint32{0}}
	}
	_ = c.c.eachShared(from, to, func(row int, bits uint64, text []byte) { // parseShared has checked it
		if c.c.form == formPlain {
			bits = uint64(v.Strings.Append(text)) + 1
		} else if c.c.form == formDict && bits-1 >= uint64(v.Strings.Len()) {
			err = fmt.Errorf("read segment %s: %w", c.s.r.name, corrupt("code %d of %d", bits, v.Strings.Len()))
			return
		}
		if !c.isBlank(row) {
			v.Add(uint32(row), bits)
		}
	})
	return err
}

// spreadShared reads the rows [from, to) of a shared column into dst.
func spreadShared[T any](c Column, dst []T, from, to int, none T, of func(bits uint64) T) (*batch.Strings, error) {
	for i := range dst[:to-from] {
		dst[i] = none
	}
	var v Values
	err := c.readShared(&v, from, to)
	for i, row := range v.Rows {
		dst[int(row)-from] = of(v.Bits[i])
	}
	return v.Strings, err
}
