package server

import (
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/access/members"
	"spoor/server/core/auth"
)

// Signing in at an identity provider: the browser goes there from getProvider, and returns to getCallback.

const (
	// attemptCookie holds what getCallback compares with the response of the provider. Unlike the session cookie, it is sent
	// when the browser comes from another site.
	attemptCookie = "spoor-sign-in"
	callbackPath  = "/api/session/callback"
)

// attempt is the content of attemptCookie.
type attempt struct {
	members.Attempt
	Callback string
}

func (s *Server) getProvider(ctx *fasthttp.RequestCtx, _ target) error {
	if s.provider == nil {
		return fail(fasthttp.StatusNotFound, "not_found", "this server has no identity provider; set --oidc-issuer")
	}
	if err := s.limitVisitor(ctx); err != nil {
		return err
	}
	callback := s.ownURL(ctx) + callbackPath
	address, a, err := s.provider.Start(callback)
	if err != nil {
		s.log.Error("cannot sign in with the identity provider", "error", err)
		sendHome(ctx, "provider_failed")
		return nil
	}
	value, err := json.Marshal(attempt{a, callback})
	if err != nil {
		return err
	}
	s.setAttemptCookie(ctx, base64.RawURLEncoding.EncodeToString(value), int(members.SignInLife/time.Second))
	ctx.Response.Header.Set(fasthttp.HeaderLocation, address)
	ctx.SetStatusCode(fasthttp.StatusFound)
	return nil
}

func (s *Server) getCallback(ctx *fasthttp.RequestCtx, _ target) error {
	if s.provider == nil {
		return fail(fasthttp.StatusNotFound, "not_found", "this server has no identity provider")
	}
	if err := s.checkReady(); err != nil {
		return err
	}
	var started attempt
	cookie, err := base64.RawURLEncoding.DecodeString(string(ctx.Request.Header.Cookie(attemptCookie)))
	s.setAttemptCookie(ctx, "", -1)
	args := ctx.QueryArgs()
	if err != nil || json.Unmarshal(cookie, &started) != nil || started.State == "" || started.State != string(args.Peek("state")) {
		sendHome(ctx, "sign_in_expired")
		return nil
	}
	if code := args.Peek("error"); len(code) > 0 {
		s.log.Warn("the identity provider has refused a sign-in", "error", quoted(code), "description", quoted(args.Peek("error_description")))
		sendHome(ctx, "provider_refused")
		return nil
	}
	wait, cancel := s.commitContext()
	defer cancel()
	from := members.Client{Address: s.clientAddress(ctx), Browser: string(ctx.UserAgent())}
	token, err := s.provider.Finish(wait, started.Attempt, string(args.Peek("code")), started.Callback, from)
	switch {
	case errors.Is(err, members.ErrNoAccount):
		sendHome(ctx, "no_account")
	case errors.Is(err, members.ErrNoGroup):
		sendHome(ctx, "no_group")
	case errors.Is(err, members.ErrTaken):
		sendHome(ctx, "account_taken")
	case errors.Is(err, members.ErrNoEmail):
		sendHome(ctx, "email_not_verified")
	case err != nil:
		s.log.Error("cannot sign in with the identity provider", "error", err)
		sendHome(ctx, "provider_failed")
	default:
		member, _ := s.members.Find([]byte(token))
		s.noteSignIn(ctx, &caller{member: member})
		s.setSessionCookie(ctx, token, int(auth.SessionLife/time.Second))
		sendHome(ctx, "")
	}
	return nil
}

// sendHome redirects from a path below /api/session to the dashboard, which explains the problem.
func sendHome(ctx *fasthttp.RequestCtx, problem string) {
	home := "../../#/"
	if problem != "" {
		ctx.SetUserValue(problemKey{}, problem)
		home += "?problem=" + problem
	}
	ctx.Response.Header.Set(fasthttp.HeaderLocation, home)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	ctx.SetStatusCode(fasthttp.StatusFound)
}

func (s *Server) setAttemptCookie(ctx *fasthttp.RequestCtx, value string, maxAge int) {
	c := fasthttp.AcquireCookie()
	defer fasthttp.ReleaseCookie(c)
	c.SetKey(attemptCookie)
	c.SetValue(value)
	c.SetPath("/")
	c.SetHTTPOnly(true)
	c.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	c.SetMaxAge(maxAge)
	c.SetSecure(strings.HasPrefix(s.ownURL(ctx), "https:"))
	ctx.Response.Header.SetCookie(c)
}

// ownURL returns the address at which the browser reaches the server.
func (s *Server) ownURL(ctx *fasthttp.RequestCtx) string {
	if s.opts.DashboardURL != "" {
		return s.opts.DashboardURL
	}
	scheme := "http"
	if isEncrypted(ctx) {
		scheme = "https"
	}
	return scheme + "://" + string(ctx.Host())
}

// pageOrigin returns the origin of the dashboard that sent a request, as the browser knows it.
func (s *Server) pageOrigin(ctx *fasthttp.RequestCtx) string {
	if origin := ctx.Request.Header.Peek(fasthttp.HeaderOrigin); isOwnOrigin(origin, ctx.Host()) {
		return string(origin)
	}
	return string(auth.OriginOf(nil, []byte(s.ownURL(ctx))))
}

// isEncrypted reports whether the client uses TLS, as far as a proxy says so. A client that forges the header only
// keeps its own cookies from being sent without TLS.
func isEncrypted(ctx *fasthttp.RequestCtx) bool {
	return ctx.IsTLS() || string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedProto)) == "https"
}
