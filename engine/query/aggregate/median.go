package aggregate

// Median is the 50th percentile.
const Median Func = "median"

var _ = define(Median, Definition{Input: Numbers, Rank: 8, New: func(*Spec) State { return &percentile{percent: 50} }})
