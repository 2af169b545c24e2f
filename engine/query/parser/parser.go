package parser

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"

	"spoor/engine/value"
)

// grammar.md is the grammar of the language, with an example to each
// production. The tests parse the examples and hold its words against the parser's.
//
//go:embed grammar.md
var grammar string

// Grammar is the grammar of the language in EBNF, as Markdown.
func Grammar() string { return grammar }

// Parse reads the text of one query. The error is an *Error.
func Parse(text string) (*Query, error) {
	if len(text) > MaxTextBytes {
		return nil, ErrorAt(Pos{Line: 1, Column: 1}, CodeLimit,
			fmt.Sprintf("expected a query of at most %d bytes, found %d", MaxTextBytes, len(text)),
			"save long lists as a cohort")
	}
	return parse(text)
}

// parse is Parse without the bound on the text: canonical text can be longer
// than what it was made from.
func parse(text string) (*Query, error) {
	p := parser{tokens: lex(text).tokens}
	if err := p.run(); err != nil {
		return nil, err
	}
	return p.q, nil
}

// parser is a recursive-descent parser, with precedence climbing for conditions. It looks at the current token and
// up to three after it. Keywords are not reserved: where an event or field is expected, any word is a name.
//
// It collects everything that could be at the current token in expected. Errors list it, and completion suggests
// it.
type parser struct {
	tokens      []token
	i           int
	expected    []expectation
	depth       int // open parentheses, brackets and nots
	regexpSteps int // so far
	q           *Query

	nested []*Query // the queries in parentheses

	// sel is the selection whose condition is being parsed; nil outside of brackets.
	sel *EventSel
}

// expectation is something that could be at the current token.
type expectation struct {
	kind expectKind
	text string // the keyword or symbol, or the description of what is due
	from int    // wantField: offset of its beginning
	path string // wantField: what was typed of it. wantValue: the field's path
}

type expectKind uint8

const (
	wantSymbol expectKind = iota
	wantWord
	wantClause // the first word of a clause
	wantEvent
	wantField
	wantValue // of a field
	wantZone
	wantCohort
	wantOther  // a number, a duration: nothing that could be suggested
	wantOption // a word that is suggested, but that errors do not list
)

// bailout carries an *Error from where it is found to run.
type bailout struct{ err *Error }

func (p *parser) run() error { return p.guard(p.query) }

// guard calls read and returns the error with which it fails.
func (p *parser) guard(read func()) (err error) {
	defer func() {
		if r := recover(); r != nil {
			b, ok := r.(bailout)
			if !ok {
				panic(r)
			}
			err = b.err
		}
	}()
	read()
	return nil
}

func (p *parser) cur() *token { return &p.tokens[p.i] }

// peek returns the token n after the current one.
func (p *parser) peek(n int) *token { return &p.tokens[min(p.i+n, len(p.tokens)-1)] }

func (p *parser) next() *token {
	t := p.cur()
	if p.i < len(p.tokens)-1 {
		p.i++
	}
	p.expected = p.expected[:0]
	return t
}

// name consumes a token that names an event or a part of a field.
func (p *parser) name() {
	p.cur().named = p.cur().kind == tokenWord
	p.next()
}

func (t *token) isWord(word string) bool     { return t.kind == tokenWord && t.value == word }
func (t *token) isSymbol(symbol string) bool { return t.kind == tokenSymbol && t.value == symbol }

// expect adds something that could be here, for error messages and completion.
func (p *parser) expect(kind expectKind, text string) {
	for _, e := range p.expected {
		if e.kind == kind && e.text == text {
			return
		}
	}
	p.expected = append(p.expected, expectation{kind: kind, text: text})
}

// at reports whether the current token is the word.
func (p *parser) at(word string) bool {
	if p.cur().isWord(word) {
		return true
	}
	p.expect(wantWord, word)
	return false
}

// take consumes the word if it is the current token.
func (p *parser) take(word string) bool {
	if !p.at(word) {
		return false
	}
	p.next()
	return true
}

// takeSymbol consumes the symbol if it is the current token.
func (p *parser) takeSymbol(symbol string) bool {
	if p.cur().isSymbol(symbol) {
		p.next()
		return true
	}
	p.expect(wantSymbol, symbol)
	return false
}

// option consumes a word or symbol that few queries have there.
func (p *parser) option(text string) bool {
	if t := p.cur(); t.isWord(text) || t.isSymbol(text) {
		p.next()
		return true
	}
	p.expect(wantOption, text)
	return false
}

func (p *parser) need(word string) {
	if !p.take(word) {
		p.unexpected()
	}
}

func (p *parser) needSymbol(symbol string) {
	if !p.takeSymbol(symbol) {
		p.unexpected()
	}
}

// oneOf consumes one of the words and returns its index.
func (p *parser) oneOf(names []string) int {
	for i, name := range names {
		if p.take(name) {
			return i
		}
	}
	p.unexpected()
	return -1
}

func (p *parser) fail(at Pos, code, hint, format string, args ...any) {
	panic(bailout{ErrorAt(at, code, fmt.Sprintf(format, args...), hint)})
}

