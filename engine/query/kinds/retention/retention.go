// Package retention counts who of each cohort comes back in later periods. It works on sets of persons, which segments store.
package retention

import (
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
	"spoor/index"
	"spoor/segment"
)

// Result is the result of a retention.
type Result struct {
	result.Common
	RetentionNumbers
	// Previous has the numbers of the range that `compare` compares with, and Change the changes of the averages as
	// shares of the earlier ones.
	Previous *Previous  `json:"previous,omitempty"`
	Change   []*float64 `json:"change,omitempty"`
}

// Previous is the retention of another time range.
type Previous struct {
	result.TimeRange
	RetentionNumbers
}

// RetentionNumbers is the retention of one time range.
type RetentionNumbers struct {
	Every string `json:"every"`
	// Average is the share of persons who came back in each column, over all cohorts in which the column is over. nil
	// for none.
	Average []*float64 `json:"average"`
	// Columns are the periods of each column, such as "1" and "14-30", if the query lists them.
	Columns []string `json:"columns,omitempty"`
	Cohorts []Cohort `json:"cohorts"`
	By      []string `json:"by,omitempty"`
	Groups  []Group  `json:"groups,omitempty"`
}

// Group has the cohorts of one group. The first event of a person in the period of the cohort decides
// their group.
type Group struct {
	Key     []any    `json:"key"`
	Other   bool     `json:"other,omitempty"`
	Cohorts []Cohort `json:"cohorts"`
}

// Cohort is the persons who started in the period that begins at T. Retained[k] is how many of them came
// back k periods later, or in the k-th listed column; periods that have not begun are missing.
type Cohort struct {
	T        string `json:"t"`
	Size     int    `json:"size"`
	Retained []int  `json:"retained"`
	// Values are the sums of the field that the query names, by column.
	Values []float64 `json:"values,omitempty"`
	// InProgress marks a last number whose period is not over, so that it can still grow.
	InProgress bool `json:"in_progress,omitempty"`

	hidden result.HiddenNumbers // size, and then the columns
}

