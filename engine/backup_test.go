package engine

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/internal/race"
	"spoor/internal/vfs"
	"spoor/segment/batch"
)

// restored restores a backup and compares it with the model at its index, which it returns. Then the log goes on, unless the
// store was written during the backup and skips some of it.
func restored(t *testing.T, src vfs.FS, dir string, log []logEntry) uint64 {
	t.Helper()
	mem := vfs.NewMem()
	report, err := Restore(context.Background(), src, dir, mem, "data", nil)
	require.NoError(t, err)
	db := memStore(t, mem, Options{FlushRows: 100})
	require.Equal(t, report.AppliedIndex, db.DurableIndex())
	backup, err := readManifest(src, dir)
	require.NoError(t, err)
	m := modelAt(log, backup.Applied)
	checkRows(t, db, m, false)
	if backup.Through > backup.Applied {
		require.Equal(t, backup.Through, report.AppliedIndex)
		require.NoError(t, db.Close())
		return backup.Applied
	}
	for i := int(db.DurableIndex()); i < len(log); i++ {
		want := m.apply(&log[i])
		if got := applyEntry(db, log, i); log[i].del == nil {
			require.Equal(t, want, got)
		}
	}
	check(t, db, m)
	require.NoError(t, db.Close())
	return report.AppliedIndex
}

func TestABackupOfAStoreThatIsWrittenHoldsOneMoment(t *testing.T) {
	ctx := context.Background()
	log := script(600, 160, 20)
	mem := vfs.NewMem()
	db, err := Open("data", Options{FS: mem, FlushRows: 150, firstFilterKeys: testFilterKeys, CompactAfterIdle: time.Nanosecond, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
	require.NoError(t, err)
	for i := range log[:50] {
		applyEntry(db, log, i)
	}
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		defer close(done)
		for i := 50; i < len(log); i++ {
			applyEntry(db, log, i)
			if i%10 == 0 {
				_ = db.Compact(ctx)
			}
		}
	})
	others := vfs.NewMem()
	reused, linked := 0, 0
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		for _, dst := range []vfs.FS{others, mem} {
			before := db.DurableIndex()
			report, err := db.Backup(ctx, dst, "backup", nil)
			require.NoError(t, err)
			require.GreaterOrEqual(t, report.AppliedIndex, before)
			reused += report.Reused
			require.Equal(t, report.Files, report.Copied+report.Linked+report.Reused)
			if dst == vfs.FS(mem) {
				linked += report.Linked
			} else {
				require.Zero(t, report.Linked)
			}
			require.Equal(t, report.AppliedIndex, restored(t, dst, "backup", log))
			checked, err := Verify(ctx, dst, "backup", nil)
			require.NoError(t, err)
			require.NoError(t, checked.Err())
		}
	}
	wg.Wait()
	require.Positive(t, reused)
	require.Positive(t, linked)
	require.Equal(t, uint64(len(log)), restored(t, others, "backup", log))
	require.NoError(t, db.Close())
}

// backUpWhileBusy writes a backup to "b" whose documents and traits are newer than its events, as on any server with traffic.
func backUpWhileBusy(t *testing.T, mem *vfs.Mem) *DB {
	var db *DB
	var once sync.Once
	writeMore := func(vfs.Call) {
		once.Do(func() {
			require.NoError(t, db.Apply(db.NextEntry(), eventEntry(t, "second")).Err)
			for range 10 {
				require.NoError(t, db.Apply(db.NextEntry(), PutEntry("key", "leaked", []byte(`{}`))).Err)
				require.NoError(t, db.Apply(db.NextEntry(), planEntry("free")).Err)
			}
		})
	}
	isFlush := func(op vfs.Op, name string) bool { return op == vfs.OpCreate && strings.Contains(name, segmentSuffix) }
	db = memStore(t, vfs.NewFault(mem, vfs.Plan{Only: isFlush, Before: writeMore}), Options{})
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	require.NoError(t, db.Apply(1, eventEntry(t, "first")).Err)
	report, err := db.Backup(t.Context(), mem, "b", nil)
	require.NoError(t, err)
	require.Less(t, report.AppliedIndex, db.AppliedIndex())
	return db
}

func eventEntry(t *testing.T, id string) []byte {
	d := event.NewDecoder(event.DefaultLimits())
	_, rejected := d.Add([]byte(`{"eventId":"`+id+`","eventName":"viewed","userId":"ada"}`), "", nil)
	require.Nil(t, rejected)
	return EventsEntry(nil, d.Seal(scriptStart))
}

func planEntry(plan string) []byte {
	return IdentifyEntry(person.IdentifyCall{
		UserID: []byte("ada"), Time: scriptStart, Traits: []event.Leaf{{Path: "plan", Kind: batch.KindString, Text: []byte(plan)}},
	})
}

