package aggregate

import (
	"encoding/gob"
	"slices"

	"spoor/engine/query/kernel"
)

// PerPerson is the State of an aggregate over persons, such as `avg(sum(price) per user)`. Each person with a value in a
// cell has a slot, which is a cell of the inner aggregate.
type PerPerson struct {
	Cells []slots
	Inner Cells // slot 0 takes the rows without a value

	spec *Spec
	used uint32   // the last slot
	at   []uint32 // the slot of each row
}

// slots are the persons of one cell.
type slots struct {
	Persons, Slots []uint32

	// sparse has the slot of each person. If there are many, dense has it instead, and 0 for none.
	sparse map[uint32]uint32
	dense  []uint32
}

// A cell becomes dense from fewPersons on, if at least one in sparsePersons has a value.
const (
	fewPersons    = 64
	sparsePersons = 32
)

func newPerPerson(spec *Spec) *PerPerson {
	inner := *spec
	inner.Func, inner.PerPerson = spec.PerPerson, ""
	return &PerPerson{Inner: NewCells(&inner), spec: spec}
}

func init() { gob.Register(&PerPerson{}) }

func (c *slots) find(person uint32) uint32 {
	if int(person) < len(c.dense) {
		return c.dense[person]
	}
	return c.sparse[person]
}

// slot returns the slot of a person, who is added if unknown.
func (s *PerPerson) slot(c *slots, person uint32) uint32 {
	if slot := c.find(person); slot != 0 {
		return slot
	}
	s.used++
	c.Persons = append(c.Persons, person)
	c.Slots = append(c.Slots, s.used)
	indexed := len(c.Persons) - 1
	if c.dense == nil {
		if len(c.Persons) <= max(fewPersons, int(person)/sparsePersons) {
			if c.sparse == nil {
				c.sparse = map[uint32]uint32{}
			}
			c.sparse[person] = s.used
			return s.used
		}
		c.sparse, indexed = nil, 0
	}
	for i, person := range c.Persons[indexed:] {
		c.dense = kernel.Lengthen(c.dense, max(len(c.dense), int(person)+1))
		c.dense[person] = c.Slots[indexed+i]
	}
	return s.used
}

// Grow implements State.
func (s *PerPerson) Grow(cells int) { s.Cells = kernel.Lengthen(s.Cells, cells) }

// Add implements State.
func (s *PerPerson) Add(at []uint32, rows *Rows) {
	hasField := s.spec.PerPerson.HasField()
	s.at = append(s.at[:0], make([]uint32, len(at))...)
	for r, i := range at {
		if !hasField || rows.Numbers[r] == rows.Numbers[r] {
			s.at[r] = s.slot(&s.Cells[i], rows.Persons[r])
		}
	}
	inner := *rows
	inner.Counted = nil
	s.Inner.Grow(int(s.used) + 1)
	s.Inner.Add(s.at, &inner)
}

// Merge implements State.
func (s *PerPerson) Merge(i int, from State, j int) {
	o := from.(*PerPerson)
	s.Inner.Grow(int(s.used) + 1 + len(o.Cells[j].Persons))
	for k, person := range o.Cells[j].Persons {
		s.Inner.Merge(int(s.slot(&s.Cells[i], person)), &o.Inner, int(o.Cells[j].Slots[k]))
	}
}

// Value implements State.
func (s *PerPerson) Value(i int, _ int64) (float64, bool) {
	numbers := s.numbers(i)
	slices.Sort(numbers) // so that their sum does not depend on the workers
	return Spec{Func: s.spec.Func, Percentile: s.spec.Percentile}.Of(numbers)
}

func (s *PerPerson) numbers(i int) []float64 {
	numbers := make([]float64, 0, len(s.Cells[i].Slots))
	for _, slot := range s.Cells[i].Slots {
		if v, ok := s.Inner.Value(int(slot)); ok {
			numbers = append(numbers, v)
		}
	}
	return numbers
}

// List implements Lister, with the value of each person.
func (s *PerPerson) List(i int) *kernel.Floats {
	list := &kernel.Floats{}
	for _, v := range s.numbers(i) {
		list.Add(v)
	}
	return list
}

// Count returns how many persons are behind a cell. If they have the values of a field, ofValues decides that.
func (s *PerPerson) Count(i int, ofValues func([]float64) int) int {
	if !s.spec.PerPerson.HasField() {
		return len(s.Cells[i].Persons)
	}
	return ofValues(s.numbers(i))
}

// Persons returns the persons with a value in a cell, in no order.
func (s *PerPerson) Persons(i int) []uint32 { return s.Cells[i].Persons }

// Slot returns the cell of Inner that has the value of a person in a cell, or an empty one.
func (s *PerPerson) Slot(i int, person uint32) uint32 { return s.Cells[i].find(person) }

// Bytes implements State. Inner counts its own. Most rows are of persons who have a slot, so slots are counted a block late.
func (s *PerPerson) Bytes(cells, _ int) int {
	const mapBytes, slotBytes = 128, 48
	return cellBytes[slots](cells) + mapBytes*min(cells, int(s.used)) + slotBytes*int(s.used)
}
