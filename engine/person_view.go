package engine

import (
	"bytes"
	"fmt"
	"math/bits"
	"slices"
	"sync"

	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/segment"
)

// PersonView is a view for reading the events of one person at once. A View sorts all events in memory, which takes too
// long for a single person while many events arrive. This one has only the person's events of the memtables.
type PersonView struct {
	// View has the files, and no rows of memtables. Its Identity is nil; see People. The caller releases it.
	*View
	// Memory has the memtables, oldest first.
	Memory []PersonMemory
}

// PersonMemory are rows of one person in a memtable.
type PersonMemory struct {
	// Table identifies the memtable. Its rows are in a file once it is missing in a later view.
	Table uint64
	// Batches is the number of batches that were read so far.
	Batches int
	// Rows are those of the batches that were not read before; nil if there are none.
	Rows *segment.Reader
}

// Persons is the identity graph as it is at each call. An Identity is a copy of it, which takes too long for a single person
// while people log in all the time. Touched, Trait and the methods of a View need an Identity.
type Persons struct{ Identity }

// Persons returns the current people.
func (db *DB) Persons() *Persons {
	l := db.state()
	return &Persons{Identity{x: l.identity, t: l.traits}}
}

// Person returns the current person of an ordinal in a segment.
func (p *Persons) Person(ordinal uint32) uint32 {
	p.x.RLock()
	defer p.x.RUnlock()
	return p.x.Canon()[ordinal]
}

// Persons returns the number of person ordinals. It hides that of Identity, which needs a snapshot.
func (p *Persons) Persons() int {
	p.x.RLock()
	defer p.x.RUnlock()
	return len(p.x.Canon())
}

// buildInMemory returns the rows of some sources as a complete segment, or nil if there are none.
func buildInMemory(inputs []rowSource, x *person.Graph, view *person.GraphSnapshot) (*segment.Reader, error) {
	var b bytes.Buffer
	built, err := buildSegment(&b, inputs, x, view, segment.Meta{})
	if err != nil || built.rows == 0 {
		return nil, err
	}
	return segment.Open(bytes.NewReader(b.Bytes()), int64(b.Len()), inMemoryName, nil)
}

// PersonView returns a view of a person, whose rows may have been written with any of the ordinals (see
// Identity.Ordinals). read returns how many batches of a memtable the caller has already read.
func (db *DB) PersonView(ordinals []uint32, read func(table uint64) (batches int)) (*PersonView, error) {
	v := &PersonView{View: &View{}}
	var tables []tableParts
	db.mem.RLock()
	l := v.begin(db)
	for _, m := range db.mem.flushing {
		tables = append(tables, m.partsAfter(read(m.first)))
	}
	if m := db.mem.active; m.rows > 0 {
		tables = append(tables, m.partsAfter(read(m.first)))
	}
	v.erased.set = l.erasures.Load()
	db.mem.RUnlock()

	if v.erased.set != nil {
		v.erased.files = map[*segment.Reader]erasure.File{}
	}
	v.Segments = make([]*segment.Reader, len(v.files.files))
	for i, f := range v.files.files {
		v.Segments[i] = f.r
		if v.erased.set != nil {
			v.erased.files[f.r] = f.history()
		}
	}
	for _, t := range tables {
		in := PersonMemory{Table: t.first, Batches: t.batches}
		if own := t.of(ordinals); len(own) > 0 {
			rows, err := buildInMemory(own, l.identity, &person.GraphSnapshot{}) // rows keep the ordinals with which they were written
			if err != nil {
				v.Release()
				return nil, fmt.Errorf("read memtable: %w", err)
			}
			history := erasure.File{Last: t.last}
			db.hide(rows, history, 0)
			if v.erased.set != nil {
				v.erased.files[rows] = history
			}
			in.Rows = rows
		}
		v.Memory = append(v.Memory, in)
	}
	return v, nil
}

// tableParts are the last parts of a memtable.
type tableParts struct {
	first, last uint64 // log indexes of the memtable
	batches     int    // all parts of the memtable
	parts       []*part
}

// partsAfter returns the parts after the first n.
func (m *memtable) partsAfter(n int) tableParts {
	skip := min(n, len(m.stored))
	return tableParts{first: m.first, last: m.last, batches: len(m.stored), parts: m.stored[skip:len(m.stored):len(m.stored)]}
}

// of returns the rows of a person.
func (t *tableParts) of(ordinals []uint32) (own []rowSource) {
	var rows []uint32
	for _, p := range t.parts {
		if p.segment != nil {
			own = append(own, newPartSource(p)) // rare; queries leave out other people
			continue
		}
		rows = p.rowsOf(ordinals, rows[:0])
		if len(rows) > 0 {
			own = append(own, newPartSource(p.pick(rows)))
		}
	}
	return own
}

// rowsOf appends the kept rows of a person with ascending ordinals.
func (p *part) rowsOf(ordinals, rows []uint32) []uint32 {
	if !slices.ContainsFunc(ordinals, func(ordinal uint32) bool { return p.persons.mayHave(p.person, ordinal) }) {
		return rows
	}
	for row, person := range p.person {
		if _, isOwn := slices.BinarySearch(ordinals, person); isOwn && (p.skip == nil || !p.skip[row]) {
			rows = append(rows, uint32(row))
		}
	}
	return rows
}

// personFilter tells who has no rows in a part, without reading them: a bit for the hash of each person. It is made by the first
// reader.
type personFilter struct {
	once  sync.Once
	bits  []uint64
	shift int
}

// filterBits is the number of bits of a filter for each row, before it is rounded up to a power of two.
const filterBits = 8

func (f *personFilter) mayHave(persons []uint32, person uint32) bool {
	f.once.Do(func() {
		words := 1 << bits.Len(uint(len(persons)*filterBits/64))
		f.bits = make([]uint64, words)
		f.shift = 64 - bits.Len(uint(words*64-1))
		for _, p := range persons {
			bit := f.place(p)
			f.bits[bit/64] |= 1 << (bit % 64)
		}
	})
	bit := f.place(person)
	return f.bits[bit/64]>>(bit%64)&1 != 0
}

// place returns the bit of a person: Fibonacci hashing.
func (f *personFilter) place(person uint32) uint64 {
	return uint64(person) * 0x9e3779b97f4a7c15 >> f.shift
}

// pick returns a part with some of the rows.
func (p *part) pick(rows []uint32) *part {
	out := &part{b: p.b.Pick(rows), rows: len(rows)}
	for _, row := range rows {
		out.person = append(out.person, p.person[row])
		out.user = append(out.user, p.user[row])
		out.anon = append(out.anon, p.anon[row])
	}
	return out
}

// Device returns a number for an anonymousId that is no userId, or 0.
func (i *Identity) Device(id string) uint32 { return i.x.Device([]byte(id)) }

// RowDevices calls each with the anonymousId of some rows, as Device numbers it, or 0. The rows have the given keys and
// references. hasUser is set if a row has a userId as well, and links if the two belong together.
func (i *Identity) RowDevices(keys []uint64, users, anons []uint32, each func(row int, device uint32, hasUser, links bool)) {
	i.x.RLock()
	defer i.x.RUnlock()
	for row, key := range keys {
		device, hasUser, links := i.x.RowDevice(segment.KeyPerson(key), users[row], anons[row])
		each(row, device, hasUser, links)
	}
}
