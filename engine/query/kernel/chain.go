package kernel

import (
	"math/bits"

	"spoor/engine/query/budget"
)

// Event is an event of one person.
type Event struct {
	Time  int64   // microseconds
	Steps uint64  // bit k: it matches step k
	Void  uint64  // bit i: it matches exclusion i of a funnel
	Num   float64 // a numeric value, or NaN
	Tag   uint32  // group of the breakdown, or event name
	Hold  uint32  // group of the values that all events of a chain share; 0 if one is missing
}

// Order is the order of the steps.
type Order uint8

// The orders of a chain.
const (
	Ordered  Order = iota
	Strict         // no other event between two of a chain
	AnyOrder       // steps in any order
)

// Exclusion stops chains: no step is taken after an event with bit i of Event.Void that
// follows the chain's step From and precedes its step To, both counted from 0.
type Exclusion struct{ From, To int }

// Rules describe a funnel that is computed person by person.
type Rules struct {
	Steps    int
	Window   int64 // longest time from the first event to the last, inclusive
	Order    Order
	Optional uint64 // bit k: step k is optional; only for Search
	// Gaps are the longest times from the event before to that of each step, 0 for no limit; only for Search.
	Gaps []int64
	// Joined has a bit for each step that belongs to the one before. Its gap is that of the first of them.
	Joined  uint64
	Exclude []Exclusion
	// StrictExclusions make a chain void instead of ending it.
	StrictExclusions bool
	// OnlyTimes leaves Result.Events out. Not for exclusions.
	OnlyTimes bool
	// Memory counts the states, and ends the work for a person with very many events when the query ends.
	Memory *budget.Account
}

// Chain finds the longest series of events that match the steps, for one person, session or value. Like Funnel, it
// keeps the latest start of a chain for each step, but also the events of the chain.
//
// Events with the same time can have any order. A group of them extends a chain from step i to step j if the
// matcher finds different events for the steps i+1 to j.
type Chain struct {
	rules    Rules
	live     []state
	next     []state
	fresh    []state // chains that passed the From of an exclusion in this group
	flush    []state // strict: chains that can continue in the next group
	nodes    []node
	match    matcher
	window   []int
	res      Result
	reserved int // bytes
}

// state is the best chain at a step.
type state struct {
	start int64 // none for no chain
	node  int32 // its last event
}

// node is an event of a chain.
type node struct {
	event int32
	step  int32
	prev  int32 // -1 for the first
}

// Result is the result of one run.
type Result struct {
	// Reached has a bit for each step that a chain reached, At the time of the first one, and Lag the time since its
	// start. If several were first, the one with the latest start counts.
	Reached uint64
	At, Lag []int64
	// Depth is the number of steps of the best chain, Start and End the times of its first and last event, and Events
	// the indexes of its events by step, or -1. The best chain is the deepest; then the first to be complete; then the
	// one with the latest start.
	Depth      int
	Start, End int64
	Events     []int
	// OnlyFirst is set if Events only has that of the first step. Search.Counted finds the others.
	OnlyFirst bool
	// LastStart is the latest time at which a chain began.
	LastStart int64
	// Alive has a bit for each step with a chain that no strict exclusion had ended. Ended reports whether an exclusion ended
	// any chain.
	Alive uint64
	Ended bool
}

// NewChain returns a Chain, which can be used for many persons.
func NewChain(r Rules) *Chain {
	c := &Chain{rules: r}
	for _, s := range []*[]state{&c.live, &c.next, &c.fresh, &c.flush} {
		*s = make([]state, r.Steps)
	}
	c.res.At = make([]int64, r.Steps)
	c.res.Lag = make([]int64, r.Steps)
	c.res.Events = make([]int, r.Steps)
	return c
}

func reset(s []state) {
	for i := range s {
		s[i] = state{none, -1}
	}
}

