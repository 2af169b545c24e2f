package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/erasure/journal"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
	"spoor/server/core/docstore"
	"spoor/server/core/health"
	"spoor/server/core/tasks"
)

const (
	// backupsEvery is how often backups are compared with the deletions.
	backupsEvery = time.Minute
	// backupRetryPause follows a failure.
	backupRetryPause = 10 * time.Minute
	// backupShare of the time for deletions is how long a backup waits for more of them, because each time it has to be opened.
	backupShare = 4
)

// backupErasures removes the data of deletions from the files of the backups in BackupDir.
type backupErasures struct {
	back   *Maintenance
	files  datadir.Backups
	within time.Duration // see Config.EraseWithin
	log    *slog.Logger
	others *projects // nil outside the default project

	round sync.Mutex // held while backups are changed

	mu      sync.Mutex
	backups []*backupState
	current *erasingBackup  // nil if none is changed
	written map[string]bool // backups that are being written, by name
}

// backupState is what is known of a backup.
type backupState struct {
	name    string
	through uint64   // log index of the last deletion whose data it does not have
	left    []string // deletions that could not be repeated in it
	problem string   // why nothing can be deleted; "" for none
	isOther bool     // it belongs to another server, which deletes from it
	retry   time.Time
	isSwept bool // files that an interruption may have left were removed
}

// has reports whether the backup may have data of a deletion.
func (s *backupState) has(r *erasure.Record) bool {
	return !s.isOther && (s.through < r.Index || slices.Contains(s.left, r.ID))
}

type erasingBackup struct {
	name string
	stop context.CancelFunc
	done chan struct{}
}

func newBackupErasures(back *Maintenance, files datadir.Backups, within time.Duration, log *slog.Logger) *backupErasures {
	e := &backupErasures{back: back, files: files, within: cmp.Or(within, 24*time.Hour), log: log, written: map[string]bool{}}
	e.look()
	return e
}

// look adds new backups to the status.
func (e *backupErasures) look() {
	if _, err := e.list(); err != nil {
		e.log.Warn("cannot list the backups", "error", err)
	}
}

// job returns the job that removes data from backups.
func (e *backupErasures) job() tasks.Job {
	return tasks.Job{Name: "delete from backups", Every: min(backupsEvery, e.within/backupShare), Run: func(ctx context.Context) error { return e.erase(ctx, false) }}
}

// erase brings all backups up to date that are due, or all with now. The error is that of the first backup that failed.
func (e *backupErasures) erase(ctx context.Context, now bool) error {
	e.round.Lock()
	defer e.round.Unlock()
	states, err := e.list()
	if err != nil {
		return err
	}
	last, entries, err := e.back.deletionsSoFar()
	if err != nil {
		return err
	}
	first := e.files.ForgetRemoved(entries)
	for _, s := range states {
		if err := e.eraseOne(ctx, s, last, entries, now); err != nil {
			first = cmp.Or(first, err)
		}
	}
	return first
}

