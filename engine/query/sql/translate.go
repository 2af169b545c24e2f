package sql

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
)

// translation writes a query of the query language as SQL.
type translation struct {
	q        *parser.Query
	now      time.Time
	from, to string // the time range
	// horizon is where the range ends for the last step of a funnel.
	horizon string
}

// Translate returns SQL for the tables of this package that means the same as a query. It is written to be read and
// changed. The numbers are equal as long as each property has values of one type. Relative times are relative to now.
func Translate(q *parser.Query, now time.Time) (string, error) {
	from, to := q.Times(now)
	t := &translation{q: q, now: now, from: literalTime(from), to: literalTime(to)}
	if q.Kind == parser.KindFunnel {
		t.horizon = literalTime(to + q.Funnel.Within + 1)
	}
	if q.Counting != nil || q.Comparison != nil || q.User != "" || q.After != "" {
		return "", t.refuse("`counting`, `compare`, `user` and `after`")
	}
	text, err := t.statement()
	if err != nil {
		return "", err
	}
	return text + "\n", nil
}

func (t *translation) refuse(what string) error {
	return errorf("%s cannot be written as short SQL; run the query itself, or start from the examples in docs/guides/sql.md",
		what)
}

func (t *translation) statement() (string, error) {
	if len(t.q.By) > 0 && t.q.Kind != parser.KindTrend {
		return "", t.refuse("this breakdown")
	}
	switch t.q.Kind {
	case parser.KindTrend:
		return t.trend()
	case parser.KindTop:
		return t.top()
	case parser.KindEvents:
		return t.events()
	case parser.KindUsers:
		return t.users(&t.q.Users.Of, t.q.Users)
	case parser.KindSessions:
		return t.sessions()
	case parser.KindRetention:
		return t.retention()
	case parser.KindFunnel:
		return t.funnel()
	}
	return "", t.refuse("a query of kind " + t.q.Kind.String())
}

func literalTime(micros int64) string {
	at := time.UnixMicro(micros).UTC()
	if at.Equal(at.Truncate(24 * time.Hour)) {
		return "'" + at.Format(time.DateOnly) + "'"
	}
	return "'" + at.Format(timeLayout) + "'"
}

func literalText(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// rows returns the conditions for events of a selection in the time range.
func (t *translation) rows(of *parser.EventSel, more ...string) (string, error) {
	conditions := []string{"timestamp >= " + t.from, "timestamp < " + t.to}
	selected, err := t.selection(of)
	if err != nil {
		return "", err
	}
	if selected != "" {
		conditions = append([]string{selected}, conditions...)
	}
	common, err := t.condition(t.q.Where)
	if err != nil {
		return "", err
	}
	if common != "" {
		conditions = append(conditions, common)
	}
	return strings.Join(append(conditions, more...), " and "), nil
}

// selection returns the condition for some events; "" for all.
func (t *translation) selection(of *parser.EventSel) (string, error) {
	known := parser.EventSel{At: of.At, Alternatives: of.Alternatives, Where: of.Where}
	if !reflect.DeepEqual(*of, known) {
		return "", t.refuse("`first time`")
	}
	var alternatives []string
	for i := range of.Alternatives {
		condition, err := t.condition(of.Predicate(i))
		if err != nil {
			return "", err
		}
		name := "event = " + literalText(of.Alternatives[i].Name)
		switch {
		case of.Alternatives[i].Any && condition == "":
			return "", nil
		case of.Alternatives[i].Any:
			name = condition
		case condition != "":
			name += " and " + condition
		}
		alternatives = append(alternatives, name)
	}
	if len(alternatives) == 1 {
		return alternatives[0], nil
	}
	return "(" + strings.Join(alternatives, " or ") + ")", nil
}

var plainName = regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)

var columnOfScope = map[parser.Scope]string{
	parser.ScopeUserID: "user_id", parser.ScopeAnonymousID: "anonymous_id", parser.ScopeEventName: "event",
	parser.ScopeSource: "source", parser.ScopeTimestamp: "timestamp", parser.ScopeReceivedAt: "received_at",
}

