package frame

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/vfs"
)

var journal = Journal{Magic: "SPOORTST", Version: 1}

func bodies(file []byte) (all []string, err error) {
	err = journal.Each(bytes.NewReader(file), int64(len(file)), func(body []byte, at int64) error {
		all = append(all, string(file[at:at+int64(len(body))]))
		return nil
	})
	return all, err
}

func TestJournalKeepsBodiesOnBothSidesOfTheLongLength(t *testing.T) {
	defer func(before int) { longBody = before }(longBody)
	longBody = 10
	want := []string{"first", "", strings.Repeat("a", 9), strings.Repeat("b", 10), strings.Repeat("c", 11)}
	fsys := vfs.NewMem()
	f, err := journal.Create(fsys, ".", "j", []byte(want[0]))
	require.NoError(t, err)
	for _, body := range want[1:] {
		f, err = f.Append(fsys, ".", []byte(body))
		require.NoError(t, err)
	}
	file, err := vfs.ReadFile(fsys, "j")
	require.NoError(t, err)
	require.EqualValues(t, len(file), f.Bytes)
	got, err := bodies(file)
	require.NoError(t, err)
	require.Equal(t, want, got)

	for i := range file {
		file[i] ^= 1
		_, err := bodies(file)
		require.Error(t, err, "byte %d", i)
		file[i] ^= 1
	}
	_, err = bodies(file[:len(file)-1])
	require.ErrorContains(t, err, "1 bytes are missing")
}
