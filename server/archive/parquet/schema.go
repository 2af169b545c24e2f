// Package parquet reads and writes events as Parquet: typed columns for queries by other engines,
// and the original event as JSON.
//
// A file has these columns, sorted by name:
//
//	anonymousId  string, optional
//	belongsTo    string, optional: the person, if the ids do not tell it; not in exports and files of earlier versions
//	eventId      string
//	eventName    string
//	json         string: the original event with its eventId
//	receivedAt   timestamp, microseconds, UTC
//	sourceName   string, optional: source of the write key
//	timestamp    timestamp, microseconds, UTC: the effective time
//	userId       string, optional
//	PATH:TYPE    optional; a value of properties or context
//
// PATH joins the keys with "/". In keys, "/", ".", "%", ":" and control characters are
// percent-encoded, so no name has a dot, which some engines interpret as nesting. TYPE is str, num
// (a double) or bool, so files whose events disagree on a type can be read as one table. Numbers
// that a double cannot hold, arrays and nulls are only in json. No column has the name of a
// partition key, because engines add those as columns.
package parquet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"spoor/segment/batch"
)

// MaxColumns is the maximum number of columns for properties and context in a file. The least
// frequent ones are only in json.
const MaxColumns = 200

// Names of the fixed columns.
const (
	anonymousIDColumn = "anonymousId"
	eventIDColumn     = "eventId"
	EventColumn       = "eventName"
	jsonColumn        = "json"
	receivedAtColumn  = "receivedAt"
	SourceColumn      = "sourceName"
	TimeColumn        = "timestamp"
	userIDColumn      = "userId"
)

// BelongsToColumn has event.Row.BelongsTo.
const BelongsToColumn = "belongsTo"

// typeOf returns the TYPE of a kind of value, or "" if it gets no column.
func typeOf(k batch.Kind) string {
	switch k {
	case batch.KindString:
		return "str"
	case batch.KindNumber:
		return "num"
	case batch.KindBool:
		return "bool"
	}
	return ""
}

// ColumnName returns the column name for a path, as in batch.Column, and a TYPE.
func ColumnName(path, typ string) string {
	var b strings.Builder
	for i, key := range batch.SplitPath(path) {
		if i > 0 {
			b.WriteByte('/')
		}
		for _, c := range []byte(key) {
			if c < 0x20 || c == 0x7f || strings.IndexByte("/.%:", c) >= 0 {
				fmt.Fprintf(&b, "%%%02X", c)
			} else {
				b.WriteByte(c)
			}
		}
	}
	return b.String() + ":" + typ
}

// Paths counts the values of each path, to choose the columns of a file.
type Paths map[Path]int

// Path is a path and the kind of its values.
type Path struct {
	Path string
	Kind batch.Kind
}

// HasColumn reports whether such values can get a column.
func (p Path) HasColumn() bool { return typeOf(p.Kind) != "" }

// Column returns the name of the column for such values.
func (p Path) Column() string { return ColumnName(p.Path, typeOf(p.Kind)) }

// Schema holds the columns of a file.
type Schema struct {
	schema *parquet.Schema
	at     map[Path]int   // column of each property
	fixed  map[string]int // of the fixed columns
	n      int
}

// NewSchema chooses the columns of an export.
func NewSchema(paths Paths) *Schema { return newSchema(paths) }

// NewArchiveSchema chooses the columns of a file of the archive.
func NewArchiveSchema(paths Paths) *Schema { return newSchema(paths, BelongsToColumn) }

func newSchema(paths Paths, optionalStrings ...string) *Schema {
	var chosen []Path
	for p := range paths {
		if p.HasColumn() {
			chosen = append(chosen, p)
		}
	}
	slices.SortFunc(chosen, func(a, b Path) int {
		return cmp.Or(cmp.Compare(paths[b], paths[a]), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Kind, b.Kind))
	})
	chosen = chosen[:min(len(chosen), MaxColumns)]
	text := func() parquet.Node { return parquet.Encoded(parquet.String(), &parquet.RLEDictionary) }
	group := parquet.Group{
		anonymousIDColumn: parquet.Optional(text()),
		eventIDColumn:     parquet.String(),
		EventColumn:       text(),
		jsonColumn:        parquet.String(),
		receivedAtColumn:  parquet.Encoded(parquet.Timestamp(parquet.Microsecond), &parquet.DeltaBinaryPacked),
		SourceColumn:      parquet.Optional(text()),
		TimeColumn:        parquet.Encoded(parquet.Timestamp(parquet.Microsecond), &parquet.DeltaBinaryPacked),
		userIDColumn:      parquet.Optional(text()),
	}
	for _, name := range optionalStrings {
		group[name] = parquet.Optional(text())
	}
	s := &Schema{at: map[Path]int{}, fixed: map[string]int{}}
	for name := range group {
		s.fixed[name] = 0
	}
	names := map[string]Path{}
	for _, p := range chosen {
		name := p.Column()
		names[name] = p
		switch p.Kind {
		case batch.KindString:
			group[name] = parquet.Optional(text())
		case batch.KindNumber:
			group[name] = parquet.Optional(parquet.Leaf(parquet.DoubleType))
		case batch.KindBool:
			group[name] = parquet.Optional(parquet.Leaf(parquet.BooleanType))
		}
	}
	s.schema = parquet.NewSchema("event", group)
	for i, f := range s.schema.Fields() {
		if p, ok := names[f.Name()]; ok {
			s.at[p] = i
		} else {
			s.fixed[f.Name()] = i
		}
	}
	s.n = len(group)
	return s
}
