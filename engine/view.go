package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/scan"

	"spoor/index"
	"spoor/segment"
)

// View is the store at one moment. Every query reads a single view. It keeps files open until
// Release.
type View struct {
	// Segments are the files and the pieces of the memtable, oldest arrival first.
	Segments []*segment.Reader
	// AppliedIndex is the log index of the view.
	AppliedIndex uint64
	// LastReceived is the latest receivedAt in the view in microseconds, or 0 if it is empty.
	LastReceived int64
	// DataThrough is the latest event time in the view in microseconds, but never after LastReceived,
	// because some clocks are wrong. It is noEvents if the view is empty.
	DataThrough int64

	Identity *Identity
	erased   erasedIn
	files    *version
	swaps    uint64 // see state
}

// Empty reports whether no event was ever stored.
func (v *View) Empty() bool { return v.DataThrough == noEvents }

// noEvents is before the time of every event.
const noEvents = math.MinInt64

// Fingerprint changes whenever existing rows get another meaning without being rewritten: when
// persons were merged or data was deleted. Cached results of unchanged segments are valid as long
// as it is the same.
func (v *View) Fingerprint() string {
	return fmt.Sprintf("%d %s", v.Identity.v.Merges, v.DeletionFingerprint())
}

// DeletionFingerprint changes whenever data was deleted, or replaced by a state transfer.
func (v *View) DeletionFingerprint() string {
	m := fmt.Sprint(v.erased.set.Last())
	if v.swaps > 0 {
		m += fmt.Sprintf(" swap %d", v.swaps)
	}
	if s := v.erased.set; s != nil && s.Cutoffs != nil {
		m += fmt.Sprintf(" %d %v", s.Cutoffs.Default, s.Cutoffs.Events) // sorted by name
	}
	return m
}

// Identity is the identity graph in a view.
type Identity struct {
	x *person.Graph
	v *person.GraphSnapshot
	t *person.TraitStore
}

// Persons returns the number of person ordinals.
func (i *Identity) Persons() int { return i.v.Persons }

// Person returns the current person of an ordinal in a segment.
func (i *Identity) Person(p uint32) uint32 { return i.v.Person(p) }

// Name returns a person's userId or, if there is none, its first anonymousId, with the suffix " (anonymous)"
// if that is also the userId of somebody else.
func (i *Identity) Name(p uint32) string {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.x.UniqueName(p)
}

// Identity returns the current identity graph, for queries that need no events.
func (db *DB) Identity() *Identity { return db.state().persons() }

func (l *state) persons() *Identity { return &Identity{l.identity, l.identity.Snapshot(), l.traits} }

// IsFile reports whether a segment of a view is a file. Its name is then unique forever; segments
// of the memtable share one.
func IsFile(r *segment.Reader) bool { return r.Name() != inMemoryName }

// Since returns the part of the view that can have the events of log entries after an index: the memtable and the newer files.
// It is valid as long as v, and must not be released.
func (v *View) Since(index uint64) *View {
	part := *v
	part.Segments = nil
	for _, s := range v.Segments {
		if !IsFile(s) || s.Meta().LastIndex > index {
			part.Segments = append(part.Segments, s)
		}
	}
	return &part
}

// begin notes how far db is, and holds its files. The caller holds db.mem.
func (v *View) begin(db *DB) *state {
	l := db.state()
	v.AppliedIndex, v.swaps = db.progress.applied.Load(), l.swaps
	v.LastReceived = db.progress.lastReceived.Load()
	v.DataThrough = min(db.progress.maxTime.Load(), v.LastReceived)
	v.files = db.files.acquire()
	return l
}

// View returns a view of everything that was applied.
func (db *DB) View() (*View, error) {
	v := &View{}
	type table struct {
		*memtable
		parts []*part
		last  uint64 // log index
	}
	var tables []table

	db.mem.RLock()
	l := v.begin(db)
	for _, m := range append(db.mem.flushing[:len(db.mem.flushing):len(db.mem.flushing)], db.mem.active) {
		if len(m.stored) > 0 {
			tables = append(tables, table{m, slices.Clip(m.stored), m.last})
		}
	}
	v.erased.set = l.erasures.Load()
	db.mem.RUnlock()

	if v.erased.set != nil {
		v.erased.files = map[*segment.Reader]erasure.File{}
	}
	add := func(r *segment.Reader, f erasure.File) {
		v.Segments = append(v.Segments, r)
		if v.erased.set != nil {
			v.erased.files[r] = f
		}
	}
	for _, f := range v.files.files {
		add(f.r, f.history())
	}
	for _, t := range tables {
		segments, err := t.pieces.of(t.parts, l.identity)
		if err != nil {
			v.Release()
			return nil, fmt.Errorf("read memtable: %w", err)
		}
		for _, s := range segments {
			db.hide(s, erasure.File{Last: t.last}, 0)
			add(s, erasure.File{Last: t.last})
		}
	}
	// Take it last: it contains at least the persons of all rows above. Later merges are included
	// in results.
	v.Identity = l.persons()
	return v, nil
}

