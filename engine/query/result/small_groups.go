package result

import (
	"maps"
	"math"
	"slices"

	"spoor/engine/query/budget"
)

// Codes of queries that somebody who sees no small groups cannot run.
const (
	ErrSmallGroup = "small_group" // the whole result is about too few persons
	ErrHidden     = "hidden"      // the result could show few persons, and there is no way to tell
)

// SmallGroups says what a result hides because too few persons are behind it.
//
// Groups that are too small are part of the group "other". If those in it were still too few, the smallest of the others joins
// them: nobody can find out about them by subtracting the groups from their total. Numbers that are too small are null,
// like those of nobody.
type SmallGroups struct {
	FewerThan int `json:"fewer_than"` // persons
	Groups    int `json:"groups"`     // that would be listed otherwise
}

// Guard decides which groups and numbers a result shows.
type Guard struct {
	Limit  int         // groups that are listed
	Least  int         // persons that each number must be about; 0 shows all
	Hidden SmallGroups // because of Least
}

// Refuse returns an error for something that could be about few persons, or nil if nothing has to be hidden.
func (g *Guard) Refuse(what, instead string) error {
	if g.Least == 0 {
		return nil
	}
	return Errorf(ErrHidden, "you do not see numbers about fewer than %d people, and %s could be one; %s", g.Least, what, instead)
}

// TooFew reports whether numbers about so many persons are hidden.
func (g *Guard) TooFew(persons int) bool { return persons < g.Least }

// ListGroups divides groups, which are sorted, into those that the result lists and those that are "other".
func ListGroups[G any](g *Guard, groups []G, persons func(G) int) (listed, rest []G) {
	limit := min(len(groups), g.Limit)
	listed, rest = groups[:limit], groups[limit:]
	if g.Least == 0 || len(groups) == 0 {
		return listed, rest
	}
	isSmall := func(group G) bool { return g.TooFew(persons(group)) }
	var small []G
	for _, group := range listed {
		if isSmall(group) {
			small = append(small, group)
		}
	}
	listed = slices.DeleteFunc(slices.Clone(listed), isSmall)
	rest = slices.Concat(small, rest)
	isAlone := len(rest) > 0 && !slices.ContainsFunc(rest, func(group G) bool { return !isSmall(group) })
	if isAlone && len(listed) > 0 {
		next := 0
		for i := range listed {
			if persons(listed[i]) <= persons(listed[next]) {
				next = i
			}
		}
		rest = append(rest, listed[next])
		small = append(small, listed[next])
		listed = slices.Delete(listed, next, next+1)
	}
	g.Hidden.Groups += len(small)
	return listed, rest
}

// Figure is a number of a result that can be hidden.
type Figure struct {
	Persons int // behind it
	Hide    func()
	Hidden  bool
}

// HideFigures hides what is about too few persons. The figures of a line add up to one that is known, from this result or another:
// if the hidden ones were still about too few, that would tell. So the smallest of the others is hidden, too.
func (g *Guard) HideFigures(lines ...[]*Figure) {
	hide := func(f *Figure) {
		if !f.Hidden {
			f.Hidden = true
			f.Hide()
		}
	}
	for _, line := range lines {
		for _, f := range line {
			if g.TooFew(f.Persons) {
				hide(f)
			}
		}
	}
	for _, line := range lines {
		var smallest *Figure // of those that are shown
		isHiding, isCovered := false, false
		for _, f := range line {
			switch {
			case f.Hidden:
				isHiding = true
				isCovered = isCovered || !g.TooFew(f.Persons)
			case smallest == nil || f.Persons < smallest.Persons:
				smallest = f
			}
		}
		if isHiding && !isCovered && smallest != nil {
			hide(smallest)
		}
	}
}

// LinesOf returns the lines of a table: its rows and columns. Rows can have different lengths.
func LinesOf(rows [][]*Figure) [][]*Figure {
	lines := slices.Clone(rows)
	for column := 0; ; column++ {
		var line []*Figure
		for _, row := range rows {
			if column < len(row) {
				line = append(line, row[column])
			}
		}
		if line == nil {
			return lines
		}
		lines = append(lines, line)
	}
}

// CountFigure is a number of persons. It becomes 0, and null in JSON: in is what has the number, and at its place there.
func CountFigure(n *int, in *HiddenNumbers, at int) *Figure {
	return &Figure{Persons: *n, Hide: func() {
		*n = 0
		in.Add(at)
	}}
}

// minCover is how large the rest of a sum must be to conceal a part of it, as a share of that part.
const minCover = 0.1

// Contributors returns how many persons are behind a sum, given what each of them adds to it. It reorders and changes parts.
//
// Having a value is not enough: a factor that is 0 or tiny for all others leaves the value of one person. So the largest parts
// count up to the first one that all smaller ones together cannot conceal. This is the p% rule of statistical disclosure
// control, applied to any number of persons.
func Contributors(parts []float64) int {
	for i, part := range parts {
		parts[i] = math.Abs(part)
	}
	slices.Sort(parts)
	persons, smaller := 0, 0.0
	for i, part := range parts {
		if smaller < minCover*part {
			persons = len(parts) - i
		}
		smaller += part
	}
	return persons
}

// Parts has what each person adds to a sum, by ordinal. The zero value is empty.
type Parts map[uint32]float64

// Add adds to the part of a person.
func (p *Parts) Add(memory *budget.Account, person uint32, v float64) {
	const mapBytes, partBytes = 512, 128 // with the copies that merging makes
	if *p == nil {
		memory.Reserve(mapBytes, budget.Values)
		*p = Parts{}
	}
	before := len(*p)
	(*p)[person] += v
	memory.Reserve(partBytes*(len(*p)-before), budget.Values)
}

// Merge adds other parts.
func (p *Parts) Merge(o Parts) {
	for person, v := range o {
		p.Add(nil, person, v)
	}
}

// Persons returns the Contributors.
func (p Parts) Persons() int { return Contributors(slices.Collect(maps.Values(p))) }
