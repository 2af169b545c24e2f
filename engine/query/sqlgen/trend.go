package sqlgen

import (
	"fmt"
	"slices"
	"strings"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
)

// trend writes a trend: it marks the events that each measure counts, finds their group and period, and adds up.
type trend struct {
	*writer
	measures []*measure
	timeline *parser.Timeline
	ranges   []parser.Span // of the query and, with `compare`, the one before
	periods  []Period
	windows  []parser.Window
}

// measure is a measure with its columns.
type measure struct {
	*parser.Measure
	is     string // tells whether it counts an event; "true" if it counts all
	number string // its number of an event
	name   string // in the result
	window int
}

func (w *writer) trend() string {
	t := &trend{writer: w, timeline: w.q.Timeline(w.now), periods: (&Translation{Query: w.q, From: w.from, To: w.to}).Periods()}
	t.ranges = []parser.Span{t.timeline.Range}
	if w.q.Comparison != nil {
		t.ranges = append(t.ranges, t.timeline.Compared)
	}
	for i := range w.q.Trend.Series {
		for k := range w.q.Trend.Series[i].Measures {
			t.addMeasure(&w.q.Trend.Series[i].Measures[k])
		}
	}
	w.overlapping = t.overlaps()
	if len(t.ranges) > 1 {
		for _, p := range t.periods {
			w.counterparts = append(w.counterparts, !t.window(parser.Window{}, 1, p).IsEmpty())
		}
	}
	var totals, own []*measure
	for _, m := range t.measures {
		if m.Total && len(w.q.By) > 0 {
			totals = append(totals, m)
		} else {
			own = append(own, m)
		}
	}
	numbers := t.numbers(own, true)
	if len(totals) > 0 {
		keys := w.keys
		numbers = t.withTotals(numbers, t.numbers(totals, false))
		w.keys = keys
	}
	return t.series(numbers, w.keyColumns())
}

func (t *trend) addMeasure(m *parser.Measure) {
	i := slices.Index(t.windows, m.Window)
	if i < 0 {
		i = len(t.windows)
		t.windows = append(t.windows, m.Window)
	}
	t.measures = append(t.measures, &measure{Measure: m, name: fmt.Sprint("m", len(t.measures)+1), window: i})
}

// overlaps reports whether an event can be in several periods.
func (t *trend) overlaps() bool {
	return len(t.ranges) > 1 || slices.ContainsFunc(t.windows, func(w parser.Window) bool { return w != parser.Window{} })
}

