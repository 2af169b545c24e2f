package retention

import (
	"slices"

	"spoor/engine/query/result"
)

// MarshalJSON implements json.Marshaler.
func (c Cohort) MarshalJSON() ([]byte, error) {
	type cohort Cohort
	if c.hidden == 0 {
		return result.Encode(cohort(c))
	}
	retained := make([]*int, len(c.Retained))
	for k := range retained {
		retained[k] = result.Shown(c.hidden, k+1, c.Retained[k])
	}
	return result.Encode(struct {
		cohort
		Size     *int   `json:"size"`
		Retained []*int `json:"retained"`
	}{cohort(c), result.Shown(c.hidden, 0, c.Size), retained})
}

// hideRetention removes small numbers. The average is calculated from what is left.
func (x *plan) hideRetention(a *RetentionNumbers) {
	if x.Least == 0 {
		return
	}
	for p := range a.Cohorts {
		x.hideCohorts([]*Cohort{&a.Cohorts[p]})
		var groups []*Cohort
		for g := range a.Groups {
			groups = append(groups, &a.Groups[g].Cohorts[p])
		}
		x.hideCohorts(groups)
	}
}

// hideCohorts hides numbers of cohorts of the same period, which together are all persons of it.
func (x *plan) hideCohorts(cohorts []*Cohort) {
	var sizes []*result.Figure
	columns := 0
	for _, c := range cohorts {
		sizes = append(sizes, result.CountFigure(&c.Size, &c.hidden, 0))
		columns = max(columns, len(c.Retained))
	}
	x.HideFigures(sizes)
	for k := range columns {
		var line []*result.Figure
		for _, c := range cohorts {
			if k >= len(c.Retained) {
				continue
			}
			f := result.CountFigure(&c.Retained[k], &c.hidden, k+1)
			if f.Hidden = c.hidden.Has(0); f.Hidden {
				f.Hide()
			}
			line = append(line, f)
		}
		x.HideFigures(line)
	}
}

// Hide implements kinds.Hider. Finish has hidden the numbers already, because the average depends on them.
func (x *plan) Hide(a *Result) (isVisible bool) {
	return slices.ContainsFunc(a.Cohorts, func(c Cohort) bool { return c.Size > 0 })
}
