package scan

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"spoor/engine/query/budget"
	"spoor/engine/query/dfa"
	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// Compiler turns conditions of the query language into filters, for queries and erasure requests.
type Compiler struct {
	Location *time.Location // of times that name no zone
	Where    func(f *parser.Field, t Test) *Filter
	Cohort   func(e *parser.InCohort) (*Filter, error) // the members of a cohort
	// Coerce compares values of different types where one meaning is usual. Erasure requests do without: what
	// they mean must not change once they are in the log.
	Coerce bool
	// Old gives conditions the meaning that they had in the first erasure requests: an object with members is
	// missing, and a value.BigInt is its nearest float64.
	Old bool

	// Memory counts the filters.
	Memory *budget.Account

	ofMember bool // compiles a condition for the members of an array
}

// AnyValue returns a test that every value passes, but not an explicit null.
func AnyValue() Test {
	return Test{
		String: func([]byte) bool { return true },
		Number: func(float64) bool { return true },
		Int:    func(int64) bool { return true },
		Bool:   func(bool) bool { return true },
		JSON:   func([]byte) bool { return true },
	}
}

// FieldOf returns where a field of an event is stored. Traits have no column.
func FieldOf(f *parser.Field) Field {
	switch f.Scope {
	case parser.ScopeUserID:
		return Field{Kind: FieldUser}
	case parser.ScopeAnonymousID:
		return Field{Kind: FieldAnonymous}
	case parser.ScopeEventName:
		return Field{Kind: FieldEvent}
	case parser.ScopeSource:
		return Field{Kind: FieldSource}
	case parser.ScopeTimestamp:
		return Field{Kind: FieldTime}
	case parser.ScopeReceivedAt:
		return Field{Kind: FieldReceived}
	}
	return Field{Kind: FieldColumn, Path: f.Path}
}

// Filter compiles a condition; nil stays nil.
func (c *Compiler) Filter(e parser.Expr) (*Filter, error) {
	if !c.ofMember {
		if array := arrayIn(e); array != nil {
			return c.anyMember(array, e)
		}
	}
	switch e := e.(type) {
	case nil:
		return nil, nil
	case *parser.And:
		terms := e.Terms
		if !c.ofMember {
			terms = joinMembers(terms)
		}
		kids, err := c.filters(terms)
		return And(kids...), err
	case *parser.Or:
		kids, err := c.filters(e.Terms)
		return Or(kids...), err
	case *parser.Not:
		f, err := c.Filter(e.Term)
		if err != nil {
			return nil, err
		}
		return Not(f), nil
	case *parser.InCohort:
		f, err := c.Cohort(e)
		if err != nil {
			return nil, err
		}
		if e.Negated {
			return Not(f), nil
		}
		return f, nil
	}
	c.Memory.Check()
	c.Memory.Reserve(testBytes(e), budget.Conditions)
	field, test, negated := c.Test(e)
	if field == nil {
		return nil, fmt.Errorf("unsupported condition %T", e)
	}
	if negated {
		return Not(c.Where(field, test)), nil
	}
	return c.Where(field, test), nil
}

// testBytes estimates the memory of the filter for a condition on one field.
func testBytes(e parser.Expr) int {
	const filterBytes, literalBytes = 1 << 10, 96
	if in, ok := e.(*parser.In); ok {
		return filterBytes + literalBytes*len(in.Values)
	}
	if match, ok := e.(*parser.Match); ok && match.Regexp != nil {
		return filterBytes + dfa.MaxBytes
	}
	return filterBytes
}

// coerces reports whether the values of a field can have several types.
func (c *Compiler) coerces(f *parser.Field) bool { return c.Coerce && f.IsAnyType() }

func (c *Compiler) filters(terms []parser.Expr) ([]*Filter, error) {
	kids := make([]*Filter, len(terms))
	for i, t := range terms {
		var err error
		if kids[i], err = c.Filter(t); err != nil {
			return nil, err
		}
	}
	return kids, nil
}

