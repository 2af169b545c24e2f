package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"spoor/engine"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
)

// The backup of a server is that of its default project, with a part inside for each other project. A part is a complete backup of
// that project, with its own manifest and keys. Below the directories for backups and for their keys:
//
//	backups/nightly/                             keys/nightly.keys                           the default project
//	backups/nightly/projects/staging/            keys/projects/staging/server/nightly.keys   a part
//	backups/projects/staging/monday/             keys/projects/staging/monday.keys           a backup of one project alone
//	backups/deletions/, backups/projects/staging/deletions/                                  the journals of deletions
//
// The default project stores the names of the others, so a backup itself says which parts it must have. Each project treats its parts
// like its other backups, under the name PartName("nightly"), and so its deletions reach them.

const (
	// ProjectKind is the kind of the documents in the default project that name the other projects.
	ProjectKind = "project"
	partsDir    = "server"
)

// BackupReport describes the backup of a project, and for the default project also those of the others.
type BackupReport struct {
	engine.BackupReport
	Projects map[string]*engine.BackupReport `json:"projects,omitempty"`
}

// PartName returns the name by which a project knows its part of a backup of the server.
func PartName(backup string) string { return partsDir + "/" + backup }

// ForProject returns where a project other than the default one keeps its backups. The caller sets FS and DataDir.
func (b Backups) ForProject(project string) Backups {
	own := Backups{Dir: filepath.Join(b.Dir, ProjectsDir, project), server: &b, project: project}
	if b.KeysDir != "" {
		own.KeysDir = filepath.Join(b.KeysDir, ProjectsDir, project)
	}
	return own
}

// Path returns the directory of a backup.
func (b *Backups) Path(name string) string {
	if whole, isPart := b.wholeOf(name); isPart {
		return filepath.Join(b.server.Dir, whole, ProjectsDir, b.project)
	}
	return filepath.Join(b.Dir, name)
}

// wholeOf undoes PartName.
func (b *Backups) wholeOf(name string) (whole string, isPart bool) {
	whole, isPart = strings.CutPrefix(name, PartName(""))
	return whole, isPart && b.server != nil
}

// keepsKeysApart reports whether a new backup gets a file in KeysDir. A part follows its whole, so that one flag opens both.
func (b *Backups) keepsKeysApart(name string) bool {
	if whole, isPart := b.wholeOf(name); isPart && b.KeysDir != "" {
		_, err := b.FS.Stat(b.server.keysFile(whole))
		return !errors.Is(err, fs.ErrNotExist)
	}
	return b.KeysDir != ""
}

// dropPredecessor removes a part that a deleted project of the same name has written. Its keys are set aside, for copies of it.
func (b *Backups) dropPredecessor(db *engine.DB, name string) error {
	if _, isPart := b.wholeOf(name); !isPart {
		return nil
	}
	if _, err := b.Erased(db, name); !errors.Is(err, engine.ErrOtherStore) && !errors.Is(err, encrypted.ErrNoKey) {
		return nil
	}
	if err := b.FS.RemoveAll(b.Path(name)); err != nil || b.KeysDir == "" {
		return err
	}
	err := b.FS.Rename(b.keysFile(name), b.keysFile(name)+time.Now().UTC().Format(".20060102-150405")+DeletedSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// AddProjects completes the backup of a default project with a part for each of the other projects, and removes the parts of
// deleted projects. A project that fails does not keep the others out of the backup.
func (b *Backups) AddProjects(name string, projects []string, report *BackupReport, write func(project string) (*engine.BackupReport, error)) error {
	report.Projects = map[string]*engine.BackupReport{}
	var failures []error
	for _, project := range projects {
		part, err := write(project)
		if err != nil {
			failures = append(failures, fmt.Errorf("the backup is not complete: project %s: %w", project, err))
		}
		report.Projects[project] = part
	}
	parts, err := projectDirs(b.Path(name))
	for _, part := range parts {
		if !slices.Contains(projects, filepath.Base(part)) {
			failures = append(failures, b.FS.RemoveAll(part))
		}
	}
	return errors.Join(append(failures, err)...)
}

// ProjectNames returns the projects that the server had when a backup was made, besides the default one.
func ProjectNames(fsys vfs.FS, backup string) (names []string, err error) {
	documents, err := engine.BackupDocuments(fsys, backup, ProjectKind)
	for _, d := range documents {
		names = append(names, d.Name)
	}
	return names, err
}

// FindPart returns the directory and the file of keys of a project in a backup. dir is "" if the backup lacks the project. Earlier
// versions backed up each project on its own; such a backup counts if it has the same name.
func FindPart(backup, keysFile, project string) (dir, partKeys string) {
	server := Backups{Dir: filepath.Dir(backup)}
	if keysFile != "" {
		server.KeysDir = filepath.Dir(keysFile)
	}
	own := server.ForProject(project)
	keysName := strings.TrimSuffix(filepath.Base(keysFile), KeysSuffix)
	for _, prefix := range []string{PartName(""), ""} {
		dir = own.Path(prefix + filepath.Base(backup))
		if _, err := vfs.OS().Stat(filepath.Join(dir, manifestName)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if keysFile != "" {
			partKeys = own.keysFile(prefix + keysName)
		}
		return dir, partKeys
	}
	return "", ""
}

// Backup writes a backup of a stopped server with all its projects. master opens their data directories, and may be nil.
func Backup(ctx context.Context, o Options, master encrypted.Master, to string, progress engine.Progress) (*BackupReport, error) {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	server, name := Backups{FS: o.FS, DataDir: o.Dir, Dir: filepath.Dir(to)}, filepath.Base(to)
	own, err := backUpStopped(ctx, o, server, name, progress)
	if err != nil {
		return nil, err
	}
	projects, err := ProjectNames(o.FS, to)
	if err != nil {
		return nil, err
	}
	report := &BackupReport{BackupReport: *own}
	return report, server.AddProjects(name, projects, report, func(project string) (_ *engine.BackupReport, err error) {
		o, backups := o, server.ForProject(project)
		o.Dir = filepath.Join(o.Dir, ProjectsDir, project)
		if o.FS, err = openExisting(ctx, o.Dir, master); err != nil {
			return nil, err
		}
		backups.FS, backups.DataDir = o.FS, o.Dir
		return backUpStopped(ctx, o, backups, PartName(name), progress)
	})
}
