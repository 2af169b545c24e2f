package engine

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/internal/race"
	"spoor/internal/vfs"
)

// backedUp is a store with a backup on the same disk. The log goes on with deletions.
type backedUp struct {
	db       *DB
	mem      *vfs.Mem
	log      []logEntry
	erasures int
}

func newBackedUp(t *testing.T, seed uint64) *backedUp {
	s := newScripter(seed)
	for range 40 {
		s.add(20)
	}
	b := &backedUp{mem: vfs.NewMem()}
	b.db = memStore(t, b.mem, Options{FlushRows: 60})
	for i := range s.entries {
		applyEntry(b.db, s.entries, i)
	}
	require.NoError(t, b.db.Compact(t.Context()))
	_, err := b.db.Backup(t.Context(), b.mem, "b", nil)
	require.NoError(t, err)
	for _, r := range []*erasure.Request{
		{ID: "one", Kind: erasure.Person, User: "u1"},
		{ID: "two", Kind: erasure.History, User: "u2"},
		{ID: "field", Kind: erasure.Field, Fields: []string{"properties.deep", "properties.flag"}},
	} {
		r.At = scriptStart
		data, err := EraseEntry(r)
		require.NoError(t, err)
		s.entries = append(s.entries, logEntry{erase: r, data: data})
		b.erasures++
	}
	b.log = s.entries
	return b
}

// erase applies the deletions to the backup.
func (b *backedUp) erase(ctx context.Context, fsys vfs.FS) error {
	done, err := b.db.EraseBackup(ctx, fsys, "b", BackupErasure{Journal: "j1"}, func(backup *DB) ([]string, error) {
		for i := len(b.log) - b.erasures; i < len(b.log); i++ {
			if result := backup.Apply(backup.NextEntry(), slices.Clone(b.log[i].data)); result.Err != nil {
				return nil, result.Err
			}
		}
		return []string{"left"}, nil
	})
	if err == nil && (done.Journal != "j1" || len(done.Left) != 1) {
		panic("another result")
	}
	return err
}

func TestDeletionsReachTheFilesOfABackup(t *testing.T) {
	b := newBackedUp(t, 605)
	before := filesOf(t, b.mem, "b")
	require.NoError(t, b.erase(t.Context(), b.mem))
	after := filesOf(t, b.mem, "b")
	rewritten := 0
	for name := range after {
		if strings.HasPrefix(name, erasedPrefix) && strings.HasSuffix(name, segmentSuffix) {
			rewritten++
		}
	}
	require.Positive(t, rewritten)
	for name, content := range before {
		if now, ok := after[name]; ok && strings.HasSuffix(name, segmentSuffix) {
			require.Equal(t, content, now)
		}
	}
	checked, err := Verify(t.Context(), b.mem, "b", nil)
	require.NoError(t, err)
	require.NoError(t, checked.Err())
	require.EqualValues(t, len(b.log), restored(t, b.mem, "b", b.log), "everybody else has all events")

	// Nothing is left to do in a store that is made from it.
	_, err = Restore(t.Context(), b.mem, "b", b.mem, "other", nil)
	require.NoError(t, err)
	other, err := Open("other", Options{FS: b.mem, ManualCompaction: true, firstFilterKeys: testFilterKeys})
	require.NoError(t, err)
	records, err := other.Erasures()
	require.NoError(t, err)
	require.Len(t, records, b.erasures)
	for i := range records {
		require.True(t, other.EraseStatus(&records[i]).Erased)
	}
	require.NoError(t, other.Close())

	// It is done once. The store has its own files still, and the next backup replaces all.
	same := filesOf(t, b.mem, "b")
	require.NoError(t, b.erase(t.Context(), vfs.NewFault(b.mem, vfs.Plan{Only: func(op vfs.Op, _ string) bool { return op == vfs.OpCreate }, FailAt: 1, Err: context.Canceled})))
	require.Equal(t, same, filesOf(t, b.mem, "b"))
	checkRows(t, b.db, modelAt(b.log, uint64(len(b.log)-b.erasures)), false)
	_, err = b.db.Backup(t.Context(), b.mem, "b", nil)
	require.NoError(t, err)
	require.EqualValues(t, len(b.log)-b.erasures, restored(t, b.mem, "b", b.log))
	require.NoError(t, b.erase(t.Context(), b.mem))
	require.EqualValues(t, len(b.log), restored(t, b.mem, "b", b.log))
	require.NoError(t, b.db.Close())
}

func TestFault_ABackupIsWholeWheneverTheErasureIsCutOff(t *testing.T) {
	b := newBackedUp(t, 606)
	rng := rand.New(rand.NewPCG(6, 606))
	outcomes := map[uint64]int{}
	calls := 0
	cut := vfs.NewFault(b.mem, vfs.Plan{Before: func(vfs.Call) {
		if calls++; calls%3 != 0 && (race.Enabled || testing.Short()) {
			return
		}
		image := b.mem.CrashClone(rng)
		outcomes[restored(t, image, "b", b.log)]++
		if calls%10 == 0 { // the next attempt finishes it, and leaves nothing behind
			require.NoError(t, b.erase(t.Context(), image))
			require.EqualValues(t, len(b.log), restored(t, image, "b", b.log))
			m, err := readManifest(image, "b")
			require.NoError(t, err)
			require.Len(t, filesOf(t, image, "b"), len(m.Backup)+1)
		}
	}})
	require.NoError(t, b.erase(t.Context(), cut))
	require.Len(t, outcomes, 2, "%v", outcomes)
	require.NoError(t, b.db.Close())
}

func TestFault_AnErasureInABackupFailsWithoutHarm(t *testing.T) {
	b := newBackedUp(t, 607)
	count := vfs.NewFault(b.mem.CrashClone(rand.New(rand.NewPCG(6, 607))), vfs.Plan{})
	require.NoError(t, b.erase(t.Context(), count))
	for at := 1; at <= count.Calls(); at += 1 + count.Calls()/60 {
		image := b.mem.CrashClone(rand.New(rand.NewPCG(6, uint64(at))))
		_ = b.erase(t.Context(), vfs.NewFault(image, vfs.Plan{FailAt: at, Err: context.DeadlineExceeded, Sticky: true}))
		restored(t, image, "b", b.log)
		require.NoError(t, b.erase(t.Context(), image), "call %d", at)
		require.EqualValues(t, len(b.log), restored(t, image, "b", b.log))
	}
	other := memStore(t, vfs.NewMem(), Options{})
	_, err := other.EraseBackup(t.Context(), b.mem, "b", BackupErasure{}, nil)
	require.ErrorIs(t, err, ErrOtherBackup)
	_, err = other.EraseBackup(t.Context(), b.mem, "data/..", BackupErasure{}, nil)
	require.ErrorIs(t, err, ErrOtherBackup)
	require.NoError(t, other.Close())
	require.NoError(t, b.db.Close())
}
