package table

import (
	"encoding/json"
	"fmt"
	"strconv"
)

type funnelAnswer struct {
	Totals bool          `json:"totals"`
	Steps  []funnelStep  `json:"steps"`
	Open   int64         `json:"open"`
	By     []string      `json:"by"`
	Groups []funnelGroup `json:"groups"`
	Points []funnelPoint `json:"points"`
	// Previous is the funnel of the range that the query compares with.
	Previous *struct {
		timeRange
		Steps []funnelStep `json:"steps"`
	} `json:"previous"`
}

type funnelStep struct {
	Event          string `json:"event"`
	Users          number `json:"users"`
	Conversion     number `json:"conversion"`
	StepConversion number `json:"step_conversion"`
	Median         number `json:"median_seconds"`

	UsersChange      number `json:"users_change"`
	ConversionChange number `json:"conversion_change"`
}

type funnelGroup struct {
	group
	Steps []funnelStep `json:"steps"`
}

type funnelPoint struct {
	period
	Steps []funnelStep `json:"steps"`
}

// funnelTables shows the funnel with the drop-off at each step, and a line for each group and
// period. In CSV everything is in one table.
func funnelTables(answer []byte) ([]Table, error) {
	var f funnelAnswer
	if err := json.Unmarshal(answer, &f); err != nil {
		return nil, err
	}
	keys := len(f.By)
	for i := range f.Groups {
		keys = max(keys, len(f.Groups[i].Key))
	}
	fields := fieldNames(f.By, keys)

	tables := []Table{f.picture()}
	if len(f.Groups) > 0 {
		s := Table{Columns: onlyFor(People, append(left(fields...), f.stepColumns()...))}
		for i := range f.Groups {
			g := &f.Groups[i]
			s.Rows = append(s.Rows, append(g.cells(keys), stepCells(g.Steps, len(f.Steps))...))
		}
		tables = append(tables, s)
	}
	if len(f.Points) > 0 {
		s := Table{Columns: onlyFor(People, append(left("t"), f.stepColumns()...))}
		for _, p := range f.Points {
			s.Rows = append(s.Rows, append([]Cell{p.startCell()}, stepCells(p.Steps, len(f.Steps))...))
		}
		tables = append(tables, s)
	}
	return append(tables, f.facts(fields)), nil
}

// counted is what the numbers of the steps are.
func (f *funnelAnswer) counted() string {
	if f.Totals {
		return "attempts"
	}
	return "users"
}

func (f *funnelAnswer) picture() Table {
	s := Table{Columns: onlyFor(People, append(append(left("#", "step"),
		right(f.counted(), "of all", "of step", "lost", "median")...), left("")...))}
	if f.Open > 0 {
		s.Title = fmt.Sprintf("In progress: %s (can still complete the funnel)", Count(f.Open))
	}
	if f.Previous != nil {
		return f.compared(s.Title)
	}
	var before number
	for i, step := range f.Steps {
		lost := ""
		if gone := before.value() - step.Users.value(); i > 0 && gone > 0 {
			lost = "-" + Count(int64(gone))
		}
		before = step.Users
		s.Rows = append(s.Rows, []Cell{
			shown(strconv.Itoa(i + 1)), same(step.Event), step.Users.cell(), step.Conversion.percent(),
			step.StepConversion.percent(), shown(lost), step.Median.duration(),
			barCell(step.Conversion.value(), barCells),
		})
	}
	return s
}

// compared shows the funnel beside that of the previous range.
func (f *funnelAnswer) compared(title string) Table {
	s := Table{Title: f.Previous.heading(), Columns: onlyFor(People, append(left("#", "step"),
		right(f.counted(), "previous", "change", "of all", "previous", "change")...))}
	if title != "" {
		s.Title = title + "; " + s.Title
	}
	for i, step := range f.Steps {
		row := []Cell{
			shown(strconv.Itoa(i + 1)), same(step.Event), step.Users.cell(),
			{},
			changeCell(step.UsersChange),
			step.Conversion.percent(),
			{},
			changeCell(step.ConversionChange),
		}
		if i < len(f.Previous.Steps) {
			row[3] = f.Previous.Steps[i].Users.cell()
			row[6] = f.Previous.Steps[i].Conversion.percent()
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// maxStepNames is the width of all step names together that fits above the columns of a funnel in a single row.
const maxStepNames = 50

// stepColumns returns the columns of a funnel in a single row.
func (f *funnelAnswer) stepColumns() []Column {
	var names []string
	width := 0
	for _, step := range f.Steps {
		names = append(names, Printable(step.Event))
		width += len(step.Event)
	}
	if width > maxStepNames { // the first table has the names
		for i := range names {
			names[i] = "step " + strconv.Itoa(i+1)
		}
	}
	return append(right(append(names, "of all", "median")...), left("")...)
}

func stepCells(steps []funnelStep, n int) []Cell {
	row := make([]Cell, n+3)
	for i := range min(n, len(steps)) {
		row[i] = steps[i].Users.cell()
	}
	if len(steps) == n && n > 0 {
		row[n] = steps[n-1].Conversion.percent()
		row[n+1] = steps[n-1].Median.duration()
		row[n+2] = barCell(steps[n-1].Conversion.value(), barCells/2)
	}
	return row
}

// facts returns a row per step, group and period, for programs.
func (f *funnelAnswer) facts(fields []string) Table {
	columns := append(left(fields...), left("t")...)
	columns = append(append(append(columns, right("step")...), left("event")...),
		right("users", "conversion", "step_conversion", "median_seconds")...)
	s := Table{Columns: onlyFor(Programs, columns)}
	add := func(key []Cell, t string, steps []funnelStep) {
		for i, step := range steps {
			row := append(key[:len(key):len(key)], Cell{Raw: t}, Cell{Raw: strconv.Itoa(i + 1)}, same(step.Event),
				step.Users.cell(), step.Conversion.cell(), step.StepConversion.cell(), step.Median.cell())
			s.Rows = append(s.Rows, row)
		}
	}
	if len(f.Groups) == 0 && len(f.Points) == 0 {
		add(nil, "", f.Steps)
	}
	for i := range f.Groups {
		add(f.Groups[i].cells(len(fields)), "", f.Groups[i].Steps)
	}
	for _, p := range f.Points {
		add(make([]Cell, len(fields)), p.T, p.Steps)
	}
	return s
}
