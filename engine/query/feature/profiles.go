package feature

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/cespare/xxhash/v2"
	"github.com/maypok86/otter/v2"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// Store is the database of Profiles.
type Store interface {
	Persons() *engine.Persons
	PersonView(ordinals []uint32, read func(table uint64) (batches int)) (*engine.PersonView, error)
}

// Profiles computes the present features of single persons. It keeps the events that features need of the persons who were asked
// for lately, and reads only what is new: the person's events in memory, and in files that were written since. It is safe for
// concurrent use.
type Profiles struct {
	store   Store
	now     func() time.Time
	cache   profileCache             // by person
	readers sync.Pool                // of *reader
	files   atomic.Pointer[fileList] // the last one, which most profiles share
}

// profileCache is an otter.Cache. The interface keeps importers from instantiating the generic type.
type profileCache interface {
	GetIfPresent(person uint32) (*profile, bool)
	SetIfAbsent(person uint32, p *profile) (*profile, bool)
	Set(person uint32, p *profile) (*profile, bool)
}

// ProfileBytes is the default size of the cache.
const ProfileBytes = 64 << 20

// NewProfiles returns profiles that keep about maxBytes of events in memory. now is the clock.
func NewProfiles(store Store, maxBytes int64, now func() time.Time) *Profiles {
	return &Profiles{
		store: store, now: now, readers: sync.Pool{New: func() any { return &reader{} }},
		cache: otter.Must(&otter.Options[uint32, *profile]{
			MaximumWeight: uint64(maxBytes),
			Weigher:       func(_ uint32, p *profile) uint32 { return p.bytes.Load() },
		}),
	}
}

// profile has the events of a person that some features need.
type profile struct {
	bytes atomic.Uint32

	mu       sync.Mutex
	features *Set
	ordinals []uint32
	deleted  string // changes with each deletion
	files    *fileList
	tables   []engine.PersonMemory
	events   []history // by stream, in order
}

// fileList is the identities of files, ascending.
type fileList struct{ ids []uint64 }

// tableBit tells the source of an event in memory from that of a file.
const tableBit = 1 << 63

func idOf(r *segment.Reader) uint64 { return xxhash.Sum64String(r.Name()) &^ tableBit }

// Estimated bytes of a profile without events, and of a value.
const (
	profileOverhead = 512
	valueBytes      = 128
)

// Profile is what is known of a person now.
type Profile struct {
	Person   uint32 // as in Identity.Person
	Values   []any  // by feature: nil, a float64 or a value of an event, which marshals to JSON
	IsMember []bool // by cohort
	// At is the time for which it holds, in microseconds: now, or that of the last event if the clock of this server is behind.
	At int64
}

// Read returns the features and cohorts of a person.
func (p *Profiles) Read(ctx context.Context, set *Set, person uint32) (*Profile, error) {
	kept, known := p.cache.GetIfPresent(person)
	if !known {
		kept = &profile{}
		kept.bytes.Store(profileOverhead)
		kept, _ = p.cache.SetIfAbsent(person, kept)
	}
	kept.mu.Lock()
	defer kept.mu.Unlock()
	received, err := p.update(ctx, kept, set, person)
	if err != nil {
		kept.features = nil // read everything again
		return nil, err
	}
	if size := kept.size(); kept.bytes.Swap(size) != size {
		p.cache.Set(person, kept) // weighs it again
	}
	out := &Profile{Person: person, At: max(p.now().UnixMicro(), received+1), Values: make([]any, len(set.Features))}
	values := make([]any, len(set.all))
	for i, f := range set.all {
		h := &kept.events[set.streamOf[i]]
		values[i] = asJSON(f.at(h.events, h.values, out.At))
	}
	copy(out.Values, values)
	if len(set.Cohorts) > 0 {
		out.IsMember = set.members(values[len(set.Features):], p.store.Persons().Traits(person))
	}
	return out, nil
}

// members returns who of the cohorts has a person. numbers are those of the cohorts, in the order of Set.all.
func (s *Set) members(numbers []any, traits []event.Leaf) []bool {
	isMember := make([]bool, len(s.Cohorts))
	for i, c := range s.Cohorts {
		count, any := numbers[0].(float64), 0.0
		numbers = numbers[1:]
		if c.Any != nil {
			any = numbers[0].(float64)
			numbers = numbers[1:]
		}
		isMember[i] = c.has(traits, int64(count), int64(any))
	}
	return isMember
}

// size estimates the memory of a profile in bytes.
func (k *profile) size() uint32 {
	size := profileOverhead
	for i := range k.events {
		size += cap(k.events[i].events)*int(unsafe.Sizeof(observation{})) + len(k.events[i].values)*valueBytes
	}
	return uint32(min(size, math.MaxUint32))
}

