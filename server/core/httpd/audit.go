package httpd

import (
	"bytes"
	"context"
	"errors"
	"net/http"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/routing"
)

const (
	previewAction = "change.preview" // a request with dryRun, which changes nothing
	deniedAction  = "request.denied" // to a route without an action
)

// Keys of values that a request carries.
type (
	pendingKey struct{} // its *audit.Pending
	manyKey    struct{} // set for Route.AuditInBulk
	relayedKey struct{} // set if the leader served it, and has recorded it
	problemKey struct{} // why signing in failed, if the response is a redirect
)

// PendingOf returns the audit record of a request, or nil.
func PendingOf(ctx *fasthttp.RequestCtx) *audit.Pending {
	p, _ := ctx.UserValue(pendingKey{}).(*audit.Pending)
	return p
}

// beginAudit starts the record of an admitted request.
func (s *Server) beginAudit(ctx *fasthttp.RequestCtx, to *Target) {
	if to.Audit != "" && s.Audit != nil {
		s.beginRecord(ctx, to.Audit, to)
		if to.AuditInBulk {
			ctx.SetUserValue(manyKey{}, true)
		}
	}
}

func (s *Server) beginRecord(ctx *fasthttp.RequestCtx, action string, to *Target) {
	r := audit.Record{Action: action, Actor: s.actorOf(ctx), Address: s.ClientAddress(ctx).String()}
	if isDryRun(ctx) {
		r.Action = previewAction
	}
	userID := ""
	if to.Param == PersonID {
		userID = to.Value
	} else {
		r.Object = to.Value
	}
	ctx.SetUserValue(pendingKey{}, s.Audit.Begin(r, userID))
}

func isDryRun(ctx *fasthttp.RequestCtx) bool { return len(ctx.QueryArgs().Peek("dryRun")) > 0 }

// actorOf returns who sent a request, whether or not it was admitted.
func (s *Server) actorOf(ctx *fasthttp.RequestCtx) audit.Actor {
	if actor := CallerOf(ctx).Actor(); actor.Kind != audit.Unknown {
		return actor
	}
	if member := s.Sessions.SignedIn(ctx); member != nil {
		return (&Caller{Member: member}).Actor()
	}
	if s.Keys.IsOpen() {
		return audit.Actor{Kind: audit.Local}
	}
	authorization := auth.FromAuthorization(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	key, _ := s.Keys.Identify(authorization, s.Sessions.SessionKey(ctx))
	return (&Caller{Key: key}).Actor()
}

// finishAudit ends the record of a request, and waits until that of a change is stored. Requests that were
// refused are recorded whatever they are for.
func (s *Server) finishAudit(ctx *fasthttp.RequestCtx, found *endpoint) {
	if s.Audit == nil {
		return
	}
	status := ctx.Response.StatusCode()
	refused := status == fasthttp.StatusUnauthorized || status == fasthttp.StatusForbidden
	p := PendingOf(ctx)
	if p == nil && !refused || ctx.UserValue(relayedKey{}) != nil {
		return
	}
	var rt *Route
	if found.routes != nil {
		rt = found.routes.method(ctx.Method())
	}
	if p == nil {
		r := audit.Record{Action: deniedAction, Actor: s.actorOf(ctx), Address: s.ClientAddress(ctx).String(), Object: found.metrics.name}
		if rt != nil && rt.Audit != "" {
			r.Action, r.Object = rt.Audit, ""
		}
		p = s.Audit.Begin(r, "")
	}
	p.Edit(func(r *audit.Record) {
		if r.Actor.Kind == audit.Unknown { // a handler found out, as when somebody signs in
			r.Actor = s.actorOf(ctx)
		}
	})
	outcome, code := audit.OK, errorCodeOf(ctx, status)
	if problem, _ := ctx.UserValue(problemKey{}).(string); problem != "" {
		refused, code = true, problem
	}
	switch {
	case refused:
		outcome = audit.Denied
	case status >= http.StatusBadRequest:
		outcome = audit.Failed
	}
	p.Finish(outcome, code, rt != nil && rt.isAuditedChange() && !isDryRun(ctx))
}

// isAuditedChange reports whether the record of a request must be stored before the response.
func (r *Route) isAuditedChange() bool {
	if r.Audit == "" || r.AuditInBulk {
		return false
	}
	return r.Method == "PUT" || r.Method == "DELETE" || r.Method == "POST" && (r.Key == auth.Admin || r.Key == auth.Edit)
}

// errorCodeOf returns the code in the response to a request that failed, or "".
func errorCodeOf(ctx *fasthttp.RequestCtx, status int) string {
	if status < http.StatusBadRequest || ctx.Response.IsBodyStream() {
		return ""
	}
	_, rest, _ := bytes.Cut(ctx.Response.Body(), []byte(`"code":"`))
	code, _, _ := bytes.Cut(rest, []byte{'"'})
	return api.Quoted(code)
}

// ChangeContext is CommitContext for a change: its log entry contains the record of the request, too, unless
// such records are counted together.
func (s *Server) ChangeContext(ctx *fasthttp.RequestCtx) (context.Context, context.CancelFunc) {
	wait, cancel := s.CommitContext()
	if ctx.UserValue(manyKey{}) != nil {
		return wait, cancel
	}
	return audit.With(wait, PendingOf(ctx)), cancel
}

// auditRecordsPath is where nodes send their records to the leader, on the port for other nodes.
const auditRecordsPath = "/audit/records"

// SendRecords sends records to the leader.
func (s *Server) SendRecords(ctx context.Context, records []byte) error {
	var request fasthttp.RequestCtx
	request.Request.Header.SetMethod(http.MethodPost)
	request.Request.SetRequestURI(auditRecordsPath)
	request.Request.Header.SetHost("leader") // HTTP needs one
	err := s.forwarder.Forward(ctx, &request, records, s.ClientAddress(&request))
	if status := request.Response.StatusCode(); err == nil && status != fasthttp.StatusOK {
		return api.Fail(status, "failed", "the leader answered %d: %.200s", status, request.Response.Body())
	}
	return err
}

// receiveRecords stores the records of another node.
func (s *Server) receiveRecords(ctx *fasthttp.RequestCtx) error {
	if _, fromNode := routing.WasForwarded(ctx); !fromNode { // Handle also serves the clients of projects
		return api.Fail(fasthttp.StatusForbidden, "forbidden", "only nodes of the cluster can write to the audit log")
	}
	if s.Audit == nil || !s.Cluster.IsLeader() {
		return api.ErrNotLeader
	}
	b, err := s.ReadBody(ctx, s.MaxBodyBytes)
	if err != nil {
		return err
	}
	defer b.Release()
	wait, cancel := s.CommitContext()
	defer cancel()
	err = s.Audit.Receive(wait, b.Data)
	if errors.Is(err, audit.ErrMalformed) {
		return api.Fail(fasthttp.StatusBadRequest, "bad_request", "%v", err)
	}
	if err != nil {
		return err
	}
	return RespondJSON(ctx, struct{}{})
}

// Record has a request recorded although its route has no action.
func (s *Server) Record(ctx *fasthttp.RequestCtx, action string) {
	if s.Audit != nil && PendingOf(ctx) == nil {
		s.beginRecord(ctx, action, &Target{Route: &Route{}})
	}
}

// RecordDenial has a request recorded as denied although its response is not an error, such as a redirect.
func RecordDenial(ctx *fasthttp.RequestCtx, code string) { ctx.SetUserValue(problemKey{}, code) }
