package render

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

// experimentSheets shows a table of the variants for each goal. CSV has the fields of the result.
func experimentSheets(answer []byte) ([]sheet, error) {
	var e struct {
		goalFigures
		Query      resolved      `json:"query"`
		Goals      []goalFigures `json:"goals"`
		Guardrails []goalFigures `json:"guardrails"`
		SRM        number        `json:"srm_p_value"`
		Multiple   number        `json:"multiple_variants"`
	}
	if err := json.Unmarshal(answer, &e); err != nil {
		return nil, err
	}
	sheets, err := plainSheets(answer)
	if err != nil {
		return nil, err
	}
	for i := range sheets {
		onlyIn(CSV, sheets[i].columns)
	}
	goals := e.Goals
	if len(goals) == 0 {
		goals = []goalFigures{e.goalFigures}
	}
	for i := range goals {
		sheets = append(sheets, goals[i].sheet())
	}
	for i := range e.Guardrails {
		sheets = append(sheets, e.Guardrails[i].sheet())
	}
	distribution := "p-value of an even distribution"
	if e.Query.Experiment != nil && len(e.Query.Experiment.Split) > 0 {
		distribution = "p-value of the distribution in `split`"
	}
	checks := sheet{columns: onlyIn(Table, append(left("check"), right("result")...))}
	checks.rows = append(checks.rows,
		[]cell{shown("users who saw several variants, left out"), e.Multiple.cell()},
		[]cell{shown(distribution), e.SRM.cell()})
	return append(sheets, checks), nil
}

func (g *goalFigures) sheet() sheet {
	hasValue, hasAdjusted := false, false
	for i := range g.Variants {
		hasValue = hasValue || g.Variants[i].ValuePerUser != nil
		hasAdjusted = hasAdjusted || g.Variants[i].Adjusted != nil
	}
	title := g.Goal
	if g.MustNot != "" {
		title = "guardrail: " + g.Goal + ", must not " + g.MustNot
	}
	s := sheet{title: title, columns: append(left("variant"), right("users")...)}
	if g.Cap != nil {
		s.title += " = " + g.Cap.cell().show
	}
	if !hasValue {
		s.columns = append(s.columns, right("converted")...)
	}
	s.columns = append(s.columns, right("rate")...)
	if hasValue {
		s.columns = append(s.columns, right("per user")...)
	}
	s.columns = append(s.columns, right("lift", "95 % interval", "p-value")...)
	if hasAdjusted {
		s.columns = append(s.columns, right("adjusted")...)
	}
	if g.MustNot != "" {
		s.columns = append(s.columns, left("")...)
	} else {
		s.columns = append(s.columns, right("to win")...)
	}
	s.columns = onlyIn(Table, s.columns)
	for i := range g.Variants {
		v := &g.Variants[i]
		name := v.Name.cell()
		if v.Control && name.show != "control" {
			name.show += " (control)"
		}
		row := []cell{name, v.Users.cell()}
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
			interval = shown(v.LiftCI[0].percent().show + " to " + v.LiftCI[1].percent().show)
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
		s.rows = append(s.rows, append(row, last))
	}
	return s
}
