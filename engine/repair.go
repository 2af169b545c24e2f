package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"spoor/engine/erasure"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// A repair is a state transfer that keeps the receiver's intact segments. Nodes flush and merge at different times, so the sender
// has no file that equals the damaged one. But every file says which days and which log entries it covers. The new state is:
//
//  1. The receiver's intact segments. For equal person and time, events are in the order of their files. So of each day only the
//     files before the first damaged one stay; later ones are written again without that day.
//  2. The sender's segments that can have any other event: those of the lost days and entries, and those with newer entries. They
//     are written again without the events of 1.
//  3. Everything else of the sender: persons, traits, documents and deletions. Persons have the same numbers on all nodes, and each
//     file knows which deletions it has had, so they fit the segments of 1.
//
// The result counts only if its digest is that of the sender's snapshot. Like any other state, it takes effect with one manifest.

// Salvage is what remains of a damaged store. It keeps files open until Release.
type Salvage struct {
	applied uint64 // log index up to which the store's files had all events
	intact  []salvaged
	gaps    []gap
}

// salvaged is an intact segment.
type salvaged struct {
	*file
	lost map[int32]bool // days that must go, because they are in a gap before it
}

// gap is where events are missing: on some days, from a log index on.
type gap struct {
	minDay, maxDay int32
	first          uint64
}

// Salvage verifies the segments of the store, and returns those that are intact.
func (db *DB) Salvage(ctx context.Context) (*Salvage, error) {
	db.saved.mu.Lock()
	s := &Salvage{applied: db.progress.durable.Load()}
	v := db.files.acquire()
	db.saved.mu.Unlock()
	defer v.release()
	// Objects are seldom lost alone. But if none is a suspect, reading them all would cost more than the repair.
	suspects := db.suspects.list()
	readObjects := slices.ContainsFunc(v.offloaded(), func(f *file) bool { return slices.Contains(suspects, f.meta.Name) })
	for _, f := range v.files {
		err := f.verifyLocal(ctx)
		if err == nil && f.isCold() && readObjects {
			err = f.verifyObject(ctx)
		}
		s.add(f, err)
	}
	return s.unlessCanceled(ctx)
}

// SalvageFrom is Salvage for a store in dir that cannot be opened. Its objects belong to no running store, so they count as lost.
func (db *DB) SalvageFrom(ctx context.Context, dir string) (*Salvage, error) {
	m, err := readManifest(db.fs, dir)
	if err != nil {
		return nil, err
	}
	s := &Salvage{applied: m.Applied}
	for _, meta := range m.Files {
		f := db.openAside(dir, meta)
		if f == nil {
			s.gaps = append(s.gaps, gap{meta.MinDay, meta.MaxDay, meta.First})
			continue
		}
		s.add(f, f.verifyLocal(ctx))
		f.release()
	}
	return s.unlessCanceled(ctx)
}

// openAside opens a local segment of another directory, or returns nil.
func (db *DB) openAside(dir string, meta fileMeta) *file {
	name := path.Join(dir, meta.Name)
	h, err := db.fs.Open(name)
	if err != nil {
		return nil
	}
	r, err := segment.Open(h, h.Size(), meta.Name, nil)
	if err != nil || r.Rows() != meta.Rows || r.Size() != meta.Bytes || meta.Cold != "" {
		_ = h.Close()
		return nil
	}
	f := &file{meta: meta, fsys: db.fs, path: name, f: h, r: r}
	f.refs.Store(1)
	f.done.Store(meta.Erased)
	return f
}

// add takes the next file of the store, with the result of verifying it.
func (s *Salvage) add(f *file, damage error) {
	days := f.days().Days
	lost := map[int32]bool{}
	for _, d := range days {
		if damage != nil || slices.ContainsFunc(s.gaps, func(g gap) bool { return g.minDay <= d.Day && d.Day <= g.maxDay }) {
			lost[d.Day] = true
			s.gaps = append(s.gaps, gap{d.Day, d.Day, f.meta.First})
		}
	}
	if len(lost) < len(days) {
		f.acquire()
		s.intact = append(s.intact, salvaged{f, lost})
	}
}

func (s *Salvage) unlessCanceled(ctx context.Context) (*Salvage, error) {
	if err := ctx.Err(); err != nil {
		s.Release()
		return nil, err
	}
	return s, nil
}

// Release releases the files. A state that StageRepair has returned does not need them.
func (s *Salvage) Release() {
	for _, f := range s.intact {
		f.release()
	}
	s.intact = nil
}

// Needs returns the files of a snapshot that StageRepair needs, or an error if the snapshot cannot complete the salvage.
func (s *Salvage) Needs(snapshot []byte) ([]SnapshotFile, error) {
	m, err := s.neededOf(snapshot)
	if err != nil {
		return nil, err
	}
	return snapshotFiles(m), nil
}

