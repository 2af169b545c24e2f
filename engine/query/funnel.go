package query

import (
	"cmp"
	"fmt"
	"slices"

	"spoor/engine/query/kernel"
	"spoor/engine/query/scan"
	"spoor/engine/value"
	"spoor/segment"
)

// FunnelResult is the result of a funnel.
type FunnelResult struct {
	Common
	// Totals is true if Users of the steps are attempts, of which a person can have several.
	Totals bool `json:"totals,omitempty"`
	FunnelNumbers
	// Previous has the numbers of the range that `compare` compares with.
	Previous *PreviousFunnel `json:"previous,omitempty"`
}

// PreviousFunnel is the funnel of another time range.
type PreviousFunnel struct {
	TimeRange
	FunnelNumbers
}

// FunnelNumbers is the funnel of one time range.
type FunnelNumbers struct {
	Steps         []FunnelStep   `json:"steps"`
	Open          int            `json:"open"`
	TimeToConvert *TimeToConvert `json:"time_to_convert,omitempty"`
	By            []string       `json:"by,omitempty"`
	Groups        []FunnelGroup  `json:"groups,omitempty"`
	Points        []FunnelPoint  `json:"points,omitempty"`
}

// FunnelPoint is the funnel of the people who entered it in the period that begins at T.
type FunnelPoint struct {
	T     string       `json:"t"`
	Steps []FunnelStep `json:"steps"`
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`
}

// FunnelStep is one step. Conversion is the share of the first step, StepConversion that of the last required step
// before.
type FunnelStep struct {
	Event          string  `json:"event"`
	Users          int     `json:"users"`
	Conversion     float64 `json:"conversion"`
	StepConversion float64 `json:"step_conversion"`
	// MedianSeconds is the time from the first step to this one, for those who reached it.
	MedianSeconds *float64 `json:"median_seconds"`
	// With `compare`: the changes as shares of the earlier values. nil if those are 0.
	UsersChange      *float64 `json:"users_change,omitempty"`
	ConversionChange *float64 `json:"conversion_change,omitempty"`

	hidden hiddenNumbers // users, conversion, step_conversion
}

// FunnelGroup is the funnel of one group of a breakdown.
type FunnelGroup struct {
	Key    []any         `json:"key"`
	Other  bool          `json:"other,omitempty"`
	Steps  []FunnelStep  `json:"steps"`
	Points []FunnelPoint `json:"points,omitempty"`
}

func (x *exec) funnel() (Result, error) {
	pl, err := x.planFunnel()
	if err != nil {
		return nil, err
	}
	results := make([]*funnelPart, len(pl.ranges))
	err = x.parallel(pl.ranges, func(i int, w *scan.Worker) error {
		p := &funnelPart{groups: scan.NewTuples(len(x.q.By))}
		results[i] = p
		return x.sweepAndWalk(w, pl,
			func(only scan.Bits) error { return x.sweepFunnel(w, pl, only, p) },
			func(only scan.Bits) error { return pl.walk.run(w, pl.days, pl.all, only, p) })
	})
	if err != nil {
		return nil, err
	}
	a := x.funnelResult(results, pl.walk)
	if x.q.Comparison == nil {
		return a, nil
	}
	previous, times, err := x.previous()
	if err != nil {
		return nil, err
	}
	earlier, err := previous.funnel()
	if err != nil {
		return nil, err
	}
	a.Previous = &PreviousFunnel{times, earlier.(*FunnelResult).FunnelNumbers}
	compareSteps(a.Previous.Steps, a.Steps)
	for i := range a.Groups {
		for k := range a.Previous.Groups {
			if !a.Groups[i].Other && value.CompareKeys(a.Groups[i].Key, a.Previous.Groups[k].Key) == 0 && !a.Previous.Groups[k].Other {
				compareSteps(a.Previous.Groups[k].Steps, a.Groups[i].Steps)
			}
		}
	}
	return a, nil
}

func compareSteps(before, after []FunnelStep) {
	for i := range after {
		users := float64(before[i].Users)
		now := float64(after[i].Users)
		after[i].UsersChange = relativeChange(&users, &now)
		after[i].ConversionChange = relativeChange(&before[i].Conversion, &after[i].Conversion)
	}
}

// funnelPlan is what a funnel reads, for its numbers or for the people behind them.
type funnelPlan struct {
	strategy funnelStrategy
	sels     []*selection // by step; several of a step such as `(a and b)`
	all      scan.Times
	days     []dayData
	walk     *funnelWalk
	ranges   []scan.Persons
}

func (x *exec) planFunnel() (*funnelPlan, error) {
	f := x.q.Funnel
	pl := &funnelPlan{strategy: x.chooseStrategy(), sels: make([]*selection, 0, len(f.Steps))}
	x.strategy = pl.strategy.String()
	var err error
	for i := range f.Steps {
		for _, part := range f.Steps[i].Parts() {
			sel, err := x.selects(&part)
			if err != nil {
				return nil, err
			}
			pl.sels = append(pl.sels, sel)
		}
	}
	// Later steps may follow after the range.
	pl.all = scan.Times{From: x.from, To: x.to + f.Within + 1}
	if x.until != 0 {
		pl.all.To = min(pl.all.To, x.until)
	}
	pl.days = x.daysOf(pl.all)
	if pl.walk, err = x.newFunnelWalk(pl.sels, pl.strategy); err != nil {
		return nil, err
	}
	if pl.ranges, err = x.funnelRanges(pl.days, pl.walk, pl.strategy); err != nil {
		return nil, err
	}
	return pl, nil
}

// funnelCells limits the state of a worker: one time per person and step, so 8 MiB. That fits into CPU caches;
// smaller ranges would decode shared blocks more often.
const funnelCells = 1 << 20

// funnelRanges divides the persons so that the state of each range has a limited size.
func (x *exec) funnelRanges(days []dayData, walk *funnelWalk, strategy funnelStrategy) ([]scan.Persons, error) {
	switch {
	case strategy.kind == sweepSteps:
		cells := x.units.Persons() * len(walk.sels)
		return x.split(max(x.rangesByDay(days, walk.sels...), cells/funnelCells+1), days, walk.sels...)
	case walk.everything():
		return x.gatherRanges(days, &selection{alts: []alternative{{any: true}}})
	}
	return x.gatherRanges(days, slices.Concat(walk.sels, walk.voids)...)
}

// funnelPart is the result for one range of persons.
type funnelPart struct {
	users   []int
	open    int
	lags    [][]int64 // by step: time from the first step, for each who reached it
	convert []int64   // time from the first step to the last, for each who converted
	groups  *scan.Tuples
	byGroup []*funnelCounts // by combination of groups; nil without people
	points  []*funnelCounts // by period in which people entered
	// who, if not nil, is called with the outcome of each unit of a person. sweepSteps ignores it.
	who func(person uint32, o *outcome)
}

// funnelCounts counts the people of one group by step.
type funnelCounts struct {
	key   []any
	users []int
	lags  [][]int64 // by step: time from the first step; nil for the first
	// points has the counts of each period; nil without `every`.
	points []*funnelCounts
}

func newFunnelCounts(key []any, steps int) *funnelCounts {
	return &funnelCounts{key: key, users: make([]int, steps), lags: make([][]int64, steps)}
}

func newFunnelPoints(periods, steps int) []*funnelCounts {
	out := make([]*funnelCounts, periods)
	for i := range out {
		out[i] = newFunnelCounts(nil, steps)
	}
	return out
}

// add counts one person. reached has a bit for each step.
func (c *funnelCounts) add(reached uint64, lag []int64) {
	for s := range c.users {
		if reached>>s&1 != 0 {
			c.users[s]++
			if s > 0 {
				c.lags[s] = append(c.lags[s], lag[s])
			}
		}
	}
}

// group returns the counts of a combination of groups.
func (p *funnelPart) group(combination uint32) *funnelCounts {
	for int(combination) >= len(p.byGroup) {
		p.byGroup = append(p.byGroup, nil)
	}
	c := p.byGroup[combination]
	if c == nil {
		c = newFunnelCounts(p.groups.Values(combination), len(p.users))
		if p.points != nil {
			c.points = newFunnelPoints(len(p.points), len(p.users))
		}
		p.byGroup[combination] = c
	}
	return c
}

func (c *funnelCounts) merge(o *funnelCounts) {
	for s := range c.users {
		c.users[s] += o.users[s]
		c.lags[s] = append(c.lags[s], o.lags[s]...)
	}
	for i := range o.points {
		if c.points == nil {
			c.points = newFunnelPoints(len(o.points), len(c.users))
		}
		c.points[i].merge(o.points[i])
	}
}

// sweep reads the days step by step for one range of persons and passes the outcome to then, which must not keep
// it. only has a bit for each person to count; nil means all.
func (x *exec) sweep(w *scan.Worker, pl *funnelPlan, only scan.Bits, groups *scan.Tuples, then func(k *kernel.Funnel) error) error {
	days := pl.days
	sels := pl.sels
	all := pl.all
	withTags := len(x.q.By) > 0
	k := x.e.funnels.Get().(*kernel.Funnel)
	defer x.e.funnels.Put(k)
	k.Reset(len(sels), x.q.Funnel.Within, w.Persons.Lo, w.Persons.Hi, withTags)
	k.Only = only
	k.Untied = x.tiesMatter()
	var keys scan.Keys
	var tags []uint32
	for d := range days {
		if err := x.ctx.Err(); err != nil {
			return err
		}
		for s, sel := range sels {
			if s > 0 && !k.Live(s) {
				k.Step(s, nil)
				continue
			}
			times := all
			if s == 0 {
				times.To = x.to
			}
			parts, err := x.parts(&days[d], sel, times)
			if err != nil {
				return err
			}
			tagged := withTags && s == 0
			if err := w.KeysOf(k.Wanted(s), days[d].day, parts, times, tagged, &keys); err != nil {
				return err
			}
			x.counters.rows.Add(int64(len(keys.K)))
			if s > 0 {
				k.Step(s, keys.K)
				continue
			}
			if tagged {
				if tags, err = x.groupRows(w, parts, &keys, groups, tags); err != nil {
					return err
				}
			}
			k.Begin(days[d].day, keys.K, tags)
		}
		k.End()
	}
	return then(k)
}

func (x *exec) sweepFunnel(w *scan.Worker, pl *funnelPlan, only scan.Bits, p *funnelPart) error {
	return x.sweep(w, pl, only, p.groups, func(k *kernel.Funnel) error {
		p.users = k.Users()
		p.open = k.Open(x.view.DataThrough)
		p.lags = make([][]int64, len(pl.sels))
		for s := 1; s < len(pl.sels); s++ {
			p.lags[s] = slices.Clone(k.Lags(s))
		}
		p.convert = slices.Clip(p.lags[len(pl.sels)-1]) // a walk after the sweep appends to both
		if len(x.q.By) > 0 {
			k.Deepest(func(tag uint32, lags []int64) {
				c := p.group(tag)
				c.users[0]++
				for s := 1; s < len(lags); s++ {
					c.users[s]++
					c.lags[s] = append(c.lags[s], lags[s])
				}
			})
		}
		return nil
	})
}

// groupRows returns the number of the group of each row.
func (x *exec) groupRows(w *scan.Worker, parts []scan.Part, keys *scan.Keys, groups *scan.Tuples,
	dst []uint32,
) ([]uint32, error) {
	dst = slices.Grow(dst[:0], len(keys.K))[:len(keys.K)]
	if err := groups.Rows(w, parts, keys, x.byFields(), dst); err != nil {
		return nil, err
	}
	return dst, x.checkGroups(groups)
}

// checkGroups fails if a breakdown has too many groups.
func (x *exec) checkGroups(groups *scan.Tuples) error {
	if groups.Len() > x.e.limits.Groups {
		return failf(ErrTooMuch, "the breakdown has more than %d groups; add a filter, or use a field with fewer values", x.e.limits.Groups)
	}
	return nil
}

// byFields returns the fields of the breakdown. Workers share them: to find one can take a query of its own.
func (x *exec) byFields() []scan.Field {
	x.by.once.Do(func() {
		for i := range x.q.By {
			x.by.fields = append(x.by.fields, x.field(&x.q.By[i].Field))
		}
	})
	return x.by.fields
}

// eachPerson calls f with the selected events of each person, ordered by time and arrival.
func (x *exec) eachPerson(w *scan.Worker, days []dayData, sels []*selection, all scan.Times, g *scan.Gather,
	f func(person uint32, events []kernel.Event) error,
) error {
	return x.eachPersonVoid(w, days, sels, nil, all, g, f)
}

// eachPersonVoid is eachPerson with exclusions besides the selections.
func (x *exec) eachPersonVoid(w *scan.Worker, days []dayData, sels, voids []*selection, all scan.Times, g *scan.Gather,
	f func(person uint32, events []kernel.Event) error,
) error {
	for d := range days {
		if err := x.ctx.Err(); err != nil {
			return err
		}
		files, err := x.dayFiles(&days[d], sels, voids, g.All, all)
		if err != nil {
			return err
		}
		n, err := g.Add(w, files, all)
		if err != nil {
			return err
		}
		x.counters.rows.Add(int64(n))
		if g.Bytes() > x.e.limits.Bytes {
			return failf(ErrTooMuch, "the query needs more than %d bytes of memory; shorten the time range, or add a filter", x.e.limits.Bytes)
		}
		if g.Groups != nil {
			if err := x.checkGroups(g.Groups); err != nil {
				return err
			}
		}
	}
	return g.Each(w.Persons, f)
}

// peopleWith returns the people with an event of first, for Gather.Wanted. It is nil if their events are not much fewer than
// those of all selections.
func (x *exec) peopleWith(w *scan.Worker, days []dayData, first *selection, times scan.Times, all ...*selection) ([]uint64, error) {
	const share = 4
	if rowsOf(days, first) > rowsOf(days, all...)/share {
		return nil, nil
	}
	people := noPeople(w)
	return people, x.markPeople(w, days, first, times, people)
}

// noPeople returns an empty set for the people of a worker.
func noPeople(w *scan.Worker) scan.Bits { return make(scan.Bits, (w.Persons.Hi-w.Persons.Lo+63)/64) }

// markPeople adds the people with a selected event to a set.
func (x *exec) markPeople(w *scan.Worker, days []dayData, sel *selection, times scan.Times, people scan.Bits) error {
	return x.eachDayKeys(w, days, sel, times, func(keys []uint64) {
		for _, key := range keys {
			people.Set(int(segment.KeyPerson(key) - w.Persons.Lo))
		}
	})
}

// eachDayKeys calls f with the sorted keys of the selected events of each day.
func (x *exec) eachDayKeys(w *scan.Worker, days []dayData, sel *selection, times scan.Times, f func(keys []uint64)) error {
	var keys scan.Keys
	for d := range days {
		if err := x.ctx.Err(); err != nil {
			return err
		}
		parts, err := x.parts(&days[d], sel, times)
		if err != nil {
			return err
		}
		if err := w.Keys(days[d].day, parts, times, false, &keys); err != nil {
			return err
		}
		x.counters.rows.Add(int64(len(keys.K)))
		f(keys.K)
	}
	return nil
}

func (x *exec) funnelResult(parts []*funnelPart, walk *funnelWalk) *FunnelResult {
	n := len(x.q.Funnel.Steps)
	users := make([]int, n)
	lags := make([][]int64, n)
	var convert []int64
	a := &FunnelResult{Totals: x.q.Funnel.Totals}
	for s := range n {
		got := make([][]int64, len(parts))
		for i, p := range parts {
			users[s] += p.users[s]
			got[i] = p.lags[s]
		}
		lags[s] = slices.Concat(got...)
	}
	for _, p := range parts {
		a.Open += p.open
		convert = append(convert, p.convert...)
	}
	a.Steps = x.funnelSteps(users, lags)
	if n > 1 && len(convert) > 0 {
		a.TimeToConvert = newTimeToConvert(convert)
	}
	if len(x.q.By) > 0 {
		x.funnelGroups(a, parts, walk)
	}
	if !x.q.Every.IsZero() {
		sum := newFunnelPoints(walk.periods.Len(), n)
		for _, p := range parts {
			for i := range sum {
				sum[i].merge(p.points[i])
			}
		}
		a.Points = x.funnelPoints(walk, sum)
	}
	return a
}

func (x *exec) funnelPoints(walk *funnelWalk, points []*funnelCounts) []FunnelPoint {
	var out []FunnelPoint
	for i, c := range points {
		out = append(out, FunnelPoint{
			T: x.formatLocal(walk.periods.Starts[i]), Steps: x.funnelSteps(c.users, c.lags),
			InProgress: x.inProgress(walk.periods, i),
		})
	}
	return out
}

func (x *exec) funnelSteps(users []int, lags [][]int64) []FunnelStep {
	out := make([]FunnelStep, len(users))
	before := 0 // the last required step
	for s := range users {
		out[s] = FunnelStep{Event: x.q.Funnel.Steps[s].Label(), Users: users[s], Conversion: share(users[s], users[0])}
		out[s].StepConversion = out[s].Conversion
		if s > 0 {
			out[s].StepConversion = share(users[s], users[before])
			if !x.q.Funnel.Steps[s].Optional {
				before = s
			}
			if lags != nil && len(lags[s]) > 0 {
				m := kernel.Quantiles(lags[s], 0.5)[0] / 1e6
				out[s].MedianSeconds = &m
			}
		}
	}
	return out
}

// funnelGroups adds the largest groups, and one for the rest.
func (x *exec) funnelGroups(a *FunnelResult, parts []*funnelPart, walk *funnelWalk) {
	n := len(x.q.Funnel.Steps)
	for _, by := range x.q.By {
		a.By = append(a.By, by.String())
	}
	total := map[string]*funnelCounts{}
	var groups []*funnelCounts
	for _, p := range parts {
		for _, c := range p.byGroup {
			if c == nil {
				continue
			}
			text := keyText(c.key)
			if total[text] == nil {
				total[text] = newFunnelCounts(c.key, n)
				groups = append(groups, total[text])
			}
			total[text].merge(c)
		}
	}
	slices.SortFunc(groups, func(p, q *funnelCounts) int {
		return cmp.Or(cmp.Compare(q.users[0], p.users[0]), value.CompareKeys(p.key, q.key))
	})
	listed, others := listGroups(x, groups, func(c *funnelCounts) int { return c.users[0] })
	orderListed(x.q, listed, func(c *funnelCounts) []any { return c.key })
	for _, c := range listed {
		a.Groups = append(a.Groups, FunnelGroup{
			Key: c.key, Steps: x.funnelSteps(c.users, c.lags),
			Points: x.funnelPoints(walk, c.points),
		})
	}
	if len(others) > 0 {
		rest := newFunnelCounts(otherKey(len(x.q.By)), n)
		for _, c := range others {
			rest.merge(c)
		}
		a.Groups = append(a.Groups, FunnelGroup{
			Key: rest.key, Other: true, Steps: x.funnelSteps(rest.users, rest.lags),
			Points: x.funnelPoints(walk, rest.points),
		})
	}
}

// share returns a / b, or 0 if b is 0.
func share(a, b int) float64 {
	if b == 0 {
		return 0
	}
	return float64(a) / float64(b)
}

// keyText returns a text that identifies the key of a group. 1 and "1" are different keys.
func keyText(key []any) string { return fmt.Sprintf("%#v", key) }

// otherKey returns the key of the group with everything beyond the limit.
func otherKey(n int) []any { return make([]any, n) }
