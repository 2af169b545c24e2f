package httpd

import (
	"bytes"
	"net/netip"

	"github.com/valyala/fasthttp"

	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
)

// Caller is who sent a request: a program with a key, or a member who is signed in.
type Caller struct {
	Key     *auth.Key // nil if the request needed no key, or came from a member
	Member  *Member
	Address netip.Addr

	inSession bool // the key is that of a dashboard session
}

// Member is a person who is signed in, with their role in this project.
type Member struct {
	ID, Name string
	Session  string // ID of the session; "" if a proxy has named the person
	Role     string
	Level    auth.Role // what the role can do; auth.Open for nothing
	IsOwner  bool
	// Restriction is set for a custom role, which must not see everything.
	Restriction *api.Restriction
	RoleVersion uint64 // log index of the last change of a custom role
}

// Sessions tells who is signed in to the dashboard.
type Sessions interface {
	// SignedIn returns the member whose browser sent a request, or nil.
	SignedIn(ctx *fasthttp.RequestCtx) *Member
	// SessionKey returns the text of the key with which that browser signed in, or nil.
	SessionKey(ctx *fasthttp.RequestCtx) []byte
	// Follow returns a function that reports whether that browser is still signed in as m, with the same rights, or with a key if
	// m is nil. It does not keep ctx, and is for one goroutine at a time.
	Follow(ctx *fasthttp.RequestCtx, m *Member) func() bool
}

// noSessions is for a server without a dashboard.
type noSessions struct{}

func (noSessions) SignedIn(*fasthttp.RequestCtx) *Member            { return nil }
func (noSessions) SessionKey(*fasthttp.RequestCtx) []byte           { return nil }
func (noSessions) Follow(*fasthttp.RequestCtx, *Member) func() bool { return nil }

// Restriction returns what the caller must not see, or nil.
func (c *Caller) Restriction() *api.Restriction {
	if c.Member == nil {
		return nil
	}
	return c.Member.Restriction
}

type callerKey struct{}

// CallerOf returns who sent a request that CheckAccess has admitted.
func CallerOf(ctx *fasthttp.RequestCtx) *Caller {
	if c, ok := ctx.UserValue(callerKey{}).(*Caller); ok {
		return c
	}
	return &Caller{}
}

// ID tells callers apart in queues and logs.
func (c *Caller) ID() string {
	switch {
	case c.Member != nil:
		return "member " + c.Member.ID
	case c.Key != nil:
		return c.Key.ID
	}
	return ""
}

// Client is the caller for admission. Administrators are trusted, and so is everybody on a server without keys.
func (c *Caller) Client() admission.Client {
	isTrusted := c.Key == nil || c.Key.Role == auth.Admin
	if c.Member != nil {
		isTrusted = c.Member.Level == auth.Admin
	}
	return admission.Client{Key: c.ID(), Address: c.Address, IsTrusted: isTrusted}
}

// Name is how others see the caller.
func (c *Caller) Name() string {
	switch {
	case c.Member != nil:
		return c.Member.Name
	case c.Key != nil:
		return c.Key.Name
	}
	return ""
}

// Creator returns the ID of the member who answers for what the caller creates; "" if there is none.
func (c *Caller) Creator() string {
	switch {
	case c.Member != nil:
		return c.Member.ID
	case c.Key != nil:
		return c.Key.Creator
	}
	return ""
}

// IsOwner reports whether the caller can manage owners. An admin key can if an owner made it, or who runs the server. The
// keys of a project cannot: its admins would get into the others.
func (s *Server) IsOwner(c *Caller) bool {
	switch {
	case c.Member != nil:
		return c.Member.IsOwner
	case c.Key == nil:
		return true // a server that only this machine can reach
	}
	isOfProject := s.Project != "" && s.Keys.ByID(c.Key.ID) != nil
	return !c.Key.Limited && !isOfProject
}

// Actor is who the audit log names.
func (c *Caller) Actor() audit.Actor {
	switch {
	case c.Member != nil:
		return audit.Actor{Kind: audit.Person, ID: c.Member.ID} // the name is looked up when somebody reads the log
	case c.Key != nil:
		return audit.Actor{Kind: audit.Key, ID: c.Key.ID, Name: c.Key.Name}
	}
	return audit.Actor{Kind: audit.Unknown}
}

