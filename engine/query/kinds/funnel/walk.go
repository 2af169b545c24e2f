package funnel

import (
	"math"
	"math/bits"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// walker computes funnels person by person. It handles every form of a funnel; see chooseStrategy.
type walker struct {
	x        *plan
	strategy strategyChoice
	sels     []*source.Selection // the steps, or their parts
	voids    []*source.Selection // exclusions, followed by `never`
	rules    kernel.Rules
	periods  *source.Periods // of `every`
	never    uint64          // the bits of `never` in kernel.Event.Void
	hold     []scan.Field
	parts    *stepParts // nil if each step is one event
}

func (x *plan) newFunnelWalk(steps []*source.Selection, strategy strategyChoice) (*walker, error) {
	f := x.Query.Funnel
	k := &walker{x: x, strategy: strategy, sels: steps, rules: kernel.Rules{Steps: len(f.Steps), Window: f.Within}}
	switch f.Order {
	case parser.OrderStrict:
		k.rules.Order = kernel.Strict
	case parser.OrderAny:
		k.rules.Order = kernel.AnyOrder
	}
	for i := range f.Steps {
		if f.Steps[i].Optional {
			k.rules.Optional |= 1 << i
		}
	}
	if f.Gaps != nil {
		for i := range f.Steps {
			k.rules.Gaps = append(k.rules.Gaps, f.Gap(i))
		}
	}
	for i := range f.Excluding {
		e := &f.Excluding[i]
		sel, err := x.Select(&e.EventSel)
		if err != nil {
			return nil, err
		}
		k.voids = append(k.voids, sel)
		k.rules.Exclude = append(k.rules.Exclude, kernel.Exclusion{From: e.From - 1, To: e.To - 1})
		k.rules.StrictExclusions = e.Strict
	}
	k.rules.OnlyTimes = len(x.Query.By) == 0 && len(f.Excluding) == 0
	if f.HasAll() {
		k.parts = newStepParts(f, k.rules)
	}
	for i := range f.Never {
		sel, err := x.Select(&f.Never[i].EventSel)
		if err != nil {
			return nil, err
		}
		k.never |= 1 << len(k.voids)
		k.voids = append(k.voids, sel)
	}
	for i := range f.Holding {
		k.hold = append(k.hold, x.Field(&f.Holding[i]))
	}
	if f.Per.Kind == parser.PerField {
		k.hold = append(k.hold, x.Field(&f.Per.Field))
	}
	var err error
	k.periods, err = x.Periods()
	return k, err
}

// everything reports whether events that match no step matter, too.
func (k *walker) everything() bool {
	return k.rules.Order == kernel.Strict || k.x.Query.Funnel.Per.Kind == parser.PerSession
}

// run adds persons to p: those with a bit in only, or all if it is nil.
func (k *walker) run(w *scan.Worker, days []source.Day, all scan.Times, only scan.Bits, p *partial) error {
	x := k.x
	n := k.rules.Steps
	if p.Users == nil {
		p.Users, p.Lags = make([]int, n), make([][]int64, n)
	}
	if !x.Query.Every.IsZero() {
		p.Points = newPoints(p.memory, k.periods.Len(), n)
	}
	g := &scan.Gather{
		Fields: x.ByFields(), Groups: p.groups, HoldFields: k.hold,
		HoldGroups: x.NewTuples(len(k.hold)), Wanted: only,
	}
	g.All = k.everything()
	switch {
	case x.Query.Funnel.Per.Kind != parser.PerSession:
		g.Gaps = true
	case k.rules.Order != kernel.Strict:
		g.Pause = x.Query.Funnel.Per.Gap
	}
	if only == nil && k.rules.Order == kernel.Ordered && k.parts == nil && !k.everything() {
		var err error
		times := x.Times()
		if g.Wanted, err = x.PersonsWith(w, days, k.sels[0], times, slices.Concat(k.sels, k.voids)...); err != nil {
			return err
		}
	}
	rules := k.rules
	rules.Memory = w.Memory
	u := &unitWalk{walker: k, p: p, chain: kernel.NewChain(rules)}
	u.out.at, u.out.lag = make([]int64, n), make([]int64, n)
	if k.parts != nil {
		u.orders = k.parts.orders(w.Memory)
	}
	if k.strategy.kind == searchChains {
		u.search = kernel.NewSearch(rules, len(x.Query.Funnel.Holding) > 0)
	}
	if k.rules.StrictExclusions {
		rules.Exclude = nil
		u.unvoided = kernel.NewChain(rules)
	}
	return x.EachPersonExcluding(w, days, k.sels, k.voids, all, g, func(person uint32, events []kernel.Event) error {
		if only != nil && !only.Has(int(person-w.Persons.Lo)) {
			return nil
		}
		u.person = person
		if k.never != 0 && slices.ContainsFunc(events,
			func(e kernel.Event) bool { return e.Void&k.never != 0 && e.Time < x.To }) {
			return nil
		}
		for i := range events {
			events[i].Void &^= k.never
		}
		switch x.Query.Funnel.Per.Kind {
		case parser.PerSession:
			kernel.EachSession(events, x.Query.Funnel.Per.Gap, u.unit)
		case parser.PerField:
			u.eachValue(events, g.HoldGroups)
		default:
			u.unit(events)
		}
		return u.err
	})
}

// unitWalk counts the units of one range of persons: persons, sessions, or persons with one value of a field.
type unitWalk struct {
	*walker
	p      *partial
	person uint32
	chain  *kernel.Chain
	buf    []kernel.Event
	entry  []kernel.Event
	out    outcome
	// search tries all chains. nil if the best one can be found without; see chooseStrategy.
	search *kernel.Search
	// unvoided ignores exclusions. nil without strict ones.
	unvoided *kernel.Chain
	orders   []*partOrder // with parts
	labeled  []kernel.Event
	picked   []uint32 // see groupOf
	values   []uint32 // see held
	start    []kernel.Event
	offset   int // index of start[0] in the events of the unit
	err      error
}

// eachValue counts a unit for each value of the `per` field, which is the last of the held values.
func (u *unitWalk) eachValue(events []kernel.Event, groups *scan.Tuples) {
	last := len(u.hold) - 1
	var done []uint32
	unit := make([]kernel.Event, len(events))
	for i := range events {
		if events[i].Hold == 0 || events[i].Steps == 0 {
			continue
		}
		value := groups.Part(events[i].Hold-1, last)
		if slices.Contains(done, value) {
			continue
		}
		u.x.Memory.Check()
		done = append(done, value)
		copy(unit, events)
		for j := range unit {
			if e := &unit[j]; e.Hold == 0 || groups.Part(e.Hold-1, last) != value {
				e.Steps = 0 // it can still interrupt a strict chain, or be an exclusion
			}
		}
		u.unit(unit)
	}
}

// held returns the distinct values that a chain can have.
func (u *unitWalk) held(events []kernel.Event) []uint32 {
	first := uint64(1) // steps that a chain can begin with
	switch {
	case u.rules.Order == kernel.AnyOrder:
		first = math.MaxUint64
	case u.parts != nil:
		first = u.parts.first
	}
	values := u.values[:0]
	for i := range events {
		if h := events[i].Hold; h != 0 && events[i].Steps&first != 0 && !slices.Contains(values, h) {
			u.x.Memory.Check()
			values = append(values, h)
		}
	}
	u.values = values
	return values
}

// only returns the events without the steps of other values.
func (u *unitWalk) only(events []kernel.Event, value uint32) []kernel.Event {
	// Others can end a chain or a session. A breakdown compares the places of events.
	isSession := u.x.Query.Funnel.Per.Kind == parser.PerSession
	keepsOthers := isSession || u.rules.Order == kernel.Strict || len(u.x.Query.By) > 0
	u.buf = u.buf[:0]
	for i := range events {
		e := &events[i]
		switch {
		case e.Hold == value:
			u.buf = append(u.buf, *e)
		case keepsOthers || e.Void != 0:
			u.buf = append(u.buf, *e)
			u.buf[len(u.buf)-1].Steps = 0
		}
	}
	return u.buf
}

func (u *unitWalk) unit(events []kernel.Event) {
	f := u.x.Query.Funnel
	switch {
	case !f.Totals:
		u.count(events, f.Holding != nil)
	case f.Holding == nil:
		u.countAttempts(events)
	default:
		for _, value := range u.held(events) {
			u.countAttempts(u.only(events, value))
		}
	}
}

// outcome is how far one unit got.
type outcome struct {
	reached   uint64
	at, lag   []int64
	depth     int
	start     int64
	end       int64
	lastStart int64
	// With a breakdown: the combination of groups that the unit counts in, and the index of the first event of the
	// counted chain.
	group uint32
	first int
}

// solve returns the outcome of the chains that begin in [from, to), or nil if there is none. With byValue, all
// events of a chain have the same value.
func (u *unitWalk) solve(events []kernel.Event, from, to int64, byValue bool) *outcome {
	u.x.Memory.Check()
	o := &u.out
	o.depth = 0
	o.reached = 0
	o.lastStart = math.MinInt64 / 4
	switch {
	case u.orders != nil:
		u.solveParts(events, from, to, byValue, o)
	case u.searches(events) && u.whole(u.entering(events, from, to), o):
	case !byValue:
		u.follow(u.entering(events, from, to), o)
	default:
		for _, v := range u.held(events) {
			u.follow(u.entering(u.only(events, v), from, to), o)
		}
	}
	if o.depth == 0 {
		return nil
	}
	return o
}

// searches reports whether all chains of these events must be tried. In strict order, that is the case if events
// share a time: the first chain to reach a step can block the deepest one.
func (u *unitWalk) searches(events []kernel.Event) bool {
	switch {
	case u.rules.Optional != 0, u.rules.Gaps != nil:
		return true
	case u.rules.Order == kernel.AnyOrder:
		return u.search != nil && slices.ContainsFunc(events, func(e kernel.Event) bool { return e.Void != 0 })
	case u.rules.Order == kernel.Strict:
		for i := 1; i < len(events); i++ {
			if events[i].Time == events[i-1].Time {
				return true
			}
		}
	}
	return false
}

// searched tries all chains; nil if there are too many.
func (u *unitWalk) searched(events []kernel.Event) *kernel.Result {
	r, err := u.search.Run(events)
	if err != nil {
		u.err = errTooManyChains()
		return nil
	}
	return r
}

func errTooManyChains() error {
	return result.Errorf(result.ErrTooMuch, "one person has too many combinations of these steps; shorten the conversion window, or add a filter")
}

// whole tries all chains of a unit. It returns false if there are too many and Chain finds the same counts: in
// strict order, only the times of steps can differ.
func (u *unitWalk) whole(events []kernel.Event, o *outcome) bool {
	r := u.searched(events)
	if r == nil {
		if u.rules.Order != kernel.Strict || u.rules.Optional != 0 || u.rules.Gaps != nil {
			return true
		}
		u.err = nil
		return false
	}
	u.take(r, events, o)
	return true
}

// follow adds the best chain that can be found step by step.
func (u *unitWalk) follow(events []kernel.Event, o *outcome) {
	if u.unvoided == nil || u.rules.Order == kernel.AnyOrder {
		u.take(u.chain.Run(events), events, o)
		return
	}
	// With strict exclusions, each start is tried alone. It counts for no step if all its deepest chains are void.
	for i := range events {
		if events[i].Steps&1 == 0 {
			continue
		}
		from, to := i, i
		for from > 0 && events[from-1].Time == events[i].Time {
			from--
		}
		for to < len(events) && events[to].Time-events[i].Time <= u.rules.Window {
			to++
		}
		u.start = append(u.start[:0], events[from:to]...)
		for j := range u.start {
			if from+j != i {
				u.start[j].Steps &^= 1
			}
		}
		depth := u.unvoided.Run(u.start).Depth
		r := u.chain.Run(u.start)
		if r.Depth != depth || !u.standing(r) {
			continue
		}
		if r.Ended { // the chains that were first may be void, and others not
			if r = u.searched(u.start); r == nil {
				return
			}
		}
		u.offset = from
		u.take(r, u.start, o)
	}
	u.offset = 0
}

// standing reports whether no exclusion follows the chain within its window.
func (u *unitWalk) standing(r *kernel.Result) bool {
	if u.rules.Order != kernel.Strict {
		return r.Alive>>(r.Depth-1)&1 != 0
	}
	for v, x := range u.rules.Exclude {
		if r.Depth-1 < x.From || r.Depth-1 >= x.To {
			continue
		}
		since := u.start[r.Events[x.From]].Time
		if slices.ContainsFunc(u.start, func(e kernel.Event) bool { return e.Void>>v&1 != 0 && e.Time > since }) {
			return false
		}
	}
	return true
}

// take adds the best chain of the events to the outcome.
func (u *unitWalk) take(r *kernel.Result, events []kernel.Event, o *outcome) {
	o.lastStart = max(o.lastStart, r.LastStart)
	if r.Depth == 0 {
		return
	}
	better := r.Depth > o.depth || r.Depth == o.depth && (r.End < o.end || r.End == o.end && r.Start > o.start)
	same := r.Depth == o.depth && r.End == o.end && r.Start == o.start
	if len(u.x.Query.By) > 0 && (better || same) {
		chain := u.counted(r, events)
		if first := u.offset + chain[0]; better || first < o.first {
			o.first, o.group = first, u.groupOf(chain, events)
		}
	}
	if better {
		o.depth = r.Depth
		o.start = r.Start
		o.end = r.End
	}
	for s := range u.rules.Steps {
		if r.Reached>>s&1 == 0 {
			continue
		}
		o.reach(s, r.At[s], r.Lag[s])
	}
}

// reach keeps the first time at which a step was reached; of several chains, the one that began last.
func (o *outcome) reach(step int, at, lag int64) {
	if o.reached>>step&1 == 0 || at < o.at[step] || at == o.at[step] && lag < o.lag[step] {
		o.at[step], o.lag[step] = at, lag
	}
	o.reached |= 1 << step
}

// counted returns the events of the chain that the breakdown reads. If events share a time, several chains are
// equally good, and the first one counts.
func (u *unitWalk) counted(r *kernel.Result, events []kernel.Event) []int {
	tied := func(i int) bool {
		return i > 0 && events[i].Time == events[i-1].Time || i+1 < len(events) && events[i].Time == events[i+1].Time
	}
	isMissing := r.OnlyFirst && slices.ContainsFunc(u.x.Query.By, func(by parser.ByField) bool { return by.Step != 1 })
	isTied := u.search != nil && slices.ContainsFunc(r.Events, func(e int) bool { return e >= 0 && tied(e) })
	if !isTied && !isMissing {
		return r.Events
	}
	chain, err := u.search.Counted(events, r.Start, r.Depth, r.End)
	if err != nil {
		return r.Events // it has the same steps, with other events of the same times
	}
	return chain
}

// entering returns the events such that chains only begin in [from, to).
func (u *unitWalk) entering(events []kernel.Event, from, to int64) []kernel.Event {
	first := uint64(1)
	if u.rules.Order == kernel.AnyOrder {
		first = math.MaxUint64
	}
	outside := 0
	for outside < len(events) {
		e := &events[outside]
		if e.Steps&first != 0 && (e.Time < from || e.Time >= to) {
			break
		}
		outside++
	}
	if outside == len(events) {
		return events
	}
	u.entry = append(u.entry[:0], events...)
	for i := range u.entry {
		if e := &u.entry[i]; e.Time < from || e.Time >= to {
			if u.rules.Order == kernel.AnyOrder {
				e.Void |= kernel.NotFirst
			} else {
				e.Steps &^= 1
			}
		}
	}
	return u.entry
}

func (u *unitWalk) count(events []kernel.Event, byValue bool) {
	x := u.x
	o := u.solve(events, x.From, x.To, byValue)
	if o == nil {
		return
	}
	u.add(o, events)
	if !x.Query.Every.IsZero() {
		u.countPoints(events, byValue)
	}
}

// add counts an outcome of a unit with these events in the whole range.
func (u *unitWalk) add(o *outcome, events []kernel.Event) {
	if u.p.who != nil {
		u.p.who(u.person, o)
	}
	u.p.memory.Reserve(lagBytes*bits.OnesCount64(o.reached), budget.Values)
	n := u.rules.Steps
	for s := range n {
		if o.reached>>s&1 != 0 {
			u.p.Users[s]++
			if s > 0 {
				u.p.Lags[s] = append(u.p.Lags[s], o.lag[s])
			}
		}
	}
	if o.reached>>(n-1)&1 != 0 {
		u.p.Convert = append(u.p.Convert, o.lag[n-1])
	} else if u.running(events, o.lastStart) {
		u.p.Open++
	}
	if len(u.x.Query.By) > 0 {
		u.p.group(o.group).add(o.reached, o.lag)
	}
}

// running reports whether the unit can still convert: its window, and with sessions its session, go on after the
// data ends.
func (u *unitWalk) running(events []kernel.Event, lastStart int64) bool {
	f, through := u.x.Query.Funnel, u.x.View.DataThrough
	if f.Per.Kind == parser.PerSession && events[len(events)-1].Time+f.Per.Gap <= through {
		return false
	}
	return lastStart+f.Within > through
}

// groupOf returns the combination of groups of a chain: each value from the event of its step.
func (u *unitWalk) groupOf(chain []int, events []kernel.Event) uint32 {
	u.picked = u.picked[:0]
	for _, by := range u.x.Query.By {
		step := by.Step - 1
		if by.Step == parser.AtLast {
			for s, at := range chain {
				if at >= 0 && u.rules.Optional>>s&1 == 0 {
					step = s
				}
			}
		}
		from := uint32(scan.Missing)
		if at := chain[step]; at >= 0 {
			from = events[at].Tag
		}
		u.picked = append(u.picked, from)
	}
	return u.p.groups.Pick(u.picked)
}

// enters reports whether a chain that counts can begin with an event.
func (u *unitWalk) enters(e *kernel.Event) bool {
	if e.Time < u.x.From || e.Time >= u.x.To {
		return false
	}
	if u.parts != nil {
		return e.Steps&u.parts.first != 0
	}
	return e.Steps&1 != 0 || u.rules.Order == kernel.AnyOrder && e.Steps != 0
}

// countPoints counts the unit in each period in which it entered.
func (u *unitWalk) countPoints(events []kernel.Event, byValue bool) {
	end := 0
	next := int64(math.MinInt64) // where the period after the counted ones begins
	for i := range events {
		e := &events[i]
		if e.Time < next || !u.enters(e) {
			continue
		}
		period := u.periods.Of(e.Time)
		next = u.periods.Starts[period+1]
		from, to := max(u.periods.Starts[period], u.x.From), min(next, u.x.To)
		first := i
		for first > 0 && events[first-1].Time == e.Time {
			first--
		}
		for end < len(events) && events[end].Time < to+u.rules.Window {
			end++
		}
		o := u.solve(events[first:end], from, to, byValue)
		if o == nil {
			continue
		}
		u.p.Points[period].add(o.reached, o.lag)
		if len(u.x.Query.By) > 0 {
			u.p.group(o.group).Points[period].add(o.reached, o.lag)
		}
	}
}
