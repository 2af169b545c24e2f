package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// Compaction replaces segments by segments with the same content in a better shape: few files per day, sorted by person, without
// deleted rows. compaction_policy.go chooses the files; this file replaces them. Each replica compacts on its own schedule, without
// the log, so the one rule is that no result may depend on whether a merge has happened. A merge does three things to rows, and each
// is something that queries already do while they read:
//
//   - It sorts them. Events of a person with the same time count in the order of arrival, which is the order of files. The policy
//     only merges files that are adjacent among those of a day, and placeCompacted puts the output in their place.
//   - It writes the current person of each row, if persons were merged since. It uses one snapshot of the identity graph for all its
//     output, and records it in the segment, so that readers know whether they have to map persons again.
//   - It drops deleted rows and fields. It uses one erasure.Set, and records the set's index in the file, so that readers apply only
//     later deletions.
//
// Both snapshots are taken when the merge begins. Identify calls and deletions go on meanwhile, and treat the output like any older
// file. This is why Apply does not wait while a merge reads and writes, which can take seconds, unless flushes pile up.
// Merges exclude each other and state transfers (compactions.mu), and flushes only add files, so the input is still current at the end.
//
// The commit is one rename of the manifest. The output is synced before, and the input is deleted afterwards, when the last view that
// has it is released. After a crash, the manifest names either the input or the output, and Open removes the other as orphans.
//
// The hard case is an error instead of a crash. If writing the manifest fails, nobody knows which one is on the disk, so neither side
// may be deleted: the store keeps both, and stops. The exception is a full disk, where it goes on with the input, and the next
// manifest that succeeds settles the question (saved.strays). Only an error before the commit has begun (errBefore) lets a merge
// remove its output at once.

// assembledRowBytes is the approximate memory per row while a segment is built.
const assembledRowBytes = 192

// minMergedBytes is the minimum memory for the input of a merge.
const minMergedBytes = 8 << 20

// mergeLimits allows a merge to use half of the memory. The rest is for memtables and the cache.
func (db *DB) mergeLimits() compactionLimits {
	return compactionLimits{
		Rows:  cmp.Or(db.opts.MergeRows, max(int(db.opts.MemoryBytes/2/assembledRowBytes), SmallFileRows)),
		Bytes: max(db.opts.MemoryBytes/4, minMergedBytes),
		Small: db.opts.smallFileRows,
	}
}

// Compact flushes, then merges until every day is in one file, or in pieces without common persons,
// and removes all deleted data.
func (db *DB) Compact(ctx context.Context) error {
	l := db.state()
	set := l.erasures.Load()
	if _, err := db.Checkpoint(ctx); err != nil {
		return err
	}
	for {
		done, err := db.compactOnce(ctx, wholeDays)
		if err != nil {
			return err
		}
		if done {
			return db.purge(ctx, l, set, true)
		}
	}
}

// effort selects which merges to do.
type effort int

const (
	whatIsDue effort = iota // while events arrive
	whenIdle                // everything that makes queries faster, unless it rewrites too much for too little
	wholeDays               // everything that reduces the number of files of a day
)

// compactSome does the merges that are due.
func (db *DB) compactSome(ctx context.Context, idle bool) error {
	e := whatIsDue
	if idle {
		e = whenIdle
	}
	for {
		done, err := db.compactOnce(ctx, e)
		if err != nil || done {
			return err
		}
	}
}

// compactOnce does one merge. done is true if none was due.
func (db *DB) compactOnce(ctx context.Context, e effort) (done bool, err error) {
	db.compactions.mu.Lock()
	defer db.compactions.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return false, fmt.Errorf("compact: %w", err)
	}
	if err := db.broken(); err != nil {
		return false, fmt.Errorf("compact: %w", err)
	}
	v := db.files.acquire()
	defer v.release()
	files := compactable(v.files)
	picked, err := db.pick(files, e)
	if err == nil && len(picked) == 0 && e > whatIsDue {
		picked, err = db.needsRewrite(files)
	}
	if err != nil {
		return false, fmt.Errorf("compact: %w", err)
	}
	if len(picked) == 0 {
		return true, nil
	}
	return false, db.merge(ctx, picked)
}

