// Package querytest sets up stores for tests that run queries.
package querytest

import (
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/event"
)

// Store returns a store with events, which are written as JSON. It is closed when the test ends.
func Store(t testing.TB, events ...string) *engine.DB {
	t.Helper()
	db, err := engine.Open(t.TempDir(), engine.Options{ManualCompaction: true, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	d := event.NewDecoder(event.DefaultLimits())
	newID := func() [16]byte { return uuid.New() }
	require.NoError(t, d.AddAll([]byte(strings.Join(events, "\n")), "", newID, func(it event.Item) error {
		require.Nil(t, it.Reject)
		return nil
	}))
	const received = 1_790_000_000_000_000 // September 2026
	require.NoError(t, db.Apply(db.AppliedIndex()+1, engine.EventsEntry(nil, d.Seal(received))).Err)
	return db
}
