// Package lifecycle divides the persons of each period into new, returning, resurrecting and dormant ones.
package lifecycle

import (
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kinds"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/index"
	"spoor/segment"
)

// Result is the result of a lifecycle.
type Result struct {
	result.Common
	Every  string   `json:"every"`
	Points []Point  `json:"points"`
	By     []string `json:"by,omitempty"`
	Groups []Group  `json:"groups,omitempty"`
}

// Group is the lifecycle of one group. The first event of a person in a period decides their group, and for
// dormant persons that in the period before.
type Group struct {
	Key    []any   `json:"key"`
	Other  bool    `json:"other,omitempty"`
	Points []Point `json:"points"`
}

// Point divides the persons of a period: New did it for the first time ever, Returning also in the
// previous period, Resurrecting after a break. Dormant did it in the previous period, but not in this one.
type Point struct {
	T            string `json:"t"`
	New          int    `json:"new"`
	Returning    int    `json:"returning"`
	Resurrecting int    `json:"resurrecting"`
	Dormant      int    `json:"dormant"`
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`

	hidden result.HiddenNumbers // in this order
}

// Kind runs `lifecycle` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	of      *source.Selection
	periods *source.Periods
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	if x.of, err = x.Select(&x.Query.Lifecycle.Of); err == nil {
		x.periods, err = x.Periods()
	}
	return x, err
}

// partial has sets of persons.
type partial struct {
	Active []index.Bits // in the part of each period that is in the range
	// Whole periods decide who is new, returning or dormant, even if the range cuts them. Only its end counts. Whole has
	// all earlier time, the period before the first, and then each period.
	Whole  []index.Bits
	Groups *source.PersonGroups // period 0 is the one before the first
}

func (x *plan) Partial() (p *partial, err error) {
	p = &partial{}
	if p.Active, err = x.PersonSets(x.of, x.Times(), x.periods); err != nil {
		return nil, err
	}
	last := x.Query.Every.Start(x.periods.Starts[0]-1, x.Location)
	begin := last - 1
	if len(x.Days) > 0 {
		begin = min(begin, int64(x.Days[0].Number)*segment.MicrosPerDay)
	}
	starts := append([]int64{begin, last}, x.periods.Starts...)
	if p.Whole, err = x.PersonSets(x.of, scan.Times{From: begin, To: x.To}, &source.Periods{Starts: starts}); err != nil {
		return nil, err
	}
	p.Groups, err = x.FirstGroups(x.of, scan.Times{From: last, To: x.To}, &source.Periods{Starts: starts[1:]}, func(uint32, int) bool { return true })
	return p, err
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{}
	for _, p := range parts {
		sum.Active = source.Union(sum.Active, p.Active)
		sum.Whole = source.Union(sum.Whole, p.Whole)
		sum.Groups = sum.Groups.Merge(p.Groups)
	}
	return sum
}

func (x *plan) Finish(all *partial) (*Result, error) {
	a := &Result{Every: x.Query.Every.String(), Points: []Point{}}
	b, past := x.periods, all.Whole
	before, previous := past[0], past[1]
	before.Or(previous)
	var groups *lifecycleGroups
	if all.Groups != nil {
		groups = x.newLifecycleGroups(a, all.Groups, all.Active, past[1:])
	}
	for i, active := range all.Active {
		p := Point{T: x.FormatLocal(b.Starts[i]), InProgress: x.InProgress(b, i)}
		fresh := slices.Clone(active)
		fresh.AndNot(before)
		p.New = fresh.Count()
		p.Returning = active.AndCount(previous)
		p.Resurrecting = active.Count() - p.New - p.Returning
		p.Dormant = previous.Count() - previous.AndCount(past[i+2])
		a.Points = append(a.Points, p)
		if groups != nil {
			groups.count(i, active, fresh, previous, past[i+2])
		}
		before.Or(past[i+2])
		previous = past[i+2]
	}
	return a, nil
}

// lifecycleGroups counts the persons of each group.
type lifecycleGroups struct {
	*source.PersonGroups // period 0 is the one before the first
	out                  *Result
	place                []int // of each group in out
}

// newLifecycleGroups lists the groups. whole has the persons of the period before the first, and of each period.
func (x *plan) newLifecycleGroups(a *Result, found *source.PersonGroups, active, whole []index.Bits) *lifecycleGroups {
	b := x.periods
	for period, m := range found.Each() {
		if period > 0 && active[period-1].Has(m.Person) {
			found.Groups.List[m.Group].Persons++
		}
		if period < len(active) && !whole[period+1].Has(m.Person) {
			found.Groups.List[m.Group].Gone++
		}
	}
	listed, place := x.ListPersonGroups(found)
	a.By = x.ByNames()
	x.Memory.Reserve(len(listed)*b.Len()*(budget.SizeOf[Point](1)+source.TimeBytes), budget.Cells)
	for _, g := range listed {
		group := Group{Key: g.Key, Other: g.Other, Points: make([]Point, b.Len())}
		for i := range group.Points {
			group.Points[i].T = x.FormatLocal(b.Starts[i])
			group.Points[i].InProgress = x.InProgress(b, i)
		}
		a.Groups = append(a.Groups, group)
	}
	return &lifecycleGroups{found, a, place}
}

// count divides the persons of period i. whole also has those who were only active in a part of it that the range cuts.
func (g *lifecycleGroups) count(i int, active, fresh, previous, whole index.Bits) {
	for _, m := range g.Members[i+1] {
		if !active.Has(m.Person) {
			continue
		}
		switch p := &g.out.Groups[g.place[m.Group]].Points[i]; {
		case fresh.Has(m.Person):
			p.New++
		case previous.Has(m.Person):
			p.Returning++
		default:
			p.Resurrecting++
		}
	}
	for _, m := range g.Members[i] {
		if !whole.Has(m.Person) {
			g.out.Groups[g.place[m.Group]].Points[i].Dormant++
		}
	}
}

// MarshalJSON implements json.Marshaler.
func (p Point) MarshalJSON() ([]byte, error) {
	type point Point
	if p.hidden == 0 {
		return result.Encode(point(p))
	}
	return result.Encode(struct {
		point
		New          *int `json:"new"`
		Returning    *int `json:"returning"`
		Resurrecting *int `json:"resurrecting"`
		Dormant      *int `json:"dormant"`
	}{point(p), result.Shown(p.hidden, 0, p.New), result.Shown(p.hidden, 1, p.Returning), result.Shown(p.hidden, 2, p.Resurrecting), result.Shown(p.hidden, 3, p.Dormant)})
}

// Hide implements kinds.Hider.
func (x *plan) Hide(a *Result) (isVisible bool) {
	kinds := []func(*Point) *int{
		func(p *Point) *int { return &p.New }, func(p *Point) *int { return &p.Returning },
		func(p *Point) *int { return &p.Resurrecting }, func(p *Point) *int { return &p.Dormant },
	}
	for i := range a.Points {
		for k, of := range kinds {
			n := of(&a.Points[i])
			x.HideFigures([]*result.Figure{result.CountFigure(n, &a.Points[i].hidden, k)})
			isVisible = isVisible || *n > 0
			var line []*result.Figure
			for g := range a.Groups {
				line = append(line, result.CountFigure(of(&a.Groups[g].Points[i]), &a.Groups[g].Points[i].hidden, k))
			}
			x.HideFigures(line)
		}
	}
	return isVisible
}