// update reads what is new. It returns when the last event was received that the view has.
func (p *Profiles) update(ctx context.Context, kept *profile, set *Set, person uint32) (received int64, err error) {
	persons := p.store.Persons()
	for {
		ordinals := persons.Ordinals(person)
		if kept.features != set || !slices.Equal(kept.ordinals, ordinals) {
			kept.reset(set, ordinals)
		}
		view, err := p.store.PersonView(ordinals, kept.batches)
		if err != nil {
			return 0, err
		}
		isSame := slices.Equal(ordinals, persons.Ordinals(person)) // nobody was merged into the person meanwhile
		if isSame && kept.deleted != view.DeletionFingerprint() {
			isSame = kept.deleted == ""
			kept.reset(set, ordinals)
			kept.deleted = view.DeletionFingerprint()
		}
		if isSame {
			err = p.read(ctx, kept, view, persons)
		}
		received = view.LastReceived
		view.Release()
		if isSame || err != nil {
			return received, err
		}
	}
}

func (k *profile) reset(set *Set, ordinals []uint32) {
	k.features = set
	k.ordinals = ordinals
	k.deleted = ""
	k.files = &fileList{}
	k.tables = nil
	k.events = make([]history, set.streams)
}

// batches returns how many batches of a memtable were read.
func (k *profile) batches(table uint64) int {
	for _, t := range k.tables {
		if t.Table == table {
			return t.Batches
		}
	}
	return 0
}

// read adds the events of new files and batches, and drops those of files and memtables that were replaced.
func (p *Profiles) read(ctx context.Context, kept *profile, view *engine.PersonView, persons *engine.Persons) error {
	files := p.listFiles(view.Segments)
	var fresh []*segment.Reader
	if files != kept.files {
		for _, r := range view.Segments {
			if _, known := slices.BinarySearch(kept.files.ids, idOf(r)); !known {
				fresh = append(fresh, r)
			}
		}
	}
	isSame := len(view.Memory) >= len(kept.tables)
	for i := range kept.tables {
		isSame = isSame && kept.tables[i].Table == view.Memory[i].Table
	}
	if files != kept.files || !isSame {
		kept.dropReplaced(files, view.Memory)
	}
	kept.files = files
	isNew := func(t engine.PersonMemory) bool { return t.Rows != nil }
	if len(fresh) == 0 && !slices.ContainsFunc(view.Memory, isNew) {
		kept.tables = view.Memory
		return nil
	}
	r := p.readers.Get().(*reader)
	defer p.readers.Put(r)
	if err := r.open(view.View, persons, scan.Persons{}, kept.features, p.now().UnixMicro()); err != nil {
		return err
	}
	for _, s := range fresh {
		if err := ctx.Err(); err != nil {
			return fmt.Errorf("read the events of a person: %w", err)
		}
		if err := kept.add(r, s, idOf(s)); err != nil {
			return err
		}
	}
	for i := range view.Memory {
		table := &view.Memory[i]
		if table.Rows != nil {
			if err := kept.add(r, table.Rows, tableBit|table.Table); err != nil {
				return err
			}
			table.Rows = nil
		}
	}
	kept.tables = view.Memory
	for i := range kept.events {
		h := &kept.events[i]
		slices.SortStableFunc(h.events, func(a, b observation) int { return h.order(&a, &b) })
	}
	return nil
}

// listFiles returns the list of some files. Profiles that were read from the same files share it.
func (p *Profiles) listFiles(files []*segment.Reader) *fileList {
	ids := make([]uint64, len(files))
	for i, r := range files {
		ids[i] = idOf(r)
	}
	slices.Sort(ids)
	if last := p.files.Load(); last != nil && slices.Equal(last.ids, ids) {
		return last
	}
	list := &fileList{ids: ids}
	p.files.Store(list)
	return list
}

// dropReplaced removes the events of sources that are not there anymore. Others have them now.
func (k *profile) dropReplaced(files *fileList, tables []engine.PersonMemory) {
	isGone := func(e observation) bool {
		if e.owner&tableBit != 0 {
			return !slices.ContainsFunc(tables, func(t engine.PersonMemory) bool { return tableBit|t.Table == e.owner })
		}
		_, isThere := slices.BinarySearch(files.ids, e.owner)
		return !isThere
	}
	for i := range k.events {
		k.events[i].events = slices.DeleteFunc(k.events[i].events, isGone)
	}
}

// add reads the person's events in a segment.
func (k *profile) add(r *reader, s *segment.Reader, source uint64) (err error) {
	s.Days(func(day int32, sections []segment.Section) {
		if err != nil {
			return
		}
		persons, e := s.Persons(day)
		if e != nil {
			err = e
			return
		}
		for _, ordinal := range k.ordinals {
			if err == nil && persons.Has(ordinal) {
				err = k.addDay(r, sections, ordinal, source)
			}
		}
	})
	return err
}

func (k *profile) addDay(r *reader, sections []segment.Section, ordinal uint32, source uint64) error {
	for i := range sections {
		s := &sections[i]
		if !r.needs(s) {
			continue
		}
		persons, err := s.Persons()
		if err != nil {
			return err
		}
		if !persons.Has(ordinal) {
			continue
		}
		from, to, err := s.RowsOf(uint64(ordinal), uint64(ordinal)+1, &r.scratch)
		if err != nil {
			return err
		}
		if err := r.rows(s, from, to, k.events, func(int) (uint64, bool) { return source, true }); err != nil {
			return err
		}
	}
	return nil
}
