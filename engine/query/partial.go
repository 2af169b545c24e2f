package query

import (
	"context"
	"slices"
	"time"

	"spoor/engine"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/engine/query/source"
)

// Split is a query whose persons are divided among several calls of Partial, on one node or on several. All calls need the
// same Split, and views at the same log index.
type Split struct {
	Query        *parser.Query
	Now          time.Time // for `last 7d` and other relative times
	LeastPersons int       // as in Options
	// FirstRound has all partial results so far, after Finish has returned kinds.ErrSecondRound.
	FirstRound [][]byte
}

// Partial returns the serialized partial result for a range of persons. Persons are numbered from 0 to view.Identity.Persons().
func (e *Engine) Partial(ctx context.Context, view *engine.View, s Split, persons scan.Persons) ([]byte, error) {
	return compute(ctx, e, s.Query, view, s.Now, func(x *source.Source) ([]byte, error) {
		x.Least = s.LeastPersons
		x.Restrict(persons)
		defer e.begin(x, "")()
		return kindsOf[s.Query.Kind].Partial(x, s.FirstRound)
	})
}

// Finish merges partial results that cover each person once. The result is that of Run, but its statistics count only the
// work of this call. That still includes cohorts, `first time` and the warnings about types.
func (e *Engine) Finish(ctx context.Context, view *engine.View, s Split, partials [][]byte) (Result, error) {
	start := time.Now()
	return compute(ctx, e, s.Query, view, s.Now, func(x *source.Source) (Result, error) {
		x.Least = s.LeastPersons
		a, err := kindsOf[s.Query.Kind].Finish(x, slices.Concat(s.FirstRound, partials))
		if err != nil {
			return nil, err
		}
		return a, complete(x, a, start)
	})
}
