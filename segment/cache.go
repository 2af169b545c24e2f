package segment

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/maypok86/otter/v2"

	"spoor/segment/encoding"
)

// Cache holds verified pages of segments in their stored form, and decoded dictionaries and ids.
// All readers of a store share it. Its size is limited in bytes. A nil *Cache is valid and caches
// nothing.
type Cache struct {
	c           pageCache
	directories directories
}

// pageCache is an otter.Cache. With the generic type in the field, the compiler would instantiate
// all of its methods again in each package that imports this one, at 2 seconds apiece.
type pageCache interface {
	GetIfPresent(cacheKey) (cached, bool)
	Set(cacheKey, cached) (cached, bool)
	WeightedSize() uint64
}

type cacheKey struct {
	file uint64
	off  uint64
}

// cached is a page or a decoded region.
type cached struct {
	page    []byte
	decoded any
	bytes   uint32
}

// entryBytes is the memory of an entry without its content: a node, its share of the hash table, and the frequency sketch.
const entryBytes = 192

// NewCache returns a cache of so many bytes. Directories take as many again, until LimitDirectories is called.
func NewCache(maxBytes int64) *Cache {
	pages := otter.Must(&otter.Options[cacheKey, cached]{
		MaximumWeight: uint64(maxBytes),
		Weigher:       func(_ cacheKey, v cached) uint32 { return v.bytes + entryBytes },
	})
	return &Cache{c: pages, directories: directories{limit: maxBytes}}
}

func (c *Cache) get(k cacheKey) (cached, bool) {
	if c == nil {
		return cached{}, false
	}
	return c.c.GetIfPresent(k)
}

func (c *Cache) set(k cacheKey, v cached) {
	if c != nil {
		c.c.Set(k, v)
	}
}

// Bytes returns the approximate size.
func (c *Cache) Bytes() uint64 {
	if c == nil {
		return 0
	}
	return c.c.WeightedSize()
}

var lastFile atomic.Uint64

// fileNumber returns a key that identifies a reader in the cache. It is not stored.
func fileNumber() uint64 { return lastFile.Add(1) }

// held is a file that is temporarily in memory.
type held struct {
	file []byte   // followed by Pad readable bytes
	strs sync.Map // by offset of the dictionary: *batch.Strings
}

// Hold reads the whole file into memory and serves reads from there until release is called.
// Compactions use it: they read everything once, so one read replaces one per page, and the cache
// keeps the pages that queries use. Data returned meanwhile stays valid. Only one caller at a time
// may hold a file.
func (r *Reader) Hold() (release func(), err error) {
	b := make([]byte, r.size+encoding.Pad)
	if _, err := r.src.ReadAt(b[:r.size], 0); err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, r.noted(err))
	}
	r.bytesRead.Add(r.size)
	h := &held{file: b[:r.size]}
	r.held.Store(h)
	return func() { r.held.CompareAndSwap(h, nil) }, nil
}

// region is Reader.region without I/O.
func (h *held) region(ref ref) ([]byte, error) {
	b := h.file[ref.off : ref.off+uint64(ref.len)]
	if checksum(b) != ref.crc {
		return nil, corrupt("checksum mismatch in %d bytes at %d", ref.len, ref.off)
	}
	return b, nil
}

// page is Reader.page without I/O.
func (h *held) page(off uint64, size uint32) ([]byte, error) {
	b := h.file[off : off+uint64(size)]
	if binary.LittleEndian.Uint32(b[size-4:]) != checksum(b[:size-4]) {
		return nil, corrupt("checksum mismatch in the page at %d", off)
	}
	return b, nil
}
