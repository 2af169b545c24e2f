package server

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/segment"
	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/routing"
	"spoor/server/ingestion/ingest"
)

// Errors of a Backend that become a response of their own.
var (
	// Nothing was stored.
	ErrNotLeader = errors.New("this node is not the leader of the cluster")
	ErrTooLarge  = errors.New("the log entry is too large")
	ErrDiskFull  = errors.New("the disk is full")
	ErrOldNodes  = errors.New("nodes with an older version don't support this request; upgrade all nodes first")
	ErrErased    = errors.New("the person was deleted")

	// ErrOverloaded: the log takes no more entries at the moment. Nothing was stored.
	ErrOverloaded error = &admission.BusyError{Resource: admission.Log, RetryAfter: time.Second}

	// ErrUnknown: the data may or may not be stored. Sending it again with the same eventIds is safe.
	ErrUnknown = errors.New("the outcome is unknown")

	ErrLimit       = errors.New("the query exceeds a limit")
	ErrNoDataDir   = errors.New("the server keeps its data in memory and has no data directory")
	ErrNoBackupDir = errors.New("the server has no directory for backups; start it with --backup-dir DIR")
)

// Erased is the rejection of an event or identify call about a deleted person.
var Erased = &event.Reject{
	Code:    "person_erased",
	Message: "this person was deleted; POST /api/users/ID/allow accepts new events of this ID",
}

// failure is a response other than 200.
type failure struct {
	status  int
	code    string // for programs; part of the API
	message string // for people: what was wrong, where, and what to do
	retry   int    // Retry-After in seconds; 0 for none
	close   bool   // the connection cannot be used again
}

func (f *failure) Error() string { return f.code + ": " + f.message }

func fail(status int, code, format string, args ...any) *failure {
	return &failure{status: status, code: code, message: fmt.Sprintf(format, args...)}
}

// again asks the client to retry after a second.
func (f *failure) again() *failure {
	f.retry = 1
	return f
}

// final closes the connection after the response.
func (f *failure) final() *failure {
	f.close = true
	return f
}

const (
	codeNotLeader = "not_leader" // nothing was stored, and another node may store it
	codeDamaged   = "damaged"

	jsonType = "application/json; charset=utf-8"

	// maxQuoted is how much of the input an error message repeats, in bytes.
	maxQuoted = 100
)

// quoted shortens input for an error message.
func quoted[T string | []byte](input T) string {
	return string(input[:min(len(input), maxQuoted)])
}

func respond(ctx *fasthttp.RequestCtx, body []byte) {
	ctx.Response.Header.SetContentType(jsonType)
	ctx.Response.SetBody(body)
}

// respondJSON responds with v as JSON.
func respondJSON(ctx *fasthttp.RequestCtx, v any) error {
	body, err := json.Marshal(v, jsontext.AllowInvalidUTF8(true), json.FormatNilSliceAsNull(false))
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	respond(ctx, body)
	return nil
}

func (s *Server) respondError(ctx *fasthttp.RequestCtx, err error) {
	var q *QueryError
	if errors.As(err, &q) {
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		if err := respondJSON(ctx, map[string]*QueryError{"error": q}); err == nil {
			return
		}
	}
	f := s.failureOf(err)
	if f.code == codeNotLeader {
		routing.SayNotLeader(ctx)
	}
	if f.status == fasthttp.StatusInternalServerError {
		s.log.Error("request failed", "method", string(ctx.Method()), "path", quoted(ctx.URI().PathOriginal()), "error",
			err)
	}
	s.respondFailure(ctx, f)
}

func (s *Server) respondFailure(ctx *fasthttp.RequestCtx, f *failure) {
	ctx.SetStatusCode(f.status)
	if f.retry > 0 {
		ctx.Response.Header.Set("Retry-After", strconv.Itoa(f.retry))
	}
	if f.close {
		ctx.SetConnectionClose()
	}
	respond(ctx, appendError(nil, f.code, f.message))
}

func appendError(dst []byte, code, message string) []byte {
	dst, _ = jsontext.AppendQuote(append(dst, `{"error":{"code":`...), code)
	dst, _ = jsontext.AppendQuote(append(dst, `,"message":`...), message)
	return append(dst, `}}`...)
}

