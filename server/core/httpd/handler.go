package httpd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/routing"
)

// Protocols serves the paths of other products' SDKs, which no route has.
type Protocols interface {
	// Find returns the handler of a path and the name of its protocol, or nil. The handler writes the whole response.
	Find(path []byte) (name string, handler fasthttp.RequestHandler)
	// Unknown is told about a path that nobody serves.
	Unknown(method, path []byte)
}

// ProtocolMethods are the methods of Protocols: some clients send events with GET.
const ProtocolMethods = "GET, HEAD, POST, OPTIONS"

// endpoint is what serves a path: routes of the API, or one of the Protocols, or nothing.
type endpoint struct {
	routes  *pathRoutes
	segment string                  // the parameter of routes, as it was sent
	handler fasthttp.RequestHandler // of the protocol

	metrics   *routeMetrics
	anyOrigin bool // pages of other websites may read the response
}

func (s *Server) findEndpoint(path []byte) endpoint {
	if routes, segment := s.router.find(path); routes != nil {
		return endpoint{routes: routes, segment: segment, metrics: routes.metrics, anyOrigin: routes.anyOrigin}
	}
	if s.protocols != nil {
		if name, handler := s.protocols.Find(path); handler != nil {
			return endpoint{handler: handler, metrics: s.metrics.protocols[name], anyOrigin: true}
		}
	}
	return endpoint{metrics: s.metrics.unknown}
}

// handle serves one request.
func (s *Server) handle(ctx *fasthttp.RequestCtx) {
	if s.Divert != nil && s.Divert(ctx) {
		return
	}
	start := time.Now() // for metrics only
	found := s.findEndpoint(ctx.URI().PathOriginal())
	defer s.finish(ctx, &found, start)
	s.markOrigin(ctx)
	s.markPrefix(ctx)
	if int(s.http.GetOpenConnectionsCount()) > s.MaxConns-s.MaxConns/8 {
		ctx.SetConnectionClose() // idle connections must not keep new clients out
	}
	if f := checkFraming(&ctx.Request.Header); f != nil {
		s.respondFailure(ctx, f)
		return
	}
	switch {
	case found.routes != nil:
		if err := s.serveRoute(ctx, found.routes, found.segment); err != nil {
			s.RespondError(ctx, err)
		}
	case found.handler != nil:
		// Some clients write with GET, so every request may need the leader.
		if !allowOrigin(ctx, ProtocolMethods) && s.ServeHere(ctx) {
			found.handler(ctx)
		}
	default:
		if s.protocols != nil {
			s.protocols.Unknown(ctx.Method(), ctx.URI().PathOriginal())
		}
		s.respondFailure(ctx, api.Fail(fasthttp.StatusNotFound, "not_found",
			"this path does not exist; GET / lists the API"))
	}
	s.finishAudit(ctx, &found)
	s.holdResponse(ctx)
}

// holdResponse counts a large response as memory of queries until it is sent. Otherwise, clients that do not read could fill the memory.
func (s *Server) holdResponse(ctx *fasthttp.RequestCtx) {
	const large = 16 << 10
	if s.QueryMemory == nil || ctx.Response.IsBodyStream() || len(ctx.Response.Body()) < large {
		return
	}
	conn := ctx.Conn()
	release := s.QueryMemory.Hold(int64(cap(ctx.Response.Body())), func() { _ = conn.Close() })
	ctx.SetUserValue(heldResponseKey{}, heldResponse(release))
}

type heldResponseKey struct{}

// heldResponse is a user value, which fasthttp closes after it has written the response.
type heldResponse func()

func (release heldResponse) Close() error {
	release()
	return nil
}

// finish counts and logs a request. It is deferred, and turns a panic into a response.
func (s *Server) finish(ctx *fasthttp.RequestCtx, found *endpoint, start time.Time) {
	if p := recover(); p != nil {
		s.Log.Error("request handler panicked", "route", found.metrics.name, "panic", fmt.Sprint(p), "stack",
			string(debug.Stack()))
		ctx.Response.Reset()
		if found.anyOrigin {
			nameOrigin(ctx)
		}
		s.respondFailure(ctx, errInternal().Final())
	}
	took := time.Since(start)
	found.metrics.done(ctx.Response.StatusCode(), took)
	s.logRequest(ctx, found.metrics.name, took)
}