// openRestored restores the backup in "b", and returns the log index after which the caller is told to continue.
func openRestored(t *testing.T, mem *vfs.Mem) (*DB, uint64) {
	other := vfs.NewMem()
	report, err := Restore(t.Context(), mem, "b", other, "data", nil)
	require.NoError(t, err)
	db := memStore(t, other, Options{})
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	return db, report.AppliedIndex
}

func plansOf(db *DB) (plans []string) {
	values, _ := db.state().traits.Sample("plan", 10)
	for _, v := range values {
		plans = append(plans, string(v.Text))
	}
	return plans
}

func TestTheFirstChangesAfterARestoreTakeEffect(t *testing.T) {
	mem := vfs.NewMem()
	backUpWhileBusy(t, mem)
	db, last := openRestored(t, mem)
	require.Equal(t, []string{"free"}, plansOf(db))

	require.NoError(t, db.Apply(last+1, DeleteEntry("key", "leaked")).Err)
	require.NoError(t, db.Apply(last+2, planEntry("pro")).Err)
	_, hasKey := db.Document("key", "leaked")
	assert.False(t, hasKey)
	assert.Equal(t, []string{"pro"}, plansOf(db))
}

func TestTheFirstChangeAfterALostLogTakesEffect(t *testing.T) {
	mem := vfs.NewMem()
	backUpWhileBusy(t, mem)
	image := mem.CrashClone(rand.New(rand.NewPCG(1, 1)))
	db := memStore(t, image, Options{})
	require.NoError(t, db.Apply(db.NextEntry(), eventEntry(t, "second")).Err) // all that is left of the log
	_, err := db.Checkpoint(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Close())

	db = memStore(t, image, Options{})
	defer func() { require.NoError(t, db.Close()) }()
	db.SkipLostEntries()
	last, err := db.Checkpoint(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Apply(last+1, DeleteEntry("key", "leaked")).Err)
	_, hasKey := db.Document("key", "leaked")
	require.False(t, hasKey)
}

func TestADeletionReachesTheBackupOfABusyStore(t *testing.T) {
	mem := vfs.NewMem()
	db := backUpWhileBusy(t, mem)
	entry := eraseEntry(t, erasure.Request{ID: "one", Kind: erasure.Person, User: "ada", At: scriptStart})
	_, err := db.EraseBackup(t.Context(), mem, "b", BackupErasure{Journal: "j1"}, func(backup *DB) ([]string, error) {
		return nil, backup.Apply(backup.NextEntry(), entry.data).Err
	})
	require.NoError(t, err)

	for name, content := range filesOf(t, mem, "b") {
		assert.NotContains(t, string(content), "free", name)
	}
	back, _ := openRestored(t, mem)
	assert.Empty(t, plansOf(back))
	records, err := back.Erasures()
	require.NoError(t, err)
	assert.Len(t, records, 1)
}

func TestASecondBackupCopiesOnlyWhatIsNew(t *testing.T) {
	ctx := context.Background()
	log := script(601, 60, 30)
	db := memStore(t, vfs.NewMem(), Options{})
	for i := range log[:30] {
		applyEntry(db, log, i)
	}
	dst := vfs.NewMem()
	first, err := db.Backup(ctx, dst, "b", nil)
	require.NoError(t, err)
	require.Equal(t, first.Files, first.Copied)
	require.Equal(t, first.Bytes, first.CopiedBytes)
	same, err := db.Backup(ctx, dst, "b", nil)
	require.NoError(t, err)
	require.Equal(t, first.Files, same.Reused)
	require.Zero(t, same.CopiedBytes)
	for i := 30; i < len(log); i++ {
		applyEntry(db, log, i)
	}
	second, err := db.Backup(ctx, dst, "b", nil)
	require.NoError(t, err)
	require.GreaterOrEqual(t, second.Reused, 1, "the segment of the first")
	require.Less(t, second.CopiedBytes, second.Bytes*3/4)
	require.Equal(t, uint64(len(log)), restored(t, dst, "b", log))
	require.NoError(t, db.Compact(ctx))
	_, err = db.Backup(ctx, dst, "b", nil)
	require.NoError(t, err)
	names := filesOf(t, dst, "b")
	segments := 0
	for name := range names {
		if strings.HasSuffix(name, segmentSuffix) {
			segments++
		}
	}
	require.Equal(t, len(db.files.current.files), segments, "files that compaction replaced are gone from the backup")
	require.Equal(t, uint64(len(log)), restored(t, dst, "b", log))
	require.NoError(t, db.Close())
}

