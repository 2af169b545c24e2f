package aggregate

import "spoor/engine/query/kernel"

// AllNumbers keeps every number of each cell. An aggregate that embeds it only has to implement Value.
type AllNumbers struct{ Lists []kernel.Floats }

// List returns the numbers of a cell.
func (s *AllNumbers) List(i int) *kernel.Floats { return &s.Lists[i] }

// Lister is a State that can list the numbers that it aggregates.
type Lister interface {
	List(i int) *kernel.Floats
}

// Grow implements State.
func (s *AllNumbers) Grow(cells int) { s.Lists = kernel.Lengthen(s.Lists, cells) }

// Add implements State.
func (s *AllNumbers) Add(at []uint32, rows *Rows) {
	for r, v := range rows.Numbers[:len(at)] {
		if v == v {
			s.Lists[at[r]].Add(v)
		}
	}
}

// Merge implements State.
func (s *AllNumbers) Merge(i int, from State, j int) { s.Lists[i].Merge(from.(Lister).List(j)) }

// Bytes implements State.
func (s *AllNumbers) Bytes(cells, rows int) int {
	const firstPiece = 96
	return cellBytes[kernel.Floats](cells) + firstPiece*min(cells, rows) + 16*rows // lists are at least half full
}
