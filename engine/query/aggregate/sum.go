package aggregate

import "spoor/engine/query/kernel"

// Sum adds numbers up. Of none, it is 0.
const Sum Func = "sum"

var _ = define(Sum, Definition{Input: Numbers, ShowsNoEvent: true, PerPerson: true, Rank: 4, New: func(*Spec) State { return &Sums{} }})

// Sums is a State with the sum and the count of the numbers of each cell.
type Sums struct {
	Totals []kernel.Sum
	Counts []int64
}

func (s *Sums) sums() *Sums { return s }

// Grow implements State.
func (s *Sums) Grow(cells int) {
	s.Totals = kernel.Lengthen(s.Totals, cells)
	s.Counts = kernel.Lengthen(s.Counts, cells)
}

// Add implements State.
func (s *Sums) Add(at []uint32, rows *Rows) {
	for r, v := range rows.Numbers[:len(at)] {
		if v == v {
			s.Counts[at[r]]++
			s.Totals[at[r]].Add(v)
		}
	}
}

// AddBlock implements BlockAdder: the sum stays in registers.
func (s *Sums) AddBlock(i int, rows *Rows) { s.Counts[i] += int64(s.Totals[i].AddAll(rows.Numbers)) }

// Merge implements State.
func (s *Sums) Merge(i int, from State, j int) {
	o := from.(interface{ sums() *Sums }).sums()
	s.Totals[i].Merge(o.Totals[j])
	s.Counts[i] += o.Counts[j]
}

// Value implements State.
func (s *Sums) Value(i int, _ int64) (float64, bool) { return s.Totals[i].Value(), true }

// Bytes implements State.
func (s *Sums) Bytes(cells, _ int) int { return cellBytes[kernel.Sum](cells) + cellBytes[int64](cells) }
