package table

import (
	"bytes"
	"encoding/json"
	"strings"
)

// value is any JSON value as text, strings without quotes.
type value struct{ json.RawMessage }

// cell returns the value for display; raw is "" for null.
func (v value) cell() Cell {
	if len(v.RawMessage) == 0 || bytes.Equal(v.RawMessage, []byte("null")) {
		return shown("(none)")
	}
	var s string
	if json.Unmarshal(v.RawMessage, &s) == nil {
		if s == "" {
			return shown(`""`)
		}
		return same(s)
	}
	if isLongID(v.RawMessage) {
		return Cell{Show: Printable(string(v.RawMessage)), Raw: string(v.RawMessage)}
	}
	var n number
	if json.Unmarshal(v.RawMessage, &n) == nil && n != "" {
		return n.cell()
	}
	return Cell{Show: Printable(string(v.RawMessage)), Raw: string(v.RawMessage)}
}

// isLongID reports whether a number has so many digits that it is probably an id, of which all matter.
func isLongID(text []byte) bool {
	const longest = 15 // digits of a quantity
	digits := bytes.TrimPrefix(text, []byte{'-'})
	return len(digits) > longest && len(bytes.Trim(digits, "0123456789")) == 0
}

// group is a group of a breakdown.
type group struct {
	Key   []value `json:"key"`
	Other bool    `json:"other"`
}

// cells returns a cell for each field of the breakdown.
func (g *group) cells(fields int) []Cell {
	row := make([]Cell, fields)
	for i := range row {
		switch {
		case g.Other:
			row[i] = Cell{Show: "(other)", Raw: "other"}
		case i < len(g.Key):
			row[i] = g.Key[i].cell()
		}
	}
	return row
}

// name returns the group as one text.
func (g *group) name() string {
	if g.Other {
		return "(other)"
	}
	var parts []string
	for _, v := range g.Key {
		parts = append(parts, v.cell().Show)
	}
	return strings.Join(parts, ", ")
}

// fieldNames returns the column headers of the breakdown: the names in the response, or numbers.
func fieldNames(by []string, keys int) []string {
	for len(by) < keys {
		if keys == 1 {
			return []string{"key"}
		}
		by = append(by[:len(by):len(by)], "key"+string(rune('1'+len(by))))
	}
	return by
}
