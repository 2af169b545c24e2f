package result

// Cell selects one number in the result of a funnel or a retention.
type Cell struct {
	Step   int    // of a funnel: the step, from 1
	Lost   bool   // of a funnel: those who did not reach the next required step
	Group  []any  // of a funnel: the key of a group; nil for all
	Other  bool   // of a funnel: the group of all that the result does not list
	Cohort int    // of a retention: the row, from 0
	Column int    // of a retention: the column, from 0; -1 for the whole cohort
	Limit  int    // number of people to list
	After  string // last name of the previous page
}

// ErrCell is the code of a cell that the result does not have.
const ErrCell = "bad_place"
