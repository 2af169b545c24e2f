package parser

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"spoor/engine/query/aggregate"
	"spoor/engine/value"
)

// The generators make every Query that Parse can return, as a tree: what the
// parser does is not used to make what it is tested with.
type gen struct{ *rapid.T }

func (g gen) intn(n int, label string) int { return rapid.IntRange(0, n-1).Draw(g.T, label) }
func (g gen) yes(label string) bool        { return rapid.Bool().Draw(g.T, label) }

func (g gen) name() string {
	return rapid.OneOf(
		rapid.SampledFrom([]string{"a", "b", "any", "or", "of", "within", "from", "user", "userId", "in", "not", "2026-05-01", "p95", "é", "x y", `q"\`, "\n", "$_9", "a.b"}),
		rapid.StringN(1, 8, 32),
	).Draw(g.T, "name")
}

func (g gen) field() Field {
	scope := Scope(g.intn(len(scopeNames), "scope"))
	f := NewField(scope)
	if scope.HasKeys() {
		keys := []string{g.name()}
		for g.intn(3, "deeper") == 0 && len(keys) < 4 {
			keys = append(keys, g.name())
		}
		f = NewField(scope, keys...)
	}
	if (scope == ScopeProperty || scope == ScopeContext) && g.intn(5, "of the person") == 0 {
		f.Person = InitialValue + PersonValue(g.intn(2, "which"))
	}
	if g.intn(3, "function") == 0 {
		g.call(&f)
	}
	return f
}

// call applies a function that the field can have.
func (g gen) call(f *Field) {
	n := len(funcNames)
	if !f.Scope.HasKeys() {
		n = int(FuncDaysSince) + 1
	}
	if !f.Scope.HasKeys() && !f.Scope.IsTime() {
		return
	}
	call := Call{Func: Func(g.intn(n, "func"))}
	if call.Func == FuncDaysSince && !f.Scope.HasKeys() {
		call.Func = FuncHour
	}
	f.Calls = append(f.Calls, call)
	if call.Func != FuncBucket && (!call.Func.IsNumeric() || g.yes("no bucket")) {
		return
	}
	bucket := Call{Func: FuncBucket}
	bound := float64(g.intn(1000, "bound")+1) / 8
	for range 1 + g.intn(3, "bounds") {
		bucket.Bounds = append(bucket.Bounds, bound)
		bound += float64(g.intn(1_000_000, "next")+1) / 8
	}
	if call.Func == FuncBucket {
		f.Calls = nil
	}
	f.Calls = append(f.Calls, bucket)
}

// member is a field of each member of an array, or any other.
func (g gen) member() Field {
	f := g.field()
	if f.Scope.HasKeys() && !f.IsComputed() && g.yes("each") {
		f.Each = true
		for g.yes("member") && len(f.Member) < 3 {
			f.Member = append(f.Member, g.name())
		}
	}
	return f
}

func (g gen) numeric() Field {
	return NewField(Scope(g.intn(int(ScopeUser)+1, "scope")), g.name())
}

func (g gen) product() Field {
	f := g.numeric()
	if g.intn(4, "times") == 0 {
		factor := g.product()
		f.Times = &factor
	}
	return f
}

func (g gen) number() Literal {
	text := rapid.OneOf(
		rapid.StringMatching(`-?[0-9]{1,25}(\.[0-9]{1,20})?([eE][+-]?[0-9]{1,2})?`),
		rapid.Map(rapid.Float64(), func(f float64) string { return fmt.Sprint(f) }),
		rapid.Map(rapid.Int64(), func(n int64) string { return fmt.Sprint(n) }),
	).Draw(g.T, "number")
	v, ok := numberLiteral(text)
	if !ok {
		v, _ = numberLiteral("1")
	}
	return v
}

func (g gen) time() Time {
	micros := rapid.Int64Range(-2208988800e6, 7258118399e6).Draw(g.T, "micros")
	if g.yes("whole day") {
		micros -= micros % Day
	}
	return Time{Local: g.yes("local"), Micros: micros}
}

func (g gen) literal(f *Field, ordered bool) Literal {
	switch {
	case f.IsTime():
		return Literal{Kind: LitTime, Time: g.time()}
	case len(f.Calls) > 0 && f.Calls[0].Func == FuncWeekday:
		return Literal{Kind: LitString, Text: rapid.SampledFrom(Weekdays[:]).Draw(g.T, "weekday")}
	case !f.IsAnyType():
		return Literal{Kind: LitString, Text: rapid.String().Draw(g.T, "text")}
	}
	kinds := 4
	if ordered {
		kinds = 2
	}
	switch g.intn(kinds, "literal") {
	case 0:
		return Literal{Kind: LitString, Text: rapid.String().Draw(g.T, "text")}
	case 1:
		return g.number()
	case 2:
		return Literal{Kind: LitBool, Bool: g.yes("bool")}
	}
	return Literal{Kind: LitNull}
}

func (g gen) expr(depth int) Expr {
	n := 7
	if depth == 0 {
		n = 4
	}
	f := g.member()
	switch g.intn(n, "expr") {
	case 0:
		op := CompareOp(g.intn(len(compareOps), "op"))
		return &Compare{Field: f, Op: op, Value: g.literal(&f, op > NotEqual)}
	case 1:
		e := &In{Field: f, Negated: g.yes("negated")}
		for range 1 + g.intn(3, "values") {
			e.Values = append(e.Values, g.literal(&f, false))
		}
		return e
	case 2:
		if g.yes("cohort") {
			return &InCohort{Name: g.name(), Negated: g.yes("negated")}
		}
		return &Exists{Field: f, Missing: g.yes("missing")}
	case 3:
		e := &Match{Field: g.numeric(), Op: MatchOp(g.intn(len(matchNames), "match")), Text: rapid.String().Draw(g.T, "text")}
		e.IgnoreCase = e.Op == Is || g.yes("ignoring case")
		if e.Op == Matches {
			e.Text = regexp.QuoteMeta(e.Text)
			e.Regexp = regexp.MustCompile([]string{"", "(?i)"}[boolIndex(e.IgnoreCase)] + e.Text)
		} else {
			e.foldCase()
		}
		return e
	case 4:
		return &Not{Term: g.expr(depth - 1)}
	case 5:
		return &And{Terms: g.terms(depth, andTerms)}
	}
	return &Or{Terms: g.terms(depth, orTerms)}
}

func (g gen) terms(depth int, inner func(Expr) []Expr) []Expr {
	var terms []Expr
	for range 2 + g.intn(2, "terms") {
		terms = append(terms, g.expr(depth-1))
	}
	return flatten(terms, inner)
}

func (g gen) predicate(label string) Expr {
	if g.yes(label) {
		return nil
	}
	return g.expr(3)
}

func (g gen) sel() EventSel {
	var s EventSel
	for range 1 + g.intn(3, "alternatives") {
		m := EventMatch{Any: g.intn(4, "any") == 0}
		if !m.Any {
			m.Name = g.name()
		}
		m.Where = g.predicate("no bracket")
		s.Alternatives = append(s.Alternatives, m)
	}
	if len(s.Alternatives) > 1 {
		s.Where = g.predicate("no common bracket")
	}
	if s.First = g.yes("first time"); s.First {
		s.FirstWhere = g.predicate("first only")
	}
	return s
}

func (g gen) duration() int64 {
	return rapid.Int64Range(1, MaxDuration/Millisecond).Draw(g.T, "ms") * Millisecond
}

func (g gen) interval() Interval {
	i := Interval{Unit: Unit(1 + g.intn(int(UnitDuration), "unit"))}
	if i.Unit == UnitDuration {
		i.Length = g.duration()
	}
	return i
}

func (g gen) measure() Measure {
	m := Measure{Agg: rapid.SampledFrom(aggregate.Funcs()).Draw(g.T, "agg"), Of: g.sel()}
	switch {
	case m.Agg == aggregate.Distinct:
		m.Field = g.field()
	case m.Agg.HasField() && !m.TakesOneEvent() && g.yes("per user"):
		aggs := []aggregate.Func{aggregate.Count, aggregate.Sum, aggregate.Avg, aggregate.Min, aggregate.Max, aggregate.First, aggregate.Last}
		m.PerUser = &UserValue{Agg: rapid.SampledFrom(aggs).Draw(g.T, "of each")}
		if m.PerUser.Agg != aggregate.Count {
			m.PerUser.Field = g.numeric()
		}
	case m.Agg.HasField():
		m.Field = g.product()
	}
	if m.Agg == aggregate.Percentile {
		m.Percentile = float64(g.intn(100_001, "percentile")) / 1000
	}
	switch g.intn(6, "window") {
	case 0:
		m.Window.Rolling = g.duration()
	case 1:
		m.Window.Cumulative = true
	}
	m.Total = g.yes("total")
	return m
}

// formula generates a formula whose first measure is there already.
func (g gen) formula(s *Series, depth int) Formula {
	left := Formula{Measure: len(s.Measures) - 1}
	if depth == 0 || !g.yes("operation") {
		return left
	}
	f := Formula{Op: Op(int(OpAdd) + g.intn(4, "op")), Left: &left}
	if g.yes("number") {
		f.Right = &Formula{Op: OpNumber, Number: float64(g.intn(2000, "number")-1000) / 8}
		return f
	}
	if g.yes("deep left") {
		left = g.formula(s, depth-1)
	}
	s.Measures = append(s.Measures, g.measure())
	right := g.formula(s, depth-1)
	f.Right = &right
	return f
}

func (g gen) query() *Query {
	q := &Query{Kind: Kind(1 + g.intn(int(lastKind), "kind")), TZ: DefaultTZ, Range: Range{Last: DefaultLast}}
	q.Limit = q.Kind.defaultLimit()
	g.head(q)
	has := func(word string) bool { return findClause(word).kinds.has(q.Kind) && g.yes(word) }
	if has("where") {
		q.Where = g.expr(3)
	}
	if has("user") {
		q.User = g.name()
	}
	if has("counting") {
		f := NewField(ScopeUser, g.name())
		q.Counting = &f
	}
	if has("every") {
		q.Every = g.interval()
	} else if kinds(KindRetention, KindLifecycle, KindStickiness).has(q.Kind) {
		q.Every = Interval{Unit: UnitDay}
	} else if q.Trend != nil {
		for _, s := range q.Trend.Series {
			for i := range s.Measures {
				s.Measures[i].Window = Window{}
			}
		}
	}
	if has("by") || q.Kind == KindAttribution {
		for range 1 + g.intn(3, "fields") {
			f := ByField{Field: g.field()}
			if q.Kind == KindFunnel {
				f.Step = 1 + g.intn(len(q.Funnel.Steps), "step")
			}
			if kinds(KindFunnel, KindSessions, KindPaths).has(q.Kind) && g.yes("at last") {
				f.Step = AtLast
			}
			if q.Kind == KindFunnel && q.Funnel.HasAll() {
				f.Step = 1
			}
			q.By = append(q.By, f)
		}
	}
	if g.yes("calendar") {
		units := []Unit{UnitDay, UnitWeek, UnitMonth, UnitQuarter, UnitYear}
		q.Range = Range{Calendar: rapid.SampledFrom(units).Draw(g.T, "unit"), Previous: g.yes("previous")}
	} else if g.yes("last months") {
		q.Range = Range{Months: 1 + g.intn(MaxLastMonths, "months")}
	} else if g.yes("last") {
		q.Range = Range{Last: rapid.Int64Range(1, MaxLast/Millisecond).Draw(g.T, "ms") * Millisecond}
	} else {
		from, to := g.time(), g.time()
		if from.Micros > to.Micros {
			from, to = to, from
		}
		// Further apart than any two zones are.
		if from.Micros+3*Day < to.Micros {
			q.Range = Range{From: from, To: to}
		}
	}
	q.TZ = rapid.SampledFrom(value.ZoneNames()).Draw(g.T, "zone")
	q.FromSunday = g.yes("from sunday")
	if has("compare") {
		q.Comparison = &Comparison{}
		switch g.intn(3, "compared") {
		case 1:
			q.Comparison.Earlier = UnitDay + Unit(g.intn(5, "earlier"))
		case 2:
			if from, to := g.time(), g.time(); from.Micros+3*Day < to.Micros {
				q.Comparison.From, q.Comparison.To = from, to
			}
		}
	}
	if has("limit") {
		q.Limit = 1 + g.intn(MaxLimit, "limit")
	}
	q.Newest = has("newest")
	if has("after") {
		q.After = g.name()
	}
	q.Every.FromSunday = q.FromSunday && q.Every.Unit == UnitWeek
	q.Range.FromSunday = q.FromSunday && q.Range.Calendar == UnitWeek
	return q
}

func (g gen) head(q *Query) {
	switch q.Kind {
	case KindFunnel:
		q.Funnel = g.funnel()
	case KindTrend:
		q.Trend = &Trend{}
		for range 1 + g.intn(3, "series") {
			s := Series{Measures: []Measure{g.measure()}}
			s.Formula = g.formula(&s, 2)
			if g.yes("named") {
				s.Name = g.name()
			}
			q.Trend.Series = append(q.Trend.Series, s)
		}
		q.Trend.Series[0].Measures[0].Total = false // there must be one without it
		if n := len(q.Trend.Series); n > 1 && g.yes("shared") {
			last := q.Trend.Series[n-2].Measures
			last[len(last)-1].Of = q.Trend.Series[n-1].Measures[0].Of
		}
	case KindRetention:
		q.Retention = &Retention{Start: g.sel(), Return: g.sel(), Periods: 1 + g.intn(MaxPeriods, "periods"), First: g.yes("first"), Rolling: g.yes("rolling"), Times: 1 + int64(g.intn(3, "times"))}
		r := q.Retention
		last := 0
		for g.yes("bracket") && last < MaxPeriods-20 {
			b := Bracket{From: last + g.intn(9, "from")}
			b.To = b.From + g.intn(9, "to")
			r.Brackets = append(r.Brackets, b)
			last = b.To + 1
			r.Periods = last
		}
		if g.yes("value") {
			f := g.numeric()
			r.Value, r.Cumulative = &f, g.yes("cumulative")
		}
	case KindSessions:
		q.Sessions = &Sessions{Gap: g.duration()}
		if g.yes("max") {
			q.Sessions.Max = g.duration()
		}
		for range g.intn(3, "with") {
			q.Sessions.With = append(q.Sessions.With, g.sel())
		}
		for range g.intn(3, "without") {
			q.Sessions.Without = append(q.Sessions.Without, g.sel())
		}
		if g.yes("goal") {
			goal := g.sel()
			q.Sessions.Goal = &goal
			if g.yes("value") {
				f := g.product()
				q.Sessions.Value = &f
				q.Sessions.AtLeast = int64(g.intn(3, "at least"))
			}
		}
	case KindPaths:
		q.Paths = &Paths{Depth: 1 + g.intn(MaxDepth, "depth"), Collapse: g.yes("collapse"), Gap: g.duration()}
		if g.yes("from") {
			s := g.sel()
			q.Paths.From = &s
		}
		if g.yes("to") {
			s := g.sel()
			q.Paths.To = &s
		}
		if g.yes("of") {
			f := g.field()
			q.Paths.Of = &f
		}
	case KindAttribution:
		a := &Attribution{Conversion: g.sel(), Touch: g.sel(), Model: Model(g.intn(len(modelNames), "model")), Lookback: g.duration()}
		if a.Model == ModelTimeDecay {
			a.HalfLife = g.duration()
		}
		if a.Model == ModelPosition {
			a.Position = [3]float64{float64(g.intn(9, "first")), float64(g.intn(9, "middle")) / 4, 1}
		}
		if g.yes("cost") {
			a.Cost = &Cost{Field: g.product(), Of: g.sel()}
		}
		if g.yes("value") {
			f := g.product()
			a.Value = &f
		}
		q.Attribution = a
	case KindExperiment:
		q.Experiment = &Experiment{Variant: g.numeric(), Exposure: g.sel(), Sequential: g.yes("sequential")}
		for range 1 + g.intn(3, "goals") {
			q.Experiment.Goals = append(q.Experiment.Goals, g.goal())
		}
		for range g.intn(3, "guardrails") {
			q.Experiment.Guardrails = append(q.Experiment.Guardrails, Guardrail{Goal: g.goal(), Falling: g.yes("falling")})
		}
		if g.yes("split") {
			a, b := g.literal(&q.Experiment.Variant, true), g.literal(&q.Experiment.Variant, true)
			if !a.sameValue(&b) {
				q.Experiment.Split = []Share{{a, 1}, {b, float64(1+g.intn(1000, "share")) / 8}}
			}
		}
		if g.yes("cuped") {
			q.Experiment.Cuped = g.duration()
		}
		if g.yes("control") {
			v := g.literal(&q.Experiment.Variant, true)
			q.Experiment.Control = &v
		}
		if g.yes("within") {
			q.Experiment.Within = g.duration()
		}
	case KindTop:
		q.Top = &Top{Field: g.field(), Of: g.sel()}
	case KindEvents:
		q.Events = &Events{Of: g.sel()}
	case KindUsers:
		q.Users = &Users{Of: g.sel(), Bound: Bound(g.intn(3, "bound")), Times: int64(1 + g.intn(100, "times"))}
	case KindLifecycle:
		q.Lifecycle = &Lifecycle{Of: g.sel()}
	case KindHistogram:
		q.Histogram = &Histogram{Of: g.sel()}
		if g.yes("of users") {
			q.Histogram.PerUser = &UserValue{Agg: aggregate.Count}
		} else {
			f := g.numeric()
			q.Histogram.Field = &f
		}
	case KindStickiness:
		q.Stickiness = &Stickiness{Of: g.sel()}
	}
}

func (g gen) goal() Goal {
	goal := Goal{EventSel: g.sel()}
	if g.yes("value") {
		f := g.product()
		goal.Value = &f
		goal.Cap = float64(g.intn(100, "cap"))
	}
	return goal
}

func (g gen) funnel() *Funnel {
	f := g.plainFunnel()
	if f.Order != OrderAny && g.yes("each within") {
		f.Gaps = []int64{g.duration()}
		for len(f.Gaps) < len(f.Steps)-1 && g.yes("of their own") {
			for len(f.Gaps) < len(f.Steps)-1 {
				f.Gaps = append(f.Gaps, g.duration())
			}
		}
	}
	return f
}

// joinEvents makes one of the steps need all of its events.
func (g gen) joinEvents(f *Funnel) {
	s := &f.Steps[g.intn(len(f.Steps), "joined")]
	if len(s.Alternatives) == 1 {
		return
	}
	s.All = true
	s.First, s.FirstWhere = false, nil
	for i := range f.Steps {
		f.Steps[i].Optional = false
	}
}

func (g gen) plainFunnel() *Funnel {
	f := &Funnel{Within: g.duration(), Order: Order(g.intn(3, "order")), Per: Per{Kind: PerKind(g.intn(3, "per"))}, Totals: g.yes("totals")}
	n := 1 + g.intn(4, "steps")
	for i := range n {
		f.Steps = append(f.Steps, Step{EventSel: g.sel(), Optional: i > 0 && i < n-1 && g.yes("optional")})
	}
	if f.Order != OrderAny && g.intn(4, "all") == 0 {
		g.joinEvents(f)
	}
	switch f.Per.Kind {
	case PerSession:
		f.Per.Gap = g.duration()
	case PerField:
		f.Per.Field = g.field()
	}
	strict := !f.HasAll() && g.yes("strict")
	for n > 1 && g.intn(3, "excluding") == 0 && len(f.Excluding) < 3 {
		from := 1 + g.intn(n-1, "from")
		f.Excluding = append(f.Excluding, Excluding{EventSel: g.sel(), From: from, To: from + 1 + g.intn(n-from, "to"), Strict: strict})
	}
	for g.intn(3, "never") == 0 && len(f.Never) < 3 {
		f.Never = append(f.Never, Never{g.sel()})
	}
	for g.intn(3, "holding") == 0 && len(f.Holding) < 3 {
		f.Holding = append(f.Holding, g.field())
	}
	return f
}

func TestCanonicalTextRoundTrips(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		q := gen{rt}.query()
		again, err := parse(q.String())
		if err != nil {
			rt.Fatalf("%v\n%s", err, q)
		}
		requireSameQuery(rt, q, again)
		if again.String() != q.String() {
			rt.Fatalf("canonical text is no fixed point:\n%s\n%s", q, again)
		}
	})
}

func FuzzParseNeverPanicsAndItsCanonicalTextIsAFixedPoint(f *testing.F) {
	for _, block := range fenced(Grammar(), "spoor") {
		for _, text := range strings.Split(strings.TrimSpace(block), "\n") {
			f.Add(text)
		}
	}
	for _, text := range []string{"", "\"", "\\u", "funnel \xff", "events where x = \"\\ud800\"", "# c", "trend p9.9(x) of a", "paths from (\"2026-01-01\")"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		Complete(text, len(text)/2, nil)
		Complete(text, len(text), nil)
		q, err := Parse(text)
		if err != nil {
			if e, ok := err.(*Error); !ok || e.Line < 1 || e.Column < 1 || e.Message == "" || e.Code == "" {
				t.Fatalf("error without a place: %#v", err)
			}
			return
		}
		again, err := parse(q.String())
		if err != nil {
			t.Fatalf("%v\n%q\n%s", err, text, q)
		}
		requireSameQuery(t, q, again)
		if again.String() != q.String() {
			t.Fatalf("canonical text is no fixed point:\n%s\n%s", q, again)
		}
		formatted, err := Format(text)
		if err != nil {
			t.Fatal(err)
		}
		if len(formatted) > MaxTextBytes {
			return
		}
		twice, err := Format(formatted)
		if err != nil || twice != formatted {
			t.Fatalf("formatting is no fixed point: %v\n%s\n---\n%s", err, formatted, twice)
		}
	})
}
