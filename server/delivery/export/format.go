// Package export streams stored events to clients as NDJSON, CSV or Parquet. Clients can be slow,
// disconnect, and continue later.
package export

import "fmt"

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

// Fault is an invalid request for an export.
type Fault struct{ Code, Message string }

func (f *Fault) Error() string { return f.Message }

func fault(code, format string, args ...any) error {
	return &Fault{code, fmt.Sprintf(format, args...)}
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
