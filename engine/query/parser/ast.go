// Package parser parses the query language. Parse turns text into a Query, and Query.String turns it back into
// canonical text.
//
// A Query has effective values: where the text has no clause, it holds the default. Durations are microseconds,
// and steps count from 1. grammar.md has the grammar; tests run its examples.
package parser

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"spoor/engine/query/aggregate"
	"spoor/engine/value"
)

// Kind is the kind of a query, which is its first word.
type Kind uint8

// The kinds; each has its head in the field of Query with the same name.
const (
	KindFunnel Kind = 1 + iota
	KindTrend
	KindRetention
	KindSessions
	KindPaths
	KindAttribution
	KindExperiment
	KindTop
	KindEvents
	KindUsers
	KindLifecycle
	KindStickiness
	KindHistogram

	lastKind = KindHistogram

	// kindFeature is that of a Feature, which is no query of its own.
	kindFeature = lastKind + 1
)

var kindNames = [...]string{
	KindFunnel: "funnel", KindTrend: "trend", KindRetention: "retention", KindSessions: "sessions",
	KindPaths: "paths", KindAttribution: "attribution", KindExperiment: "experiment", KindTop: "top",
	KindEvents: "events", KindUsers: "users", KindLifecycle: "lifecycle", KindStickiness: "stickiness",
	KindHistogram: "histogram",
}

// KindNames returns the first words of all kinds of queries.
func KindNames() []string { return slices.Clone(kindNames[1:]) }

// String returns the word in the language, which is also "kind" in a result.
func (k Kind) String() string {
	if k == kindFeature {
		return "feature"
	}
	if int(k) < len(kindNames) && k != 0 {
		return kindNames[k]
	}
	return "unknown"
}

// Pos is a position in the text of a query. The zero value means none.
type Pos struct {
	Offset int // bytes before it
	Line   int // from 1
	Column int // from 1, in characters
}

// Query is a parsed query. Only the head of its Kind is set. It must not be changed.
type Query struct {
	Kind Kind
	At   Pos

	Funnel      *Funnel
	Trend       *Trend
	Retention   *Retention
	Sessions    *Sessions
	Paths       *Paths
	Attribution *Attribution
	Experiment  *Experiment
	Top         *Top
	Events      *Events
	Users       *Users
	Lifecycle   *Lifecycle
	Stickiness  *Stickiness
	Histogram   *Histogram

	// Where filters all events of the query before anything else; nil without the clause.
	Where Expr

	// User is a userId or anonymousId. If set, only events of this person count.
	User string

	// Counting is the trait whose values are counted instead of persons: people with the same value are one account.
	// nil: persons.
	Counting *Field

	// By are the fields of the breakdown, or those that name the channel of an attribution.
	By []ByField

	// Comparison is the range to compare with; nil without `compare`.
	Comparison *Comparison

	// Range is the time range. Without a clause, it is the last DefaultLast.
	Range Range

	// Every is the length of the periods. Without the clause it is zero, and a trend has one point for the whole
	// range. The default of retention, lifecycle and stickiness is a day.
	Every Interval

	// FromSunday makes weeks begin on Sunday: `weeks from sunday`. Every and Range have it, too, where it matters.
	FromSunday bool

	// TZ is the IANA name of the time zone of dates and periods; DefaultTZ without the clause. See Location.
	TZ string

	// Limit is the largest number of groups, rows, values, links or channels in the result. The default is
	// DefaultGroups, DefaultRows or DefaultLinks, depending on Kind.
	Limit int

	// Newest reverses the order of events and users: newest first.
	Newest bool

	// After is the cursor of the previous page; "" for the first one.
	After string

	clauses  map[string]Pos // position of each clause in the text
	isNested bool           // it is in parentheses, and has the time zone of the whole query
	loc      *time.Location // location of TZ; nil if the Query was not parsed
}

// Location returns the time zone TZ.
func (q *Query) Location() *time.Location {
	if q.loc != nil {
		return q.loc
	}
	loc, err := value.LoadZone(q.TZ)
	if err != nil {
		panic("parser: query with an invalid time zone: " + err.Error())
	}
	return loc
}

// PosOf returns the position of the clause that begins with a word, or that of the query if it has none. `from`
// and `last` are "range".
func (q *Query) PosOf(clause string) Pos {
	if at, ok := q.clauses[clause]; ok {
		return at
	}
	return q.At
}

