package parser

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// head reads what stands between the kind and the first clause.
func (p *parser) head() {
	q := p.q
	switch q.Kind {
	case KindFunnel:
		p.funnel()
	case KindTrend:
		p.trend()
	case KindRetention:
		q.Retention = &Retention{Periods: DefaultPeriods, Times: 1, Start: p.selection()}
		p.needSymbol("->")
		q.Retention.Return = p.selection()
	case KindSessions:
		q.Sessions = &Sessions{Gap: DefaultGap}
	case KindPaths:
		q.Paths = &Paths{Depth: DefaultDepth, Gap: DefaultGap}
		if p.take("of") {
			f := p.wholeField("a step")
			q.Paths.Of = &f
		}
	case KindAttribution:
		q.Attribution = &Attribution{Lookback: DefaultLookback, Conversion: p.selection()}
	case KindExperiment:
		q.Experiment = &Experiment{Variant: p.wholeField("an experiment")}
	case KindTop:
		q.Top = &Top{Field: p.field()}
		q.Top.Of = p.of()
	case KindEvents:
		q.Events = &Events{Of: p.ofOrAny()}
	case KindUsers:
		q.Users = &Users{Of: p.ofOrAny(), Times: 1}
	case KindLifecycle:
		q.Lifecycle = &Lifecycle{Of: p.selection()}
	case KindStickiness:
		q.Stickiness = &Stickiness{Of: p.selection()}
	case KindHistogram:
		h := &Histogram{PerUser: p.userValue()}
		if h.PerUser == nil {
			f := p.numericField("histogram")
			h.Field = &f
		}
		h.Of = p.of()
		q.Histogram = h
	}
}

// headClause reads a clause that belongs to the kind's head.
func (p *parser) headClause(word string, at Pos) {
	q := p.q
	switch q.Kind {
	case KindFunnel:
		p.funnelClause(word, at)
	case KindRetention:
		p.retentionClause(word)
	case KindSessions:
		p.sessionsClause(word, at)
	case KindPaths:
		switch word {
		case "depth":
			q.Paths.Depth = int(p.integer("depth", 1, MaxDepth))
		case "gap":
			q.Paths.Gap = p.duration("gap", MaxDuration)
		case "collapse":
			q.Paths.Collapse = true
		}
	case KindAttribution:
		p.attributionClause(word)
	case KindExperiment:
		p.experimentClause(word)
	case KindUsers:
		p.usersClause(word)
	}
}

// finishHead checks a head when all clauses are known.
func (p *parser) finishHead() {
	q := p.q
	if c := q.Comparison; c != nil && c.isAbsolute() {
		if _, written := q.clauses["range"]; !written {
			p.fail(c.At, CodeMissing, "to compare a range with the period before it, write `compare` after the range",
				"`compare from ... to ...` needs another time range to compare with")
		}
		p.checkRange(c.From, c.To)
	}
	switch q.Kind {
	case KindRetention, KindLifecycle, KindStickiness:
		if q.Every.IsZero() {
			q.Every.Unit = UnitDay
		}
		p.finishRetention()
	case KindSessions:
		s := q.Sessions
		if s.Value != nil && s.Goal == nil {
			p.fail(q.PosOf("value"), CodeMissing, "add the event that has the value, such as goal purchase",
				"`value` needs the clause `goal`")
		}
	case KindTrend:
		p.checkArrays()
		p.finishMeasures()
	case KindFunnel:
		f := q.Funnel
		if f.HasAll() {
			p.checkAll()
		}
		if f.Order == OrderAny && f.Gaps != nil {
			p.fail(q.PosOf("each"), CodeClause, "use `within` for the whole funnel", "`each within` needs steps in order")
		}
		optional := slices.ContainsFunc(f.Steps, func(s Step) bool { return s.Optional })
		if f.Order == OrderAny && (optional || len(f.Excluding) > 0) && len(f.Steps) > MaxAnySteps {
			p.fail(q.PosOf("order"), CodeLimit, "",
				"expected at most %d steps in any order with optional steps or exclusions, found %d", MaxAnySteps,
				len(f.Steps))
		}
		if n := len(f.Excluding) + len(f.Never); n > MaxVoids {
			p.fail(q.At, CodeLimit, "combine events: never (a or b)",
				"expected at most %d `excluding` and `never` together, found %d", MaxVoids, n)
		}
	case KindAttribution:
		if len(q.By) == 0 {
			p.missing("by", "the field that names the channel, such as by context.campaign")
		}
		a := q.Attribution
		if len(a.Touch.Alternatives) == 0 {
			a.Touch = anySelection()
		}
		if a.HalfLife != 0 && a.Model != ModelTimeDecay {
			p.fail(q.PosOf("half_life"), CodeClause, "write `model time_decay`",
				"`half_life` needs the model time_decay, but the model is %s", a.Model)
		}
		if a.HalfLife == 0 && a.Model == ModelTimeDecay {
			a.HalfLife = DefaultHalfLife
		}
	case KindExperiment:
		if len(q.Experiment.Goals) == 0 {
			p.missing("goal", "the event that the variants should lead to, such as goal purchase")
		}
		if len(q.Experiment.Exposure.Alternatives) == 0 {
			p.missing("exposure", "the event that carries the variant, such as exposure experiment_viewed")
		}
	}
}

