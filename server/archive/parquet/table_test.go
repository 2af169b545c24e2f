package parquet

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"
)

// A row group is in memory until it ends.
func TestRowGroupsOfLongTextsEndEarly(t *testing.T) {
	const rows = 40
	long := strings.Repeat("x", 1<<20)
	var tableFile, personFile bytes.Buffer
	table := Keys(nil).NewTable(&tableFile, []Column{{Name: "json"}})
	persons := NewPersonWriter(&personFile, nil)
	for i := range rows {
		text := fmt.Sprint(i, long)
		require.NoError(t, table.AddValues([]any{text}))
		require.NoError(t, persons.Add([]byte("u"), nil, []byte(text)))
	}
	require.NoError(t, table.Close())
	require.NoError(t, persons.Close())
	for _, b := range [][]byte{tableFile.Bytes(), personFile.Bytes()} {
		file, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b)))
		require.NoError(t, err)
		require.EqualValues(t, rows, file.NumRows())
		for _, group := range file.RowGroups() {
			require.LessOrEqual(t, group.NumRows(), int64(8))
		}
	}
}
