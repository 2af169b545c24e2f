package query

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/value"
	"spoor/segment"
)

// AttributionResult is the result of an attribution.
type AttributionResult struct {
	Common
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

	// Persons with a conversion, and a value if there is one; only counted to hide small groups.
	persons   int // number of all persons; 0 to count none
	person    uint32
	converted kernel.OrdinalSet
	untouched kernel.OrdinalSet
	touched   []kernel.OrdinalSet // by tag
}

// note adds the current person to a set.
func (c *credit) note(to *kernel.OrdinalSet, hasValue bool) {
	if c.persons > 0 && hasValue {
		to.N = c.persons
		to.Add(c.person)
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

func (x *exec) attribution() (Result, error) {
	at := x.q.Attribution
	conversion, err := x.selects(&at.Conversion)
	if err != nil {
		return nil, err
	}
	touch, err := x.selects(&at.Touch)
	if err != nil {
		return nil, err
	}
	for i := range touch.alts {
		if touch.alts[i].any { // any other event: the conversion did not bring the person here
			touch.alts[i].except = conversion
		}
	}
	if at.Value != nil {
		x.noteNumericMeasure(at.Value, conversion)
	}
	sels := []*selection{conversion, touch}
	// Touches may lie before the range.
	times := scan.Times{From: x.from - at.Lookback, To: x.to}
	days := x.daysOf(times)
	split := x.gatherRanges
	if at.Model == parser.ModelLastTouch {
		split = x.ranges
	}
	ranges, err := split(days, sels...)
	if err != nil {
		return nil, err
	}
	credits := make([]*credit, len(ranges))
	err = x.parallel(ranges, func(i int, w *scan.Worker) error {
		c := &credit{groups: scan.NewTuples(len(x.q.By))}
		if x.least > 0 {
			c.persons = x.units.Persons()
		}
		credits[i] = c
		g := &scan.Gather{Fields: x.byFields(), Groups: c.groups}
		if at.Value != nil {
			f := x.field(at.Value)
			f.Keep = x.keptMembers(f.ArrayPath(), conversion)
			g.Value = &f
		}
		if at.Model == parser.ModelLastTouch {
			return x.sweepTouches(w, days, conversion, touch, g.Value, c)
		}
		var err error
		if g.Wanted, err = x.peopleWith(w, days, conversion, scan.Times{From: x.from, To: x.to}, sels...); err != nil {
			return err
		}
		var touches []kernel.Event
		return x.eachPerson(w, days, sels, times, g, func(person uint32, events []kernel.Event) error {
			c.person = person
			touches = x.attribute(events, touches[:0], c)
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	var costs []channel
	if at.Cost != nil {
		if costs, err = x.channelCosts(at.Cost); err != nil {
			return nil, err
		}
	}
	return x.attributionResult(credits, costs), nil
}

// channel has the numbers of one channel.
type channel struct {
	key                []any
	share, worth, cost kernel.Sum
	persons            int // behind the share
}

// channelCosts adds up the costs by channel. Events without a channel belong to the key null, as conversions do.
func (x *exec) channelCosts(c *parser.Cost) ([]channel, error) {
	sel, err := x.selects(&c.Of)
	if err != nil {
		return nil, err
	}
	x.noteNumericMeasure(&c.Field, sel)
	groups := scan.NewTuples(len(x.q.By))
	costs, err := x.measure(measurement{
		Measure: &parser.Measure{Agg: aggregate.Sum, Field: c.Field}, events: sel, by: x.byFields(),
		times: scan.Times{From: x.from, To: x.to}, buckets: &timeBuckets{Starts: []int64{x.from, x.to}},
	}, groups)
	if err != nil {
		return nil, err
	}
	var out []channel
	sums := costs.State.(*aggregate.Sums)
	for g := range costs.groups() {
		if sums.Counts[g] == 0 {
			continue
		}
		key := otherKey(len(x.q.By))
		if groups.NonEmpty(uint32(g)) {
			key = groups.Values(uint32(g))
		}
		out = append(out, channel{key: key, cost: sums.Totals[g]})
	}
	return out, nil
}

// sweepTouches computes the last_touch model day by day. It only keeps the latest touch of each person.
func (x *exec) sweepTouches(w *scan.Worker, days []dayData, conversion, touch *selection, value *scan.Field,
	c *credit,
) error {
	lookback := x.q.Attribution.Lookback
	last := kernel.NewLastTouch(w.Persons.Lo, w.Persons.Hi)
	touches := touchReader{
		x: x, w: w, sel: touch, times: scan.Times{From: x.from - lookback, To: x.to},
		groups: c.groups,
	}
	times := scan.Times{From: x.from, To: x.to}
	var keys scan.Keys
	var worth []float64
	for d := range days {
		if err := x.ctx.Err(); err != nil {
			return err
		}
		if err := touches.read(&days[d]); err != nil {
			return err
		}
		parts, err := x.parts(&days[d], conversion, times)
		if err != nil {
			return err
		}
		if err := w.Keys(days[d].day, parts, times, value != nil, &keys); err != nil {
			return err
		}
		x.counters.rows.Add(int64(len(keys.K)))
		if value != nil {
			if worth, err = w.Numbers(parts, &keys, *value, worth); err != nil {
				return err
			}
		}
		last.Day(days[d].day, touches.keys, touches.tags, keys.K, func(i int, age int64, tag uint32) {
			v := 0.0
			if value != nil && worth[i] == worth[i] {
				v = worth[i]
			}
			hasValue := value == nil || v != 0
			c.person = segment.KeyPerson(keys.K[i])
			c.conversions++
			c.value.Add(v)
			c.note(&c.converted, hasValue)
			if age > lookback {
				c.none[0].Add(1)
				c.none[1].Add(v)
				c.note(&c.untouched, hasValue)
				return
			}
			c.give(tag, 1, v, hasValue)
		})
	}
	return nil
}

// touchReader reads the touches of a day: events with a value in every field of the breakdown.
type touchReader struct {
	x      *exec
	w      *scan.Worker
	sel    *selection
	times  scan.Times
	groups *scan.Tuples
	counts []bool // by tag: it is a channel

	rows scan.Keys
	line scan.Timeline
	keys []uint64
	tags []uint32
}

func (r *touchReader) read(d *dayData) (err error) {
	if alts := r.sel.alts; len(alts) == 1 && !alts[0].any {
		parts, err := r.x.parts(d, r.sel, r.times)
		if err != nil {
			return err
		}
		if err := r.w.Keys(d.day, parts, r.times, true, &r.rows); err != nil {
			return err
		}
		if r.tags, err = r.x.groupRows(r.w, parts, &r.rows, r.groups, r.tags); err != nil {
			return err
		}
		r.keys = r.rows.K
	} else { // if touches of several names share a time, the last to arrive counts
		files, err := r.x.timelineFiles(d, r.sel, r.times)
		if err != nil {
			return err
		}
		if err := r.w.Timeline(files, r.times, true, &r.line); err != nil {
			return err
		}
		if r.tags, err = r.groups.Timeline(r.w, files, &r.line, r.x.byFields(), r.tags[:0]); err != nil {
			return err
		}
		if err := r.x.checkGroups(r.groups); err != nil {
			return err
		}
		r.keys = r.line.K
	}
	r.x.counters.rows.Add(int64(len(r.keys)))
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
func (x *exec) attribute(events, touches []kernel.Event, c *credit) []kernel.Event {
	at := x.q.Attribution
	if !slices.ContainsFunc(events, func(e kernel.Event) bool { return e.Steps&conversionBit != 0 }) {
		return touches
	}
	touches = c.findTouches(events, touches)
	first, end := 0, 0
	for i := range events {
		e := &events[i]
		if e.Steps&conversionBit == 0 || e.Time < x.from {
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
	hasValue := at.Value == nil || value != 0
	c.conversions++
	c.value.Add(value)
	c.note(&c.converted, hasValue)
	touches = c.firstOfVisits(touches)
	n := len(touches)
	if n == 0 {
		c.none[0].Add(1)
		c.none[1].Add(value)
		c.note(&c.untouched, hasValue)
		return
	}
	give := func(e *kernel.Event, share float64) { c.give(e.Tag, share, value, hasValue) }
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

func (c *credit) give(tag uint32, share, value float64, hasValue bool) {
	for int(tag) >= len(c.share) {
		c.share = append(c.share, kernel.Sum{})
		c.worth = append(c.worth, kernel.Sum{})
		c.touched = append(c.touched, kernel.OrdinalSet{})
	}
	c.note(&c.touched[tag], hasValue)
	c.share[tag].Add(share)
	c.worth[tag].Add(share * value)
}

func decay(age, halfLife int64) float64 { return math.Exp2(-float64(age) / float64(halfLife)) }

func (x *exec) attributionResult(credits []*credit, costs []channel) *AttributionResult {
	a := &AttributionResult{Touchpoints: []Touchpoint{}}
	withValue := x.q.Attribution.Value != nil
	withCost := x.q.Attribution.Cost != nil
	index := map[string]int{}
	var sums []channel
	var total, totalCost kernel.Sum
	var none [2]kernel.Sum
	untouched := 0 // persons with a conversion without a touch
	at := func(key []any) *channel {
		text := keyText(key)
		i, ok := index[text]
		if !ok {
			i = len(sums)
			index[text] = i
			sums = append(sums, channel{key: key})
		}
		return &sums[i]
	}
	for _, c := range credits {
		a.Conversions += c.conversions
		total.Merge(c.value)
		none[0].Merge(c.none[0])
		none[1].Merge(c.none[1])
		for g, s := range c.share {
			if s.Value() == 0 {
				continue
			}
			to := at(c.groups.Values(uint32(g)))
			to.share.Merge(s)
			to.worth.Merge(c.worth[g])
			to.persons += c.touched[g].Count()
		}
		a.persons += c.converted.Count()
		untouched += c.untouched.Count()
	}
	if none[0].Value() > 0 {
		to := at(otherKey(len(x.q.By)))
		to.share, to.worth, to.persons = none[0], none[1], untouched
	}
	for _, c := range costs {
		at(c.key).cost.Merge(c.cost)
		totalCost.Merge(c.cost)
	}
	slices.SortFunc(sums, func(p, q channel) int {
		// Shares are sums of fractions; rounding must not decide the order.
		return cmp.Or(cmp.Compare(math.Round(q.share.Value()*1e6), math.Round(p.share.Value()*1e6)),
			cmp.Compare(math.Round(q.cost.Value()*1e6), math.Round(p.cost.Value()*1e6)),
			value.CompareKeys(p.key, q.key))
	})
	point := func(key any, c *channel) Touchpoint {
		t := Touchpoint{Key: key, Conversions: c.share.Value()}
		if withValue {
			worth := c.worth.Value()
			t.Value = &worth
		}
		if withCost {
			t.ChannelCosts = CostsOf(c.cost.Value(), t.Conversions, t.Value)
		}
		return t
	}
	listed, others := listGroups(x, sums, func(c channel) int { return c.persons })
	for i := range listed {
		var key any = listed[i].key
		if len(x.q.By) == 1 {
			key = listed[i].key[0]
		}
		a.Touchpoints = append(a.Touchpoints, point(key, &listed[i]))
	}
	if len(others) > 0 {
		rest := channel{}
		for i := range others {
			rest.share.Merge(others[i].share)
			rest.worth.Merge(others[i].worth)
			rest.cost.Merge(others[i].cost)
		}
		t := point(nil, &rest)
		t.Other = true
		a.Touchpoints = append(a.Touchpoints, t)
	}
	if withValue {
		value := total.Value()
		a.Value = &value
	}
	if withCost {
		a.ChannelCosts = CostsOf(totalCost.Value(), float64(a.Conversions), a.Value)
	}
	return a
}
