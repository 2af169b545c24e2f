package oracle

import (
	"slices"

	"spoor/engine/query/parser"
)

// Lifecycle is the result of a lifecycle.
type Lifecycle struct {
	Kind   string           `json:"kind"`
	Every  string           `json:"every"`
	Points []LifecyclePoint `json:"points"`
	By     []string         `json:"by,omitempty"`
	Groups []LifecycleGroup `json:"groups,omitempty"`
}

// LifecycleGroup is the lifecycle of one key.
type LifecycleGroup struct {
	Key    []any            `json:"key"`
	Other  bool             `json:"other,omitempty"`
	Points []LifecyclePoint `json:"points"`
}

// state is what a person is in a period.
type state struct {
	period int
	name   string
}

// LifecyclePoint sorts the persons of the period that begins at T.
type LifecyclePoint struct {
	T            string `json:"t"`
	New          int    `json:"new"`
	Returning    int    `json:"returning"`
	Resurrecting int    `json:"resurrecting"`
	Dormant      int    `json:"dormant"`
	InProgress   bool   `json:"in_progress,omitempty"` // the period is not over
}

func (r *run) lifecycle() *Lifecycle {
	ps := divide(r.q.Every, r.loc, r.from, r.to)
	var all []state
	var byKey groups[state]
	for i, period := range ps {
		previous := periodOf(r.q.Every, r.loc, period.from-1)
		for _, p := range r.persons {
			var before, counted bool
			var justBefore, here *Event // the first ones
			for _, e := range p.events {
				if e.Time >= r.to || !r.selects(&r.q.Lifecycle.Of, p, e) {
					continue
				}
				before = before || e.Time < period.from
				if justBefore == nil && previous.from <= e.Time && e.Time < previous.to {
					justBefore = e
				}
				if period.from <= e.Time && e.Time < period.to {
					if here == nil {
						here = e
					}
					counted = counted || r.inRange(e)
				}
			}
			name := ""
			switch {
			case counted && !before:
				name = "new"
			case counted && justBefore != nil:
				name = "returning"
			case counted:
				name = "resurrecting"
			case justBefore != nil && here == nil:
				all = append(all, state{i, "dormant"})
				byKey.addBehind(r.keyOf(p, justBefore), state{i, "dormant"})
			}
			if name != "" {
				all = append(all, state{i, name})
				byKey.add(r.keyOf(p, here), state{i, name})
			}
		}
	}
	a := &Lifecycle{Kind: "lifecycle", Every: r.q.Every.String(), Points: r.lifecyclePoints(all, ps), By: r.by()}
	if len(r.q.By) > 0 {
		for _, g := range byKey.listed(r.q) {
			a.Groups = append(a.Groups, LifecycleGroup{r.json(g.key), g.other, r.lifecyclePoints(g.items, ps)})
		}
	}
	return a
}

func (r *run) lifecyclePoints(all []state, ps periods) []LifecyclePoint {
	points := []LifecyclePoint{}
	for i, period := range ps {
		count := map[string]int{}
		for _, s := range all {
			if s.period == i {
				count[s.name]++
			}
		}
		points = append(points, LifecyclePoint{
			formatTime(period.from, r.loc), count["new"], count["returning"], count["resurrecting"], count["dormant"],
			r.inProgress(period),
		})
	}
	return points
}

// Stickiness is the result of a stickiness.
type Stickiness struct {
	Kind       string          `json:"kind"`
	Every      string          `json:"every"`
	Days       []StickinessDay `json:"days"`
	InProgress bool            `json:"in_progress,omitempty"` // the last period is not over

	By     []string          `json:"by,omitempty"`
	Groups []StickinessGroup `json:"groups,omitempty"`
}

// StickinessGroup is the stickiness of one key.
type StickinessGroup struct {
	Key   []any           `json:"key"`
	Other bool            `json:"other,omitempty"`
	Days  []StickinessDay `json:"days"`
}

// StickinessDay is how many persons did it in exactly so many periods.
type StickinessDay struct {
	Periods int `json:"periods"`
	Users   int `json:"users"`
}

func (r *run) stickiness() *Stickiness {
	ps := divide(r.q.Every, r.loc, r.from, r.to)
	a := &Stickiness{Kind: "stickiness", Every: r.q.Every.String(), InProgress: r.inProgress(ps[len(ps)-1])}
	ps = slices.DeleteFunc(ps, func(p period) bool { return p.from > r.now })
	var all []int // of each person: the number of periods
	var byKey groups[int]
	for _, p := range r.persons {
		active := map[int]bool{}
		var first *Event
		for _, e := range p.events {
			if r.inRange(e) && ps.of(e.Time) >= 0 && r.selects(&r.q.Stickiness.Of, p, e) {
				active[ps.of(e.Time)] = true
				if first == nil {
					first = e
				}
			}
		}
		if first != nil {
			all = append(all, len(active))
			byKey.add(r.keyOf(p, first), len(active))
		}
	}
	a.Days = daysOf(all, len(ps))
	a.By = r.by()
	if len(r.q.By) > 0 {
		for _, g := range byKey.listed(r.q) {
			a.Groups = append(a.Groups, StickinessGroup{r.json(g.key), g.other, daysOf(g.items, len(ps))})
		}
	}
	return a
}

func daysOf(all []int, periods int) []StickinessDay {
	days := make([]StickinessDay, periods)
	for i := range days {
		days[i].Periods = i + 1
	}
	for _, n := range all {
		days[n-1].Users++
	}
	return days
}

// member is a person of a users query, with the time that orders them.
type member struct {
	personID
	since int64
}

// members are the persons that a users query means, in no particular order.
func (r *run) members() (out []member) {
	u := r.q.Users
	for _, p := range r.persons {
		times := int64(0)
		var did, any *Event
		for _, e := range p.events {
			if !r.inRange(e) {
				continue
			}
			if any == nil {
				any = e
			}
			if r.selects(&u.Of, p, e) {
				times++
				if did == nil {
					did = e
				}
			}
		}
		if any == nil {
			continue
		}
		since := any // of those who need not have done it
		if u.Bound == parser.AtLeast || u.Bound == parser.Exactly && u.Times > 0 {
			since = did
		}
		if u.Bound == parser.AtLeast && times >= u.Times || u.Bound == parser.AtMost && times <= u.Times ||
			u.Bound == parser.Exactly && times == u.Times {
			out = append(out, member{p.personID, since.Time})
		}
	}
	return out
}
