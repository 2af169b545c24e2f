package scan

import (
	"bytes"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// A test of a member of an array is true for an event if one member passes. Tests that `and` joins are about the same
// member: `products[].category = "shoes" and products[].price > 50` needs a pair of shoes for more than 50.

// arrayIn returns the array whose members a condition is about, as a field of the event. It is nil if the condition is
// about anything else, too.
func arrayIn(e parser.Expr) *parser.Field {
	var terms []parser.Expr
	switch e := e.(type) {
	case *parser.And:
		terms = e.Terms
	case *parser.Or:
		terms = e.Terms
	case *parser.Compare:
		return arrayOf(&e.Field)
	case *parser.In:
		return arrayOf(&e.Field)
	case *parser.Match:
		return arrayOf(&e.Field)
	case *parser.Exists:
		return arrayOf(&e.Field)
	}
	var array *parser.Field
	for _, term := range terms {
		of := arrayIn(term)
		if of == nil || array != nil && of.Path != array.Path {
			return nil
		}
		array = of
	}
	return array
}

func arrayOf(f *parser.Field) *parser.Field {
	if !f.Each {
		return nil
	}
	array := parser.NewField(f.Scope, f.Keys...)
	array.At = f.At
	return &array
}

// joinMembers joins the terms of an `and` that are about the members of one array.
func joinMembers(terms []parser.Expr) []parser.Expr {
	joined := make([]parser.Expr, 0, len(terms))
	at := map[string]int{}
	for _, term := range terms {
		array := arrayIn(term)
		if array == nil {
			joined = append(joined, term)
			continue
		}
		i, known := at[array.Path]
		if !known {
			at[array.Path] = len(joined)
			joined = append(joined, term)
			continue
		}
		joined[i] = &parser.And{At: joined[i].Pos(), Terms: []parser.Expr{joined[i], term}}
	}
	return joined
}

// anyMember returns the filter for events in which one member of an array meets a condition.
func (c *Compiler) anyMember(array *parser.Field, e parser.Expr) (*Filter, error) {
	member, err := c.member(e)
	if err != nil {
		return nil, err
	}
	if parser.HoldsWithoutMembers(e) { // so leave out the events that have members, and none that meets it
		return Not(c.Where(array, Test{JSON: func(str []byte) (allFail bool) {
			eachMember(str, func(element []byte) bool {
				allFail = !member.holds(element)
				return allFail
			})
			return allFail
		}})), nil
	}
	needed := []byte(neededString(e))
	return c.Where(array, Test{JSON: func(str []byte) bool {
		if !bytes.Contains(str, needed) && bytes.IndexByte(str, '\\') < 0 {
			return false // most arrays need not be parsed
		}
		found := false
		eachMember(str, func(element []byte) bool {
			found = member.holds(element)
			return !found
		})
		return found
	}}), nil
}

// neededString returns a string that an array without escapes has if a member meets a condition. "" if any array can.
func neededString(e parser.Expr) string {
	switch e := e.(type) {
	case *parser.And:
		for _, term := range e.Terms {
			if str := neededString(term); str != "" {
				return str
			}
		}
	case *parser.Compare:
		isString := e.Op == parser.Equal && e.Value.Kind == parser.LitString && len(e.Field.Calls) == 0
		isOther := value.IsNumber([]byte(e.Value.Text)) || e.Value.Text == "true" || e.Value.Text == "false"
		if isString && !isOther {
			return e.Value.Text
		}
	}
	return ""
}

// member compiles a condition for Filter.holds.
func (c *Compiler) member(e parser.Expr) (*Filter, error) {
	inner := *c
	inner.ofMember = true
	inner.Where = func(f *parser.Field, t Test) *Filter {
		return Where(Field{Member: f.Member, function: newFunction(f, c.Location)}, t)
	}
	return inner.Filter(e)
}

// Members returns the condition that all of some conditions put on the members of an array; nil for none.
func (c *Compiler) Members(array string, all ...parser.Expr) (*Filter, error) {
	var kept []*Filter
	for _, e := range all {
		terms := []parser.Expr{e}
		if and, ok := e.(*parser.And); ok {
			terms = and.Terms
		}
		for _, term := range terms {
			if of := arrayIn(term); of == nil || of.Path != array {
				continue
			}
			f, err := c.member(term)
			if err != nil {
				return nil, err
			}
			kept = append(kept, f)
		}
	}
	return And(kept...), nil
}

// AboutMembers reports whether a part of a condition that must hold is about members of an array.
func AboutMembers(e parser.Expr) bool {
	if and, ok := e.(*parser.And); ok {
		for _, term := range and.Terms {
			if arrayIn(term) != nil {
				return true
			}
		}
		return false
	}
	return arrayIn(e) != nil
}
