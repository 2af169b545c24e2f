package reports

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/table"
	"spoor/server/analytics/reports/chart"
)

// composer turns the result of a query into a section.
type composer struct {
	lang   *language
	due    time.Time
	query  *parser.Query
	before string // the name of the period that the query compares with
}

func (c *composer) section(kind parser.Kind, result []byte) (*section, error) {
	switch kind {
	case parser.KindTrend:
		return compose(result, c.trend)
	case parser.KindFunnel:
		return compose(result, c.funnel)
	case parser.KindRetention:
		return compose(result, c.retention)
	case parser.KindSessions:
		return compose(result, c.sessions)
	case parser.KindTop:
		return compose(result, c.top)
	case parser.KindUsers:
		return compose(result, c.users)
	case parser.KindLifecycle:
		return compose(result, c.lifecycle)
	case parser.KindStickiness:
		return compose(result, c.stickiness)
	case parser.KindHistogram:
		return compose(result, c.histogram)
	case parser.KindAttribution:
		return compose(result, c.attribution)
	case parser.KindExperiment:
		return compose(result, c.experiment)
	case parser.KindPaths:
		return compose(result, c.paths)
	}
	return &section{Note: c.lang.onlyThere}, nil
}

func compose[Result any](data []byte, show func(*Result) *section) (*section, error) {
	var result Result
	if err := json.Unmarshal(data, &result); err != nil {
		return nil, fmt.Errorf("read a result: %w", err)
	}
	return show(&result), nil
}

// compare sets the change of the headline from the previous period.
func (c *composer) compare(s *section, before, now float64, write func(float64) string) {
	if math.IsNaN(before) || math.IsNaN(now) {
		return
	}
	change := (now - before) / math.Abs(before)
	share := c.lang.share(math.Abs(change))
	switch {
	case now == before:
		s.Change = fmt.Sprintf(c.lang.same, c.before)
	case before == 0: // nothing has a share of nothing
		s.Change = c.lang.previous + ": " + write(before)
	case now > before:
		s.Change = "▲ " + fmt.Sprintf(c.lang.higher, share, c.before) + " (" + write(before) + ")"
	default:
		s.Change = "▼ " + fmt.Sprintf(c.lang.lower, share, c.before) + " (" + write(before) + ")"
	}
}

func valueOf(v *float64) float64 {
	if v == nil {
		return math.NaN()
	}
	return *v
}

// limited cuts a table off after the first rows, and scales their bars.
func (c *composer) limited(t *excerpt) *excerpt {
	most := 0.0
	for _, row := range t.Rows {
		most = max(most, row[0].Bar)
	}
	for _, row := range t.Rows {
		row[0].Bar /= most
	}
	if t.Total = len(t.Rows); t.Total > maxRows {
		t.More = c.lang.more(t.Total - maxRows)
		t.Rows = t.Rows[:maxRows]
	}
	return t
}

// key names a group of a breakdown.
func (c *composer) key(key []any, isOther bool) string {
	if isOther {
		return c.lang.other
	}
	names := make([]string, len(key))
	for i, value := range key {
		names[i] = c.value(value)
	}
	return strings.Join(names, " · ")
}

func (c *composer) value(value any) string {
	switch v := value.(type) {
	case nil:
		return c.lang.notSet
	case string:
		return v
	case float64:
		return c.lang.number(v)
	}
	encoded, _ := json.Marshal(value) // it comes from JSON
	return string(encoded)
}

// event names what a series, a step or a goal selects.
func (c *composer) event(name string) string {
	if name == "any" {
		return c.lang.everyEvent
	}
	return name
}

// time reads a time of a result.
func (c *composer) time(text string) time.Time {
	at, _ := time.Parse(time.RFC3339, text) // as results have them
	return at.In(c.query.Location())
}

// axis returns the labels of periods: hours if all are of one day.
func (c *composer) axis(times []string) []string {
	starts := make([]time.Time, len(times))
	for i, text := range times {
		starts[i] = c.time(text)
	}
	isOneDay := len(starts) > 1 && starts[len(starts)-1].Sub(starts[0]) < 24*time.Hour
	labels := make([]string, len(starts))
	for i, start := range starts {
		labels[i] = c.lang.axisDay(start)
		if isOneDay {
			labels[i] = start.Format("15:04")
		}
	}
	return labels
}

