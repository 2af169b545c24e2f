package segment

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/segment/batch"
)

func TestAKeyHoldsTheLastPersonAndDropsNoBits(t *testing.T) {
	for _, micros := range []int64{batch.MinTime, -1, 0, batch.MaxTime - 1} {
		day := Day(micros)
		key := Key(MaxPersons-1, micros, day)
		require.EqualValues(t, MaxPersons-1, KeyPerson(key))
		require.Equal(t, micros, KeyTime(key, day))
		require.Panics(t, func() { Key(MaxPersons, micros, day) })
		require.Panics(t, func() { Key(0, micros, day+1) })
		require.Panics(t, func() { Key(0, micros, day-1) })
	}
}

func TestAFileHoldsTheLastPersonAtTheFirstAndLastTime(t *testing.T) {
	for _, micros := range []int64{batch.MinTime, batch.MaxTime - 1} {
		rows := Rows{Names: []string{"e"}, Name: make([]uint32, 2), Person: []uint32{0, MaxPersons - 1}, Time: []int64{micros, micros}}
		var b bytes.Buffer
		w := NewWriter(&b, NewLayout(rows))
		w.IDs([]batch.ID{{Lo: 1}, {Lo: 2}}, nil, nil)
		w.Anons([]uint32{1, 2 + 2*(1<<30)})
		_, err := w.Finish(Meta{})
		require.NoError(t, err)
		r, err := Open(bytes.NewReader(b.Bytes()), int64(b.Len()), "test", nil)
		require.NoError(t, err)
		s, keys, refs := &r.Sections()[0], make([]uint64, 2), make([]uint32, 2)
		var x Scratch
		require.NoError(t, s.Keys(keys, 0, 2, &x))
		require.EqualValues(t, MaxPersons-1, KeyPerson(keys[1]))
		require.Equal(t, micros, KeyTime(keys[1], s.Day()))
		require.NoError(t, s.Anons(refs, 0, 2, &x))
		require.Equal(t, []uint32{1, 2 + 2*(1<<30)}, refs)
		for lo, want := range map[uint64]int{MaxPersons - 1: 1, MaxPersons: 0, MaxPersons + 1: 0} {
			from, to, err := s.RowsOf(lo, lo+1, &x)
			require.NoError(t, err)
			require.Equal(t, want, to-from, "rows of person %d", lo)
		}
	}
}

// With limits that are halved 20 times, 1 KiB stands for 1 GiB.
func TestTheWriterRefusesWhatReadersWould(t *testing.T) {
	newWriter := func(events int) *Writer {
		rows := Rows{Names: []string{"e"}, Name: make([]uint32, events), Person: make([]uint32, events), Time: make([]int64, events)}
		w := NewWriter(&bytes.Buffer{}, NewLayout(rows))
		w.shrink = 20
		return w
	}
	text := func(w *Writer, codes []uint32, sizes ...int) error {
		dict := &batch.Strings{}
		for _, size := range sizes {
			dict.Append(bytes.Repeat([]byte{'a'}, size))
		}
		w.Text("p", batch.KindString, codes, dict)
		return w.err
	}
	finish := func(w *Writer) error {
		_, err := w.Finish(Meta{})
		return err
	}

	w := newWriter(1)
	require.NoError(t, text(w, []uint32{1}, 1024))
	require.Len(t, w.dicts, 1)
	require.ErrorContains(t, text(newWriter(1), []uint32{1}, 1025), "1025 bytes of strings in a block of p exceed the limit of 1024")

	w, codes := newWriter(blockRows+1), make([]uint32, blockRows+1)
	codes[0], codes[blockRows] = 1, 2
	require.NoError(t, text(w, codes, 1000, 1000))
	require.Empty(t, w.dicts, "strings that are too much for a dictionary are stored in blocks")

	require.NoError(t, text(newWriter(1), []uint32{1}, 1, 4094))
	require.ErrorContains(t, text(newWriter(1), []uint32{1}, 1, 4095), "distinct strings in p")

	w = newWriter(1)
	w.region(make([]byte, 2047))
	require.NoError(t, w.err)
	w.region(make([]byte, 2048))
	require.ErrorContains(t, finish(w), "bytes of a region")

	w = newWriter(1000)
	numbers, random := make([]float64, 1000), rand.New(rand.NewPCG(1, 2))
	for i := range numbers {
		numbers[i] = random.Float64()
	}
	w.Numbers("p", numbers)
	require.ErrorContains(t, finish(w), "bytes of a page")

	require.NoError(t, finish(newWriter(2047)))
	require.ErrorContains(t, finish(newWriter(2048)), "2048 rows")

	for paths, fits := range map[int]bool{16: true, 17: false} {
		w = newWriter(1)
		for i := range paths {
			w.Bools(fmt.Sprint("p", i), []uint32{1})
		}
		require.Equal(t, fits, finish(w) == nil)
	}
}
