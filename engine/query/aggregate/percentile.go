package aggregate

// Percentile is written with its number, as in p99.9. It interpolates between the two nearest values.
const Percentile Func = "p"

var _ = define(Percentile, Definition{Input: Numbers, Rank: 9, New: func(spec *Spec) State { return &percentile{percent: spec.Percentile} }})

type percentile struct {
	AllNumbers
	percent float64
}

func (s *percentile) Value(i int, _ int64) (float64, bool) {
	if s.Lists[i].Count == 0 {
		return 0, false
	}
	return s.Lists[i].Percentile(s.percent), true
}