// numbers adds a step with the values of measures by period and group.
func (t *trend) numbers(measures []*measure, byGroup bool) (name string) {
	var selections, selected, flags []string
	for _, m := range measures {
		selection := t.selection(&m.Of)
		selected = append(selected, selection)
		i := slices.Index(selections, selection)
		if i < 0 {
			i = len(selections)
			selections = append(selections, selection)
			flags = append(flags, fmt.Sprintf("%s AS is_%d", selection, i+1))
		}
		m.is = fmt.Sprint("is_", i+1)
	}
	if len(selections) == 1 {
		flags = nil
		for _, m := range measures {
			m.is = "true"
		}
	}
	var chosenBy []string // a window can begin before the range
	for i, m := range measures {
		reaches := make([]string, len(t.ranges))
		for r := range t.ranges {
			reach := t.reachOf(r, m)
			t.reach.include(reach.From, reach.To)
			reaches[r] = between("t", reach.From, reach.To)
		}
		chosen := both(either(reaches...), selected[i])
		if !slices.Contains(chosenBy, chosen) {
			chosenBy = append(chosenBy, chosen)
		}
	}
	from, where := t.events, []string{either(chosenBy...)}
	list := t.list(measures, byGroup)
	if list != nil {
		if len(selections) > 1 {
			panic(refuse("members of lists in a trend of several events"))
		}
		from, where = t.eachKept(list, &measures[0].Of, where...), nil
	}
	by, groups := []string(nil), []string(nil)
	if byGroup {
		by, groups = t.by(), t.keyNames()
	}
	columns := []string{t.person, "t", "received", t.d.name("eventId"), t.d.name("eventName")}
	columns = append(append(columns, flags...), by...)
	for _, m := range measures {
		if m.Agg == aggregate.Distinct {
			m.number = "value_" + m.name
			columns = append(columns, as(t.keyOf(&m.Field).column, m.number))
		} else if input := m.Input(); input != nil {
			m.number = "value_" + m.name
			columns = append(columns, as(t.measured(input), m.number))
		}
	}
	t.member = ""
	chosen := t.step("chosen", "", table{columns: columns, from: from, where: where})
	if list != nil { // what is not about members counts once in each event and group
		partition := append([]string{t.d.name("eventId")}, t.byNames()...)
		if !byGroup {
			partition = partition[:1]
		}
		chosen = t.step("events_with_members", "", table{
			columns: []string{"*", "row_number() OVER (PARTITION BY " + strings.Join(partition, ", ") + " ORDER BY t) AS nth_member"}, from: chosen,
		})
		for _, m := range measures {
			if m.Input() == nil || inList(m.Input()) == nil {
				m.is = "nth_member = 1"
			}
		}
	}
	if byGroup && len(t.q.By) > 0 {
		sizes := make([]string, len(t.ranges))
		for r := range t.ranges {
			var counts []string
			for _, m := range measures {
				condition := m.is
				if list != nil {
					condition = "nth_member = 1"
				}
				if t.overlaps() {
					reach := t.reachOf(r, m)
					condition = both(condition, between("t", reach.From, reach.To))
				}
				counts = append(counts, counted(condition))
			}
			sizes[r] = strings.Join(counts, " + ")
		}
		chosen = t.grouped(chosen, t.q.Limit, sizes...)
		if list != nil { // "other" has the members of several groups
			chosen = t.step("events_in_groups", "", table{
				columns: []string{"*", "row_number() OVER (PARTITION BY " + t.d.name("eventId") + ", place ORDER BY t) AS nth_in_group"}, from: chosen,
			})
			for _, m := range measures {
				m.is = strings.Replace(m.is, "nth_member", "nth_in_group", 1)
			}
		}
	}
	placed, keys := t.placed(chosen)
	keys = append(keys, groups...)
	counts := table{columns: slices.Clone(keys), from: placed, groupBy: keys}
	var parts []string
	for _, m := range measures {
		if m.PerUser == nil && m.Agg != aggregate.Mode {
			counts.columns = append(counts.columns, t.aggregate(m.Agg, m.Percentile, t.counts(m), m.number)+" AS "+m.name)
			continue
		}
		parts = append(parts, t.part(m, placed, keys))
	}
	if len(keys) == 0 && len(counts.columns) == 0 {
		counts.columns = []string{"count(*) AS events"}
	}
	base := t.step("numbers", "", counts)
	if len(parts) == 0 {
		return base
	}
	joined := table{from: base + " AS n"}
	for _, column := range counts.columns {
		if _, name, ok := strings.Cut(column, " AS "); ok {
			column = name
		}
		column = column[strings.LastIndexByte(column, ' ')+1:]
		joined.columns = append(joined.columns, "n."+column+" AS "+column)
	}
	for _, part := range parts {
		same := make([]string, len(keys))
		for k, key := range keys {
			same[k] = t.d.nullSafe("n."+key, part+"."+key)
		}
		if len(keys) == 0 {
			same = []string{"1 = 1"}
		}
		joined.from += "\nLEFT JOIN " + part + " ON " + strings.Join(same, " AND ")
	}
	for _, m := range measures {
		switch {
		case m.PerUser != nil && m.Agg == aggregate.Sum:
			joined.columns = append(joined.columns, "coalesce("+m.name+", 0) AS "+m.name)
		case m.PerUser != nil || m.Agg == aggregate.Mode:
			joined.columns = append(joined.columns, m.name)
		}
	}
	return t.step("all_numbers", "", joined)
}

// list returns a field of the members of a list that the measures or groups are about; nil for none.
func (t *trend) list(measures []*measure, byGroup bool) *parser.Field {
	for _, m := range measures {
		if f := inList(m.Input()); f != nil {
			if m.TakesOneEvent() {
				panic(refuse("`first` and `last` of the members of a list"))
			}
			return f
		}
	}
	for i := range t.q.By {
		if f := inList(&t.q.By[i].Field); f != nil && byGroup {
			return f
		}
	}
	return nil
}

// counts is the condition for events that a measure counts in a period.
func (t *trend) counts(m *measure) string {
	if !t.overlaps() {
		return m.is
	}
	return both(m.is, inWindow(m.window))
}

// inWindow is the condition for the events in a window of their period.
func inWindow(i int) string {
	return fmt.Sprintf("t >= begin_%d AND t < until_%[1]d", i+1)
}

