package parquet

import (
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"

	"spoor/engine/event"
	"spoor/segment/batch"
)

// A row group ends at this number of rows or bytes of JSON, which the writer keeps in memory.
const (
	groupRows  = 128 << 10
	groupBytes = 32 << 20
	pageBytes  = 1 << 20
	// tableGroupBytes is groupBytes for other tables than events. The dictionaries of their texts take five times as much.
	tableGroupBytes = 8 << 20
)

// groupSize counts the bytes in a row group.
type groupSize int

// add counts a row, and ends the row group if it has reached a limit.
func (s *groupSize) add(bytes, limit int, w interface{ Flush() error }) error {
	if *s += groupSize(bytes); int(*s) < limit {
		return nil
	}
	*s = 0
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write Parquet row group: %w", err)
	}
	return nil
}

// createdBy is the program name in the footer. It has no version, so that equal events give equal
// files.
const createdBy = "spoor"

// Writer writes a file. Equal rows in the same order give equal bytes, unless the file is encrypted.
type Writer struct {
	s    *Schema
	w    *parquet.GenericWriter[any]
	row  parquet.Row
	buf  []byte
	rows int
	held groupSize // bytes of JSON in the current row group
}

// NewWriter starts a file.
func NewWriter(out io.Writer, s *Schema, keys Keys) *Writer {
	return &Writer{s: s, row: make(parquet.Row, s.n), w: parquet.NewGenericWriter[any](out, s.schema,
		parquet.Compression(codec),
		parquet.PageBufferSize(pageBytes),
		parquet.MaxRowsPerRowGroup(groupRows),
		parquet.DataPageStatistics(true),
		parquet.CreatedBy(createdBy, "1", ""),
		parquet.SkipPageBounds(jsonColumn),
		parquet.SkipPageStatistics(jsonColumn), // they would be four more copies of an event in each page
		keys.writing(),
	)}
}

// Rows returns the number of rows.
func (w *Writer) Rows() int { return w.rows }

// AppendEvent appends the event as it was sent, without fields added by the store.
func AppendEvent(dst []byte, row *event.Row) []byte {
	sent := *row
	sent.ReceivedAt = 0
	sent.Person = nil
	sent.Source = nil
	return event.AppendJSON(dst, &sent)
}

// Add adds an event. It keeps no reference to row.
func (w *Writer) Add(row *event.Row) error {
	for i := range w.row {
		w.row[i] = parquet.NullValue().Level(0, 0, i)
	}
	w.buf = AppendEvent(w.buf[:0], row)
	must := func(name string, v parquet.Value) { w.row[w.s.fixed[name]] = v.Level(0, 0, w.s.fixed[name]) }
	may := func(at int, v parquet.Value) { w.row[at] = v.Level(0, 1, at) }
	must(jsonColumn, parquet.ByteArrayValue(w.buf))
	must(eventIDColumn, parquet.ByteArrayValue(row.ID))
	must(EventColumn, parquet.ByteArrayValue(row.Name))
	must(receivedAtColumn, parquet.Int64Value(row.ReceivedAt))
	must(TimeColumn, parquet.Int64Value(row.Time))
	for _, t := range []struct {
		name string
		text []byte
	}{{anonymousIDColumn, row.AnonymousID}, {SourceColumn, row.Source}, {userIDColumn, row.UserID}} {
		if t.text != nil {
			may(w.s.fixed[t.name], parquet.ByteArrayValue(t.text))
		}
	}
	if row.BelongsTo != nil {
		if at, ok := w.s.fixed[BelongsToColumn]; ok {
			may(at, parquet.ByteArrayValue(row.BelongsTo))
		}
	}
	for i := range row.Leaves {
		l := &row.Leaves[i]
		at, ok := w.s.at[Path{l.Path, l.Kind}]
		if !ok { // it is only in json
			continue
		}
		switch l.Kind {
		case batch.KindString:
			may(at, parquet.ByteArrayValue(l.Text))
		case batch.KindNumber:
			may(at, parquet.DoubleValue(l.Num))
		case batch.KindBool:
			may(at, parquet.BooleanValue(l.Bool))
		}
	}
	if _, err := w.w.WriteRows([]parquet.Row{w.row}); err != nil {
		return fmt.Errorf("write event as Parquet: %w", err)
	}
	w.rows++
	return w.held.add(len(w.buf), groupBytes, w.w)
}

// Close writes the footer.
func (w *Writer) Close() error {
	if err := w.w.Close(); err != nil {
		return fmt.Errorf("write Parquet footer: %w", err)
	}
	return nil
}