// returnedSince returns the persons with enough second events in each period since their first event.
func (x *plan) returnedSince(c *partial, back *source.Selection, times scan.Times) ([]index.Bits, error) {
	n := x.Units.Persons()
	cohort := index.NewBits(n)
	for _, set := range c.Started {
		cohort.Or(set)
	}
	returned := x.NewSets(x.Query.Retention.Periods)
	days := x.DaysOf(times)
	ranges, err := x.AlignedRanges(days, x.start, back)
	if err != nil {
		return nil, err
	}
	length := x.Query.Every.Duration()
	return returned, x.Parallel(ranges, func(_ int, w *scan.Worker) error {
		w.NeedPerPerson(3 * 8)
		size := w.Persons.Hi - w.Persons.Lo
		first := make([]int64, size) // time of the first event; 0 for none
		err := x.EachKeys(w, days, x.start, x.Times(), func(day int32, keys []uint64) {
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
		return x.EachKeys(w, days, back, times, func(day int32, keys []uint64) {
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
				if count[i]++; count[i] == x.Query.Retention.Times {
					returned[period[i]].Set(person)
				}
			}
		})
	})
}

// Kind runs `retention` queries.
var Kind = kinds.Define(newPlan)

type plan struct {
	*source.Source
	start, back *source.Selection
	periods     *source.Periods // of the cohorts
	columns     *source.Periods // the same, and those after it that the last cohort needs
	value       *parser.Measure // the sum of each person; nil without `value`
}

func newPlan(src *source.Source) (x *plan, err error) {
	x = &plan{Source: src}
	r := x.Query.Retention
	if x.periods, err = x.Periods(); err != nil {
		return nil, err
	}
	x.columns = &source.Periods{Starts: slices.Clone(x.periods.Starts)}
	later := r.Periods - 1
	if r.Relative { // the last period of who started last
		later = r.Periods
	}
	for range later {
		x.columns.Starts = append(x.columns.Starts, x.Query.Every.Next(x.columns.Starts[x.columns.Len()], x.Location))
	}
	if x.start, err = x.Select(&r.Start); err != nil {
		return nil, err
	}
	if x.back, err = x.Select(&r.Return); err != nil || r.Value == nil {
		return x, err
	}
	x.NoteNumericMeasure(r.Value, x.back)
	x.value = &parser.Measure{Agg: aggregate.Sum, PerUser: &parser.UserValue{Agg: aggregate.Sum, Field: *r.Value}}
	return x, x.Refuse("a value by period", "leave out `value`")
}

// partial has the sets of persons that a retention is counted from.
type partial struct {
	Started []index.Bits // persons of each cohort
	// Returned are the persons with enough second events, by period of columns. With `relative`, it is by period since
	// their own first event.
	Returned []index.Bits
	Values   *measure.Cells // by period of columns; nil without `value`
	Groups   *source.PersonGroups
}

func (p *partial) values() *aggregate.PerPerson { return p.Values.State.(*aggregate.PerPerson) }

// addValue adds the value of a person in a period to a sum.
func (p *partial) addValue(to *kernel.Sum, period int, person uint32) {
	values := p.values()
	if slot := values.Slot(period, person); slot != 0 {
		to.Merge(values.Inner.State.(*aggregate.Sums).Totals[slot])
	}
}

func (x *plan) Partial() (*partial, error) {
	p, err := x.findCohorts()
	if err != nil {
		return nil, err
	}
	// With `first`, a person is only in one of the sets.
	p.Groups, err = x.FirstGroups(x.start, x.Times(), x.periods, func(person uint32, period int) bool { return p.Started[period].Has(person) })
	return p, err
}

func (x *plan) findCohorts() (p *partial, err error) {
	p = &partial{}
	if p.Started, err = x.PersonSets(x.start, x.Times(), x.periods); err != nil {
		return nil, err
	}
	if x.Query.Retention.First {
		seen, err := x.PersonsBefore(x.start, x.From)
		if err != nil {
			return nil, err
		}
		for _, cohort := range p.Started {
			cohort.AndNot(seen)
			seen.Or(cohort)
		}
	}
	returns := scan.Times{From: x.columns.Starts[0], To: x.columns.Starts[x.columns.Len()]}
	if x.Query.Retention.Relative {
		p.Returned, err = x.returnedSince(p, x.back, returns)
		return p, err
	}
	if p.Returned, err = x.returned(x.back, returns, x.columns); err != nil || x.value == nil {
		return p, err
	}
	m := measure.Measurement{Measure: x.value, Selection: x.back, Times: returns, Periods: x.columns}
	if p.Values, err = measure.Run(x.Source, m, x.NewTuples(0)); err == nil {
		p.Values.GrowGroups(1)
	}
	return p, err
}

func (x *plan) Merge(parts []*partial) *partial {
	sum := &partial{}
	if x.value != nil {
		sum.Values = measure.NewCells(x.Source, x.value, x.columns.Len())
	}
	for _, p := range parts {
		sum.Started = source.Union(sum.Started, p.Started)
		sum.Returned = source.Union(sum.Returned, p.Returned)
		sum.Groups = sum.Groups.Merge(p.Groups)
		if p.Values != nil {
			sum.Values.MergeGroup(0, 0, p.Values, 0)
		}
	}
	return sum
}

func (x *plan) Finish(sets *partial) (*Result, error) {
	a := &Result{}
	a.Every = x.Query.Every.String()
	for _, b := range x.Query.Retention.Brackets {
		a.Columns = append(a.Columns, b.String())
	}
	if sets.Groups != nil {
		x.retentionGroups(a, sets)
	}
	a.Cohorts = make([]Cohort, x.periods.Len())
	err := x.Spread(len(a.Cohorts), func(p int) error {
		c := x.newCohort(p)
		c.Size = sets.Started[p].Count()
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
	a.Average = x.averageRetention(a.Cohorts)
	return a, nil
}

// Compare implements kinds.Comparer.
func (x *plan) Compare(a, earlier *Result, times result.TimeRange) {
	a.Previous = &Previous{times, earlier.RetentionNumbers}
	for k := range min(len(a.Average), len(a.Previous.Average)) {
		a.Change = append(a.Change, result.RelativeChange(a.Previous.Average[k], a.Average[k]))
	}
}

// averageRetention returns the share of persons who came back in each column. It leaves out what is in progress.
func (x *plan) averageRetention(all []Cohort) []*float64 {
	columns := x.Query.Retention.Columns()
	size := make([]int, len(columns))
	retained := make([]int, len(columns))
	for p, c := range all {
		for k := range c.Retained {
			if !x.InProgress(x.columns, x.lastPeriod(p)+columns[k].To) {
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
func (x *plan) lastPeriod(cohort int) int {
	if x.Query.Retention.Relative {
		return cohort + 1
	}
	return cohort
}

// newCohort returns the empty cohort of a period, with the columns that have begun.
func (x *plan) newCohort(period int) Cohort {
	r := x.Query.Retention
	// With `relative`, a column is there as soon as it is over for those who started first.
	last := x.lastPeriod(period)
	begun := x.Begun(x.columns) - last
	columns := r.Columns()
	bytesPerColumn := 8
	if r.Value != nil {
		bytesPerColumn += 8
	}
	most := max(min(len(columns), begun), 0)
	x.Memory.Check()
	x.Memory.Reserve(budget.SizeOf[Cohort](1)+source.TimeBytes+most*bytesPerColumn, budget.Cells)
	c := Cohort{T: x.FormatLocal(x.periods.Starts[period]), Retained: make([]int, 0, most)}
	for _, column := range columns {
		if column.From >= begun {
			break
		}
		c.Retained = append(c.Retained, 0)
		c.InProgress = x.InProgress(x.columns, last+column.To)
	}
	if r.Value != nil {
		c.Values = make([]float64, len(c.Retained))
	}
	return c
}

// retain counts the members of a cohort in each column.
func (x *plan) retain(sets *partial, cohort int, counts []int) {
	columns := x.Query.Retention.Columns()
	if !x.Query.Retention.Rolling {
		for i := range counts {
			counts[i] = sets.Started[cohort].AndCount(x.cameBack(sets, cohort, columns[i].From, columns[i].To))
		}
		return
	}
	later := index.NewBits(x.Units.Persons())
	end := x.Query.Retention.Periods - 1
	for i := len(columns) - 1; i >= 0; i-- {
		later.Or(x.cameBack(sets, cohort, columns[i].From, end))
		end = columns[i].From - 1
		if i < len(counts) {
			counts[i] = sets.Started[cohort].AndCount(later)
		}
	}
}

// cameBack returns who came back in one of the periods from the first to the last. The result must not be changed.
func (x *plan) cameBack(sets *partial, cohort, first, last int) index.Bits {
	came := x.after(sets, cohort, first)
	if last > first {
		came = slices.Clone(came)
	}
	for k := first + 1; k <= last; k++ {
		came.Or(x.after(sets, cohort, k))
	}
	return came
}

// countReturns adds a member of a cohort to the columns in which they are retained.
func (x *plan) countReturns(sets *partial, columns []parser.Bracket, person uint32, cohort int, counts []int) {
	came := false
	end := x.Query.Retention.Periods - 1
	for i := len(columns) - 1; i >= 0; i-- {
		if !x.Query.Retention.Rolling {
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
func (x *plan) addValues(sets *partial, cohort int, values []float64) {
	if len(values) == 0 {
		return
	}
	columns := x.Query.Retention.Columns()
	periods := make([]kernel.Sum, x.Query.Retention.Periods)
	for k := range periods {
		var members []uint32
		for _, person := range sets.values().Persons(cohort + k) {
			if sets.Started[cohort].Has(person) {
				members = append(members, person)
			}
		}
		slices.Sort(members) // so that the sum does not depend on the workers
		for _, person := range members {
			sets.addValue(&periods[k], cohort+k, person)
		}
	}
	x.columnValues(columns, periods, values)
}

// columnValues adds up the periods of each column, or all up to its end.
func (x *plan) columnValues(columns []parser.Bracket, periods []kernel.Sum, values []float64) {
	for i := range values {
		from := columns[i].From
		if x.Query.Retention.Cumulative {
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
func (x *plan) returned(sel *source.Selection, times scan.Times, b *source.Periods) ([]index.Bits, error) {
	want := x.Query.Retention.Times
	if want == 1 {
		return x.PersonSets(sel, times, b)
	}
	sets := x.NewSets(b.Len())
	days := x.DaysOf(times)
	ranges, err := x.AlignedRanges(days, sel)
	if err != nil {
		return nil, err
	}
	return sets, x.Parallel(ranges, func(_ int, w *scan.Worker) error {
		w.NeedPerPerson(4 + 8)
		// Events are ordered by time, so one period at a time is enough.
		in, count := make([]int32, w.Persons.Hi-w.Persons.Lo), make([]int64, w.Persons.Hi-w.Persons.Lo)
		return x.EachKeys(w, days, sel, times, func(day int32, keys []uint64) {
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

func (x *plan) retentionGroups(a *Result, sets *partial) {
	b, starts := x.periods, sets.Groups
	for _, s := range starts.Each() {
		starts.Groups.List[s.Group].Persons++
	}
	a.By = x.ByNames()
	listed, place := x.ListPersonGroups(starts)
	for _, group := range listed {
		g := Group{Key: group.Key, Other: group.Other, Cohorts: make([]Cohort, b.Len())}
		for p := range g.Cohorts {
			g.Cohorts[p] = x.newCohort(p)
		}
		a.Groups = append(a.Groups, g)
	}
	columns := x.Query.Retention.Columns()
	sums := make([][][]kernel.Sum, len(a.Groups)) // by group, cohort and period
	for cohort, s := range starts.Each() {
		group := place[s.Group]
		c := &a.Groups[group].Cohorts[cohort]
		x.Memory.Check()
		c.Size++
		x.countReturns(sets, columns, s.Person, cohort, c.Retained)
		if sets.Values == nil {
			continue
		}
		if sums[group] == nil {
			sums[group] = budget.Make[[]kernel.Sum](x.Memory, b.Len(), budget.Cells)
		}
		if sums[group][cohort] == nil {
			sums[group][cohort] = budget.Make[kernel.Sum](x.Memory, x.Query.Retention.Periods, budget.Cells)
		}
		for k := range sums[group][cohort] {
			sets.addValue(&sums[group][cohort][k], cohort+k, s.Person)
		}
	}
	for group := range sums {
		for cohort, periods := range sums[group] {
			if periods != nil {
				x.columnValues(columns, periods, a.Groups[group].Cohorts[cohort].Values)
			}
		}
	}
}

// after returns who came back k periods after the start of a cohort.
func (x *plan) after(sets *partial, cohort, k int) index.Bits {
	if x.Query.Retention.Relative {
		return sets.Returned[k]
	}
	return sets.Returned[cohort+k]
}

// Persons finds the persons behind one number of a retention.
func Persons(src *source.Source, at result.Cell) (*source.CellPersons, error) {
	x, err := newPlan(src)
	if err != nil {
		return nil, err
	}
	sets, err := x.findCohorts()
	if err != nil {
		return nil, err
	}
	columns := x.Query.Retention.Columns()
	if at.Cohort < 0 || at.Cohort >= x.periods.Len() || at.Column < -1 || at.Column >= len(columns) {
		return nil, result.Errorf(result.ErrCell, "the retention has %d cohorts and %d columns, both counted from 0",
			x.periods.Len(), len(columns))
	}
	cohort := slices.Clone(sets.Started[at.Cohort])
	if at.Column >= 0 {
		column := columns[at.Column]
		if x.Query.Retention.Rolling {
			column.To = x.Query.Retention.Periods - 1
		}
		cohort.And(x.cameBack(sets, at.Cohort, column.From, column.To))
	}
	found := x.CellPersons(at)
	for _, person := range cohort.AppendOrdinals(nil) {
		found.Add(person)
	}
	return found, nil
}
