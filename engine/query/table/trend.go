package table

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

type trendAnswer struct {
	Query  Query         `json:"query"`
	By     []string      `json:"by"`
	Series []trendSeries `json:"series"`
	// Previous is the range that the query compares with.
	Previous *timeRange `json:"previous"`
}

type timeRange struct {
	From string `json:"from"`
	To   string `json:"to"`
}

type trendSeries struct {
	group
	Measure string `json:"measure"`
	Event   string `json:"event"`
	Points  []struct {
		period
		Value    number `json:"value"`
		Previous number `json:"previous"`
	} `json:"points"`
	Total         number `json:"total"`
	PreviousTotal number `json:"previous_total"`
	Change        number `json:"change"`
}

// maxColumns is the maximum number of series in columns. More series get a line each.
const maxColumns = 6

// trendTables shows one series as bars over time, a few as columns, and more as a line with a
// sparkline each. With a comparison, several series are always lines.
func trendTables(answer []byte) ([]Table, error) {
	var t trendAnswer
	if err := json.Unmarshal(answer, &t); err != nil {
		return nil, err
	}
	keys := len(t.By)
	for i := range t.Series {
		keys = max(keys, len(t.Series[i].Key))
	}
	fields := fieldNames(t.By, keys)

	picture := t.lines(fields)
	n := len(t.Series)
	switch {
	case t.Previous != nil && n == 1:
		picture = t.compared()
	case t.Previous == nil && n > 0 && len(t.By) == 0 && len(t.Series[0].Points) == 1 && t.Query.Every.IsZero():
		picture = t.values()
	case t.Previous == nil && n > 0 && len(t.By) > 0 && len(t.Series[0].Points) == 1 && t.aligned():
		picture = t.byGroup(fields)
	case t.Previous == nil && n > 0 && n <= maxColumns && t.aligned():
		picture = t.sideBySide()
	}
	return []Table{picture, t.facts(fields)}, nil
}

// values shows the numbers of the whole time range, with a line for each measure.
func (t *trendAnswer) values() Table {
	heading := t.heading()
	s := Table{Title: heading, Columns: onlyFor(People, append(left("measure"), right("value")...))}
	for i := range t.Series {
		name := Printable(t.Series[i].Measure)
		if heading == "" && t.Series[i].Event != "" {
			name += " of " + Printable(t.Series[i].Event)
		}
		s.Rows = append(s.Rows, []Cell{shown(name), t.Series[i].Points[0].Value.cell()})
	}
	return s
}

// byGroup shows a single period, with a line for each group and a column for each measure.
func (t *trendAnswer) byGroup(fields []string) Table {
	type measure struct{ name, event string }
	var measures []measure
	rowOf := map[string]int{}
	var groups []int // the first series of each
	for i := range t.Series {
		s := &t.Series[i]
		if m := (measure{s.Measure, s.Event}); !slices.Contains(measures, m) {
			measures = append(measures, m)
		}
		if _, ok := rowOf[s.name()]; !ok {
			rowOf[s.name()] = len(groups)
			groups = append(groups, i)
		}
	}
	heading := t.heading()
	names := make([]string, len(measures))
	for i, m := range measures {
		names[i] = Printable(m.name)
		if heading == "" && m.event != "" {
			names[i] += " of " + Printable(m.event)
		}
	}
	columns := append(left(fields...), right(names...)...)
	if len(measures) == 1 {
		columns = append(columns, left("")...)
	}
	out := Table{Title: heading, Columns: onlyFor(People, columns), Rows: make([][]Cell, len(groups))}
	top := 0.0
	for i := range t.Series {
		top = max(top, t.Series[i].Points[0].Value.value())
	}
	for row, first := range groups {
		out.Rows[row] = append(t.Series[first].cells(len(fields)), make([]Cell, len(measures))...)
	}
	for i := range t.Series {
		s := &t.Series[i]
		row := rowOf[s.name()]
		value := s.Points[0].Value
		out.Rows[row][len(fields)+slices.Index(measures, measure{s.Measure, s.Event})] = value.cell()
		if len(measures) == 1 {
			out.Rows[row] = append(out.Rows[row], barCell(value.value()/top, barCells))
		}
	}
	return out
}

// aligned reports whether all series have the same periods.
func (t *trendAnswer) aligned() bool {
	for _, s := range t.Series[1:] {
		if len(s.Points) != len(t.Series[0].Points) {
			return false
		}
		for i := range s.Points {
			if s.Points[i].T != t.Series[0].Points[i].T {
				return false
			}
		}
	}
	return true
}

func (s *trendSeries) title(single bool) string {
	name := s.name()
	if name == "" {
		return Printable(s.Measure)
	}
	if single {
		return name
	}
	return name + " " + Printable(s.Measure)
}

