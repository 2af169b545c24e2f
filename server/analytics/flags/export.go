package flags

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// GrowthBook's SDKs evaluate MongoDB's query operators, and never convert types. To agree with the server, an exported
// condition spells out each type that a value can have: `age > 9` becomes "a number above 9, or a string that matches
// this expression, or an array with one of them". Where the operators cannot say what the server does, nothing is exported.
// The flag then stays out of the payload, and SDKs ask the server.

// mongo is a condition, or the operators for one value, in MongoDB's notation.
type mongo = map[string]any

// export translates a condition for SDKs. It returns nil if they could decide differently from the server.
func export(e parser.Expr) mongo {
	switch e := e.(type) {
	case *parser.And:
		return exportAll("$and", e.Terms)
	case *parser.Or:
		return exportAll("$or", e.Terms)
	case *parser.Not:
		return negate(export(e.Term), true)
	case *parser.Compare:
		if e.Op.IsOrder() {
			return exportOrder(e)
		}
		return negate(exportOneOf(&e.Field, e.Value), e.Op == parser.NotEqual)
	case *parser.In:
		return negate(exportOneOf(&e.Field, e.Values...), e.Negated)
	case *parser.Match:
		if e.Op == parser.Matches && onlyInRE2.MatchString(e.Text) {
			return nil
		}
		operator := "$regex"
		if e.IgnoreCase {
			operator = "$regexi"
		}
		return anyOf(&e.Field, mongo{"$type": "string", operator: expressionOf(e)})
	}
	return nil // SDKs know no cohorts, and cannot tell null, which exists, from a missing value
}

// onlyInRE2 finds syntax that JavaScript lacks or reads differently: flags, named groups, POSIX classes and most escapes.
var onlyInRE2 = regexp.MustCompile(`\(\?[^:]|\[:|\\[ACEPQapz]|\\x\{`)

func exportAll(operator string, terms []parser.Expr) mongo {
	all := make([]mongo, len(terms))
	for i, term := range terms {
		if all[i] = export(term); all[i] == nil {
			return nil
		}
	}
	return mongo{operator: all}
}

func negate(condition mongo, negated bool) mongo {
	if condition == nil || !negated {
		return condition
	}
	return mongo{"$not": condition}
}

var orders = map[parser.CompareOp]string{parser.Less: "$lt", parser.LessEqual: "$lte", parser.Greater: "$gt", parser.GreaterEqual: "$gte"}

// exportOrder exports comparisons with a number or a release. SDKs cannot order times with offsets, or other strings.
func exportOrder(e *parser.Compare) mongo {
	operand := value.NewOperand(e.Op, e.Value.Value(), time.UTC)
	pattern, ok := operand.Pattern()
	if !ok || !e.Field.IsAnyType() {
		return nil
	}
	if operand.Number == nil {
		return anyOf(&e.Field, matching(pattern))
	}
	return anyOf(&e.Field, matching(pattern), mongo{"$type": "number", orders[e.Op]: operand.Number})
}

func exportOneOf(f *parser.Field, literals ...parser.Literal) mongo {
	var equal []any
	var numbers []string // expressions for the strings that are written like them
	for _, l := range literals {
		operand := value.NewOperand(value.Equal, l.Value(), time.UTC)
		if _, isFloat := operand.Number.(float64); l.Kind == parser.LitNull || operand.Number != nil && !isFloat && f.IsAnyType() {
			return nil // SDKs round long numbers
		}
		if pattern, isNumber := operand.Pattern(); isNumber {
			numbers = append(numbers, pattern.Match)
		} else {
			equal = append(equal, fmt.Sprint(l.Value()))
		}
		if other := cmp.Or(operand.Number, operand.Bool); other != nil && f.IsAnyType() {
			equal = append(equal, other)
		}
	}
	path, ok := exportedPath(f)
	if !ok {
		return nil
	}
	in := mongo{path: mongo{"$in": equal}} // it looks into arrays by itself
	if numbers == nil {
		return in
	}
	return mongo{"$or": []mongo{in, anyOf(f, matching(value.Pattern{Match: strings.Join(numbers, "|")}))}}
}

func matching(p value.Pattern) mongo {
	operators := mongo{"$type": "string"}
	if p.Match != "" {
		operators["$regex"] = p.Match
	}
	if p.Except != "" {
		operators["$not"] = mongo{"$regex": p.Except}
	}
	return operators
}

// anyOf returns the condition that a field, or one of its elements, passes one of the tests.
func anyOf(f *parser.Field, tests ...mongo) mongo {
	path, ok := exportedPath(f)
	if !ok {
		return nil
	}
	var all []mongo
	for _, test := range tests {
		all = append(all, mongo{path: test}, mongo{path: mongo{"$elemMatch": test}})
	}
	return mongo{"$or": all}
}

// intoArray finds the parts of a path with which SDKs read the length or an element of an array. Queries do not.
var intoArray = regexp.MustCompile(`\.(length|[0-9]+)(\.|$)`)

func exportedPath(f *parser.Field) (path string, ok bool) {
	path, err := attributeOf(f)
	return path, err == nil && !intoArray.MatchString(path)
}

func expressionOf(e *parser.Match) string {
	text := regexp.QuoteMeta(e.Text)
	switch e.Op {
	case parser.StartsWith:
		return "^" + text
	case parser.EndsWith:
		return text + "$"
	case parser.Is:
		return "^" + text + "$"
	case parser.Matches:
		return e.Text
	}
	return text
}
