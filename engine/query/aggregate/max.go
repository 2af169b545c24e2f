package aggregate

// Max is the largest number.
const Max Func = "max"

var _ = define(Max, Definition{Input: Numbers, PerPerson: true, Rank: 7, New: func(*Spec) State { return &extremes{sign: -1} }})
