package web

import (
	"bytes"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
)

// pages serves what a browser or a newcomer gets first.
type pages struct {
	welcome         []string // the response of GET / to programs, split where the server's address belongs
	strictTransport bool
}

// Register adds the dashboard and the description of the API to a server. For strictTransport, see server.Options.
func Register(h *httpd.Server, script *SDKScript, strictTransport bool) {
	p := &pages{welcome: strings.Split(welcomeFor(script), "ADDRESS"), strictTransport: strictTransport}
	routes := []httpd.Route{
		{Method: "GET", Path: "/openapi.yaml", Name: "openapi", Key: auth.Open, HTTP: p.getOpenAPI},
		{Method: "GET", Path: "/", Name: "root", Key: auth.Open, HTTP: p.getRoot},
		{Method: "GET", Path: ChunkPath + "*", Name: "ui/chunks", Key: auth.Open, Param: httpd.AnyString, HTTP: getDashboardChunk},
	}
	for _, path := range Paths() {
		routes = append(routes, httpd.Route{Method: "GET", Path: path, Name: path[1:], Key: auth.Open, HTTP: serveDashboardFile(path)})
	}
	h.Add(routes)
	script.Register(h)
}

// Register lets a server or a collector serve the script, unless s is nil.
func (s *SDKScript) Register(h *httpd.Server) {
	if s == nil {
		return
	}
	serve := func(ctx *fasthttp.RequestCtx, to httpd.Target) error { return s.Serve(ctx, to.Value) }
	h.Add([]httpd.Route{
		{Method: "GET", Path: s.Path(), Name: "script", Key: auth.Open, HTTP: serve},
		{Method: "GET", Path: s.Pattern(), Name: "script_by_hash", Key: auth.Open, Param: httpd.AnyString, HTTP: serve},
	})
}

func getDashboardChunk(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	if !Serve(ctx, ChunkPath+to.Value) {
		return api.Fail(fasthttp.StatusNotFound, "not_found", "the dashboard has no file %q; reload the page", api.Quoted(to.Value))
	}
	return nil
}

func serveDashboardFile(path string) func(*fasthttp.RequestCtx, httpd.Target) error {
	return func(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
		Serve(ctx, path)
		return nil
	}
}

func (p *pages) getOpenAPI(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	ctx.Response.Header.SetContentType("application/yaml; charset=utf-8")
	ctx.Response.SetBodyRaw(api.YAML)
	return nil
}

// welcomeText is what GET / shows to programs. ADDRESS, which is a URL, and SCRIPT are replaced.
const welcomeText = `Spoor stores product events and answers funnels, retention and sessions.
Open this address in a browser for the dashboard.

Send an event:
  curl -X POST ADDRESS/api/events -d '{"eventName":"signed_up","userId":"u1","properties":{"plan":"free"}}'
Send many (JSON array, {"batch":[...]}, or one event per line; gzip or zstd):
  curl -X POST ADDRESS/api/events/batch --data-binary @events.ndjson
SCRIPTRun a query:
  curl -X POST ADDRESS/api/query -d 'funnel signed_up -> activated within 3d last 30d'
  curl -X POST ADDRESS/api/query -d 'events of any limit 10'
Save a query and run it by name:
  curl -X PUT ADDRESS/api/queries/activation -d 'funnel signed_up -> activated within 3d'
  curl 'ADDRESS/api/analytics/funnel?name=activation'
Export events, one JSON object per line:
  curl -X POST ADDRESS/api/events/export -d '{"from":"2026-05-01","to":"2026-06-01"}'
Identify a user:
  curl -X POST ADDRESS/api/identify -d '{"userId":"u1","anonymousId":"device-1","traits":{"plan":"pro"}}'

If the server has keys, add: -H 'Authorization: Bearer KEY'
The whole API: ADDRESS/openapi.yaml
`

// welcomeFor returns the welcome text of a server that serves script, or none.
func welcomeFor(script *SDKScript) string {
	snippet := ""
	if script != nil {
		snippet = "Track a website, with one line of HTML:\n" +
			`  <script async src="ADDRESS` + script.Path() + `" data-write-key="KEY"></script>` + "\n"
	}
	return strings.Replace(welcomeText, "SCRIPT", snippet, 1)
}

// getRoot shows the dashboard to browsers and the welcome text to programs.
func (p *pages) getRoot(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if Wanted(ctx) {
		Serve(ctx, "/")
		if p.strictTransport && ctx.IsTLS() && !bytes.Contains(ctx.Host(), []byte{':'}) {
			ctx.Response.Header.Set(fasthttp.HeaderStrictTransportSecurity, "max-age=31536000") // a year
		}
		return nil
	}
	ctx.Response.Header.SetContentType("text/plain; charset=utf-8")
	ctx.Response.Header.Set(fasthttp.HeaderVary, "Accept")
	address := "http://" + ctx.Conn().LocalAddr().String()
	if ctx.IsTLS() || httpd.Prefix(ctx) != "" { // the certificate is valid for a name, and a proxy has its own address
		address = httpd.Scheme(ctx) + "://" + string(ctx.Host())
	}
	address += httpd.BasePath(ctx)
	for i, part := range p.welcome { // in parts, so that a flood of requests allocates little
		if i > 0 {
			ctx.Response.AppendBodyString(address)
		}
		ctx.Response.AppendBodyString(part)
	}
	return nil
}