// dayName names the period that begins at a time.
func (c *composer) dayName(text string) string {
	at := c.time(text)
	switch c.query.Every.Unit {
	case parser.UnitDay:
		return c.lang.dayOfWeek(at)
	case parser.UnitMinute, parser.UnitHour:
		return c.lang.day(at) + ", " + at.Format("15:04")
	}
	return c.lang.day(at)
}

// isPercentage reports whether a series is written like 100 * users of a / users of b.
func isPercentage(f *parser.Formula) bool {
	isHundred := func(f *parser.Formula) bool { return f.Op == parser.OpNumber && f.Number == 100 }
	switch f.Op {
	case parser.OpDivide:
		return f.Left.Op == parser.OpMultiply && (isHundred(f.Left.Left) || isHundred(f.Left.Right))
	case parser.OpMultiply:
		return isHundred(f.Left) && f.Right.Op == parser.OpDivide || isHundred(f.Right) && f.Left.Op == parser.OpDivide
	}
	return false
}

func (c *composer) isShare(s *query.TrendSeries) bool {
	return slices.ContainsFunc(c.query.Trend.Series, func(each parser.Series) bool {
		return each.Label() == s.Measure && isPercentage(&each.Formula)
	})
}

// formatOf returns how the values of a series are written.
func (c *composer) formatOf(s *query.TrendSeries) func(float64) string {
	if c.isShare(s) {
		return func(v float64) string { return c.lang.share(v / 100) }
	}
	return c.lang.number
}

// seriesName leaves out what all series have in common.
func (c *composer) seriesName(s *query.TrendSeries, all []query.TrendSeries) string {
	differs := func(of func(*query.TrendSeries) string) bool {
		return slices.ContainsFunc(all, func(other query.TrendSeries) bool { return of(&other) != of(s) })
	}
	var parts []string
	if s.Event != "" && differs(func(s *query.TrendSeries) string { return s.Event }) {
		parts = append(parts, c.event(s.Event))
	}
	if differs(func(s *query.TrendSeries) string { return s.Measure }) {
		parts = append(parts, c.measure(s.Measure))
	}
	if len(s.Key) > 0 || s.Other {
		parts = append(parts, c.key(s.Key, s.Other))
	}
	return strings.Join(parts, " · ")
}

func (c *composer) measure(name string) string {
	switch name {
	case "count":
		return c.lang.events
	case "users":
		return c.lang.users
	}
	return strings.ReplaceAll(name, "properties.", "")
}

func (c *composer) trend(result *query.TrendResult) *section {
	if len(result.Series) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	s := &section{}
	if len(result.Series[0].Points) > 1 {
		s.chart = c.trendChart(result)
	} else if len(result.By) > 0 && !c.query.HasOrderedGroups() {
		sortByTotal(result)
	}
	first := &result.Series[0]
	if len(result.Series) == 1 {
		write := c.formatOf(first)
		if valueOf(first.Total) == 0 && valueOf(first.PreviousTotal) == 0 {
			return &section{Note: c.lang.noEvents}
		}
		s.Headline = write(valueOf(first.Total))
		if first.Measure == "count" || first.Measure == "users" {
			s.Detail = c.lang.inSentence(c.measure(first.Measure))
		}
		c.compare(s, valueOf(first.PreviousTotal), valueOf(first.Total), write)
		if len(first.Points) > 1 && len(first.Points) <= maxRows {
			s.Table = newExcerpt("", c.measure(first.Measure), c.lang.previous)
			s.Table.RepeatsChart = true
			for _, p := range first.Points {
				s.Table.add(0, c.dayName(p.T), write(valueOf(p.Value)), write(valueOf(p.Previous)))
			}
		}
		return s
	}

	t := newExcerpt("", c.lang.total, c.lang.change)
	if s.chart != nil {
		t.Lines = maxLines
	}
	for i := range result.Series {
		series := &result.Series[i]
		amount := valueOf(series.Total)
		if s.chart != nil || len(result.By) == 0 {
			amount = 0 // the chart shows them, or they are of different kinds
		}
		t.add(amount, c.seriesName(series, result.Series), c.formatOf(series)(valueOf(series.Total)), c.lang.signedShare(series.Change))
	}
	s.Table = c.limited(t)
	return s
}

