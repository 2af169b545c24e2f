package server

import (
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/routing"
	"spoor/server/ingestion/compat"
)

// endpoint is what serves a path: routes of the API, or a compatibility endpoint, or nothing.
type endpoint struct {
	routes  *pathRoutes
	segment string // the parameter of routes, as it was sent

	dialect compat.Dialect
	handler compat.Handler // of the compatibility endpoint

	metrics   *routeMetrics
	anyOrigin bool // pages of other websites may read the response
}

func (s *Server) findEndpoint(path []byte) endpoint {
	if routes, segment := s.router.find(path); routes != nil {
		return endpoint{routes: routes, segment: segment, metrics: routes.metrics, anyOrigin: routes.anyOrigin}
	}
	if dialect, handler := s.opts.Compat.Find(path); handler != nil {
		return endpoint{dialect: dialect, handler: handler, metrics: s.router.compat[dialect.Name()], anyOrigin: true}
	}
	return endpoint{metrics: s.router.unknown}
}

// handle serves one request.
func (s *Server) handle(ctx *fasthttp.RequestCtx) {
	if s.serveProject(ctx) {
		return
	}
	start := time.Now() // for metrics only
	found := s.findEndpoint(ctx.URI().PathOriginal())
	defer s.finish(ctx, &found, start)
	markSecure(ctx)
	if int(s.http.GetOpenConnectionsCount()) > s.opts.MaxConns-s.opts.MaxConns/8 {
		ctx.SetConnectionClose() // idle connections must not keep new clients out
	}
	if f := checkFraming(&ctx.Request.Header); f != nil {
		s.respondFailure(ctx, f)
		return
	}
	switch {
	case found.routes != nil:
		if err := s.serveRoute(ctx, found.routes, found.segment); err != nil {
			s.respondError(ctx, err)
		}
	case found.handler != nil:
		// Some clients write with GET, so every request may need the leader.
		if !allowOrigin(ctx, compatMethods) && s.serveHere(ctx) {
			s.serveCompat(ctx, found.dialect, found.handler)
		}
	default:
		s.noteUnknownPath(ctx.Method(), ctx.URI().PathOriginal())
		s.respondFailure(ctx, fail(fasthttp.StatusNotFound, "not_found",
			"this path does not exist; GET / lists the API"))
	}
	s.finishAudit(ctx, &found)
}

// finish counts and logs a request. It is deferred, and turns a panic into a response.
func (s *Server) finish(ctx *fasthttp.RequestCtx, found *endpoint, start time.Time) {
	if p := recover(); p != nil {
		s.log.Error("request handler panicked", "route", found.metrics.name, "panic", fmt.Sprint(p), "stack",
			string(debug.Stack()))
		ctx.Response.Reset()
		if found.anyOrigin {
			nameOrigin(ctx)
		}
		s.respondFailure(ctx, errInternal().final())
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
		return fail(fasthttp.StatusMethodNotAllowed, "method_not_allowed", "this path supports %s, not %s",
			routes.allow, quoted(ctx.Method()))
	}
	if rt.Node == leaderNode && !s.serveHere(ctx) {
		return nil
	}
	to := target{route: rt}
	if segment != "" {
		var err error
		if to.param, err = rt.Param.read(segment); err != nil {
			return err
		}
	}
	if rt.Node == caughtUpNode { // before the key is checked: it may have been revoked meanwhile
		if err := s.freshness.Await(s.ctx, ctx); err != nil {
			return err
		}
	}
	if err := s.checkAccess(ctx, accessRule{role: rt.Key, anyOrigin: rt.AnyOrigin, restricted: rt.Restricted}); err != nil {
		return err
	}
	if rt.Key != auth.Open && !rt.BeforeReady {
		if err := s.checkReady(); err != nil {
			return err
		}
	}
	s.beginAudit(ctx, &to)
	return rt.HTTP(ctx, to)
}

// serveJSON makes a route's handler of a function that does not know about HTTP.
func (s *Server) serveJSON(run func(*api.Request) (any, error)) func(*fasthttp.RequestCtx, target) error {
	return func(ctx *fasthttp.RequestCtx, to target) error {
		b, err := s.readBody(ctx, to.MaxBody)
		if err != nil {
			return err
		}
		defer b.release()
		pendingOf(ctx).Sent(b.data)
		wait, cancel := s.changeContext(ctx)
		defer cancel()
		reading, stop := s.whilePresent(ctx, s.opts.QueryTimeout)
		defer stop()
		who := callerOf(ctx)
		r := &api.Request{
			Context: wait,
			Reading: reading,
			Name:    to.param,
			Body:    b.data,
			Now:     s.opts.Now(),
			Caller:  who.name(),
			Member:  who.memberID(),
			IsOwner: s.isOwner(who),
			Session: who.session,
			Address: who.address,
			Page:    s.pageOrigin(ctx),
			Limits:  s.opts.Limits,
			Arg:     func(name string) string { return string(ctx.QueryArgs().Peek(name)) },
			IfMatch: string(ctx.Request.Header.Peek(fasthttp.HeaderIfMatch)),
		}
		if role := who.restriction; role != nil {
			r.MaySee = func(text string) bool { return s.checkVisible(role, text) == nil }
		}
		if to.RunsQueries {
			done, err := s.startQuery(reading, ctx)
			if err != nil {
				return err
			}
			defer done()
		}
		value, err := run(r)
		if err != nil {
			return err
		}
		if r.Tag != "" {
			ctx.Response.Header.Set(fasthttp.HeaderETag, r.Tag)
		}
		setIndex(ctx, r.Index)
		return respondJSON(ctx, value)
	}
}

// serveHere reports whether this node is to serve a request that may write. Otherwise the leader
// has answered it, or the client has got an error.
func (s *Server) serveHere(ctx *fasthttp.RequestCtx) bool {
	if _, forwarded := routing.WasForwarded(ctx); forwarded {
		if s.opts.Cluster.IsLeader() {
			return true
		}
		s.respondError(ctx, ErrNotLeader) // the node that forwarded it looks for the next leader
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
		s.respondError(ctx, err)
	}
	return false
}

// sendToLeader reads the whole request before it forwards it, so that a slow client holds memory of
// this node only. The leader checks the key.
func (s *Server) sendToLeader(ctx *fasthttp.RequestCtx) error {
	if key, verdict := s.opts.Keys.Admit(auth.Write, writeKeyCandidates(ctx)...); verdict == auth.Granted {
		ctx.SetUserValue(callerKey{}, &caller{key: key}) // its share of the memory counts
	}
	if s.opts.UserHeader != "" && !s.comesThroughProxy(ctx) {
		ctx.Request.Header.Del(s.opts.UserHeader)
	}
	b := s.newBody(callerOf(ctx).id())
	defer b.release()
	if err := s.receiveBody(ctx, b, s.opts.MaxBodyBytes); err != nil {
		return err
	}
	err := s.forwarder.Forward(s.ctx, ctx, b.data, s.clientAddress(ctx))
	if errors.Is(err, routing.ErrHere) {
		ctx.Request.SetBody(b.data) // this node became the leader; see copyBody
	} else if pendingOf(ctx) != nil || ctx.Response.StatusCode() >= fasthttp.StatusBadRequest {
		ctx.SetUserValue(relayedKey{}, true)
	}
	return err
}