// pick chooses the files to merge, oldest arrival first, or nil if none is due.
func (db *DB) pick(files []*file, e effort) (picked []*file, err error) {
	of, err := shapes(files)
	if err != nil {
		return nil, err
	}
	limits := db.mergeLimits()
	limits.Whole = e == wholeDays
	for _, i := range pickForCompaction(of, limits, e > whatIsDue) {
		picked = append(picked, files[i])
	}
	return picked, nil
}

// groups returns the days that share a file after merging picked.
func (db *DB) groups(picked []*file) ([]compactionGroup, error) {
	v := db.files.acquire()
	defer v.release()
	var at []int
	for i, f := range v.files {
		if slices.Contains(picked, f) {
			at = append(at, i)
		}
	}
	of, err := shapes(v.files)
	return groupForCompaction(of, at, db.mergeLimits()), err
}

// shapes describes files for the compaction policy. Persons are read only for days in several
// level-1 files.
func shapes(files []*file) ([]compactionFile, error) {
	out := make([]compactionFile, len(files))
	holders := map[int32]int{}
	for i, f := range files {
		out[i] = *f.days()
		out[i].Days = slices.Clone(out[i].Days)
		for _, d := range out[i].Days {
			if f.meta.Level > 0 {
				holders[d.Day]++
			}
		}
	}
	for i, f := range files {
		for d := range out[i].Days {
			if f.meta.Level > 0 && holders[out[i].Days[d].Day] > 1 {
				if err := f.personsOf(&out[i].Days[d]); err != nil {
					return nil, err
				}
			}
		}
	}
	return out, nil
}

// personsOf fills in the range of persons of a day. The caller holds compactions.mu.
func (f *file) personsOf(d *dayRows) error {
	p, err := f.r.Persons(d.Day)
	if err != nil {
		return err
	}
	d.First, d.Last = 1, 0
	if last, some := p.Max(); some {
		first, _ := p.Min()
		d.First, d.Last = first, last
	}
	return nil
}

// days describes a file for the compaction policy, without persons.
func (f *file) days() *compactionFile {
	f.shape.once.Do(func() {
		f.shape.compactionFile = compactionFile{Level: f.meta.Level, Bytes: f.weight(), Shared: f.r.SharedColumns()}
		f.r.Days(func(day int32, sections []segment.Section) {
			rows := 0
			for i := range sections {
				rows += sections[i].Rows()
			}
			f.shape.Days = append(f.shape.Days, dayRows{Day: day, Rows: rows, Last: math.MaxUint32})
		})
	})
	return &f.shape.compactionFile
}

// needsRewrite returns a file whose rows name persons that were merged since it was written,
// together with the files that its rows may belong to. It slows down queries until it is rewritten.
func (db *DB) needsRewrite(files []*file) ([]*file, error) {
	id := db.Identity()
	for n, f := range files {
		if f.r.Meta().IdentityIndex == id.v.Merges {
			continue
		}
		sections := f.r.Sections()
		for i := range sections {
			touched, err := id.Touched(&sections[i])
			if err != nil {
				return nil, err
			}
			if touched {
				return overlapping(files, n, db.mergeLimits())
			}
		}
	}
	return nil, nil
}

// overlapping returns the level-1 files that the rows of file n may belong to.
func overlapping(files []*file, n int, l compactionLimits) (picked []*file, err error) {
	if files[n].meta.Level == 0 {
		return files[n : n+1], nil
	}
	of, err := shapes(files)
	if err != nil {
		return nil, err
	}
	all := Overlapping(of, n)
	if tooManyShared(of, all, l) {
		return files[n : n+1], nil
	}
	for _, i := range all {
		picked = append(picked, files[i])
	}
	return picked, nil
}

// merge replaces picked by files of whole days, or of parts of large days.
func (db *DB) merge(ctx context.Context, picked []*file) (err error) {
	m := db.newMerging(picked)
	db.compactions.current.Store(m)
	defer func() {
		if err != nil {
			failed, _ := db.Merging()
			failed.Err = err
			db.compactions.failed.Store(&failed)
		}
		db.compactions.current.Store(nil)
	}()
	defer m.held.releaseBefore(math.MaxInt32)
	added, err := m.write(ctx)
	if err != nil {
		m.undo(added)
		return fmt.Errorf("compact: %w", err)
	}
	edit := edit{gone: picked, added: added, erased: m.counts}
	if err := db.commitCovered(edit, func() { db.files.replace(picked, added) }); err != nil {
		if errors.Is(err, errBefore) {
			m.undo(added)
			return fmt.Errorf("compact: %w", err)
		}
		for _, f := range added {
			f.release() // keep the files: a manifest on disk may name them
		}
		err = fmt.Errorf("compact: %w", err)
		if !errors.Is(err, syscall.ENOSPC) {
			db.fatal(err)
		}
		return err
	}
	db.log.Debug("merged", "from", len(picked), "to", len(added), "first", m.first, "seconds",
		time.Since(m.began).Seconds())
	return nil
}

