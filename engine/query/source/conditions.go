package source

import (
	"strings"

	"spoor/engine/person"
	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/index"
)

func (x *Source) compileCommon() (*scan.Filter, error) {
	f, err := x.filter(x.Query.Where)
	if a, ok := x.Units.(*accounts); ok {
		f = scan.And(f, scan.OfPerson(a.has))
	}
	if !x.IsWhole() {
		f = scan.And(f, scan.OfPerson(func(p uint32) bool {
			unit := x.Units.Person(p)
			return x.Persons.Lo <= unit && unit < x.Persons.Hi
		}))
	}
	if err != nil || x.Query.User == "" {
		return f, err
	}
	person, ok := x.View.Identity.Find(x.Query.User)
	if !ok {
		x.Warn("no person is known as %q", x.Query.User)
		return scan.And(f, nothing), nil
	}
	return scan.And(f, scan.OfPerson(func(p uint32) bool { return x.View.Identity.Person(p) == person })), nil
}

var nothing = scan.Where(scan.Field{Kind: scan.FieldEvent}, scan.Test{}) // no row passes

// filter compiles a condition; nil stays nil.
func (x *Source) filter(e parser.Expr) (*scan.Filter, error) {
	return x.compiler().Filter(e)
}

func (x *Source) compiler() *scan.Compiler {
	return &scan.Compiler{
		Location: x.Location, Coerce: true, Where: x.where, Memory: x.Memory,
		Cohort: func(e *parser.InCohort) (*scan.Filter, error) {
			set, err := x.Cohort(e)
			if err != nil {
				return nil, err
			}
			return scan.OfPerson(func(p uint32) bool { return set.Has(x.View.Identity.Person(p)) }), nil
		},
	}
}

// where returns the filter for a test of one field.
func (x *Source) where(f *parser.Field, t scan.Test) *scan.Filter {
	if f.Person != parser.EventValue && len(f.Calls) == 0 {
		return x.whereTrait(x.trait(f), t)
	}
	if f.Scope == parser.ScopeUser && len(f.Calls) == 0 {
		trait := x.trait(f)
		if t.Object {
			if members := x.whereMember(f, t); members != nil {
				return scan.Or(x.whereTrait(trait, t), members)
			}
		}
		x.warnNoTrait(trait, f)
		return x.whereTrait(trait, t)
	}
	return scan.Where(x.Field(f), t)
}

func (x *Source) whereTrait(trait *scan.Trait, t scan.Test) *scan.Filter {
	x.Memory.Reserve(trait.Len(), budget.Conditions)
	return trait.Where(t)
}

// whereMember makes a filter of a test of the traits below a field; nil if nobody has one.
func (x *Source) whereMember(f *parser.Field, t scan.Test) *scan.Filter {
	var members []*scan.Filter
	for _, path := range x.View.Identity.TraitPaths() {
		if strings.HasPrefix(path, person.TraitPath(f.Path)+".") {
			member := scan.NewTrait(x.View.Identity.Trait(path))
			x.Memory.Reserve(member.Bytes(), budget.Persons)
			members = append(members, x.whereTrait(member, t))
		}
	}
	return scan.Or(members...)
}

// trait returns the values of a trait of all persons. It reads them once per query.
func (x *Source) trait(f *parser.Field) *scan.Trait {
	var members index.Bits
	var err error
	if f.Group != nil { // before the lock, which the query of the cohort needs, too
		members, err = x.Cohort(f.Group)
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
		t = scan.NewTrait(x.View.Identity.Trait(person.TraitPath(f.Path)))
	case f.Group == nil:
		t, err = x.readPersonValues(&plain)
	case err == nil:
		t = x.membership(members, f.Group.Negated)
	}
	if err != nil {
		x.traits.err = err
		t = scan.NewValues(make([]uint32, x.View.Identity.Persons()), []any{nil})
	}
	x.traits.memory.Reserve(t.Bytes(), budget.Persons)
	x.traits.byField[key] = t
	return t
}

// membership returns whether each person is among some, or with negated is not, as the value of a field.
func (x *Source) membership(members index.Bits, negated bool) *scan.Trait {
	codes := make([]uint32, x.View.Identity.Persons())
	for p := range codes {
		codes[p] = 1
		if members.Has(x.View.Identity.Person(uint32(p))) != negated {
			codes[p] = 2
		}
	}
	return scan.NewValues(codes, []any{nil, false, true})
}

// Field returns where a field is stored.
func (x *Source) Field(f *parser.Field) scan.Field {
	out := x.storedField(f).Computed(f, x.Location)
	out.Memory = x.Memory
	if f.Times != nil {
		factor := x.Field(f.Times)
		out.Times = &factor
	}
	return out
}

// storedField returns where a field is stored, or the array that it is a member of.
func (x *Source) storedField(f *parser.Field) scan.Field {
	if f.Scope == parser.ScopeUser || f.Person != parser.EventValue {
		return scan.Field{Kind: scan.FieldTrait, Trait: x.trait(f)}
	}
	if f.Scope == parser.ScopeProperty || f.Scope == parser.ScopeContext {
		x.known(f)
	}
	x.warnShadowed(f)
	return scan.FieldOf(f)
}

func (x *Source) compileBy() (fields []scan.Field) {
	for i := range x.Query.By {
		fields = append(fields, x.Field(&x.Query.By[i].Field))
	}
	return fields
}

// NumberField returns a field whose numbers are added up over the events of a selection, or nil for nil. The result warns of
// values that are not numbers.
func (x *Source) NumberField(f *parser.Field, of *Selection) *scan.Field {
	if f == nil {
		return nil
	}
	x.NoteNumericMeasure(f, of)
	field := x.Field(f)
	field.Keep = x.KeptMembers(field.ArrayPath(), of)
	return &field
}

// KeptMembers returns the condition on the members of an array that count: those for which the events were selected.
func (x *Source) KeptMembers(array string, events *Selection) *scan.Filter {
	kept, err := x.compiler().Members(array, events.conditions...)
	if err != nil {
		panic("query: a condition that was compiled before has an error: " + err.Error())
	}
	return kept
}

// ByNames returns the fields of the breakdown as they are in results.
func (x *Source) ByNames() []string {
	var names []string
	for _, by := range x.Query.By {
		names = append(names, by.String())
	}
	return names
}
