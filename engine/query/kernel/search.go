package kernel

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"spoor/engine/query/budget"
)

// ErrSearch means that a unit has too many chains to try all.
var ErrSearch = errors.New("the chains are too many to be searched")

// maxStates limits the memory and time for the chains from one event.
const maxStates = 1 << 20

// maxRecursion limits the events of a chain in any order. A stack that overflows ends the process.
const maxRecursion = 1 << 17

// Search finds the best chain of one unit by trying all of them. It handles what Chain cannot: optional steps, and
// exclusions where a chain that looks worse can become the best later.
//
// How a chain can continue depends only on its last step and event, its other events at that time, and the
// exclusions that apply. So it computes each such state once.
type Search struct {
	rules    Rules
	hold     bool   // chains hold one value of Event.Hold, not 0
	required uint64 // steps that no chain passes by

	maxStates                  int
	reserved, reservedForTries int // bytes

	events []Event
	first  int // the event that chains begin with
	lo, hi int // the events of its time, and those up to the end of its window
	voids  bool
	target int // required steps that chains must have

	chain  []int // by step: its event, -1 for none
	key    []byte
	depths map[string]int
	goods  map[string]bool
	seen   map[string]bool
	bests  map[string]continuation
	at     []int64
	any    anySearch
	simple oneByOne
	out    Result
}

// continuation is the best way to extend a chain.
type continuation struct {
	ok          bool
	count       int // optional steps from here on
	step, event int // the next event of the chain, event -1 for none
}

// attempt is the result of the chains from one event.
type attempt struct {
	start int
	depth int
	end   int64
	at    []int64
}

// NewSearch returns a Search, which can be used for many units.
func NewSearch(r Rules, hold bool) *Search {
	s := &Search{rules: r, hold: hold, required: (1<<r.Steps - 1) &^ r.Optional, maxStates: maxStates}
	s.chain, s.at = make([]int, r.Steps), make([]int64, r.Steps)
	s.out.Events = make([]int, r.Steps)
	s.out.At = make([]int64, r.Steps)
	s.out.Lag = make([]int64, r.Steps)
	return s
}

// Run takes the events of a unit, ordered by time. Depth counts required steps, and Reached only has optional
// steps of chains with that depth. The result is valid until the next call.
func (s *Search) Run(events []Event) (*Result, error) {
	o := &s.out
	o.Depth = 0
	o.Reached = 0
	o.LastStart = none
	o.OnlyFirst = s.oneAtATime(events)
	if o.OnlyFirst {
		s.rules.Memory.Grow(&s.reserved, 16*len(events)*s.rules.Steps, budget.Events)
		s.simple.run(events, &s.rules, o)
		return o, nil
	}
	return s.tryAll(events)
}

func (s *Search) tryAll(events []Event) (*Result, error) {
	s.events = events
	o := &s.out
	var tries []attempt
	for i := range events {
		if !s.begins(i) {
			continue
		}
		a, chain, err := s.try(i)
		if err != nil {
			return nil, err
		}
		if a.depth == 0 {
			continue
		}
		t := events[i].Time
		tries = append(tries, a)
		s.rules.Memory.Grow(&s.reservedForTries, len(tries)*(96+8*s.rules.Steps), budget.Events)
		o.LastStart = max(o.LastStart, t)
		if a.depth > o.Depth || a.depth == o.Depth && (a.end < o.End || a.end == o.End && t > o.Start) {
			o.Depth = a.depth
			o.Start = t
			o.End = a.end
			copy(o.Events, chain)
		}
	}
	for k := range s.rules.Steps {
		for _, a := range tries {
			if a.at[k] == none || s.optional(k) && a.depth < o.Depth {
				continue // optional steps of a chain that is not the deepest do not count
			}
			lag := a.at[k] - events[a.start].Time
			if o.Reached>>k&1 == 0 || a.at[k] < o.At[k] || a.at[k] == o.At[k] && lag < o.Lag[k] {
				o.Reached |= 1 << k
				o.At[k], o.Lag[k] = a.at[k], lag
			}
		}
	}
	return o, nil
}

