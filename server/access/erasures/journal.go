package erasures

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/go-json-experiment/json"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/erasure/journal"
	"spoor/server/core/audit"
	"spoor/server/core/docstore"
	"spoor/server/core/store"
)

// journalSpec has a journal.Entry for each request, with hashes instead of IDs. It refers to the log of this server.
var journalSpec = docstore.Spec[[]byte]{
	Kind: journal.DocumentKind, Noun: "deletion", Limits: docstore.Limits{Documents: 2 * engine.MaxErasures, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

// Journal has what it takes to repeat the deletions of a store in a backup.
type Journal struct {
	store   *store.Store
	entries *docstore.Collection[[]byte]
	secrets *docstore.Collection[[]byte]
}

// OpenJournal returns the journal of a store.
func OpenJournal(s *store.Store) *Journal {
	return &Journal{store: s, entries: docstore.Open(s.Documents, &journalSpec), secrets: docstore.Open(s.Documents, &docstore.Secrets)}
}

// record stores the entry of a request, before the IDs of its user are gone. That of a repeated request stays.
func (j *Journal) record(ctx context.Context, r *erasure.Request) error {
	if j.entries.Has(r.ID) {
		return nil
	}
	ctx = audit.Without(ctx)
	secret, err := j.secret(ctx)
	if err != nil {
		return err
	}
	if all := j.entries.AllStored(); len(all) >= engine.MaxErasures {
		oldest := slices.MinFunc(all, func(a, b engine.Document) int { return cmp.Compare(a.Index, b.Index) })
		if err := j.entries.Delete(ctx, oldest.Name); err != nil {
			return err
		}
	}
	_, err = j.entries.GetOrCreate(ctx, r.ID, func() ([]byte, error) {
		var userID []byte
		var anonymousIDs [][]byte
		identity := j.store.DB.Identity()
		if number, ok := identity.Find(r.User); ok && r.User != "" {
			userID, anonymousIDs = identity.IDs(number, journal.MaxIDs)
		}
		return journal.NewEntry(secret, r, userID, anonymousIDs).Encode()
	})
	return err
}

func (j *Journal) secret(ctx context.Context) (journal.Secret, error) {
	return j.secrets.GetOrCreate(ctx, journal.SecretName, docstore.Random(rand.Reader, journal.SecretBytes))
}

// HasSecret reports whether the journal was ever written or signed.
func (j *Journal) HasSecret() bool { return j.secrets.Has(journal.SecretName) }

// Signed returns the signed journal of all deletions, for a restore from a backup.
func (j *Journal) Signed(ctx context.Context) ([]byte, error) {
	secret, err := j.secret(ctx)
	if err != nil {
		return nil, err
	}
	entries, err := j.Entries()
	if err != nil {
		return nil, err
	}
	return journal.Encode(entries, secret)
}

// Entries returns the entries of the journal, oldest first. An entry is stored before its request is applied, and is read after it here, so
// none is missing.
func (j *Journal) Entries() ([]*journal.Entry, error) {
	records, err := j.store.DB.Erasures()
	if err != nil {
		return nil, err
	}
	applied := map[string]bool{}
	for i := range records {
		applied[records[i].ID] = true
	}
	documents := j.entries.AllStored()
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
