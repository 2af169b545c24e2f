package batch

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// Builder fills a Batch row by row: AddRow, then a value for each column of the row. It keeps its
// columns, dictionaries and buffers over Reset, so that it stops allocating after a few batches. It
// is not safe for concurrent use.
type Builder struct {
	n     int
	bytes int // see Size

	ids        []ID
	idIsString []bool // as long as ids if there is a string id, otherwise empty
	idBytes    []byte
	names      codesBuilder
	users      codesBuilder
	anons      codesBuilder
	shapes     codesBuilder
	sources    codesBuilder
	times      []int64
	columns    map[columnKey]*ColumnBuilder
	order      []*ColumnBuilder // all columns, sorted by (path, kind) if sorted is set
	sorted     bool
	epoch      int
	seed       [2]uint64
	out        Batch // returned by Batch
}

type columnKey struct {
	path string
	kind Kind
}

const (
	// Beyond these limits, Reset drops all columns: clients that invent names must not make a
	// builder grow forever.
	maxKeptColumns = 4096
	maxKeptBytes   = 64 << 20

	rowBytes   = 28 // estimated encoded bytes per row without values
	valueBytes = 2  // estimated encoded bytes per value without its string or number
)

func NewBuilder() *Builder {
	b := &Builder{columns: map[columnKey]*ColumnBuilder{}, sorted: true, seed: newSeed()}
	for _, c := range []*codesBuilder{&b.names, &b.users, &b.anons, &b.shapes, &b.sources} {
		c.dict.seed = b.seed
	}
	return b
}

// Head holds the fixed fields of a row. AddRow copies the bytes.
type Head struct {
	ID       ID     // eventId if it is a UUID
	IDString []byte // any other eventId, see ID; otherwise nil
	Name     []byte // not empty
	User     []byte // optional; empty means absent, here and below
	Anon     []byte
	Shape    []byte
	Source   []byte
	Time     int64 // between MinTime and MaxTime
	Values   int   // number of column values to follow, for Size
}

// AddRow starts the next row and returns its number. It panics beyond MaxRows; callers seal the
// batch before.
func (b *Builder) AddRow(h *Head) int {
	row := b.n
	if row >= MaxRows || len(h.Name) == 0 {
		panic(fmt.Sprintf("batch: row %d of %d, name %q", row, MaxRows, h.Name))
	}
	r := uint32(row)
	id := h.ID
	size := rowBytes + valueBytes*h.Values
	if h.IDString != nil {
		for len(b.idIsString) < row {
			b.idIsString = append(b.idIsString, false)
		}
		b.idIsString = append(b.idIsString, true)
		id = stringID(h.IDString, len(b.idBytes))
		b.idBytes = append(b.idBytes, h.IDString...)
		size += len(h.IDString)
	} else if len(b.idIsString) > 0 {
		b.idIsString = append(b.idIsString, false)
	}
	b.ids = append(b.ids, id)
	b.times = append(b.times, h.Time)
	size += b.names.add(h.Name, r)
	size += b.users.add(h.User, r)
	size += b.anons.add(h.Anon, r)
	size += b.shapes.add(h.Shape, r)
	size += b.sources.add(h.Source, r)
	b.bytes += size
	b.n++
	return row
}

func stringID(str []byte, off int) ID {
	return ID{Hi: uint64(off)<<16 | uint64(len(str)), Lo: xxhash.Sum64(str)}
}

// SetTime changes the time of a row.
func (b *Builder) SetTime(row int, time int64) { b.times[row] = time }

// Column returns the column of path and kind. The pointer is valid until Epoch changes.
func (b *Builder) Column(path string, kind Kind) *ColumnBuilder {
	key := columnKey{path, kind}
	c := b.columns[key]
	if c == nil {
		if len(path) > MaxPathBytes || len(b.order) >= MaxColumns {
			panic(fmt.Sprintf("batch: column %d of %d, path of %d bytes", len(b.order), MaxColumns, len(path)))
		}
		c = &ColumnBuilder{owner: b, path: path, kind: kind}
		c.dict.seed = b.seed
		b.columns[key] = c
		b.order = append(b.order, c)
		b.sorted = false
	}
	return c
}

