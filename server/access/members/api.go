package members

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// APIOptions say how members can sign in besides with a password or a passkey, and what ends when they leave.
type APIOptions struct {
	Provider *ProviderOptions // nil: there is no identity provider
	// UserRole is for people whom a proxy names in httpd.Options.UserHeader, and who have no account; "" keeps them out.
	UserRole string
	// OnRemoval stops what the project sends to the address of a member who was removed.
	OnRemoval func(ctx context.Context, email string) error
}

// API signs members in and out. It implements httpd.Sessions.
type API struct {
	APIOptions
	env         *platform.Env
	members     *Members
	provider    *Provider     // nil without one
	keySessions auth.Sessions // of browsers that signed in with a key at this node
}

// Register adds the feature to a server.
func Register(env *platform.Env, m *Members, opts APIOptions) {
	a := &API{APIOptions: opts, env: env, members: m}
	if opts.Provider != nil {
		a.provider = NewProvider(m, *opts.Provider)
	}
	env.HTTP.Sessions = a
	m.projects.Store(a, nil)
	context.AfterFunc(env.HTTP.Context(), func() { m.projects.Delete(a) })
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/session", Name: "session", Key: auth.Open, HTTP: a.getSession},
		{Method: "POST", Path: "/api/session", Name: "session", Key: auth.Open, MaxBody: httpd.SmallBody, Audit: "session.sign_in", HTTP: a.postSession},
		{Method: "DELETE", Path: "/api/session", Name: "session", Key: auth.Open, Audit: "session.sign_out", HTTP: a.deleteSession},
		{Method: "GET", Path: "/api/session/provider", Name: "session_provider", Key: auth.Open, HTTP: a.getProvider},
		{Method: "GET", Path: callbackPath, Name: "session_callback", Key: auth.Open, Node: httpd.LeaderNode, Audit: "session.sign_in", HTTP: a.getCallback},
		{Method: "POST", Path: "/api/session/passkey", Name: "session_passkey", Key: auth.Open, MaxBody: httpd.SmallBody, HTTP: a.postPasskey},
		{Method: "POST", Path: "/api/session/invitation", Name: "session_invitation", Key: auth.Open, MaxBody: httpd.SmallBody, HTTP: a.postInvitation},
		{Method: "GET", Path: "/api/members", Name: "members", Key: auth.Admin, JSON: m.List},
		{Method: "POST", Path: "/api/members/*/reset", Name: "member_reset", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "member.reset_password", JSON: m.Reset},
		{Method: "PUT", Path: "/api/members/*", Name: "member", Key: auth.Admin, MaxBody: httpd.SmallBody, Versioned: true, Audit: "member.save", JSON: m.Put},
		{Method: "DELETE", Path: "/api/members/*", Name: "member", Key: auth.Admin, Versioned: true, Audit: "member.delete", JSON: a.deleteMember},
		{Method: "PUT", Path: "/api/roles/*", Name: "role", Key: auth.Admin, MaxBody: httpd.SmallBody, Versioned: true, Audit: "role.save", JSON: m.PutRole},
		{Method: "DELETE", Path: "/api/roles/*", Name: "role", Key: auth.Admin, Versioned: true, Audit: "role.delete", JSON: m.DeleteRole},
		{Method: "POST", Path: "/api/invitations", Name: "invitations", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "member.invite", JSON: m.Invite},
		{Method: "DELETE", Path: "/api/invitations/*", Name: "invitation", Key: auth.Admin, Audit: "member.revoke_invitation", JSON: m.Revoke},
		{Method: "GET", Path: "/api/account", Name: "account", Key: auth.Read, Restricted: true, JSON: m.withAccount(m.Account)},
		{Method: "PUT", Path: "/api/account", Name: "account", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, MaxBody: httpd.SmallBody, Audit: "account.save", JSON: m.PutAccount},
		{Method: "POST", Path: "/api/account/two-factor", Name: "two_factor", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, MaxBody: httpd.SmallBody, Audit: "account.start_two_factor", JSON: m.changingAccount(m.StartTwoFactor)},
		{Method: "PUT", Path: "/api/account/two-factor", Name: "two_factor", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, MaxBody: httpd.SmallBody, Audit: "account.add_two_factor", JSON: m.changingAccount(m.ConfirmTwoFactor)},
		{Method: "DELETE", Path: "/api/account/two-factor", Name: "two_factor", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, MaxBody: httpd.SmallBody, Audit: "account.remove_two_factor", JSON: m.changingAccount(m.StopTwoFactor)},
		{Method: "POST", Path: "/api/account/passkeys", Name: "passkeys", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, MaxBody: httpd.SmallBody, Audit: "account.start_passkey", JSON: m.withAccount(m.StartPasskey)},
		{Method: "PUT", Path: "/api/account/passkeys", Name: "passkeys", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, MaxBody: httpd.SmallBody, Audit: "account.add_passkey", JSON: m.changingAccount(m.AddPasskey)},
		{Method: "DELETE", Path: "/api/account/passkeys/*", Name: "passkey", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, Audit: "account.remove_passkey", JSON: m.changingAccount(m.DeletePasskey)},
		{Method: "DELETE", Path: "/api/account/sessions/*", Name: "account_session", Key: auth.Read, Restricted: true, Node: httpd.LeaderNode, Audit: "account.end_session", JSON: m.withAccount(m.EndSession)},
	})
}

