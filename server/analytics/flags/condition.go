package flags

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// condition is the condition of a rule. The server decides it with the tests that queries use, so it means the same in both.
type condition struct {
	holds predicate // nil: always true
	// exported is the same condition for SDKs; nil if they could decide differently.
	exported map[string]any
	// attributes are the paths that it reads.
	attributes []string
	cohorts    []*parser.InCohort
}

// predicate decides a condition for the attributes of a person.
type predicate = func(attributes map[string]any) bool

// Attributes that only the server knows.
const (
	cohortsAttribute = "spoorCohorts" // the names of the cohorts that a person is in
	rulesAttribute   = "spoorRules"   // the rules whose conditions a person meets; see compiled.conditions
)

// GroupsAttribute has the properties of a person's groups by their type. Conditions read them as company.plan, while the
// attribute company remains the ID of the group.
// Its value is a Groups, which JSON from a client never is.
const GroupsAttribute = "spoorGroups"

// Groups are the properties of groups by their type.
type Groups map[string]any

// internalAttributes are removed from what a client sends.
var internalAttributes = []string{cohortsAttribute, rulesAttribute, personAttribute, GroupsAttribute}

// readCondition compiles a condition of the query language. Fields are attributes that the app sends, or traits:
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
	c.holds, err = scan.Predicate(where, c.compile)
	c.exported = export(where)
	return c, err
}

var compiler = scan.Compiler{Location: time.UTC, Coerce: true}

// compile compiles a test of an attribute or of a cohort.
func (c *condition) compile(e parser.Expr) (predicate, error) {
	if e, ok := e.(*parser.InCohort); ok {
		name := cohortName(e)
		if !slices.ContainsFunc(c.cohorts, func(other *parser.InCohort) bool { return cohortName(other) == name }) {
			c.cohorts = append(c.cohorts, e)
		}
		return func(attributes map[string]any) bool {
			names, _ := attributes[cohortsAttribute].([]any)
			return slices.Contains(names, any(name)) != e.Negated
		}, nil
	}
	field, test, negated := compiler.Test(e)
	if field == nil {
		return nil, errors.New("this condition is not possible for flags")
	}
	path, err := attributeOf(field)
	if err != nil {
		return nil, err
	}
	c.attributes = append(c.attributes, path)
	if test.Object { // an object is stored as its members
		c.attributes = append(c.attributes, path+".")
	}
	keys := strings.Split(path, ".")
	return func(attributes map[string]any) bool {
		found, exists := valueAt(attributes[GroupsAttribute], keys)
		if !exists || len(keys) == 1 {
			found, exists = valueAt(attributes, keys)
		}
		return (exists && test.AcceptsValue(found)) != negated
	}, nil
}

// valueAt returns the value at a path in nested objects.
func valueAt(value any, keys []string) (_ any, exists bool) {
	for _, key := range keys {
		object, _ := value.(map[string]any)
		if value, exists = object[key]; !exists {
			return nil, false
		}
	}
	return value, true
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

// cohortName tells cohorts apart: the name of a saved one, or the query of another.
func cohortName(c *parser.InCohort) string {
	if c.Users != nil {
		return "(" + c.Users.String() + ")"
	}
	return c.Name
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
