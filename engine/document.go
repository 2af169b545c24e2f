// Documents are small values that are committed through the log and kept in memory: saved queries,
// settings, deletion requests. They are identified by kind and name. Apply changes them; a
// checkpoint writes all of them to a file.

package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"spoor/internal/frame"
)

// DocumentStore holds the documents. Only Apply changes it; concurrent reads are safe.
type DocumentStore struct {
	mu    sync.RWMutex
	kinds map[string][]Document // sorted by name: after each change, many readers list their kind
	count int
	// last is the log index of the last change. The file may be ahead of the manifest: changes up
	// to last are already included.
	last    uint64
	changed atomic.Uint64 // last, for readers without the lock; set after kinds
}

const (
	magic               = "SPOORDOC"
	documentFileVersion = 1
)

// documentFile is the JSON of a document file, which is stored in a frame.
type documentFile struct {
	Last      uint64     `json:"last"`
	Documents []Document `json:"documents"`
}

// Document is a small value with a kind and a name.
type Document struct {
	Kind  string `json:"kind"`
	Name  string `json:"name"`
	Value []byte `json:"value"`
	// Index is the log index that stored it, which distinguishes versions.
	Index uint64 `json:"index"`
}

// Limits of documents. Larger proposals are rejected before they reach the log.
const (
	MaxDocumentBytes     = 256 << 10
	MaxDocumentNameBytes = 256
	MaxDocuments         = 100_000
)

// NewDocumentStore returns an empty store.
func NewDocumentStore() *DocumentStore {
	return &DocumentStore{kinds: map[string][]Document{}}
}

// ErrTooManyDocuments says that a document was not stored, because there are already MaxDocuments.
var ErrTooManyDocuments = errors.New("there are too many documents")

// ErrDocumentChanged says that an IfEntry had no effect, because its document has another version.
var ErrDocumentChanged = errors.New("the document was changed meanwhile")

// Put stores a client's document unless there are already MaxDocuments.
func (d *DocumentStore) Put(doc Document) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if doc.Index <= d.last {
		return nil
	}
	d.last = doc.Index
	defer d.changed.Store(doc.Index)
	if _, ok := d.find(doc.Kind, doc.Name); !ok && d.count >= MaxDocuments {
		return ErrTooManyDocuments // on all replicas alike
	}
	d.set(doc)
	return nil
}

// Set stores documents that the engine itself creates for a log entry.
func (d *DocumentStore) Set(docs ...Document) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if docs[0].Index <= d.last {
		return
	}
	d.last = docs[0].Index
	for _, doc := range docs {
		d.set(doc)
	}
	d.changed.Store(d.last)
}

// find returns the position that a document has in its kind, or would have.
func (d *DocumentStore) find(kind, name string) (int, bool) {
	return slices.BinarySearchFunc(d.kinds[kind], name, func(doc Document, name string) int { return cmp.Compare(doc.Name, name) })
}

func (d *DocumentStore) set(doc Document) {
	i, found := d.find(doc.Kind, doc.Name)
	if found {
		d.kinds[doc.Kind][i] = doc
		return
	}
	d.kinds[doc.Kind] = slices.Insert(d.kinds[doc.Kind], i, doc)
	d.count++
}

func (d *DocumentStore) delete(kind, name string) bool {
	i, found := d.find(kind, name)
	if !found {
		return false
	}
	d.count--
	if d.kinds[kind] = slices.Delete(d.kinds[kind], i, i+1); len(d.kinds[kind]) == 0 {
		delete(d.kinds, kind)
	}
	return true
}

// Trim deletes the oldest documents of a kind for which mayGo returns true, down to limit. The
// newest is kept. It belongs to the log entry of the last Set.
func (d *DocumentStore) Trim(kind string, limit int, mayGo func(Document) bool) {
	d.mu.RLock()
	over := len(d.kinds[kind]) - limit
	d.mu.RUnlock()
	if over <= 0 {
		return
	}
	all := d.List(kind)
	slices.SortFunc(all, func(a, b Document) int { return cmp.Compare(a.Index, b.Index) })
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, doc := range all[:len(all)-1] {
		if over == 0 {
			return
		}
		if mayGo(doc) {
			d.delete(kind, doc.Name)
			over--
		}
	}
}

// Remove deletes a document and reports whether it existed.
func (d *DocumentStore) Remove(kind, name string, index uint64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if index <= d.last {
		return true // deleted before the store was opened
	}
	d.last = index
	defer d.changed.Store(index)
	return d.delete(kind, name)
}

// Get returns a document.
func (d *DocumentStore) Get(kind, name string) (Document, bool) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if i, ok := d.find(kind, name); ok {
		return d.kinds[kind][i], true
	}
	return Document{}, false
}

// List returns the documents of a kind, sorted by name.
func (d *DocumentStore) List(kind string) []Document {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Clone(d.kinds[kind])
}

// Marshal encodes all documents in a fixed order.
func (d *DocumentStore) Marshal() ([]byte, error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	var all []Document
	for _, kind := range slices.Sorted(maps.Keys(d.kinds)) {
		all = append(all, d.kinds[kind]...)
	}
	body, err := json.Marshal(documentFile{d.last, all})
	return frame.Wrap(magic, documentFileVersion, body), err
}

// Unmarshal decodes documents into an empty store.
func (d *DocumentStore) Unmarshal(b []byte) error {
	body, err := frame.Unwrap(b, magic, documentFileVersion)
	if err != nil {
		return fmt.Errorf("documents: %w", err)
	}
	var file documentFile
	if err := json.Unmarshal(body, &file); err != nil {
		return fmt.Errorf("documents: %w", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.last = file.Last
	for _, doc := range file.Documents {
		d.set(doc)
	}
	d.changed.Store(d.last)
	return nil
}

// Changed returns the log index of the last change. Later reads see at least that state.
func (d *DocumentStore) Changed() uint64 { return d.changed.Load() }

// Len returns the number of documents.
func (d *DocumentStore) Len() int {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.count
}

// Each calls f with every document, in no particular order.
func (d *DocumentStore) Each(f func(Document)) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	for _, docs := range d.kinds {
		for _, doc := range docs {
			f(doc)
		}
	}
}
