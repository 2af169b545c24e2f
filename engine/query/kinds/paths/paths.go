// Package paths counts the transitions between the steps of sessions.
package paths

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/kinds/sessions"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
)

// Result is the result of a query for paths.
type Result struct {
	result.Common
	// Of is the field whose values are the steps; "" if they are event names.
	Of string `json:"of,omitempty"`
	PathsTotals
	By []string `json:"by,omitempty"`
	// Groups are the largest groups of a breakdown. The totals include the others.
	Groups []Group `json:"groups,omitempty"`
}

// PathsTotals describes the paths of some sessions.
type PathsTotals struct {
	Sessions int    `json:"sessions"` // with such a path
	Links    []Link `json:"links"`
	// DropOffs are the last steps of sessions. Paths to an event have none.
	DropOffs []DropOff `json:"drop_offs,omitempty"`

	users int // persons with such a path
}

// Link is how often one step followed another, and for how many persons. Depth counts from the first step, or from
// the last one in paths that only have an end.
type Link struct {
	Depth int    `json:"depth"`
	From  string `json:"from"`
	To    string `json:"to"`
	Count int    `json:"count"`
	Users int    `json:"users"`
}

// DropOff is how many sessions ended with a step. Depth is the number of transitions before it.
type DropOff struct {
	Depth int    `json:"depth"`
	Step  string `json:"step"`
	Count int    `json:"count"`
	Users int    `json:"users"`
}

// Group describes the paths of sessions with these values.
type Group struct {
	Key []any `json:"key"`
	PathsTotals
}

// linkKey is a transition, or the end of a session if it has no next step.
type linkKey struct{ Depth, From, To int }

const noStep = -1

type linkCount struct {
	Count, Users int
	last         uint32 // 1 + the last person counted
}

// Counts counts the paths of one group. Steps are numbers. It is exported so that groups that embed it can be serialized.
type Counts struct {
	Sessions int
	Users    int
	last     uint32 // 1 + the last person counted
	Links    map[linkKey]linkCount
}

func newPathCounts() *Counts { return &Counts{Links: map[linkKey]linkCount{}} }

// linkBytes is the memory of a link in a map, in that of all workers, and in a list.
const linkBytes = 256

func (c *Counts) add(memory *budget.Account, person uint32, k linkKey) {
	n := c.Links[k]
	if n.Count == 0 {
		memory.Reserve(linkBytes, budget.Groups)
	}
	n.Count++
	if n.last != person+1 {
		n.last = person + 1
		n.Users++
	}
	c.Links[k] = n
}

// merge adds the counts of other persons. step translates their numbers of steps.
func (c *Counts) merge(o *Counts, step func(int) int) {
	c.Sessions += o.Sessions
	c.Users += o.Users
	for k, n := range o.Links {
		k.From = step(k.From)
		if k.To != noStep {
			k.To = step(k.To)
		}
		sum := c.Links[k]
		sum.Count += n.Count
		sum.Users += n.Users
		c.Links[k] = sum
	}
}

// stepNames numbers the names of steps.
type stepNames struct {
	names  []string
	number map[string]int
}

func (s *stepNames) of(name string) int {
	n, ok := s.number[name]
	if !ok {
		if s.number == nil {
			s.number = map[string]int{}
		}
		n = len(s.names)
		s.number[name] = n
		s.names = append(s.names, name)
	}
	return n
}

// Kind runs `paths` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	sels           []*source.Selection // all events, then `from` and `to` if the query has them
	fromBit, toBit uint64              // of kernel.Event.Steps; 0 without the clause
}

func newPlan(src *source.Source) (*plan, error) {
	x := &plan{Source: src}
	p := x.Query.Paths
	all, err := x.Select(&source.EveryEvent)
	if err != nil {
		return nil, err
	}
	x.sels = []*source.Selection{all}
	for _, anchor := range []struct {
		of  *parser.EventSel
		bit *uint64
	}{{p.From, &x.fromBit}, {p.To, &x.toBit}} {
		if anchor.of == nil {
			continue
		}
		s, err := x.Select(anchor.of)
		if err != nil {
			return nil, err
		}
		*anchor.bit = 1 << len(x.sels)
		x.sels = append(x.sels, s)
	}
	return x, nil
}

