package query

import (
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// Codes of queries that somebody who sees no small groups cannot run.
const (
	ErrSmallGroup = "small_group" // the whole result is about too few persons
	ErrHidden     = "hidden"      // the result could show few persons, and there is no way to tell
)

// SmallGroups says what a result hides because too few persons are behind it.
//
// Groups that are too small are part of the group "other". If those in it were still too few, the smallest of the others joins
// them: nobody can find out about them by subtracting the groups from their total. Numbers that are too small are null,
// like those of nobody.
type SmallGroups struct {
	FewerThan int `json:"fewer_than"` // persons
	Groups    int `json:"groups"`     // that would be listed otherwise
}

// tooFew reports whether numbers about so many persons are hidden.
func (x *exec) tooFew(persons int) bool { return persons < x.least }

// canHideSmall returns an error if the number of persons behind a result of the query is unknown, or if it shows values of
// single events.
func (x *exec) canHideSmall() error {
	refuse := func(what, instead string) error {
		return failf(ErrHidden, "you do not see numbers about fewer than %d people, and %s could be one; %s", x.least, what, instead)
	}
	switch q := x.q; q.Kind {
	case parser.KindTop, parser.KindSessions, parser.KindPaths, parser.KindLifecycle, parser.KindStickiness:
		return nil
	case parser.KindAttribution:
		if q.Attribution.Cost != nil {
			return refuse("the cost of a channel", "leave out `cost`")
		}
		return nil
	case parser.KindFunnel:
		if q.Funnel.Totals || q.Funnel.Per.Kind != parser.PerUser {
			return refuse("a funnel of attempts, sessions or values", "leave out `totals` and `per`")
		}
		return nil
	case parser.KindRetention:
		if q.Retention.Value != nil {
			return refuse("a value by period", "leave out `value`")
		}
		return nil
	case parser.KindTrend:
		for i := range q.Trend.Series {
			for k := range q.Trend.Series[i].Measures {
				m := &q.Trend.Series[i].Measures[k]
				if m.Window.Cumulative {
					return refuse("the difference between two totals", "leave out `cumulative`")
				}
				if !m.Agg.Definition().ShowsNoEvent {
					return refuse("the value of one event", "use avg, median or sum")
				}
			}
		}
		return nil
	}
	return refuse("part of this kind of query", "use trend, top, funnel, retention, sessions, paths, attribution, lifecycle or stickiness")
}

// listGroups divides groups, which are sorted, into those that the result lists and those that are "other".
func listGroups[G any](x *exec, groups []G, persons func(G) int) (listed, rest []G) {
	limit := min(len(groups), x.q.Limit)
	listed, rest = groups[:limit], groups[limit:]
	if x.least == 0 || len(groups) == 0 {
		return listed, rest
	}
	isSmall := func(g G) bool { return x.tooFew(persons(g)) }
	var small []G
	for _, g := range listed {
		if isSmall(g) {
			small = append(small, g)
		}
	}
	listed = slices.DeleteFunc(slices.Clone(listed), isSmall)
	rest = slices.Concat(small, rest)
	isAlone := len(rest) > 0 && !slices.ContainsFunc(rest, func(g G) bool { return !isSmall(g) })
	if isAlone && len(listed) > 0 {
		next := 0
		for i := range listed {
			if persons(listed[i]) <= persons(listed[next]) {
				next = i
			}
		}
		rest = append(rest, listed[next])
		small = append(small, listed[next])
		listed = slices.Delete(listed, next, next+1)
	}
	x.hidden.Groups += len(small)
	return listed, rest
}

// figure is a number of a result that can be hidden.
type figure struct {
	persons int // behind it
	hide    func()
	hidden  bool
}

// hideFigures hides what is about too few persons. The figures of a line add up to one that is known, from this result or another:
// if the hidden ones were still about too few, that would tell. So the smallest of the others is hidden, too.
func (x *exec) hideFigures(lines ...[]*figure) {
	hide := func(f *figure) {
		if !f.hidden {
			f.hidden = true
			f.hide()
		}
	}
	for _, line := range lines {
		for _, f := range line {
			if x.tooFew(f.persons) {
				hide(f)
			}
		}
	}
	for _, line := range lines {
		var smallest *figure // of those that are shown
		isHiding, isCovered := false, false
		for _, f := range line {
			switch {
			case f.hidden:
				isHiding = true
				isCovered = isCovered || !x.tooFew(f.persons)
			case smallest == nil || f.persons < smallest.persons:
				smallest = f
			}
		}
		if isHiding && !isCovered && smallest != nil {
			hide(smallest)
		}
	}
}

// linesOf returns the lines of a table: its rows and columns. Rows can have different lengths.
func linesOf(rows [][]*figure) [][]*figure {
	lines := slices.Clone(rows)
	for column := 0; ; column++ {
		var line []*figure
		for _, row := range rows {
			if column < len(row) {
				line = append(line, row[column])
			}
		}
		if line == nil {
			return lines
		}
		lines = append(lines, line)
	}
}

// countFigure is a number of persons. It becomes 0, and null in JSON: in is what has the number, and at its place there.
func countFigure(n *int, in *hiddenNumbers, at int) *figure {
	return &figure{persons: *n, hide: func() {
		*n = 0
		in.add(at)
	}}
}

// hideSmall removes numbers about too few persons from a complete result. It is an error if nothing is left: 0 persons and 1
// look the same.
func (x *exec) hideSmall(a Result) error {
	if x.least == 0 {
		return nil
	}
	var isVisible bool
	switch a := a.(type) {
	case *TrendResult:
		isVisible = x.hideTrend(a)
	case *TopResult:
		isVisible = x.hideTop(a)
	case *FunnelResult:
		isVisible = x.hideFunnel(a)
	case *RetentionResult:
		isVisible = slices.ContainsFunc(a.Cohorts, func(c RetentionCohort) bool { return c.Size > 0 })
	case *SessionsResult:
		isVisible = x.hideSessions(a)
	case *AttributionResult:
		isVisible = !x.tooFew(a.persons)
	case *PathsResult:
		isVisible = !x.tooFew(a.users)
	case *LifecycleResult:
		isVisible = x.hideLifecycle(a)
	case *StickinessResult:
		isVisible = x.hideStickiness(a)
	}
	if !isVisible {
		return failf(ErrSmallGroup, "this is about fewer than %d people, or each part of it is, so you do not see it", x.least)
	}
	x.hidden.FewerThan = x.least
	a.common().SmallGroups = &x.hidden
	return nil
}

// begunPoints returns how many points of a result are about periods that have begun.
func (x *exec) begunPoints(points int) int {
	b, err := x.divide(x.q.Every, x.from, x.to)
	if err != nil {
		return points
	}
	return min(points, x.begun(b))
}

func (x *exec) hideTop(a *TopResult) (isVisible bool) {
	var line []*figure
	for i := range a.Values {
		line = append(line, countFigure(&a.Values[i].Users, new(hiddenNumbers), 0))
	}
	x.hideFigures(line)
	a.Values = slices.DeleteFunc(a.Values, func(v TopValue) bool {
		if v.Users == 0 {
			x.hidden.Groups++
		}
		return v.Users == 0
	})
	return len(a.Values) > 0
}

func (x *exec) hideFunnel(a *FunnelResult) (isVisible bool) {
	x.hideFunnelNumbers(&a.FunnelNumbers, x.begunPoints(len(a.Points)))
	if a.Previous != nil {
		x.hideFunnelNumbers(&a.Previous.FunnelNumbers, len(a.Previous.Points))
		// Changes are shares of the earlier numbers, so they would tell them.
		hideStepChanges(a.Previous.Steps, a.Steps)
		for i := range a.Groups {
			earlier := slices.IndexFunc(a.Previous.Groups, func(g FunnelGroup) bool {
				return !g.Other && !a.Groups[i].Other && value.CompareKeys(g.Key, a.Groups[i].Key) == 0
			})
			if earlier >= 0 {
				hideStepChanges(a.Previous.Groups[earlier].Steps, a.Groups[i].Steps)
			}
		}
	}
	return a.Steps[0].Users > 0
}

// hideFunnelNumbers hides numbers of steps. Only the first periods have begun.
func (x *exec) hideFunnelNumbers(a *FunnelNumbers, periods int) {
	a.TimeToConvert = nil // its longest times are those of single persons
	all := [][]FunnelStep{a.Steps}
	figureOf := func(step *FunnelStep) *figure { return countFigure(&step.Users, &step.hidden, 0) }
	for s := range a.Steps {
		row := func(points []FunnelPoint) (row []*figure) {
			for i := range points[:min(periods, len(points))] {
				all = append(all, points[i].Steps)
				row = append(row, figureOf(&points[i].Steps[s]))
			}
			return row
		}
		x.hideFigures([]*figure{figureOf(&a.Steps[s])}, row(a.Points))
		var groups []*figure
		var table [][]*figure
		for i := range a.Groups {
			all = append(all, a.Groups[i].Steps)
			groups = append(groups, figureOf(&a.Groups[i].Steps[s]))
			table = append(table, row(a.Groups[i].Points))
		}
		x.hideFigures(append(linesOf(table), groups)...)
	}
	for _, steps := range all {
		x.hideShares(steps)
	}
	if x.tooFew(a.Open) || a.Steps[len(a.Steps)-1].hidden != 0 { // all but those who are open could have converted
		a.Open = 0
	}
}

// hideShares hides the shares and times of hidden steps, and shares of them.
func (x *exec) hideShares(steps []FunnelStep) {
	before := 0 // the last required step
	for s := range steps {
		step := &steps[s]
		isHidden := step.hidden.has(0)
		if isHidden {
			step.MedianSeconds = nil
		}
		if isHidden || steps[0].hidden.has(0) {
			step.Conversion = 0
			step.hidden.add(1)
		}
		if isHidden || steps[before].hidden.has(0) {
			step.StepConversion = 0
			step.hidden.add(2)
		}
		if !x.q.Funnel.Steps[s].Optional {
			before = s
		}
	}
}

func hideStepChanges(before, after []FunnelStep) {
	for i := range after {
		if before[i].Users == 0 || after[i].Users == 0 || before[0].Users == 0 || after[0].Users == 0 {
			after[i].UsersChange = nil
			after[i].ConversionChange = nil
		}
	}
}

// hideRetention removes small numbers. The average is calculated from what is left.
func (x *exec) hideRetention(a *RetentionNumbers) {
	if x.least == 0 {
		return
	}
	for p := range a.Cohorts {
		x.hideCohorts([]*RetentionCohort{&a.Cohorts[p]})
		var groups []*RetentionCohort
		for g := range a.Groups {
			groups = append(groups, &a.Groups[g].Cohorts[p])
		}
		x.hideCohorts(groups)
	}
}

// hideCohorts hides numbers of cohorts of the same period, which together are all people of it.
func (x *exec) hideCohorts(cohorts []*RetentionCohort) {
	var sizes []*figure
	columns := 0
	for _, c := range cohorts {
		sizes = append(sizes, countFigure(&c.Size, &c.hidden, 0))
		columns = max(columns, len(c.Retained))
	}
	x.hideFigures(sizes)
	for k := range columns {
		var line []*figure
		for _, c := range cohorts {
			if k >= len(c.Retained) {
				continue
			}
			f := countFigure(&c.Retained[k], &c.hidden, k+1)
			if f.hidden = c.hidden.has(0); f.hidden {
				f.hide()
			}
			line = append(line, f)
		}
		x.hideFigures(line)
	}
}

func (x *exec) hideSessions(a *SessionsResult) (isVisible bool) {
	x.hideSessionNumbers(&a.SessionsTotals, a.Points, a.Groups, x.begunPoints(len(a.Points)))
	if a.Previous != nil {
		x.hideSessionNumbers(&a.Previous.SessionsTotals, a.Previous.Points, a.Previous.Groups, len(a.Previous.Points))
	}
	return a.Users > 0
}

// hideSessionNumbers first hides sessions of too few persons, and then conversions of too few.
func (x *exec) hideSessionNumbers(total *SessionsTotals, points []SessionsPoint, groups []SessionsGroup, periods int) {
	for _, figureOf := range []func(*SessionsTotals) *figure{usersFigure, buyersFigure} {
		row := func(points []SessionsPoint) (row []*figure) {
			for i := range points[:min(periods, len(points))] {
				f := figureOf(&points[i].SessionsTotals)
				hide := f.hide
				f.hide = func() {
					hide()
					if points[i].Users == 0 {
						points[i].hidden.add(0)
					}
				}
				row = append(row, f)
			}
			return row
		}
		x.hideFigures([]*figure{figureOf(total)}, row(points))
		var sums []*figure
		var table [][]*figure
		for i := range groups {
			sums = append(sums, figureOf(&groups[i].SessionsTotals))
			table = append(table, row(groups[i].Points))
		}
		x.hideFigures(append(linesOf(table), sums)...)
	}
	hideOthers := func(t *SessionsTotals) {
		if x.tooFew(t.others) {
			t.AllSessions = nil
			t.Share = nil
		}
	}
	hideOthers(total)
	for i := range points {
		hideOthers(&points[i].SessionsTotals)
	}
	for i := range groups {
		hideOthers(&groups[i].SessionsTotals)
		for k := range groups[i].Points {
			hideOthers(&groups[i].Points[k].SessionsTotals)
		}
	}
}

func usersFigure(t *SessionsTotals) *figure {
	return &figure{persons: t.Users, hide: func() { *t = SessionsTotals{} }}
}

// buyersFigure stands for the conversions and their value.
func buyersFigure(t *SessionsTotals) *figure {
	return &figure{persons: t.buyers, hidden: t.Conversions == nil, hide: func() {
		t.Conversions = nil
		t.ConversionRate = nil
		t.Value = nil
		t.ValuePerSession = nil
	}}
}

func (x *exec) hideLifecycle(a *LifecycleResult) (isVisible bool) {
	kinds := []func(*LifecyclePoint) *int{
		func(p *LifecyclePoint) *int { return &p.New }, func(p *LifecyclePoint) *int { return &p.Returning },
		func(p *LifecyclePoint) *int { return &p.Resurrecting }, func(p *LifecyclePoint) *int { return &p.Dormant },
	}
	for i := range a.Points {
		for k, of := range kinds {
			n := of(&a.Points[i])
			x.hideFigures([]*figure{countFigure(n, &a.Points[i].hidden, k)})
			isVisible = isVisible || *n > 0
			var line []*figure
			for g := range a.Groups {
				line = append(line, countFigure(of(&a.Groups[g].Points[i]), &a.Groups[g].Points[i].hidden, k))
			}
			x.hideFigures(line)
		}
	}
	return isVisible
}

func (x *exec) hideStickiness(a *StickinessResult) (isVisible bool) {
	for i := range a.Days {
		x.hideFigures([]*figure{countFigure(&a.Days[i].Users, &a.Days[i].hidden, 0)})
		isVisible = isVisible || a.Days[i].Users > 0
		var line []*figure
		for g := range a.Groups {
			line = append(line, countFigure(&a.Groups[g].Days[i].Users, &a.Groups[g].Days[i].hidden, 0))
		}
		x.hideFigures(line)
	}
	return isVisible
}

// hideTrend hides points. The same groups follow each other for each series of the query.
func (x *exec) hideTrend(a *TrendResult) (isVisible bool) {
	for series := range slices.Chunk(a.Series, max(1, len(a.Series)/len(x.q.Trend.Series))) {
		var current, previous [][]*figure
		for i := range series {
			s := &series[i]
			row := func(persons []int, value func(*TrendPoint) **float64) (row []*figure) {
				for p, n := range persons {
					of := value(&s.Points[p])
					row = append(row, &figure{persons: n, hide: func() { *of = nil }})
				}
				return row
			}
			current = append(current, row(s.persons, func(p *TrendPoint) **float64 { return &p.Value }))
			previous = append(previous, row(s.previous, func(p *TrendPoint) **float64 { return &p.Previous }))
		}
		x.hideFigures(linesOf(current)...)
		x.hideFigures(linesOf(previous)...)
	}
	return slices.ContainsFunc(a.Series, func(s TrendSeries) bool {
		return slices.ContainsFunc(s.Points, func(p TrendPoint) bool { return p.Value != nil })
	})
}

// personsOf returns a measure over the same events that knows how many persons have a value in them.
func personsOf(m *parser.Measure) *parser.Measure {
	of := *m
	of.Agg = aggregate.Avg
	of.PerUser = &parser.UserValue{Agg: aggregate.Count}
	input := m.Input()
	switch {
	case input == nil:
	case m.Agg.Input() == aggregate.Values:
		exists := &parser.Exists{Field: *input}
		if of.Of.First {
			of.Of.FirstWhere = parser.Conjoin(of.Of.FirstWhere, exists)
		} else {
			of.Of.Where = parser.Conjoin(of.Of.Where, exists)
		}
	default:
		of.PerUser = &parser.UserValue{Agg: aggregate.Sum, Field: *input}
	}
	return &of
}

// personsIn returns how many persons are behind the number of a group in some periods: the fewest of its measures.
func (s seriesData) personsIn(r, group int, in func(*windowed) partRange) int {
	fewest := -1
	for _, m := range s.people[r] {
		if n := m.personsOver(group, in(m)); fewest < 0 || n < fewest {
			fewest = n
		}
	}
	return fewest
}

func wholeRange(m *windowed) partRange { return m.all }

func inPeriod(i int) func(*windowed) partRange { return func(m *windowed) partRange { return m.of[i] } }

// countPersons notes how many persons are behind each point of a series, to hide small numbers when all groups are known. begun and
// compared are how many points have a value of their own and one to compare with.
func (x *exec) countPersons(out *TrendSeries, s seriesData, group, begun, compared int) {
	if x.least == 0 {
		return
	}
	for i := range begun {
		out.persons = append(out.persons, s.personsIn(0, group, inPeriod(i)))
	}
	for i := begun; i < len(out.Points); i++ {
		out.Points[i].Value = nil // events dated in the future
	}
	if len(s.ranges) == 1 {
		return
	}
	for i := range compared {
		out.previous = append(out.previous, s.personsIn(1, group, inPeriod(i)))
	}
	if x.tooFew(s.personsIn(0, group, wholeRange)) {
		out.Total = nil
		out.Change = nil
	}
	if x.tooFew(s.personsIn(1, group, wholeRange)) {
		out.PreviousTotal = nil
		out.Change = nil
	}
}
