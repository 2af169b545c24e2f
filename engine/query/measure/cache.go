package measure

import (
	"fmt"
	"weak"

	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// Dashboards and live metrics read the same events again and again: only the newest are new. Segments never change, so what a
// measure found in a range of their rows can be kept. The next run then reads new segments only.

// keptCells are the values of a range of rows, for the periods that it touches. They must not be changed.
type keptCells struct {
	moreMembers int
	groups      *scan.Tuples
	cells       *Cells
}

// divideRanges returns the ranges whose values are kept, and the others. Reading a few rows again takes less time than keeping
// them, unless the query runs every second.
func divideRanges(x *source.Source, ranges []RowRange) (kept, others []RowRange) {
	for _, s := range ranges {
		if s.To-s.From >= x.MinKept {
			kept = append(kept, s)
		} else {
			others = append(others, s)
		}
	}
	return kept, others
}

// canKeep reports whether the values of a range of rows depend on these rows only.
func (r *Reader) canKeep() bool {
	return r.x.KeptKey != "" && measureNumber(r.x, r.Measure) > 0 && !r.needsPersons && !r.needsOrder && r.Only == nil && r.Except == nil
}

// measureNumber returns the position of a measure in a trend, from 1; 0 if it is not in it.
func measureNumber(x *source.Source, m *parser.Measure) int {
	n := 0
	for s := range x.Query.Trend.Series {
		for i := range x.Query.Trend.Series[s].Measures {
			if n++; m == &x.Query.Trend.Series[s].Measures[i] {
				return n
			}
		}
	}
	return 0
}

// maxKeptBytes is how large the partial values of one range may be. Percentiles keep every number.
const maxKeptBytes = 64 << 10

// keptRange is a range of rows with what was found in it.
type keptRange struct {
	*RowRange
	*keptPeriods
	key   source.RowsKey
	found *keptCells
}

// keptPeriods are the periods of a measurement that a range touches. Many ranges share them.
type keptPeriods struct {
	first   int // position among all periods
	buckets *source.Periods
	str     string
}

// keptRanges returns the ranges with their keys.
func keptRanges(x *source.Source, m Measurement, ranges []RowRange) []keptRange {
	type span struct {
		first, last int
		clipped     bool
	}
	periods := map[span]*keptPeriods{}
	measure := fmt.Sprint(measureNumber(x, m.Measure), " ", x.KeptKey)
	out := make([]keptRange, len(ranges))
	for i := range ranges {
		s := &ranges[i]
		begin, end := max(s.S.MinTime(), m.Times.From), min(s.S.MaxTime(), m.Times.To-1)
		touched := span{m.Periods.Of(begin), m.Periods.Of(end), s.clipped}
		p := periods[touched]
		if p == nil {
			p = &keptPeriods{first: touched.first, buckets: source.NewPeriods(m.Periods.Starts[touched.first : touched.last+2])}
			p.str = fmt.Sprint(p.buckets.Starts)
			if s.clipped {
				p.str += fmt.Sprint(m.Times)
			}
			periods[touched] = p
		}
		key := source.RowsKey{Section: weak.Make(s.S), From: s.From, To: s.To, Measure: measure, Periods: p.str}
		out[i] = keptRange{RowRange: s, keptPeriods: p, key: key}
	}
	return out
}

// addKept adds the values of ranges to cells. It reads those that were not measured before.
func addKept(x *source.Source, out *Cells, groups *scan.Tuples, m Measurement, ranges []RowRange) error {
	parts := keptRanges(x, m, ranges)
	var missing []*keptRange
	for i := range parts {
		kept, ok := x.Kept.Get(parts[i].key)
		if parts[i].found, _ = kept.(*keptCells); !ok {
			missing = append(missing, &parts[i])
			continue
		}
		x.Counters.Kept.Add(int64(parts[i].To - parts[i].From))
	}
	fresh := x.Memory.Sub() // what is read here
	defer fresh.Reset()
	err := x.Parallel(make([]scan.Persons, len(missing)), func(i int, w *scan.Worker) error {
		p := missing[i]
		one := m
		one.Periods = p.buckets
		r := NewReader(x, one)
		r.w = w
		s := *p.RowRange
		if s.period >= 0 {
			s.period = 0
		}
		if err := r.read(&s); err != nil {
			return err
		}
		strs := r.Groups.Freeze()
		if r.dictionary() != nil {
			strs += r.dictionary().Freeze()
		}
		r.Release()
		r.spec.Memory = nil
		r.Close()
		p.found = &keptCells{r.moreMembers(), r.Groups, r.Cells}
		bytes := strs + p.found.bytes()
		fresh.Reserve(int(bytes), budget.Cells)
		if bytes <= maxKeptBytes {
			x.Kept.Put(p.key, p.found, bytes+int64(len(p.key.Measure)+len(p.key.Periods)))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i := range parts {
		found := parts[i].found
		out.Expect(found.moreMembers)
		out.MergeGroups(groups, parts[i].first, found.cells, found.groups)
	}
	return x.CheckGroups(groups)
}

// bytes estimates the memory of the values.
func (p *keptCells) bytes() int64 { return int64(2048 + 128*p.groups.Len() + p.cells.Bytes()) }