// Run takes events ordered by time. The result is valid until the next call.
func (c *Chain) Run(events []Event) *Result {
	c.rules.Memory.Check()
	c.res.Reached = 0
	c.res.Depth = 0
	c.res.LastStart = none
	c.res.Ended = false
	c.nodes = c.nodes[:0]
	if c.rules.Order == AnyOrder {
		c.anyOrder(events)
		return &c.res
	}
	reset(c.live)
	if c.rules.Order == Strict {
		reset(c.flush)
	}
	best := int32(-1)
	for i := 0; i < len(events); {
		if c.res.Depth == c.rules.Steps && !c.rules.StrictExclusions {
			break // nothing that follows can be better
		}
		e := &events[i]
		j := i + 1
		isAlone := j == len(events) || events[j].Time != e.Time
		if isAlone && e.Void == 0 && e.Steps&(e.Steps-1) == 0 && c.rules.Order != Strict {
			if e.Steps != 0 && c.one(e, i) {
				best = int32(len(c.nodes) - 1)
			}
			i = j
			continue
		}
		for j < len(events) && events[j].Time == e.Time {
			j++
		}
		if n := c.group(events, i, j); n >= 0 {
			best = n
		}
		c.rules.Memory.Grow(&c.reserved, 2*budget.SizeOf[node](len(c.nodes)), budget.Events)
		i = j
	}
	if !c.rules.OnlyTimes {
		c.trace(best)
	}
	c.res.Alive = 0
	for k := 0; k < len(c.live) && c.rules.StrictExclusions; k++ {
		if c.live[k].start != none {
			c.res.Alive |= 1 << k
		}
	}
	return &c.res
}

// one takes an event that matches a single step, and shares its time with no other. It reports whether it makes the
// best chain longer.
func (c *Chain) one(e *Event, i int) (deeper bool) {
	k := bits.TrailingZeros64(e.Steps)
	if k >= len(c.live) {
		return false
	}
	from := state{e.Time, -1}
	if k > 0 {
		from = c.live[k-1]
	} else {
		c.res.LastStart = e.Time
	}
	if from.start <= c.live[k].start || e.Time-from.start > c.rules.Window {
		return false
	}
	c.live[k].start = from.start
	if !c.rules.OnlyTimes {
		c.live[k].node = int32(len(c.nodes))
		c.nodes = append(c.nodes, node{int32(i), int32(k), from.node})
	}
	if c.res.Reached>>k&1 != 0 {
		return false
	}
	c.res.Reached |= 1 << k
	c.res.At[k] = e.Time
	c.res.Lag[k] = e.Time - from.start
	c.res.Depth = k + 1
	c.res.Start = from.start
	c.res.End = e.Time
	return true
}

// trace writes the events of the best chain to the result.
func (c *Chain) trace(last int32) {
	for k := range c.res.Events {
		c.res.Events[k] = -1
	}
	for n := last; n >= 0; n = c.nodes[n].prev {
		c.res.Events[c.nodes[n].step] = int(c.nodes[n].event)
	}
}

// group takes the events [i, j), which share a time. It returns the last node of a new deepest chain, or -1.
func (c *Chain) group(events []Event, i, j int) (best int32) {
	best = -1
	t := events[i].Time
	steps, void := uint64(0), uint64(0)
	for k := i; k < j; k++ {
		steps |= events[k].Steps
		void |= events[k].Void
	}
	void &= 1<<len(c.rules.Exclude) - 1
	if c.rules.Order == Strict {
		return c.strictGroup(events, i, j, void)
	}
	if steps == 0 && void == 0 {
		return -1
	}
	if j == i+1 && void == 0 {
		return c.single(events, i, c.live)
	}
	copy(c.next, c.live)
	if j == i+1 {
		best = c.single(events, i, c.next)
	} else if steps != 0 {
		best = c.shared(events, i, j)
	}
	if void != 0 {
		c.exclude(events[i:j], i, void, t)
	}
	c.live, c.next = c.next, c.live
	return best
}