// sortByTotal puts the largest value of each measure first. The engine sorts groups by their number of events.
func sortByTotal(result *query.TrendResult) {
	measures := map[string]int{}
	for _, s := range result.Series {
		if _, known := measures[s.Measure+s.Event]; !known {
			measures[s.Measure+s.Event] = len(measures)
		}
	}
	rank := func(s *query.TrendSeries) float64 {
		if s.Other {
			return math.Inf(-1)
		}
		return valueOf(s.Total)
	}
	slices.SortStableFunc(result.Series, func(a, b query.TrendSeries) int {
		return cmp.Or(measures[a.Measure+a.Event]-measures[b.Measure+b.Event], cmp.Compare(rank(&b), rank(&a)))
	})
}

func hex(series int) string {
	color := chart.Palette[series%len(chart.Palette)]
	return fmt.Sprintf("#%02x%02x%02x", color.R, color.G, color.B)
}

// trendChart draws the largest series. Only a single one has room for its previous period.
func (c *composer) trendChart(result *query.TrendResult) *chart.Chart {
	times := make([]string, len(result.Series[0].Points))
	for i, p := range result.Series[0].Points {
		times[i] = p.T
	}
	picture := &chart.Chart{Labels: c.axis(times)}
	if c.isShare(&result.Series[0]) {
		picture.Format = c.formatOf(&result.Series[0])
	}
	for i := range result.Series[:min(len(result.Series), maxLines)] {
		series := &result.Series[i]
		line := chart.Line{Color: chart.Palette[i]}
		earlier := chart.Line{Color: chart.Palette[i], Compared: true}
		for _, p := range series.Points {
			line.Values = append(line.Values, valueOf(p.Value))
			earlier.Values = append(earlier.Values, valueOf(p.Previous))
			if p.InProgress {
				line.Open++
			}
		}
		picture.Lines = append(picture.Lines, line)
		if len(result.Series) == 1 {
			picture.Lines = append(picture.Lines, earlier)
		}
	}
	return picture
}

func (c *composer) funnel(result *query.FunnelResult) *section {
	if len(result.Steps) == 0 || result.Steps[0].Users == 0 {
		return &section{Note: c.lang.noEvents}
	}
	last := result.Steps[len(result.Steps)-1]
	entered := c.lang.count(result.Steps[0].Users)
	s := &section{Headline: c.lang.share(last.Conversion), Detail: fmt.Sprintf(c.lang.converted, entered)}
	if result.Previous != nil && len(result.Previous.Steps) > 0 && result.Previous.Steps[0].Users > 0 {
		earlier := result.Previous.Steps
		c.compare(s, earlier[len(earlier)-1].Conversion, last.Conversion, c.lang.share)
	}
	if result.Open > 0 {
		s.Note = fmt.Sprintf(c.lang.open, c.lang.count(result.Open))
	}
	t := newExcerpt("", c.lang.users, c.lang.conversion)
	for i, step := range result.Steps {
		name := fmt.Sprintf("%d. %s", i+1, c.event(step.Event))
		t.add(float64(step.Users), name, c.lang.count(step.Users), c.lang.share(step.Conversion))
	}
	s.Table = c.limited(t)
	return s
}

