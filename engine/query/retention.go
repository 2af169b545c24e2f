package query

import (
	"slices"
	"sync/atomic"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// RetentionResult is the result of a retention.
type RetentionResult struct {
	Common
	RetentionNumbers
	// Previous has the numbers of the range that `compare` compares with, and Change the changes of the averages as
	// shares of the earlier ones.
	Previous *PreviousRetention `json:"previous,omitempty"`
	Change   []*float64         `json:"change,omitempty"`
}

// PreviousRetention is the retention of another time range.
type PreviousRetention struct {
	TimeRange
	RetentionNumbers
}

// RetentionNumbers is the retention of one time range.
type RetentionNumbers struct {
	Every string `json:"every"`
	// Average is the share of people who came back in each column, over all cohorts in which the column is over. nil
	// for none.
	Average []*float64 `json:"average"`
	// Columns are the periods of each column, such as "1" and "14-30", if the query lists them.
	Columns []string          `json:"columns,omitempty"`
	Cohorts []RetentionCohort `json:"cohorts"`
	By      []string          `json:"by,omitempty"`
	Groups  []RetentionGroup  `json:"groups,omitempty"`
}

// RetentionGroup has the cohorts of one group. The first event of a person in the period of the cohort decides
// their group.
type RetentionGroup struct {
	Key     []any             `json:"key"`
	Other   bool              `json:"other,omitempty"`
	Cohorts []RetentionCohort `json:"cohorts"`
}

// RetentionCohort is the people who started in the period that begins at T. Retained[k] is how many of them came
// back k periods later, or in the k-th listed column; periods that have not begun are missing.
type RetentionCohort struct {
	T        string `json:"t"`
	Size     int    `json:"size"`
	Retained []int  `json:"retained"`
	// Values are the sums of the field that the query names, by column.
	Values []float64 `json:"values,omitempty"`
	// InProgress marks a last number whose period is not over, so that it can still grow.
	InProgress bool `json:"in_progress,omitempty"`

	hidden hiddenNumbers // size, and then the columns
}

// cohorts is what a retention is computed from.
type cohorts struct {
	start   *selection
	periods *timeBuckets // of the cohorts
	columns *timeBuckets // the same, and those after it that the last cohort needs
	started []index.Bits // persons of each cohort
	// returned are the persons with enough second events, by period of columns. With `relative`, it is by period since
	// their own first event.
	returned []index.Bits
	values   *aggregate.PerPerson // of the field to add up, by period of columns; nil without one
}

// after returns who came back k periods after the start of a cohort.
func (x *exec) after(sets *cohorts, cohort, k int) index.Bits {
	if x.q.Retention.Relative {
		return sets.returned[k]
	}
	return sets.returned[cohort+k]
}

func (x *exec) findCohorts() (*cohorts, error) {
	r := x.q.Retention
	periods, err := x.divide(x.q.Every, x.from, x.to)
	if err != nil {
		return nil, err
	}
	c := &cohorts{periods: periods, columns: &timeBuckets{Starts: slices.Clone(periods.Starts)}}
	end := periods.Starts[periods.Len()]
	later := r.Periods - 1
	if r.Relative { // the last period of who started last
		later = r.Periods
	}
	for range later {
		end = x.q.Every.Next(end, x.loc)
		c.columns.Starts = append(c.columns.Starts, end)
	}
	if c.start, err = x.selects(&r.Start); err != nil {
		return nil, err
	}
	back, err := x.selects(&r.Return)
	if err != nil {
		return nil, err
	}
	if c.started, err = x.personSets(c.start, scan.Times{From: x.from, To: x.to}, periods); err != nil {
		return nil, err
	}
	if r.First {
		seen, err := x.personsBefore(c.start, x.from)
		if err != nil {
			return nil, err
		}
		for _, cohort := range c.started {
			cohort.AndNot(seen)
			seen.Or(cohort)
		}
	}
	returns := scan.Times{From: periods.Starts[0], To: end}
	if r.Relative {
		c.returned, err = x.returnedSince(c, back, returns)
		return c, err
	}
	if c.returned, err = x.returned(back, returns, c.columns); err != nil || r.Value == nil {
		return c, err
	}
	x.noteNumericMeasure(r.Value, back)
	sums := &parser.Measure{Agg: aggregate.Sum, PerUser: &parser.UserValue{Agg: aggregate.Sum, Field: *r.Value}}
	values, err := x.measure(measurement{Measure: sums, events: back, times: returns, buckets: c.columns}, scan.NewTuples(0))
	if err != nil {
		return nil, err
	}
	values.growGroups(1)
	c.values = values.State.(*aggregate.PerPerson)
	return c, nil
}

// returnedSince returns the persons with enough second events in each period since their first event.
func (x *exec) returnedSince(c *cohorts, back *selection, times scan.Times) ([]index.Bits, error) {
	n := x.units.Persons()
	cohort := index.NewBits(n)
	for _, set := range c.started {
		cohort.Or(set)
	}
	returned := make([]index.Bits, x.q.Retention.Periods)
	for k := range returned {
		returned[k] = index.NewBits(n)
	}
	days := x.daysOf(times)
	ranges, err := x.alignedRanges(days, c.start, back)
	if err != nil {
		return nil, err
	}
	length := x.q.Every.Duration()
	return returned, x.parallel(ranges, func(_ int, w *scan.Worker) error {
		size := w.Persons.Hi - w.Persons.Lo
		first := make([]int64, size) // time of the first event; 0 for none
		err := x.eachKeys(w, days, c.start, scan.Times{From: x.from, To: x.to}, func(day int32, keys []uint64) {
			for _, key := range keys {
				if person := segment.KeyPerson(key); cohort.Has(person) && first[person-w.Persons.Lo] == 0 {
					first[person-w.Persons.Lo] = segment.KeyTime(key, day)
				}
			}
		})
		if err != nil {
			return err
		}
		period := make([]int64, size) // that count is of
		count := make([]int64, size)
		return x.eachKeys(w, days, back, times, func(day int32, keys []uint64) {
			for _, key := range keys {
				person := segment.KeyPerson(key)
				i := person - w.Persons.Lo
				since := segment.KeyTime(key, day) - first[i]
				if first[i] == 0 || since < 0 || since/length >= int64(len(returned)) {
					continue
				}
				if k := since / length; period[i] != k {
					period[i], count[i] = k, 0
				}
				if count[i]++; count[i] == x.q.Retention.Times {
					returned[period[i]].Set(person)
				}
			}
		})
	})
}

// personsBefore returns the persons with a selected event before a time.
func (x *exec) personsBefore(sel *selection, t int64) (index.Bits, error) {
	if len(x.days) == 0 || int64(x.days[0].day)*segment.MicrosPerDay >= t {
		return index.NewBits(x.units.Persons()), nil
	}
	past := scan.Times{From: int64(x.days[0].day) * segment.MicrosPerDay, To: t}
	sets, err := x.personSets(sel, past, &timeBuckets{Starts: []int64{past.From, past.To}})
	if err != nil {
		return nil, err
	}
	return sets[0], nil
}

func (x *exec) retention() (Result, error) {
	sets, err := x.findCohorts()
	if err != nil {
		return nil, err
	}
	a := &RetentionResult{}
	a.Every = x.q.Every.String()
	for _, b := range x.q.Retention.Brackets {
		a.Columns = append(a.Columns, b.String())
	}
	if len(x.q.By) > 0 {
		if err := x.retentionGroups(a, sets); err != nil {
			return nil, err
		}
	}
	a.Cohorts = make([]RetentionCohort, sets.periods.Len())
	err = x.spread(len(a.Cohorts), func(p int) error {
		c := x.newCohort(sets, p)
		c.Size = sets.started[p].Count()
		if c.Size > 0 {
			x.retain(sets, p, c.Retained)
			x.addValues(sets, p, c.Values)
		}
		a.Cohorts[p] = c
		return nil
	})
	if err != nil {
		return nil, err
	}
	x.hideRetention(&a.RetentionNumbers)
	a.Average = x.averageRetention(sets, a.Cohorts)
	if x.q.Comparison == nil {
		return a, nil
	}
	previous, times, err := x.previous()
	if err != nil {
		return nil, err
	}
	earlier, err := previous.retention()
	if err != nil {
		return nil, err
	}
	a.Previous = &PreviousRetention{times, earlier.(*RetentionResult).RetentionNumbers}
	for k := range min(len(a.Average), len(a.Previous.Average)) {
		a.Change = append(a.Change, relativeChange(a.Previous.Average[k], a.Average[k]))
	}
	return a, nil
}

// averageRetention returns the share of people who came back in each column. It leaves out what is in progress.
func (x *exec) averageRetention(sets *cohorts, all []RetentionCohort) []*float64 {
	columns := x.q.Retention.Columns()
	size := make([]int, len(columns))
	retained := make([]int, len(columns))
	for p, c := range all {
		for k := range c.Retained {
			if !x.inProgress(sets.columns, x.lastPeriod(p)+columns[k].To) {
				size[k] += c.Size
				retained[k] += c.Retained[k]
			}
		}
	}
	average := make([]*float64, len(columns))
	for k := range average {
		if size[k] > 0 {
			v := float64(retained[k]) / float64(size[k])
			average[k] = &v
		}
	}
	return average
}

// lastPeriod returns the period in which the first column of a cohort ends for all its members.
func (x *exec) lastPeriod(cohort int) int {
	if x.q.Retention.Relative {
		return cohort + 1
	}
	return cohort
}

// newCohort returns the empty cohort of a period, with the columns that have begun.
func (x *exec) newCohort(sets *cohorts, period int) RetentionCohort {
	r := x.q.Retention
	// With `relative`, a column is there as soon as it is over for those who started first.
	last := x.lastPeriod(period)
	begun := x.begun(sets.columns) - last
	c := RetentionCohort{T: x.formatLocal(sets.periods.Starts[period]), Retained: []int{}}
	for _, column := range r.Columns() {
		if column.From >= begun {
			break
		}
		c.Retained = append(c.Retained, 0)
		c.InProgress = x.inProgress(sets.columns, last+column.To)
	}
	if r.Value != nil {
		c.Values = make([]float64, len(c.Retained))
	}
	return c
}

// retain counts the members of a cohort in each column.
func (x *exec) retain(sets *cohorts, cohort int, counts []int) {
	columns := x.q.Retention.Columns()
	if !x.q.Retention.Rolling {
		for i := range counts {
			counts[i] = sets.started[cohort].AndCount(x.cameBack(sets, cohort, columns[i].From, columns[i].To))
		}
		return
	}
	later := index.NewBits(x.units.Persons())
	end := x.q.Retention.Periods - 1
	for i := len(columns) - 1; i >= 0; i-- {
		later.Or(x.cameBack(sets, cohort, columns[i].From, end))
		end = columns[i].From - 1
		if i < len(counts) {
			counts[i] = sets.started[cohort].AndCount(later)
		}
	}
}

// cameBack returns who came back in one of the periods from the first to the last. The result must not be changed.
func (x *exec) cameBack(sets *cohorts, cohort, first, last int) index.Bits {
	came := x.after(sets, cohort, first)
	if last > first {
		came = clone(came)
	}
	for k := first + 1; k <= last; k++ {
		came.Or(x.after(sets, cohort, k))
	}
	return came
}

// countReturns adds a member of a cohort to the columns in which they are retained.
func (x *exec) countReturns(sets *cohorts, columns []parser.Bracket, person uint32, cohort int, counts []int) {
	came := false
	end := x.q.Retention.Periods - 1
	for i := len(columns) - 1; i >= 0; i-- {
		if !x.q.Retention.Rolling {
			came = false
			end = columns[i].To
		}
		for k := columns[i].From; k <= end && !came; k++ {
			came = x.after(sets, cohort, k).Has(person)
		}
		end = columns[i].From - 1
		if came && i < len(counts) {
			counts[i]++
		}
	}
}

// addValues adds up the values of the members of a cohort in each column.
func (x *exec) addValues(sets *cohorts, cohort int, values []float64) {
	if len(values) == 0 {
		return
	}
	columns := x.q.Retention.Columns()
	periods := make([]kernel.Sum, x.q.Retention.Periods)
	for k := range periods {
		for _, person := range slices.Sorted(slices.Values(sets.values.Persons(cohort + k))) {
			if sets.started[cohort].Has(person) {
				periods[k].Add(sets.values.ValueOf(cohort+k, person))
			}
		}
	}
	x.columnValues(columns, periods, values)
}

// columnValues adds up the periods of each column, or all up to its end.
func (x *exec) columnValues(columns []parser.Bracket, periods []kernel.Sum, values []float64) {
	for i := range values {
		from := columns[i].From
		if x.q.Retention.Cumulative {
			from = 0
		}
		total := kernel.Sum{}
		for _, s := range periods[from : columns[i].To+1] {
			total.Merge(s)
		}
		values[i] = total.Value()
	}
}

// returned returns the persons with enough selected events in each period.
func (x *exec) returned(sel *selection, times scan.Times, b *timeBuckets) ([]index.Bits, error) {
	want := x.q.Retention.Times
	if want == 1 {
		return x.personSets(sel, times, b)
	}
	n := x.units.Persons()
	sets := make([]index.Bits, b.Len())
	for i := range sets {
		sets[i] = index.NewBits(n)
	}
	days := x.daysOf(times)
	ranges, err := x.alignedRanges(days, sel)
	if err != nil {
		return nil, err
	}
	return sets, x.parallel(ranges, func(_ int, w *scan.Worker) error {
		// Events are ordered by time, so one period at a time is enough.
		in, count := make([]int32, w.Persons.Hi-w.Persons.Lo), make([]int64, w.Persons.Hi-w.Persons.Lo)
		return x.eachKeys(w, days, sel, times, func(day int32, keys []uint64) {
			for _, k := range keys {
				p := segment.KeyPerson(k) - w.Persons.Lo
				if bucket := int32(b.Of(segment.KeyTime(k, day))); in[p] != bucket {
					in[p], count[p] = bucket, 0
				}
				if count[p]++; count[p] == want {
					sets[in[p]].Set(p + w.Persons.Lo)
				}
			}
		})
	})
}

func (x *exec) retentionGroups(a *RetentionResult, sets *cohorts) error {
	b := sets.periods
	// With `first`, a person is only in one of the sets.
	starts, err := x.firstGroups(sets.start, scan.Times{From: x.from, To: x.to}, b,
		func(person uint32, period int) bool { return sets.started[period].Has(person) })
	if err != nil {
		return err
	}
	for _, s := range starts.each() {
		starts.groups[s.group].persons++
	}
	a.By = x.byNames()
	listed, place := x.listPersonGroups(starts)
	for _, group := range listed {
		g := RetentionGroup{Key: group.key, Other: group.other, Cohorts: make([]RetentionCohort, b.Len())}
		for p := range g.Cohorts {
			g.Cohorts[p] = x.newCohort(sets, p)
		}
		a.Groups = append(a.Groups, g)
	}
	columns := x.q.Retention.Columns()
	sums := make([][][]kernel.Sum, len(a.Groups)) // by group, cohort and period
	for cohort, s := range starts.each() {
		group := place[s.group]
		c := &a.Groups[group].Cohorts[cohort]
		c.Size++
		x.countReturns(sets, columns, s.person, cohort, c.Retained)
		if sets.values == nil {
			continue
		}
		if sums[group] == nil {
			sums[group] = make([][]kernel.Sum, b.Len())
		}
		if sums[group][cohort] == nil {
			sums[group][cohort] = make([]kernel.Sum, x.q.Retention.Periods)
		}
		for k := range sums[group][cohort] {
			sums[group][cohort][k].Add(sets.values.ValueOf(cohort+k, s.person))
		}
	}
	for group := range sums {
		for cohort, periods := range sums[group] {
			if periods != nil {
				x.columnValues(columns, periods, a.Groups[group].Cohorts[cohort].Values)
			}
		}
	}
	return nil
}

// personSets returns the persons with a selected event in each period. If all rows of a section are in one period,
// it uses the stored set of persons instead of reading rows.
func (x *exec) personSets(sel *selection, times scan.Times, b *timeBuckets) ([]index.Bits, error) {
	n := x.units.Persons()
	sets := make([]index.Bits, b.Len())
	for i := range sets {
		sets[i] = index.NewBits(n)
	}
	days := x.daysOf(times)
	stored := make([][]storedSet, b.Len())
	byRow := make([][]scan.Part, len(days))
	for d := range days {
		if err := x.sortParts(&days[d], sel, times, b, stored, &byRow[d]); err != nil {
			return nil, err
		}
	}
	err := x.spread(len(sets), func(i int) error {
		var spare index.Bits
		for k, s := range stored[i] {
			if k == 1 {
				spare = index.NewBits(n)
			}
			if err := s.into(sets[i], spare, x.units); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(byRow, func(p []scan.Part) bool { return len(p) > 0 }) {
		return sets, nil
	}
	ranges, err := x.alignedRanges(days, sel)
	if err != nil {
		return nil, err
	}
	return sets, x.parallel(ranges, func(_ int, w *scan.Worker) error {
		var keys scan.Keys
		for d := range days {
			if err := x.ctx.Err(); err != nil {
				return err
			}
			for i := range byRow[d] {
				if err := w.Keys(days[d].day, byRow[d][i:i+1], times, false, &keys); err != nil {
					return err
				}
				x.counters.rows.Add(int64(len(keys.K)))
				for _, k := range keys.K {
					sets[b.Of(segment.KeyTime(k, days[d].day))].Set(segment.KeyPerson(k))
				}
			}
		}
		return nil
	})
}

// storedSet is a set of persons that is stored in a segment.
type storedSet struct {
	persons func() (*index.Persons, error)
	merged  *scan.Merged
	remap   bool
}

// into adds the stored set to another one. spare is a buffer, or nil if the other set is empty.
func (s storedSet) into(set, spare index.Bits, id scan.Identity) error {
	p, err := s.persons()
	if err != nil {
		return err
	}
	if !s.remap {
		if spare == nil {
			set.Put(p)
		} else {
			set.OrPersons(p, spare)
		}
		if s.merged != nil {
			s.merged.ReplaceIn(scan.Bits(set))
		}
		return nil
	}
	p.Each(func(person uint32) { set.Set(id.Person(person)) })
	return nil
}

// sortParts adds the sections of a day to the stored sets, or to those whose rows must be read.
func (x *exec) sortParts(d *dayData, sel *selection, times scan.Times, b *timeBuckets, stored [][]storedSet,
	byRow *[]scan.Part,
) error {
	whole := sel.isAll() && x.wholeIn(d.day, times, b)
	for f := range d.files {
		for i := range d.files[f].sections {
			mask, err := x.mask(&d.files[f].sections[i])
			if err != nil {
				return err
			}
			// Stored sets include hidden events, but not those of sections that were erased from the file.
			whole = whole && mask.Where == nil && (!mask.All || d.files[f].sections[i].Erased())
		}
	}
	for f := range d.files {
		if whole {
			file := &d.files[f]
			merged, err := x.mergedIn(file)
			if err != nil {
				return err
			}
			to := b.Of(max(int64(d.day)*segment.MicrosPerDay, b.Starts[0]))
			stored[to] = append(stored[to], storedSet{
				func() (*index.Persons, error) { return file.r.Persons(d.day) },
				merged.few, merged.many,
			})
		}
	}
	if whole {
		return nil
	}
	parts, err := x.parts(d, sel, times)
	if err != nil {
		return err
	}
	for _, p := range parts {
		s := p.S
		if p.Where == nil && s.MinTime() >= times.From && s.MaxTime() < times.To {
			if to := b.Of(s.MinTime()); to == b.Of(s.MaxTime()) {
				stored[to] = append(stored[to], storedSet{s.Persons, p.MergedOfDay(), p.Remap})
				continue
			}
		}
		*byRow = append(*byRow, p)
	}
	return nil
}

// wholeIn reports whether a day is completely in the time range and in one period.
func (x *exec) wholeIn(day int32, times scan.Times, b *timeBuckets) bool {
	from := int64(day) * segment.MicrosPerDay
	to := from + segment.MicrosPerDay - 1
	return times.From <= from && to < times.To && b.Of(from) == b.Of(to)
}

func (s *selection) isAll() bool { return len(s.alts) == 1 && s.alts[0].any && s.alts[0].where == nil }

// spread calls f for 0 to n-1 on all workers.
func (x *exec) spread(n int, f func(i int) error) error {
	if n == 0 {
		return nil
	}
	var next atomic.Int64
	ranges := make([]scan.Persons, min(x.e.limits.Workers, n))
	return x.parallel(ranges, func(int, *scan.Worker) error {
		for {
			i := int(next.Add(1)) - 1
			if i >= n {
				return nil
			}
			if err := f(i); err != nil {
				return err
			}
		}
	})
}

// alignedRanges divides the persons so that no two workers write to the same word of a set.
func (x *exec) alignedRanges(days []dayData, sels ...*selection) ([]scan.Persons, error) {
	ranges, err := x.ranges(days, sels...)
	if err != nil {
		return nil, err
	}
	out := ranges[:0]
	lo := uint32(0)
	for i, r := range ranges {
		hi := r.Hi &^ 63
		if i == len(ranges)-1 {
			hi = r.Hi
		}
		if hi > lo || i == len(ranges)-1 {
			out = append(out, scan.Persons{Lo: lo, Hi: hi})
			lo = hi
		}
	}
	return out, nil
}
