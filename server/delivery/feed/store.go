package feed

import (
	"context"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/analytics/queries"
	"spoor/server/delivery/export"
)

// events implements Store for a node.
type events struct{ runner *queries.Runner }

// NewStore returns the feeds of a node.
func NewStore(runner *queries.Runner) Store { return &events{runner} }

// eventFeed is a feed with a filter.
type eventFeed struct {
	runner *queries.Runner
	query  *parser.Query
	// names are the only filter of a feed; nil if it has another one, too. Without names, it has all events.
	names map[string]bool
}

// OpenFeed implements Store.
func (e *events) OpenFeed(f Filter) (Reader, error) {
	q, err := export.Query(export.Spec{Where: f.Where, Events: f.Events})
	if err != nil {
		return nil, err
	}
	if err := query.CheckFeed(q); err != nil {
		return nil, queries.Failure(err)
	}
	all := eventFeed{runner: e.runner, query: q}
	if f.Where == "" {
		all.names = map[string]bool{}
		for _, name := range f.Events {
			all.names[name] = true
		}
	}
	return all, nil
}

// Warnings implements Store.
func (e *events) Warnings(ctx context.Context, f Filter) []string {
	q, err := export.Query(export.Spec{Where: f.Where, Events: f.Events})
	if err != nil {
		return nil
	}
	q.Range.To = parser.Time{Micros: q.Range.From.Micros + 1} // names are checked without reading events
	result, err := e.runner.Engine.Run(ctx, q, query.Options{NoCache: true})
	if events, ok := result.(*query.EventsResult); ok && err == nil {
		return events.Warnings
	}
	return nil
}

// Read implements Reader.
func (f eventFeed) Read(ctx context.Context, after query.Position, limit int) (*query.FeedPage, error) {
	if after.Index == f.runner.Store.DB.AppliedIndex() {
		return &query.FeedPage{Next: after}, nil
	}
	if f.names != nil {
		takes := func(name []byte) bool { return len(f.names) == 0 || f.names[string(name)] }
		if p := f.runner.Store.DB.Recent(after.Received, f.runner.Engine.LatestInFeed(), limit, takes); p != nil {
			next := query.Position{Received: p.Received, Index: after.Index}
			if !p.More {
				next.Index = max(after.Index, p.Index)
			}
			return &query.FeedPage{Events: p.Events, Next: next, More: p.More}, nil
		}
	}
	page, err := f.runner.Engine.Feed(ctx, f.query, after, limit)
	return page, f.runner.ReadFailure(err)
}

// EndedSessions implements Store.
func (e *events) EndedSessions(ctx context.Context, after query.Position, upTo int64) (*query.SessionsPage, error) {
	page, err := e.runner.Engine.EndedSessions(ctx, after, upTo)
	return page, e.runner.ReadFailure(err)
}

// Cohort implements Store.
func (e *events) Cohort(ctx context.Context, name string) (*query.Cohort, error) {
	cohort, err := e.runner.Engine.Cohort(ctx, name)
	return cohort, e.runner.ReadFailure(err)
}

// FindEvent implements Store.
func (e *events) FindEvent(ctx context.Context, ref EventRef, f func(*event.Row) error) error {
	return e.runner.ReadFailure(FindEvent(ctx, e.runner.Store.DB, e.runner.Engine, ref, f))
}

// FindEvent is Store.FindEvent for any database, such as that of a backup, and a query engine on it.
func FindEvent(ctx context.Context, db *engine.DB, reader *query.Engine, ref EventRef, f func(*event.Row) error) error {
	q, err := export.Query(export.Spec{Events: []string{ref.Name}})
	if err != nil {
		return err
	}
	q.Range.From = parser.Time{Micros: ref.Time.UnixMicro()}
	q.Range.To = parser.Time{Micros: ref.Time.UnixMicro() + 1}
	view, err := db.View()
	if err != nil {
		return err
	}
	defer view.Release()
	return reader.Rows(ctx, view, q, func(row *event.Row) error {
		if string(row.ID) != ref.ID {
			return nil
		}
		return f(row)
	})
}

// LatestPosition implements Store.
func (e *events) LatestPosition() (query.Position, error) { return e.runner.Engine.LatestPosition() }