// neededOf returns the manifest of a snapshot without the segments whose events are all salvaged.
func (s *Salvage) neededOf(snapshot []byte) (*manifest, error) {
	m, err := parseSnapshot(snapshot)
	switch {
	case err != nil:
		return nil, err
	case len(s.intact) == 0:
		return nil, errors.New("no segment of this node can be kept")
	case m.Applied < s.applied:
		return nil, fmt.Errorf("the snapshot ends with log entry %d, but the segments of this node with %d", m.Applied, s.applied)
	}
	unneeded := map[string]bool{}
	for _, f := range m.Files {
		fills := func(g gap) bool { return f.Last >= g.first && f.MinDay <= g.maxDay && g.minDay <= f.MaxDay }
		unneeded[f.Name] = f.Last <= s.applied && !slices.ContainsFunc(s.gaps, fills)
	}
	m.Files = slices.DeleteFunc(m.Files, func(f fileMeta) bool { return unneeded[f.Name] })
	m.Backup = slices.DeleteFunc(m.Backup, func(f backupFile) bool { return unneeded[f.Name] })
	return m, nil
}

// errOtherDigest is returned if a repair does not give the events of the snapshot.
var errOtherDigest = errors.New("the intact segments of this node have other events than the snapshot")

// StageRepair is Stage for a snapshot of which dir has only the files that the salvage needs. digest is that of the snapshot.
// After an error, Stage can still succeed with all files.
func (db *DB) StageRepair(ctx context.Context, snapshot []byte, dir string, salvage *Salvage, digest Hash) (*Staged, error) {
	m, err := salvage.neededOf(snapshot)
	if err != nil {
		return nil, err
	}
	r := &repair{db: db, Staged: &Staged{AppliedIndex: m.Applied, m: m}}
	if err := r.run(ctx, dir, salvage, digest); err != nil {
		r.Discard(db)
		return nil, fmt.Errorf("repair with the snapshot of log index %d: %w", m.Applied, err)
	}
	return r.Staged, nil
}

// repair builds a state. Every file that it opens is in Staged.files, so that Discard removes it.
type repair struct {
	*Staged
	db  *DB
	ids *storedIDs
}

func (r *repair) run(ctx context.Context, dir string, salvage *Salvage, want Hash) error {
	if err := r.open(ctx, r.db, dir); err != nil {
		return err
	}
	r.ids = r.state.storedIDs()
	received := slices.Clone(r.files)
	var kept, rest []*file
	for _, f := range salvage.intact {
		own, err := r.keep(ctx, f)
		if err != nil {
			return fmt.Errorf("keep %s: %w", f.meta.Name, err)
		}
		if own != nil {
			kept = append(kept, own)
		}
	}
	for _, f := range received {
		own, err := r.without(ctx, f, kept)
		if err != nil {
			return err
		}
		if own != nil {
			rest = append(rest, own)
		}
	}
	r.arrange(slices.Concat(kept, rest))
	got, err := r.state.digest(ctx, r.files)
	if err != nil {
		return err
	}
	if got != want {
		return errOtherDigest
	}
	if err := r.db.fs.SyncDir(r.db.dir); err != nil {
		return err
	}
	return r.buildFilters(r.db)
}

// keep makes a salvaged segment a file of the new state. It returns nil if no row remains.
func (r *repair) keep(ctx context.Context, f salvaged) (*file, error) {
	if err := r.checkPersons(f.file); err != nil {
		return nil, err
	}
	meta := f.described()
	switch {
	case len(f.lost) > 0:
	case f.isCold(): // under the same name, which is that of its object
		f.acquire()
		r.shared = append(r.shared, f.file)
		own, err := r.openFile(meta)
		if err == nil {
			own.sums.Store(f.sums.Load())
		}
		return own, err
	default:
		meta.Name = r.db.newName(segmentSuffix)
		if r.db.fs.Link(f.path, r.db.pathOf(meta.Name)) == nil { // otherwise it is written again
			r.names = append(r.names, meta.Name)
			return r.openFile(meta)
		}
	}
	// The reader of a running store hides fields that were deleted after the snapshot.
	fresh := &file{meta: f.meta}
	fresh.done.Store(meta.Erased)
	var err error
	if fresh.r, err = segment.Open(f.f, f.meta.Bytes, f.meta.Name, r.db.cache); err != nil {
		return nil, err
	}
	return r.rewrite(ctx, fresh, func(s *segment.Section) (*erasure.Drop, error) {
		if f.lost[s.Day()] {
			return &erasure.Drop{Forgotten: true}, nil
		}
		return r.ids.drop(fresh, s)
	})
}

