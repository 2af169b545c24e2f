package segment

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/index"
	"spoor/segment/batch"
)

// rareColumn is a column with a value in a few rows of a segment.
type rareColumn struct {
	path string
	kind batch.Kind
	Values
}

// rareColumns returns a layout with one large section and many small ones, and more columns than can have their own place.
func rareColumns() (*Layout, []rareColumn) {
	const n = 6000
	r := rand.New(rand.NewPCG(1, 2))
	rows := Rows{Names: []string{"a", "b"}}
	for i := range n {
		small := uint32(i / 5000)
		rows.Name = append(rows.Name, small)
		rows.Person = append(rows.Person, uint32(i%7))
		rows.Time = append(rows.Time, int64(small)*int64(i%300)*MicrosPerDay+int64(i))
	}
	columns := make([]rareColumn, 700)
	for i := range columns {
		c := &columns[i]
		c.path, c.kind = fmt.Sprintf("properties.p%03d", i/2), batch.Kind(1+i%7)
		if c.kind.HasBytes() {
			c.Strings = &batch.Strings{}
		}
		for _, row := range r.Perm(n)[:1+r.IntN(1+i%5*50)] {
			bits := uint64(1)
			switch c.kind {
			case batch.KindNumber:
				bits = math.Float64bits(float64(r.IntN(10)))
			case batch.KindInt:
				bits = r.Uint64()
			case batch.KindBool:
				bits += uint64(r.IntN(2))
			case batch.KindNull:
			default:
				bits += uint64(c.Strings.Append(fmt.Append(nil, "text ", i, " ", row)))
			}
			c.Add(uint32(row), bits)
		}
	}
	return NewLayout(rows), columns
}

// readAllWays returns the values of a column by row of the file, and checks that all ways to read them agree.
func readAllWays(t *testing.T, c Column, into map[int]any) {
	var x Scratch
	var v Values
	n := c.s.rows
	require.NoError(t, c.Read(&v, 0, n, &x))
	require.Len(t, v.Rows, c.Present())
	matched, wanted := make([]uint64, (n+63)/64), make([]uint64, (n+63)/64)
	for i, at := range v.Rows {
		row, bits := int(at), v.Bits[i]
		into[c.s.first+row] = bits
		var got uint64
		switch c.Kind() {
		case batch.KindNumber:
			number, _ := c.NumberAt(row, &x)
			got = math.Float64bits(number)
			if number >= 5 {
				wanted[row/64] |= 1 << (row % 64)
			}
		case batch.KindInt:
			ints, has := []int64{0}, []bool{false}
			require.NoError(t, c.Ints(ints, has, row, row+1, &x))
			require.True(t, has[0])
			got = uint64(ints[0])
		case batch.KindBool, batch.KindNull:
			code, _ := c.CodeAt(row)
			got = uint64(code)
			wanted[row/64] |= (got - 1) << (row % 64)
		default:
			text, _, _ := c.StringAt(row, &x)
			require.Equal(t, v.Text(i), text)
			into[c.s.first+row], got = string(text), bits
		}
		require.Equal(t, bits, got)
	}
	switch c.Kind() {
	case batch.KindNumber:
		require.NoError(t, c.MatchNumbers(5, 9, matched, 0, n, &x))
	case batch.KindBool:
		require.NoError(t, c.Match([]bool{false, false, true}, matched, 0, n, &x))
	}
	require.Equal(t, wanted, matched)
}

func TestSharedColumnsReadLikeOthers(t *testing.T) {
	layout, columns := rareColumns()
	var b bytes.Buffer
	w := NewWriter(&b, layout)
	ids := make([]batch.ID, len(layout.Keys))
	for i := range ids {
		ids[i].Lo = uint64(i) << 40
	}
	w.IDs(ids, nil, nil)
	var paths []string
	for i := range columns {
		w.Column(columns[i].path, columns[i].kind, &columns[i].Values)
		paths = append(paths, columns[i].path)
	}
	size, err := w.Finish(Meta{})
	require.NoError(t, err)
	file, err := Open(bytes.NewReader(b.Bytes()), size, "file", NewCache(1<<20))
	require.NoError(t, err)
	require.Greater(t, file.SharedColumns(), 300)
	last := &columns[len(columns)-1]
	report, err := file.Verify(t.Context(), string(last.Text(0)))
	require.NoError(t, err)
	require.NotEmpty(t, report.Found)

	memory, err := NewInMemory("memory", layout, paths, Meta{}, func(w *Writer, need Need) error {
		for i := range columns {
			if c := &columns[i]; c.path == need.Path {
				w.Column(c.path, c.kind, &c.Values)
			}
		}
		return nil
	})
	require.NoError(t, err)
	_, err = memory.Sections()[0].Columns(last.path) // out of order
	require.NoError(t, err)

	const blanked = 3
	for _, r := range []*Reader{file, memory} {
		r.Blank(1, []PersonFields{{Paths: []string{"properties.p340", "properties.p341"}, Persons: index.NewPersons([]uint32{blanked})}})
		r.Sections()[0].Hide("properties.p342")
		got := map[string]map[int]any{}
		for i := range r.Sections() {
			all, err := r.Sections()[i].AllColumns()
			require.NoError(t, err)
			for _, c := range all {
				key := fmt.Sprint(c.Path(), c.Kind())
				if got[key] == nil {
					got[key] = map[int]any{}
				}
				readAllWays(t, c, got[key])
				ofPath, err := c.s.Columns(c.Path())
				require.NoError(t, err)
				require.Contains(t, []batch.Kind{ofPath[0].Kind(), ofPath[len(ofPath)-1].Kind()}, c.Kind())
			}
		}
		for _, c := range columns {
			want := map[int]any{}
			for i, row := range c.Rows {
				isBlank := (c.path == "properties.p340" || c.path == "properties.p341") && KeyPerson(layout.Keys[row]) == blanked
				switch {
				case isBlank, c.path == "properties.p342" && int(row) < layout.Sections[0].To:
				case c.Strings != nil:
					want[int(row)] = string(c.Text(i))
				default:
					want[int(row)] = c.Bits[i]
				}
			}
			require.Equal(t, fmt.Sprint(want), fmt.Sprint(got[fmt.Sprint(c.path, c.kind)]), "%s of %s", c.path, r.Name())
		}
	}
}

func TestInvalidSharedEntriesAreDamage(t *testing.T) {
	for name, entry := range map[string][]byte{
		"no value": {5, formCodes}, "unknown kind": {9, formCodes, 0, 1}, "wrong form": {2, formCodes, 0, 1}, "row twice": {5, formCodes, 1, 1, 0, 1},
		"beyond the section": {5, formCodes, 10, 1}, "no boolean": {5, formCodes, 0, 3}, "truncated": {2, formNumbers, 0, 1, 2},
	} {
		require.False(t, new(column).parseShared(entry, 10), name)
	}
	require.True(t, new(column).parseShared([]byte{5, formCodes, 0, 1, 9, 2}, 10))
}