// Source is stored with the caller's events.
func (c *Caller) Source() string {
	if c.Key == nil {
		return ""
	}
	return c.Key.Source
}

// AllowedEvents returns a filter for event names; nil allows all.
func (c *Caller) AllowedEvents() func(name []byte) bool {
	if c.Key == nil || len(c.Key.Events) == 0 {
		return nil
	}
	return c.Key.AllowsEvent
}

// AppendsOnly reports whether the caller must not find out what is stored. Everybody who can read the
// source of a website has its write key.
func (c *Caller) AppendsOnly() bool { return c.Key != nil && c.Key.Role == auth.Write }

// Access says who may use a route.
type Access struct {
	Role      auth.Role
	AnyOrigin bool // pages of other websites, too
	// restricted: members with a custom role, too. The handler hides what they must not see.
	restricted bool
}

// keyKind is the kind of key that a program needs.
func (r Access) keyKind() auth.Role {
	if r.Role == auth.Edit {
		return auth.Admin
	}
	return r.Role
}

// CheckAccess checks the key of a request, which comes in the Authorization header or from a session of
// the dashboard. Pages of other websites may also send it as X-Write-Key, or as the URL parameter
// writeKey, because a beacon cannot set headers. A session does not count there, since any website
// could use it.
func (s *Server) CheckAccess(ctx *fasthttp.RequestCtx, rule Access) error {
	if rule.Role == auth.Open {
		return nil
	}
	if rule.AnyOrigin {
		return s.CheckKey(ctx, rule, WriteKeyCandidates(ctx)...)
	}
	authorization := auth.FromAuthorization(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	if len(authorization) == 0 {
		if member := s.Sessions.SignedIn(ctx); member != nil {
			return s.admitMember(ctx, rule, member)
		}
	}
	sessionKey := s.Sessions.SessionKey(ctx)
	err := s.CheckKey(ctx, rule, authorization, sessionKey)
	CallerOf(ctx).inSession = sessionKey != nil
	return err
}

// WriteKeyCandidates returns what may be the key of a request with events.
func WriteKeyCandidates(ctx *fasthttp.RequestCtx) [][]byte {
	h := &ctx.Request.Header
	return [][]byte{
		auth.FromAuthorization(h.Peek(fasthttp.HeaderAuthorization)),
		h.Peek("X-Write-Key"),
		h.Peek("X-API-Key"), // of OpenFeature
		ctx.QueryArgs().Peek("writeKey"),
	}
}

// CheckKey admits a request whose key has the role, its origin and its rate. candidates are the texts that
// may be the key, see auth.Keyring.Identify. From then on, CallerOf returns the caller.
func (s *Server) CheckKey(ctx *fasthttp.RequestCtx, rule Access, candidates ...[]byte) error {
	err := s.admit(ctx, rule, candidates)
	if err != nil && rule.Role == auth.Write && s.OnRefusedWrite != nil {
		s.OnRefusedWrite(ctx, err, candidates)
	}
	return err
}

// admitMember admits a request of a member whose role allows it.
func (s *Server) admitMember(ctx *fasthttp.RequestCtx, rule Access, m *Member) error {
	if m.Level == auth.Open {
		return api.Fail(fasthttp.StatusForbidden, "forbidden", "you have no role in this project; ask an admin of it")
	}
	if !m.Level.Allows(rule.Role) || m.Restriction != nil && !rule.restricted {
		return api.Fail(fasthttp.StatusForbidden, "forbidden", "your role, %s, does not allow this; ask an admin of this server", api.Quoted(m.Role))
	}
	ctx.SetUserValue(callerKey{}, &Caller{Member: m, Address: s.ClientAddress(ctx)})
	return nil
}

func (s *Server) admit(ctx *fasthttp.RequestCtx, rule Access, candidates [][]byte) error {
	key, verdict := s.Keys.Admit(rule.Role, candidates...)
	switch verdict {
	case auth.Denied:
		return api.Fail(fasthttp.StatusForbidden, "forbidden", "this request needs a key of kind %s", rule.keyKind())
	case auth.Missing:
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Bearer")
		return api.Fail(fasthttp.StatusUnauthorized, "unauthorized",
			"this request needs a key of kind %s; send it as Authorization: Bearer KEY", rule.keyKind())
	case auth.Unknown:
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Bearer")
		return api.Fail(fasthttp.StatusUnauthorized, "unauthorized", "invalid API key")
	}
	if key == nil && !rule.AnyOrigin {
		if err := checkLocalRequest(ctx); err != nil {
			return err
		}
	}
	h := &ctx.Request.Header
	if key != nil && !key.AllowsOrigin(auth.OriginOf(h.Peek(fasthttp.HeaderOrigin), h.Referer())) {
		return api.Fail(fasthttp.StatusForbidden, "origin_not_allowed", "this key is restricted to other websites")
	}
	who := &Caller{Key: key, Address: s.ClientAddress(ctx)}
	ctx.SetUserValue(callerKey{}, who)
	return s.CheckRate(key, who.Address)
}

// CheckRate charges one request to the rate of a key, or refuses it.
func (s *Server) CheckRate(key *auth.Key, from netip.Addr) error {
	if wait := s.rates.Wait(key, from, s.Elapsed()); wait > 0 {
		s.metrics.limited.Inc()
		return &admission.BusyError{Resource: admission.KeyRate, RetryAfter: wait}
	}
	s.rates.Spend(key, from, 1, s.Elapsed())
	return nil
}

// ChargeEvents charges the events of a request to the rate of its key. CheckKey has charged the first one.
func (s *Server) ChargeEvents(who *Caller, events int) {
	s.rates.Spend(who.Key, who.Address, events-1, s.Elapsed())
}

// visitorKey stands for everybody without a key. Only addresses have a rate: otherwise, somebody who guesses links could keep
// out those who have one.
var visitorKey = &auth.Key{ID: "visitors", AddressRate: 30}

// LimitVisitor refuses an address that has sent too many requests without a key.
func (s *Server) LimitVisitor(ctx *fasthttp.RequestCtx) error {
	return s.CheckRate(visitorKey, s.ClientAddress(ctx))
}

// AdmitVisitor is LimitVisitor for a request that needs the node to be ready.
func (s *Server) AdmitVisitor(ctx *fasthttp.RequestCtx) error {
	if err := s.CheckReady(); err != nil {
		return err
	}
	return s.LimitVisitor(ctx)
}

// checkLocalRequest protects a server without keys from websites that its user visits: the request must
// name this machine by address or as localhost, which defeats DNS rebinding, and must not come from a
// page of another website.
func checkLocalRequest(ctx *fasthttp.RequestCtx) error {
	origin := ctx.Request.Header.Peek(fasthttp.HeaderOrigin)
	switch {
	case !auth.IsLocalName(string(ctx.Host())):
		return api.Fail(fasthttp.StatusForbidden, "bad_host",
			"a server without keys can only be reached as localhost or by address; use http://127.0.0.1, or create a key")
	case len(origin) > 0 && !IsOwnOrigin(origin, ctx.Host()):
		return api.Fail(fasthttp.StatusForbidden, "bad_origin",
			"on a server without keys, other websites can only send events; create a key")
	}
	return nil
}

// IsOwnOrigin reports whether a page was loaded from the server that it sends to.
func IsOwnOrigin(origin, host []byte) bool {
	_, originHost, ok := bytes.Cut(origin, []byte("://"))
	return ok && bytes.EqualFold(originHost, host)
}

// OwnURL returns the address at which the browser reaches the server.
func (s *Server) OwnURL(ctx *fasthttp.RequestCtx) string {
	if s.DashboardURL != "" {
		return s.DashboardURL
	}
	return Scheme(ctx) + "://" + string(ctx.Host()) + Prefix(ctx)
}

// Scheme returns the scheme that the client uses.
func Scheme(ctx *fasthttp.RequestCtx) string {
	if IsEncrypted(ctx) {
		return "https"
	}
	return "http"
}

// PageOrigin returns the origin of the dashboard that sent a request, as the browser knows it.
func (s *Server) PageOrigin(ctx *fasthttp.RequestCtx) string {
	if origin := ctx.Request.Header.Peek(fasthttp.HeaderOrigin); IsOwnOrigin(origin, ctx.Host()) {
		return string(origin)
	}
	return string(auth.OriginOf(nil, []byte(s.OwnURL(ctx))))
}

// IsEncrypted reports whether the client uses TLS, as far as a proxy says so. A client that forges the header only
// keeps its own cookies from being sent without TLS.
func IsEncrypted(ctx *fasthttp.RequestCtx) bool {
	return ctx.IsTLS() || string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedProto)) == "https"
}
