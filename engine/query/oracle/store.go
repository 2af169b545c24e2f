package oracle

import (
	"cmp"
	"maps"
	"slices"
)

// Event is one event as it was sent. Times are microseconds since the Unix
// epoch. Properties and Context are JSON as encoding/json decodes it with
// UseNumber; a nil map is an empty object. An empty id, name or source is none.
type Event struct {
	EventID, UserID, AnonymousID, Name, Source string
	Time, ReceivedAt                           int64
	Properties, Context                        map[string]any

	ofDevice bool // belongs to its anonymousId, because the user was unlinked
}

// Store is everything that was ever written, in the order of the log. Its zero
// value is empty. It keeps what it is given; callers do not change it afterwards.
type Store struct {
	events []*Event
	ids    map[string]bool
	links  map[string]string // anonymousId -> the user it was first linked to

	separated map[[2]string]bool // userId and anonymousId, or "" for all, see Unlink

	traits   []traits
	cohorts  map[string]string
	refused  map[personID]bool     // users who were erased, and their anonymousIds
	expired  []func(e *Event) bool // what is too old
	erased   []*Event              // their ids are known until they would have expired
	through  int64                 // latest event time before events were erased
	received int64                 // latest ReceivedAt; 0 if no event has one
	// linkedUsers are the users of all links, also of those that came too late to count.
	linkedUsers map[string]bool

	persons []*person // made when a query is asked; nil after a change
}

// traits are what one call said of a user or of an anonymousId.
type traits struct {
	userID, anonymousID string
	time                int64
	values              map[string]any
}

// personID is who a person is: users and anonymous ids of one spelling are two.
type personID struct {
	user bool
	id   string
}

// person is one person and all they did, in the order of time and then of the log.
type person struct {
	personID
	events []*Event
	// history has all events, of a person who only has those that a query leaves.
	history []*Event
	traits  map[string]any
	// members are the persons of an account, by event; nil for a person.
	members map[*Event]*person
}

// who is the person of an event, who can be a member of an account.
func (p *person) who(e *Event) *person {
	if m := p.members[e]; m != nil {
		return m
	}
	return p
}

// Add stores events in the order of the log. One whose EventID is there is left
// out with all that it says; an event without an EventID is never a duplicate.
func (s *Store) Add(events ...Event) {
	if s.ids == nil {
		s.ids = map[string]bool{}
	}
	for i := range events {
		e := events[i]
		if s.refuses(e.UserID, e.AnonymousID) || slices.ContainsFunc(s.expired,
			func(old func(*Event) bool) bool { return old(&e) }) {
			continue
		}
		if e.EventID != "" {
			if s.ids[e.EventID] {
				continue
			}
			s.ids[e.EventID] = true
		}
		s.received = max(s.received, e.ReceivedAt)
		s.link(e.UserID, e.AnonymousID)
		e.ofDevice = e.AnonymousID != "" && s.separated[[2]string{e.UserID, ""}]
		s.events = append(s.events, &e)
	}
	s.persons = nil
}

// Identify links an anonymousId to a user, unless it is linked already.
func (s *Store) Identify(userID, anonymousID string) {
	if userID != "" && anonymousID != "" {
		delete(s.separated, [2]string{userID, anonymousID})
	}
	s.link(userID, anonymousID)
}

func (s *Store) link(userID, anonymousID string) {
	if userID == "" || anonymousID == "" || s.refuses(userID, anonymousID) ||
		s.separated[[2]string{userID, anonymousID}] || s.separated[[2]string{userID, ""}] {
		return
	}
	if s.links == nil {
		s.links = map[string]string{}
		s.linkedUsers = map[string]bool{}
	}
	s.linkedUsers[userID] = true
	if _, linked := s.links[anonymousID]; !linked {
		s.links[anonymousID] = userID
		s.persons = nil
	}
}

// SetTraits tells traits of a user, or of an anonymousId when userID is empty, as
// of a time. The latest value of each trait counts, by time and then in the order of the log.
func (s *Store) SetTraits(userID, anonymousID string, time int64, values map[string]any) {
	if s.refuses(userID, anonymousID) {
		return
	}
	if anonymousID != "" && s.separated[[2]string{userID, ""}] {
		userID = ""
	}
	s.traits = append(s.traits, traits{userID, anonymousID, time, values})
	s.persons = nil
}

// SaveCohort saves a users query under a name, for `user in cohort`.
func (s *Store) SaveCohort(name, query string) {
	if s.cohorts == nil {
		s.cohorts = map[string]string{}
	}
	s.cohorts[name] = query
}

// Events are the stored events in the order of the log, duplicates left out.
func (s *Store) Events() []*Event { return s.events }

// DataThrough is how far the data goes: the latest event time, also of events that were erased, but never
// later than the latest receipt. 0 without events.
func (s *Store) DataThrough() int64 {
	if s.received == 0 {
		return s.latest()
	}
	return min(s.latest(), s.received)
}

// latest is the latest time of an event.
func (s *Store) latest() (through int64) {
	through = s.through
	for i, e := range s.events {
		if through == 0 && i == 0 || e.Time > through {
			through = e.Time
		}
	}
	return through
}

// Person is the name of the person that the ids of an event belong to.
func (s *Store) Person(userID, anonymousID string) string {
	return s.identify(userID, anonymousID).id
}

// IsVisitor reports whether the ids of an event belong to a person without a userId.
func (s *Store) IsVisitor(userID, anonymousID string) bool {
	return !s.identify(userID, anonymousID).user
}

func (s *Store) identify(userID, anonymousID string) personID {
	if userID != "" {
		return personID{true, userID}
	}
	if user, linked := s.links[anonymousID]; linked {
		return personID{true, user}
	}
	return personID{false, anonymousID}
}

// everyone is all persons with events, sorted by name, users first.
func (s *Store) everyone() []*person {
	if s.persons != nil {
		return s.persons
	}
	byID := map[personID]*person{}
	for _, e := range s.events {
		id := s.identify(e.UserID, e.AnonymousID)
		if e.ofDevice {
			id = s.identify("", e.AnonymousID)
		}
		p := byID[id]
		if p == nil {
			p = &person{personID: id, traits: map[string]any{}}
			byID[id] = p
		}
		p.events = append(p.events, e)
	}
	said := slices.Clone(s.traits)
	slices.SortStableFunc(said, func(a, b traits) int { return cmp.Compare(a.time, b.time) })
	for _, t := range said {
		if p := byID[s.identify(t.userID, t.anonymousID)]; p != nil {
			maps.Copy(p.traits, t.values)
		}
	}
	for _, p := range byID {
		if !p.user && s.isUser(p.id) { // two persons with one name
			p.id += " (anonymous)"
		}
	}
	s.persons = slices.SortedFunc(maps.Values(byID), comparePersons)
	for _, p := range s.persons {
		slices.SortStableFunc(p.events, func(a, b *Event) int { return cmp.Compare(a.Time, b.Time) })
	}
	return s.persons
}

// isUser reports whether an id was ever a userId.
func (s *Store) isUser(id string) bool {
	return slices.ContainsFunc(s.events, func(e *Event) bool { return e.UserID == id }) ||
		s.linkedUsers[id] ||
		slices.ContainsFunc(s.traits, func(t traits) bool { return t.userID == id })
}

func comparePersons(a, b *person) int {
	if c := cmp.Compare(a.id, b.id); c != 0 || a.user == b.user {
		return c
	}
	if a.user {
		return -1
	}
	return 1
}
