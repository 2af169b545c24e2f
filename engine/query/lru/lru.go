// Package lru is a cache with a limit in bytes. Queries keep results and parts of them in it.
package lru

import (
	"container/list"
	"sync"
)

// cacheEntryBytes estimates the memory of an entry besides its key and value.
const cacheEntryBytes = 256

// Cache is an LRU cache with a limit in bytes. Entries do not expire. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	mu       sync.Mutex
	maxBytes int64
	bytes    int64
	byKey    map[K]*list.Element
	recent   *list.List // of *cacheEntry[K, V], most recently used first
}

type cacheEntry[K comparable, V any] struct {
	key   K
	value V
	bytes int64
}

// New returns a cache of at most maxBytes. With 0, it stores nothing.
func New[K comparable, V any](maxBytes int64) *Cache[K, V] {
	return &Cache[K, V]{maxBytes: maxBytes, byKey: map[K]*list.Element{}, recent: list.New()}
}

// Get returns the value of a key. Callers must not change it.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.byKey[key]
	if !ok {
		return value, false
	}
	c.recent.MoveToFront(e)
	return e.Value.(*cacheEntry[K, V]).value, true
}

// Put stores or replaces a value that takes some bytes together with its key, unless that is more than an eighth of the cache.
func (c *Cache[K, V]) Put(key K, value V, bytes int64) {
	bytes += cacheEntryBytes
	c.mu.Lock()
	defer c.mu.Unlock()
	if bytes > c.maxBytes/8 {
		return
	}
	if old := c.byKey[key]; old != nil {
		c.remove(old)
	}
	c.byKey[key] = c.recent.PushFront(&cacheEntry[K, V]{key, value, bytes})
	c.bytes += bytes
	c.evict()
}

// Grow notes that the value of a key takes at least so many bytes now.
func (c *Cache[K, V]) Grow(key K, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if element := c.byKey[key]; element != nil {
		e := element.Value.(*cacheEntry[K, V])
		more := max(bytes+cacheEntryBytes-e.bytes, 0)
		e.bytes += more
		c.bytes += more
		c.evict()
	}
}

// DeleteFunc deletes the entries for whose key del returns true.
func (c *Cache[K, V]) DeleteFunc(del func(key K) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, element := range c.byKey {
		if del(key) {
			c.remove(element)
		}
	}
}

func (c *Cache[K, V]) evict() {
	for c.bytes > c.maxBytes {
		c.remove(c.recent.Back())
	}
}

func (c *Cache[K, V]) remove(element *list.Element) {
	e := c.recent.Remove(element).(*cacheEntry[K, V])
	delete(c.byKey, e.key)
	c.bytes -= e.bytes
}

func (c *Cache[K, V]) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}
