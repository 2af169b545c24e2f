package engine

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"spoor/index"
	"spoor/segment"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// memtable holds events that are in the log but not in a segment file: batches with the results of
// deduplication and the persons of the rows. Queries read them as segments in memory, see pieces.
type memtable struct {
	stored []*part // with the rows, in order of arrival
	pieces pieces
	// sections has a hash of each day and event name.
	sections map[uint64]struct{}
	rows     int
	bytes    int64
	first    uint64 // log indexes of the first and last batch
	last     uint64
	parts    []*part // whose ids are in ids, by number
	ids      *index.IDTable
	starts   []uint32 // of these parts: the number of its first row in ids
	total    uint32   // number of rows in starts, including skipped ones
	// apart is set after a deletion rule for the rows so far was applied. It does not apply to
	// later ones, see writeTables.
	apart bool
}

// maxMemtableBytes is the size at which a memtable is closed, however much memory there is. So its rows fit into 32 bits, and its
// strings into a segment.
const maxMemtableBytes = encoding.MaxStringBytes / 2

// part is a batch in the memtable.
type part struct {
	// segment has the rows of a part that was stored again after Unlink. Then the fields below are not set,
	// except rows, and the ids are those of rows elsewhere.
	segment *segment.Reader

	b      *batch.Batch
	rows   int    // number of rows that are kept
	skip   []bool // marks duplicates; nil if there are none
	person []uint32
	user   []uint32 // 1 + user ordinal, or 0
	anon   []uint32 // 1 + anonymous id ordinal, or 0

	persons personFilter // for PersonView
}

func newMemtable() *memtable {
	return &memtable{ids: index.NewIDTable(1 << 12), sections: map[uint64]struct{}{}}
}

// add appends a part whose ids are already in m.ids.
func (m *memtable) add(p *part, logIndex uint64) {
	if m.first == 0 {
		m.first = logIndex
	}
	m.last = logIndex
	m.stored = append(m.stored, p)
	m.rows += p.rows
	m.bytes += batchBytes(p.b) + int64(12*p.b.N) + sectionBytes*int64(m.addSections(p.b))
}

// Approximate memory, beyond the values, while a segment is built.
const (
	sectionBytes = 1024 // for a section
	columnBytes  = 256  // for a path
	sharedBytes  = 64   // for a shared column
)

// addSections returns how many sections a batch adds to the memtable.
func (m *memtable) addSections(b *batch.Batch) int {
	before := len(m.sections)
	lastDay := make([]uint32, b.Names.Dict.Len()+1) // by name; shifted, so that 0 is no day
	for row, name := range b.Names.Row {
		if day := uint32(segment.Day(b.Times[row])) ^ 1<<31; day != lastDay[name] {
			lastDay[name] = day
			m.sections[xxhash.Sum64(b.Names.Dict.At(int(name-1)))+uint64(day)] = struct{}{}
		}
	}
	return len(m.sections) - before
}

// addSegment appends rows that are in a segment.
func (m *memtable) addSegment(s *segment.Reader, logIndex uint64) {
	m.first, m.last = logIndex, logIndex
	m.stored = append(m.stored, &part{segment: s, rows: s.Rows()})
	m.rows += s.Rows()
	m.bytes += s.Size()
}

// has reports whether the memtable contains an event with this id that counts.
func (m *memtable) has(hash uint64, id batch.ID, str []byte, counts func(b *batch.Batch, row int) bool) bool {
	for it := m.ids.Find(hash); it.Next(); {
		at, row := m.locate(it.Loc())
		b := m.parts[at].b
		if str == nil && b.IDs[row] == id && !isString(b, row) ||
			str != nil && isString(b, row) && string(idString(b, row)) == string(str) {
			if counts(b, row) {
				return true
			}
		}
	}
	return false
}

func isString(b *batch.Batch, row int) bool { return b.IDIsString != nil && b.IDIsString[row] }

// idString returns the id of a row that is not a UUID.
func idString(b *batch.Batch, row int) []byte {
	id := b.IDs[row]
	off := id.Hi >> 16
	return b.IDBytes[off : off+id.Hi&0xffff]
}

// locate returns the part and row of a number from ids.
func (m *memtable) locate(loc uint32) (p, row int) {
	next, _ := slices.BinarySearch(m.starts, loc+1)
	return next - 1, int(loc - m.starts[next-1])
}

