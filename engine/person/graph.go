// Package person resolves events to persons and stores their traits.
//
// The identity graph (Graph) assigns each person a dense ordinal, in log order, and records which
// anonymousId belongs to which user. Apply asks it for the person of each event. A person starts
// with the first event of a userId, or of an anonymousId without a user. A new user who appears
// together with an unlinked anonymousId takes over its person, so that signing up rewrites nothing.
// If the user already had a person, the anonymous one is merged into it; queries apply merges to
// existing rows, and compaction makes them permanent. The first link of an anonymousId is final,
// and two users are never merged.
//
// Deleted persons leave their ordinal behind, see graph_erase.go.
package person

import (
	"fmt"
	"strings"
	"sync"

	"github.com/RoaringBitmap/roaring/v2"

	"spoor/index"
)

// Graph is the identity graph. Only Apply changes it. Methods that require the lock say so; the
// others take it.
type Graph struct {
	sync.RWMutex

	users      *index.Directory // userId to user ordinal
	anons      *index.Directory // anonymousId to its ordinal
	userPerson []uint32         // by user: person
	anonPerson []uint32         // by anonymousId: person of its events, before merges
	anonUser   []uint32         // by anonymousId: 1 + linked user, or 0

	personUser []uint32 // by person: 1 + user, or 0
	personHead []uint32 // by person: 1 + first entry in chain, or 0
	personTail []uint32
	chain      []chainEntry // anonymousIds of persons, in the order they joined

	canon  []uint32        // by person: the current person
	merged *roaring.Bitmap // persons that were merged into others
	merges uint64          // number of merges, so that snapshots know whether they are current

	erased
	crowded   map[uint32]struct{} // persons with more than MaxPlausibleDevices
	moved     *roaring.Bitmap     // persons in gone whose rows were stored again, see Unlink
	separated map[pair]struct{}
	borrowed  map[pair]struct{} // devices that a user used without a link before it was crowded, see Guard

	onMerge func(from, to uint32, g *Guard) // called for every merge, under the lock; may be nil

	pending []byte // operations since the last checkpoint, see graph_file.go
	view    *GraphSnapshot
	pasts   []*Past
}

type chainEntry struct {
	anon  uint32
	next  uint32 // 1 + entry, or 0 at the end
	place uint32 // position in the chain, from 0
}

// NewGraph returns an empty graph. secret is the key of the hashes of rejected ids.
func NewGraph(secret []byte) *Graph {
	return &Graph{
		users: index.NewDirectory(), anons: index.NewDirectory(), merged: roaring.New(),
		erased:  newErased(secret),
		crowded: map[uint32]struct{}{}, moved: roaring.New(), separated: map[pair]struct{}{}, borrowed: map[pair]struct{}{},
	}
}

// OnMerge sets a function that is called for every merge, under the lock.
func (x *Graph) OnMerge(f func(from, to uint32, g *Guard)) { x.onMerge = f }

// Observe resolves the ids of an event, of which one may be nil. It returns the person and the
// ordinals of the ids. g is the guard of the log entry, or nil. The caller holds the lock.
func (x *Graph) Observe(g *Guard, userID, anonID []byte) (person, user, anon uint32) {
	changed := false
	if anonID != nil {
		var added bool
		if anon, added = x.anons.GetOrAdd(anonID); added {
			x.anonPerson = append(x.anonPerson, noPerson)
			x.anonUser = append(x.anonUser, 0)
			changed = true
		}
	}
	added := false
	if userID != nil {
		user, added = x.users.GetOrAdd(userID)
	}
	if userID == nil || anonID != nil && !added && x.leavesToDevice(g, user, anon) {
		if x.anonPerson[anon] == noPerson {
			x.anonPerson[anon] = x.newPerson(0)
			x.join(x.anonPerson[anon], anon)
		}
		person = x.canon[x.anonPerson[anon]]
		if changed {
			x.pending = appendIDs(x.pending, nil, anonID) // so that the file needs no guard
		}
		return person, user, anon
	}
	switch {
	case !added:
	case anonID != nil && x.anonUser[anon] == 0 && x.anonPerson[anon] != noPerson:
		// The user takes over the person of the anonymousId.
		p := x.canon[x.anonPerson[anon]]
		x.userPerson = append(x.userPerson, p)
		x.personUser[p] = user + 1
		changed = true
	default:
		x.userPerson = append(x.userPerson, x.newPerson(user+1))
		changed = true
	}
	person = x.canon[x.userPerson[user]]
	if anonID != nil && x.anonUser[anon] == 0 && !x.isSeparated(user, anon) {
		x.link(g, anon, user, person)
		changed = true
	}
	if changed {
		x.pending = appendIDs(x.pending, userID, anonID)
	}
	if g != nil && anonID != nil && !x.Linked(anon, user) {
		x.borrow(pair{user, anon})
	}
	return person, user, anon
}

