package oracle

import (
	"slices"

	"spoor/engine/query/parser"
)

// Retention is the result of a retention.
type Retention struct {
	Kind string `json:"kind"`
	RetentionNumbers
	Previous *struct {
		Span
		RetentionNumbers
	} `json:"previous,omitempty"`
	Change []*float64 `json:"change,omitempty"`
}

// RetentionNumbers is the retention of one range. Average is the share of all people who came back, by column, over
// the cohorts for which the column is over.
type RetentionNumbers struct {
	Average []*float64       `json:"average"`
	Every   string           `json:"every"`
	Columns []string         `json:"columns,omitempty"`
	Cohorts []Cohort         `json:"cohorts"`
	By      []string         `json:"by,omitempty"`
	Groups  []RetentionGroup `json:"groups,omitempty"`
}

// Cohort is who started in the period that begins at T, and how many of them came back.
type Cohort struct {
	T          string    `json:"t"`
	Size       int       `json:"size"`
	Retained   []int     `json:"retained"`              // of the periods that have begun
	Values     []float64 `json:"values,omitempty"`      // the sums of a field by column
	InProgress bool      `json:"in_progress,omitempty"` // the last of them is not over
}

// RetentionGroup is the cohorts of one key.
type RetentionGroup struct {
	Key     []any    `json:"key"`
	Other   bool     `json:"other,omitempty"`
	Cohorts []Cohort `json:"cohorts"`
}

// starter is one person in one cohort.
type starter struct {
	period   int
	returned []bool      // by column
	numbers  [][]float64 // of the field that `value` names, by column
}

func (r *run) retention() *Retention {
	q := r.q.Retention
	ps := divide(r.q.Every, r.loc, r.from, r.to)
	var all []starter
	var byKey groups[starter]
	for _, p := range r.persons {
		done := map[int]bool{}
		old := slices.ContainsFunc(p.events, func(e *Event) bool { return e.Time < r.from && r.selects(&q.Start, p, e) })
		for _, e := range p.events {
			i := ps.of(e.Time)
			if !r.inRange(e) || !r.selects(&q.Start, p, e) || done[i] || q.First && (old || len(done) > 0) {
				continue
			}
			done[i] = true
			s := r.returns(p, e, ps[i])
			s.period = i
			all = append(all, s)
			byKey.add(r.keyOf(p, e), s)
		}
	}
	a := &Retention{Kind: "retention"}
	a.Every, a.By = r.q.Every.String(), r.by()
	a.Cohorts = r.cohortsOf(all, ps)
	a.Average = r.averages(ps, a.Cohorts)
	for _, b := range q.Brackets {
		a.Columns = append(a.Columns, b.String())
	}
	if len(r.q.By) > 0 {
		for _, g := range byKey.listed(r.q) {
			a.Groups = append(a.Groups, RetentionGroup{r.json(g.key), g.other, r.cohortsOf(g.items, ps)})
		}
	}
	if r.q.Comparison != nil {
		other, span := r.previous()
		a.Previous = &struct {
			Span
			RetentionNumbers
		}{span, other.retention().RetentionNumbers}
		for k, now := range a.Average {
			var change *float64
			if before := a.Previous.Average[k]; now != nil && before != nil {
				change = changeOf(*now, *before)
			}
			a.Change = append(a.Change, change)
		}
	}
	return a
}

func (r *run) averages(ps periods, all []Cohort) (out []*float64) {
	for k, column := range r.q.Retention.Columns() {
		size, retained := 0.0, 0.0
		for i, c := range all {
			if k < len(c.Retained) && r.columnTimes(ps[i], column).to <= r.now {
				size += float64(c.Size)
				retained += float64(c.Retained[k])
			}
		}
		out = append(out, quotient(retained, size))
	}
	return out
}

// columnTimes are when a column of a cohort appears, and when it is over for all its members.
func (r *run) columnTimes(cohort period, column parser.Bracket) period {
	after := periods{cohort}
	for len(after) <= column.To+1 {
		after = append(after, periodOf(r.q.Every, r.loc, after[len(after)-1].to))
	}
	if r.q.Retention.Relative { // one period after it is over for who started first
		return period{after[column.From].to, after[column.To+1].to}
	}
	return period{after[column.From].from, after[column.To].to}
}

// periodsAfter are the period of a start and those after it: on the calendar, or from the start itself.
func (r *run) periodsAfter(start int64, first period, n int) (ps periods) {
	if r.q.Retention.Relative {
		length := r.q.Every.Duration()
		first = period{start, start + length}
	}
	for p := first; len(ps) < n; {
		ps = append(ps, p)
		if r.q.Retention.Relative {
			p = period{p.to, p.to + p.to - p.from}
		} else {
			p = periodOf(r.q.Every, r.loc, p.to)
		}
	}
	return ps
}

// returns finds what a person did in each column after a start.
func (r *run) returns(p *person, start *Event, in period) starter {
	q := r.q.Retention
	after := r.periodsAfter(start.Time, in, q.Periods)
	times := make([]int64, q.Periods)
	numbers := make([][]float64, q.Periods)
	for _, e := range p.events {
		k := after.of(e.Time)
		if k < 0 || !r.selects(&q.Return, p, e) {
			continue
		}
		times[k]++
		if q.Value != nil {
			numbers[k] = append(numbers[k], r.numbers(p, e, q.Value, &q.Return)...)
		}
	}
	var s starter
	for _, column := range q.Columns() {
		first, last := column.From, column.To
		if q.Rolling {
			last = q.Periods - 1
		}
		s.returned = append(s.returned, slices.ContainsFunc(times[first:last+1], func(n int64) bool { return n >= q.Times }))
		if q.Cumulative {
			first = 0
		}
		s.numbers = append(s.numbers, slices.Concat(numbers[first:column.To+1]...))
	}
	return s
}

func (r *run) cohortsOf(all []starter, ps periods) []Cohort {
	q := r.q.Retention
	columns := q.Columns()
	out := make([]Cohort, len(ps))
	for i, p := range ps {
		out[i] = Cohort{T: formatTime(p.from, r.loc), Retained: make([]int, len(columns))}
		numbers := make([][]float64, len(columns))
		for _, s := range all {
			if s.period != i {
				continue
			}
			out[i].Size++
			for k, came := range s.returned {
				if came {
					out[i].Retained[k]++
				}
				numbers[k] = append(numbers[k], s.numbers[k]...)
			}
		}
		for k, column := range columns {
			times := r.columnTimes(p, column)
			if times.from > r.now {
				out[i].Retained = out[i].Retained[:k]
				break
			}
			out[i].InProgress = times.to > r.now
		}
		if q.Value != nil {
			for k := range out[i].Retained {
				out[i].Values = append(out[i].Values, sum(numbers[k]))
			}
		}
	}
	return out
}