// placed adds the period of each event. keys are the columns that name it.
func (t *trend) placed(from string) (name string, keys []string) {
	if !t.overlaps() {
		if !t.isDivided() {
			return from, nil
		}
		return t.step("placed", "", table{
			columns: []string{"*", t.calendar(0, t.periods).number("t") + " AS period"}, from: from,
		}), []string{"period"}
	}
	columns := []string{"side", "period"}
	for i := range t.windows {
		columns = append(columns, fmt.Sprint("begin_", i+1), fmt.Sprint("until_", i+1))
	}
	var rows [][]int64
	for r := range t.ranges {
		for k, p := range t.periods {
			row := []int64{int64(r), int64(k)}
			for _, window := range t.windows {
				in := t.window(window, r, p)
				row = append(row, in.From, in.To)
			}
			rows = append(rows, row)
		}
		if len(t.ranges) > 1 { // the whole range
			row := []int64{int64(r), -1}
			for range t.windows {
				row = append(row, t.ranges[r].From, t.ranges[r].To)
			}
			rows = append(rows, row)
		}
	}
	begins := make([]string, len(t.windows))
	for i := range begins {
		begins[i] = inWindow(i)
	}
	return t.step("placed", "each event in each window that it belongs to", table{
		columns: []string{"*"}, from: from + "\nCROSS JOIN " + t.d.rows("windows", columns, rows), where: []string{either(begins...)},
	}), []string{"side", "period"}
}

// aggregate returns one number of the events, or the persons, for which a condition is true.
func (w *writer) aggregate(agg aggregate.Func, percentile float64, condition, number string) string {
	of := when(condition, number)
	switch agg {
	case aggregate.Count:
		return counted(condition)
	case aggregate.Users:
		return "count(DISTINCT " + when(condition, w.person) + ")"
	case aggregate.PerUser:
		return w.quotient(counted(condition), "count(DISTINCT "+when(condition, w.person)+")")
	case aggregate.Distinct:
		return "count(DISTINCT " + of + ")"
	case aggregate.Sum:
		return "coalesce(sum(" + of + "), 0)"
	case aggregate.Avg:
		return "avg(" + of + ")"
	case aggregate.Min:
		return "min(" + of + ")"
	case aggregate.Max:
		return "max(" + of + ")"
	case aggregate.Median:
		return fmt.Sprintf(w.quantile, of, "0.5")
	case aggregate.Percentile:
		return fmt.Sprintf(w.quantile, of, fmt.Sprint(percentile/100))
	case aggregate.Stddev:
		return fmt.Sprintf(w.deviation, of)
	}
	if agg.Input() != aggregate.TimedNumbers {
		panic(refuse("the aggregate `%s`", agg))
	}
	w.caveat = tiedEvents
	order := []string{"t", w.d.name("eventName"), "substr(person, 3)", "received", w.d.name("eventId")}
	if agg == aggregate.Last {
		return fmt.Sprintf(w.lastBy, of, list(order))
	}
	return fmt.Sprintf(w.firstBy, of, list(order))
}

func (w *writer) quotient(a, b string) string {
	return "CAST(" + a + " AS " + w.number + ") / nullif(" + b + ", 0)"
}

// part adds a step for a measure that first needs a number of each person, or the frequency of each number.
func (t *trend) part(m *measure, from string, keys []string) string {
	condition, number := t.counts(m), m.number
	columns := slices.Clone(keys)
	if m.PerUser != nil {
		value := t.aggregate(m.PerUser.Agg, 0, "true", m.number)
		if m.PerUser.Agg == aggregate.Sum { // a person without a number has no sum
			value = "sum(" + m.number + ")"
		}
		person := append(slices.Clone(keys), t.person)
		from = t.step("per_person", "", table{columns: append(slices.Clone(person), value+" AS v"), from: from, where: []string{condition}, groupBy: person})
		condition, number = "true", "v"
	}
	if m.Agg != aggregate.Mode {
		return t.step("part", "", table{columns: append(columns, t.aggregate(m.Agg, m.Percentile, condition, number)+" AS "+m.name), from: from, groupBy: keys})
	}
	values := append(slices.Clone(keys), number)
	times := t.step("frequencies", "", table{
		columns: append(slices.Clone(values), "count(*) AS times"), from: from, where: []string{condition, number + " IS NOT NULL"}, groupBy: values,
	})
	return t.step("part", "", table{
		columns: append(columns, fmt.Sprintf(t.lastBy, number, "times, -"+number)+" AS "+m.name), from: times, groupBy: keys,
	})
}

