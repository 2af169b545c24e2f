package query

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/value"
)

// PathsResult is the result of a query for paths.
type PathsResult struct {
	Common
	// Of is the field whose values are the steps; "" if they are event names.
	Of string `json:"of,omitempty"`
	PathsTotals
	By []string `json:"by,omitempty"`
	// Groups are the largest groups of a breakdown. The totals include the others.
	Groups []PathsGroup `json:"groups,omitempty"`
}

// PathsTotals describes the paths of some sessions.
type PathsTotals struct {
	Sessions int        `json:"sessions"` // with such a path
	Links    []PathLink `json:"links"`
	// DropOffs are the last steps of sessions. Paths to an event have none.
	DropOffs []PathDropOff `json:"drop_offs,omitempty"`

	users int // persons with such a path
}

// PathLink is how often one step followed another, and for how many people. Depth counts from the first step, or from
// the last one in paths that only have an end.
type PathLink struct {
	Depth int    `json:"depth"`
	From  string `json:"from"`
	To    string `json:"to"`
	Count int    `json:"count"`
	Users int    `json:"users"`
}

// PathDropOff is how many sessions ended with a step. Depth is the number of transitions before it.
type PathDropOff struct {
	Depth int    `json:"depth"`
	Step  string `json:"step"`
	Count int    `json:"count"`
	Users int    `json:"users"`
}

// PathsGroup describes the paths of sessions with these values.
type PathsGroup struct {
	Key []any `json:"key"`
	PathsTotals
}

// linkKey is a transition, or the end of a session if it has no next step.
type linkKey struct{ depth, from, to int }

const noStep = -1

type linkCount struct {
	count, users int
	last         uint32 // 1 + the last person counted
}

// pathCounts counts the paths of one group. Steps are numbers.
type pathCounts struct {
	sessions int
	users    int
	last     uint32 // 1 + the last person counted
	links    map[linkKey]linkCount
}

func newPathCounts() *pathCounts { return &pathCounts{links: map[linkKey]linkCount{}} }

func (c *pathCounts) add(person uint32, k linkKey) {
	n := c.links[k]
	n.count++
	if n.last != person+1 {
		n.last = person + 1
		n.users++
	}
	c.links[k] = n
}

