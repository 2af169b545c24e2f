package httpd

import (
	"net/url"
	"path"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/core/auth"
)

// PrefixHeader is where a proxy names the path that it has removed from a request, such as /analytics. As with X-Forwarded-Proto,
// a client that forges it only changes its own response; one that may be cached must vary by it.
const PrefixHeader = "X-Forwarded-Prefix"

const maxPrefixBytes = 200

type projectKey struct{}

// Prefix returns the path at which the client reaches the default project, without a slash at its end; "" for the root.
func Prefix(ctx *fasthttp.RequestCtx) string {
	prefix := strings.TrimSuffix(string(ctx.Request.Header.Peek(PrefixHeader)), "/")
	isPlain := strings.Trim(strings.ToLower(prefix), "abcdefghijklmnopqrstuvwxyz0123456789-._~/%") == ""
	if !isPlain || len(prefix) > maxPrefixBytes || prefix == "/" || path.Clean("/"+prefix) != prefix {
		return ""
	}
	return prefix
}

// BasePath is Prefix for the project of the request. Every path that a response names begins with it.
func BasePath(ctx *fasthttp.RequestCtx) string {
	if project, ok := ctx.UserValue(projectKey{}).(*string); ok {
		return Prefix(ctx) + "/p/" + *project
	}
	return Prefix(ctx)
}

// rootOf returns the URL of the default project, given that of any project. It is empty if that is unknown.
func rootOf(dashboardURL, project string) *url.URL {
	root, err := url.Parse(strings.TrimSuffix(dashboardURL, "/p/"+project))
	if err != nil {
		return &url.URL{}
	}
	return root
}

// markPrefix prepares Prefix and BasePath. Without the header, the path of DashboardURL counts, unless the request shows that it
// came another way. Many proxies replace Host by the address of the server, so only another public name shows that.
func (s *Server) markPrefix(ctx *fasthttp.RequestCtx) {
	if s.Project != "" {
		ctx.SetUserValue(projectKey{}, &s.Project)
	}
	h := &ctx.Request.Header
	if s.dashboard.Path == "" || len(h.Peek(PrefixHeader)) > 0 {
		return
	}
	host, origin := string(ctx.Host()), h.Peek(fasthttp.HeaderOrigin)
	name, _, _ := strings.Cut(host, ":")
	isDashboard := strings.EqualFold(host, s.dashboard.Host) || IsOwnOrigin(origin, []byte(s.dashboard.Host))
	isOtherName := strings.Contains(name, ".") && !auth.IsLocalName(host) && !strings.EqualFold(name, s.dashboard.Hostname())
	if isDashboard || !isOtherName && !IsOwnOrigin(origin, ctx.Host()) {
		h.Set(PrefixHeader, s.dashboard.EscapedPath())
	}
}
