package source

import (
	"maps"
	"slices"

	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// Selection is a compiled parser.EventSel.
type Selection struct {
	Alternatives []Alternative
	// conditions are those that all events of the selection meet.
	conditions []parser.Expr
}

// Alternative is the events of one name, or of any, that pass a filter.
type Alternative struct {
	Any   bool
	Name  string
	Where *scan.Filter
	// Except, if not nil, selects events that the alternative leaves out.
	Except *Selection
}

// filter returns the filter for events of a name; ok is false if the alternative takes none of them.
func (a *Alternative) filter(name string) (where *scan.Filter, ok bool) {
	if !a.Any && a.Name != name {
		return nil, false
	}
	if a.Except == nil {
		return a.Where, true
	}
	except, some := a.Except.Match(name)
	switch {
	case !some:
		return a.Where, true
	case except == nil:
		return nil, false
	}
	return scan.And(a.Where, scan.Not(except)), true
}

// Select compiles a selection, including the `where` and `user` clauses of the query.
func (x *Source) Select(sel *parser.EventSel) (*Selection, error) {
	common, err := x.commonFilter()
	if err != nil {
		return nil, err
	}
	s := &Selection{conditions: []parser.Expr{sel.Where, x.Query.Where, sel.FirstWhere}}
	if len(sel.Alternatives) == 1 {
		s.conditions[0] = sel.Predicate(0)
	}
	for i := range sel.Alternatives {
		x.Memory.Check()
		m := &sel.Alternatives[i]
		predicate := sel.Predicate(i)
		if scan.AboutMembers(predicate) && scan.AboutMembers(x.Query.Where) {
			predicate = parser.Conjoin(predicate, x.Query.Where) // of one member
		}
		own, err := x.filter(predicate)
		if err != nil {
			return nil, err
		}
		if _, known := x.names[m.Name]; !m.Any && !known {
			x.Warn("no event is named %q%s", m.Name, didYouMean(m.Name, maps.Keys(x.names)))
		}
		s.Alternatives = append(s.Alternatives, Alternative{Any: m.Any, Name: m.Name, Where: scan.And(own, common)})
		x.noteOrderTests(sel.Predicate(i), s.Alternatives[i])
		x.noteOrderTests(x.Query.Where, s.Alternatives[i])
	}
	if sel.First {
		if err := x.keepFirst(s, sel); err != nil {
			return nil, err
		}
	}
	x.Selections = append(x.Selections, s)
	return s, nil
}

// And returns the events of a selection that also pass a filter, which is tested first.
func (s *Selection) And(f *scan.Filter) *Selection {
	both := &Selection{Alternatives: slices.Clone(s.Alternatives), conditions: s.conditions}
	for i := range both.Alternatives {
		both.Alternatives[i].Where = scan.And(f, both.Alternatives[i].Where)
	}
	return both
}

// Match returns the filter for events of a name. ok is false if none of them is selected.
func (s *Selection) Match(name string) (where *scan.Filter, ok bool) {
	var filters []*scan.Filter
	for i := range s.Alternatives {
		f, ok := s.Alternatives[i].filter(name)
		if !ok {
			continue
		}
		if f == nil {
			return nil, true
		}
		filters = append(filters, f)
	}
	if len(filters) == 0 {
		return nil, false
	}
	return scan.Or(filters...), true
}

// Plain reports whether the selection consists of whole sections.
func (s *Selection) Plain() bool {
	return !slices.ContainsFunc(s.Alternatives, func(a Alternative) bool { return a.Where != nil })
}

func (s *Selection) isAll() bool {
	return len(s.Alternatives) == 1 && s.Alternatives[0].Any && s.Alternatives[0].Where == nil
}

// EveryEvent is the selection `any`.
var EveryEvent = parser.EventSel{Alternatives: []parser.EventMatch{{Any: true}}}
