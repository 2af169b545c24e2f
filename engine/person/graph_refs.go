package person

// References from a row to its ids, as segments store them: small numbers that are the same for
// most rows of a person.
//
// For a userId: 0 none, 1 the person's user, otherwise 2 + user ordinal. For an anonymousId: 0
// none, 1+2k the k-th in the person's chain, 2+2a the one with ordinal a.
const maxChainRef = 32

// UserRef returns the reference from a row of person to a user. The caller holds the lock.
func (x *Graph) UserRef(person, user uint32) uint32 {
	if x.personUser[person] == user+1 {
		return 1
	}
	return user + 2
}

// AnonRef returns the reference from a row of person to an anonymousId. The caller holds the lock.
func (x *Graph) AnonRef(person, anon uint32) uint32 {
	e := x.personHead[person]
	for k := uint32(0); k < maxChainRef && e != 0; k++ {
		if x.chain[e-1].anon == anon {
			return 1 + 2*k
		}
		e = x.chain[e-1].next
	}
	return 2 + 2*anon
}

// User resolves a reference from a row of person, as it was written. The caller holds the lock.
func (x *Graph) User(person, ref uint32) (user uint32, ok bool) {
	switch ref {
	case 0:
		return 0, false
	case 1:
		return x.personUser[person] - 1, x.personUser[person] != 0
	}
	return ref - 2, true
}

// Anon resolves a reference from a row of person, as it was written. The caller holds the lock.
func (x *Graph) Anon(person, ref uint32) (anon uint32, ok bool) {
	if ref == 0 {
		return 0, false
	}
	if ref&1 == 0 {
		return ref/2 - 1, true
	}
	return x.inChain(x.personHead[person], ref/2)
}

// inChain returns the anonymousId at a place in the chain that begins with head.
func (x *Graph) inChain(head, place uint32) (anon uint32, ok bool) {
	e := head
	for k := place; k > 0 && e != 0; k-- {
		e = x.chain[e-1].next
	}
	if e == 0 {
		return 0, false
	}
	return x.chain[e-1].anon, true
}

// UserID returns the userId of a row of person, or nil. The caller holds the lock.
func (x *Graph) UserID(person, ref uint32) []byte {
	u, ok := x.User(person, ref)
	if !ok || x.nameless.Contains(person) {
		return nil
	}
	return present(x.users.Text(u))
}

// AnonymousID returns the anonymousId of a row of person, or nil. The caller holds the lock.
func (x *Graph) AnonymousID(person, ref uint32) []byte {
	a, ok := x.Anon(person, ref)
	if !ok || x.nameless.Contains(person) {
		return nil
	}
	return present(x.anons.Text(a))
}

// present returns nil for a deleted id: known ids are not empty.
func present(str []byte) []byte {
	if len(str) == 0 {
		return nil
	}
	return str
}

// Nameless reports whether the ids of a person were deleted. The caller holds the lock.
func (x *Graph) Nameless(person uint32) bool { return x.nameless.Contains(person) }

// ValidUser reports whether a person exists and can have the reference. Persons with deleted ids
// keep the references of their rows until these are rewritten. The caller holds the lock.
func (x *Graph) ValidUser(person, ref uint32) bool {
	switch {
	case int(person) >= len(x.canon):
		return false
	case ref == 0:
		return true
	case ref == 1:
		return x.personUser[person] != 0 || x.nameless.Contains(person)
	}
	return int(ref-2) < x.users.Len()
}

// ValidAnon is ValidUser for an anonymousId.
func (x *Graph) ValidAnon(person, ref uint32) bool {
	if int(person) >= len(x.canon) {
		return false
	}
	a, ok := x.Anon(person, ref)
	if ref == 0 || !ok {
		return ref == 0 || x.nameless.Contains(person)
	}
	return int(a) < x.anons.Len()
}
