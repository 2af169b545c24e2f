package api

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"spoor/server/core/admission"
)

// Failure is a response other than 200.
type Failure struct {
	Status     int
	Code       string // for programs, see docs/reference/errors.md
	Message    string // for people: what was wrong, where, and what to do
	RetryAfter int    // in seconds; 0 for no such header
	Close      bool   // the connection cannot be used again
}

func (f *Failure) Error() string { return f.Code + ": " + f.Message }

// Fail returns a failure. With the status 503, it asks the client to retry after a second.
func Fail(status int, code, format string, args ...any) *Failure {
	f := &Failure{Status: status, Code: code, Message: fmt.Sprintf(format, args...)}
	if status == http.StatusServiceUnavailable {
		f.RetryAfter = 1
	}
	return f
}

// Again returns a copy that asks the client to retry after a second.
func (f Failure) Again() *Failure {
	f.RetryAfter = 1
	return &f
}

// Final returns a copy that closes the connection after the response.
func (f Failure) Final() *Failure {
	f.Close = true
	return &f
}

// Error codes that callers look for.
const (
	CodeNotReady = "not_ready"
	CodeDamaged  = "damaged"
)

// Why a write has failed. After all but ErrUnknown, nothing was stored.
var (
	// ErrUnknown: the data may or may not be stored.
	ErrUnknown error = Fail(http.StatusServiceUnavailable, "unknown",
		"the events may or may not be stored; send them again with the same eventIds, which is safe")
	// ErrNotLeader: another node may store it.
	ErrNotLeader = Fail(http.StatusServiceUnavailable, "not_leader",
		"this node is no longer the leader of the cluster; nothing was stored, send the request again")
	// ErrConflict: the log has rejected the change of a document, because another change came first. This node has applied that
	// one by now, so the same request can be sent again.
	ErrConflict error = Fail(http.StatusServiceUnavailable, "conflict", "another change came first; nothing was stored, send the request again")
	// ErrOldNodes also occurs in a new cluster, which needs a moment to find out what its nodes support.
	ErrOldNodes    error = Fail(http.StatusServiceUnavailable, "old_nodes", "nodes with an older version don't support this request; upgrade all nodes first")
	ErrTooLarge    error = Fail(http.StatusRequestEntityTooLarge, "too_large", "an event or document is too large to be stored")
	ErrDiskFull    error = Fail(http.StatusInsufficientStorage, "disk_full", "the server's disk is full; nothing was stored").Again()
	ErrErased            = Fail(http.StatusForbidden, "person_erased", "this person was deleted; POST /api/users/ID/allow accepts new events of this ID")
	ErrPersonLimit       = Fail(http.StatusConflict, "person_limit",
		"this needs a new person, but the project is at its limit of persons; send new persons to another project, and see spoor doctor")

	ErrShuttingDown error = Fail(http.StatusServiceUnavailable, "shutting_down", "the server is shutting down; nothing was stored, send the request again").Final()
	// ErrOverloaded: the log takes no more entries at the moment.
	ErrOverloaded error = &admission.BusyError{Resource: admission.Log, RetryAfter: time.Second}
)

// IsBusy reports whether nothing was stored, and another attempt may succeed.
func IsBusy(err error) bool {
	if err == nil || errors.Is(err, ErrUnknown) {
		return false
	}
	var busy *admission.BusyError
	var f *Failure
	notReady := errors.As(err, &f) && f.Code == CodeNotReady
	return notReady || errors.As(err, &busy) || errors.Is(err, ErrNotLeader)
}

// QueryError says what is wrong with a query, and where.
type QueryError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Line    int    `json:"line,omitzero"`
	Column  int    `json:"column,omitzero"`
	Hint    string `json:"hint,omitzero"`
}

func (e *QueryError) Error() string { return e.Message }

// maxQuoted is how much of the input an error message repeats, in bytes.
const maxQuoted = 100

// Quoted shortens input for an error message.
func Quoted[T string | []byte](input T) string { return string(input[:min(len(input), maxQuoted)]) }
