package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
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

// suspects are the segments in which a read has found damage.
type suspects struct {
	mu    sync.Mutex
	names map[string]bool
}

func (s *suspects) add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = map[string]bool{}
	}
	s.names[name] = true
}

func (s *suspects) list() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.names))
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

// asCorrupt adds segment.ErrCorrupt to the error of a read if it is about a bad sector, or a file or object that is too short.
func asCorrupt(err error) error {
	isLost := errors.Is(err, syscall.EIO) || errors.Is(err, io.EOF) || errors.Is(err, objstore.ErrSegmentMissing)
	if !isLost || errors.Is(err, objstore.ErrUnavailable) {
		return err
	}
	return fmt.Errorf("%w: %w", segment.ErrCorrupt, err)
}

// openSegment returns the reader of a file of the store.
func (db *DB) openSegment(h segmentBytes, name string) (*segment.Reader, error) {
	r, err := segment.Open(damageAsCorrupt{h}, h.Size(), name, db.cache)
	if err != nil {
		return nil, err
	}
	r.OnCorrupt(func(error) { db.suspects.add(name) })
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
	text, err := vfs.ReadFile(db.fs, db.pathOf(suspectsName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	names := strings.Fields(string(text))
	for _, f := range db.files.current.files {
		if f.isCold() || !slices.Contains(names, f.meta.Name) {
			continue
		}
		if err := f.r.VerifyChecksums(ctx); err != nil {
			return err
		}
	}
	return db.fs.Remove(db.pathOf(suspectsName))
}
