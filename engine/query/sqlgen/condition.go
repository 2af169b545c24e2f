package sqlgen

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"spoor/engine/query/parser"
	values "spoor/engine/value"
)

// condition returns a SQL condition that is never null.
func (w *writer) condition(e parser.Expr) string {
	if f := tested(e); f != nil && f.Each && w.member == "" {
		return w.all([]parser.Expr{e})
	}
	switch e := e.(type) {
	case nil:
		return "true"
	case *parser.And:
		return "(" + w.all(terms(e)) + ")"
	case *parser.Or:
		return either(w.conditions(e.Terms)...)
	case *parser.Not:
		return "NOT " + w.condition(e.Term)
	case *parser.Compare:
		return w.compare(&e.Field, e.Op, &e.Value)
	case *parser.In:
		var any []string
		for i := range e.Values {
			any = append(any, w.compare(&e.Field, parser.Equal, &e.Values[i]))
		}
		if e.Negated {
			return "NOT " + either(any...)
		}
		return either(any...)
	case *parser.Match:
		return w.match(e)
	case *parser.Exists:
		return w.exists(e)
	case *parser.InCohort:
		return w.inCohort(e)
	}
	panic(refuse("the condition %v", e))
}

func (w *writer) conditions(terms []parser.Expr) (out []string) {
	for _, t := range terms {
		out = append(out, w.condition(t))
	}
	return out
}

// sure makes a condition false where it is null.
func sure(condition string) string { return "coalesce(" + condition + ", false)" }

var isNumber = regexp.MustCompile(numberText)

func (w *writer) compare(f *parser.Field, op parser.CompareOp, l *parser.Literal) string {
	if op == parser.NotEqual {
		return "NOT " + w.compare(f, parser.Equal, l)
	}
	v := w.value(f)
	var any []string
	test := func(left, right string) {
		if left != "" {
			any = append(any, left+" "+op.String()+" "+right)
		}
	}
	isBoolean := l.Kind == parser.LitBool || l.Kind == parser.LitString && (l.Text == "true" || l.Text == "false")
	switch {
	case l.Kind == parser.LitTime:
		test(v.time, fmt.Sprint(l.Time.Resolve(w.q.Location())))
	case l.Kind == parser.LitNull:
		return w.isNull(f, v)
	case l.Kind == parser.LitNumber:
		if l.Form != parser.NumFloat {
			panic(refuse("the number %s, which has no exact 64-bit float", l.Text))
		}
		test(w.numeric(v), w.d.float(l.Num))
	default:
		if op != parser.Equal && v.text != "" && !isNothing(v) {
			any = append(any, w.inOrder(v.text, op, l))
			v.text = ""
		}
		if l.Kind == parser.LitString && op == parser.Equal {
			test(v.text, w.d.quoted(l.Text))
		}
		if l.Kind == parser.LitString && isNumber.MatchString(l.Text) {
			n, err := strconv.ParseFloat(l.Text, 64)
			if err != nil {
				panic(refuse("the number %s", l.Text))
			}
			test(v.number, w.d.float(n))
		}
		if isBoolean && op == parser.Equal {
			truth := l.Text
			if l.Kind == parser.LitBool {
				truth = fmt.Sprint(l.Bool)
				test(v.text, w.d.quoted(truth))
			}
			test(v.boolean, truth)
		}
	}
	if len(any) == 0 {
		return "false"
	}
	return sure(strings.Join(any, " OR "))
}

// inOrder compares texts: numbers in them by value, so that 1.9 comes before 1.10, and times by time.
func (w *writer) inOrder(text string, op parser.CompareOp, l *parser.Literal) string {
	if l.Kind != parser.LitString {
		return "false"
	}
	if operand := values.NewOperand(op, l.Text, w.q.Location()); operand.IsVersion() {
		pattern, ok := operand.Pattern()
		if !ok {
			panic(refuse("the order of prereleases such as %s", l.Text))
		}
		if pattern.Except != "" {
			return "NOT (" + fmt.Sprintf(w.matches, text, w.d.quoted(pattern.Except)) + ")"
		}
		return fmt.Sprintf(w.matches, text, w.d.quoted(pattern.Match))
	}
	pad := func(digits string) string { return strings.Repeat("0", max(0, 18-len(digits))) + digits }
	padded := w.d.quoted(digitsInText.ReplaceAllStringFunc(l.Text, func(digits string) string {
		if digits = strings.TrimLeft(digits, "0"); len(digits) > 18 {
			panic(refuse("the order of numbers with more than 18 digits in texts"))
		}
		return pad(digits)
	}))
	value := fmt.Sprintf(w.padded, text)
	strict := strings.TrimSuffix(op.String(), "=")
	condition := fmt.Sprintf("(%s %s %s OR %s = %s AND %s %s %s)", value, strict, padded, value, padded, text, op, w.d.quoted(l.Text))
	at, isTime := values.ParseTime(l.Text)
	if !isTime {
		return condition
	}
	time := w.timeOf(text)
	return fmt.Sprintf("CASE WHEN %s IS NOT NULL THEN %s %s %d ELSE %s END", time, time, op, at.Resolve(w.q.Location()), condition)
}

