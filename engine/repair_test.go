package engine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/internal/race"
	"spoor/internal/vfs"
	"spoor/segment"
)

// stageRepair completes a salvage of db with the state of another store, and copies only the files that it needs.
func stageRepair(t testing.TB, db *DB, salvage *Salvage, from *DB) (*Staged, error) {
	t.Helper()
	defer salvage.Release()
	s, err := from.Snapshot(t.Context())
	require.NoError(t, err)
	defer s.Release()
	digest, err := s.Digest(t.Context())
	require.NoError(t, err)
	if s.Files, err = salvage.Needs(s.Manifest); err != nil {
		return nil, err
	}
	carry(t, s, db.fs, "incoming")
	defer func() { require.NoError(t, db.fs.RemoveAll("incoming")) }()
	return db.StageRepair(t.Context(), s.Manifest, "incoming", salvage, digest)
}

func salvageOf(t testing.TB, db *DB) *Salvage {
	t.Helper()
	salvage, err := db.Salvage(t.Context())
	require.NoError(t, err)
	return salvage
}

// tiedScript has late events of few users at few times, so that the order of their arrival decides.
func tiedScript(seed uint64) []logEntry {
	s := newScripter(seed)
	for n := range 60 {
		events := make([]testEvent, 1+s.rng.IntN(15))
		for i := range events {
			day := int64(n / 10)
			if s.rng.IntN(5) == 0 {
				day = s.rng.Int64N(day + 1)
			}
			events[i] = testEvent{id: fmt.Sprint(n, "/", i), name: "e", user: s.pick("u", 6), time: scriptStart + day*segment.MicrosPerDay}
		}
		s.batch(events)
	}
	return s.entries
}

// requireArrivalOrder checks that events of a tiedScript with the same user and time are in the order of their arrival.
func requireArrivalOrder(t testing.TB, db *DB) {
	t.Helper()
	v, err := db.View()
	require.NoError(t, err)
	defer v.Release()
	last := map[[2]uint64]int64{}
	for _, r := range v.Segments {
		for i := range r.Sections() {
			s := &r.Sections()[i]
			keys, received := make([]uint64, s.Rows()), make([]int64, s.Rows())
			require.NoError(t, s.Keys(keys, 0, s.Rows(), &segment.Scratch{}))
			require.NoError(t, s.Received(received, 0, s.Rows(), &segment.Scratch{}))
			for row, key := range keys {
				tie := [2]uint64{uint64(s.Day()), key}
				require.LessOrEqual(t, last[tie], received[row])
				last[tie] = received[row]
			}
		}
	}
}

