package sqlgen

import (
	"fmt"
	"slices"

	"spoor/engine/query/parser"
)

// SortJoins is a statement for DuckDB. Without it, an ASOF JOIN compares all pairs of rows if DuckDB expects few, which takes
// hours when the estimate is wrong.
const SortJoins = "SET asof_loop_join_threshold = 0"

// canJoin reports whether the latest event of the step before is always the best one to continue, and the engine can join it.
func (f *funnel) canJoin() bool {
	isPlain := f.Order == parser.OrderOrdered && !f.Totals && !f.HasAll() && !f.every
	hasClauses := len(f.optional)+len(f.Excluding)+len(f.Gaps)+len(f.Holding) > 0
	sharesEvents := len(f.sets) > len(f.Steps)
	return f.src.SortsJoins && isPlain && !hasClauses && !sharesEvents
}

// byJoins is byMoments with a join for each step. The events of the first step, which are the most, are sorted only once.
func (f *funnel) byJoins(marked string) (reached, open string) {
	with := func(columns ...string) []string { return slices.Concat(f.unit, columns) }
	chain := inner(table{columns: with("t", "t AS began"), from: marked, where: []string{"is_1", f.inRange()}})
	var firsts union
	for k := 1; k <= len(f.Steps); k++ {
		if k > 1 {
			events := table{columns: with("t"), from: marked, where: []string{fmt.Sprint("is_", k)}}
			chain = f.step(fmt.Sprint("chain_", k), "events that take this step, with the latest beginning of their chain", table{
				columns: []string{"e.*", "c.began"},
				from:    inner(events) + " AS e\nASOF JOIN " + chain + " AS c ON " + matching("e", "c", f.unit) + " AND e.t >= c.t",
				where:   []string{fmt.Sprint("e.t - c.began <= ", f.Within)},
			})
		}
		firsts = append(firsts, table{ // a later event never has an earlier beginning
			columns: with(fmt.Sprint(k, " AS step"), "min(t) AS reached_at", "min(began) AS began_at", "max(began) AS latest"), from: chain, groupBy: f.unit,
		})
	}
	reached = f.step("reached", reachedComment, firsts)
	converted := table{columns: f.unit, from: reached, where: []string{fmt.Sprint("step = ", len(f.Steps))}}
	others := reached + " AS a\nANTI JOIN " + inner(converted) + " AS c ON " + matching("a", "c", f.unit)
	return reached, f.stillOpen(others, "a", []string{"step = 1", fmt.Sprintf("latest + %d > %d", f.Within, f.src.Through)})
}
