package oracle

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/parser"
)

// Attribution is the result of a attribution.
type Attribution struct {
	Kind        string   `json:"kind"`
	Conversions int      `json:"conversions"`
	Value       *float64 `json:"value"`
	Costs
	Touchpoints []Touchpoint `json:"touchpoints"`
}

// Costs are there with the clause `cost`.
type Costs struct {
	Cost   *float64 `json:"cost,omitempty"`
	Each   *float64 `json:"cost_per_conversion,omitempty"`
	Return *float64 `json:"return_on_ad_spend,omitempty"`
}

// Touchpoint is what falls to one channel: a scalar key with one field, else a list.
type Touchpoint struct {
	Key         any      `json:"key"`
	Other       bool     `json:"other,omitempty"`
	Conversions float64  `json:"conversions"`
	Value       *float64 `json:"value,omitempty"`
	Costs
}

// part is a channel's share of one conversion, or a cost.
type part struct{ share, value, cost float64 }

// costsOf are the costs of a channel, or of all.
func costsOf(conversions float64, value *float64, costs []float64) Costs {
	total := sum(costs)
	c := Costs{Cost: &total, Each: quotient(total, conversions)}
	if value != nil && total > 0 {
		c.Return = quotient(*value, total)
	}
	return c
}

func (r *run) attribution() *Attribution {
	q := r.q.Attribution
	a := &Attribution{Kind: "attribution", Touchpoints: []Touchpoint{}}
	var gs groups[part]
	var worths []float64
	for _, p := range r.persons {
		for _, c := range p.events {
			if !r.inRange(c) || !r.selects(&q.Conversion, p, c) {
				continue
			}
			a.Conversions++
			worth := 0.0
			if q.Value != nil {
				for _, n := range r.numbers(p, c, q.Value, &q.Conversion) {
					worth += n
				}
			}
			worths = append(worths, worth)
			keys, times := r.touches(p, c)
			shares := sharesOf(q, times, c.Time)
			if len(keys) == 0 {
				keys, shares = []key{make(key, len(r.q.By))}, []float64{1}
			}
			for i, k := range keys {
				if shares[i] == 0 {
					continue // a channel that gets nothing is not listed
				}
				g := gs.at(k)
				g.size += shares[i]
				g.items = append(g.items, part{shares[i], shares[i] * worth, 0})
			}
		}
	}
	var costs []float64
	for _, p := range r.persons {
		for _, e := range p.events {
			if q.Cost == nil || !r.inRange(e) || !r.selects(&q.Cost.Of, p, e) {
				continue
			}
			numbers := r.numbers(p, e, &q.Cost.Field, &q.Cost.Of)
			if len(numbers) == 0 {
				continue
			}
			k := r.keyOf(p, e)
			if slices.ContainsFunc(k, func(v value) bool { return !v.present() || v.kind == text && v.text == "" }) {
				k = make(key, len(k))
			}
			g := gs.at(k)
			for _, n := range numbers {
				g.items = append(g.items, part{cost: n})
				costs = append(costs, n)
			}
		}
	}
	for _, g := range gs.list {
		for _, x := range g.items {
			g.cost += x.cost
		}
	}
	if q.Value != nil {
		total := sum(worths)
		a.Value = &total
	}
	for _, g := range gs.limited(r.q.Limit) {
		t := Touchpoint{Key: r.json(g.key), Other: g.other}
		if len(g.key) == 1 || g.other {
			t.Key = r.json(g.key)[0]
		}
		var shares, values, spent []float64
		for _, x := range g.items {
			spent = append(spent, x.cost)
			shares = append(shares, x.share)
			values = append(values, x.value)
		}
		t.Conversions = sum(shares)
		if q.Value != nil {
			worth := sum(values)
			t.Value = &worth
		}
		if q.Cost != nil {
			t.Costs = costsOf(t.Conversions, t.Value, spent)
		}
		a.Touchpoints = append(a.Touchpoints, t)
	}
	if q.Cost != nil {
		a.Costs = costsOf(float64(a.Conversions), a.Value, costs)
	}
	return a
}

