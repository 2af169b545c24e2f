package event

import (
	"math"
	"slices"

	"spoor/segment/batch"
)

// RowOf returns a row of a batch with its source. It shares the batch's strings.
func RowOf(b *batch.Batch, row int) *Row {
	e := &Row{ID: b.IDString(nil, row), Time: b.Times[row]}
	e.Name, _ = b.Names.At(row)
	e.UserID, _ = b.Users.At(row)
	e.AnonymousID, _ = b.Anons.At(row)
	e.Shape, _ = b.Shapes.At(row)
	e.Source, _ = b.Sources.At(row)
	for i := range b.Columns {
		c := &b.Columns[i]
		j := row
		if c.Rows != nil {
			var ok bool
			if j, ok = slices.BinarySearch(c.Rows, uint32(row)); !ok {
				continue
			}
		}
		e.Leaves = append(e.Leaves, leafOf(c, j))
	}
	return e
}

// EachRow calls f with each row of a batch, in order. The row and its strings are valid until f returns.
func EachRow(b *batch.Batch, f func(e *Row) error) error {
	next := make([]int, len(b.Columns)) // value of each column
	e := &Row{}
	for row := range b.N {
		e.ID = b.IDString(e.ID[:0], row)
		e.Time = b.Times[row]
		e.Name, _ = b.Names.At(row)
		e.UserID, _ = b.Users.At(row)
		e.AnonymousID, _ = b.Anons.At(row)
		e.Shape, _ = b.Shapes.At(row)
		e.Source, _ = b.Sources.At(row)
		e.Leaves = e.Leaves[:0]
		for i := range b.Columns {
			c := &b.Columns[i]
			j := next[i]
			if c.Rows != nil && (j >= len(c.Rows) || c.Rows[j] != uint32(row)) {
				continue
			}
			next[i]++
			e.Leaves = append(e.Leaves, leafOf(c, j))
		}
		if err := f(e); err != nil {
			return err
		}
	}
	return nil
}

// leafOf returns a value of a column.
func leafOf(c *batch.Column, i int) Leaf {
	l := Leaf{Path: c.Path, Kind: c.Kind}
	switch c.Kind {
	case batch.KindNumber:
		l.Num = c.Nums[i]
	case batch.KindInt:
		l.Int = c.Ints[i]
	case batch.KindBool:
		l.Bool = c.Bools[i]
	case batch.KindNull:
	default:
		l.Text = c.Text(i)
	}
	return l
}

// statedTime is the shape of an event whose timestamp is written with milliseconds.
var statedTime = []byte("T3Z")

// StateTime makes AppendJSON write the timestamp, also if the event was sent without one.
func (e *Row) StateTime() {
	switch {
	case len(e.Shape) == 0 || e.Shape[0] != '-':
	case len(e.Shape) == 1:
		e.Shape = statedTime
	default:
		e.Shape = slices.Concat(statedTime, e.Shape[1:])
	}
}

// LeafOfBits returns a value of a segment, see segment.Values. strs has the strings of a kind with text.
func LeafOfBits(path string, kind batch.Kind, bits uint64, strs *batch.Strings) Leaf {
	l := Leaf{Path: path, Kind: kind, Bool: kind == batch.KindBool && bits == 2}
	switch {
	case kind == batch.KindNumber:
		l.Num = math.Float64frombits(bits)
	case kind == batch.KindInt:
		l.Int = int64(bits)
	case kind.HasBytes():
		l.Text = strs.At(int(bits - 1))
	}
	return l
}
