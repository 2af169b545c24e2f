package scan

import (
	"spoor/segment"
	"spoor/segment/batch"
)

// The functions in this file read the selected rows of a range [from, to). rows are their offsets, ascending; nil selects all.
// Values of other rows do not become groups, so a filter makes a breakdown by a field with many values cheap.

// readCodes returns the codes of the selected rows and their strings. The codes are valid until the worker reads again.
func (w *Worker) readCodes(c segment.Column, rows []uint32, from, to int) ([]uint32, *batch.Strings, error) {
	e := &w.eval
	e.codes = grow(e.codes, to-from)
	strs, err := c.Codes(e.codes, from, to, &w.x)
	return Keep(e.codes, rows), strs, err
}

// Keep moves the values of the selected rows to the front and returns them. rows ascend and are distinct; nil selects all.
func Keep[T any](values []T, rows []uint32) []T {
	if rows == nil {
		return values
	}
	for i, row := range rows {
		values[i] = values[row]
	}
	return values[:len(rows)]
}

// IsStored reports whether the value of a field is that of a column, with nothing computed.
func (f *Field) IsStored() bool {
	return f.Kind == FieldColumn && f.function == nil && f.Array == "" && f.Times == nil
}

// onlyStrings returns the column of a field if all of its values in a section are strings.
func onlyStrings(s *segment.Section, field *Field) (strs segment.Column, ok bool, err error) {
	if !field.IsStored() {
		return strs, false, nil
	}
	columns, err := s.Columns(field.Path)
	for _, c := range columns {
		switch c.Kind() {
		case batch.KindNull:
		case batch.KindString:
			strs, ok = c, true
		default:
			return strs, false, nil
		}
	}
	return strs, ok, err
}

// Selected returns the groups of the selected rows, in the memory of buffer if it is large enough.
func (g *Groups) Selected(w *Worker, s *segment.Section, field Field, buffer, rows []uint32, from, to int) ([]uint32, error) {
	buffer = grow(buffer, to-from)
	c, ok, err := onlyStrings(s, &field)
	if err != nil {
		return nil, err
	}
	if !ok {
		err := g.Read(w, s, field, buffer, from, to)
		return Keep(buffer, rows), err
	}
	return g.byCode.read(w, c, buffer, rows, from, to, g.ofCode)
}

// ofCode returns the group of a string by its code.
func (g *Groups) ofCode(strs *batch.Strings, code uint32) uint32 {
	if code == 0 {
		return 0
	}
	return g.str(batch.KindString, strs.At(int(code-1)))
}

// Selected returns the combinations of the selected rows, in the memory of buffer if it is large enough. There must be a field.
func (t *Tuples) Selected(w *Worker, s *segment.Section, fields []Field, buffer, rows []uint32, from, to int) (_ []uint32, err error) {
	buffer = grow(buffer, to-from)
	if len(fields) == 1 { // the usual case takes one step from a code to its combination
		c, ok, err := onlyStrings(s, &fields[0])
		if err != nil {
			return nil, err
		}
		if ok {
			return t.byCode.read(w, c, buffer, rows, from, to, func(strs *batch.Strings, code uint32) uint32 {
				return t.one(t.fields[0].ofCode(strs, code))
			})
		}
	}
	for f := range fields {
		if t.cols[f], err = t.fields[f].Selected(w, s, fields[f], t.cols[f], rows, from, to); err != nil {
			return nil, err
		}
	}
	buffer = buffer[:len(t.cols[0])]
	t.combine(buffer)
	return buffer, nil
}

// codeTables translates codes to numbers, such as groups. It keeps the tables of the latest dictionaries: a query reads the
// few files of a day in turn, and does not come back to them.
type codeTables struct {
	latest [8]codeTable
	oldest int
}

type codeTable struct {
	strs    *batch.Strings
	numbers []uint32 // by code, plus 1; 0 for codes that were not seen
}

func (t *codeTables) of(strs *batch.Strings) []uint32 {
	for i := range t.latest {
		if t.latest[i].strs == strs {
			return t.latest[i].numbers
		}
	}
	table := &t.latest[t.oldest]
	t.oldest = (t.oldest + 1) % len(t.latest)
	table.strs = strs
	table.numbers = grow(table.numbers, strs.Len()+1)
	clear(table.numbers)
	return table.numbers
}

// read writes the numbers of the selected rows to dst and returns them. It calls number for codes that it has not seen.
func (t *codeTables) read(w *Worker, c segment.Column, dst, rows []uint32, from, to int,
	number func(strs *batch.Strings, code uint32) uint32,
) ([]uint32, error) {
	codes, strs, err := w.readCodes(c, rows, from, to)
	if err != nil {
		return nil, err
	}
	table := t.of(strs)
	for i := translate(dst, codes, table); i < len(codes); i += translate(dst[i:], codes[i:], table) {
		table[codes[i]] = number(strs, codes[i]) + 1
	}
	return dst[:len(codes)], nil
}

// translate returns how many codes it has translated before the first unknown one. A loop without a call keeps its variables
// in registers.
//
//go:noinline
func translate(dst, codes, table []uint32) int {
	dst = dst[:len(codes)]
	for i, code := range codes {
		n := table[code]
		if n == 0 {
			return i
		}
		dst[i] = n - 1
	}
	return len(codes)
}

// Freeze drops all but the values, for a numbering that outlives its query, and returns about how many bytes their strings take.
// Nothing can be added afterwards.
func (g *Groups) Freeze() (bytes int64) {
	for str := range g.byString {
		bytes += int64(len(str))
	}
	*g = Groups{values: g.values}
	return bytes
}

// Freeze is Groups.Freeze for all fields.
func (t *Tuples) Freeze() (bytes int64) {
	*t = Tuples{fields: t.fields, tuples: t.tuples}
	for _, g := range t.fields {
		bytes += g.Freeze()
	}
	return bytes
}
