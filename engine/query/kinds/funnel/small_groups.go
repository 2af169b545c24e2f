package funnel

import (
	"slices"

	"spoor/engine/query/result"
	"spoor/engine/value"
)

// MarshalJSON implements json.Marshaler.
func (s Step) MarshalJSON() ([]byte, error) {
	type step Step
	if s.hidden == 0 {
		return result.Encode(step(s))
	}
	return result.Encode(struct {
		step
		Users          *int     `json:"users"`
		Conversion     *float64 `json:"conversion"`
		StepConversion *float64 `json:"step_conversion"`
	}{step(s), result.Shown(s.hidden, 0, s.Users), result.Shown(s.hidden, 1, s.Conversion), result.Shown(s.hidden, 2, s.StepConversion)})
}

// Hide implements kinds.Hider.
func (x *plan) Hide(a *Result) (isVisible bool) {
	x.hideFunnelNumbers(&a.FunnelNumbers, x.BegunPoints(len(a.Points)))
	if a.Previous != nil {
		x.hideFunnelNumbers(&a.Previous.FunnelNumbers, len(a.Previous.Points))
		// Changes are shares of the earlier numbers, so they would tell them.
		hideStepChanges(a.Previous.Steps, a.Steps)
		for i := range a.Groups {
			earlier := slices.IndexFunc(a.Previous.Groups, func(g Group) bool {
				return !g.Other && !a.Groups[i].Other && value.CompareKeys(g.Key, a.Groups[i].Key) == 0
			})
			if earlier >= 0 {
				hideStepChanges(a.Previous.Groups[earlier].Steps, a.Groups[i].Steps)
			}
		}
	}
	return a.Steps[0].Users > 0
}

// hideFunnelNumbers hides numbers of steps. Only the first periods have begun.
func (x *plan) hideFunnelNumbers(a *FunnelNumbers, periods int) {
	a.TimeToConvert = nil // its longest times are those of single persons
	all := [][]Step{a.Steps}
	figureOf := func(step *Step) *result.Figure { return result.CountFigure(&step.Users, &step.hidden, 0) }
	for s := range a.Steps {
		row := func(points []Point) (row []*result.Figure) {
			for i := range points[:min(periods, len(points))] {
				all = append(all, points[i].Steps)
				row = append(row, figureOf(&points[i].Steps[s]))
			}
			return row
		}
		x.HideFigures([]*result.Figure{figureOf(&a.Steps[s])}, row(a.Points))
		var groups []*result.Figure
		var table [][]*result.Figure
		for i := range a.Groups {
			all = append(all, a.Groups[i].Steps)
			groups = append(groups, figureOf(&a.Groups[i].Steps[s]))
			table = append(table, row(a.Groups[i].Points))
		}
		x.HideFigures(append(result.LinesOf(table), groups)...)
	}
	for _, steps := range all {
		x.hideShares(steps)
	}
	if x.TooFew(a.Open) || a.Steps[len(a.Steps)-1].hidden != 0 { // all but those who are open could have converted
		a.Open = 0
	}
}

// hideShares hides the shares and times of hidden steps, and shares of them.
func (x *plan) hideShares(steps []Step) {
	before := 0 // the last required step
	for s := range steps {
		step := &steps[s]
		isHidden := step.hidden.Has(0)
		if isHidden {
			step.MedianSeconds = nil
		}
		if isHidden || steps[0].hidden.Has(0) {
			step.Conversion = 0
			step.hidden.Add(1)
		}
		if isHidden || steps[before].hidden.Has(0) {
			step.StepConversion = 0
			step.hidden.Add(2)
		}
		if !x.Query.Funnel.Steps[s].Optional {
			before = s
		}
	}
}

func hideStepChanges(before, after []Step) {
	for i := range after {
		if before[i].Users == 0 || after[i].Users == 0 || before[0].Users == 0 || after[0].Users == 0 {
			after[i].UsersChange = nil
			after[i].ConversionChange = nil
		}
	}
}
