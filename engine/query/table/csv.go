package table

import (
	"bytes"
	"slices"
)

// AppendCSV appends tables as CSV. Consecutive tables with the same columns share a header; others are separated by an empty line.
func AppendCSV(dst []byte, tables []Table) []byte {
	line := func(cells []Cell) {
		for i, c := range cells {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendField(dst, []byte(c.Raw), c.IsString)
		}
		dst = append(dst, '\n')
	}
	var last []Cell
	for _, t := range tables {
		var header []Cell
		for _, c := range t.Columns {
			header = append(header, same(c.Name))
		}
		if !slices.Equal(header, last) {
			if last != nil {
				line(nil)
			}
			line(header)
		}
		last = header
		for _, row := range t.Rows {
			line(row)
		}
	}
	return dst
}

// AppendString appends a string as a field of CSV. One that a spreadsheet would run as a formula starts with an apostrophe,
// because anybody can send events.
func AppendString(dst, s []byte) []byte { return appendField(dst, s, true) }

// AppendJSON appends a number, boolean, array or object as a field of CSV.
func AppendJSON(dst, s []byte) []byte { return appendField(dst, s, false) }

func appendField(dst, text []byte, isString bool) []byte {
	formula := isString && len(text) > 0 && bytes.IndexByte([]byte("=+-@\t\r"), text[0]) >= 0
	if !formula && !bytes.ContainsAny(text, ",\"\r\n") {
		return append(dst, text...)
	}
	dst = append(dst, '"')
	if formula {
		dst = append(dst, '\'')
	}
	for _, b := range text {
		if b == '"' {
			dst = append(dst, '"')
		}
		dst = append(dst, b)
	}
	return append(dst, '"')
}
