package sessions

import "spoor/engine/query/result"

// MarshalJSON implements json.Marshaler.
func (p Point) MarshalJSON() ([]byte, error) {
	type point Point
	if p.hidden == 0 {
		return result.Encode(point(p))
	}
	return result.Encode(struct {
		point
		Sessions *int `json:"sessions"`
		Users    *int `json:"users"`
	}{point: point(p)})
}

// Hide implements kinds.Hider.
func (x *plan) Hide(a *Result) (isVisible bool) {
	x.hideSessionNumbers(&a.SessionsTotals, a.Points, a.Groups, x.BegunPoints(len(a.Points)))
	if a.Previous != nil {
		x.hideSessionNumbers(&a.Previous.SessionsTotals, a.Previous.Points, a.Previous.Groups, len(a.Previous.Points))
	}
	return a.Users > 0
}

// hideSessionNumbers first hides sessions of too few persons, and then conversions of too few.
func (x *plan) hideSessionNumbers(total *SessionsTotals, points []Point, groups []Group, periods int) {
	for _, figureOf := range []func(*SessionsTotals) *result.Figure{usersFigure, buyersFigure} {
		row := func(points []Point) (row []*result.Figure) {
			for i := range points[:min(periods, len(points))] {
				f := figureOf(&points[i].SessionsTotals)
				hide := f.Hide
				f.Hide = func() {
					hide()
					if points[i].Users == 0 {
						points[i].hidden.Add(0)
					}
				}
				row = append(row, f)
			}
			return row
		}
		x.HideFigures([]*result.Figure{figureOf(total)}, row(points))
		var sums []*result.Figure
		var table [][]*result.Figure
		for i := range groups {
			sums = append(sums, figureOf(&groups[i].SessionsTotals))
			table = append(table, row(groups[i].Points))
		}
		x.HideFigures(append(result.LinesOf(table), sums)...)
	}
	hideOthers := func(t *SessionsTotals) {
		if x.TooFew(t.others) {
			t.AllSessions = nil
			t.Share = nil
		}
	}
	hideOthers(total)
	for i := range points {
		hideOthers(&points[i].SessionsTotals)
	}
	for i := range groups {
		hideOthers(&groups[i].SessionsTotals)
		for k := range groups[i].Points {
			hideOthers(&groups[i].Points[k].SessionsTotals)
		}
	}
}

func usersFigure(t *SessionsTotals) *result.Figure {
	return &result.Figure{Persons: t.Users, Hide: func() { *t = SessionsTotals{} }}
}

// buyersFigure stands for the conversions and their value.
func buyersFigure(t *SessionsTotals) *result.Figure {
	return &result.Figure{Persons: t.buyers, Hidden: t.Conversions == nil, Hide: func() {
		t.Conversions = nil
		t.ConversionRate = nil
		t.Value = nil
		t.ValuePerSession = nil
	}}
}

// buyers returns how many persons are behind the conversions and their value.
func (x *plan) buyers(values result.Parts) int {
	if x.Query.Sessions.Value == nil {
		return len(values)
	}
	return values.Persons()
}
