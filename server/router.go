package server

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"spoor/server/core/auth"
)

// router finds the routes of a path. It compares the path as it was sent, without decoding:
// each resource has one spelling, so that access control cannot be avoided with another one.
type router struct {
	exact    map[string]*pathRoutes
	patterns []*pathRoutes // with a parameter

	unknown *routeMetrics            // requests of paths that do not exist
	compat  map[string]*routeMetrics // of the compatibility endpoints, by their name
}

// pathRoutes are the routes of one path, one for each method.
type pathRoutes struct {
	path      string
	prefix    string // of the path, up to the parameter
	suffix    string // of the path, after the parameter
	routes    []route
	allow     string // the Allow header
	anyOrigin bool
	metrics   *routeMetrics
}

func newRouter(s *Server, table []route) *router {
	r := &router{exact: map[string]*pathRoutes{}, unknown: s.metrics.route("none"), compat: map[string]*routeMetrics{}}
	for _, name := range s.opts.Compat.Names() {
		r.compat[name] = s.metrics.route(name)
	}
	byPath := map[string]*pathRoutes{}
	for _, rt := range table {
		if rt.MaxBody == 0 {
			rt.MaxBody = s.opts.MaxBodyBytes
		}
		if rt.Node == byMethod {
			rt.Node = defaultNode(rt.Method, rt.Key)
		}
		if rule, ok := auditRules[rt.Method+" "+rt.Path]; ok {
			rt.audit = &rule
		}
		if rt.JSON != nil {
			rt.HTTP = s.serveJSON(rt.JSON)
		}
		p := byPath[rt.Path]
		if p == nil {
			p = r.add(rt.Path)
			p.metrics = s.metrics.route(rt.Name)
			byPath[rt.Path] = p
		}
		p.routes = append(p.routes, rt)
		p.anyOrigin = p.anyOrigin || rt.AnyOrigin
	}
	for _, p := range byPath {
		p.allow = p.allowedMethods()
	}
	return r
}

func (r *router) add(path string) *pathRoutes {
	p := &pathRoutes{path: path}
	prefix, suffix, hasParameter := strings.Cut(path, "*")
	if !hasParameter {
		r.exact[path] = p
		return p
	}
	p.prefix = prefix
	p.suffix = suffix
	r.patterns = append(r.patterns, p)
	return p
}

// defaultNode is the node that serves a request for which the table names none.
func defaultNode(method string, key auth.Role) servingNode {
	switch {
	case key == auth.Open:
		return thisNode
	case key == auth.Read || method == "GET":
		return caughtUpNode
	}
	return leaderNode
}

func (p *pathRoutes) allowedMethods() string {
	var methods []string
	for _, rt := range p.routes {
		methods = append(methods, rt.Method)
		if rt.Method == "GET" {
			methods = append(methods, "HEAD")
		}
	}
	if p.anyOrigin {
		methods = append(methods, "OPTIONS")
	}
	return strings.Join(methods, ", ")
}

// find returns the routes of a path, and the segment that is its parameter; nil if the path does not exist.
func (r *router) find(path []byte) (p *pathRoutes, segment string) {
	if n := len(path); n > 1 && path[n-1] == '/' {
		path = path[:n-1] // some clients append a slash
	}
	if p := r.exact[string(path)]; p != nil {
		return p, ""
	}
	for _, p := range r.patterns {
		end := len(path) - len(p.suffix)
		if end > len(p.prefix) && string(path[:len(p.prefix)]) == p.prefix && string(path[end:]) == p.suffix {
			return p, string(path[len(p.prefix):end])
		}
	}
	return nil, ""
}

// method returns the route for an HTTP method, or nil. GET routes serve HEAD, too.
func (p *pathRoutes) method(method []byte) *route {
	if string(method) == "HEAD" {
		method = []byte("GET")
	}
	i := slices.IndexFunc(p.routes, func(rt route) bool { return rt.Method == string(method) })
	if i < 0 {
		return nil
	}
	return &p.routes[i]
}

// parameterKind says what a path segment holds.
type parameterKind uint8

const (
	resourceName parameterKind = iota // 1 to maxNameBytes bytes without slashes and control characters
	personID                          // a userId or anonymousId: any text
	eventName                         // any text
)

// maxNameBytes bounds the name of a resource in a path.
const maxNameBytes = 128

// read decodes a path segment.
func (kind parameterKind) read(segment string) (string, error) {
	text, err := url.PathUnescape(segment)
	encoded := err == nil && utf8.ValidString(text)
	if kind == resourceName {
		if !encoded {
			return "", fail(fasthttp.StatusBadRequest, "bad_name", "the name in the path is not percent-encoded UTF-8")
		}
		return text, checkResourceName(text)
	}
	if encoded && !strings.Contains(segment, "/") {
		return text, nil
	}
	if kind == personID {
		return "", fail(fasthttp.StatusBadRequest, "bad_person_id",
			"the user ID in the path is not percent-encoded UTF-8; write a slash as %%2F")
	}
	return "", fail(fasthttp.StatusBadRequest, "bad_name",
		"the event name in the path is not percent-encoded UTF-8; write a slash as %%2F")
}

func checkResourceName(name string) error {
	isSeparator := func(r rune) bool { return r == '/' || r == '\\' || unicode.IsControl(r) }
	switch {
	case name == "" || len(name) > maxNameBytes:
		return fail(fasthttp.StatusBadRequest, "bad_name", "a name must have 1 to %d bytes, not %d", maxNameBytes,
			len(name))
	case name == "." || name == ".." || strings.ContainsFunc(name, isSeparator):
		return fail(fasthttp.StatusBadRequest, "bad_name", "a name must not contain slashes or control characters")
	}
	return nil
}
