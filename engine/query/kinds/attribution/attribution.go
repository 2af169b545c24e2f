// Package attribution shares conversions out among the channels that brought each person.
package attribution

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/measure"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
	"spoor/segment"
)

// Result is the result of an attribution.
type Result struct {
	result.Common
	Conversions int      `json:"conversions"`
	Value       *float64 `json:"value"`
	ChannelCosts
	Touchpoints []Touchpoint `json:"touchpoints"`

	persons int // with a conversion; only counted to hide small groups
}

// ChannelCosts are what a channel, or all together, cost. They are nil without `cost`.
type ChannelCosts struct {
	Cost *float64 `json:"cost,omitempty"`
	// CostPerConversion and Return are nil, too, if that would divide by zero. Return is the value for each unit of
	// the cost: return on ad spend.
	CostPerConversion *float64 `json:"cost_per_conversion,omitempty"`
	Return            *float64 `json:"return_on_ad_spend,omitempty"`
}

// CostsOf returns the costs of a channel with some conversions and their value, which can be nil.
func CostsOf(cost, conversions float64, value *float64) ChannelCosts {
	c := ChannelCosts{Cost: &cost}
	if conversions > 0 {
		each := cost / conversions
		c.CostPerConversion = &each
	}
	if value != nil && cost > 0 {
		share := *value / cost
		c.Return = &share
	}
	return c
}

// Touchpoint is a channel's share of the conversions and of their value.
type Touchpoint struct {
	Key         any      `json:"key"`
	Other       bool     `json:"other,omitempty"`
	Conversions float64  `json:"conversions"`
	Value       *float64 `json:"value,omitempty"`
	ChannelCosts
}

// credit adds up the shares of each channel.
type credit struct {
	groups      *scan.Tuples
	conversions int
	value       kernel.Sum
	share       []kernel.Sum
	worth       []kernel.Sum
	none        [2]kernel.Sum // conversions without a touch, and their value
	visits      []kernel.Event
	channels    []bool // by tag: it is a channel

	// The value of each person with a conversion; only kept to hide small groups.
	hides     bool
	memory    *budget.Account
	person    uint32
	converted result.Parts
	untouched result.Parts
	touched   []result.Parts // by tag
}

// note adds to the part of the current person.
func (c *credit) note(to *result.Parts, value float64) {
	if c.hides {
		to.Add(c.memory, c.person, value)
	}
}

// isChannel reports whether an event has a value in every field of the breakdown.
func (c *credit) isChannel(tag uint32) bool {
	for int(tag) >= len(c.channels) {
		c.channels = append(c.channels, c.groups.NonEmpty(uint32(len(c.channels))))
	}
	return c.channels[tag]
}

const (
	conversionBit = 1 << 0
	touchBit      = 1 << 1
	// sameVisitBit marks a touch that continues the visit of the touch before it, from the same channel.
	sameVisitBit = 1 << 2
)

// Kind runs `attribution` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	conversion, touch *source.Selection
	value             *scan.Field       // nil without `value`
	cost              *source.Selection // nil without `cost`
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	at := x.Query.Attribution
	if x.conversion, err = x.Select(&at.Conversion); err != nil {
		return nil, err
	}
	if x.touch, err = x.Select(&at.Touch); err != nil {
		return nil, err
	}
	for i := range x.touch.Alternatives {
		if a := &x.touch.Alternatives[i]; a.Any { // any other event: the conversion did not bring the person here
			a.Except = x.conversion
		}
	}
	x.value = x.NumberField(at.Value, x.conversion)
	if at.Cost == nil {
		return x, nil
	}
	if x.cost, err = x.Select(&at.Cost.Of); err != nil {
		return nil, err
	}
	x.NoteNumericMeasure(&at.Cost.Field, x.cost)
	return x, x.Refuse("the cost of a channel", "leave out `cost`")
}

// partial has the conversions of a range of persons.
type partial struct {
	Conversions int
	Value       kernel.Sum
	Persons     result.Parts // see credit
	Channels    []channel    // conversions and costs without a channel have the key null
}

