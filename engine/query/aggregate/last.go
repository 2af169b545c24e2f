package aggregate

// Last is the number of the last event that has one.
const Last Func = "last"

var _ = define(Last, Definition{Input: TimedNumbers, PerPerson: true, Rank: 12, New: func(spec *Spec) State { return &chosen{isLast: true, name: spec.Name} }})
