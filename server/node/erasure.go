package node

import (
	"context"
	"errors"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/server/core/audit"
)

// erasureActions are the names of deletions in the audit log, whichever request asks for them.
var erasureActions = map[erasure.Kind]string{
	erasure.Person:    "user.delete",
	erasure.History:   "user.delete_events",
	erasure.Anonymise: "user.anonymise",
	erasure.Allow:     "user.allow",
	erasure.Unlink:    "user.unlink",
	erasure.Events:    "event.delete",
	erasure.Field:     "property.delete",
}

// Erase implements governance.ErasureStore.
func (b *Backend) Erase(ctx context.Context, r *erasure.Request) (record *erasure.Record, index uint64, err error) {
	audit.Of(ctx).Deletes(erasureActions[r.Kind], r.User)
	if r.Kind == erasure.Unlink {
		if err := b.db.ReachOffloaded(ctx); err != nil {
			return nil, 0, err
		}
	}
	if err := b.recordDeletion(ctx, r); err != nil {
		return nil, 0, err
	}
	entry, err := engine.EraseEntry(r)
	if err != nil {
		return nil, 0, err
	}
	result, index, err := b.propose(ctx, entry)
	if err != nil {
		return nil, 0, err
	}
	if result.Erasure == nil {
		return nil, 0, errors.New("apply a deletion: there is no result")
	}
	return result.Erasure, index, nil
}

// Erasures implements governance.ErasureStore.
func (b *Backend) Erasures() ([]erasure.Record, error) { return b.db.Erasures() }

// EraseStatus implements governance.ErasureStore.
func (b *Backend) EraseStatus(r *erasure.Record) engine.EraseStatus { return b.db.EraseStatus(r) }

// View returns the store as it is now.
func (b *Backend) View() (*engine.View, error) { return b.db.View() }

// Refusals returns the IDs of deleted persons, as hashes.
func (b *Backend) Refusals() []person.RefusedIDs { return b.db.Refusals() }

// RefusedCount returns the number of IDs in Refusals.
func (b *Backend) RefusedCount() int { return b.db.RefusedCount() }

// Refuse adds IDs that another store refuses.
func (b *Backend) Refuse(ctx context.Context, r *person.RefusedIDs) (index uint64, err error) {
	_, index, err = b.propose(ctx, engine.RefuseEntry(r))
	return index, err
}

// GoverningDocuments implements archive.Governs.
func (b *Backend) GoverningDocuments(kind string) []engine.Document { return b.db.Documents(kind) }
