package aggregate

// Count is the number of events.
const Count Func = "count"

var _ = define(Count, Definition{Input: Events, ShowsNoEvent: true, PerPerson: true, Rank: 1, New: func(*Spec) State { return &count{} }})

// count needs no state, because Cells counts events. encoding/gob wants a field.
type count struct{ Unused bool }

func (*count) Grow(int)                                  {}
func (*count) Add([]uint32, *Rows)                       {}
func (*count) Merge(int, State, int)                     {}
func (*count) Value(_ int, events int64) (float64, bool) { return float64(events), true }

func (*count) Bytes(int, int) int { return 0 }
