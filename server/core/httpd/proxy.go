package httpd

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/core/routing"
)

// hop is what a proxy says about its client. Only the header Forwarded (RFC 7239) has proto and host.
type hop struct {
	address     netip.Addr
	proto, host string
}

// ClientAddress returns the address of the client: that of the connection, or the one that trusted proxies name. For a
// forwarded request, the other node has found the address.
func (s *Server) ClientAddress(ctx *fasthttp.RequestCtx) netip.Addr {
	if client, forwarded := routing.WasForwarded(ctx); forwarded {
		return client
	}
	return s.client(ctx).address
}

// client returns what trusted proxies say about the client. A proxy writes one of two headers, and passes on the other as the
// client wrote it. So unless ProxyHeader says which one, a request with both is only believed as far as they agree.
func (s *Server) client(ctx *fasthttp.RequestCtx) hop {
	peer := hop{address: peerAddress(ctx)}
	if !s.IsTrustedProxy(peer.address) {
		return peer
	}
	usual, hasUsual := s.follow(ctx, peer, fasthttp.HeaderXForwardedFor)
	standard, hasStandard := s.follow(ctx, peer, fasthttp.HeaderForwarded)
	switch {
	case !hasUsual:
		return standard
	case !hasStandard || usual.address == standard.address || standard.address == peer.address: // the last names no client
		return usual
	}
	return peer
}

// follow returns the last hop in a header that is not a trusted proxy. Anybody could have written those before it. If a proxy
// names no address, such as "unknown" or "_hidden", its own stands for the client.
func (s *Server) follow(ctx *fasthttp.RequestCtx, peer hop, header string) (client hop, found bool) {
	lines := ctx.Request.Header.PeekAll(header)
	if len(lines) == 0 || s.ProxyHeader != "" && !strings.EqualFold(s.ProxyHeader, header) {
		return peer, false
	}
	client = peer
	for rest := string(bytes.Join(lines, []byte{','})); rest != "" && s.IsTrustedProxy(client.address); {
		var element string
		rest, element = cutLast(rest, ',')
		next := hop{address: parseAddress(element)}
		if header == fasthttp.HeaderForwarded {
			next = parseForwarded(element)
		}
		if !next.address.IsValid() {
			next.address = client.address
			return next, true
		}
		client = next
	}
	return client, true
}

// cutLast splits a list at its last separator outside of quotes. It reads from the end, where the trusted proxy has written,
// so that a quote which the client left open hides nothing.
func cutLast(list string, separator byte) (rest, last string) {
	quoted := false
	for i := len(list) - 1; i >= 0; i-- {
		switch {
		case list[i] == '"' && !(quoted && strings.HasSuffix(list[:i], `\`)):
			quoted = !quoted
		case list[i] == separator && !quoted:
			return list[:i], strings.TrimSpace(list[i+1:])
		}
	}
	return "", strings.TrimSpace(list)
}

// parseForwarded parses an element of Forwarded, such as for="[2001:db8::1]:443";proto=https.
func parseForwarded(element string) (h hop) {
	for element != "" {
		var pair string
		element, pair = cutLast(element, ';')
		name, value, _ := strings.Cut(strings.ToLower(pair), "=")
		switch value = strings.Trim(value, `"`); name {
		case "for":
			h.address = parseAddress(value)
		case "proto":
			h.proto = value
		case "host":
			h.host = value
		}
	}
	return h
}

// parseAddress returns the zero Addr for anything but an address. Some proxies add a port, brackets or quotes.
func parseAddress(text string) netip.Addr {
	text = strings.Trim(text, `"`)
	if host, _, err := net.SplitHostPort(text); err == nil {
		text = host
	}
	address, _ := netip.ParseAddr(strings.Trim(text, "[]"))
	return address.Unmap()
}

func peerAddress(ctx *fasthttp.RequestCtx) netip.Addr {
	address, _ := netip.AddrFromSlice(ctx.RemoteIP())
	return address.Unmap()
}

// markOrigin puts the scheme and the host that the client uses into X-Forwarded-Proto and Host. Handlers and, for a forwarded
// request, other nodes find them in one place.
func (s *Server) markOrigin(ctx *fasthttp.RequestCtx) {
	h := &ctx.Request.Header
	if _, forwarded := routing.WasForwarded(ctx); !forwarded && len(h.Peek(fasthttp.HeaderForwarded)) > 0 {
		client := s.client(ctx)
		if client.proto != "" {
			h.Set(fasthttp.HeaderXForwardedProto, client.proto)
		}
		if IsPlainHost(client.host) && !s.Keys.IsOpen() { // without keys, the host is all that stops DNS rebinding
			h.SetHost(client.host)
			ctx.URI().SetHost(client.host)
		}
	}
	if ctx.IsTLS() && len(h.Peek(fasthttp.HeaderXForwardedProto)) == 0 {
		h.Set(fasthttp.HeaderXForwardedProto, "https")
	}
}

// IsPlainHost reports whether a string is a name or an address with an optional port, and nothing else.
func IsPlainHost(host string) bool {
	return host != "" && len(host) <= 255 && strings.Trim(strings.ToLower(host), "abcdefghijklmnopqrstuvwxyz0123456789-._:[]") == ""
}

// ComesThroughProxy reports whether a trusted proxy has sent the request, to this node or to the one that forwarded it.
func (s *Server) ComesThroughProxy(ctx *fasthttp.RequestCtx) bool {
	_, forwarded := routing.WasForwarded(ctx) // then sendToLeader has removed the header of others
	return forwarded || s.IsTrustedProxy(peerAddress(ctx))
}

// IsTrustedProxy reports whether an address may name the client.
func (s *Server) IsTrustedProxy(address netip.Addr) bool {
	return slices.ContainsFunc(s.TrustedProxies, func(network netip.Prefix) bool { return network.Contains(address) })
}
