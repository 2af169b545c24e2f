package scan

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"spoor/engine/query/dfa"
	"spoor/engine/query/parser"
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
	// missing, and a BigInt is its nearest float64.
	Old bool

	ofMember bool // compiles a condition for the members of an array
}

// AnyValue returns a test that every value passes, but not an explicit null.
func AnyValue() Test {
	return Test{
		Text:   func([]byte) bool { return true },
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
	case *parser.Compare:
		test := c.compare(e.Op, &e.Value)
		if c.coerces(&e.Field) && e.Value.Kind != parser.LitNull {
			test = c.newComparison(e.Op, &e.Value).test()
		}
		f := c.Where(&e.Field, test)
		if e.Op == parser.NotEqual {
			return Not(f), nil
		}
		return f, nil
	case *parser.In:
		test := c.oneOf(e.Values)
		if c.coerces(&e.Field) {
			test = c.oneOfCoerced(e.Values)
		}
		f := c.Where(&e.Field, test)
		if e.Negated {
			return Not(f), nil
		}
		return f, nil
	case *parser.Match:
		test := Test{Text: matcher(e), IsSlow: e.Regexp != nil}
		if c.coerces(&e.Field) {
			test.JSON = func(v []byte) bool {
				return anyElement(v, test.Text, func(any) bool { return false })
			}
		}
		return c.Where(&e.Field, test), nil
	case *parser.Exists:
		f := c.Where(&e.Field, Test{
			Text:   func([]byte) bool { return true },
			Number: func(float64) bool { return true },
			Int:    func(int64) bool { return true },
			Bool:   func(bool) bool { return true },
			JSON:   func([]byte) bool { return true },
			Null:   true,
			Object: !c.Old && e.Field.Scope.HasKeys(),
		})
		if e.Missing {
			return Not(f), nil
		}
		return f, nil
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
	return nil, fmt.Errorf("unsupported condition %T", e)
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

// compare returns the test of a comparison. For !=, it is the test of =, which the caller negates.
func (c *Compiler) compare(op parser.CompareOp, v *parser.Literal) Test {
	holds := func(order int) bool {
		switch op {
		case parser.Less:
			return order < 0
		case parser.LessEqual:
			return order <= 0
		case parser.Greater:
			return order > 0
		case parser.GreaterEqual:
			return order >= 0
		}
		return order == 0
	}
	switch v.Kind {
	case parser.LitString:
		want := []byte(v.Text)
		return Test{Text: func(t []byte) bool { return holds(bytes.Compare(t, want)) }}
	case parser.LitBool:
		return Test{Bool: func(b bool) bool { return b == v.Bool }}
	case parser.LitNull:
		return Test{Null: true}
	case parser.LitTime:
		at := v.Time.Resolve(c.Location)
		return Test{Int: func(t int64) bool { return holds(compareNumbers(t, at)) }}
	}
	v = c.asStored(v)
	t := Test{
		Number: func(n float64) bool { return holds(compareFloat(n, v)) },
		Int:    func(n int64) bool { return holds(compareInt(n, v)) },
	}
	if !c.Old {
		t.Big = func(n BigInt) bool { return holds(compareBig(n, v)) }
	}
	return t
}

// asStored reads a number literal the way parseNumber reads a stored number. Only a BigInt keeps the form
// NumText.
func (c *Compiler) asStored(v *parser.Literal) *parser.Literal {
	if v.Form != parser.NumText {
		return v
	}
	stored := &parser.Literal{Kind: parser.LitNumber, Num: v.Num}
	switch n := parseNumber([]byte(v.Text)).(type) {
	case int64:
		stored.Form = parser.NumInt
		stored.Int = n
		stored.Text = strconv.FormatInt(n, 10)
	case BigInt:
		if !c.Old {
			stored.Form = parser.NumText
			stored.Text = n.Digits
		}
	}
	return stored
}

func compareNumbers[T int64 | float64](a, b T) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}

// compareFloat compares a float64 with a literal, which can be an integer beyond 2^53 that no float64 equals.
func compareFloat(n float64, v *parser.Literal) int {
	c := compareNumbers(n, v.Num)
	if c == 0 && v.Form == parser.NumInt {
		if n >= 1<<63 {
			return 1
		}
		return compareNumbers(int64(n), v.Int)
	}
	if c == 0 && v.Form == parser.NumText {
		return -compareBig(bigLiteral(v), &parser.Literal{Num: n})
	}
	return c
}

func compareInt(n int64, v *parser.Literal) int {
	if v.Form == parser.NumInt {
		return compareNumbers(n, v.Int)
	}
	switch {
	case v.Num >= 1<<63:
		return -1
	case v.Num < -1<<63:
		return 1
	}
	if c := compareNumbers(n, int64(v.Num)); c != 0 || v.Num == float64(int64(v.Num)) {
		return c
	}
	return compareNumbers(0, v.Num-float64(int64(v.Num)))
}

// oneOf is the test of `in`.
func (c *Compiler) oneOf(values []parser.Literal) Test {
	texts, times := map[string]bool{}, map[int64]bool{}
	nums, ints, bigs := map[float64]bool{}, map[int64]bool{}, map[BigInt]bool{}
	var bools [2]bool
	t := Test{}
	for i := range values {
		switch v := &values[i]; v.Kind {
		case parser.LitString:
			texts[v.Text] = true
		case parser.LitBool:
			if v.Bool {
				bools[1] = true
			} else {
				bools[0] = true
			}
		case parser.LitNull:
			t.Null = true
		case parser.LitTime:
			times[v.Time.Resolve(c.Location)] = true
		case parser.LitNumber:
			switch v = c.asStored(v); v.Form {
			case parser.NumInt:
				ints[v.Int] = true
			case parser.NumText:
				bigs[bigLiteral(v)] = true
			default:
				nums[v.Num] = true
			}
		}
	}
	if len(texts) > 0 {
		t.Text = func(b []byte) bool { return texts[string(b)] }
	}
	if bools[0] || bools[1] {
		t.Bool = func(b bool) bool { return b && bools[1] || !b && bools[0] }
	}
	if len(nums) > 0 {
		t.Number = func(n float64) bool { return nums[n] }
	}
	if len(ints) > 0 || len(times) > 0 {
		t.Int = func(n int64) bool { return ints[n] || times[n] }
	}
	if len(bigs) > 0 || len(nums) > 0 && !c.Old {
		t.Big = func(n BigInt) bool { return bigs[n] }
	}
	return t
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
