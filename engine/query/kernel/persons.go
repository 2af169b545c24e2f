package kernel

import (
	"math/bits"
	"slices"

	"spoor/index"
)

// OrdinalSet is a set of numbered persons or values: a list while there are few, then a bitmap.
type OrdinalSet struct {
	N    int // number of all persons or values so far
	list []uint32
	bits index.Bits
}

// OrdinalSetOf returns a set that takes over a bitmap.
func OrdinalSetOf(bits index.Bits) OrdinalSet { return OrdinalSet{N: len(bits) * 64, bits: bits} }

// Add adds an ordinal, which must be below N.
func (s *OrdinalSet) Add(ordinal uint32) {
	if s.bits != nil {
		if int(ordinal>>6) >= len(s.bits) {
			s.lengthen()
		}
		s.bits.Set(ordinal)
		return
	}
	if n := len(s.list); n > 0 && s.list[n-1] == ordinal {
		return
	}
	s.list = append(s.list, ordinal)
	if len(s.list) > 64 && len(s.list) > s.N/32 {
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
		words, ordinal := sets[set].bits, ordinals[i]
		if int(ordinal>>6) >= len(words) {
			return i
		}
		words[ordinal>>6] |= 1 << (ordinal & 63)
	}
	return len(at)
}

// AddAll adds ordinals, which must be below N.
func (s *OrdinalSet) AddAll(ordinals []uint32) {
	for ; s.bits == nil; ordinals = ordinals[1:] {
		if len(ordinals) == 0 {
			return
		}
		s.Add(ordinals[0])
	}
	if len(s.bits)*64 < s.N {
		s.lengthen()
	}
	words := s.bits
	for _, ordinal := range ordinals {
		words.Set(ordinal)
	}
}

// lengthen makes room for N ordinals, and for some more that may follow.
func (s *OrdinalSet) lengthen() {
	long := index.NewBits(s.N + s.N/4)
	copy(long, s.bits)
	s.bits = long
}

func (s *OrdinalSet) toBits() {
	s.bits = index.NewBits(s.N)
	for _, ordinal := range s.list {
		s.bits.Set(ordinal)
	}
	s.list = nil
}

// Merge adds the ordinals of o, which must have the same N.
func (s *OrdinalSet) Merge(o *OrdinalSet) {
	s.N = max(s.N, o.N)
	if o.bits != nil {
		if s.bits == nil {
			s.toBits()
		}
		s.bits.Or(o.bits)
		return
	}
	for _, ordinal := range o.list {
		s.Add(ordinal)
	}
}

// Count returns the number of ordinals.
func (s *OrdinalSet) Count() int {
	if s.bits != nil {
		return s.bits.Count()
	}
	s.compact()
	return len(s.list)
}

func (s *OrdinalSet) compact() {
	slices.Sort(s.list)
	s.list = slices.Compact(s.list)
}

// Each calls f with each ordinal, in any order, and with some of them several times. It does not change the set, which
// several queries can share.
func (s *OrdinalSet) Each(f func(ordinal uint32)) {
	for _, ordinal := range s.list {
		f(ordinal)
	}
	for i, word := range s.bits {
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
