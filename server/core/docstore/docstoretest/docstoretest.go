// Package docstoretest keeps documents in memory, for the tests of features.
package docstoretest

import (
	"context"
	"sync"

	"spoor/engine"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
)

// Log holds documents without a cluster. It implements docstore.Reader.
type Log struct {
	mu        sync.Mutex // held during a change
	documents *engine.DocumentStore
}

// NewLog returns an empty log.
func NewLog() *Log { return &Log{documents: engine.NewDocumentStore()} }

// New returns an empty store.
func New() *docstore.Store {
	log := NewLog()
	return docstore.New(log, log.Commit)
}

// Commit implements docstore.Commit. After ctx has ended, it fails like a node that no longer leads.
func (l *Log) Commit(ctx context.Context, c docstore.Change) (index uint64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if current, _ := l.Document(c.Kind, c.Name); current.Index != c.Replaces {
		return 0, api.ErrConflict
	}
	index = l.DocumentsIndex() + 1
	if c.Delete {
		l.documents.Remove(c.Kind, c.Name, index)
		return index, nil
	}
	return index, l.documents.Put(engine.Document{Kind: c.Kind, Name: c.Name, Value: c.Value, Index: index})
}

// Document implements docstore.Reader.
func (l *Log) Document(kind, name string) (docstore.Document, bool) {
	return l.documents.Get(kind, name)
}

// Documents implements docstore.Reader.
func (l *Log) Documents(kind string) []docstore.Document { return l.documents.List(kind) }

// DocumentsIndex implements docstore.Reader.
func (l *Log) DocumentsIndex() uint64 { return l.documents.Changed() }
