package operations

import (
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/valyala/fasthttp"

	"spoor/server/core/health"
	"spoor/server/core/httpd"
)

// getDoctor checks what this server needs, and how this request has reached it.
func (a *API) getDoctor(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	checks := []health.Check{a.checkOpenAccess(), a.checkEncryption(ctx), a.checkProxy(ctx), a.checkPersons()}
	for _, use := range slices.Sorted(maps.Keys(a.Certificates)) {
		checks = append(checks, a.Certificates[use].Check(use, a.env.Now()))
	}
	if a.Archive != nil {
		checks = append(checks, a.Archive.Check())
	}
	if a.CheckMachine != nil {
		checks = append(checks, a.CheckMachine()...)
	}
	return httpd.RespondJSON(ctx, map[string]any{"checks": checks})
}

func (a *API) checkOpenAccess() health.Check {
	c := health.Check{Name: "access", Status: health.OK, Message: "requests need an API key"}
	if a.env.HTTP.Keys.IsOpen() {
		c.Message = "no API key is needed, because only this machine can reach the server"
		c.Fix = "Before you open it to others, run spoor key create --kind admin --name ops."
	}
	return c
}

// checkPersons warns when half of the limit of persons is used up, which leaves about as much time as the project has run.
func (a *API) checkPersons() health.Check {
	used := a.env.Store.DB.PersonLimitUsed()
	c := health.Check{Name: "persons", Status: health.OK, Message: fmt.Sprintf("%d %% of the limit of 134,217,728 persons is used", int(100*used))}
	if used >= 0.5 {
		c.Status = health.Warning
		c.Fix = "At 100 %, events of new persons are rejected. Deleting makes no room; send new traffic to another project: spoor project create NAME"
	}
	if used >= 0.9 {
		c.Status = health.Problem
	}
	return c
}

// checkEncryption finds a server that others reach without TLS.
func (a *API) checkEncryption(ctx *fasthttp.RequestCtx) health.Check {
	c := health.Check{Name: "encryption", Status: health.OK, Message: "clients use HTTPS"}
	tcp, ok := ctx.Conn().LocalAddr().(*net.TCPAddr)
	switch {
	case httpd.IsEncrypted(ctx):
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
func (a *API) checkProxy(ctx *fasthttp.RequestCtx) health.Check {
	c := health.Check{Name: "proxy", Status: health.OK, Message: "this request came without a proxy"}
	forwarded := string(ctx.Request.Header.Peek(fasthttp.HeaderXForwardedFor)) + string(ctx.Request.Header.Peek(fasthttp.HeaderForwarded))
	tcp, ok := ctx.RemoteAddr().(*net.TCPAddr)
	switch {
	case !ok || forwarded == "":
	case a.env.HTTP.IsTrustedProxy(tcp.AddrPort().Addr().Unmap()):
		c.Message = fmt.Sprintf("clients have their own address; yours is %s", a.env.HTTP.ClientAddress(ctx))
	default:
		c.Status = health.Warning
		c.Message = fmt.Sprintf("all clients seem to have the address of the proxy, %s, so they share one rate limit and country", tcp.IP)
		c.Fix = fmt.Sprintf("Start the server with --trusted-proxy %s", tcp.IP)
	}
	return c
}
