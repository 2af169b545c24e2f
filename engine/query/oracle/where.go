package oracle

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"spoor/engine/query/parser"
	values "spoor/engine/value"
)

// selects reports whether an event is one of a selection.
func (r *run) selects(s *parser.EventSel, p *person, e *Event) bool {
	if !s.First {
		return r.matches(s, p, e)
	}
	var first *Event // of events at the same time, the first by name
	for _, other := range p.events {
		if r.matches(s, p, other) && (first == nil || other.Time == first.Time && other.Name < first.Name) {
			first = other
		}
	}
	return first == e && r.holds(s.FirstWhere, p, e)
}

// matches is selects without `first time`.
func (r *run) matches(s *parser.EventSel, p *person, e *Event) bool {
	for i := range s.Alternatives {
		a := &s.Alternatives[i]
		if (a.Any || a.Name == e.Name) && r.all(append(terms(s.Predicate(i)), terms(r.q.Where)...), p, e) {
			return true
		}
	}
	return false
}

// holds evaluates a predicate; nil holds always.
func (r *run) holds(x parser.Expr, p *person, e *Event) bool {
	switch x := x.(type) {
	case nil:
		return true
	case *parser.And:
		return r.all(terms(x), p, e)
	case *parser.Or:
		for _, t := range x.Terms {
			if r.holds(t, p, e) {
				return true
			}
		}
		return false
	case *parser.Not:
		return !r.holds(x.Term, p, e)
	case *parser.InCohort:
		return r.cohort(x)[p.who(e).personID] != x.Negated
	}
	if f := tested(x); !f.Each {
		return r.passes(x, r.read(p, e, f))
	}
	return r.all([]parser.Expr{x}, p, e)
}

// passes evaluates a single test for a value.
func (r *run) passes(x parser.Expr, v value) bool {
	if v.kind == label {
		v.kind = text
	}
	switch x := x.(type) {
	case *parser.Compare:
		return r.compare(v, x.Op, &x.Value)
	case *parser.In:
		for i := range x.Values {
			if r.compare(v, parser.Equal, &x.Values[i]) {
				return !x.Negated
			}
		}
		return x.Negated
	case *parser.Match:
		return slices.ContainsFunc(v.elements(), func(v value) bool { return v.kind == text && matches(x, v.text) })
	case *parser.Exists:
		return (v.kind == missing && !v.object) == x.Missing
	}
	panic(fmt.Sprintf("oracle: unknown predicate %T", x))
}

func matches(x *parser.Match, s string) bool {
	want := x.Text
	if x.IgnoreCase && x.Op != parser.Matches {
		s, want = foldCase(s), foldCase(want)
	}
	switch x.Op {
	case parser.Is:
		return s == want
	case parser.Contains:
		return strings.Contains(s, want)
	case parser.StartsWith:
		return strings.HasPrefix(s, want)
	case parser.EndsWith:
		return strings.HasSuffix(s, want)
	}
	return x.Regexp.MatchString(s)
}

// foldCase replaces each letter by the first of those that differ from it only in case.
func foldCase(s string) string {
	return strings.Map(func(letter rune) rune {
		first := letter
		for other := unicode.SimpleFold(letter); other != letter; other = unicode.SimpleFold(other) {
			first = min(first, other)
		}
		return first
	}, s)
}

// compare compares a value, or any element of an array, with a literal.
func (r *run) compare(v value, op parser.CompareOp, l *parser.Literal) bool {
	if op == parser.NotEqual {
		return !r.compare(v, parser.Equal, l)
	}
	return slices.ContainsFunc(v.elements(), func(v value) bool {
		order, ok := r.order(v, op == parser.Equal, l)
		switch op {
		case parser.Less:
			return ok && order < 0
		case parser.LessEqual:
			return ok && order <= 0
		case parser.Greater:
			return ok && order > 0
		case parser.GreaterEqual:
			return ok && order >= 0
		}
		return ok && order == 0
	})
}

// elements are the scalars of an array, or the value itself.
func (v value) elements() (out []value) {
	if v.kind != other {
		return []value{v}
	}
	raw, err := decode([]byte(v.text))
	if err != nil {
		panic("oracle: bad JSON: " + v.text)
	}
	list, _ := raw.([]any)
	for _, e := range list {
		if e := valueOf(e); e.kind > null && e.kind != other {
			out = append(out, e)
		}
	}
	return out
}

