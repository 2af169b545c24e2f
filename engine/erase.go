package engine

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"spoor/engine/deadletter"
	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/segment"
)

// A deletion must take effect at once on every replica, but rewriting files takes up to hours, and each replica has other files. So
// it has two phases.
//
// First it is in force. applyErase removes the person from the identity graph, the traits and the dead letters, stores the request as
// a document, and publishes a new erasure.Set. No segment changes. Every view carries the set of its moment and masks what the set
// deletes, so the data is gone from all results that begin after the entry. The set is rebuilt at each start from the documents and
// the identity graph, and so survives restarts, backups and state transfers without a format of its own.
//
// Then it is erased. purge rewrites each file for which the set is due, and then the identity and traits files. It starts when the
// store is idle, or after half of Options.EraseWithin, so that many deletions share one rewrite. OnErased then lets the node truncate
// the log, which has the data too. EraseStatus does not report success while a reader still holds a replaced file. Backups and the
// archive follow on their own; see backup_erase.go.
//
// Two invariants keep the first phase exact.
//
// A rule applies to the events that arrived before it, and to no others, but rows do not have a log index. Only files do. So a
// deletion closes the memtable (closeBefore), and no file mixes rows from both sides of a rule unless the rule was applied to its
// bytes when it was written (writeTables, merge). Two indexes per file then decide: a rule applies if it is newer than the file's
// rows, and newer than the last deletion in its bytes (erasure.File). Deleting a whole person needs no such order: the person's number
// is never used again, so it is enough to know the numbers that are gone.
//
// No manifest covers less of the log than the last deletion. The identity file can be ahead of the manifest (see apply.go). If it had
// a deletion that the manifest did not cover, a restart would replay earlier events of that person against a graph that has forgotten
// or refuses their ids, and would refuse them or store them under a new person, unlike other replicas. So a flush includes all
// memtables up to the last deletion (closed), other commits flush first (commitCovered), and both hold db.erasures, so that no
// deletion slips in before the manifest is written. commit panics if that is ever violated.
//
// A crash therefore finds one of two states. Either the manifest is from before the deletion, no file knows of it, and the log applies
// it again; or the manifest covers it, and the set is rebuilt. A purge that was interrupted needs no record: which files are due follows
// from the set and their indexes.

// erasureDocument is the kind of the documents that record deletion requests: an erasure.Record by
// its id. Apply writes them. Retention uses erasure.Document.
const erasureDocument = "erasure"

// MaxErasures is the maximum number of recorded requests. Beyond it, the oldest ones about persons
// are dropped; these persons remain deleted.
const MaxErasures = 10_000

// EraseEntry applies a deletion request that has passed Check.
func EraseEntry(r *erasure.Request) ([]byte, error) { return jsonEntry(entryErase, r.Current()) }

// RetentionEntry sets the retention and the cutoffs that follow from it now.
func RetentionEntry(r *erasure.Retention, now time.Time) ([]byte, error) {
	return jsonEntry(entryRetention, retentionChange{Rules: r, Cutoffs: r.At(now.UnixMicro())})
}

// LengthenEntry is RetentionEntry for a retention that is longer for some events. Those that have expired
// can be stored again.
func LengthenEntry(r *erasure.Retention, now time.Time) ([]byte, error) {
	return jsonEntry(entryRetention, retentionChange{Rules: r, Cutoffs: r.At(now.UnixMicro()), Lengthen: true})
}

// CutoffsEntry advances the cutoffs.
func CutoffsEntry(c erasure.Cutoffs) ([]byte, error) {
	return jsonEntry(entryRetention, retentionChange{Cutoffs: c})
}

type retentionChange struct {
	Rules   *erasure.Retention `json:"rules,omitempty"`
	Cutoffs erasure.Cutoffs    `json:"cutoffs"`
	// Lengthen lets cutoffs go back. Without it, they only advance.
	Lengthen bool `json:"lengthen,omitempty"`
}

func jsonEntry(kind byte, v any) ([]byte, error) {
	b, err := json.Marshal(v)
	return append([]byte{kind}, b...), err
}

