package docstore

import (
	"context"

	"spoor/server/core/api"
)

// Collection is the documents of one kind. Values that it returns belong to the caller, except for the content of a []byte.
//
// Read, Save and Remove serve a request for the document that its path names. The other methods are for a feature's own work.
//
// The methods only convert types. Keep it so: the compiler builds them again for each type in each package that can see a
// collection of it, and with the logic in them, that added minutes to the first build.
type Collection[T any] struct{ c *collection }

// Entry is a document with its name and version, which is the log index of its last change.
type Entry[T any] struct {
	Name    string
	Version uint64
	Value   *T
}

// Stored returns a document as it is in the log. Its Index is 0 if there is none.
func (t *Collection[T]) Stored(name string) Document { return t.c.Stored(name) }

// AllStored returns the documents as they are in the log, sorted by name.
func (t *Collection[T]) AllStored() []Document { return t.c.AllStored() }

// Version returns the log index of the last change of a document, or 0 if there is none.
func (t *Collection[T]) Version(name string) uint64 { return t.c.Version(name) }

// Has reports whether a document exists.
func (t *Collection[T]) Has(name string) bool { return t.c.Version(name) != 0 }

// Len returns the number of documents.
func (t *Collection[T]) Len() int { return len(t.c.AllStored()) }

// Get returns a document. The error is the response to a request for one that is missing or unreadable.
func (t *Collection[T]) Get(name string) (*T, error) {
	return typed[T](t.c.get(name, t.c.Stored(name)))
}

// Find returns a document, or nil if it is missing or unreadable.
func (t *Collection[T]) Find(name string) *T {
	v, _ := t.c.readable(t.c.Stored(name)).(*T)
	return v
}

// Value returns a document, or the zero value if it is missing or unreadable.
func (t *Collection[T]) Value(name string) (v T) {
	if found := t.Find(name); found != nil {
		return *found
	}
	return v
}

// Entries returns the documents, sorted by name. One that cannot be read is left out, so that it does not hide the others.
func (t *Collection[T]) Entries() (list []Entry[T]) {
	t.c.each(t.c.AllStored(), func(name string, version uint64, v any) { list = append(list, Entry[T]{name, version, v.(*T)}) })
	return list
}

// All returns the values of Entries.
func (t *Collection[T]) All() []*T { return values[T](t.c, t.c.AllStored()) }

// History returns the earlier versions of a document, the latest first.
func (t *Collection[T]) History(name string) []*T { return values[T](t.c, t.c.history(name)) }

// UsedBy lists the documents that need a document, sorted by kind and name.
func (t *Collection[T]) UsedBy(name string) []Use { return t.c.UsedBy(name) }

// Read returns the document of a request, and sets the ETag of the response.
func (t *Collection[T]) Read(r *api.Request) (*T, error) { return typed[T](t.c.Read(r)) }

// Save stores what change returns as the document of a request, if the request's If-Match and If-None-Match hold. current is nil
// if the document is missing or unreadable. Save sets the ETag and the log index of the response.
func (t *Collection[T]) Save(r *api.Request, change func(current *T) (*T, error)) (*T, error) {
	return typed[T](t.c.Save(r, func(v any) (any, error) {
		current, _ := v.(*T)
		return change(current)
	}))
}

// Replace is Save for a value that does not depend on the current one.
func (t *Collection[T]) Replace(r *api.Request, v *T) error {
	_, err := t.c.Save(r, func(any) (any, error) { return v, nil })
	return err
}

// Remove deletes the document of a request with its parts, if the request's If-Match holds and no other document needs it. It
// returns what was deleted, or nil if that was unreadable.
func (t *Collection[T]) Remove(r *api.Request) (*T, error) { return typed[T](t.c.Remove(r)) }

// HandleDelete is the handler of a route that only calls Remove.
func (t *Collection[T]) HandleDelete(r *api.Request) (any, error) {
	_, err := t.c.Remove(r)
	return api.Deleted, err
}

// Put creates or replaces a document, and returns its version.
func (t *Collection[T]) Put(ctx context.Context, name string, v *T) (version uint64, err error) {
	return t.c.Put(ctx, name, v)
}

// PutIf is Put for a value that was derived from a version of the document, or from its absence if that is 0. The error is
// api.ErrConflict if the document has changed since.
func (t *Collection[T]) PutIf(ctx context.Context, name string, version uint64, v *T) (next uint64, err error) {
	return t.c.PutIf(ctx, name, version, v)
}

// Update changes a document, which starts as the zero value. It stores nothing if change fails or changes nothing, or if the
// document is a part whose owner was deleted.
func (t *Collection[T]) Update(ctx context.Context, name string, change func(*T) error) error {
	return t.c.Update(ctx, name, func(v any) error { return change(v.(*T)) })
}

// GetOrCreate returns a document, and stores what create returns if there is none. All callers get the same one. A request
// that happens to need it first is not audited for it.
func (t *Collection[T]) GetOrCreate(ctx context.Context, name string, create func() (T, error)) (T, error) {
	v, err := t.c.GetOrCreate(ctx, name, func() (any, error) {
		v, err := create()
		return &v, err
	})
	return *v.(*T), err
}

// Delete deletes a document with its parts, if it exists.
func (t *Collection[T]) Delete(ctx context.Context, name string) error { return t.c.Delete(ctx, name) }

func typed[T any](v any, err error) (*T, error) {
	value, _ := v.(*T)
	return value, err
}

func values[T any](c *collection, documents []Document) (list []*T) {
	c.each(documents, func(_ string, _ uint64, v any) { list = append(list, v.(*T)) })
	return list
}
