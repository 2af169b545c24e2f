package queries

import (
	"fmt"
	"net/http"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
)

// asCohort is docstore.Ref.As for a saved query that is used in `in cohort`.
const asCohort = "a cohort"

// CohortRefs returns references to saved cohorts.
func CohortRefs(names ...string) []docstore.Ref {
	var refs []docstore.Ref
	for _, name := range names {
		refs = append(refs, docstore.Ref{Kind: query.QueryDocument, Name: name, As: asCohort})
	}
	return refs
}

// Refs returns the saved cohorts that a query names. A text that is not a query names none.
func Refs(text string) (refs []docstore.Ref) {
	if q, err := parser.Parse(text); err == nil {
		parser.Uses(q, func(*parser.Field) {}, func(name string) { refs = append(refs, CohortRefs(name)...) })
	}
	return refs
}

// ConditionRefs is Refs for a condition.
func ConditionRefs(where string) []docstore.Ref {
	if where == "" {
		return nil
	}
	return Refs(WithCondition(where))
}

// WithCondition returns a query whose only part of interest is a condition.
func WithCondition(where string) string { return "trend count of any where (\n" + where + "\n)" }

// fieldsOf returns the paths of the fields that a query reads, including those of its saved cohorts.
func fieldsOf(saved *docstore.Collection[Saved], q *parser.Query) (paths []string) {
	seen := map[string]bool{} // cohorts
	var visit func(q *parser.Query)
	visit = func(q *parser.Query) {
		parser.Uses(q, func(f *parser.Field) { paths = append(paths, f.Path, f.FullPath()) }, func(name string) {
			if seen[name] {
				return
			}
			seen[name] = true
			if cohort, err := parser.Parse(saved.Value(name).Query); err == nil {
				visit(cohort)
			}
		})
	}
	visit(q)
	return paths
}

// FieldPath returns the path of a field that is written as in a query.
func FieldPath(field string) (string, error) {
	var paths []string
	if q, err := parser.Parse("top " + field + " of any"); err == nil {
		parser.Uses(q, func(f *parser.Field) { paths = append(paths, f.Path) }, func(string) {})
	}
	if len(paths) != 1 {
		return "", fmt.Errorf("%q is not a field", field)
	}
	return paths[0], nil
}

// CheckVisible refuses a query that a custom role may not run; role is nil for all other callers. Who may not run a query may not
// read it either, because it can have values of hidden properties.
func CheckVisible(documents *docstore.Store, role *api.Restriction, text string) error {
	if role == nil {
		return nil
	}
	q, err := Parse(text)
	if err != nil {
		return err
	}
	return checkVisible(docstore.Open(documents, &SavedQueries), role, q)
}

// checkVisible refuses a query that shows single persons or events, or uses a property that the role must not see. It does not
// matter where: a filter would let them guess its values.
func checkVisible(saved *docstore.Collection[Saved], role *api.Restriction, q *parser.Query) error {
	if q.Kind == parser.KindEvents || q.Kind == parser.KindUsers {
		return api.Fail(http.StatusForbidden, "hidden", "your role, %s, sees numbers, but no single people or events", api.Quoted(role.Role))
	}
	for _, path := range fieldsOf(saved, q) {
		if role.Hides(path) {
			return api.Fail(http.StatusForbidden, "hidden", "your role, %s, does not see %s", api.Quoted(role.Role), api.Quoted(parser.FieldName(path)))
		}
	}
	return nil
}
