package parser

import (
	"strconv"

	"spoor/engine/query/aggregate"
)

func (p *parser) trend() {
	t := &Trend{}
	p.q.Trend = t
	open := 0 // the first series that still waits for its `of`
	for {
		if len(t.Series) == MaxSeries {
			p.fail(p.cur().at, CodeLimit, "", "expected at most %d measures, found more", MaxSeries)
		}
		t.Series = append(t.Series, p.series())
		s := &t.Series[len(t.Series)-1]
		if of := &s.Measures[len(s.Measures)-1].Of; len(of.Alternatives) > 0 {
			share(t.Series[open:], of)
			open = len(t.Series)
		}
		if !p.takeSymbol(",") {
			break
		}
	}
	if open < len(t.Series) && p.cur().isWord("of") {
		p.fail(p.cur().at, CodeSyntax, `for example: trend sum(price) of purchase as "Revenue"`, "`as` comes after `of`")
	}
	if open < len(t.Series) {
		p.expect(wantWord, "of")
		p.unexpectedHint("name the event: of page_viewed; or every event: of any")
	}
}

// share gives the measures without an `of` that of the next one that has it. The last one has it.
func share(series []Series, of *EventSel) {
	for i := len(series) - 1; i >= 0; i-- {
		for k := len(series[i].Measures) - 1; k >= 0; k-- {
			m := &series[i].Measures[k]
			if len(m.Of.Alternatives) == 0 {
				m.Of = *of
			} else {
				of = &m.Of
			}
		}
	}
}

// series reads a formula and its name.
func (p *parser) series() Series {
	s := Series{At: p.cur().at}
	s.Formula = p.sum(&s)
	if len(s.Measures) == 0 {
		p.fail(s.At, CodeValue, "for example: 100 * users of purchase / users of any",
			"a formula needs a measure, such as `count of any`")
	}
	if p.option("as") {
		s.Name = p.text("a name in double quotes", "as")
	}
	return s
}

// sum reads terms with + and - between them.
func (p *parser) sum(s *Series) Formula {
	left := p.product(s)
	for {
		op := OpMeasure
		switch t := p.cur(); {
		case p.option("+"):
			op = OpAdd
		case p.option("-"):
			op = OpSubtract
		case t.kind == tokenNumber && t.value[0] == '-':
			// `count -5` is a measure and a negative number for the lexer.
			t.value = t.value[1:]
			t.at.Offset++
			t.at.Column++
			op = OpSubtract
		default:
			return left
		}
		left = operation(op, left, p.product(s))
	}
}

// product reads factors with * and / between them.
func (p *parser) product(s *Series) Formula {
	left := p.factor(s)
	for {
		switch {
		case p.option("*"):
			left = operation(OpMultiply, left, p.factor(s))
		case p.takeSymbol("/"):
			left = operation(OpDivide, left, p.factor(s))
		default:
			return left
		}
	}
}

func operation(op Op, left, right Formula) Formula {
	return Formula{Op: op, Left: &left, Right: &right}
}

// factor reads a number, a measure or a formula in parentheses.
func (p *parser) factor(s *Series) Formula {
	t := p.cur()
	if t.kind == tokenNumber {
		v, err := strconv.ParseFloat(t.value, 64)
		if err != nil || len(t.value) > MaxNumberBytes {
			p.fail(t.at, CodeValue, "", "expected a number in the range of a 64-bit float, found %s", t.describe())
		}
		p.next()
		return Formula{Op: OpNumber, Number: v}
	}
	if t.isSymbol("(") {
		p.next()
		p.enter(t.at)
		f := p.sum(s)
		p.needSymbol(")")
		p.depth--
		return f
	}
	if len(s.Measures) == MaxFormulaMeasures {
		p.fail(t.at, CodeLimit, "", "expected at most %d measures in a formula, found more", MaxFormulaMeasures)
	}
	s.Measures = append(s.Measures, p.measure())
	return Formula{Op: OpMeasure, Measure: len(s.Measures) - 1}
}

// measure reads an aggregation, its window and its `of`, if they are there.
func (p *parser) measure() Measure {
	t := p.cur()
	m := Measure{At: t.at}
	m.Agg = p.aggregate(&m)
	if m.Agg.HasField() {
		p.needSymbol("(")
		m.PerUser = p.userValue()
		switch {
		case m.PerUser != nil && m.Agg.Input() == aggregate.Values:
			p.fail(t.at, CodeType, "to count people, use `users`", "`%s` counts the values of a field, not of people", t.value)
		case m.PerUser != nil && m.Agg.Input() == aggregate.TimedNumbers:
			p.fail(t.at, CodeType, "for example: sum(last(balance) per user)", "`%s` takes the value of an event, not of people", t.value)
		case m.PerUser == nil:
			if m.Agg.Input() == aggregate.Values {
				m.Field = p.field()
			} else {
				m.Field = p.numericField(t.value)
			}
		}
		p.needSymbol(")")
	}
	switch {
	case p.option("rolling"):
		m.Window.Rolling = p.duration("rolling", MaxDuration)
	case p.option("cumulative"):
		m.Window.Cumulative = true
	}
	m.Total = p.option("total")
	if p.take("of") {
		m.Of = p.selection()
	}
	if w := p.cur(); w.isWord("rolling") || w.isWord("cumulative") || w.isWord("total") {
		hint := "write it before `of`: " + aggText(&m) + " " + w.value + " ... of ..."
		if m.Total {
			hint = "write `total` last: " + aggText(&m) + " " + w.value + " ... total"
		}
		p.unexpectedHint(hint)
	}
	return m
}

