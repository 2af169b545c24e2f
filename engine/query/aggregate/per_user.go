package aggregate

// PerUser is the number of events per person who has any.
const PerUser Func = "per_user"

var _ = define(PerUser, Definition{Input: Persons, ShowsNoEvent: true, Rank: 3, New: func(spec *Spec) State { return &perUser{PersonSets{persons: spec.Persons}} }})

type perUser struct{ PersonSets }

func (s *perUser) Value(i int, events int64) (float64, bool) {
	return float64(events) / float64(s.Sets[i].Count()), events > 0
}
