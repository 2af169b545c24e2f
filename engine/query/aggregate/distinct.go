package aggregate

import (
	"slices"

	"spoor/engine/query/kernel"
)

// Distinct is the number of different values.
const Distinct Func = "distinct"

var _ = define(Distinct, Definition{Input: Values, ShowsNoEvent: true, Rank: 14, New: func(spec *Spec) State { return &distinct{Values: spec.Values} }})

type distinct struct {
	Sets   []kernel.OrdinalSet
	Values Dictionary
	// imported translates the numbers of the dictionary that was merged last; 0 for those that were not needed yet.
	imported     []uint32
	importedFrom Dictionary
}

func (s *distinct) Grow(cells int) { s.Sets = kernel.Lengthen(s.Sets, cells) }

func (s *distinct) Add(at []uint32, rows *Rows) {
	n := s.Values.Len()
	for r, number := range rows.Values[:len(at)] {
		if number != 0 {
			s.Sets[at[r]].N = n
			s.Sets[at[r]].Add(number)
		}
	}
}

func (s *distinct) AddBlock(i int, rows *Rows) {
	numbers := slices.DeleteFunc(rows.Values, func(number uint32) bool { return number == 0 })
	s.Sets[i].N = s.Values.Len()
	s.Sets[i].AddAll(numbers)
}

func (s *distinct) Merge(i int, from State, j int) {
	o, set := from.(*distinct), &s.Sets[i]
	isShared := s.Values == o.Values
	if !isShared && (s.importedFrom != o.Values || len(s.imported) < o.Values.Len()) {
		s.importedFrom = o.Values
		s.imported = append(s.imported[:0], make([]uint32, o.Values.Len())...)
	}
	set.N = s.Values.Len()
	o.Sets[j].Each(func(number uint32) {
		if !isShared {
			if s.imported[number] == 0 {
				s.imported[number] = s.Values.Of(o.Values.Value(number))
				set.N = s.Values.Len()
			}
			number = s.imported[number]
		}
		set.Add(number)
	})
}

func (s *distinct) Value(i int, _ int64) (float64, bool) { return float64(s.Sets[i].Count()), true }

func (s *distinct) Bytes(cells, rows int) int {
	return cellBytes[kernel.OrdinalSet](cells) + kernel.OrdinalSetBytes(cells, rows, s.Values.Len())
}
