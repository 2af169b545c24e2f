// Package funnel finds how far persons get in a series of steps. strategy.go chooses among the kernels, which do the work.
package funnel

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
)

// Result is the result of a funnel.
type Result struct {
	result.Common
	// Totals is true if Users of the steps are attempts, of which a person can have several.
	Totals bool `json:"totals,omitempty"`
	FunnelNumbers
	// Previous has the numbers of the range that `compare` compares with.
	Previous *Previous `json:"previous,omitempty"`
}

// Previous is the funnel of another time range.
type Previous struct {
	result.TimeRange
	FunnelNumbers
}

// FunnelNumbers is the funnel of one time range.
type FunnelNumbers struct {
	Steps         []Step         `json:"steps"`
	Open          int            `json:"open"`
	TimeToConvert *TimeToConvert `json:"time_to_convert,omitempty"`
	By            []string       `json:"by,omitempty"`
	Groups        []Group        `json:"groups,omitempty"`
	Points        []Point        `json:"points,omitempty"`
}

// Point is the funnel of the persons who entered it in the period that begins at T.
type Point struct {
	T     string `json:"t"`
	Steps []Step `json:"steps"`
	// InProgress marks a period that is not over, so that its numbers can still change.
	InProgress bool `json:"in_progress,omitempty"`
}

// Step is one step. Conversion is the share of the first step, StepConversion that of the last required step
// before.
type Step struct {
	Event          string  `json:"event"`
	Users          int     `json:"users"`
	Conversion     float64 `json:"conversion"`
	StepConversion float64 `json:"step_conversion"`
	// MedianSeconds is the time from the first step to this one, for those who reached it.
	MedianSeconds *float64 `json:"median_seconds"`
	// With `compare`: the changes as shares of the earlier values. nil if those are 0.
	UsersChange      *float64 `json:"users_change,omitempty"`
	ConversionChange *float64 `json:"conversion_change,omitempty"`

	hidden result.HiddenNumbers // users, conversion, step_conversion
}

// Group is the funnel of one group of a breakdown.
type Group struct {
	Key    []any   `json:"key"`
	Other  bool    `json:"other,omitempty"`
	Steps  []Step  `json:"steps"`
	Points []Point `json:"points,omitempty"`
}

// Kind runs `funnel` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	strategy strategyChoice
	sels     []*source.Selection // by step; several of a step such as `(a and b)`
	all      scan.Times
	days     []source.Day
	walk     *walker
	labels   []string // by step
}

// kernels keeps the memory of a kernel.Funnel between queries.
var kernels = sync.Pool{New: func() any { return &kernel.Funnel{} }}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	f := x.Query.Funnel
	if f.Totals || f.Per.Kind != parser.PerUser {
		if err := x.Refuse("a funnel of attempts, sessions or values", "leave out `totals` and `per`"); err != nil {
			return nil, err
		}
	}
	x.strategy = x.chooseStrategy()
	x.Strategy = x.strategy.String()
	for i := range f.Steps {
		x.labels = append(x.labels, f.Steps[i].Label())
		for _, part := range f.Steps[i].Parts() {
			sel, err := x.Select(&part)
			if err != nil {
				return nil, err
			}
			x.sels = append(x.sels, sel)
		}
	}
	// Later steps may follow after the range.
	x.all = scan.Times{From: x.From, To: x.To + f.Within + 1}
	if x.Until != 0 {
		x.all.To = min(x.all.To, x.Until)
	}
	x.days = x.DaysOf(x.all)
	x.walk, err = x.newFunnelWalk(x.sels, x.strategy)
	return x, err
}

// partial is the funnel of a range of persons.
type partial struct {
	Users   []int
	Open    int
	Lags    [][]int64 // by step: time from the first step, for each who reached it
	Convert []int64   // time from the first step to the last, for each who converted
	Points  []*counts // by period in which persons entered
	ByGroup []*counts // of a worker: by combination in groups, and nil without persons

	groups *scan.Tuples
	memory *budget.Account
	// who, if not nil, is called with the outcome of each unit of a person. sweepSteps ignores it.
	who func(person uint32, o *outcome)
}

func (x *plan) Partial() (*partial, error) {
	ranges, err := x.funnelRanges()
	if err != nil {
		return nil, err
	}
	parts, err := source.EachRange(x.Source, ranges, func(w *scan.Worker) (*partial, error) {
		p := &partial{groups: x.NewTuples(len(x.Query.By)), memory: x.Memory.Sub()}
		return p, x.sweepAndWalk(w,
			func(only scan.Bits) error { return x.sweepFunnel(w, only, p) },
			func(only scan.Bits) error { return x.walk.run(w, x.days, x.all, only, p) })
	})
	if err != nil {
		return nil, err
	}
	return x.Merge(parts), nil
}

