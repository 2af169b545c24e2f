package funnel

import (
	"slices"

	"spoor/engine/query/parser"
)

// strategyChoice is how a funnel is computed.
type strategyChoice struct {
	kind   strategyKind
	reason string // why no faster strategy is exact
	// sweepsOthers: only persons with certain events need this strategy, and sweepSteps counts the others. See sweepAndWalk.
	sweepsOthers bool
}

type strategyKind int

const (
	// sweepSteps goes through the sorted rows of one step after the other (kernel.Funnel). It is the fastest, and holds
	// no events.
	sweepSteps strategyKind = iota
	// walkPersons gathers the events of each person and follows the best chain at each step (kernel.Chain).
	walkPersons
	// searchChains does the same, and tries all chains of a person where a worse one can become the best later
	// (kernel.Search).
	searchChains
)

var strategyNames = [...]string{
	sweepSteps: "step by step", walkPersons: "person by person",
	searchChains: "person by person, all chains",
}

// String describes the strategy in explain.
func (s strategyChoice) String() string {
	if s.sweepsOthers {
		return strategyNames[sweepSteps] + ", some people one by one: " + s.reason
	}
	return strategyNames[s.kind] + ": " + s.reason
}

// chooseStrategy returns the strategy of the first row that applies. It sweeps the others if all rows that apply allow it.
func (x *plan) chooseStrategy() strategyChoice {
	f := x.Query.Funnel
	optional := slices.ContainsFunc(f.Steps, func(s parser.Step) bool { return s.Optional })
	laterStep := slices.ContainsFunc(x.Query.By, func(by parser.ByField) bool { return by.Step != 1 })
	grouped := len(x.Query.By) > 0
	anyOrder := f.Order == parser.OrderAny

	byPerson := walkPersons
	if grouped && (!anyOrder || len(f.Steps) <= parser.MaxAnySteps) {
		byPerson = searchChains // of events with the same time, the breakdown reads the first of the counted chain
	}
	const everybody, some = false, true
	strategy := strategyChoice{kind: sweepSteps, reason: "no event can match two steps"}
	for _, row := range [...]struct {
		applies bool
		kind    strategyKind
		reason  string
		toSome  bool // whether persons without certain events are not affected
	}{
		{f.HasAll(), walkPersons, "the events of a step can happen in any order", everybody},
		{optional, searchChains, "a chain can skip optional steps", everybody},
		{f.Gaps != nil, searchChains, "a later event can be the one from which the next step is in time", everybody},
		{len(f.Excluding) > 0, searchChains, "exclusions end chains", some},
		{f.Order == parser.OrderStrict, searchChains, "no other event may happen between two steps", everybody},
		{anyOrder, byPerson, "steps can happen in any order", everybody},
		{f.Totals, byPerson, "a person can convert several times", everybody},
		{len(f.Holding) > 0, byPerson, "all steps must have the same value", everybody},
		{f.Per.Kind != parser.PerUser, byPerson, "it counts other units than people", everybody},
		{!x.Query.Every.IsZero(), byPerson, "each period is a funnel of its own", everybody},
		{laterStep, byPerson, "the breakdown reads a later step than the first", everybody},
		{x.groupsSeveralNames(), byPerson, "the breakdown reads events of several names", some},
		{!distinctSteps(f), byPerson, "one event can match two steps", some},
		{len(f.Never) > 0, byPerson, "some people are left out", some},
	} {
		if !row.applies {
			continue
		}
		if strategy.kind == sweepSteps {
			strategy = strategyChoice{row.kind, row.reason, true}
		}
		strategy.sweepsOthers = strategy.sweepsOthers && row.toSome
	}
	return strategy
}

// groupsSeveralNames reports whether a funnel has a breakdown, and events of several names in its first step.
func (x *plan) groupsSeveralNames() bool {
	first := x.Query.Funnel.Steps[0].Alternatives
	return len(x.Query.By) > 0 && (len(first) > 1 || first[0].Any)
}

// distinctSteps reports whether no event can match two steps.
func distinctSteps(f *parser.Funnel) bool {
	if len(f.Steps) == 1 {
		return true
	}
	stepOf := map[string]int{}
	for step := range f.Steps {
		for _, event := range f.Steps[step].Alternatives {
			if other, known := stepOf[event.Name]; event.Any || known && other != step {
				return false
			}
			stepOf[event.Name] = step
		}
	}
	return true
}