// Release releases the view's files.
func (v *View) Release() { v.files.release() }

// UserID returns the userId of a row of person, or nil.
func (i *Identity) UserID(person, ref uint32) []byte {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.x.UserID(person, ref)
}

// AnonymousID returns the anonymousId of a row of person, or nil.
func (i *Identity) AnonymousID(person, ref uint32) []byte {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.x.AnonymousID(person, ref)
}

// BelongsTo returns the key of the person of a row if its ids do not tell it, else nil. See person.Graph.BelongsTo.
func (i *Identity) BelongsTo(person, userRef, anonRef uint32) []byte {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.x.BelongsTo(person, userRef, anonRef)
}

// IsRetired reports whether an ordinal has no rows any more, because they were deleted or stored again with other ones.
func (i *Identity) IsRetired(p uint32) bool { return i.v.Gone != nil && i.v.Gone.Has(p) }

// MergedSince returns nil if nobody was merged since a file was written, and otherwise all persons that were ever merged into
// others. It returns the same pointer until there are more merges.
func (i *Identity) MergedSince(r *segment.Reader) *index.Persons {
	if r.Meta().IdentityIndex >= i.v.Merges {
		return nil
	}
	return i.v.Merged
}

// Touched reports whether a section has persons that were merged since it was written.
func (i *Identity) Touched(s *segment.Section) (bool, error) {
	merged := i.MergedSince(s.Reader())
	if merged == nil || s.Erased() {
		return false, nil // nobody was merged since
	}
	p, err := s.Persons()
	if err != nil {
		return false, err
	}
	return p.Intersects(merged), nil
}

// Find returns the person with this userId or, if there is none, this anonymousId. It also accepts a Name.
func (i *Identity) Find(id string) (person uint32, ok bool) { return i.x.FindName(id) }

// Trait returns the values at a path of user traits, by person as written in segments. It includes
// calls and merges since the view was taken.
func (i *Identity) Trait(path string) *person.TraitColumn {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.t.Column(path, i.v.Persons, i.x.Canon())
}

// Traits returns the traits of a person, sorted by path.
func (i *Identity) Traits(person uint32) []event.Leaf {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.t.Person(i.x.Canon()[person])
}

// TraitPaths returns all paths in use.
func (i *Identity) TraitPaths() []string { return i.t.Paths() }

// TraitSample returns the values at a path of up to limit persons, and how many persons have one.
func (i *Identity) TraitSample(path string, limit int) (values []event.Leaf, persons int) {
	return i.t.Sample(path, limit)
}

// IDs returns the userId of a person, or nil, and up to limit anonymousIds, oldest link first.
func (i *Identity) IDs(person uint32, limit int) (userID []byte, anonymousIDs [][]byte) {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.x.IDs(person, limit)
}

// EachID calls f with every id: 'u' for a userId, 'a' for an anonymousId. f must not keep it.
func (i *Identity) EachID(f func(kind byte, id []byte)) {
	i.x.RLock()
	defer i.x.RUnlock()
	i.x.Each(func(kind byte, id []byte, _ string) { f(kind, id) })
}

// Ordinals returns all ordinals with which rows of a person may have been written, ascending.
func (i *Identity) Ordinals(person uint32) []uint32 {
	i.x.RLock()
	defer i.x.RUnlock()
	return i.x.Ordinals(i.x.Canon()[person])
}

// Document returns a document.
func (db *DB) Document(kind, name string) (Document, bool) {
	return db.state().docs.Get(kind, name)
}

// Documents returns the documents of a kind, sorted by name.
func (db *DB) Documents(kind string) []Document { return db.state().docs.List(kind) }

// erasedIn is what queries leave out of the segments of a view.
type erasedIn struct {
	set   *erasure.Set
	files map[*segment.Reader]erasure.File
}

