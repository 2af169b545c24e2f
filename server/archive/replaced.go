package archive

import (
	"context"
	"errors"
	"io"
	"time"

	"spoor/engine/objstore"
)

// urgency says when the files that a change replaces are deleted.
type urgency int

const (
	// routine is for files whose rows are still wanted. They stay for readerGrace, so that running queries can finish.
	routine urgency = iota
	// urgent is for files that can have deleted data. They go at the end of the round.
	urgent
)

// readerGrace is how long a query of another engine may take without losing its files.
const readerGrace = time.Hour

// maxUrgentBytes is the size of files with deleted data that are kept until the end of a round.
const maxUrgentBytes = 4 << 30

// replacedFiles are the files that no manifest names any more, but that are not deleted yet.
type replacedFiles struct {
	until       map[string]time.Time // by key
	isUrgent    bool                 // whether one has deleted data; then all go, because the others can have it, too
	urgentBytes int64
}

// discard has a file deleted, now or later. Doing so again does not postpone that.
func (t *Archive) discard(key string, size int64, u urgency) {
	r := &t.replaced
	if r.until == nil {
		r.until = map[string]time.Time{}
	}
	if _, isKnown := r.until[key]; !isKnown {
		r.until[key] = t.opts.Now().Add(readerGrace)
	}
	if u == urgent {
		r.isUrgent = true
		r.urgentBytes += size
	}
}

func (r *replacedFiles) has(key string) bool {
	_, ok := r.until[key]
	return ok
}

// upload uploads and verifies a file, which can be one that was discarded: equal content has the same key.
func (t *Archive) upload(ctx context.Context, p Part, content io.ReaderAt, there map[string]int64) error {
	delete(t.replaced.until, p.Key)
	return Upload(ctx, t.store, p, content, there)
}

// removeReplaced deletes the files whose time has come, after the Iceberg table no longer refers to them.
func (t *Archive) removeReplaced(ctx context.Context) error {
	synced := t.syncTable(ctx)
	isFull := errors.Is(synced, objstore.ErrFull)
	if synced != nil && !isFull { // without space, deleting is all that helps
		return synced
	}
	r := &t.replaced
	if r.isUrgent {
		t.swept = time.Time{} // also delete the metadata of earlier snapshots
	}
	now := t.opts.Now()
	for key, until := range r.until {
		if now.Before(until) && !r.isUrgent && !isFull {
			continue
		}
		if err := t.store.Remove(ctx, key); err != nil {
			return err
		}
		delete(r.until, key)
	}
	r.isUrgent = false
	r.urgentBytes = 0
	return synced
}