// aggregate reads the name of an aggregation, and the number of a percentile into m.
func (p *parser) aggregate(m *Measure) aggregate.Func {
	if p.percentile(m) {
		return aggregate.Percentile
	}
	for _, agg := range aggregate.Funcs() {
		if agg != aggregate.Percentile && p.take(string(agg)) {
			return agg
		}
	}
	p.expect(wantOther, "a percentile such as p95")
	p.unexpected()
	return ""
}

// userValue reads `count per user` or `sum(f) per user`; nil if there is a field instead.
func (p *parser) userValue() *UserValue {
	for _, agg := range aggregate.Funcs() {
		if !agg.Definition().PerPerson || !p.cur().isWord(string(agg)) {
			continue
		}
		v := &UserValue{Agg: agg}
		switch after := p.peek(1); {
		case !agg.HasField() && after.isWord("per"):
			p.next()
		case agg.HasField() && after.isSymbol("("):
			p.next()
			p.next()
			v.Field = p.numericField(string(agg))
			p.needSymbol(")")
		default:
			return nil
		}
		p.need("per")
		p.need("user")
		return v
	}
	return nil
}

// binding is how tightly an operation binds.
func (f *Formula) binding() int {
	switch f.Op {
	case OpAdd, OpSubtract:
		return 1
	case OpMultiply, OpDivide:
		return 2
	}
	return 3
}

// formula writes a formula, in parentheses if it binds less tightly than least. measure writes its measures.
func (p *printer) formula(f *Formula, least int, measure func(m int)) {
	binding := f.binding()
	if binding < least {
		p.raw("(")
		defer p.raw(")")
	}
	switch f.Op {
	case OpMeasure:
		measure(f.Measure)
	case OpNumber:
		p.raw(strconv.FormatFloat(f.Number, 'g', -1, 64))
	default:
		p.formula(f.Left, binding, measure)
		p.raw(" " + opSymbols[f.Op] + " ")
		p.formula(f.Right, binding+1, measure) // a - (b - c)
	}
}

// series writes the series of a trend, `of` once for neighboring measures that share it.
func (p *printer) series(series []Series) {
	var texts []string // the events of all measures, in the order of the text
	for i := range series {
		for k := range series[i].Measures {
			texts = append(texts, selText(&series[i].Measures[k].Of))
		}
	}
	written := 0
	for i := range series {
		s := &series[i]
		p.raw([]string{", ", " "}[boolIndex(i == 0)])
		p.formula(&s.Formula, 0, func(m int) {
			p.measure(&s.Measures[m])
			if written+1 == len(texts) || texts[written] != texts[written+1] {
				p.raw(" of " + texts[written])
			}
			written++
		})
		if s.Name != "" {
			p.raw(" as " + quote(s.Name))
		}
	}
}

func aggText(m *Measure) string {
	var p printer
	p.aggregate(m.Agg, m.Percentile)
	return p.text()
}

// measure writes a measure without its events.
func (p *printer) measure(m *Measure) {
	p.aggregate(m.Agg, m.Percentile)
	switch {
	case m.PerUser != nil:
		p.raw("(")
		p.userValue(m.PerUser)
		p.raw(")")
	case m.Agg.HasField():
		p.raw("(")
		p.field(&m.Field)
		p.raw(")")
	}
	if m.Window.Rolling > 0 {
		p.raw(" rolling " + FormatDuration(m.Window.Rolling))
	}
	if m.Window.Cumulative {
		p.raw(" cumulative")
	}
	if m.Total {
		p.raw(" total")
	}
}

func (p *printer) userValue(v *UserValue) {
	p.raw(string(v.Agg))
	if v.Agg.HasField() {
		p.raw("(")
		p.field(&v.Field)
		p.raw(")")
	}
	p.raw(" per user")
}

// Value returns what the histogram is of, as it is written in a query.
func (h *Histogram) Value() string {
	var p printer
	if h.PerUser != nil {
		p.userValue(h.PerUser)
	} else {
		p.field(h.Field)
	}
	return p.text()
}

func (p *printer) aggregate(agg aggregate.Func, percentile float64) {
	p.raw(string(agg))
	if agg == aggregate.Percentile {
		p.raw(strconv.FormatFloat(percentile, 'f', -1, 64))
	}
}

// finishMeasures checks that windows have periods to go with, and totals have groups.
func (p *parser) finishMeasures() {
	onlyTotals := len(p.q.By) > 0
	for _, s := range p.q.Trend.Series {
		for _, m := range s.Measures {
			onlyTotals = onlyTotals && m.Total
			if m.Window != (Window{}) && p.q.Every.IsZero() {
				p.fail(m.At, CodeMissing, "add `every day`", "`rolling` and `cumulative` need a value for each period")
			}
		}
	}
	if onlyTotals {
		p.fail(p.q.Trend.Series[0].At, CodeValue, "for the share of each group, write: 100 * count / count total",
			"`total` is the same for all groups, and nothing else is measured")
	}
}

// LongestWindow returns the longest rolling window of the trend, in microseconds; 0 without any.
func (t *Trend) LongestWindow() int64 {
	longest := int64(0)
	for _, s := range t.Series {
		for _, m := range s.Measures {
			longest = max(longest, m.Window.Rolling)
		}
	}
	return longest
}
