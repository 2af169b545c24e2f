package segment

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"spoor/index"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Section holds the events of one day and event name, sorted by person and time.
type Section struct {
	r                *Reader
	number           int32 // in r.sections
	day              int32
	name             string
	rows, distinct   int
	first            int
	minTime, maxTime int64
	unit             uint64
	personsRef       ref
	dirRef           ref

	dir     atomic.Pointer[sectionDir]
	persons atomic.Pointer[index.Persons]
	hidden  atomic.Pointer[[]string]

	ownBlanks atomic.Pointer[sectionBlanks]
}

// Day returns the UTC day.
func (s *Section) Day() int32 { return s.day }

// Event returns the event name.
func (s *Section) Event() string { return s.name }

// Rows returns the number of events.
func (s *Section) Rows() int { return s.rows }

// BlockRows is the number of rows of a block, the unit of decoding.
const BlockRows = blockRows

// Blocks returns the number of blocks.
func (s *Section) Blocks() int { return blocksOf(s.rows) }

// DistinctPersons returns the number of persons when the section was written, before later merges
// of persons.
func (s *Section) DistinctPersons() int { return s.distinct }

// FirstRow returns the position of the section's first row in the file.
func (s *Section) FirstRow() int { return s.first }

// MinTime returns the earliest time of an event.
func (s *Section) MinTime() int64 { return s.minTime }

// MaxTime returns the latest time of an event.
func (s *Section) MaxTime() int64 { return s.maxTime }

// Reader returns the file of the section.
func (s *Section) Reader() *Reader { return s.r }

// Persons returns the persons when the section was written.
func (s *Section) Persons() (*index.Persons, error) {
	return s.r.personSet(s.personsRef, &s.persons, part{sectionPersons, s.number})
}

// directory loads the columns and the block index.
func (s *Section) directory() (*sectionDir, error) {
	if d := s.dir.Load(); d != nil {
		return d, nil
	}
	b, err := s.r.describing(s.dirRef)
	if err != nil {
		return nil, err
	}
	l := encoding.NewLane(b)
	d := &sectionDir{firstKeys: make([]uint64, blocksOf(s.rows))}
	_ = encoding.ReadInts(l, d.firstKeys)
	d.columns = make([]column, l.Count(len(b)))
	for i := range d.columns {
		c := &d.columns[i]
		readColumn(l, c, s.rows)
		if s.r.version > 1 && counted(c.kind, c.form) {
			readValues(l, c, s.rows)
		}
		if l.Err() == nil && (len(c.pages) != pagesOf(s.rows) || c.kind < kindReceived &&
			int(c.path) >= len(s.r.paths)) {
			return nil, fmt.Errorf("read segment %s: %w", s.r.name, corrupt("column %d of %s", i, s.name))
		}
	}
	if s.r.shared > 0 && len(l.Rest()) > 0 {
		d.sharedRef = readRef(l)
	}
	if l.Err() != nil || len(d.columns) == 0 || d.columns[0].kind != kindKeys {
		return nil, fmt.Errorf("read segment %s: %w", s.r.name, corrupt("columns of %s", s.name))
	}
	d.indexPaths(s)
	if s.dir.CompareAndSwap(nil, d) {
		s.r.cache.keep(s.r, part{sectionColumns, s.number}, d.bytes())
	}
	return d, nil
}

// indexPaths prepares the search for the columns of a path, which a query does several times for each section.
func (d *sectionDir) indexPaths(s *Section) {
	d.byPath = make([]Column, 0, len(d.columns))
	for i := range d.columns {
		if d.columns[i].kind < kindReceived {
			d.byPath = append(d.byPath, Column{s, &d.columns[i]})
		}
	}
	slices.SortStableFunc(d.byPath, func(a, b Column) int { return cmp.Compare(a.c.path, b.c.path) })
	d.paths = make([]uint32, len(d.byPath))
	for i, c := range d.byPath {
		d.paths[i] = c.c.path
	}
}

