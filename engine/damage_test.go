package engine

import (
	"io"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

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
