// Package table is the model in which results are shown: tables of cells. The command line, CSV files, tables in the archive
// and e-mail reports all render it.
//
// Of lays out the JSON of a result, because that is what clients have. A kind without a layout of its own gets plain tables.
package table

import (
	"encoding/json"
	"fmt"
	"slices"

	"spoor/engine/query/parser"
)

// Table is one table of a result.
type Table struct {
	Title   string // not in CSV
	Columns []Column
	Rows    [][]Cell
}

// Column is a column of a table.
type Column struct {
	Name     string
	IsNumber bool
	Only     Audience // 0 for both
}

// Audience is who a column is for.
type Audience uint8

// The audiences.
const (
	People   Audience = 1 + iota // they read Cell.Show, and get bars and notes
	Programs                     // they read Cell.Raw, and get one row per value
)

// Cell is a value for both audiences.
type Cell struct {
	Show     string
	Raw      string  // a number as in the JSON; "" for null
	IsString bool    // Raw comes from events, so anybody may have written it
	Heat     float64 // share of 1 that shades the background
	Bar      float64 // share of 1 that a bar shows
	BarWidth int     // of a full bar, in characters
}

func shown(text string) Cell { return Cell{Show: text} }

func same(text string) Cell { return Cell{Show: Printable(text), Raw: text, IsString: true} }

func left(names ...string) (columns []Column) {
	for _, n := range names {
		columns = append(columns, Column{Name: n})
	}
	return columns
}

func right(names ...string) (columns []Column) {
	for _, n := range names {
		columns = append(columns, Column{Name: n, IsNumber: true})
	}
	return columns
}

func barCell(share float64, width int) Cell { return Cell{Bar: share, BarWidth: width} }

func onlyFor(a Audience, columns []Column) []Column {
	for i := range columns {
		columns[i].Only = a
	}
	return columns
}

// layouts convert each kind of result to tables.
var layouts = map[string]func(answer []byte) ([]Table, error){
	"funnel":      funnelTables,
	"trend":       trendTables,
	"retention":   retentionTables,
	"sessions":    sessionsTables,
	"paths":       pathsTables,
	"attribution": attributionTables,
	"experiment":  experimentTables,
	"top":         topTables,
	"histogram":   histogramTables,
	"lifecycle":   lifecycleTables,
	"stickiness":  stickinessTables,
	"events":      eventsTables,
	"sql":         sqlTables,
}

// Query is the query of a result, with all defaults filled in. It is empty for SQL, and if a newer server wrote what this
// version cannot parse.
type Query struct{ parser.Query }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Query) UnmarshalText(text []byte) error {
	if q, err := parser.Parse(string(text)); err == nil {
		r.Query = *q
	}
	return nil
}

// Of returns the tables of a result that have columns for an audience, with only these columns.
func Of(result []byte, audience Audience) ([]Table, error) {
	var head struct {
		Kind string `json:"kind"`
	}
	if err := json.Unmarshal(result, &head); err != nil {
		return nil, fmt.Errorf("read result: %w", err)
	}
	layout, ok := layouts[head.Kind]
	if !ok {
		layout = plainTables
	}
	all, err := layout(result)
	if err != nil {
		return nil, fmt.Errorf("read result of kind %q: %w", head.Kind, err)
	}
	var tables []Table
	for _, t := range all {
		own := Table{Title: t.Title, Rows: make([][]Cell, len(t.Rows))}
		for i, c := range t.Columns {
			if c.Only != 0 && c.Only != audience {
				continue
			}
			own.Columns = append(own.Columns, Column{Name: c.Name, IsNumber: c.IsNumber})
			for r, row := range t.Rows {
				own.Rows[r] = append(own.Rows[r], row[i])
			}
		}
		if own.Columns != nil {
			tables = append(tables, own)
		}
	}
	return tables, nil
}

// Records returns the raw values of a result as one table: of several, those with the columns of the first.
func Records(result []byte) (columns []Column, rows [][]string, err error) {
	tables, err := Of(result, Programs)
	for _, t := range tables {
		if columns = tables[0].Columns; !slices.Equal(columns, t.Columns) {
			continue
		}
		for _, row := range t.Rows {
			record := make([]string, len(row))
			for i := range row {
				record[i] = row[i].Raw
			}
			rows = append(rows, record)
		}
	}
	return columns, rows, err
}
