package measure

import (
	"spoor/engine/query/aggregate"
	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// Cells are the partial values of one measure by group and period: group g in period p is cell g*PeriodCount+p.
type Cells struct {
	aggregate.Cells
	PeriodCount int
	spec        *aggregate.Spec
}

// NewCells returns no cells of a measure.
func NewCells(x *source.Source, m *parser.Measure, periods int) *Cells {
	return newCells(x, m, periods, x.Memory)
}

func newCells(x *source.Source, m *parser.Measure, periods int, memory *budget.Account) *Cells {
	spec := m.Spec()
	spec.Memory = memory
	spec.Persons = x.Units.Persons()
	spec.Name = x.View.Identity.Name
	if m.Agg.Input() == aggregate.Values {
		spec.Values = scan.NewGroups(memory)
	}
	return &Cells{aggregate.NewCells(&spec), periods, &spec}
}

// Like returns empty cells of the same measure.
func (c *Cells) Like(periods int) *Cells { return &Cells{aggregate.NewCells(c.spec), periods, c.spec} }

// dictionary returns the numbering of the values, if the measure reads values of any type.
func (c *Cells) dictionary() *scan.Groups {
	groups, _ := c.spec.Values.(*scan.Groups)
	return groups
}

// GroupCount returns the number of groups that have cells.
func (c *Cells) GroupCount() int { return len(c.Events) / c.PeriodCount }

// GrowGroups makes room for so many groups.
func (c *Cells) GrowGroups(groups int) { c.Grow(groups * c.PeriodCount) }

// Has reports whether a cell has any events.
func (c *Cells) Has(i int) bool { return i < len(c.Events) && c.Events[i] > 0 }

// Size returns the number of events of a group.
func (c *Cells) Size(group int) (n int64) {
	if group >= c.GroupCount() {
		return 0
	}
	for _, events := range c.Events[group*c.PeriodCount : (group+1)*c.PeriodCount] {
		n += events
	}
	return n
}

// MergeGroup adds a group of o to a group of c. The first period of o is period first of c.
func (c *Cells) MergeGroup(group, first int, o *Cells, from int) {
	c.spec.Memory.Check()
	c.GrowGroups(group + 1)
	for p := range o.PeriodCount {
		if j := from*o.PeriodCount + p; o.Has(j) {
			c.Merge(group*c.PeriodCount+first+p, &o.Cells, j)
		}
	}
}

// MergeGroups adds all groups of o, which theirs numbers, to those with the same keys in ours. first is as in MergeGroup.
func (c *Cells) MergeGroups(ours *scan.Tuples, first int, o *Cells, theirs *scan.Tuples) {
	for g := range o.GroupCount() {
		if o.Size(g) > 0 {
			c.MergeGroup(int(ours.Import(theirs, uint32(g))), first, o, g)
		}
	}
}

// Finish finishes a cell. ok is false if there is no result. A cell that does not exist is empty.
func (c *Cells) Finish(i int) (v float64, ok bool) {
	if i >= len(c.Events) {
		return c.spec.Of(nil)
	}
	return c.Value(i)
}
