// Traits are what identify calls say about persons. Queries read the latest value as user.x.
//
// An identify entry of the log first resolves its ids to a person, then sets traits. When two
// persons are merged, their traits are, too. The latest value is decided by the time of the call
// and then by its position in the log, so calls can arrive in any order, before or after a merge.
//
// A call replaces each of its traits completely, like an assignment to members of a JSON object.
// Traits that it does not name remain, and null is a value. Objects are split into paths with dots,
// exactly like properties of events.
package person

import (
	"fmt"
	"maps"
	"strings"
	"sync"

	"spoor/engine/event"
	"spoor/index"
)

// Limits. A trait that would exceed them is left out, the others of its call are set. The decision
// depends only on stored data, so replicas agree.
const (
	MaxTraitsPerPerson     = 1000      // number of values of a person; merged persons can have more
	MaxTraitBytesPerPerson = 128 << 10 // total string size of a person
	MaxTraitValueBytes     = 16 << 10  // size of a string
	MaxTraitPaths          = 2000      // number of paths in use, in entries without a Quota

	// A value counts its string and cellBytes, which is at least what the file needs for the rest. So
	// the length of a frame fits in 32 bits.
	maxBytes  int64 = 4 << 30
	cellBytes       = 48
)

// TraitStore holds the traits of all persons. Only Apply changes it, one call at a time; concurrent
// reads are safe. Persons are ordinals of the identity graph; merged ones have no traits (see
// Join).
type TraitStore struct {
	mu      sync.RWMutex
	columns []*column          // by number, as in the file
	byPath  map[string]*column // the same, by path
	names   map[string][]*column
	values  *index.Directory // encoded values, see appendValue
	stamps  []stamp
	persons []held
	paths   int   // columns in use
	bytes   int64 // of all persons, with cellBytes for each value
	last    uint64

	usage    map[Source]Usage
	internal []*column // see IsInternal

	journal
}

// held counts the values of a person for the limits.
type held struct{ values, bytes uint32 }

// stamp orders calls: by their own time, then by their position in the log.
type stamp struct {
	time   int64 // microseconds since the Unix epoch
	seq    uint64
	source Source // of the call; it has no part in the order
}

func (a stamp) before(b stamp) bool { return a.time < b.time || a.time == b.time && a.seq < b.seq }

// AssignmentTime is the time of an assignment: the later its position in the log, the earlier. Since the latest call counts,
// the first assignment does, and a person keeps it.
func AssignmentTime(index uint64, call int) int64 { return -int64(index<<maxCallBits | uint64(call)) }

// maxCallBits limits the calls in a log entry, so that seq is unique.
const maxCallBits = 12

// MaxIdentifyCalls is the maximum number of calls in a log entry.
const MaxIdentifyCalls = 1 << maxCallBits

// NewTraitStore returns an empty store.
func NewTraitStore() *TraitStore {
	s := &TraitStore{}
	s.clear()
	return s
}

// clear removes everything except the position in the log.
func (s *TraitStore) clear() {
	s.columns = nil
	s.byPath = map[string]*column{}
	s.names = map[string][]*column{}
	s.values = index.NewDirectory()
	s.stamps = nil
	s.persons = nil
	s.paths, s.bytes = 0, 0
	s.usage = map[Source]Usage{}
	s.internal = nil
}

// At sets the log entry that is applied next and reports whether it is new. Files can be ahead of
// the manifest, and their content must not be decided again.
func (s *TraitStore) At(index uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index <= s.last {
		return false
	}
	s.last, s.dirty = index, true
	return true
}

// Set applies call number call of the log entry set by At: a person's traits at a time in
// microseconds. q may be nil. It returns what the limits left out. Leaves have paths relative to the
// person (plan, address.city) in JSON order: leaves of an object are adjacent, and no path occurs
// twice.
func (s *TraitStore) Set(q *Quota, person uint32, time int64, call int, leaves []event.Leaf) (leftOut []LeftOut) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := stamp{time: time, seq: s.last<<maxCallBits | uint64(call)}
	if q != nil && call < len(q.Sources) {
		st.source = q.Sources[call]
	}
	taken := make([]event.Leaf, 0, len(leaves))
	for len(leaves) > 0 {
		name, trait := firstTrait(leaves)
		leaves = leaves[len(trait):]
		if name != ConsentTrait {
			if current, ok := s.stampOf(person, name); ok && st.before(current) {
				continue // a later call was applied before this one
			}
			if limit := s.limitOf(q, st.source, person, name, trait); limit != noLimit {
				leftOut = append(leftOut, LeftOut{name, limit})
				continue
			}
		}
		s.assign(person, name, trait, s.newStamp(st))
		taken = append(taken, trait...)
	}
	if len(taken) > 0 {
		s.logSet(person, st, taken)
	}
	return leftOut
}

// firstTrait returns the leaves at the beginning that belong to one trait.
func firstTrait(leaves []event.Leaf) (name string, trait []event.Leaf) {
	name, n := nameOf(leaves[0].Path), 1
	for n < len(leaves) && nameOf(leaves[n].Path) == name {
		n++
	}
	return name, leaves[:n]
}

