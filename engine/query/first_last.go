package query

import (
	"cmp"
	"strings"

	"spoor/engine/query/parser"
	"spoor/segment"
)

// eventValue is the value of one event, which `first` and `last` compare with others by time.
type eventValue struct {
	number float64
	time   int64
	person uint32
	row    uint32    // of the section
	from   *rowRange // nil: no event
}

// replaces reports whether a value counts instead of another one, which came before it in the order of rows.
func (v *eventValue) replaces(o *eventValue, agg parser.Agg) bool {
	switch {
	case v.from == nil || o.from == nil:
		return o.from == nil
	case v.time != o.time:
		return (v.time < o.time) == (agg == parser.AggFirst)
	}
	// Compaction does not keep the order of different events at the same time, or of different people.
	order := strings.Compare(v.from.S.Event(), o.from.S.Event())
	if order == 0 && v.person != o.person {
		order = strings.Compare(v.from.persons.Name(v.person), o.from.persons.Name(o.person))
	}
	order = cmp.Or(order, cmp.Compare(v.from.arrival, o.from.arrival), cmp.Compare(v.row, o.row))
	if agg == parser.AggFirst {
		return order < 0
	}
	return order >= 0 // the last of several values in one event
}

// event returns the value of a row.
func (rows *blockRows) event(r int) eventValue {
	k := rows.keys[r]
	return eventValue{
		number: rows.numbers[r], time: segment.KeyTime(k, rows.from.S.Day()), person: segment.KeyPerson(k),
		row: rows.rows[r], from: rows.from,
	}
}

// findOrder finds the place in time of some rows of a block that begins at row from, or of all of them.
func (r *measureReader) findOrder(s *rowRange, from int, picked []uint32) {
	r.rows.from = s
	if r.all {
		r.rows.keys = r.keys
		r.rows.rows = resize(r.rows.rows, len(r.keys))
		for i := range r.rows.rows {
			r.rows.rows[i] = uint32(from + i)
		}
		return
	}
	r.pickedKeys = pick(r.pickedKeys, r.keys, picked)
	r.rows.rows = resize(r.rows.rows, len(picked))
	for i, row := range picked {
		r.rows.rows[i] = uint32(from) + row
	}
	r.rows.keys = r.pickedKeys
}
