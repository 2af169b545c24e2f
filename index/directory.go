package index

import (
	"fmt"
	"hash/maphash"
	"sync/atomic"
)

// Limits of a Directory. Strings are stored in chunks of 1 MiB, and longer ones in a chunk of their
// own. A reference packs chunk number, offset and length into 64 bits.
const (
	MaxStringBytes = 1<<24 - 1
	MaxStrings     = maxTagValue

	stringChunkBits = 20
	maxStringChunks = 1 << 20
	refChunkBits    = 13
	refsPerChunk    = 1 << refChunkBits
	directoryLoad   = 0.7
	firstDirectory  = 256
)

// Directory numbers byte strings in the order of their first appearance: 0, 1, 2 and so on. The
// ordinal depends only on the order. The hash has a random seed for each Directory, so that clients
// cannot choose colliding ids, and is never stored.
//
// GetOrAdd must be called by one goroutine at a time, and Get under the same lock. Len and Text
// need no lock: a string never moves, and Len is published after it. So Text(ord) is safe for every
// ord below a previously read Len.
type Directory struct {
	seed  maphash.Seed
	table tagTable
	count atomic.Uint32

	// The lists are replaced when they grow. Chunks stay in place.
	refs atomic.Pointer[[]*refChunk]
	strs atomic.Pointer[[][]byte]

	free  int // free bytes in the current chunk for short strings
	chunk int // its number

	touched byte // keeps the compiler from dropping the reads of Prefetch
}

// refChunk holds references: chunk<<44 | offset<<24 | length.
type refChunk [refsPerChunk]uint64

// NewDirectory returns an empty directory.
func NewDirectory() *Directory {
	d := &Directory{seed: maphash.MakeSeed(), table: newTagTable(firstDirectory, directoryLoad)}
	d.refs.Store(new([]*refChunk))
	d.strs.Store(new([][]byte))
	return d
}

// Len returns the number of strings. Their ordinals are below it.
func (d *Directory) Len() int { return int(d.count.Load()) }

// Text returns the string of an ordinal below Len. It must not be modified.
func (d *Directory) Text(ord uint32) []byte {
	ref := (*d.refs.Load())[ord>>refChunkBits][ord&(refsPerChunk-1)]
	off, n := ref>>24&(1<<stringChunkBits-1), ref&MaxStringBytes
	return (*d.strs.Load())[ref>>44][off : off+n : off+n]
}

// Get returns the ordinal of a string.
func (d *Directory) Get(str []byte) (ord uint32, ok bool) {
	return d.get(str, d.tag(str))
}

func (d *Directory) tag(str []byte) uint32 { return uint32(maphash.Bytes(d.seed, str) >> 32) }

func (d *Directory) get(str []byte, tag uint32) (ord uint32, ok bool) {
	it := Candidates{slots: d.table.slots, tag: tag, at: d.table.home(tag)}
	for it.Next() {
		if string(d.Text(it.loc)) == string(str) {
			return it.loc, true
		}
	}
	return 0, false
}

// PrefetchStrings is how many strings Prefetch takes at once.
const PrefetchStrings = 32

// Prefetch brings what lookups of some strings need into the processor's cache. A lookup in a large directory waits for memory three
// times in a row: for the slot, the reference and the string. Here, the waits of all strings overlap. It needs the lock of GetOrAdd.
func (d *Directory) Prefetch(strs [][]byte) {
	const cachedStrings = 50_000 // up to so many are mostly in the cache anyway
	if d.Len() < cachedStrings {
		return
	}
	var tags [PrefetchStrings]uint32
	var ords [PrefetchStrings]uint32
	for i, str := range strs {
		tags[i] = d.tag(str)
	}
	touched := byte(0)
	for _, tag := range tags[:len(strs)] {
		touched += byte(d.table.slots[d.table.home(tag)])
	}
	found := ords[:0]
	for _, tag := range tags[:len(strs)] {
		if it := (Candidates{slots: d.table.slots, tag: tag, at: d.table.home(tag)}); it.Next() {
			found = append(found, it.loc)
		}
	}
	for _, ord := range found {
		if str := d.Text(ord); len(str) > 0 {
			touched += str[0] + str[len(str)-1]
		}
	}
	d.touched = touched
}

// GetOrAdd returns the ordinal of a string, and adds a copy of the string if it is new. It panics if
// the string is longer than MaxStringBytes; callers limit ids.
func (d *Directory) GetOrAdd(str []byte) (ord uint32, added bool) {
	tag := d.tag(str)
	if ord, ok := d.get(str, tag); ok {
		return ord, false
	}
	ord = d.count.Load()
	if len(str) > MaxStringBytes || ord == MaxStrings {
		panic(fmt.Sprintf("index: directory: text %d of %d bytes", ord, len(str)))
	}
	ref := d.store(str)
	refs := *d.refs.Load()
	if int(ord>>refChunkBits) == len(refs) {
		refs = append(refs[:len(refs):len(refs)], new(refChunk))
		d.refs.Store(&refs)
	}
	refs[ord>>refChunkBits][ord&(refsPerChunk-1)] = ref
	d.table.insert(tag, ord)
	d.count.Store(ord + 1)
	return ord, true
}

// store copies a string into a chunk and returns its reference.
func (d *Directory) store(str []byte) uint64 {
	chunks := *d.strs.Load()
	if len(str) > d.free || d.free == 0 { // an empty string also needs an offset within a chunk
		size := 1 << stringChunkBits
		if len(str) > size/4 {
			size = len(str) // the rest of the shared chunk stays available
		}
		if len(chunks) == maxStringChunks {
			panic(fmt.Sprintf("index: directory: %d chunks of texts", len(chunks)))
		}
		chunks = append(chunks[:len(chunks):len(chunks)], make([]byte, size))
		d.strs.Store(&chunks)
		last := len(chunks) - 1
		if size == len(str) {
			copy(chunks[last], str)
			return uint64(last)<<44 | uint64(len(str))
		}
		d.chunk, d.free = last, size
	}
	c := chunks[d.chunk]
	off := len(c) - d.free
	copy(c[off:], str)
	d.free -= len(str)
	return uint64(d.chunk)<<44 | uint64(off)<<24 | uint64(len(str))
}

// Forget removes a string from the directory. Its ordinal is not reused; if the string is added again,
// it gets a new one. The bytes stay in memory, since readers may still hold them. Text needs the
// same lock as Forget.
func (d *Directory) Forget(ord uint32) {
	(*d.refs.Load())[ord>>refChunkBits][ord&(refsPerChunk-1)] &^= MaxStringBytes
}