// Mask returns what a query must leave out of a section. Call it for every section whose rows
// count.
func (v *View) Mask(s *segment.Section) (erasure.Mask, error) {
	return v.erased.set.Mask(s, v.erased.files[s.Reader()])
}

// Whole reports whether nothing was ever deleted.
func (v *View) Whole() bool { return v.erased.set == nil }

// Gone reports whether a section is completely deleted. It is a faster subset of Mask.
func (v *View) Gone(s *segment.Section) bool {
	return v.erased.set.GoneAsAWhole(s, v.erased.files[s.Reader()])
}

// HasPath reports whether an event in a segment of the view may have a value at a path.
func (v *View) HasPath(r *segment.Reader, path string) bool {
	return r.HasPath(path) && !v.erased.set.Lost(path, v.erased.files[r])
}

// Left returns the rows of a section that are not deleted, or nil for all. n is their number.
func (v *View) Left(s *segment.Section) (rows scan.Bits, n int, err error) {
	m, err := v.Mask(s)
	if err != nil || m.All {
		return nil, 0, err
	}
	if m.Where == nil {
		return nil, s.Rows(), nil
	}
	rows, err = scan.NewWorker(scan.Persons{}, v.Identity).Rows(m.Where, s)
	return rows, rows.Count(), err
}

// EachDeletedID calls f with the eventIds in a section that count as duplicates although their events are deleted.
func (v *View) EachDeletedID(s *segment.Section, f func(id []byte) (more bool)) error {
	d, err := v.erased.set.Drop(s, v.erased.files[s.Reader()], scan.NewWorker(scan.Persons{}, v.Identity))
	if err != nil || d.Forgotten || d.Rows == nil && !s.Erased() {
		return err
	}
	var id []byte
	for row := range s.Rows() {
		isDeleted := s.Erased() || d.Rows.Has(row) && (d.Moved == nil || !d.Moved.Has(row))
		if !isDeleted {
			continue
		}
		if id, err = s.Reader().AppendID(id[:0], s.FirstRow()+row); err != nil || !f(id) {
			return err
		}
	}
	return nil
}

// Erasures returns the log index of the last deletion in the view, or 0.
func (v *View) Erasures() uint64 { return v.erased.set.Last() }

// Expired reports whether events of a name on a day are beyond the retention time.
func (v *View) Expired(name string, day int32) bool { return v.erased.set.Expired(name, day) }

// StateHash reads every event. Replicas with the same AppliedIndex have equal Days. The other
// hashes are as of the end of the call; compare them only while nothing is applied.
func (db *DB) StateHash(ctx context.Context) (*StateHash, error) {
	v, err := db.View()
	if err != nil {
		return nil, err
	}
	defer v.Release()
	out := &StateHash{AppliedIndex: v.AppliedIndex}
	return out, v.hash(ctx, db.state(), out)
}

// hash computes everything except the index.
func (v *View) hash(ctx context.Context, l *state, out *StateHash) (err error) {
	if out.Days, err = v.rowHasher().SumDays(ctx, v.Segments); err != nil {
		return err
	}
	for _, d := range out.Days {
		out.Rows += d.Rows
	}
	l.hash(out)
	return nil
}

// hash computes the hashes of the rest of the state.
func (l *state) hash(out *StateHash) {
	out.Identity, out.Traits = hashPersons(l.identity), hashTraits(l.traits)
	out.Documents, out.DeadLetters = hashDocuments(l.docs), hashDeadLetters(l.deadLetters)
	out.Audit = hashAudit(l.audit)
}

// HashEntry makes every replica hash its state at the entry's position in the log.
func HashEntry() []byte { return []byte{entryHash} }

// HashPoint is the state at a HashEntry. It keeps files open until Release.
type HashPoint struct {
	db       *DB
	view     *View
	live     *state
	ids      *person.Past
	reshaped uint64 // of live, at the entry
	sum      StateHash
}

// hashAt captures the state at an entry: events as a view, to be read by Sum. The rest is in memory
// and changes in place, so it is hashed immediately.
func (db *DB) hashAt(index uint64) error {
	// The files may contain later entries.
	if db.opts.OnHash == nil || index <= db.progress.through {
		return nil
	}
	v, err := db.View()
	if err != nil {
		return err
	}
	db.opts.OnHash(db.hashPoint(v, index))
	return nil
}