var digitsInText = regexp.MustCompile("[0-9]+")

func (w *writer) isNull(f *parser.Field, v value) string {
	if v.json == "" || len(f.Calls) > 0 {
		return "false"
	}
	if f.Scope != parser.ScopeUser {
		w.columns["json"] = true
	}
	return sure(v.json + " = 'null'")
}

func (w *writer) match(e *parser.Match) string {
	v := w.value(&e.Field)
	if v.text == "" {
		return "false"
	}
	if e.IgnoreCase || e.Op == parser.Matches {
		w.caveat = textRules
	}
	text, pattern := v.text, e.Text
	if e.IgnoreCase && e.Op == parser.Matches {
		pattern = "(?i)" + pattern
	} else if e.IgnoreCase {
		text, pattern = fmt.Sprintf(w.lower, text), strings.ToLower(pattern)
	}
	function := map[parser.MatchOp]string{
		parser.Is: "%s = %s", parser.Contains: w.contains, parser.StartsWith: w.startsWith, parser.EndsWith: w.endsWith, parser.Matches: w.matches,
	}[e.Op]
	return sure(fmt.Sprintf(function, text, w.d.quoted(pattern)))
}

func (w *writer) exists(e *parser.Exists) string {
	v := w.value(&e.Field)
	found := ""
	switch {
	case v.time != "":
		found = "true"
	case v.json != "" && len(e.Field.Calls) == 0:
		if e.Field.Scope != parser.ScopeUser {
			w.columns["json"] = true
		}
		found = v.json + " IS NOT NULL"
	default:
		var any []string
		for _, expression := range []string{v.text, v.number, v.boolean} {
			if expression != "" {
				any = append(any, expression+" IS NOT NULL")
			}
		}
		found = either(any...)
	}
	if e.Missing {
		return "NOT (" + found + ")"
	}
	return "(" + found + ")"
}

// selection returns the condition for a selection of events.
func (w *writer) selection(s *parser.EventSel) string {
	matches := w.everyTime(s)
	if !s.First {
		return matches
	}
	w.reach.include(minTime, maxTime)
	w.usesOrder()
	name := w.unique("is_first")
	w.firsts = append(w.firsts, fmt.Sprintf("%s AND row_number() OVER (PARTITION BY %s, %s ORDER BY t, %s, received, %s) = 1 AND %s AS %s",
		matches, w.person, matches, w.d.name("eventName"), w.d.name("eventId"), w.condition(s.FirstWhere), name))
	return name
}

// everyTime is selection without `first time`.
func (w *writer) everyTime(s *parser.EventSel) string {
	var any []string
	for i := range s.Alternatives {
		a := &s.Alternatives[i]
		tests := terms(s.Predicate(i))
		if slices.ContainsFunc(tests, func(t parser.Expr) bool { return about(t) != nil }) {
			tests = append(tests, terms(w.q.Where)...) // must be true for the same member
		}
		condition := w.all(tests)
		if a.Any {
			w.reach.events = nil
		} else {
			if w.reach.events != nil {
				w.reach.events[a.Name] = true
			}
			condition = both(w.d.name("eventName")+" = "+w.d.quoted(a.Name), condition)
		}
		any = append(any, condition)
	}
	if len(any) == 1 && !strings.Contains(any[0], " AND ") {
		return any[0]
	}
	return "(" + strings.Join(any, " OR ") + ")"
}

// inCohort returns the condition that the person is in a cohort.
func (w *writer) inCohort(e *parser.InCohort) string {
	users := e.Users
	if users == nil {
		users = w.saved(e.Name)
	}
	text := users.String()
	name, known := w.cohorts[text]
	if !known {
		name = w.unique("cohort")
		w.cohorts[text] = name
		from, to := users.Times(w.now)
		w.reach.include(from, to)
		w.reach.events = nil // who did nothing at all is considered, too
		inner := w.writer(users, from, to)
		members := inner.members("in_" + name)
		inner.finish()
		w.steps = append(w.steps, step{name, text, members.String()})
	}
	flag := "in_" + name
	w.join(fmt.Sprintf("LEFT JOIN %s ON %s.member = stored.person", name, name), flag)
	condition := sure(flag)
	if e.Negated {
		return "NOT " + condition
	}
	return condition
}

// saved returns the query of a saved cohort.
func (w *writer) saved(name string) *parser.Query {
	text := ""
	if w.src.Cohort != nil {
		text = w.src.Cohort(name)
	}
	if text == "" {
		panic(refuse("the saved cohort %q, which is not in the archive", name))
	}
	q, err := parser.Parse(text)
	if err != nil || q.Kind != parser.KindUsers {
		panic(refuse("the saved cohort %q, which is no users query", name))
	}
	return q
}