// merging is a merge in progress.
type merging struct {
	db          *DB
	picked      []*file
	first, last uint64 // log indexes
	set         *erasure.Set
	// shared by all parts: a person merged meanwhile must not move from one part to another
	view   *person.GraphSnapshot
	worker *scan.Worker
	drops  map[*segment.Section]*erasure.Drop
	counts map[string]int64 // deleted rows by request
	held   holding
	began  time.Time
	bytes  int64        // size of picked
	done   atomic.Int64 // and how much of it is in completed files
}

// Merge describes a merge.
type Merge struct {
	Files       int   // number of input files
	Bytes, Done int64 // size of the input, and how much of it is done
	First, Last int32 // days
	Began       time.Time
	Err         error // why it failed
}

// FailedMerge returns the last merge that failed or was canceled since the start, or nil.
func (db *DB) FailedMerge() *Merge { return db.compactions.failed.Load() }

// Merging returns the running merge, and false if there is none.
func (db *DB) Merging() (w Merge, running bool) {
	m := db.compactions.current.Load()
	if m == nil {
		return Merge{}, false
	}
	w = Merge{
		Files: len(m.picked), Bytes: m.bytes, Done: min(m.done.Load(), m.bytes), First: m.picked[0].meta.MinDay,
		Last: m.picked[0].meta.MaxDay, Began: m.began,
	}
	for _, f := range m.picked {
		w.First, w.Last = min(w.First, f.meta.MinDay), max(w.Last, f.meta.MaxDay)
	}
	return w, true
}

func (db *DB) newMerging(picked []*file) *merging {
	m := &merging{
		db: db, picked: picked, set: db.state().erasures.Load(), view: db.state().identity.Snapshot(), held: holding{},
		worker: scan.NewWorker(scan.Persons{}, db.Identity()), drops: map[*segment.Section]*erasure.Drop{},
		counts: map[string]int64{},
		began:  time.Now(), // for display only
	}
	m.first, m.last = picked[0].meta.First, picked[0].meta.Last
	for _, f := range picked {
		m.first, m.last = min(m.first, f.meta.First), max(m.last, f.meta.Last)
		m.bytes += f.meta.Bytes
	}
	return m
}

// undo removes the written files.
func (m *merging) undo(added []*file) {
	for _, f := range added {
		f.obsolete.Store(true)
		f.release()
	}
}

// write writes the new files. With an error it returns those already written.
func (m *merging) write(ctx context.Context) (added []*file, err error) {
	groups, err := m.db.groups(m.picked)
	if err != nil {
		return nil, err
	}
	limits := m.db.mergeLimits()
	for _, g := range groups {
		m.held.releaseBefore(g.Min)
		var files []*file
		rows := 0
		bytes := int64(0)
		weight := 0.0 // of the selected rows
		share := 0.0  // share is the part of bytes that belongs to the selected rows
		for _, f := range m.picked {
			if f.meta.MaxDay < g.Min || g.Max < f.meta.MinDay {
				continue
			}
			files = append(files, f)
			bytes += f.meta.Bytes
			for _, d := range f.days().Days {
				if g.Min <= d.Day && d.Day <= g.Max {
					rows += d.Rows
					weight += float64(f.weight()) * float64(d.Rows) / float64(max(f.meta.Rows, 1))
					share += float64(f.meta.Bytes) * float64(d.Rows) / float64(max(f.meta.Rows, 1))
				}
			}
		}
		pieces, atMost := []piece{{}}, limits.Rows
		if weight > float64(limits.Bytes) { // large events
			atMost = min(atMost, int(float64(rows)*float64(limits.Bytes)/weight)+1)
		}
		if rows > atMost && g.Min == g.Max {
			if pieces, err = m.pieces(files, g.Min, rows, atMost); err != nil {
				return added, err
			}
		}
		for _, p := range pieces {
			if err := ctx.Err(); err != nil {
				return added, err
			}
			var inputs []rowSource
			for _, f := range files {
				if len(pieces) == 1 || bytes <= limits.Bytes { // otherwise read it page by page
					if err := m.held.hold(f); err != nil {
						return added, err
					}
				}
				inputs = append(inputs, newSegmentSource(f.r,
					func(day int32) bool { return g.Min <= day && day <= g.Max }, p,
					func(s *segment.Section) (*erasure.Drop, error) {
						return m.drop(f, s)
					}))
			}
			f, err := m.db.writeFile(inputs, m.view, 1,
				segment.Meta{FirstIndex: m.first, LastIndex: m.last, IdentityIndex: m.view.Merges}, m.set.Last())
			if err != nil {
				return added, err
			}
			if f != nil {
				added = append(added, f)
			}
			m.done.Add(int64(share / float64(len(pieces))))
		}
	}
	return added, nil
}

