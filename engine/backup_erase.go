package engine

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"spoor/engine/erasure"
	"spoor/internal/vfs"
)

// Deletions reach the files of backups, too. A backup is opened like a store, in a subdirectory with hard links to its segments. There
// the deletions are applied, and files with deleted data are written again. The new manifest of the backup switches to the new files at
// once, then the old ones are removed. Until the switch the backup is as before, so an interruption at any point leaves a whole one.

const (
	// erasingDir is the subdirectory of a backup in which deletions are applied. It exists only meanwhile.
	erasingDir = "erasing"
	// erasedPrefix begins the names of files that were written for a backup: the store itself has other files with these numbers.
	erasedPrefix = "e"
)

// BackupErasure says which deletions the files of a backup are free of.
type BackupErasure struct {
	// Journal names the list of deletions, in the words of the caller.
	Journal string `json:"journal"`
	// At is the time of the last one, in microseconds since the Unix epoch.
	At int64 `json:"at"`
	// Changed: the backup had deleted data before.
	Changed bool `json:"changed,omitzero"`
	// Left are requests that could not be applied.
	Left []string `json:"left,omitempty"`
}

// ErrOtherStore is wrapped if a backup belongs to another store, which must delete from it.
var ErrOtherStore = fmt.Errorf("%w: it is a backup of another store", ErrOtherBackup)

// EraseBackup removes deleted data from the files of a backup. It does nothing if that was done before for the same journal in target.
// erase applies the deletions to the backup, as a store whose log continues with NextEntry, and returns the requests that it cannot
// apply. It needs memory for the people of the backup, and room on the disk for the files that change.
func (db *DB) EraseBackup(ctx context.Context, fsys vfs.FS, dir string, target BackupErasure, erase func(backup *DB) (left []string, err error)) (done *BackupErasure, err error) {
	lock, err := fsys.Lock(path.Join(dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("delete from the backup %s: %w", dir, err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if done, err = db.eraseBackup(ctx, fsys, dir, target, erase); err != nil {
		return nil, fmt.Errorf("delete from the backup %s: %w", dir, err)
	}
	return done, nil
}

func (db *DB) eraseBackup(ctx context.Context, fsys vfs.FS, dir string, target BackupErasure, erase func(*DB) ([]string, error)) (*BackupErasure, error) {
	m, err := db.manifestOf(fsys, dir)
	if err != nil {
		return nil, err
	}
	work := path.Join(dir, erasingDir)
	if err := fsys.RemoveAll(work); err != nil { // from an interruption
		return nil, err
	}
	if err := removeReplaced(fsys, dir, m); err != nil { // likewise
		return nil, err
	}
	if m.Erasure != nil && m.Erasure.Journal == target.Journal {
		return m.Erasure, nil
	}
	if err := unpackBackup(ctx, fsys, dir, work, m); err != nil {
		return nil, errors.Join(err, fsys.RemoveAll(work))
	}
	done, err := eraseUnpacked(ctx, fsys, dir, work, m, target, erase)
	return done, errors.Join(err, fsys.RemoveAll(work))
}

// unpackBackup makes a store of a backup. Segments, which never change, are hard links if possible.
func unpackBackup(ctx context.Context, fsys vfs.FS, dir, work string, m *manifest) error {
	if err := fsys.MkdirAll(work); err != nil {
		return err
	}
	c := &copier{from: fsys, to: fsys, report: &BackupReport{}}
	for _, f := range m.Backup {
		from, to := path.Join(dir, f.Name), path.Join(work, f.Name)
		if strings.HasSuffix(f.Name, segmentSuffix) && fsys.Link(from, to) == nil {
			continue
		}
		if err := c.copy(ctx, from, to, f); err != nil {
			return err
		}
	}
	return writeManifest(fsys, work, m.asStore())
}

// erasingMemory is for the events of a backup while deletions are applied to it.
const erasingMemory = 64 << 20

func eraseUnpacked(ctx context.Context, fsys vfs.FS, dir, work string, before *manifest, target BackupErasure, erase func(*DB) ([]string, error)) (done *BackupErasure, err error) {
	db, err := Open(work, Options{
		FS: fsys, MemoryBytes: erasingMemory, ManualCompaction: true, filePrefix: erasedPrefix, noDedupe: true,
		OnFatal: func(error) {}, // it is also returned
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	left, err := erase(db)
	if err != nil {
		return nil, err
	}
	if _, err := db.Checkpoint(ctx); err != nil {
		return nil, err
	}
	done = &target
	if done.Changed, err = db.hasErasedData(); err != nil {
		return nil, err
	}
	done.Left = left
	if err := db.purge(ctx, db.state(), db.state().erasures.Load(), true); err != nil {
		return nil, err
	}
	_, err = db.writeBackup(ctx, fsys, dir, backupOrigin{before: filesByName(before), isSame: true, erasure: done}, nil)
	return done, err
}

// hasErasedData reports whether files may still have data of a deletion.
func (db *DB) hasErasedData() (bool, error) {
	records, err := db.Erasures()
	return slices.ContainsFunc(records, func(r erasure.Record) bool { return !db.EraseStatus(&r).Erased }), err
}

// manifestOf reads the manifest of a backup of this store.
func (db *DB) manifestOf(fsys vfs.FS, dir string) (*manifest, error) {
	m, err := readManifest(fsys, dir)
	switch {
	case err != nil:
		return nil, err
	case m.Backup == nil:
		return nil, fmt.Errorf("%w: %s is not a complete backup", ErrOtherBackup, dir)
	case string(m.DedupeKey) != string(db.state().idKey.Bytes()):
		return nil, fmt.Errorf("%s: %w", dir, ErrOtherStore)
	}
	return m, nil
}

// ErasedIn returns what EraseBackup has done to a backup, or nil.
func (db *DB) ErasedIn(fsys vfs.FS, dir string) (*BackupErasure, error) {
	m, err := db.manifestOf(fsys, dir)
	if err != nil {
		return nil, err
	}
	return m.Erasure, nil
}

// NextEntry returns the log index with which the store continues.
func (db *DB) NextEntry() uint64 { return db.progress.applied.Load() + 1 }
