package aggregate

// Avg is the mean over the events that have a number.
const Avg Func = "avg"

var _ = define(Avg, Definition{Input: Numbers, ShowsNoEvent: true, PerPerson: true, Rank: 5, New: func(*Spec) State { return &avg{} }})

type avg struct{ Sums }

func (s *avg) Value(i int, _ int64) (float64, bool) {
	return s.Totals[i].Value() / float64(s.Counts[i]), s.Counts[i] > 0
}
