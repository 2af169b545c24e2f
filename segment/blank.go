package segment

import (
	"math"
	"slices"
	"sort"
	"sync"

	"spoor/index"
	"spoor/segment/batch"
)

// Fields that are deleted in the rows of some persons stay in a file until it is rewritten. Meanwhile, Section.Columns returns
// columns in which these rows are blank. Such a column reads the stored one, and has no counts of values. Its dictionary and its
// bounds are the stored ones, so they can have values that no row has.

// PersonFields are some paths, with their nested fields, in the rows of some persons as they were written.
type PersonFields struct {
	Paths   []string
	Persons *index.Persons
}

// blanks are all fields of persons that a file hides.
type blanks struct {
	version uint64
	fields  []PersonFields
}

// Blank hides fields of persons, in place of those of an earlier call with a lower version. It reads nothing, and is safe to call
// while others read the segment. fields must not change afterwards.
func (r *Reader) Blank(version uint64, fields []PersonFields) {
	for old := r.blanks.Load(); old == nil || old.version < version; old = r.blanks.Load() {
		r.blanks.CompareAndSwap(old, &blanks{version, fields})
	}
}

// sectionBlanks are the blanks of a file that concern a section.
type sectionBlanks struct {
	of      *blanks
	fields  []PersonFields // only with persons of the section
	columns sync.Map       // path -> []Column
}

// blanks returns nil if no row of the section has a blank.
func (s *Section) blanks() (*sectionBlanks, error) {
	all := s.r.blanks.Load()
	if all == nil {
		return nil, nil
	}
	own := s.ownBlanks.Load()
	if own == nil || own.of != all {
		persons, err := s.Persons()
		if err != nil {
			return nil, err
		}
		own = &sectionBlanks{of: all}
		for _, f := range all.fields {
			if f.Persons.Intersects(persons) {
				own.fields = append(own.fields, PersonFields{f.Paths, f.Persons.And(persons)})
			}
		}
		s.ownBlanks.Store(own)
	}
	if len(own.fields) == 0 {
		return nil, nil
	}
	return own, nil
}

// columnsOf returns the columns of a path with their blanks, without those that have no value left.
func (b *sectionBlanks) columnsOf(s *Section, path string) ([]Column, error) {
	if known, ok := b.columns.Load(path); ok {
		return known.([]Column), nil
	}
	stored, err := s.StoredColumns(path)
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	rows, err := b.rowsOf(s, path)
	if err != nil || len(rows) == 0 {
		return stored, err
	}
	var columns []Column
	for _, c := range stored {
		if c, err = c.without(rows); err != nil {
			return nil, err
		}
		if c.Present() > 0 {
			columns = append(columns, c)
		}
	}
	known, _ := b.columns.LoadOrStore(path, slices.Clip(columns))
	return known.([]Column), nil
}

// rowsOf returns the rows that are blank at a path.
func (b *sectionBlanks) rowsOf(s *Section, path string) (rows rowRanges, err error) {
	var persons []uint32
	for _, f := range b.fields {
		if covers(f.Paths, path) {
			persons = f.Persons.AppendOrdinals(persons)
		}
	}
	slices.Sort(persons)
	var x Scratch
	for _, person := range slices.Compact(persons) {
		from, to, err := s.RowsOf(uint64(person), uint64(person)+1, &x)
		if err != nil {
			return nil, err
		}
		rows = append(rows, rowRange{from, to})
	}
	return rows, nil
}

// rowRange is the rows [from, to).
type rowRange struct{ from, to int }

// rowRanges are ascending and disjoint.
type rowRanges []rowRange

// endingAfter returns the ranges that have the row or later ones.
func (r rowRanges) endingAfter(row int) rowRanges {
	return r[sort.Search(len(r), func(i int) bool { return r[i].to > row }):]
}

func (r rowRanges) has(row int) bool {
	rest := r.endingAfter(row)
	return len(rest) > 0 && rest[0].from <= row
}

// setRows sets the elements of some rows in dst, which has the rows [from, to).
func setRows[T any](dst []T, from, to int, rows rowRanges, value T) {
	for _, r := range rows.endingAfter(from) {
		if r.from >= to {
			return
		}
		for row := max(r.from, from); row < min(r.to, to); row++ {
			dst[row-from] = value
		}
	}
}

// blankRows are the rows that a column hides of a stored one.
type blankRows struct {
	stored Column
	rows   rowRanges
}

// without returns a stored column with some rows blank.
func (c Column) without(rows rowRanges) (Column, error) {
	blank := *c.c
	var x Scratch
	var v Values
	for _, r := range rows {
		for from := r.from; from < r.to; from += blockRows {
			if err := c.Read(&v, from, min(from+blockRows, r.to), &x); err != nil {
				return Column{}, err
			}
			blank.present -= len(v.Rows)
		}
	}
	if blank.present == c.c.present {
		return c, nil
	}
	blank.values = values{}
	blank.blank = &blankRows{c, rows}
	return Column{c.s, &blank}, nil
}

// isBlank reports whether the column hides the value of a row.
func (c Column) isBlank(row int) bool { return c.c.blank != nil && c.c.blank.rows.has(row) }

// The following methods stand in for those of Column with the same names.

func (b *blankRows) codes(dst []uint32, from, to int, x *Scratch) (*batch.Strings, error) {
	strs, err := b.stored.Codes(dst, from, to, x)
	setRows(dst, from, to, b.rows, 0)
	return strs, err
}

func (b *blankRows) numbers(dst []float64, from, to int, x *Scratch) error {
	err := b.stored.Numbers(dst, from, to, x)
	setRows(dst, from, to, b.rows, math.NaN())
	return err
}

func (b *blankRows) ints(dst []int64, has []bool, from, to int, x *Scratch) error {
	err := b.stored.Ints(dst, has, from, to, x)
	setRows(dst, from, to, b.rows, 0)
	setRows(has, from, to, b.rows, false)
	return err
}

// The following methods are for columns with blanks and shared ones, whose values cannot be tested in their stored form.

func (c Column) matchDecoded(pass []bool, out []uint64, from, to int, x *Scratch) error {
	return c.eachCode(len(pass), from, to, x, func(i int, code uint32) {
		if pass[code] {
			out[i>>6] |= 1 << (i & 63)
		}
	})
}

func (c Column) countDecoded(selected []uint64, rows []uint32, from, to int, x *Scratch) error {
	return c.eachCode(len(rows), from, to, x, func(i int, code uint32) {
		if selected[i>>6]>>(i&63)&1 != 0 {
			rows[code]++
		}
	})
}

// eachCode calls f with the codes of the rows [from, to), counted from the first. Codes must be below limit.
func (c Column) eachCode(limit, from, to int, x *Scratch, f func(i int, code uint32)) error {
	codes := make([]uint32, to-from)
	if _, err := c.Codes(codes, from, to, x); err != nil {
		return err
	}
	for i, code := range codes {
		if int(code) >= limit {
			return corrupt("codes of column %d", c.c.path)
		}
		f(i, code)
	}
	return nil
}

func (c Column) matchDecodedNumbers(low, high float64, out []uint64, from, to int, x *Scratch) error {
	numbers := make([]float64, to-from)
	if err := c.Numbers(numbers, from, to, x); err != nil {
		return err
	}
	for i, n := range numbers {
		if low <= n && n <= high {
			out[i>>6] |= 1 << (i & 63)
		}
	}
	return nil
}