// column returns the column of a field.
func (t *translation) column(f *parser.Field) (string, error) {
	if column := columnOfScope[f.Scope]; column != "" && f.String() == f.Scope.String() {
		return column, nil
	}
	if plain := parser.NewField(f.Scope, f.Keys...); len(f.Keys) == 0 || f.String() != plain.String() {
		return "", t.refuse("the field " + f.String())
	}
	keys := slices.Clone(f.Keys)
	for i, key := range keys {
		if strings.ContainsAny(key, `.\`) {
			return "", t.refuse("the field " + f.String())
		}
		if !plainName.MatchString(key) {
			keys[i] = quoteName(key)
		}
	}
	return f.Scope.String() + "." + strings.Join(keys, "."), nil
}

// condition returns an expression that is true or false, never NULL; "" for no condition.
func (t *translation) condition(e parser.Expr) (string, error) {
	switch e := e.(type) {
	case nil:
		return "", nil
	case *parser.And:
		return t.joined(e.Terms, " and ")
	case *parser.Or:
		return t.joined(e.Terms, " or ")
	case *parser.Not:
		term, err := t.condition(e.Term)
		return "(" + term + ") is not true", err
	case *parser.Exists:
		column, err := t.column(&e.Field)
		if e.Missing {
			return column + " is null", err
		}
		return column + " is not null", err
	case *parser.Compare:
		return t.compare(e)
	case *parser.In:
		column, err := t.column(&e.Field)
		if err != nil {
			return "", err
		}
		values := make([]string, len(e.Values))
		for i := range e.Values {
			if values[i], err = t.literal(&e.Values[i]); err != nil {
				return "", err
			}
		}
		in := column + " in (" + strings.Join(values, ", ") + ")"
		if e.Negated {
			in = "(" + in + ") is not true"
		}
		return in, nil
	case *parser.Match:
		return t.match(e)
	case *parser.InCohort:
		if e.Users == nil {
			return "", t.refuse("a saved cohort")
		}
		users, err := Translate(e.Users, t.now)
		not := ""
		if e.Negated {
			not = "not "
		}
		return "person " + not + "in (" + strings.TrimSpace(users) + ")", err
	}
	return "", t.refuse("this condition")
}

func (t *translation) joined(terms []parser.Expr, by string) (string, error) {
	out := make([]string, len(terms))
	for i, term := range terms {
		var err error
		if out[i], err = t.condition(term); err != nil {
			return "", err
		}
	}
	return "(" + strings.Join(out, by) + ")", nil
}

func (t *translation) literal(v *parser.Literal) (string, error) {
	switch v.Kind {
	case parser.LitString:
		return literalText(v.Text), nil
	case parser.LitNumber:
		return v.Text, nil
	case parser.LitBool:
		return fmt.Sprint(v.Bool), nil
	case parser.LitTime:
		return literalTime(v.Time.Resolve(t.q.Location())), nil
	}
	return "", t.refuse("a comparison with null")
}

func (t *translation) compare(e *parser.Compare) (string, error) {
	column, err := t.column(&e.Field)
	if err != nil {
		return "", err
	}
	value, err := t.literal(&e.Value)
	if err != nil {
		return "", err
	}
	isOrder := e.Op != parser.Equal && e.Op != parser.NotEqual
	if isOrder && e.Value.Kind == parser.LitString {
		return "", t.refuse("the order of texts")
	}
	if e.Op == parser.NotEqual { // includes missing values
		return column + " is not " + value, nil
	}
	return column + " " + e.Op.String() + " " + value, nil
}

func (t *translation) match(e *parser.Match) (string, error) {
	column, err := t.column(&e.Field)
	text := literalText(e.Text)
	switch {
	case err != nil:
		return "", err
	case e.IgnoreCase:
		return "", t.refuse("`ignoring case`")
	case e.Op == parser.Contains:
		return "instr(" + column + ", " + text + ") > 0", nil
	case e.Op == parser.StartsWith:
		return fmt.Sprintf("substr(%s, 1, %d) = %s", column, len([]rune(e.Text)), text), nil
	case e.Op == parser.EndsWith && e.Text != "":
		return fmt.Sprintf("substr(%s, -%d) = %s", column, len([]rune(e.Text)), text), nil
	case e.Op == parser.Matches:
		return column + " regexp " + text, nil
	}
	return "", t.refuse("this condition")
}

// period returns the beginning of the period of a time.
func (t *translation) period(column string) (string, error) {
	if t.q.Every.Unit == parser.UnitDuration || t.q.Every.FromSunday {
		return "", t.refuse("a period of " + t.q.Every.String())
	}
	zone := ""
	if t.q.TZ != parser.DefaultTZ {
		zone = ", " + literalText(t.q.TZ)
	}
	return fmt.Sprintf("date_trunc('%s', %s%s)", t.q.Every, column, zone), nil
}

func (t *translation) trend() (string, error) {
	trend := t.q.Trend
	if !reflect.DeepEqual(*trend, parser.Trend{Series: trend.Series}) {
		return "", t.refuse("this trend")
	}
	var columns, groups []string
	if !t.q.Every.IsZero() {
		period, err := t.period("timestamp")
		if err != nil {
			return "", err
		}
		columns = append(columns, period+" as period")
	}
	for i := range t.q.By {
		column, err := t.column(&t.q.By[i].Field)
		if err != nil {
			return "", err
		}
		columns = append(columns, column)
	}
	for i := range columns {
		groups = append(groups, fmt.Sprint(i+1))
	}
	of := &trend.Series[0].Measures[0].Of
	isSame := true
	for i := range trend.Series {
		for m := range trend.Series[i].Measures {
			isSame = isSame && trend.Series[i].Measures[m].Of.Label() == of.Label()
		}
	}
	where := of
	if !isSame {
		where = &parser.EventSel{Alternatives: []parser.EventMatch{{Any: true}}}
	}
	for i := range trend.Series {
		s := &trend.Series[i]
		value, err := t.formula(s, &s.Formula, isSame)
		if err != nil {
			return "", err
		}
		columns = append(columns, value+" as "+quoteName(s.Label()))
	}
	conditions, err := t.rows(where)
	if err != nil {
		return "", err
	}
	text := "select " + strings.Join(columns, ", ") + "\nfrom events\nwhere " + conditions
	if len(groups) > 0 {
		list := strings.Join(groups, ", ")
		text += "\ngroup by " + list + "\norder by " + list
	}
	return text, nil
}

func (t *translation) formula(s *parser.Series, f *parser.Formula, isSame bool) (string, error) {
	switch f.Op {
	case parser.OpNumber:
		return fmt.Sprint(f.Number), nil
	case parser.OpMeasure:
		return t.measure(&s.Measures[f.Measure], isSame)
	}
	left, err := t.formula(s, f.Left, isSame)
	if err != nil {
		return "", err
	}
	right, err := t.formula(s, f.Right, isSame)
	if err != nil {
		return "", err
	}
	switch f.Op {
	case parser.OpAdd:
		return "(" + left + " + " + right + ")", nil
	case parser.OpSubtract:
		return "(" + left + " - " + right + ")", nil
	case parser.OpMultiply:
		return left + " * " + right, nil
	case parser.OpDivide:
		return "(1.0 * " + left + " / (" + right + "))", nil // dividing by 0 gives NULL
	}
	return "", t.refuse("this formula")
}

func (t *translation) measure(m *parser.Measure, isSame bool) (string, error) {
	known := parser.Measure{At: m.At, Agg: m.Agg, Field: m.Field, Percentile: m.Percentile, Of: m.Of}
	if !reflect.DeepEqual(*m, known) {
		return "", t.refuse("a value per user, `rolling` and `cumulative`")
	}
	filter := ""
	if !isSame {
		selected, err := t.selection(&m.Of)
		if err != nil {
			return "", err
		}
		if selected != "" {
			filter = " filter (where " + selected + ")"
		}
	}
	column := ""
	if m.Agg.HasField() {
		var err error
		if column, err = t.column(&m.Field); err != nil {
			return "", err
		}
	}
	switch m.Agg {
	case aggregate.Count:
		return "count(*)" + filter, nil
	case aggregate.Users:
		return "count(distinct person)" + filter, nil
	case aggregate.PerUser:
		return "(1.0 * count(*)" + filter + " / count(distinct person)" + filter + ")", nil
	case aggregate.Sum:
		return "coalesce(sum(" + column + ")" + filter + ", 0)", nil
	case aggregate.Avg, aggregate.Min, aggregate.Max, aggregate.Median:
		return map[aggregate.Func]string{
			aggregate.Avg: "avg", aggregate.Min: "min", aggregate.Max: "max", aggregate.Median: "median",
		}[m.Agg] + "(" + column + ")" + filter, nil
	case aggregate.Percentile:
		return fmt.Sprintf("percentile_cont(%s, %g)%s", column, m.Percentile/100, filter), nil
	case aggregate.Stddev:
		return "stddev_samp(" + column + ")" + filter, nil
	case aggregate.Distinct:
		return "count(distinct " + column + ")" + filter, nil
	}
	return "", t.refuse("this measure")
}

func (t *translation) top() (string, error) {
	column, err := t.column(&t.q.Top.Field)
	if err != nil {
		return "", err
	}
	conditions, err := t.rows(&t.q.Top.Of, column+" is not null")
	return fmt.Sprintf("select %s as value, count(*) as count, count(distinct person) as users\nfrom events\nwhere %s\ngroup by value\norder by count desc, value\nlimit %d",
		column, conditions, t.q.Limit), err
}

func (t *translation) events() (string, error) {
	conditions, err := t.rows(&t.q.Events.Of)
	order := "timestamp"
	if t.q.Newest {
		order += " desc"
	}
	return fmt.Sprintf("select *\nfrom events\nwhere %s\norder by %s\nlimit %d", conditions, order, t.q.Limit), err
}

// users returns a statement for the people who did something so many times.
func (t *translation) users(of *parser.EventSel, users *parser.Users) (string, error) {
	if users.Bound != parser.AtLeast {
		return "", t.refuse("`at most` and `exactly`")
	}
	conditions, err := t.rows(of)
	if err != nil {
		return "", err
	}
	text := "select person\nfrom events\nwhere " + conditions + "\ngroup by person"
	if users.Times > 1 {
		text += fmt.Sprintf("\nhaving count(*) >= %d", users.Times)
	}
	return text, nil
}

func (t *translation) sessions() (string, error) {
	known := parser.Sessions{Gap: parser.DefaultGap}
	if t.q.Where != nil || !reflect.DeepEqual(*t.q.Sessions, known) {
		return "", t.refuse("sessions with a condition, `gap` or `max`")
	}
	columns := "count(*) as sessions, count(distinct person) as users, avg(duration) as mean_duration_seconds, median(duration) as median_duration_seconds, avg(events) as mean_events, avg(events = 1) as bounce_rate"
	end := ""
	if !t.q.Every.IsZero() {
		period, err := t.period("started_at")
		if err != nil {
			return "", err
		}
		columns = period + " as period, " + columns
		end = "\ngroup by period\norder by period"
	}
	return "select " + columns + "\nfrom sessions\nwhere started_at >= " + t.from + " and started_at < " + t.to + end, nil
}

func (t *translation) retention() (string, error) {
	r := t.q.Retention
	days := map[parser.Unit]int{parser.UnitDay: 1, parser.UnitWeek: 7}[t.q.Every.Unit]
	known := parser.Retention{Start: r.Start, Return: r.Return, Periods: r.Periods, Times: 1}
	if days == 0 || !reflect.DeepEqual(*r, known) {
		return "", t.refuse("retention with more than two events and days or weeks")
	}
	period, err := t.period("timestamp")
	if err != nil {
		return "", err
	}
	starts, err := t.rows(&r.Start)
	if err != nil {
		return "", err
	}
	returns, err := t.selection(&r.Return)
	if err != nil {
		return "", err
	}
	common, err := t.condition(t.q.Where)
	if err != nil {
		return "", err
	}
	later := []string{"timestamp >= " + t.from}
	for _, condition := range []string{returns, common} {
		if condition != "" {
			later = append(later, condition)
		}
	}
	return fmt.Sprintf(`with starts as (
  select distinct person, %[1]s as cohort from events where %[2]s
), returns as (
  select distinct person, %[1]s as period from events where %[3]s
)
select cohort, (julianday(period) - julianday(cohort)) / %[4]d as k, count(*) as retained,
  (select count(*) from starts as s where s.cohort = starts.cohort) as size
from starts join returns using (person)
where period >= cohort and k < %[5]d
group by cohort, k
order by cohort, k`, period, starts, strings.Join(later, " and "), days, r.Periods), nil
}

func (t *translation) funnel() (string, error) {
	f := t.q.Funnel
	known := parser.Funnel{Steps: f.Steps, Within: f.Within, Per: parser.Per{At: f.Per.At, Gap: f.Per.Gap}}
	if !t.q.Every.IsZero() || !reflect.DeepEqual(*f, known) {
		return "", t.refuse("a funnel with more than steps and `within`")
	}
	var names, steps, counts []string
	if f.HasAll() {
		return "", t.refuse("a funnel with a step such as `(a and b)`")
	}
	for i := range f.Steps {
		s := &f.Steps[i]
		for _, a := range s.Alternatives {
			if s.Optional || a.Any || slices.Contains(names, a.Name) {
				return "", t.refuse("a funnel with optional steps, or in which an event matches two steps")
			}
		}
		for _, a := range s.Alternatives {
			names = append(names, a.Name)
		}
		selected, err := t.selection(&s.EventSel)
		if err != nil {
			return "", err
		}
		steps = append(steps, fmt.Sprintf("%s as is%d", selected, i+1))
		counts = append(counts, fmt.Sprintf("count(distinct case when start%d is not null then person end) as %s", i+1,
			quoteName(fmt.Sprint(i+1, " ", s.Label()))))
	}
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = literalText(name)
	}
	common, err := t.condition(t.q.Where)
	if err != nil {
		return "", err
	}
	if common != "" {
		common = " and " + common
	}
	within := fmt.Sprint(float64(f.Within) / 1e6)
	var b strings.Builder
	fmt.Fprintf(&b, `with steps as (
  select person, timestamp, %s
  from events
  where event in (%s) and timestamp >= %s and timestamp < %s%s
), step1 as (
  -- start1, start2, ...: the latest first step from which this event completes the series so far
  select *, case when is1 and timestamp < %s then timestamp end as start1 from steps
)`, strings.Join(steps, ", "), strings.Join(quoted, ", "), t.from, t.horizon, common, t.to)
	for i := 2; i <= len(f.Steps); i++ {
		fmt.Fprintf(&b, `, step%[1]d as (
  select *, case when is%[1]d and unixepoch(timestamp, 'subsec') - unixepoch(before%[1]d, 'subsec') <= %[3]s then before%[1]d end as start%[1]d
  from (select *, max(start%[2]d) over (partition by person order by timestamp) as before%[1]d from step%[2]d)
)`, i, i-1, within)
	}
	fmt.Fprintf(&b, "\nselect %s\nfrom step%d", strings.Join(counts, ", "), len(f.Steps))
	return b.String(), nil
}
