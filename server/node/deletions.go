package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/erasure/journal"
	"spoor/server"
	"spoor/server/core/audit"
)

// recordDeletion stores what it takes to repeat a deletion in a backup, before the ids of the user are gone.
func (b *Backend) recordDeletion(ctx context.Context, r *erasure.Request) error {
	b.deleting.Lock()
	defer b.deleting.Unlock()
	if _, known := b.db.Document(journal.DocumentKind, r.ID); known {
		return nil // a repeated request; the ids may be gone by now
	}
	ctx = audit.Without(ctx)
	secret, err := b.deletionSecret(ctx)
	if err != nil {
		return err
	}
	var userID []byte
	var anonymousIDs [][]byte
	identity := b.db.Identity()
	if number, ok := identity.Find(r.User); ok && r.User != "" {
		userID, anonymousIDs = identity.IDs(number, journal.MaxIDs)
	}
	value, err := journal.NewEntry(secret, r, userID, anonymousIDs).Encode()
	if err != nil {
		return err
	}
	if all := b.db.Documents(journal.DocumentKind); len(all) >= engine.MaxErasures {
		oldest := slices.MinFunc(all, func(a, b engine.Document) int { return cmp.Compare(a.Index, b.Index) })
		if _, _, err := b.DeleteDocument(ctx, journal.DocumentKind, oldest.Name); err != nil {
			return err
		}
	}
	_, err = b.PutDocument(ctx, journal.DocumentKind, r.ID, value)
	return err
}

// deletionSecret returns the secret of the journal, and creates it if there is none. The caller holds deleting.
func (b *Backend) deletionSecret(ctx context.Context) (journal.Secret, error) {
	if d, ok := b.db.Document(journal.SecretKind, journal.SecretName); ok {
		return d.Value, nil
	}
	secret := make(journal.Secret, journal.SecretBytes)
	_, _ = rand.Read(secret) // never fails
	_, err := b.PutDocument(ctx, journal.SecretKind, journal.SecretName, secret)
	return secret, err
}

// DeletionJournal returns the signed journal of all deletions, for a restore from a backup.
func (b *Backend) DeletionJournal(ctx context.Context) ([]byte, error) {
	b.deleting.Lock()
	defer b.deleting.Unlock()
	secret, err := b.deletionSecret(ctx)
	if err != nil {
		return nil, err
	}
	entries, err := b.deletions()
	if err != nil {
		return nil, err
	}
	return journal.Encode(entries, secret)
}

// deletions returns the entries of the journal, oldest first. The caller holds deleting.
func (b *Backend) deletions() ([]*journal.Entry, error) {
	records, err := b.db.Erasures()
	if err != nil {
		return nil, err
	}
	applied := map[string]bool{}
	for i := range records {
		applied[records[i].ID] = true
	}
	documents := b.db.Documents(journal.DocumentKind)
	slices.SortFunc(documents, func(a, b engine.Document) int { return cmp.Compare(a.Index, b.Index) })
	entries := []*journal.Entry{}
	stored := map[string]bool{}
	for _, d := range documents {
		e := &journal.Entry{}
		if err := json.Unmarshal(d.Value, e); err != nil {
			return nil, fmt.Errorf("read the deletion %s: %w", d.Name, err)
		}
		if !applied[d.Name] && !e.Repeated && len(records) < engine.MaxErasures { // the server stopped before it deleted anything
			continue
		}
		stored[d.Name] = true
		entries = append(entries, e)
	}
	for i := range records { // from before there was a journal; those about users have no ids
		if r := &records[i]; !stored[r.ID] && (r.Kind == erasure.Events || r.Kind == erasure.Field) {
			entries = append(entries, &journal.Entry{Request: r.Request})
		}
	}
	slices.SortStableFunc(entries, func(a, b *journal.Entry) int { return cmp.Compare(a.At, b.At) })
	return entries, nil
}

// journalEvery is how long a deletion may be missing in the journal next to the backups.
const journalEvery = 10 * time.Second

const journalWarning = "cannot write the journal of deletions next to the backups; a restore would bring deleted users back"

// keepJournal writes the journal of deletions next to the backups whenever it has changed, and when the server stops.
func (n *Node) keepJournal(ctx context.Context) {
	written := uint64(math.MaxUint64) // log index of the last deletion in the journal; none yet
	hasWarned := false
	ticker := time.NewTicker(journalEvery)
	defer ticker.Stop()
	for isRunning := true; isRunning; {
		select {
		case <-ctx.Done():
			isRunning = false
		case <-ticker.C:
		}
		last, err := n.lastDeletion()
		if err == nil && last == written {
			continue
		}
		if err == nil {
			storing, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
			err = n.backend.writeJournal(storing)
			cancel()
		}
		switch {
		case err == nil:
			written = last
			hasWarned = false
		case errors.Is(err, server.ErrNotLeader): // the leader creates the secret
		case !hasWarned:
			n.log.Warn(journalWarning, "error", err)
			hasWarned = true
		}
	}
}

// lastDeletion returns the log index of the last deletion.
func (n *Node) lastDeletion() (index uint64, err error) {
	view, err := n.db.View()
	if err != nil {
		return 0, err
	}
	defer view.Release()
	return view.Erasures(), nil
}

// repairJournal writes the journal next to the backups if it is damaged or missing. An intact one stays: another node may have
// written it, with deletions that this one has not received yet.
func (b *Backend) repairJournal(ctx context.Context) {
	_, hasSecret := b.db.Document(journal.SecretKind, journal.SecretName)
	if !hasSecret || datadir.HasJournal(b.FS, b.backups.files.Dir) {
		return
	}
	if err := b.writeJournal(ctx); err != nil {
		b.backups.log.Warn(journalWarning, "error", err)
	}
}

func (b *Backend) writeJournal(ctx context.Context) error {
	b.journaling.Lock()
	defer b.journaling.Unlock()
	text, err := b.DeletionJournal(ctx)
	if err != nil {
		return err
	}
	return datadir.WriteJournal(b.FS, b.DataDir, b.backups.files.Dir, text)
}