// order compares a value with a literal; ok is false if they cannot be compared.
func (r *run) order(v value, equality bool, l *parser.Literal) (order int, ok bool) {
	switch {
	case l.Kind == parser.LitNull:
		return 0, v.kind == null
	case l.Kind == parser.LitTime:
		return cmp.Compare(v.time, l.Time.Resolve(r.loc)), v.kind == moment
	case l.Kind == parser.LitString && v.kind == text:
		if equality {
			return strings.Compare(v.text, l.Text), true
		}
		a, isTime := values.ParseTime(v.text)
		b, isTime2 := values.ParseTime(l.Text)
		if isTime && isTime2 {
			return cmp.Compare(a.Resolve(r.loc), b.Resolve(r.loc)), true
		}
		if versionLiteral.MatchString(l.Text) {
			return compareVersions(v.text, l.Text), true
		}
		return natural(v.text, l.Text), true
	}
	// One of them is no text: text counts as what it is written like.
	a, b := scalar(v), scalar(literalValue(l))
	switch {
	case a.kind == number && b.kind == number:
		return a.num.Cmp(b.num), true
	case a.kind == boolean && b.kind == boolean:
		return compareValues(a, b), equality
	}
	return 0, false
}

func literalValue(l *parser.Literal) value {
	switch l.Kind {
	case parser.LitNumber:
		return numberOf(l.Text)
	case parser.LitBool:
		return value{kind: boolean, bool: l.Bool}
	}
	return value{kind: text, text: l.Text}
}

// scalar is what a string is written like: a number, a boolean, or a string.
func scalar(v value) value {
	if v.kind != text {
		return v
	}
	switch raw, err := decode([]byte(v.text)); raw.(type) {
	case json.Number, bool:
		if err == nil && strings.TrimSpace(v.text) == v.text && fmt.Sprint(raw) == v.text {
			return valueOf(raw)
		}
	}
	return v
}

var parts = regexp.MustCompile(`[0-9]+|[^0-9]`)

// natural compares strings part by part, and numbers in them by value.
func natural(a, b string) int {
	x, y := parts.FindAllString(a, -1), parts.FindAllString(b, -1)
	for i := range min(len(x), len(y)) {
		m, isNumber := new(big.Int).SetString(x[i], 10)
		n, isNumber2 := new(big.Int).SetString(y[i], 10)
		c := strings.Compare(x[i], y[i])
		if isNumber && isNumber2 {
			c = m.Cmp(n)
		}
		if c != 0 {
			return c
		}
	}
	return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(a, b))
}

var (
	versionLiteral = regexp.MustCompile(`^v?\d+(\.\d+)+(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$`)
	versionParts   = regexp.MustCompile(`^v?(\d+(?:\.\d+)*)(-[^+]*)?`)
)

// compareVersions orders a string relative to a version, by the rules of semver.org.
func compareVersions(s, literal string) int {
	a, b := versionParts.FindStringSubmatch(s), versionParts.FindStringSubmatch(literal)
	if a == nil {
		return natural(s, b[1])
	}
	identifiers := func(x, y string) int {
		m, isNumber := new(big.Int).SetString("0"+x, 10)
		n, isNumber2 := new(big.Int).SetString("0"+y, 10)
		if isNumber && isNumber2 {
			return m.Cmp(n)
		}
		return cmp.Or(strings.Compare(fmt.Sprint(isNumber2), fmt.Sprint(isNumber)), strings.Compare(x, y)) // numbers first
	}
	zeros := func(of string) string { return strings.Repeat(".0", 1+strings.Count(of, ".")) }
	order := slices.CompareFunc(strings.Split(a[1]+zeros(b[1]), "."), strings.Split(b[1]+zeros(a[1]), "."), identifiers)
	if a[2] == "" || b[2] == "" {
		return cmp.Or(order, cmp.Compare(len(b[2]), len(a[2])))
	}
	return cmp.Or(order, slices.CompareFunc(strings.Split(a[2][1:], "."), strings.Split(b[2][1:], "."), identifiers))
}
