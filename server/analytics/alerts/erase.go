package alerts

import (
	"context"
	"slices"
	"strings"
	"time"

	"spoor/engine/query"
	"spoor/server/analytics/queries"
	"spoor/server/core/docstore"
)

// The groups of an alert are values of events and traits, such as email addresses, so its state can hold personal data: in the keys of
// the groups that fire, and in the texts of changes and notifications.

const (
	// deletedGroup replaces the key of a firing group whose data was deleted. No query returns it, so the next check ends it like any
	// group that is gone, and tells those who heard of it.
	deletedGroup Key = `["(deleted)"]`

	deletedText string = "The details were removed, because the data of a group was deleted."

	// maxNamedBytes bounds state.Named. Beyond it, a deletion removes all texts that name groups.
	maxNamedBytes = 32 << 10
)

// texts returns the texts of a state that can name groups.
func (s *state) texts() (texts []*string) {
	for i := range s.Changes {
		texts = append(texts, &s.Changes[i].Text)
	}
	for i := range s.Pending {
		texts = append(texts, &s.Pending[i].Text, &s.Pending[i].Groups)
	}
	return slices.DeleteFunc(texts, func(text *string) bool {
		isAboutWhole := strings.HasPrefix(*text, "The value is ") && !strings.Contains(*text, ": ")
		return *text == "" || isAboutWhole
	})
}

// noteNamed updates Named after a change.
func (s *state) noteNamed(changed []groupReading) {
	keys := append(s.Named, s.firingKeys()...)
	for _, r := range changed {
		keys = append(keys, r.Key)
	}
	slices.Sort(keys)
	texts := s.texts()
	size := 0
	s.Named = slices.DeleteFunc(slices.Compact(keys), func(key Key) bool {
		name := key.name()
		isNamed := key != Whole && slices.ContainsFunc(texts, func(text *string) bool { return strings.Contains(*text, name) })
		if isNamed {
			size += len(key)
		}
		return !isNamed
	})
	if size > maxNamedBytes || !s.AllNamed {
		s.Named, s.AllNamed = nil, false
	}
}

func (s *state) firingKeys() (keys []Key) {
	for _, g := range s.Groups {
		keys = append(keys, g.Key)
	}
	return keys
}

// eraseGroups removes from the state of an alert the groups that its query no longer finds. When in doubt, it removes too much.
func eraseGroups(ctx context.Context, e *docstore.Erasure, name string, s *state) error {
	var gone []Key
	if keys := slices.Concat(s.Named, s.firingKeys()); slices.ContainsFunc(keys, func(key Key) bool { return key != Whole }) {
		stored := storedGroups(ctx, e, name, s)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		gone = slices.DeleteFunc(keys, func(key Key) bool { return key == Whole || key == deletedGroup || stored[key] })
	}
	texts := s.texts()
	for _, text := range texts {
		if !s.AllNamed || slices.ContainsFunc(gone, func(key Key) bool { return strings.Contains(*text, key.name()) }) {
			*text = deletedText
		}
	}
	for i := range s.Pending {
		if s.Pending[i].Groups == deletedText {
			s.Pending[i].Groups = deletedGroup.name()
		}
	}
	for _, key := range gone {
		if g, fires := s.find(key); fires {
			s.set(key, false, false)
			s.set(deletedGroup, true, g.Silent)
		}
	}
	s.Named = slices.DeleteFunc(s.Named, func(key Key) bool { return slices.Contains(gone, key) })
	s.AllNamed = s.AllNamed || len(texts) > 0
	return nil
}

// storedGroups returns the groups that have events in the time that a state is about; none if its query fails.
func storedGroups(ctx context.Context, e *docstore.Erasure, name string, s *state) map[Key]bool {
	engine := query.New(e.DB, query.Limits{}, func() time.Time { return e.Now })
	m, err := parseMeasure(engine, queries.Failure, docstore.Open(e.Documents, &Definitions).Value(name).Query)
	if err != nil {
		return nil
	}
	// A query returns only the largest groups, so the recent ones get a query of their own.
	ends := []time.Time{e.Now}
	if len(s.Changes) > 0 {
		ends = append(ends, s.Changes[len(s.Changes)-1].At)
	}
	stored := map[Key]bool{}
	for _, end := range ends {
		values, _ := m.Values(ctx, end.Add(-groupSpan-m.Window()), e.Now)
		for _, v := range values.Groups {
			stored[v.Key] = true
		}
	}
	return stored
}