// serveRoute checks the method, the key and the state of the node, and calls the handler.
func (s *Server) serveRoute(ctx *fasthttp.RequestCtx, routes *pathRoutes, segment string) error {
	if routes.anyOrigin && allowOrigin(ctx, "POST, OPTIONS") {
		return nil
	}
	rt := routes.method(ctx.Method())
	if rt == nil {
		ctx.Response.Header.Set("Allow", routes.allow)
		return api.Fail(fasthttp.StatusMethodNotAllowed, "method_not_allowed", "this path supports %s, not %s",
			routes.allow, api.Quoted(ctx.Method()))
	}
	if rt.Node == LeaderNode && !s.ServeHere(ctx) {
		return nil
	}
	to := Target{Route: rt}
	if segment != "" {
		var err error
		if to.Value, err = rt.Param.read(segment); err != nil {
			return err
		}
	}
	if rt.Node == caughtUpNode { // before the key is checked: it may have been revoked meanwhile
		if err := s.freshness.Await(s.ctx, ctx); err != nil {
			return err
		}
	}
	if err := s.CheckAccess(ctx, Access{Role: rt.Key, AnyOrigin: rt.AnyOrigin, restricted: rt.Restricted}); err != nil {
		return err
	}
	if rt.Key != auth.Open && !rt.BeforeReady {
		if err := s.CheckReady(); err != nil {
			return err
		}
	}
	s.beginAudit(ctx, &to)
	if !rt.Versioned && rt.Method != "GET" && len(ctx.Request.Header.Peek(fasthttp.HeaderIfMatch)) > 0 {
		return api.Fail(fasthttp.StatusPreconditionFailed, "no_versions", "this resource has no versions, so If-Match cannot hold; nothing was changed")
	}
	return rt.HTTP(ctx, to)
}

// ServeJSON makes a route's handler of a function that does not know about HTTP.
func (s *Server) ServeJSON(run func(*api.Request) (any, error)) func(*fasthttp.RequestCtx, Target) error {
	return func(ctx *fasthttp.RequestCtx, to Target) error {
		b, err := s.readCommand(ctx, to.MaxBody)
		if err != nil {
			return err
		}
		defer b.Release()
		PendingOf(ctx).Sent(b.Data)
		wait, cancel := s.ChangeContext(ctx)
		defer cancel()
		reading, stop := s.WhilePresent(ctx, s.QueryTimeout)
		defer stop()
		r := s.request(ctx)
		r.Context, r.Name, r.Body = wait, to.Value, b.Data
		var value any
		read := func(reading context.Context) (err error) {
			r.Reading = reading
			value, err = run(r)
			return err
		}
		if to.RunsQueries {
			err = s.RunQuery(reading, CallerOf(ctx).Client(), read)
		} else {
			err = read(reading)
		}
		if err != nil {
			return err
		}
		if r.Version != nil {
			ctx.Response.Header.Set(fasthttp.HeaderETag, api.ETag(*r.Version))
		}
		SetIndex(ctx, r.Index)
		if raw, isRaw := value.(api.Raw); isRaw {
			ctx.Response.Header.SetContentType(cmp.Or(raw.ContentType, JSONType))
			ctx.Response.SetBodyRaw(raw.Body)
			return nil
		}
		return RespondJSON(ctx, value)
	}
}

// request returns what the headers and the URL say.
func (s *Server) request(ctx *fasthttp.RequestCtx) *api.Request {
	who := CallerOf(ctx)
	r := &api.Request{
		Arg:         func(name string) string { return string(ctx.QueryArgs().Peek(name)) },
		IfMatch:     string(ctx.Request.Header.Peek(fasthttp.HeaderIfMatch)),
		IfNoneMatch: string(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)),
		Now:         s.Now(),
		Caller:      who.Name(),
		Creator:     who.Creator(),
		IsAdmin:     who.Key == nil || who.Key.Role == auth.Admin,
		IsOwner:     s.IsOwner(who),
		Restriction: who.Restriction(),
		Address:     who.Address,
		Page:        s.PageOrigin(ctx),
		Limits:      s.Limits,
	}
	if who.Member != nil {
		r.Member, r.Session = who.Member.ID, who.Member.Session
		r.IsAdmin = who.Member.Level == auth.Admin
	}
	if who.Key != nil && !who.Key.Static {
		r.KeyID = who.Key.ID
	}
	return r
}

