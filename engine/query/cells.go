package query

import (
	"slices"

	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// cells are the values of one measure by group and period, column by column: group g in period p is cell
// g*periods+p. Columns that the measure does not need stay empty.
type cells struct {
	measure *parser.Measure
	periods int
	persons int // number of all persons

	events []int64 // selected events, with or without a value
	count  []int64 // events with a value, of measures with a field
	sum    []sum
	min    []float64
	max    []float64
	values []orderedFloats     // for percentiles, the standard deviation and the mode
	chosen []eventValue        // for `first` and `last`
	users  []kernel.OrdinalSet // for `users` and `per_user`
	people []userValues        // with a value per user
	// distinct has the groups of the values of `distinct`, as valueGroups numbers them.
	distinct    []kernel.OrdinalSet
	valueGroups *scan.Groups
	// imported translates the groups of the cells that were merged last; 0 for those that were not needed yet.
	imported struct {
		from   *scan.Groups
		groups []uint32
	}
}

func newCells(m *parser.Measure, periods, persons int) *cells {
	c := &cells{measure: m, periods: periods, persons: persons}
	if m.Agg == parser.AggDistinct {
		c.valueGroups = scan.NewGroups()
	}
	return c
}

// groups returns the number of groups that have cells.
func (c *cells) groups() int { return len(c.events) / c.periods }

// grow makes room for so many groups.
func (c *cells) grow(groups int) {
	n := groups * c.periods
	if n <= len(c.events) {
		return
	}
	c.events = lengthen(c.events, n)
	if c.measure.PerUser != nil {
		c.people = lengthen(c.people, n)
		return
	}
	if c.measure.Agg.HasField() {
		c.count = lengthen(c.count, n)
	}
	switch c.measure.Agg {
	case parser.AggUsers, parser.AggPerUser:
		from := len(c.users)
		c.users = lengthen(c.users, n)
		for i := range c.users[from:] {
			c.users[from+i].N = c.persons
		}
	case parser.AggSum, parser.AggAvg:
		c.sum = lengthen(c.sum, n)
	case parser.AggMin:
		c.min = lengthen(c.min, n)
	case parser.AggMax:
		c.max = lengthen(c.max, n)
	case parser.AggMedian, parser.AggPercentile, parser.AggStddev, parser.AggMode:
		c.values = lengthen(c.values, n)
	case parser.AggFirst, parser.AggLast:
		c.chosen = lengthen(c.chosen, n)
	case parser.AggDistinct:
		c.distinct = lengthen(c.distinct, n)
	}
}

// lengthen returns s with length n; what is new is zero.
func lengthen[T any](s []T, n int) []T {
	if n <= cap(s) {
		return s[:n]
	}
	long := make([]T, n, max(n, 2*cap(s)))
	copy(long, s)
	return long
}

// add adds one row to each cell of at. Measures with a field need its number or group in each row, and those of
// people the person.
func (c *cells) add(at []uint32, rows *blockRows) {
	events := at
	if rows.events != nil {
		events = rows.events
	}
	countEach(c.events, events)
	if c.measure.PerUser != nil {
		c.addPeople(at, rows)
		return
	}
	switch agg := c.measure.Agg; agg {
	case parser.AggCount:
	case parser.AggUsers, parser.AggPerUser:
		kernel.AddEach(c.users, at, rows.persons)
	case parser.AggDistinct:
		for r, i := range at {
			if group := rows.groups[r]; group != 0 {
				c.count[i]++
				c.distinct[i].N = c.valueGroups.Len()
				c.distinct[i].Add(group)
			}
		}
	case parser.AggFirst, parser.AggLast:
		for r, i := range at {
			if v := rows.numbers[r]; v == v {
				c.count[i]++
				c.choose(i, rows, r)
			}
		}
	default:
		c.addNumbers(at, rows.numbers)
	}
}

// countEach adds 1 to each cell of at. Neighbouring rows often have the same cell and would wait for each other, so it takes
// them from four places.
func countEach(cells []int64, at []uint32) {
	n := len(at) / 4
	first, second, third, fourth := at[:n], at[n:][:n], at[2*n:][:n], at[3*n:][:n]
	for i := range first {
		cells[first[i]]++
		cells[second[i]]++
		cells[third[i]]++
		cells[fourth[i]]++
	}
	for _, i := range at[4*n:] {
		cells[i]++
	}
}

// addsWholeBlocks reports whether addBlock knows the measure.
func (c *cells) addsWholeBlocks() bool {
	agg := c.measure.Agg
	return c.measure.PerUser == nil && (agg == parser.AggSum || agg == parser.AggAvg || agg == parser.AggDistinct)
}

// addBlock is add if all rows belong to one cell, whose value can then stay in registers. It changes rows.
func (c *cells) addBlock(i int, rows *blockRows) {
	if c.measure.Agg == parser.AggDistinct {
		c.events[i] += int64(len(rows.groups))
		groups := slices.DeleteFunc(rows.groups, func(group uint32) bool { return group == 0 })
		c.count[i] += int64(len(groups))
		c.distinct[i].N = c.valueGroups.Len()
		c.distinct[i].AddAll(groups)
		return
	}
	c.events[i] += int64(len(rows.numbers))
	c.count[i] += int64(c.sum[i].addAll(rows.numbers))
}

// choose makes the value of a row that of a cell if its event is the first or last one.
func (c *cells) choose(i uint32, rows *blockRows, r int) {
	if e := rows.event(r); e.replaces(&c.chosen[i], c.measure.Agg) {
		c.chosen[i] = e
	}
}

func (c *cells) addNumbers(at []uint32, numbers []float64) {
	numbers = numbers[:len(at)]
	switch c.measure.Agg {
	case parser.AggSum, parser.AggAvg:
		for r, i := range at {
			if v := numbers[r]; v == v {
				c.count[i]++
				c.sum[i].add(v)
			}
		}
	case parser.AggMin:
		for r, i := range at {
			if v := numbers[r]; v == v {
				if c.count[i] == 0 || v < c.min[i] {
					c.min[i] = v
				}
				c.count[i]++
			}
		}
	case parser.AggMax:
		for r, i := range at {
			if v := numbers[r]; v == v {
				if c.count[i] == 0 || v > c.max[i] {
					c.max[i] = v
				}
				c.count[i]++
			}
		}
	default:
		for r, i := range at {
			if v := numbers[r]; v == v {
				c.count[i]++
				c.values[i].add(v)
			}
		}
	}
}

// has reports whether a cell has any events.
func (c *cells) has(i int) bool { return i < len(c.events) && c.events[i] > 0 }

// size returns the number of events of a group.
func (c *cells) size(group int) (n int64) {
	if group >= c.groups() {
		return 0
	}
	for _, events := range c.events[group*c.periods : (group+1)*c.periods] {
		n += events
	}
	return n
}

// addPeople adds the rows to the value of their person.
func (c *cells) addPeople(at []uint32, rows *blockRows) {
	counts := c.measure.PerUser.Agg == parser.AggCount
	takesOne := c.measure.TakesOneEvent()
	for r, i := range at {
		switch {
		case counts:
			c.people[i].count(rows.persons[r])
		case takesOne && rows.numbers[r] == rows.numbers[r]:
			c.people[i].choose(rows.persons[r], rows.event(r), c.measure.PerUser.Agg)
		case rows.numbers[r] == rows.numbers[r]: // not NaN
			c.people[i].add(rows.persons[r], rows.numbers[r])
		}
	}
}

// overPeople aggregates the values of the people in a cell.
func (c *cells) overPeople(i int) (v float64, ok bool) {
	outer := newCells(&parser.Measure{Agg: c.measure.Agg, Percentile: c.measure.Percentile}, 1, 0)
	outer.grow(1)
	if i < len(c.people) {
		numbers := c.people[i].numbers(c.measure.PerUser.Agg)
		outer.addNumbers(make([]uint32, len(numbers)), numbers)
	}
	return outer.value(0)
}

// together returns the cells of all groups as if they were one.
func (c *cells) together(groups []trendGroup) *cells {
	one := newCells(c.measure, c.periods, c.persons)
	one.valueGroups = c.valueGroups
	for _, g := range groups {
		if c.size(g.index) > 0 {
			one.merge(0, c, g.index)
		}
	}
	return one
}

// merge adds the cells of a group of o to a group of c.
func (c *cells) merge(group int, o *cells, from int) { c.mergeAt(group, 0, o, from) }

// mergeAt is merge if the first period of o is another one of c.
func (c *cells) mergeAt(group, first int, o *cells, from int) {
	c.grow(group + 1)
	for p := range o.periods {
		if j := from*o.periods + p; o.events[j] > 0 {
			c.mergeCell(group*c.periods+first+p, o, j)
		}
	}
}

func (c *cells) mergeCell(i int, o *cells, j int) {
	c.events[i] += o.events[j]
	if c.users != nil {
		c.users[i].Merge(&o.users[j])
	}
	if c.people != nil {
		c.people[i].merge(&o.people[j], c.measure.PerUser.Agg)
	}
	if c.count == nil || o.count[j] == 0 {
		return
	}
	switch c.measure.Agg {
	case parser.AggSum, parser.AggAvg:
		c.sum[i].merge(o.sum[j])
	case parser.AggMin:
		if c.count[i] == 0 || o.min[j] < c.min[i] {
			c.min[i] = o.min[j]
		}
	case parser.AggMax:
		if c.count[i] == 0 || o.max[j] > c.max[i] {
			c.max[i] = o.max[j]
		}
	case parser.AggFirst, parser.AggLast:
		if o.chosen[j].replaces(&c.chosen[i], c.measure.Agg) {
			c.chosen[i] = o.chosen[j]
		}
	case parser.AggDistinct:
		o.distinct[j].Each(func(group uint32) {
			if c.valueGroups != o.valueGroups {
				group = c.importGroup(o.valueGroups, group)
			}
			c.distinct[i].N = c.valueGroups.Len()
			c.distinct[i].Add(group)
		})
	default:
		c.values[i].merge(&o.values[j])
	}
	c.count[i] += o.count[j]
}

// importGroup returns the group of a value of another numbering.
func (c *cells) importGroup(from *scan.Groups, group uint32) uint32 {
	known := &c.imported
	if known.from != from || len(known.groups) < from.Len() {
		known.from = from
		known.groups = resize(known.groups, from.Len())
		clear(known.groups)
	}
	if known.groups[group] == 0 {
		known.groups[group] = c.valueGroups.Of(from.Value(group))
	}
	return known.groups[group]
}

// value returns the number of a measure in a cell. ok is false if there is none. A cell that does not exist is
// empty.
func (c *cells) value(i int) (v float64, ok bool) {
	if c.measure.PerUser != nil {
		return c.overPeople(i)
	}
	if i >= len(c.events) {
		switch c.measure.Agg {
		case parser.AggCount, parser.AggUsers, parser.AggDistinct, parser.AggSum:
			return 0, true
		}
		return 0, false
	}
	switch c.measure.Agg {
	case parser.AggCount:
		return float64(c.events[i]), true
	case parser.AggUsers:
		return float64(c.users[i].Count()), true
	case parser.AggDistinct:
		return float64(c.distinct[i].Count()), true
	case parser.AggSum:
		return c.sum[i].value(), true
	case parser.AggPerUser:
		if c.events[i] == 0 {
			return 0, false
		}
		return float64(c.events[i]) / float64(c.users[i].Count()), true
	}
	if c.count[i] == 0 {
		return 0, false
	}
	switch c.measure.Agg {
	case parser.AggAvg:
		return c.sum[i].value() / float64(c.count[i]), true
	case parser.AggMin:
		return c.min[i], true
	case parser.AggMax:
		return c.max[i], true
	case parser.AggMedian:
		return c.values[i].percentile(50), true
	case parser.AggPercentile:
		return c.values[i].percentile(c.measure.Percentile), true
	case parser.AggStddev:
		return c.values[i].stddev()
	case parser.AggMode:
		return c.values[i].mode(), true
	case parser.AggFirst, parser.AggLast:
		return c.chosen[i].number, true
	}
	return 0, false
}