// Epoch counts how often the builder has dropped its columns.
func (b *Builder) Epoch() int { return b.epoch }

// Rows returns the number of rows.
func (b *Builder) Rows() int { return b.n }

// Columns returns the number of columns that the builder holds, including unused ones.
func (b *Builder) Columns() int { return len(b.order) }

// Size estimates the encoded size of the batch in bytes. The real size is usually smaller, and up
// to three times larger for unusual values.
func (b *Builder) Size() int { return b.bytes }

// IDString appends the eventId of a row to dst.
func (b *Builder) IDString(dst []byte, row int) []byte {
	view := Batch{IDs: b.ids, IDBytes: b.idBytes}
	if len(b.idIsString) > 0 {
		view.IDIsString = b.idIsString
	}
	return view.IDString(dst, row)
}

// Rollback removes all rows from rows on.
func (b *Builder) Rollback(rows int) {
	if rows < 0 || rows > b.n {
		panic(fmt.Sprintf("batch: rollback to %d of %d rows", rows, b.n))
	}
	if rows == b.n {
		return
	}
	if len(b.idIsString) > 0 {
		if i := slices.Index(b.idIsString[rows:], true); i >= 0 {
			b.idBytes = b.idBytes[:b.ids[rows+i].Hi>>16]
		}
		b.idIsString = b.idIsString[:rows]
		if !slices.Contains(b.idIsString, true) {
			b.idIsString = b.idIsString[:0]
		}
	}
	b.n = rows
	b.ids = b.ids[:rows]
	b.times = b.times[:rows]
	for _, c := range b.codes() {
		c.truncate(rows)
	}
	for _, c := range b.order {
		if c.n > 0 {
			c.truncate(rows)
		}
	}
	b.bytes = b.estimate()
}

// estimate recomputes Size.
func (b *Builder) estimate() int {
	size := rowBytes*b.n + len(b.idBytes)
	for _, c := range b.codes() {
		size += len(c.dict.strs.Bytes) + c.dict.strs.Len()
	}
	for _, c := range b.order {
		if c.n > 0 {
			size += len(c.path) + columnBytes + valueBytes*c.n + wideBytes*(len(c.nums)+len(c.ints)) +
				len(c.dict.strs.Bytes) + len(c.strs.Bytes)
		}
	}
	return size
}

func (b *Builder) codes() [5]*codesBuilder {
	return [5]*codesBuilder{&b.names, &b.users, &b.anons, &b.shapes, &b.sources}
}

// Batch returns the rows as a batch that the leader received at receivedAt. The batch shares the
// builder's memory: it is valid until the next AddRow, Rollback or Reset, and nothing may be added
// while it is in use. Encode or Clone it to keep it longer. Most batches are only encoded, which
// creates no garbage.
func (b *Builder) Batch(receivedAt int64) *Batch {
	if !b.sorted {
		slices.SortFunc(b.order, compareColumns)
		b.sorted = true
	}
	columns := b.out.Columns[:0]
	for _, c := range b.order {
		if c.n > 0 {
			columns = append(columns, c.column(b.n))
		}
	}
	b.out = Batch{
		N: b.n, ReceivedAt: receivedAt,
		IDs: b.ids, IDBytes: b.idBytes, Times: b.times,
		Names: b.names.codes(), Users: b.users.codes(), Anons: b.anons.codes(),
		Shapes: b.shapes.codes(), Sources: b.sources.codes(),
		Columns: columns,
	}
	if len(b.idIsString) > 0 {
		b.out.IDIsString = b.idIsString
	}
	return &b.out
}

// Reset removes all rows and keeps a limited amount of memory.
func (b *Builder) Reset() {
	b.n, b.bytes = 0, 0
	b.ids = b.ids[:0]
	b.idIsString = b.idIsString[:0]
	b.idBytes = b.idBytes[:0]
	b.times = b.times[:0]
	for _, c := range b.codes() {
		c.reset()
	}
	retained := 0
	for _, c := range b.order {
		c.reset()
		retained += c.retained()
	}
	if len(b.order) > maxKeptColumns || retained > maxKeptBytes {
		b.columns = map[columnKey]*ColumnBuilder{}
		b.order = nil
		b.sorted = true
		b.out = Batch{}
		b.epoch++
	}
}
