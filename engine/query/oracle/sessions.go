package oracle

import (
	"cmp"
	"encoding/json"
	"slices"

	"spoor/engine/query/parser"
)

// Sessions is the result of a query for sessions.
type Sessions struct {
	Kind string `json:"kind"`
	SessionTotals
	By     []string        `json:"by,omitempty"`
	Points []SessionsPoint `json:"points,omitempty"`
	Groups []SessionsGroup `json:"groups,omitempty"`

	Previous *struct {
		Span
		SessionTotals
		Points []SessionsPoint `json:"points,omitempty"`
		Groups []SessionsGroup `json:"groups,omitempty"`
	} `json:"previous,omitempty"`
}

// SessionTotals sums sessions up; means and rates are null without any.
type SessionTotals struct {
	Sessions       int      `json:"sessions"`
	Users          int      `json:"users"`
	MeanDuration   *float64 `json:"mean_duration_seconds"`
	MedianDuration *float64 `json:"median_duration_seconds"`
	MeanEvents     *float64 `json:"mean_events"`
	BounceRate     *float64 `json:"bounce_rate"`

	AllSessions     *int     `json:"all_sessions,omitempty"` // with `with` or `without`
	Share           *float64 `json:"share,omitempty"`
	Conversions     *int     `json:"conversions,omitempty"` // with `goal`
	ConversionRate  *float64 `json:"conversion_rate,omitempty"`
	Value           *float64 `json:"value,omitempty"` // with `value`
	ValuePerSession *float64 `json:"value_per_session,omitempty"`
}

// SessionsPoint is the sessions that began in the period at T.
type SessionsPoint struct {
	T string `json:"t"`
	SessionTotals
	InProgress bool `json:"in_progress,omitempty"` // the period is not over
}

// SessionsGroup is the sessions with the key's values.
type SessionsGroup struct {
	Key   []any `json:"key"`
	Other bool  `json:"other,omitempty"`
	SessionTotals
	Points []SessionsPoint `json:"points,omitempty"`
}

// session is one session of a person.
type session struct {
	person *person
	events []*Event
}

func (s session) start() int64    { return s.events[0].Time }
func (s session) duration() int64 { return s.events[len(s.events)-1].Time - s.start() }

// split cuts events, which are in the order of time, where the gap to the one
// before is longer than gap, and where a session would last longer than longest (0: no bound).
func split(events []*Event, gap, longest int64) (out [][]*Event) {
	begin := 0
	for i := range events {
		if i == 0 {
			continue
		}
		t := events[i].Time
		if t-events[i-1].Time > gap || longest > 0 && t-events[begin].Time > longest {
			out = append(out, events[begin:i])
			begin = i
		}
	}
	if len(events) > 0 {
		out = append(out, events[begin:])
	}
	return out
}

// sessionsOf are the sessions of a person that begin in the range.
func (r *run) sessionsOf(p *person, gap, longest int64) (out [][]*Event) {
	for _, events := range split(p.events, gap, longest) {
		if r.inRange(events[0]) {
			out = append(out, events)
		}
	}
	return out
}

func (r *run) sessions() *Sessions {
	var all []session
	var byKey groups[session]
	for _, p := range r.persons {
		for _, events := range r.sessionsOf(p, r.q.Sessions.Gap, r.q.Sessions.Max) {
			s := session{p, events}
			all = append(all, s)
			if r.counts(s) {
				byKey.add(r.sessionKey(s), s)
			} else {
				byKey.addBehind(r.sessionKey(s), s)
			}
		}
	}
	ps := divide(r.q.Every, r.loc, r.from, r.to)
	a := &Sessions{Kind: "sessions", SessionTotals: r.totals(all), By: r.sessionBy(), Points: r.sessionPoints(all, ps)}
	if len(r.q.By) > 0 {
		for _, g := range byKey.listed(r.q) {
			a.Groups = append(a.Groups, SessionsGroup{
				r.json(g.key), g.other, r.totals(g.items),
				r.sessionPoints(g.items, ps),
			})
		}
	}
	if r.q.Comparison != nil {
		other, span := r.previous()
		before := other.sessions()
		a.Previous = &struct {
			Span
			SessionTotals
			Points []SessionsPoint `json:"points,omitempty"`
			Groups []SessionsGroup `json:"groups,omitempty"`
		}{span, before.SessionTotals, before.Points, before.Groups}
	}
	return a
}

func (r *run) sessionPoints(all []session, ps periods) (points []SessionsPoint) {
	if r.q.Every.IsZero() {
		return nil
	}
	for i, p := range ps {
		var mine []session
		for _, s := range all {
			if ps.of(s.start()) == i {
				mine = append(mine, s)
			}
		}
		points = append(points, SessionsPoint{formatTime(p.from, r.loc), r.totals(mine), r.inProgress(p)})
	}
	return points
}