func (x *plan) Partial() (*partial, error) {
	at := x.Query.Attribution
	sels := []*source.Selection{x.conversion, x.touch}
	// Touches may lie before the range.
	times := scan.Times{From: x.From - at.Lookback, To: x.To}
	days := x.DaysOf(times)
	split := x.GatherRanges
	if at.Model == parser.ModelLastTouch {
		split = x.Ranges
	}
	ranges, err := split(days, sels...)
	if err != nil {
		return nil, err
	}
	credits, err := source.EachRange(x.Source, ranges, func(w *scan.Worker) (c *credit, err error) {
		c = &credit{groups: x.NewTuples(len(x.Query.By)), hides: x.Least > 0, memory: x.Memory}
		g := &scan.Gather{Fields: x.ByFields(), Groups: c.groups, Value: x.value}
		if at.Model == parser.ModelLastTouch {
			return c, x.sweepTouches(w, days, x.conversion, x.touch, x.value, c)
		}
		if g.Wanted, err = x.PersonsWith(w, days, x.conversion, x.Times(), sels...); err != nil {
			return nil, err
		}
		var touches []kernel.Event
		return c, x.EachPerson(w, days, sels, times, g, func(person uint32, events []kernel.Event) error {
			c.person = person
			touches = x.attribute(events, touches[:0], c)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	costs, err := x.channelCosts()
	parts := []*partial{{Channels: costs}}
	for _, c := range credits {
		parts = append(parts, x.partialOf(c))
	}
	return x.Merge(parts), err
}

func (x *plan) partialOf(c *credit) *partial {
	x.Memory.Reserve(4*budget.SizeOf[channel](len(c.share)), budget.Groups)
	p := &partial{Conversions: c.conversions, Value: c.value, Persons: c.converted}
	for g, share := range c.share {
		if share.Value() != 0 {
			p.Channels = append(p.Channels, channel{Key: c.groups.Values(uint32(g)), Share: share, Worth: c.worth[g], Persons: c.touched[g]})
		}
	}
	if c.none[0].Value() > 0 {
		p.Channels = append(p.Channels, channel{Key: result.OtherKey(len(x.Query.By)), Share: c.none[0], Worth: c.none[1], Persons: c.untouched})
	}
	return p
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{}
	var channels result.ByKey[channel]
	for _, p := range parts {
		sum.Conversions += p.Conversions
		sum.Value.Merge(p.Value)
		sum.Persons.Merge(p.Persons)
		for i := range p.Channels {
			c := &p.Channels[i]
			channels.At(c.Key, channel{Key: c.Key}).merge(c)
		}
	}
	sum.Channels = channels.List
	return sum
}

// Hide implements kinds.Hider. Finish has made small channels part of "other".
func (x *plan) Hide(a *Result) (isVisible bool) { return !x.TooFew(a.persons) }

// persons returns how many persons are behind some conversions and their value.
func (x *plan) persons(values result.Parts) int {
	if x.value == nil {
		return len(values)
	}
	return values.Persons()
}

// channel has the numbers of one channel.
type channel struct {
	Key                []any
	Share, Worth, Cost kernel.Sum
	Persons            result.Parts // behind the share
}

func (c *channel) merge(o *channel) {
	c.Share.Merge(o.Share)
	c.Worth.Merge(o.Worth)
	c.Cost.Merge(o.Cost)
	c.Persons.Merge(o.Persons)
}

// channelCosts adds up the costs by channel. Events without a channel belong to the key null, as conversions do.
func (x *plan) channelCosts() ([]channel, error) {
	if x.cost == nil {
		return nil, nil
	}
	groups := x.NewTuples(len(x.Query.By))
	costs, err := measure.Run(x.Source, measure.Measurement{
		Measure: &parser.Measure{Agg: aggregate.Sum, Field: x.Query.Attribution.Cost.Field}, Selection: x.cost, By: x.ByFields(),
		Times: x.Times(), Periods: x.OnePeriod(),
	}, groups)
	if err != nil {
		return nil, err
	}
	var out []channel
	sums := costs.State.(*aggregate.Sums)
	for g := range costs.GroupCount() {
		if sums.Counts[g] == 0 {
			continue
		}
		key := result.OtherKey(len(x.Query.By))
		if groups.NonEmpty(uint32(g)) {
			key = groups.Values(uint32(g))
		}
		out = append(out, channel{Key: key, Cost: sums.Totals[g]})
	}
	return out, nil
}

// sweepTouches computes the last_touch model day by day. It only keeps the latest touch of each person.
func (x *plan) sweepTouches(w *scan.Worker, days []source.Day, conversion, touch *source.Selection, value *scan.Field,
	c *credit,
) error {
	lookback := x.Query.Attribution.Lookback
	w.NeedPerPerson(12)
	last := kernel.NewLastTouch(w.Persons.Lo, w.Persons.Hi)
	touches := touchReader{
		x: x, w: w, sel: touch, times: scan.Times{From: x.From - lookback, To: x.To},
		groups: c.groups, rows: source.DayKeys{WithRows: true},
	}
	times := x.Times()
	keys := source.DayKeys{WithRows: value != nil}
	var worth []float64
	for d := range days {
		if err := touches.read(&days[d]); err != nil {
			return err
		}
		if err := x.ReadKeys(w, &days[d], conversion, times, &keys); err != nil {
			return err
		}
		if value != nil {
			var err error
			if worth, err = w.Numbers(keys.Parts, &keys.Keys, *value, worth); err != nil {
				return err
			}
		}
		last.Day(days[d].Number, touches.keys, touches.tags, keys.K, func(i int, age int64, tag uint32) {
			v := 0.0
			if value != nil && worth[i] == worth[i] {
				v = worth[i]
			}
			c.person = segment.KeyPerson(keys.K[i])
			c.conversions++
			c.value.Add(v)
			c.note(&c.converted, v)
			if age > lookback {
				c.none[0].Add(1)
				c.none[1].Add(v)
				c.note(&c.untouched, v)
				return
			}
			c.give(tag, 1, v)
		})
	}
	return nil
}

// touchReader reads the touches of a day: events with a value in every field of the breakdown.
type touchReader struct {
	x      *plan
	w      *scan.Worker
	sel    *source.Selection
	times  scan.Times
	groups *scan.Tuples
	counts []bool // by tag: it is a channel

	rows source.DayKeys
	line scan.Timeline
	keys []uint64
	tags []uint32
}

func (r *touchReader) read(d *source.Day) (err error) {
	if alts := r.sel.Alternatives; len(alts) == 1 && !alts[0].Any {
		if err := r.x.ReadKeys(r.w, d, r.sel, r.times, &r.rows); err != nil {
			return err
		}
		if r.tags, err = r.x.GroupRows(r.w, &r.rows, r.groups, r.tags); err != nil {
			return err
		}
		r.keys = r.rows.K
	} else { // if touches of several names share a time, the last to arrive counts
		files, err := r.x.TimelineFiles(d, r.sel, r.times)
		if err != nil {
			return err
		}
		if err := r.w.Timeline(files, r.times, true, &r.line); err != nil {
			return err
		}
		if r.tags, err = r.groups.Timeline(r.w, files, &r.line, r.x.ByFields(), r.tags[:0]); err != nil {
			return err
		}
		if err := r.x.CheckGroups(r.groups); err != nil {
			return err
		}
		r.keys = r.line.K
		r.x.Counters.Rows.Add(int64(len(r.keys)))
	}
	for len(r.counts) < r.groups.Len() {
		r.counts = append(r.counts, r.groups.NonEmpty(uint32(len(r.counts))))
	}
	n := 0
	for i, tag := range r.tags {
		r.keys[n], r.tags[n] = r.keys[i], tag
		if r.counts[tag] {
			n++
		}
	}
	r.keys, r.tags = r.keys[:n], r.tags[:n]
	return nil
}

// attribute shares out the conversions of one person. touches is a buffer.
func (x *plan) attribute(events, touches []kernel.Event, c *credit) []kernel.Event {
	at := x.Query.Attribution
	if !slices.ContainsFunc(events, func(e kernel.Event) bool { return e.Steps&conversionBit != 0 }) {
		return touches
	}
	touches = c.findTouches(events, touches)
	first, end := 0, 0
	for i := range events {
		e := &events[i]
		if e.Steps&conversionBit == 0 || e.Time < x.From {
			continue
		}
		for end < len(touches) && touches[end].Time <= e.Time {
			end++
		}
		for first < end && touches[first].Time < e.Time-at.Lookback {
			first++
		}
		value := e.Num
		if at.Value == nil || value != value {
			value = 0
		}
		x.Memory.Check()
		c.add(touches[first:end], value, at)
	}
	return touches
}

// findTouches appends the events that have a channel. As in web analytics, a visit ends after half an hour without an
// event, or when the channel changes.
func (c *credit) findTouches(events, touches []kernel.Event) []kernel.Event {
	const noChannel = -1
	channel := int64(noChannel) // of the visit
	latest := int64(math.MinInt64 / 2)
	for _, e := range events {
		// A touch at the time of the conversion counts, also one that arrived after it.
		if e.Steps&touchBit == 0 {
			continue
		}
		if e.Time-latest > parser.DefaultGap {
			channel = noChannel
		}
		latest = e.Time
		if !c.isChannel(e.Tag) {
			continue
		}
		if int64(e.Tag) == channel {
			e.Steps |= sameVisitBit
		}
		channel = int64(e.Tag)
		touches = append(touches, e)
	}
	return touches
}

// firstOfVisits returns the first touch of each visit. Of a visit that began before the touches it is the first one there.
func (c *credit) firstOfVisits(touches []kernel.Event) []kernel.Event {
	c.visits = c.visits[:0]
	for i := range touches {
		if i == 0 || touches[i].Steps&sameVisitBit == 0 {
			c.visits = append(c.visits, touches[i])
		}
	}
	return c.visits
}

// add shares out one conversion among its touches, which are ordered by time.
func (c *credit) add(touches []kernel.Event, value float64, at *parser.Attribution) {
	c.conversions++
	c.value.Add(value)
	c.note(&c.converted, value)
	touches = c.firstOfVisits(touches)
	n := len(touches)
	if n == 0 {
		c.none[0].Add(1)
		c.none[1].Add(value)
		c.note(&c.untouched, value)
		return
	}
	give := func(e *kernel.Event, share float64) { c.give(e.Tag, share, value) }
	switch at.Model {
	case parser.ModelFirstTouch:
		give(&touches[0], 1)
	case parser.ModelLinear:
		for i := range touches {
			give(&touches[i], 1/float64(n))
		}
	case parser.ModelTimeDecay:
		// Ages relative to the latest touch give the same shares, and weights that are never all 0.
		youngest := touches[n-1].Time
		sum := 0.0
		for i := range touches {
			sum += decay(youngest-touches[i].Time, at.HalfLife)
		}
		for i := range touches {
			give(&touches[i], decay(youngest-touches[i].Time, at.HalfLife)/sum)
		}
	case parser.ModelPosition:
		first, middle, last := positionShares(at.Position, n)
		give(&touches[0], first)
		for i := 1; i < n-1; i++ {
			give(&touches[i], middle)
		}
		if n > 1 {
			give(&touches[n-1], last)
		}
	}
}

// positionShares returns the shares of the first of n touches, of each in the middle, and of the last one.
func positionShares(weights [3]float64, n int) (first, middle, last float64) {
	switch {
	case n == 1:
		return 1, 0, 0
	case n == 2 && weights[0]+weights[2] == 0:
		return 0.5, 0, 0.5
	case n == 2:
		weights[1] = 0
	}
	total := weights[0] + weights[1] + weights[2]
	return weights[0] / total, weights[1] / total / float64(max(1, n-2)), weights[2] / total
}

func (c *credit) give(tag uint32, share, value float64) {
	for int(tag) >= len(c.share) {
		c.share = append(c.share, kernel.Sum{})
		c.worth = append(c.worth, kernel.Sum{})
		c.touched = append(c.touched, nil)
	}
	c.note(&c.touched[tag], share*value)
	c.share[tag].Add(share)
	c.worth[tag].Add(share * value)
}

func decay(age, halfLife int64) float64 { return math.Exp2(-float64(age) / float64(halfLife)) }

func (x *plan) Finish(whole *partial) (*Result, error) {
	a := &Result{Touchpoints: []Touchpoint{}, Conversions: whole.Conversions, persons: x.persons(whole.Persons)}
	withValue, withCost := x.value != nil, x.cost != nil
	sums := whole.Channels
	slices.SortFunc(sums, func(p, q channel) int {
		// Shares are sums of fractions; rounding must not decide the order.
		return cmp.Or(cmp.Compare(math.Round(q.Share.Value()*1e6), math.Round(p.Share.Value()*1e6)),
			cmp.Compare(math.Round(q.Cost.Value()*1e6), math.Round(p.Cost.Value()*1e6)),
			value.CompareKeys(p.Key, q.Key))
	})
	point := func(key any, c *channel) Touchpoint {
		t := Touchpoint{Key: key, Conversions: c.Share.Value()}
		if withValue {
			worth := c.Worth.Value()
			t.Value = &worth
		}
		if withCost {
			t.ChannelCosts = CostsOf(c.Cost.Value(), t.Conversions, t.Value)
		}
		return t
	}
	listed, others := result.ListGroups(&x.Guard, sums, func(c channel) int { return x.persons(c.Persons) })
	for i := range listed {
		var key any = listed[i].Key
		if len(x.Query.By) == 1 {
			key = listed[i].Key[0]
		}
		a.Touchpoints = append(a.Touchpoints, point(key, &listed[i]))
	}
	if len(others) > 0 {
		rest := channel{}
		for i := range others {
			rest.merge(&others[i])
		}
		t := point(nil, &rest)
		t.Other = true
		a.Touchpoints = append(a.Touchpoints, t)
	}
	if withValue {
		a.Value = new(whole.Value.Value())
	}
	if withCost {
		var all channel
		for i := range sums {
			all.merge(&sums[i])
		}
		a.ChannelCosts = CostsOf(all.Cost.Value(), float64(a.Conversions), a.Value)
	}
	return a, nil
}
