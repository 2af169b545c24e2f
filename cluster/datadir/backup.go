package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"spoor/cluster"
	"spoor/engine"
	"spoor/engine/erasure/journal"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
)

// ErrInUse is wrapped if a restore would overwrite data.
var ErrInUse = errors.New("the directory is not empty")

// Options identify a data directory and its node.
type Options struct {
	FS     vfs.FS // see OpenFS; default: the operating system's
	Dir    string
	NodeID string
	Logger *slog.Logger
	// OnFatal is called with an error after which the process must exit, see engine.Options.
	OnFatal func(error)
}

const closeTime = time.Minute

// backUpStopped applies the rest of the log to the store, without starting a server, and writes a backup of the store.
func backUpStopped(ctx context.Context, o Options, backups Backups, name string, progress engine.Progress) (report *engine.BackupReport, err error) {
	store, backup, err := storeOf(o.FS, o.Dir)
	if err != nil {
		return nil, fmt.Errorf("back up: %w", err)
	}
	if backup {
		return nil, fmt.Errorf("back up: %w in %s: it is already a backup; copy it instead", ErrNoData, o.Dir)
	}
	db, err := engine.Open(store, engine.Options{FS: o.FS, Logger: o.Logger, OnFatal: o.OnFatal})
	if err != nil {
		return nil, fmt.Errorf("back up: %w", err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	node, err := cluster.Open(cluster.Config{ID: o.NodeID, FS: o.FS, Dir: o.Dir, Logger: o.Logger, OnFatal: o.OnFatal}, StateMachine{db})
	if err != nil {
		return nil, fmt.Errorf("back up: %w", err)
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTime)
		defer cancel()
		err = errors.Join(err, node.Close(closing))
	}()
	if err := node.WaitReady(ctx); err != nil {
		return nil, fmt.Errorf("back up: %w", err)
	}
	return backups.Write(ctx, db, name, nil, progress)
}

// Restored is the result of Restore.
type Restored struct {
	engine.BackupReport
	Verified *Report `json:"verified"`
}

// Restore creates a data directory from a backup, with a new log that continues after the backup,
// for a single node with the given id. It compares every byte with the checksums in the backup and
// verifies the result. dir must not contain data.
func Restore(ctx context.Context, fsys vfs.FS, from, dir, nodeID string, progress engine.Progress) (*Restored, error) {
	return RestoreTo(ctx, fsys, from, fsys, dir, nodeID, progress)
}

// RestoreTo is Restore for a backup whose files have other keys than those of the data directory, see Backups.KeysDir.
func RestoreTo(ctx context.Context, backup vfs.FS, from string, fsys vfs.FS, dir, nodeID string, progress engine.Progress) (*Restored, error) {
	for _, name := range []string{filepath.Join(StoreDir, manifestName), cluster.LogDir, cluster.SnapshotsDir} {
		if _, err := fsys.Stat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return nil, errors.Join(fmt.Errorf("restore to %s: %w: it contains %s; choose a new directory, or empty this one", dir, ErrInUse, name), err)
		}
	}
	if backup == fsys {
		if err := copyKeys(fsys, from, dir); err != nil {
			return nil, fmt.Errorf("restore to %s: %w", dir, err)
		}
	}
	copied, err := engine.Restore(ctx, backup, from, fsys, filepath.Join(dir, StoreDir), progress)
	if err != nil {
		return nil, err
	}
	if err := cluster.Bootstrap(fsys, dir, nodeID, copied.AppliedIndex); err != nil {
		return nil, fmt.Errorf("restore to %s: %w", dir, err)
	}
	verified, err := Verify(ctx, fsys, dir, nil)
	if err == nil {
		err = verified.Err()
	}
	if err != nil {
		return nil, fmt.Errorf("restore to %s: %w", dir, err)
	}
	return &Restored{*copied, verified}, nil
}

