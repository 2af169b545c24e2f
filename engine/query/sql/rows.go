package sql

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	sqlite3 "github.com/ncruces/go-sqlite3"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/budget"
	"spoor/engine/query/scan"
	"spoor/segment"
	"spoor/segment/batch"
)

// snapshot is the data that one query reads: the sections of a view that are not deleted.
type snapshot struct {
	ctx         context.Context
	view        *engine.View
	sections    []*section // by day, then event name
	rows        int64      // in all sections
	paths       map[string]bool
	names       [][]byte // of persons, as far as they were needed
	traits      map[string]*person.TraitColumn
	worker      *scan.Worker
	scratch     segment.Scratch
	rowsRead    atomic.Int64
	held        int // bytes of indexes and decoded columns
	maxHeld     int
	memory      *budget.Account
	sqliteBytes int
	hasSentRows bool // so that the statement cannot run again
	db          *sqlite3.Conn
	times       timeWriter
	periods     periodStart
	buffer      []byte
	leaves      []event.Leaf
	failed      error // the first error of a cursor
}

// section is a section of a segment. Its columns are decoded in blocks when a query needs them.
type section struct {
	*segment.Section
	number int // in snapshot.sections
	name   []byte
	where  *scan.Filter // selects the rows that are not deleted; nil for all

	// Decoded blocks. Persons in keys are those of the time when the section was written.
	keys    [][]uint64
	columns [][]block // by field of the table of events
}

// block is the rows [BlockRows*i, BlockRows*(i+1)) of a field.
type block struct {
	ready  bool
	values []values // by stored column of the path
	ids    segment.IDs
	shared []sharedValue // of rare columns, by row and then in the order of columns
	ints   []int64       // times of receipt
	codes  []uint32      // references to user and anonymous ids
}

// sharedValue is a value of a rare column. row counts from the start of the block.
type sharedValue struct {
	row  int
	leaf event.Leaf
}

// bytes returns about how much memory a block needs.
func (b *block) bytes() int {
	const sharedValueBytes = 96
	return blockBytes*max(len(b.values), 1) + sharedValueBytes*len(b.shared)
}

// values are the rows of one stored column.
type values struct {
	path    string
	kind    batch.Kind
	codes   []uint32
	texts   *batch.Strings
	numbers []float64
	ints    []int64
	has     []bool
}

// open finds the sections of a view.
func (s *snapshot) open(view *engine.View) error {
	s.view, s.paths, s.traits = view, map[string]bool{}, map[string]*person.TraitColumn{}
	s.worker = scan.NewWorker(scan.Persons{Hi: uint32(view.Identity.Persons())}, view.Identity)
	for _, r := range view.Segments {
		for _, path := range r.Paths() {
			if !s.paths[path] && view.HasPath(r, path) {
				s.paths[path] = true
			}
		}
		sections := r.Sections()
		for i := range sections {
			if view.Gone(&sections[i]) {
				continue
			}
			mask, err := view.Mask(&sections[i])
			if err != nil {
				return err
			}
			if mask.All {
				continue
			}
			s.sections = append(s.sections,
				&section{Section: &sections[i], name: []byte(sections[i].Event()), where: mask.Where})
			s.rows += int64(sections[i].Rows())
		}
	}
	slices.SortStableFunc(s.sections, func(a, b *section) int {
		if a.Day() != b.Day() {
			return int(a.Day()) - int(b.Day())
		}
		return strings.Compare(a.Event(), b.Event())
	})
	for i, sec := range s.sections {
		sec.number = i
	}
	return nil
}

// hold counts memory until it is released or the query ends.
func (s *snapshot) hold(bytes int) error {
	if s.held += bytes; s.held > s.maxHeld {
		return &LimitError{fmt.Sprintf("the SQL needs more than %d MB of memory for a join or an index", s.maxHeld>>20)}
	}
	return budget.Try(func() error { // SQLite calls this
		s.memory.Reserve(bytes, budget.SQL)
		return nil
	})
}

// release undoes hold.
func (s *snapshot) release(bytes int) {
	s.held -= bytes
	s.memory.Release(bytes)
}

// person returns the name of a person, which is the same for all of their rows.
func (s *snapshot) person(ordinal uint32) []byte {
	if s.names == nil {
		s.names = make([][]byte, s.view.Identity.Persons())
	}
	if int(ordinal) >= len(s.names) {
		return []byte(s.view.Identity.Name(ordinal))
	}
	if s.names[ordinal] == nil {
		s.names[ordinal] = []byte(s.view.Identity.Name(ordinal))
	}
	return s.names[ordinal]
}

// blockOf returns the rows [from, to) of a block.
func (sec *section) blockOf(number int) (from, to int) {
	from = number * segment.BlockRows
	return from, min(from+segment.BlockRows, sec.Rows())
}

// blockBytes is about how much memory a decoded block needs.
const blockBytes = 8 * segment.BlockRows

// keysOf returns the keys of a block.
func (s *snapshot) keysOf(sec *section, number int) ([]uint64, error) {
	if sec.keys == nil {
		sec.keys = make([][]uint64, sec.Blocks())
	}
	if sec.keys[number] != nil {
		return sec.keys[number], nil
	}
	from, to := sec.blockOf(number)
	keys := make([]uint64, to-from)
	if err := sec.Keys(keys, from, to, &s.scratch); err != nil {
		return nil, err
	}
	sec.keys[number] = keys
	return keys, s.hold(blockBytes)
}

