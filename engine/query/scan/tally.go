package scan

import (
	"errors"
	"slices"

	"spoor/engine/query/parser"
	"spoor/segment"
	"spoor/segment/batch"
)

// codes returns which codes of a column of booleans or nulls pass; nil for none, or for other columns.
func (t *Test) codes(kind batch.Kind) []bool {
	switch {
	case kind == batch.KindBool && t.Bool != nil:
		return []bool{false, t.Bool(false), t.Bool(true)}
	case kind == batch.KindNull && t.Null:
		return []bool{false, true}
	}
	return nil
}

// codesOf sets the rows [from, to) whose code passes. It reads no rows if the counts in the directory are enough.
func (e *evaluator) codesOf(c segment.Column, pass []bool, from, to int, out Bits, x *segment.Scratch) error {
	if !slices.Contains(pass, true) {
		return nil
	}
	if n, ok := passed(c, pass); ok {
		switch n {
		case 0:
			return nil
		case c.Section().Rows():
			out.fill(to - from)
			return nil
		}
	}
	return c.Match(pass, out, from, to, x)
}

// passed counts the rows of a column whose code passes. ok is false if the directory has no counts.
func passed(c segment.Column, pass []bool) (n int, ok bool) {
	codes, rows, ok := c.Values()
	for i, code := range codes {
		if int(code) < len(pass) && pass[code] {
			n += int(rows[i])
		}
	}
	return n, ok
}

// In simplifies a filter for a section whose directory shows that all or no rows pass. some is false if none do;
// nil passes all.
func (f *Filter) In(s *segment.Section) (left *Filter, some bool, err error) {
	if f == nil {
		return nil, true, nil
	}
	n, ok, err := f.tally(s)
	switch {
	case err != nil:
		return nil, false, err
	case ok && n == 0:
		return nil, false, nil
	case ok && n == s.Rows():
		return nil, true, nil
	}
	return f, true, nil
}

// CountDirectory calls add with the number of rows of each group that pass where, if the directory of the section
// is enough to know. nil passes all.
func (t *Tuples) CountDirectory(s *segment.Section, where *Filter, fields []Field,
	add func(group uint32, rows int),
) (ok bool, err error) {
	n := s.Rows()
	if where != nil {
		if n, ok, err = where.tally(s); err != nil || !ok {
			return false, err
		}
	}
	switch {
	case n == 0:
		return true, nil
	case len(fields) == 0:
		t.Empty()
		add(0, n)
		return true, nil
	case len(fields) > 1:
		return false, nil
	case fields[0].Kind == FieldEvent && fields[0].function == nil:
		add(t.one(t.fields[0].str(batch.KindString, []byte(s.Event()))), n)
		return true, nil
	case n < s.Rows():
		return false, nil
	}
	return t.countValues(s, fields[0], n, segment.Column.Values, add)
}

// maxCounted is up to how many values a column may have in a section for CountSelected. Decoding the rows is faster for more.
const maxCounted = 64

// CountSelected calls add with the number of selected rows of each group, if they can be counted without decoding the rows.
// The rows are in [from, to), counted from from, which is where a block begins.
func (t *Tuples) CountSelected(w *Worker, s *segment.Section, selected Bits, from, to int, fields []Field,
	add func(group uint32, rows int),
) (ok bool, err error) {
	switch len(fields) {
	case 0:
		t.Empty()
		add(0, selected.Count())
		return true, nil
	case 1:
	default:
		return false, nil
	}
	var failed error
	count := func(c segment.Column) (codes, rows []uint32, ok bool) {
		codes, _, ok = c.Values()
		if !ok || len(codes) > maxCounted {
			return nil, nil, false
		}
		w.counts = grow(w.counts, int(codes[len(codes)-1])+1)
		clear(w.counts)
		if failed = c.Count(selected, w.counts, from, to, &w.x); failed != nil {
			return nil, nil, false
		}
		w.counted = w.counted[:0]
		for _, code := range codes {
			w.counted = append(w.counted, w.counts[code])
		}
		return codes, w.counted, true
	}
	ok, err = t.countValues(s, fields[0], selected.Count(), count, add)
	return ok, errors.Join(err, failed)
}

