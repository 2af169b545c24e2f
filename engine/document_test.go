package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/vfs"
)

func TestAConditionalChangeNeedsTheVersionOfItsDocument(t *testing.T) {
	put := func(version uint64, value string) []byte {
		return IfEntry(version, PutEntry("board", "b", []byte(value)))
	}
	log := []struct {
		entry []byte
		err   error
		value string // afterwards
	}{
		{put(1, "none is there"), ErrDocumentChanged, ""},
		{put(0, "first"), nil, "first"},
		{put(0, "first again"), ErrDocumentChanged, "first"},
		{put(2, "second"), nil, "second"},
		{IfEntry(2, DeleteEntry("board", "b")), ErrDocumentChanged, "second"},
		{IfEntry(4, DeleteEntry("board", "b")), nil, ""},
		{put(4, "deleted meanwhile"), ErrDocumentChanged, ""},
		{put(0, "third"), nil, "third"},
	}
	open := func() *DB {
		db, err := Open("store", Options{FS: vfs.NewMem(), ManualCompaction: true, OnFatal: func(err error) { t.Error(err) }})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		return db
	}
	db := open()
	var files [][]byte
	for i, step := range log {
		require.EqualValues(t, 7, EntryVersion(step.entry), "older nodes must not get it")
		require.Equal(t, step.err, db.Apply(uint64(i+1), step.entry).Err, "entry %d", i+1)
		d, _ := db.Document("board", "b")
		require.Equal(t, step.value, string(d.Value), "entry %d", i+1)
		file, err := db.state().docs.Marshal()
		require.NoError(t, err)
		files = append(files, file)
	}

	// After a crash, the file with the documents can be ahead of the entries that are applied again.
	for _, file := range files {
		restarted := open()
		require.NoError(t, restarted.state().docs.Unmarshal(file))
		for i, step := range log {
			restarted.Apply(uint64(i+1), step.entry)
		}
		require.Equal(t, db.Documents("board"), restarted.Documents("board"))
	}
}
