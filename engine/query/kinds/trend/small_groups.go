package trend

import (
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
)

// Hide hides points. The same groups follow each other for each series of the query.
func (x *plan) Hide(a *Result) (isVisible bool) {
	for series := range slices.Chunk(a.Series, max(1, len(a.Series)/len(x.Query.Trend.Series))) {
		var current, previous [][]*result.Figure
		for i := range series {
			s := &series[i]
			row := func(persons []int, value func(*Point) **float64) (row []*result.Figure) {
				for p, n := range persons {
					of := value(&s.Points[p])
					row = append(row, &result.Figure{Persons: n, Hide: func() { *of = nil }})
				}
				return row
			}
			current = append(current, row(s.persons, func(p *Point) **float64 { return &p.Value }))
			previous = append(previous, row(s.previous, func(p *Point) **float64 { return &p.Previous }))
		}
		x.HideFigures(result.LinesOf(current)...)
		x.HideFigures(result.LinesOf(previous)...)
	}
	return slices.ContainsFunc(a.Series, func(s Series) bool {
		return slices.ContainsFunc(s.Points, func(p Point) bool { return p.Value != nil })
	})
}

// personsOf returns a measure over the same events that knows what each person contributes to it.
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
	case m.PerUser != nil:
		of.PerUser = m.PerUser
	default:
		of.PerUser = &parser.UserValue{Agg: aggregate.Sum, Field: *input}
	}
	return &of
}

// personsIn returns how many persons are behind the number of a group in some periods: the fewest of its measures.
func (s seriesData) personsIn(r, group int, in func(*windowed) partRange) int {
	fewest := -1
	for _, m := range s.persons[r] {
		if n := m.personsOver(group, in(m)); fewest < 0 || n < fewest {
			fewest = n
		}
	}
	return fewest
}

func wholeRange(m *windowed) partRange { return m.all }

func inPeriod(i int) func(*windowed) partRange { return func(m *windowed) partRange { return m.of[i] } }

// countPersons notes how many persons are behind each point of a series, to hide small numbers when all groups are known. begun is
// how many points have a value.
func (x *plan) countPersons(out *Series, s seriesData, group, begun int) {
	if x.Least == 0 {
		return
	}
	for i := range begun {
		out.persons = append(out.persons, s.personsIn(current, group, inPeriod(i)))
	}
	for i := begun; i < len(out.Points); i++ {
		out.Points[i].Value = nil // events dated in the future
	}
	if len(s.ranges) == 1 {
		return
	}
	for i := range out.Points {
		out.previous = append(out.previous, s.personsIn(previous, group, inPeriod(i)))
	}
	if x.TooFew(s.personsIn(current, group, wholeRange)) {
		out.Total = nil
		out.Change = nil
	}
	if x.TooFew(s.personsIn(previous, group, wholeRange)) {
		out.PreviousTotal = nil
		out.Change = nil
	}
}