// EventSel selects events: those that match one of the alternatives, and for
// which Where holds.
//
//	home                    one alternative
//	home[context.app = 1]   one alternative with a predicate
//	any                     one alternative with Any
//	(a or b[x = 1])[y = 2]  two alternatives; y = 2 is Where
//
// Where is only set if there are several alternatives. Predicate joins the two.
type EventSel struct {
	At           Pos
	Alternatives []EventMatch // never empty
	Where        Expr         // nil: no condition
	// First leaves only the first such event that each person ever did: `purchase first time`.
	First bool
	// FirstWhere is a condition that this first event must meet: `purchase first time [plan = "pro"]`. nil: none.
	FirstWhere Expr
}

// EventMatch is one alternative of an EventSel.
type EventMatch struct {
	At    Pos
	Any   bool   // every event; Name is ""
	Name  string // eventName, exactly
	Where Expr   // nil: no condition
}

// Predicate returns the complete condition of alternative i; nil for none.
func (s *EventSel) Predicate(i int) Expr {
	own := s.Alternatives[i].Where
	return Conjoin(own, s.Where)
}

// IsAny reports whether the selection is every event, without a condition.
func (s *EventSel) IsAny() bool {
	return len(s.Alternatives) == 1 && s.Alternatives[0].Any && s.Alternatives[0].Where == nil && !s.First
}

// Label returns the name of the selection in results: an event name, or the canonical text.
func (s *EventSel) Label() string {
	if len(s.Alternatives) == 1 && !s.First {
		if a := &s.Alternatives[0]; a.Where == nil && !a.Any {
			return a.Name
		}
	}
	var p printer
	p.sel(s)
	return p.text()
}

// String returns the selection as it is written in a query.
func (s *EventSel) String() string { return selText(s) }

// Step is one step of a funnel.
type Step struct {
	EventSel
	Optional bool // `s?`: it can be skipped; never the first or last step
	// All makes every alternative a part of the step, in any order: `(a and b)`.
	All bool
}

// Parts returns the selections that the step takes an event of each.
func (s *Step) Parts() []EventSel {
	if !s.All {
		return []EventSel{s.EventSel}
	}
	parts := make([]EventSel, len(s.Alternatives))
	for i := range parts {
		part := s.Alternatives[i]
		part.Where = s.Predicate(i)
		parts[i] = EventSel{At: part.At, Alternatives: []EventMatch{part}}
	}
	return parts
}

// Label returns the name of the step in results.
func (s *Step) Label() string {
	if !s.All {
		return s.EventSel.Label()
	}
	var p printer
	p.step(s)
	return p.text()
}

// Order is the order of the steps of a funnel.
type Order uint8

// The orders of a funnel.
const (
	OrderOrdered Order = iota // the default: other events can happen in between
	OrderStrict               // no other event of the person between consecutive steps
	OrderAny                  // the steps in any order
)

var orderNames = [...]string{OrderOrdered: "ordered", OrderStrict: "strict", OrderAny: "any"}

// String is the word of the language.
func (o Order) String() string { return orderNames[o] }

// Funnel is the head of
//
//	funnel a -> b? -> c within 7d order strict per session gap 30m
//	  excluding x between 1 and 2 never y holding f
type Funnel struct {
	Steps  []Step // at most MaxSteps, at least one
	Order  Order
	Per    Per
	Within int64 // time from the first event of a chain to its last, inclusive; DefaultWithin
	// Gaps are the longest times from one step to the next: one for all, or one for each step after the first. nil: none.
	Gaps      []int64
	Excluding []Excluding
	Never     []Never // people who did one of them in the range are left out
	Holding   []Field // every event of a chain has the same non-missing value of each
	// Totals counts every attempt, so that a person can convert several times.
	Totals bool
}

// HasAll reports whether a step needs several events.
func (f *Funnel) HasAll() bool {
	return slices.ContainsFunc(f.Steps, func(s Step) bool { return s.All })
}

// Gap returns the longest time from the step before to a step, which counts from 0; 0 for no limit.
func (f *Funnel) Gap(step int) int64 {
	switch {
	case step == 0 || len(f.Gaps) == 0:
		return 0
	case len(f.Gaps) == 1:
		return f.Gaps[0]
	}
	return f.Gaps[step-1]
}

