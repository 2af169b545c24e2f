package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"syscall"

	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/segment"
)

// Whoever reads a segment can find damage: a query, a merge, deduplication. The store notes the segment as a suspect, and its owner
// has the replicas checked. Only Apply cannot go on without the bytes. It stops the store, and a start would replay the same entry. So
// it leaves the names of the suspects in a file, and Open refuses the store as long as one of them is damaged.

// suspectsName is that file. It has one name per line.
const suspectsName = "DAMAGED"

// maxCheckedObjectBytes limits how much of the object store a replica check reads besides suspects: reading it can cost money.
const maxCheckedObjectBytes = 1 << 30

// suspects is what reads have found. It is forgotten when the state is replaced, or a replica check finds everything intact.
type suspects struct {
	mu    sync.Mutex
	names []string // of segments
	last  error    // nil if there is no damage
}

// add notes damage. name is "" if the segment is not known.
func (s *suspects) add(name string, damage error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = damage
	if name != "" && !slices.Contains(s.names, name) {
		s.names = append(s.names, name)
	}
}

func (s *suspects) list() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.names)
}

// acquit forgets segments that were found intact.
func (s *suspects) acquit(names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names = slices.DeleteFunc(s.names, func(name string) bool { return slices.Contains(names, name) })
	if len(s.names) == 0 {
		s.last = nil
	}
}

// Damage returns the last error of a read that has found damage, or nil.
func (db *DB) Damage() error {
	db.suspects.mu.Lock()
	defer db.suspects.mu.Unlock()
	return db.suspects.last
}

// Suspect takes the error of a query, and notes it if it is about damage. The store sees wrong checksums by itself, but not bytes
// that make no sense to a query.
func (db *DB) Suspect(err error) { db.suspect("", err) }

func (db *DB) suspect(name string, err error) {
	if !errors.Is(err, segment.ErrCorrupt) {
		return
	}
	db.suspects.add(name, err)
	if db.opts.OnDamage != nil {
		db.opts.OnDamage(err)
	}
}

// damageAsCorrupt reads a segment. Bytes that are lost are the same error as bytes that are wrong.
type damageAsCorrupt struct{ io.ReaderAt }

// ReadAt implements io.ReaderAt.
func (r damageAsCorrupt) ReadAt(p []byte, off int64) (int, error) {
	n, err := r.ReaderAt.ReadAt(p, off)
	if n < len(p) {
		err = asCorrupt(err)
	}
	return n, err
}

// asCorrupt adds segment.ErrCorrupt to the error of a read if it is about a bad sector, a file that is too short, or a lost object.
func asCorrupt(err error) error {
	if errors.Is(err, objstore.ErrUnavailable) {
		return err
	}
	for _, damage := range []error{syscall.EIO, io.EOF, objstore.ErrSegmentMissing, objstore.ErrDamaged, objstore.ErrPlaceholder} {
		if errors.Is(err, damage) {
			return fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
		}
	}
	return err
}

// openSegment returns the reader of a file of the store.
func (db *DB) openSegment(h segmentBytes, name string) (*segment.Reader, error) {
	r, err := segment.Open(damageAsCorrupt{h}, h.Size(), name, db.cache)
	if err != nil {
		return nil, err
	}
	r.OnCorrupt(func(err error) { db.suspect(name, err) })
	return r, nil
}

// rememberDamage is called with the error that stops Apply. It adds what to do.
func (db *DB) rememberDamage(err error) error {
	if !errors.Is(err, segment.ErrCorrupt) {
		return err
	}
	names := strings.Join(db.suspects.list(), "\n")
	if werr := db.writeWhole(suspectsName, []byte(names)); werr != nil {
		return fmt.Errorf("%w; cannot note that for the next start: %w; check the disk, and replace this node or restore a backup", err, werr)
	}
	return fmt.Errorf("%w; in a cluster, start this node again and it repairs itself; on a single node, run spoor verify and restore a backup", err)
}

// checkRemembered verifies the segments that have stopped Apply. If they are intact, the error has not lasted or they were restored.
func (db *DB) checkRemembered(ctx context.Context) error {
	str, err := vfs.ReadFile(db.fs, db.pathOf(suspectsName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	names := strings.Fields(string(str))
	for _, f := range db.files.current.files {
		if !slices.Contains(names, f.meta.Name) {
			continue
		}
		err := f.verifyLocal(ctx)
		if err == nil && f.isCold() {
			err = f.verifyObject(ctx)
		}
		if err != nil && !errors.Is(err, objstore.ErrUnavailable) { // then the log waits, and finds out again
			return err
		}
	}
	return db.fs.Remove(db.pathOf(suspectsName))
}

// verifyLocal compares all bytes of a file on the local disk with their checksums: the segment, or its placeholder.
func (f *file) verifyLocal(ctx context.Context) error {
	if !f.isCold() {
		return f.r.VerifyChecksums(ctx)
	}
	if err := f.f.(*objstore.OffloadedSegment).VerifyPlaceholder(); err != nil {
		return fmt.Errorf("read %s: %w", f.meta.local(), asCorrupt(err))
	}
	return f.r.VerifyDirectory()
}

// verifyObject reads the object of an offloaded file.
func (f *file) verifyObject(ctx context.Context) error {
	if err := f.f.(*objstore.OffloadedSegment).Whole(ctx, f.meta.Cold, io.Discard); err != nil {
		return fmt.Errorf("read segment %s: %w", f.meta.Name, asCorrupt(err))
	}
	return nil
}

// findDamage verifies what the state hash does not read: indexes, ids of deleted events, and objects. It stops at the first
// error, and returns the file. The log index decides which objects have their turn.
func findDamage(ctx context.Context, files []*file, suspects []string, index uint64) (*file, error) {
	var offloaded []*file
	for _, f := range files {
		if err := f.verifyLocal(ctx); err != nil {
			return f, err
		}
		switch {
		case !f.isCold():
		case slices.Contains(suspects, f.meta.Name):
			if err := f.verifyObject(ctx); err != nil {
				return f, err
			}
			f.f.(*objstore.OffloadedSegment).DropCache() // the object is intact, so the wrong bytes may be there
		default:
			offloaded = append(offloaded, f)
		}
	}
	read := int64(0)
	for i := 0; i < len(offloaded) && read < maxCheckedObjectBytes; i++ {
		f := offloaded[(int(mix64(index)>>33)+i)%len(offloaded)]
		err := f.verifyObject(ctx)
		if errors.Is(err, objstore.ErrUnavailable) {
			break // the rest of the check may not need it
		}
		if err != nil {
			return f, err
		}
		read += f.meta.Bytes
	}
	return nil, nil
}
