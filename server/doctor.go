package server

import (
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/valyala/fasthttp"

	"spoor/server/core/health"
)

// getDoctor checks what this server needs, and how this request has reached it.
func (s *Server) getDoctor(ctx *fasthttp.RequestCtx, _ target) error {
	checks := []health.Check{s.checkOpenAccess(), s.checkEncryption(ctx), s.checkProxy(ctx)}
	for _, use := range slices.Sorted(maps.Keys(s.opts.Certificates)) {
		checks = append(checks, s.opts.Certificates[use].Check(use, s.opts.Now()))
	}
	if s.opts.Archive != nil {
		checks = append(checks, s.opts.Archive.Check())
	}
	if s.opts.CheckMachine != nil {
		checks = append(checks, s.opts.CheckMachine()...)
	}
	return respondJSON(ctx, map[string]any{"checks": checks})
}

func (s *Server) checkOpenAccess() health.Check {
	c := health.Check{Name: "access", Status: health.OK, Message: "requests need an API key"}
	if s.opts.Keys.IsOpen() {
		c.Message = "no API key is needed, because only this machine can reach the server"
		c.Fix = "Before you open it to others, run spoor key create --kind admin --name ops."
	}
	return c
}

// checkEncryption finds a server that others reach without TLS.
func (s *Server) checkEncryption(ctx *fasthttp.RequestCtx) health.Check {
	c := health.Check{Name: "encryption", Status: health.OK, Message: "clients use HTTPS"}
	tcp, ok := ctx.Conn().LocalAddr().(*net.TCPAddr)
	switch {
	case string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedProto)) == "https":
	case !ok || tcp.IP.IsLoopback():
		c.Message = "this request came from this machine, without HTTPS"
	default:
		c.Status = health.Warning
		c.Message = "this request came over the network without encryption, with its key"
		c.Fix = "Start the server with --tls-cert and --tls-key, or --acme-domain, or put a TLS proxy in front."
	}
	return c
}

// checkProxy finds a proxy that is not trusted. All clients then share its address: in limits, and in countries.
func (s *Server) checkProxy(ctx *fasthttp.RequestCtx) health.Check {
	c := health.Check{Name: "proxy", Status: health.OK, Message: "this request came without a proxy"}
	forwarded := string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedFor))
	tcp, ok := ctx.RemoteAddr().(*net.TCPAddr)
	switch {
	case !ok || forwarded == "":
	case s.isTrustedProxy(tcp.AddrPort().Addr().Unmap()):
		c.Message = fmt.Sprintf("clients have their own address; yours is %s", s.clientAddress(ctx))
	default:
		c.Status = health.Warning
		c.Message = fmt.Sprintf("all clients seem to have the address of the proxy, %s, so they share one rate limit and country", tcp.IP)
		c.Fix = fmt.Sprintf("Start the server with --trusted-proxy %s", tcp.IP)
	}
	return c
}