// The damaged store is behind or ahead of the sender, has flushed, merged and offloaded in its own way, and runs or cannot be opened.
func TestFault_ARepairedStoreAnswersLikeOneThatWasNeverDamaged(t *testing.T) {
	ctx, repairs := t.Context(), 0
	seeds := 3 * rounds(3, 500) // of three kinds of log
	for seed := range uint64(seeds) {
		rng := rand.New(rand.NewPCG(seed, 26))
		log, nows := coldScript(seed/3, 16, erasure.Retention{Dedupe: 3, Local: 3})
		isTied := seed%3 == 2
		if isTied {
			log, nows = tiedScript(seed), nil
		} else if seed%3 == 1 {
			log, nows = erasingScript(seed, 60, 20), nil
		}
		far, disk := newObjects(), vfs.NewMem()
		open := func(disk vfs.FS) *DB {
			o := randomOptions(rng)
			o.Cold = coldOptions(far)
			return memStore(t, disk, o)
		}
		db, sender := open(disk), open(vfs.NewMem())
		results := map[int]any{}
		advance := func(db *DB, to int) {
			for i := int(db.AppliedIndex()); i < min(to, len(log)); i++ {
				result := applyEntry(db, log, i)
				if first, ok := results[i]; ok {
					require.Equal(t, first, result, "seed %d, entry %d", seed, i+1)
				}
				results[i] = result
				_, err := step(ctx, db, rng)
				require.NoError(t, err)
				if nows != nil && rng.IntN(4) == 0 {
					require.NoError(t, db.Offload(ctx, nows[i]))
				}
			}
		}
		for at := 20; at < len(log); at += 10 + rng.IntN(10) {
			advance(db, at)
			advance(sender, max(int(db.DurableIndex()), at-3+rng.IntN(12)))
			files, had := db.files.current.files, int(db.AppliedIndex())
			if len(files) == 0 {
				continue
			}
			hurt := files[rng.IntN(len(files))]
			flip(t, disk, hurt.path, 20)
			var salvage *Salvage
			if rng.IntN(2) == 0 {
				salvage = salvageOf(t, db)
			} else {
				require.NoError(t, db.Close())
				if rng.IntN(2) == 0 {
					require.NoError(t, disk.Remove(hurt.path))
				}
				require.NoError(t, disk.Rename("data", "aside"))
				db = open(disk)
				var err error
				salvage, err = db.SalvageFrom(ctx, "aside")
				require.NoError(t, err)
			}
			// A merge may have seen persons that a sender which is behind does not know yet.
			mayFail := len(salvage.intact) == 0 || int(sender.AppliedIndex()) < had
			if staged, err := stageRepair(t, db, salvage, sender); err != nil && mayFail {
				install(t, db, sender, disk, log)
			} else {
				require.NoError(t, err, "seed %d, entry %d", seed, at)
				require.NoError(t, db.Swap(staged))
				repairs++
			}
			require.NoError(t, disk.RemoveAll("aside"))
			if rng.IntN(2) == 0 {
				require.NoError(t, db.Close())
				db = open(disk)
			}
			advance(db, int(sender.AppliedIndex()))
			advance(sender, int(db.AppliedIndex()))
			equalStores(t, sender, db)
			report, err := db.Verify(ctx, nil)
			require.NoError(t, err)
			require.NoError(t, report.Err(), "seed %d, entry %d", seed, at)
			if isTied {
				requireArrivalOrder(t, db)
			}
		}
		advance(sender, len(log))
		advance(db, len(log))
		require.NoError(t, db.Compact(ctx))
		equalStores(t, sender, db)
		checkPurged(t, db)
		for i := range log { // the ids of deleted events count, too
			if log[i].events != nil {
				index := db.AppliedIndex() + 1
				require.Equal(t, sender.Apply(index, log[i].data), db.Apply(index, log[i].data), "seed %d, entry %d again", seed, i+1)
			}
		}
		require.NoError(t, errors.Join(db.Close(), sender.Close()))
	}
	t.Logf("%d repairs", repairs)
	require.Greater(t, repairs, seeds)
}

// dailyStore has a segment for each of four days. change may alter the events.
func dailyStore(t testing.TB, disk vfs.FS, change func(e *testEvent)) *DB {
	t.Helper()
	db, s := memStore(t, disk, Options{}), newScripter(1)
	for day := range 4 {
		events := make([]testEvent, testSmallRows)
		for i := range events {
			events[i] = testEvent{id: fmt.Sprint(day, "/", i), name: "e", user: fmt.Sprint("u", i), time: scriptStart + int64(day)*segment.MicrosPerDay}
			change(&events[i])
		}
		s.batch(events)
		applyEntry(db, s.entries, day)
		require.NoError(t, db.Compact(t.Context()))
	}
	require.NoError(t, db.Apply(5, eraseEntry(t, erasure.Request{ID: "er", Kind: erasure.Person, User: "u3"}).data).Err)
	_, err := db.Checkpoint(t.Context())
	require.NoError(t, err)
	return db
}

