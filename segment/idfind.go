package segment

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"sync/atomic"

	"spoor/index"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Lookups by id, see ids.go. A lookup reads one page of a block and decodes only its gaps.

// HasID reports whether the file contains an event with this id. str is the id if it is not a
// UUID, otherwise nil. A filter answers most lookups; the rest compare the full id.
func (r *Reader) HasID(id batch.ID, str []byte) (bool, error) {
	if err := r.loadIDs(); err != nil {
		return false, err
	}
	if str != nil && !r.stringIDs {
		return false, nil
	}
	filters, err := r.loadIDFilters()
	if err != nil {
		return false, err
	}
	hash := id.Hash(str != nil)
	if !filters.file.Has(hash) {
		return false, nil
	}
	mayBuild := true // one filter per lookup: the blocks of a file are all due at once, and writes wait
	for i := range r.ids {
		dir, block := &r.ids[i], &filters.blocks[i]
		if filter := block.filter.Load(); filter != nil && !filter.Has(blockHash(hash)) {
			continue
		}
		more, err := r.findID(dir, id, str, func(int, int) bool { return false })
		if err != nil {
			return false, err
		}
		if !more {
			return true, nil
		}
		if block.misses.Add(1) >= int64(len(dir.pages)) && mayBuild && block.filter.Load() == nil {
			mayBuild = false
			block.misses.Store(0)
			block.filter.Store(r.newBlockFilter(dir))
		}
	}
	return false, nil
}

// idFilters tell where an id is not.
//
// A false positive of the file's filter costs a page of each block, and a large store has thousands of blocks. So a block gets
// a filter of its own, in memory only, once as many pages were read in vain as it takes to build one. That takes another byte
// per id, and saves 97 % of these reads.
type idFilters struct {
	file   *index.Bloom
	blocks []blockFilter
}

type blockFilter struct {
	misses atomic.Int64
	filter atomic.Pointer[index.Bloom] // of blockHash
}

// blockHash makes the false positives of a block independent of those of its file.
func blockHash(hash uint64) uint64 { return bits.RotateLeft64(hash, 32) * 0xbf58476d1ce4e5b9 }

func (r *Reader) loadIDFilters() (*idFilters, error) {
	if filters := r.idFilters.Load(); filters != nil {
		return filters, nil
	}
	b, err := r.region(r.filter)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, err)
	}
	filters := &idFilters{blocks: make([]blockFilter, len(r.ids))}
	if filters.file, err = index.ParseBloom(b); err != nil {
		return nil, fmt.Errorf("read segment %s: filter: %w", r.name, err)
	}
	r.idFilters.Store(filters)
	return filters, nil
}

// newBlockFilter returns nil if a page cannot be read. That is an error only for lookups that need this page.
func (r *Reader) newBlockFilter(dir *idDir) *index.Bloom {
	filter := index.NewBloom(dir.rows, filterBitsPerID)
	if r.eachHashIn(dir, func(hash uint64) { filter.Add(blockHash(hash)) }) != nil {
		return nil
	}
	return filter
}

// findIn calls f with the places of an id among the n ids of page b, until f returns false. It
// decodes only the gaps of the page, and reads the rest of a UUID only if Lo matches.
func (r *Reader) findIn(b []byte, n int, id batch.ID, str []byte, f func(at int) bool) (more bool, err error) {
	l := encoding.NewLane(b)
	first := l.Bytes(8)
	if first == nil {
		return false, corrupt("ids: page of %d bytes", len(b))
	}
	var gaps [idPageIDs]uint64
	if encoding.ReadInts(l, gaps[:n-1]) != nil {
		return false, corrupt("ids: gaps")
	}
	lo := binary.LittleEndian.Uint64(first)
	at := 0
	for ; at < n-1 && lo < id.Lo; at++ {
		lo += gaps[at]
	}
	rest := l.Rest()
	for ; lo == id.Lo; at++ {
		same, err := r.sameID(rest, n, at, id, str)
		if err != nil || same && !f(at) {
			return false, err
		}
		if at == n-1 {
			break
		}
		lo += gaps[at]
	}
	return true, nil
}

// sameID compares the rest of id at in a page, whose Lo matches.
func (r *Reader) sameID(rest []byte, n, at int, id batch.ID, str []byte) (bool, error) {
	l := encoding.NewLane(rest)
	if str != nil {
		off, bytes, err := r.comp.ReadStrings(l, n)
		if err != nil {
			return false, corrupt("ids: texts")
		}
		return string(bytes[off[at]:off[at+1]]) == string(str), nil
	}
	top, err := encoding.At[uint64](l, n, at)
	if err != nil {
		return false, corrupt("ids: words")
	}
	low, err := encoding.At[uint64](l, n, at)
	if err != nil {
		return false, corrupt("ids: words")
	}
	return top<<16|low == id.Hi, nil
}

// findID calls f with the page and place of an id in a block, until f returns false.
func (r *Reader) findID(dir *idDir, id batch.ID, str []byte, f func(page, at int) bool) (more bool, err error) {
	lo, hi := 0, dir.uuidPages()
	if str != nil {
		lo, hi = hi, len(dir.pages)
	}
	pages := dir.pages[lo:hi]
	// Start at the last page whose first id is below the id. Later pages may start with the same
	// id.
	i, _ := slices.BinarySearchFunc(pages, id.Lo, func(p idPage, lo uint64) int { return cmp.Compare(p.firstLo, lo) })
	for i = max(i-1, 0); i < len(pages) && pages[i].firstLo <= id.Lo; i++ {
		b, err := r.cachedRegion(dir.pages[lo+i].ref)
		if err != nil {
			return false, err
		}
		if more, err := r.findIn(b, dir.ids(lo+i), id, str, func(at int) bool { return f(lo+i, at) }); !more ||
			err != nil {
			return false, err
		}
	}
	return true, nil
}

// EachRowOf calls f with each row of the file that has this id, counted as in Section.FirstRow.
// There is at most one, unless the engine has stored the id again. It stops if f returns an error.
func (r *Reader) EachRowOf(id batch.ID, str []byte, f func(row int) error) error {
	if err := r.loadIDs(); err != nil {
		return err
	}
	first := 0
	for i := range r.ids {
		dir := &r.ids[i]
		var found []int
		if _, err := r.findID(dir, id, str, func(page, at int) bool {
			place := page*idPageIDs + at
			if uuids := dir.uuidPages(); page >= uuids {
				place = dir.uuids + (page-uuids)*idPageIDs + at
			}
			found = append(found, place)
			return true
		}); err != nil {
			return err
		}
		if len(found) > 0 {
			places, err := r.placesOf(dir)
			if err != nil {
				return err
			}
			for row := range dir.rows {
				if slices.Contains(found, int(binary.LittleEndian.Uint16(places[2*row:]))) {
					if err := f(first + row); err != nil {
						return err
					}
				}
			}
		}
		first += dir.rows
	}
	return nil
}
