// Package users lists the persons who did something, by the time of their first such event.
package users

import (
	"cmp"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kinds"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
)

// Result is the result of a `users` query.
type Result struct {
	result.Common
	Count int      `json:"count"`
	Users []string `json:"users"`
	Next  *string  `json:"next"`
}

// Kind runs `users` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	match source.UserMatch
	after *result.Cursor
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	if x.match, err = x.NewUserMatch(); err == nil {
		x.after, err = result.ParseCursor(x.Query.After)
	}
	return x, err
}

type partial struct {
	Count int
	Page  []entry // the first ones after the cursor, and one more than the limit if there are that many
}

type entry struct {
	First int64
	Name  string
}

func (x *plan) order(a, b entry) int {
	if x.Query.Newest {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(a.First, b.First), cmp.Compare(a.Name, b.Name))
}

func (x *plan) Partial() (*partial, error) {
	set, first, err := x.match.Run()
	if err != nil {
		return nil, err
	}
	// Looking up a name is slow, so times alone decide who can be on the page.
	x.Memory.Reserve(4*set.Count(), budget.Persons)
	persons := set.AppendOrdinals(nil)
	slices.SortFunc(persons, func(p, q uint32) int { return x.order(entry{First: first[p]}, entry{First: first[q]}) })
	p := &partial{Count: len(persons)}
	for _, person := range persons {
		e := entry{First: first[person]}
		if n := len(p.Page); n > x.Query.Limit && e.First != p.Page[n-1].First {
			break
		}
		if x.after != nil && x.order(e, entry{First: x.after.Time}) < 0 {
			continue
		}
		if e.Name = x.Units.Name(person); x.after == nil || x.order(e, entry{x.after.Time, string(x.after.ID)}) > 0 {
			x.Memory.Reserve(96+len(e.Name), budget.Result)
			p.Page = append(p.Page, e)
		}
	}
	return x.Merge([]*partial{p}), nil
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{}
	for _, p := range parts {
		sum.Count += p.Count
		sum.Page = append(sum.Page, p.Page...)
	}
	slices.SortFunc(sum.Page, x.order)
	sum.Page = sum.Page[:min(len(sum.Page), x.Query.Limit+1)]
	return sum
}

func (x *plan) Finish(p *partial) (*Result, error) {
	a := &Result{Count: p.Count, Users: []string{}}
	for i, e := range p.Page {
		if i == x.Query.Limit {
			a.Next = new(result.CursorOf(p.Page[i-1].First, []byte(p.Page[i-1].Name)))
			break
		}
		a.Users = append(a.Users, e.Name)
	}
	return a, nil
}
