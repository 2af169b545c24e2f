package funnel

import (
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// sweepAndWalk applies the strategy of a funnel to a range of persons: it calls sweep for those who can be counted step by step, and
// then walk for the others. only has a bit for each of them; nil means all.
func (x *plan) sweepAndWalk(w *scan.Worker, sweep, walk func(only scan.Bits) error) error {
	if x.strategy.kind == sweepSteps {
		return sweep(nil)
	}
	if !x.strategy.sweepsOthers {
		return walk(nil)
	}
	swept, walked, err := x.splitPersons(w)
	if err != nil {
		return err
	}
	if err := sweep(swept); err != nil || walked.Count() == 0 {
		return err
	}
	return walk(walked)
}

// splitPersons returns the persons for whom a funnel is a plain one, and those who have an excluded event or two events at the same
// time. Those whom `never` leaves out are in neither set.
func (x *plan) splitPersons(w *scan.Worker) (swept, walked scan.Bits, err error) {
	walked, leftOut := source.NoPersons(w), source.NoPersons(w)
	for i, sel := range x.walk.voids {
		persons, times := walked, x.all
		if x.walk.never>>i&1 != 0 {
			persons, times.To = leftOut, min(times.To, x.To)
		}
		if err := x.MarkPersons(w, x.days, sel, times, persons); err != nil {
			return nil, nil, err
		}
	}
	if x.tiesMatter() {
		if err := x.markTies(w, walked); err != nil {
			return nil, nil, err
		}
	}
	swept = source.NoPersons(w)
	for i := range swept {
		walked[i] &^= leftOut[i]
		swept[i] = ^(walked[i] | leftOut[i])
	}
	return swept, walked, nil
}

// tiesMatter reports whether a sweep cannot count persons who have two events of the funnel at the same time.
func (x *plan) tiesMatter() bool { return !distinctSteps(x.Query.Funnel) || x.groupsSeveralNames() }

// markTies adds the persons to a set who have two events with the names of steps at the same time. It ignores conditions, which
// take longer to evaluate than they would save.
func (x *plan) markTies(w *scan.Worker, persons scan.Bits) error {
	names := &source.Selection{}
	for _, sel := range x.sels {
		for _, a := range sel.Alternatives {
			names.Alternatives = append(names.Alternatives, source.Alternative{Any: a.Any, Name: a.Name})
		}
	}
	return x.EachKeys(w, x.days, names, x.all, func(_ int32, keys []uint64) {
		for i := 1; i < len(keys); i++ {
			if keys[i] == keys[i-1] {
				persons.Set(int(segment.KeyPerson(keys[i]) - w.Persons.Lo))
			}
		}
	})
}