func (x *plan) Merge(parts []*partial) *partial {
	n := len(x.Query.Funnel.Steps)
	all := newCounts(x.Memory, nil, n)
	for s := range n {
		size := 0
		for _, p := range parts {
			size += len(p.Lags[s])
		}
		all.Lags[s] = make([]int64, 0, size)
	}
	sum := &partial{}
	var groups result.ByKey[*counts]
	for _, p := range parts {
		all.merge(&counts{Users: p.Users, Lags: p.Lags, Points: p.Points})
		sum.Open += p.Open
		sum.Convert = append(sum.Convert, p.Convert...)
		for _, c := range p.ByGroup {
			if c == nil {
				continue
			}
			if known := *groups.At(c.Key, c); known != c {
				known.merge(c)
			}
		}
	}
	sum.Users, sum.Lags, sum.Points, sum.ByGroup = all.Users, all.Lags, all.Points, groups.List
	return sum
}

func (x *plan) Finish(p *partial) (*Result, error) {
	a := &Result{Totals: x.Query.Funnel.Totals}
	a.Open = p.Open
	a.Steps = x.funnelSteps(p.Users, p.Lags)
	a.Points = x.funnelPoints(p.Points)
	if len(a.Steps) > 1 && len(p.Convert) > 0 {
		a.TimeToConvert = newTimeToConvert(p.Convert)
	}
	if len(x.Query.By) > 0 {
		x.funnelGroups(a, p.ByGroup)
	}
	return a, nil
}

// Compare implements kinds.Comparer.
func (x *plan) Compare(a, earlier *Result, times result.TimeRange) {
	a.Previous = &Previous{times, earlier.FunnelNumbers}
	compareSteps(a.Previous.Steps, a.Steps)
	for i := range a.Groups {
		x.Memory.Check()
		for k := range a.Previous.Groups {
			if !a.Groups[i].Other && value.CompareKeys(a.Groups[i].Key, a.Previous.Groups[k].Key) == 0 && !a.Previous.Groups[k].Other {
				compareSteps(a.Previous.Groups[k].Steps, a.Groups[i].Steps)
			}
		}
	}
}

func compareSteps(before, after []Step) {
	for i := range after {
		users := float64(before[i].Users)
		now := float64(after[i].Users)
		after[i].UsersChange = result.RelativeChange(&users, &now)
		after[i].ConversionChange = result.RelativeChange(&before[i].Conversion, &after[i].Conversion)
	}
}

// funnelCells limits the state of a worker: one time per person and step, so 8 MiB. That fits into CPU caches;
// smaller ranges would decode shared blocks more often.
const funnelCells = 1 << 20

// funnelRanges divides the persons so that the state of each range has a limited size.
func (x *plan) funnelRanges() ([]scan.Persons, error) {
	days, walk := x.days, x.walk
	switch {
	case x.strategy.kind == sweepSteps:
		cells := x.Units.Persons() * len(walk.sels)
		return x.Split(max(x.RangesByDay(days, walk.sels...), cells/funnelCells+1), days, walk.sels...)
	case walk.everything():
		return x.GatherRanges(days, &source.Selection{Alternatives: []source.Alternative{{Any: true}}})
	}
	return x.GatherRanges(days, slices.Concat(walk.sels, walk.voids)...)
}

// counts counts the persons of one group by step.
type counts struct {
	Key   []any
	Users []int
	Lags  [][]int64 // by step: time from the first step; nil for the first
	// Points has the counts of each period; nil without `every`.
	Points []*counts

	memory *budget.Account
}

// lagBytes is the memory for the time that one unit took to a step, with room to grow and a copy for merging.
const lagBytes = 24

func newCounts(memory *budget.Account, key []any, steps int) *counts {
	memory.Reserve(budget.SizeOf[counts](1)+budget.SizeOf[int](steps)+budget.SizeOf[[]int64](steps), budget.Cells)
	return &counts{memory: memory, Key: key, Users: make([]int, steps), Lags: make([][]int64, steps)}
}

func newPoints(memory *budget.Account, periods, steps int) []*counts {
	out := make([]*counts, periods)
	for i := range out {
		out[i] = newCounts(memory, nil, steps)
	}
	return out
}

// add counts one person. reached has a bit for each step.
func (c *counts) add(reached uint64, lag []int64) {
	c.memory.Reserve(lagBytes*(bits.OnesCount64(reached)-1), budget.Values)
	for s := range c.Users {
		if reached>>s&1 != 0 {
			c.Users[s]++
			if s > 0 {
				c.Lags[s] = append(c.Lags[s], lag[s])
			}
		}
	}
}

// group returns the counts of a combination of groups.
func (p *partial) group(combination uint32) *counts {
	for int(combination) >= len(p.ByGroup) {
		p.ByGroup = append(p.ByGroup, nil)
	}
	c := p.ByGroup[combination]
	if c == nil {
		c = newCounts(p.memory, p.groups.Values(combination), len(p.Users))
		if p.Points != nil {
			c.Points = newPoints(p.memory, len(p.Points), len(p.Users))
		}
		p.ByGroup[combination] = c
	}
	return c
}

