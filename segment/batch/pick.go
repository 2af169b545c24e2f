package batch

import "slices"

// Pick returns a batch with only the given rows, in ascending order. It shares the ids and dictionaries of rows with b.
func (b *Batch) Pick(rows []uint32) *Batch {
	out := &Batch{
		N: len(rows), ReceivedAt: b.ReceivedAt, IDBytes: b.IDBytes,
		IDs: pick(b.IDs, rows), Times: pick(b.Times, rows),
		Names: b.Names.pick(rows), Users: b.Users.pick(rows), Anons: b.Anons.pick(rows),
		Shapes: b.Shapes.pick(rows), Sources: b.Sources.pick(rows),
	}
	if b.IDIsString != nil {
		out.IDIsString = pick(b.IDIsString, rows)
	}
	for i := range b.Columns {
		if c, some := b.Columns[i].pick(rows); some {
			out.Columns = append(out.Columns, c)
		}
	}
	return out
}

func pick[T any](values []T, rows []uint32) []T {
	out := make([]T, len(rows))
	for i, row := range rows {
		out[i] = values[row]
	}
	return out
}

func (c *Codes) pick(rows []uint32) Codes { return Codes{Row: pick(c.Row, rows), Dict: c.Dict} }

// pick returns the values of some rows; some is false if there are none.
func (c *Column) pick(rows []uint32) (out Column, some bool) {
	out = Column{Path: c.Path, Kind: c.Kind}
	for i, row := range rows {
		at := int(row)
		if c.Rows != nil {
			var found bool
			if at, found = slices.BinarySearch(c.Rows, row); !found {
				continue
			}
		}
		out.Rows = append(out.Rows, uint32(i))
		switch {
		case c.Kind.HasBytes():
			out.Dict.Append(c.Text(at))
		case c.Kind == KindNumber:
			out.Nums = append(out.Nums, c.Nums[at])
		case c.Kind == KindInt:
			out.Ints = append(out.Ints, c.Ints[at])
		case c.Kind == KindBool:
			out.Bools = append(out.Bools, c.Bools[at])
		}
	}
	return out, len(out.Rows) > 0
}
