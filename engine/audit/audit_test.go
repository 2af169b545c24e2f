package audit

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/frame"
	"spoor/internal/vfs"
)

func object(i int) []byte { return fmt.Appendf(nil, `{"action":"board.delete","n":%d}`, i) }

func all(t testing.TB, s *Store, in Range) (lines []string) {
	t.Helper()
	require.NoError(t, s.Oldest(in, func(_ uint64, line []byte) bool {
		lines = append(lines, string(line))
		return true
	}))
	return lines
}

// TestARecordHasThisForm pins the text that exports and other systems keep.
func TestARecordHasThisForm(t *testing.T) {
	s := New()
	rest, err := s.Append(7, append(AppendEntry(nil, 0, []Record{{1, []byte(`{"action":"a"}`)}, {2, []byte(`{"action":"b"}`)}}), "change"...))
	require.NoError(t, err)
	require.Equal(t, "change", string(rest))
	require.Equal(t, []string{
		`{"seq":1,"index":7,"action":"a","prev":"0000000000000000000000000000000000000000000000000000000000000000","hash":"52c2596cb1498ee53811a8abbd21e4e33c5a00751e68a92cee566ceb2d8f4aa1"}`,
		`{"seq":2,"index":7,"action":"b","prev":"52c2596cb1498ee53811a8abbd21e4e33c5a00751e68a92cee566ceb2d8f4aa1","hash":"a221bd707da856b5d265b4567ab9667acefaf948dd891802d6b4a99d515d8653"}`,
	}, all(t, s, Range{}))
}

// TestTheStoreEqualsAListThroughCheckpointsDeletionsAndRestarts compares random histories with a plain
// list.
func TestTheStoreEqualsAListThroughCheckpointsDeletionsAndRestarts(t *testing.T) {
	for seed := range 30 {
		r := rand.New(rand.NewSource(int64(seed)))
		fsys := vfs.NewMem()
		require.NoError(t, fsys.MkdirAll("d"))
		s, file, files := New(), frame.File{}, 0
		plain := New() // never saved
		newName := func() string { files++; return fmt.Sprint(files, Suffix) }
		first, n := uint64(0), 0
		for index := uint64(1); index <= 150; index++ {
			var records []Record
			for range r.Intn(4) {
				n++
				records = append(records, Record{int64(n), object(n)})
			}
			if r.Intn(20) == 0 {
				first = uint64(r.Intn(n + 2))
			}
			entry := AppendEntry(nil, first, records)
			for _, store := range []*Store{s, plain, s} { // the last time it was already applied
				_, err := store.Append(index, entry)
				require.NoError(t, err)
			}
			if r.Intn(4) == 0 {
				var err error
				s.file.rewrite = s.file.rewrite || r.Intn(8) == 0
				file, err = s.Save(fsys, "d", file, newName)
				require.NoError(t, err)
				if r.Intn(3) == 0 {
					s.Close()
					s, err = Load(fsys, "d", file)
					require.NoError(t, err)
				}
			}
			require.Equal(t, plain.Where(), s.Where())
			from := uint64(r.Intn(n + 1))
			in := Range{After: from, Before: from + uint64(r.Intn(40))}
			want := all(t, plain, in)
			require.Equal(t, want, all(t, s, in), "seed %d, entry %d", seed, index)
			var newest []string
			require.NoError(t, s.Newest(in, func(_ uint64, line []byte) bool {
				newest = append([]string{string(line)}, newest...)
				return true
			}))
			require.Equal(t, want, newest)
		}
		if file.Name != "" {
			h, err := fsys.Open("d/" + file.Name)
			require.NoError(t, err)
			require.NoError(t, Check(h, file.Bytes))
		}
		s.Close()
	}
}

func TestTamperingIsFound(t *testing.T) {
	s := New()
	for i := range 20 {
		_, err := s.Append(uint64(i+1), AppendEntry(nil, 0, []Record{{int64(i), object(i)}}))
		require.NoError(t, err)
	}
	lines := all(t, s, Range{})
	other := New()
	for i := range 20 {
		_, err := other.Append(uint64(i+1), AppendEntry(nil, 0, []Record{{int64(i), object(i + 100*(i/9))}}))
		require.NoError(t, err)
	}
	forged := all(t, other, Range{})
	verify := func(lines ...string) (*Verifier, uint64) {
		v := new(Verifier)
		err := v.Read(strings.NewReader(strings.Join(lines, "\n")))
		var broken *BrokenError
		if errors.As(err, &broken) {
			require.NotEmpty(t, broken.Error())
			return v, broken.Seq
		}
		require.NoError(t, err)
		return v, 0
	}
	v, at := verify(lines...)
	require.Zero(t, at)
	require.Equal(t, s.Head.String(), v.Head)
	require.Equal(t, 20, v.Records)

	_, at = verify(slices.Concat(lines[:4], []string{strings.Replace(lines[4], "delete", "create", 1)}, lines[5:])...)
	require.EqualValues(t, 5, at, "a changed record")
	_, at = verify(slices.Concat(lines[:4], []string{lines[5], lines[4]}, lines[6:])...)
	require.EqualValues(t, 5, at, "two records in another order")
	_, at = verify(slices.Concat(lines[:9], forged[9:10], lines[10:])...)
	require.EqualValues(t, 11, at, "a record with a hash of its own")
	_, at = verify(slices.Concat(lines[:5], lines[4:])...)
	require.EqualValues(t, 5, at, "a record twice")

	v, at = verify(slices.Concat(lines[2:5], lines[8:])...)
	require.Zero(t, at)
	require.Equal(t, []Gap{{5, 9}}, v.Gaps)
	require.EqualValues(t, 3, v.Missing)
	// A missing end shows only if somebody knows the last hash.
	v, at = verify(lines[:15]...)
	require.Zero(t, at)
	require.NotEqual(t, s.Head.String(), v.Head)
}

func TestAnInvalidEntryChangesNothing(t *testing.T) {
	good := AppendEntry(nil, 0, []Record{{1, object(1)}, {2, object(2)}})
	for _, entry := range [][]byte{
		nil, good[:len(good)-1],
		AppendEntry(nil, 0, []Record{{1, []byte(`[1]`)}}),
		AppendEntry(nil, 0, []Record{{1, []byte("{\"a\":\n1}")}}),
	} {
		s := New()
		_, err := s.Append(1, entry)
		require.ErrorIs(t, err, ErrEntry)
		require.Equal(t, New().Where(), s.Where())
	}
}

func FuzzCheck(f *testing.F) {
	mem := vfs.NewMem()
	_ = mem.MkdirAll("d")
	s := New()
	_, _ = s.Append(1, AppendEntry(nil, 0, []Record{{1, object(1)}}))
	file, _ := s.Save(mem, "d", frame.File{}, func() string { return "x" })
	whole, _ := vfs.ReadFile(mem, "d/"+file.Name)
	f.Add(whole)
	f.Fuzz(func(_ *testing.T, b []byte) { _ = Check(bytes.NewReader(b), int64(len(b))) })
}