// Counted returns the events by step of the chain that counts among those with this start, depth and end. If
// several first events share the time, the first one stored counts.
func (s *Search) Counted(events []Event, start int64, depth int, end int64) ([]int, error) {
	s.events = events
	i, _ := slices.BinarySearchFunc(events, start, func(e Event, t int64) int { return cmp.Compare(e.Time, t) })
	for ; i < len(events) && events[i].Time == start; i++ {
		if !s.begins(i) {
			continue
		}
		a, chain, err := s.try(i)
		if err != nil || a.depth == depth && a.end == end {
			return chain, err
		}
	}
	panic(fmt.Sprintf("kernel: no chain of depth %d from %d to %d", depth, start, end))
}

func (s *Search) optional(k int) bool { return s.rules.Optional>>k&1 != 0 }

// begins reports whether a chain can begin with an event.
func (s *Search) begins(i int) bool {
	e := &s.events[i]
	if s.hold && e.Hold == 0 {
		return false
	}
	if s.rules.Order == AnyOrder {
		return e.Steps != 0 && e.Void&NotFirst == 0
	}
	return e.Steps&1 != 0
}

// fits reports whether an event has the same held values as the first one.
func (s *Search) fits(e int) bool { return !s.hold || s.events[e].Hold == s.events[s.first].Hold }

// try finds the deepest chains from one event.
func (s *Search) try(first int) (a attempt, chain []int, err error) {
	s.rules.Memory.Check()
	s.first = first
	t := s.events[first].Time
	for s.lo = first; s.lo > 0 && s.events[s.lo-1].Time == t; s.lo-- {
	}
	for s.hi = first + 1; s.hi < len(s.events) && s.events[s.hi].Time-t <= s.rules.Window; s.hi++ {
	}
	excluded := false
	for e := s.lo; e < s.hi; e++ {
		excluded = excluded || s.events[e].Void&(1<<len(s.rules.Exclude)-1) != 0
	}
	for k := range s.chain {
		s.chain[k], s.at[k] = -1, none
	}
	s.depths = map[string]int{}
	s.goods = map[string]bool{}
	s.seen = map[string]bool{}
	s.bests = map[string]continuation{}
	defer func() {
		if r := recover(); r != nil {
			if r != ErrSearch { //nolint:errorlint // it is this very value
				panic(r)
			}
			err = ErrSearch
		}
	}()
	if s.rules.Order == AnyOrder {
		return s.any.try(s, excluded)
	}
	s.chain[0] = first
	s.voids = excluded && !s.rules.StrictExclusions
	s.target = s.deepest(0)
	s.voids = excluded
	a = attempt{start: first}
	if !s.good(0) {
		return a, nil, nil
	}
	s.visit(0)
	a.depth, a.at = s.target, slices.Clone(s.at)
	a.end = s.at[s.lastRequired(s.target)]
	for k := 0; ; {
		c := s.best(k, a.end)
		if c.event < 0 {
			return a, s.chain, nil
		}
		s.chain[c.step] = c.event
		k = c.step
	}
}

// lastRequired is the n-th step that is not optional.
func (s *Search) lastRequired(n int) int {
	r := s.required
	for range n - 1 {
		r &= r - 1
	}
	return bits.TrailingZeros64(r)
}

// have counts the required steps up to step k.
func (s *Search) have(k int) int { return bits.OnesCount64(s.required & (2<<k - 1)) }

// countStates is called before each new state. bests is the number of best continuations, and depth that of the recursion.
func (s *Search) countStates(bests, depth int) {
	const stateBytes, frameBytes = 96, 2 << 10
	states := len(s.depths) + len(s.goods) + bests
	if states > s.maxStates || depth > maxRecursion {
		panic(ErrSearch)
	}
	s.rules.Memory.Check()
	s.rules.Memory.Grow(&s.reserved, (states+len(s.seen))*(stateBytes+len(s.key))+depth*frameBytes, budget.Events)
}

