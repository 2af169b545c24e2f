package query

import (
	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// cells are the values of one measure by group and period: group g in period p is cell g*Periods+p.
type cells struct {
	aggregate.Cells
	Periods int
	spec    *aggregate.Spec
}

func (x *exec) newCells(m *parser.Measure, periods int) *cells {
	spec := m.Spec()
	spec.Persons = x.units.Persons()
	spec.Name = x.view.Identity.Name
	if m.Agg.Input() == aggregate.Values {
		spec.Values = scan.NewGroups()
	}
	return &cells{aggregate.NewCells(&spec), periods, &spec}
}

// like returns empty cells of the same measure.
func (c *cells) like(periods int) *cells { return &cells{aggregate.NewCells(c.spec), periods, c.spec} }

// dictionary returns the numbering of the values, if the measure reads values of any type.
func (c *cells) dictionary() *scan.Groups {
	groups, _ := c.spec.Values.(*scan.Groups)
	return groups
}

// groups returns the number of groups that have cells.
func (c *cells) groups() int { return len(c.Events) / c.Periods }

// growGroups makes room for so many groups.
func (c *cells) growGroups(groups int) { c.Grow(groups * c.Periods) }

// has reports whether a cell has any events.
func (c *cells) has(i int) bool { return i < len(c.Events) && c.Events[i] > 0 }

// size returns the number of events of a group.
func (c *cells) size(group int) (n int64) {
	if group >= c.groups() {
		return 0
	}
	for _, events := range c.Events[group*c.Periods : (group+1)*c.Periods] {
		n += events
	}
	return n
}

// mergeGroup adds a group of o to a group of c. The first period of o is period first of c.
func (c *cells) mergeGroup(group, first int, o *cells, from int) {
	c.growGroups(group + 1)
	for p := range o.Periods {
		if j := from*o.Periods + p; o.has(j) {
			c.Merge(group*c.Periods+first+p, &o.Cells, j)
		}
	}
}

// mergeGroups adds all groups of o, which theirs numbers, to those with the same keys in ours. first is as in mergeGroup.
func (c *cells) mergeGroups(ours *scan.Tuples, first int, o *cells, theirs *scan.Tuples) {
	for g := range o.groups() {
		if o.size(g) > 0 {
			c.mergeGroup(int(ours.Import(theirs, uint32(g))), first, o, g)
		}
	}
}

// value finishes a cell. ok is false if there is no result. A cell that does not exist is empty.
func (c *cells) value(i int) (v float64, ok bool) {
	if i >= len(c.Events) {
		return c.spec.Of(nil)
	}
	return c.Value(i)
}
