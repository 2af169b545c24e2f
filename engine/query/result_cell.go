package query

import (
	"cmp"
	"context"
	"time"

	"spoor/engine/query/kinds/funnel"
	"spoor/engine/query/kinds/retention"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
)

// Persons lists the people behind one number of a funnel or a retention, by name.
func (e *Engine) Persons(ctx context.Context, q *parser.Query, at ResultCell) (*UsersResult, error) {
	start := time.Now()
	if q.Kind == parser.KindFunnel {
		plain := *q
		plain.Every = parser.Interval{} // it does not change who is in a step
		if at.Group == nil && !at.Other {
			plain.By = nil
		}
		q = &plain
	}
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	return compute(ctx, e, q, view, e.now(), func(x *source.Source) (*UsersResult, error) { return e.persons(x, at, start) })
}

func (e *Engine) persons(x *source.Source, at ResultCell, start time.Time) (_ *UsersResult, err error) {
	defer e.begin(x, "")()
	q := x.Query
	var found *source.CellPersons
	switch q.Kind {
	case parser.KindFunnel:
		found, err = funnel.Persons(x, at)
	case parser.KindRetention:
		found, err = retention.Persons(x, at)
	default:
		err = result.Errorf(result.ErrCell, "people can be listed for funnels and retentions, not for a %s query", q.Kind)
	}
	if err = cmp.Or(err, x.TraitErr()); err != nil {
		return nil, err
	}
	a := &UsersResult{Count: found.Count}
	var more bool
	if a.Users, more = found.Page.Names(); more {
		a.Next = &a.Users[len(a.Users)-1]
	}
	a.Kind = parser.KindUsers.String()
	a.Query = q.Resolved(x.Now)
	a.Warnings = x.Warned()
	a.Stats = statistics(x, start)
	a.AsOf, err = asOf(x)
	return a, err
}
