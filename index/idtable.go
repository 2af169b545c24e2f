package index

import (
	"fmt"
	"hash/maphash"
)

// idTableLoad is the maximum load factor. Beyond it, misses probe too many slots.
const idTableLoad = 0.6

// MaxLoc is the maximum location in an IDTable.
const MaxLoc = maxTagValue

// IDTable finds rows of the memtable by the hash of their eventId, with 8 bytes per slot and no
// pointers. It compares only 32 bits of the hash, so results are candidates: about one lookup in a
// thousand returns a row with another id. The order of candidates is unspecified.
//
// One goroutine inserts; readers need the memtable's lock.
type IDTable struct {
	table tagTable
	seed  uint64
}

// NewIDTable returns a table with room for n ids.
func NewIDTable(n int) *IDTable {
	// A random seed keeps clients from choosing ids that fill one part of the table. It only
	// affects the order of candidates.
	return newIDTable(n, maphash.Bytes(maphash.MakeSeed(), nil))
}

func newIDTable(n int, seed uint64) *IDTable {
	return &IDTable{table: newTagTable(n, idTableLoad), seed: seed}
}

func (t *IDTable) tag(hash uint64) uint32 {
	h := hash ^ t.seed
	h ^= h >> 32
	h *= 0xd6e8feb86659fd93
	h ^= h >> 29
	h *= 0x9e3779b97f4a7c15
	return uint32(h >> 32)
}

// Insert adds a row. loc must not exceed MaxLoc.
func (t *IDTable) Insert(hash uint64, loc uint32) {
	if loc > MaxLoc {
		panic(fmt.Sprintf("index: location %d of a table that keeps up to %d", loc, uint32(MaxLoc)))
	}
	t.table.insert(t.tag(hash), loc)
}

// Find returns the candidates for a hash:
//
//	for it := t.Find(hash); it.Next(); {
//		row := it.Loc()
//	}
//
// Insert invalidates the iterator.
func (t *IDTable) Find(hash uint64) Candidates {
	tag := t.tag(hash)
	return Candidates{slots: t.table.slots, tag: tag, at: t.table.home(tag)}
}

// Candidates iterates over rows that may have a hash.
type Candidates struct {
	slots []uint64
	at    int
	tag   uint32
	loc   uint32
}

// Next advances to the next candidate. It returns false if there is none.
func (c *Candidates) Next() bool {
	for {
		s := c.slots[c.at]
		if s == 0 {
			return false
		}
		if c.at++; c.at == len(c.slots) {
			c.at = 0
		}
		if uint32(s>>32) == c.tag {
			c.loc = uint32(s) - 1
			return true
		}
	}
}

// Loc returns the candidate's row.
func (c *Candidates) Loc() uint32 { return c.loc }