// touches are the touches of a conversion, in the order of time and then of the log: the first event of each visit.
// A visit ends after half an hour without an event, or when the channel changes.
func (r *run) touches(p *person, c *Event) (keys []key, times []int64) {
	latest := none
	channel := ""
	for _, e := range p.events {
		if e.Time < c.Time-r.q.Attribution.Lookback || e.Time > c.Time || !r.isTouch(p, e) {
			continue
		}
		if latest != none && e.Time-latest > 30*parser.Minute {
			channel = ""
		}
		latest = e.Time
		k := r.keyOf(p, e)
		if slices.ContainsFunc(k, func(v value) bool { return !v.present() || v.kind == text && v.text == "" }) {
			continue
		}
		if k.identity() != channel {
			keys, times = append(keys, k), append(times, e.Time)
		}
		channel = k.identity()
	}
	return keys, times
}

// isTouch reports whether an event is a touch. `any` is any event but a conversion.
func (r *run) isTouch(p *person, e *Event) bool {
	s := &r.q.Attribution.Touch
	if s.First && !r.selects(s, p, e) {
		return false
	}
	for i := range s.Alternatives {
		a := &s.Alternatives[i]
		named := a.Name == e.Name || a.Any && !r.selects(&r.q.Attribution.Conversion, p, e)
		if named && r.holds(s.Predicate(i), p, e) {
			return true
		}
	}
	return false
}

// sharesOf shares a conversion out; the shares add up to 1.
func sharesOf(q *parser.Attribution, times []int64, at int64) []float64 {
	n := len(times)
	shares := make([]float64, n)
	if n == 0 {
		return shares
	}
	switch q.Model {
	case parser.ModelFirstTouch:
		shares[0] = 1
	case parser.ModelLastTouch:
		shares[n-1] = 1
	case parser.ModelLinear:
		for i := range shares {
			shares[i] = 1 / float64(n)
		}
	case parser.ModelTimeDecay:
		// Only the ratios count: the youngest touch has the weight 1, so that old ones do not all become 0.
		youngest := at - slices.Max(times)
		for i, t := range times {
			shares[i] = math.Exp2(-float64(at-t-youngest) / float64(q.HalfLife))
		}
		whole := sum(shares)
		for i := range shares {
			shares[i] /= whole
		}
	case parser.ModelPosition:
		for i := range shares {
			shares[i] = q.Position[1] / float64(n-2)
		}
		shares[0], shares[n-1] = q.Position[0], q.Position[2]
		whole := sum(shares)
		switch {
		case n == 1:
			shares[0], whole = 1, 1
		case whole == 0:
			shares[0], shares[1], whole = 0.5, 0.5, 1
		}
		for i := range shares {
			shares[i] /= whole
		}
	}
	return shares
}

// Top is the result of a query for the most frequent values.
type Top struct {
	Kind   string     `json:"kind"`
	Field  string     `json:"field"`
	Values []TopValue `json:"values"`
}

// TopValue is one value: the events that have it, and their persons.
type TopValue struct {
	Value any `json:"value"`
	Count int `json:"count"`
	Users int `json:"users"`
}

func (r *run) top() *Top {
	var gs groups[personID]
	for _, p := range r.persons {
		for _, e := range p.events {
			if !r.inRange(e) || !r.selects(&r.q.Top.Of, p, e) {
				continue
			}
			for _, part := range r.portions(p, e, []*parser.Field{&r.q.Top.Field}, nil, &r.q.Top.Of) {
				if part.key[0].present() {
					gs.add(part.key, p.personID)
				}
			}
		}
	}
	a := &Top{Kind: "top", Field: r.q.Top.Field.String(), Values: []TopValue{}}
	for _, g := range gs.limited(r.q.Limit) {
		if g.other {
			continue
		}
		persons := slices.SortedFunc(slices.Values(g.items), func(a, b personID) int {
			return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(index(a.user), index(b.user)))
		})
		a.Values = append(a.Values, TopValue{g.key[0].json(r.loc), len(g.items), len(slices.Compact(persons))})
	}
	return a
}

func index(b bool) int {
	if b {
		return 1
	}
	return 0
}
