package engine

import (
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/internal/vfs"
	"spoor/segment/batch"
)

// assign proposes a variant for a person and returns the one that the person has afterwards.
func assign(t *testing.T, db *DB, index uint64, userID, anonymousID, variant string) string {
	t.Helper()
	ids := person.IdentifyCall{UserID: idOf(userID), AnonymousID: idOf(anonymousID)}
	ids.Traits = []event.Leaf{{Path: person.AssignmentPrefix + "price", Kind: batch.KindString, Text: []byte(variant)}}
	require.NoError(t, db.Apply(index, AssignEntry(ids)).Err)
	return assigned(db, userID, anonymousID)
}

func idOf(id string) []byte {
	if id == "" {
		return nil
	}
	return []byte(id)
}

func assigned(db *DB, userID, anonymousID string) string {
	number, _, _ := db.PersonOf(nil, idOf(userID), idOf(anonymousID))
	traits := db.TraitsAt(number, []string{person.AssignmentPrefix + "price"})
	if len(traits) == 0 {
		return ""
	}
	return string(traits[0].Text)
}

func TestTheFirstAssignmentInTheLogCounts(t *testing.T) {
	fs := vfs.NewMem()
	open := func() *DB {
		db, err := Open("store", Options{FS: fs, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
		require.NoError(t, err)
		return db
	}
	db := open()
	require.Equal(t, "a", assign(t, db, 1, "", "phone", "a"))
	require.Equal(t, "a", assign(t, db, 2, "", "phone", "b"))
	require.Equal(t, "a", assign(t, db, 3, "ann", "phone", "b"), "a new user keeps the variant of the device")

	require.Equal(t, "b", assign(t, db, 4, "", "tablet", "b"))
	require.Equal(t, "a", assign(t, db, 5, "ann", "tablet", "b"), "the first assignment of a merged person counts")
	require.Equal(t, "a", assigned(db, "", "tablet"))

	_, err := db.Checkpoint(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Close())
	db = open()
	require.Equal(t, "a", assigned(db, "ann", ""))
	require.Equal(t, "a", assign(t, db, 6, "ann", "", "b"), "a restart changes nothing")
	require.NoError(t, db.Close())
}