// unexpected fails with a list of what was expected.
func (p *parser) unexpected() { p.unexpectedHint("") }

// unexpectedHint is unexpected with a hint, unless there is a better one.
func (p *parser) unexpectedHint(hint string) {
	t := p.cur()
	if t.kind == tokenBad {
		if t.bad.Message == "" {
			p.fail(t.at, CodeSyntax, t.bad.Hint, "expected %s, found %s", p.wanted(), t.value)
		}
		panic(bailout{t.bad})
	}
	if h := p.translation(t); h != "" {
		hint = h
	} else if h := p.slip(t); h != "" {
		hint = h
	} else if hint == "" {
		hint = p.advice(t)
	}
	code := CodeSyntax
	if t.kind == tokenWord {
		for _, e := range p.expected {
			if e.kind == wantClause {
				code = CodeClause
			}
		}
	}
	p.fail(t.at, code, hint, "expected %s, found %s", p.wanted(), t.describe())
}

// wants reports whether a symbol was expected.
func (p *parser) wants(symbol string) bool {
	for _, e := range p.expected {
		if e.kind == wantSymbol && e.text == symbol {
			return true
		}
	}
	return false
}

func (p *parser) wantsEvent() bool {
	return slices.ContainsFunc(p.expected, func(e expectation) bool { return e.kind == wantEvent })
}

// wanted lists what was expected.
func (p *parser) wanted() string {
	var things, clauses []string
	for _, e := range p.expected {
		switch e.kind {
		case wantOption:
		case wantClause:
			clauses = append(clauses, e.text)
		case wantSymbol, wantWord:
			things = append(things, "`"+e.text+"`")
		default:
			things = append(things, e.text)
		}
	}
	if len(clauses) > 0 {
		things = append(things, "a clause ("+strings.Join(clauses, ", ")+")")
	}
	if len(things) == 0 {
		things = append(things, "the end of the query")
	}
	return list(things)
}

// everyday are clauses that people write from habit, and how to say the same.
var everyday = map[string]string{
	"hourly": "write: every hour", "daily": "write: every day", "weekly": "write: every week",
	"monthly": "write: every month", "yearly": "write: every year",
	"group":   "to group by a field, write: by context.device",
	"since":   "write: from 2026-05-01 to 2026-06-01, or: last 30d",
	"between": "write: from 2026-05-01 to 2026-06-01",
	"more":    "write: at least 3", "over": "write: at least 3",
}

// measureWords are names of measures elsewhere, and how to say the same.
var measureWords = map[string]string{
	"unique": "people are `users`, for example: trend users of purchase", "uniques": "people are `users`, for example: trend users of purchase",
	"dau": "write: trend users of any every day", "wau": "write: trend users rolling 7d of any every day",
	"mau":   "write: trend users rolling 30d of any every day",
	"total": "events are counted with `count`, and numbers are added up with sum(price)", "totals": "events are counted with `count`",
	"revenue":    "add up a field, for example: trend sum(price) of purchase",
	"share":      "write: trend 100 * count / count total of purchase by context.country",
	"percent":    "write: trend 100 * count / count total of purchase by context.country",
	"conversion": "divide two measures, for example: trend users of purchase / users of any; or use a funnel",
}

// translation returns a hint for a word that other products or SQL have.
func (p *parser) translation(t *token) string {
	if p.depth > 0 {
		return ""
	}
	wantsClause := slices.ContainsFunc(p.expected, func(e expectation) bool { return e.kind == wantClause })
	switch {
	case wantsClause && t.kind == tokenWord:
		if t.value == "order" && p.q.Kind != KindFunnel {
			return "groups begin with the largest; for another order, use SQL"
		}
		if t.value == "per" && p.q.Kind != KindFunnel {
			return "for periods, write: every week; for groups, write: by context.device"
		}
		return everyday[t.value]
	case wantsClause && p.q.Kind == KindUsers && (t.isSymbol(">") || t.isSymbol(">=")):
		return everyday["more"]
	case t.kind == tokenWord && p.wantsMeasure():
		return measureWords[strings.ToLower(t.value)]
	}
	return ""
}

func (p *parser) wantsMeasure() bool { return p.wantsWord("per_user") }

func (p *parser) wantsWord(word string) bool {
	return slices.ContainsFunc(p.expected, func(e expectation) bool { return e.kind == wantWord && e.text == word })
}

// slip returns a hint if a word looks like a misspelled one.
func (p *parser) slip(t *token) string {
	if t.kind != tokenWord {
		return ""
	}
	var words []string
	for _, e := range p.expected {
		if e.kind == wantWord || e.kind == wantClause || e.kind == wantOption {
			words = append(words, e.text)
		}
	}
	if best := Closest(t.value, words); best != "" {
		return "did you mean `" + best + "`?"
	}
	return ""
}