// sessionBy is the fields of the breakdown as results name them.
func (r *run) sessionBy() (names []string) {
	for i, name := range r.by() {
		if r.q.By[i].Step == parser.AtLast {
			name += " at last"
		}
		names = append(names, name)
	}
	return names
}

// sessionKey has for each field the first value of the session, or the last one with `at last`.
func (r *run) sessionKey(s session) key {
	k := make(key, len(r.q.By))
	for i := range r.q.By {
		by := &r.q.By[i]
		events := slices.Clone(s.events)
		if by.Step == parser.AtLast {
			slices.Reverse(events)
		}
		for _, e := range events {
			if v := r.read(s.person, e, &by.Field); v.present() {
				k[i] = v
				break
			}
		}
	}
	return k
}

// has reports whether a session has an event of a selection.
func (r *run) has(s session, of *parser.EventSel) bool {
	return slices.ContainsFunc(s.events, func(e *Event) bool { return r.selects(of, s.person, e) })
}

// counts reports whether a session meets every `with` and no `without`.
func (r *run) counts(s session) bool {
	q := r.q.Sessions
	for i := range q.With {
		if !r.has(s, &q.With[i]) {
			return false
		}
	}
	for i := range q.Without {
		if r.has(s, &q.Without[i]) {
			return false
		}
	}
	return true
}

func (r *run) totals(of []session) SessionTotals {
	q := r.q.Sessions
	var all []session
	for _, s := range of {
		if r.counts(s) {
			all = append(all, s)
		}
	}
	t := timeTotals(all)
	if len(q.With)+len(q.Without) > 0 {
		n, part := len(of), share(len(all), len(of))
		t.AllSessions, t.Share = &n, &part
	}
	if q.Goal == nil {
		return t
	}
	conversions := 0
	var values []float64
	for _, s := range all {
		var own []float64
		for _, e := range s.events {
			if q.Value != nil && r.selects(q.Goal, s.person, e) {
				own = append(own, r.numbers(s.person, e, q.Value, q.Goal)...)
			}
		}
		if r.has(s, q.Goal) && (q.AtLeast == 0 || sum(own) >= float64(q.AtLeast)) {
			conversions++
		}
		values = append(values, own...)
	}
	rate := share(conversions, len(all))
	t.Conversions, t.ConversionRate = &conversions, &rate
	if q.Value != nil {
		value := sum(values)
		t.Value = &value
		if len(all) > 0 {
			t.ValuePerSession = quotient(value, float64(len(all)))
		}
	}
	return t
}

func timeTotals(all []session) SessionTotals {
	var durations, events []float64
	bounces := 0
	users := map[personID]bool{}
	for _, s := range all {
		users[s.person.personID] = true
		durations = append(durations, float64(s.duration()))
		events = append(events, float64(len(s.events)))
		if len(s.events) == 1 {
			bounces++
		}
	}
	t := SessionTotals{Sessions: len(all), Users: len(users), MeanEvents: mean(events)}
	if len(all) > 0 {
		t.MeanDuration, t.MedianDuration = quotient(*mean(durations), 1e6), quotient(*median(durations), 1e6)
		t.BounceRate = quotient(float64(bounces), float64(len(all)))
	}
	return t
}

// Paths is the result of a query for paths.
type Paths struct {
	Kind string `json:"kind"`
	Of   string `json:"of,omitempty"`
	PathTotals
	By     []string     `json:"by,omitempty"`
	Groups []PathsGroup `json:"groups,omitempty"`
}

// PathTotals is the paths of some sessions.
type PathTotals struct {
	Sessions int       `json:"sessions"`
	Links    []Link    `json:"links"`
	DropOffs []DropOff `json:"drop_offs,omitempty"`
}

// PathsGroup is the paths of sessions with the key's values.
type PathsGroup struct {
	Key []any `json:"key"`
	PathTotals
}

// Link is how often one step followed another at a depth.
type Link struct {
	Depth int    `json:"depth"`
	From  string `json:"from"`
	To    string `json:"to"`
	Count int    `json:"count"`
	Users int    `json:"users"`
}

// DropOff is how often a session ended with a step.
type DropOff struct {
	Depth int    `json:"depth"`
	Step  string `json:"step"`
	Count int    `json:"count"`
	Users int    `json:"users"`
}

// walked is the path of one session.
type walked struct {
	person *person
	steps  []string
}

