package aggregate

import "math"

// Mode is the most frequent number; of several, the smallest.
const Mode Func = "mode"

var _ = define(Mode, Definition{Input: Numbers, Rank: 13, New: func(*Spec) State { return &mode{} }})

type mode struct{ AllNumbers }

func (s *mode) Value(i int, _ int64) (best float64, ok bool) {
	times := map[uint64]int{} // by bits, which are faster keys than floats
	for v := range s.Lists[i].All() {
		times[math.Float64bits(v+0)]++ // -0 + 0 is 0
	}
	most := 0
	for key, n := range times {
		if v := math.Float64frombits(key); n > most || n == most && v < best {
			most, best = n, v
		}
	}
	return best, most > 0
}
