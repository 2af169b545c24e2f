package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"spoor/internal/encrypted"
	"spoor/internal/vfs"
)

// ProjectsDir has the data directories of other projects, each with keys of its own.
const ProjectsDir = "projects"

// DeletedSuffix is that of the directory of a deleted project.
const DeletedSuffix = ".deleted"

// Encrypt returns the file system for a data directory whose files are all encrypted. Files from before encryption was turned
// on are encrypted first, which takes a while.
func Encrypt(ctx context.Context, dir string, master encrypted.Master, log *slog.Logger) (vfs.FS, error) {
	fsys, err := OpenFS(ctx, dir, master)
	if err != nil {
		return nil, err
	}
	store := filepath.Join(dir, StoreDir)
	if err := vfs.OS().MkdirAll(store); err != nil {
		return nil, err
	}
	lock, err := vfs.OS().Lock(filepath.Join(store, lockName))
	if err != nil {
		return nil, fmt.Errorf("encrypt %s: %w", dir, err)
	}
	began := time.Now()
	bytes, err := fsys.(*encrypted.FS).Convert(ctx, dir, lockName, ProjectsDir)
	if bytes > 0 {
		log.Info("encrypted the files from before", "bytes", bytes, "took", time.Since(began).Round(time.Second))
	}
	if err := errors.Join(err, lock.Close()); err != nil {
		return nil, err
	}
	projects, err := projectDirs(dir)
	for _, project := range projects {
		if filepath.Ext(project) != DeletedSuffix { // others are encrypted when they start
			continue
		}
		if _, err := Encrypt(ctx, project, master, log); err != nil {
			log.Warn("cannot encrypt a deleted project", "error", err)
		}
	}
	return fsys, err
}

// projectDirs returns the directories of all projects, also of deleted ones.
func projectDirs(dir string) (dirs []string, err error) {
	projects := filepath.Join(dir, ProjectsDir)
	entries, err := vfs.OS().ReadDir(projects)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, d := range entries {
		if d.IsDir() {
			dirs = append(dirs, filepath.Join(projects, d.Name()))
		}
	}
	return dirs, err
}

// Projects returns the data directories of the other projects in a data directory.
func Projects(dir string) (dirs []string, err error) {
	dirs, err = projectDirs(dir)
	return slices.DeleteFunc(dirs, func(dir string) bool { return filepath.Ext(dir) == DeletedSuffix }), err
}

// RotateKeys calls encrypted.RotateKeys for a data directory and its projects. If it fails, it can be repeated.
func RotateKeys(ctx context.Context, dir string, old, next encrypted.Master) error {
	dirs, err := projectDirs(dir)
	if err != nil {
		return err
	}
	for _, dir := range append(dirs, dir) {
		isEncrypted, err := encrypted.IsEncrypted(vfs.OS(), dir)
		if err == nil && isEncrypted {
			err = encrypted.RotateKeys(ctx, vfs.OS(), dir, old, next)
		}
		if err != nil {
			return fmt.Errorf("change the key of %s: %w", dir, err)
		}
	}
	return nil
}

// OpenFS returns the file system for a data directory or backup. With a master key, new files are encrypted. Without one, a
// directory that is encrypted gives encrypted.ErrNoMaster.
func OpenFS(ctx context.Context, dir string, master encrypted.Master) (vfs.FS, error) {
	if master != nil {
		keys, err := encrypted.OpenKeys(ctx, vfs.OS(), dir, master)
		if err != nil {
			return nil, fmt.Errorf("open %s: %w", dir, err)
		}
		return encrypted.NewFS(vfs.OS(), keys), nil
	}
	isEncrypted, err := encrypted.IsEncrypted(vfs.OS(), dir)
	if err == nil && isEncrypted {
		err = fmt.Errorf("%w; set --encryption-key, --encryption-key-file, --encryption-vault or --encryption-kms", encrypted.ErrNoMaster)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", dir, err)
	}
	return vfs.OS(), nil
}

// copyKeys copies the data keys, if there are any, so that a copy of encrypted files can be read with the same master key.
func copyKeys(fsys vfs.FS, from, to string) error {
	e, ok := fsys.(*encrypted.FS)
	if !ok || e.SharedKeys() == nil {
		return nil
	}
	text, err := vfs.ReadFile(e.FS, filepath.Join(from, encrypted.KeyFile))
	if err == nil {
		err = e.FS.MkdirAll(to)
	}
	if err == nil {
		err = vfs.WriteFileAtomic(e.FS, filepath.Join(to, encrypted.KeyFile), text)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("copy the keys of %s", from), err)
	}
	return nil
}

// shareKeys is copyKeys for a directory in which other data directories may have files, too.
func shareKeys(fsys vfs.FS, from, to string) error {
	e, ok := fsys.(*encrypted.FS)
	if !ok || e.SharedKeys() == nil {
		return nil
	}
	if err := encrypted.MergeKeys(e.FS, from, to); err != nil {
		return fmt.Errorf("copy the keys of %s: %w", from, err)
	}
	return nil
}