// retention shows the share of people who came back, as a table with shades.
func (c *composer) retention(result *query.RetentionResult) *section {
	cohorts := slices.DeleteFunc(result.Cohorts, func(cohort query.RetentionCohort) bool {
		return cohort.Size == 0 || cohort.InProgress && len(cohort.Retained) == 1
	})
	if len(cohorts) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	cohorts = cohorts[max(0, len(cohorts)-maxCohorts):]
	const columns = 6
	t := newExcerpt(c.lang.cohort, c.lang.users)
	t.IsHeat = true
	shown := 0 // columns with a number
	for shown < min(columns, len(result.Average)) && result.Average[shown] != nil {
		shown++
	}
	for i := range shown {
		name := fmt.Sprint(i)
		if i < len(result.Columns) {
			name = result.Columns[i]
		}
		t.Columns = append(t.Columns, table.Column{Name: name, IsNumber: true})
	}
	average := []table.Cell{{Show: c.lang.averageOf}, {}}
	for _, share := range result.Average[:shown] {
		average = append(average, c.heat(valueOf(share)))
	}
	t.Rows = append(t.Rows, average)
	for _, cohort := range cohorts {
		cells := []table.Cell{{Show: c.dayOnly(cohort.T)}, {Show: c.lang.count(cohort.Size)}}
		for i := range shown {
			share := math.NaN()
			isOpen := cohort.InProgress && i == len(cohort.Retained)-1
			if i < len(cohort.Retained) && !isOpen {
				share = float64(cohort.Retained[i]) / float64(cohort.Size)
			}
			cells = append(cells, c.heat(share))
		}
		t.Rows = append(t.Rows, cells)
	}
	return &section{Table: t}
}

func (c *composer) dayOnly(text string) string { return c.lang.day(c.time(text)) }

// heat returns a cell whose color is as strong as the share.
func (c *composer) heat(share float64) table.Cell {
	if math.IsNaN(share) {
		return table.Cell{}
	}
	return table.Cell{Show: fmt.Sprintf(c.lang.percent, c.lang.decimals(100*share, 0)), Heat: share}
}

// shade returns the background of a cell in a heat map.
func shade(heat float64) string {
	color := chart.Palette[0]
	mixed := func(part uint8) int { return int(255 - (0.06+0.9*min(1, heat))*float64(255-part)) }
	return fmt.Sprintf("#%02x%02x%02x", mixed(color.R), mixed(color.G), mixed(color.B))
}

func (c *composer) sessions(result *query.SessionsResult) *section {
	if result.Sessions == 0 {
		return &section{Note: c.lang.noEvents}
	}
	s := &section{Headline: c.lang.count(result.Sessions), Detail: c.lang.inSentence(c.lang.sessions)}
	earlier := query.SessionsTotals{}
	hasEarlier := result.Previous != nil
	if hasEarlier {
		earlier = result.Previous.SessionsTotals
		c.compare(s, float64(earlier.Sessions), float64(result.Sessions), c.lang.number)
	}
	if len(result.Groups) > 0 {
		t := newExcerpt("", c.lang.sessions, c.lang.meanDuration)
		for _, group := range result.Groups {
			name := c.key(group.Key, group.Other)
			t.add(float64(group.Sessions), name, c.lang.count(group.Sessions), c.lang.duration(group.MeanDuration))
		}
		s.Table = c.limited(t)
		return s
	}
	t := newExcerpt("", c.lang.total, c.lang.previous)
	add := func(name, now, before string) {
		if !hasEarlier {
			before = none
		}
		t.add(0, name, now, before)
	}
	add(c.lang.users, c.lang.count(result.Users), c.lang.count(earlier.Users))
	add(c.lang.meanDuration, c.lang.duration(result.MeanDuration), c.lang.duration(earlier.MeanDuration))
	add(c.lang.bounceRate, c.lang.optionalShare(result.BounceRate), c.lang.optionalShare(earlier.BounceRate))
	if result.ConversionRate != nil {
		add(c.lang.conversion, c.lang.optionalShare(result.ConversionRate), c.lang.optionalShare(earlier.ConversionRate))
	}
	s.Table = t
	return s
}

func (c *composer) top(result *query.TopResult) *section {
	if len(result.Values) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	t := newExcerpt("", c.lang.events, c.lang.users)
	for _, v := range result.Values {
		t.add(float64(v.Count), c.key([]any{v.Value}, v.Other), c.lang.count(v.Count), c.lang.count(v.Users))
	}
	return &section{Table: c.limited(t)}
}

// users shows how many people there are, not who they are.
func (c *composer) users(result *query.UsersResult) *section {
	return &section{Headline: c.lang.count(result.Count), Detail: c.lang.inSentence(c.lang.users)}
}

