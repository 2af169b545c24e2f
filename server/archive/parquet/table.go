package parquet

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/parquet-go/parquet-go"
)

// TableColumn is a column of doubles, times or texts.
type TableColumn struct {
	Name   string
	Number bool
	Time   bool // RFC 3339
}

// Table writes rows of text as optional columns. Empty texts are null, and so are invalid numbers and times. It holds one row
// group in memory.
type Table struct {
	columns []Column
	w       *parquet.GenericWriter[any]
	row     parquet.Row
	held    groupSize
}

// NewTable starts a file. The columns keep their order.
func NewTable(out io.Writer, columns []TableColumn) (*Table, error) {
	typed := make([]Column, len(columns))
	names := map[string]bool{}
	for i, c := range columns {
		if names[c.Name] {
			return nil, fmt.Errorf("duplicate column name %q", c.Name)
		}
		names[c.Name] = true
		typed[i].Name = c.Name
		switch {
		case c.Number:
			typed[i].Type = Number
		case c.Time:
			typed[i].Type = Timestamp
		}
	}
	return Keys(nil).NewTable(out, typed), nil
}

// NewTable starts a file with columns of different names.
func (k Keys) NewTable(out io.Writer, columns []Column) *Table {
	group := columnList{Group: parquet.Group{}}
	for _, c := range columns {
		node := parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
		switch c.Type {
		case Number:
			node = parquet.Leaf(parquet.DoubleType)
		case Integer:
			node = parquet.Int(64)
		case Timestamp:
			node = parquet.Timestamp(parquet.Microsecond)
		}
		group.Group[c.Name] = parquet.Optional(node)
		group.names = append(group.names, c.Name)
	}
	w := parquet.NewGenericWriter[any](out, parquet.NewSchema("table", group), parquet.Compression(codec),
		parquet.MaxRowsPerRowGroup(groupRows), parquet.CreatedBy(createdBy, "1", ""), k.writing())
	return &Table{columns: columns, w: w, row: make(parquet.Row, len(columns))}
}

// columnList is a group whose columns keep their order. A parquet.Group sorts them by name.
type columnList struct {
	parquet.Group
	names []string
}

// Fields implements parquet.Node.
func (l columnList) Fields() []parquet.Field {
	fields := l.Group.Fields()
	slices.SortFunc(fields, func(a, b parquet.Field) int {
		return cmp.Compare(slices.Index(l.names, a.Name()), slices.Index(l.names, b.Name()))
	})
	return fields
}

// Add writes a row with a cell for each column.
func (t *Table) Add(cells []string) error {
	for i, c := range t.columns {
		v, level := parquet.NullValue(), 0
		switch {
		case cells[i] == "":
		case c.Type == Number:
			if n, err := strconv.ParseFloat(cells[i], 64); err == nil {
				v, level = parquet.DoubleValue(n), 1
			}
		case c.Type == Timestamp:
			if at, err := time.Parse(time.RFC3339, cells[i]); err == nil {
				v, level = parquet.Int64Value(at.UnixMicro()), 1
			}
		default:
			v, level = parquet.ByteArrayValue([]byte(cells[i])), 1
		}
		t.row[i] = v.Level(0, level, i)
	}
	return t.writeRow()
}

// AddValues writes a row of nil, string, float64 and int64, as the types of the columns demand. Times are microseconds.
func (t *Table) AddValues(values []any) error {
	for i, v := range values {
		if v == nil || v == "" {
			t.row[i] = parquet.NullValue().Level(0, 0, i)
		} else {
			t.row[i] = parquet.ValueOf(v).Level(0, 1, i)
		}
	}
	return t.writeRow()
}

func (t *Table) writeRow() error {
	if _, err := t.w.WriteRows([]parquet.Row{t.row}); err != nil {
		return fmt.Errorf("write table as Parquet: %w", err)
	}
	texts := 0
	for _, v := range t.row {
		if v.Kind() == parquet.ByteArray {
			texts += len(v.ByteArray())
		}
	}
	return t.held.add(texts, tableGroupBytes, t.w)
}

// Close writes the rest of the file. It does not close the underlying writer.
func (t *Table) Close() error {
	if err := t.w.Close(); err != nil {
		return fmt.Errorf("write table as Parquet: %w", err)
	}
	return nil
}

// WriteTable writes a whole table.
func WriteTable(out io.Writer, columns []TableColumn, rows [][]string) error {
	t, err := NewTable(out, columns)
	if err != nil {
		return err
	}
	for _, cells := range rows {
		if err := t.Add(cells); err != nil {
			return err
		}
	}
	return t.Close()
}

// Joined writes the rows of several tables with the same columns into one file.
type Joined struct {
	out    io.Writer
	w      *parquet.GenericWriter[any]
	schema string
}

// NewJoined starts a file. It is empty until the first table is added.
func NewJoined(out io.Writer) *Joined { return &Joined{out: out} }

// Add appends the rows of a table.
func (j *Joined) Add(table []byte) error {
	file, err := parquet.OpenFile(bytes.NewReader(table), int64(len(table)))
	if err != nil {
		return fmt.Errorf("read table: %w", err)
	}
	if j.w == nil {
		j.schema = file.Schema().String()
		j.w = parquet.NewGenericWriter[any](j.out, file.Schema(), parquet.Compression(codec),
			parquet.CreatedBy(createdBy, "1", ""))
	}
	if schema := file.Schema().String(); schema != j.schema {
		return fmt.Errorf("the columns have changed from %s to %s", j.schema, schema)
	}
	for _, group := range file.RowGroups() {
		if _, err := j.w.WriteRowGroup(group); err != nil {
			return fmt.Errorf("join tables: %w", err)
		}
	}
	return nil
}

// Close writes the rest of the file.
func (j *Joined) Close() error {
	if j.w == nil {
		return nil
	}
	return j.w.Close()
}
