package sqlgen

import (
	"maps"
	"slices"
	"strings"
)

// Needs is what the SQL of a query reads.
type Needs struct {
	From, To   int64           // microseconds, To exclusive
	Events     map[string]bool // names; nil means any
	Properties []string        // paths in properties and context
	Traits     [][]string      // keys
	// Caveat is something that engines can see otherwise than Spoor, even if all values fit into columns; "" for nothing.
	Caveat string
}

// Caveats.
const (
	tiedEvents  = "the order of several people's events at the same time"
	listMembers = "members of lists"
	textRules   = "how the engine reads URLs, times, capitals or patterns in texts"
)

// Needs returns what the statements of a translation read.
func (t *Translation) Needs() Needs {
	s := t.script
	n := Needs{From: s.reach.from, To: s.reach.to, Events: s.reach.events, Properties: slices.Sorted(maps.Keys(s.properties)), Caveat: s.caveat}
	for _, trait := range s.traits {
		n.Traits = append(n.Traits, trait.keys)
	}
	if t.Previous != nil { // the same query at another time
		n.From = min(n.From, t.Previous.script.reach.from)
		n.To = max(n.To, t.Previous.script.reach.to)
	}
	return n
}

// usesOrder notes that it matters which of a person's events at the same time comes first.
func (w *writer) usesOrder() {
	w.isOrdered = true
	if w.q.Counting != nil {
		w.caveat = tiedEvents
	}
}

// Ties returns SQL that has a row if the result can depend on the order of a person's events at the same time, which only
// Spoor knows exactly. It is "" if the order never matters.
func (t *Translation) Ties() string {
	if !t.script.isOrdered {
		return ""
	}
	s := *t.script
	needs := t.Needs()
	s.reach.include(needs.From, needs.To)
	s.statement = statement{steps: s.baseSteps()}
	ties := table{columns: []string{"1 AS tied"}, from: "stored", where: []string{s.isReached(s.d.name("eventName"))}, groupBy: []string{"person", "t"}, having: "count(*) > 1", limit: 1}
	return s.render(ties.String()) + s.settings
}

// isReached is the condition for the names of events that a statement can use.
func (s *script) isReached(column string) string {
	if len(s.reach.events) == 0 {
		return "true"
	}
	var names []string
	for _, name := range slices.Sorted(maps.Keys(s.reach.events)) {
		names = append(names, s.d.quoted(name))
	}
	return column + " IN (" + strings.Join(names, ", ") + ")"
}
