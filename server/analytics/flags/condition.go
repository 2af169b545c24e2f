package flags

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"spoor/engine/query/parser"
)

// condition is the condition of a rule in the form that GrowthBook's SDKs evaluate: MongoDB's query operators on the
// attributes of a person.
type condition struct {
	json map[string]any // nil: always true
	// attributes are the paths that it reads.
	attributes []string
	cohorts    []*parser.InCohort
}

// cohortsAttribute is the attribute that lists the cohorts of a person. Only the server knows it.
const cohortsAttribute = "spoorCohorts"

// readCondition translates a condition of the query language. Fields are attributes that the app sends, or traits:
// `plan` and `user.plan` mean the same.
func readCondition(text string) (*condition, error) {
	c := &condition{}
	if strings.TrimSpace(text) == "" {
		return c, nil
	}
	if len(text) > MaxWhereBytes {
		return nil, fmt.Errorf("a condition has at most %d bytes", MaxWhereBytes)
	}
	var where parser.Expr
	// The parentheses make sure that it is only a condition. Without them, errors are easier to understand.
	for _, frame := range [][2]string{{"users of any where ", ""}, {"users of any where (", "\n)"}} {
		q, err := parser.Parse(frame[0] + text + frame[1])
		if err != nil {
			return nil, withoutFrame(err, len(frame[0]))
		}
		where = q.Where
	}
	var err error
	c.json, err = c.translate(where)
	return c, err
}

// withoutFrame corrects the position in an error of the parser.
func withoutFrame(err error, frame int) error {
	var failure *parser.Error
	if !errors.As(err, &failure) {
		return err
	}
	shown := *failure
	if shown.Line == 1 {
		shown.Column -= frame
	}
	return &shown
}

func (c *condition) translate(e parser.Expr) (map[string]any, error) {
	switch e := e.(type) {
	case *parser.And:
		return c.combine("$and", e.Terms)
	case *parser.Or:
		return c.combine("$or", e.Terms)
	case *parser.Not:
		term, err := c.translate(e.Term)
		return map[string]any{"$not": term}, err
	case *parser.Compare:
		return c.compare(e)
	case *parser.In:
		values, err := valuesOf(e.Values)
		if err != nil {
			return nil, err
		}
		return c.test(&e.Field, map[bool]string{false: "$in", true: "$nin"}[e.Negated], values)
	case *parser.Match:
		operator := "$regex"
		if e.IgnoreCase {
			operator = "$regexi"
		}
		return c.test(&e.Field, operator, expressionOf(e))
	case *parser.Exists:
		return c.test(&e.Field, "$exists", !e.Missing)
	case *parser.InCohort:
		if !slices.ContainsFunc(c.cohorts, func(other *parser.InCohort) bool { return cohortName(other) == cohortName(e) }) {
			c.cohorts = append(c.cohorts, e)
		}
		operator := "$in"
		if e.Negated {
			operator = "$nin"
		}
		return map[string]any{cohortsAttribute: map[string]any{operator: []any{cohortName(e)}}}, nil
	}
	return nil, errors.New("this condition is not possible for flags")
}

// cohortName tells cohorts apart: the name of a saved one, or the query of another.
func cohortName(c *parser.InCohort) string {
	if c.Users != nil {
		return "(" + c.Users.String() + ")"
	}
	return c.Name
}

func (c *condition) combine(operator string, terms []parser.Expr) (map[string]any, error) {
	all := make([]any, len(terms))
	for i, term := range terms {
		one, err := c.translate(term)
		if err != nil {
			return nil, err
		}
		all[i] = one
	}
	return map[string]any{operator: all}, nil
}

var orders = map[parser.CompareOp]string{
	parser.Less: "lt", parser.LessEqual: "lte", parser.Greater: "gt", parser.GreaterEqual: "gte",
}

func (c *condition) compare(e *parser.Compare) (map[string]any, error) {
	if _, err := attributeOf(&e.Field); err != nil {
		return nil, err
	}
	switch {
	case e.Op == parser.Equal || e.Op == parser.NotEqual:
		values, err := valuesOf([]parser.Literal{e.Value})
		if err != nil {
			return nil, err
		}
		return c.test(&e.Field, map[bool]string{true: "$in", false: "$nin"}[e.Op == parser.Equal], values)
	case e.Value.Kind == parser.LitNumber:
		return c.test(&e.Field, "$"+orders[e.Op], e.Value.Num)
	case e.Value.Kind == parser.LitString: // like versions: 1.10 is above 1.9
		return c.test(&e.Field, "$v"+orders[e.Op], e.Value.Text)
	}
	return nil, fmt.Errorf("%s has no order for flags", &e.Field)
}

// valuesOf returns the values that equal one of the literals. A number can have been sent as text.
func valuesOf(literals []parser.Literal) ([]any, error) {
	var values []any
	for _, l := range literals {
		switch l.Kind {
		case parser.LitString:
			values = append(values, l.Text)
		case parser.LitNumber:
			values = append(values, l.Num, l.Text)
		case parser.LitBool:
			values = append(values, l.Bool)
		case parser.LitNull:
			return nil, errors.New("null is not possible for flags; write exists or missing")
		default:
			return nil, errors.New("times are not possible for flags; use from and until of the rule")
		}
	}
	return values, nil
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

func (c *condition) test(f *parser.Field, operator string, value any) (map[string]any, error) {
	path, err := attributeOf(f)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(c.attributes, path) {
		c.attributes = append(c.attributes, path)
	}
	return map[string]any{path: map[string]any{operator: value}}, nil
}

// attributeOf returns the path of the attribute that a field stands for.
func attributeOf(f *parser.Field) (string, error) {
	switch {
	case len(f.Calls) > 0 || f.Each || f.Times != nil || f.Person != 0 || f.Group != nil:
		return "", fmt.Errorf("%s is not possible for flags; use an attribute or a trait as it is", f)
	case f.Scope == parser.ScopeUserID || f.Scope == parser.ScopeAnonymousID:
		return f.Path, nil
	case !f.Scope.HasKeys():
		return "", fmt.Errorf("%s belongs to an event; flags know the attributes and traits of a person", f)
	case slices.ContainsFunc(f.Keys, func(key string) bool { return strings.ContainsAny(key, ".$") || key == "" }):
		return "", fmt.Errorf("%s: names with dots or dollar signs are not possible for flags", f)
	}
	return strings.Join(f.Keys, "."), nil
}