// list looks for backups, and keeps what is known of those from before.
func (e *backupErasures) list() ([]*backupState, error) {
	names, err := e.files.Names()
	if err != nil {
		return nil, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	states := make([]*backupState, len(names))
	for i, name := range names {
		states[i] = &backupState{name: name}
		for _, s := range e.backups {
			if s.name == name {
				states[i] = s
			}
		}
	}
	e.backups = states
	return slices.Clone(states), nil
}

func (e *backupErasures) eraseOne(ctx context.Context, s *backupState, last uint64, entries []*journal.Entry, now bool) error {
	at := e.back.store.Now()
	done, err := e.files.Erased(e.back.store.DB, s.name)
	isDone := err == nil && (done != nil && done.Journal == journal.Hash(entries) || len(entries) == 0)
	switch {
	case errors.Is(err, engine.ErrOtherStore), errors.Is(err, encrypted.ErrNoKey):
		e.update(func() { s.isOther = true })
		return nil
	case err != nil:
		e.update(func() { s.problem = err.Error() })
		return nil // such as a backup that is not complete
	case isDone && s.isSwept:
		e.update(func() { s.through = last })
		return nil
	case !now && at.Before(s.retry), !now && !isDone && at.Before(e.due(s.name, done, entries)):
		e.update(func() { s.through = 0 })
		return nil
	}
	work, finish := e.begin(ctx, s.name)
	if work == nil { // it is being written
		return nil
	}
	defer finish()
	began := time.Now()
	done, err = e.files.Erase(work, e.back.store.DB, s.name, entries, e.back.eraseFromDocuments(work))
	switch {
	case errors.Is(err, vfs.ErrLocked), work.Err() != nil:
		return nil
	case errors.Is(err, engine.ErrOtherBackup):
		e.update(func() { s.problem = err.Error() })
		return nil
	case err != nil:
		e.update(func() { s.problem, s.retry = err.Error(), at.Add(backupRetryPause) })
		return err
	}
	if done.Changed && !isDone {
		e.log.Info("removed deleted data from a backup", "backup", s.name, "took", time.Since(began).Round(time.Millisecond))
	}
	e.update(func() { s.through, s.left, s.problem, s.isSwept = last, done.Left, "", true })
	return nil
}

func (e *backupErasures) update(change func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	change()
}

// due returns when the deletions must be applied that a backup does not have yet.
func (e *backupErasures) due(name string, done *engine.BackupErasure, entries []*journal.Entry) time.Time {
	oldest := int64(0)
	for _, entry := range entries {
		if done == nil || entry.At > done.At {
			oldest = entry.At
			break
		}
	}
	since := time.UnixMicro(oldest)
	if written, err := e.files.WrittenAt(name); err == nil && written.After(since) {
		since = written
	}
	return since.Add(e.within / backupShare)
}

// begin reserves a backup. work is nil if it is being written.
func (e *backupErasures) begin(ctx context.Context, name string) (work context.Context, finish func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.written[name] {
		return nil, nil
	}
	work, stop := context.WithCancel(ctx)
	current := &erasingBackup{name, stop, make(chan struct{})}
	e.current = current
	return work, func() {
		stop()
		e.mu.Lock()
		defer e.mu.Unlock()
		e.current = nil
		close(current.done)
	}
}

// writeAll writes a backup, with the parts of all other projects if this is the default one.
func (e *backupErasures) writeAll(ctx context.Context, name string, progress engine.Progress) (*datadir.BackupReport, error) {
	own, err := e.write(ctx, name, progress)
	if err != nil {
		return nil, err
	}
	report := &datadir.BackupReport{BackupReport: *own}
	if e.others == nil {
		return report, nil
	}
	return report, e.files.AddProjects(name, e.others.names(), report, func(project string) (*engine.BackupReport, error) {
		return e.others.backUp(ctx, project, name, progress)
	})
}

// write writes a backup of this project.
func (e *backupErasures) write(ctx context.Context, name string, progress engine.Progress) (*engine.BackupReport, error) {
	report, err := e.writeReserved(ctx, name, progress)
	if err != nil {
		return nil, err
	}
	defer e.back.repairJournal(ctx)
	// Copies of the backup must not depend on keys that are deleted soon.
	isUrgent := e.files.KeysDir != ""
	if isUrgent {
		e.round.Lock()
	} else if !e.round.TryLock() { // the next round looks at it
		return report, nil
	}
	defer e.round.Unlock()
	return report, e.eraseFrom(ctx, name, isUrgent)
}

func (e *backupErasures) writeReserved(ctx context.Context, name string, progress engine.Progress) (*engine.BackupReport, error) {
	defer e.reserve(name)()
	_, entries, err := e.back.deletionsSoFar()
	if err != nil {
		return nil, err
	}
	return e.files.Write(ctx, e.back.store.DB, name, entries, progress)
}

// eraseFrom brings a backup up to date if that is due, or with now. The caller holds round.
func (e *backupErasures) eraseFrom(ctx context.Context, name string, now bool) error {
	last, entries, err := e.back.deletionsSoFar()
	if err != nil {
		return err
	}
	states, err := e.list()
	for _, s := range states {
		if s.name == name {
			err = e.eraseOne(ctx, s, last, entries, now)
		}
	}
	return err
}

// reserve keeps a backup for writing it. Deletions that are being applied to it stop; they are needed anew afterwards.
func (e *backupErasures) reserve(name string) (finish func()) {
	e.mu.Lock()
	e.written[name] = true
	current := e.current
	e.mu.Unlock()
	if current != nil && current.name == name {
		current.stop()
		<-current.done
	}
	return func() {
		e.mu.Lock()
		delete(e.written, name)
		e.backups = slices.DeleteFunc(e.backups, func(s *backupState) bool { return s.name == name })
		e.mu.Unlock()
		e.look()
	}
}

// check describes the state of all backups.
func (e *backupErasures) check() health.Check {
	c := health.Check{Name: "backups", Status: health.OK}
	last, _, err := e.back.deletionsSoFar()
	if err != nil {
		return health.Check{Name: c.Name, Status: health.Problem, Message: "cannot read the deletions: " + err.Error()}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	clean, own := 0, 0
	for _, s := range e.backups {
		if s.isOther {
			continue
		}
		own++
		switch {
		case s.problem != "":
			c.Status = health.Warning
			c.Message = "deletions cannot reach a backup: " + s.problem
			c.Fix = "Delete " + e.files.Path(s.name) + " if you do not need it, or move it out of the directory for backups."
			return c
		case len(s.left) > 0:
			c.Status = health.Warning
			c.Message = fmt.Sprintf("the backup %s still has %d deleted users, whose ids were also those of others", s.name, len(s.left))
			c.Fix = "Delete it if you do not need it."
			return c
		case s.through >= last:
			clean++
		}
	}
	c.Message = fmt.Sprintf("deleted data is gone from %d of %d backups", clean, own)
	if clean < own {
		c.Message += fmt.Sprintf("; the rest follows within %s of the deletion", e.within)
	}
	if e.current != nil {
		c.Message += ". Working on " + e.current.name
	}
	return c
}

// BackupsWith implements operations.Maintenance.
func (b *Maintenance) BackupsWith(r *erasure.Record) (count int) {
	if b.backups == nil {
		return 0
	}
	b.backups.mu.Lock()
	defer b.backups.mu.Unlock()
	for _, s := range b.backups.backups {
		if s.has(r) {
			count++
		}
	}
	return count
}

// deletionsSoFar returns the deletions up to a log index, and perhaps later ones.
func (b *Maintenance) deletionsSoFar() (last uint64, entries []*journal.Entry, err error) {
	last = b.store.DB.LastDeletion()
	entries, err = b.journal.Entries()
	separates := func(entry *journal.Entry) bool { return entry.Kind == erasure.Unlink } // and deletes nothing
	return last, slices.DeleteFunc(entries, separates), err
}

// eraseFromDocuments returns a function that removes deleted data from the documents of a backup.
func (b *Maintenance) eraseFromDocuments(ctx context.Context) func(*engine.DB, func([]byte) error) error {
	return func(backup *engine.DB, propose func([]byte) error) error {
		commit := func(_ context.Context, change docstore.Change) (uint64, error) { return 0, propose(change.Entry()) }
		_, err := b.store.Documents.Over(backup, commit).Erase(ctx, docstore.Erasure{DB: backup, Now: b.store.Now()})
		return err
	}
}

// KeepBackups lets the backend write backups to a directory, and delete from them.
func (b *Maintenance) KeepBackups(in datadir.Backups, eraseWithin time.Duration, log *slog.Logger) {
	in.FS, in.DataDir = b.FS, b.DataDir
	b.backups = newBackupErasures(b, in, eraseWithin, log)
}
