package source

import (
	"fmt"
	"slices"

	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
)

// orderTest is a comparison by <, <=, > or >= that some events may be left out of, because their value has another type.
type orderTest struct {
	compare *parser.Compare
	events  Alternative // those that it is a condition of
}

// numericMeasure is a measure that leaves out the events whose value is not a number.
type numericMeasure struct {
	field  *parser.Field
	events *Selection
}

// NoteNumericMeasure notes a measure to warn about what it leaves out.
func (x *Source) NoteNumericMeasure(f *parser.Field, events *Selection) {
	if f.Scope.HasKeys() && !f.IsComputed() {
		x.numericMeasures = append(x.numericMeasures, numericMeasure{field: f, events: events})
	}
}

// noteOrderTests notes the comparisons in the conditions of a selection.
func (x *Source) noteOrderTests(e parser.Expr, of Alternative) {
	switch e := e.(type) {
	case *parser.And:
		for _, term := range e.Terms {
			x.noteOrderTests(term, of)
		}
	case *parser.Or:
		for _, term := range e.Terms {
			x.noteOrderTests(term, of)
		}
	case *parser.Not:
		x.noteOrderTests(e.Term, of)
	case *parser.Compare:
		x.Memory.Check()
		isOrder := e.Op != parser.Equal && e.Op != parser.NotEqual
		known := slices.ContainsFunc(x.orderTests, func(t orderTest) bool {
			return t.compare == e && (t.events.Any || t.events.Name == of.Name)
		})
		if isOrder && !known {
			x.orderTests = append(x.orderTests, orderTest{compare: e, events: Alternative{Any: of.Any, Name: of.Name}})
		}
	}
}

// TypeWarnings says how many events of the range each comparison left out for the type of their value.
func (x *Source) TypeWarnings() (warnings []string, err error) {
	counts := map[*parser.Compare]int{}
	var order []*parser.Compare
	times := x.Times()
	for _, t := range x.orderTests {
		test, ok := x.compiler().Incomparable(t.compare)
		if !ok {
			continue
		}
		events := t.events
		events.Where = x.where(&t.compare.Field, test)
		n, err := x.countEvents(&Selection{Alternatives: []Alternative{events}}, times)
		if err != nil {
			return nil, err
		}
		if n > 0 && counts[t.compare] == 0 {
			order = append(order, t.compare)
		}
		counts[t.compare] += n
	}
	for _, c := range order {
		warnings = append(warnings, fmt.Sprintf("`%s` is false for %d events, because their value has another type", c,
			counts[c]))
	}
	for _, m := range x.numericMeasures {
		n, err := x.countEvents(m.events.And(x.where(m.field, scan.NotNumeric())), times)
		if err != nil {
			return nil, err
		}
		w := fmt.Sprintf("`%s` is not a number in %d events; they are not counted in its sum or average", m.field, n)
		if n > 0 && !slices.Contains(warnings, w) {
			warnings = append(warnings, w)
		}
	}
	return warnings, nil
}

// countEvents counts the events that a selection takes.
func (x *Source) countEvents(sel *Selection, times scan.Times) (n int, err error) {
	w := scan.NewWorker(scan.Persons{Hi: uint32(x.View.Identity.Persons())}, x.View.Identity)
	w.Memory = x.Memory.Sub()
	defer w.Memory.Reset()
	err = x.EachKeys(w, x.DaysOf(times), sel, times, func(_ int32, keys []uint64) { n += len(keys) })
	return n, err
}
