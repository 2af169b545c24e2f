package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/segment/batch"
	"spoor/server"
)

// Identify implements server.Persons.
func (b *Backend) Identify(ctx context.Context, call *person.IdentifyCall) (linked bool, leftOut []string, index uint64,
	err error,
) {
	kept, leftOut := withoutReserved(call)
	result, index, err := b.propose(ctx, engine.IdentifyEntry(kept))
	if err != nil {
		return false, nil, 0, err
	}
	applied := result.Identify
	if len(applied) != 1 {
		return false, nil, 0, fmt.Errorf("apply an identify call: got %d results", len(applied))
	}
	if applied[0].Refused {
		return false, nil, 0, server.ErrErased
	}
	return applied[0].Linked, append(leftOut, applied[0].LeftOut...), index, nil
}

// IdentifyAll implements server.Persons. It ignores consent, which only SetConsent may change.
func (b *Backend) IdentifyAll(ctx context.Context,
	calls []person.IdentifyCall,
) (erased []int, index uint64, err error) {
	kept := make([]person.IdentifyCall, len(calls))
	for i := range calls {
		kept[i], _ = withoutReserved(&calls[i])
	}
	return b.RestorePersons(ctx, kept)
}

// RestorePersons is like IdentifyAll, but also restores consent.
func (b *Backend) RestorePersons(ctx context.Context,
	calls []person.IdentifyCall,
) (erased []int, index uint64, err error) {
	result, index, err := b.propose(ctx, engine.IdentifyEntry(calls...))
	if err != nil {
		return nil, 0, err
	}
	applied := result.Identify
	if len(applied) != len(calls) {
		return nil, 0, fmt.Errorf("apply %d identify calls: got %d results", len(calls), len(applied))
	}
	for i := range applied {
		if applied[i].Refused {
			erased = append(erased, i)
		}
	}
	return erased, index, nil
}

// Person implements server.Persons.
func (b *Backend) Person(id string) (p server.Person, found bool) {
	identity := b.db.Persons()
	number, ok := identity.Find(id)
	if !ok {
		return p, false
	}
	userID, anonymousIDs := identity.IDs(number, server.MaxListedIDs)
	p = server.Person{
		Name: identity.Name(number), AnonymousIDs: []string{},
		Traits: event.AppendObject(nil, identity.Traits(number)),
	}
	if userID != nil {
		text := string(userID)
		p.UserID = &text
	}
	for _, id := range anonymousIDs {
		p.AnonymousIDs = append(p.AnonymousIDs, string(id))
	}
	return p, true
}

// SetConsent implements governance.Consents.
func (b *Backend) SetConsent(ctx context.Context, id string, anonymous bool, received int64,
	purposes map[string]bool,
) (index uint64, err error) {
	call := person.IdentifyCall{UserID: []byte(id), Time: received}
	if anonymous || isOnlyAnonymous(b.db.Identity(), id) {
		call = person.IdentifyCall{AnonymousID: []byte(id), Time: received}
	}
	for name, granted := range purposes {
		call.Traits = append(call.Traits, event.Leaf{
			Path: batch.JoinPath(person.ConsentTrait, name),
			Kind: batch.KindBool, Bool: granted,
		})
	}
	slices.SortFunc(call.Traits, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	if len(call.Traits) == 0 { // removes the consent
		call.Traits = []event.Leaf{{Path: person.ConsentTrait, Kind: batch.KindJSON, Text: []byte("{}")}}
	}
	_, index, err = b.propose(ctx, engine.IdentifyEntry(call))
	return index, err
}

// isOnlyAnonymous reports whether an ID is known as an anonymousId, but not as a userId.
func isOnlyAnonymous(identity *engine.Identity, id string) bool {
	const all = 1 << 20
	number, ok := identity.Find(id)
	if !ok {
		return false
	}
	userID, anonymousIDs := identity.IDs(number, all)
	return string(userID) != id && slices.ContainsFunc(anonymousIDs, func(a []byte) bool { return string(a) == id })
}

// Consent implements governance.Consents.
func (b *Backend) Consent(userID, anonymousID []byte, purpose string) (granted, known bool) {
	return b.db.Consent(userID, anonymousID, batch.JoinPath(person.ConsentTrait, purpose))
}

// ConsentsOf implements governance.Consents.
func (b *Backend) ConsentsOf(id string) (purposes map[string]bool, found bool) {
	identity := b.db.Identity()
	number, ok := identity.Find(id)
	if !ok {
		return nil, false
	}
	unescape := strings.NewReplacer(`\.`, ".", `\\`, `\`)
	purposes = map[string]bool{}
	for _, trait := range identity.Traits(number) {
		name, isConsent := strings.CutPrefix(trait.Path, person.ConsentTrait+".")
		if isConsent && trait.Kind == batch.KindBool {
			purposes[unescape.Replace(name)] = trait.Bool
		}
	}
	return purposes, true
}

// withoutReserved removes the traits from a call that only SetConsent and Assign may set.
func withoutReserved(call *person.IdentifyCall) (kept person.IdentifyCall, leftOut []string) {
	isReserved := func(trait event.Leaf) bool {
		isConsent := trait.Path == person.ConsentTrait || strings.HasPrefix(trait.Path, person.ConsentTrait+".")
		if !isConsent && !strings.HasPrefix(trait.Path, person.AssignmentPrefix) {
			return false
		}
		name := batch.SplitPath(trait.Path)[0]
		if !slices.Contains(leftOut, name) {
			leftOut = append(leftOut, name)
		}
		return true
	}
	kept = *call
	kept.Traits = slices.DeleteFunc(slices.Clone(call.Traits), isReserved)
	return kept, leftOut
}

// SharedUsers implements server.Persons.
func (b *Backend) SharedUsers() []person.SharedUser { return b.db.SharedUsers() }
