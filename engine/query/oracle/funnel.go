package oracle

import (
	"math"
	"reflect"
	"slices"
	"time"

	"spoor/engine/query/parser"
)

// Funnel is the result of a funnel.
type Funnel struct {
	Kind   string `json:"kind"`
	Totals bool   `json:"totals,omitempty"`
	FunnelNumbers
	Previous *struct {
		Span
		FunnelNumbers
	} `json:"previous,omitempty"`
}

// FunnelNumbers is the funnel of one range.
type FunnelNumbers struct {
	Steps         []Step         `json:"steps"`
	Open          int            `json:"open"`
	TimeToConvert *TimeToConvert `json:"time_to_convert,omitempty"`
	By            []string       `json:"by,omitempty"`
	Groups        []FunnelGroup  `json:"groups,omitempty"`
	Points        []FunnelPoint  `json:"points,omitempty"`
}

// Step is one step: how many units got there.
type Step struct {
	Event          string   `json:"event"`
	Users          int      `json:"users"`
	Conversion     float64  `json:"conversion"`
	StepConversion float64  `json:"step_conversion"`
	MedianSeconds  *float64 `json:"median_seconds"`

	UsersChange      *float64 `json:"users_change,omitempty"`
	ConversionChange *float64 `json:"conversion_change,omitempty"`
}

// FunnelGroup is the funnel of one key.
type FunnelGroup struct {
	Key    []any         `json:"key"`
	Other  bool          `json:"other,omitempty"`
	Steps  []Step        `json:"steps"`
	Points []FunnelPoint `json:"points,omitempty"`
}

// FunnelPoint is the funnel of those who entered in the period that begins at T.
type FunnelPoint struct {
	T          string `json:"t"`
	Steps      []Step `json:"steps"`
	InProgress bool   `json:"in_progress,omitempty"` // the period is not over
}

// TimeToConvert sums up the times from the first step to the last.
type TimeToConvert struct {
	MedianSeconds float64 `json:"median_seconds"`
	P90Seconds    float64 `json:"p90_seconds"`
	Histogram     []Bin   `json:"histogram"`
}

// Bin counts values in [From, To) seconds; the last bin holds its end.
type Bin struct {
	From  float64 `json:"from"`
	To    float64 `json:"to"`
	Count int     `json:"count"`
}

// counted is one unit in one period, -1 for the whole range.
type counted struct {
	period int
	outcome
}

func (r *run) funnel() *Funnel {
	f := r.q.Funnel
	ps := divide(r.q.Every, r.loc, r.from, r.to)
	var all []counted
	var byKey groups[counted]
	a := &Funnel{Kind: "funnel", Totals: f.Totals}
	a.By = r.by()
	for _, p := range r.persons {
		if r.didNever(p) {
			continue
		}
		for _, u := range r.units(p) {
			for _, whole := range r.outcomes(u) {
				if whole.depth < len(u.required()) && r.isOpen(u, whole.starts) {
					a.Open++
				}
				key := r.chainKey(whole.unit, whole.chain)
				all = append(all, counted{-1, whole})
				byKey.add(key, counted{-1, whole})
				for i, period := range ps {
					if f.Totals && whole.start >= period.from && whole.start < period.to {
						all = append(all, counted{i, whole})
						g := byKey.at(key)
						g.items = append(g.items, counted{i, whole})
					}
				}
			}
			if r.q.Every.IsZero() || f.Totals {
				continue
			}
			for i, period := range ps {
				if part := u.run(max(r.from, period.from), min(r.to, period.to)); part.depth > 0 {
					all = append(all, counted{i, part})
					g := byKey.at(r.chainKey(u, part.chain))
					g.items = append(g.items, counted{i, part})
				}
			}
		}
	}
	a.Steps, a.Points = r.stepsOf(all, -1), r.pointsOf(all, ps)
	a.TimeToConvert = timeToConvert(all, len(f.Steps)-1)
	if len(r.q.By) > 0 {
		for _, g := range byKey.listed(r.q) {
			a.Groups = append(a.Groups, FunnelGroup{
				r.json(g.key), g.other, r.stepsOf(g.items, -1),
				r.pointsOf(g.items, ps),
			})
		}
	}
	if r.q.Comparison != nil {
		r.compareFunnel(a)
	}
	return a
}