// failureOf returns the response to an error of a lower layer.
func (s *Server) failureOf(err error) *failure {
	var f *failure
	var apiFailure *api.Failure
	var rejected *event.Reject
	var busy *admission.BusyError
	switch {
	case errors.As(err, &apiFailure):
		f = fail(apiFailure.Status, apiFailure.Code, "%s", apiFailure.Message)
		if f.status == fasthttp.StatusServiceUnavailable {
			f.retry = 1
		}
		return f
	case errors.As(err, &f):
		return f
	case errors.As(err, &rejected):
		return fail(fasthttp.StatusBadRequest, rejected.Code, "%s (byte %d of the body)", rejected.Message,
			rejected.Offset)

	// Writes.
	case errors.Is(err, ingest.ErrTooManyEvents):
		return fail(fasthttp.StatusRequestEntityTooLarge, "too_many_events",
			"a request may hold %d events; send several requests", s.opts.MaxEvents)
	case errors.As(err, &busy):
		return busyFailure(busy)
	case errors.Is(err, ingest.ErrClosed), errors.Is(err, context.Canceled) && s.ctx.Err() != nil:
		return fail(fasthttp.StatusServiceUnavailable, "shutting_down",
			"the server is shutting down; nothing was stored, send the request again").again().final()
	case errors.Is(err, ErrNotLeader):
		return fail(fasthttp.StatusServiceUnavailable, codeNotLeader,
			"this node is no longer the leader of the cluster; nothing was stored, send the request again").again()
	case errors.Is(err, ErrErased):
		return fail(fasthttp.StatusForbidden, Erased.Code, "%s", Erased.Message)
	case errors.Is(err, ErrUnknown), errors.Is(err, ingest.ErrPartly):
		return fail(fasthttp.StatusServiceUnavailable, "unknown",
			"the events may or may not be stored; send them again with the same eventIds, which is safe").again()
	case errors.Is(err, ErrTooLarge):
		return fail(fasthttp.StatusRequestEntityTooLarge, "too_large", "an event or document is too large to be stored")
	case errors.Is(err, ErrDiskFull):
		return fail(fasthttp.StatusInsufficientStorage, "disk_full",
			"the server's disk is full; nothing was stored").again()
	case errors.Is(err, syscall.ENOSPC):
		return fail(fasthttp.StatusInsufficientStorage, "disk_full", "the server's disk is full; free some space, then try again").again()
	case errors.Is(err, ErrOldNodes):
		// A new cluster needs a moment to find out what its nodes support.
		return fail(fasthttp.StatusServiceUnavailable, "old_nodes", "%v", ErrOldNodes).again()

	// Files.
	case errors.Is(err, ErrNoDataDir):
		return fail(fasthttp.StatusConflict, "no_data_dir", "%v", ErrNoDataDir)
	case errors.Is(err, ErrNoBackupDir):
		return fail(fasthttp.StatusConflict, "no_backup_dir", "%v", ErrNoBackupDir)
	case errors.Is(err, engine.ErrOtherBackup):
		return fail(fasthttp.StatusConflict, "other_backup", "%v", err)
	case errors.Is(err, segment.ErrCorrupt):
		return fail(fasthttp.StatusInternalServerError, codeDamaged,
			"a data file of this node is damaged. A cluster repairs it from another node; on a single node, run spoor verify and restore a backup")
	case errors.Is(err, objstore.ErrUnavailable):
		return fail(fasthttp.StatusServiceUnavailable, "object_store_away",
			"%v; try again later, or query only days on the server's disk (see local in GET /api/raw)", err).again()

	// Queries.
	case errors.Is(err, ErrLimit):
		return fail(fasthttp.StatusUnprocessableEntity, "query_limit",
			"%v; narrow the time range, the events or the breakdown", err)
	case errors.Is(err, context.DeadlineExceeded):
		return fail(fasthttp.StatusServiceUnavailable, "timeout",
			"the request exceeded its time limit; narrow the time range or the events").again()
	case errors.Is(err, context.Canceled):
		return fail(499, "canceled", "the client closed the connection").final()
	}
	return errInternal()
}

// maxRetryAfter is the longest Retry-After in a response: some clients ignore longer times.
const maxRetryAfter = 300 * time.Second

func busyFailure(busy *admission.BusyError) *failure {
	var f *failure
	switch busy.Resource {
	case admission.KeyRate:
		f = fail(fasthttp.StatusTooManyRequests, "rate_limited",
			"this key has exceeded its rate; nothing was stored, send the request again later")
	case admission.Queries:
		f = fail(fasthttp.StatusTooManyRequests, "too_many_queries",
			"%d queries are running, which is the limit; try again", busy.Limit)
	case admission.Exports:
		f = fail(fasthttp.StatusTooManyRequests, "too_many_exports",
			"%d exports are running, which is the limit; try again", busy.Limit)
	case admission.Operations:
		f = fail(fasthttp.StatusTooManyRequests, "busy",
			"a verification or backup is already running; try again when it is done")
	case admission.Reads:
		f = fail(fasthttp.StatusServiceUnavailable, "overloaded",
			"%d reads wait for this node to catch up, which is the limit; try again", busy.Limit)
	default:
		f = fail(fasthttp.StatusServiceUnavailable, "overloaded",
			"the server is overloaded (%s); nothing was stored, send the request again", busy)
	}
	wait := min(busy.RetryAfter, maxRetryAfter)
	f.retry = max(1, int((wait+time.Second-1)/time.Second))
	return f
}

func errInternal() *failure {
	return fail(fasthttp.StatusInternalServerError, "internal", "internal error; the server's log has the reason")
}
