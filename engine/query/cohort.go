package query

import (
	"context"

	"spoor/engine"
	"spoor/engine/query/parser"
	"spoor/engine/query/source"
	"spoor/index"
)

// Cohort is the people of a saved cohort at one moment.
type Cohort struct {
	Members  index.Bits // persons as in Identity.Person
	Identity *engine.Identity
}

// Cohort returns the current members of a saved cohort.
func (e *Engine) Cohort(ctx context.Context, name string) (*Cohort, error) {
	return e.MembersOf(ctx, &parser.InCohort{Name: name})
}

// MembersOf returns the current members of a cohort as a condition names or defines it.
func (e *Engine) MembersOf(ctx context.Context, cohort *parser.InCohort) (*Cohort, error) {
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	q, err := parser.Parse("users of any") // only a frame for the cohort
	if err != nil {
		return nil, err
	}
	members, err := compute(ctx, e, q, view, e.now(), func(x *source.Source) (index.Bits, error) { return x.Cohort(cohort) })
	if err != nil {
		return nil, err
	}
	return &Cohort{members, view.Identity}, nil
}