// Backups are the backups of a data directory, in subdirectories of Dir.
type Backups struct {
	FS      vfs.FS // of the data directory, see OpenFS
	DataDir string
	Dir     string
	// KeysDir has the keys of the files of new backups, a file for each backup. "": they are encrypted like the data directory.
	KeysDir string

	server  *Backups // those of the default project, in other projects; see ForProject
	project string
}

// KeysSuffix follows the name of a backup in the name of the file with its keys.
const KeysSuffix = ".keys"

func (b *Backups) keysFile(name string) string { return filepath.Join(b.KeysDir, name+KeysSuffix) }

// OpenBackup returns the file system of an existing backup. keysFile has the keys of its files; "" if they are encrypted like a data
// directory.
func OpenBackup(ctx context.Context, dir, keysFile string, master encrypted.Master) (vfs.FS, error) {
	if keysFile == "" {
		if err := hasKeys(vfs.OS(), dir); err != nil {
			return nil, err
		}
		return openExisting(ctx, dir, master)
	}
	fsys, err := openExisting(ctx, filepath.Dir(keysFile), master)
	if err != nil {
		return nil, err
	}
	if _, err := fsys.Stat(keysFile); err != nil {
		return nil, fmt.Errorf("open the keys of %s: %w", dir, err)
	}
	keys, err := encrypted.OpenFileKeys(fsys, keysFile)
	if err != nil {
		return nil, err
	}
	return keys.NewFS(vfs.OS()), nil
}

// ErrKeysApart is wrapped if a backup cannot be read without the file with its keys.
var ErrKeysApart = errors.New("its keys are in another place; name it with --backup-keys")

// hasKeys returns an error if the keys of a backup are not in it.
func hasKeys(disk vfs.FS, dir string) error {
	_, err := disk.Stat(filepath.Join(dir, encrypted.KeyFile))
	if errors.Is(err, fs.ErrNotExist) && encrypted.IsFileEncrypted(disk, filepath.Join(dir, manifestName)) {
		return fmt.Errorf("open the backup %s: %w", dir, ErrKeysApart)
	}
	return nil
}

// openExisting is OpenFS for a directory that is not to be encrypted if it is not.
func openExisting(ctx context.Context, dir string, master encrypted.Master) (vfs.FS, error) {
	if isEncrypted, err := encrypted.IsEncrypted(vfs.OS(), dir); err == nil && !isEncrypted {
		return vfs.OS(), nil
	}
	return OpenFS(ctx, dir, master)
}

