package engine

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
	"spoor/segment"
)

// Offloading moves segments of old days to object storage. A round (Offload) uploads segments whose
// days are older than the retention's Local, and replaces each with a placeholder in a single
// manifest change. It never delays the log: only segments whose eventIds are all forgotten are
// moved, so Apply does not need them. New events of their days are rejected, so they are not
// merged. If a deletion affects one, a round downloads it under a new name; then it is rewritten
// like any other and moved again.
//
// Every replacement gives the segment a new name, so that removing the old file after its last
// reader cannot remove the new one.

// offloadState is the state of offloading.
type offloadState struct {
	round  chan struct{} // holds a token while a round is running
	wanted atomic.Int32  // number of callers that wait for the end of a round
	swept  bool          // whether unused objects were removed since the start,
	closed int64         // when this many offloaded files had been closed

	mu   sync.Mutex
	last OffloadStatus // Round, Error and FailedRounds
	// received has the names of segments that a state transfer has offloaded and no manifest names yet, by checksum.
	received  map[string]string
	abandoned atomic.Bool // whether some of those were given up since the last sweep
}

// OffloadStatus describes the segments in object storage.
type OffloadStatus struct {
	objstore.OffloadStatus
	// Local is the number of days that are kept on local disks; 0 means all.
	Local int `json:"localDays"`
	// Files is the number of offloaded segments, with Bytes in object storage and StubBytes on the
	// local disk. Waiting ones contain deleted data and must be downloaded.
	Files     int    `json:"files"`
	Bytes     int64  `json:"bytes"`
	StubBytes int64  `json:"stubBytes"`
	Events    int64  `json:"events"`
	Waiting   int    `json:"erasing"`
	FirstDay  string `json:"firstDay,omitempty"`
	LastDay   string `json:"lastDay,omitempty"`
	Round     string `json:"round,omitempty"` // when the last round ended
	Error     string `json:"error,omitempty"` // of the last round
	// FailedRounds is the number of consecutive failed rounds.
	FailedRounds int `json:"failedRounds"`
}

// OffloadStatus returns the current status.
func (db *DB) OffloadStatus() OffloadStatus {
	db.offloading.mu.Lock()
	s := db.offloading.last
	db.offloading.mu.Unlock()
	s.OffloadStatus = db.cold.Status()
	if rules, _, err := db.Retention(); err == nil {
		s.Local = rules.Local
	}
	set := db.state().erasures.Load()
	v := db.files.acquire()
	defer v.release()
	first, last := int32(0), int32(0)
	for _, f := range v.files {
		if !f.isCold() {
			continue
		}
		if s.Files == 0 || f.meta.MinDay < first {
			first = f.meta.MinDay
		}
		if s.Files == 0 || f.meta.MaxDay > last {
			last = f.meta.MaxDay
		}
		s.Files++
		s.Bytes += f.meta.Bytes
		s.Events += int64(f.meta.Rows)
		s.StubBytes += f.f.(*objstore.OffloadedSegment).LocalBytes()
		if due, err := set.Due(f.r, f.history()); err == nil && due {
			s.Waiting++
		}
	}
	if s.Files > 0 {
		s.FirstDay, s.LastDay = dayText(first), dayText(last)
	}
	return s
}

func dayText(day int32) string { return time.Unix(int64(day)*86400, 0).UTC().Format(time.DateOnly) }

