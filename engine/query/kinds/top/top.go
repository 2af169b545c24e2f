// Package top finds the most frequent values of a field.
package top

import (
	"cmp"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/kinds"
	"spoor/engine/query/measure"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/engine/value"
)

// Result is the result of a query for the most frequent values.
type Result struct {
	result.Common
	Field  string  `json:"field"`
	Values []Value `json:"values"`
}

// Value is one value, with the number of events and persons that have it.
type Value struct {
	Value any  `json:"value"`
	Other bool `json:"other,omitempty"`
	Count int  `json:"count"`
	Users int  `json:"users"`
}

// Kind runs `top` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	measurement measure.Measurement
}

func newPlan(x *source.Source) (*plan, error) {
	sel, err := x.Select(&x.Query.Top.Of)
	return &plan{x, measure.Measurement{
		Measure: &parser.Measure{Agg: aggregate.Count}, Selection: sel, By: []scan.Field{x.Field(&x.Query.Top.Field)},
		Times: x.Times(), Periods: x.OnePeriod(),
	}}, err
}

// partial has the most frequent values of all persons, or every value of a range of them: one that is rare there can still be
// among the most frequent.
type partial struct{ Values []Value }

func (x *plan) Partial() (p *partial, err error) {
	p = &partial{}
	if !x.IsWhole() {
		p.Values, err = x.count(x.measurement, aggregate.Users)
		return p, err
	}
	sketch, err := x.sketch(x.measurement)
	switch {
	case err != nil:
	case sketch != nil:
		p.Values, err = x.topOfCandidates(x.measurement, sketch)
	default:
		p.Values, err = x.topOfMany(x.measurement)
	}
	return p, err
}

func (x *plan) Merge(parts []*partial) *partial {
	var values result.ByKey[Value]
	for _, p := range parts {
		for _, v := range p.Values {
			sum := values.At([]any{v.Value}, Value{Value: v.Value})
			sum.Count += v.Count
			sum.Users += v.Users
		}
	}
	return &partial{values.List}
}

func (x *plan) Finish(p *partial) (*Result, error) {
	a := &Result{Field: x.Query.Top.Field.String(), Values: x.first(p.Values)}
	x.WarnOfLists(&x.Query.Top.Field, len(a.Values), func(i int) any { return a.Values[i].Value })
	return a, nil
}

// sketch counts the strings of a field by their hash. It returns nil if that does not help: the field is computed, often holds
// non-string values, or has so few values that directories have counted them.
func (x *plan) sketch(m measure.Measurement) (*scan.Sketch, error) {
	field := &m.By[0]
	if !field.IsStored() {
		return nil, nil
	}
	reader := measure.NewReader(x.Source, m)
	defer reader.Close()
	ranges, err := reader.FromDirectories(x.DaysOf(m.Times))
	if err != nil || len(ranges) == 0 {
		return nil, err
	}
	rows := 0
	for i := range ranges {
		rows += ranges[i].To - ranges[i].From
	}
	sketches := make([]*scan.Sketch, measure.WorkersFor(x.Source, ranges))
	for i := range sketches {
		sketches[i] = scan.NewSketch(rows)
		x.Memory.Reserve(8*len(sketches[i].Counters()), budget.Groups)
	}
	err = measure.EachRange(x.Source, ranges, func(worker int, w *scan.Worker, s *measure.RowRange) error {
		if err := x.Yield(); err != nil {
			return err
		}
		x.Counters.Rows.Add(int64(s.To - s.From))
		return sketches[worker].Add(w, s.Part, field.Path, s.From, s.To)
	})
	all := sketches[0]
	for _, other := range sketches[1:] {
		all.Merge(other)
	}
	if err != nil || all.Others > rows/4 {
		return nil, err
	}
	for g := range reader.Cells.GroupCount() {
		if text, ok := reader.Groups.Values(uint32(g))[0].(string); ok {
			all.AddString(text, reader.Size(g))
		}
	}
	return all, nil
}

// topOfCandidates counts only the values with the highest counters in a sketch, so that millions of rare ones, such as URLs
// with ids, take no memory. The result is exact: it stands only if no other value can have as many events as its last.
func (x *plan) topOfCandidates(m measure.Measurement, sketch *scan.Sketch) ([]Value, error) {
	candidates := func(events int64) measure.Measurement {
		some := m
		some.Selection = m.Selection.And(scan.Where(m.By[0], sketch.Candidates(events)))
		return some
	}
	counters := sketch.Counters()
	guess := kernel.Nth(slices.Clone(counters), max(len(counters)-2*x.Query.Limit, 0))
	values, _, err := x.mostFrequent(candidates(guess), aggregate.Users)
	if err != nil {
		return nil, err
	}
	needed := int64(1)
	if len(values) == x.Query.Limit {
		needed = int64(values[len(values)-1].Count)
	}
	if !slices.ContainsFunc(counters, func(n int64) bool { return n >= needed && n < guess }) {
		return values, nil
	}
	return x.topOfMany(candidates(needed))
}

// topOfMany counts the events of all values, and then the persons of the most frequent ones.
func (x *plan) topOfMany(m measure.Measurement) ([]Value, error) {
	values, more, err := x.mostFrequent(m, aggregate.Count)
	if err != nil {
		return nil, err
	}
	if more {
		m.Only = map[any]bool{}
		for _, v := range values {
			m.Only[v.Value] = true
		}
	}
	values, _, err = x.mostFrequent(m, aggregate.Users)
	return values, err
}

// mostFrequent returns the values up to the limit of the query, and whether there are more. With aggregate.Count, they have no users.
func (x *plan) mostFrequent(m measure.Measurement, agg aggregate.Func) (values []Value, more bool, err error) {
	all, err := x.count(m, agg)
	return x.first(all), len(all) > x.Query.Limit, err
}

// count returns all values in no order.
func (x *plan) count(m measure.Measurement, agg aggregate.Func) (values []Value, err error) {
	m.Measure = &parser.Measure{Agg: agg}
	m.Memory = x.Memory.Sub()
	defer m.Memory.Reset()
	groups := scan.NewTuples(1, m.Memory)
	cells, err := measure.Run(x.Source, m, groups)
	if err != nil {
		return nil, err
	}
	for g := range cells.GroupCount() {
		v := Value{Value: groups.Values(uint32(g))[0], Count: int(cells.Size(g))}
		if v.Value == nil {
			continue
		}
		if agg == aggregate.Users {
			users, _ := cells.Value(g)
			v.Users = int(users)
		}
		values = append(values, v)
	}
	return values, nil
}

// first returns the most frequent values, up to the limit of the query.
func (x *plan) first(values []Value) []Value {
	slices.SortFunc(values, func(p, q Value) int {
		if p.Count != q.Count {
			return cmp.Compare(q.Count, p.Count)
		}
		return value.Compare(p.Value, q.Value)
	})
	return append([]Value{}, values[:min(len(values), x.Query.Limit)]...) // a cached result must not hold the others
}

// Hide implements kinds.Hider.
func (x *plan) Hide(a *Result) (isVisible bool) {
	var line []*result.Figure
	for i := range a.Values {
		line = append(line, result.CountFigure(&a.Values[i].Users, new(result.HiddenNumbers), 0))
	}
	x.HideFigures(line)
	a.Values = slices.DeleteFunc(a.Values, func(v Value) bool {
		if v.Users == 0 {
			x.Hidden.Groups++
		}
		return v.Users == 0
	})
	return len(a.Values) > 0
}
