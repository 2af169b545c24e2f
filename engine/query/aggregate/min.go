package aggregate

import "spoor/engine/query/kernel"

// Min is the smallest number.
const Min Func = "min"

var _ = define(Min, Definition{Input: Numbers, PerPerson: true, Rank: 6, New: func(*Spec) State { return &extremes{sign: 1} }})

// extremes has the smallest number of each cell or, with the sign -1, the largest.
type extremes struct {
	Cells []extreme
	sign  float64
}

type extreme struct {
	Number float64
	IsSet  bool
}

func (s *extremes) Grow(cells int) { s.Cells = kernel.Lengthen(s.Cells, cells) }

func (s *extremes) Add(at []uint32, rows *Rows) {
	cells, sign := s.Cells, s.sign
	for r, v := range rows.Numbers[:len(at)] {
		cells[at[r]].add(v, sign)
	}
}

func (e *extreme) add(v, sign float64) {
	if sign*v < sign*e.Number || !e.IsSet && v == v {
		*e = extreme{v, true}
	}
}

func (s *extremes) Merge(i int, from State, j int) {
	if o := from.(*extremes).Cells[j]; o.IsSet {
		s.Cells[i].add(o.Number, s.sign)
	}
}

func (s *extremes) Value(i int, _ int64) (float64, bool) { return s.Cells[i].Number, s.Cells[i].IsSet }

func (s *extremes) Bytes(cells, _ int) int { return cellBytes[extreme](cells) }
