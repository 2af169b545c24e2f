package engine

import (
	"io"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/segment/batch"
)

// flip changes a bit of a file, or changes it back.
func flip(t testing.TB, fsys vfs.FS, name string, at int64) {
	t.Helper()
	h, err := fsys.OpenReadWrite(name)
	require.NoError(t, err)
	var b [1]byte
	_, err = h.ReadAt(b[:], at)
	require.NoError(t, err)
	b[0] ^= 1
	_, err = h.WriteAt(b[:], at)
	require.NoError(t, err)
	require.NoError(t, h.Sync())
	require.NoError(t, h.Close())
}

// inFilter returns a position in the filter of ids, which only deduplication reads.
func inFilter(t testing.TB, f *file) int64 {
	reads := &readOffsets{ReaderAt: f.f}
	r, err := segment.Open(reads, f.meta.Bytes, f.meta.Name, nil)
	require.NoError(t, err)
	reads.offsets = nil
	_, err = r.HasID(batch.ID{}, nil)
	require.NoError(t, err)
	return reads.offsets[0]
}

type readOffsets struct {
	io.ReaderAt
	offsets []int64
}

func (r *readOffsets) ReadAt(p []byte, off int64) (int, error) {
	r.offsets = append(r.offsets, off)
	return r.ReaderAt.ReadAt(p, off)
}

// badSector is a disk on which a byte of a file cannot be read.
type badSector struct {
	vfs.FS
	name string // "" while the disk is intact
	at   int64
}

func (d *badSector) Open(name string) (vfs.File, error) {
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return badSectorFile{f, d, name}, nil
}

type badSectorFile struct {
	vfs.File
	disk *badSector
	name string
}

func (f badSectorFile) ReadAt(p []byte, off int64) (int, error) {
	if f.name == f.disk.name && off <= f.disk.at && f.disk.at < off+int64(len(p)) {
		return 0, syscall.EIO
	}
	return f.File.ReadAt(p, off)
}

func TestDamageThatStopsTheLogIsRememberedUntilTheFileIsIntact(t *testing.T) {
	for name, toggle := range map[string]func(disk *badSector, path string, at int64){
		"a flipped bit": func(disk *badSector, path string, at int64) { flip(t, disk, path, at) },
		"a bad sector": func(disk *badSector, path string, at int64) {
			if disk.name != "" {
				path = ""
			}
			disk.name, disk.at = path, at
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := script(3, 10, 20)
			resent := log[slices.IndexFunc(log, func(e logEntry) bool { return len(e.events) > 0 })]
			disk := &badSector{FS: vfs.NewMem()}
			var stopped error
			db := memStore(t, disk, Options{OnFatal: func(err error) { stopped = err }})
			for i := range log {
				applyEntry(db, log, i)
			}
			_, err := db.Checkpoint(t.Context())
			require.NoError(t, err)
			f := db.files.current.files[0]
			at := inFilter(t, f)
			toggle(disk, f.path, at)
			db.Apply(db.AppliedIndex()+1, resent.data)
			require.NoError(t, db.Close())

			for range 2 {
				_, err = Open(db.dir, db.opts)
				require.ErrorIs(t, err, ErrDamaged, "the log would stop at the same entry")
				require.ErrorContains(t, err, f.meta.Name)
			}
			require.ErrorIs(t, stopped, segment.ErrCorrupt)
			require.ErrorContains(t, stopped, "restore a backup")

			toggle(disk, f.path, at)
			db = memStore(t, disk, Options{})
			require.Zero(t, db.Apply(db.AppliedIndex()+1, resent.data).Events.Accepted)
			require.NoError(t, db.Close())
			require.NotContains(t, filesOf(t, disk, db.dir), suspectsName)
		})
	}
}

func TestABadSectorThatAStartReadsIsDamage(t *testing.T) {
	disk := &badSector{FS: vfs.NewMem()}
	db, _, _ := oldStore(t, disk, Options{FlushRows: 60})
	disk.name = db.files.current.files[0].path
	require.NoError(t, db.Close())
	_, err := Open(db.dir, db.opts)
	require.ErrorIs(t, err, ErrDamaged)
}

// replicaCheck returns the error with which a replica check ends on this store.
func replicaCheck(t testing.TB, db *DB) error {
	t.Helper()
	v, err := db.View()
	require.NoError(t, err)
	p := db.hashPoint(v, db.AppliedIndex())
	defer p.Release()
	_, err = p.Sum(t.Context(), nil)
	return err
}

