package scan

import (
	"math"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// This file turns the rules of value.Operand into tests of stored columns.

// coerced accepts the values for which a comparison holds.
func coerced(o *value.Operand) Test {
	t := Test{
		String: func(v []byte) bool {
			order, ok := o.CompareString(v)
			return ok && o.Op.Holds(order)
		},
		JSON: func(v []byte) bool { return anyElement(v, o.Accepts) },
	}
	if o.Number != nil {
		t.compareNumbers(o.Op, o.Number)
		t.Between = between(o.Op, o.Number)
	}
	if o.Bool != nil {
		t.Bool = func(v bool) bool { return o.Accepts(v) }
	}
	return t
}

// compareNumbers makes the test compare numbers of all types with one.
func (t *Test) compareNumbers(op value.Op, with any) {
	t.Number = func(v float64) bool { return op.Holds(value.CompareNumbers(v, with)) }
	t.Int = func(v int64) bool { return op.Holds(value.CompareNumbers(v, with)) }
	t.Big = func(v value.BigInt) bool { return op.Holds(value.CompareNumbers(v, with)) }
}

// between returns the smallest and the largest number for which a comparison holds; nil if a float64 cannot say.
func between(op value.Op, number any) *[2]float64 {
	n, ok := number.(float64)
	if !ok {
		return nil
	}
	switch op {
	case value.Less:
		return &[2]float64{math.Inf(-1), math.Nextafter(n, math.Inf(-1))}
	case value.LessEqual:
		return &[2]float64{math.Inf(-1), n}
	case value.Greater:
		return &[2]float64{math.Nextafter(n, math.Inf(1)), math.Inf(1)}
	case value.GreaterEqual:
		return &[2]float64{n, math.Inf(1)}
	}
	return &[2]float64{n, n}
}

// Incomparable returns the test of the values that an order comparison leaves out; ok is false if it can leave out none.
func (c *Compiler) Incomparable(e *parser.Compare) (t Test, ok bool) {
	if !e.Op.IsOrder() || !e.Field.Scope.HasKeys() || e.Field.IsComputed() {
		return t, false
	}
	o := value.NewOperand(e.Op, e.Value.Value(), c.Location)
	isComparable := func(v any) bool {
		_, ok := o.Compare(v)
		return ok
	}
	t.JSON = func(v []byte) bool { return !anyElement(v, isComparable) }
	t.Bool = func(bool) bool { return true }
	if e.Value.Kind != parser.LitString {
		t.String = func(v []byte) bool {
			_, ok := o.CompareString(v)
			return !ok
		}
	}
	if o.Number == nil {
		t.Number = func(float64) bool { return true }
		t.Int = func(int64) bool { return true }
	}
	return t, true
}

// anyElement reports whether a JSON array has an accepted element.
func anyElement(array []byte, accepts func(element any) bool) bool {
	found := false
	eachMember(array, func(element []byte) bool {
		found = accepts(fromJSON(element))
		return !found
	})
	return found
}

// oneOf is the test of `in`: values that equal one of the literals. It gives the results of value.Operand, but looks them up
// in sets, because lists of IDs are long.
func (c *Compiler) oneOf(literals []parser.Literal, coerce bool) Test {
	t := Test{}
	strs := map[string]bool{}
	scalars := map[any]bool{} // numbers, booleans and times
	written := map[any]bool{} // those that a string can stand for: two strings are equal only byte by byte
	for i := range literals {
		switch l := &literals[i]; l.Kind {
		case parser.LitNull:
			t.Null = true
		case parser.LitTime:
			scalars[l.Time.Resolve(c.Location)] = true
		case parser.LitString:
			strs[l.Text] = true
			if coerce {
				o := value.NewOperand(value.Equal, l.Text, c.Location)
				scalars[o.Number], scalars[o.Bool] = true, true
				delete(scalars, nil)
			}
		default:
			scalars[c.valueOf(l)] = true
			if coerce {
				written[c.valueOf(l)] = true
			}
		}
	}
	if len(strs)+len(written) > 0 {
		t.String = func(v []byte) bool {
			switch {
			case strs[string(v)]:
				return true
			case len(written) == 0:
				return false
			case string(v) == "true" || string(v) == "false":
				return written[v[0] == 't']
			}
			return value.IsNumber(v) && written[value.ParseNumber(v)]
		}
	}
	if len(scalars) > 0 {
		t.Number = func(v float64) bool { return scalars[v] }
		t.Int = func(v int64) bool { return scalars[v] }
		t.Bool = func(v bool) bool { return scalars[v] }
		if !c.Old {
			t.Big = func(v value.BigInt) bool { return scalars[v] }
		}
	}
	if coerce {
		t.JSON = func(v []byte) bool {
			return anyElement(v, func(element any) bool { return t.acceptsString(element) || scalars[element] })
		}
	}
	return t
}

func (t *Test) acceptsString(v any) bool {
	s, ok := v.(string)
	return ok && t.String != nil && t.String([]byte(s))
}

// NotNumeric accepts the values that sums and other numeric measures leave out.
func NotNumeric() Test {
	return Test{
		String: func(v []byte) bool { return !value.IsNumber(v) },
		Bool:   func(bool) bool { return true },
		JSON:   func([]byte) bool { return true },
	}
}