func (t *trendAnswer) sideBySide() Table {
	single := true
	for i := range t.Series {
		single = single && t.Series[i].Measure == t.Series[0].Measure
	}
	names := make([]string, len(t.Series))
	top := 0.0
	for i := range t.Series {
		names[i] = t.Series[i].title(single)
		for _, p := range t.Series[i].Points {
			top = max(top, p.Value.value())
		}
	}
	columns := append(left("t"), right(names...)...)
	if len(t.Series) == 1 {
		columns = append(columns, left("")...)
	}
	s := Table{Title: t.heading(), Columns: onlyFor(People, columns)}
	for i, p := range t.Series[0].Points {
		row := []Cell{p.startCell()}
		for j := range t.Series {
			row = append(row, t.Series[j].Points[i].Value.cell())
		}
		if len(t.Series) == 1 {
			row = append(row, barCell(p.Value.value()/top, barCells))
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// compared shows one series beside its values in the previous range.
func (t *trendAnswer) compared() Table {
	series := &t.Series[0]
	top := 0.0
	for _, p := range series.Points {
		top = max(top, p.Value.value())
	}
	columns := append(left("t"), right(series.title(true), "previous", "change")...)
	title := t.Previous.heading()
	if event := t.heading(); event != "" {
		title = event + ", " + title
	}
	s := Table{Title: title, Columns: onlyFor(People, append(columns, left("")...))}
	for _, p := range series.Points {
		s.Rows = append(s.Rows, []Cell{
			p.startCell(), p.Value.cell(), p.Previous.cell(), changeCell(changeOf(p.Previous, p.Value)),
			barCell(p.Value.value()/top, barCells),
		})
	}
	if len(series.Points) > 1 {
		s.Rows = append(s.Rows, []Cell{
			shown("total"), series.Total.cell(), series.PreviousTotal.cell(), changeCell(series.Change), {},
		})
	}
	return s
}

// heading names the range that a query compares with.
func (r *timeRange) heading() string {
	minute := func(text string) string {
		if at, err := time.Parse(time.RFC3339Nano, text); err == nil {
			text = at.Truncate(time.Minute).Format(time.RFC3339)
		}
		return Moment(text)
	}
	return "compared with " + minute(r.From) + " to " + minute(r.To)
}

// changeOf returns the change between two values as a share of the first; "" if it is not defined.
func changeOf(before, after number) number {
	if before == "" || after == "" || before.value() == 0 {
		return ""
	}
	change := (after.value() - before.value()) / math.Abs(before.value())
	return number(strconv.FormatFloat(change, 'g', -1, 64))
}

// changeCell formats a change with its sign.
func changeCell(change number) Cell {
	c := change.percent()
	if change.value() > 0 {
		c.Show = "+" + c.Show
	}
	return c
}

// heading returns the event name if all series share it.
func (t *trendAnswer) heading() string {
	event := t.Series[0].Event
	for i := range t.Series {
		if t.Series[i].Event != event {
			return ""
		}
	}
	return Printable(event)
}

// sparkCells is the width of a sparkline.
const sparkCells = 30

func (t *trendAnswer) lines(fields []string) Table {
	first := &trendSeries{}
	if len(t.Series) > 0 {
		first = &t.Series[0]
	}
	differs := func(other func(s trendSeries) bool) bool { return slices.ContainsFunc(t.Series, other) }
	severalMeasures := differs(func(s trendSeries) bool { return s.Measure != first.Measure })
	severalEvents := differs(func(s trendSeries) bool { return s.Event != first.Event })
	severalPoints := differs(func(s trendSeries) bool { return len(s.Points) > 1 })

	showMeasure := severalMeasures || len(fields) == 0

	var columns []Column
	var shared []string // by all series
	if showMeasure {
		columns = left("measure")
	} else {
		shared = append(shared, first.Measure)
	}
	if severalEvents {
		columns = append(columns, left("event")...)
	} else if first.Event != "" {
		shared = append(shared, first.Event)
	}
	var notes []string
	if len(shared) > 0 {
		notes = append(notes, Printable(strings.Join(shared, " of ")))
	}
	numbers := right("least", "most", "last")
	if t.Previous != nil {
		numbers = right("total", "previous", "change")
		notes = append(notes, t.Previous.heading())
	}
	columns = append(columns, left(fields...)...)
	if severalPoints {
		columns = append(columns, left("")...)
	}
	s := Table{Title: strings.Join(notes, ", "), Columns: onlyFor(People, append(columns, numbers...))}
	for i := range t.Series {
		series := &t.Series[i]
		var row []Cell
		if showMeasure {
			row = append(row, same(series.Measure))
		}
		if severalEvents {
			row = append(row, same(series.Event))
		}
		row = append(row, series.cells(len(fields))...)
		var least, most, last number
		var values []float64
		for _, p := range series.Points {
			if p.Value != "" && (least == "" || p.Value.value() < least.value()) {
				least = p.Value
			}
			if p.Value != "" && (most == "" || p.Value.value() > most.value()) {
				most = p.Value
			}
			last = p.Value
			values = append(values, p.Value.value())
		}
		if severalPoints {
			row = append(row, shown(sparkline(values, sparkCells)))
		}
		if t.Previous != nil {
			row = append(row, series.Total.cell(), series.PreviousTotal.cell(), changeCell(series.Change))
		} else {
			row = append(row, least.cell(), most.cell(), last.cell())
		}
		s.Rows = append(s.Rows, row)
	}
	return s
}

// facts returns a row per series and period, for programs.
func (t *trendAnswer) facts(fields []string) Table {
	columns := append(left("t", "measure", "event"), append(left(fields...), right("value")...)...)
	if t.Previous != nil {
		columns = append(columns, right("previous")...)
	}
	s := Table{Columns: onlyFor(Programs, columns)}
	for i := range t.Series {
		series := &t.Series[i]
		for _, p := range series.Points {
			row := append([]Cell{{Raw: p.T}, same(series.Measure), same(series.Event)}, series.cells(len(fields))...)
			row = append(row, p.Value.cell())
			if t.Previous != nil {
				row = append(row, p.Previous.cell())
			}
			s.Rows = append(s.Rows, row)
		}
	}
	return s
}