func (r *run) paths() *Paths {
	q := r.q.Paths
	var all []walked
	var byKey groups[walked]
	for _, p := range r.persons {
		for _, events := range r.sessionsOf(p, q.Gap, 0) {
			steps := r.path(p, events)
			if len(steps) == 0 {
				continue
			}
			all = append(all, walked{p, steps})
			if len(r.q.By) > 0 {
				byKey.add(r.sessionKey(session{p, events}), walked{p, steps})
			}
		}
	}
	a := &Paths{Kind: "paths", PathTotals: r.pathTotals(all), By: r.sessionBy()}
	if q.Of != nil {
		a.Of = q.Of.String()
	}
	for _, g := range byKey.limited(parser.DefaultGroups) {
		if !g.other {
			a.Groups = append(a.Groups, PathsGroup{r.json(g.key), r.pathTotals(g.items)})
		}
	}
	return a
}

func (r *run) pathTotals(all []walked) PathTotals {
	q := r.q.Paths
	type place struct {
		depth    int
		from, to string
		ends     bool // a drop-off
	}
	counts, users := map[place]int{}, map[place]map[personID]bool{}
	add := func(p *person, at place) {
		counts[at]++
		if users[at] == nil {
			users[at] = map[personID]bool{}
		}
		users[at][p.personID] = true
	}
	for _, w := range all {
		n := len(w.steps)
		for d := 1; d < n && d <= q.Depth; d++ {
			i := d
			if q.To != nil && q.From == nil {
				i = n - d
			}
			add(w.person, place{depth: d, from: w.steps[i-1], to: w.steps[i]})
		}
		if q.To == nil && n-1 <= q.Depth {
			add(w.person, place{depth: n - 1, from: w.steps[n-1], ends: true})
		}
	}
	t := PathTotals{Sessions: len(all), Links: []Link{}}
	for at, n := range counts {
		if at.ends {
			t.DropOffs = append(t.DropOffs, DropOff{at.depth, at.from, n, len(users[at])})
		} else {
			t.Links = append(t.Links, Link{at.depth, at.from, at.to, n, len(users[at])})
		}
	}
	byDepth := func(a, b Link) int {
		return cmp.Or(cmp.Compare(a.Depth, b.Depth), cmp.Compare(b.Count, a.Count), cmp.Compare(a.From, b.From),
			cmp.Compare(a.To, b.To))
	}
	slices.SortFunc(t.Links, func(a, b Link) int { return cmp.Or(cmp.Compare(b.Count, a.Count), byDepth(a, b)) })
	t.Links = t.Links[:min(len(t.Links), r.q.Limit)]
	slices.SortFunc(t.Links, byDepth)
	endsByDepth := func(a, b DropOff) int {
		return cmp.Or(cmp.Compare(a.Depth, b.Depth), cmp.Compare(b.Count, a.Count), cmp.Compare(a.Step, b.Step))
	}
	slices.SortFunc(t.DropOffs, func(a, b DropOff) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), endsByDepth(a, b))
	})
	t.DropOffs = t.DropOffs[:min(len(t.DropOffs), r.q.Limit)]
	slices.SortFunc(t.DropOffs, endsByDepth)
	return t
}

// path is the steps of one session between its first `from` and the next `to`; none if it lacks one of them.
func (r *run) path(p *person, events []*Event) (steps []string) {
	q := r.q.Paths
	first, last := 0, len(events)-1
	if q.From != nil {
		for first < len(events) && !r.selects(q.From, p, events[first]) {
			first++
		}
	}
	if q.To != nil {
		last = first
		if q.From != nil {
			last++
		}
		for last < len(events) && !r.selects(q.To, p, events[last]) {
			last++
		}
	}
	if first >= len(events) || last >= len(events) {
		return nil
	}
	for i := first; i <= last; i++ {
		name := r.stepName(p, events[i])
		if name == "" && (i == first && q.From != nil || i == last && q.To != nil) {
			name = events[i].Name
		}
		if name == "" || q.Collapse && len(steps) > 0 && steps[len(steps)-1] == name {
			continue
		}
		steps = append(steps, name)
	}
	if n := len(steps); q.From != nil && q.To != nil && n > q.Depth+1 {
		shown := []string{steps[0], steps[n-1]}
		if q.Depth > 1 {
			shown = append(slices.Clone(steps[:q.Depth-1]), "…", steps[n-1])
		}
		return shown
	}
	return steps
}

// stepName is the event's name, or the text of its value; "" if it has none.
func (r *run) stepName(p *person, e *Event) string {
	if r.q.Paths.Of == nil {
		return e.Name
	}
	v := r.read(p, e, r.q.Paths.Of)
	if !v.present() {
		return ""
	}
	written := v.json(r.loc)
	if text, ok := written.(string); ok {
		return text
	}
	b, err := json.Marshal(written)
	if err != nil {
		panic(err)
	}
	return string(b)
}
