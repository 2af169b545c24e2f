package kernel

import "math"

// Sum adds numbers with Neumaier's compensation: what rounding loses is added up on its own. So the total does not
// depend on the order of the numbers, which compaction and the number of workers change.
type Sum struct {
	Total float64
	Lost  float64
}

// Add adds a number.
func (s *Sum) Add(v float64) { *s = s.plus(v) }

func (s Sum) plus(v float64) Sum {
	t := s.Total + v
	if math.Abs(s.Total) >= math.Abs(v) {
		return Sum{t, s.Lost + (s.Total - t + v)}
	}
	return Sum{t, s.Lost + (v - t + s.Total)}
}

// AddAll adds the numbers that are not NaN, and returns how many they are.
func (s *Sum) AddAll(numbers []float64) (n int) {
	local := *s
	for _, v := range numbers {
		if v == v {
			local = local.plus(v)
			n++
		}
	}
	*s = local
	return n
}

// Merge adds another sum.
func (s *Sum) Merge(o Sum) {
	s.Add(o.Total)
	s.Lost += o.Lost
}

// Value returns the sum.
func (s Sum) Value() float64 {
	if math.IsInf(s.Total, 0) {
		return s.Total
	}
	return s.Total + s.Lost
}