// applyErase deletes data. When it returns, the data is gone from all results.
func (db *DB) applyErase(index uint64, body []byte) (Result, error) {
	r, err := erasure.Parse(body)
	if err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	// a repeated request; the first one counts
	if doc, ok := db.state().docs.Get(erasureDocument, r.ID); ok && doc.Index != index {
		rec := &erasure.Record{}
		return Result{Erasure: rec}, json.Unmarshal(doc.Value, rec)
	}
	rec := erasure.NewRecord(r, index, false, 0, nil)
	var before *View // of rows to be stored again
	if r.Kind == erasure.Unlink {
		if err := db.CheckUnlink(r); err != nil {
			return Result{Err: err}, nil
		}
		if before, err = db.View(); err != nil {
			return Result{}, err
		}
		defer before.Release()
		if err := db.awaitCold(before, r); err != nil {
			return Result{}, err
		}
	}
	db.erasures.Lock()
	defer db.erasures.Unlock()
	db.mem.Lock() // so that a view sees stored and deleted data of the same moment
	defer db.mem.Unlock()
	db.closeBefore(index, r.Kind == erasure.Events || r.Kind == erasure.Unlink || len(r.Fields) > 0)
	if r.Kind == erasure.Field || r.Kind == erasure.Unlink {
		db.state().reshaped.Add(1)
	}
	var e person.Erasure
	if mode := modes[r.Kind]; mode != 0 {
		e = db.erasePerson(index, r.User, mode)
		rec = erasure.NewRecord(r, index, e.Known, e.IDs, e.Persons)
	}
	if r.Kind == erasure.Allow {
		rec.Known = db.allow(r.User)
	}
	if r.Kind == erasure.Unlink {
		if rec, err = db.unlink(index, r, before); err != nil {
			return Result{}, err
		}
	}
	taken, err := r.DeadLetters(e.User, e.Anons)
	if err != nil {
		return Result{}, err
	}
	if rec.DeadLetters, err = db.state().deadLetters.Erase(index, 0,
		func(l *deadletter.Letter) bool { return taken(l.Event) }); err != nil {
		return Result{}, err
	}
	value, err := json.Marshal(rec)
	if err != nil {
		return Result{}, err
	}
	db.state().docs.Set(Document{Kind: erasureDocument, Name: r.ID, Value: value, Index: index})
	db.state().docs.Trim(erasureDocument, MaxErasures, func(d Document) bool {
		old := erasure.Record{}
		return json.Unmarshal(d.Value, &old) == nil &&
			(old.Kind == erasure.Person || old.Kind == erasure.History || old.Kind == erasure.Allow ||
				old.Kind == erasure.Unlink)
	})
	db.saved.documentsChanged.Store(true)
	persons := db.state().identity.Snapshot()
	set, err := db.state().erasures.Load().With(rec, persons.Gone)
	if err != nil {
		return Result{}, err
	}
	set.Moved = persons.Moved
	db.setErasures(set, index)
	db.progress.applied.Store(index) // under the locks, so that no flush treats this entry as a future one
	return Result{Erasure: rec}, nil
}

var modes = map[erasure.Kind]person.ErasureMode{
	erasure.Person: person.Person, erasure.History: person.Events,
	erasure.Anonymise: person.Ids,
}

// closeBefore closes the memtable before a deletion: its rows are older than the deletion, later
// ones are newer. rule means a deletion that is not about persons or days. The caller holds
// DB.erasures and DB.mem.
func (db *DB) closeBefore(index uint64, rule bool) {
	db.closeActive()
	if n := len(db.mem.flushing); n > 0 && rule {
		db.mem.flushing[n-1].apart = true
	}
	if len(db.mem.flushing) >= maxClosedByErasures { // otherwise they wait for the next background flush
		db.wake()
	}
	db.progress.lastErasure = index
}

// maxClosedByErasures is the number of small memtables that deletions may close before a flush
// starts.
const maxClosedByErasures = 16

// erasePerson deletes a person from the identity graph and the traits.
func (db *DB) erasePerson(index uint64, user string, mode person.ErasureMode) person.Erasure {
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	e := x.Erase([]byte(user), mode)
	if db.state().traits.At(index); e.Known {
		if mode == person.Events {
			db.state().traits.Join(e.Person, e.Next)
		} else {
			db.state().traits.Erase(e.Person)
		}
	}
	return e
}