// series returns the rows of the result: period, group and a column for each series.
func (t *trend) series(from string, keys []string) string {
	columns, order := []string{}, []string{}
	switch {
	case len(t.ranges) > 1:
		order = append(order, "side", "period")
		columns = append(columns, "side", "period")
	case t.isDivided():
		order = append(order, "period")
		columns = append(columns, t.calendar(0, t.periods).start("period")+" AS period_start")
	}
	if len(keys) > 0 {
		order = append([]string{"place"}, order...)
	}
	columns = append(columns, keys...)
	next := 0
	for i := range t.q.Trend.Series {
		s := &t.q.Trend.Series[i]
		label := s.Label()
		if s.Name == "" && !s.Measures[0].Of.IsAny() {
			label += " of " + s.Measures[0].Of.Label()
		}
		columns = append(columns, t.formula(s, &s.Formula, next)+" AS "+t.d.name(t.label(label)))
		next += len(s.Measures)
	}
	return table{columns: columns, from: from, orderBy: order}.String()
}

func (t *trend) formula(s *parser.Series, f *parser.Formula, first int) string {
	switch f.Op {
	case parser.OpMeasure:
		name := t.measures[first+f.Measure].name
		if s.Only() != nil {
			return name
		}
		return "CAST(" + name + " AS " + t.number + ")"
	case parser.OpNumber:
		return t.d.float(f.Number)
	case parser.OpDivide:
		return t.formula(s, f.Left, first) + " / nullif(" + t.formula(s, f.Right, first) + ", 0)"
	}
	symbol := map[parser.Op]string{parser.OpAdd: "+", parser.OpSubtract: "-", parser.OpMultiply: "*"}[f.Op]
	return "(" + t.formula(s, f.Left, first) + " " + symbol + " " + t.formula(s, f.Right, first) + ")"
}

// withTotals puts the numbers of everybody beside those of each group, also where a group has none in a period.
func (t *trend) withTotals(own, totals string) string {
	var periods []string
	if len(t.ranges) > 1 {
		periods = append(periods, "side")
	}
	if t.overlaps() || t.isDivided() {
		periods = append(periods, "period")
	}
	one := append([]string{"1 AS one"}, periods...)
	all := t.step("periods", "", table{columns: one, distinct: true, from: inner(union{{columns: one, from: own}, {columns: one, from: totals}}) + " AS p"})
	groups := t.step("listed", "", table{columns: t.keyNames(), distinct: true, from: own})
	var columns []string
	for _, name := range periods {
		columns = append(columns, "p."+name+" AS "+name)
	}
	for _, name := range t.keyNames() {
		columns = append(columns, "g."+name+" AS "+name)
	}
	with := func(name string, keys ...string) string {
		same := []string{"1 = 1"}
		for _, key := range keys {
			from := "p."
			if key == "place" {
				from = "g."
			}
			same = append(same, name+"."+key+" = "+from+key)
		}
		return fmt.Sprintf("\nLEFT JOIN %s ON %s", name, strings.Join(same, " AND "))
	}
	for _, m := range t.measures {
		column := m.name
		if m.PerUser == nil && (m.Agg == aggregate.Count || m.Agg == aggregate.Users || m.Agg == aggregate.Distinct) || m.Agg == aggregate.Sum {
			column = "coalesce(" + m.name + ", 0)"
		}
		columns = append(columns, as(column, m.name))
	}
	from := all + " AS p\nCROSS JOIN " + groups + " AS g" + with(own, append(periods, "place")...) + with(totals, periods...)
	return t.step("with_totals", "", table{columns: columns, from: from})
}

// window returns the time of the events that count for a period, in the range of the query or, for r = 1, in the compared one.
func (t *trend) window(w parser.Window, r int, period Period) parser.Span {
	if r == 1 {
		return t.timeline.ComparedWindow(parser.Span(period), w)
	}
	return t.timeline.Window(parser.Span(period), w)
}

// reachOf is the time of the events that a measure counts in a range.
func (t *trend) reachOf(r int, m *measure) parser.Span {
	in := t.ranges[r]
	for _, p := range t.periods {
		in.From = min(in.From, t.window(m.Window, r, p).From)
	}
	return in
}
