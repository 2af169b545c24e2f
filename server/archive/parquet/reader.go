package parquet

import (
	"errors"
	"fmt"
	"io"

	"github.com/parquet-go/parquet-go"
)

// Event is an event in a file. Its bytes are valid until the next one.
type Event struct {
	JSON       []byte // as it was sent
	ID         []byte
	Name       []byte
	Source     []byte // nil if there is none
	Time       int64  // microseconds since the Unix epoch
	ReceivedAt int64
	BelongsTo  []byte // nil if the ids tell the person
}

// ErrForeign is wrapped if a Parquet file does not come from an archive.
var ErrForeign = errors.New("not a file of a Spoor archive")

// maxGroupRows is the maximum number of rows in a row group.
const maxGroupRows = 16 << 20

// Each is Keys.Each for a file that is not encrypted.
func Each(in io.ReaderAt, size int64, f func(*Event) error) error { return Keys(nil).Each(in, size, f) }

// Each calls f with the events of a file in order. It holds one page of each column in memory. The caller
// must have verified the file's checksum: an untrusted file could need any amount of memory.
func (k Keys) Each(in io.ReaderAt, size int64, f func(*Event) error) error {
	file, err := k.open(in, size)
	if err != nil {
		return err
	}
	at := map[string]int{}
	for i, c := range file.Schema().Fields() {
		if c.Leaf() {
			at[c.Name()] = i
		}
	}
	names := []string{jsonColumn, eventIDColumn, EventColumn, SourceColumn, TimeColumn, receivedAtColumn}
	if _, ok := at[BelongsToColumn]; ok {
		names = append(names, BelongsToColumn)
	}
	for _, name := range names {
		i, ok := at[name]
		if !ok {
			return fmt.Errorf("%w: column %s is missing", ErrForeign, name)
		}
		kind := parquet.ByteArray
		if name == TimeColumn || name == receivedAtColumn {
			kind = parquet.Int64
		}
		if file.Schema().Fields()[i].Type().Kind() != kind {
			return fmt.Errorf("%w: column %s has another type", ErrForeign, name)
		}
	}
	for _, group := range file.RowGroups() {
		n := group.NumRows()
		if n < 0 || n > maxGroupRows {
			return fmt.Errorf("read Parquet: a row group has %d rows, the limit is %d", n, maxGroupRows)
		}
		if len(group.ColumnChunks()) != len(file.Schema().Fields()) {
			return fmt.Errorf("%w: it has nested columns", ErrForeign)
		}
		chunks := make([]parquet.ColumnChunk, len(names))
		for i, name := range names {
			chunks[i] = group.ColumnChunks()[at[name]]
		}
		if err := eachInGroup(chunks, names, n, f); err != nil {
			return err
		}
	}
	return nil
}

// eachInGroup calls f with the events of a row group. The columns are in the order of the fields of Event; the last may be missing.
func eachInGroup(chunks []parquet.ColumnChunk, names []string, rows int64, f func(*Event) error) error {
	columns := make([]columnReader, len(chunks))
	for i, chunk := range chunks {
		columns[i].pages = chunk.Pages()
		defer columns[i].close()
	}
	var values [7]parquet.Value
	for row := int64(0); ; row++ {
		for i := range columns {
			v, err := columns[i].next()
			hasEnded := errors.Is(err, io.EOF)
			if err != nil && !hasEnded {
				return fmt.Errorf("read column %s of Parquet: %w", names[i], err)
			}
			if hasEnded != (row == rows) {
				return fmt.Errorf("read column %s of Parquet: it does not have the %d rows of its row group", names[i], rows)
			}
			values[i] = v
		}
		if row == rows {
			return nil
		}
		e := Event{
			JSON: values[0].ByteArray(), ID: values[1].ByteArray(), Name: values[2].ByteArray(), Source: stringOf(values[3]),
			Time: values[4].Int64(), ReceivedAt: values[5].Int64(), BelongsTo: stringOf(values[6]),
		}
		if err := f(&e); err != nil {
			return err
		}
	}
}

// stringOf returns nil for a null, and only then.
func stringOf(v parquet.Value) []byte {
	if text := v.ByteArray(); v.IsNull() || text != nil {
		return text
	}
	return []byte{}
}

// Rows returns the number of rows according to the footer.
func Rows(in io.ReaderAt, size int64) (int64, error) {
	file, err := Keys(nil).open(in, size)
	if err != nil {
		return 0, err
	}
	return file.NumRows(), nil
}

func recovered(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("read Parquet: corrupt file: %v", p)
	}
}

// columnReader reads a flat column of a row group, page by page.
type columnReader struct {
	pages  parquet.Pages
	page   parquet.Page // nil between pages
	values parquet.ValueReader
	ready  []parquet.Value // in buf
	buf    [512]parquet.Value
}

// next returns the next value, which is valid until the next call, or io.EOF.
func (c *columnReader) next() (parquet.Value, error) {
	for len(c.ready) == 0 {
		if err := c.fill(); err != nil {
			return parquet.Value{}, err
		}
	}
	v := c.ready[0]
	c.ready = c.ready[1:]
	return v, nil
}

// fill reads more values of the page, or goes on to the next one.
func (c *columnReader) fill() (err error) {
	defer recovered(&err)
	if c.values != nil {
		n, err := c.values.ReadValues(c.buf[:])
		c.ready = c.buf[:n]
		if errors.Is(err, io.EOF) {
			c.values = nil
			return nil
		}
		return err
	}
	parquet.Release(c.page)
	if c.page, err = c.pages.ReadPage(); err != nil {
		c.page = nil
		return err
	}
	c.values = c.page.Values()
	return nil
}

func (c *columnReader) close() {
	parquet.Release(c.page)
	_ = c.pages.Close()
}
