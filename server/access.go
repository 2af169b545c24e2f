package server

import (
	"bytes"
	"net"
	"net/netip"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/access/members"
	"spoor/server/core/admission"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/routing"
)

// caller is who sent a request: a program with a key, or a member who is signed in.
type caller struct {
	key     *auth.Key // nil if the request needed no key, or came from a member
	member  *members.Member
	session string // ID of the member's session
	// restriction is the role of a member who must not see everything; nil without one.
	restriction *members.Role
	address     netip.Addr
}

type callerKey struct{}

// callerOf returns who sent a request that checkAccess has admitted.
func callerOf(ctx *fasthttp.RequestCtx) *caller {
	if c, ok := ctx.UserValue(callerKey{}).(*caller); ok {
		return c
	}
	return &caller{}
}

// id tells callers apart in queues and logs.
func (c *caller) id() string {
	switch {
	case c.member != nil:
		return "member " + c.member.ID
	case c.key != nil:
		return c.key.ID
	}
	return ""
}

// name is how others see the caller.
func (c *caller) name() string {
	switch {
	case c.member != nil:
		return c.member.Display()
	case c.key != nil:
		return c.key.Name
	}
	return ""
}

func (c *caller) memberID() string {
	if c.member == nil {
		return ""
	}
	return c.member.ID
}

// isOwner reports whether the caller can manage owners. An admin key can if an owner made it, or who runs the server. The
// keys of a project cannot: its admins would get into the others.
func (s *Server) isOwner(c *caller) bool {
	switch {
	case c.member != nil:
		return c.member.Role == members.Owner
	case c.key == nil:
		return true // a server that only this machine can reach
	}
	isOfProject := s.opts.Project != "" && s.opts.Keys.ByID(c.key.ID) != nil
	return !c.key.Limited && !isOfProject
}

// actor is who the audit log names.
func (c *caller) actor() audit.Actor {
	switch {
	case c.member != nil:
		return audit.Actor{Kind: audit.Person, ID: c.member.ID} // the name is looked up when somebody reads the log
	case c.key != nil:
		return audit.Actor{Kind: audit.Key, ID: c.key.ID, Name: c.key.Name}
	}
	return audit.Actor{Kind: audit.Unknown}
}

// source is stored with the caller's events.
func (c *caller) source() string {
	if c.key == nil {
		return ""
	}
	return c.key.Source
}

// allowedEvents returns a filter for event names; nil allows all.
func (c *caller) allowedEvents() func(name []byte) bool {
	if c.key == nil || len(c.key.Events) == 0 {
		return nil
	}
	return c.key.AllowsEvent
}

// appendsOnly reports whether the caller must not find out what is stored. Everybody who can read the
// source of a website has its write key.
func (c *caller) appendsOnly() bool { return c.key != nil && c.key.Role == auth.Write }

// accessRule says who may use a route.
type accessRule struct {
	role      auth.Role
	anyOrigin bool // pages of other websites, too
	// restricted: members with a custom role, too. The handler hides what they must not see.
	restricted bool
}

// keyKind is the kind of key that a program needs.
func (r accessRule) keyKind() auth.Role {
	if r.role == auth.Edit {
		return auth.Admin
	}
	return r.role
}

// checkAccess checks the key of a request, which comes in the Authorization header or from a session of
// the dashboard. Pages of other websites may also send it as X-Write-Key, or as the URL parameter
// writeKey, because a beacon cannot set headers. A session does not count there, since any website
// could use it.
func (s *Server) checkAccess(ctx *fasthttp.RequestCtx, rule accessRule) error {
	if rule.role == auth.Open {
		return nil
	}
	if rule.anyOrigin {
		return s.checkKey(ctx, rule, writeKeyCandidates(ctx)...)
	}
	authorization := auth.FromAuthorization(ctx.Request.Header.Peek(fasthttp.HeaderAuthorization))
	if len(authorization) == 0 {
		if member, session := s.signedIn(ctx); member != nil {
			return s.admitMember(ctx, rule, member, session)
		}
	}
	return s.checkKey(ctx, rule, authorization, s.sessionKey(ctx))
}

// writeKeyCandidates returns what may be the key of a request with events.
func writeKeyCandidates(ctx *fasthttp.RequestCtx) [][]byte {
	h := &ctx.Request.Header
	return [][]byte{
		auth.FromAuthorization(h.Peek(fasthttp.HeaderAuthorization)),
		h.Peek("X-Write-Key"),
		h.Peek("X-API-Key"), // of OpenFeature
		ctx.QueryArgs().Peek("writeKey"),
	}
}

// checkKey admits a request whose key has the role, its origin and its rate. candidates are the texts that
// may be the key, see auth.Keyring.Identify. From then on, callerOf returns the caller.
func (s *Server) checkKey(ctx *fasthttp.RequestCtx, rule accessRule, candidates ...[]byte) error {
	err := s.admit(ctx, rule, candidates)
	if err != nil && rule.role == auth.Write {
		s.noteRefusal(ctx, err, candidates)
	}
	return err
}

// admitMember admits a request of a member whose role allows it.
func (s *Server) admitMember(ctx *fasthttp.RequestCtx, rule accessRule, m *members.Member, session *members.Session) error {
	role := s.members.RoleOf(m)
	if role.Level == auth.Open {
		return fail(fasthttp.StatusForbidden, "forbidden", "you have no role in this project; ask an admin of it")
	}
	if !role.Level.Allows(rule.role) || role.IsCustom && !rule.restricted {
		return fail(fasthttp.StatusForbidden, "forbidden", "your role, %s, does not allow this; ask an admin of this server", quoted(role.Name))
	}
	who := &caller{member: m, session: session.ID, address: s.clientAddress(ctx)}
	if role.IsCustom {
		who.restriction = role
	}
	ctx.SetUserValue(callerKey{}, who)
	return nil
}

