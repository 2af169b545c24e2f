package server

import (
	"bytes"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/web"
)

// NodeStatus reports the state of this node.
type NodeStatus interface {
	// Ready returns nil as soon as the node serves reads and writes.
	Ready() error
	Cluster() ClusterStatus
	Store() StoreStatus
}

// ClusterStatus is the cluster as this node sees it.
type ClusterStatus struct {
	Node    string   `json:"node"`
	Role    string   `json:"role"` // leader, follower or candidate
	Leader  string   `json:"leader"`
	Term    uint64   `json:"term"`
	Commit  uint64   `json:"commit_index"`
	Applied uint64   `json:"applied_index"`
	Durable uint64   `json:"durable_index"`
	Members []Member `json:"members"`
}

// Member is one node of a cluster.
type Member struct {
	ID      string `json:"id"`
	Address string `json:"address"`
	Voter   bool   `json:"voter"`
}

// StoreStatus holds positions in the log.
type StoreStatus struct {
	AppliedIndex uint64 // queries see everything up to this entry
	DurableIndex uint64 // segment files hold everything up to this entry
}

func (s *Server) getHealth(ctx *fasthttp.RequestCtx, _ target) error {
	respond(ctx, []byte(`{"status":"ok"}`))
	return nil
}

func (s *Server) getReady(ctx *fasthttp.RequestCtx, _ target) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	respond(ctx, []byte(`{"status":"ready"}`))
	return nil
}

const codeNotReady = "not_ready"

func (s *Server) checkReady() error {
	if err := s.back.Status.Ready(); err != nil {
		return fail(fasthttp.StatusServiceUnavailable, codeNotReady, "this node is not ready yet: %.200s", err).again()
	}
	return nil
}

func (s *Server) getOpenAPI(ctx *fasthttp.RequestCtx, _ target) error {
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
func welcomeFor(script *web.SDKScript) string {
	snippet := ""
	if script != nil {
		snippet = "Track a website, with one line of HTML:\n" +
			`  <script async src="ADDRESS` + script.Path() + `" data-write-key="KEY"></script>` + "\n"
	}
	return strings.Replace(welcomeText, "SCRIPT", snippet, 1)
}

// getRoot shows the dashboard to browsers and the welcome text to programs.
func (s *Server) getRoot(ctx *fasthttp.RequestCtx, _ target) error {
	if web.Wanted(ctx) {
		web.Serve(ctx, "/")
		if s.opts.StrictTransport && ctx.IsTLS() && !bytes.Contains(ctx.Host(), []byte{':'}) {
			ctx.Response.Header.Set(fasthttp.HeaderStrictTransportSecurity, "max-age=31536000") // a year
		}
		return nil
	}
	ctx.Response.Header.SetContentType("text/plain; charset=utf-8")
	ctx.Response.Header.Set(fasthttp.HeaderVary, "Accept")
	address := "http://" + ctx.Conn().LocalAddr().String()
	if ctx.IsTLS() { // the certificate is valid for a name
		address = "https://" + string(ctx.Host())
	}
	for i, part := range s.welcome { // in parts, so that a flood of requests allocates little
		if i > 0 {
			ctx.Response.AppendBodyString(address)
		}
		ctx.Response.AppendBodyString(part)
	}
	return nil
}
