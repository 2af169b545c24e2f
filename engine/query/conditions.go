package query

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"spoor/engine/person"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// commonFilter returns the filter of the `where` and `user` clauses. All sections and workers share it, and with it the
// automatons of its regular expressions and what it knows of dictionaries.
func (x *exec) commonFilter() (*scan.Filter, error) {
	x.common.once.Do(func() { x.common.filter, x.common.err = x.compileCommon() })
	return x.common.filter, x.common.err
}

func (x *exec) compileCommon() (*scan.Filter, error) {
	f, err := x.filter(x.q.Where)
	if a, ok := x.units.(*accounts); ok {
		f = scan.And(f, scan.OfPerson(a.has))
	}
	if err != nil || x.q.User == "" {
		return f, err
	}
	person, ok := x.view.Identity.Find(x.q.User)
	if !ok {
		x.warn("no person is known as %q", x.q.User)
		return scan.And(f, nothing), nil
	}
	return scan.And(f, scan.OfPerson(func(p uint32) bool { return x.view.Identity.Person(p) == person })), nil
}

var nothing = scan.Where(scan.Field{Kind: scan.FieldEvent}, scan.Test{}) // no row passes

// filter compiles a condition; nil stays nil.
func (x *exec) filter(e parser.Expr) (*scan.Filter, error) {
	return x.compiler().Filter(e)
}

func (x *exec) compiler() *scan.Compiler {
	return &scan.Compiler{
		Location: x.loc, Coerce: true, Where: x.where,
		Cohort: func(e *parser.InCohort) (*scan.Filter, error) {
			set, err := x.cohort(e)
			if err != nil {
				return nil, err
			}
			return scan.OfPerson(func(p uint32) bool { return set.Has(x.view.Identity.Person(p)) }), nil
		},
	}
}

// where returns the filter for a test of one field.
func (x *exec) where(f *parser.Field, t scan.Test) *scan.Filter {
	if f.Person != parser.EventValue && len(f.Calls) == 0 {
		return x.trait(f).Where(t)
	}
	if f.Scope == parser.ScopeUser && len(f.Calls) == 0 {
		trait := x.trait(f)
		if t.Object {
			if members := x.whereMember(f, t); members != nil {
				return scan.Or(trait.Where(t), members)
			}
		}
		x.warnNoTrait(trait, f)
		return trait.Where(t)
	}
	return scan.Where(x.field(f), t)
}

func (x *exec) warnNoTrait(trait *scan.Trait, f *parser.Field) {
	if trait.Empty() {
		path := person.TraitPath(f.Path)
		x.warn("no person has the trait %q%s", path, nearest(path, slices.Values(x.view.Identity.TraitPaths())))
	}
}

// whereMember makes a filter of a test of the traits below a field; nil if nobody has one.
func (x *exec) whereMember(f *parser.Field, t scan.Test) *scan.Filter {
	var members []*scan.Filter
	for _, path := range x.view.Identity.TraitPaths() {
		if strings.HasPrefix(path, person.TraitPath(f.Path)+".") {
			members = append(members, scan.NewTrait(x.view.Identity.Trait(path)).Where(t))
		}
	}
	return scan.Or(members...)
}

// trait returns the values of a trait of all persons. It reads them once per query.
func (x *exec) trait(f *parser.Field) *scan.Trait {
	var members index.Bits
	var err error
	if f.Group != nil { // before the lock, which the query of the cohort needs, too
		members, err = x.cohort(f.Group)
	}
	x.traits.Lock()
	defer x.traits.Unlock()
	plain := parser.NewField(f.Scope, f.Keys...)
	plain.Person = f.Person
	plain.Group = f.Group
	key := plain.String()
	t := x.traits.byField[key]
	switch {
	case t != nil:
		return t
	case f.Person == parser.EventValue:
		t = scan.NewTrait(x.view.Identity.Trait(person.TraitPath(f.Path)))
	case f.Group == nil:
		t, err = x.readPersonValues(&plain)
	case err == nil:
		t = x.membership(members, f.Group.Negated)
	}
	if err != nil {
		x.traits.err = err
		t = scan.NewValues(make([]uint32, x.view.Identity.Persons()), []any{nil})
	}
	x.traits.byField[key] = t
	return t
}

