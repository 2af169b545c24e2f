package kernel

import (
	"math/bits"
	"slices"

	"spoor/index"
)

// OrdinalSet is a set of numbered persons or values: a list while there are few, then a bitmap.
type OrdinalSet struct {
	N    int      // number of all persons or values so far
	List []uint32 // exported, like Bits, so that a set can be serialized
	Bits index.Bits
}

// OrdinalSetOf returns a set that takes over a bitmap.
func OrdinalSetOf(bits index.Bits) OrdinalSet { return OrdinalSet{N: len(bits) * 64, Bits: bits} }

// OrdinalSetBytes returns the most memory that the lists and bitmaps of some sets need for so many calls of Add in all. n is their N.
func OrdinalSetBytes(sets, added, n int) int { return min(8*added, sets*max(n/4, 512)) }

// Add adds an ordinal, which must be below N.
func (s *OrdinalSet) Add(ordinal uint32) {
	if s.Bits != nil {
		if int(ordinal>>6) >= len(s.Bits) {
			s.lengthen()
		}
		s.Bits.Set(ordinal)
		return
	}
	if n := len(s.List); n > 0 && s.List[n-1] == ordinal {
		return
	}
	s.List = append(s.List, ordinal)
	if len(s.List) > 64 && len(s.List) > s.N/32 {
		s.toBits()
	}
}

// AddEach adds each ordinal to one of some sets, whose number is at the same place in at.
func AddEach(sets []OrdinalSet, at, ordinals []uint32) {
	for i := setBits(sets, at, ordinals); i < len(at); i += 1 + setBits(sets, at[i+1:], ordinals[i+1:]) {
		sets[at[i]].Add(ordinals[i])
	}
}

// setBits is AddEach up to the first ordinal for which no bitmap has room, and returns its place. A loop without a call
// keeps its variables in registers.
//
//go:noinline
func setBits(sets []OrdinalSet, at, ordinals []uint32) int {
	ordinals = ordinals[:len(at)]
	for i, set := range at {
		words, ordinal := sets[set].Bits, ordinals[i]
		if int(ordinal>>6) >= len(words) {
			return i
		}
		words[ordinal>>6] |= 1 << (ordinal & 63)
	}
	return len(at)
}

// AddAll adds ordinals, which must be below N.
func (s *OrdinalSet) AddAll(ordinals []uint32) {
	for ; s.Bits == nil; ordinals = ordinals[1:] {
		if len(ordinals) == 0 {
			return
		}
		s.Add(ordinals[0])
	}
	if len(s.Bits)*64 < s.N {
		s.lengthen()
	}
	words := s.Bits
	for _, ordinal := range ordinals {
		words.Set(ordinal)
	}
}

// lengthen makes room for N ordinals, and for some more that may follow.
func (s *OrdinalSet) lengthen() {
	long := index.NewBits(s.N + s.N/4)
	copy(long, s.Bits)
	s.Bits = long
}

func (s *OrdinalSet) toBits() {
	s.Bits = index.NewBits(s.N)
	for _, ordinal := range s.List {
		s.Bits.Set(ordinal)
	}
	s.List = nil
}

// Merge adds the ordinals of o, which must have the same N.
func (s *OrdinalSet) Merge(o *OrdinalSet) {
	s.N = max(s.N, o.N)
	if o.Bits != nil {
		if s.Bits == nil {
			s.toBits()
		}
		s.Bits.Or(o.Bits)
		return
	}
	for _, ordinal := range o.List {
		s.Add(ordinal)
	}
}

// Count returns the number of ordinals.
func (s *OrdinalSet) Count() int {
	if s.Bits != nil {
		return s.Bits.Count()
	}
	s.compact()
	return len(s.List)
}

func (s *OrdinalSet) compact() {
	slices.Sort(s.List)
	s.List = slices.Compact(s.List)
}

// Each calls f with each ordinal, in any order, and with some of them several times. It does not change the set, which
// several queries can share.
func (s *OrdinalSet) Each(f func(ordinal uint32)) {
	for _, ordinal := range s.List {
		f(ordinal)
	}
	for i, word := range s.Bits {
		for ; word != 0; word &= word - 1 {
			f(uint32(i*64 + bits.TrailingZeros64(word)))
		}
	}
}

// NamePage keeps the first Limit names after After in the order of bytes, and whether there are more. Names can be
// added in any order.
type NamePage struct {
	Limit int
	After string // "" for the first page
	names []string
	bound string // of a full page: its last name
	full  bool
}

// Add adds a name. Each name may be added once.
func (p *NamePage) Add(name string) {
	if p.After != "" && name <= p.After || p.full && name > p.bound {
		return
	}
	if p.names = append(p.names, name); len(p.names) > 2*p.Limit+1 {
		p.cut()
	}
}

// Merge takes the names of another page of the same limits.
func (p *NamePage) Merge(o *NamePage) {
	for _, name := range o.names {
		p.Add(name)
	}
}

// cut keeps one name more than the page shows, to know that there are more.
func (p *NamePage) cut() {
	slices.Sort(p.names)
	if len(p.names) > p.Limit {
		p.names = p.names[:p.Limit+1]
		p.bound, p.full = p.names[p.Limit], true
	}
}

// Names returns the sorted names, and whether there are more.
func (p *NamePage) Names() (names []string, more bool) {
	p.cut()
	if len(p.names) > p.Limit {
		return p.names[:p.Limit], true
	}
	return append([]string{}, p.names...), false
}

// Lengthen returns s with length n; what is new is zero.
func Lengthen[T any](s []T, n int) []T {
	if n <= cap(s) {
		return s[:n]
	}
	long := make([]T, n, max(n, 2*cap(s)))
	copy(long, s)
	return long
}
