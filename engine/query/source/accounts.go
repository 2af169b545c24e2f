package source

import (
	"fmt"

	"spoor/engine"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/index"
)

// accounts are the persons with the same value of a trait, such as a company. For queries, they are one person:
// the first of them.
type accounts struct {
	*engine.Identity
	first []uint32 // by person, of the account; noAccount for none
	trait *scan.Trait
}

const noAccount = ^uint32(0)

func (x *Source) accounts(f *parser.Field) *accounts {
	t := x.trait(f)
	x.warnNoTrait(t, f)
	return &accounts{Identity: x.View.Identity, first: t.First(noAccount), trait: t}
}

// has reports whether a person belongs to an account.
func (a *accounts) has(person uint32) bool { return a.first[person] != noAccount }

// Person returns the first person of the account.
func (a *accounts) Person(person uint32) uint32 {
	if first := a.first[person]; first != noAccount {
		return first
	}
	return a.Identity.Person(person)
}

// members returns the persons of a set of accounts.
func (a *accounts) members(set index.Bits) index.Bits {
	out := index.NewBits(a.Persons())
	for p, first := range a.first {
		if first != noAccount && set.Has(first) {
			out.Set(a.Identity.Person(uint32(p)))
		}
	}
	return out
}

// Name returns the value of the trait.
func (a *accounts) Name(person uint32) string { return fmt.Sprint(a.trait.Value(person)) }