// nameOf returns the first part of a path, with escapes: the name of the trait.
func nameOf(path string) string {
	for i := 0; i < len(path); i++ {
		switch path[i] {
		case '\\':
			i++
		case '.':
			return path[:i]
		}
	}
	return path
}

// stampOf returns when a person's trait was set.
func (s *TraitStore) stampOf(person uint32, name string) (st stamp, ok bool) {
	for _, c := range s.names[name] {
		if x := c.get(person); x.value != 0 {
			return s.stamps[x.stamp], true
		}
	}
	return stamp{}, false
}

func (s *TraitStore) size(x cell) int { return len(s.values.Text(x.value-1)) - 1 }

// assign replaces a person's trait.
func (s *TraitStore) assign(person uint32, name string, trait []event.Leaf, ref uint32) {
	for _, c := range s.names[name] {
		s.remove(c, person)
	}
	for i := range trait {
		value, _ := s.values.GetOrAdd(appendValue(nil, &trait[i]))
		s.put(s.column(trait[i].Path), person, cell{value + 1, ref})
	}
}

func (s *TraitStore) newStamp(st stamp) uint32 {
	if n := len(s.stamps); n > 0 && s.stamps[n-1] == st {
		return uint32(n - 1)
	}
	s.stamps = append(s.stamps, st)
	return uint32(len(s.stamps) - 1)
}

// column returns the column of a path, and creates it if needed.
func (s *TraitStore) column(path string) *column {
	c := s.byPath[path]
	if c == nil {
		c = &column{path: path, number: uint32(len(s.columns)), few: map[uint32]cell{}}
		s.columns = append(s.columns, c)
		s.byPath[path] = c
		name := nameOf(path)
		s.names[name] = append(s.names[name], c)
		if IsInternal(path) {
			s.internal = append(s.internal, c)
		}
	}
	return c
}

// put stores a value where there is none.
func (s *TraitStore) put(c *column, person uint32, x cell) {
	if c.live == 0 {
		s.paths++
	}
	c.set(person, x)
	s.charge(c, x, 1)
	for int(person) >= len(s.persons) {
		s.persons = append(s.persons, held{})
	}
	size := s.size(x)
	s.persons[person].values++
	s.persons[person].bytes += uint32(size)
	s.bytes += int64(size) + cellBytes
}

// remove deletes a value if there is one.
func (s *TraitStore) remove(c *column, person uint32) {
	x := c.get(person)
	if x.value == 0 {
		return
	}
	c.set(person, cell{})
	s.charge(c, x, -1)
	if c.live == 0 {
		s.paths--
	}
	size := s.size(x)
	s.persons[person].values--
	s.persons[person].bytes -= uint32(size)
	s.bytes -= int64(size) + cellBytes
}

// Join merges the traits of a person into those of another. If both have a trait, the later call
// counts.
func (s *TraitStore) Join(from, to uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.join(from, to) {
		s.logJoin(from, to)
	}
}

// Merge is Join for a device that becomes part of a user. Under a guard, the user keeps its consent, and gets that of the device
// only for other purposes.
func (s *TraitStore) Merge(device, user uint32, g *Guard) {
	consent, own := s.Consent(device), s.Consent(user)
	s.Join(device, user)
	if g == nil || len(own) == 0 || len(consent) == 0 {
		return
	}
	maps.Copy(consent, own)
	s.mu.Lock()
	defer s.mu.Unlock()
	st, _ := s.stampOf(user, ConsentTrait)
	leaves := ConsentLeaves(consent)
	s.assign(user, ConsentTrait, leaves, s.newStamp(st))
	s.logSet(user, st, leaves)
}

func (s *TraitStore) join(from, to uint32) bool {
	if !s.has(from) {
		return false
	}
	if from == to {
		panic(fmt.Sprintf("traits: cannot merge person %d with itself", from))
	}
	for name, columns := range s.names { // traits are independent, so their order does not matter
		theirs, ok := s.stampOf(from, name)
		if !ok {
			continue
		}
		own, both := s.stampOf(to, name)
		wins := !both || own.before(theirs)
		for _, c := range columns {
			x := c.get(from)
			s.remove(c, from)
			if wins {
				s.remove(c, to)
				if x.value != 0 {
					s.put(c, to, x)
				}
			}
		}
	}
	return true
}

func (s *TraitStore) has(person uint32) bool {
	return int(person) < len(s.persons) && s.persons[person].values > 0
}

// Erase deletes a person's traits. The next checkpoint rewrites the file, so that no copy remains.
func (s *TraitStore) Erase(person uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.has(person) {
		return
	}
	for _, c := range s.columns {
		s.remove(c, person)
	}
	s.rewrite, s.dirty = true, true
}

// TraitPath returns the path of a trait in a Leaf for a column path of the query language, which
// starts with "user.".
func TraitPath(column string) string { return strings.TrimPrefix(column, "user.") }