func (c *counts) merge(o *counts) {
	for s := range c.Users {
		c.Users[s] += o.Users[s]
		c.Lags[s] = append(c.Lags[s], o.Lags[s]...)
	}
	for i := range o.Points {
		if c.Points == nil {
			c.Points = newPoints(c.memory, len(o.Points), len(c.Users))
		}
		c.Points[i].merge(o.Points[i])
	}
}

// sweep reads the days step by step for one range of persons and passes the outcome to then, which must not keep
// it. only has a bit for each person to count; nil means all.
func (x *plan) sweep(w *scan.Worker, only scan.Bits, groups *scan.Tuples, then func(k *kernel.Funnel) error) error {
	days, sels, all := x.days, x.sels, x.all
	withTags := len(x.Query.By) > 0
	bytesPerStep := 16
	if withTags {
		bytesPerStep = 32
	}
	w.NeedPerPerson(bytesPerStep * len(sels))
	k := kernels.Get().(*kernel.Funnel)
	defer kernels.Put(k)
	k.Reset(len(sels), x.Query.Funnel.Within, w.Persons.Lo, w.Persons.Hi, withTags)
	k.Only = only
	k.Untied = x.tiesMatter()
	var keys source.DayKeys
	var tags []uint32
	for d := range days {
		for s, sel := range sels {
			if s > 0 && !k.Live(s) {
				k.Step(s, nil)
				continue
			}
			times := all
			if s == 0 {
				times.To = x.To
			}
			keys.Wanted, keys.WithRows = k.Wanted(s), withTags && s == 0
			if err := x.ReadKeys(w, &days[d], sel, times, &keys); err != nil {
				return err
			}
			if s > 0 {
				k.Step(s, keys.K)
				continue
			}
			if withTags {
				var err error
				if tags, err = x.GroupRows(w, &keys, groups, tags); err != nil {
					return err
				}
			}
			k.Begin(days[d].Number, keys.K, tags)
		}
		k.End()
	}
	return then(k)
}

func (x *plan) sweepFunnel(w *scan.Worker, only scan.Bits, p *partial) error {
	return x.sweep(w, only, p.groups, func(k *kernel.Funnel) error {
		p.Users = k.Users()
		p.Open = k.Open(x.View.DataThrough)
		p.Lags = make([][]int64, len(x.sels))
		for s := 1; s < len(x.sels); s++ {
			p.memory.Reserve(lagBytes*len(k.Lags(s))*(1+min(len(x.Query.By), 1)), budget.Values)
			p.Lags[s] = slices.Clone(k.Lags(s))
		}
		p.Convert = slices.Clip(p.Lags[len(x.sels)-1]) // a walk after the sweep appends to both
		if len(x.Query.By) > 0 {
			k.Deepest(func(tag uint32, lags []int64) {
				c := p.group(tag)
				c.Users[0]++
				for s := 1; s < len(lags); s++ {
					c.Users[s]++
					c.Lags[s] = append(c.Lags[s], lags[s])
				}
			})
		}
		return nil
	})
}

func (x *plan) funnelPoints(points []*counts) []Point {
	var out []Point
	for i, c := range points {
		out = append(out, Point{
			T: x.FormatLocal(x.walk.periods.Starts[i]), Steps: x.funnelSteps(c.Users, c.Lags),
			InProgress: x.InProgress(x.walk.periods, i),
		})
	}
	return out
}

func (x *plan) funnelSteps(users []int, lags [][]int64) []Step {
	x.Memory.Check()
	out := budget.Make[Step](x.Memory, len(users), budget.Cells)
	before := 0 // the last required step
	for s := range users {
		out[s] = Step{Event: x.labels[s], Users: users[s], Conversion: result.Share(users[s], users[0])}
		out[s].StepConversion = out[s].Conversion
		if s > 0 {
			out[s].StepConversion = result.Share(users[s], users[before])
			if !x.Query.Funnel.Steps[s].Optional {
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
func (x *plan) funnelGroups(a *Result, groups []*counts) {
	a.By = x.ByNames()
	slices.SortFunc(groups, func(p, q *counts) int {
		return cmp.Or(cmp.Compare(q.Users[0], p.Users[0]), value.CompareKeys(p.Key, q.Key))
	})
	listed, others := result.ListGroups(&x.Guard, groups, func(c *counts) int { return c.Users[0] })
	result.OrderListed(x.Query, listed, func(c *counts) []any { return c.Key })
	for _, c := range listed {
		a.Groups = append(a.Groups, Group{
			Key: c.Key, Steps: x.funnelSteps(c.Users, c.Lags),
			Points: x.funnelPoints(c.Points),
		})
	}
	if len(others) > 0 {
		rest := newCounts(x.Memory, result.OtherKey(len(x.Query.By)), len(a.Steps))
		for _, c := range others {
			rest.merge(c)
		}
		a.Groups = append(a.Groups, Group{
			Key: rest.Key, Other: true, Steps: x.funnelSteps(rest.Users, rest.Lags),
			Points: x.funnelPoints(rest.Points),
		})
	}
}