func (r *run) compareFunnel(a *Funnel) {
	other, span := r.previous()
	a.Previous = &struct {
		Span
		FunnelNumbers
	}{span, other.funnel().FunnelNumbers}
	changes := func(now, before []Step) {
		for i := range now {
			now[i].UsersChange = changeOf(float64(now[i].Users), float64(before[i].Users))
			now[i].ConversionChange = changeOf(now[i].Conversion, before[i].Conversion)
		}
	}
	changes(a.Steps, a.Previous.Steps)
	for _, g := range a.Groups {
		for _, b := range a.Previous.Groups {
			if !g.Other && !b.Other && reflect.DeepEqual(g.Key, b.Key) {
				changes(g.Steps, b.Steps)
			}
		}
	}
}

// previous is the same query for the range to compare with.
func (r *run) previous() (*run, Span) {
	from, to := r.q.ComparedTimes(time.UnixMicro(r.now))
	q := *r.q
	q.Comparison = nil
	q.Range = parser.Range{From: parser.Time{Micros: from}, To: parser.Time{Micros: to}}
	other := r.Store.run(&q, r.now, r.nesting)
	if q.Kind != parser.KindRetention { // as much later than the range as now is later than that of the query
		until := to + max(0, r.now-r.to)
		for _, p := range other.persons {
			p.events = slices.DeleteFunc(p.events, func(e *Event) bool { return e.Time >= until })
		}
	}
	return other, Span{formatTime(from, r.loc), formatTime(to, r.loc)}
}

// changeOf is the change as a share of the earlier value, none if that is 0.
func changeOf(now, before float64) *float64 { return quotient(now-before, math.Abs(before)) }

// Reached returns the names of the people who reached a step, which counts from 0; with lost, of those who did not
// reach the next required step.
func (s *Store) Reached(q *parser.Query, now int64, step int, lost bool) []string {
	r := s.run(q, now, 0)
	next := step + 1
	for lost && q.Funnel.Steps[next].Optional {
		next++
	}
	names := []string{}
	for _, p := range r.persons {
		if r.didNever(p) {
			continue
		}
		for _, u := range r.units(p) {
			if slices.ContainsFunc(r.outcomes(u), func(o outcome) bool { return o.reached[step] && !(lost && o.reached[next]) }) {
				names = append(names, p.id)
				break
			}
		}
	}
	slices.Sort(names)
	return names
}

// didNever reports whether a person did something in the range that `never` names.
func (r *run) didNever(p *person) bool {
	for i := range r.q.Funnel.Never {
		for _, e := range p.events {
			if r.inRange(e) && r.selects(&r.q.Funnel.Never[i].EventSel, p, e) {
				return true
			}
		}
	}
	return false
}

// units are what is counted of a person.
func (r *run) units(p *person) (us []*unit) {
	f := r.q.Funnel
	switch f.Per.Kind {
	case parser.PerSession:
		for _, session := range split(p.events, f.Per.Gap, 0) {
			us = append(us, r.unit(p, session))
		}
		return us
	case parser.PerUser:
		return append(us, r.unit(p, p.events))
	}
	seen := map[string]bool{}
	for _, e := range p.events {
		v := r.read(p, e, &f.Per.Field)
		if !v.present() || seen[v.identity()] {
			continue
		}
		seen[v.identity()] = true
		u := r.unit(p, p.events)
		for i, x := range p.events {
			if r.read(p, x, &f.Per.Field).identity() != v.identity() {
				u.holds[i] = false
			}
		}
		us = append(us, u)
	}
	return us
}

