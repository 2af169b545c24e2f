package query

import (
	"cmp"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/value"
)

// TopResult is the result of a query for the most frequent values.
type TopResult struct {
	Common
	Field  string     `json:"field"`
	Values []TopValue `json:"values"`
}

// TopValue is one value, with the number of events and people that have it.
type TopValue struct {
	Value any  `json:"value"`
	Other bool `json:"other,omitempty"`
	Count int  `json:"count"`
	Users int  `json:"users"`
}

func (x *exec) top() (Result, error) {
	sel, err := x.selects(&x.q.Top.Of)
	if err != nil {
		return nil, err
	}
	m := measurement{
		Measure: &parser.Measure{Agg: aggregate.Count}, events: sel, by: []scan.Field{x.field(&x.q.Top.Field)},
		times: scan.Times{From: x.from, To: x.to}, buckets: &timeBuckets{Starts: []int64{x.from, x.to}},
	}
	a := &TopResult{Field: x.q.Top.Field.String()}
	sketch, err := x.sketch(m)
	if err != nil {
		return nil, err
	}
	if sketch != nil {
		a.Values, err = x.topOfCandidates(m, sketch)
	} else {
		a.Values, err = x.topOfMany(m)
	}
	if err != nil {
		return nil, err
	}
	x.warnOfLists(&x.q.Top.Field, len(a.Values), func(i int) any { return a.Values[i].Value })
	return a, nil
}

// sketch counts the texts of a field by their hash. It returns nil if that does not help: the field is computed, often has
// other values than texts, or has so few values that directories have counted them.
func (x *exec) sketch(m measurement) (*scan.Sketch, error) {
	field := &m.by[0]
	if !field.IsStored() {
		return nil, nil
	}
	reader := x.newMeasureReader(m)
	ranges, err := reader.fromDirectories(x.daysOf(m.times))
	if err != nil || len(ranges) == 0 {
		return nil, err
	}
	rows := 0
	for i := range ranges {
		rows += ranges[i].to - ranges[i].from
	}
	sketches := make([]*scan.Sketch, x.workersFor(ranges))
	for i := range sketches {
		sketches[i] = scan.NewSketch(rows)
	}
	err = x.eachRange(ranges, func(worker int, w *scan.Worker, s *rowRange) error {
		if err := x.rest(); err != nil {
			return err
		}
		x.counters.rows.Add(int64(s.to - s.from))
		return sketches[worker].Add(w, s.Part, field.Path, s.from, s.to)
	})
	all := sketches[0]
	for _, other := range sketches[1:] {
		all.Merge(other)
	}
	if err != nil || all.Others > rows/4 {
		return nil, err
	}
	for g := range reader.cells.groups() {
		if text, ok := reader.groups.Values(uint32(g))[0].(string); ok {
			all.AddString(text, reader.size(g))
		}
	}
	return all, nil
}

// topOfCandidates counts only the values with the highest counters in a sketch, so that millions of rare ones, such as URLs
// with ids, take no memory. The result is exact: it stands only if no other value can have as many events as its last.
func (x *exec) topOfCandidates(m measurement, sketch *scan.Sketch) ([]TopValue, error) {
	candidates := func(events int64) measurement {
		some := m
		some.events = m.events.and(scan.Where(m.by[0], sketch.Candidates(events)))
		return some
	}
	counters := sketch.Counters()
	guess := kernel.Nth(slices.Clone(counters), max(len(counters)-2*x.q.Limit, 0))
	values, _, err := x.mostFrequent(candidates(guess), aggregate.Users)
	if err != nil {
		return nil, err
	}
	needed := int64(1)
	if len(values) == x.q.Limit {
		needed = int64(values[len(values)-1].Count)
	}
	if !slices.ContainsFunc(counters, func(n int64) bool { return n >= needed && n < guess }) {
		return values, nil
	}
	return x.topOfMany(candidates(needed))
}

// topOfMany counts the events of all values, and then the people of the most frequent ones.
func (x *exec) topOfMany(m measurement) ([]TopValue, error) {
	values, more, err := x.mostFrequent(m, aggregate.Count)
	if err != nil {
		return nil, err
	}
	if more {
		m.only = map[any]bool{}
		for _, v := range values {
			m.only[v.Value] = true
		}
	}
	values, _, err = x.mostFrequent(m, aggregate.Users)
	return values, err
}

// mostFrequent returns the values up to the limit of the query, and whether there are more. With aggregate.Count, they have no users.
func (x *exec) mostFrequent(m measurement, agg aggregate.Func) (values []TopValue, more bool, err error) {
	m.Measure = &parser.Measure{Agg: agg}
	groups := scan.NewTuples(1)
	cells, err := x.measure(m, groups)
	if err != nil {
		return nil, false, err
	}
	values = []TopValue{}
	for g := range cells.groups() {
		v := TopValue{Value: groups.Values(uint32(g))[0], Count: int(cells.size(g))}
		if v.Value == nil {
			continue
		}
		if agg == aggregate.Users {
			users, _ := cells.Value(g)
			v.Users = int(users)
		}
		values = append(values, v)
	}
	slices.SortFunc(values, func(p, q TopValue) int {
		if p.Count != q.Count {
			return cmp.Compare(q.Count, p.Count)
		}
		return value.Compare(p.Value, q.Value)
	})
	if len(values) > x.q.Limit {
		return slices.Clone(values[:x.q.Limit]), true, nil // a cached result must not hold the others
	}
	return values, false, nil
}
