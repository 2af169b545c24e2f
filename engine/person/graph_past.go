package person

import "slices"

// Past reads the ids of rows as they were when it was created, although persons have been deleted since. It lets a
// comparison of replicas finish while deletions go on. It does not undo Unlink. The graph's lock guards it.
type Past struct {
	*Graph
	persons map[uint32]pastPerson // deleted since
	// forgotten since, by ordinal
	userStrings, anonStrings map[uint32][]byte
}

// pastPerson has the values of personUser and personHead before a deletion.
type pastPerson struct{ user, head uint32 }

// Remember returns a Past, which grows with every deletion until Release.
func (x *Graph) Remember() *Past {
	x.Lock()
	defer x.Unlock()
	p := &Past{Graph: x, persons: map[uint32]pastPerson{}, userStrings: map[uint32][]byte{}, anonStrings: map[uint32][]byte{}}
	x.pasts = append(x.pasts, p)
	return p
}

// Release ends the use of p.
func (p *Past) Release() {
	p.Lock()
	defer p.Unlock()
	p.pasts = slices.DeleteFunc(p.pasts, func(other *Past) bool { return other == p })
}

// keep is called before a deletion changes the graph.
func (p *Past) keep(e *Erasure, anons []uint32) {
	for _, person := range e.Persons {
		if !p.nameless.Contains(person) {
			p.persons[person] = pastPerson{p.personUser[person], p.personHead[person]}
		}
	}
	if user := p.personUser[e.Person]; user != 0 {
		p.userStrings[user-1] = e.User
	}
	for i, anon := range anons {
		if len(e.Anons[i]) > 0 {
			p.anonStrings[anon] = e.Anons[i]
		}
	}
}

// person returns a person as it was, and whether its rows had ids.
func (p *Past) person(person uint32) (was pastPerson, named bool) {
	if was, ok := p.persons[person]; ok {
		return was, true
	}
	return pastPerson{p.personUser[person], p.personHead[person]}, !p.nameless.Contains(person)
}

// UserID is Graph.UserID at the time of Remember.
func (p *Past) UserID(person, ref uint32) []byte {
	was, named := p.person(person)
	user, ok := p.User(person, ref)
	if ref == 1 { // the person's own
		user, ok = was.user-1, was.user != 0
	}
	if !ok || !named {
		return nil
	}
	if str, ok := p.userStrings[user]; ok {
		return str
	}
	return present(p.users.Text(user))
}

// AnonymousID is Graph.AnonymousID at the time of Remember.
func (p *Past) AnonymousID(person, ref uint32) []byte {
	was, named := p.person(person)
	anon, ok := p.Anon(person, ref)
	if ref&1 == 1 { // one of the person's own
		anon, ok = p.inChain(was.head, ref/2)
	}
	if !ok || !named {
		return nil
	}
	if str, ok := p.anonStrings[anon]; ok {
		return str
	}
	return present(p.anons.Text(anon))
}