func TestFault_ABackupThatIsCutOffLeavesTheOneBeforeOrIsWhole(t *testing.T) {
	ctx := context.Background()
	log := script(602, 40, 20)
	db := memStore(t, vfs.NewMem(), Options{FlushRows: 60})
	for i := range log[:20] {
		applyEntry(db, log, i)
	}
	dst := vfs.NewMem()
	_, err := db.Backup(ctx, dst, "b", nil)
	require.NoError(t, err)
	for i := 20; i < len(log); i++ {
		applyEntry(db, log, i)
	}
	require.NoError(t, db.Compact(ctx))
	rng := rand.New(rand.NewPCG(6, 602))
	outcomes := map[uint64]int{}
	calls := 0
	cut := vfs.NewFault(dst, vfs.Plan{Before: func(vfs.Call) {
		if calls++; race.Enabled && calls%5 != 0 {
			return
		}
		outcomes[restored(t, dst.CrashClone(rng), "b", log)]++
	}})
	_, err = db.Backup(ctx, cut, "b", nil)
	require.NoError(t, err)
	require.Len(t, outcomes, 2, "%v", outcomes)
	require.NoError(t, db.Close())
}

func TestADamagedBackupIsNotRestored(t *testing.T) {
	ctx := context.Background()
	log := script(603, 30, 20)
	db := memStore(t, vfs.NewMem(), Options{})
	for i := range log {
		applyEntry(db, log, i)
	}
	dst := vfs.NewMem()
	_, err := db.Backup(ctx, dst, "b", nil)
	require.NoError(t, err)
	require.NoError(t, db.Close())
	rng := rand.New(rand.NewPCG(6, 603))
	for name, b := range filesOf(t, dst, "b") {
		for range 20 {
			image := dst.CrashClone(rng)
			damaged := append([]byte(nil), b...)
			damaged[rng.IntN(len(b))] ^= 1 << rng.IntN(8)
			require.NoError(t, vfs.WriteFileAtomic(image, "b/"+name, damaged))
			target := vfs.NewMem()
			_, err := Restore(ctx, image, "b", target, "data", nil)
			require.Error(t, err, "%s", name)
			_, err = target.Stat("data/" + manifestName)
			require.Error(t, err, "what is damaged is not made a store")
		}
	}
}

func TestABackupReplacesItsOwnDamagedManifest(t *testing.T) {
	mem := vfs.NewMem()
	db, other := memStore(t, mem, Options{}), memStore(t, vfs.NewMem(), Options{})
	s := newScripter(1)
	s.batch([]testEvent{{id: "1", name: "e", user: "u1", time: scriptStart}})
	applyEntry(db, s.entries, 0)
	_, err := db.Backup(t.Context(), mem, "b", nil)
	require.NoError(t, err)
	str, err := vfs.ReadFile(mem, "b/"+manifestName)
	require.NoError(t, err)
	str[len(str)-1] ^= 1
	require.NoError(t, vfs.WriteFileAtomic(mem, "b/"+manifestName, str))

	_, err = other.Backup(t.Context(), mem, "b", nil)
	require.ErrorIs(t, err, ErrOtherBackup)
	_, err = db.Backup(t.Context(), mem, "b", nil)
	require.NoError(t, err)
	_, err = Restore(t.Context(), mem, "b", mem, "restored", nil)
	require.NoError(t, err)
	require.NoError(t, other.Close())
	require.NoError(t, db.Close())
}

func TestADirectoryThatHoldsSomethingElseIsNotWrittenTo(t *testing.T) {
	ctx := context.Background()
	mem := vfs.NewMem()
	db, other := memStore(t, mem, Options{}), memStore(t, vfs.NewMem(), Options{})
	_, err := db.Backup(ctx, mem, "data/", nil)
	require.ErrorIs(t, err, ErrOtherBackup)
	_, err = db.Backup(ctx, mem, "b", nil)
	require.NoError(t, err)
	_, err = other.Backup(ctx, mem, "b", nil)
	require.ErrorIs(t, err, ErrOtherBackup)
	_, err = Restore(ctx, mem, "b", mem, "b2", nil)
	require.NoError(t, err)
	_, err = Restore(ctx, mem, "b", mem, "b2", nil)
	require.ErrorIs(t, err, ErrOtherBackup, "a store is not restored over")
	_, err = db.Backup(ctx, mem, "b2", nil)
	require.ErrorIs(t, err, ErrOtherBackup, "a store is not backed up over")
	_, err = Restore(ctx, mem, "b2", mem, "b3", nil)
	require.ErrorIs(t, err, ErrOtherBackup, "a store is no backup")
	require.NoError(t, other.Close())
	require.NoError(t, db.Close())
}

func TestABackupOnTheSameDiskLinksSegments(t *testing.T) {
	ctx := context.Background()
	log := script(604, 30, 20)
	dir := filepath.ToSlash(t.TempDir())
	db, err := Open(dir+"/data", Options{ManualCompaction: true, firstFilterKeys: testFilterKeys})
	require.NoError(t, err)
	for i := range log {
		applyEntry(db, log, i)
	}
	report, err := db.Backup(ctx, vfs.OS(), dir+"/backup", nil)
	require.NoError(t, err)
	require.Positive(t, report.Linked)
	require.NoError(t, db.Compact(ctx)) // removes the store's own names
	require.NoError(t, db.Close())
	require.Equal(t, uint64(len(log)), restored(t, vfs.OS(), dir+"/backup", log))
}
