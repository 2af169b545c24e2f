// Package api has what the HTTP API consists of besides its server: requests and errors for handlers that do
// not know about HTTP, progress streams, the OpenAPI description, and the lists of error codes and metrics in
// the documentation.
//
// On the path of an event or query, package server turns an HTTP request into a Request, calls the handler,
// and encodes the value that it returns.
//
// The server uses two JSON libraries. Requests and responses are read and written with
// github.com/go-json-experiment/json, which rejects duplicate names and invalid UTF-8. Query results and the
// reports of operations are types of lower layers with tags for encoding/json; they are written with that,
// because the other library would omit other members and clients rely on the bytes.
package api

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"spoor/engine/event"
)

// Request is one request to a handler.
type Request struct {
	Context context.Context // for writes: it does not end when the client leaves
	Reading context.Context // for reads: it ends when the client leaves
	Name    string          // the parameter in the path
	Arg     func(name string) string
	IfMatch string // the header; "" for any version
	Body    []byte // valid until the handler returns
	Now     time.Time
	Caller  string // name of the member or key; "" without one
	Member  string // ID of the member; "" for a key
	IsOwner bool   // the caller can manage owners
	Session string // ID of the member's session
	// MaySee reports whether the caller may run a query, whose text can have values of hidden properties. nil: all queries.
	MaySee  func(query string) bool
	Address netip.Addr
	Page    string // origin of the dashboard that sent the request, such as https://spoor.shop.example
	Limits  event.Limits

	// The handler can set these for the response.
	Index uint64 // log entry of a write
	Tag   string // ETag of what has versions
}

// Documents deletes documents, see server.Documents.
type Documents interface {
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
}

// Delete deletes the document that the path names. missing is the error if there is none.
func (c *Request) Delete(from Documents, kind string, missing error) error {
	found, index, err := from.DeleteDocument(c.Context, kind, c.Name)
	switch {
	case err != nil:
		return err
	case !found:
		return missing
	}
	c.Index = index
	return nil
}

// Failure is a response other than 200.
type Failure struct {
	Status  int
	Code    string // for programs, see DocumentedErrors
	Message string // for people
}

func (f *Failure) Error() string { return f.Code + ": " + f.Message }

// ErrConflict says that the log has rejected the change of a document, because another change came first. This node has applied
// that one by now, so the same request can be sent again.
var ErrConflict = Fail(http.StatusServiceUnavailable, "conflict", "another change came first; nothing was stored, send the request again")

// Fail returns a *Failure.
func Fail(status int, code, format string, args ...any) error {
	return &Failure{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
}