// checkAll fails for what a funnel with a step `(a and b)` cannot have.
func (p *parser) checkAll() {
	q := p.q
	f := q.Funnel
	orders := 1
	parts := 0
	for i := range f.Steps {
		s := &f.Steps[i]
		if s.Optional {
			p.fail(s.At, CodeClause, "remove the `?`", "a funnel with a step such as `(a and b)` has no optional steps")
		}
		parts += len(s.Parts())
		for n := range s.Parts() {
			orders = min(orders*(n+1), MaxOrders+1)
		}
	}
	switch {
	case f.Order == OrderAny:
		p.fail(q.PosOf("order"), CodeClause, "write the events as steps of their own: a -> b -> c order any",
			"with `order any`, no step can be `(a and b)`")
	case len(f.Excluding) > 0 && f.Excluding[0].Strict:
		p.fail(f.Excluding[0].At, CodeClause, "remove `strict`, or leave people out with `never`",
			"`excluding ... strict` does not go with a step such as `(a and b)`")
	case orders > MaxOrders || parts > MaxSteps:
		p.fail(q.At, CodeLimit, "divide them into several steps",
			"the events of the steps can happen in more than %d different orders", MaxOrders)
	}
	for i := range q.By {
		if q.By[i].Step != 1 {
			p.fail(q.By[i].At, CodeClause, "remove `at ...`",
				"in a funnel with a step such as `(a and b)`, `by` reads the first event of the funnel")
		}
	}
}

func (p *parser) missing(clause, hint string) {
	p.fail(p.cur().at, CodeMissing, "add "+hint, "missing clause `%s`; every %s query needs it", clause, p.q.Kind)
}

func anySelection() EventSel {
	return EventSel{Alternatives: []EventMatch{{Any: true}}}
}

// of reads `of` and a selection.
func (p *parser) of() EventSel {
	if !p.take("of") {
		p.unexpectedHint("name the event: of page_viewed; or every event: of any")
	}
	return p.selection()
}

// ofOrAny is of, or any where it is left out.
func (p *parser) ofOrAny() EventSel {
	if p.take("of") {
		return p.selection()
	}
	return anySelection()
}

// selection reads an EventSel.
func (p *parser) selection() EventSel {
	s := p.alternatives(nil)
	p.firstTime(&s)
	return s
}

// step reads a step of a funnel, up to its `?`.
func (p *parser) step() Step {
	s := Step{}
	s.EventSel = p.alternatives(&s.All)
	if !s.All {
		p.firstTime(&s.EventSel)
	}
	return s
}

func (p *parser) firstTime(s *EventSel) {
	// `first` alone is a clause of retention.
	if p.cur().isWord("first") && p.peek(1).isWord("time") {
		p.next()
		p.next()
		s.First = true
		s.FirstWhere = p.bracket(s)
	} else {
		p.expect(wantOption, "first time")
	}
}

// alternatives reads an event, or several in parentheses. all is set if `and` joins them; nil: only `or` can.
func (p *parser) alternatives(all *bool) EventSel {
	s := EventSel{At: p.cur().at}
	if !p.cur().isSymbol("(") {
		s.Alternatives = []EventMatch{p.alternative(&s)}
		return s
	}
	p.next()
	p.enter(s.At)
	for {
		if len(s.Alternatives) == MaxEventNames {
			p.fail(p.cur().at, CodeLimit, "", "expected at most %d events in one selection, found more", MaxEventNames)
		}
		s.Alternatives = append(s.Alternatives, p.alternative(&s))
		if p.takeSymbol(")") {
			break
		}
		if all != nil && len(s.Alternatives) == 1 && p.take("and") {
			*all = true
			continue
		}
		p.need([]string{"or", "and"}[boolIndex(all != nil && *all)])
	}
	p.depth--
	s.Where = p.bracket(&s)
	if len(s.Alternatives) == 1 {
		s.Alternatives[0].Where = Conjoin(s.Alternatives[0].Where, s.Where)
		s.Where = nil
	}
	return s
}