// PerKind is what a funnel counts.
type PerKind uint8

// What a funnel counts.
const (
	PerUser    PerKind = iota // persons, the default
	PerSession                // sessions: all steps are in the same one
	PerField                  // pairs of a person and a value of Per.Field
)

// Per is the unit that a funnel counts.
type Per struct {
	At    Pos
	Kind  PerKind
	Gap   int64 // PerSession: a longer gap begins a new session; DefaultGap
	Field Field // PerField
}

// Excluding is an event that stops people between the steps From and To. Only the steps before it count. From and
// To count all steps, including optional ones; without `between`, they are the first and last step.
type Excluding struct {
	EventSel
	From, To int
	// Strict makes such people count for no step at all. Either all exclusions of a funnel are strict, or none.
	Strict bool
}

// Never is an event that people must not have done in the time range.
type Never struct{ EventSel }

// Trend is the head of `trend users, sum(f) of a, 100 * count of a / count of b as "Percent"`.
type Trend struct {
	Series []Series // in the order of the text, at least one, at most MaxSeries
}

// Comparison is what `compare` compares the time range with. By default, that is the period before it.
type Comparison struct {
	At Pos
	// Earlier is a day, week, month, quarter or year: the same range so much earlier.
	Earlier Unit
	// From and To are any other range, if To is set.
	From, To Time
	// MatchWeekday moves the other range by some days, so that it begins on the same day of the week.
	MatchWeekday bool
}

func (c *Comparison) isAbsolute() bool { return c.From != Time{} || c.To != Time{} }

// Series is a measure, or a formula over several.
type Series struct {
	At       Pos
	Measures []Measure // in the order of the text, at least one
	Formula  Formula
	Name     string // of `as "..."`; "" without it
}

// Formula is a calculation: an operation on two formulas, or one of its ends, a measure or a number.
type Formula struct {
	Op          Op
	Left, Right *Formula // of an operation
	Measure     int      // OpMeasure: its index in Series.Measures
	Number      float64  // OpNumber
}

// Op is what a Formula does.
type Op uint8

// The operations. Dividing by 0 gives no value, and so does everything that uses a missing one.
const (
	OpMeasure Op = iota
	OpNumber
	OpAdd
	OpSubtract
	OpMultiply
	OpDivide
)

var opSymbols = [...]string{OpAdd: "+", OpSubtract: "-", OpMultiply: "*", OpDivide: "/"}

// Label returns the name of the series in results, without its events: count, or sum(properties.price).
func (s *Series) Label() string {
	if s.Name != "" {
		return s.Name
	}
	var p printer
	p.formula(&s.Formula, 0, func(m int) { p.measure(&s.Measures[m]) })
	return p.text()
}

// Only returns the measure of a series that is no formula; nil otherwise.
func (s *Series) Only() *Measure {
	if s.Formula.Op != OpMeasure {
		return nil
	}
	return &s.Measures[0]
}

// Measure is an aggregation over the events of a selection.
type Measure struct {
	At         Pos
	Agg        aggregate.Func
	Field      Field   // if Agg.HasField() and not PerUser
	Percentile float64 // aggregate.Percentile: 0..100, at most three decimals; p99.9 is 99.9
	// PerUser makes it an aggregation over persons: of the value that this one has for each. nil: over events.
	PerUser *UserValue
	Window  Window
	// Total measures all groups of the breakdown together: `count / count total of a by f`.
	Total bool
	Of    EventSel
}

// UserValue is a value of each person who has such an event: `count per user`, or `sum(price) per user`.
type UserValue struct {
	Agg   aggregate.Func // one with Definition.PerPerson
	Field Field
}

// Window says which events count at a point of a trend. The zero value is those of its period.
type Window struct {
	// Rolling is the length of a window that ends with the period, in microseconds. Days follow the calendar.
	Rolling int64
	// Cumulative is a window that begins with the time range.
	Cumulative bool
}

// TakesOneEvent reports whether the value is that of the first or last event.
func (m *Measure) TakesOneEvent() bool {
	agg := m.Agg
	if m.PerUser != nil {
		agg = m.PerUser.Agg
	}
	return agg.Input() == aggregate.TimedNumbers
}