// state returns a key for everything that decides how the chain can continue after step k.
func (s *Search) state(k int) string {
	s.countStates(len(s.bests), 0)
	s.key = binary.AppendUvarint(s.key[:0], uint64(k))
	at := s.events[s.chain[k]].Time
	s.key = binary.AppendUvarint(s.key, uint64(s.chain[k]))
	if s.rules.Gaps != nil && s.rules.Joined>>(k+1)&1 != 0 {
		s.key = binary.AppendVarint(s.key, s.since(k+1))
	}
	from := len(s.key)
	for j := k - 1; j >= 0; j-- { // steps of one time stand side by side, their events are a set
		if e := s.chain[j]; e >= 0 {
			if s.events[e].Time != at {
				break
			}
			s.key = binary.BigEndian.AppendUint32(s.key, uint32(e))
		}
	}
	sortWords(s.key[from:])
	if s.voids {
		for i := range s.rules.Exclude {
			x := &s.rules.Exclude[i]
			since := none
			if f := s.holdFrom(x.From, k); f >= 0 && s.holdFrom(x.To, k) < 0 {
				since = int(s.events[s.chain[f]].Time)
			}
			s.key = binary.AppendVarint(append(s.key, 0xff), int64(since))
		}
	}
	return string(s.key)
}

// sortWords sorts four-byte numbers.
func sortWords(b []byte) {
	for i := 4; i < len(b); i += 4 {
		for j := i; j > 0; j -= 4 {
			p, q := binary.BigEndian.Uint32(b[j-4:]), binary.BigEndian.Uint32(b[j:])
			if p <= q {
				break
			}
			binary.BigEndian.PutUint32(b[j-4:], q)
			binary.BigEndian.PutUint32(b[j:], p)
		}
	}
}

// holdFrom returns the first step in [from, to] with an event, or -1.
func (s *Search) holdFrom(from, to int) int {
	for k := from; k <= to; k++ {
		if s.chain[k] >= 0 {
			return k
		}
	}
	return -1
}

// longer calls yield with each possible next step after step k, with its event in the chain.
func (s *Search) longer(k int, yield func(step int)) {
	at := s.events[s.chain[k]].Time
	from := s.chain[k]
	for from > s.lo && s.events[from-1].Time == at {
		from--
	}
	for step := k + 1; step < s.rules.Steps; step++ {
		earliest := int64(none)
		for e := from; e < s.hi; e++ {
			x := &s.events[e]
			if s.rules.Gaps != nil && s.rules.Gaps[step] > 0 && x.Time-s.since(step) > s.rules.Gaps[step] {
				break
			}
			if x.Steps>>step&1 == 0 || !s.fits(e) || slices.Contains(s.chain[:k+1], e) {
				continue
			}
			s.rules.Memory.Check()
			if s.rules.Order == Strict {
				if !s.adjacent(k, from, e) {
					continue
				}
			} else if s.rules.Gaps == nil && earliest != none && x.Time > earliest && !s.excluded(earliest, x.Time) {
				continue // whatever follows this event can also follow the earlier one
			}
			s.chain[step] = e
			broken := s.breaks(step)
			if !broken {
				earliest = x.Time
				yield(step)
			}
			s.chain[step] = -1
			if broken {
				break // and so would be all later ones
			}
		}
		if !s.optional(step) {
			return
		}
	}
}

// since returns the time from which the gap of a step counts: that of the event before it, and before all steps
// that it is joined with.
func (s *Search) since(step int) int64 {
	for s.rules.Joined>>step&1 != 0 {
		step--
	}
	for step > 0 {
		if step--; s.chain[step] >= 0 {
			return s.events[s.chain[step]].Time
		}
	}
	return s.events[s.first].Time
}

// adjacent reports whether event e can directly follow the chain in strict order. from is the first event with the
// time of its last one.
func (s *Search) adjacent(k, from, e int) bool {
	at, to := s.events[from].Time, s.events[e].Time
	if to == at {
		return true
	}
	for i := from; i < e && s.events[i].Time < to; i++ {
		if s.events[i].Time > at || at > s.events[s.first].Time && !slices.Contains(s.chain[:k+1], i) {
			return false
		}
	}
	return true
}