func (c *composer) lifecycle(result *query.LifecycleResult) *section {
	result.Points = slices.DeleteFunc(result.Points, func(p query.LifecyclePoint) bool {
		return p.InProgress || p.New+p.Returning+p.Resurrecting+p.Dormant == 0
	})
	if len(result.Points) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	parts := []struct {
		name  string
		count func(*query.LifecyclePoint) int
	}{
		{c.lang.new, func(p *query.LifecyclePoint) int { return p.New }},
		{c.lang.returning, func(p *query.LifecyclePoint) int { return p.Returning }},
		{c.lang.resurrecting, func(p *query.LifecyclePoint) int { return p.Resurrecting }},
		{c.lang.dormant, func(p *query.LifecyclePoint) int { return -p.Dormant }},
	}
	last := len(result.Points) - 1
	times := make([]string, len(result.Points))
	for i := range result.Points {
		times[i] = result.Points[i].T
	}
	s := &section{
		chart: &chart.Chart{Labels: c.axis(times), Bars: true},
		Table: newExcerpt("", c.dayOnly(result.Points[last].T)),
	}
	s.Table.Lines = len(parts)
	for i, part := range parts {
		line := chart.Line{Color: chart.Palette[i]}
		for k := range result.Points {
			line.Values = append(line.Values, float64(part.count(&result.Points[k])))
		}
		s.chart.Lines = append(s.chart.Lines, line)
		value := c.lang.number(math.Abs(line.Values[last]))
		s.Table.add(0, part.name, value)
	}
	return s
}

func (c *composer) stickiness(result *query.StickinessResult) *section {
	t := newExcerpt(c.lang.periods, c.lang.users)
	for _, day := range result.Days {
		t.add(float64(day.Users), c.lang.count(day.Periods), c.lang.count(day.Users))
	}
	if len(t.Rows) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	return &section{Table: c.limited(t)}
}

func (c *composer) histogram(result *query.HistogramResult) *section {
	if result.Count == 0 {
		return &section{Note: c.lang.noEvents}
	}
	s := &section{
		Headline: c.lang.optional(result.Median), Detail: c.lang.inSentence(c.lang.median),
		chart: &chart.Chart{Bars: true},
	}
	line := chart.Line{Color: chart.Palette[0]}
	for _, bucket := range result.Buckets {
		label := c.lang.optional(bucket.From)
		if bucket.From == nil {
			label = "< " + c.lang.optional(bucket.To)
		}
		s.chart.Labels = append(s.chart.Labels, label)
		line.Values = append(line.Values, float64(bucket.Count))
	}
	s.chart.Lines = []chart.Line{line}
	return s
}

func (c *composer) attribution(result *query.AttributionResult) *section {
	if result.Conversions == 0 {
		return &section{Note: c.lang.noEvents}
	}
	t := newExcerpt(c.lang.channel, c.lang.conversions, c.lang.value)
	for _, touch := range result.Touchpoints {
		name := c.key([]any{touch.Key}, touch.Other)
		if touch.Key == nil && !touch.Other {
			name = c.lang.notSetTouch
		}
		t.add(touch.Conversions, name, c.lang.number(touch.Conversions), c.lang.optional(touch.Value))
	}
	return &section{
		Headline: c.lang.count(result.Conversions), Detail: c.lang.inSentence(c.lang.conversions),
		Table: c.limited(t),
	}
}

func (c *composer) experiment(result *query.ExperimentResult) *section {
	if len(result.Variants) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	t := newExcerpt(c.lang.variant, c.lang.users, c.lang.conversion, c.lang.lift)
	for i := range result.Variants {
		v := &result.Variants[i]
		name := c.key([]any{v.Name}, false)
		t.add(0, name, c.lang.count(v.Users), c.lang.optionalShare(v.Rate), c.lang.signedShare(v.Lift))
	}
	return &section{Table: c.limited(t)}
}

func (c *composer) paths(result *query.PathsResult) *section {
	if len(result.Links) == 0 {
		return &section{Note: c.lang.noEvents}
	}
	counts := map[string]int{} // of the same transition at all steps
	for _, link := range result.Links {
		counts[link.From+" → "+link.To] += link.Count
	}
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], strings.Compare(a, b))
	})
	t := newExcerpt("", c.lang.times)
	for _, name := range names {
		t.add(float64(counts[name]), name, c.lang.count(counts[name]))
	}
	return &section{Table: c.limited(t)}
}
