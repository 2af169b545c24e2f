// Package engines asks questions of other SQL engines, which read the Parquet archive, and returns the same results as
// the engine of Spoor.
package engines

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/engine/query"
	"spoor/engine/query/kinds/attribution"
	"spoor/engine/query/kinds/experiment"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
)

// reader turns the rows of a translated query into its result.
type reader struct {
	*sqlgen.Translation
	q       *parser.Query
	now     time.Time
	periods []sqlgen.Period
	reply   Reply
}

// Reply is what an engine returned for a translated query.
type Reply struct {
	Engine   sqlgen.Dialect
	Rows     [][]any
	Previous [][]any // of Translation.Previous
	Elapsed  time.Duration
	Through  int64 // the time up to which the archive has events, in microseconds
}

// row is what an engine returned: null, booleans, text and numbers.
type row []any

func (r row) float(i int) *float64 {
	switch v := r[i].(type) {
	case float64:
		return &v
	case string: // some write large or decimal numbers as text
		if n, err := strconv.ParseFloat(v, 64); err == nil {
			return &n
		}
	}
	return nil
}

func (r row) number(i int) float64 {
	if v := r.float(i); v != nil {
		return *v
	}
	return 0
}

func (r row) int(i int) int { return int(math.Round(r.number(i))) }

func (r row) text(i int) string {
	s, _ := r[i].(string)
	return s
}

// period returns the index of the period that begins at a time of an engine; -1 for null.
func (r *reader) period(v any) (int, error) {
	text, ok := v.(string)
	if !ok {
		return -1, nil
	}
	if t, ok := parseTime(text); ok {
		i, found := slices.BinarySearchFunc(r.periods, t.UnixMicro(), func(p sqlgen.Period, at int64) int { return cmp.Compare(p.From, at) })
		if found {
			return i, nil
		}
	}
	return 0, fmt.Errorf("the engine returned %q, which is no beginning of a period", text)
}