// Prefetch makes the next calls of Observe with these ids faster, of which there may be index.PrefetchStrings each. The caller holds
// the lock.
func (x *Graph) Prefetch(userIDs, anonIDs [][]byte) {
	x.users.Prefetch(userIDs)
	x.anons.Prefetch(anonIDs)
}

// noPerson is the person of a new anonymousId until Observe returns. That of a linked one is always its user's.
const noPerson = ^uint32(0)

func (x *Graph) newPerson(user uint32) uint32 {
	p := uint32(len(x.canon))
	x.canon = append(x.canon, p)
	x.personUser = append(x.personUser, user)
	x.personHead = append(x.personHead, 0)
	x.personTail = append(x.personTail, 0)
	return p
}

// link links an anonymousId to a user with the given person.
func (x *Graph) link(g *Guard, anon, user, person uint32) {
	x.anonUser[anon] = user + 1
	old := x.anonPerson[anon]
	if old == noPerson {
		x.anonPerson[anon] = person
		x.join(person, anon)
		return
	}
	if old = x.canon[old]; old != person {
		x.merge(g, old, person)
	}
}

// merge merges the events of person from into person to. from consists of one unlinked anonymousId,
// so nothing was merged into it. to has a user, so it will never be merged. Therefore one step
// leads from any person to the current one.
func (x *Graph) merge(g *Guard, from, to uint32) {
	if x.personUser[from] != 0 || x.canon[to] != to {
		panic(fmt.Sprintf("person: cannot merge person %d with user %d into %d, which is %d", from, x.personUser[from],
			to, x.canon[to]))
	}
	x.canon[from] = to
	x.merged.Add(from)
	for e := x.personHead[from]; e != 0; e = x.chain[e-1].next {
		x.join(to, x.chain[e-1].anon)
	}
	x.merges++
	if x.onMerge != nil {
		x.onMerge(from, to, g)
	}
}

// join appends anon to the person's chain.
func (x *Graph) join(person, anon uint32) {
	entry := chainEntry{anon: anon}
	e := uint32(len(x.chain)) + 1
	if x.personHead[person] == 0 {
		x.personHead[person] = e
	} else {
		last := &x.chain[x.personTail[person]-1]
		last.next = e
		entry.place = last.place + 1
	}
	x.chain = append(x.chain, entry)
	if entry.place == MaxPlausibleDevices {
		x.crowded[person] = struct{}{}
	}
	x.personTail[person] = e
}

// Linked reports whether an anonymousId belongs to a user. The caller holds the lock.
func (x *Graph) Linked(anon, user uint32) bool { return x.anonUser[anon] == user+1 }

// Canon returns the current person of each person as written. The caller holds the lock while it
// uses the result.
func (x *Graph) Canon() []uint32 { return x.canon }

// Name returns the person's userId or, if there is none, its first anonymousId. The caller holds
// the lock.
func (x *Graph) Name(person uint32) string {
	if int(person) >= len(x.canon) {
		return ""
	}
	person = x.Current(person)
	if u := x.personUser[person]; u != 0 {
		return string(x.users.Text(u - 1))
	}
	if e := x.personHead[person]; e != 0 {
		return string(x.anons.Text(x.chain[e-1].anon))
	}
	if x.nameless.Contains(person) {
		return anonymisedName(person)
	}
	return ""
}

// anonymousSuffix tells a visitor who never signed in from a user whose id has the same string.
const anonymousSuffix = " (anonymous)"

// UniqueName is Name with a suffix if the person is anonymous and its name is also a userId. The caller
// holds the lock.
func (x *Graph) UniqueName(person uint32) string {
	name := x.Name(person)
	if int(person) >= len(x.canon) || x.personUser[x.canon[person]] != 0 {
		return name
	}
	if _, isUser := x.users.Get([]byte(name)); isUser {
		return name + anonymousSuffix
	}
	return name
}

// Find returns the person with this userId or, if there is none, this anonymousId.
func (x *Graph) Find(id string) (person uint32, ok bool) {
	x.RLock()
	defer x.RUnlock()
	return x.find([]byte(id))
}

// FindName is Find for the result of UniqueName, too.
func (x *Graph) FindName(name string) (person uint32, ok bool) {
	x.RLock()
	defer x.RUnlock()
	if person, ok = x.find([]byte(name)); ok {
		return person, true
	}
	id, isAnonymous := strings.CutSuffix(name, anonymousSuffix)
	if !isAnonymous || !x.Unclaimed([]byte(id)) {
		return 0, false
	}
	return x.Next(nil, nil, []byte(id))
}

