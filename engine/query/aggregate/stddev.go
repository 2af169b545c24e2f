package aggregate

import (
	"math"

	"spoor/engine/query/kernel"
)

// Stddev is the standard deviation of a sample, as in SQL. A single value has none.
const Stddev Func = "stddev"

var _ = define(Stddev, Definition{Input: Numbers, ShowsNoEvent: true, Rank: 10, New: func(*Spec) State { return &stddev{} }})

type stddev struct{ AllNumbers }

func (s *stddev) Value(i int, _ int64) (float64, bool) {
	numbers := &s.Lists[i]
	var total, squares kernel.Sum
	for v := range numbers.All() {
		total.Add(v)
	}
	mean := total.Value() / float64(numbers.Count)
	for v := range numbers.All() {
		squares.Add((v - mean) * (v - mean))
	}
	return math.Sqrt(squares.Value() / float64(numbers.Count-1)), numbers.Count > 1
}