// offloader runs rounds until Close.
func (db *DB) offloader() {
	every := db.cold.Options().Every
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if err := db.Offload(db.run.ctx, time.Now()); err != nil && db.run.ctx.Err() == nil {
			db.log.Error("moving old segments to object storage failed; retrying", "error", err)
		}
		select {
		case <-db.run.ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// Offload does what is due at a time: it downloads offloaded segments with deleted data, uploads
// old segments, brings back those that are to be local again, and removes unused objects.
// The next call repeats what failed.
func (db *DB) Offload(ctx context.Context, now time.Time) error {
	if !db.cold.Has() {
		return nil
	}
	end, err := db.beginRound(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = db.broken()
	for _, part := range []func() error{
		func() error { return db.fetchWaiting(ctx, now) },
		func() error { return db.offloadOld(ctx, now) },
		func() error { return db.fetchRecent(ctx, now) },
		func() error { return db.sweepObjects(ctx) },
	} {
		if err == nil || !errors.Is(err, objstore.ErrUnavailable) && ctx.Err() == nil && db.broken() == nil {
			err = errors.Join(err, part())
		}
	}
	db.offloading.mu.Lock()
	defer db.offloading.mu.Unlock()
	db.offloading.last.Round, db.offloading.last.Error = now.UTC().Format(time.RFC3339), ""
	db.offloading.last.FailedRounds++
	if err != nil {
		db.offloading.last.Error = err.Error()
		return err
	}
	db.offloading.last.FailedRounds = 0
	return nil
}

// beginRound waits for the end of a running round, which takes at most one segment.
func (db *DB) beginRound(ctx context.Context) (end func(), err error) {
	db.offloading.wanted.Add(1)
	defer db.offloading.wanted.Add(-1)
	select {
	case db.offloading.round <- struct{}{}:
		return func() { <-db.offloading.round }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// offloadOld uploads segments whose days are old enough.
func (db *DB) offloadOld(ctx context.Context, now time.Time) error {
	rules, cutoffs, err := db.Retention()
	if err != nil || rules.Local == 0 || cutoffs.Dedupe == 0 {
		return err
	}
	if !db.erasuresDurable() { // then the manifest has the cutoffs, and all rows of earlier days are in files
		if _, err := db.Checkpoint(ctx); err != nil {
			return err
		}
	}
	limit := min(segment.Day(now.UnixMicro())-int32(rules.Local), cutoffs.Dedupe)
	l := db.state()
	v := db.files.acquire()
	defer v.release()
	old, err := oldFiles(v.files, limit, cutoffs.Dedupe, l.erasures.Load())
	if err != nil {
		return err
	}
	var failed error
	for f := range v.drain(old) {
		if db.offloading.wanted.Load() > 0 {
			break // continue in the next round
		}
		if err := db.offloadFile(ctx, l, f); err != nil {
			failed = errors.Join(failed, fmt.Errorf("upload %s to %s: %w", f.meta.Name, dayText(f.meta.MinDay), err))
			if ctx.Err() != nil || db.broken() != nil || errors.Is(err, objstore.ErrUnavailable) ||
				errors.Is(err, errPut) {
				break
			}
		}
	}
	return failed
}

// oldFiles returns the files that can be offloaded: all their days are before limit, all ids are
// forgotten, nothing in them is to be deleted, and no remaining file has one of their days.
func oldFiles(files []*file, limit, dedupe int32, set *erasure.Set) (old []*file, err error) {
	stays := map[int32]bool{}
	stay := func(f *file) {
		for _, d := range f.days().Days {
			stays[d.Day] = true
		}
	}
	for _, f := range files {
		if f.isCold() {
			continue
		}
		goes := f.meta.Level > 0 && f.meta.MaxDay < limit
		if goes {
			last, err := f.lastReceived()
			if err != nil {
				return nil, err
			}
			due, err := set.Due(f.r, f.history())
			if err != nil {
				return nil, err
			}
			goes = last < dedupe && !due
		}
		if goes {
			old = append(old, f)
		} else {
			stay(f)
		}
	}
	for n := -1; n != len(old); {
		n = len(old)
		old = slices.DeleteFunc(old, func(f *file) bool {
			if !f.holdsOneOf(stays) {
				return false
			}
			stay(f)
			return true
		})
	}
	return old, nil
}

// errPut is wrapped if an upload fails.
var errPut = errors.New("object storage rejected the upload")

// offloadFile uploads a segment and replaces it with a placeholder.
func (db *DB) offloadFile(ctx context.Context, l *state, f *file) error {
	if held := db.cold.Options().Held; held != nil {
		for _, d := range f.days().Days {
			ok, err := held(ctx, d.Day)
			if err != nil {
				return fmt.Errorf("%w: %w", errPut, err)
			}
			if !ok {
				return nil // wait until the archive has the day
			}
		}
	}
	sums, err := db.sumFile(ctx, f)
	if err != nil {
		return err
	}
	r, err := segment.Open(f.f, f.meta.Bytes, f.meta.Name, nil)
	if err == nil {
		_, err = r.Verify(ctx) // a corrupt file must not become the only copy
	}
	if err != nil {
		return err
	}
	sum, err := f.sha(ctx)
	if err != nil {
		return err
	}
	next, err := db.upload(ctx, f.f, f.r, sum)
	if err != nil {
		return err
	}
	return db.swap(l, f, next, sums)
}

// upload stores a segment under a new name, and writes its placeholder. The caller has begun a round.
func (db *DB) upload(ctx context.Context, content io.ReaderAt, r *segment.Reader, sum string) (fileMeta, error) {
	if err := db.nameObjects(); err != nil {
		return fileMeta{}, err
	}
	if claim := db.cold.Options().Claim; claim != nil {
		if err := claim(ctx, db.ObjectPrefix()); err != nil {
			return fileMeta{}, fmt.Errorf("%w: %w", errPut, err)
		}
	}
	meta := fileMeta{Name: db.newName(segmentSuffix), Cold: sum}
	db.offloading.swept = false // a failure after this leaves an object behind
	if err := db.cold.Put(ctx, db.objectKey(meta.Name), content, r.Size(), sum); err != nil {
		return fileMeta{}, fmt.Errorf("%w: %w", errPut, err)
	}
	return meta, objstore.WritePlaceholder(db.fs, db.pathOf(meta.local()), content, r.Size(), r.Directory())
}

// nameObjects assigns a location for the store's objects, and records it in the manifest before the
// first upload.
func (db *DB) nameObjects() error {
	db.saved.mu.Lock()
	named := db.saved.offloadKey != ""
	if !named {
		var key [16]byte
		if _, err := io.ReadFull(db.opts.Random, key[:]); err != nil {
			db.saved.mu.Unlock()
			return err
		}
		db.saved.offloadKey = hex.EncodeToString(key[:])
	}
	db.saved.mu.Unlock()
	if named {
		return nil
	}
	err := db.commitAlone(edit{}, func() {})
	if err != nil { // do not upload to a location that no manifest may know
		db.saved.mu.Lock()
		db.saved.offloadKey = ""
		db.saved.mu.Unlock()
	}
	return err
}

// swap replaces f with a file of the same content, described by next.
func (db *DB) swap(l *state, f *file, next fileMeta, sums *coldSums) error {
	db.compactions.mu.Lock()
	defer db.compactions.mu.Unlock()
	remove := func() { _ = db.fs.Remove(db.pathOf(next.local())) } // the next start removes leftovers
	v := db.files.acquire()
	defer v.release()
	if db.state() != l || !slices.Contains(v.files, f) {
		remove()
		return nil // rewritten meanwhile; the next round decides
	}
	meta := f.described()
	meta.Name, meta.Cold = next.Name, next.Cold
	to, err := db.openFile(meta)
	if err != nil {
		remove()
		return err
	}
	to.sums.Store(sums)
	gone, added := []*file{f}, []*file{to}
	if err := db.commitAlone(edit{gone: gone, added: added}, func() { db.files.replace(gone, added) }); err != nil {
		if errors.Is(err, errBefore) {
			to.obsolete.Store(true)
		}
		to.release() // otherwise keep it: a manifest on disk may name it
		return err
	}
	return nil
}

// fetch downloads an offloaded segment under a new name.
func (db *DB) fetch(ctx context.Context, l *state, f *file) error {
	name := db.newName(segmentSuffix)
	if err := vfs.WriteAtomic(db.fs, db.pathOf(name), func(w io.Writer) error {
		return f.f.(*objstore.OffloadedSegment).Whole(ctx, f.meta.Cold, w)
	}); err != nil {
		db.suspect(f.meta.Name, asCorrupt(err))
		return fmt.Errorf("fetch %s of %s: %w", f.meta.Name, dayText(f.meta.MinDay), err)
	}
	return db.swap(l, f, fileMeta{Name: name}, nil)
}

// fetchReserveBytes is the disk space that segments which come back leave for new events.
const fetchReserveBytes = 1 << 30

// fetchRecent downloads the segments that are to be local again, because the retention's Local has grown.
func (db *DB) fetchRecent(ctx context.Context, now time.Time) error {
	l := db.state()
	rules, _, err := db.Retention()
	if err != nil {
		return err
	}
	// One day more than offloadOld, so that a clock which goes back over midnight moves nothing.
	first := segment.Day(now.UnixMicro()) - int32(rules.Local) + 1
	v := db.files.acquire()
	defer v.release()
	newestFirst := v.offloaded()
	slices.Reverse(newestFirst)
	for f := range v.drain(newestFirst) {
		if db.offloading.wanted.Load() > 0 || db.state() != l {
			break // continue in the next round
		}
		if rules.Local != 0 && f.meta.MaxDay < first {
			continue
		}
		if free, err := db.fs.FreeBytes(db.dir); err == nil && free < uint64(f.meta.Bytes)+fetchReserveBytes {
			return fmt.Errorf("bring back %s: the disk has only %d MiB free; add space, or keep fewer days with spoor retention set --local",
				dayText(f.meta.MaxDay), free>>20)
		}
		if err := db.fetch(ctx, l, f); err != nil {
			return err
		}
	}
	return nil
}

// ReachOffloaded returns an error if this node or another one may have offloaded segments, and object storage does not respond.
// Ask before proposing an unlink: every node reads the user's events to apply it, and the log waits for that.
func (db *DB) ReachOffloaded(ctx context.Context) error {
	rules, _, err := db.Retention()
	mayOffload := rules.Local > 0 && db.cold.Has()
	if err != nil || !mayOffload && len(db.files.cold()) == 0 {
		return err
	}
	return db.cold.Reach(ctx)
}

// ObjectPrefix returns the prefix of this store's objects, or "" if it has never offloaded a segment.
func (db *DB) ObjectPrefix() string { return db.objectKey("") }

// fetchWaiting applies deletions to offloaded segments after all others. Each goes back before the next one is downloaded: one
// person can have events in all of them.
func (db *DB) fetchWaiting(ctx context.Context, now time.Time) error {
	db.compactions.mu.Lock()
	l, set := db.state(), db.compactions.purged.here // not the newest set: there may always be a newer one
	db.compactions.mu.Unlock()
	if set == nil {
		return nil
	}
	if err := db.fetchAll(ctx, l, set, func() error {
		if err := db.purgeLocal(ctx, l, set); err != nil {
			return err
		}
		_ = db.offloadOld(ctx, now) // it must not delay deletions; the round tries again and reports the error
		return nil
	}); err != nil {
		return err
	}
	return db.purge(ctx, l, set, false)
}

// fetchDue is called by purge while a round may be running.
func (db *DB) fetchDue(ctx context.Context, l *state, set *erasure.Set) error {
	end, err := db.beginRound(ctx)
	if err != nil {
		return err
	}
	defer end()
	return db.fetchAll(ctx, l, set, func() error { return nil })
}

// fetchAll downloads the offloaded segments that contain deleted data. Those that are completely
// expired are removed without a download. fetched is called after each download.
func (db *DB) fetchAll(ctx context.Context, l *state, set *erasure.Set, fetched func() error) error {
	v := db.files.acquire()
	defer v.release()
	for f := range v.drain(v.offloaded()) {
		if db.state() != l {
			continue
		}
		due, err := set.Due(f.r, f.history())
		_, all := f.expired(set)
		switch {
		case err != nil:
			return err
		case !due:
			continue
		case all:
			err = db.letGo(f)
		default:
			if err = db.fetch(ctx, l, f); err == nil {
				err = fetched()
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// letGo removes a file from the manifest.
func (db *DB) letGo(f *file) error {
	db.compactions.mu.Lock()
	defer db.compactions.mu.Unlock()
	v := db.files.acquire()
	defer v.release()
	if !slices.Contains(v.files, f) {
		return nil
	}
	gone := []*file{f}
	return db.commitAlone(edit{gone: gone}, func() { db.files.replace(gone, nil) })
}

// sweepObjects removes objects that no manifest names and nobody reads.
func (db *DB) sweepObjects(ctx context.Context) error {
	closed := db.cold.Closed()
	if db.offloading.abandoned.Swap(false) {
		db.offloading.swept = false
	}
	db.saved.mu.Lock()
	// after a failed commit it is unknown which manifest is on disk
	key, unsure := db.saved.offloadKey, len(db.saved.strays) > 0
	db.saved.mu.Unlock()
	if key == "" || unsure || db.broken() != nil || db.offloading.swept && db.offloading.closed == closed {
		return nil
	}
	received := db.receivedNames() // first: Swap moves them from here to the files
	needed := db.files.cold()
	for _, name := range received {
		needed[path.Join(key, name)] = true
	}
	var extra []string
	if err := db.cold.List(ctx, key+"/", func(key string, _ int64) error {
		if !needed[key] {
			extra = append(extra, key)
		}
		return nil
	}); err != nil {
		return fmt.Errorf("list unused objects: %w", err)
	}
	for _, key := range extra {
		if err := db.cold.Remove(ctx, key); err != nil {
			return fmt.Errorf("remove unused object: %w", err)
		}
	}
	db.offloading.swept, db.offloading.closed = true, closed
	return nil
}

// cold returns the offloaded files of a manifest by name.
func (p *pin) cold() map[string]*file {
	out := map[string]*file{}
	for _, f := range p.files.files {
		if f.isCold() {
			out[f.meta.Name] = f
		}
	}
	return out
}

// checkCold verifies an offloaded segment: its placeholder and, bypassing the cache, the object.
// Without a running store the object cannot be reached.
func (c *checker) checkCold(ctx context.Context, fm *fileMeta) error {
	stub, far := fm.local(), c.cold[fm.Name]
	tier := objstore.NewOffloader(c.fsys, c.dir, nil, objstore.OffloadOptions{})
	h, err := tier.OpenFile(path.Join(c.dir, stub), "")
	if err != nil {
		c.report.problem(stub, "%v", err)
		return nil
	}
	defer func() { _ = h.Close() }()
	if c.checkDirectory(fm, h) == nil {
		return nil
	}
	if far == nil {
		c.note("%s is in object storage; its %d bytes were not read. Verify them while the server is running", fm.Name,
			fm.Bytes)
		return nil
	}
	name := c.db.pathOf(c.db.newName(vfs.TempSuffix))
	defer func() { _ = c.fsys.Remove(name) }()
	whole, err := c.fsys.Create(name)
	if err != nil {
		return err
	}
	defer func() { _ = whole.Close() }()
	if err := far.f.(*objstore.OffloadedSegment).Whole(ctx, fm.Cold, whole); err != nil {
		if ctx.Err() == nil {
			c.report.problem(fm.Name, "%v", err)
		}
		return nil
	}
	r, err := segment.Open(whole, whole.Size(), fm.Name, nil)
	if err == nil {
		err = c.checkBytes(ctx, r)
	}
	if err != nil && ctx.Err() == nil {
		c.report.problem(fm.Name, "%v", err)
	}
	c.step(fm.Bytes)
	return nil
}
