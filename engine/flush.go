package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"syscall"
	"time"

	"spoor/engine/audit"
	"spoor/engine/deadletter"
	"spoor/engine/erasure"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// Checkpoint makes all applied entries durable in the store's own files and returns the log index
// up to which that is true. The log can be truncated there.
func (db *DB) Checkpoint(ctx context.Context) (uint64, error) {
	db.mem.Lock()
	db.rotate()
	db.mem.Unlock()
	if err := db.flush(ctx); err != nil {
		return 0, err
	}
	db.saveFilters(true)
	return db.progress.durable.Load(), db.broken()
}

// flushesBetweenMerges limits the number of new files before the next merge, if memtables fill
// faster than they are written.
const flushesBetweenMerges = 16

// flush writes the closed memtables, oldest first, and then the manifest.
func (db *DB) flush(ctx context.Context) error { return db.flushAtMost(ctx, math.MaxInt) }

// flushAtMost writes at most this many memtables, and wakes the background if any remain.
func (db *DB) flushAtMost(ctx context.Context, atMost int) error {
	db.flushes.mu.Lock()
	defer db.flushes.mu.Unlock()
	for ; ; atMost-- {
		if err := errors.Join(db.broken(), ctx.Err()); err != nil {
			return fmt.Errorf("flush: %w", err)
		}
		tables, covered := db.closed(0)
		if len(tables) == 0 && covered <= db.progress.durable.Load() {
			return nil
		}
		if atMost == 0 {
			db.wake()
			return nil
		}
		if err := db.flushError(db.flushTables(tables, covered)); err != nil {
			return err
		}
	}
}

// closed returns the memtables to flush next after the first done ones, oldest first, and the log
// index that they cover. It is a single one, unless deletions closed several: no manifest may cover
// less of the log than the last deletion.
func (db *DB) closed(done int) (tables []*memtable, covered uint64) {
	db.mem.RLock()
	defer db.mem.RUnlock()
	n := done
	for n < len(db.mem.flushing) && (n == 0 || db.mem.flushing[n-1].last < db.progress.lastErasure) {
		n++
	}
	switch {
	case n < len(db.mem.flushing):
		covered = db.mem.flushing[n-1].last
	case db.mem.active.rows == 0: // everything applied is in files or in the current commit
		covered = db.progress.applied.Load()
	case n > 0 || db.progress.lastErasure > db.progress.durable.Load():
		covered = db.mem.active.first - 1
	}
	return slices.Clone(db.mem.flushing[done:n]), covered
}

// flushError makes a failed flush fatal, except for a full disk and Close: the events are still in the log
// and in memory, and the next flush tries again.
func (db *DB) flushError(err error) error {
	full := errors.Is(err, syscall.ENOSPC)
	db.flushes.diskFull.Store(full)
	if err == nil {
		return nil
	}
	err = fmt.Errorf("flush: %w", err)
	if !full && !errors.Is(err, context.Canceled) {
		db.fatal(err)
	}
	return err
}

// DiskFull reports whether Apply is blocked until a flush frees memory, but the disk has no space
// for the flush. New proposals would be blocked, too.
func (db *DB) DiskFull() bool {
	return db.flushes.blockedSince.Load() != nil && db.flushes.diskFull.Load()
}

// IsBehind reports whether flushes or merges lag so much that Apply will soon have to wait for them.
func (db *DB) IsBehind() bool {
	if db.opts.ManualCompaction {
		return false
	}
	if max(db.state().deadLetters.Waiting(), db.state().traits.Waiting()) >= 2*db.maxWaiting() {
		return true
	}
	db.mem.RLock()
	defer db.mem.RUnlock()
	return db.mem.closed > 0 && db.mem.closed+db.mem.active.bytes > db.opts.MemoryBytes*3/16 ||
		db.compactions.running.Load() && db.files.level0() > maxLevel0/2
}