// parseTime reads a time as engines write it.
func parseTime(text string) (t time.Time, ok bool) {
	for _, layout := range []string{"2006-01-02T15:04:05.999999", "2006-01-02 15:04:05.999999"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return t, false
}

func (r *reader) format(micros int64) string {
	return time.UnixMicro(micros).In(r.q.Location()).Format(time.RFC3339Nano)
}

func (r *reader) inProgress(i int) bool {
	if r.q.Every.IsZero() {
		return r.q.Range.Current()
	}
	return r.periods[i].To > r.now.UnixMicro()
}

// place identifies a group: 0 is everybody, and limit+1 all smaller ones.
func (r row) place(i int) int { return r.int(i) }

// groups are the rows of each group, in the order of their places.
type group struct {
	place int
	key   []any
	other bool
	rows  []row
}

// grouped divides rows by group. at is the index of the column with the place. The first group has the rows of everybody.
func (r *reader) grouped(rows []row, at, limit int) (all []row, groups []*group) {
	if len(r.q.By) == 0 {
		return rows, nil
	}
	byPlace := map[int]*group{}
	for _, x := range rows {
		place := x.place(at)
		if place == 0 {
			all = append(all, x)
			continue
		}
		g := byPlace[place]
		if g == nil {
			g = &group{place: place, other: place > limit, key: make([]any, len(r.q.By))}
			if !g.other {
				for i := range g.key {
					g.key[i] = r.Key(i, x[at+1+i])
				}
			}
			byPlace[place] = g
			groups = append(groups, g)
		}
		g.rows = append(g.rows, x)
	}
	slices.SortFunc(groups, func(a, b *group) int { return cmp.Compare(a.place, b.place) })
	if r.q.HasOrderedGroups() {
		slices.SortStableFunc(groups, func(a, b *group) int {
			if a.other != b.other {
				return cmp.Compare(a.place, b.place)
			}
			return r.compareKeys(a.key, b.key)
		})
	}
	return all, groups
}

// compareKeys compares keys that have an order of their own, such as hours.
func (r *reader) compareKeys(a, b []any) int {
	for i := range a {
		if c := cmp.Compare(r.Rank(i, a[i]), r.Rank(i, b[i])); c != 0 {
			return c
		}
	}
	return 0
}

func (r *reader) by() (names []string) {
	for i := range r.q.By {
		name := r.q.By[i].String()
		if r.q.By[i].Step == parser.AtLast && (r.q.Kind == parser.KindSessions || r.q.Kind == parser.KindPaths) {
			name += " at last"
		}
		names = append(names, name)
	}
	return names
}

// Result returns the result of a translated query. now is the time to which it was translated.
func Result(t *sqlgen.Translation, now time.Time, reply Reply) (result query.Result, err error) {
	r := &reader{Translation: t, q: t.Query, now: now, periods: t.Periods(), reply: reply}
	all := make([]row, len(reply.Rows))
	for i := range all {
		all[i] = reply.Rows[i]
	}
	var earlier query.Result
	if t.Previous != nil {
		if earlier, err = Result(t.Previous, now, Reply{Rows: reply.Previous}); err != nil {
			return nil, err
		}
	}
	defer func() { // a row with fewer columns than expected
		if p := recover(); p != nil {
			result, err = nil, fmt.Errorf("read the rows of the engine: %v", p)
		}
	}()
	switch t.Query.Kind {
	case parser.KindTrend:
		result, err = r.trend(all)
	case parser.KindTop:
		result = r.top(all)
	case parser.KindUsers:
		result = r.users(all)
	case parser.KindHistogram:
		result = r.histogram(all)
	case parser.KindLifecycle:
		result, err = r.lifecycle(all)
	case parser.KindStickiness:
		result = r.stickiness(all)
	case parser.KindSessions:
		result, err = r.sessions(all, earlier)
	case parser.KindFunnel:
		result, err = r.funnel(all, earlier)
	case parser.KindEvents:
		result, err = r.events(all)
	case parser.KindRetention:
		result, err = r.retention(all, earlier)
	case parser.KindPaths:
		result = r.paths(all)
	case parser.KindAttribution:
		result = r.attribution(all)
	case parser.KindExperiment:
		result = r.experiment(all)
	default:
		err = fmt.Errorf("no result for a query of kind %s", t.Query.Kind)
	}
	return result, err
}

func (r *reader) common() query.Common {
	c := query.Common{Kind: r.q.Kind.String(), Query: r.q.Resolved(r.now)}
	c.Stats.ElapsedMS = float64(r.reply.Elapsed.Microseconds()) / 1000
	c.Stats.Engine = string(r.reply.Engine)
	if r.reply.Through != 0 {
		through := time.UnixMicro(r.reply.Through).UTC().Format(time.RFC3339Nano)
		c.AsOf.DataThrough = &through
	}
	return c
}

func (r *reader) top(rows []row) *query.TopResult {
	a := &query.TopResult{Common: r.common(), Field: r.q.Top.Field.String(), Values: []query.TopValue{}}
	for _, x := range rows {
		a.Values = append(a.Values, query.TopValue{Value: r.Key(0, x[0]), Count: x.int(1), Users: x.int(2)})
	}
	return a
}

func (r *reader) events(rows []row) (*query.EventsResult, error) {
	a := &query.EventsResult{Common: r.common(), Events: []json.RawMessage{}}
	for _, x := range rows {
		received, ok := parseTime(x.text(1))
		if !ok {
			return nil, fmt.Errorf("the engine returned %q, which is no time", x.text(1))
		}
		more := map[string]any{"receivedAt": received.Format(time.RFC3339Nano), "person": x[3]}
		if x[2] != nil {
			more["source"] = x[2]
		}
		added, err := json.Marshal(more)
		if err != nil {
			return nil, err
		}
		sent := strings.TrimSuffix(strings.TrimSpace(x.text(0)), "}")
		a.Events = append(a.Events, json.RawMessage(sent+","+string(added[1:])))
	}
	return a, nil
}

func (r *reader) users(rows []row) *query.UsersResult {
	a := &query.UsersResult{Common: r.common(), Users: []string{}}
	for _, x := range rows {
		name := x[0]
		if r.q.Counting != nil {
			name = r.Key(0, name)
		}
		a.Users = append(a.Users, fmt.Sprint(name))
		a.Count = x.int(1)
	}
	return a
}

// maxEmpty bounds the empty buckets between two others.
const maxEmpty = 30

func (r *reader) histogram(rows []row) *query.HistogramResult {
	a := &query.HistogramResult{Common: r.common(), Value: r.q.Histogram.Value(), Buckets: []query.HistogramBucket{}}
	for i, x := range rows {
		from, to := x.float(0), x.float(1)
		if i == 0 {
			a.Count, a.Mean, a.Median, a.P90, a.Min, a.Max = x.int(5), x.float(6), x.float(7), x.float(8), x.float(9), x.float(10)
		}
		if i > 0 { // empty buckets have no row
			width := *to - *from
			before := *rows[i-1].float(1)
			for n := range int(min(math.Round((*from-before)/width), maxEmpty)) {
				low, high := before+float64(n)*width, before+float64(n+1)*width
				a.Buckets = append(a.Buckets, query.HistogramBucket{From: &low, To: &high})
			}
		}
		b := query.HistogramBucket{From: from, To: to, Count: x.int(2), Share: x.number(2) / x.number(5)}
		if x.number(3) < *from {
			b.From = nil
		}
		if x.number(4) >= *to {
			b.To = nil
		}
		a.Buckets = append(a.Buckets, b)
	}
	return a
}

func (r *reader) lifecycle(rows []row) (*query.LifecycleResult, error) {
	a := &query.LifecycleResult{Common: r.common(), Every: r.q.Every.String(), By: r.by()}
	points := func(rows []row) (out []query.LifecyclePoint, err error) {
		for i, p := range r.periods {
			out = append(out, query.LifecyclePoint{T: r.format(p.From), InProgress: r.inProgress(i)})
		}
		for _, x := range rows {
			i, err := r.period(x[0])
			if err != nil {
				return nil, err
			}
			n := len(x) - 4
			out[i].New, out[i].Returning, out[i].Resurrecting, out[i].Dormant = x.int(n), x.int(n+1), x.int(n+2), x.int(n+3)
		}
		return out, nil
	}
	all, groups := r.grouped(rows, 1, r.q.Limit)
	var err error
	if a.Points, err = points(all); err != nil {
		return nil, err
	}
	for _, g := range groups {
		of, err := points(g.rows)
		if err != nil {
			return nil, err
		}
		a.Groups = append(a.Groups, query.LifecycleGroup{Key: g.key, Other: g.other, Points: of})
	}
	return a, nil
}

func (r *reader) stickiness(rows []row) *query.StickinessResult {
	a := &query.StickinessResult{Common: r.common(), Every: r.q.Every.String(), By: r.by()}
	a.InProgress = r.inProgress(len(r.periods) - 1)
	days := func(rows []row) (out []query.StickinessDay) {
		for i, p := range r.periods {
			if p.From <= r.now.UnixMicro() {
				out = append(out, query.StickinessDay{Periods: i + 1})
			}
		}
		for _, x := range rows {
			out[x.int(0)-1].Users = x.int(len(x) - 1)
		}
		return out
	}
	all, groups := r.grouped(rows, 1, r.q.Limit)
	a.Days = days(all)
	for _, g := range groups {
		a.Groups = append(a.Groups, query.StickinessGroup{Key: g.key, Other: g.other, Days: days(g.rows)})
	}
	return a
}

func (r *reader) sessions(rows []row, earlier query.Result) (*query.SessionsResult, error) {
	s := r.q.Sessions
	first := 0 // the column with the place
	if !r.q.Every.IsZero() {
		first = 1
	}
	numbers := first
	if len(r.q.By) > 0 {
		numbers += 1 + len(r.q.By)
	}
	totals := func(x row) (t query.SessionsTotals) {
		if x == nil {
			x = make(row, numbers+9)
		}
		n := numbers
		t = query.SessionsTotals{
			Sessions: x.int(n), Users: x.int(n + 1), MeanDuration: x.float(n + 2), MedianDuration: x.float(n + 3), MeanEvents: x.float(n + 4), BounceRate: x.float(n + 5),
		}
		if len(s.With)+len(s.Without) > 0 {
			all := x.int(n + 6)
			share := ratio(t.Sessions, all)
			t.AllSessions, t.Share = &all, &share
		}
		if s.Goal != nil {
			conversions := x.int(n + 7)
			rate := ratio(conversions, t.Sessions)
			t.Conversions, t.ConversionRate = &conversions, &rate
		}
		if s.Value != nil {
			value := x.number(n + 8)
			t.Value = &value
			if t.Sessions > 0 {
				each := value / float64(t.Sessions)
				t.ValuePerSession = &each
			}
		}
		return t
	}
	points := func(rows []row) (whole query.SessionsTotals, out []query.SessionsPoint, err error) {
		whole = totals(nil)
		if !r.q.Every.IsZero() {
			for i, p := range r.periods {
				out = append(out, query.SessionsPoint{T: r.format(p.From), SessionsTotals: totals(nil), InProgress: r.inProgress(i)})
			}
		}
		for _, x := range rows {
			i := -1
			if first > 0 {
				if i, err = r.period(x[0]); err != nil {
					return whole, nil, err
				}
			}
			if i < 0 {
				whole = totals(x)
			} else {
				out[i].SessionsTotals = totals(x)
			}
		}
		return whole, out, nil
	}
	a := &query.SessionsResult{Common: r.common(), By: r.by()}
	all, groups := r.grouped(rows, first, r.q.Limit)
	var err error
	if a.SessionsTotals, a.Points, err = points(all); err != nil {
		return nil, err
	}
	for _, g := range groups {
		out := query.SessionsGroup{Key: g.key, Other: g.other}
		if out.SessionsTotals, out.Points, err = points(g.rows); err != nil {
			return nil, err
		}
		a.Groups = append(a.Groups, out)
	}
	if before, ok := earlier.(*query.SessionsResult); ok {
		a.Previous = &query.PreviousSessions{TimeRange: r.previousRange(), SessionsTotals: before.SessionsTotals, Points: before.Points, Groups: before.Groups}
	}
	return a, nil
}

func (r *reader) previousRange() query.TimeRange {
	return query.TimeRange{From: r.format(r.Previous.From), To: r.format(r.Previous.To)}
}

// ratio is a part of a whole; of nothing it is 0.
func ratio(part, whole int) float64 {
	if whole == 0 {
		return 0
	}
	return float64(part) / float64(whole)
}

func (r *reader) funnel(rows []row, earlier query.Result) (*query.FunnelResult, error) {
	first := 0
	periods := make(map[*any]int, len(rows)) // of each row; -1 is the whole range
	if !r.q.Every.IsZero() {
		first = 1
	}
	for _, x := range rows {
		periods[&x[0]] = -1
		if first == 0 {
			continue
		}
		period, err := r.period(x[0])
		if err != nil {
			return nil, err
		}
		periods[&x[0]] = period
	}
	numbers := first
	if len(r.q.By) > 0 {
		numbers += 1 + len(r.q.By)
	}
	f := r.q.Funnel
	steps := func(rows []row, period int) []query.FunnelStep {
		out := make([]query.FunnelStep, len(f.Steps))
		for i := range out {
			out[i].Event = f.Steps[i].Label()
		}
		for _, x := range rows {
			if periods[&x[0]] != period {
				continue
			}
			step := &out[x.int(numbers)-1]
			step.Users = x.int(numbers + 1)
			if x.int(numbers) > 1 {
				step.MedianSeconds = x.float(numbers + 2)
			}
		}
		before := out[0].Users // of the required step before
		for i := range out {
			out[i].Conversion = ratio(out[i].Users, out[0].Users)
			out[i].StepConversion = ratio(out[i].Users, before)
			if !f.Steps[i].Optional {
				before = out[i].Users
			}
		}
		return out
	}
	points := func(rows []row) (out []query.FunnelPoint) {
		if r.q.Every.IsZero() {
			return nil
		}
		for i, p := range r.periods {
			out = append(out, query.FunnelPoint{T: r.format(p.From), Steps: steps(rows, i), InProgress: r.inProgress(i)})
		}
		return out
	}
	all, groups := r.grouped(rows, first, r.q.Limit)
	a := &query.FunnelResult{Common: r.common(), Totals: f.Totals}
	a.By = r.by()
	a.Steps, a.Points = steps(all, -1), points(all)
	for _, x := range all {
		a.Open = x.int(numbers + 4)
		if n := x.int(numbers); n == len(f.Steps) && n > 1 && periods[&x[0]] == -1 {
			a.TimeToConvert = &query.TimeToConvert{MedianSeconds: x.number(numbers + 2), P90Seconds: x.number(numbers + 3)}
		}
	}
	for _, g := range groups {
		a.Groups = append(a.Groups, query.FunnelGroup{Key: g.key, Other: g.other, Steps: steps(g.rows, -1), Points: points(g.rows)})
	}
	if before, ok := earlier.(*query.FunnelResult); ok {
		a.Previous = &query.PreviousFunnel{TimeRange: r.previousRange(), FunnelNumbers: before.FunnelNumbers}
		compareSteps(a.Steps, before.Steps)
		for _, g := range a.Groups {
			for _, b := range before.Groups {
				if !g.Other && !b.Other && fmt.Sprintf("%#v", g.Key) == fmt.Sprintf("%#v", b.Key) {
					compareSteps(g.Steps, b.Steps)
				}
			}
		}
	}
	return a, nil
}

func compareSteps(now, before []query.FunnelStep) {
	for i := range now {
		now[i].UsersChange = change(float64(before[i].Users), float64(now[i].Users))
		now[i].ConversionChange = change(before[i].Conversion, now[i].Conversion)
	}
}

// change is the change as a share of the earlier value, nil if that is 0.
func change(before, after float64) *float64 {
	if before == 0 {
		return nil
	}
	c := (after - before) / math.Abs(before)
	return &c
}

func (r *reader) trend(rows []row) (*query.TrendResult, error) {
	a := &query.TrendResult{Common: r.common(), By: r.by(), Series: []query.TrendSeries{}}
	if r.q.Comparison != nil {
		from, to := r.q.ComparedTimes(r.now)
		a.Previous = &query.TimeRange{From: r.format(from), To: r.format(to)}
	}
	head := r.TrendColumns() // before the place
	numbers := head
	if len(r.q.By) > 0 {
		numbers += 1 + len(r.q.By)
	}
	all, groups := r.grouped(rows, head, r.q.Limit)
	if len(r.q.By) == 0 {
		groups = []*group{{rows: all, key: []any{}}}
	}
	for i := range r.q.Trend.Series {
		s := &r.q.Trend.Series[i]
		for _, g := range groups {
			out := query.TrendSeries{Measure: s.Label(), Key: g.key, Other: g.other}
			if s.Name == "" {
				out.Event = s.Measures[0].Of.Label()
			}
			values := map[[2]int]*float64{}
			for _, x := range g.rows {
				at := [2]int{}
				switch {
				case head == 2:
					at = [2]int{x.int(0), x.int(1)}
				case head == 1:
					period, err := r.period(x[0])
					if err != nil {
						return nil, err
					}
					at[1] = period
				}
				values[at] = x.float(numbers + i)
				if values[at] == nil {
					values[at] = missing
				}
			}
			value := func(side, period int) *float64 {
				v, ok := values[[2]int{side, period}]
				switch {
				case !ok:
					return nothing(s, &s.Formula)
				case v == missing:
					return nil
				}
				return v
			}
			for k, p := range r.periods {
				point := query.TrendPoint{T: r.format(p.From), InProgress: r.inProgress(k)}
				hasBegun := !point.InProgress || p.From <= r.now.UnixMicro()
				if v := value(0, k); hasBegun || !r.HasWindows() && v != nil && *v != 0 { // events can be dated ahead
					point.Value = v
				}
				if r.q.Comparison != nil && r.HasCounterpart(k) {
					point.Previous = value(1, k)
				}
				out.Points = append(out.Points, point)
			}
			if r.q.Comparison != nil {
				out.Total, out.PreviousTotal = value(0, -1), value(1, -1)
				if out.Total != nil && out.PreviousTotal != nil {
					out.Change = change(*out.PreviousTotal, *out.Total)
				}
			}
			a.Series = append(a.Series, out)
		}
	}
	return a, nil
}

// missing stands for a null in a row, unlike a row that is not there.
var missing = new(float64)

// nothing is the value of a formula without any event.
func nothing(s *parser.Series, f *parser.Formula) *float64 {
	number := func(v float64) *float64 { return &v }
	switch f.Op {
	case parser.OpNumber:
		return number(f.Number)
	case parser.OpMeasure:
		if v, ok := s.Measures[f.Measure].Spec().Of(nil); ok {
			return number(v)
		}
		return nil
	}
	left, right := nothing(s, f.Left), nothing(s, f.Right)
	if left == nil || right == nil {
		return nil
	}
	switch f.Op {
	case parser.OpAdd:
		return number(*left + *right)
	case parser.OpSubtract:
		return number(*left - *right)
	case parser.OpMultiply:
		return number(*left * *right)
	}
	if *right == 0 {
		return nil
	}
	return number(*left / *right)
}

func (r *reader) retention(rows []row, earlier query.Result) (*query.RetentionResult, error) {
	columns := r.q.Retention.Columns()
	every, loc, now := r.q.Every, r.q.Location(), r.now.UnixMicro()
	after := slices.Clone(r.periods)
	for range r.q.Retention.Periods + 1 {
		from := after[len(after)-1].To
		after = append(after, sqlgen.Period{From: from, To: every.Next(from, loc)})
	}
	shift := 0 // with `relative`, a column appears when it is over for those who started first
	if r.q.Retention.Relative {
		shift = 1
	}
	value := 0
	if r.q.Retention.Value != nil {
		value = 1
	}
	cohorts := func(rows []row) ([]query.RetentionCohort, error) {
		out := make([]query.RetentionCohort, len(r.periods))
		for i, p := range r.periods {
			out[i] = query.RetentionCohort{T: r.format(p.From), Retained: []int{}}
			for _, c := range columns {
				if after[i+shift+c.From].From > now {
					break
				}
				out[i].Retained = append(out[i].Retained, 0)
				out[i].InProgress = after[i+shift+c.To].To > now
				if value > 0 {
					out[i].Values = append(out[i].Values, 0)
				}
			}
		}
		for _, x := range rows {
			i, err := r.period(x[0])
			if err != nil {
				return nil, err
			}
			n := len(x) - 2 - value
			switch k := x.int(n); {
			case k < 0:
				out[i].Size = x.int(n + 1)
			case k < len(out[i].Retained):
				out[i].Retained[k] = x.int(n + 1)
				if value > 0 {
					out[i].Values[k] = x.number(n + 2)
				}
			}
		}
		return out, nil
	}
	a := &query.RetentionResult{Common: r.common()}
	a.Every, a.By = every.String(), r.by()
	for _, b := range r.q.Retention.Brackets {
		a.Columns = append(a.Columns, b.String())
	}
	all, groups := r.grouped(rows, 1, r.q.Limit)
	var err error
	if a.Cohorts, err = cohorts(all); err != nil {
		return nil, err
	}
	for _, g := range groups {
		of, err := cohorts(g.rows)
		if err != nil {
			return nil, err
		}
		a.Groups = append(a.Groups, query.RetentionGroup{Key: g.key, Other: g.other, Cohorts: of})
	}
	for k, c := range columns {
		size, retained := 0, 0
		for i := range a.Cohorts {
			if k < len(a.Cohorts[i].Retained) && after[i+shift+c.To].To <= now {
				size += a.Cohorts[i].Size
				retained += a.Cohorts[i].Retained[k]
			}
		}
		var average *float64
		if size > 0 {
			share := ratio(retained, size)
			average = &share
		}
		a.Average = append(a.Average, average)
	}
	if before, ok := earlier.(*query.RetentionResult); ok {
		a.Previous = &query.PreviousRetention{TimeRange: r.previousRange(), RetentionNumbers: before.RetentionNumbers}
		for k, now := range a.Average {
			var c *float64
			if then := before.Average[k]; now != nil && then != nil {
				c = change(*then, *now)
			}
			a.Change = append(a.Change, c)
		}
	}
	return a, nil
}

func (r *reader) paths(rows []row) *query.PathsResult {
	totals := func(rows []row) (t query.PathsTotals) {
		t.Links = []query.PathLink{}
		for _, x := range rows {
			n := len(x) - 5
			depth, from, count, people := x.int(n), x.text(n+1), x.int(n+3), x.int(n+4)
			switch {
			case x[n+2] == nil:
				t.DropOffs = append(t.DropOffs, query.PathDropOff{Depth: depth, Step: from, Count: count, Users: people})
			case depth == 0:
				t.Sessions = count
			default:
				t.Links = append(t.Links, query.PathLink{Depth: depth, From: from, To: x.text(n + 2), Count: count, Users: people})
			}
		}
		return t
	}
	all, groups := r.grouped(rows, 0, parser.DefaultGroups)
	a := &query.PathsResult{Common: r.common(), PathsTotals: totals(all), By: r.by()}
	if r.q.Paths.Of != nil {
		a.Of = r.q.Paths.Of.String()
	}
	for _, g := range groups {
		a.Groups = append(a.Groups, query.PathsGroup{Key: g.key, PathsTotals: totals(g.rows)})
	}
	return a
}

func (r *reader) attribution(rows []row) *query.AttributionResult {
	q := r.q.Attribution
	a := &query.AttributionResult{Common: r.common(), Touchpoints: []query.Touchpoint{}}
	numbers := func(x row) (conversions float64, value *float64, costs query.ChannelCosts) {
		n := len(x) - 3
		conversions = x.number(n)
		if q.Value != nil {
			v := x.number(n + 1)
			value = &v
		}
		if q.Cost != nil {
			costs = attribution.CostsOf(x.number(n+2), conversions, value)
		}
		return conversions, value, costs
	}
	all, groups := r.grouped(rows, 0, r.q.Limit)
	if len(all) == 0 {
		all = []row{make(row, 3)}
	}
	conversions, value, costs := numbers(all[0])
	a.Conversions, a.Value, a.ChannelCosts = int(math.Round(conversions)), value, costs
	for _, g := range groups {
		t := query.Touchpoint{Other: g.other, Key: g.key}
		if len(g.key) == 1 || g.other {
			t.Key = g.key[0]
		}
		t.Conversions, t.Value, t.ChannelCosts = numbers(g.rows[0])
		a.Touchpoints = append(a.Touchpoints, t)
	}
	return a
}

func (r *reader) experiment(rows []row) *query.ExperimentResult {
	responses := make([][]query.Response, len(r.q.Experiment.Targets()))
	multiple := 0
	for _, x := range rows {
		goal := x.int(0)
		if goal == 0 {
			multiple = x.int(6)
			continue
		}
		split, _ := x[5].(string)
		responses[goal-1] = append(responses[goal-1], query.Response{
			Variant: r.Key(0, x[1]), Converted: x.int(2) > 0, Value: x.number(3), Before: x.number(4), Split: split, Persons: x.int(6),
		})
	}
	a := experiment.NewResult(r.q, responses, multiple)
	warnings := a.Warnings
	a.Common = r.common()
	a.Warnings = warnings
	return a
}