// alternative reads one event and its predicate.
func (p *parser) alternative(s *EventSel) EventMatch {
	t := p.cur()
	m := EventMatch{At: t.at, Name: t.value}
	switch {
	case t.isWord("any"):
		m.Any, m.Name = true, ""
	case t.kind == tokenString && t.value == "":
		p.fail(t.at, CodeValue, "write any for every event", "expected the name of an event, found an empty string")
	case t.kind != tokenWord && t.kind != tokenString:
		p.expect(wantEvent, "an event")
		hint := "an event is a name, a name in double quotes, any, or (a or b)"
		if p.cur().isSymbol("*") {
			hint = "write any for every event"
		}
		p.unexpectedHint(hint)
	}
	p.name()
	scope := EventSel{At: s.At, Alternatives: []EventMatch{m}}
	m.Where = p.bracket(&scope)
	return m
}

// bracket reads a predicate in brackets if there is one.
func (p *parser) bracket(s *EventSel) Expr {
	at := p.cur().at
	if !p.takeSymbol("[") {
		return nil
	}
	p.enter(at)
	p.sel = s
	e := p.predicate()
	p.sel = nil
	p.needSymbol("]")
	p.depth--
	return e
}

func (p *parser) funnel() {
	f := &Funnel{Within: DefaultWithin}
	p.q.Funnel = f
	for {
		if len(f.Steps) == MaxSteps {
			p.fail(p.cur().at, CodeLimit, "", "expected at most %d steps in a funnel, found more", MaxSteps)
		}
		s := p.step()
		mark := p.cur().at
		s.Optional = p.takeSymbol("?")
		if s.Optional && len(f.Steps) == 0 {
			p.fail(mark, CodeSyntax, "remove the `?`", "the first step of a funnel cannot be optional")
		}
		f.Steps = append(f.Steps, s)
		if !p.takeSymbol("->") {
			if s.Optional {
				p.fail(mark, CodeSyntax, "remove the `?`", "the last step of a funnel cannot be optional")
			}
			return
		}
	}
}

func (p *parser) funnelClause(word string, at Pos) {
	f := p.q.Funnel
	switch word {
	case "within":
		f.Within = p.duration("within", MaxDuration)
	case "each":
		p.need("within")
		for {
			f.Gaps = append(f.Gaps, p.duration("each within", MaxDuration))
			if !p.takeSymbol(",") {
				break
			}
		}
		if n := len(f.Gaps); n > 1 && n != len(f.Steps)-1 {
			p.fail(at, CodeValue, "", "expected one duration for all steps, or %d: one for each step after the first; found %d",
				len(f.Steps)-1, n)
		}
	case "order":
		f.Order = Order(p.oneOf(orderNames[:]))
	case "totals":
		f.Totals = true
	case "per":
		f.Per = p.per()
	case "excluding":
		p.bounded(len(f.Excluding), word, at)
		x := Excluding{EventSel: p.selection(), From: 1, To: len(f.Steps)}
		if len(f.Steps) == 1 {
			p.fail(at, CodeValue, "use `never` to leave out people who did an event at all",
				"`excluding` needs a funnel with several steps")
		}
		if p.take("between") {
			x.From = p.stepNumber("between")
			p.need("and")
			to := p.cur().at
			x.To = p.stepNumber("and")
			if x.To <= x.From {
				p.fail(to, CodeValue, "", "expected a later step than %d after `and`, found %d", x.From, x.To)
			}
		}
		x.Strict = p.take("strict")
		if len(f.Excluding) > 0 && f.Excluding[0].Strict != x.Strict {
			p.fail(at, CodeClause, "write `strict` after every `excluding`, or after none",
				"some `excluding` clauses have `strict`, and others do not")
		}
		f.Excluding = append(f.Excluding, x)
	case "never":
		p.bounded(len(f.Never), word, at)
		f.Never = append(f.Never, Never{p.selection()})
	case "holding":
		for {
			p.bounded(len(f.Holding), word, at)
			f.Holding = append(f.Holding, p.wholeField("`holding`"))
			if !p.takeSymbol(",") {
				return
			}
		}
	}
}

// bounded fails if a list of n elements cannot take one more.
func (p *parser) bounded(n int, what string, at Pos) {
	if n == MaxClauses {
		p.fail(at, CodeLimit, "", "expected at most %d of `%s`, found more", MaxClauses, what)
	}
}

