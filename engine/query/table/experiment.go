package table

import "encoding/json"

type variantFigures struct {
	Name         value     `json:"name"`
	Control      bool      `json:"control"`
	Users        number    `json:"users"`
	Converted    number    `json:"converted"`
	Rate         number    `json:"rate"`
	ValuePerUser *number   `json:"value_per_user"` // nil for a goal without a value
	Lift         number    `json:"lift"`
	LiftCI       [2]number `json:"lift_ci"`
	PValue       number    `json:"p_value"`
	Adjusted     *number   `json:"adjusted_p_value"`
	ChanceToWin  number    `json:"chance_to_win"`
	Harmed       bool      `json:"harmed"` // of a guardrail
}

type goalFigures struct {
	Goal     string           `json:"goal"`
	Cap      *number          `json:"value_cap"`
	Variants []variantFigures `json:"variants"`
	// MustNot is "rise" or "fall" for a guardrail.
	MustNot string `json:"must_not"`
}

// experimentTables shows a table of the variants for each goal. CSV has the fields of the result.
func experimentTables(answer []byte) ([]Table, error) {
	var e struct {
		goalFigures
		Query      Query         `json:"query"`
		Goals      []goalFigures `json:"goals"`
		Guardrails []goalFigures `json:"guardrails"`
		SRM        number        `json:"srm_p_value"`
		Multiple   number        `json:"multiple_variants"`
	}
	if err := json.Unmarshal(answer, &e); err != nil {
		return nil, err
	}
	tables, err := plainTables(answer)
	if err != nil {
		return nil, err
	}
	for i := range tables {
		onlyFor(Programs, tables[i].Columns)
	}
	goals := e.Goals
	if len(goals) == 0 {
		goals = []goalFigures{e.goalFigures}
	}
	for i := range goals {
		tables = append(tables, goals[i].table())
	}
	for i := range e.Guardrails {
		tables = append(tables, e.Guardrails[i].table())
	}
	checks := Table{Columns: onlyFor(People, append(left("check"), right("result")...))}
	checks.Rows = append(checks.Rows,
		[]Cell{shown("users who saw several variants, left out"), e.Multiple.cell()},
		[]Cell{shown("p-value of the sample ratio"), e.SRM.cell()})
	return append(tables, checks), nil
}

func (g *goalFigures) table() Table {
	hasValue, hasAdjusted := false, false
	for i := range g.Variants {
		hasValue = hasValue || g.Variants[i].ValuePerUser != nil
		hasAdjusted = hasAdjusted || g.Variants[i].Adjusted != nil
	}
	title := g.Goal
	if g.MustNot != "" {
		title = "guardrail: " + g.Goal + ", must not " + g.MustNot
	}
	s := Table{Title: title, Columns: append(left("variant"), right("users")...)}
	if g.Cap != nil {
		s.Title += " = " + g.Cap.cell().Show
	}
	if !hasValue {
		s.Columns = append(s.Columns, right("converted")...)
	}
	s.Columns = append(s.Columns, right("rate")...)
	if hasValue {
		s.Columns = append(s.Columns, right("per user")...)
	}
	s.Columns = append(s.Columns, right("lift", "95 % interval", "p-value")...)
	if hasAdjusted {
		s.Columns = append(s.Columns, right("adjusted")...)
	}
	if g.MustNot != "" {
		s.Columns = append(s.Columns, left("")...)
	} else {
		s.Columns = append(s.Columns, right("to win")...)
	}
	s.Columns = onlyFor(People, s.Columns)
	for i := range g.Variants {
		v := &g.Variants[i]
		name := v.Name.cell()
		if v.Control && name.Show != "control" {
			name.Show += " (control)"
		}
		row := []Cell{name, v.Users.cell()}
		if !hasValue {
			row = append(row, v.Converted.cell())
		}
		row = append(row, v.Rate.percent())
		optional := func(n *number, has bool) {
			switch {
			case has && n == nil:
				row = append(row, shown("–"))
			case has:
				row = append(row, n.cell())
			}
		}
		optional(v.ValuePerUser, hasValue)
		interval := shown("–")
		if v.LiftCI[0] != "" {
			interval = shown(v.LiftCI[0].percent().Show + " to " + v.LiftCI[1].percent().Show)
		}
		row = append(row, v.Lift.percent(), interval, v.PValue.cell())
		optional(v.Adjusted, hasAdjusted)
		last := v.ChanceToWin.percent()
		if g.MustNot != "" {
			last = shown(map[bool]string{true: "harmed", false: "ok"}[v.Harmed])
			if v.Control {
				last = shown("")
			}
		}
		s.Rows = append(s.Rows, append(row, last))
	}
	return s
}
