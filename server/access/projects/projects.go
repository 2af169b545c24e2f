// Package projects creates and deletes projects, and passes requests on to them.
//
// A project is a server of its own, with its own data directory, keys and settings, behind the path /p/NAME/ of the default
// project. So nothing of one project can be in a result, cache or log of another. They share only the members.
package projects

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"

	"github.com/valyala/fasthttp"

	"spoor/cluster/datadir"
	"spoor/server/access/members"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

const (
	projectPath = "/p/"
	// MaxProjects is how many projects there can be besides the default one.
	MaxProjects = 20
)

// Spec declares the projects.
var Spec = docstore.Spec[Project]{
	Kind: datadir.ProjectKind, Noun: "project", Limits: docstore.Limits{Documents: MaxProjects, Bytes: 4 << 10, Versions: docstore.DefaultVersions},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Admit: func(*api.Request, []docstore.Document, *Project) error {
		return errors.New("a project has to be started; create it with PUT /api/projects/NAME")
	},
	Stamp: func(p *Project, name string, version uint64) { p.Name, p.Index = name, version },
}

// Runner runs the other projects of a server.
type Runner interface {
	// Find returns the server of a running project, or nil.
	Find(name string) *httpd.Server
	// Start starts a project, and creates its data if there is none.
	Start(ctx context.Context, name string) error
	// Stop stops a project, and sets its data aside in the directory that it returns.
	Stop(ctx context.Context, name string) (dir string, err error)
}

// API handles requests.
type API struct {
	env      *platform.Env
	runner   Runner
	members  *members.Members
	projects *docstore.Collection[Project]
	changing sync.Mutex // held while a project is created or deleted
}

// Register adds the feature to a server. runner is nil if there can be no other projects.
func Register(env *platform.Env, runner Runner, m *members.Members) {
	a := &API{env: env, runner: runner, members: m, projects: docstore.Open(env.Documents, &Spec)}
	if runner != nil {
		env.HTTP.Divert = a.serveProject
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/projects", Name: "projects", Key: auth.Open, HTTP: a.getProjects},
		{Method: "PUT", Path: "/api/projects/*", Name: "project", Key: auth.Admin, MaxBody: httpd.SmallBody, Versioned: true, Audit: "project.save", JSON: a.putProject},
		{Method: "DELETE", Path: "/api/projects/*", Name: "project", Key: auth.Admin, Versioned: true, Audit: "project.delete", JSON: a.deleteProject},
	})
}

// Names returns the names of all projects besides the default one.
func Names(documents *docstore.Store) (names []string) {
	for _, d := range docstore.Open(documents, &Spec).AllStored() {
		names = append(names, d.Name)
	}
	return names
}

// Project is a project besides the default one.
type Project struct {
	Name  string `json:"name,omitzero"`  // in its path
	Index uint64 `json:"index,omitzero"` // log index of its last change; not in the document
	Title string `json:"title"`
}

var projectName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,39}$`)

// serveProject serves a request below projectPath, and reports whether it was one.
func (a *API) serveProject(ctx *fasthttp.RequestCtx) bool {
	uri := ctx.Request.Header.RequestURI()
	rest, found := bytes.CutPrefix(uri, []byte(projectPath))
	if !found {
		return false
	}
	end := bytes.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	project := a.runner.Find(string(rest[:end]))
	switch {
	case project == nil:
		a.env.HTTP.RespondError(ctx, a.errNotRunning(string(rest[:end])))
	case end == len(rest) || rest[end] != '/': // the dashboard needs the slash, since its paths are relative
		ctx.Response.Header.Set(fasthttp.HeaderLocation, string(rest[:end])+"/")
		ctx.SetStatusCode(fasthttp.StatusFound)
	case bytes.HasPrefix(rest[end:], []byte("//")): // would be read as a host
		a.env.HTTP.RespondError(ctx, api.Fail(fasthttp.StatusNotFound, "not_found", "this path does not exist"))
	default:
		ctx.Request.SetRequestURIBytes(bytes.Clone(rest[end:]))
		project.Handle(ctx)
	}
	return true
}

// errNotRunning says why a project does not respond. Clients try again while it starts; after a 404, they would drop their events.
func (a *API) errNotRunning(project string) error {
	if err := a.env.HTTP.CheckReady(); err != nil {
		return err
	}
	if a.projects.Has(project) {
		return api.Fail(fasthttp.StatusServiceUnavailable, api.CodeNotReady, "the project %q is starting, or could not start; the log of the server says more", api.Quoted(project))
	}
	return api.Fail(fasthttp.StatusNotFound, "unknown_project", "there is no project %q", api.Quoted(project))
}

// getProjects lists the projects that the caller can use. default reports whether that includes the default one.
func (a *API) getProjects(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	list := struct {
		Default  bool       `json:"default"`
		Projects []*Project `json:"projects"`
	}{Projects: []*Project{}}
	member := a.env.HTTP.Sessions.SignedIn(ctx)
	if member == nil {
		if err := a.env.HTTP.CheckAccess(ctx, httpd.Access{Role: auth.Read}); err != nil {
			return err
		}
	}
	key := httpd.CallerOf(ctx).Key
	list.Default = member == nil || member.Level != auth.Open
	seesAll := member == nil && (key == nil || key.Role == auth.Admin) // a read key belongs to one project
	for _, p := range a.projects.All() {
		if seesAll || member != nil && a.hasRole(member, p.Name) {
			list.Projects = append(list.Projects, p)
		}
	}
	slices.SortStableFunc(list.Projects, func(a, b *Project) int { return cmp.Compare(a.Title, b.Title) })
	return httpd.RespondJSON(ctx, list)
}

// hasRole reports whether a member has a role in a project. Somebody whom a proxy names can be without an account.
func (a *API) hasRole(member *httpd.Member, project string) bool {
	account := a.members.ByID(member.ID)
	return member.IsOwner || account != nil && a.members.In(project).RoleOf(account).Level != auth.Open
}

// putProject creates a project, or changes its title.
func (a *API) putProject(c *api.Request) (any, error) {
	var p Project
	if err := api.Decode(c.Body, &p, "bad_project", `the body must be like {"title":"Staging"}`); err != nil {
		return nil, err
	}
	p.Title = cmp.Or(p.Title, c.Name)
	switch {
	case a.runner == nil:
		return nil, api.Fail(http.StatusConflict, "no_projects", "projects are created in the default project")
	case !projectName.MatchString(c.Name):
		return nil, api.Fail(http.StatusBadRequest, "bad_project", "the name %.60q must have lower-case letters, digits and hyphens, at most 40", c.Name)
	case !api.IsLine(p.Title, 1, 100):
		return nil, api.Fail(http.StatusBadRequest, "bad_project", "a title must be one line of at most 100 bytes")
	}
	a.changing.Lock()
	defer a.changing.Unlock()
	return a.projects.Save(c, func(*Project) (*Project, error) {
		if err := a.runner.Start(c.Context, c.Name); err != nil {
			return nil, fmt.Errorf("start project %s: %w", c.Name, err)
		}
		return &p, nil
	})
}

// deleteProject stops a project. Its data stays on the disk.
func (a *API) deleteProject(c *api.Request) (any, error) {
	a.changing.Lock()
	defer a.changing.Unlock()
	if a.runner == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found", "unknown project %.60q", c.Name)
	}
	if _, err := a.projects.Remove(c); err != nil {
		return nil, err
	}
	dir, err := a.runner.Stop(c.Context, c.Name)
	if err != nil {
		return nil, fmt.Errorf("stop project %s: %w", c.Name, err)
	}
	return map[string]string{"kept_in": dir}, nil
}
