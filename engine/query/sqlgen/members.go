package sqlgen

import (
	"fmt"
	"slices"

	"spoor/engine/query/parser"
)

// Members of lists, such as products[].name, are only in the JSON of an event. Inside of a condition on one of them, it is
// called m. Where each is a row of its own, it is in the column member.

// list returns the members of a list, each as JSON text.
func (w *writer) listOf(f *parser.Field) string {
	w.caveat = listMembers
	if f.Scope == parser.ScopeUser {
		v := w.trait(f.Keys)
		if w.d == ClickHouse {
			return "JSONExtractArrayRaw(coalesce(" + v.json + ", ''))"
		}
		return fmt.Sprintf(w.listMembers, v.json, w.d.membersPath(nil))
	}
	w.columns["json"] = true
	return fmt.Sprintf(w.listMembers, w.d.name("json"), w.d.membersPath(append([]string{f.Scope.String()}, f.Keys...)))
}

// ofMember returns the value of a field in the current member.
func (w *writer) ofMember(f *parser.Field) value {
	if !f.Each {
		return value{}
	}
	if w.member == "" {
		panic(refuse("%s, which has several values in an event", f))
	}
	if len(f.Member) == 0 {
		text := fmt.Sprintf(w.jsonText, w.member, w.d.jsonPath(nil))
		if w.d == ClickHouse {
			text = "JSONExtractString(" + w.member + ")"
		}
		return w.ofJSON(w.member, text)
	}
	path := w.d.jsonPath(f.Member)
	return w.ofJSON(fmt.Sprintf(w.json, w.member, path), fmt.Sprintf(w.jsonText, w.member, path))
}

// tested is the field of a single test; nil for any other condition.
func tested(e parser.Expr) *parser.Field {
	switch e := e.(type) {
	case *parser.Compare:
		return &e.Field
	case *parser.In:
		return &e.Field
	case *parser.Match:
		return &e.Field
	case *parser.Exists:
		return &e.Field
	}
	return nil
}

// about is the field of the list whose members a condition is about: single tests, or several joined by and or or. It is
// nil for any other condition.
func about(e parser.Expr) *parser.Field {
	var terms []parser.Expr
	switch e := e.(type) {
	case *parser.And:
		terms = e.Terms
	case *parser.Or:
		terms = e.Terms
	default:
		if f := tested(e); f != nil && f.Each {
			return f
		}
		return nil
	}
	first := about(terms[0])
	for _, t := range terms {
		if f := about(t); f == nil || first == nil || f.Path != first.Path {
			return nil
		}
	}
	return first
}

// terms are the conditions that `and` joins.
func terms(conditions ...parser.Expr) (out []parser.Expr) {
	for _, e := range conditions {
		if and, ok := e.(*parser.And); ok {
			out = append(out, terms(and.Terms...)...)
		} else if e != nil {
			out = append(out, e)
		}
	}
	return out
}

// all is the condition that all tests are true, those of the members of one list for the same member.
func (w *writer) all(tests []parser.Expr) string {
	if w.member != "" { // they are about the current one
		var out []string
		for _, t := range tests {
			out = append(out, w.condition(t))
		}
		return both(out...)
	}
	var out []string
	var lists []*parser.Field
	for _, t := range tests {
		if f := about(t); f == nil {
			out = append(out, w.condition(t))
		} else if !slices.ContainsFunc(lists, func(l *parser.Field) bool { return l.Path == f.Path }) {
			lists = append(lists, f)
		}
	}
	for _, f := range lists {
		found := sure(fmt.Sprintf(w.anyMember, w.listOf(f), w.kept(f, tests)))
		if !slices.ContainsFunc(tests, func(t parser.Expr) bool {
			return about(t) != nil && about(t).Path == f.Path && !parser.HoldsWithoutMembers(t)
		}) {
			found = either(found, "NOT "+sure(fmt.Sprintf(w.anyMember, w.listOf(f), "true")))
		}
		out = append(out, found)
	}
	return both(out...)
}

// kept is the condition for a member of a list, called m, that the tests about it are true.
func (w *writer) kept(f *parser.Field, tests []parser.Expr) string {
	outer := w.member
	w.member = "m"
	defer func() { w.member = outer }()
	return w.keptHere(f, tests)
}

// keptHere is the same for the current member.
func (w *writer) keptHere(f *parser.Field, tests []parser.Expr) string {
	var out []string
	for _, t := range tests {
		if l := about(t); l != nil && l.Path == f.Path {
			out = append(out, w.condition(t))
		}
	}
	return both(out...)
}

// summed is the sum of a field over the members that count for a selection, or the number that the event has.
func (w *writer) summed(f *parser.Field, of *parser.EventSel) string {
	list := inList(f)
	if list == nil {
		return w.measured(f)
	}
	w.member = "m"
	number := w.measured(f)
	w.member = ""
	return fmt.Sprintf(w.sumMembers, w.listOf(list), both(w.kept(list, w.testsOf(of)), "("+number+") IS NOT NULL"), number)
}

// inList returns the field among the factors that is a member of a list; nil for none.
func inList(f *parser.Field) *parser.Field {
	for ; f != nil; f = f.Times {
		if f.Each {
			return f
		}
	}
	return nil
}

// testsOf are the conditions that every event of a selection meets.
func (w *writer) testsOf(of *parser.EventSel) []parser.Expr {
	tests := []parser.Expr{w.q.Where, of.Where, of.FirstWhere}
	if len(of.Alternatives) == 1 {
		tests = append(tests, of.Alternatives[0].Where)
	}
	return terms(tests...)
}

// eachKept adds a step with a row for each member that counts for a selection, in the column member. An event without
// members has one row.
func (w *writer) eachKept(list *parser.Field, of *parser.EventSel, where ...string) string {
	t := table{columns: []string{"e.*", fmt.Sprintf(w.eachMember, w.listOf(list)) + " AS member"}, from: w.events + " AS e", where: where}
	if w.d == Trino {
		t.columns[1] = "u.member"
		t.from += "\nLEFT JOIN UNNEST(" + w.listOf(list) + ") AS u(member) ON true"
	}
	name := w.step("members", "each member of the list, as JSON", t)
	w.member = "member"
	kept := w.keptHere(list, w.testsOf(of))
	if kept == "true" {
		return name
	}
	return w.step("kept_members", "", table{columns: []string{"*"}, from: name, where: []string{"(member IS NULL OR " + kept + ")"}})
}
