package erasures

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/store"
	"spoor/server/ingestion/governance"
)

// Retention sets how long the events of a store are kept, and deletes them after that.
type Retention struct {
	store     *store.Store
	documents *docstore.Collection[[]byte]
	changing  sync.Mutex // held by a request from reading the rules until it has changed them
}

// OpenRetention returns the retention of a store.
func OpenRetention(s *store.Store) *Retention {
	return &Retention{store: s, documents: docstore.Open(s.Documents, &governance.Retention)}
}

// version returns the log index of the last change of the rules, or of those that are scheduled. The daily expiry does not count.
func (t *Retention) version() (index uint64) {
	for _, d := range t.documents.AllStored() {
		if d.Name != erasure.InForce {
			index = max(index, d.Index)
		}
	}
	return index
}

const (
	// maxExpiringDays is how many days of events expire at once without confirmation. Expired events
	// cannot be restored, and the clock may be wrong.
	maxExpiringDays = 31
	// expiryInterval is how often Expire looks for a day to expire.
	expiryInterval = time.Minute
)

// pending returns what was scheduled, or nil.
func (t *Retention) pending() (*erasure.PendingRetention, error) {
	doc := t.documents.Stored(erasure.Pending)
	if doc.Index == 0 {
		return nil, nil
	}
	pending := &erasure.PendingRetention{}
	if err := json.Unmarshal(doc.Value, pending); err != nil {
		return nil, fmt.Errorf("read pending retention: %w", err)
	}
	return pending, nil
}

// schedule sets how long events are kept from a later time on. Until then, events are kept as long as the previous or
// the new retention says.
func (t *Retention) schedule(ctx context.Context, p *erasure.PendingRetention, now time.Time) (index uint64, err error) {
	value, err := json.Marshal(p)
	if err != nil {
		return 0, err
	}
	if _, err := t.Set(ctx, p.Rules.Longest(&p.Previous), now); err != nil {
		return 0, err
	}
	return t.documents.Put(ctx, erasure.Pending, &value)
}

// Set sets how long events are kept, from now on. It replaces a pending retention.
func (t *Retention) Set(ctx context.Context, r *erasure.Retention, now time.Time) (index uint64, err error) {
	index, err = t.set(ctx, r, now)
	if err != nil {
		return 0, err
	}
	err = t.documents.Delete(ctx, erasure.Pending)
	return max(index, t.store.Documents.Index()), err
}

func (t *Retention) set(ctx context.Context, r *erasure.Retention, now time.Time) (index uint64, err error) {
	_, cutoffs, err := t.store.DB.Retention()
	if err != nil {
		return 0, err
	}
	if cutoffs.Longer(r.At(now.UnixMicro())) {
		entry, err := engine.LengthenEntry(r, now)
		if err != nil {
			return 0, err
		}
		_, index, err = t.store.Propose(ctx, entry)
		if !errors.Is(err, api.ErrOldNodes) {
			return index, err
		}
		// During an upgrade, expired events are still rejected.
	}
	entry, err := engine.RetentionEntry(r, now)
	if err != nil {
		return 0, err
	}
	_, index, err = t.store.Propose(ctx, entry)
	return index, err
}

// Restore sets the retention of another store, and what has expired there.
func (t *Retention) Restore(ctx context.Context, r *erasure.Retention, expired erasure.Cutoffs,
	now time.Time,
) (index uint64, err error) {
	entry, err := engine.CutoffsEntry(expired)
	if err != nil {
		return 0, err
	}
	if _, _, err := t.store.Propose(ctx, entry); err != nil {
		return 0, err
	}
	return t.Set(ctx, r, now)
}

// Expire deletes the events that are due at a time.
func (t *Retention) Expire(ctx context.Context, now time.Time) error {
	retention, cutoffs, err := t.store.DB.Retention()
	if err != nil {
		return err
	}
	pending, err := t.pending()
	if err != nil {
		return err
	}
	isDue := pending != nil && now.UnixMicro() >= pending.At
	confirmed := cutoffs
	if isDue {
		retention = pending.Rules
		confirmed = cutoffs.Advance(pending.Cutoffs)
	}
	due := retention.At(now.UnixMicro())
	next := cutoffs.Advance(due)
	if next.Equal(cutoffs) && !isDue {
		return nil
	}
	if days := confirmed.Leap(next); days > maxExpiringDays {
		return fmt.Errorf("%d days of events would expire at once, because the clock says %s. Nothing expires until you confirm it: set the retention again, for example after the server was off for a long time",
			days, now.UTC().Format(time.DateOnly))
	}
	wait, cancel := context.WithTimeout(ctx, expiryInterval)
	defer cancel()
	if isDue {
		_, err := t.Set(wait, &retention, now)
		return err
	}
	entry, err := engine.CutoffsEntry(due)
	if err != nil {
		return err
	}
	_, _, err = t.store.Propose(wait, entry)
	return err
}