// advice returns a hint for a common mistake.
func (p *parser) advice(t *token) string {
	if t.kind == tokenWord && p.q.Kind != 0 && p.depth == 0 {
		if c := findClause(t.value); c != nil {
			if !c.kinds.has(p.q.Kind) {
				return "`" + c.word + "` is a clause of " + c.kinds.String() + ", not of " + p.q.Kind.String()
			}
		} else if kindOf(t.value) != 0 {
			return "send one query at a time"
		}
	}
	if p.i > 0 {
		if last := &p.tokens[p.i-1]; last.named && (findClause(last.value) != nil || last.value == "of") {
			return "`" + last.value + "` was read as the name of an event or field"
		}
	}
	switch {
	case t.kind == tokenWord && p.wantsMeasure() && !t.isWord("of") && !p.tokens[p.i+1].isWord("of"):
		return "say what to measure, for example: trend count of " + t.value
	case t.isSymbol("=") && p.i > 0 && p.tokens[p.i-1].isSymbol("="):
		return "use = to compare"
	case t.isSymbol(">") && p.i > 0 && p.tokens[p.i-1].isSymbol("<"):
		return "use != for not equal"
	case t.isSymbol("-") && p.wants("->"):
		return "the arrow between steps is ->"
	case t.isWord("and") && p.wantsWord("or"):
		return "only a step of a funnel can be `(a and b)`, without `or`"
	case t.isSymbol("*") && p.wantsEvent():
		return "write any for every event"
	case t.isSymbol(">") && p.wants("->"):
		return "write -> between events"
	case t.isWord("of") && p.q.Kind == KindSessions:
		return "for sessions with an event, write `with`"
	case t.isWord("ignoring"):
		return "`ignoring case` goes with =, !=, contains, starts with, ends with and matches, and with text in quotes"
	case t.isWord("AND") || t.isWord("OR") || t.isWord("NOT"):
		return "write keywords in lower case"
	}
	return ""
}

// describe names a token in a message.
func (t *token) describe() string {
	const longest = 40 // characters of a token that a message repeats
	value := []rune(t.value)
	if len(value) > longest {
		value = append(value[:longest], '…')
	}
	switch t.kind {
	case tokenEnd:
		return "the end of the query"
	case tokenString:
		return "the string " + quote(string(value))
	case tokenNumber:
		return "the number " + string(value)
	case tokenTime:
		return "the time " + string(value)
	}
	return "`" + string(value) + "`"
}

// enter goes one level deeper into a condition. The caller leaves it with p.depth--.
func (p *parser) enter(at Pos) {
	if p.depth++; p.depth > MaxDepthOfExpr {
		p.fail(at, CodeLimit, "", "expected at most %d nested parentheses, brackets and nots, found more",
			MaxDepthOfExpr)
	}
}

// query reads a whole text.
func (p *parser) query() {
	t := p.cur()
	p.q = &Query{At: t.at, TZ: DefaultTZ, Range: Range{Last: DefaultLast}, clauses: map[string]Pos{}}
	if t.kind == tokenWord {
		p.q.Kind = kindOf(t.value)
	}
	if p.q.Kind == 0 {
		for _, name := range kindNames[1:] {
			p.expect(wantWord, name)
		}
		hint := "begin with the kind of query, in lower case, for example: trend count of any every day"
		switch {
		case strings.EqualFold(t.value, "select"):
			hint = "this is not SQL; for example, write: events of any limit 10"
		case t.value == "count" || t.value == "sum" || t.value == "avg":
			hint = "numbers begin with trend, for example: trend count of purchase"
		}
		p.unexpectedHint(hint)
	}
	p.next()
	p.head()
	p.clauses()
	p.finish()
	for _, q := range p.nested {
		q.TZ = p.q.TZ
		q.FromSunday = p.q.FromSunday
		whole := p.q
		p.q = q
		p.finish()
		p.q = whole
	}
}

func kindOf(word string) Kind {
	for k, name := range kindNames {
		if k > 0 && name == word {
			return Kind(k)
		}
	}
	return 0
}

// finish checks the whole query and sets the remaining defaults.
func (p *parser) finish() {
	q := p.q
	loc, err := value.LoadZone(q.TZ)
	if err != nil {
		p.fail(q.PosOf("tz"), CodeValue, "", "%v", err)
	}
	q.loc = loc
	q.Every.FromSunday = q.FromSunday && q.Every.Unit == UnitWeek
	q.Range.FromSunday = q.FromSunday && q.Range.Calendar == UnitWeek
	if q.Range.isAbsolute() {
		p.checkRange(q.Range.From, q.Range.To)
	}
	p.finishHead()
	if q.Limit == 0 {
		q.Limit = q.Kind.defaultLimit()
	}
}

// checkRange fails for an empty range.
func (p *parser) checkRange(from, to Time) {
	switch cmp.Compare(from.Resolve(p.q.loc), to.Resolve(p.q.loc)) {
	case 0:
		p.fail(to.At, CodeValue, "`to` is not included; for a single day, write the next day",
			"the time range is empty, because `from` and `to` are equal")
	case 1:
		p.fail(to.At, CodeValue, "swap the two", "the time range ends before it begins")
	}
}

func (k Kind) defaultLimit() int {
	switch k {
	case KindEvents, KindUsers:
		return DefaultRows
	case KindPaths:
		return DefaultLinks
	}
	return DefaultGroups
}
