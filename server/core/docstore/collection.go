package docstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine"
	"spoor/server/core/api"
)

// collection does the work of a Collection, whose methods are documented. Its values are pointers to the type of the documents.
type collection struct {
	Declaration
	spec    any // the *Spec that it was opened with
	funcs   funcs
	store   *Store
	writing sync.Mutex // held from reading a document until its next version is applied
}

// funcs are the functions of a Spec, without its type. Each is nil if that of the Spec is.
type funcs struct {
	References func(v any) []Ref
	Serves     func(v any, as string) bool
	IsPublic   func(v any) bool
	Erase      func(ctx context.Context, e *Erasure, name string, v any) error
	Withhold   func(name string, v any) (public any, notice string)
	Admit      func(r *api.Request, others []Document, v any) error
	Stamp      func(v any, name string, version uint64)
	Title      func(v any) string
	Decode     func(value []byte) (any, error)

	zero  func() any
	clone func(v any) any // shallow
}

func (c *collection) decode(d Document) (v any, err error) {
	v = c.funcs.zero()
	switch raw, isRaw := v.(*[]byte); {
	case isRaw:
		*raw = d.Value
	case c.funcs.Decode != nil:
		v, err = c.funcs.Decode(d.Value)
	default:
		err = json.Unmarshal(d.Value, v)
	}
	if err != nil {
		return nil, api.Fail(http.StatusInternalServerError, "internal", "the %s %.100q cannot be read; save it again: %.200s", c.Noun, d.Name, err)
	}
	c.stamp(v, d.Name, d.Index)
	return v, nil
}

func (c *collection) encode(v any) ([]byte, error) {
	if raw, isRaw := v.(*[]byte); isRaw {
		return *raw, nil
	}
	stored := c.funcs.clone(v)
	c.stamp(stored, "", 0)
	return json.Marshal(stored, json.Deterministic(true), jsontext.AllowInvalidUTF8(true)) // other systems answer in any encoding
}

func (c *collection) stamp(v any, name string, version uint64) {
	if c.funcs.Stamp != nil {
		c.funcs.Stamp(v, name, version)
	}
}

// each calls f with the readable documents of a list.
func (c *collection) each(list []Document, f func(name string, version uint64, v any)) {
	for _, d := range list {
		if v := c.readable(d); v != nil {
			f(d.Name, d.Index, v)
		}
	}
}

func (c *collection) Stored(name string) Document {
	d, _ := c.store.reader.Document(c.Kind, name)
	return d
}

func (c *collection) AllStored() []Document { return c.store.reader.Documents(c.Kind) }

func (c *collection) Version(name string) uint64 { return c.Stored(name).Index }

func (c *collection) get(name string, d Document) (any, error) {
	if d.Index == 0 {
		return nil, c.errNotFound(name)
	}
	return c.decode(d)
}

func (c *collection) errNotFound(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown %s %.100q", c.Noun, name)
}

func (c *collection) readable(d Document) any {
	if d.Index == 0 {
		return nil
	}
	v, _ := c.decode(d)
	return v
}

func (c *collection) Read(r *api.Request) (any, error) {
	d := c.Stored(r.Name)
	r.Version = &d.Index
	return c.get(r.Name, d)
}

func (c *collection) Save(r *api.Request, change func(current any) (any, error)) (any, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	before := c.Stored(r.Name)
	if err := cmp.Or(c.checkPublic(r), r.CheckVersion(c.Noun, before.Index), c.checkRoom(before)); err != nil {
		return nil, err
	}
	next, err := change(c.readable(before))
	if err != nil {
		return nil, err
	}
	index, err := c.write(r.Context, r.Name, before, next, author{r.Caller, r.Now})
	if err != nil {
		return nil, c.explain(r, err)
	}
	r.Index, r.Version = index, &index
	return next, nil
}

func (c *collection) Remove(r *api.Request) (any, error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	before := c.Stored(r.Name)
	if err := cmp.Or(c.checkPublic(r), r.CheckVersion(c.Noun, before.Index)); err != nil {
		return nil, err
	}
	if before.Index == 0 {
		return nil, c.errNotFound(r.Name)
	}
	index, err := c.remove(r.Context, before)
	if err != nil {
		return nil, c.explain(r, err)
	}
	r.Index = index
	return c.readable(before), nil
}

// explain returns the response to a write that failed. After a conflict in the log, If-Match may no longer hold.
func (c *collection) explain(r *api.Request, err error) error {
	if errors.Is(err, api.ErrConflict) {
		return cmp.Or(r.CheckVersion(c.Noun, c.Version(r.Name)), err)
	}
	return err
}

func (c *collection) Put(ctx context.Context, name string, v any) (version uint64, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	return c.write(ctx, name, c.Stored(name), v, author{})
}

func (c *collection) PutIf(ctx context.Context, name string, version uint64, v any) (next uint64, err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	before := c.Stored(name)
	if before.Index != version {
		return 0, api.ErrConflict
	}
	return c.write(ctx, name, before, v, author{})
}

