package export

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query/parser"
	"spoor/segment/batch"
	"spoor/server/analytics/queries"
	"spoor/server/archive/parquet"
	"spoor/server/core/api"
)

// Exporter reads stored events.
type Exporter interface {
	// Export yields the events that spec selects as JSON objects, ordered by time, then eventId.
	// A line is valid until yield returns; an error of yield ends the export.
	Export(ctx context.Context, spec Spec, yield func(line []byte) error) error
	// ExportParquet writes them as one Parquet file.
	ExportParquet(ctx context.Context, spec Spec, w io.Writer) error
}

// Events reads the events of one node.
type Events struct{ runner *queries.Runner }

// NewEvents returns the exporter of a node.
func NewEvents(runner *queries.Runner) *Events { return &Events{runner} }

// errLimitReached ends an export after its last event.
var errLimitReached = errors.New("the export has reached its limit")

// Export implements Exporter.
func (e *Events) Export(ctx context.Context, spec Spec, yield func(line []byte) error) error {
	q, err := Query(spec)
	if err != nil {
		return err
	}
	yield = limited(spec.Limit, yield)
	return e.explain(e.runner.Engine.Export(ctx, q, func(line []byte, _ string) error { return yield(line) }))
}

// limited returns a yield that ends an export after so many events; 0 is no limit.
func limited[T any](limit int, yield func(T) error) func(T) error {
	return func(event T) error {
		err := yield(event)
		if limit--; err == nil && limit == 0 {
			return errLimitReached
		}
		return err
	}
}

// explain returns the response to what has ended an export, or nil if that is complete.
func (e *Events) explain(err error) error {
	if errors.Is(err, errLimitReached) {
		return nil
	}
	return e.runner.ReadFailure(err)
}

// View returns the store as it is now.
func (e *Events) View() (*engine.View, error) { return e.runner.Store.DB.View() }

// Rows calls yield with the events that q selects in a view, ordered by time, then eventId.
func (e *Events) Rows(ctx context.Context, view *engine.View, q *parser.Query,
	yield func(row *event.Row) error,
) error {
	return e.runner.Engine.Rows(ctx, view, q, yield)
}

// ExportParquet implements Exporter.
func (e *Events) ExportParquet(ctx context.Context, spec Spec, w io.Writer) error {
	q, err := Query(spec)
	if err != nil {
		return err
	}
	view, err := e.runner.Store.DB.View()
	if err != nil {
		return err
	}
	defer view.Release()
	paths, err := parquetPaths(view, q, spec)
	if err != nil {
		return err
	}
	out := parquet.NewWriter(w, parquet.NewSchema(paths), nil)
	if err := e.explain(e.runner.Engine.Rows(ctx, view, q, limited(spec.Limit, out.Add))); err != nil {
		return err
	}
	return out.Close()
}

// parquetPaths counts the values of each field that may get a Parquet column: the selected columns and
// the fields inside them, or all fields.
func parquetPaths(view *engine.View, q *parser.Query, spec Spec) (parquet.Paths, error) {
	from := q.Range.From.Resolve(q.Location())
	to := q.Range.To.Resolve(q.Location())
	isSelected := func(path string) bool {
		return len(spec.Columns) == 0 || slices.ContainsFunc(spec.Columns,
			func(column string) bool { return isInside(path, column) })
	}
	paths := parquet.Paths{}
	for _, r := range view.Segments {
		sections := r.Sections()
		for i := range sections {
			s := &sections[i]
			inRange := s.MaxTime() >= from && s.MinTime() < to
			hasEvents := len(spec.Events) == 0 || slices.Contains(spec.Events, s.Event())
			if !inRange || !hasEvents || view.Gone(s) {
				continue
			}
			columns, err := s.AllColumns()
			if err != nil {
				return nil, err
			}
			for _, c := range columns {
				if isSelected(c.Path()) {
					paths[parquet.Path{Path: c.Path(), Kind: c.Kind()}] += c.Present()
				}
			}
		}
	}
	return paths, nil
}

// isInside reports whether path is column, or a field inside it.
func isInside(path, column string) bool {
	parts := batch.SplitPath(path)
	prefix := batch.SplitPath(column)
	return len(parts) >= len(prefix) && slices.Equal(parts[:len(prefix)], prefix)
}

const (
	// An export without a time range uses these bounds of the query language.
	earliestDate = "1900-01-01"
	latestDate   = "2199-12-31"

	// whereLine is the line of the query on which the client's where clause starts.
	whereLine = 2
)

// Query translates a spec into a query. The where clause is in parentheses on lines of its own, so
// that it cannot contain anything but a condition.
func Query(spec Spec) (*parser.Query, error) {
	from, err := quoteTime("from", spec.From, earliestDate)
	if err != nil {
		return nil, err
	}
	to, err := quoteTime("to", spec.To, latestDate)
	if err != nil {
		return nil, err
	}
	text := fmt.Sprintf("events of any from %s to %s", from, to)
	if spec.Where != "" {
		text += " where (\n" + spec.Where + "\n)"
	}
	q, err := parser.Parse(text)
	if err != nil {
		return nil, exportFailure(err, spec.Where)
	}
	if spec.To == "" {
		q.Range.To = parser.Time{Micros: batch.MaxTime + 1}
	}
	if len(spec.Events) > 0 {
		var names parser.EventSel
		for _, name := range spec.Events {
			names.Alternatives = append(names.Alternatives, parser.EventMatch{Name: name})
		}
		q.Events.Of = names
	}
	if spec.After != nil {
		q.After = queryCursor(spec.After)
	}
	return q, nil
}

// queryCursor encodes a position as a cursor of the query engine.
func queryCursor(p *Position) string {
	b := binary.BigEndian.AppendUint64(nil, uint64(p.Time))
	return base64.RawURLEncoding.EncodeToString(append(b, p.EventID...))
}

// quoteTime writes a time of the request as a string of the query language.
func quoteTime(field, text, missing string) (string, error) {
	const maxBytes = 64
	if text == "" {
		text = missing
	}
	if len(text) > maxBytes || strings.Trim(text, "0123456789-+:.TZtz ") != "" {
		return "", &api.QueryError{Code: parser.CodeValue, Message: field +
			" is not a date or time; write 2026-05-01 or 2026-05-01T10:30:00Z"}
	}
	return `"` + text + `"`, nil
}

// exportFailure moves the position of a syntax error from the query to the client's where clause.
func exportFailure(err error, where string) error {
	var syntax *parser.Error
	if !errors.As(err, &syntax) {
		return err
	}
	e := *syntax
	if e.Line < whereLine {
		e.Line = 0
		e.Column = 0
		e.Message = "from and to: " + e.Message
	} else {
		e.Line -= whereLine - 1
		if e.Line > strings.Count(where, "\n")+1 { // at the parenthesis that Query adds
			e.Line = 0
			e.Column = 0
			e.Message = strings.Replace(e.Message, "found `)`", "found the end of the condition", 1)
		}
		e.Message = "where: " + e.Message
	}
	return queries.Failure(&e)
}