// membership returns whether each person is among some, or with negated is not, as the value of a field.
func (x *exec) membership(members index.Bits, negated bool) *scan.Trait {
	codes := make([]uint32, x.view.Identity.Persons())
	for p := range codes {
		codes[p] = 1
		if members.Has(x.view.Identity.Person(uint32(p))) != negated {
			codes[p] = 2
		}
	}
	return scan.NewValues(codes, []any{nil, false, true})
}

// field returns where a field is stored.
func (x *exec) field(f *parser.Field) scan.Field {
	out := x.storedField(f).Computed(f, x.loc)
	if f.Times != nil {
		factor := x.field(f.Times)
		out.Times = &factor
	}
	return out
}

// storedField returns where a field is stored, or the array that it is a member of.
func (x *exec) storedField(f *parser.Field) scan.Field {
	if f.Scope == parser.ScopeUser || f.Person != parser.EventValue {
		return scan.Field{Kind: scan.FieldTrait, Trait: x.trait(f)}
	}
	if f.Scope == parser.ScopeProperty || f.Scope == parser.ScopeContext {
		x.known(f)
	}
	x.warnShadowed(f)
	return scan.FieldOf(f)
}

// warnShadowed warns if events have a property with the name of a built-in field, such as source.
func (x *exec) warnShadowed(f *parser.Field) {
	if f.Scope.HasKeys() {
		return
	}
	path := "properties." + f.String()
	if slices.ContainsFunc(x.view.Segments, func(r *segment.Reader) bool { return x.view.HasPath(r, path) }) {
		x.warn("%s is the built-in field; for the property of the same name, write %s", f, path)
	}
}

// known warns if no event has a field.
func (x *exec) known(f *parser.Field) {
	if slices.ContainsFunc(x.view.Segments, func(r *segment.Reader) bool { return x.view.HasPath(r, f.Path) }) {
		return
	}
	if member := x.memberOf(f); member != nil {
		x.warn("no event has the field %s; for the members of a list, write %s", f, member)
		return
	}
	scope, name, _ := strings.Cut(f.Path, ".")
	known := map[string]bool{} // in the same scope, without it
	for _, r := range x.view.Segments {
		for _, p := range r.Paths() {
			if !x.view.HasPath(r, p) {
				continue // an erased field is not named
			}
			if strings.HasPrefix(p, f.Path+".") {
				return // it is an object
			}
			if rest, ok := strings.CutPrefix(p, scope+"."); ok {
				known[rest] = true
			}
		}
	}
	hint := ""
	if best := nearestOf(name, maps.Keys(known)); best != "" {
		hint = fmt.Sprintf("; did you mean %q?", scope+"."+best)
	}
	if other := x.elsewhere(scope, name); other != "" {
		hint = fmt.Sprintf("; did you mean %q?", other)
	} else if slices.Contains(periodNames, name) {
		hint = "; for periods, write: every " + name
	}
	x.warn("no event has the field %s%s", f, hint)
}

// periodNames are words that `every` takes and that people write after `by`.
var periodNames = []string{"minute", "hour", "day", "week", "month", "quarter", "year"}

// elsewhere returns a field of the same name in another scope: properties, context or the traits of people.
func (x *exec) elsewhere(scope, name string) string {
	for _, other := range []string{"context", "properties"} {
		path := other + "." + name
		if other != scope && slices.ContainsFunc(x.view.Segments, func(r *segment.Reader) bool { return x.view.HasPath(r, path) }) {
			return path
		}
	}
	if slices.Contains(x.view.Identity.TraitPaths(), name) {
		return "user." + name
	}
	return ""
}

