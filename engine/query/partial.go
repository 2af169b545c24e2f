package query

import (
	"fmt"
	"weak"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// Dashboards and live metrics read the same events again and again: only the newest are new. Segments never change, so what a
// measure found in a range of their rows can be kept. The next run then reads new segments only.

// partialKey names everything that the values of a range of rows depend on.
type partialKey struct {
	section  weak.Pointer[segment.Section] // does not keep the segment in memory
	from, to int
	measure  string
	periods  string // and the part of them that counts
}

// partialCells are the values of a range of rows, for the periods that it touches. They must not be changed.
type partialCells struct {
	groups *scan.Tuples
	cells  *cells
}

// keepPartials lets the query use and keep the values of ranges of rows, if the rows alone decide on them: what is known of
// persons changes.
func (x *exec) keepPartials(depends parser.Dependencies) {
	if x.q.Kind == parser.KindTrend && depends == 0 {
		q := *x.q
		q.Range = parser.Range{Last: parser.Day}
		x.partial = q.String() + "\n" + x.view.DeletionFingerprint()
	}
}

// divideRanges returns the ranges whose values are kept, and the others. Reading a few rows again takes less time than keeping
// them, unless the query runs every second.
func (x *exec) divideRanges(ranges []rowRange) (kept, others []rowRange) {
	for _, s := range ranges {
		if s.to-s.from >= x.minKept {
			kept = append(kept, s)
		} else {
			others = append(others, s)
		}
	}
	return kept, others
}

// canKeepPartials reports whether the values of a range of rows depend on these rows only.
func (r *measureReader) canKeepPartials() bool {
	return r.x.partial != "" && r.x.measureNumber(r.Measure) > 0 && !r.needsPersons && !r.needsOrder && r.only == nil
}

// measureNumber returns the position of a measure in a trend, from 1; 0 if it is not in it.
func (x *exec) measureNumber(m *parser.Measure) int {
	n := 0
	for s := range x.q.Trend.Series {
		for i := range x.q.Trend.Series[s].Measures {
			if n++; m == &x.q.Trend.Series[s].Measures[i] {
				return n
			}
		}
	}
	return 0
}

// maxPartialBytes is how large the partial values of one range may be. Percentiles keep every number.
const maxPartialBytes = 64 << 10

// partialRange is a range of rows with what was found in it.
type partialRange struct {
	*rowRange
	*partialPeriods
	key   partialKey
	found *partialCells
}

// partialPeriods are the periods of a measurement that a range touches. Many ranges share them.
type partialPeriods struct {
	first   int // position among all periods
	buckets *timeBuckets
	text    string
}

// partialRanges returns the ranges with their keys.
func (x *exec) partialRanges(m measurement, ranges []rowRange) []partialRange {
	type span struct {
		first, last int
		clipped     bool
	}
	periods := map[span]*partialPeriods{}
	measure := fmt.Sprint(x.measureNumber(m.Measure), " ", x.partial)
	out := make([]partialRange, len(ranges))
	for i := range ranges {
		s := &ranges[i]
		begin, end := max(s.S.MinTime(), m.times.From), min(s.S.MaxTime(), m.times.To-1)
		touched := span{m.buckets.Of(begin), m.buckets.Of(end), s.clipped}
		p := periods[touched]
		if p == nil {
			p = &partialPeriods{first: touched.first, buckets: newTimeBuckets(m.buckets.Starts[touched.first : touched.last+2])}
			p.text = fmt.Sprint(p.buckets.Starts)
			if s.clipped {
				p.text += fmt.Sprint(m.times)
			}
			periods[touched] = p
		}
		key := partialKey{section: weak.Make(s.S), from: s.from, to: s.to, measure: measure, periods: p.text}
		out[i] = partialRange{rowRange: s, partialPeriods: p, key: key}
	}
	return out
}

// addPartials adds the values of ranges to cells. It reads those that were not measured before.
func (x *exec) addPartials(out *cells, groups *scan.Tuples, m measurement, ranges []rowRange) error {
	parts := x.partialRanges(m, ranges)
	var missing []*partialRange
	for i := range parts {
		var ok bool
		if parts[i].found, ok = x.e.partials.Get(parts[i].key); !ok {
			missing = append(missing, &parts[i])
			continue
		}
		x.counters.kept.Add(int64(parts[i].to - parts[i].from))
	}
	err := x.parallel(make([]scan.Persons, len(missing)), func(i int, w *scan.Worker) error {
		p := missing[i]
		one := m
		one.buckets = p.buckets
		r := x.newMeasureReader(one)
		r.w = w
		s := *p.rowRange
		if s.period >= 0 {
			s.period = 0
		}
		if err := r.read(&s); err != nil {
			return err
		}
		texts := r.groups.Freeze()
		if r.dictionary() != nil {
			texts += r.dictionary().Freeze()
		}
		p.found = &partialCells{r.groups, r.cells}
		if bytes := texts + p.found.bytes(); bytes <= maxPartialBytes {
			x.e.partials.Put(p.key, p.found, bytes+int64(len(p.key.measure)+len(p.key.periods)))
		}
		return nil
	})
	if err != nil {
		return err
	}
	for i := range parts {
		found := parts[i].found
		out.mergeGroups(groups, parts[i].first, found.cells, found.groups)
	}
	return x.checkGroups(groups)
}

// bytes estimates the memory of the values.
func (p *partialCells) bytes() int64 {
	n := int64(2048 + 128*p.groups.Len() + 64*len(p.cells.Events))
	if state, ok := p.cells.State.(aggregate.Growing); ok {
		n += state.Bytes()
	}
	return n
}
