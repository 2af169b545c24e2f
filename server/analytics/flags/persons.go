package flags

import (
	"context"
	"errors"
	"slices"
	"strings"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
)

// storedPersons implements Persons for a node.
type storedPersons struct{ *queries.Runner }

// KnowsID implements Persons.
func (p storedPersons) KnowsID(id string) (asUser, asAnonymous bool) {
	return p.Store.DB.KnowsID([]byte(id))
}

// FindPerson implements Persons.
func (p storedPersons) FindPerson(userID, anonymousID string, paths []string) (Person, bool) {
	number, firstID, isKnown := p.Store.DB.PersonOf(p.Store.Guard(), []byte(userID), []byte(anonymousID))
	if !isKnown {
		return Person{}, false
	}
	traits := p.Store.DB.TraitsAt(number, paths)
	for _, path := range paths {
		if strings.HasSuffix(path, ".") {
			isOutside := func(trait event.Leaf) bool { return !strings.HasPrefix(trait.Path, path) }
			traits = append(traits, slices.DeleteFunc(slices.Clone(p.Store.DB.Persons().Traits(number)), isOutside)...)
		}
	}
	return Person{Number: number, FirstID: string(firstID), Traits: traits}, true
}

// Assign implements Persons.
func (p storedPersons) Assign(ctx context.Context, userID, anonymousID string, traits map[string]string) error {
	call := person.IdentifyCall{}
	if userID != "" {
		call.UserID = []byte(userID)
	}
	if anonymousID != "" {
		call.AnonymousID = []byte(anonymousID)
	}
	for path, value := range traits {
		call.Traits = append(call.Traits, event.Leaf{Path: path, Kind: batch.KindString, Text: []byte(value)})
	}
	slices.SortFunc(call.Traits, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	_, _, err := p.Store.Propose(ctx, append(p.Store.AppendGuard(p.Store.Quota(person.Quota{})), engine.AssignEntry(call)...))
	if errors.Is(err, api.ErrOldNodes) {
		return nil // nobody is in an experiment until all nodes are upgraded
	}
	return err
}
