// Package kinds has the contract for a kind of query, and runs queries by it. Each kind is a package below this one.
package kinds

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"errors"
	"fmt"
	"slices"

	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// Plan computes one query. P is its partial result, and R its result.
//
// All events of a person are in one range of persons. So ranges can be computed independently, on one node or on several:
//
//	plan → Partial of [0, a)  ─┐
//	plan → Partial of [a, b)  ─┼─ serialize → plan → Merge → Finish
//	plan → Partial of [b, n)  ─┘
//
// On a single node, one Partial covers all persons and goes straight to Finish. The contract:
//
//   - The function that makes the plan compiles every selection and refuses what cannot run. It may be called for the same
//     query on several nodes, whose views have the same log index. They then number persons in the same way.
//   - Partial reads the events of Source.Persons, on as many cores as it likes. The source hides all others.
//   - Merge combines the partial results of ranges that do not overlap, given in any order, and may reuse their memory.
//     What Finish makes of it does not depend on the ranges, up to rounding.
//   - The exported fields of P are the whole partial result. It is serialized with encoding/gob, which turns empty slices
//     into nil and drops pointers to zeros. A decoded P always goes through Merge.
//   - Finish reads no events. Only it may apply `limit` to groups, because a group can be small in each range and large in all.
type Plan[P any, R result.Result] interface {
	Partial() (*P, error)
	Merge(parts []*P) *P
	Finish(whole *P) (R, error)
}

// Refiner is a Plan that may need a second round over the events, because what it computes depends on the merged result of the first.
// Merge then gets the partial results of both rounds.
type Refiner[P any] interface {
	// IsEnough reports whether Finish can do with the first round.
	IsEnough(whole *P) bool
	// Refine is Partial for the second round. It must not change whole.
	Refine(whole *P) (*P, error)
}

// ErrSecondRound says that a query needs a second round: call Partial again for each range, with all partial results of the
// first round, and then Finish with those of both.
var ErrSecondRound = errors.New("the query needs a second round of partial results")

// Comparer is a Plan that supports `compare` by running a second time, for the earlier range.
type Comparer[R result.Result] interface {
	Compare(now, earlier R, times result.TimeRange)
}

// Hider is a Plan that can hide numbers about fewer than Source.Least persons. It reports whether anything is left. A kind
// without it is refused to everybody who must not see such numbers.
type Hider[R result.Result] interface {
	Hide(finished R) (isVisible bool)
}

// Kind runs the queries of one kind.
type Kind interface {
	// Run computes the result.
	Run(x *source.Source) (result.Result, error)
	// Partial computes the serialized partial result of x.Persons. first is nil, unless Finish has returned ErrSecondRound.
	Partial(x *source.Source, first [][]byte) ([]byte, error)
	// Finish computes the result from partial ones that together cover each person once.
	Finish(x *source.Source, partials [][]byte) (result.Result, error)
}

// Define returns the kind whose queries newPlan plans.
func Define[P any, R result.Result, T Plan[P, R]](newPlan func(x *source.Source) (T, error)) Kind {
	return definition[P, R, T](newPlan)
}

type definition[P any, R result.Result, T Plan[P, R]] func(x *source.Source) (T, error)

// envelope is a serialized partial result. It is never stored, and only nodes with the same format can exchange it.
type envelope[P any] struct {
	Format   int
	Query    string // with absolute times
	Index    uint64 // of the view
	Persons  scan.Persons
	IsSecond bool // round
	Partials []*P // one for each plan
	Warnings []string
}

// format must change with the partial result of any kind or aggregate.
const format = 2

// plans returns the plan of the query and, for a Comparer, that of the earlier range.
func (d definition[P, R, T]) plans(x *source.Source) (plans []T, earlier result.TimeRange, err error) {
	plan, err := d(x)
	if _, hides := any(plan).(Hider[R]); err == nil && !hides {
		err = x.Refuse("part of this kind of query", "use trend, top, funnel, retention, sessions, paths, attribution, lifecycle or stickiness")
	}
	if _, compares := any(plan).(Comparer[R]); err != nil || !compares || x.Query.Comparison == nil {
		return []T{plan}, earlier, err
	}
	previous, earlier := x.Previous()
	other, err := d(previous)
	return []T{plan, other}, earlier, err
}

func (d definition[P, R, T]) Run(x *source.Source) (result.Result, error) {
	return d.finish(x, func(_ int, plan T) (*P, error) {
		first, err := plan.Partial()
		refiner, refines := any(plan).(Refiner[P])
		if err != nil || !refines || refiner.IsEnough(first) {
			return first, err
		}
		second, err := refiner.Refine(first)
		if err != nil {
			return nil, err
		}
		return plan.Merge([]*P{first, second}), nil
	})
}

