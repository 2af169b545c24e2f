package docstore

import (
	"context"
	"errors"
	"fmt"
	"time"

	"spoor/engine"
)

// Erasure is what Spec.Erase needs to find out what is no longer stored. It does not say what was deleted, because nothing
// may remember that. Instead, a document keeps only what the remaining data still has.
type Erasure struct {
	DB        *engine.DB // of the server or of a backup, after the deletion
	Documents *Store     // of the same database
	Now       time.Time
	By        string // name of who asked for the deletion; "" if that is unknown
}

// Knows reports whether a person with an ID is still stored.
func (e *Erasure) Knows(id string) bool {
	_, found := e.DB.Identity().Find(id)
	return found
}

// Erase passes every document that can hold personal data to its Spec.Erase, and returns how many have changed. A failure does
// not keep the others from being erased.
func (s *Store) Erase(ctx context.Context, e Erasure) (changed int, err error) {
	e.Documents = s
	for _, c := range s.all() {
		n, failure := c.erase(ctx, &e)
		changed += n
		err = errors.Join(err, failure)
	}
	return changed, err
}

func (c *collection) erase(ctx context.Context, e *Erasure) (changed int, err error) {
	if c.funcs.Erase == nil {
		return 0, nil
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	for _, d := range c.AllStored() {
		hasChanged, failure := c.update(internal(ctx), d.Name, func(v any) error { return c.funcs.Erase(ctx, e, d.Name, v) })
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("erase from %s %q: %w", c.Noun, d.Name, failure))
		} else if hasChanged {
			changed++
		}
	}
	return changed, err
}
