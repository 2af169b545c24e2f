package feature

import (
	"slices"
	"strings"

	"spoor/engine/event"
	"spoor/engine/person"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// Cohort is a `users` query whose members are known from their own events and traits.
type Cohort struct {
	Name string
	*parser.Membership
	meets func(traits []event.Leaf) bool
}

// NewCohort returns the cohort of a query. ok is false if it depends on anything else.
func NewCohort(name string, q *parser.Query) (c *Cohort, ok bool) {
	m, ok := q.Membership()
	if !ok {
		return nil, false
	}
	compiler := scan.Compiler{Location: m.Count.Location(), Coerce: true}
	meets, err := scan.Predicate(m.Traits, func(e parser.Expr) (func([]event.Leaf) bool, error) {
		field, test, negated := compiler.Test(e)
		path := person.TraitPath(field.Path)
		return func(traits []event.Leaf) bool {
			return negated != slices.ContainsFunc(traits, func(own event.Leaf) bool { // an object has its members below its path
				return own.Path == path && test.Accepts(&own) || test.Object && strings.HasPrefix(own.Path, path+".")
			})
		}, nil
	})
	return &Cohort{Name: name, Membership: m, meets: meets}, err == nil
}

// has reports whether a person is a member.
func (c *Cohort) has(traits []event.Leaf, count, any int64) bool {
	return c.Has(count, any) && c.meets(traits)
}