func (d definition[P, R, T]) Partial(x *source.Source, first [][]byte) ([]byte, error) {
	known, err := decode[P](x, first)
	if err != nil {
		return nil, err
	}
	plans, _, err := d.plans(x)
	e := envelope[P]{Format: format, Query: x.Query.Resolved(x.Now), Index: x.View.AppliedIndex, Persons: x.Persons, Partials: make([]*P, len(plans))}
	e.IsSecond = first != nil
	for i := 0; err == nil && i < len(plans); i++ {
		if refiner, refines := any(plans[i]).(Refiner[P]); refines && e.IsSecond {
			e.Partials[i], err = refiner.Refine(plans[i].Merge(partialsOf(known, i)))
		} else {
			e.Partials[i], err = plans[i].Partial()
		}
	}
	if err = cmp.Or(err, x.TraitErr()); err != nil {
		return nil, err
	}
	e.Warnings = x.Warned()
	var b bytes.Buffer
	if err := gob.NewEncoder(&b).Encode(e); err != nil {
		return nil, fmt.Errorf("encode a partial result: %w", err)
	}
	return b.Bytes(), nil
}

func (d definition[P, R, T]) Finish(x *source.Source, partials [][]byte) (result.Result, error) {
	all, err := decode[P](x, partials)
	if err != nil {
		return nil, err
	}
	hasSecond := slices.ContainsFunc(all, func(e envelope[P]) bool { return e.IsSecond })
	if !covers(all, false, x.Persons) || hasSecond && !covers(all, true, x.Persons) {
		return nil, errors.New("the partial results do not cover each person once")
	}
	return d.finish(x, func(i int, plan T) (*P, error) {
		for _, e := range all {
			for _, w := range e.Warnings {
				x.Warn("%s", w)
			}
		}
		whole := plan.Merge(partialsOf(all, i))
		if refiner, refines := any(plan).(Refiner[P]); refines && !hasSecond && !refiner.IsEnough(whole) {
			return nil, ErrSecondRound
		}
		return whole, nil
	})
}

// decode reads partial results, which must be of the query and the view of x.
func decode[P any](x *source.Source, partials [][]byte) ([]envelope[P], error) {
	all := make([]envelope[P], len(partials))
	for i := range all {
		e := &all[i]
		if err := gob.NewDecoder(bytes.NewReader(partials[i])).Decode(e); err != nil {
			return nil, fmt.Errorf("decode a partial result: %w", err)
		}
		if e.Format != format || e.Query != x.Query.Resolved(x.Now) || e.Index != x.View.AppliedIndex {
			return nil, fmt.Errorf("a partial result is of another query or view: format %d, log index %d, %s", e.Format, e.Index, e.Query)
		}
	}
	return all, nil
}

// partialsOf returns what each range has found for one of the plans.
func partialsOf[P any](all []envelope[P], plan int) (parts []*P) {
	for _, e := range all {
		parts = append(parts, e.Partials[plan])
	}
	return parts
}

// covers reports whether the ranges of one round are all persons, without gaps or overlaps.
func covers[P any](all []envelope[P], isSecond bool, persons scan.Persons) bool {
	round := slices.DeleteFunc(slices.Clone(all), func(e envelope[P]) bool { return e.IsSecond != isSecond })
	slices.SortFunc(round, func(a, b envelope[P]) int {
		return cmp.Or(cmp.Compare(a.Persons.Lo, b.Persons.Lo), cmp.Compare(a.Persons.Hi, b.Persons.Hi))
	})
	next := persons.Lo
	for _, e := range round {
		if e.Persons.Lo != next {
			return false
		}
		next = e.Persons.Hi
	}
	return len(round) > 0 && next == persons.Hi
}

// finish plans the query, and makes its result of what whole returns for each plan.
func (d definition[P, R, T]) finish(x *source.Source, whole func(i int, plan T) (*P, error)) (result.Result, error) {
	plans, earlier, err := d.plans(x)
	results := make([]R, len(plans))
	for i := 0; err == nil && i < len(plans); i++ {
		var p *P
		if p, err = whole(i, plans[i]); err == nil {
			results[i], err = plans[i].Finish(p)
		}
	}
	if err = cmp.Or(err, x.TraitErr()); err != nil {
		return nil, err
	}
	if len(plans) > 1 {
		any(plans[0]).(Comparer[R]).Compare(results[0], results[1], earlier)
	}
	if x.Least > 0 {
		if !any(plans[0]).(Hider[R]).Hide(results[0]) { // 0 persons and 1 look the same
			return nil, result.Errorf(result.ErrSmallGroup, "this is about fewer than %d people, or each part of it is, so you do not see it", x.Least)
		}
		x.Hidden.FewerThan = x.Least
		result.CommonOf(results[0]).SmallGroups = new(x.Hidden) // a copy: a cached result must not hold the source
	}
	return results[0], nil
}
