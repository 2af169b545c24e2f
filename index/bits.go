package index

import (
	"fmt"
	"math/bits"
)

// Bits is a mutable set of persons: bit p%64 of word p/64. It is faster than Persons if most
// persons are in the set. It is not safe for concurrent changes. Combined sets must have the same
// length.
type Bits []uint64

// NewBits returns an empty set for persons below n.
func NewBits(n int) Bits { return make(Bits, (n+63)/64) }

// Has reports whether the set contains a person. The person must be within its length.
func (b Bits) Has(person uint32) bool { return b[person>>6]>>(person&63)&1 != 0 }

// Set adds a person. The person must be within its length.
func (b Bits) Set(person uint32) { b[person>>6] |= 1 << (person & 63) }

// Clear empties the set.
func (b Bits) Clear() { clear(b) }

// Count returns the number of persons.
func (b Bits) Count() int {
	n := 0
	for ; len(b) >= 4; b = b[4:] { // the speed of a loop over single words depends on where the linker puts it
		n += bits.OnesCount64(b[0]) + bits.OnesCount64(b[1]) + bits.OnesCount64(b[2]) + bits.OnesCount64(b[3])
	}
	for _, w := range b {
		n += bits.OnesCount64(w)
	}
	return n
}

// And removes persons that are not in c.
func (b Bits) And(c Bits) {
	c = c[:len(b)]
	for i := range b {
		b[i] &= c[i]
	}
}

// Or adds the persons in c.
func (b Bits) Or(c Bits) {
	c = c[:len(b)]
	for ; len(b) >= 4 && len(c) >= 4; b, c = b[4:], c[4:] { // see Count
		b[0], b[1], b[2], b[3] = b[0]|c[0], b[1]|c[1], b[2]|c[2], b[3]|c[3]
	}
	for i := range b {
		b[i] |= c[i]
	}
}

// AndNot removes the persons in c.
func (b Bits) AndNot(c Bits) {
	c = c[:len(b)]
	for i := range b {
		b[i] &^= c[i]
	}
}

// AndCount returns the size of the intersection.
func (b Bits) AndCount(c Bits) int {
	c = c[:len(b)]
	n := 0
	for i := range b {
		n += bits.OnesCount64(b[i] & c[i])
	}
	return n
}

// AppendOrdinals appends the persons to dst in ascending order.
func (b Bits) AppendOrdinals(dst []uint32) []uint32 {
	for i, w := range b {
		for ; w != 0; w &= w - 1 {
			dst = append(dst, uint32(i*64+bits.TrailingZeros64(w)))
		}
	}
	return dst
}

// Put writes the persons of p into an empty set that is long enough.
func (b Bits) Put(p *Persons) {
	if last, ok := p.Max(); ok && int(last>>6) >= len(b) {
		panic(fmt.Sprintf("index: person %d in a set of %d", last, 64*len(b)))
	}
	p.b.WriteDenseTo(b) // copies whole containers up to the end of b
}

// OrPersons adds the persons of p. spare is scratch space of the same length as b.
func (b Bits) OrPersons(p *Persons, spare Bits) {
	spare.Clear()
	spare.Put(p)
	b.Or(spare)
}