func TestARepairIsRefusedIfTheIntactSegmentsDiffer(t *testing.T) {
	sender := dailyStore(t, vfs.NewMem(), func(*testEvent) {})
	for name, change := range map[string]func(e *testEvent){
		"a value":                   func(e *testEvent) { e.n++ },
		"a user":                    func(e *testEvent) { e.user = "u1" },
		"a user that is unknown":    func(e *testEvent) { e.user = "stranger" },
		"the id of a deleted event": func(e *testEvent) { e.id += "x" },
	} {
		id, disk := "2/5", vfs.NewMem()
		if name == "the id of a deleted event" {
			id = "2/3"
		}
		db := dailyStore(t, disk, func(e *testEvent) {
			if e.id == id {
				change(e)
			}
		})
		flip(t, disk, db.files.current.files[0].path, 20)
		before := filesOf(t, disk, db.dir)
		_, err := stageRepair(t, db, salvageOf(t, db), sender)
		require.ErrorIs(t, err, errOtherDigest, name)
		require.Equal(t, before, filesOf(t, disk, db.dir))
		require.NoError(t, db.Close())
	}
	require.NoError(t, sender.Close())
}

func TestFault_ARepairKeepsObjectsAndReplacesAllThatAreLost(t *testing.T) {
	sender, _ := offloadedStore(t, vfs.NewMem(), Options{})
	db, far := offloadedStore(t, vfs.NewMem(), Options{})
	offloaded := db.files.current.offloaded()
	for _, f := range offloaded[len(offloaded)-2:] {
		delete(far.of, db.objectKey(f.meta.Name))
	}
	require.ErrorIs(t, replicaCheck(t, db), segment.ErrCorrupt)
	staged, err := stageRepair(t, db, salvageOf(t, db), sender)
	require.NoError(t, err)
	require.NoError(t, db.Swap(staged))
	require.NoError(t, db.Damage())
	require.NoError(t, db.Offload(t.Context(), time.UnixMicro(scriptStart).AddDate(0, 0, 19))) // removes unused objects
	require.True(t, slices.ContainsFunc(db.files.current.files, func(f *file) bool { return f.path == offloaded[0].path }))
	report, err := db.Verify(t.Context(), nil)
	require.NoError(t, err)
	require.NoError(t, report.Err())
	equalStores(t, sender, db)
}

func TestFault_ACrashDuringARepairLeavesTheOldStateOrTheNew(t *testing.T) {
	log := tiedScript(1)
	mem := vfs.NewMem()
	var images []*vfs.Mem
	armed := false
	disk := vfs.NewFault(mem, vfs.Plan{Before: func(c vfs.Call) {
		changes := c.Op != vfs.OpRead && c.Op != vfs.OpOpen && c.Op != vfs.OpClose
		if armed && changes && path.Dir(c.Path) != "incoming" && (!race.Enabled || c.N%5 == 0) {
			images = append(images, mem.CrashClone(rand.New(rand.NewPCG(uint64(c.N), 1))))
		}
	}})
	const old = 50 // entries that the damaged store has
	db, sender := memStore(t, disk, Options{FlushRows: 40}), memStore(t, vfs.NewMem(), Options{FlushRows: 70})
	for i := range log {
		if applyEntry(sender, log, i); i == 44 {
			require.NoError(t, sender.Compact(t.Context()))
		}
		if i < old {
			applyEntry(db, log, i)
		}
		if i == 35 {
			require.NoError(t, db.Compact(t.Context()))
		}
	}
	_, err := db.Checkpoint(t.Context())
	require.NoError(t, err)
	hurt, at := db.files.current.files[1].path, inFilter(t, db.files.current.files[1])
	flip(t, mem, hurt, at)
	armed = true
	staged, err := stageRepair(t, db, salvageOf(t, db), sender)
	require.NoError(t, err)
	require.NoError(t, db.Swap(staged))
	armed = false
	require.NoError(t, db.Close())

	olds := 0
	for i, image := range append(images, mem) {
		db := memStore(t, image, Options{})
		if db.DurableIndex() == old {
			olds++
			staged, err := stageRepair(t, db, salvageOf(t, db), sender)
			require.NoError(t, err, "image %d", i)
			require.NoError(t, db.Swap(staged))
		}
		require.Equal(t, hashOf(t, sender), hashOf(t, db), "image %d", i)
		require.NoError(t, replicaCheck(t, db), "image %d", i)
		require.NoError(t, db.Close())
	}
	t.Logf("%d crashes, %d left the old state", len(images), olds)
	require.Positive(t, olds)
	require.NoError(t, sender.Close())
}
