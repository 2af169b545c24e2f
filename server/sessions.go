package server

import (
	"context"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/access/members"
	"spoor/server/core/auth"
)

const (
	// sessionCookie holds the token of a dashboard session.
	sessionCookie = "spoor_session"
	// sessionHeader must come with the cookie. Pages of other websites cannot set it, because they
	// need a preflight for it, which is not granted.
	sessionHeader = "X-Spoor-Session"
)

// sessionKey returns the text of the key that opened the request's session, or nil.
func (s *Server) sessionKey(ctx *fasthttp.RequestCtx) []byte {
	if len(ctx.Request.Header.Peek(sessionHeader)) == 0 {
		return nil
	}
	return s.sessions.Key(ctx.Request.Header.Cookie(sessionCookie), s.opts.Now())
}

// signedIn returns the member whose browser sent the request, or nil.
func (s *Server) signedIn(ctx *fasthttp.RequestCtx) (*members.Member, *members.Session) {
	if len(ctx.Request.Header.Peek(sessionHeader)) == 0 {
		return nil, nil
	}
	if s.opts.UserHeader != "" && s.comesThroughProxy(ctx) {
		named := ctx.Request.Header.PeekAll(s.opts.UserHeader)
		if len(named) > 1 { // the proxy has added its header to one of the client
			return nil, nil
		}
		if len(named) == 1 && len(named[0]) > 0 {
			return s.members.Named(string(named[0]), s.opts.UserRole), &members.Session{}
		}
	}
	return s.members.Find(ctx.Request.Header.Cookie(sessionCookie))
}

// sessionStatus says who uses the dashboard.
type sessionStatus struct {
	Required bool   `json:"required"`        // the dashboard needs somebody who is signed in
	Role     string `json:"role"`            // read, edit or admin; empty if nobody is signed in
	Name     string `json:"name"`            // of the member or key
	Member   string `json:"member,omitzero"` // ID of the member
	// Restricted: the member sees numbers, but no single people or events.
	Restricted bool   `json:"restricted,omitzero"`
	Members    bool   `json:"members"`           // there are members, so people can sign in with a password
	Provider   string `json:"provider,omitzero"` // name of the identity provider
	Project    string `json:"project,omitzero"`  // "" in the default project
}

func (s *Server) sessionStatus() sessionStatus {
	status := sessionStatus{Required: !s.opts.Keys.IsOpen(), Members: s.opts.Keys.HasMembers()}
	status.Project = s.opts.Project
	if s.provider != nil {
		status.Provider = s.provider.Name()
	}
	return status
}

func (s *Server) memberStatus(m *members.Member) sessionStatus {
	status := s.sessionStatus()
	role := s.members.RoleOf(m)
	status.Role = role.Level.String()
	status.Restricted = role.IsCustom
	status.Name = m.Display()
	status.Member = m.ID
	return status
}

func (s *Server) keyStatus(key *auth.Key) sessionStatus {
	status := s.sessionStatus()
	status.Role = key.Role.String()
	status.Name = key.Name
	return status
}

// getSession returns whether the dashboard needs somebody who is signed in, and who it is.
func (s *Server) getSession(ctx *fasthttp.RequestCtx, _ target) error {
	status := s.sessionStatus()
	if !status.Required {
		status.Role = auth.Admin.String()
	} else if m, _ := s.signedIn(ctx); m != nil {
		status = s.memberStatus(m)
	} else if key, _ := s.opts.Keys.Identify(s.sessionKey(ctx)); key != nil {
		status = s.keyStatus(key)
	}
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return respondJSON(ctx, status)
}

// signIn is the body of POST /api/session: a key, or the credentials of a member, or the answer to an invitation.
type signIn struct {
	Key        string              `json:"key"`
	Email      string              `json:"email"`
	Password   string              `json:"password"`
	Code       string              `json:"code"`
	Passkey    jsontext.Value      `json:"passkey"`
	Invitation *members.Acceptance `json:"invitation"`
}

// postSession signs in. The response sets a cookie.
func (s *Server) postSession(ctx *fasthttp.RequestCtx, to target) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	var request signIn
	if err := readJSON(b.data, &request, json.RejectUnknownMembers(true)); err != nil {
		return err
	}
	if len(ctx.Request.Header.Peek(sessionHeader)) == 0 {
		return fail(fasthttp.StatusForbidden, "bad_origin",
			"the header %s is missing; only the server's own dashboard can sign in", sessionHeader)
	}
	if request.Key != "" {
		return s.signInWithKey(ctx, request.Key)
	}
	ctx.Request.Header.Del(fasthttp.HeaderContentEncoding)
	ctx.Request.SetBody(b.data) // for the leader, which stores the session; see copyBody
	if !s.serveHere(ctx) {
		return nil
	}
	wait, cancel := s.commitContext()
	defer cancel()
	from := members.Client{Address: s.clientAddress(ctx), Browser: string(ctx.UserAgent())}
	var token string
	var member *members.Member
	if request.Invitation != nil {
		request.Invitation.Code = request.Code
		token, member, err = s.members.Accept(wait, *request.Invitation, from)
	} else {
		credentials := members.Credentials{
			Email: request.Email, Password: request.Password, Code: request.Code, Passkey: request.Passkey, Page: s.pageOrigin(ctx),
		}
		token, member, err = s.members.SignIn(wait, credentials, from)
	}
	if err != nil {
		s.noteFailedSignIn(ctx, request.Email)
		return err
	}
	s.noteSignIn(ctx, &caller{member: member})
	s.setSessionCookie(ctx, token, int(auth.SessionLife/time.Second))
	return respondJSON(ctx, s.memberStatus(member))
}