func (r *run) unit(p *person, events []*Event) *unit {
	f := r.q.Funnel
	u := &unit{person: p, events: events, steps: f.Steps, within: f.Within, gap: f.Gap, order: f.Order}
	for k := range f.Steps {
		u.matches = append(u.matches, make([]bool, len(events)))
		for i, e := range events {
			u.matches[k][i] = r.selects(&f.Steps[k].EventSel, p, e)
		}
		var parts [][]bool
		for _, part := range f.Steps[k].Parts() {
			of := make([]bool, len(events))
			for i, e := range events {
				of[i] = r.selects(&part, p, e)
			}
			parts = append(parts, of)
		}
		u.parts = append(u.parts, parts)
	}
	for _, e := range events {
		k, whole := r.readAll(p, e, f.Holding)
		u.hold = append(u.hold, k.identity())
		u.holds = append(u.holds, whole)
	}
	for i := range f.Excluding {
		x := exclusion{from: f.Excluding[i].From - 1, to: f.Excluding[i].To - 1}
		u.strict = f.Excluding[i].Strict
		for _, e := range events {
			if r.selects(&f.Excluding[i].EventSel, p, e) {
				x.times = append(x.times, e.Time)
			}
		}
		if len(x.times) > 0 {
			u.voids = append(u.voids, x)
		}
	}
	return u
}

// isOpen reports whether a unit can still convert: the window of an attempt, and with sessions the session, go on
// after the end of the data.
func (r *run) isOpen(u *unit, starts []int64) bool {
	through := r.DataThrough()
	if per := r.q.Funnel.Per; per.Kind == parser.PerSession && u.events[len(u.events)-1].Time+per.Gap <= through {
		return false
	}
	return slices.ContainsFunc(starts, func(t int64) bool { return t+u.within > through })
}

// chainKey is the breakdown's values of a counted chain.
func (r *run) chainKey(u *unit, chain []int) key {
	k := make(key, len(r.q.By))
	for i := range r.q.By {
		by := &r.q.By[i]
		step := by.Step - 1
		if by.Step == parser.AtLast {
			for _, s := range u.required() {
				if chain[s] >= 0 {
					step = s
				}
			}
		}
		if e := chain[step]; e >= 0 {
			k[i] = r.read(u.person, u.events[e], &by.Field)
		}
	}
	return k
}

// stepsOf sums up the units of one period.
func (r *run) stepsOf(units []counted, period int) []Step {
	f := r.q.Funnel
	steps := make([]Step, len(f.Steps))
	before := 0 // users of the required step before
	for k := range steps {
		users := 0
		var lags []float64
		for i := range units {
			if u := &units[i]; u.period == period && u.reached[k] {
				users++
				lags = append(lags, float64(u.lag[k]))
			}
		}
		s := Step{Event: f.Steps[k].Label(), Users: users, StepConversion: share(users, before)}
		if k == 0 {
			s.StepConversion = share(users, users)
		} else if m := median(lags); m != nil {
			s.MedianSeconds = quotient(*m, 1e6)
		}
		steps[k] = s
		steps[k].Conversion = share(users, steps[0].Users)
		if !f.Steps[k].Optional {
			before = users
		}
	}
	return steps
}

func (r *run) pointsOf(units []counted, ps periods) (points []FunnelPoint) {
	if r.q.Every.IsZero() {
		return nil
	}
	for i, p := range ps {
		points = append(points, FunnelPoint{formatTime(p.from, r.loc), r.stepsOf(units, i), r.inProgress(p)})
	}
	return points
}

// timeToConvert sums up the units that got to the last step; nil if none did, or there is but one step.
func timeToConvert(units []counted, lastStep int) *TimeToConvert {
	var lags []int64
	var values []float64
	for i := range units {
		if u := &units[i]; u.period < 0 && u.reached[lastStep] {
			lags = append(lags, u.lag[lastStep])
			values = append(values, float64(u.lag[lastStep]))
		}
	}
	if lastStep == 0 || len(lags) == 0 {
		return nil
	}
	return &TimeToConvert{*median(values) / 1e6, *quantile(values, 0.9) / 1e6, histogram(lags)}
}