func (db *DB) allow(user string) bool {
	x := db.state().identity
	x.Lock()
	defer x.Unlock()
	return x.Allow([]byte(user))
}

// applyRetention reports whether anything changed.
func (db *DB) applyRetention(index uint64, body []byte) (Result, error) {
	var change retentionChange
	if err := json.Unmarshal(body, &change); err != nil {
		return Result{}, fmt.Errorf("%w: %w", ErrEntry, err)
	}
	set := db.state().erasures.Load()
	now := erasure.Cutoffs{Default: erasure.NoCutoff}
	if set != nil && set.Cutoffs != nil {
		now = *set.Cutoffs
	}
	past, err := pastCutoffsIn(db.state().docs)
	if err != nil {
		return Result{}, err
	}
	next := now.Advance(change.Cutoffs)
	goesBack := change.Lengthen && now.Longer(change.Cutoffs)
	if goesBack {
		next, past = now.Lengthen(change.Cutoffs, past, index)
	}
	changed := !next.Equal(now) || change.Rules != nil
	// One entry stores several documents: store them together, or the second would look like a
	// repetition.
	var docs []Document
	for _, d := range []struct {
		name  string
		value any
		put   bool
	}{{erasure.Rules, change.Rules, change.Rules != nil}, {erasure.InForce, next, true}, {erasure.Past, past, goesBack}} {
		if !d.put {
			continue
		}
		b, err := json.Marshal(d.value)
		if err != nil {
			return Result{}, err
		}
		docs = append(docs, Document{Kind: erasure.Document, Name: d.name, Value: b, Index: index})
	}
	db.erasures.Lock()
	defer db.erasures.Unlock()
	db.mem.Lock()
	defer db.mem.Unlock()
	db.closeBefore(index, change.Lengthen) // also when the log is replayed and the documents are newer
	db.state().docs.Set(docs...)
	db.saved.documentsChanged.Store(true)
	set = set.Until(&next)
	if goesBack {
		set = set.WithPast(past)
	}
	db.setErasures(set, index)
	db.progress.applied.Store(index)
	return Result{Changed: changed}, nil
}

// loadErasures computes what is deleted when the store is opened.
func (l *state) loadErasures() error {
	records, err := l.erasureRecords()
	if err != nil {
		return err
	}
	cutoffs, err := cutoffsIn(l.docs)
	if err != nil {
		return err
	}
	persons := l.identity.Snapshot()
	gone := persons.Gone
	if len(records) == 0 && cutoffs == nil && gone == nil {
		return nil
	}
	set, err := erasure.NewSet(records, gone, cutoffs)
	if err != nil {
		return fmt.Errorf("read deletion requests: %w", err)
	}
	set.Moved = persons.Moved
	past, err := pastCutoffsIn(l.docs)
	if err != nil {
		return err
	}
	l.erasures.Store(set.WithPast(past))
	return nil
}

// pastCutoffsIn returns the past cutoffs among the documents.
func pastCutoffsIn(docs *DocumentStore) (past []erasure.PastCutoffs, err error) {
	doc, ok := docs.Get(erasure.Document, erasure.Past)
	if !ok {
		return nil, nil
	}
	if err := json.Unmarshal(doc.Value, &past); err != nil {
		return nil, fmt.Errorf("read past retention: %w", err)
	}
	return past, nil
}

// cutoffsIn returns the cutoffs among the documents, or nil.
func cutoffsIn(docs *DocumentStore) (*erasure.Cutoffs, error) {
	doc, ok := docs.Get(erasure.Document, erasure.InForce)
	if !ok {
		return nil, nil
	}
	c := &erasure.Cutoffs{}
	if err := json.Unmarshal(doc.Value, c); err != nil {
		return nil, fmt.Errorf("read retention: %w", err)
	}
	return c, nil
}

// setErasures activates a set. Deletions since a log index are new. The segments of memtables follow with the next view.
func (db *DB) setErasures(set *erasure.Set, since uint64) {
	db.state().erasures.Store(set)
	v := db.files.acquire()
	defer v.release()
	for _, f := range v.files {
		db.hide(f.r, f.history(), since)
	}
}

