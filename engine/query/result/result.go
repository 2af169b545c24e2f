// Package result has what the results of all kinds of queries share: their common fields, errors, groups and cursors, and the
// rules that hide numbers about few persons.
package result

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// Result is the result of a query of any kind. It marshals to the JSON that the API documents.
type Result interface{ common() *Common }

// Common is part of every result.
type Common struct {
	Kind     string   `json:"kind"`
	Query    string   `json:"query"`
	Warnings []string `json:"warnings,omitempty"`
	// SmallGroups is set if the result must hide numbers about few persons.
	SmallGroups *SmallGroups `json:"small_groups,omitempty"`
	Stats       Stats        `json:"stats"`
	AsOf        AsOf         `json:"as_of"`
}

func (c *Common) common() *Common { return c }

// CommonOf returns the part that every result has.
func CommonOf(r Result) *Common { return r.common() }

// Stats is the cost of a query.
type Stats struct {
	ElapsedMS     float64 `json:"elapsed_ms"`
	Partitions    int     `json:"partitions"`
	Segments      int     `json:"segments"`
	BlocksRead    int64   `json:"blocks_read"`
	BlocksSkipped int64   `json:"blocks_skipped"`
	RowsScanned   int64   `json:"rows_scanned"`
	BytesRead     int64   `json:"bytes_read"`
	Cached        bool    `json:"cached,omitempty"` // it was computed for an earlier question
	// Engine is what answered, if there is a choice. EngineNote says why it is not the one that the project has chosen.
	Engine     string `json:"engine,omitempty"`
	EngineNote string `json:"engine_note,omitempty"`
}

// AsOf describes the data that a result includes. Times are null in an empty store.
type AsOf struct {
	Index       uint64  `json:"index"`
	ReceivedAt  *string `json:"received_at"`
	DataThrough *string `json:"data_through"`
	// FutureEvents counts events dated after the day that follows the latest receipt (UTC): their clocks were wrong.
	FutureEvents int `json:"future_events,omitempty"`
}

// Error is a query that cannot run.
type Error struct {
	Code    string
	Message string
}

func (e *Error) Error() string { return e.Message }

// Errorf returns an Error.
func Errorf(code, format string, args ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// ErrTooMuch is the code of a query that exceeds a limit.
const ErrTooMuch = "query_too_large"

// TimeRange is a time range of a result; To is not included.
type TimeRange struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// RelativeChange returns the change from one value to another as a share of the first; nil if there is none.
func RelativeChange(before, after *float64) *float64 {
	if before == nil || after == nil || *before == 0 {
		return nil
	}
	change := (*after - *before) / math.Abs(*before)
	return &change
}

// Share returns a / b, or 0 if b is 0.
func Share(a, b int) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}

// KeyString returns a short string that identifies the key of a group. 1 and "1" are different keys.
func KeyString(key []any) string {
	const longest = 128 // one long value can be in any number of keys
	s := fmt.Sprintf("%#v", key)
	if len(s) > longest {
		sum := sha256.Sum256([]byte(s))
		return string(sum[:])
	}
	return s
}

// OtherKey returns the key of the group with everything beyond the limit.
func OtherKey(n int) []any { return make([]any, n) }

// OrderListed sorts groups by key if the breakdown has an order of its own, such as hours.
func OrderListed[G any](q *parser.Query, listed []G, key func(G) []any) {
	if q.HasOrderedGroups() {
		slices.SortFunc(listed, func(a, b G) int { return value.CompareKeys(key(a), key(b)) })
	}
}

// ByKey collects one T for each key of a breakdown. The zero value is empty.
type ByKey[T any] struct {
	List  []T // in the order in which the keys were first seen
	index map[string]int
}

// Index returns the place in List of a key. A new key gets empty.
func (b *ByKey[T]) Index(key []any, empty T) int {
	s := KeyString(key)
	i, ok := b.index[s]
	if !ok {
		if b.index == nil {
			b.index = map[string]int{}
		}
		i = len(b.List)
		b.index[s] = i
		b.List = append(b.List, empty)
	}
	return i
}

// At is Index, but returns the element. It is valid until the next call.
func (b *ByKey[T]) At(key []any, empty T) *T {
	i := b.Index(key, empty)
	return &b.List[i]
}
