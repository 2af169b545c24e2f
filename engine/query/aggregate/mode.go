package aggregate

import (
	"math"

	"spoor/engine/query/budget"
)

// Mode is the most frequent number; of several, the smallest.
const Mode Func = "mode"

var _ = define(Mode, Definition{Input: Numbers, Rank: 13, New: func(spec *Spec) State { return &mode{memory: spec.Memory} }})

type mode struct {
	AllNumbers
	memory   *budget.Account
	reserved int // bytes, for counting the numbers of one cell
}

func (s *mode) Value(i int, _ int64) (best float64, ok bool) {
	times := map[uint64]int{} // by bits, which are faster keys than floats
	for v := range s.Lists[i].All() {
		times[math.Float64bits(v+0)]++ // -0 + 0 is 0
		s.memory.Grow(&s.reserved, 48*len(times), budget.Values)
	}
	most := 0
	for key, n := range times {
		if v := math.Float64frombits(key); n > most || n == most && v < best {
			most, best = n, v
		}
	}
	return best, most > 0
}
