package parser

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Filters change a query from outside, such as those of a dashboard. The zero value changes nothing.
type Filters struct {
	// Period is the clause of a time range, such as `last 7d`. It replaces the range of the query.
	Period string
	// Where is a condition that all events must meet, besides that of the query.
	Where string
	// Zone replaces the time zone.
	Zone string
	// Compare adds a comparison with the previous period to queries that can have one and have none.
	Compare bool
}

// maxFilteredPoints is how many points a chart over time keeps when it gets a longer range.
const maxFilteredPoints = 1000

// WithFilters returns the query with other filters. If the periods of `every` do not fit the new range, it chooses
// others: a single day has no days to compare, and a year too many hours. The dashboard has the same rules in
// web/src/query/apply.ts.
func (q *Query) WithFilters(filters Filters) (*Query, error) {
	changed := *q
	if filters.Where != "" {
		condition, err := Parse("users of any where (" + filters.Where + ")")
		if err != nil {
			return nil, err
		}
		changed.Where = Conjoin(q.Where, condition.Where)
	}
	if filters.Period != "" {
		period, err := Parse("users of any " + filters.Period)
		if err != nil {
			return nil, err
		}
		if _, hasRange := period.clauses["range"]; !hasRange || len(period.clauses) > 1 {
			return nil, ErrorAt(period.At, CodeSyntax, "expected only a time range", "for example: last 7d")
		}
		changed.Range = period.Range
		changed.Every = changed.fittingEvery()
	}
	if filters.Zone != "" {
		changed.TZ = filters.Zone
	}
	if filters.Compare && q.Comparison == nil && findClause("compare").kinds.has(q.Kind) {
		changed.Comparison = &Comparison{}
	}
	return parse(changed.String()) // applies the time zone, and checks the whole
}

// unitLengths are approximate, in microseconds.
var unitLengths = [...]int64{
	UnitMinute: Minute, UnitHour: Hour, UnitDay: Day, UnitWeek: Week, UnitMonth: 30 * Day, UnitQuarter: 91 * Day,
	UnitYear: 365 * Day, UnitDuration: 0,
}

func (r Range) approximateLength() int64 {
	switch {
	case r.Last != 0:
		return r.Last
	case r.Months != 0:
		return int64(r.Months) * unitLengths[UnitMonth]
	case r.Calendar != UnitNone:
		return unitLengths[r.Calendar]
	}
	return r.To.Micros - r.From.Micros
}

func (q *Query) fittingEvery() Interval {
	isChart := kinds(KindTrend, KindFunnel, KindSessions).has(q.Kind)
	if q.Every.IsZero() || !isChart {
		return q.Every
	}
	length := q.Range.approximateLength()
	every := max(q.Every.Length, unitLengths[q.Every.Unit])
	if points := length / every; points >= 2 && points <= maxFilteredPoints {
		return q.Every
	}
	switch {
	case length <= 2*Hour:
		return Interval{Unit: UnitMinute}
	case length <= 2*Day:
		return Interval{Unit: UnitHour}
	case length <= 180*Day:
		return Interval{Unit: UnitDay}
	}
	return Interval{Unit: UnitWeek}
}

// LabelsWithoutFilters returns the names that a result gives to steps, series and goals, each with one that has no
// conditions. Two that would become equal get numbers.
func (q *Query) LabelsWithoutFilters() map[string]string {
	type name struct{ label, plain string }
	var names []name
	if q.Funnel != nil {
		for i := range q.Funnel.Steps {
			step := q.Funnel.Steps[i]
			label := step.Label()
			step.EventSel = step.withoutFilters()
			names = append(names, name{label, step.Label()})
		}
	}
	if q.Trend != nil {
		for i := range q.Trend.Series {
			of := &q.Trend.Series[i].Measures[0].Of
			plain := of.withoutFilters()
			names = append(names, name{of.Label(), plain.Label()})
		}
	}
	if q.Experiment != nil {
		goals := slices.Clone(q.Experiment.Goals)
		for i := range q.Experiment.Guardrails {
			goals = append(goals, q.Experiment.Guardrails[i].Goal)
		}
		for _, goal := range goals {
			label := goal.String()
			goal.EventSel = goal.withoutFilters()
			names = append(names, name{label, goal.String()})
		}
	}
	labels := map[string]string{}
	taken := map[string]bool{}
	for _, n := range names { // those without conditions keep their names
		if n.label == n.plain {
			labels[n.label] = n.label
			taken[n.label] = true
		}
	}
	for _, n := range names {
		if labels[n.label] != "" {
			continue
		}
		shown := n.plain
		for number := 2; taken[shown]; number++ {
			shown = fmt.Sprintf("%s (%d)", n.plain, number)
		}
		labels[n.label] = shown
		taken[shown] = true
	}
	return labels
}

func (s *EventSel) withoutFilters() EventSel {
	plain := *s
	plain.Where, plain.FirstWhere = nil, nil
	plain.Alternatives = slices.Clone(s.Alternatives)
	for i := range plain.Alternatives {
		plain.Alternatives[i].Where = nil
	}
	return plain
}

// WithoutFilters returns the text of the query and the names of its breakdown without any conditions, for those who may see the
// result only. Its range must be absolute, as in a result.
func (q *Query) WithoutFilters() (text string, by []string) {
	shown := q.unfiltered()
	for _, field := range shown.By {
		by = append(by, withoutBrackets(field.String()))
	}
	return withoutBrackets(shown.Resolved(time.Time{})), by
}

// unfiltered returns a copy without the clauses that select events or persons, also in the cohorts of its breakdown.
func (q *Query) unfiltered() *Query {
	shown := *q
	shown.Where, shown.User, shown.After = nil, "", ""
	shown.By = slices.Clone(q.By)
	for i, by := range shown.By {
		if by.Group != nil && by.Group.Users != nil {
			shown.By[i].Group = &InCohort{Users: by.Group.Users.unfiltered(), Negated: by.Group.Negated}
		}
	}
	return &shown
}

// withoutBrackets removes the conditions of events from a canonical text.
func withoutBrackets(text string) string {
	tokens := lex(text).tokens
	var out strings.Builder
	written := 0
	depth := 0
	for i, t := range tokens[:len(tokens)-1] {
		isListOf := t.isSymbol("[") && tokens[i+1].isSymbol("]") // products[].name
		switch {
		case t.isSymbol("[") && (depth > 0 || !isListOf):
			if depth == 0 {
				out.WriteString(text[written:t.at.Offset])
			}
			depth++
		case t.isSymbol("]") && depth > 0:
			depth--
			written = t.end
		}
	}
	return out.String() + text[written:]
}
