package table

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

type retentionAnswer struct {
	Every   string            `json:"every"`
	Columns []string          `json:"columns"`
	Average []number          `json:"average"`
	Change  []number          `json:"change"`
	Cohorts []retentionCohort `json:"cohorts"`
	By      []string          `json:"by"`
	Groups  []struct {
		group
		Cohorts []retentionCohort `json:"cohorts"`
	} `json:"groups"`
	Previous *struct {
		timeRange
		Average []number `json:"average"`
	} `json:"previous"`
}

// column returns the heading of a column.
func (r *retentionAnswer) column(k int) string {
	if k < len(r.Columns) {
		return Printable(r.Columns[k])
	}
	return strconv.Itoa(k)
}

type retentionCohort struct {
	T        string   `json:"t"`
	Size     number   `json:"size"`
	Retained []number `json:"retained"`
	Values   []number `json:"values"`
	// InProgress tells that the period of the last number is not over.
	InProgress bool `json:"in_progress"`
}

// maxPeriods is the number of periods in a table; CSV has all.
const maxPeriods = 14

// retentionTables shows a heat map with a line per cohort and a column per period, and the average of each group
// of a breakdown.
func retentionTables(answer []byte) ([]Table, error) {
	var r retentionAnswer
	if err := json.Unmarshal(answer, &r); err != nil {
		return nil, err
	}
	keys := len(r.By)
	for i := range r.Groups {
		keys = max(keys, len(r.Groups[i].Key))
	}
	fields := fieldNames(r.By, keys)
	facts := Table{Columns: onlyFor(Programs, append(append(left(fields...), left("t")...),
		right("size", "period", "retained")...))}
	hasValues := slices.ContainsFunc(r.Cohorts, func(c retentionCohort) bool { return c.Values != nil })
	if hasValues {
		facts.Columns = append(facts.Columns, onlyFor(Programs, right("value"))...)
	}
	tables := []Table{r.picture(withoutEmptyStart(r.Cohorts))}
	if r.Previous != nil {
		tables = append(tables, r.compared())
	}
	if hasValues {
		tables = append(tables, r.values())
	}
	if len(r.Groups) == 0 {
		facts.Rows = r.facts(nil, nil, r.Cohorts)
	}
	if len(r.Groups) > 0 {
		tables = append(tables, r.byGroup(fields))
	}
	for i := range r.Groups {
		g := &r.Groups[i]
		facts.Rows = r.facts(facts.Rows, g.cells(keys), g.Cohorts)
	}
	return append(tables, facts), nil
}