// Stalled returns how long Apply has been waiting for a flush or merge, or 0.
func (db *DB) Stalled() time.Duration {
	if since := db.flushes.blockedSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// flushTables writes memtables as a segment and commits it. Without memtables it only writes the
// manifest. The caller holds flushes.mu.
func (db *DB) flushTables(tables []*memtable, covered uint64) error {
	start := time.Now()
	var added []*file
	erased := map[string]int64{}
	write := func(tables []*memtable) error {
		if len(tables) == 0 {
			return nil
		}
		f, err := db.writeTables(tables, erased)
		if f != nil {
			added = append(added, f)
		}
		return err
	}
	err := write(tables)
	// No deletion can happen from here on. Those that happened meanwhile closed small memtables.
	db.erasures.Lock()
	defer db.erasures.Unlock()
	if err == nil && db.progress.lastErasure > covered {
		var more []*memtable
		more, covered = db.closed(len(tables))
		tables = append(tables, more...)
		err = write(more)
	}
	if err != nil {
		for _, f := range added {
			f.obsolete.Store(true)
			f.release()
		}
		return err
	}
	err = db.commit(edit{added: added, applied: covered, erased: erased}, func() {
		// Switch under both locks, so that views see the events exactly once, see view.go.
		db.mem.Lock()
		db.files.replace(nil, added)
		db.mem.flushing = db.mem.flushing[len(tables):]
		for _, m := range tables {
			db.mem.closed -= m.bytes
		}
		db.mem.room.Broadcast()
		db.mem.Unlock()
	})
	if err != nil {
		for _, f := range added {
			f.release() // keep the file: a manifest on disk may name it
		}
		return err
	}
	if len(added) == 0 {
		return nil
	}
	db.saveFilters(false)
	db.askForMerges(false)
	db.log.Debug("flushed", "file", added[0].meta.Name, "rows", added[0].meta.Rows, "bytes", added[0].meta.Bytes,
		"seconds", time.Since(start).Seconds())
	return nil
}

// writeTables writes memtables as a segment. Deletion rules between their rows are applied and
// counted in erased.
func (db *DB) writeTables(tables []*memtable, erased map[string]int64) (*file, error) {
	view := db.state().identity.Snapshot()
	meta := segment.Meta{FirstIndex: tables[0].first, LastIndex: tables[len(tables)-1].last, IdentityIndex: view.Merges}
	if !slices.ContainsFunc(tables[:len(tables)-1], func(m *memtable) bool { return m.apart }) {
		var inputs []rowSource
		for _, p := range partsOf(tables) {
			inputs = append(inputs, newPartSource(p))
		}
		return db.writeFile(inputs, view, 0, meta, 0)
	}
	// The last log index of a file determines which rules apply to it. So the rows between two
	// rules become a segment in memory, and these are merged like files.
	set := db.state().erasures.Load()
	worker := scan.NewWorker(scan.Persons{}, db.Identity())
	var inputs []rowSource
	for from, to := 0, 1; from < len(tables); from, to = to, to+1 {
		for to < len(tables) && !tables[to-1].apart {
			to++
		}
		r, err := inMemory(partsOf(tables[from:to]), db.state().identity)
		if err != nil {
			return nil, err
		}
		last := tables[to-1].last
		inputs = append(inputs, newSegmentSource(r, nil, piece{}, func(s *segment.Section) (*erasure.Drop, error) {
			d, err := set.Drop(s, erasure.File{Last: last}, worker)
			if err == nil {
				addCounts(erased, d.Counts)
			}
			return d, err
		}))
	}
	return db.writeFile(inputs, view, 0, meta, set.Last())
}

func partsOf(tables []*memtable) (parts []*part) {
	for _, m := range tables {
		parts = append(parts, m.stored...)
	}
	return parts
}

// commitCovered is commit for an edit that does not advance the covered log index. It flushes first
// if the last deletion is not covered yet. If the error wraps errBefore, nothing has changed.
func (db *DB) commitCovered(e edit, install func()) error {
	db.flushes.mu.Lock()
	defer db.flushes.mu.Unlock()
	for {
		db.erasures.Lock()
		if db.progress.lastErasure <= db.progress.durable.Load() {
			break
		}
		db.erasures.Unlock()
		tables, covered := db.closed(0)
		if err := db.flushError(db.flushTables(tables, covered)); err != nil {
			return fmt.Errorf("%w: %w", errBefore, err)
		}
	}
	defer db.erasures.Unlock()
	return db.commit(e, install)
}

// commitAlone is commitCovered for offloading. After an error that leaves the state of the disk
// unknown, the store stops, unless the disk is full.
func (db *DB) commitAlone(e edit, install func()) error {
	err := db.commitCovered(e, install)
	if err != nil && !errors.Is(err, errBefore) && !errors.Is(err, syscall.ENOSPC) {
		db.fatal(err)
	}
	return err
}

var errBefore = errors.New("nothing was committed")

// saveFilters writes the dedupe filters if that is worthwhile, or if all is set. Without them the
// next start has to read ids from segments.
func (db *DB) saveFilters(all bool) {
	db.filters.Lock()
	defer db.filters.Unlock()
	l := db.state()
	// Ids that the durable state has forgotten are not needed. Those that a later entry forgets may
	// be, if that entry is applied again.
	if set := l.erasures.Load(); set != nil && set.Cutoffs != nil && db.erasuresDurable() {
		l.filters.Forget(set.Cutoffs.Dedupe)
	}
	err := l.filters.Save(db.progress.durable.Load(), all)
	switch {
	case err == nil:
	case errors.Is(err, syscall.ENOSPC):
		db.log.Warn("cannot save dedupe filters; the next start will read ids from segments", "error", err)
	default:
		db.fatal(err)
	}
}

// erasuresDurable reports whether the manifest covers the last deletion and the last cutoffs.
func (db *DB) erasuresDurable() bool {
	db.mem.RLock()
	defer db.mem.RUnlock()
	return db.progress.lastErasure <= db.progress.durable.Load()
}

// edit is a change of the manifest: added replaces gone, and the covered log index advances to
// applied if that is higher.
type edit struct {
	gone, added []*file
	applied     uint64
	// erased is the number of rows that each deletion has removed from files. done lists files
	// without deleted data, with the log index up to which that is true.
	erased map[string]int64
	done   map[*file]uint64
	// forget rewrites the identity and traits files without deleted data.
	forget bool
}

// commit writes a new manifest. install then changes the version, before another commit can list
// the files. The caller holds DB.erasures. After an error it is unknown which manifest is on disk;
// files that either names are kept as strays until a commit succeeds.
func (db *DB) commit(e edit, install func()) error {
	db.saved.mu.Lock()
	defer db.saved.mu.Unlock()
	if err := db.broken(); err != nil {
		return err
	}
	applied := max(e.applied, db.progress.durable.Load())
	if db.progress.lastErasure > applied {
		panic(fmt.Sprintf("engine: the manifest would cover the log up to %d, but there is a deletion at %d", applied,
			db.progress.lastErasure))
	}
	for _, f := range e.added {
		db.saved.strays = append(db.saved.strays, f.meta.local())
	}
	oldTraits, err := db.savePersons()
	if err != nil {
		return err
	}
	db.saved.strays = append(db.saved.strays, oldTraits)
	if e.forget {
		old, err := db.rewriteIdentity()
		if err != nil {
			return err
		}
		db.saved.strays = append(db.saved.strays, old)
	}
	oldDocs, err := db.saveDocuments()
	if err != nil {
		return err
	}
	db.saved.strays = append(db.saved.strays, oldDocs)
	oldDeadLetters, err := db.saveJournal(&db.saved.deadLetters, deadletter.Suffix, db.state().deadLetters.Save)
	if err != nil {
		return err
	}
	db.saved.strays = append(db.saved.strays, oldDeadLetters)
	oldAudit, err := db.saveJournal(&db.saved.audit, audit.Suffix, db.state().audit.Save)
	if err != nil {
		return err
	}
	db.saved.strays = append(db.saved.strays, oldAudit)
	erased := maps.Clone(db.saved.erasedRows)
	addCounts(erased, e.erased)
	maps.DeleteFunc(erased, func(id string, _ int64) bool { // requests that are no longer recorded
		_, ok := db.state().docs.Get(erasureDocument, id)
		return !ok
	})
	m := &manifest{
		Applied: applied, LastReceived: db.progress.lastReceived.Load(), MaxTime: db.progress.maxTime.Load(),
		NextFile:     db.saved.nextFile.Load(),
		IdentityFile: db.saved.identity.Name, IdentityBytes: db.saved.identity.Bytes, Documents: db.saved.documents,
		Traits: db.saved.traits, DeadLetters: db.saved.deadLetters, Audit: db.saved.audit,
		DedupeKey: db.state().idKey.Bytes(), Erased: erased, Forgotten: db.saved.forgotten, Cold: db.saved.offloadKey,
	}
	if e.forget {
		m.Forgotten = min(db.state().erasures.Load().Last(), applied)
	}
	if through := max(db.progress.applied.Load(), db.progress.through); through > applied {
		m.Through = through
	}
	for f, index := range e.done {
		f.done.Store(index)
	}
	db.files.mu.Lock()
	for _, f := range db.files.current.after(e.gone, e.added) {
		m.Files = append(m.Files, f.described())
	}
	db.files.mu.Unlock()
	if err := writeManifest(db.fs, db.dir, m); err != nil {
		return err
	}
	db.progress.durable.Store(applied)
	db.saved.erasedRows, db.saved.forgotten = erased, m.Forgotten
	for _, f := range e.added {
		db.hide(f.r, f.history(), 0) // apply deletions that happened while it was written
	}
	install()
	for _, name := range db.saved.strays {
		if isOrphan(name, m) {
			_ = db.fs.Remove(db.pathOf(name)) // the next start removes leftovers
		}
	}
	db.saved.strays = nil
	return nil
}

// background flushes closed memtables and requests merges until Close.
func (db *DB) background() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	lastEvents, quiet := int64(0), time.Now()
	lastErasures := db.state().erasures.Load()
	opened := time.Now()
	for {
		select {
		case <-db.run.ctx.Done():
			return
		case <-db.flushes.wake:
		case <-tick.C:
		}
		now := time.Now()
		if n := db.progress.accepted.Load(); n != lastEvents {
			if lastEvents == 0 {
				opened = now
			}
			lastEvents, quiet = n, now
		}
		if set := db.state().erasures.Load(); set != lastErasures { // combine several requests in a row
			lastErasures, quiet = set, now
		}
		db.mem.Lock()
		db.mem.room.Broadcast() // let waiters check conditions that are not signaled
		if db.mem.active.rows == 0 {
			opened = now
		} else if now.Sub(opened) >= db.opts.FlushAge {
			db.rotate()
			opened = now
		}
		db.mem.Unlock()
		if err := db.flushAtMost(db.run.ctx, flushesBetweenMerges); err != nil && !errors.Is(err, context.Canceled) {
			if db.broken() != nil {
				return
			}
			db.log.Error("flush failed; retrying", "error", err)
		}
		db.askForMerges(now.Sub(quiet) >= db.opts.CompactAfterIdle)
	}
}

// askForMerges starts due merges, unless a merge is running; then the next flush or tick asks
// again.
func (db *DB) askForMerges(idle bool) {
	select {
	case db.compactions.due <- idle:
	default:
	}
}

// compactor merges segments until Close. It runs concurrently with flushes, because a merge can
// take seconds.
func (db *DB) compactor() {
	for {
		select {
		case <-db.run.ctx.Done():
			return
		case idle := <-db.compactions.due:
			db.compactions.running.Store(true)
			err := db.compactSome(db.run.ctx, idle)
			db.compactions.running.Store(false)
			if err != nil && !errors.Is(err, context.Canceled) {
				db.log.Error("compaction failed; retrying", "error", err)
			}
			if err := db.purgeDue(db.run.ctx, time.Now(), idle); err != nil && !errors.Is(err, context.Canceled) {
				db.log.Error("removing deleted data from files failed; retrying", "error", err)
			}
		}
	}
}

func (db *DB) pathOf(name string) string { return path.Join(db.dir, name) }