// between reports whether an event of exclusion i is after a and before b, or with closed, at b.
func (s *Search) between(i int, a, b int64, closed bool) bool {
	for e := s.lo; e < s.hi; e++ {
		if t := s.events[e].Time; s.events[e].Void>>i&1 != 0 && a < t && (t < b || closed && t == b) {
			return true
		}
	}
	return false
}

// excluded reports whether an excluded event is after a and up to b. Then a step may need the later of two events.
func (s *Search) excluded(a, b int64) bool {
	for e := s.lo; s.voids && e < s.hi && s.events[e].Time <= b; e++ {
		if s.events[e].Time > a && s.events[e].Void&(1<<len(s.rules.Exclude)-1) != 0 {
			return true
		}
	}
	return false
}

// breaks reports whether an exclusion forbids the event of step k.
func (s *Search) breaks(k int) bool {
	if !s.voids {
		return false
	}
	for i := range s.rules.Exclude {
		x := &s.rules.Exclude[i]
		from, to := s.holdFrom(x.From, k), s.holdFrom(x.To, k)
		if from < 0 || to >= 0 && to < k {
			continue
		}
		if s.between(i, s.events[s.chain[from]].Time, s.events[s.chain[k]].Time, false) {
			return true
		}
	}
	return false
}

// void reports whether a strict exclusion makes the chain void if it ends at step k.
func (s *Search) void(k int) bool {
	if !s.voids || !s.rules.StrictExclusions {
		return false
	}
	end := s.events[s.first].Time + s.rules.Window
	for i := range s.rules.Exclude {
		x := &s.rules.Exclude[i]
		from := s.holdFrom(x.From, k)
		if from >= 0 && s.holdFrom(x.To, k) < 0 && s.between(i, s.events[s.chain[from]].Time, end, true) {
			return true
		}
	}
	return false
}

// deepest returns how many required steps the chain can get.
func (s *Search) deepest(k int) int {
	key := s.state(k)
	if d, ok := s.depths[key]; ok {
		return d
	}
	d := s.have(k)
	s.longer(k, func(step int) { d = max(d, s.deepest(step)) })
	s.depths[key] = d
	return d
}

// good reports whether the chain can reach the target without becoming void.
func (s *Search) good(k int) bool {
	key := s.state(k)
	if g, ok := s.goods[key]; ok {
		return g
	}
	g := s.have(k) == s.target && !s.void(k)
	s.longer(k, func(step int) { g = g || s.good(step) })
	s.goods[key] = g
	return g
}

// visit records when chains reach each step. Optional steps only count in good chains, and void chains not at all.
func (s *Search) visit(k int) {
	key := s.state(k)
	good := s.good(k)
	if s.seen[key] || !good && s.rules.StrictExclusions {
		return
	}
	s.seen[key] = true
	if t := s.events[s.chain[k]].Time; (good || !s.optional(k)) && (s.at[k] == none || t < s.at[k]) {
		s.at[k] = t
	}
	s.longer(k, s.visit)
}

// best returns the best continuation that is complete at end: with most optional steps, then with the earliest
// events.
func (s *Search) best(k int, end int64) continuation {
	key := s.state(k)
	if c, ok := s.bests[key]; ok {
		return c
	}
	c := continuation{event: -1}
	if s.have(k) == s.target {
		if !s.optional(k) && s.events[s.chain[k]].Time != end {
			s.bests[key] = c
			return c
		}
		c.ok = !s.void(k)
	}
	s.longer(k, func(step int) {
		e := s.chain[step]
		n := s.best(step, end)
		if s.optional(step) {
			n.count++
		}
		if n.ok && (!c.ok || n.count > c.count) {
			c = continuation{true, n.count, step, e}
		}
	})
	s.bests[key] = c
	return c
}