func (s *Server) admit(ctx *fasthttp.RequestCtx, rule accessRule, candidates [][]byte) error {
	key, verdict := s.opts.Keys.Admit(rule.role, candidates...)
	switch verdict {
	case auth.Denied:
		return fail(fasthttp.StatusForbidden, "forbidden", "this request needs a key of kind %s", rule.keyKind())
	case auth.Missing:
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Bearer")
		return fail(fasthttp.StatusUnauthorized, "unauthorized",
			"this request needs a key of kind %s; send it as Authorization: Bearer KEY", rule.keyKind())
	case auth.Unknown:
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, "Bearer")
		return fail(fasthttp.StatusUnauthorized, "unauthorized", "invalid API key")
	}
	if key == nil && !rule.anyOrigin {
		if err := checkLocalRequest(ctx); err != nil {
			return err
		}
	}
	h := &ctx.Request.Header
	if key != nil && !key.AllowsOrigin(auth.OriginOf(h.Peek(fasthttp.HeaderOrigin), h.Referer())) {
		return fail(fasthttp.StatusForbidden, "origin_not_allowed", "this key is restricted to other websites")
	}
	who := &caller{key: key, address: s.clientAddress(ctx)}
	ctx.SetUserValue(callerKey{}, who)
	if wait := s.rates.Wait(key, who.address, s.opts.Elapsed()); wait > 0 {
		s.metrics.limited.Inc()
		return &admission.BusyError{Resource: admission.KeyRate, RetryAfter: wait}
	}
	s.rates.Spend(key, who.address, 1, s.opts.Elapsed())
	return nil
}

// checkLocalRequest protects a server without keys from websites that its user visits: the request must
// name this machine by address or as localhost, which defeats DNS rebinding, and must not come from a
// page of another website.
func checkLocalRequest(ctx *fasthttp.RequestCtx) error {
	origin := ctx.Request.Header.Peek(fasthttp.HeaderOrigin)
	switch {
	case !auth.IsLocalName(string(ctx.Host())):
		return fail(fasthttp.StatusForbidden, "bad_host",
			"a server without keys can only be reached as localhost or by address; use http://127.0.0.1, or create a key")
	case len(origin) > 0 && !isOwnOrigin(origin, ctx.Host()):
		return fail(fasthttp.StatusForbidden, "bad_origin",
			"on a server without keys, other websites can only send events; create a key")
	}
	return nil
}

// countEventsOf charges the events of a request to the rate of the key. checkKey has charged the first one.
func (s *Server) countEventsOf(who *caller, events int) {
	s.rates.Spend(who.key, who.address, events-1, s.opts.Elapsed())
}

// isOwnOrigin reports whether a page was loaded from the server that it sends to.
func isOwnOrigin(origin, host []byte) bool {
	_, originHost, ok := bytes.Cut(origin, []byte("://"))
	return ok && bytes.EqualFold(originHost, host)
}

// clientAddress returns the address of the client: that of the connection or, behind trusted proxies, the
// last address in X-Forwarded-For that is not such a proxy. Anybody could have written the addresses
// before it. For a forwarded request, the other node has found the address.
func (s *Server) clientAddress(ctx *fasthttp.RequestCtx) netip.Addr {
	if client, forwarded := routing.WasForwarded(ctx); forwarded {
		return client
	}
	var address netip.Addr
	if tcp, ok := ctx.RemoteAddr().(*net.TCPAddr); ok {
		address = tcp.AddrPort().Addr().Unmap()
	}
	if !s.isTrustedProxy(address) {
		return address
	}
	lines := ctx.Request.Header.PeekAll(fasthttp.HeaderXForwardedFor)
	for i := len(lines) - 1; i >= 0; i-- {
		hops := strings.Split(string(lines[i]), ",")
		for j := len(hops) - 1; j >= 0; j-- {
			hop, ok := parseForwardedAddress(hops[j])
			if !ok {
				return address
			}
			address = hop
			if !s.isTrustedProxy(address) {
				return address
			}
		}
	}
	return address
}

// parseForwardedAddress parses an address in X-Forwarded-For. Some proxies add a port, brackets or quotes.
func parseForwardedAddress(text string) (address netip.Addr, ok bool) {
	text = strings.Trim(strings.TrimSpace(text), `"`)
	if withPort, err := netip.ParseAddrPort(text); err == nil {
		return withPort.Addr().Unmap(), true
	}
	address, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
	return address.Unmap(), err == nil
}

// comesThroughProxy reports whether a trusted proxy has sent the request, to this node or to the one that forwarded it.
func (s *Server) comesThroughProxy(ctx *fasthttp.RequestCtx) bool {
	if _, forwarded := routing.WasForwarded(ctx); forwarded {
		return true // sendToLeader has removed the header of others
	}
	tcp, ok := ctx.RemoteAddr().(*net.TCPAddr)
	return ok && s.isTrustedProxy(tcp.AddrPort().Addr().Unmap())
}

func (s *Server) isTrustedProxy(address netip.Addr) bool {
	for _, network := range s.opts.TrustedProxies {
		if network.Contains(address) {
			return true
		}
	}
	return false
}
