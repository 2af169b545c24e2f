package aggregate

import "spoor/engine/query/kernel"

// Users is the number of persons.
const Users Func = "users"

var _ = define(Users, Definition{Input: Persons, ShowsNoEvent: true, Rank: 2, New: func(spec *Spec) State { return &PersonSets{persons: spec.Persons} }})

// PersonSets is a State with the persons of each cell.
type PersonSets struct {
	Sets    []kernel.OrdinalSet
	persons int
}

func (s *PersonSets) sets() []kernel.OrdinalSet { return s.Sets }

// Grow implements State.
func (s *PersonSets) Grow(cells int) {
	from := len(s.Sets)
	s.Sets = kernel.Lengthen(s.Sets, cells)
	for i := from; i < cells; i++ {
		s.Sets[i].N = s.persons
	}
}

// Add implements State.
func (s *PersonSets) Add(at []uint32, rows *Rows) { kernel.AddEach(s.Sets, at, rows.Persons) }

// Merge implements State.
func (s *PersonSets) Merge(i int, from State, j int) {
	s.Sets[i].Merge(&from.(interface{ sets() []kernel.OrdinalSet }).sets()[j])
}

// Value implements State.
func (s *PersonSets) Value(i int, _ int64) (float64, bool) { return float64(s.Sets[i].Count()), true }

// Bytes implements State.
func (s *PersonSets) Bytes(cells, rows int) int {
	return cellBytes[kernel.OrdinalSet](cells) + kernel.OrdinalSetBytes(cells, rows, s.persons)
}