// single takes an event that shares its time with no other, so a chain takes one step at most. next can be c.live.
func (c *Chain) single(events []Event, i int, next []state) (best int32) {
	best = -1
	e := &events[i]
	for rest := e.Steps & (1<<c.rules.Steps - 1); rest != 0; { // the last step first, so that no chain takes two
		k := bits.Len64(rest) - 1
		rest &^= 1 << k
		from := state{e.Time, -1}
		if k > 0 {
			if from = c.live[k-1]; from.start == none || e.Time-from.start > c.rules.Window {
				continue
			}
		}
		better := from.start > next[k].start
		deeper := c.reach(k, e.Time, from.start)
		if !better && !deeper {
			continue
		}
		n := int32(len(c.nodes))
		c.nodes = append(c.nodes, node{int32(i), int32(k), from.node})
		if better {
			next[k] = state{from.start, n}
		}
		if deeper {
			best = n
		}
	}
	return best
}

// reach records that a chain with this start reached step k at time t, and reports whether it is the best so far.
func (c *Chain) reach(k int, t, start int64) bool {
	if k == 0 {
		c.res.LastStart = max(c.res.LastStart, t)
	}
	c.first(k, t, start)
	switch {
	case k+1 > c.res.Depth, k+1 == c.res.Depth && t == c.res.End && start > c.res.Start:
		c.res.Depth = k + 1
		c.res.Start = start
		c.res.End = t
		return true
	}
	return false
}

// first keeps the first chain that reached step k.
func (c *Chain) first(k int, t, start int64) {
	switch {
	case c.res.Reached>>k&1 == 0:
		c.res.Reached |= 1 << k
	case t > c.res.At[k], t == c.res.At[k] && t-start >= c.res.Lag[k]:
		return
	}
	c.res.At[k], c.res.Lag[k] = t, t-start
}

// shared takes several events with the same time. Each chain takes as many steps as the events allow.
func (c *Chain) shared(events []Event, i, j int) (best int32) {
	best = -1
	t := events[i].Time
	for o := c.rules.Steps - 2; o >= -1; o-- {
		from := state{t, -1}
		if o >= 0 {
			if from = c.live[o]; from.start == none || t-from.start > c.rules.Window {
				continue
			}
		}
		if n := c.extend(events, i, j, o, from); n >= 0 {
			best = n
		}
	}
	return best
}

// extend continues a chain after step o with the events [i, j), which share a time.
func (c *Chain) extend(events []Event, i, j, o int, from state) (best int32) {
	best = -1
	served := uint64(0)
	c.match.begin(events[i:j])
	for k := o + 1; k < c.rules.Steps && c.match.add(k); k++ {
		served |= 1 << k
		better := from.start > c.next[k].start
		deeper := c.reach(k, events[i].Time, from.start)
		if !better && !deeper {
			continue
		}
		n := c.append(from.node, served, i)
		if better {
			c.next[k] = state{from.start, n}
		}
		if deeper {
			best = n
		}
	}
	return best
}

// serve assigns the events of a group to the steps o+1 to k. It returns their bits, or 0 if that is impossible.
func (c *Chain) serve(group []Event, o, k int) (served uint64) {
	c.match.begin(group)
	for step := o + 1; step <= k; step++ {
		if !c.match.add(step) {
			return 0
		}
		served |= 1 << step
	}
	return served
}

// append adds the matched events to a chain that ends in node n. The events of the group begin at index i.
func (c *Chain) append(n int32, served uint64, i int) int32 {
	for ; served != 0; served &= served - 1 {
		step := bits.TrailingZeros64(served)
		c.nodes = append(c.nodes, node{int32(i + c.match.event(step)), int32(step), n})
		n = int32(len(c.nodes) - 1)
	}
	return n
}

