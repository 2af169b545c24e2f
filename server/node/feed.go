package node

import (
	"context"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/delivery/export"
	"spoor/server/delivery/feed"
)

// eventFeed is a feed with a filter.
type eventFeed struct {
	node  *Backend
	query *parser.Query
	// names are the only filter of a feed; nil if it has another one, too. Without names, it has all events.
	names map[string]bool
}

// OpenFeed implements feed.Store.
func (b *Backend) OpenFeed(f feed.Filter) (feed.Reader, error) {
	q, err := exportQuery(export.Spec{Where: f.Where, Events: f.Events})
	if err != nil {
		return nil, err
	}
	if err := query.CheckFeed(q); err != nil {
		return nil, queryFailure(err)
	}
	all := eventFeed{node: b, query: q}
	if f.Where == "" {
		all.names = map[string]bool{}
		for _, name := range f.Events {
			all.names[name] = true
		}
	}
	return all, nil
}

// Warnings implements feed.Store.
func (b *Backend) Warnings(ctx context.Context, f feed.Filter) []string {
	q, err := exportQuery(export.Spec{Where: f.Where, Events: f.Events})
	if err != nil {
		return nil
	}
	q.Range.To = parser.Time{Micros: q.Range.From.Micros + 1} // names are checked without reading events
	result, err := b.query.Run(ctx, q, query.Options{NoCache: true})
	if events, ok := result.(*query.EventsResult); ok && err == nil {
		return events.Warnings
	}
	return nil
}

// Read implements feed.Reader.
func (f eventFeed) Read(ctx context.Context, after query.Position, limit int) (*query.FeedPage, error) {
	if after.Index == f.node.db.AppliedIndex() {
		return &query.FeedPage{Next: after}, nil
	}
	if f.names != nil {
		takes := func(name []byte) bool { return len(f.names) == 0 || f.names[string(name)] }
		if p := f.node.db.Recent(after.Received, f.node.query.LatestInFeed(), limit, takes); p != nil {
			next := query.Position{Received: p.Received, Index: after.Index}
			if !p.More {
				next.Index = max(after.Index, p.Index)
			}
			return &query.FeedPage{Events: p.Events, Next: next, More: p.More}, nil
		}
	}
	page, err := f.node.query.Feed(ctx, f.query, after, limit)
	if err != nil {
		return nil, f.node.readFailure(err)
	}
	return page, nil
}

// EndedSessions implements feed.Store.
func (b *Backend) EndedSessions(ctx context.Context, after query.Position, upTo int64) (*query.SessionsPage, error) {
	page, err := b.query.EndedSessions(ctx, after, upTo)
	if err != nil {
		return nil, b.readFailure(err)
	}
	return page, nil
}

// Cohort implements feed.Store.
func (b *Backend) Cohort(ctx context.Context, name string) (*query.Cohort, error) {
	cohort, err := b.query.Cohort(ctx, name)
	if err != nil {
		return nil, b.readFailure(err)
	}
	return cohort, nil
}

// FindEvent implements feed.Store.
func (b *Backend) FindEvent(ctx context.Context, ref feed.EventRef, f func(*event.Row) error) error {
	q, err := exportQuery(export.Spec{Events: []string{ref.Name}})
	if err != nil {
		return err
	}
	q.Range.From = parser.Time{Micros: ref.Time.UnixMicro()}
	q.Range.To = parser.Time{Micros: ref.Time.UnixMicro() + 1}
	view, err := b.db.View()
	if err != nil {
		return err
	}
	defer view.Release()
	return b.readFailure(b.query.Rows(ctx, view, q, func(row *event.Row) error {
		if string(row.ID) != ref.ID {
			return nil
		}
		return f(row)
	}))
}

// LatestPosition implements feed.Store.
func (b *Backend) LatestPosition() (query.Position, error) { return b.query.LatestPosition() }
