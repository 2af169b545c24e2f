package httpd

import (
	"bytes"

	"github.com/valyala/fasthttp"
)

// maxRequestHeaders limits the header names that a preflight can ask for, in bytes.
const maxRequestHeaders = 1024

// allowOrigin lets pages of any website send events: their write key is public anyway, and cookies have no
// effect. The response names the origin instead of "*", because some clients send credentials. For a
// preflight, allowOrigin writes the whole response and returns true.
func allowOrigin(ctx *fasthttp.RequestCtx, methods string) (answered bool) {
	nameOrigin(ctx)
	if !ctx.IsOptions() {
		return false
	}
	headers := ctx.Request.Header.Peek(fasthttp.HeaderAccessControlRequestHeaders)
	if len(headers) == 0 || len(headers) > maxRequestHeaders || bytes.ContainsFunc(headers, isNotInHeaderList) {
		headers = []byte("Authorization, Content-Type, Content-Encoding, X-Write-Key")
	}
	h := &ctx.Response.Header
	h.Set(fasthttp.HeaderAllow, methods)
	h.Set(fasthttp.HeaderAccessControlAllowMethods, methods)
	h.Set(fasthttp.HeaderAccessControlMaxAge, "86400")
	h.SetBytesV(fasthttp.HeaderAccessControlAllowHeaders, headers)
	ctx.SetStatusCode(fasthttp.StatusNoContent)
	return true
}

// nameOrigin lets the page read the response, including errors. Without the status, its SDK could not
// tell a rejected request from a network failure, and would retry forever.
func nameOrigin(ctx *fasthttp.RequestCtx) {
	origin := ctx.Request.Header.Peek(fasthttp.HeaderOrigin)
	if len(origin) == 0 {
		return
	}
	h := &ctx.Response.Header
	h.SetBytesV(fasthttp.HeaderAccessControlAllowOrigin, origin)
	h.Set(fasthttp.HeaderAccessControlAllowCredentials, "true")
	h.Set(fasthttp.HeaderAccessControlExposeHeaders, "ETag, X-Spoor-Index, Spoor-Session, X-Spoor-Rejected, Retry-After")
	h.Add(fasthttp.HeaderVary, "Origin")
}

func isNotInHeaderList(r rune) bool {
	switch {
	case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9':
		return false
	}
	return r != '-' && r != '_' && r != ',' && r != ' '
}