// checkPersons returns an error if a file has persons or merges that the snapshot does not know.
func (r *repair) checkPersons(f *file) error {
	graph := r.ids.persons.v
	if f.r.Meta().IdentityIndex > graph.Merges {
		return errOtherDigest
	}
	for _, d := range f.days().Days {
		persons, err := f.r.Persons(d.Day)
		if err != nil {
			return err
		}
		if last, some := persons.Max(); some && int(last) >= graph.Persons {
			return errOtherDigest
		}
	}
	return nil
}

// without returns a received segment without the events that the kept ones have, or nil if they have all.
func (r *repair) without(ctx context.Context, f *file, kept []*file) (*file, error) {
	kept = slices.DeleteFunc(slices.Clone(kept), func(k *file) bool {
		return k.meta.Last < f.meta.First || f.meta.Last < k.meta.First
	})
	drops := map[*segment.Section]*erasure.Drop{}
	twice := 0
	sections := f.r.Sections()
	for i := range sections {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		drop, err := r.ids.drop(f, &sections[i])
		if err != nil {
			return nil, err
		}
		n, err := r.dropKept(&sections[i], drop, kept)
		if err != nil {
			return nil, err
		}
		drops[&sections[i]] = drop
		twice += n
	}
	if twice == 0 {
		return f, nil
	}
	return r.rewrite(ctx, f, func(s *segment.Section) (*erasure.Drop, error) { return drops[s], nil })
}

// dropKept adds the rows of a section that a kept file has too to drop, and returns their number.
func (r *repair) dropKept(s *segment.Section, drop *erasure.Drop, kept []*file) (n int, err error) {
	kept = slices.DeleteFunc(slices.Clone(kept), func(k *file) bool { return !k.days().holds(s.Day()) })
	if len(kept) == 0 {
		return 0, nil
	}
	rows := make(map[uint64]int, s.Rows())
	if err := r.ids.each(s, drop, func(id storedID) { rows[id.hash] = id.row }); err != nil {
		return 0, err
	}
	if drop.Moved == nil {
		drop.Moved = make(scan.Bits, (s.Rows()+63)/64)
	}
	name := strings.TrimPrefix(s.Event(), segment.ErasedPrefix)
	for _, k := range kept {
		for _, same := range []*segment.Section{k.r.Find(s.Day(), name), k.r.Find(s.Day(), segment.ErasedPrefix+name)} {
			if same == nil {
				continue
			}
			gone, err := r.ids.drop(k, same)
			if err != nil {
				return 0, err
			}
			err = r.ids.each(same, gone, func(id storedID) {
				if row, ok := rows[id.hash]; ok {
					drop.Moved.Set(row)
					n++
				}
			})
			if err != nil {
				return 0, err
			}
		}
	}
	return n, nil
}

// rewrite writes a segment again as a merge would, and returns nil if no row remains.
func (r *repair) rewrite(ctx context.Context, f *file, drop func(*segment.Section) (*erasure.Drop, error)) (*file, error) {
	r.db.compactions.mu.Lock() // there is memory for one merge
	defer r.db.compactions.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	graph := r.ids.persons.v
	footer := segment.Meta{FirstIndex: f.meta.First, LastIndex: f.meta.Last, IdentityIndex: graph.Merges}
	name, built, err := r.db.writeSegment(func(w io.Writer) (builtSegment, error) {
		return buildSegment(w, []rowSource{newSegmentSource(f.r, nil, piece{}, drop)}, r.state.identity, graph, footer)
	})
	if err != nil || built.rows == 0 {
		return nil, err
	}
	r.names = append(r.names, name)
	own, err := r.openFile(fileMeta{
		Name: name, Level: f.meta.Level, Rows: built.rows, Bytes: built.bytes, LongStrings: built.longStrings,
		First: f.meta.First, Last: f.meta.Last, Erased: r.ids.set.Last(),
	})
	if err != nil {
		return nil, err
	}
	sections := own.r.Sections()
	own.meta.MinDay, own.meta.MaxDay = sections[0].Day(), sections[len(sections)-1].Day()
	return own, nil
}

func (r *repair) openFile(meta fileMeta) (*file, error) {
	f, err := r.db.openFile(meta)
	if err == nil {
		r.files = append(r.files, f)
	}
	return f, err
}

// arrange makes files those of the state, and removes the others.
func (r *repair) arrange(files []*file) {
	for _, f := range r.files {
		if !slices.Contains(files, f) {
			f.discard()
		}
	}
	// Compaction expects level 0 to come last.
	isMerged := false
	for _, f := range slices.Backward(files) {
		if isMerged = isMerged || f.meta.Level > 0; isMerged {
			f.meta.Level = 1
			f.days().Level = 1
		}
	}
	r.files, r.m.Files = files, nil
	for _, f := range files {
		r.m.Files = append(r.m.Files, f.described())
	}
}