// hide hides fields that were deleted since a log index in the sections of a file.
func (db *DB) hide(r *segment.Reader, f erasure.File, since uint64) {
	if set := db.state().erasures.Load(); set != nil {
		hideErased(set, r, f, since)
	}
}

func hideErased(set *erasure.Set, r *segment.Reader, f erasure.File, since uint64) {
	set.Blank(r, f)
	sections := r.Sections()
	for i := range sections {
		set.Hide(&sections[i], f, since)
	}
}

// SharedUsers returns the userIds that a guard stops from linking more devices.
func (db *DB) SharedUsers(g *person.Guard) []person.SharedUser {
	return db.state().identity.SharedUsers(g)
}

// LastDeletion returns the log index of the last deletion request, or 0. What was read before it changed may be deleted now. Unlike
// a View, which indexes the memtables, it is cheap enough to poll.
func (db *DB) LastDeletion() uint64 {
	db.mem.RLock() // a deletion that is being applied counts
	defer db.mem.RUnlock()
	return db.state().erasures.Load().Last()
}

// Erasures returns the deletion requests, oldest first.
func (db *DB) Erasures() ([]erasure.Record, error) { return db.state().erasureRecords() }

func (l *state) erasureRecords() ([]erasure.Record, error) {
	var out []erasure.Record
	for _, d := range l.docs.List(erasureDocument) {
		var r erasure.Record
		if err := json.Unmarshal(d.Value, &r); err != nil {
			return nil, fmt.Errorf("read erasure %s: %w", d.Name, err)
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b erasure.Record) int { return cmp.Compare(a.Index, b.Index) })
	return out, nil
}

// Retention returns the configured retention and the current cutoffs.
func (db *DB) Retention() (r erasure.Retention, c erasure.Cutoffs, err error) {
	if doc, ok := db.state().docs.Get(erasure.Document, erasure.Rules); ok {
		err = json.Unmarshal(doc.Value, &r)
	}
	c.Default = erasure.NoCutoff
	if set := db.state().erasures.Load(); set != nil && set.Cutoffs != nil {
		c = *set.Cutoffs
	}
	return r, c, err
}

// EraseStatus is the progress of removing deleted data from files.
type EraseStatus struct {
	// Files is the number of files that may still contain deleted data, including replaced files
	// that a query, export or backup is reading.
	Files int
	// Rows is the number of rows removed from files so far.
	Rows int64
	// Erased means that no segment and no identity or traits file contains the data. The log may,
	// until it is truncated after Index.
	Erased bool
}

// EraseStatus returns the progress of a deletion.
func (db *DB) EraseStatus(r *erasure.Record) EraseStatus {
	db.saved.mu.Lock()
	s := EraseStatus{Rows: db.saved.erasedRows[r.ID], Erased: db.saved.forgotten >= r.Index}
	db.saved.mu.Unlock()
	s.Files = db.files.keptWith(r.Index)
	v := db.files.acquire()
	defer v.release()
	for _, f := range v.files {
		if f.holds(r.Index) {
			s.Files++
		}
	}
	db.mem.RLock()
	waiting := slices.ContainsFunc(db.mem.flushing, func(m *memtable) bool { return m.first <= r.Index })
	db.mem.RUnlock()
	s.Erased = s.Erased && s.Files == 0 && !waiting
	return s
}

func addCounts(sum, counts map[string]int64) {
	for id, n := range counts {
		sum[id] += n
	}
}

// purgeState tracks deletions for the background. It is guarded by compactions.mu.
type purgeState struct {
	set   *erasure.Set // the last set that was applied to all files
	since time.Time    // when the background first saw a newer set
	// here is the last set that was applied to all files except offloaded ones, which must be
	// downloaded first.
	here *erasure.Set
}