// offloadedStore has old days in an object store, and has passed a replica check.
func offloadedStore(t *testing.T, disk vfs.FS, o Options) (*DB, *objects) {
	far := newObjects()
	o.FlushRows, o.Cold = 60, objstore.OffloadOptions{Store: far}
	db, _, now := oldStore(t, disk, o)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	require.NoError(t, db.Offload(t.Context(), now))
	require.NoError(t, replicaCheck(t, db))
	return db, far
}

func firstFile(db *DB, is func(*file) bool) *file {
	return db.files.current.files[slices.IndexFunc(db.files.current.files, is)]
}

func isLocal(f *file) bool { return !f.isCold() }

func TestAReplicaCheckFindsDamageInWhatNoRowIsReadFrom(t *testing.T) {
	disk := vfs.NewMem()
	db, _ := offloadedStore(t, disk, Options{})
	for _, f := range []*file{firstFile(db, isLocal), firstFile(db, (*file).isCold)} {
		info, err := disk.Stat(f.path)
		require.NoError(t, err)
		for at := int64(0); at < info.Size(); at += 1 + info.Size()/40 {
			flip(t, disk, f.path, at)
			require.ErrorIs(t, replicaCheck(t, db), segment.ErrCorrupt, "byte %d of %s", at, f.path)
			flip(t, disk, f.path, at)
		}
	}
	require.NoError(t, replicaCheck(t, db))
}

func TestAReplicaCheckFindsDamagedAndMissingObjects(t *testing.T) {
	db, far := offloadedStore(t, vfs.NewMem(), Options{})
	key := db.objectKey(firstFile(db, (*file).isCold).meta.Name)
	object := far.of[key]
	object[20] ^= 1
	require.ErrorIs(t, replicaCheck(t, db), segment.ErrCorrupt)
	object[20] ^= 1
	delete(far.of, key)
	require.ErrorIs(t, replicaCheck(t, db), segment.ErrCorrupt)
	far.of[key] = object
	require.NoError(t, replicaCheck(t, db))
	far.away = true
	require.NoError(t, replicaCheck(t, db), "the rest can be compared without the object store")
}

func TestWhoeverReadsADamagedSegmentReportsIt(t *testing.T) {
	disk, reports := &badSector{FS: vfs.NewMem()}, 0
	db, far := offloadedStore(t, disk, Options{OnDamage: func(error) { reports++ }})
	requireReported := func(err error) {
		t.Helper()
		require.ErrorIs(t, err, segment.ErrCorrupt)
		require.Positive(t, reports)
		require.Error(t, db.Damage())
		reports = 0
	}

	local := firstFile(db, isLocal)
	disk.name, disk.at = local.path, 20
	requireReported(db.merge(t.Context(), []*file{local}))
	disk.name = ""
	require.NoError(t, replicaCheck(t, db))
	require.NoError(t, db.Damage())

	// The object store sends wrong bytes once, and the cache keeps them.
	offloaded := firstFile(db, (*file).isCold)
	object, at := far.of[db.objectKey(offloaded.meta.Name)], inFilter(t, offloaded)
	offloaded.f.(*objstore.OffloadedSegment).DropCache()
	object[at] ^= 1
	_, err := offloaded.r.HasID(batch.ID{}, nil)
	requireReported(err)
	object[at] ^= 1
	require.NoError(t, replicaCheck(t, db))
	_, err = offloaded.r.HasID(batch.ID{}, nil)
	require.NoError(t, err)
}

func TestAnUnlinkDoesNotWaitForAnObjectThatIsLost(t *testing.T) {
	far := newObjects()
	var stopped error
	db, _, now := oldStore(t, vfs.NewMem(), Options{FlushRows: 60, Cold: coldOptions(far), OnFatal: func(err error) { stopped = err }})
	user := ""
	v, err := db.View()
	require.NoError(t, err)
	for _, row := range rowsIn(t, v) {
		if row.user > user && row.anon != "" && row.time < scriptStart+5*segment.MicrosPerDay {
			user = row.user
		}
	}
	v.Release()
	require.NoError(t, db.Offload(t.Context(), now))
	objects := far.of
	far.of = nil
	defer time.AfterFunc(time.Minute, db.run.stop).Stop()
	db.Apply(db.AppliedIndex()+1, eraseEntry(t, erasure.Request{ID: "er", Kind: erasure.Unlink, User: user}).data)
	require.NoError(t, db.run.ctx.Err(), "it has waited")
	require.ErrorIs(t, stopped, segment.ErrCorrupt)
	require.NoError(t, db.Close())
	_, err = Open(db.dir, db.opts)
	require.ErrorIs(t, err, ErrDamaged)

	far.of = objects
	require.NoError(t, memStore(t, db.fs, db.opts).Close())
}