func (db *DB) hashPoint(v *View, index uint64) *HashPoint {
	l := db.state()
	p := &HashPoint{db: db, view: v, live: l, ids: l.identity.Remember(), reshaped: l.reshaped.Load(), sum: StateHash{AppliedIndex: index}}
	l.hash(&p.sum)
	return p
}

// Index returns the log index of the entry.
func (p *HashPoint) Index() uint64 { return p.sum.AppliedIndex }

// ErrDisturbed is returned by Sum if a field was deleted, a user was unlinked or the state was
// replaced after the entry. Other deletions do not disturb it.
var ErrDisturbed = errors.New("data was deleted while the state was hashed")

// Sum verifies the files and reads every event of the state. It calls yield regularly, so that others can use the
// processor.
func (p *HashPoint) Sum(ctx context.Context, yield func()) (*StateHash, error) {
	suspects := p.db.suspects.list()
	f, err := findDamage(ctx, p.view.files.files, suspects, p.Index())
	if p.db.state() != p.live {
		return nil, ErrDisturbed
	}
	if errors.Is(err, segment.ErrCorrupt) {
		p.db.suspects.add(f.meta.Name, err) // without OnDamage, which would start another check
	}
	if err != nil {
		return nil, err
	}
	p.db.suspects.acquit(suspects)
	return p.sumRows(ctx, yield)
}

func (p *HashPoint) sumRows(ctx context.Context, yield func()) (*StateHash, error) {
	rows := p.view.rowHasher()
	rows.Yield = yield
	rows.strs = p.ids
	segments, err := p.view.pastCache()
	if err != nil {
		return nil, err
	}
	far, err := p.view.sumCold(ctx, rows)
	if err != nil {
		return nil, err
	}
	days, err := rows.SumDays(ctx, segments)
	days = AddDayHashes(days, far)
	if p.db.state() != p.live || p.live.reshaped.Load() != p.reshaped {
		return nil, ErrDisturbed
	}
	if err != nil {
		return nil, err
	}
	out := p.sum
	out.Days = days
	for _, d := range days {
		out.Rows += d.Rows
	}
	return &out, nil
}

// pastCache returns the segments of the view with readers that bypass the cache, to detect
// corruption on disk and to keep the cache for queries. Offloaded segments are omitted.
func (v *View) pastCache() (segments []*segment.Reader, err error) {
	for _, f := range v.files.files { // files come first
		if f.isCold() {
			continue
		}
		r, err := segment.Open(f.f, f.meta.Bytes, f.meta.Name, nil)
		if err != nil {
			return nil, err
		}
		if v.erased.set != nil {
			hideErased(v.erased.set, r, f.history(), 0)
			v.erased.files[r] = f.history()
		}
		segments = append(segments, r)
	}
	return append(segments, v.Segments[len(v.files.files):]...), nil
}

// Release releases the files.
func (p *HashPoint) Release() {
	p.ids.Release()
	p.view.Release()
}

// coldSums are the hashes of a file's rows. They are valid until data is deleted or expires.
type coldSums struct {
	erasures uint64
	days     []DayHash
}

// sumFile hashes the rows of a file before it is offloaded.
func (db *DB) sumFile(ctx context.Context, f *file) (*coldSums, error) {
	v, err := db.View()
	if err != nil {
		return nil, err
	}
	defer v.Release()
	if !slices.Contains(v.files.files, f) {
		return nil, nil // rewritten meanwhile; swap detects that
	}
	return v.sumFile(ctx, v.rowHasher(), f)
}

func (v *View) sumFile(ctx context.Context, rows *RowHasher, f *file) (*coldSums, error) {
	days, err := rows.SumDays(ctx, []*segment.Reader{f.r})
	if err != nil {
		return nil, err
	}
	return &coldSums{v.erased.set.Last(), days}, nil
}

// sumCold hashes the rows of offloaded files. It caches the results, so it reads from object
// storage only after deletions.
func (v *View) sumCold(ctx context.Context, rows *RowHasher) (days []DayHash, err error) {
	for _, f := range v.files.files {
		if !f.isCold() {
			continue
		}
		sums := f.sums.Load()
		expires, _ := f.expired(v.erased.set)
		if sums == nil || sums.erasures != v.erased.set.Last() || expires {
			if sums, err = v.sumFile(ctx, rows, f); err != nil {
				return nil, err
			}
			if !expires {
				f.sums.Store(sums)
			}
		}
		days = AddDayHashes(days, sums.days)
	}
	return days, nil
}