// merge adds the counts of other persons. step translates their numbers of steps.
func (c *pathCounts) merge(o *pathCounts, step func(int) int) {
	c.sessions += o.sessions
	c.users += o.users
	for k, n := range o.links {
		k.from = step(k.from)
		if k.to != noStep {
			k.to = step(k.to)
		}
		sum := c.links[k]
		sum.count += n.count
		sum.users += n.users
		c.links[k] = sum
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

func (x *exec) paths() (Result, error) {
	p := x.q.Paths
	all, err := x.selects(&everyEvent)
	if err != nil {
		return nil, err
	}
	walk := pathWalk{x: x}
	sels := []*selection{all}
	for _, anchor := range []struct {
		of  *parser.EventSel
		bit *uint64
	}{{p.From, &walk.fromBit}, {p.To, &walk.toBit}} {
		if anchor.of == nil {
			continue
		}
		s, err := x.selects(anchor.of)
		if err != nil {
			return nil, err
		}
		*anchor.bit = 1 << len(sels)
		sels = append(sels, s)
	}
	times, err := x.sessionTimes(all, p.Gap, 0)
	if err != nil {
		return nil, err
	}
	days := x.daysOf(times)
	ranges, err := x.gatherRanges(days, all)
	if err != nil {
		return nil, err
	}
	parts := make([]*pathWalk, x.shares(ranges))
	gathers := make([]*scan.Gather, len(parts))
	for i := range parts {
		part := walk
		parts[i] = &part
		gathers[i] = part.begin()
	}
	err = x.inShares(ranges, func(share int, w *scan.Worker) error {
		part := parts[share]
		g := *gathers[share] // without the events of earlier ranges
		return x.eachPerson(w, days, sels, times, &g, func(person uint32, events []kernel.Event) error {
			kernel.EachSession(events, p.Gap, func(session []kernel.Event) {
				if x.beginsInRange(session[0].Time) {
					part.session(session, person)
				}
			})
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	return x.pathsResult(parts), nil
}

// pathWalk counts the paths of the persons of one worker.
type pathWalk struct {
	x              *exec
	fromBit, toBit uint64 // of kernel.Event.Steps; 0 without the clause

	// values has the values of the steps, if they are not event names, and then those of the breakdown. It is nil
	// without both: then events are tagged with the number of their name.
	values *scan.Tuples
	events *scan.Tuples // event names, for the events at the ends of a path
	atLast []bool       // by field of values

	steps  stepNames
	known  []knownStep // by number of an event name, or by value of the first field
	path   []int       // buffer
	all    *pathCounts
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
	key []any
	*pathCounts
}

// begin returns what to read for each event.
func (w *pathWalk) begin() *scan.Gather {
	q := w.x.q
	w.all = newPathCounts()
	w.groups = map[string]*pathGroup{}
	w.of = map[uint32]*pathGroup{}
	g := &scan.Gather{}
	if q.Paths.Of != nil {
		g.Fields = append(g.Fields, w.x.field(q.Paths.Of))
		if w.fromBit|w.toBit != 0 {
			g.HoldFields = []scan.Field{{Kind: scan.FieldEvent}}
			g.HoldGroups = scan.NewTuples(1)
			w.events = g.HoldGroups
		}
	} else if len(q.By) > 0 {
		g.Fields = append(g.Fields, scan.Field{Kind: scan.FieldEvent})
	}
	if g.Fields == nil {
		return g
	}
	g.Fields = append(g.Fields, w.x.byFields()...)
	g.Groups = scan.NewTuples(len(g.Fields))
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
			name = w.x.nameList[number]
		} else {
			name = stepName(w.values.Values(e.Tag)[0])
		}
		*known = knownStep{seen: true, step: noStep}
		if name != "" {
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
	p := w.x.q.Paths
	events := session
	if p.From != nil {
		start := slices.IndexFunc(events, func(e kernel.Event) bool { return e.Steps&w.fromBit != 0 })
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
		end := slices.IndexFunc(events[earliest:], func(e kernel.Event) bool { return e.Steps&w.toBit != 0 })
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
	if len(w.x.q.By) > 0 {
		w.count(w.group(session).pathCounts, person)
	}
}

// omittedSteps stands for the middle of a long path between two events.
const omittedSteps = "…"

// shorten leaves out steps before the end, so that the path has as many transitions as the query shows.
func (w *pathWalk) shorten(path []int, end int) []int {
	depth := w.x.q.Paths.Depth
	if depth == 1 {
		return append(path[:1], end)
	}
	return append(path[:depth-1], w.steps.of(omittedSteps), end)
}

// count adds the current path.
func (w *pathWalk) count(c *pathCounts, person uint32) {
	p := w.x.q.Paths
	c.sessions++
	if c.last != person+1 {
		c.last = person + 1
		c.users++
	}
	last := len(w.path) - 1
	for d := 1; d <= min(p.Depth, last); d++ {
		if p.IsBackward() {
			c.add(person, linkKey{d, w.path[last-d], w.path[last-d+1]})
		} else {
			c.add(person, linkKey{d, w.path[d-1], w.path[d]})
		}
	}
	if p.To == nil && last <= p.Depth {
		c.add(person, linkKey{last, w.path[last], noStep})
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
	text := keyText(key)
	g := w.groups[text]
	if g == nil {
		g = &pathGroup{key, newPathCounts()}
		w.groups[text] = g
	}
	w.of[values] = g
	return g
}

func (x *exec) pathsResult(parts []*pathWalk) *PathsResult {
	a := &PathsResult{}
	if x.q.Paths.Of != nil {
		a.Of = x.q.Paths.Of.String()
	}
	var steps stepNames
	all := newPathCounts()
	groups := map[string]*pathGroup{}
	for _, w := range parts {
		step := func(n int) int { return steps.of(w.steps.names[n]) }
		all.merge(w.all, step)
		for text, g := range w.groups {
			if groups[text] == nil {
				groups[text] = &pathGroup{g.key, newPathCounts()}
			}
			groups[text].merge(g.pathCounts, step)
		}
	}
	a.PathsTotals = x.pathsTotals(all, steps.names)
	if len(x.q.By) == 0 {
		return a
	}
	a.By = x.sessionBy()
	largest := slices.SortedFunc(maps.Values(groups), func(p, q *pathGroup) int {
		return cmp.Or(cmp.Compare(q.sessions, p.sessions), value.CompareKeys(p.key, q.key))
	})
	largest = largest[:min(len(largest), parser.DefaultGroups)]
	if x.least > 0 {
		largest, _ = listGroups(x, largest, func(g *pathGroup) int { return g.users })
	}
	for _, g := range largest {
		a.Groups = append(a.Groups, PathsGroup{Key: g.key, PathsTotals: x.pathsTotals(g.pathCounts, steps.names)})
	}
	return a
}

// pathsTotals has the most frequent links and last steps, ordered by depth.
func (x *exec) pathsTotals(c *pathCounts, names []string) PathsTotals {
	t := PathsTotals{Sessions: c.sessions, Links: []PathLink{}, users: c.users}
	for k, n := range c.links {
		switch {
		case x.tooFew(n.users):
		case k.to == noStep:
			t.DropOffs = append(t.DropOffs, PathDropOff{k.depth, names[k.from], n.count, n.users})
		default:
			t.Links = append(t.Links, PathLink{k.depth, names[k.from], names[k.to], n.count, n.users})
		}
	}
	t.Links = mostFrequent(t.Links, x.q.Limit, func(l *PathLink) int { return l.Count }, func(p, q PathLink) int {
		return cmp.Or(cmp.Compare(p.Depth, q.Depth), cmp.Compare(q.Count, p.Count), cmp.Compare(p.From, q.From),
			cmp.Compare(p.To, q.To))
	})
	t.DropOffs = mostFrequent(t.DropOffs, x.q.Limit, func(d *PathDropOff) int { return d.Count },
		func(p, q PathDropOff) int {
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
