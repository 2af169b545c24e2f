package datadir

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"spoor/cluster"
	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/erasure/journal"
	"spoor/engine/person"
	"spoor/internal/vfs"
)

// A server writes its journal of deletions next to its backups, to JournalDir/JournalFile.
const (
	JournalDir  = "deletions"
	JournalFile = "journal"
)

// WriteJournal writes a journal of deletions next to the backups of a data directory, encrypted like them. fsys is the file system of
// the data directory, see OpenFS.
func WriteJournal(fsys vfs.FS, dataDir, backups string, text []byte) error {
	dir := filepath.Join(backups, JournalDir)
	if err := copyKeys(fsys, dataDir, dir); err != nil {
		return err
	}
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, JournalFile), text)
}

// HasJournal reports whether there is an intact journal next to the backups. fsys is as for WriteJournal.
func HasJournal(fsys vfs.FS, backups string) bool {
	text, err := vfs.ReadFile(fsys, filepath.Join(backups, JournalDir, JournalFile))
	if err == nil {
		_, _, err = journal.Read(text)
	}
	return err == nil
}

// ErrOtherServer is wrapped if a journal is not from the server of a backup.
var ErrOtherServer = errors.New("the journal of deletions is from another server than the backup")

// RepeatDeletions applies the deletions in a journal to a restored data directory that does not know them, so that nobody comes back.
// The journal must be signed by the server of the backup, or with the key trusted, which can be nil. No server may use the
// directory.
func RepeatDeletions(ctx context.Context, o Options, text []byte, trusted ed25519.PublicKey) (repeated *journal.Repeated, err error) {
	j, signer, err := journal.Read(text)
	if err != nil {
		return nil, err
	}
	db, err := engine.Open(filepath.Join(o.Dir, StoreDir), engine.Options{FS: o.FS, Logger: o.Logger, OnFatal: o.OnFatal})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	if own, ok := db.Document(journal.SecretKind, journal.SecretName); ok && len(own.Value) == journal.SecretBytes {
		if !bytes.Equal(signer, journal.Secret(own.Value).PublicKey()) && !bytes.Equal(signer, trusted) {
			return nil, fmt.Errorf("%w; its key is %x", ErrOtherServer, []byte(signer))
		}
	}
	entries, err := unknownTo(db, j.Entries)
	if err != nil || len(entries) == 0 {
		return &journal.Repeated{}, err
	}
	node, err := cluster.Open(cluster.Config{ID: o.NodeID, FS: o.FS, Dir: o.Dir, Logger: o.Logger, OnFatal: o.OnFatal}, StateMachine{db})
	if err != nil {
		return nil, err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTime)
		defer cancel()
		err = errors.Join(err, node.Close(closing))
	}()
	if err := node.WaitReady(ctx); err != nil {
		return nil, err
	}
	store := restoredStore{db, func(entry []byte) error {
		result, _, err := node.Propose(ctx, entry)
		if applied, ok := result.(engine.Result); ok && err == nil {
			err = applied.Err
		}
		return err
	}}
	if repeated, err = journal.Repeat(entries, store); err != nil {
		return nil, err
	}
	return repeated, store.record(j.Entries)
}

// erasureOf describes a backup without the data of the entries.
func erasureOf(entries []*journal.Entry) *engine.BackupErasure {
	e := &engine.BackupErasure{Journal: journal.Hash(entries)}
	for _, entry := range entries {
		e.At = max(e.At, entry.At)
	}
	return e
}

// eraseBackup is Backups.Erase without the keys. fsys is the file system of the backup.
func eraseBackup(ctx context.Context, db *engine.DB, fsys vfs.FS, dataDir, backup string, entries []*journal.Entry,
	after func(backup *engine.DB, propose func(entry []byte) error) error,
) (*engine.BackupErasure, error) {
	return db.EraseBackup(ctx, fsys, backup, *erasureOf(entries), func(opened *engine.DB) (left []string, err error) {
		if err := copyKeys(fsys, dataDir, backup); err != nil { // new files can have newer keys
			return nil, err
		}
		unknown, err := unknownTo(opened, entries)
		if err != nil {
			return nil, err
		}
		store := restoredStore{opened, func(entry []byte) error { return opened.Apply(opened.NextEntry(), entry).Err }}
		repeated, err := journal.Repeat(unknown, store)
		if err != nil {
			return nil, err
		}
		isLeft := func(e *journal.Entry) bool { return slices.Contains(repeated.Left, e.Request.ID) }
		if err := store.record(slices.DeleteFunc(slices.Clone(entries), isLeft)); err != nil { // so that a restore tries those again
			return nil, err
		}
		return repeated.Left, after(opened, store.propose)
	})
}

// unknownTo returns the entries that a store has not applied.
func unknownTo(db *engine.DB, all []*journal.Entry) ([]*journal.Entry, error) {
	records, err := db.Erasures()
	if err != nil {
		return nil, err
	}
	known := map[string]bool{}
	for i := range records {
		known[records[i].ID] = true
	}
	for _, d := range db.Documents(journal.DocumentKind) {
		var e journal.Entry
		if err := json.Unmarshal(d.Value, &e); err != nil {
			return nil, fmt.Errorf("read the deletion %s: %w", d.Name, err)
		}
		known[d.Name] = known[d.Name] || e.Repeated
	}
	// A store forgets the oldest requests. They were applied.
	oldest := int64(0)
	if len(records) >= engine.MaxErasures {
		oldest = slices.MinFunc(records, func(a, b erasure.Record) int { return int(a.At - b.At) }).At
	}
	return slices.DeleteFunc(slices.Clone(all), func(e *journal.Entry) bool { return known[e.Request.ID] || e.At < oldest }), nil
}

// restoredStore implements journal.Store with entries of the log.
type restoredStore struct {
	db      *engine.DB
	propose func(entry []byte) error
}

// record stores the entries that were repeated. A later restore from an older backup needs them, too.
func (s restoredStore) record(entries []*journal.Entry) error {
	for _, e := range entries {
		if _, ok := s.db.Document(journal.DocumentKind, e.Request.ID); ok {
			continue
		}
		repeated := *e
		repeated.Repeated = true
		value, err := repeated.Encode()
		if err == nil {
			err = s.propose(engine.PutEntry(journal.DocumentKind, e.Request.ID, value))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s restoredStore) EachID(f func(kind byte, id []byte)) { s.db.Identity().EachID(f) }

func (s restoredStore) Named(kind byte, id []byte) (name string, ok bool) {
	identity := s.db.Identity()
	number, found := identity.Find(string(id))
	if !found {
		return "", true
	}
	userID, anonymousIDs := identity.IDs(number, journal.MaxIDs)
	if kind == 'u' && bytes.Equal(userID, id) {
		return string(id), true
	}
	isDevice := func(a []byte) bool { return bytes.Equal(a, id) }
	if kind == 'u' || !slices.ContainsFunc(anonymousIDs, isDevice) {
		return "", false
	}
	if userID != nil {
		return string(userID), true
	}
	return string(id), true
}

func (s restoredStore) Erase(r *erasure.Request) error {
	entry, err := engine.EraseEntry(r)
	if err != nil {
		return err
	}
	return s.propose(entry)
}

func (s restoredStore) Refuse(r *person.RefusedIDs) error { return s.propose(engine.RefuseEntry(r)) }
