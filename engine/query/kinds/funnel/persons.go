package funnel

import (
	"encoding/json"
	"slices"

	"spoor/engine/query/kernel"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// Persons finds the persons behind one number of a funnel.
func Persons(src *source.Source, at result.Cell) (*source.CellPersons, error) {
	x, err := newPlan(src)
	if err != nil {
		return nil, err
	}
	f := x.Query.Funnel
	if at.Step < 1 || at.Step > len(f.Steps) || at.Lost && at.Step == len(f.Steps) {
		return nil, result.Errorf(result.ErrCell, "the funnel has %d steps, and nobody drops off after the last one", len(f.Steps))
	}
	if at.Other && len(x.Query.By) == 0 {
		return nil, result.Errorf(result.ErrCell, "the funnel has no breakdown, so there is no group for all others")
	}
	if at.Group != nil && len(at.Group) != len(x.Query.By) {
		return nil, result.Errorf(result.ErrCell, "expected %d values for the group, one for each field of the breakdown", len(x.Query.By))
	}
	keys, err := x.keysOf(at)
	if err != nil {
		return nil, err
	}
	ranges, err := x.funnelRanges()
	if err != nil {
		return nil, err
	}
	found := make([]*source.CellPersons, len(ranges))
	err = x.Parallel(ranges, func(i int, w *scan.Worker) error {
		found[i] = x.CellPersons(at)
		cell := &cell{CellPersons: found[i], at: at, keys: keys, x: x, groups: x.NewTuples(len(x.Query.By))}
		return x.sweepAndWalk(w,
			func(only scan.Bits) error { return cell.sweep(w, only) },
			func(only scan.Bits) error { return cell.walk(w, only) })
	})
	sum := x.CellPersons(at)
	for _, p := range found {
		if p != nil {
			sum.Count += p.Count
			sum.Page.Merge(&p.Page)
		}
	}
	return sum, err
}

// keysOf returns the key of a cell's group as JSON or, for "other", the keys of all listed groups.
func (x *plan) keysOf(at result.Cell) (map[string]bool, error) {
	groups := []Group{{Key: at.Group}}
	if at.Other {
		whole, err := x.Partial()
		if err != nil {
			return nil, err
		}
		a, _ := x.Finish(whole) // it has no error
		groups = slices.DeleteFunc(a.Groups, func(g Group) bool { return g.Other })
	}
	keys := map[string]bool{}
	for _, g := range groups {
		key, err := json.Marshal(g.Key)
		if err != nil {
			return nil, err
		}
		keys[string(key)] = true
	}
	return keys, nil
}

// cell finds the persons of a step in one range of persons.
type cell struct {
	*source.CellPersons
	at     result.Cell
	keys   map[string]bool // see keysOf
	x      *plan
	groups *scan.Tuples
	wanted []bool // by number in groups
}

func (c *cell) sweep(w *scan.Worker, only scan.Bits) error {
	return c.x.sweep(w, only, c.groups, func(k *kernel.Funnel) error {
		k.Reached(c.at.Step-1, c.at.Lost, c.addIfInGroup)
		return nil
	})
}

func (c *cell) walk(w *scan.Worker, only scan.Bits) error {
	p := &partial{groups: c.groups, memory: w.Memory, who: func(person uint32, o *outcome) {
		hasReached := o.reached>>(c.at.Step-1)&1 != 0
		if hasReached && !(c.at.Lost && c.x.wentOn(o, c.at.Step)) {
			c.addIfInGroup(person, o.group)
		}
	}}
	return c.x.walk.run(w, c.x.days, c.x.all, only, p)
}

func (c *cell) addIfInGroup(person, group uint32) {
	if c.at.Group == nil && !c.at.Other {
		c.Add(person)
		return
	}
	for next := len(c.wanted); next <= int(group); next++ {
		key, err := json.Marshal(c.groups.Values(uint32(next)))
		c.wanted = append(c.wanted, (err == nil && c.keys[string(key)]) != c.at.Other) // what has no JSON cannot be asked for
	}
	if c.wanted[group] {
		c.Add(person)
	}
}

// wentOn reports whether a unit reached the next required step after step, which counts from 1.
func (x *plan) wentOn(o *outcome, step int) bool {
	for steps := x.Query.Funnel.Steps; step < len(steps)-1 && steps[step].Optional; step++ {
	}
	return o.reached>>step&1 != 0
}
