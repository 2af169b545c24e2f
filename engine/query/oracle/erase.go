package oracle

import (
	"maps"
	"slices"
)

// Erase deletes the events for which gone is true. Their ids stay known.
func (s *Store) Erase(gone func(e *Event) bool) {
	s.through = s.latest()
	s.events = slices.DeleteFunc(s.events, func(e *Event) bool {
		if gone(e) {
			s.erased = append(s.erased, e)
			return true
		}
		return false
	})
	s.persons = nil
}

// Expire deletes the events for which old is true, forgets their ids, and refuses such events from now on.
func (s *Store) Expire(old func(e *Event) bool) {
	s.through = s.latest()
	s.expired = append(s.expired, old)
	forget := func(e *Event) bool {
		if old(e) {
			delete(s.ids, e.EventID)
			return true
		}
		return false
	}
	s.events = slices.DeleteFunc(s.events, forget)
	s.erased = slices.DeleteFunc(s.erased, forget)
	s.persons = nil
}

// EraseProperty deletes a property of all stored events.
func (s *Store) EraseProperty(name string) {
	for i, e := range s.events {
		c := *e
		c.Properties = maps.Clone(e.Properties)
		delete(c.Properties, name)
		s.events[i] = &c
	}
	s.persons = nil
}

// EraseUser takes away a user with events, traits and anonymousIds. What it sends later is refused.
func (s *Store) EraseUser(userID string) {
	user := personID{true, userID}
	is := func(u, a string) bool { return s.identify(u, a) == user }
	s.Erase(func(e *Event) bool { return is(e.UserID, e.AnonymousID) })
	s.traits = slices.DeleteFunc(s.traits, func(t traits) bool { return is(t.userID, t.anonymousID) })
	if s.refused == nil {
		s.refused = map[personID]bool{}
	}
	s.refused[user] = true
	for anon, u := range s.links {
		if u != userID {
			continue
		}
		delete(s.links, anon)
		s.refused[personID{false, anon}] = true
		for i, e := range s.events {
			if e.AnonymousID == anon { // another user's event on the device
				c := *e
				c.AnonymousID = ""
				s.events[i] = &c
			}
		}
	}
}

// refuses reports whether something with these ids is of a user who was erased.
func (s *Store) refuses(userID, anonymousID string) bool {
	if userID != "" {
		return s.refused[personID{true, userID}]
	}
	return s.refused[personID{false, anonymousID}]
}