// byGroup shows the average of each group.
func (r *retentionAnswer) byGroup(fields []string) Table {
	columns := 0
	for _, c := range r.Cohorts {
		columns = max(columns, min(len(c.Retained), maxPeriods))
	}
	names := []string{"size"}
	for k := range columns {
		names = append(names, r.column(k))
	}
	s := Table{
		Title:   "Average by group; --format csv shows each cohort",
		Columns: onlyFor(People, append(left(fields...), right(names...)...)),
	}
	for i := range r.Groups {
		g := &r.Groups[i]
		size := 0.0
		for _, c := range g.Cohorts {
			size += c.Size.value()
		}
		row := append(g.cells(len(fields)), shown(Decimals(size)))
		for k := range columns {
			share, ok := averageOf(g.Cohorts, k)
			if !ok {
				row = append(row, Cell{})
				continue
			}
			row = append(row, Cell{Show: wholePercent(share), Heat: share})
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// averageOf returns the share of people who came back in a column, over all cohorts for which it is over.
func averageOf(cohorts []retentionCohort, column int) (share float64, ok bool) {
	size, retained := 0.0, 0.0
	for _, c := range cohorts {
		over := len(c.Retained)
		if c.InProgress {
			over--
		}
		if column < over && c.Retained[column] != "" {
			size += c.Size.value()
			retained += c.Retained[column].value()
		}
	}
	return retained / max(size, 1), size > 0
}

func wholePercent(share float64) string { return strconv.FormatFloat(100*share, 'f', 0, 64) + "%" }

// withoutEmptyStart leaves out the cohorts before the first person.
func withoutEmptyStart(cohorts []retentionCohort) []retentionCohort {
	first := slices.IndexFunc(cohorts, func(c retentionCohort) bool { return c.Size.value() > 0 })
	return cohorts[max(first, 0):]
}

func (r *retentionAnswer) picture(cohorts []retentionCohort) Table {
	periods := 0
	for _, c := range cohorts {
		periods = max(periods, len(c.Retained))
	}
	names := make([]string, 0, maxPeriods)
	for k := range min(periods, maxPeriods) {
		names = append(names, r.column(k))
	}
	first := r.Every
	if first == "" {
		first = "cohort"
	}
	picture := Table{Columns: onlyFor(People,
		append(left(Printable(first)), right(append([]string{"size"}, names...)...)...))}
	inProgress := false
	for _, c := range cohorts {
		row := append(make([]Cell, 0, len(names)+2), timeCell(c.T), c.Size.cell())
		for k := range names {
			if k >= len(c.Retained) || c.Retained[k] == "" || c.Size.value() == 0 {
				row = append(row, Cell{})
				continue
			}
			share := c.Retained[k].value() / c.Size.value()
			text := wholePercent(share)
			if c.InProgress && k == len(c.Retained)-1 {
				text += "*"
				inProgress = true
			}
			row = append(row, Cell{Show: text, Heat: share})
		}
		picture.Rows = append(picture.Rows, row)
	}
	if len(cohorts) > 1 && len(r.Average) > 0 {
		picture.Rows = append(picture.Rows, r.shares("average", r.Average, len(names)))
	}
	var notes []string
	if periods > maxPeriods {
		notes = append(notes, "the first "+strconv.Itoa(maxPeriods)+" of "+strconv.Itoa(periods)+
			" periods; --format csv shows all")
	}
	if inProgress {
		notes = append(notes, "* in progress")
	}
	picture.Title = strings.Join(notes, "; ")
	return picture
}

// shares returns a row with a share for each column.
func (r *retentionAnswer) shares(name string, shares []number, n int) []Cell {
	row := make([]Cell, n+2)
	row[0] = shown(name)
	for k := range min(n, len(shares)) {
		if shares[k] != "" {
			row[k+2] = shown(wholePercent(shares[k].value()))
		}
	}
	return row
}

// compared shows the averages beside those of the previous range.
func (r *retentionAnswer) compared() Table {
	n := min(len(r.Average), maxPeriods)
	var names []string
	for k := range n {
		names = append(names, r.column(k))
	}
	s := Table{Title: "Average, " + r.Previous.heading(), Columns: onlyFor(People, append(left("", ""), right(names...)...))}
	s.Rows = [][]Cell{r.shares("now", r.Average, n), r.shares("previous", r.Previous.Average, n)}
	change := make([]Cell, n+2)
	change[0] = shown("change")
	for k := range min(n, len(r.Change)) {
		change[k+2] = changeCell(r.Change[k])
	}
	s.Rows = append(s.Rows, change)
	return s
}

// values shows the sums of a field, and what that is for each member of the cohort.
func (r *retentionAnswer) values() Table {
	columns := 0
	for _, c := range r.Cohorts {
		columns = max(columns, min(len(c.Values), maxPeriods))
	}
	var names []string
	for k := range columns {
		names = append(names, r.column(k))
	}
	s := Table{Title: "Value per person of the cohort", Columns: onlyFor(People, append(left(Printable(r.Every)),
		right(append([]string{"size"}, names...)...)...))}
	for _, c := range withoutEmptyStart(r.Cohorts) {
		row := append(make([]Cell, 0, columns+2), timeCell(c.T), c.Size.cell())
		for k := range columns {
			if k >= len(c.Values) || c.Size.value() == 0 {
				row = append(row, Cell{})
				continue
			}
			row = append(row, shown(Decimals(c.Values[k].value()/c.Size.value())))
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// facts appends a row per cohort and period.
func (r *retentionAnswer) facts(rows [][]Cell, key []Cell, cohorts []retentionCohort) [][]Cell {
	for _, c := range cohorts {
		for k, n := range c.Retained {
			row := append(key[:len(key):len(key)], Cell{Raw: c.T}, Cell{Raw: string(c.Size)},
				Cell{Raw: r.column(k)}, Cell{Raw: string(n)})
			if k < len(c.Values) {
				row = append(row, Cell{Raw: string(c.Values[k])})
			}
			rows = append(rows, row)
		}
	}
	return rows
}
