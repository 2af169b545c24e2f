// Package docstore keeps the small objects of the product in the replicated log: boards, flags, members, the state of an alert.
//
// A feature declares each kind of object once, as a Spec, and opens it as a typed Collection. There is no other way to store
// a document, and Open refuses a Spec that leaves a question unanswered. So limits, compare-and-swap, If-Match, references,
// history, audit records, rebuilding from the archive and erasure work for every collection, including the next one.
// Backups need nothing: they copy the engine's file of documents.
//
// # Why a write is safe
//
// All writes go through the leader. It holds the lock of the collection from reading a document until the new version is
// applied, so its own writers take turns. That is not enough: a write whose outcome was unknown can be committed later, even
// by another leader. So the log entry names the version that it replaces, and every replica skips it if the document has
// another one by then. The writer gets api.ErrConflict.
//
// References span collections, so one more lock, Store.graph, is held from checking them until the write is applied. It is
// taken last and never while a feature's code runs. A late commit can still leave a dangling reference, and so can the data
// of earlier versions. Whoever uses a definition must therefore contain its failure to that definition.
package docstore

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"spoor/engine"
)

// Document is a stored document. Its value must not be changed.
type Document = engine.Document

// Reader reads the documents that a node has applied. *engine.DB implements it.
type Reader interface {
	Document(kind, name string) (Document, bool)
	Documents(kind string) []Document // sorted by name
	DocumentsIndex() uint64           // of the log entry that last changed a document
}

// Change replaces or deletes one version of a document.
type Change struct {
	Kind, Name string
	Value      []byte
	Delete     bool
	Replaces   uint64 // the version that the writer has read; 0 if there was none
	// Internal marks the store's own bookkeeping, which is not the change that a request is audited for.
	Internal bool
}

// Entry returns the log entry of the change, without its condition.
func (c *Change) Entry() []byte {
	if c.Delete {
		return engine.DeleteEntry(c.Kind, c.Name)
	}
	return engine.PutEntry(c.Kind, c.Name, c.Value)
}

// Commit returns when a change is durable and applied, with its log index. The error is api.ErrConflict if the document has
// another version than the change replaces.
type Commit func(ctx context.Context, change Change) (index uint64, err error)

// Store holds the collections of one project. It is safe for concurrent use.
type Store struct {
	reader Reader
	commit Commit
	graph  sync.Mutex // see the package comment

	mu          sync.Mutex
	collections map[string]*collection // by kind

	histories *Collection[[]revision]
}

// New returns a store without collections.
func New(reader Reader, commit Commit) *Store {
	s := &Store{reader: reader, commit: commit, collections: map[string]*collection{}}
	s.histories = Open(s, &historySpec)
	return s
}

// Over returns a store with the same collections and other documents, such as those of a backup.
func (s *Store) Over(reader Reader, commit Commit) *Store {
	other := New(reader, commit)
	for _, c := range s.all() {
		if other.collections[c.Kind] == nil {
			other.collections[c.Kind] = &collection{Declaration: c.Declaration, spec: c.spec, funcs: c.funcs, store: other}
		}
	}
	return other
}

// Index returns the log index of the last change of any document. Caches compare it to notice changes.
func (s *Store) Index() uint64 { return s.reader.DocumentsIndex() }

// Declarations describes all collections, sorted by kind.
func (s *Store) Declarations() []Declaration {
	var list []Declaration
	for _, c := range s.all() {
		list = append(list, c.Declaration)
	}
	return list
}

func (s *Store) all() []*collection {
	s.mu.Lock()
	defer s.mu.Unlock()
	var list []*collection
	for _, kind := range slices.Sorted(maps.Keys(s.collections)) {
		list = append(list, s.collections[kind])
	}
	return list
}

// find returns the collection of a kind, or nil.
func (s *Store) find(kind string) *collection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.collections[kind]
}

// deleteParts deletes the history of a deleted document, and the documents that are part of it.
func (s *Store) deleteParts(ctx context.Context, kind, name string) error {
	for _, c := range s.all() {
		part := c.Declaration
		if part.PartOf != kind {
			continue
		}
		for _, d := range s.reader.Documents(part.Kind) {
			if ownerOf(d.Name) != name {
				continue
			}
			if err := c.Delete(ctx, d.Name); err != nil {
				return err
			}
		}
	}
	return s.histories.Delete(ctx, historyName(kind, name))
}

// ownerOf returns the name of the document that a part belongs to, see Spec.PartOf.
func ownerOf(part string) string {
	owner, _, _ := strings.Cut(part, "/")
	return owner
}
