package oracle

import (
	"cmp"
	"math"
	"slices"
	"time"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
)

// Trend is the result of a trend.
type Trend struct {
	Kind     string   `json:"kind"`
	By       []string `json:"by,omitempty"`
	Series   []Series `json:"series"`
	Previous *Span    `json:"previous,omitempty"`
}

// Span is the range that a trend is compared with.
type Span struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Series is one measure of one key over time.
type Series struct {
	Measure string  `json:"measure"`
	Event   string  `json:"event"`
	Key     []any   `json:"key"`
	Other   bool    `json:"other,omitempty"`
	Points  []Point `json:"points"`

	Total         *float64 `json:"total,omitempty"`
	PreviousTotal *float64 `json:"previous_total,omitempty"`
	Change        *float64 `json:"change,omitempty"`
}

// Point is a measure in the period that begins at T, null where it has no value.
type Point struct {
	T          string   `json:"t"`
	Value      *float64 `json:"value"`
	InProgress bool     `json:"in_progress,omitempty"` // the period is not over
	Previous   *float64 `json:"previous,omitempty"`
}

// taken is an event that a measure counts.
type taken struct {
	person  *person
	event   *Event
	series  int
	measure int
	before  bool // in the range to compare with
	// members are those that count of an array.
	members []any
}

func (r *run) trend() *Trend {
	a := &Trend{Kind: "trend", By: r.by(), Series: []Series{}}
	ps := divide(r.q.Every, r.loc, r.from, r.to)
	var compared period // nothing without `compare`
	if r.q.Comparison != nil {
		compared.from, compared.to = r.q.ComparedTimes(time.UnixMicro(r.now))
		a.Previous = &Span{formatTime(compared.from, r.loc), formatTime(compared.to, r.loc)}
	}
	var gs groups[taken] // of all series together, so that they have the same groups
	var totals []taken   // by measures with `total`, which belong to every group
	if len(r.q.By) == 0 {
		gs.at(nil)
	}
	for i := range r.q.Trend.Series {
		for k := range r.q.Trend.Series[i].Measures {
			m := &r.q.Trend.Series[i].Measures[k]
			// Windows can begin before the range.
			reach, reachBefore := period{r.from, r.to}, compared
			for n := range ps {
				reach.from = min(reach.from, r.window(m.Window, ps, n, period{}).from)
				if w := r.window(m.Window, ps, n, compared); compared != (period{}) && w.from < w.to {
					reachBefore.from = min(reachBefore.from, w.from)
				}
			}
			for _, p := range r.persons {
				for _, e := range p.events {
					if !r.selects(&m.Of, p, e) {
						continue
					}
					if m.Total {
						for _, part := range r.portions(p, e, nil, m.Input(), &m.Of) {
							if reach.has(e) {
								totals = append(totals, taken{p, e, i, k, false, part.members})
							}
							if reachBefore.has(e) {
								totals = append(totals, taken{p, e, i, k, true, part.members})
							}
						}
						continue
					}
					parts := r.portions(p, e, r.breakdown(), m.Input(), &m.Of)
					if reach.has(e) {
						for _, part := range parts {
							gs.add(part.key, taken{p, e, i, k, false, part.members})
						}
					}
					if reachBefore.has(e) {
						for _, part := range parts {
							gs.addBehind(part.key, taken{p, e, i, k, true, part.members})
						}
					}
				}
			}
		}
	}
	listed := gs.listed(r.q)
	if n := len(listed) - 1; n > 0 && listed[n].other {
		listed[n].items = r.once(listed[n].items, listed)
	}
	for i := range r.q.Trend.Series {
		s := &r.q.Trend.Series[i]
		for _, g := range listed {
			out := Series{Measure: s.Label(), Key: r.json(g.key), Other: g.other}
			if s.Name == "" {
				out.Event = s.Measures[0].Of.Label()
			}
			own, _ := byRange(g.items)
			now, before := byRange(slices.Concat(g.items, totals))
			whole := func(in period) func(*parser.Measure) period { return func(*parser.Measure) period { return in } }
			for k, p := range ps {
				point := Point{T: formatTime(p.from, r.loc), InProgress: r.inProgress(p)}
				seen := slices.ContainsFunc(own, func(t taken) bool {
					return t.series == i && p.has(t.event) && t.event.Time >= r.from
				})
				if !point.InProgress || p.from <= r.now || seen {
					point.Value = r.seriesIn(i, now, func(m *parser.Measure) period { return r.window(m.Window, ps, k, period{}) })
				}
				if other := r.window(parser.Window{}, ps, k, compared); compared != (period{}) && other.from < other.to {
					point.Previous = r.seriesIn(i, before, func(m *parser.Measure) period { return r.window(m.Window, ps, k, compared) })
				}
				out.Points = append(out.Points, point)
			}
			if r.q.Comparison != nil {
				out.Total = r.seriesIn(i, now, whole(period{r.from, r.to}))
				out.PreviousTotal = r.seriesIn(i, before, whole(compared))
				if out.Total != nil && out.PreviousTotal != nil {
					out.Change = quotient(*out.Total-*out.PreviousTotal, math.Abs(*out.PreviousTotal))
				}
			}
			a.Series = append(a.Series, out)
		}
	}
	return a
}

// window is the time of the events that count for period k: of the query, or of the compared range if there is one.
func (r *run) window(w parser.Window, ps periods, k int, compared period) period {
	of := r.timeline.Window
	if compared != (period{}) {
		of = r.timeline.ComparedWindow
	}
	s := of(parser.Span{From: ps[k].from, To: ps[k].to}, w)
	return period{s.From, s.To}
}

