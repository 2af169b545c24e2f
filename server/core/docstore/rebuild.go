package docstore

import (
	"cmp"
	"errors"
	"fmt"

	"spoor/server/core/api"
)

// Archived is a document in the archive.
type Archived struct {
	Kind, Name string
	Value      []byte // nil if all of it is withheld
	Notice     string // what to do about the withheld secrets; "" if there are none
	Last       bool   // see Spec.GrantsAccess
}

// Archive returns what a rebuild needs of all collections, sorted by kind and name. Equal documents give equal results.
func (s *Store) Archive(withSecrets bool) ([]Archived, error) {
	var list []Archived
	for _, c := range s.all() {
		of := c.Declaration
		if of.Rebuild == RebuildNone {
			continue
		}
		for _, d := range s.reader.Documents(of.Kind) {
			a, err := c.archived(d, withSecrets)
			if err != nil {
				return nil, err
			}
			if a.Value != nil || a.Notice != "" {
				list = append(list, a)
			}
		}
	}
	return list, nil
}

func (c *collection) archived(d Document, withSecrets bool) (a Archived, err error) {
	a = Archived{Kind: d.Kind, Name: d.Name, Last: c.GrantsAccess}
	if withSecrets || c.funcs.Withhold == nil {
		a.Value = d.Value
		return a, nil
	}
	v := c.readable(d)
	if v == nil {
		a.Notice = "could not be read when it was archived; create it again"
		return a, nil
	}
	if v, a.Notice = c.funcs.Withhold(d.Name, v); v != nil {
		a.Value, err = c.encode(v)
	}
	return a, err
}

// ErrNotRestored is wrapped if a document from an archive is not acceptable.
var ErrNotRestored = errors.New("cannot restore the document")

// Restore stores a document from an archive, unless one with its name exists. References are not checked, because documents
// arrive in any order.
func (s *Store) Restore(r *api.Request, kind, name string, value []byte) (isNew bool, err error) {
	c := s.find(kind)
	if c == nil || c.Declaration.Rebuild == RebuildNone {
		return false, fmt.Errorf("%w: this server does not restore the kind %.100q", ErrNotRestored, kind)
	}
	if _, exists := s.reader.Document(kind, name); exists {
		return false, nil
	}
	return true, c.restore(r, name, value)
}

func (c *collection) restore(r *api.Request, name string, value []byte) (err error) {
	c.writing.Lock()
	defer c.writing.Unlock()
	if value, err = c.admit(r, name, value); err != nil {
		return fmt.Errorf("%w: %s %.100q: %v", ErrNotRestored, c.Noun, name, err)
	}
	r.Index, err = c.store.apply(r.Context, Change{Kind: c.Kind, Name: name, Value: value})
	return err
}

func (c *collection) admit(r *api.Request, name string, value []byte) ([]byte, error) {
	if err := cmp.Or(c.checkSize(name, value), c.checkRoom(Document{})); err != nil {
		return nil, err
	}
	v, err := c.decode(Document{Name: name, Value: value})
	if err != nil || c.funcs.Admit == nil {
		return value, err
	}
	if err := c.funcs.Admit(r, c.AllStored(), v); err != nil {
		return nil, err
	}
	return c.encode(v)
}
