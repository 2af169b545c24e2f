package httpd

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
	"spoor/engine/query/budget"
	"spoor/segment"
	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/routing"
	"spoor/server/core/tasks"
)

// JSONType is the content type of JSON responses.
const JSONType = "application/json; charset=utf-8"

// Respond responds with JSON that is already encoded.
func Respond(ctx *fasthttp.RequestCtx, body []byte) {
	ctx.Response.Header.SetContentType(JSONType)
	ctx.Response.SetBody(body)
}

// RespondJSON responds with v as JSON.
func RespondJSON(ctx *fasthttp.RequestCtx, v any) error {
	body, err := json.Marshal(v, jsontext.AllowInvalidUTF8(true), json.FormatNilSliceAsNull(false))
	if err != nil {
		return fmt.Errorf("encode the response: %w", err)
	}
	Respond(ctx, body)
	return nil
}

// RespondError writes the response to an error.
func (s *Server) RespondError(ctx *fasthttp.RequestCtx, err error) {
	if errors.Is(err, context.Canceled) && !s.stillAllowed(ctx)() {
		err = ErrRevoked
	}
	var q *api.QueryError
	if errors.As(err, &q) {
		ctx.SetStatusCode(fasthttp.StatusBadRequest)
		if err := RespondJSON(ctx, map[string]*api.QueryError{"error": q}); err == nil {
			return
		}
	}
	f := s.FailureOf(err)
	if f.Code == api.ErrNotLeader.Code {
		routing.SayNotLeader(ctx)
	}
	if f.Status == fasthttp.StatusInternalServerError {
		s.Log.Error("request failed", "method", string(ctx.Method()), "path", api.Quoted(ctx.URI().PathOriginal()), "error",
			err)
	}
	s.respondFailure(ctx, f)
}

func (s *Server) respondFailure(ctx *fasthttp.RequestCtx, f *api.Failure) {
	ctx.SetStatusCode(f.Status)
	if f.RetryAfter > 0 {
		ctx.Response.Header.Set("Retry-After", strconv.Itoa(f.RetryAfter))
	}
	if f.Close {
		ctx.SetConnectionClose()
	}
	Respond(ctx, AppendError(nil, f.Code, f.Message))
}

// AppendError appends the body of an error response.
func AppendError(dst []byte, code, message string) []byte {
	dst, _ = jsontext.AppendQuote(append(dst, `{"error":{"code":`...), code)
	dst, _ = jsontext.AppendQuote(append(dst, `,"message":`...), message)
	return append(dst, `}}`...)
}

// Delayed is FailureOf for a request that holds nothing any longer. A paused client waits for the response: if it ignores Retry-After,
// it would otherwise keep the server busy with decompressing what it then refuses.
func (s *Server) Delayed(err error) *api.Failure {
	if admission.IsPaused(err) {
		tasks.Sleep(s.accepting, s.WaitTimeout)
	}
	return s.FailureOf(err)
}

// FailureOf returns the response to an error of a lower layer.
func (s *Server) FailureOf(err error) *api.Failure {
	var f *api.Failure
	var rejected *event.Reject
	var busy *admission.BusyError
	switch {
	case errors.As(err, &f):
		return f
	case errors.As(err, &rejected):
		return api.Fail(fasthttp.StatusBadRequest, rejected.Code, "%s (byte %d of the body)", rejected.Message, rejected.Offset)
	case errors.As(err, &busy):
		return busyFailure(busy)
	case errors.Is(err, budget.ErrCrowded):
		return api.Fail(fasthttp.StatusTooManyRequests, "too_many_queries",
			"other queries need the memory, and this one needs most; try again, or narrow the time range, the events or the breakdown").Again()
	case errors.Is(err, context.Canceled) && s.ctx.Err() != nil:
		return s.FailureOf(api.ErrShuttingDown)
	case errors.Is(err, syscall.ENOSPC):
		return api.Fail(fasthttp.StatusInsufficientStorage, "disk_full", "the server's disk is full; free some space, then try again").Again()
	case errors.Is(err, engine.ErrOtherBackup):
		return api.Fail(fasthttp.StatusConflict, "other_backup", "%v", err)
	case errors.Is(err, segment.ErrCorrupt):
		return api.Fail(fasthttp.StatusInternalServerError, api.CodeDamaged,
			"a data file of this node is damaged. A cluster repairs it from another node; on a single node, run spoor verify and restore a backup")
	case errors.Is(err, objstore.ErrUnavailable):
		return api.Fail(fasthttp.StatusServiceUnavailable, "object_store_away",
			"%v; try again later, or query only days on the server's disk (see local in GET /api/raw)", err)

	case errors.Is(err, context.DeadlineExceeded):
		return api.Fail(fasthttp.StatusServiceUnavailable, "timeout",
			"the request exceeded its time limit; narrow the time range or the events")
	case errors.Is(err, context.Canceled):
		return api.Fail(499, "canceled", "the client closed the connection").Final()
	}
	return errInternal()
}

// maxRetryAfter is the longest Retry-After in a response: some clients ignore longer times.
const maxRetryAfter = 300 * time.Second

func busyFailure(busy *admission.BusyError) *api.Failure {
	var f *api.Failure
	switch busy.Resource {
	case admission.KeyRate:
		f = api.Fail(fasthttp.StatusTooManyRequests, "rate_limited",
			"this key has exceeded its rate; nothing was stored, send the request again later")
	case admission.ClientShare:
		f = api.Fail(fasthttp.StatusTooManyRequests, "rate_limited", "%s. Nothing was stored", busy)
	case admission.Queries:
		f = api.Fail(fasthttp.StatusTooManyRequests, "too_many_queries",
			"too many queries are waiting for their turn, of which a key runs %d at once; try again", busy.Limit)
	case admission.Exports:
		f = api.Fail(fasthttp.StatusTooManyRequests, "too_many_exports",
			"%d exports are running, which is the limit; try again", busy.Limit)
	case admission.Operations:
		f = api.Fail(fasthttp.StatusTooManyRequests, "busy",
			"a verification or backup is already running; try again when it is done")
	case admission.Reads:
		f = api.Fail(fasthttp.StatusServiceUnavailable, "overloaded",
			"%d reads wait for this node to catch up, which is the limit; try again", busy.Limit)
	default:
		f = api.Fail(fasthttp.StatusServiceUnavailable, "overloaded",
			"the server is overloaded (%s); nothing was stored, send the request again", busy)
	}
	wait := min(busy.RetryAfter, maxRetryAfter)
	f.RetryAfter = max(1, int((wait+time.Second-1)/time.Second))
	return f
}

func errInternal() *api.Failure {
	return api.Fail(fasthttp.StatusInternalServerError, "internal", "internal error; the server's log has the reason")
}

// SetIndex tells the client which log entry holds its write. A read that sends the value back sees the write.
func SetIndex(ctx *fasthttp.RequestCtx, index uint64) {
	if index == 0 {
		return
	}
	var buf [20]byte
	text := strconv.AppendUint(buf[:0], index, 10)
	ctx.Response.Header.SetCanonical(headerIndex, text)
	ctx.Response.Header.SetCanonical(headerSession, text)
}

var (
	headerIndex   = []byte("X-Spoor-Index")
	headerSession = []byte(routing.SessionHeader)
)