// partial counts the paths of a range of persons.
type partial struct {
	Steps  []string // by number
	All    *Counts
	Groups map[string]*pathGroup // by result.KeyString
}

func (x *plan) Partial() (*partial, error) {
	p, all := x.Query.Paths, x.sels[0]
	times, err := sessions.Times(x.Source, all, p.Gap, 0)
	if err != nil {
		return nil, err
	}
	days := x.DaysOf(times)
	ranges, err := x.GatherRanges(days, all)
	if err != nil {
		return nil, err
	}
	parts := make([]*pathWalk, x.Shares(ranges))
	gathers := make([]*scan.Gather, len(parts))
	for i := range parts {
		parts[i] = &pathWalk{x: x}
		gathers[i] = parts[i].begin()
	}
	err = x.InShares(ranges, func(share int, w *scan.Worker) error {
		part := parts[share]
		g := *gathers[share] // without the events of earlier ranges
		return x.EachPerson(w, days, x.sels, times, &g, func(person uint32, events []kernel.Event) error {
			kernel.EachSession(events, p.Gap, func(session []kernel.Event) {
				if x.BeginsInRange(session[0].Time) {
					part.session(session, person)
				}
			})
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	counted := make([]*partial, len(parts))
	for i, w := range parts {
		counted[i] = &partial{w.steps.names, w.all, w.groups}
	}
	return x.Merge(counted), nil
}

func (x *plan) Merge(parts []*partial) *partial {
	var steps stepNames
	sum := &partial{All: newPathCounts(), Groups: map[string]*pathGroup{}}
	for _, p := range parts {
		step := func(n int) int { return steps.of(p.Steps[n]) }
		sum.All.merge(p.All, step)
		for key, g := range p.Groups {
			if sum.Groups[key] == nil {
				sum.Groups[key] = &pathGroup{g.Key, newPathCounts()}
			}
			sum.Groups[key].merge(g.Counts, step)
		}
	}
	sum.Steps = steps.names
	return sum
}

// Hide implements kinds.Hider. Finish has left out the links of few persons.
func (x *plan) Hide(a *Result) (isVisible bool) { return !x.TooFew(a.users) }

// pathWalk counts the paths of the persons of one worker.
type pathWalk struct {
	x *plan

	// values has the values of the steps, if they are not event names, and then those of the breakdown. It is nil
	// without both: then events are tagged with the number of their name.
	values *scan.Tuples
	events *scan.Tuples // event names, for the events at the ends of a path
	atLast []bool       // by field of values

	steps  stepNames
	known  []knownStep // by number of an event name, or by value of the first field
	path   []int       // buffer
	all    *Counts
	groups map[string]*pathGroup
	of     map[uint32]*pathGroup // by combination of values
}

// knownStep is the step of a name or value that was seen before.
type knownStep struct {
	seen bool
	step int // noStep for a missing or empty value
}

// pathGroup has the counts of one group of a breakdown.
type pathGroup struct {
	Key []any
	*Counts
}

// begin returns what to read for each event.
func (w *pathWalk) begin() *scan.Gather {
	q := w.x.Query
	w.all = newPathCounts()
	w.groups = map[string]*pathGroup{}
	w.of = map[uint32]*pathGroup{}
	g := &scan.Gather{}
	if q.Paths.Of != nil {
		g.Fields = append(g.Fields, w.x.Field(q.Paths.Of))
		if w.x.fromBit|w.x.toBit != 0 {
			g.HoldFields = []scan.Field{{Kind: scan.FieldEvent}}
			g.HoldGroups = w.x.NewTuples(1)
			w.events = g.HoldGroups
		}
	} else if len(q.By) > 0 {
		g.Fields = append(g.Fields, scan.Field{Kind: scan.FieldEvent})
	}
	if g.Fields == nil {
		return g
	}
	g.Fields = append(g.Fields, w.x.ByFields()...)
	g.Groups = w.x.NewTuples(len(g.Fields))
	w.values = g.Groups
	w.atLast = make([]bool, len(g.Fields))
	for i := range q.By {
		w.atLast[i+1] = q.By[i].Step == parser.AtLast
	}
	return g
}

// step returns the step that an event is; noStep if the field is missing or empty. The ends of a path then have the
// name of their event.
func (w *pathWalk) step(e *kernel.Event, isEnd bool) int {
	number := e.Tag
	if w.values != nil {
		number = w.values.Part(e.Tag, 0)
	}
	for int(number) >= len(w.known) {
		w.known = append(w.known, knownStep{})
	}
	known := &w.known[number]
	if !known.seen {
		name := ""
		if w.values == nil {
			name = w.x.EventNames[number]
		} else {
			name = stepName(w.values.Values(e.Tag)[0])
		}
		*known = knownStep{seen: true, step: noStep}
		if name != "" {
			w.x.Memory.Reserve(128+len(name), budget.Groups)
			known.step = w.steps.of(name)
		}
	}
	if known.step == noStep && isEnd && w.events != nil {
		return w.steps.of(stepName(w.events.Values(e.Hold - 1)[0]))
	}
	return known.step
}

// stepName writes a value as the name of a step; "" if it is missing.
func stepName(value any) string {
	if value == nil {
		return ""
	}
	written, err := json.Marshal(value)
	if err != nil {
		return ""
	}
	var text string
	if json.Unmarshal(written, &text) == nil {
		return text
	}
	return string(written)
}

// session counts the path of one session, if it has one.
func (w *pathWalk) session(session []kernel.Event, person uint32) {
	p := w.x.Query.Paths
	events := session
	if p.From != nil {
		start := slices.IndexFunc(events, func(e kernel.Event) bool { return e.Steps&w.x.fromBit != 0 })
		if start < 0 {
			return
		}
		events = events[start:]
	}
	if p.To != nil {
		earliest := 0
		if p.From != nil {
			earliest = 1 // the first event is the start
		}
		end := slices.IndexFunc(events[earliest:], func(e kernel.Event) bool { return e.Steps&w.x.toBit != 0 })
		if end < 0 {
			return
		}
		events = events[:earliest+end+1]
	}
	path := w.path[:0]
	for i := range events {
		isEnd := i == 0 && p.From != nil || i == len(events)-1 && p.To != nil
		step := w.step(&events[i], isEnd)
		isRepeat := p.Collapse && len(path) > 0 && path[len(path)-1] == step
		if step != noStep && !isRepeat {
			path = append(path, step)
		}
	}
	if last := len(path) - 1; p.From != nil && p.To != nil && last > p.Depth {
		path = w.shorten(path, path[last])
	}
	w.path = path
	if len(path) == 0 {
		return
	}
	w.count(w.all, person)
	if len(w.x.Query.By) > 0 {
		w.count(w.group(session).Counts, person)
	}
}

// omittedSteps stands for the middle of a long path between two events.
const omittedSteps = "…"

// shorten leaves out steps before the end, so that the path has as many transitions as the query shows.
func (w *pathWalk) shorten(path []int, end int) []int {
	depth := w.x.Query.Paths.Depth
	if depth == 1 {
		return append(path[:1], end)
	}
	return append(path[:depth-1], w.steps.of(omittedSteps), end)
}

// count adds the current path.
func (w *pathWalk) count(c *Counts, person uint32) {
	p := w.x.Query.Paths
	c.Sessions++
	if c.last != person+1 {
		c.last = person + 1
		c.Users++
	}
	last := len(w.path) - 1
	for d := 1; d <= min(p.Depth, last); d++ {
		if p.IsBackward() {
			c.add(w.x.Memory, person, linkKey{d, w.path[last-d], w.path[last-d+1]})
		} else {
			c.add(w.x.Memory, person, linkKey{d, w.path[d-1], w.path[d]})
		}
	}
	if p.To == nil && last <= p.Depth {
		c.add(w.x.Memory, person, linkKey{last, w.path[last], noStep})
	}
}

// group returns the group that a session belongs to.
func (w *pathWalk) group(session []kernel.Event) *pathGroup {
	values := session[0].Tag
	for i := range session {
		if next := session[i].Tag; next != values {
			values = w.values.Fold(values, next, w.atLast)
		}
	}
	if g := w.of[values]; g != nil {
		return g
	}
	key := w.values.Values(values)[1:] // without the step
	text := result.KeyString(key)
	g := w.groups[text]
	if g == nil {
		w.x.Memory.Reserve(4*linkBytes, budget.Groups)
		g = &pathGroup{key, newPathCounts()}
		w.groups[text] = g
	}
	w.of[values] = g
	return g
}

func (x *plan) Finish(whole *partial) (*Result, error) {
	a := &Result{}
	if x.Query.Paths.Of != nil {
		a.Of = x.Query.Paths.Of.String()
	}
	a.PathsTotals = x.pathsTotals(whole.All, whole.Steps)
	if len(x.Query.By) == 0 {
		return a, nil
	}
	a.By = sessions.ByNames(x.Source)
	largest := slices.SortedFunc(maps.Values(whole.Groups), func(p, q *pathGroup) int {
		return cmp.Or(cmp.Compare(q.Sessions, p.Sessions), value.CompareKeys(p.Key, q.Key))
	})
	largest = largest[:min(len(largest), parser.DefaultGroups)]
	if x.Least > 0 {
		largest, _ = result.ListGroups(&x.Guard, largest, func(g *pathGroup) int { return g.Users })
	}
	for _, g := range largest {
		a.Groups = append(a.Groups, Group{Key: g.Key, PathsTotals: x.pathsTotals(g.Counts, whole.Steps)})
	}
	return a, nil
}

// pathsTotals has the most frequent links and last steps, ordered by depth.
func (x *plan) pathsTotals(c *Counts, names []string) PathsTotals {
	t := PathsTotals{Sessions: c.Sessions, Links: []Link{}, users: c.Users}
	for k, n := range c.Links {
		switch {
		case x.TooFew(n.Users):
		case k.To == noStep:
			t.DropOffs = append(t.DropOffs, DropOff{k.Depth, names[k.From], n.Count, n.Users})
		default:
			t.Links = append(t.Links, Link{k.Depth, names[k.From], names[k.To], n.Count, n.Users})
		}
	}
	t.Links = mostFrequent(t.Links, x.Query.Limit, func(l *Link) int { return l.Count }, func(p, q Link) int {
		return cmp.Or(cmp.Compare(p.Depth, q.Depth), cmp.Compare(q.Count, p.Count), cmp.Compare(p.From, q.From),
			cmp.Compare(p.To, q.To))
	})
	t.DropOffs = mostFrequent(t.DropOffs, x.Query.Limit, func(d *DropOff) int { return d.Count },
		func(p, q DropOff) int {
			return cmp.Or(cmp.Compare(p.Depth, q.Depth), cmp.Compare(q.Count, p.Count), cmp.Compare(p.Step, q.Step))
		})
	return t
}

// mostFrequent returns at most limit elements, those with the largest counts, in the given order. It also decides
// between equal counts.
func mostFrequent[T any](list []T, limit int, count func(*T) int, order func(p, q T) int) []T {
	slices.SortFunc(list, order)
	if len(list) <= limit {
		return list
	}
	slices.SortStableFunc(list, func(p, q T) int { return cmp.Compare(count(&q), count(&p)) })
	list = list[:limit]
	slices.SortFunc(list, order)
	return list
}
