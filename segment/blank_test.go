package segment

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/index"
	"spoor/segment/batch"
)

const rowsOfPerson = 50

// fileWithout has columns of every form, with values in the rows that are not left out. Each person has rowsOfPerson rows.
func fileWithout(t *testing.T, n int, leftOut func(person uint32) bool) *Reader {
	r := rand.New(rand.NewPCG(1, 2))
	rows := Rows{Names: []string{"e"}, Name: make([]uint32, n)}
	ids, numbers, ints, has := make([]batch.ID, n), make([]float64, n), make([]int64, n), make([]bool, n)
	few, many, flags := make([]uint32, n), make([]uint32, n), make([]uint32, n)
	strs := &batch.Strings{}
	for i := range n {
		rows.Person = append(rows.Person, uint32(i/rowsOfPerson))
		rows.Time = append(rows.Time, 20_000*MicrosPerDay+int64(i))
		ids[i] = batch.ID{Hi: r.Uint64()&^0xf000 | 0x4000, Lo: r.Uint64()>>2 | 1<<63}
		strs.Append(fmt.Append(nil, "text ", i))
		numbers[i] = math.NaN()
		if value := r.IntN(5); value > 0 && !leftOut(rows.Person[i]) {
			numbers[i], ints[i], has[i] = float64(value), 1<<60+int64(value), true
			few[i], many[i], flags[i] = uint32(value), uint32(i+1), uint32(1+value%2)
		}
	}
	var b bytes.Buffer
	w := NewWriter(&b, NewLayout(rows))
	w.IDs(ids, nil, nil)
	w.Text("p.few", batch.KindString, few, strs)
	w.Bools("p.flag", flags)
	w.Ints("p.int", ints, has)
	w.Text("p.many", batch.KindString, many, strs)
	w.Numbers("p.number", numbers)
	_, err := w.Finish(Meta{})
	require.NoError(t, err)
	file, err := Open(bytes.NewReader(b.Bytes()), int64(b.Len()), "test", NewCache(1<<20))
	require.NoError(t, err)
	return file
}

// readEveryWay returns what all methods of a column say about the rows [from, to). from is where a block begins.
func readEveryWay(t *testing.T, c Column, from, to int) (said []any) {
	var x Scratch
	say := func(v any, err error) {
		require.NoError(t, err)
		said = append(said, fmt.Sprint(v))
	}
	say(c.Present(), nil)
	n := to - from
	bits := make([]uint64, (n+63)/64)
	switch c.Kind() {
	case batch.KindInt:
		ints, has := make([]int64, n), make([]bool, n)
		say([]any{ints, has}, c.Ints(ints, has, from, to, &x))
		return said
	case batch.KindNumber:
		numbers := make([]float64, n)
		say(numbers, c.Numbers(numbers, from, to, &x))
		say(bits, c.MatchNumbers(2, 3, bits, from, to, &x))
		for row := from; row < to; row += 7 {
			say(c.NumberAt(row, &x))
		}
		return said
	}
	codes := make([]uint32, n)
	strs, err := c.Codes(codes, from, to, &x)
	require.NoError(t, err)
	value := func(code uint32) string {
		if code == 0 || strs == nil {
			return fmt.Sprint(code)
		}
		return string(strs.At(int(code - 1)))
	}
	for i := 0; i < n; i += 7 {
		say(value(codes[i]), nil)
		if strs == nil {
			say(c.CodeAt(from + i))
			continue
		}
		str, _, err := c.StringAt(from+i, &x)
		say(string(str), err)
	}
	if c.c.form == formPlain {
		return said
	}
	pass := make([]bool, slices.Max(codes)+1)
	for code := range pass {
		pass[code] = slices.Contains([]string{"0", "2", "text 1"}, value(uint32(code)))
	}
	say(bits, c.Match(pass, bits, from, to, &x))
	counts := make([]uint32, len(pass))
	require.NoError(t, c.Count(bits, counts, from, to, &x))
	byValue := map[string]uint32{}
	for code, rows := range counts {
		byValue[value(uint32(code))] = rows
	}
	say(byValue, nil)
	return said
}

func TestBlankFieldsReadAsIfTheyWereNeverWritten(t *testing.T) {
	const n = 3*blockRows - 100
	persons := index.NewPersons([]uint32{0, 7, 8, blockRows / rowsOfPerson, n / rowsOfPerson, 9999})
	file := fileWithout(t, n, func(uint32) bool { return false })
	file.Blank(2, []PersonFields{{[]string{"p"}, persons}})
	file.Blank(1, nil) // too late
	got, err := file.Sections()[0].AllColumns()
	require.NoError(t, err)
	want, err := fileWithout(t, n, persons.Has).Sections()[0].AllColumns()
	require.NoError(t, err)
	require.Len(t, got, len(want))
	for i := range want {
		_, _, counted := got[i].Values()
		require.False(t, counted)
		for _, rows := range []rowRange{{0, n}, {blockRows, blockRows + 1000}} {
			require.Equal(t, readEveryWay(t, want[i], rows.from, rows.to), readEveryWay(t, got[i], rows.from, rows.to), want[i].Path())
		}
	}
}

func TestAColumnWithoutOtherValuesDisappears(t *testing.T) {
	file := fileWithout(t, rowsOfPerson, func(uint32) bool { return false })
	file.Blank(1, []PersonFields{{[]string{"p.few", "p.num"}, index.NewPersons([]uint32{0})}})
	for path, want := range map[string]int{"p.few": 0, "p.number": 1} {
		columns, err := file.Sections()[0].Columns(path)
		require.NoError(t, err)
		require.Len(t, columns, want, path)
	}
}