// countValues calls add with the number of rows of each group, of n rows. values returns the codes of a column, and how many of
// the rows have each; ok is false if it does not know.
func (t *Tuples) countValues(s *segment.Section, field Field, n int, values func(c segment.Column) (codes, rows []uint32, ok bool),
	add func(group uint32, rows int),
) (ok bool, err error) {
	cols, ok, err := columnsOf(s, field)
	if err != nil || !ok {
		return false, err
	}
	// An explicit null counts as missing.
	if isNull := func(c segment.Column) bool { return c.Kind() == batch.KindNull }; slices.ContainsFunc(cols, isNull) {
		cols = slices.DeleteFunc(slices.Clone(cols), isNull)
	}
	if len(cols) == 0 {
		add(t.one(0), n)
		return true, nil
	}
	if field.Array != "" || field.function != nil && field.function.calls[0].Func == parser.FuncDaysSince {
		return false, nil
	}
	if len(cols) > 1 { // of a row that has values of two of them, one counts
		return false, nil
	}
	c, g := cols[0], t.fields[0]
	if field.function != nil {
		g = g.computing().values
	}
	codes, rows, ok := values(c)
	if !ok {
		return false, nil
	}
	var dict *batch.Strings
	kind := c.Kind()
	switch {
	case kind == batch.KindBool:
	case kind.HasBytes() || field.Kind == FieldSource:
		if dict, err = c.Dict(); err != nil || dict == nil {
			return false, err
		}
		if field.Kind == FieldSource {
			kind = batch.KindString
		}
	default:
		return false, nil
	}
	for i, code := range codes {
		if rows[i] == 0 {
			continue
		}
		group := uint32(0)
		switch {
		case code == 0:
		case dict == nil:
			group = g.bool(code == 2)
		case int(code) > dict.Len():
			return false, nil // damage: reading the codes says so
		default:
			group = g.str(kind, dict.At(int(code-1)))
		}
		if field.function != nil {
			group = t.fields[0].result(field.function, group)
		}
		add(t.one(group), int(rows[i]))
	}
	return true, nil
}

// columnsOf returns the columns of a field. ok is false if the field is not stored in columns.
func columnsOf(s *segment.Section, f Field) (cols []segment.Column, ok bool, err error) {
	switch f.Kind {
	case FieldSource:
		c, some, err := s.Sources()
		if some {
			cols = append(cols, c)
		}
		return cols, true, err
	case FieldColumn:
		columns := s.Columns
		if f.Hidden {
			columns = s.StoredColumns
		}
		cols, err = columns(f.Path)
		return cols, true, err
	}
	return nil, false, nil
}

// tally counts the rows that pass with the directory of the section. ok is false if it is not enough.
func (f *Filter) tally(s *segment.Section) (n int, ok bool, err error) {
	switch f.op {
	case opTest:
		return f.tallyTest(s)
	case opNot:
		n, ok, err = f.kids[0].tally(s)
		return s.Rows() - n, ok, err
	}
	// A term that passes all rows or none decides the result, or changes nothing.
	whole := s.Rows() // rows of a term that changes nothing: all for And, none for Or
	if f.op == opOr {
		whole = 0
	}
	result, all := whole, true
	for _, kid := range f.kids {
		n, ok, err := kid.tally(s)
		switch {
		case err != nil:
			return 0, false, err
		case ok && n == s.Rows()-whole:
			return n, true, nil
		case ok && n == whole:
		case ok && result == whole:
			result = n
		default:
			all = false
		}
	}
	return result, all, nil
}

func (f *Filter) tallyTest(s *segment.Section) (n int, ok bool, err error) {
	if f.field.function != nil {
		return 0, false, nil
	}
	if f.field.Kind == FieldEvent {
		if f.test.String != nil && f.test.String([]byte(s.Event())) {
			return s.Rows(), true, nil
		}
		return 0, true, nil
	}
	if f.field.Kind == fieldRows {
		return f.rows.in(s).Count(), true, nil
	}
	cols, ok, err := columnsOf(s, f.field)
	if f.field.Kind == FieldColumn {
		cols, err = f.columns(s)
	}
	if err != nil || !ok {
		return 0, false, err
	}
	// A row may have values of several columns of a path, so only one of them may have any that passes.
	for _, c := range cols {
		some, ok, err := f.tallyColumn(c)
		if err != nil || !ok || some > 0 && n > 0 {
			return 0, false, err
		}
		n += some
	}
	return n, true, nil
}

// isOutside reports whether no number of a column can pass.
func (t *Test) isOutside(c segment.Column) bool {
	if t.Between == nil {
		return false
	}
	low, high := c.Bounds()
	return high < t.Between[0] || low > t.Between[1]
}

func (f *Filter) tallyColumn(c segment.Column) (n int, ok bool, err error) {
	str := f.test.String
	switch c.Kind() {
	case batch.KindNumber:
		return 0, f.test.Number == nil || f.test.isOutside(c), nil
	case batch.KindInt:
		return 0, f.test.Int == nil, nil
	case batch.KindJSON:
		str = f.test.JSON
	case batch.KindNumString:
		str = f.test.numString()
	case batch.KindBool, batch.KindNull:
		pass := f.test.codes(c.Kind())
		if pass == nil {
			return 0, true, nil
		}
		n, ok = passed(c, pass)
		return n, ok, nil
	}
	if str == nil {
		return 0, true, nil
	}
	dict, err := c.Dict()
	if err != nil || dict == nil {
		return 0, false, err
	}
	table := f.table(c, dict, str)
	if !slices.Contains(table, true) {
		return 0, true, nil
	}
	n, ok = passed(c, table)
	return n, ok, nil
}