// Names returns how the audit log shows all members.
func (s *Members) Names() (names []audit.Name) {
	for _, m := range s.members.All() {
		names = append(names, audit.Name{ID: m.ID, Name: m.Display(), Email: m.Email})
	}
	return names
}

// SignedIn implements httpd.Sessions.
func (a *API) SignedIn(ctx *fasthttp.RequestCtx) *httpd.Member { return a.asCaller(a.signedIn(ctx)) }

// Follow implements httpd.Sessions.
func (a *API) Follow(ctx *fasthttp.RequestCtx, was *httpd.Member) func() bool {
	if was == nil {
		token := bytes.Clone(ctx.Request.Header.Cookie(sessionCookie))
		return func() bool { return a.keySessions.Key(token, a.env.Now()) != nil }
	}
	find := func() (*Member, *Session) { return a.members.FindByID(was.Session) }
	if was.Session == "" {
		email := string(ctx.Request.Header.Peek(a.env.HTTP.UserHeader))
		find = func() (*Member, *Session) { return a.members.Named(email, a.UserRole), &Session{} }
	}
	var checked uint64 // the documents are read again only after a change
	var ends time.Time // zero behind a proxy
	return func() bool {
		if changed := a.members.Changed(); changed != checked {
			m, session := find()
			now := a.asCaller(m, session)
			if now == nil || now.ID != was.ID || now.Role != was.Role || now.RoleVersion != was.RoleVersion {
				return false
			}
			checked, ends = changed, session.Ends
		}
		return ends.IsZero() || ends.After(a.env.Now())
	}
}

func (a *API) asCaller(m *Member, session *Session) *httpd.Member {
	if m == nil {
		return nil
	}
	role := a.members.RoleOf(m)
	who := &httpd.Member{ID: m.ID, Name: m.Display(), Session: session.ID, Role: role.Name, Level: role.Level, IsOwner: m.Role == Owner, RoleVersion: role.Index}
	if role.IsCustom {
		who.Restriction = &api.Restriction{Role: role.Name, MinPersons: role.MinPersons, Hides: role.Hides}
	}
	return who
}

// noteSignIn tells the audit log who has signed in.
func noteSignIn(ctx *fasthttp.RequestCtx, who audit.Actor) {
	httpd.PendingOf(ctx).Edit(func(r *audit.Record) { r.Actor = who })
}

// noteFailedSignIn tells the audit log whose account somebody tried, if there is one.
func (a *API) noteFailedSignIn(ctx *fasthttp.RequestCtx, email string) {
	if m := a.members.ByEmail(email); m != nil {
		httpd.PendingOf(ctx).Edit(func(r *audit.Record) { r.Object = m.ID })
	}
}

const (
	// sessionCookie holds the token of a dashboard session.
	sessionCookie = "spoor_session"
	// sessionHeader must come with the cookie. Pages of other websites cannot set it, because they
	// need a preflight for it, which is not granted.
	sessionHeader = "X-Spoor-Session"
)

// SessionKey returns the text of the key that opened the request's session, or nil.
func (a *API) SessionKey(ctx *fasthttp.RequestCtx) []byte {
	if len(ctx.Request.Header.Peek(sessionHeader)) == 0 {
		return nil
	}
	return a.keySessions.Key(ctx.Request.Header.Cookie(sessionCookie), a.env.Now())
}