func (c *collection) Update(ctx context.Context, name string, change func(any) error) error {
	c.writing.Lock()
	defer c.writing.Unlock()
	if c.PartOf != "" {
		if _, exists := c.store.reader.Document(c.PartOf, ownerOf(name)); !exists {
			return nil
		}
	}
	_, err := c.update(ctx, name, change)
	return err
}

// update is called with the lock held.
func (c *collection) update(ctx context.Context, name string, change func(any) error) (changed bool, err error) {
	before := c.Stored(name)
	v := c.readable(before)
	if v == nil {
		v = c.funcs.zero()
	}
	old, err := c.encode(v)
	if err != nil {
		return false, err
	}
	if err := change(v); err != nil {
		return false, err
	}
	if value, err := c.encode(v); err != nil || bytes.Equal(value, old) {
		return false, err
	}
	_, err = c.write(ctx, name, before, v, author{})
	return true, err
}

func (c *collection) GetOrCreate(ctx context.Context, name string, create func() (any, error)) (v any, err error) {
	if v = c.readable(c.Stored(name)); v != nil {
		return v, nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	before := c.Stored(name)
	if v = c.readable(before); v != nil {
		return v, nil
	}
	if v, err = create(); err == nil {
		_, err = c.write(internal(ctx), name, before, v, author{})
	}
	return v, err
}

func (c *collection) Delete(ctx context.Context, name string) error {
	if c.Version(name) == 0 {
		return nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	before := c.Stored(name)
	if before.Index == 0 {
		return nil
	}
	_, err := c.remove(ctx, before)
	return err
}

// checkRoom refuses a new document in a full collection.
func (c *collection) checkRoom(before Document) error {
	if limit := c.Limits.Documents; before.Index == 0 && len(c.AllStored()) >= limit {
		return api.Fail(http.StatusConflict, "too_many_documents", "cannot add a %s, because the limit is %d; delete some", c.Noun, limit)
	}
	return nil
}

// write is the only way by which a new version is made. The caller holds the lock, and has read before under it.
func (c *collection) write(ctx context.Context, name string, before Document, v any, by author) (version uint64, err error) {
	value, err := c.encode(v)
	if err != nil {
		return 0, fmt.Errorf("encode %s %q: %w", c.Noun, name, err)
	}
	if err := cmp.Or(c.checkSize(name, value), c.checkRoom(before)); err != nil {
		return 0, err
	}
	if c.funcs.References != nil || c.funcs.Serves != nil {
		c.store.graph.Lock()
		defer c.store.graph.Unlock()
		if err := c.checkReferences(name, before, v); err != nil {
			return 0, err
		}
	}
	if err := c.remember(ctx, before, value, by); err != nil {
		return 0, err
	}
	version, err = c.store.apply(ctx, Change{Kind: c.Kind, Name: name, Value: value, Replaces: before.Index})
	if err == nil {
		c.stamp(v, name, version)
	}
	return version, err
}

func (c *collection) checkSize(name string, value []byte) error {
	switch {
	case name == "" || len(name) > engine.MaxDocumentNameBytes:
		return api.Fail(http.StatusRequestEntityTooLarge, "too_large", "the name of a %s must have 1 to %d bytes", c.Noun, engine.MaxDocumentNameBytes)
	case len(value) > c.Limits.Bytes:
		return api.Fail(http.StatusRequestEntityTooLarge, "too_large", "the %s has %d bytes, the limit is %d", c.Noun, len(value), c.Limits.Bytes)
	}
	return nil
}

// remove deletes the owner before its parts. A writer of a part checks for the owner under the lock of the part, so it either
// finds none or is done before the part is deleted. The caller holds the lock.
func (c *collection) remove(ctx context.Context, d Document) (index uint64, err error) {
	if index, err = c.removeUnused(ctx, d); err != nil || c.Kind == historyKind {
		return index, err
	}
	return index, c.store.deleteParts(ctx, d.Kind, d.Name)
}

func (c *collection) removeUnused(ctx context.Context, d Document) (index uint64, err error) {
	if c.funcs.Serves != nil {
		c.store.graph.Lock()
		defer c.store.graph.Unlock()
		if users := c.UsedBy(d.Name); len(users) > 0 {
			return 0, c.errInUse("delete", d.Name, users)
		}
	}
	return c.store.apply(ctx, Change{Kind: d.Kind, Name: d.Name, Delete: true, Replaces: d.Index})
}

type internalKey struct{}

// internal returns a context whose changes are marked as Change.Internal.
func internal(ctx context.Context) context.Context {
	return context.WithValue(ctx, internalKey{}, true)
}

func (s *Store) apply(ctx context.Context, change Change) (index uint64, err error) {
	change.Internal = ctx.Value(internalKey{}) != nil
	return s.commit(ctx, change)
}