// purgeDue removes deleted data from files if it is time.
func (db *DB) purgeDue(ctx context.Context, now time.Time, idle bool) error {
	l := db.state()
	set := l.erasures.Load()
	db.compactions.mu.Lock()
	done := db.compactions.purged.set == set
	if done {
		db.compactions.purged.since = time.Time{}
	} else if db.compactions.purged.since.IsZero() {
		db.compactions.purged.since = now
	}
	due := !done && db.compactions.purged.here != set &&
		(idle || now.Sub(db.compactions.purged.since) >= db.opts.EraseWithin/2)
	db.compactions.mu.Unlock()
	if !due {
		return nil
	}
	if _, err := db.Checkpoint(ctx); err != nil {
		return err
	}
	return db.purge(ctx, l, set, false)
}

// purge rewrites every file that contains data deleted by the set, which belongs to l. The memtable
// must have been flushed since the set became active. If a backup is reading identity files, purge
// waits or leaves the rest to a later call. With wait it downloads offloaded files first; otherwise
// it leaves them to the next round of Offload.
func (db *DB) purge(ctx context.Context, l *state, set *erasure.Set, wait bool) error {
	var away error
	if wait {
		away = db.fetchDue(ctx, l, set)
	}
	if err := db.purgeLocal(ctx, l, set); err != nil {
		return err
	}
	if set == nil {
		return nil
	}
	if wait {
		db.saved.readers.Lock()
	} else if !db.saved.readers.TryLock() {
		return nil
	}
	db.compactions.mu.Lock()
	already := db.compactions.purged.set == set || db.state() != l // the state was replaced, with its own files
	waiting, err := 0, error(nil)
	if !already {
		v := db.files.acquire()
		db.saved.mu.Lock()
		e := edit{done: map[*file]uint64{}, forget: db.saved.forgotten < set.Last()}
		db.saved.mu.Unlock()
		for _, f := range v.files {
			due := false
			if f.isCold() {
				if due, err = set.Due(f.r, f.history()); err != nil {
					break
				}
			}
			if due {
				waiting++
			} else if f.done.Load() < set.Last() && f.meta.Last <= db.progress.durable.Load() {
				e.done[f] = set.Last()
			}
		}
		if err == nil {
			err = db.commitCovered(e, func() {})
		} else {
			err = fmt.Errorf("%w: %w", errBefore, err)
		}
		switch {
		case err == nil && waiting > 0:
			db.compactions.purged.here = set
		case err == nil:
			db.compactions.purged = purgeState{set: set}
		}
		v.release()
	}
	db.compactions.mu.Unlock()
	db.saved.readers.Unlock()
	if err != nil {
		err = fmt.Errorf("erase: %w", err)
		if !errors.Is(err, errBefore) && !errors.Is(err, syscall.ENOSPC) {
			db.fatal(err)
		}
		return err
	}
	if waiting > 0 {
		if away != nil {
			away = fmt.Errorf("delete: cannot download %d files from object storage: %w", waiting, away)
		}
		return away
	}
	if !already && db.opts.OnErased != nil {
		db.opts.OnErased(set.Last())
	}
	return nil
}

// purgeLocal rewrites the local files that contain data deleted by the set.
func (db *DB) purgeLocal(ctx context.Context, l *state, set *erasure.Set) error {
	for {
		done, err := db.purgeOne(ctx, l, set)
		if err != nil {
			return fmt.Errorf("erase: %w", err)
		}
		if done {
			return nil
		}
	}
}

// purgeOne rewrites one file. done is true if no file contains data deleted by the set.
func (db *DB) purgeOne(ctx context.Context, l *state, set *erasure.Set) (done bool, err error) {
	db.compactions.mu.Lock()
	defer db.compactions.mu.Unlock()
	if db.state() != l {
		return true, nil
	}
	if err := errors.Join(ctx.Err(), db.broken()); err != nil {
		return false, err
	}
	v := db.files.acquire()
	defer v.release()
	for _, f := range v.files {
		if f.isCold() {
			continue
		}
		due, err := set.Due(f.r, f.history())
		if err != nil {
			return false, err
		}
		if !due {
			continue
		}
		// Merge level-0 files as usual, so that newer ones do not overtake them.
		if f.meta.Level == 0 {
			picked, err := db.pick(compactable(v.files), whenIdle)
			if err != nil {
				return false, err
			}
			if len(picked) > 0 {
				return false, db.merge(ctx, picked)
			}
		}
		return false, db.merge(ctx, []*file{f})
	}
	return true, nil
}
