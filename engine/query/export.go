package query

import (
	"context"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/budget"
	"spoor/engine/query/kinds/events"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
)

// Export calls yield with the JSON of each event and a cursor to continue after it. It ignores the limit of the
// query and holds at most 16 MiB of events in memory. line is valid until yield returns.
func (e *Engine) Export(ctx context.Context, q *parser.Query, yield func(line []byte, cursor string) error) error {
	view, err := e.store.View()
	if err != nil {
		return err
	}
	defer view.Release()
	var buf []byte
	return e.Rows(ctx, view, q, func(row *event.Row) error {
		buf = event.AppendJSON(buf[:0], row)
		return yield(buf, result.CursorOf(row.Time, row.ID))
	})
}

// Rows is Export with a view that the caller holds, and with events as rows. A row is valid until yield returns.
func (e *Engine) Rows(ctx context.Context, view *engine.View, q *parser.Query, yield func(row *event.Row) error) error {
	if q.Kind != parser.KindEvents {
		return result.Errorf("bad_query", "expected an `events` query to export, found a %s query", q.Kind)
	}
	return e.Memory().RunOnce(ctx, func(_ context.Context, memory *budget.Account) error {
		return events.Each(e.shared.Open(ctx, memory, q, view, e.now()), yield)
	})
}