func (x *Graph) find(id []byte) (person uint32, ok bool) {
	if person, ok = x.Next(nil, id, nil); ok {
		return person, true
	}
	return x.Next(nil, nil, id)
}

// Knows reports whether an id is known as a userId, and whether as an anonymousId.
func (x *Graph) Knows(id []byte) (asUser, asAnonymous bool) {
	x.RLock()
	defer x.RUnlock()
	_, asUser = x.users.Get(id)
	_, asAnonymous = x.anons.Get(id)
	return asUser, asAnonymous
}

// Next returns the person of the next event with these ids, of which one may be empty. ok is false
// for a new person. The caller holds the lock.
func (x *Graph) Next(g *Guard, userID, anonymousID []byte) (person uint32, ok bool) {
	user, hasUser := lookUp(x.users, userID)
	anon, hasAnon := lookUp(x.anons, anonymousID)
	switch {
	case hasUser && (len(anonymousID) == 0 || !x.leavesToDevice(g, user, anon)):
		return x.canon[x.userPerson[user]], true
	case !hasAnon:
		return 0, false
	case !hasUser && len(userID) > 0 && x.anonUser[anon] != 0: // a new user on another user's device
		return 0, false
	}
	return x.canon[x.anonPerson[anon]], true
}

// unknownID is the ordinal of an id that the graph does not have.
const unknownID = everyDevice - 1

func lookUp(ids *index.Directory, id []byte) (ordinal uint32, ok bool) {
	if ordinal, ok = ids.Get(id); !ok || len(id) == 0 { // deleted ids are empty
		return unknownID, false
	}
	return ordinal, true
}

// IDs returns the userId of a person, or nil, and up to limit anonymousIds, oldest link first. The
// caller holds the lock.
func (x *Graph) IDs(person uint32, limit int) (userID []byte, anonymousIDs [][]byte) {
	person = x.canon[person]
	if u := x.personUser[person]; u != 0 {
		userID = x.users.Text(u - 1)
	}
	for e := x.personHead[person]; e != 0 && len(anonymousIDs) < limit; e = x.chain[e-1].next {
		anonymousIDs = append(anonymousIDs, x.anons.Text(x.chain[e-1].anon))
	}
	return userID, anonymousIDs
}

// Each calls f with every id ('u' for a userId, 'a' for an anonymousId) and the name of its person.
// The caller holds the lock.
func (x *Graph) Each(f func(kind byte, id []byte, name string)) {
	add := func(kind byte, id []byte, person uint32) {
		if len(id) > 0 {
			f(kind, id, x.Name(person))
		}
	}
	for u, p := range x.userPerson {
		add('u', x.users.Text(uint32(u)), p)
	}
	for a, p := range x.anonPerson {
		add('a', x.anons.Text(uint32(a)), p)
	}
}

// GraphSnapshot is an immutable copy of what queries need: merges and deleted persons.
type GraphSnapshot struct {
	// Persons is the number of ordinals.
	Persons int
	// Merges and Erasures count earlier changes. Results computed with other counts may be
	// outdated.
	Merges, Erasures uint64
	// Merged are the persons that were merged into others, Gone those whose rows are deleted; nil
	// if there are none. Moved are those in Gone whose rows were stored again.
	Merged, Gone, Moved *index.Persons

	canon []uint32
}

// Snapshot returns the current state. It is copied once per change.
func (x *Graph) Snapshot() *GraphSnapshot {
	x.Lock()
	defer x.Unlock()
	prev := x.view
	if prev != nil && prev.Merges == x.merges && prev.Erasures == x.count && prev.Persons == len(x.canon) {
		return prev
	}
	v := &GraphSnapshot{Persons: len(x.canon), Merges: x.merges, Erasures: x.count}
	if prev != nil && prev.Merges == x.merges {
		v.canon, v.Merged = prev.canon, prev.Merged // newer persons map to themselves
	} else {
		v.canon, v.Merged = append([]uint32(nil), x.canon...), index.PersonsOf(x.merged)
	}
	switch {
	case prev != nil && prev.Erasures == x.count:
		v.Gone, v.Moved = prev.Gone, prev.Moved
	case !x.gone.IsEmpty():
		v.Gone = index.PersonsOf(x.gone)
		if !x.moved.IsEmpty() {
			v.Moved = index.PersonsOf(x.moved)
		}
	}
	x.view = v
	return v
}

// Person returns the current person of p.
func (v *GraphSnapshot) Person(p uint32) uint32 {
	if int(p) < len(v.canon) {
		return v.canon[p]
	}
	return p
}
