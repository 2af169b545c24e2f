package oracle

// Unlink separates an anonymousId from a user, or all of them if it is empty. Then what the user's devices sent
// is theirs, and events link the ids no more. Traits stay with the user.
func (s *Store) Unlink(userID, anonymousID string) {
	if !s.isUser(userID) || anonymousID != "" && s.links[anonymousID] != userID {
		return
	}
	for i := range s.traits {
		if t := &s.traits[i]; s.identify(t.userID, t.anonymousID) == (personID{true, userID}) {
			t.userID = userID
		}
	}
	if s.separated == nil {
		s.separated = map[[2]string]bool{}
	}
	s.separated[[2]string{userID, anonymousID}] = true
	for anon, user := range s.links {
		if user == userID && (anonymousID == "" || anon == anonymousID) {
			delete(s.links, anon)
		}
	}
	for i, e := range s.events {
		if e.UserID == userID && e.AnonymousID != "" && (anonymousID == "" || e.AnonymousID == anonymousID) {
			c := *e
			c.ofDevice = anonymousID == "" // with a single device, events that name the user stay
			s.events[i] = &c
		}
	}
	s.persons = nil
}