// stepNumber reads the number of a step of the funnel.
func (p *parser) stepNumber(word string) int {
	return int(p.integer(word, 1, int64(len(p.q.Funnel.Steps))))
}

func (p *parser) per() Per {
	at := p.cur().at
	member := p.peek(1).isSymbol(".") // user.plan is a field
	switch {
	case !member && p.take("user"):
		return Per{At: at}
	case !member && p.take("session"):
		per := Per{At: at, Kind: PerSession, Gap: DefaultGap}
		if p.take("gap") {
			per.Gap = p.duration("gap", MaxDuration)
		}
		return per
	}
	return Per{At: at, Kind: PerField, Field: p.wholeField("`per`")}
}

// percentile reads p95 or p99.9, which is three tokens, if it is there.
func (p *parser) percentile(m *Measure) bool {
	t := p.cur()
	if t.kind != tokenWord || t.value[0] != 'p' || len(t.value) == 1 || digits(t.value[1:]) != len(t.value)-1 {
		return false
	}
	p.next()
	text := t.value[1:]
	if dot, frac := p.cur(), p.peek(1); dot.isSymbol(".") && dot.at.Offset == t.end && frac.kind == tokenNumber &&
		frac.at.Offset == dot.end {
		p.next()
		text += "." + p.next().value
	}
	v, err := strconv.ParseFloat(text, 64)
	if err != nil || v > 100 || len(text) > len("100.000") || strings.ContainsAny(text, "eE-") ||
		strings.Count(text, ".") > 1 {
		p.fail(t.at, CodeValue, "", "expected a percentile from p0 to p100 with at most three decimals, found `p%s`",
			text)
	}
	if dot := strings.IndexByte(text, '.'); dot >= 0 && len(text)-dot-1 > 3 {
		p.fail(t.at, CodeValue, "", "expected a percentile from p0 to p100 with at most three decimals, found `p%s`",
			text)
	}
	m.Percentile = v
	return true
}

// numeric sees to it that a field can hold numbers.
func (p *parser) numeric(f *Field, what string) {
	isNumeric := f.Scope.HasKeys()
	if n := len(f.Calls); n > 0 {
		isNumeric = f.Calls[n-1].Func.IsNumeric()
	}
	if !isNumeric {
		p.fail(f.At, CodeType, "to count different values, use `distinct`",
			"`%s` needs a numeric field, but `%s` is not numeric", what, f)
	}
}

func (p *parser) sessionsClause(word string, at Pos) {
	s := p.q.Sessions
	switch word {
	case "with", "without":
		if len(s.With)+len(s.Without) == MaxVoids {
			p.fail(at, CodeLimit, "combine events: without (a or b)",
				"expected at most %d `with` and `without` together, found more", MaxVoids)
		}
		if word == "with" {
			s.With = append(s.With, p.selection())
		} else {
			s.Without = append(s.Without, p.selection())
		}
	case "gap":
		s.Gap = p.duration("gap", MaxDuration)
	case "max":
		s.Max = p.duration("max", MaxDuration)
	case "goal":
		goal := p.selection()
		s.Goal = &goal
	case "value":
		f := p.numericField("value")
		s.Value = &f
		if p.option("at") {
			p.need("least")
			s.AtLeast = p.integer("value ... at least", 1, MaxTimes)
		}
	}
}

// atAnchor reports whether `from` of a paths query names an event, and not a time.
func (p *parser) atAnchor() bool {
	if p.q.Kind != KindPaths {
		return false
	}
	t := p.peek(1)
	if t.kind == tokenString {
		_, ok := parseTime(t.value)
		return !ok
	}
	return t.kind == tokenWord || t.kind == tokenCursor || t.isSymbol("(")
}

// anchor reads the event that paths begin or end with.
func (p *parser) anchor(word string) {
	s := p.selection()
	if word == "from" {
		p.q.Paths.From = &s
	} else {
		p.q.Paths.To = &s
	}
}

func (p *parser) attributionClause(word string) {
	a := p.q.Attribution
	switch word {
	case "touch":
		a.Touch = p.selection()
	case "model":
		a.Model = Model(p.oneOf(modelNames[:]))
		if a.Model == ModelPosition {
			a.Position = p.position()
		}
	case "lookback":
		a.Lookback = p.duration("lookback", MaxDuration)
	case "half_life":
		a.HalfLife = p.duration("half_life", MaxDuration)
	case "value":
		f := p.numericField("value")
		a.Value = &f
	case "cost":
		a.Cost = &Cost{Field: p.numericField("cost")}
		a.Cost.Of = p.of()
	}
}