// exclude ends the chains that took the From step of an exclusion before this time, and are not past its To step.
func (c *Chain) exclude(group []Event, i int, void uint64, t int64) {
	for v := void; v != 0; v &= v - 1 {
		x := c.rules.Exclude[bits.TrailingZeros64(v)]
		for k := x.From; k < x.To; k++ {
			s := &c.next[k]
			if s.start == none || c.tookAt(s.node, x.From, i, i+len(group)) {
				continue
			}
			c.res.Ended = true
			*s = c.again(group, i, k, x.From, t)
		}
	}
}

// tookAt reports whether the event of a step is in [i, j).
func (c *Chain) tookAt(n int32, step, i, j int) bool {
	for ; n >= 0; n = c.nodes[n].prev {
		if int(c.nodes[n].step) <= step {
			return int(c.nodes[n].event) >= i && int(c.nodes[n].event) < j
		}
	}
	return false
}

// again returns the best chain at step k that took step from in this group. c.live has the state before the group.
func (c *Chain) again(group []Event, i, k, from int, t int64) state {
	best := state{none, -1}
	for o := from - 1; o >= -1; o-- {
		s := state{t, -1}
		if o >= 0 {
			if s = c.live[o]; s.start == none || t-s.start > c.rules.Window {
				continue
			}
		}
		if s.start <= best.start {
			continue
		}
		served := c.serve(group, o, k)
		if served == 0 {
			continue
		}
		n := c.append(s.node, served, i)
		best = state{s.start, n}
	}
	return best
}

// strictGroup takes the events of one time in strict order. Unused events of the group can only be before the
// first event of a chain or after its last one, so a chain that continues from an earlier group to a later one
// must use all of them.
func (c *Chain) strictGroup(events []Event, i, j int, void uint64) (best int32) {
	copy(c.live, c.flush)
	reset(c.flush)
	if j == i+1 {
		best = c.strictSingle(&events[i], i)
	} else {
		best = c.strictShared(events, i, j)
	}
	for v := void; v != 0; v &= v - 1 {
		x := c.rules.Exclude[bits.TrailingZeros64(v)]
		for k := x.From; k < x.To; k++ {
			if n := c.flush[k].node; n >= 0 && !c.tookAt(n, x.From, i, j) {
				c.res.Ended = true
				c.flush[k] = state{none, -1}
			}
		}
	}
	return best
}

// strictSingle takes an event that shares its time with no other.
func (c *Chain) strictSingle(e *Event, i int) (best int32) {
	best = -1
	for k := min(bits.Len64(e.Steps), c.rules.Steps) - 1; k >= 0; k-- {
		if e.Steps>>k&1 == 0 {
			continue
		}
		from := state{e.Time, -1}
		if k > 0 {
			if from = c.live[k-1]; from.start == none || e.Time-from.start > c.rules.Window {
				continue
			}
		}
		n := int32(len(c.nodes))
		c.nodes = append(c.nodes, node{int32(i), int32(k), from.node})
		c.flush[k] = state{from.start, n}
		if c.reach(k, e.Time, from.start) {
			best = n
		}
	}
	return best
}

// strictShared takes the events [i, j), which share a time.
func (c *Chain) strictShared(events []Event, i, j int) (best int32) {
	best = -1
	t := events[i].Time
	for o := c.rules.Steps - 2; o >= -1; o-- {
		from := state{t, -1}
		if o >= 0 {
			if from = c.live[o]; from.start == none || t-from.start > c.rules.Window {
				continue
			}
		}
		reset(c.next)
		if n := c.extend(events, i, j, o, from); n >= 0 {
			best = n
		}
		for k := o + 1; k < c.rules.Steps; k++ {
			whole := o < 0 || c.used(c.next[k].node, i) == j-i
			if c.next[k].start > c.flush[k].start && whole {
				c.flush[k] = c.next[k]
			}
		}
	}
	return best
}

// used counts the events of a chain from index i.
func (c *Chain) used(n int32, i int) int {
	count := 0
	for ; n >= 0 && int(c.nodes[n].event) >= i; n = c.nodes[n].prev {
		count++
	}
	return count
}