// signedIn returns the member whose browser sent the request, or nil.
func (a *API) signedIn(ctx *fasthttp.RequestCtx) (*Member, *Session) {
	if len(ctx.Request.Header.Peek(sessionHeader)) == 0 {
		return nil, nil
	}
	if a.env.HTTP.UserHeader != "" && a.env.HTTP.ComesThroughProxy(ctx) {
		named := ctx.Request.Header.PeekAll(a.env.HTTP.UserHeader)
		if len(named) > 1 { // the proxy has added its header to one of the client
			return nil, nil
		}
		if len(named) == 1 && len(named[0]) > 0 {
			return a.members.Named(string(named[0]), a.UserRole), &Session{}
		}
	}
	return a.members.Find(ctx.Request.Header.Cookie(sessionCookie))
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

func (a *API) sessionStatus() sessionStatus {
	status := sessionStatus{Required: !a.env.HTTP.Keys.IsOpen(), Members: a.env.HTTP.Keys.HasMembers()}
	status.Project = a.env.Project
	if a.provider != nil {
		status.Provider = a.provider.Name()
	}
	return status
}

func (a *API) memberStatus(m *Member) sessionStatus {
	status := a.sessionStatus()
	role := a.members.RoleOf(m)
	status.Role = role.Level.String()
	status.Restricted = role.IsCustom
	status.Name = m.Display()
	status.Member = m.ID
	return status
}

func (a *API) keyStatus(key *auth.Key) sessionStatus {
	status := a.sessionStatus()
	status.Role = key.Role.String()
	status.Name = key.Name
	return status
}

// getSession returns whether the dashboard needs somebody who is signed in, and who it is.
func (a *API) getSession(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	status := a.sessionStatus()
	if !status.Required {
		status.Role = auth.Admin.String()
	} else if m, _ := a.signedIn(ctx); m != nil {
		status = a.memberStatus(m)
	} else if key, _ := a.env.HTTP.Keys.Identify(a.SessionKey(ctx)); key != nil {
		status = a.keyStatus(key)
	}
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return httpd.RespondJSON(ctx, status)
}

// signIn is the body of POST /api/session: a key, or the credentials of a member, or the answer to an invitation.
type signIn struct {
	Key        string         `json:"key"`
	Email      string         `json:"email"`
	Password   string         `json:"password"`
	Code       string         `json:"code"`
	Passkey    jsontext.Value `json:"passkey"`
	Invitation *Acceptance    `json:"invitation"`
}

// postSession signs in. The response sets a cookie.
func (a *API) postSession(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	if err := a.env.HTTP.CheckReady(); err != nil {
		return err
	}

	var request signIn
	if err := a.env.HTTP.ReadJSON(ctx, to, &request); err != nil {
		return err
	}
	if len(ctx.Request.Header.Peek(sessionHeader)) == 0 {
		return api.Fail(fasthttp.StatusForbidden, "bad_origin",
			"the header %s is missing; only the server's own dashboard can sign in", sessionHeader)
	}
	if request.Key != "" {
		return a.signInWithKey(ctx, request.Key)
	}
	if !a.env.HTTP.ServeHere(ctx) { // the leader stores the session
		return nil
	}
	wait, cancel := a.env.HTTP.CommitContext()
	defer cancel()
	from := Client{Address: a.env.HTTP.ClientAddress(ctx), Browser: string(ctx.UserAgent())}
	var token string
	var member *Member
	var err error
	if request.Invitation != nil {
		request.Invitation.Code = request.Code
		token, member, err = a.members.Accept(wait, *request.Invitation, from)
	} else {
		credentials := Credentials{
			Email: request.Email, Password: request.Password, Code: request.Code, Passkey: request.Passkey, Page: a.env.HTTP.PageOrigin(ctx),
		}
		token, member, err = a.members.SignIn(wait, credentials, from)
	}
	if err != nil {
		a.noteFailedSignIn(ctx, request.Email)
		return err
	}
	noteSignIn(ctx, audit.Actor{Kind: audit.Person, ID: member.ID})
	a.setSessionCookie(ctx, token, int(auth.SessionLife/time.Second))
	return httpd.RespondJSON(ctx, a.memberStatus(member))
}

// readVisitor reads the JSON that somebody sends before signing in, if their address is within its rate.
func (a *API) readVisitor(ctx *fasthttp.RequestCtx, to httpd.Target, request any) error {
	if err := a.env.HTTP.AdmitVisitor(ctx); err != nil {
		return err
	}
	return a.env.HTTP.ReadJSON(ctx, to, request)
}

// postPasskey returns the options with which a browser signs in with a passkey. The body has the email address and password if it is the
// second factor.
func (a *API) postPasskey(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	var request struct {
		Email    string `json:"email"`
		Password string `json:"password"`
	}
	if err := a.readVisitor(ctx, to, &request); err != nil {
		return err
	}
	if !a.env.HTTP.ServeHere(ctx) { // the leader checks the response of the device
		return nil
	}
	credentials := Credentials{Email: request.Email, Password: request.Password, Page: a.env.HTTP.PageOrigin(ctx)}
	options, err := a.members.StartPasskeySignIn(a.env.HTTP.Context(), credentials, Client{Address: a.env.HTTP.ClientAddress(ctx)})
	if err != nil {
		return err
	}
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return httpd.RespondJSON(ctx, options)
}

func (a *API) signInWithKey(ctx *fasthttp.RequestCtx, text string) error {
	key, _ := a.env.HTTP.Keys.Identify([]byte(text))
	switch {
	case key == nil:
		return api.Fail(fasthttp.StatusUnauthorized, "unauthorized", "invalid API key")
	case key.Role == auth.Write:
		return api.Fail(fasthttp.StatusForbidden, "forbidden", "this is a write key; sign in with a read or admin key")
	case key.Role == auth.Collect:
		return api.Fail(fasthttp.StatusForbidden, "forbidden", "this key is for a collector; sign in with a read or admin key")
	}
	noteSignIn(ctx, (&httpd.Caller{Key: key}).Actor())
	token := a.keySessions.Open([]byte(text), a.env.Now(), a.env.Random)
	a.setSessionCookie(ctx, token, int(auth.SessionLife/time.Second))
	return httpd.RespondJSON(ctx, a.keyStatus(key))
}

// deleteSession signs out.
func (a *API) deleteSession(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	closed := struct {
		Closed bool `json:"closed"`
		// Next is where the browser goes, to sign out at the identity provider, too.
		Next string `json:"next,omitzero"`
	}{Closed: true}
	if _, session := a.signedIn(ctx); session != nil && session.ID != "" {
		if !a.env.HTTP.ServeHere(ctx) {
			return nil
		}
		wait, cancel := a.env.HTTP.CommitContext()
		defer cancel()
		if err := a.members.Close(wait, session); err != nil {
			return err
		}
		if a.provider != nil {
			closed.Next = a.provider.SignOutURL(session, a.env.HTTP.OwnURL(ctx)+"/")
		}
	} else if a.SessionKey(ctx) != nil {
		a.keySessions.Close(ctx.Request.Header.Cookie(sessionCookie))
	}
	a.setSessionCookie(ctx, "", -1)
	return httpd.RespondJSON(ctx, closed)
}

// postInvitation returns who an invitation is for, before that person has an account.
func (a *API) postInvitation(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	var request struct {
		Token string `json:"token"`
	}
	if err := a.readVisitor(ctx, to, &request); err != nil {
		return err
	}
	i, err := a.members.Invitation(request.Token)
	if err != nil {
		return err
	}
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return httpd.RespondJSON(ctx, struct {
		Email string `json:"email"` // "": the new member chooses it
		By    string `json:"by"`
		Reset bool   `json:"reset"` // it sets a new password for an existing account
	}{i.Email, i.By, i.Member != ""})
}

// setSessionCookie sets the cookie for maxAge seconds; a negative maxAge removes it.
func (a *API) setSessionCookie(ctx *fasthttp.RequestCtx, token string, maxAge int) {
	c := newCookie(ctx, sessionCookie, token, fasthttp.CookieSameSiteStrictMode, maxAge)
	if maxAge < 0 {
		c.SetExpire(fasthttp.CookieExpireDelete)
	}
	c.SetSecure(httpd.IsEncrypted(ctx))
	ctx.Response.Header.SetCookie(c)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
}

// newCookie returns a cookie for the whole server that scripts cannot read.
func newCookie(ctx *fasthttp.RequestCtx, name, value string, sites fasthttp.CookieSameSite, maxAge int) *fasthttp.Cookie {
	c := &fasthttp.Cookie{}
	c.SetKey(name)
	c.SetValue(value)
	c.SetPath(httpd.Prefix(ctx) + "/")
	c.SetHTTPOnly(true)
	c.SetSameSite(sites)
	c.SetMaxAge(maxAge)
	return c
}

func (a *API) deleteMember(c *api.Request) (any, error) {
	m := a.members.ByID(c.Name)
	result, err := a.members.Delete(c)
	if err != nil || m == nil {
		return result, err
	}
	isGone := a.members.ByID(m.ID) == nil // and not only out of this project
	for _, project := range a.members.running() {
		if isGone || project == a {
			err = errors.Join(err, project.OnRemoval(c.Context, m.Email))
		}
	}
	left := slices.DeleteFunc(a.members.leftBehind(), func(g leftGrant) bool { return g.Creator != m.ID })
	return map[string]any{"deleted": true, "left_behind": left}, err
}
