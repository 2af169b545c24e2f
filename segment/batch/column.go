package batch

import (
	"fmt"
	"slices"
	"strings"
)

// ColumnBuilder collects the values of one path and kind, in row order and at most one per row.
type ColumnBuilder struct {
	owner *Builder
	path  string
	kind  Kind

	n      int      // number of values
	sparse bool     // whether some row has no value; rows then lists the rows with one
	rows   []uint32 // only when sparse

	// A text column starts with a dictionary. If too few strings repeat, it is converted to plain
	// strings, and the next batches start without a dictionary. After plainBatches batches it is
	// tried again.
	plain     bool
	plainLeft int
	dict      dictionary
	codes     []uint32
	strs      Strings // when plain: value i

	nums  []float64
	ints  []int64
	bools []bool
}

const (
	// The dictionary is judged after this many strings: it is dropped if three in four were new.
	judgeDictStrings = 192
	plainBatches     = 64
	// Estimated encoded bytes of a column without its path and values.
	columnBytes = 12
	// Additional bytes beyond valueBytes of a number that cannot be packed.
	wideBytes = 7
)

// place assigns the next value to a row.
func (c *ColumnBuilder) place(row int) {
	if c.n == 0 {
		c.owner.bytes += len(c.path) + columnBytes
	}
	switch {
	case c.sparse:
		if c.n > 0 && int(c.rows[c.n-1]) >= row {
			c.outOfOrder(row)
		}
		c.rows = append(c.rows, uint32(row))
	case c.n != row:
		if c.n > row {
			c.outOfOrder(row)
		}
		c.makeSparse()
		c.rows = append(c.rows, uint32(row))
	}
	c.n++
}

func (c *ColumnBuilder) outOfOrder(row int) {
	panic(fmt.Sprintf("batch: column %q %s: row %d after %d values is out of order", c.path, c.kind, row, c.n))
}

func (c *ColumnBuilder) makeSparse() {
	c.sparse = true
	c.rows = slices.Grow(c.rows[:0], c.n+1)
	for i := range c.n {
		c.rows = append(c.rows, uint32(i))
	}
}

// Text adds a value of a kind with text. It copies the bytes.
func (c *ColumnBuilder) Text(row int, str []byte) {
	c.place(row)
	if c.plain {
		c.strs.Append(str)
		c.owner.bytes += len(str)
		return
	}
	code, isNew := c.dict.code(str, uint32(row))
	c.codes = append(c.codes, code)
	if isNew {
		c.owner.bytes += len(str)
		if n := len(c.dict.hashes); n >= judgeDictStrings && n*4 > c.n*3 {
			c.writeOut()
		}
	}
}

// writeOut converts the values to plain strings.
func (c *ColumnBuilder) writeOut() {
	for _, code := range c.codes {
		c.strs.Append(c.dict.strs.At(int(code)))
	}
	c.codes = c.codes[:0]
	c.dict.reset()
	c.plain, c.plainLeft = true, plainBatches
}

// Number adds a value of KindNumber. Minus zero becomes zero.
func (c *ColumnBuilder) Number(row int, v float64) {
	c.place(row)
	c.nums = append(c.nums, v+0)
	c.owner.bytes += wideBytes
}

// Int adds a value of KindInt.
func (c *ColumnBuilder) Int(row int, v int64) {
	c.place(row)
	c.ints = append(c.ints, v)
	c.owner.bytes += wideBytes
}

// Bool adds a value of KindBool.
func (c *ColumnBuilder) Bool(row int, v bool) {
	c.place(row)
	c.bools = append(c.bools, v)
}

// Null adds an explicit null, for KindNull.
func (c *ColumnBuilder) Null(row int) { c.place(row) }

// truncate removes the values of all rows from rows on.
func (c *ColumnBuilder) truncate(rows int) {
	n := min(c.n, rows)
	if c.sparse {
		n, _ = slices.BinarySearch(c.rows, uint32(rows))
		c.rows = c.rows[:n]
	}
	if n == c.n {
		return
	}
	c.n = n
	switch {
	case c.kind.HasBytes() && c.plain:
		c.strs.truncate(n)
	case c.kind.HasBytes():
		c.codes = c.codes[:n]
		c.dict.truncate(uint32(rows))
	case c.kind == KindNumber:
		c.nums = c.nums[:n]
	case c.kind == KindInt:
		c.ints = c.ints[:n]
	case c.kind == KindBool:
		c.bools = c.bools[:n]
	}
}

func (c *ColumnBuilder) reset() {
	if c.n == 0 {
		return
	}
	c.n = 0
	c.sparse = false
	c.rows = c.rows[:0]
	if c.plain {
		c.strs.Reset()
		c.plainLeft--
		c.plain = c.plainLeft > 0
	} else {
		c.codes = c.codes[:0]
		c.dict.reset()
	}
	c.nums = c.nums[:0]
	c.ints = c.ints[:0]
	c.bools = c.bools[:0]
}

// column returns the values for a batch of n rows. It shares the builder's memory.
func (c *ColumnBuilder) column(n int) Column {
	if !c.sparse && c.n < n {
		c.makeSparse()
	}
	col := Column{Path: c.path, Kind: c.kind}
	if c.n < n {
		col.Rows = c.rows
	}
	switch {
	case c.kind.HasBytes() && c.plain:
		col.Dict = c.strs
	case c.kind.HasBytes():
		col.Codes, col.Dict = c.codes, c.dict.strs
	case c.kind == KindNumber:
		col.Nums = c.nums
	case c.kind == KindInt:
		col.Ints = c.ints
	case c.kind == KindBool:
		col.Bools = c.bools
	}
	return col
}

// retained estimates the memory that the column keeps over Reset.
func (c *ColumnBuilder) retained() int {
	words := cap(c.rows) + cap(c.codes) + cap(c.dict.first) + cap(c.dict.hashes) + cap(c.dict.strs.Off) +
		cap(c.strs.Off)
	return 4*words + 8*(cap(c.dict.slots)+cap(c.nums)+cap(c.ints)) + cap(c.bools) + cap(c.dict.strs.Bytes) +
		cap(c.strs.Bytes)
}

func compareColumns(a, b *ColumnBuilder) int {
	if c := strings.Compare(a.path, b.path); c != 0 {
		return c
	}
	return int(a.kind) - int(b.kind)
}
