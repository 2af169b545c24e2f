package parser

import (
	"fmt"
	"math"
	"slices"
	"time"

	"spoor/engine/query/aggregate"
)

// Feature is a value that describes one person at one time, such as `sum(price) of purchase last 90d`. It must not be
// changed.
type Feature struct {
	// Agg is any aggregate that does not count persons. See TakesValues.
	Agg        aggregate.Func
	Field      Field   // if Agg.HasField()
	Percentile float64 // aggregate.Percentile
	// Since is the unit, in microseconds, of the time since the first or last event: Agg is aggregate.First or aggregate.Last and there is
	// no Field. 0: the feature is no such time.
	Since int64
	Of    EventSel
	Where Expr // nil: no condition

	ranged bool // it has a time range
	future bool // events with a time that is still to come count, if the range has them
	times  Range
	q      *Query
}

// Location returns the time zone of the feature.
func (f *Feature) Location() *time.Location { return f.q.Location() }

// Times returns the range [from, to) of the events that count at a time, in microseconds. Without a clause, that is
// everything before.
func (f *Feature) Times(at int64) (from, to int64) {
	if !f.ranged {
		return math.MinInt64, at
	}
	if f.times.Last != 0 {
		return at - f.times.Last, at
	}
	if from, to = f.times.Resolve(time.UnixMicro(at), f.Location()); f.future {
		return from, to
	}
	return from, min(to, at)
}

// sinceUnits are the units of `days since last purchase`.
var sinceUnits = [...]struct {
	name   string
	micros int64
}{{"minutes", Minute}, {"hours", Hour}, {"days", Day}, {"weeks", Week}}

// ParseFeature reads the definition of a feature. The error is an *Error.
func ParseFeature(text string) (*Feature, error) {
	if len(text) > MaxTextBytes {
		return nil, ErrorAt(Pos{Line: 1, Column: 1}, CodeLimit,
			fmt.Sprintf("expected a definition of at most %d bytes, found %d", MaxTextBytes, len(text)), "")
	}
	p := parser{tokens: lex(text).tokens}
	f := &Feature{}
	if err := p.guard(func() { p.feature(f) }); err != nil {
		return nil, err
	}
	return f, nil
}

func (p *parser) feature(f *Feature) {
	start := p.cur()
	p.q = &Query{Kind: kindFeature, At: start.at, TZ: DefaultTZ, Range: Range{Last: DefaultLast}, clauses: map[string]Pos{}}
	f.q = p.q
	if kindOf(start.value) != 0 && start.kind == tokenWord && !start.isWord("users") {
		p.fail(start.at, CodeSyntax, "for example: count of purchase last 30d",
			"a feature begins with what it measures, and not with the kind of query `%s`", start.value)
	}
	p.featureValue(f)
	p.clauses()
	p.finish()
	f.Where = p.q.Where
	f.times = p.q.Range
	_, f.ranged = p.q.clauses["range"]
	p.checkFeature(f)
}

// featureValue reads what is measured, and of which events.
func (p *parser) featureValue(f *Feature) {
	for _, unit := range sinceUnits {
		if p.take(unit.name) {
			f.Since = unit.micros
			p.need("since")
			f.Agg = [...]aggregate.Func{aggregate.First, aggregate.Last}[p.oneOf([]string{"first", "last"})]
			f.Of = p.selection()
			return
		}
	}
	name := p.cur()
	hints := map[string]string{
		"latest": "write: last(category) of any", "initial": "write: first(category) of any",
		"users": "a feature is about one person; count events with `count`", "per_user": "a feature is about one person; count events with `count`",
		"most": "write: mode(category) of page_viewed", "day": "write: days since last purchase", "time": "write: days since last purchase",
	}
	if hint := hints[name.value]; hint != "" {
		p.fail(name.at, CodeSyntax, hint, "a feature cannot measure `%s`", name.value)
	}
	p.featureAggregate(f)
	if f.Agg.HasField() {
		p.needSymbol("(")
		if f.TakesValues() {
			f.Field = p.wholeField("a feature")
		} else {
			f.Field = p.numericField(name.value)
			if f.Field.Array() != "" {
				p.fail(f.Field.At, CodeType, "send the total as a property of the event",
					"`%s` has several values in an event, but a feature needs one", &f.Field)
			}
		}
		p.needSymbol(")")
	}
	p.need("of")
	f.Of = p.selection()
}

// featureAggregate reads one of the aggregations that a person can have.
func (p *parser) featureAggregate(f *Feature) {
	var m Measure
	if p.percentile(&m) {
		f.Agg = aggregate.Percentile
		f.Percentile = m.Percentile
		return
	}
	for _, agg := range aggregate.Funcs() {
		if agg != aggregate.Percentile && agg.Input() != aggregate.Persons && p.take(string(agg)) {
			f.Agg = agg
			return
		}
	}
	p.expect(wantOther, "a percentile such as p95")
	p.unexpectedHint("for example: count of purchase last 30d")
}

// checkFeature fails for what was not known at the time of an event: traits change, and cohorts with them.
func (p *parser) checkFeature(f *Feature) {
	if f.Of.First {
		p.fail(f.Of.At, CodeValue, "for the time of the first one, write: days since first purchase",
			"a feature cannot use `first time`")
	}
	at, what := changingField(&f.Field)
	conditions := []Expr{f.Where, f.Of.Where}
	for i := range f.Of.Alternatives {
		conditions = append(conditions, f.Of.Alternatives[i].Where)
	}
	for _, e := range conditions {
		if what == "" {
			at, what = changing(e)
		}
	}
	if what != "" {
		p.fail(at, CodeType, "use properties and the context of events, which never change",
			"a feature cannot use %s, because only their present values are known", what)
	}
}