// Input returns the field that the measure reads from each event; nil if there is none.
func (m *Measure) Input() *Field {
	switch {
	case m.PerUser != nil && m.PerUser.Agg.HasField():
		return &m.PerUser.Field
	case m.PerUser == nil && m.Agg.HasField():
		return &m.Field
	}
	return nil
}

// Retention is the head of `retention A -> B every day for 30 first`.
type Retention struct {
	Start, Return EventSel
	// Periods is the number of columns k = 0 .. Periods-1 of each cohort; k = 0
	// is the period of the start itself. DefaultPeriods, at most MaxPeriods.
	Periods int
	// First counts a person in the period of their first start ever
	// only; otherwise (`recurring`) in every period with a start.
	First bool
	// Times is how many of the second event a person needs in a period to be retained
	// there; 1 unless said.
	Times int64
	// Rolling counts in column k who was retained in that period or in a later one of the
	// row.
	Rolling bool
	// Brackets are the columns of `for 1, 7, 14-30`, in order; nil for one column each period. Periods goes up to the
	// last of them.
	Brackets []Bracket
	// Relative counts the periods from each person's own first event, and not on the calendar. It implies First.
	Relative bool
	// Value is a field of the second event to add up by column; nil without it. Cumulative adds up all columns so far.
	Value      *Field
	Cumulative bool
}

// Bracket is a column of a retention: the periods From to To after the start, both included.
type Bracket struct{ From, To int }

func (b Bracket) String() string {
	if b.From == b.To {
		return strconv.Itoa(b.From)
	}
	return strconv.Itoa(b.From) + "-" + strconv.Itoa(b.To)
}

// Columns returns the periods of each column.
func (r *Retention) Columns() []Bracket {
	if r.Brackets != nil {
		return r.Brackets
	}
	columns := make([]Bracket, r.Periods)
	for k := range columns {
		columns[k] = Bracket{k, k}
	}
	return columns
}

// Sessions is the head of
//
//	sessions with a without b gap 30m max 24h goal purchase value price
type Sessions struct {
	With    []EventSel // sessions have one of each
	Without []EventSel // and none of these
	Gap     int64      // a strictly longer gap begins a new session; DefaultGap
	Max     int64      // cuts a longer session; 0: no bound
	Goal    *EventSel  // sessions with it are conversions; nil without the clause
	Value   *Field     // of the goal's events; nil without the clause
	AtLeast int64      // the sum of the values that makes a session a conversion; 0: any event of the goal does
}

// Paths is the head of `paths of f from home to purchase depth 5 collapse gap 30m`. Without From and To, paths begin
// with the first event of a session.
type Paths struct {
	Of       *Field    // the steps are values of this field; nil: event names
	From     *EventSel // paths begin with this event
	To       *EventSel // paths end with this event; without From, depth counts backwards
	Depth    int       // transitions per path; DefaultDepth, at most MaxDepth
	Collapse bool      // repeats of one step count once
	Gap      int64     // of the sessions; DefaultGap
}

// IsBackward reports whether depth counts from the last event.
func (p *Paths) IsBackward() bool { return p.To != nil && p.From == nil }

// Model is how an attribution distributes a conversion among the touches before it.
type Model uint8

// The attribution models.
const (
	ModelLastTouch  Model = iota // the default
	ModelFirstTouch              //
	ModelLinear                  //
	ModelTimeDecay               // 2^(-age/HalfLife), age measured from the conversion
	ModelPosition                // Attribution.Position
)

var modelNames = [...]string{
	ModelLastTouch: "last_touch", ModelFirstTouch: "first_touch", ModelLinear: "linear",
	ModelTimeDecay: "time_decay", ModelPosition: "position",
}

// String is the word of the language.
func (m Model) String() string { return modelNames[m] }

// Attribution is the head of
//
//	attribution E by f touch T model time_decay lookback 7d half_life 2d value g cost h of C
//
// The channel fields are Query.By, at least one.
type Attribution struct {
	Conversion EventSel
	Touch      EventSel // any without the clause; any takes no conversions
	Model      Model
	Lookback   int64 // touches lie in [conversion - Lookback, conversion]; DefaultLookback
	HalfLife   int64 // DefaultHalfLife with ModelTimeDecay, otherwise 0
	// Position has the weights of the first touch, of all in the middle together, and of the last one. They count
	// relative to each other. DefaultPosition with ModelPosition, otherwise 0.
	Position [3]float64
	Value    *Field // of the conversion event; nil: conversions have no value
	Cost     *Cost  // nil: channels have no costs
}