// Open returns the file system of a backup, which may not exist yet. keys are nil if they are not in KeysDir.
func (b *Backups) Open(name string) (fsys vfs.FS, keys *encrypted.FileKeys, err error) {
	if !b.keepsKeysApart(name) {
		return b.FS, nil, hasKeys(onDisk(b.FS), b.Path(name))
	}
	_, err = b.FS.Stat(b.keysFile(name))
	if errors.Is(err, fs.ErrNotExist) {
		_, err = b.FS.Stat(filepath.Join(b.Path(name), manifestName))
		if err == nil { // from before there were such keys
			return b.FS, nil, nil
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err == nil {
		err = shareKeys(b.FS, b.DataDir, filepath.Dir(b.keysFile(name)))
	}
	if err == nil {
		keys, err = encrypted.OpenFileKeys(b.FS, b.keysFile(name))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("open the backup %s: %w", name, err)
	}
	return keys.NewFS(onDisk(b.FS)), keys, nil
}

// onDisk returns the file system below the encryption.
func onDisk(fsys vfs.FS) vfs.FS {
	if e, ok := fsys.(*encrypted.FS); ok {
		return e.FS
	}
	return fsys
}

// Write writes a backup of an open store, which has applied the deletions.
func (b *Backups) Write(ctx context.Context, db *engine.DB, name string, deletions []*journal.Entry, progress engine.Progress) (*engine.BackupReport, error) {
	if err := b.dropPredecessor(db, name); err != nil {
		return nil, err
	}
	fsys, _, err := b.Open(name)
	if err != nil {
		return nil, err
	}
	to := b.Path(name)
	report, err := db.BackupWith(ctx, fsys, to, engine.BackupOptions{
		Erased:   erasureOf(deletions),
		Prepare:  func() error { return copyKeys(fsys, b.DataDir, to) },
		Progress: progress,
	})
	if errors.Is(err, encrypted.ErrNoKey) {
		err = fmt.Errorf("%w: %s contains the backup of another node; choose another directory: %w", engine.ErrOtherBackup, to, err)
	}
	return report, err
}

// Names returns the names of the backups, also of those that are not complete.
func (b *Backups) Names() ([]string, error) {
	names, err := b.namesIn(b.Dir, "")
	if err != nil || b.server == nil {
		return names, err
	}
	parts, err := b.namesIn(b.server.Dir, PartName(""))
	return append(names, parts...), err
}

func (b *Backups) namesIn(dir, prefix string) (names []string, err error) {
	entries, err := b.FS.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, d := range entries {
		if !d.IsDir() || d.Name() == JournalDir || d.Name() == ProjectsDir {
			continue
		}
		files, err := b.FS.ReadDir(b.Path(prefix + d.Name()))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		if slices.ContainsFunc(files, func(f fs.DirEntry) bool { return f.Name() == manifestName || filepath.Ext(f.Name()) == ".seg" }) {
			names = append(names, prefix+d.Name())
		}
	}
	return names, nil
}

// WrittenAt returns when a backup was made, or changed.
func (b *Backups) WrittenAt(name string) (time.Time, error) {
	info, err := b.FS.Stat(filepath.Join(b.Path(name), manifestName))
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// Erased returns what Erase has done to a backup, or nil.
func (b *Backups) Erased(db *engine.DB, name string) (*engine.BackupErasure, error) {
	fsys, _, err := b.Open(name)
	if err != nil {
		return nil, err
	}
	return db.ErasedIn(fsys, b.Path(name))
}

// Erase removes the data of deletions from the files of a backup of db. It does nothing if that was done before for the same entries.
// after is called with the backup as a store, to change documents that depend on the deletions; propose applies an entry to it.
//
// Then it deletes the keys of all files that the backup does not have any more.
func (b *Backups) Erase(ctx context.Context, db *engine.DB, name string, entries []*journal.Entry,
	after func(backup *engine.DB, propose func(entry []byte) error) error,
) (*engine.BackupErasure, error) {
	fsys, keys, err := b.Open(name)
	if err != nil {
		return nil, err
	}
	dir := b.Path(name)
	done, err := eraseBackup(ctx, db, fsys, b.DataDir, dir, entries, after)
	if err != nil {
		return nil, err
	}
	if keys != nil && (done.Changed || keys.Forgot() != done.Journal) {
		err = keys.Forget(onDisk(b.FS), dir, done.Journal)
	}
	return done, err
}

// ForgetRemoved deletes the keys of backups that were removed, if there was a deletion since: nobody can delete from copies of them.
func (b *Backups) ForgetRemoved(entries []*journal.Entry) error {
	if b.KeysDir == "" || len(entries) == 0 {
		return nil
	}
	if err := b.forgetRemoved("", entries); err != nil || b.server == nil {
		return err
	}
	return b.forgetRemoved(PartName(""), entries)
}

func (b *Backups) forgetRemoved(prefix string, entries []*journal.Entry) error {
	files, err := b.FS.ReadDir(filepath.Join(b.KeysDir, prefix))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, d := range files {
		name, isKeys := strings.CutSuffix(prefix+d.Name(), KeysSuffix)
		if !isKeys {
			continue
		}
		if _, err := b.FS.Stat(b.Path(name)); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		keys, err := encrypted.OpenFileKeys(b.FS, b.keysFile(name))
		if errors.Is(err, encrypted.ErrNoKey) { // of another node
			continue
		}
		if err != nil {
			return err
		}
		if keys.Forgot() != journal.Hash(entries) {
			if err := b.FS.Remove(b.keysFile(name)); err != nil {
				return err
			}
		}
	}
	return nil
}