// once leaves one item of an event that came to the group "other" from several groups, with all members that are not listed.
func (r *run) once(items []taken, listed []*group[taken]) (out []taken) {
	for _, t := range items {
		if slices.ContainsFunc(out, func(o taken) bool {
			return o.event == t.event && o.series == t.series && o.measure == t.measure && o.before == t.before
		}) {
			continue
		}
		m := &r.q.Trend.Series[t.series].Measures[t.measure]
		if array := arrayIn(r.breakdown()...); array != nil {
			t.members = slices.DeleteFunc(r.keptMembers(t.person, t.event, array, &m.Of), func(member any) bool {
				id := r.keyOfMember(t.person, t.event, member, r.breakdown()).identity()
				return slices.ContainsFunc(listed, func(g *group[taken]) bool { return !g.other && g.key.identity() == id })
			})
		}
		out = append(out, t)
	}
	return out
}

// byRange divides the events of a group into those of the range and those of the one to compare with.
func byRange(items []taken) (now, before []taken) {
	for _, t := range items {
		if t.before {
			before = append(before, t)
		} else {
			now = append(now, t)
		}
	}
	return now, before
}

// seriesIn is the value of a series, each measure in a period of its own.
func (r *run) seriesIn(series int, items []taken, in func(m *parser.Measure) period) *float64 {
	s := &r.q.Trend.Series[series]
	values := make([]*float64, len(s.Measures))
	for k := range s.Measures {
		var events []taken
		for _, t := range items {
			if t.series == series && t.measure == k && in(&s.Measures[k]).has(t.event) {
				events = append(events, t)
			}
		}
		values[k] = r.measure(&s.Measures[k], events)
	}
	return formula(&s.Formula, values)
}

// formula is the value of a formula, none if a part of it has none.
func formula(f *parser.Formula, measures []*float64) *float64 {
	switch f.Op {
	case parser.OpMeasure:
		return measures[f.Measure]
	case parser.OpNumber:
		return &f.Number
	}
	left, right := formula(f.Left, measures), formula(f.Right, measures)
	if left == nil || right == nil {
		return nil
	}
	v := 0.0
	switch f.Op {
	case parser.OpAdd:
		v = *left + *right
	case parser.OpSubtract:
		v = *left - *right
	case parser.OpMultiply:
		v = *left * *right
	case parser.OpDivide:
		return quotient(*left, *right)
	}
	return &v
}

// measure makes one number of events; nil where there is none.
func (r *run) measure(m *parser.Measure, events []taken) *float64 {
	if m.PerUser != nil {
		return reduce(m, r.perUser(m.PerUser, events))
	}
	if m.Agg == aggregate.First || m.Agg == aggregate.Last {
		events = slices.Clone(events)
		slices.SortStableFunc(events, func(a, b taken) int {
			who, other := a.person.who(a.event), b.person.who(b.event)
			return cmp.Or(cmp.Compare(a.event.Time, b.event.Time), cmp.Compare(a.event.Name, b.event.Name),
				comparePersons(who, other))
		})
	}
	persons, distinct := map[personID]bool{}, map[string]bool{}
	var numbers []float64
	for _, t := range events {
		persons[t.person.personID] = true
		if !m.Agg.HasField() {
			continue
		}
		members := t.members
		if arrayIn(&m.Field) == nil {
			members = members[:1] // the event has one value
		}
		for _, member := range members {
			if v := r.readMember(t.person, t.event, member, &m.Field); v.present() {
				distinct[v.identity()] = true
			}
			if n, ok := r.number(t.person, t.event, member, &m.Field); ok {
				numbers = append(numbers, n)
			}
		}
	}
	whole := func(n int) *float64 {
		v := float64(n)
		return &v
	}
	switch m.Agg {
	case aggregate.Count:
		return whole(len(events))
	case aggregate.Users:
		return whole(len(persons))
	case aggregate.PerUser:
		return quotient(float64(len(events)), float64(len(persons)))
	case aggregate.Distinct:
		return whole(len(distinct))
	}
	return reduce(m, numbers)
}

// reduce makes one number of several.
func reduce(m *parser.Measure, numbers []float64) *float64 {
	switch m.Agg {
	case aggregate.Sum:
		v := sum(numbers)
		return &v
	case aggregate.Avg:
		return mean(numbers)
	case aggregate.Stddev:
		return deviation(numbers)
	case aggregate.Min:
		return quantile(numbers, 0)
	case aggregate.Max:
		return quantile(numbers, 1)
	case aggregate.Median:
		return median(numbers)
	case aggregate.Mode:
		return mode(numbers)
	case aggregate.First, aggregate.Last:
		if len(numbers) == 0 {
			return nil
		}
		if m.Agg == aggregate.Last {
			return &numbers[len(numbers)-1]
		}
		return &numbers[0]
	}
	return quantile(numbers, m.Percentile/100)
}

// perUser is the value of each person who has one.
func (r *run) perUser(v *parser.UserValue, events []taken) (numbers []float64) {
	byPerson := map[personID][]taken{}
	for _, t := range events {
		byPerson[t.person.personID] = append(byPerson[t.person.personID], t)
	}
	for _, events := range byPerson {
		of := &parser.Measure{Agg: v.Agg, Field: v.Field}
		if v.Agg == aggregate.Sum && r.measure(&parser.Measure{Agg: aggregate.Min, Field: v.Field}, events) == nil {
			continue // a person without a number has no sum
		}
		if n := r.measure(of, events); n != nil {
			numbers = append(numbers, *n)
		}
	}
	slices.Sort(numbers)
	return numbers
}
