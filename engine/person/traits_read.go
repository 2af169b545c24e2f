package person

import (
	"maps"
	"slices"
	"strings"

	"spoor/engine/event"
	"spoor/segment/batch"
)

// Person returns a person's traits, sorted by path. Their strings must not be modified.
func (s *TraitStore) Person(person uint32) []event.Leaf {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if !s.has(person) {
		return nil
	}
	var out []event.Leaf
	for _, c := range s.columns {
		if x := c.get(person); x.value != 0 {
			l, _ := leafOf(c.path, s.values.Text(x.value-1))
			out = append(out, l)
		}
	}
	slices.SortFunc(out, func(a, b event.Leaf) int { return strings.Compare(a.Path, b.Path) })
	return out
}

// TraitColumn holds the values of a trait at one moment.
type TraitColumn struct {
	Codes  []uint32     // by person: 1 + the number of its value, or 0
	Values []event.Leaf // by number; must not be modified
}

// Column returns the values at a path. Person p of the column is person canon[p] of the store, or p
// itself beyond canon.
func (s *TraitStore) Column(path string, persons int, canon []uint32) *TraitColumn {
	s.mu.RLock()
	defer s.mu.RUnlock()
	out := &TraitColumn{Codes: make([]uint32, persons)}
	c := s.byPath[path]
	if c == nil || c.live == 0 {
		return out
	}
	codes := make([]uint32, s.values.Len()+1)
	for p := range out.Codes {
		now := uint32(p)
		if p < len(canon) {
			now = canon[p]
		}
		x := c.get(now)
		if x.value == 0 {
			continue
		}
		if codes[x.value] == 0 {
			l, _ := leafOf(path, s.values.Text(x.value-1))
			out.Values = append(out.Values, l)
			codes[x.value] = uint32(len(out.Values))
		}
		out.Codes[p] = codes[x.value]
	}
	return out
}

// Paths returns all paths in use, sorted.
func (s *TraitStore) Paths() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	var out []string
	for _, c := range s.columns {
		if c.live > 0 {
			out = append(out, c.path)
		}
	}
	slices.Sort(out)
	return out
}

// Sample returns the values at a path of up to limit persons, and how many persons have one. The values must not
// be modified.
func (s *TraitStore) Sample(path string, limit int) (values []event.Leaf, persons int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := s.byPath[path]
	if c == nil {
		return nil, 0
	}
	add := func(x cell) {
		if l, ok := leafOf(c.path, s.values.Text(x.value-1)); ok {
			values = append(values, l)
		}
	}
	few := slices.Collect(maps.Keys(c.few))
	if len(few) <= limit {
		slices.Sort(few) // the order of a larger map does not matter, since not all of it is read
	}
	for _, p := range few[:min(limit, len(few))] {
		add(c.few[p])
	}
	for _, x := range c.many {
		if len(values) == limit {
			break
		}
		if x.value != 0 {
			add(x)
		}
	}
	return values, c.live
}

// Each calls f for every value of every person. f must not call the store.
func (s *TraitStore) Each(f func(person uint32, path string, value []byte, time int64, seq uint64)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, c := range s.columns {
		c.each(func(person uint32, x cell) {
			st := s.stamps[x.stamp]
			f(person, c.path, s.values.Text(x.value-1), st.time, st.seq)
		})
	}
}

// AssignmentPrefix begins the name of each trait that holds the variant of an experiment that a person keeps. Only
// assignments may set them.
const AssignmentPrefix = "$experiment/"

// ConsentTrait is the name of the trait that holds a person's consent, a boolean per purpose. Only
// consent calls set it. The latest in log order counts, whatever its timestamp, and it is exempt
// from limits.
const ConsentTrait = "$consent"

// Consent returns a person's consent by purpose.
func (s *TraitStore) Consent(person uint32) map[string]bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	purposes := map[string]bool{}
	for _, c := range s.names[ConsentTrait] {
		if x := c.get(person); x.value != 0 {
			if l, _ := leafOf(c.path, s.values.Text(x.value-1)); l.Kind == batch.KindBool && c.path != ConsentTrait {
				purposes[batch.SplitPath(c.path)[1]] = l.Bool
			}
		}
	}
	return purposes
}

// ConsentLeaves returns the trait that holds a consent.
func ConsentLeaves(purposes map[string]bool) (leaves []event.Leaf) {
	if len(purposes) == 0 { // removes the consent
		return []event.Leaf{{Path: ConsentTrait, Kind: batch.KindJSON, Text: []byte("{}")}}
	}
	for _, name := range slices.Sorted(maps.Keys(purposes)) {
		leaves = append(leaves, event.Leaf{Path: batch.JoinPath(ConsentTrait, name), Kind: batch.KindBool, Bool: purposes[name]})
	}
	return leaves
}

// Value returns a person's value at a path. Its text must not be modified.
func (s *TraitStore) Value(person uint32, path string) (l event.Leaf, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c := s.byPath[path]
	if c == nil {
		return l, false
	}
	x := c.get(person)
	if x.value == 0 {
		return l, false
	}
	return leafOf(path, s.values.Text(x.value-1))
}
