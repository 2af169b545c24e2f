package query

import (
	"spoor/engine/query/scan"
	"spoor/segment"
)

// sweepAndWalk applies the strategy of a funnel to a range of persons: it calls sweep for those who can be counted step by step, and
// then walk for the others. only has a bit for each of them; nil means all.
func (x *exec) sweepAndWalk(w *scan.Worker, pl *funnelPlan, sweep, walk func(only scan.Bits) error) error {
	if pl.strategy.kind == sweepSteps {
		return sweep(nil)
	}
	if !pl.strategy.sweepsOthers {
		return walk(nil)
	}
	swept, walked, err := x.splitPeople(w, pl)
	if err != nil {
		return err
	}
	if err := sweep(swept); err != nil || walked.Count() == 0 {
		return err
	}
	return walk(walked)
}

// splitPeople returns the people for whom a funnel is a plain one, and those who have an excluded event or two events at the same
// time. Those whom `never` leaves out are in neither set.
func (x *exec) splitPeople(w *scan.Worker, pl *funnelPlan) (swept, walked scan.Bits, err error) {
	walked, leftOut := noPeople(w), noPeople(w)
	for i, sel := range pl.walk.voids {
		people, times := walked, pl.all
		if pl.walk.never>>i&1 != 0 {
			people, times.To = leftOut, min(times.To, x.to)
		}
		if err := x.markPeople(w, pl.days, sel, times, people); err != nil {
			return nil, nil, err
		}
	}
	if x.tiesMatter() {
		if err := x.markTies(w, pl, walked); err != nil {
			return nil, nil, err
		}
	}
	swept = noPeople(w)
	for i := range swept {
		walked[i] &^= leftOut[i]
		swept[i] = ^(walked[i] | leftOut[i])
	}
	return swept, walked, nil
}

// tiesMatter reports whether a sweep cannot count people who have two events of the funnel at the same time.
func (x *exec) tiesMatter() bool { return !distinctSteps(x.q.Funnel) || x.groupsSeveralNames() }

// markTies adds the people to a set who have two events with the names of steps at the same time. It ignores conditions, which
// take longer to evaluate than they would save.
func (x *exec) markTies(w *scan.Worker, pl *funnelPlan, people scan.Bits) error {
	names := &selection{}
	for _, sel := range pl.sels {
		for _, a := range sel.alts {
			names.alts = append(names.alts, alternative{any: a.any, name: a.name})
		}
	}
	return x.eachDayKeys(w, pl.days, names, pl.all, func(keys []uint64) {
		for i := 1; i < len(keys); i++ {
			if keys[i] == keys[i-1] {
				people.Set(int(segment.KeyPerson(keys[i]) - w.Persons.Lo))
			}
		}
	})
}