// key returns the person and time of a row.
func (s *snapshot) key(sec *section, row int) (uint64, error) {
	keys, err := s.keysOf(sec, row/segment.BlockRows)
	if err != nil {
		return 0, err
	}
	return keys[row%segment.BlockRows], nil
}

// block returns the decoded block of a field that has a row.
func (s *snapshot) block(sec *section, fields []field, number, row int) (*block, error) {
	if sec.columns == nil {
		sec.columns = make([][]block, len(fields))
	}
	if sec.columns[number] == nil {
		sec.columns[number] = make([]block, sec.Blocks())
	}
	b := &sec.columns[number][row/segment.BlockRows]
	if b.ready {
		return b, nil
	}
	from, to := sec.blockOf(row / segment.BlockRows)
	decoded, err := s.decodeField(sec, &fields[number], from, to)
	if err != nil {
		return nil, err
	}
	decoded.ready = true
	*b = decoded
	return b, s.hold(b.bytes())
}

// forget drops a decoded block of all fields.
func (s *snapshot) forget(sec *section, number int) {
	if sec.keys != nil && sec.keys[number] != nil {
		sec.keys[number] = nil
		s.release(blockBytes)
	}
	for _, blocks := range sec.columns {
		if blocks != nil && blocks[number].ready {
			s.release(blocks[number].bytes())
			blocks[number] = block{}
		}
	}
}

// storedColumns returns the columns of a path or, for an object, of its members. Those of redacted fields are hidden.
func (sec *section) storedColumns(f *field) ([]segment.Column, error) {
	if !f.object {
		return sec.Columns(f.path)
	}
	all, err := sec.AllColumns()
	if err != nil {
		return nil, err
	}
	columns := []segment.Column{}
	for _, c := range all {
		if c.Path() == f.path || strings.HasPrefix(c.Path(), f.path+".") {
			columns = append(columns, c)
		}
	}
	slices.SortStableFunc(columns, func(a, b segment.Column) int { return strings.Compare(a.Path(), b.Path()) })
	return columns, nil
}

// decode reads the rows [from, to) of stored columns.
func (s *snapshot) decode(columns []segment.Column, from, to int) (block, error) {
	var b block
	var rare segment.Values
	for _, c := range columns {
		if c.IsShared() {
			if err := c.Read(&rare, from, to, &s.scratch); err != nil {
				return block{}, err
			}
			for i, row := range rare.Rows {
				b.shared = append(b.shared, sharedValue{int(row) - from, event.LeafOfBits(c.Path(), c.Kind(), rare.Bits[i], rare.Strings)})
			}
			continue
		}
		b.values = append(b.values, values{})
		v := &b.values[len(b.values)-1]
		v.path = c.Path()
		v.kind = c.Kind()
		var err error
		switch v.kind {
		case batch.KindNumber:
			v.numbers = make([]float64, to-from)
			err = c.Numbers(v.numbers, from, to, &s.scratch)
		case batch.KindInt:
			v.ints = make([]int64, to-from)
			v.has = make([]bool, to-from)
			err = c.Ints(v.ints, v.has, from, to, &s.scratch)
		default:
			v.codes = make([]uint32, to-from)
			v.texts, err = c.Codes(v.codes, from, to, &s.scratch)
		}
		if err != nil {
			return block{}, err
		}
	}
	slices.SortStableFunc(b.shared, func(x, y sharedValue) int { return x.row - y.row })
	return b, nil
}

// leaf returns the value of a row; ok is false if it has none of this type.
func (v *values) leaf(row int) (l event.Leaf, ok bool) {
	l = event.Leaf{Path: v.path, Kind: v.kind}
	switch v.kind {
	case batch.KindNumber:
		l.Num = v.numbers[row]
		return l, l.Num == l.Num
	case batch.KindInt:
		l.Int = v.ints[row]
		return l, v.has[row]
	}
	code := v.codes[row]
	if code == 0 {
		return l, false
	}
	if v.texts != nil {
		l.Text = v.texts.At(int(code - 1))
	}
	l.Bool = v.kind == batch.KindBool && code == 2
	return l, true
}

// resultLeaf gives a value to SQLite. Booleans become 1 and 0, arrays their JSON.
func resultLeaf(ctx sqlite3.Context, l *event.Leaf) {
	switch l.Kind {
	case batch.KindNumber:
		if whole := int64(l.Num); float64(whole) == l.Num && batch.ExactInFloat(whole) {
			ctx.ResultInt64(whole)
			return
		}
		ctx.ResultFloat(l.Num)
	case batch.KindInt:
		ctx.ResultInt64(l.Int)
	case batch.KindNumString:
		number, isNumber := floatOf(l.Text)
		if !isNumber {
			ctx.ResultRawText(l.Text)
			return
		}
		ctx.ResultFloat(number)
	case batch.KindBool:
		ctx.ResultBool(l.Bool)
	case 0, batch.KindNull:
		ctx.ResultNull()
	default:
		ctx.ResultText(string(l.Text))
	}
}

// floatOf returns a number that was sent with more digits than a float64 holds. Whole numbers stay texts: they are
// usually ids.
func floatOf(text []byte) (number float64, ok bool) {
	if strings.Trim(string(text), "-0123456789") == "" {
		return 0, false
	}
	number, err := strconv.ParseFloat(string(text), 64)
	return number, err == nil
}
