package query

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"time"

	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// ResultCell selects one number in the result of a funnel or a retention.
type ResultCell struct {
	Step   int    // of a funnel: the step, from 1
	Lost   bool   // of a funnel: those who did not reach the next required step
	Group  []any  // of a funnel: the key of a group; nil for all
	Cohort int    // of a retention: the row, from 0
	Column int    // of a retention: the column, from 0; -1 for the whole cohort
	Limit  int    // number of people to list
	After  string // last name of the previous page
}

// errCell is the code of a cell that the result does not have.
const errCell = "bad_place"

// Persons lists the people behind one number of a funnel or a retention, by name.
func (e *Engine) Persons(ctx context.Context, q *parser.Query, at ResultCell) (*UsersResult, error) {
	start := time.Now()
	if q.Kind == parser.KindFunnel {
		plain := *q
		plain.Every = parser.Interval{} // it does not change who is in a step
		if at.Group == nil {
			plain.By = nil
		}
		q = &plain
	}
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	x, err := e.newExec(ctx, q, view)
	if err != nil {
		return nil, err
	}
	defer e.begin(x, "")()
	var found *cellPersons
	switch q.Kind {
	case parser.KindFunnel:
		found, err = x.funnelPersons(at)
	case parser.KindRetention:
		found, err = x.cohortPersons(at)
	default:
		err = failf(errCell, "people can be listed for funnels and retentions, not for a %s query", q.Kind)
	}
	if err = cmp.Or(err, x.traits.err); err != nil {
		return nil, err
	}
	a := &UsersResult{Count: found.count}
	var more bool
	if a.Users, more = found.page.Names(); more {
		a.Next = &a.Users[len(a.Users)-1]
	}
	a.Kind = parser.KindUsers.String()
	a.Query = q.Resolved(x.now)
	a.Warnings = x.warnings
	a.Stats = x.statistics(start)
	a.AsOf, err = x.asOf()
	return a, err
}

// cellPersons collects the people of a cell: their number, and one page of names.
type cellPersons struct {
	x     *exec
	count int
	last  uint32 // latest person
	page  kernel.NamePage
}

func (x *exec) cellPersons(at ResultCell) *cellPersons {
	return &cellPersons{x: x, page: kernel.NamePage{Limit: at.Limit, After: at.After}}
}

// add adds a person. Repeated calls for one person must follow each other.
func (p *cellPersons) add(person uint32) {
	if p.count > 0 && p.last == person {
		return
	}
	p.count, p.last = p.count+1, person
	p.page.Add(p.x.units.Name(person))
}

func (x *exec) funnelPersons(at ResultCell) (*cellPersons, error) {
	f := x.q.Funnel
	if at.Step < 1 || at.Step > len(f.Steps) || at.Lost && at.Step == len(f.Steps) {
		return nil, failf(errCell, "the funnel has %d steps, and nobody drops off after the last one", len(f.Steps))
	}
	if at.Group != nil && len(at.Group) != len(x.q.By) {
		return nil, failf(errCell, "expected %d values for the group, one for each field of the breakdown", len(x.q.By))
	}
	group, err := json.Marshal(at.Group)
	if err != nil {
		return nil, err
	}
	pl, err := x.planFunnel()
	if err != nil {
		return nil, err
	}
	found := make([]*cellPersons, len(pl.ranges))
	err = x.parallel(pl.ranges, func(i int, w *scan.Worker) error {
		found[i] = x.cellPersons(at)
		cell := &funnelCell{cellPersons: found[i], at: at, group: group, plan: pl, groups: scan.NewTuples(len(x.q.By))}
		return x.sweepAndWalk(w, pl,
			func(only scan.Bits) error { return cell.sweep(w, only) },
			func(only scan.Bits) error { return cell.walk(w, only) })
	})
	sum := x.cellPersons(at)
	for _, p := range found {
		if p != nil {
			sum.count += p.count
			sum.page.Merge(&p.page)
		}
	}
	return sum, err
}

// funnelCell finds the people of a step in one range of persons.
type funnelCell struct {
	*cellPersons
	at     ResultCell
	group  []byte // at.Group as JSON
	plan   *funnelPlan
	groups *scan.Tuples
	wanted []bool // by number in groups
}

func (c *funnelCell) sweep(w *scan.Worker, only scan.Bits) error {
	return c.x.sweep(w, c.plan, only, c.groups, func(k *kernel.Funnel) error {
		k.Reached(c.at.Step-1, c.at.Lost, c.addIfInGroup)
		return nil
	})
}

func (c *funnelCell) walk(w *scan.Worker, only scan.Bits) error {
	p := &funnelPart{groups: c.groups, who: func(person uint32, o *outcome) {
		hasReached := o.reached>>(c.at.Step-1)&1 != 0
		if hasReached && !(c.at.Lost && c.x.wentOn(o, c.at.Step)) {
			c.addIfInGroup(person, o.group)
		}
	}}
	return c.plan.walk.run(w, c.plan.days, c.plan.all, only, p)
}

func (c *funnelCell) addIfInGroup(person, group uint32) {
	if c.at.Group == nil {
		c.add(person)
		return
	}
	for next := len(c.wanted); next <= int(group); next++ {
		key, err := json.Marshal(c.groups.Values(uint32(next)))
		c.wanted = append(c.wanted, err == nil && bytes.Equal(key, c.group)) // what has no JSON cannot be asked for
	}
	if c.wanted[group] {
		c.add(person)
	}
}

// wentOn reports whether a unit reached the next required step after step, which counts from 1.
func (x *exec) wentOn(o *outcome, step int) bool {
	for steps := x.q.Funnel.Steps; step < len(steps)-1 && steps[step].Optional; step++ {
	}
	return o.reached>>step&1 != 0
}

func (x *exec) cohortPersons(at ResultCell) (*cellPersons, error) {
	sets, err := x.findCohorts()
	if err != nil {
		return nil, err
	}
	columns := x.q.Retention.Columns()
	if at.Cohort < 0 || at.Cohort >= sets.periods.Len() || at.Column < -1 || at.Column >= len(columns) {
		return nil, failf(errCell, "the retention has %d cohorts and %d columns, both counted from 0",
			sets.periods.Len(), len(columns))
	}
	cohort := clone(sets.started[at.Cohort])
	if at.Column >= 0 {
		column := columns[at.Column]
		if x.q.Retention.Rolling {
			column.To = x.q.Retention.Periods - 1
		}
		cohort.And(x.cameBack(sets, at.Cohort, column.From, column.To))
	}
	found := x.cellPersons(at)
	for _, person := range cohort.AppendOrdinals(nil) {
		found.add(person)
	}
	return found, nil
}