// drop returns what to remove from a section. The result is computed once for all parts.
func (m *merging) drop(f *file, s *segment.Section) (*erasure.Drop, error) {
	if d := m.drops[s]; d != nil {
		return d, nil
	}
	d, err := m.set.Drop(s, f.history(), m.worker)
	if err != nil {
		return nil, err
	}
	addCounts(m.counts, d.Counts)
	m.drops[s] = d
	return d, nil
}

// personBuckets is the resolution for splitting a day.
const personBuckets = 1 << 16

// pieces splits a day into ranges of persons with at most atMost rows each. The rows of a person
// are never separated, so a part can be larger.
func (m *merging) pieces(files []*file, day int32, rows, atMost int) ([]piece, error) {
	persons := uint32(max(m.view.Persons, 1))
	width := (persons + personBuckets - 1) / personBuckets
	counts := make([]int, persons/width+1)
	var x segment.Scratch
	keys := make([]uint64, segment.BlockRows)
	for _, f := range files {
		sections := f.r.Sections()
		for i := range sections {
			s := &sections[i]
			if s.Day() != day || s.Erased() {
				continue
			}
			for from := 0; from < s.Rows(); from += segment.BlockRows {
				block := keys[:min(segment.BlockRows, s.Rows()-from)]
				if err := s.Keys(block, from, from+len(block), &x); err != nil {
					return nil, err
				}
				for _, k := range block {
					counts[min(m.view.Person(segment.KeyPerson(k)), persons-1)/width]++
				}
			}
		}
	}
	share := rows/((rows+atMost-1)/atMost) + 1 // for equal parts
	pieces := []piece{{view: m.view, hi: segment.MaxPersons}}
	sum := 0
	for b, n := range counts {
		if open := &pieces[len(pieces)-1]; sum > 0 && (sum+n > atMost || sum >= share) {
			cut := uint32(b) * width
			open.hi = cut
			pieces = append(pieces, piece{view: m.view, lo: cut, hi: segment.MaxPersons})
			sum = 0
		}
		sum += n
	}
	return pieces, nil
}

// holding are the files that a merge has in memory, from the first to the last of their days.
type holding map[*file]func()

func (h holding) hold(f *file) error {
	if h[f] != nil {
		return nil
	}
	release, err := f.r.Hold()
	if err != nil {
		return err
	}
	h[f] = release
	return nil
}

// releaseBefore releases the files that end before a day.
func (h holding) releaseBefore(day int32) {
	for f, release := range h {
		if f.meta.MaxDay < day {
			release()
			delete(h, f)
		}
	}
}

// compactable returns the files that may be merged: not offloaded, and without days of offloaded
// files, because the order of rows within a day must not change.
func compactable(files []*file) []*file {
	days := map[int32]bool{}
	for _, f := range files {
		if f.isCold() {
			for _, d := range f.days().Days {
				days[d.Day] = true
			}
		}
	}
	if len(days) == 0 {
		return files
	}
	return slices.DeleteFunc(slices.Clone(files), func(f *file) bool { return f.holdsOneOf(days) })
}

func (f *file) holdsOneOf(days map[int32]bool) bool {
	for _, d := range f.days().Days {
		if days[d.Day] {
			return true
		}
	}
	return false
}