// changing returns the first part of a condition that depends on more than the event itself; "" if there is none.
func changing(e Expr) (at Pos, what string) {
	var terms []Expr
	switch e := e.(type) {
	case *And:
		terms = e.Terms
	case *Or:
		terms = e.Terms
	case *Not:
		terms = []Expr{e.Term}
	case *InCohort:
		return e.At, "cohorts"
	default:
		if f := testedField(e); f != nil {
			return changingField(f)
		}
	}
	for _, term := range terms {
		if at, what = changing(term); what != "" {
			return at, what
		}
	}
	return Pos{}, ""
}

func changingField(f *Field) (at Pos, what string) {
	switch {
	case f.Scope == ScopeUser:
		return f.At, "traits"
	case f.Person != EventValue:
		return f.At, "`initial` and `latest`"
	case f.Times != nil:
		return changingField(f.Times)
	}
	return Pos{}, ""
}

// testedField returns the field of a single test; nil for other expressions.
func testedField(e Expr) *Field {
	switch e := e.(type) {
	case *Compare:
		return &e.Field
	case *In:
		return &e.Field
	case *Match:
		return &e.Field
	case *Exists:
		return &e.Field
	}
	return nil
}

// onlyTraits reports whether a condition depends on nothing but the traits of a person.
func onlyTraits(e Expr) bool {
	switch e := e.(type) {
	case *And:
		return !slices.ContainsFunc(e.Terms, func(e Expr) bool { return !onlyTraits(e) })
	case *Or:
		return !slices.ContainsFunc(e.Terms, func(e Expr) bool { return !onlyTraits(e) })
	case *Not:
		return onlyTraits(e.Term)
	}
	f := testedField(e)
	return f != nil && f.Scope == ScopeUser && !f.IsComputed()
}

// Membership says who is in the result of a `users` query, with features of a person.
type Membership struct {
	Traits Expr // on the person's traits; nil for none
	// Count is the number that decides. Any, if not nil, is the number of all events in the range: there must be some.
	Count, Any *Feature
	Bound      Bound
	Times      int64
}

// Membership returns what decides for one person whether a `users` query has them. ok is false if that takes the events of
// others, or depends on more than events and, in `where`, traits.
func (q *Query) Membership() (m *Membership, ok bool) {
	if q.Kind != KindUsers || q.Counting != nil || q.User != "" || q.Users.Of.First {
		return nil, false
	}
	m = &Membership{Bound: q.Users.Bound, Times: q.Users.Times}
	var where []Expr
	terms := []Expr{q.Where}
	if and, isAnd := q.Where.(*And); isAnd {
		terms = and.Terms
	}
	for _, term := range terms {
		switch {
		case term == nil:
		case onlyTraits(term):
			m.Traits = Conjoin(m.Traits, term)
		default:
			where = append(where, term)
		}
	}
	count := func(of EventSel) *Feature {
		f := &Feature{Agg: aggregate.Count, Of: of, ranged: true, future: true, times: q.Range, q: q}
		for _, term := range where {
			f.Where = Conjoin(f.Where, term)
		}
		return f
	}
	m.Count = count(q.Users.Of)
	if q.Users.Bound != AtLeast && (q.Users.Bound == AtMost || q.Users.Times == 0) {
		m.Any = count(EventSel{Alternatives: []EventMatch{{Any: true}}})
	}
	conditions := append(where, q.Users.Of.Where)
	for i := range q.Users.Of.Alternatives {
		conditions = append(conditions, q.Users.Of.Alternatives[i].Where)
	}
	for _, e := range conditions {
		if _, what := changing(e); what != "" {
			return nil, false
		}
	}
	return m, true
}

// Has reports whether a person with these numbers is in the result, if their traits are right.
func (m *Membership) Has(count, any int64) bool {
	switch {
	case m.Any != nil && any == 0:
		return false
	case m.Bound == AtLeast:
		return count >= m.Times
	case m.Bound == AtMost:
		return count <= m.Times
	}
	return count == m.Times
}

// Input returns what the feature reads, as text: its field and the events. Features with equal inputs can share them.
func (f *Feature) Input() string {
	var p printer
	if f.Agg.HasField() && f.Since == 0 {
		p.field(&f.Field)
	}
	p.raw(" of ")
	p.sel(&f.Of)
	if f.Where != nil {
		p.raw(" where ")
		p.expr(f.Where, bindOr)
	}
	return p.text() + " tz " + f.q.TZ
}

// String returns the canonical text.
func (f *Feature) String() string {
	var p printer
	if f.Since != 0 {
		for _, unit := range sinceUnits {
			if unit.micros == f.Since {
				p.raw(unit.name + " since " + string(f.Agg) + " ")
			}
		}
	} else {
		p.aggregate(f.Agg, f.Percentile)
		if f.Agg.HasField() {
			p.raw("(")
			p.field(&f.Field)
			p.raw(")")
		}
		p.raw(" of ")
	}
	p.sel(&f.Of)
	text := p.text()
	if f.Where != nil {
		var where printer
		where.expr(f.Where, bindOr)
		text += " where " + where.text()
	}
	if f.ranged {
		text += " " + f.times.String()
	}
	if f.q.FromSunday {
		text += " weeks from sunday"
	}
	if f.q.TZ != DefaultTZ {
		text += " tz " + quote(f.q.TZ)
	}
	return text
}

// TakesValues reports whether the values of events can have any type. Unlike a trend, a feature need not be a number.
func (f *Feature) TakesValues() bool {
	return f.Since == 0 && (f.Agg.Input() > aggregate.Numbers || f.Agg == aggregate.Mode)
}
