// Package stickiness counts in how many periods each person was active.
package stickiness

import (
	"spoor/engine/query/budget"
	"spoor/engine/query/kinds"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
)

// Result is the result of a stickiness.
type Result struct {
	result.Common
	Every string `json:"every"`
	Days  []Day  `json:"days"` // up to the number of periods that have begun
	// InProgress marks a last period that is not over, so that the numbers can still change.
	InProgress bool     `json:"in_progress,omitempty"`
	By         []string `json:"by,omitempty"`
	Groups     []Group  `json:"groups,omitempty"`
}

// Group is the stickiness of one group. The first event of a person in the range decides their group.
type Group struct {
	Key   []any `json:"key"`
	Other bool  `json:"other,omitempty"`
	Days  []Day `json:"days"`
}

// Day is how many persons did it in exactly so many periods.
type Day struct {
	Periods int `json:"periods"`
	Users   int `json:"users"`

	hidden result.HiddenNumbers // only users
}

// Kind runs `stickiness` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	of      *source.Selection
	periods *source.Periods
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	if x.of, err = x.Select(&x.Query.Stickiness.Of); err == nil {
		x.periods, err = x.Periods()
	}
	return x, err
}

type partial struct {
	Active []uint32 // by person: the number of periods
	Groups *source.PersonGroups
}

func (x *plan) Partial() (*partial, error) {
	sets, err := x.PersonSets(x.of, x.Times(), x.periods)
	if err != nil {
		return nil, err
	}
	p := &partial{Active: budget.Make[uint32](x.Memory, x.Units.Persons(), budget.Persons)}
	for _, set := range sets[:x.Begun(x.periods)] {
		for _, person := range set.AppendOrdinals(nil) {
			p.Active[person]++
		}
	}
	p.Groups, err = x.FirstGroups(x.of, x.Times(), x.OnePeriod(), func(person uint32, _ int) bool { return p.Active[person] > 0 })
	return p, err
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{Active: make([]uint32, x.Units.Persons())}
	for _, p := range parts {
		for person, n := range p.Active {
			sum.Active[person] += n
		}
		sum.Groups = sum.Groups.Merge(p.Groups)
	}
	return sum
}

func (x *plan) Finish(p *partial) (*Result, error) {
	a := &Result{
		Every: x.Query.Every.String(), Days: newStickinessDays(x.Begun(x.periods)),
		InProgress: x.InProgress(x.periods, x.periods.Len()-1),
	}
	for _, n := range p.Active {
		if n > 0 {
			a.Days[n-1].Users++
		}
	}
	if p.Groups != nil {
		x.stickinessGroups(a, p.Groups, p.Active)
	}
	return a, nil
}

func newStickinessDays(n int) []Day {
	days := make([]Day, n)
	for i := range days {
		days[i].Periods = i + 1
	}
	return days
}

// stickinessGroups adds the groups. periods is the number of periods in which each person was active.
func (x *plan) stickinessGroups(a *Result, found *source.PersonGroups, periods []uint32) {
	for _, m := range found.Members[0] {
		found.Groups.List[m.Group].Persons++
	}
	listed, place := x.ListPersonGroups(found)
	a.By = x.ByNames()
	x.Memory.Reserve(budget.SizeOf[Day](len(listed)*len(a.Days)), budget.Cells)
	for _, g := range listed {
		a.Groups = append(a.Groups, Group{Key: g.Key, Other: g.Other, Days: newStickinessDays(len(a.Days))})
	}
	for _, m := range found.Members[0] {
		a.Groups[place[m.Group]].Days[periods[m.Person]-1].Users++
	}
}

// MarshalJSON implements json.Marshaler.
func (d Day) MarshalJSON() ([]byte, error) {
	type day Day
	if d.hidden == 0 {
		return result.Encode(day(d))
	}
	return result.Encode(struct {
		day
		Users *int `json:"users"`
	}{day: day(d)})
}

// Hide implements kinds.Hider.
func (x *plan) Hide(a *Result) (isVisible bool) {
	for i := range a.Days {
		x.HideFigures([]*result.Figure{result.CountFigure(&a.Days[i].Users, &a.Days[i].hidden, 0)})
		isVisible = isVisible || a.Days[i].Users > 0
		var line []*result.Figure
		for g := range a.Groups {
			line = append(line, result.CountFigure(&a.Groups[g].Days[i].Users, &a.Groups[g].Days[i].hidden, 0))
		}
		x.HideFigures(line)
	}
	return isVisible
}
