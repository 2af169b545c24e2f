package person

// Device returns 1 + the ordinal of an anonymousId, or 0 for a userId and for an unknown id.
func (x *Graph) Device(id []byte) uint32 {
	x.RLock()
	defer x.RUnlock()
	if _, isUser := x.users.Get(id); isUser {
		return 0
	}
	anon, known := x.anons.Get(id)
	if !known {
		return 0
	}
	return anon + 1
}

// RowDevice returns 1 + the ordinal of the anonymousId in a row of person, as it was written, or 0 for none. hasUser is set
// if the row has a userId as well, and links if the two belong together. The caller holds the lock.
func (x *Graph) RowDevice(person, userRef, anonRef uint32) (device uint32, hasUser, links bool) {
	user, hasUser := x.User(person, userRef)
	anon, hasAnon := x.Anon(person, anonRef)
	if !hasAnon {
		return 0, hasUser, false
	}
	if hasUser && x.userPerson[user] != x.Current(person) {
		hasUser = false // the event belongs to the anonymousId, see leavesToDevice
	}
	return anon + 1, hasUser, hasUser && x.Linked(anon, user)
}

// Unclaimed reports whether an anonymousId has no user yet, so that the next event with a userId links it. The caller holds the lock.
func (x *Graph) Unclaimed(anonymousID []byte) bool {
	anon, known := lookUp(x.anons, anonymousID)
	return !known || x.anonUser[anon] == 0
}
