package httpd

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// router finds the routes of a path. It compares the path as it was sent, without decoding:
// each resource has one spelling, so that access control cannot be avoided with another one.
type router struct {
	exact    map[string]*pathRoutes
	patterns []*pathRoutes // with a parameter, the longest first: /a/*/b comes before /a/*
}

// pathRoutes are the routes of one path, one for each method.
type pathRoutes struct {
	path      string
	prefix    string // of the path, up to the parameter
	suffix    string // of the path, after the parameter
	routes    []Route
	allow     string // the Allow header
	anyOrigin bool
	metrics   *routeMetrics
}

// Route is one method of one path of the API. Routes of the same path have the same Name.
type Route struct {
	Method string
	Path   string // an asterisk stands for one path segment
	Name   string // in metrics and logs

	Key     auth.Role     // kind of key that the request needs
	Param   parameterKind // how to read the segment that the asterisk stands for
	MaxBody int           // bytes, before and after decompression; default Options.MaxBodyBytes

	Node         servingNode // which node serves the request; default by Method and Key
	OptionalBody bool        // ReadJSON accepts an empty one
	BeforeReady  bool        // served while the node is still starting
	AnyOrigin    bool        // pages of other websites may send here
	Restricted   bool        // members with a custom role may use it, too; the handler hides what they must not see
	RunsQueries  bool        // the JSON handler waits until fewer than Options.MaxQueries queries run

	// Versioned routes obey If-Match, usually by means of package docstore. Other routes that write refuse it.
	Versioned bool

	// Audit is the action in the audit log, such as "alert.save". Every route has one that changes something other than events and
	// links of IDs, or that shows single persons or events.
	Audit string
	// AuditInBulk: programs send such requests by the thousand, so their records wait and are counted together.
	AuditInBulk bool

	// One of these handles the request. JSON handlers return a value to encode.
	JSON func(*api.Request) (any, error)
	HTTP func(*fasthttp.RequestCtx, Target) error
}

// Target is what a request is for.
type Target struct {
	*Route
	Value string // the decoded path segment, if the path has an asterisk
}

// servingNode says which node of a cluster serves a request.
type servingNode uint8

const (
	// byMethod: the leader serves what changes data, any node that has caught up serves the rest.
	byMethod servingNode = iota
	// LeaderNode decides on all writes.
	LeaderNode
	// caughtUpNode is this node, as soon as it has applied what the client has seen.
	caughtUpNode
	// ThisNode serves requests about itself at once.
	ThisNode
)

// SmallBody is Route.MaxBody for a query, some names or one identify call, in bytes.
const SmallBody = 128 << 10

// Add adds routes. Only the constructors of features may call it.
func (s *Server) Add(routes []Route) {
	for _, rt := range routes {
		s.routes = append(s.routes, rt)
		rt.MaxBody = cmp.Or(rt.MaxBody, s.MaxBodyBytes)
		if rt.Node == byMethod {
			rt.Node = defaultNode(rt.Method, rt.Key)
		}
		if rt.JSON != nil {
			rt.HTTP = s.ServeJSON(rt.JSON)
		}
		p := s.router.add(rt.Path)
		if p.metrics == nil {
			p.metrics = s.metrics.route(rt.Name)
		}
		if p.method([]byte(rt.Method)) != nil {
			panic("two routes for " + rt.Method + " " + rt.Path)
		}
		p.routes = append(p.routes, rt)
		p.anyOrigin = p.anyOrigin || rt.AnyOrigin
		p.allow = p.allowedMethods()
	}
}

// Routes returns all routes, as they were added.
func (s *Server) Routes() []Route { return s.routes }

// AddProtocols lets p serve paths that no route has. names are all that p.Find returns.
func (s *Server) AddProtocols(p Protocols, names []string) {
	s.protocols = p
	for _, name := range names {
		s.metrics.protocols[name] = s.metrics.route(name)
	}
}

// add returns the routes of a path, which it adds if it is new.
func (r *router) add(path string) *pathRoutes {
	prefix, suffix, hasParameter := strings.Cut(path, "*")
	if !hasParameter {
		r.exact[path] = cmp.Or(r.exact[path], &pathRoutes{path: path})
		return r.exact[path]
	}
	if i := slices.IndexFunc(r.patterns, func(p *pathRoutes) bool { return p.path == path }); i >= 0 {
		return r.patterns[i]
	}
	p := &pathRoutes{path: path, prefix: prefix, suffix: suffix}
	r.patterns = append(r.patterns, p)
	slices.SortStableFunc(r.patterns, func(a, b *pathRoutes) int { return len(b.path) - len(a.path) })
	return p
}

// defaultNode is the node that serves a request for which the table names none.
func defaultNode(method string, key auth.Role) servingNode {
	switch {
	case key == auth.Open:
		return ThisNode
	case key == auth.Read || method == "GET":
		return caughtUpNode
	}
	return LeaderNode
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
func (p *pathRoutes) method(method []byte) *Route {
	if string(method) == "HEAD" {
		method = []byte("GET")
	}
	i := slices.IndexFunc(p.routes, func(rt Route) bool { return rt.Method == string(method) })
	if i < 0 {
		return nil
	}
	return &p.routes[i]
}

// parameterKind says what a path segment holds.
type parameterKind uint8

// Kinds of parameters.
const (
	resourceName parameterKind = iota // 1 to maxNameBytes bytes without slashes and control characters
	PersonID                          // a userId or anonymousId: any text
	AnyString                         // any text
)

// maxNameBytes bounds the name of a resource in a path.
const maxNameBytes = 128

// read decodes a path segment.
func (kind parameterKind) read(segment string) (string, error) {
	text, err := url.PathUnescape(segment)
	encoded := err == nil && utf8.ValidString(text)
	if kind == resourceName {
		if !encoded {
			return "", api.Fail(fasthttp.StatusBadRequest, "bad_name", "the name in the path is not percent-encoded UTF-8")
		}
		return text, CheckResourceName(text)
	}
	if encoded && !strings.Contains(segment, "/") {
		return text, nil
	}
	if kind == PersonID {
		return "", api.Fail(fasthttp.StatusBadRequest, "bad_person_id",
			"the user ID in the path is not percent-encoded UTF-8; write a slash as %%2F")
	}
	return "", api.Fail(fasthttp.StatusBadRequest, "bad_name",
		"the event name in the path is not percent-encoded UTF-8; write a slash as %%2F")
}

// CheckResourceName refuses a name that could not be a segment of a path.
func CheckResourceName(name string) error {
	isSeparator := func(r rune) bool { return r == '/' || r == '\\' || unicode.IsControl(r) }
	switch {
	case name == "" || len(name) > maxNameBytes:
		return api.Fail(fasthttp.StatusBadRequest, "bad_name", "a name must have 1 to %d bytes, not %d", maxNameBytes,
			len(name))
	case name == "." || name == ".." || strings.ContainsFunc(name, isSeparator):
		return api.Fail(fasthttp.StatusBadRequest, "bad_name", "a name must not contain slashes or control characters")
	}
	return nil
}
