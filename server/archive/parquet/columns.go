package parquet

import (
	"io"

	"github.com/parquet-go/parquet-go"
)

// Type is the type of a column.
type Type int

// Types of the columns of an archive.
const (
	String Type = iota
	Number      // a double
	Boolean
	Timestamp // microseconds, UTC
	Integer   // 64 bits; not in files of events
)

// Column describes a column of a file.
type Column struct {
	Name     string
	Type     Type
	Required bool // without nulls
}

// FixedColumns returns the columns that all files have, sorted by name.
func FixedColumns() []Column { return columnsOf(NewSchema(nil).schema) }

// Columns reads the columns of a file from its footer.
func (k Keys) Columns(in io.ReaderAt, size int64) ([]Column, error) {
	file, err := k.open(in, size)
	if err != nil {
		return nil, err
	}
	return columnsOf(file.Schema()), nil
}

func columnsOf(schema *parquet.Schema) []Column {
	var out []Column
	for _, f := range schema.Fields() {
		if !f.Leaf() {
			continue
		}
		c := Column{Name: f.Name(), Required: f.Required()}
		switch f.Type().Kind() {
		case parquet.Double:
			c.Type = Number
		case parquet.Boolean:
			c.Type = Boolean
		case parquet.Int64:
			c.Type = Timestamp
		}
		out = append(out, c)
	}
	return out
}
