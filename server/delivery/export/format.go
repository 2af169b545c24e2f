// Package export streams stored events to clients as NDJSON, CSV or Parquet. Clients can be slow,
// disconnect, and continue later.
package export

import (
	"context"
	"io"
)

// Spec selects the events of an export.
type Spec struct {
	From, To string   // as in the query language; empty means no limit
	Where    string   // a condition of the query language; may be empty
	Events   []string // event names; empty means all
	Columns  []string // paths that get a column in Parquet; empty means all
	Limit    int      // 0 means no limit
	After    *Position
}

// Position is the position of an event in an export: time, then eventId.
type Position struct {
	Time    int64 // microseconds since the Unix epoch
	EventID string
}

// Format encodes events, given as JSON objects, as lines of text.
type Format interface {
	ContentType() string
	// Head appends what precedes the first line.
	Head(dst []byte) []byte
	// Line appends an event.
	Line(dst, event []byte) ([]byte, error)
}

// NDJSON writes one JSON object per line.
type NDJSON struct{}

// ContentType returns the media type.
func (NDJSON) ContentType() string { return "application/x-ndjson" }

// Head appends nothing.
func (NDJSON) Head(dst []byte) []byte { return dst }

// Line appends the event and a newline.
func (NDJSON) Line(dst, event []byte) ([]byte, error) {
	return append(append(dst, event...), '\n'), nil
}

// Write writes the events of an export in a format, or as Parquet if that is nil. It returns the number of lines; a Parquet
// file has its number of rows in the footer.
func Write(ctx context.Context, from Exporter, spec Spec, format Format, w io.Writer) (lines int64, err error) {
	if format == nil {
		return 0, from.ExportParquet(ctx, spec, w)
	}
	pending := format.Head(nil) // with the first line, so that an error before it can still be the response
	err = from.Export(ctx, spec, func(event []byte) (err error) {
		if pending, err = format.Line(pending, event); err == nil {
			_, err = w.Write(pending)
		}
		pending = pending[:0]
		lines++
		return err
	})
	if err == nil {
		_, err = w.Write(pending)
	}
	return lines, err
}
