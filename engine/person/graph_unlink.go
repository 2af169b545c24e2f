package person

import (
	"encoding/binary"
	"fmt"
)

// Some ids that applications send as userId belong to many people, for example a placeholder or the id of
// a shared device. Unlink separates the devices from such a user. Like a deletion, it retires the ordinals
// of the user's rows. The engine then stores the rows again, with the persons that Regrouped returns.

// pair is a user and a device. If they are separated, events don't link them any more. With anon = everyDevice, the user is
// linked to no device, and what it sends belongs to the device.
type pair struct{ user, anon uint32 }

const everyDevice = ^uint32(0)

// Unlinked is the result of Unlink.
type Unlinked struct {
	// Persons are the retired ordinals, of which From is the user's person. Next is its new one.
	Persons    []uint32
	From, Next uint32
	// Devices is the number of anonymousIds that were separated.
	Devices int
	// KeepsAnyUser makes rows with any userId stay with the user, as in earlier versions. The caller sets it.
	KeepsAnyUser bool

	user        uint32
	moved       map[uint32]uint32 // by separated anonymousId: its person
	everyDevice bool
}

// Unlink separates an anonymousId from a user, or all of them if it is nil. known is false if they are not
// linked. The caller holds the lock.
func (x *Graph) Unlink(userID, anonymousID []byte) (out Unlinked, known bool) {
	s, known := x.linked(userID, anonymousID)
	if !known {
		return out, false
	}
	x.appendPair(opUnlink, s)
	return x.unlink(s), true
}

func (x *Graph) linked(userID, anonymousID []byte) (s pair, ok bool) {
	user, known := x.users.Get(userID)
	if anonymousID == nil {
		return pair{user, everyDevice}, known
	}
	anon, hasAnon := x.anons.Get(anonymousID)
	return pair{user, anon}, known && hasAnon && x.Linked(anon, user)
}

// PlanUnlink returns what Unlink would do, with the old person in place of all new ones.
func (x *Graph) PlanUnlink(userID, anonymousID []byte) (out Unlinked, known bool) {
	x.RLock()
	defer x.RUnlock()
	s, known := x.linked(userID, anonymousID)
	if !known {
		return out, false
	}
	old := x.canon[x.userPerson[s.user]]
	out = Unlinked{
		Persons: x.Ordinals(old), From: old, Next: old, moved: map[uint32]uint32{},
		user: s.user, everyDevice: s.anon == everyDevice,
	}
	for e := x.personHead[old]; e != 0; e = x.chain[e-1].next {
		if anon := x.chain[e-1].anon; s.anon == everyDevice || s.anon == anon {
			out.moved[anon] = old
		}
	}
	out.Devices = len(out.moved)
	return out, true
}

// unlink applies a decision of Unlink, also when it is replayed.
func (x *Graph) unlink(s pair) Unlinked {
	x.count++
	x.separated[s] = struct{}{}
	old := x.canon[x.userPerson[s.user]]
	out := Unlinked{
		Persons: x.Ordinals(old), From: old, Next: x.newPerson(s.user + 1),
		user: s.user, moved: map[uint32]uint32{}, everyDevice: s.anon == everyDevice,
	}
	x.gone.AddMany(out.Persons)
	x.moved.AddMany(out.Persons)
	x.userPerson[s.user] = out.Next
	// The old person keeps its chain, which the references of its rows need.
	for e := x.personHead[old]; e != 0; e = x.chain[e-1].next {
		anon := x.chain[e-1].anon
		person := out.Next
		if s.anon == everyDevice || s.anon == anon {
			person = x.newPerson(0)
			x.anonUser[anon] = 0
			out.moved[anon] = person
		}
		x.anonPerson[anon] = person
		x.join(person, anon)
	}
	out.Devices = len(out.moved)
	return out
}

// Regrouped returns the new person of a retired row, and whether that is another than the user. The arguments
// are as the row was written. The caller holds the lock.
func (x *Graph) Regrouped(u *Unlinked, old, userRef, anonRef uint32) (person uint32, moves bool) {
	user, hasUser := x.User(old, userRef)
	anon, hasAnon := x.Anon(old, anonRef)
	namesUser := hasUser && (user == u.user || u.KeepsAnyUser)
	if !hasAnon || len(x.anons.Text(anon)) == 0 || namesUser && !u.everyDevice {
		return u.Next, false
	}
	if person, moves = u.moved[anon]; moves {
		return person, true
	}
	if u.everyDevice { // a device of another user
		return x.canon[x.anonPerson[anon]], true
	}
	return u.Next, false
}

// Relink allows a link that Unlink has separated; identify calls do that for a single device. The caller
// holds the lock.
func (x *Graph) Relink(userID, anonymousID []byte) {
	user, _ := lookUp(x.users, userID)
	anon, _ := lookUp(x.anons, anonymousID)
	x.relink(pair{user, anon})
}

func (x *Graph) relink(s pair) (found bool) {
	if _, found = x.separated[s]; found {
		x.appendPair(opRelink, s)
		delete(x.separated, s)
	}
	return found
}

// Current returns the current person of a person as written. The caller holds the lock.
func (x *Graph) Current(person uint32) uint32 {
	person = x.canon[person]
	if x.moved.Contains(person) && x.personUser[person] != 0 { // for queries that began before Unlink
		return x.canon[x.userPerson[x.personUser[person]-1]]
	}
	return person
}

func (x *Graph) isSeparated(user, anon uint32) bool {
	_, found := x.separated[pair{user, anon}]
	return found
}

func (x *Graph) appendPair(op byte, s pair) {
	x.pending = binary.AppendUvarint(append(x.pending, 0, 0, op), uint64(s.user))
	x.pending = binary.AppendUvarint(x.pending, uint64(s.anon+1)) // 0 for every device
}

func (x *Graph) readPair(ops []byte) (s pair, rest []byte, err error) {
	user, used := binary.Uvarint(ops)
	if used > 0 {
		ops = ops[used:]
		var anon uint64
		anon, used = binary.Uvarint(ops)
		s = pair{uint32(user), uint32(anon) - 1}
		if used > 0 && user < uint64(len(x.userPerson)) && anon <= uint64(len(x.anonUser)) {
			return s, ops[used:], nil
		}
	}
	return s, nil, fmt.Errorf("%w: a pair with user %d of %d", ErrGraphFile, user, len(x.userPerson))
}