// Test compiles a condition on one field. The condition holds if the test accepts the value or, with negated, if it does not.
// field is nil for other conditions.
func (c *Compiler) Test(e parser.Expr) (field *parser.Field, t Test, negated bool) {
	switch e := e.(type) {
	case *parser.Compare:
		if c.coerces(&e.Field) && e.Value.Kind != parser.LitNull {
			return &e.Field, coerced(value.NewOperand(e.Op, e.Value.Value(), c.Location)), e.Op == parser.NotEqual
		}
		return &e.Field, c.compare(e.Op, &e.Value), e.Op == parser.NotEqual
	case *parser.In:
		return &e.Field, c.oneOf(e.Values, c.coerces(&e.Field)), e.Negated
	case *parser.Match:
		t = Test{String: matcher(e), IsSlow: e.Regexp != nil}
		if c.coerces(&e.Field) {
			t.JSON = func(v []byte) bool { return anyElement(v, t.acceptsString) }
		}
		return &e.Field, t, false
	case *parser.Exists:
		t = AnyValue()
		t.Null = true
		t.Object = !c.Old && e.Field.Scope.HasKeys()
		return &e.Field, t, e.Missing
	}
	return nil, t, false
}

// compare returns the test of a comparison with values of the literal's own type.
func (c *Compiler) compare(op parser.CompareOp, v *parser.Literal) (t Test) {
	switch v.Kind {
	case parser.LitString:
		want := []byte(v.Text)
		return Test{String: func(s []byte) bool { return op.Holds(bytes.Compare(s, want)) }}
	case parser.LitBool:
		return Test{Bool: func(b bool) bool { return b == v.Bool }}
	case parser.LitNull:
		return Test{Null: true}
	case parser.LitTime:
		at := v.Time.Resolve(c.Location)
		return Test{Int: func(t int64) bool { return op.Holds(cmp.Compare(t, at)) }}
	}
	t.compareNumbers(op, c.valueOf(v))
	if c.Old {
		t.Big = nil
	}
	return t
}

// valueOf returns the value of a literal.
func (c *Compiler) valueOf(l *parser.Literal) any {
	v := l.Value()
	if big, ok := v.(value.BigInt); ok && c.Old {
		return big.Num
	}
	if n, ok := v.(int64); ok && l.Form == parser.NumFloat && !c.Coerce {
		return float64(n) // stored erasure requests must keep their meaning
	}
	return v
}

func matcher(e *parser.Match) func([]byte) bool {
	if e.Regexp != nil {
		return dfa.Matcher(e.Regexp)
	}
	want := []byte(e.Text)
	switch e.Op {
	case parser.Contains:
		return func(t []byte) bool { return bytes.Contains(t, want) }
	case parser.StartsWith:
		return func(t []byte) bool { return bytes.HasPrefix(t, want) }
	case parser.EndsWith:
		return func(t []byte) bool { return bytes.HasSuffix(t, want) }
	}
	return e.Regexp.Match
}

// Predicate compiles a condition for one thing at a time, such as the traits of a person, instead of columns of events. leaf
// compiles each term that is not `and`, `or` or `not`, usually with Compiler.Test. A nil condition always holds.
func Predicate[T any](e parser.Expr, leaf func(parser.Expr) (func(T) bool, error)) (func(T) bool, error) {
	var terms []parser.Expr
	deciding := false // a term with this result decides the whole
	switch e := e.(type) {
	case nil:
	case *parser.And:
		terms = e.Terms
	case *parser.Or:
		terms, deciding = e.Terms, true
	case *parser.Not:
		term, err := Predicate(e.Term, leaf)
		return func(v T) bool { return !term(v) }, err
	default:
		return leaf(e)
	}
	all := make([]func(T) bool, len(terms))
	for i, term := range terms {
		var err error
		if all[i], err = Predicate(term, leaf); err != nil {
			return nil, err
		}
	}
	return func(v T) bool {
		return slices.ContainsFunc(all, func(holds func(T) bool) bool { return holds(v) == deciding }) == deciding
	}, nil
}
