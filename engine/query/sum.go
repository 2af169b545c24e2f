package query

import "math"

// sum adds numbers with Neumaier's compensation: what rounding loses is added up on its own. So the total does not
// depend on the order of the numbers, which compaction and the number of workers change.
type sum struct {
	total float64
	lost  float64
}

func (s *sum) add(v float64) { *s = s.plus(v) }

func (s sum) plus(v float64) sum {
	t := s.total + v
	if math.Abs(s.total) >= math.Abs(v) {
		return sum{t, s.lost + (s.total - t + v)}
	}
	return sum{t, s.lost + (v - t + s.total)}
}

// addAll adds the numbers that are not NaN, and returns how many they are.
func (s *sum) addAll(numbers []float64) (n int) {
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

func (s *sum) merge(o sum) {
	s.add(o.total)
	s.lost += o.lost
}

func (s sum) value() float64 {
	if math.IsInf(s.total, 0) {
		return s.total
	}
	return s.total + s.lost
}
