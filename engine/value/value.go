// Package value defines what the values of properties and traits mean: their types, when two of them are equal, and
// how they are ordered. Queries, flags, alerts, features and imports all use it, so a condition means the same
// wherever it is written.
//
// A value is an any that holds one of these:
//
//	nil      missing, or null
//	bool
//	float64  a number
//	int64    a whole number beyond 2^53, which a float64 would round
//	BigInt   a whole number beyond 2^63
//	string
//	RawJSON  an array or an empty object
//	Moment   a time, such as the timestamp of an event
//	Label    a name with an order of its own, such as a weekday
//
// There are two orders. Compare sorts the groups of a result: it is total and never converts, so 1 and "1" are
// different groups. An Operand decides conditions: it converts between types where one meaning is usual, so "10" > 9.
package value

import (
	"cmp"
	"encoding/json"
	"strings"
)

// RawJSON is an array or empty object, as JSON.
type RawJSON string

// MarshalJSON returns the value itself.
func (r RawJSON) MarshalJSON() ([]byte, error) { return []byte(r), nil }

// Moment is the value of a field that is a time.
type Moment struct {
	Micros int64
	Text   string // RFC 3339, in the time zone of the query
}

// MarshalJSON writes the text.
func (m Moment) MarshalJSON() ([]byte, error) { return json.Marshal(m.Text) }

// Label is a value that has an order of its own, such as a day of the week.
type Label struct {
	Order float64
	Text  string
}

// MarshalJSON writes the text.
func (l Label) MarshalJSON() ([]byte, error) { return json.Marshal(l.Text) }

// CompareKeys orders the keys of groups: missing values first, then booleans, numbers, times, strings and other
// JSON.
func CompareKeys(a, b []any) int {
	for i := range a {
		if c := Compare(a[i], b[i]); c != 0 {
			return c
		}
	}
	return 0
}

// Compare orders two values in the same way.
func Compare(a, b any) int {
	if c := cmp.Compare(typeRank(a), typeRank(b)); c != 0 {
		return c
	}
	switch a := a.(type) {
	case bool:
		if a == b.(bool) {
			return 0
		}
		if a {
			return 1
		}
		return -1
	case float64, int64, BigInt:
		return CompareNumbers(a, b)
	case Label:
		return cmp.Compare(a.Order, b.(Label).Order)
	case Moment:
		return cmp.Compare(a.Micros, b.(Moment).Micros)
	case string:
		return strings.Compare(a, b.(string))
	case RawJSON:
		return strings.Compare(string(a), string(b.(RawJSON)))
	}
	return 0
}

func typeRank(v any) int {
	switch v.(type) {
	case nil:
		return 0
	case bool:
		return 1
	case float64, int64, BigInt:
		return 2
	case Moment:
		return 3
	case Label:
		return 4
	case string:
		return 5
	}
	return 6
}
