package node

import (
	"context"
	"errors"
	"slices"
	"strings"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/segment/batch"
	"spoor/server"
	"spoor/server/analytics/flags"
)

// KnowsID implements flags.Persons.
func (b *Backend) KnowsID(id string) (asUser, asAnonymous bool) { return b.db.KnowsID([]byte(id)) }

// FindPerson implements flags.Persons.
func (b *Backend) FindPerson(userID, anonymousID string, paths []string) (flags.Person, bool) {
	number, firstID, isKnown := b.db.PersonOf([]byte(userID), []byte(anonymousID))
	if !isKnown {
		return flags.Person{}, false
	}
	return flags.Person{Number: number, FirstID: string(firstID), Traits: b.db.TraitsAt(number, paths)}, true
}

// Assign implements flags.Persons.
func (b *Backend) Assign(ctx context.Context, userID, anonymousID string, variants map[string]string) error {
	call := person.IdentifyCall{}
	if userID != "" {
		call.UserID = []byte(userID)
	}
	if anonymousID != "" {
		call.AnonymousID = []byte(anonymousID)
	}
	for experiment, variant := range variants {
		call.Traits = append(call.Traits, event.Leaf{Path: flags.AssignmentPath(experiment), Kind: batch.KindString, Text: []byte(variant)})
	}
	slices.SortFunc(call.Traits, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	_, _, err := b.propose(ctx, engine.AssignEntry(call))
	if errors.Is(err, server.ErrOldNodes) {
		return nil // nobody is in an experiment until all nodes are upgraded
	}
	return err
}

// MembersOf implements flags.Persons.
func (b *Backend) MembersOf(ctx context.Context, cohort *parser.InCohort) (*query.Cohort, error) {
	members, err := b.query.MembersOf(ctx, cohort)
	if err != nil {
		return nil, b.readFailure(err)
	}
	return members, nil
}
