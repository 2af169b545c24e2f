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
	BelongsTo  []byte // nil if the ids tell the person
	Time       int64  // microseconds since the Unix epoch
	ReceivedAt int64
}

// ErrForeign is wrapped if a Parquet file does not come from an archive.
var ErrForeign = errors.New("not a file of a Spoor archive")

// maxGroupRows is the maximum number of rows in a row group.
const maxGroupRows = 16 << 20

// Each is Keys.Each for a file that is not encrypted.
func Each(in io.ReaderAt, size int64, f func(*Event) error) error { return Keys(nil).Each(in, size, f) }

// Each calls f with the events of a file in order. It holds one row group in memory. The caller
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
	names := []string{jsonColumn, eventIDColumn, EventColumn, receivedAtColumn, SourceColumn, TimeColumn}
	if _, ok := at[BelongsToColumn]; ok {
		names = append(names, BelongsToColumn)
	}
	for _, name := range names {
		if _, ok := at[name]; !ok {
			return fmt.Errorf("%w: column %s is missing", ErrForeign, name)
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
		g := map[string][]parquet.Value{}
		for _, name := range names {
			if g[name], err = values(group.ColumnChunks()[at[name]], int(n)); err != nil {
				return fmt.Errorf("read column %s of Parquet: %w", name, err)
			}
		}
		persons := g[BelongsToColumn]
		for i := range int(n) {
			e := Event{
				JSON: g[jsonColumn][i].ByteArray(), ID: g[eventIDColumn][i].ByteArray(),
				Name: g[EventColumn][i].ByteArray(),
				Time: g[TimeColumn][i].Int64(), ReceivedAt: g[receivedAtColumn][i].Int64(),
			}
			if s := g[SourceColumn][i]; !s.IsNull() {
				e.Source = s.ByteArray()
			}
			if persons != nil && !persons[i].IsNull() {
				e.BelongsTo = persons[i].ByteArray()
			}
			if err := f(&e); err != nil {
				return err
			}
		}
	}
	return nil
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

// values reads all values of a flat column of a row group.
func values(chunk parquet.ColumnChunk, n int) (out []parquet.Value, err error) {
	defer recovered(&err)
	out = make([]parquet.Value, 0, n)
	pages := chunk.Pages()
	defer pages.Close()
	var buf [512]parquet.Value
	for {
		page, err := pages.ReadPage()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		for in := page.Values(); ; {
			k, err := in.ReadValues(buf[:])
			for _, v := range buf[:k] {
				out = append(out, v.Clone())
			}
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, err
			}
			if len(out) > n {
				return nil, fmt.Errorf("more than %d values", n)
			}
		}
		parquet.Release(page)
	}
	if len(out) != n {
		return nil, fmt.Errorf("%d values for %d rows", len(out), n)
	}
	return out, nil
}