// memberOf returns a field as a member of an array, if a part of its path has values of its own; nil if not.
func (x *exec) memberOf(f *parser.Field) *parser.Field {
	for n := 1; n < len(f.Keys); n++ {
		member := parser.NewField(f.Scope, f.Keys[:n]...)
		member.Each = true
		member.Member = f.Keys[n:]
		hasValues := func(r *segment.Reader) bool { return x.view.HasPath(r, member.Path) }
		if slices.ContainsFunc(x.view.Segments, hasValues) {
			return &member
		}
	}
	return nil
}

// nearest returns a hint with the most similar known name, or "".
func nearest(name string, names iter.Seq[string]) string {
	if best := nearestOf(name, names); best != "" {
		return "; did you mean \"" + best + "\"?"
	}
	return ""
}

// nearestOf returns the most similar name, or "" if all differ in more than a third of the letters.
func nearestOf(name string, names iter.Seq[string]) string {
	best, bestDistance := "", 1+len(name)/3
	for known := range names {
		if d := distance(strings.ToLower(known), strings.ToLower(name), bestDistance); d < bestDistance ||
			d == bestDistance && known < best {
			best, bestDistance = known, d
		}
	}
	return best
}

// distance returns the edit distance of two texts, or limit+1 if it is greater.
func distance(a, b string, limit int) int {
	if len(a)-len(b) > limit || len(b)-len(a) > limit {
		return limit + 1
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := 1; i <= len(a); i++ {
		diagonal := row[0]
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := diagonal
			if a[i-1] != b[j-1] {
				cost++
			}
			diagonal = row[j]
			row[j] = min(cost, row[j]+1, row[j-1]+1)
		}
	}
	return row[len(b)]
}

// maxCohortDepth bounds cohorts that refer to other cohorts.
const maxCohortDepth = 8

// QueryDocument is the kind of the documents that hold saved queries. Their value is the JSON of Saved.
const QueryDocument = "query"

// Saved is a saved query.
type Saved struct {
	Kind  string `json:"kind"`
	Query string `json:"query"`
}

// cohort returns the members of a cohort. It runs the `users` query that defines it once.
func (x *exec) cohort(e *parser.InCohort) (index.Bits, error) {
	key := "cohort " + e.Name
	if e.Users != nil {
		key = e.Users.String()
	}
	if set, ok := x.cohorts[key]; ok {
		return set, nil
	}
	q := e.Users
	if q == nil {
		var err error
		if q, err = x.savedUsers(e.Name); err != nil {
			return nil, err
		}
	}
	if x.nesting >= maxCohortDepth {
		return nil, failf("bad_cohort", "cohorts are nested more than %d deep", maxCohortDepth)
	}
	inner, err := x.newInner(q)
	if err != nil {
		return nil, err
	}
	inner.nesting++
	_, set, err := inner.matching()
	if err != nil {
		return nil, err
	}
	if a, ok := inner.units.(*accounts); ok {
		set = a.members(set)
	}
	if x.cohorts == nil {
		x.cohorts = map[string]index.Bits{}
	}
	x.cohorts[key] = set
	for _, w := range inner.warnings {
		x.warn("%s", w)
	}
	return set, nil
}

// savedUsers returns the `users` query that is saved under a name.
func (x *exec) savedUsers(name string) (*parser.Query, error) {
	doc, ok := x.e.store.Document(QueryDocument, name)
	if !ok {
		return nil, failf("unknown_cohort", "unknown cohort %q; save a `users` query under this name first", name)
	}
	var saved Saved
	if err := json.Unmarshal(doc.Value, &saved); err != nil {
		return nil, failf("bad_cohort", "the saved query %q is damaged; save it again", name)
	}
	q, err := parser.Parse(saved.Query)
	if err != nil {
		return nil, failf("bad_cohort", "the saved query %q has an error: %v", name, err)
	}
	if q.Kind != parser.KindUsers {
		return nil, failf("bad_cohort", "the saved query %q is a %s query; only `users` queries can be cohorts", name,
			q.Kind)
	}
	return q, nil
}
