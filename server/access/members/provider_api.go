package members

import (
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
)

// Signing in at an identity provider: the browser goes there from getProvider, and returns to getCallback.

const (
	// attemptCookie holds what getCallback compares with the response of the provider. Unlike the session cookie, it is sent
	// when the browser comes from another site.
	attemptCookie = "spoor-sign-in"
	callbackPath  = "/api/session/callback"
)

// startedSignIn is the content of attemptCookie.
type startedSignIn struct {
	Attempt
	Callback string
}

func (a *API) getProvider(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if a.provider == nil {
		return api.Fail(fasthttp.StatusNotFound, "not_found", "this server has no identity provider; set --oidc-issuer")
	}
	if err := a.env.HTTP.LimitVisitor(ctx); err != nil {
		return err
	}
	callback := a.env.HTTP.OwnURL(ctx) + callbackPath
	address, attempt, err := a.provider.Start(callback)
	if err != nil {
		a.env.Log.Error("cannot sign in with the identity provider", "error", err)
		sendHome(ctx, "provider_failed")
		return nil
	}
	value, err := json.Marshal(startedSignIn{attempt, callback})
	if err != nil {
		return err
	}
	a.setAttemptCookie(ctx, base64.RawURLEncoding.EncodeToString(value), int(SignInLife/time.Second))
	ctx.Response.Header.Set(fasthttp.HeaderLocation, address)
	ctx.SetStatusCode(fasthttp.StatusFound)
	return nil
}

func (a *API) getCallback(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if a.provider == nil {
		return api.Fail(fasthttp.StatusNotFound, "not_found", "this server has no identity provider")
	}
	if err := a.env.HTTP.CheckReady(); err != nil {
		return err
	}
	var started startedSignIn
	cookie, err := base64.RawURLEncoding.DecodeString(string(ctx.Request.Header.Cookie(attemptCookie)))
	a.setAttemptCookie(ctx, "", -1)
	args := ctx.QueryArgs()
	if err != nil || json.Unmarshal(cookie, &started) != nil || started.State == "" || started.State != string(args.Peek("state")) {
		sendHome(ctx, "sign_in_expired")
		return nil
	}
	if code := args.Peek("error"); len(code) > 0 {
		a.env.Log.Warn("the identity provider has refused a sign-in", "error", api.Quoted(code), "description", api.Quoted(args.Peek("error_description")))
		sendHome(ctx, "provider_refused")
		return nil
	}
	wait, cancel := a.env.HTTP.CommitContext()
	defer cancel()
	from := Client{Address: a.env.HTTP.ClientAddress(ctx), Browser: string(ctx.UserAgent())}
	token, err := a.provider.Finish(wait, started.Attempt, string(args.Peek("code")), started.Callback, from)
	switch {
	case errors.Is(err, ErrNoAccount):
		sendHome(ctx, "no_account")
	case errors.Is(err, ErrNoGroup):
		sendHome(ctx, "no_group")
	case errors.Is(err, ErrTaken):
		sendHome(ctx, "account_taken")
	case errors.Is(err, ErrNoEmail):
		sendHome(ctx, "email_not_verified")
	case err != nil:
		a.env.Log.Error("cannot sign in with the identity provider", "error", err)
		sendHome(ctx, "provider_failed")
	default:
		member, _ := a.members.Find([]byte(token))
		noteSignIn(ctx, audit.Actor{Kind: audit.Person, ID: member.ID})
		a.setSessionCookie(ctx, token, int(auth.SessionLife/time.Second))
		sendHome(ctx, "")
	}
	return nil
}

// sendHome redirects from a path below /api/session to the dashboard, which explains the problem.
func sendHome(ctx *fasthttp.RequestCtx, problem string) {
	home := "../../#/"
	if problem != "" {
		httpd.RecordDenial(ctx, problem)
		home += "?problem=" + problem
	}
	ctx.Response.Header.Set(fasthttp.HeaderLocation, home)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	ctx.SetStatusCode(fasthttp.StatusFound)
}

func (a *API) setAttemptCookie(ctx *fasthttp.RequestCtx, value string, maxAge int) {
	c := newCookie(ctx, attemptCookie, value, fasthttp.CookieSameSiteLaxMode, maxAge)
	c.SetSecure(strings.HasPrefix(a.env.HTTP.OwnURL(ctx), "https:"))
	ctx.Response.Header.SetCookie(c)
}
