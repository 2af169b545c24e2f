package funnel

import (
	"math/bits"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
)

// stepParts are the events of a funnel with steps such as `(a and b)`. In each order of the parts, it is a funnel of
// single events. A step is complete at the earliest time at which it is in any of them.
type stepParts struct {
	rules kernel.Rules // of the parts
	end   []int        // by step: the number of parts up to it
	first uint64       // a bit for each part of the first step
}

func newStepParts(f *parser.Funnel, rules kernel.Rules) *stepParts {
	p := &stepParts{rules: rules}
	p.rules.Steps = 0
	p.rules.Gaps = nil
	p.rules.Exclude = nil
	for i := range f.Steps {
		for part := range f.Steps[i].Parts() {
			if part > 0 {
				p.rules.Joined |= 1 << p.rules.Steps
			}
			if f.Gaps != nil {
				p.rules.Gaps = append(p.rules.Gaps, f.Gap(i))
			}
			p.rules.Steps++
		}
		p.end = append(p.end, p.rules.Steps)
	}
	p.first = 1<<p.end[0] - 1
	for _, x := range rules.Exclude {
		p.rules.Exclude = append(p.rules.Exclude, kernel.Exclusion{From: p.end[x.From] - 1, To: p.end[x.To] - 1})
	}
	return p
}

// partOrder is one order of the parts.
type partOrder struct {
	place  []int // of each part
	chain  *kernel.Chain
	search *kernel.Search
}

// orders returns all orders in which the parts of each step can happen.
func (p *stepParts) orders(memory *budget.Account) []*partOrder {
	rules := p.rules
	rules.Memory = memory
	places := [][]int{{}}
	from := 0
	for _, to := range p.end {
		var longer [][]int
		for _, before := range places {
			for _, step := range permutations(from, to) {
				longer = append(longer, slices.Concat(before, step))
			}
		}
		places = longer
		from = to
	}
	out := make([]*partOrder, len(places))
	for i, place := range places {
		out[i] = &partOrder{place, kernel.NewChain(rules), kernel.NewSearch(rules, false)}
	}
	return out
}

// permutations returns all orders of the numbers from..to-1.
func permutations(from, to int) [][]int {
	if from == to {
		return [][]int{{}}
	}
	var out [][]int
	for _, rest := range permutations(from, to-1) {
		for at := range len(rest) + 1 {
			out = append(out, slices.Insert(slices.Clone(rest), at, to-1))
		}
	}
	return out
}

// solveParts finds how far the chains get that begin in [from, to).
func (u *unitWalk) solveParts(events []kernel.Event, from, to int64, byValue bool, o *outcome) {
	if !byValue {
		u.tryOrders(events, from, to, -1, o)
	} else {
		for _, value := range u.held(events) {
			u.tryOrders(u.only(events, value), from, to, -1, o)
		}
	}
	o.finishParts()
	if o.depth > 0 && len(u.x.Query.By) > 0 {
		o.group = u.groupOf([]int{u.firstEvent(events, byValue, o)}, events)
	}
}

// finishParts sets what follows from the times of the steps.
func (o *outcome) finishParts() {
	o.depth = bits.Len64(o.reached)
	if o.depth > 0 {
		o.end = o.at[o.depth-1]
		o.start = o.end - o.lag[o.depth-1]
	}
}

// firstEvent returns the index of the first event of the counted chain: of several at that time, the first one stored
// that gets as far.
func (u *unitWalk) firstEvent(events []kernel.Event, byValue bool, o *outcome) int {
	var first []int
	for i := range events {
		isHeld := !byValue || events[i].Hold != 0
		if events[i].Time == o.start && events[i].Steps&u.parts.first != 0 && isHeld {
			first = append(first, i)
		}
	}
	for _, i := range first[:len(first)-1] {
		tried := events
		if byValue {
			tried = u.only(events, events[i].Hold)
		}
		alone := outcome{at: make([]int64, len(o.at)), lag: make([]int64, len(o.lag))}
		u.tryOrders(tried, o.start, o.start+1, i, &alone)
		if alone.finishParts(); alone.depth == o.depth && alone.end == o.end {
			return i
		}
	}
	return first[len(first)-1]
}

// tryOrders adds to an outcome when the steps are complete in each order of their parts. If only is not negative,
// chains begin with that event.
func (u *unitWalk) tryOrders(events []kernel.Event, from, to int64, only int, o *outcome) {
	for _, order := range u.orders {
		u.labeled = append(u.labeled[:0], events...)
		for i := range u.labeled {
			e := &u.labeled[i]
			e.Steps = 0
			for parts := events[i].Steps; parts != 0; parts &= parts - 1 {
				e.Steps |= 1 << order.place[bits.TrailingZeros64(parts)]
			}
			if only >= 0 && i != only {
				e.Steps &^= 1
			}
		}
		r := u.runOrder(order, u.entering(u.labeled, from, to))
		if r == nil {
			return
		}
		o.lastStart = max(o.lastStart, r.LastStart)
		for step, end := range u.parts.end {
			if r.Reached>>(end-1)&1 != 0 {
				o.reach(step, r.At[end-1], r.Lag[end-1])
			}
		}
	}
}

// runOrder returns the chains of events that are labeled with the places of their parts; nil if there are too many.
func (u *unitWalk) runOrder(order *partOrder, events []kernel.Event) *kernel.Result {
	if !u.searches(events) {
		return order.chain.Run(events)
	}
	r, err := order.search.Run(events)
	if err == nil {
		return r
	}
	if u.rules.Order == kernel.Strict && u.rules.Gaps == nil {
		return order.chain.Run(events) // only the times of steps can differ
	}
	u.err = errTooManyChains()
	return nil
}
