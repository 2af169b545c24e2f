package batch

import (
	"encoding/binary"
	"math/bits"
	"math/rand/v2"
)

// dictionary numbers distinct strings in the order of first appearance. Codes therefore depend only
// on the strings, not on the hash.
//
// The table uses open addressing with linear probing. Entries are removed only in reverse order of
// insertion, so clearing the slot is enough.
type dictionary struct {
	strs   Strings
	first  []uint32 // by code: the row of the first appearance
	hashes []uint32 // by code
	slots  []uint64 // hash<<32 | code+1; 0 is free; the length is a power of two
	seed   [2]uint64
}

const (
	minSlots = 64
	// Reset shrinks a table with more slots than this if it is mostly empty, so that one large
	// batch does not slow down all later ones.
	shrinkSlots = 1 << 10
)

// newSeed returns a random seed, so that clients cannot choose colliding strings.
func newSeed() [2]uint64 { return [2]uint64{rand.Uint64() | 1, rand.Uint64() | 1} }

// hashString mixes 16 bytes at a time with a 128-bit product and a secret seed. Most strings have at
// most 16 bytes; that case is small enough to be inlined.
func hashString(str []byte, seed *[2]uint64) uint32 {
	n := len(str)
	if n < 8 || n > 16 {
		return hashOther(str, seed)
	}
	hi, lo := bits.Mul64(seed[0]^binary.LittleEndian.Uint64(str),
		seed[1]^uint64(n)^binary.LittleEndian.Uint64(str[n-8:]))
	lo ^= hi
	return uint32(lo ^ lo>>32)
}

func hashOther(str []byte, seed *[2]uint64) uint32 {
	a, b := seed[0], seed[1]^uint64(len(str))
	for len(str) > 16 {
		hi, lo := bits.Mul64(binary.LittleEndian.Uint64(str)^a, binary.LittleEndian.Uint64(str[8:])^b)
		a, b = a+hi, b^lo
		str = str[16:]
	}
	switch n := len(str); {
	case n >= 8:
		a ^= binary.LittleEndian.Uint64(str)
		b ^= binary.LittleEndian.Uint64(str[n-8:])
	case n >= 4:
		a ^= uint64(binary.LittleEndian.Uint32(str))
		b ^= uint64(binary.LittleEndian.Uint32(str[n-4:]))
	case n > 0:
		a ^= uint64(str[0]) | uint64(str[n>>1])<<8 | uint64(str[n-1])<<16
	}
	hi, lo := bits.Mul64(a, b)
	lo ^= hi
	return uint32(lo ^ lo>>32)
}

// code returns the code of text, and whether this row is its first appearance.
func (d *dictionary) code(str []byte, row uint32) (code uint32, isNew bool) {
	if len(d.slots) == 0 {
		d.slots = make([]uint64, minSlots)
	}
	h := hashString(str, &d.seed)
	mask := uint32(len(d.slots) - 1)
	i := h & mask
	for {
		slot := d.slots[i]
		if slot == 0 {
			break
		}
		if uint32(slot>>32) == h {
			c := uint32(slot) - 1
			if string(d.strs.Bytes[d.strs.Off[c]:d.strs.Off[c+1]]) == string(str) {
				return c, false
			}
		}
		i = (i + 1) & mask
	}
	code = uint32(d.strs.Append(str))
	d.first = append(d.first, row)
	d.hashes = append(d.hashes, h)
	d.slots[i] = uint64(h)<<32 | uint64(code+1)
	if (len(d.hashes)+1)*4 > len(d.slots)*3 {
		d.grow()
	}
	return code, true
}

func (d *dictionary) grow() {
	n := 2 * len(d.slots)
	if cap(d.slots) >= n {
		d.slots = d.slots[:n]
		clear(d.slots)
	} else {
		d.slots = make([]uint64, n)
	}
	mask := uint32(n - 1)
	for code, h := range d.hashes {
		i := h & mask
		for d.slots[i] != 0 {
			i = (i + 1) & mask
		}
		d.slots[i] = uint64(h)<<32 | uint64(code+1)
	}
}

// truncate removes the strings that first appeared in row or later.
func (d *dictionary) truncate(row uint32) {
	n := len(d.first)
	mask := uint32(len(d.slots) - 1)
	for n > 0 && d.first[n-1] >= row {
		n--
		i := d.hashes[n] & mask
		for uint32(d.slots[i]) != uint32(n+1) {
			i = (i + 1) & mask
		}
		d.slots[i] = 0
	}
	d.first, d.hashes = d.first[:n], d.hashes[:n]
	d.strs.truncate(n)
}

func (d *dictionary) reset() {
	if len(d.slots) > shrinkSlots && len(d.hashes)*16 < len(d.slots) {
		d.slots = d.slots[:len(d.slots)/2]
	}
	if len(d.hashes) > 0 {
		clear(d.slots)
	}
	d.first, d.hashes = d.first[:0], d.hashes[:0]
	d.strs.Reset()
}

// truncate keeps the first n strings.
func (t *Strings) truncate(n int) {
	if n >= t.Len() {
		return
	}
	t.Off = t.Off[:n+1]
	t.Bytes = t.Bytes[:t.Off[n]]
}

// codesBuilder builds Codes: an optional text per row.
type codesBuilder struct {
	rows []uint32
	dict dictionary
	last []byte // text of the previous row in the dictionary's memory, or nil
	code uint32 // its code plus one
}

// add appends the string of a row; empty means absent. It returns the growth of the dictionary in
// bytes.
func (c *codesBuilder) add(str []byte, row uint32) int {
	if len(str) == 0 {
		c.rows = append(c.rows, 0)
		return 0
	}
	if string(str) == string(c.last) {
		c.rows = append(c.rows, c.code)
		return 0
	}
	code, isNew := c.dict.code(str, row)
	c.last, c.code = c.dict.strs.At(int(code)), code+1
	c.rows = append(c.rows, code+1)
	if isNew {
		return len(str) + 1
	}
	return 0
}

func (c *codesBuilder) truncate(rows int) {
	c.rows = c.rows[:rows]
	c.dict.truncate(uint32(rows))
	c.last = nil
}

func (c *codesBuilder) reset() {
	c.rows, c.last = c.rows[:0], nil
	c.dict.reset()
}

func (c *codesBuilder) codes() Codes { return Codes{Row: c.rows, Dict: c.dict.strs} }