// Cost is what channels cost: `cost amount of ad_spend`. The events name the channel in the same fields as touches.
type Cost struct {
	Field Field
	Of    EventSel
}

// Experiment is the head of
//
//	experiment f goal G value price cap p99, H guardrail R exposure E control "a" split "a" 50, "b" 50
//	  within 14d cuped 14d sequential
type Experiment struct {
	Variant    Field // read from the exposure event
	Goals      []Goal
	Guardrails []Guardrail
	Exposure   EventSel
	Control    *Literal // a string, number or boolean; nil: the first variant in order of names
	Split      []Share  // how persons without a recorded split should be distributed; nil: evenly
	SplitBy    *Field   // has the split by which each person was assigned; nil: the property AssignedSplit of the first exposure
	Within     int64    // from the exposure to the goal, inclusive; 0: no bound
	Cuped      int64    // how long before the exposure the goals are also measured; 0: not at all
	Sequential bool     // the result may be looked at while the experiment runs
}

// AssignedSplit is the property in which an exposure records the split by which its person was assigned, such as
// "control 90, new 10".
const AssignedSplit = "assignedSplit"

// SplitField returns the field with the split by which a person was assigned.
func (e *Experiment) SplitField() *Field {
	return cmp.Or(e.SplitBy, new(NewField(ScopeProperty, AssignedSplit)))
}

// Targets are the goals, and then those of the guardrails.
func (e *Experiment) Targets() []*Goal {
	var out []*Goal
	for i := range e.Goals {
		out = append(out, &e.Goals[i])
	}
	for i := range e.Guardrails {
		out = append(out, &e.Guardrails[i].Goal)
	}
	return out
}

// Goal is what an experiment compares: how many people did an event, or the sum of its values per person.
type Goal struct {
	EventSel
	Value *Field  // nil: whether a person did it
	Cap   float64 // the percentile that limits the values of people; 0: none
}

// Guardrail is what an experiment must not make worse: `refund`, which must not rise, or `purchase falling`.
type Guardrail struct {
	Goal
	Falling bool // it is worse if it falls; otherwise, if it rises
}

// Share is the part of the people who should see a variant, relative to the others.
type Share struct {
	Variant Literal
	Weight  float64 // above 0
}

// Top is the head of `top f of E`.
type Top struct {
	Field Field
	Of    EventSel
}

// Events is the head of `events of E`; any without `of`.
type Events struct {
	Of EventSel
}

// Bound says whether a number of times is a minimum, a maximum or exact.
type Bound uint8

// The bounds of users.
const (
	AtLeast Bound = iota
	AtMost
	Exactly
)

var boundNames = [...]string{AtLeast: "at least", AtMost: "at most", Exactly: "exactly"}

// String is the words of the language.
func (b Bound) String() string { return boundNames[b] }

// Users is the head of `users of E at least 3`. The default is any event, at least once. `at most` and `exactly 0`
// include people without such an event if they have any other in the range. A saved users query is a cohort.
type Users struct {
	Of    EventSel
	Bound Bound
	Times int64 // 0..MaxTimes; `at least 0` is an error
}

// Lifecycle is the head of `lifecycle E every week`.
type Lifecycle struct {
	Of EventSel
}

// Stickiness is the head of `stickiness E every day`: in how many periods of
// the range persons did E.
type Stickiness struct {
	Of EventSel
}

// Histogram is the head of `histogram price of E` and `histogram count per user of E`.
type Histogram struct {
	// Field is the number in each event, or PerUser that of each person.
	Field   *Field
	PerUser *UserValue
	Of      EventSel
}

// ByField is one field of a breakdown.
type ByField struct {
	Field
	// Step is the funnel step that the value comes from: 1 by default, AtLast for `at last`. In sessions and paths it
	// is AtLast for the last value of the session, and 0 for the first one. In other kinds it is 0.
	Step int
}

// AtLast is ByField.Step for `at last`.
const AtLast = -1

// Spec returns the aggregate of the measure with its arguments.
func (m *Measure) Spec() aggregate.Spec {
	spec := aggregate.Spec{Func: m.Agg, Percentile: m.Percentile}
	if m.PerUser != nil {
		spec.PerPerson = m.PerUser.Agg
	}
	return spec
}