// Keys reads the keys of the rows [from, to) into dst, which has that length.
func (s *Section) Keys(dst []uint64, from, to int, x *Scratch) error {
	d, err := s.directory()
	if err != nil {
		return err
	}
	if held := x.held.rows(s, from, to); held != nil {
		copy(dst, held)
		return nil
	}
	return s.r.eachBlock(&d.columns[0], s.rows, from, to, func(b []byte, first, n int) error {
		x.KeyBlocks++
		out := into(dst, &x.block, from, to, first, n)
		if err := x.keys.readBlock(out, b, s.unit); err != nil {
			return err
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// RowPersons reads the persons of the rows [from, to), as they were written, into dst, which has that length. It takes less
// time than Keys.
func (s *Section) RowPersons(dst []uint32, from, to int, x *Scratch) error {
	d, err := s.directory()
	if err != nil {
		return err
	}
	return s.r.eachBlock(&d.columns[0], s.rows, from, to, func(b []byte, first, n int) error {
		x.KeyBlocks++
		out := into(dst, &x.codes, from, to, first, n)
		if err := readPersons(out, b); err != nil {
			return err
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// into returns where to decode a block of n rows that starts at row first: directly in dst if the
// whole block is within [from, to), otherwise in spare.
func into[T any](dst []T, spare *[]T, from, to, first, n int) []T {
	if first >= from && first+n <= to {
		return dst[first-from : first-from+n]
	}
	*spare = grow(*spare, n)
	return *spare
}

// back copies the rows in [from, to) from spare.
func back[T any](dst, block []T, from, to, first, n int) {
	if first >= from && first+n <= to {
		return
	}
	lo, hi := max(first, from), min(first+n, to)
	copy(dst[lo-from:hi-from], block[lo-first:hi-first])
}

// meta returns a column that does not come from the event's JSON, or nil if no row has it.
func (s *Section) meta(kind batch.Kind) (*column, error) {
	if err := s.r.loadMeta(kind); err != nil {
		return nil, err
	}
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	for i := range d.columns {
		if d.columns[i].kind == kind {
			return &d.columns[i], nil
		}
	}
	return nil, nil
}

// Received reads the times of receipt of the rows [from, to).
func (s *Section) Received(dst []int64, from, to int, x *Scratch) error {
	c, err := s.meta(kindReceived)
	if err != nil || c == nil {
		return err
	}
	return s.r.eachBlock(c, s.rows, from, to, func(b []byte, first, n int) error {
		l := encoding.NewLane(b)
		unit := int64(1)
		if l.Byte() == 1 {
			unit = 1000
		}
		x.Blocks++
		out := into(dst, &x.ints, from, to, first, n)
		if err := encoding.ReadInts(l, out); err != nil {
			return corrupt("receivedAt")
		}
		for i := range out {
			out[i] *= unit
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// Users reads the references to the userIds of the rows [from, to), 0 for none.
func (s *Section) Users(dst []uint32, from, to int, x *Scratch) error {
	return s.metaCodes(kindUser, dst, from, to, x)
}

// Anons reads the references to the anonymousIds of the rows [from, to), 0 for none.
func (s *Section) Anons(dst []uint32, from, to int, x *Scratch) error {
	return s.metaCodes(kindAnon, dst, from, to, x)
}

func (s *Section) metaCodes(kind batch.Kind, dst []uint32, from, to int, x *Scratch) error {
	c, err := s.meta(kind)
	if err != nil || c == nil {
		clear(dst)
		return err
	}
	return s.codes(c, dst, from, to, x)
}

func (s *Section) codes(c *column, dst []uint32, from, to int, x *Scratch) error {
	return s.r.eachBlock(c, s.rows, from, to, func(b []byte, first, n int) error {
		x.Blocks++
		out := into(dst, &x.codes, from, to, first, n)
		if err := encoding.ReadInts(encoding.NewLane(b), out); err != nil {
			return corrupt("codes of column %d", c.path)
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// Sources returns the column of event sources.
func (s *Section) Sources() (Column, bool, error) { return s.metaColumn(kindSource) }

// Shapes returns the column that records how events were written, see batch.Batch.
func (s *Section) Shapes() (Column, bool, error) { return s.metaColumn(kindShape) }

func (s *Section) metaColumn(kind batch.Kind) (Column, bool, error) {
	c, err := s.meta(kind)
	return Column{s, c}, c != nil, err
}

// Columns returns the columns of a path, one for each kind of value. The slice is shared and must not be changed.
func (s *Section) Columns(path string) ([]Column, error) {
	if s.IsHidden(path) {
		return nil, nil
	}
	b, err := s.blanks()
	if err != nil {
		return nil, err
	}
	if b != nil {
		return b.columnsOf(s, path)
	}
	return s.StoredColumns(path)
}

// StoredColumns is Columns including hidden columns and blank values.
func (s *Section) StoredColumns(path string) ([]Column, error) {
	idx, ok := s.r.pathIdx[path]
	if !ok {
		return nil, nil
	}
	if err := s.r.loadPath(path); err != nil {
		return nil, err
	}
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	first, _ := slices.BinarySearch(d.paths, idx)
	end := first
	for end < len(d.paths) && d.paths[end] == idx {
		end++
	}
	own := d.byPath[first:end:end]
	if d.shared == nil && (d.sharedRef.len == 0 || s.r.isShared[idx] == 0) {
		return own, nil
	}
	return s.appendShared(own, d, idx, idx+1)
}

// AllColumns returns the columns of all paths.
func (s *Section) AllColumns() ([]Column, error) {
	all, err := s.AllStoredColumns()
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(c Column) bool { return s.IsHidden(c.Path()) })
	b, err := s.blanks()
	if b == nil {
		return all, err
	}
	var shown []Column
	for _, stored := range all {
		columns, err := b.columnsOf(s, stored.Path())
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(columns, func(c Column) bool { return c.Kind() == stored.Kind() }); i >= 0 {
			shown = append(shown, columns[i])
		}
	}
	return shown, nil
}

// AllStoredColumns is AllColumns including hidden columns and blank values.
func (s *Section) AllStoredColumns() ([]Column, error) {
	list, err := s.ListStoredColumns()
	if err != nil {
		return nil, err
	}
	out := make([]Column, list.Len())
	for i := range out {
		if out[i], err = list.At(i); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// ColumnList has the columns of AllStoredColumns in a fraction of their memory, for those who hold the columns of many sections.
type ColumnList struct {
	s      *Section
	own    []Column
	shared sharedColumns
}

// ListStoredColumns returns the columns of all paths, including hidden columns and blank values.
func (s *Section) ListStoredColumns() (ColumnList, error) {
	if err := s.r.load(Need{Of: needAllPaths}); err != nil {
		return ColumnList{}, err
	}
	d, err := s.directory()
	if err != nil {
		return ColumnList{}, err
	}
	list := ColumnList{s: s, own: d.byPath}
	shared, err := s.r.sharedOf(d)
	if shared != nil {
		list.shared = *shared
	}
	return list, err
}

// Len returns the number of columns.
func (l *ColumnList) Len() int { return len(l.own) + len(l.shared.paths) }

// Key returns the path and kind of column i.
func (l *ColumnList) Key(i int) (path string, kind batch.Kind) {
	if i < len(l.own) {
		return l.own[i].Path(), l.own[i].Kind()
	}
	i -= len(l.own)
	return l.s.r.paths[l.shared.paths[i]], batch.Kind(l.shared.entries.At(i)[0])
}

// At returns column i.
func (l *ColumnList) At(i int) (Column, error) {
	if i < len(l.own) {
		return l.own[i], nil
	}
	return l.s.sharedColumn(&l.shared, i-len(l.own))
}

// Column is a column of a section.
type Column struct {
	s *Section
	c *column
}

// Path returns the column's path.
func (c Column) Path() string { return c.s.r.paths[c.c.path] }

// Kind returns the type of its values.
func (c Column) Kind() batch.Kind { return c.c.kind }

// Present returns the number of rows with a value.
func (c Column) Present() int { return c.c.present }

// Bounds returns the smallest and largest value of a column of numbers.
func (c Column) Bounds() (lo, hi float64) { return c.c.min, c.c.max }

// Dict returns the dictionary of a text column, or nil if its strings are stored inline.
func (c Column) Dict() (*batch.Strings, error) {
	if c.c.form != formDict {
		return nil, nil
	}
	return c.s.r.dict(c.c.path, c.c.kind)
}

// Codes reads the rows [from, to). For text: 0 for no value, otherwise 1 + index into the returned
// strings. For booleans: 0 for no value, 1 false, 2 true. For nulls: 0 or 1.
func (c Column) Codes(dst []uint32, from, to int, x *Scratch) (*batch.Strings, error) {
	if c.IsShared() {
		return spreadShared(c, dst, from, to, 0, func(bits uint64) uint32 { return uint32(bits) })
	}
	if c.c.blank != nil {
		return c.c.blank.codes(dst, from, to, x)
	}
	switch c.c.form {
	case formCodes:
		return nil, c.s.codes(c.c, dst, from, to, x)
	case formDict:
		dict, err := c.Dict()
		if err != nil {
			return nil, err
		}
		if err := c.s.codes(c.c, dst, from, to, x); err != nil {
			return nil, err
		}
		limit, most := uint32(dict.Len()), encoding.Greatest(dst[:to-from])
		if most > limit {
			return nil, fmt.Errorf("read segment %s: %w", c.s.r.name, corrupt("code %d of %d", most, limit))
		}
		return dict, nil
	case formPlain:
		return c.plain(dst, from, to, x)
	}
	return nil, corrupt("column of form %d has no codes", c.c.form)
}

func (c Column) plain(dst []uint32, from, to int, x *Scratch) (*batch.Strings, error) {
	strs := &batch.Strings{Off: []uint32{0}}
	err := c.s.r.eachBlock(c.c, c.s.rows, from, to, func(b []byte, first, n int) error {
		x.Blocks++
		l := encoding.NewLane(b)
		x.codes = grow(x.codes, n)
		if encoding.ReadInts(l, x.codes) != nil {
			return corrupt("presence of column %d", c.c.path)
		}
		present := 0
		for _, has := range x.codes {
			present += int(has & 1)
		}
		block, err := c.s.r.blockStrings(c.c, l, first, present)
		if err != nil {
			return err
		}
		if strs.Len() == 0 && first >= from && first+n <= to { // the usual case: a whole block
			*strs = batch.Strings{Off: slices.Clip(block.Off), Bytes: slices.Clip(block.Bytes)} // others use it, too
			code := uint32(0)
			out := dst[first-from : first-from+n]
			for i, has := range x.codes {
				code += has & 1
				out[i] = code * (has & 1)
			}
			return nil
		}
		at := 0
		for i, has := range x.codes {
			row := first + i
			if row >= from && row < to {
				dst[row-from] = 0
			}
			if has&1 == 0 {
				continue
			}
			if row >= from && row < to {
				strs.Append(block.At(at))
				dst[row-from] = uint32(strs.Len())
			}
			at++
		}
		return nil
	})
	return strs, err
}

// Numbers reads the rows [from, to) of a column of numbers. Rows without a value are NaN.
func (c Column) Numbers(dst []float64, from, to int, x *Scratch) error {
	if c.c.form != formNumbers {
		return corrupt("column of form %d has no numbers", c.c.form)
	}
	if c.IsShared() {
		_, err := spreadShared(c, dst, from, to, math.NaN(), math.Float64frombits)
		return err
	}
	if c.c.blank != nil {
		return c.c.blank.numbers(dst, from, to, x)
	}
	return c.s.r.eachBlock(c.c, c.s.rows, from, to, func(b []byte, first, n int) error {
		l := encoding.NewLane(b)
		x.Blocks++
		out := into(dst, &x.floats, from, to, first, n)
		present, err := readPresence(l, n, x)
		if err != nil {
			return err
		}
		if encoding.ReadFloats(l, out[:present], &x.ints) != nil {
			return corrupt("numbers of column %d", c.c.path)
		}
		if present < n {
			spread(out, x.codes, present, math.NaN())
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// Ints reads the rows [from, to) of a column of big integers, and which rows have a value.
func (c Column) Ints(dst []int64, has []bool, from, to int, x *Scratch) error {
	if c.c.form != formInts {
		return corrupt("column of form %d has no integers", c.c.form)
	}
	if c.IsShared() {
		_, _ = spreadShared(c, has, from, to, false, func(uint64) bool { return true }) // fails like the next call
		_, err := spreadShared(c, dst, from, to, 0, func(bits uint64) int64 { return int64(bits) })
		return err
	}
	if c.c.blank != nil {
		return c.c.blank.ints(dst, has, from, to, x)
	}
	var spare []int64
	return c.s.r.eachBlock(c.c, c.s.rows, from, to, func(b []byte, first, n int) error {
		l := encoding.NewLane(b)
		x.Blocks++
		out := into(dst, &spare, from, to, first, n)
		present, err := readPresence(l, n, x)
		if err != nil {
			return err
		}
		if encoding.ReadInts(l, out[:present]) != nil {
			return corrupt("integers of column %d", c.c.path)
		}
		if present < n {
			spread(out, x.codes, present, 0)
		}
		for i := max(first, from); i < min(first+n, to); i++ {
			has[i-from] = present == n || x.codes[i-first] != 0
		}
		back(dst, out, from, to, first, n)
		return nil
	})
}

// readPresence reads which of n rows have a value into x.codes, unless all have one.
func readPresence(l *encoding.Lane, n int, x *Scratch) (present int, err error) {
	x.codes = grow(x.codes, n)
	if l.SkipConst(1) { // the usual case
		return n, nil
	}
	if encoding.ReadInts(l, x.codes) != nil {
		return 0, corrupt("presence")
	}
	for _, has := range x.codes {
		if has > 1 {
			return 0, corrupt("presence %d", has)
		}
		present += int(has)
	}
	return present, nil
}

// spread moves the first present values of out to the rows marked in has, starting with the last.
func spread[T any](out []T, has []uint32, present int, missing T) {
	at := present
	for i := len(out) - 1; i >= 0; i-- {
		if has[i] != 0 {
			at--
			out[i] = out[at]
		} else {
			out[i] = missing
		}
	}
}

// BlockPersons returns the first person of each block: a sample of how rows are distributed over
// persons.
func (s *Section) BlockPersons() ([]uint32, error) {
	d, err := s.directory()
	if err != nil {
		return nil, err
	}
	out := make([]uint32, len(d.firstKeys))
	for i, k := range d.firstKeys {
		out[i] = KeyPerson(k)
	}
	return out, nil
}

// Bytes returns the size of the column in the file, without its dictionary.
func (c Column) Bytes() int64 {
	n := int64(len(c.c.shared))
	for _, size := range c.c.pages {
		n += int64(size)
	}
	return n
}
