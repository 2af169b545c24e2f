package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/cluster/datadir"
	"spoor/server/core/api"
	"spoor/server/core/auth"
)

// A project is a server of its own, with its own data directory, keys and settings, behind the path /p/NAME/ of the default
// project. So nothing of one project can be in a result, cache or log of another. They share only the members.

const (
	projectDocument = datadir.ProjectKind
	projectPath     = "/p/"
	// MaxProjects is how many projects there can be besides the default one.
	MaxProjects = 20
)

// Projects runs the other projects of a server.
type Projects interface {
	// Find returns a running project, or nil.
	Find(name string) *Server
	// Start starts a project, and creates its data if there is none.
	Start(ctx context.Context, name string) error
	// Stop stops a project, and sets its data aside in the directory that it returns.
	Stop(ctx context.Context, name string) (dir string, err error)
}

// Project is a project besides the default one.
type Project struct {
	Name  string `json:"name,omitzero"` // in its path
	Title string `json:"title"`
}

var projectName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,39}$`)

// serveProject serves a request below projectPath, and reports whether it was one.
func (s *Server) serveProject(ctx *fasthttp.RequestCtx) bool {
	uri := ctx.Request.Header.RequestURI()
	rest, found := bytes.CutPrefix(uri, []byte(projectPath))
	if !found || s.opts.Projects == nil {
		return false
	}
	end := bytes.IndexAny(rest, "/?")
	if end < 0 {
		end = len(rest)
	}
	project := s.opts.Projects.Find(string(rest[:end]))
	switch {
	case project == nil:
		s.respondError(ctx, s.errNotRunning(string(rest[:end])))
	case end == len(rest) || rest[end] != '/': // the dashboard needs the slash, since its paths are relative
		ctx.Response.Header.Set(fasthttp.HeaderLocation, string(rest[:end])+"/")
		ctx.SetStatusCode(fasthttp.StatusFound)
	case bytes.HasPrefix(rest[end:], []byte("//")): // would be read as a host
		s.respondFailure(ctx, fail(fasthttp.StatusNotFound, "not_found", "this path does not exist"))
	default:
		ctx.Request.SetRequestURIBytes(bytes.Clone(rest[end:]))
		project.Handle(ctx)
	}
	return true
}

// errNotRunning says why a project does not respond. Clients try again while it starts; after a 404, they would drop their events.
func (s *Server) errNotRunning(project string) error {
	if err := s.checkReady(); err != nil {
		return err
	}
	if _, exists := s.back.Documents.Document(projectDocument, project); exists {
		return fail(fasthttp.StatusServiceUnavailable, codeNotReady, "the project %q is starting, or could not start; the log of the server says more", quoted(project)).again()
	}
	return fail(fasthttp.StatusNotFound, "unknown_project", "there is no project %q", quoted(project))
}

func (s *Server) projects() []Project {
	projects := []Project{}
	for _, d := range s.back.Documents.Documents(projectDocument) {
		p := Project{}
		_ = json.Unmarshal(d.Value, &p) // without a title, it still has a name
		p.Name = d.Name
		projects = append(projects, p)
	}
	slices.SortFunc(projects, func(a, b Project) int { return cmp.Or(cmp.Compare(a.Title, b.Title), cmp.Compare(a.Name, b.Name)) })
	return projects
}

// ProjectNames returns the names of all projects besides the default one.
func (s *Server) ProjectNames() []string {
	var names []string
	for _, d := range s.back.Documents.Documents(projectDocument) {
		names = append(names, d.Name)
	}
	return names
}

// StartProjects starts all projects. Errors are logged, so that one damaged project does not stop the others.
func (s *Server) StartProjects(ctx context.Context) {
	for _, p := range s.projects() {
		if err := s.opts.Projects.Start(ctx, p.Name); err != nil {
			s.log.Error("cannot start a project", "project", p.Name, "error", err)
		}
	}
}

// getProjects lists the projects that the caller can use. default reports whether that includes the default one.
func (s *Server) getProjects(ctx *fasthttp.RequestCtx, _ target) error {
	list := struct {
		Default  bool      `json:"default"`
		Projects []Project `json:"projects"`
	}{Projects: []Project{}}
	member, _ := s.signedIn(ctx)
	if member == nil {
		if err := s.checkAccess(ctx, accessRule{role: auth.Read}); err != nil {
			return err
		}
	}
	key := callerOf(ctx).key
	list.Default = member == nil || s.members.RoleOf(member).Level != auth.Open
	for _, p := range s.projects() {
		// A read key belongs to one project.
		if member == nil && (key == nil || key.Role == auth.Admin) || member != nil && s.members.In(p.Name).RoleOf(member).Level != auth.Open {
			list.Projects = append(list.Projects, p)
		}
	}
	return respondJSON(ctx, list)
}

// putProject creates a project, or changes its title.
func (s *Server) putProject(c *api.Request) (any, error) {
	var p Project
	if err := json.Unmarshal(c.Body, &p, json.RejectUnknownMembers(true)); err != nil {
		return nil, api.Fail(http.StatusBadRequest, "bad_project", `the body must be like {"title":"Staging"}: %.200s`, err)
	}
	p.Title = cmp.Or(p.Title, c.Name)
	s.changingProject.Lock()
	defer s.changingProject.Unlock()
	_, exists := s.back.Documents.Document(projectDocument, c.Name)
	switch {
	case s.opts.Projects == nil:
		return nil, api.Fail(http.StatusConflict, "no_projects", "projects are created in the default project")
	case !projectName.MatchString(c.Name):
		return nil, api.Fail(http.StatusBadRequest, "bad_project", "the name %.60q must have lower-case letters, digits and hyphens, at most 40", c.Name)
	case !api.IsLine(p.Title, 1, 100):
		return nil, api.Fail(http.StatusBadRequest, "bad_project", "a title must be one line of at most 100 bytes")
	case !exists && len(s.projects()) >= MaxProjects:
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are %d projects, which is the limit", MaxProjects)
	}
	if err := s.opts.Projects.Start(c.Context, c.Name); err != nil {
		return nil, fmt.Errorf("start project %s: %w", c.Name, err)
	}
	p.Name = ""
	value, err := json.Marshal(p)
	if err != nil {
		return nil, err
	}
	if c.Index, err = s.back.Documents.PutDocument(c.Context, projectDocument, c.Name, value); err != nil {
		return nil, err
	}
	p.Name = c.Name
	return p, nil
}

// deleteProject stops a project. Its data stays on the disk.
func (s *Server) deleteProject(c *api.Request) (any, error) {
	s.changingProject.Lock()
	defer s.changingProject.Unlock()
	if _, exists := s.back.Documents.Document(projectDocument, c.Name); !exists || s.opts.Projects == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found", "there is no project %.60q", c.Name)
	}
	_, index, err := s.back.Documents.DeleteDocument(c.Context, projectDocument, c.Name)
	if err != nil {
		return nil, err
	}
	c.Index = index
	dir, err := s.opts.Projects.Stop(c.Context, c.Name)
	if err != nil {
		return nil, fmt.Errorf("stop project %s: %w", c.Name, err)
	}
	return map[string]string{"kept_in": dir}, nil
}
