package person

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// Deleting a person retires its ordinals. Rows are identified by the ordinal they were written
// with, so all existing rows are deleted with it, and later ones get a new ordinal. No row needs a
// timestamp or a mark, and results do not depend on whether the bytes still exist.

// ErasureMode says what to delete of a person.
type ErasureMode uint8

// Modes are written to disk and must not change.
const (
	// Person deletes rows, ids and traits. Later events are rejected until Allow.
	Person ErasureMode = 1
	// Events deletes the rows. The person, its ids and traits remain.
	Events ErasureMode = 2
	// Ids deletes the ids and traits. The rows remain, of a person without a name.
	Ids ErasureMode = 3
)

// hashBytes is the length of the hash of a rejected id. With 128 bits, collisions do not occur in
// practice, so replicas with different secrets agree.
const hashBytes = 16

// refused is the keyed hash of a rejected id: the list of deleted persons must not contain their
// ids.
type refused = [hashBytes]byte

// erased is what a Graph knows about deleted persons.
type erased struct {
	secret   []byte
	gone     *roaring.Bitmap // persons whose rows are deleted
	nameless *roaring.Bitmap // persons whose ids are deleted, including those in gone
	refused  map[refused]struct{}
	foreign  []list // ids rejected by other stores, see refused.go
	count    uint64 // number of deletions
}

func newErased(secret []byte) erased {
	return erased{
		secret: slices.Clone(secret), gone: roaring.New(), nameless: roaring.New(),
		refused: map[refused]struct{}{},
	}
}

func anonymisedName(person uint32) string { return fmt.Sprintf("anonymised-%d", person) }

func (e *erased) hash(kind byte, id []byte) refused { return HashID(e.secret, kind, id) }

// HashID returns the hash of a userId (kind 'u') or an anonymousId ('a') for RefusedIDs.
func HashID(secret []byte, kind byte, id []byte) (h [hashBytes]byte) {
	d := sha256.New()
	d.Write(secret)
	d.Write([]byte{kind})
	d.Write(id)
	copy(h[:], d.Sum(nil))
	return h
}

// Erasure is the result of Erase.
type Erasure struct {
	// Known is false if no person had the id.
	Known bool
	// Person is the person, and Persons are all ordinals of its rows. Next is its new ordinal in
	// mode Events.
	Person, Next uint32
	Persons      []uint32
	// User and Anons are its ids, and IDs is their number.
	User  []byte
	Anons [][]byte
	IDs   int
}

// Erase deletes the person with this userId or, if there is none, this anonymousId. The caller
// holds the lock.
func (x *Graph) Erase(id []byte, mode ErasureMode) Erasure {
	person, known := x.find(id)
	var hashes []refused
	if mode == Person {
		hashes = x.hashesOf(id, person, known)
	}
	x.appendErase(mode, person, known, hashes)
	return x.erase(mode, person, known, hashes)
}

// hashesOf returns the ids to reject from now on. For an unknown id it covers both kinds.
func (x *Graph) hashesOf(id []byte, person uint32, known bool) []refused {
	if !known {
		return []refused{x.hash('u', id), x.hash('a', id)}
	}
	var hashes []refused
	user, anons := x.IDs(person, len(x.chain))
	if user != nil {
		hashes = append(hashes, x.hash('u', user))
	}
	for _, a := range anons {
		hashes = append(hashes, x.hash('a', a))
	}
	return hashes
}

// erase applies a decision of Erase, also when it is replayed.
func (x *Graph) erase(mode ErasureMode, person uint32, known bool, hashes []refused) Erasure {
	x.count++
	for _, h := range hashes {
		x.refused[h] = struct{}{}
	}
	if !known {
		return Erasure{}
	}
	out := Erasure{Known: true, Person: person, Persons: x.Ordinals(person)}
	user := x.personUser[person]
	var anons []uint32
	for e := x.personHead[person]; e != 0; e = x.chain[e-1].next {
		a := x.chain[e-1].anon
		anons = append(anons, a)
		out.Anons = append(out.Anons, x.anons.Text(a))
	}
	out.IDs = len(anons)
	if user != 0 {
		out.IDs++
		out.User = x.users.Text(user - 1)
	}
	for _, p := range x.pasts {
		p.keep(&out, anons)
	}
	if mode != Ids {
		x.gone.AddMany(out.Persons)
	}
	x.nameless.AddMany(out.Persons)
	x.personUser[person] = 0
	x.personHead[person] = 0
	x.personTail[person] = 0
	if mode == Events {
		out.Next = x.newPerson(user)
		if user != 0 {
			x.userPerson[user-1] = out.Next
		}
		for _, a := range anons {
			x.anonPerson[a] = out.Next
			x.join(out.Next, a)
		}
		return out
	}
	if user != 0 {
		x.users.Forget(user - 1)
	}
	for _, a := range anons {
		x.anons.Forget(a)
	}
	return out
}

// Ordinals returns all ordinals with which rows of a person may have been written, ascending: its
// own and those of persons merged into it. The caller holds the lock.
func (x *Graph) Ordinals(person uint32) []uint32 {
	out := []uint32{person}
	for e := x.personHead[person]; e != 0; e = x.chain[e-1].next {
		if p := x.anonPerson[x.chain[e-1].anon]; p != person && x.canon[p] == person {
			out = append(out, p)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Refused reports whether an event with these ids belongs to a deleted person. Either may be nil.
// The userId decides if there is one. The caller holds the lock.
func (x *Graph) Refused(userID, anonID []byte) bool {
	if !x.RefusesAny() {
		return false
	}
	kind, id := byte('u'), userID
	if userID == nil {
		kind, id = 'a', anonID
	}
	if _, ok := x.refused[x.hash(kind, id)]; ok {
		return true
	}
	for i := range x.foreign {
		if x.foreign[i].has(kind, id) {
			return true
		}
	}
	return false
}

// RefusesAny reports whether any id is rejected. The caller holds the lock.
func (x *Graph) RefusesAny() bool { return len(x.refused) > 0 || len(x.foreign) > 0 }

// Allow stops rejecting an id, both as userId and anonymousId, and reports whether it was rejected. It also
// ends the separation of a user from all devices.
// The caller holds the lock.
func (x *Graph) Allow(id []byte) bool {
	found := x.allowForeign(id)
	user, _ := lookUp(x.users, id)
	found = x.relink(pair{user, everyDevice}) || found
	hashes := []refused{x.hash('u', id), x.hash('a', id)}
	hashes = slices.DeleteFunc(hashes, func(h refused) bool { _, ok := x.refused[h]; return !ok })
	if len(hashes) == 0 {
		return found
	}
	x.pending = appendHashes(append(x.pending, 0, 0, opAllow), hashes)
	x.allow(hashes)
	return true
}

func (x *Graph) allow(hashes []refused) {
	for _, h := range hashes {
		delete(x.refused, h)
	}
}

// RefusedCount returns the number of rejected ids. The caller holds the lock.
func (x *Graph) RefusedCount() int {
	n := len(x.refused)
	for i := range x.foreign {
		n += len(x.foreign[i].hashes)
	}
	return n
}