// position reads the weights of the first touch, the middle and the last touch, if they are there.
func (p *parser) position() (weights [3]float64) {
	at := p.cur().at
	if p.cur().kind != tokenNumber {
		return DefaultPosition
	}
	total := 0.0
	for i := range weights {
		if i > 0 {
			p.needSymbol(",")
		}
		t := p.cur()
		if t.kind != tokenNumber {
			p.expect(wantOther, "a weight such as 30")
			p.unexpected()
		}
		if weights[i] = p.number(t).Num; weights[i] < 0 {
			p.fail(t.at, CodeValue, "", "expected a weight of at least zero, found %s", t.value)
		}
		total += weights[i]
		p.next()
	}
	if total == 0 || math.IsInf(total, 0) {
		p.fail(at, CodeValue, "for example: model position 30, 20, 50", "the weights of the touches must add up to more than zero")
	}
	return weights
}

func (p *parser) experimentClause(word string) {
	x := p.q.Experiment
	switch word {
	case "goal":
		for {
			if len(x.Goals) == MaxGoals {
				p.fail(p.cur().at, CodeLimit, "", "expected at most %d goals, found more", MaxGoals)
			}
			x.Goals = append(x.Goals, p.goal())
			if !p.takeSymbol(",") {
				return
			}
		}
	case "guardrail":
		for {
			if len(x.Guardrails) == MaxGoals {
				p.fail(p.cur().at, CodeLimit, "", "expected at most %d guardrails, found more", MaxGoals)
			}
			g := Guardrail{Goal: p.goal()}
			g.Falling = p.option("falling")
			x.Guardrails = append(x.Guardrails, g)
			if !p.takeSymbol(",") {
				return
			}
		}
	case "split":
		p.split()
	case "cuped":
		x.Cuped = p.duration("cuped", MaxDuration)
	case "sequential":
		x.Sequential = true
	case "exposure":
		x.Exposure = p.selection()
	case "within":
		x.Within = p.duration("within", MaxDuration)
	case "control":
		v := p.variant()
		x.Control = &v
	}
}

// variant reads the name of a variant.
func (p *parser) variant() Literal {
	v := p.literal(&p.q.Experiment.Variant)
	if v.Kind == LitNull || v.Kind == LitTime {
		p.fail(v.At, CodeType, "", "expected a string, number or boolean as the name of a variant, found %s",
			litNames[v.Kind])
	}
	return v
}

// split reads the expected shares of the variants.
func (p *parser) split() {
	x := p.q.Experiment
	if !p.at("by") {
		p.shares()
	}
	if p.option("by") {
		x.SplitBy = new(p.wholeField("`split by`"))
	}
}

func (p *parser) shares() {
	x := p.q.Experiment
	at := p.cur().at
	for {
		s := Share{Variant: p.variant()}
		if slices.ContainsFunc(x.Split, func(o Share) bool { return o.Variant.sameValue(&s.Variant) }) {
			p.fail(s.Variant.At, CodeValue, "", "the variant is in `split` twice")
		}
		t := p.cur()
		if t.kind != tokenNumber {
			p.expect(wantOther, "the share of the variant, such as 50")
			p.unexpected()
		}
		if s.Weight = p.number(t).Num; s.Weight <= 0 {
			p.fail(t.at, CodeValue, "", "expected a share above zero, found %s", t.value)
		}
		p.next()
		if x.Split = append(x.Split, s); len(x.Split) > MaxVariants {
			p.fail(at, CodeLimit, "", "expected at most %d variants in `split`, found more", MaxVariants)
		}
		if !p.takeSymbol(",") {
			break
		}
	}
	if len(x.Split) == 1 {
		p.fail(at, CodeValue, `for example: split "control" 50, "new" 50`, "`split` needs the shares of all variants")
	}
}

func (l *Literal) sameValue(o *Literal) bool {
	return l.Kind == o.Kind && l.Text == o.Text && l.Bool == o.Bool
}

// goal reads one goal of an experiment.
func (p *parser) goal() Goal {
	g := Goal{EventSel: p.selection()}
	if !p.option("value") {
		return g
	}
	f := p.numericField("value")
	g.Value = &f
	if !p.option("cap") {
		return g
	}
	at := p.cur().at
	var m Measure
	if !p.percentile(&m) {
		p.expect(wantOther, "a percentile such as p99")
		p.unexpected()
	}
	if m.Percentile == 0 {
		p.fail(at, CodeValue, "for example: cap p99", "`cap` needs a percentile above p0")
	}
	g.Cap = m.Percentile
	return g
}