// ServeHere reports whether this node is to serve a request that may write. Otherwise the leader
// has answered it, or the client has got an error.
func (s *Server) ServeHere(ctx *fasthttp.RequestCtx) bool {
	if _, forwarded := routing.WasForwarded(ctx); forwarded {
		if s.Cluster.IsLeader() {
			return true
		}
		s.RespondError(ctx, api.ErrNotLeader) // the node that forwarded it looks for the next leader
		return false
	}
	here, err := s.forwarder.Here(s.ctx)
	if here {
		return true
	}
	if err == nil {
		err = s.sendToLeader(ctx)
	}
	if errors.Is(err, routing.ErrHere) {
		return true
	}
	if err != nil {
		s.RespondError(ctx, err)
	}
	return false
}

// sendToLeader reads the whole request before it forwards it, so that a slow client holds memory of
// this node only. The leader checks the key.
func (s *Server) sendToLeader(ctx *fasthttp.RequestCtx) error {
	if key, verdict := s.Keys.Admit(auth.Write, WriteKeyCandidates(ctx)...); verdict == auth.Granted {
		ctx.SetUserValue(callerKey{}, &Caller{Key: key}) // its share of the memory counts
	}
	if s.UserHeader != "" && !s.ComesThroughProxy(ctx) {
		ctx.Request.Header.Del(s.UserHeader)
	}
	b := s.NewBody(CallerOf(ctx).Client())
	defer b.Release()
	if err := s.ReceiveBody(ctx, b, s.MaxBodyBytes); err != nil {
		return err
	}
	err := s.forwarder.Forward(s.ctx, ctx, b.Data, s.ClientAddress(ctx))
	if errors.Is(err, routing.ErrHere) {
		ctx.Request.SetBody(b.Data) // this node became the leader; see copyBody
	} else if PendingOf(ctx) != nil || ctx.Response.StatusCode() >= fasthttp.StatusBadRequest {
		ctx.SetUserValue(relayedKey{}, true)
	}
	return err
}

// CommitContext bounds a write to the log. It does not end with the client: a proposed entry is
// committed in any case.
func (s *Server) CommitContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), s.CommitTimeout)
}

// logRequest writes the access log. It never contains bodies, queries or keys.
func (s *Server) logRequest(ctx *fasthttp.RequestCtx, route string, took time.Duration) {
	if !s.Log.Enabled(s.ctx, slog.LevelDebug) {
		return
	}
	s.Log.Debug("request", "method", string(ctx.Method()), "route", route, "status", ctx.Response.StatusCode(),
		"bytes_in", ctx.Request.Header.ContentLength(), "took_ms", float64(took.Microseconds())/1000, "from",
		ctx.RemoteAddr().String())
}

// WithQuerySlot calls run as soon as fewer than Options.MaxQueries queries run. The context of run
// ends when the client closes the connection.
func (s *Server) WithQuerySlot(ctx *fasthttp.RequestCtx, run func(work context.Context) error) error {
	work, stop := s.WhilePresent(ctx, s.QueryTimeout)
	defer stop()
	return s.RunQuery(work, CallerOf(ctx).Client(), run)
}

// RunQuery calls run when it is the turn of a client.
func (s *Server) RunQuery(ctx context.Context, client admission.Client, run func(context.Context) error) error {
	turn, err := s.StartQuery(ctx, client)
	if err != nil {
		return err
	}
	return turn.Run(ctx, run)
}

// StartQuery returns as soon as fewer than Options.MaxQueries queries run. Those with the same key take turns with the others.
func (s *Server) StartQuery(ctx context.Context, client admission.Client) (*admission.Turn, error) {
	turn, err := s.Admission.StartQuery(ctx, client)
	if err == nil {
		s.metrics.queries.Inc()
	}
	return turn, err
}
