package docstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"spoor/engine"
	"spoor/server/core/api"
)

// Spec declares a collection of documents of the type T, which are stored as JSON. Bytes are stored as they are.
type Spec[T any] struct {
	Kind string // in the log and in archives; it never changes
	Noun string // in messages, such as "saved query"
	// ErrorCode is the code of the response to a document with a wrong reference, such as "bad_alert".
	ErrorCode string
	Limits    Limits

	// References lists the documents that a document needs. A new reference must lead to a document and must not close a
	// circle. A document that is needed cannot be deleted. Set either References or NoReferences.
	References   func(*T) []Ref
	NoReferences bool
	// Serves reports whether a document can be used as what Ref.As says. Only collections that set it can be referred to; see Always.
	Serves func(v *T, as string) bool
	// IsPublic reports whether people without a key see what a document defines. Only admins can change or delete such a document,
	// or one that it needs. Optional.
	IsPublic func(*T) bool
	// PartOf is the kind of the document that each of these belongs to. A part has the name of its owner, or that name, a slash
	// and more. It is deleted with its owner.
	PartOf string

	// Erase removes from a document what came from events or persons that are no longer stored. It is called after every
	// deletion, on the server and in each backup, and must be idempotent. Set either Erase or NoPersonalData, which says that
	// Spoor never copies the data of tracked persons into these documents.
	Erase          func(ctx context.Context, e *Erasure, name string, v *T) error
	NoPersonalData bool

	// Rebuild says whether the archive has the documents, so that a lost server can be rebuilt from it.
	Rebuild Rebuild
	// Withhold is required with RebuildSecrets. It returns a document without its secrets, or nil if nothing is left, and a notice
	// that tells the operator of a rebuilt server what to do about them. It may change v.
	Withhold func(name string, v *T) (public *T, notice string)
	// GrantsAccess marks documents whose existence makes the server require credentials. A rebuild restores them last.
	GrantsAccess bool
	// Admit may refuse or limit a document that a request restores. others are those of the collection. Optional.
	Admit func(r *api.Request, others []Document, v *T) error

	// Stamp sets the fields of T that repeat the name and the version of the document. They are not stored. Optional.
	Stamp func(v *T, name string, version uint64)
	// Title names a document in messages if its name means nothing to people. Optional.
	Title func(*T) string
	// Decode replaces the JSON decoder. Optional.
	Decode func(value []byte) (*T, error)
}

// Limits bound a collection.
type Limits struct {
	Documents int // required
	Bytes     int // of one document; required, at most MaxBytes
	Versions  int // earlier versions to keep, as long as they fit in MaxBytes together; 0 for no history
}

// The largest limits.
const (
	MaxBytes     = engine.MaxDocumentBytes
	MaxDocuments = engine.MaxDocuments // of all collections together
)

// DefaultVersions is the length of the history of what members edit.
const DefaultVersions = 50

// Rebuild says what the archive has of a collection.
type Rebuild uint8

const (
	// RebuildAll puts the documents into the archive.
	RebuildAll Rebuild = iota + 1
	// RebuildSecrets puts them into an encrypted archive. Other archives, which everybody with access to the data lake can
	// read, get what Spec.Withhold returns.
	RebuildSecrets
	// RebuildNone is for documents that mean nothing on another server, such as sessions and positions in this log.
	RebuildNone
)

// Always is Spec.Serves for documents that have only one use.
func Always[T any](*T, string) bool { return true }

// Declaration is what a Spec says, regardless of its type.
type Declaration struct {
	Kind, Noun, PartOf, ErrorCode string
	Limits                        Limits
	Rebuild                       Rebuild
	GrantsAccess                  bool
	HasReferences                 bool
	HasPersonalData               bool
}

// Open registers a collection in a store and returns it. Opening the same Spec again returns the same collection, so features
// can read each other's documents. Open panics if the Spec is incomplete, or if another Spec has its kind.
func Open[T any](s *Store, spec *Spec[T]) *Collection[T] {
	if c := s.find(spec.Kind); c != nil && c.spec == any(spec) {
		return &Collection[T]{c}
	}
	c := &collection{spec: spec, store: s, Declaration: Declaration{
		Kind: spec.Kind, Noun: spec.Noun, PartOf: spec.PartOf, ErrorCode: spec.ErrorCode, Limits: spec.Limits, Rebuild: spec.Rebuild,
		GrantsAccess: spec.GrantsAccess, HasReferences: !spec.NoReferences, HasPersonalData: !spec.NoPersonalData,
	}}
	f := &c.funcs
	f.zero = func() any { return new(T) }
	f.clone = func(v any) any { return new(*v.(*T)) }
	if spec.References != nil {
		f.References = func(v any) []Ref { return spec.References(v.(*T)) }
	}
	if spec.Serves != nil {
		f.Serves = func(v any, as string) bool { return spec.Serves(v.(*T), as) }
	}
	if spec.IsPublic != nil {
		f.IsPublic = func(v any) bool { return spec.IsPublic(v.(*T)) }
	}
	if spec.Erase != nil {
		f.Erase = func(ctx context.Context, e *Erasure, name string, v any) error {
			return spec.Erase(ctx, e, name, v.(*T))
		}
	}
	if spec.Withhold != nil {
		f.Withhold = func(name string, v any) (any, string) {
			public, notice := spec.Withhold(name, v.(*T))
			if public == nil {
				return nil, notice
			}
			return public, notice
		}
	}
	if spec.Admit != nil {
		f.Admit = func(r *api.Request, others []Document, v any) error { return spec.Admit(r, others, v.(*T)) }
	}
	if spec.Stamp != nil {
		f.Stamp = func(v any, name string, version uint64) { spec.Stamp(v.(*T), name, version) }
	}
	if spec.Title != nil {
		f.Title = func(v any) string { return spec.Title(v.(*T)) }
	}
	if spec.Decode != nil {
		f.Decode = func(value []byte) (any, error) { return spec.Decode(value) }
	}
	return &Collection[T]{s.register(c)}
}

// register returns the collection that the store has for the Spec of c.
func (s *Store) register(c *collection) *collection {
	s.mu.Lock()
	defer s.mu.Unlock()
	known := cmp.Or(s.collections[c.Kind], c)
	if err := c.check(); err != nil {
		panic(fmt.Sprintf("collection %q: %v", c.Kind, err))
	}
	if known.spec != c.spec {
		panic(fmt.Sprintf("collection %q is declared twice", c.Kind))
	}
	s.collections[c.Kind] = known
	return known
}

// check returns what a declaration fails to say.
func (c *collection) check() error {
	switch {
	case c.Kind == "" || c.Noun == "":
		return errors.New("it needs a Kind and a Noun")
	case c.Limits.Documents <= 0 || c.Limits.Bytes <= 0 || c.Limits.Bytes > MaxBytes:
		return errors.New("it needs Limits for the number of documents and their size")
	case c.HasReferences != (c.funcs.References != nil):
		return errors.New("it needs either References or NoReferences")
	case c.HasReferences && c.ErrorCode == "":
		return errors.New("it needs an ErrorCode for wrong references")
	case c.HasPersonalData != (c.funcs.Erase != nil):
		return errors.New("it needs either Erase or NoPersonalData")
	case c.HasPersonalData && c.Limits.Versions > 0:
		return errors.New("it cannot have a history, which would keep what Erase removes")
	case c.Rebuild == 0:
		return errors.New("it needs to say what a Rebuild restores")
	case (c.Rebuild == RebuildSecrets) != (c.funcs.Withhold != nil):
		return errors.New("RebuildSecrets and Withhold belong together")
	}
	return nil
}