// begin registers a part before its ids are inserted and returns the number of its first row.
func (m *memtable) begin(p *part) uint32 {
	first := m.total
	m.parts = append(m.parts, p)
	m.starts = append(m.starts, first)
	m.total += uint32(p.b.N)
	return first
}

// forget undoes begin for the last part if none of its rows was kept: repeated requests must not
// fill the memory.
func (m *memtable) forget(first uint32) {
	last := len(m.parts) - 1
	m.parts[last] = nil
	m.parts = m.parts[:last]
	m.starts = m.starts[:last]
	m.total = first
}

// batchBytes estimates the memory of a batch.
func batchBytes(b *batch.Batch) int64 {
	n := int64(b.N)*(16+8+5*4) + int64(len(b.IDBytes)+len(b.IDIsString))
	for _, c := range []*batch.Codes{&b.Names, &b.Users, &b.Anons, &b.Shapes, &b.Sources} {
		n += int64(len(c.Dict.Bytes) + 4*len(c.Dict.Off))
	}
	for i := range b.Columns {
		c := &b.Columns[i]
		n += int64(4*len(c.Rows) + 4*len(c.Codes) + len(c.Dict.Bytes) + 4*len(c.Dict.Off) + 8*len(c.Nums) +
			8*len(c.Ints) + len(c.Bools) + len(c.Path) + 176)
	}
	return n
}

// refuse marks the rows of a batch that deletions and the retention keep out.
func (db *DB) refuse(res *EventsResult, b *batch.Batch, index uint64) {
	if set := db.state().erasures.Load(); set != nil && set.Cutoffs != nil {
		for i := range b.N {
			switch day := segment.Day(b.Times[i]); {
			case db.expired(b, i, index):
				res.refuse(b, i, ExpiredEvent)
			case set.Cutoffs.TooOld(day):
				res.refuse(b, i, TooOld)
			case set.Cutoffs.TooFarAhead(day, segment.Day(b.ReceivedAt)):
				res.refuse(b, i, TooFarAhead)
			}
		}
	}
	x := db.state().identity
	x.RLock()
	defer x.RUnlock()
	if !x.RefusesAny() {
		return
	}
	lastUser := ^uint32(0)
	lastAnon := ^uint32(0)
	refused := false
	for i := range b.N {
		if u, a := b.Users.Row[i], b.Anons.Row[i]; u != lastUser || a != lastAnon {
			lastUser = u
			lastAnon = a
			refused = x.Refused(idsOf(b, i))
		}
		if refused {
			res.refuse(b, i, ErasedPerson)
		}
	}
}

// expired reports whether a row of a batch is beyond the retention time. last is the log index of the
// newest row of its memtable, or that of the batch if it is not stored yet.
func (db *DB) expired(b *batch.Batch, row int, last uint64) bool {
	set := db.state().erasures.Load()
	if set == nil || set.Cutoffs == nil {
		return false
	}
	return set.HasExpired(string(b.Names.Dict.At(int(b.Names.Row[row]-1))), segment.Day(b.Times[row]), last)
}

// idForgotten reports whether the id of a row is forgotten.
func (db *DB) idForgotten(b *batch.Batch, row int) bool {
	return db.state().erasures.Load().Forgets(segment.Day(b.Times[row]), segment.Day(b.ReceivedAt))
}

// EachName calls event with the event names and their days, and path with the paths, of stored events, in no order and often more than once.
// It includes those of deleted events that are still in a file. It reads no rows.
func (db *DB) EachName(event func(name string, day int32), path func(name string)) {
	db.mem.RLock()
	parts := partsOf(append(slices.Clone(db.mem.flushing), db.mem.active))
	v := db.files.acquire()
	db.mem.RUnlock()
	defer v.release()
	for _, f := range v.files {
		sections := f.r.Sections()
		for i := range sections {
			event(sections[i].Event(), sections[i].Day())
		}
		for _, p := range f.r.Paths() {
			path(p)
		}
	}
	for _, p := range parts {
		if p.b == nil { // its rows were stored before
			continue
		}
		for row, t := range p.b.Times {
			name, _ := p.b.Names.At(row)
			event(string(name), segment.Day(t))
		}
		for i := range p.b.Columns {
			path(p.b.Columns[i].Path)
		}
	}
}