// readVisitor reads the JSON that somebody sends before signing in. The caller releases the body.
func (s *Server) readVisitor(ctx *fasthttp.RequestCtx, to target, request any) (*body, error) {
	if err := s.checkReady(); err != nil {
		return nil, err
	}
	if err := s.limitVisitor(ctx); err != nil {
		return nil, err
	}
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return nil, err
	}
	if err := readJSON(b.data, request, json.RejectUnknownMembers(true)); err != nil {
		b.release()
		return nil, err
	}
	return b, nil
}

// postPasskey returns the options with which a browser signs in with a passkey. The body has the email address and password if it is the
// second factor.
func (s *Server) postPasskey(ctx *fasthttp.RequestCtx, to target) error {
	var request struct {
		Email    string `json:"email"`
		Password string `json:"password"`
	}
	b, err := s.readVisitor(ctx, to, &request)
	if err != nil {
		return err
	}
	defer b.release()
	ctx.Request.Header.Del(fasthttp.HeaderContentEncoding)
	ctx.Request.SetBody(b.data) // for the leader, which checks the response of the device
	if !s.serveHere(ctx) {
		return nil
	}
	credentials := members.Credentials{Email: request.Email, Password: request.Password, Page: s.pageOrigin(ctx)}
	options, err := s.members.StartPasskeySignIn(s.ctx, credentials, members.Client{Address: s.clientAddress(ctx)})
	if err != nil {
		return err
	}
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return respondJSON(ctx, options)
}

func (s *Server) signInWithKey(ctx *fasthttp.RequestCtx, text string) error {
	key, _ := s.opts.Keys.Identify([]byte(text))
	switch {
	case key == nil:
		return fail(fasthttp.StatusUnauthorized, "unauthorized", "invalid API key")
	case key.Role == auth.Write:
		return fail(fasthttp.StatusForbidden, "forbidden", "this is a write key; sign in with a read or admin key")
	case key.Role == auth.Collect:
		return fail(fasthttp.StatusForbidden, "forbidden", "this key is for a collector; sign in with a read or admin key")
	}
	s.noteSignIn(ctx, &caller{key: key})
	token, err := s.sessions.Open([]byte(text), s.opts.Now(), s.opts.Random)
	if err != nil {
		return err
	}
	s.setSessionCookie(ctx, token, int(auth.SessionLife/time.Second))
	return respondJSON(ctx, s.keyStatus(key))
}

// deleteSession signs out.
func (s *Server) deleteSession(ctx *fasthttp.RequestCtx, _ target) error {
	closed := struct {
		Closed bool `json:"closed"`
		// Next is where the browser goes, to sign out at the identity provider, too.
		Next string `json:"next,omitzero"`
	}{Closed: true}
	if _, session := s.signedIn(ctx); session != nil && session.ID != "" {
		if !s.serveHere(ctx) {
			return nil
		}
		wait, cancel := s.commitContext()
		defer cancel()
		if err := s.members.Close(wait, session); err != nil {
			return err
		}
		if s.provider != nil {
			closed.Next = s.provider.SignOutURL(session, s.ownURL(ctx)+"/")
		}
	} else if s.sessionKey(ctx) != nil {
		s.sessions.Close(ctx.Request.Header.Cookie(sessionCookie))
	}
	s.setSessionCookie(ctx, "", -1)
	return respondJSON(ctx, closed)
}

// postInvitation returns who an invitation is for, before that person has an account.
func (s *Server) postInvitation(ctx *fasthttp.RequestCtx, to target) error {
	var request struct {
		Token string `json:"token"`
	}
	b, err := s.readVisitor(ctx, to, &request)
	if err != nil {
		return err
	}
	defer b.release()
	i, err := s.members.Invitation(request.Token)
	if err != nil {
		return err
	}
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return respondJSON(ctx, struct {
		Email string `json:"email"` // "": the new member chooses it
		By    string `json:"by"`
		Reset bool   `json:"reset"` // it sets a new password for an existing account
	}{i.Email, i.By, i.Member != ""})
}

// InviteFirstOwner returns the token of a link that creates the first account.
func (s *Server) InviteFirstOwner(ctx context.Context) (token string, err error) {
	return s.members.InviteFirstOwner(ctx)
}

// setSessionCookie sets the cookie for maxAge seconds; a negative maxAge removes it.
func (s *Server) setSessionCookie(ctx *fasthttp.RequestCtx, token string, maxAge int) {
	c := fasthttp.AcquireCookie()
	defer fasthttp.ReleaseCookie(c)
	c.SetKey(sessionCookie)
	c.SetValue(token)
	c.SetPath("/")
	c.SetHTTPOnly(true)
	c.SetSameSite(fasthttp.CookieSameSiteStrictMode)
	c.SetMaxAge(maxAge)
	if maxAge < 0 {
		c.SetExpire(fasthttp.CookieExpireDelete)
	}
	c.SetSecure(isEncrypted(ctx))
	ctx.Response.Header.SetCookie(c)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
}
