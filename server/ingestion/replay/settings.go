package replay

import (
	"errors"
	"fmt"
	"math"

	"spoor/engine"
	"spoor/engine/deadletter"
	"spoor/server/access/erasures"
	"spoor/server/archive/metadata"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
)

// codeNotRestored is the error code of a line that the store cannot accept.
const codeNotRestored = "not_restored"

// Governance restores the settings of a store, one item per line, see package metadata. Existing
// items are kept and count as duplicates, so a restore can be repeated.
func (a *API) Governance(c *api.Request) (any, error) {
	lines, err := split(c.Body)
	if err != nil {
		return nil, err
	}
	answer := Answer{Rejected: []Rejected{}}
	dead := &dead{a: a, c: c, answer: &answer}
	for i, b := range lines {
		l, err := metadata.Read(b)
		fresh := false
		switch {
		case err == nil && l.DeadLetter != nil:
			if err = dead.add(l.DeadLetter); err == nil {
				continue // counted with others
			}
		case err == nil:
			fresh, err = a.restore(c, l)
		}
		switch {
		case errors.Is(err, metadata.ErrLine):
			message := err.Error()
			answer.Rejected = append(answer.Rejected,
				Rejected{i, codeNotRestored, message[:min(len(message), maxMessage)]})
		case err != nil:
			return nil, err // earlier items are stored and will be duplicates next time
		case fresh:
			answer.Accepted++
		default:
			answer.Duplicates++
		}
	}
	if err := dead.commit(); err != nil {
		return nil, err
	}
	return answer, nil
}

// dead collects dead letters into log entries.
type dead struct {
	a       *API
	c       *api.Request
	answer  *Answer
	encoded []byte
	n       int
}

func (d *dead) add(l *metadata.DeadLetter) error {
	deadLetter, err := l.DeadLetter()
	if err != nil {
		return err
	}
	d.encoded = deadletter.Append(d.encoded, deadLetter)
	if d.n++; len(d.encoded) >= sealBytes {
		return d.commit()
	}
	return nil
}

func (d *dead) commit() (err error) {
	if d.n == 0 {
		return nil
	}
	before, _, _ := d.a.store.DB.DeadLetters().Len()
	// the policy decides later what expires
	keep := deadletter.Bounds{Bytes: deadletter.MaxBytes, Oldest: math.MinInt64}
	if _, d.c.Index, err = d.a.store.Propose(d.c.Context, engine.DeadLettersEntry(keep, d.encoded)); err != nil {
		return err
	}
	after, _, _ := d.a.store.DB.DeadLetters().Len()
	fresh := max(0, min(d.n, after-before))
	d.answer.Accepted += fresh
	d.answer.Duplicates += d.n - fresh
	d.encoded, d.n = d.encoded[:0], 0
	return nil
}

// restore stores an item and reports whether it was new.
func (a *API) restore(c *api.Request, l *metadata.Line) (fresh bool, err error) {
	switch {
	case l.Document != nil:
		fresh, err = a.store.Documents.Restore(c, l.Document.Kind, l.Document.Name, l.Document.Content())
		if errors.Is(err, docstore.ErrNotRestored) {
			err = fmt.Errorf("%w: %w", metadata.ErrLine, err)
		}
		return fresh, err
	case l.Refused != nil:
		r, err := l.Refused.Refusals()
		if err != nil {
			return false, err
		}
		_, c.Index, err = a.store.Propose(c.Context, engine.RefuseEntry(&r))
		return true, err
	case l.Retention != nil:
		if err := l.Retention.Rules.Check(); err != nil {
			return false, errors.Join(metadata.ErrLine, err)
		}
		c.Index, err = erasures.OpenRetention(a.store).Restore(c.Context, &l.Retention.Rules, l.Retention.Cutoffs, c.Now)
		return true, err
	}
	return false, metadata.ErrLine
}
