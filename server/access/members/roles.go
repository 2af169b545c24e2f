package members

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"

	"spoor/engine/query/parser"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
)

// Built-in roles of members.
const (
	Owner   = "owner"   // everything, also for other owners
	Admin   = "admin"   // everything else
	Analyst = "analyst" // queries; changes dashboards, saved queries, alerts and reports
	Viewer  = "viewer"  // queries
)

var roleSpec = docstore.Spec[Role]{
	Kind: "role", Noun: "role", Limits: docstore.Limits{Documents: maxRoles, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	NoReferences: true, Serves: docstore.Always[Role], NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(r *Role, name string, version uint64) {
		r.Name, r.Index, r.Level, r.IsCustom = name, version, auth.Read, true
	},
}

const (
	maxRoles      = 100
	maxHidden     = 200
	maxFieldBytes = 500
	maxMinPersons = 1_000_000
)

// Role says what a member can do. A custom role is that of a viewer who sees neither some properties nor single people and
// events. It changes nothing: what it wrote into a dashboard would be run for others, who see more.
type Role struct {
	Name   string   `json:"name,omitzero"`  // from the name of the document
	Index  uint64   `json:"index,omitzero"` // log index of its last change; not in the document
	Hidden []string `json:"hidden"`         // paths of properties
	// MinPersons hides numbers about fewer persons; 0 shows all.
	MinPersons int `json:"min_persons,omitzero"`

	Level    auth.Role `json:"-"` // what the role can do in the API
	IsCustom bool      `json:"-"`
}

// LevelOf returns what a built-in role can do; auth.Open if it does not exist.
func LevelOf(role string) auth.Role {
	switch role {
	case Owner, Admin:
		return auth.Admin
	case Analyst:
		return auth.Edit
	case Viewer:
		return auth.Read
	}
	return auth.Open
}

// hasRole reports whether a member has a role in any project.
func (m *Member) hasRole() bool {
	return m.Role != "" || slices.ContainsFunc(slices.Collect(maps.Values(m.Projects)), func(role string) bool { return role != "" })
}

// Role returns a role by its name. One that does not exist can do nothing.
func (s *Members) Role(name string) *Role {
	if level := LevelOf(name); level != auth.Open {
		return &Role{Name: name, Level: level}
	}
	return cmp.Or(s.roles.Find(name), &Role{Name: name})
}

// PutRole creates or changes a custom role. All projects share the roles.
func (s *Members) PutRole(c *api.Request) (any, error) {
	if err := s.mayChangeAccount(c); err != nil {
		return nil, err
	}
	var r Role
	if err := api.Decode(c.Body, &r, "bad_role", `the body must be like {"hidden":["email","user.phone"],"min_persons":10}`); err != nil {
		return nil, err
	}
	switch {
	case !api.IsLine(c.Name, 1, MaxNameBytes) || LevelOf(c.Name) != auth.Open:
		return nil, api.Fail(http.StatusBadRequest, "bad_role", "a role cannot have the name %.100q", c.Name)
	case len(r.Hidden) > maxHidden:
		return nil, api.Fail(http.StatusBadRequest, "bad_role", "a role can hide up to %d properties", maxHidden)
	case r.MinPersons < 0 || r.MinPersons > maxMinPersons:
		return nil, api.Fail(http.StatusBadRequest, "bad_role", "min_persons must be a number from 0 to %d, not %d", maxMinPersons, r.MinPersons)
	}
	for i, field := range r.Hidden {
		path, err := queries.FieldPath(field)
		if err != nil || len(field) > maxFieldBytes {
			return nil, api.Fail(http.StatusBadRequest, "bad_role", "%.100q is not a property; write it as in a query, such as email or user.phone", field)
		}
		r.Hidden[i] = path
	}
	return &r, s.roles.Replace(c, &r)
}

// DeleteRole deletes a custom role that nobody has.
func (s *Members) DeleteRole(c *api.Request) (any, error) {
	if err := s.mayChangeAccount(c); err != nil {
		return nil, err
	}
	return s.roles.HandleDelete(c)
}

// Hides reports whether a custom role must not see a field of a query, given by its path. An object is hidden if one
// of its members is, and so are the known copies of a hidden value. IDs of persons are always hidden.
func (r *Role) Hides(path string) bool {
	overlap := func(a, b string) bool { return a == b || strings.HasPrefix(a, b+".") || strings.HasPrefix(b, a+".") }
	canonical := parser.CanonicalPath(path)
	return parser.IsPersonID(path) || slices.ContainsFunc(r.Hidden, func(hidden string) bool {
		return overlap(path, hidden) || overlap(canonical, parser.CanonicalPath(hidden))
	})
}

func (s *Members) errUnknownRole(role string) error {
	names := []string{Owner, Admin, Analyst, Viewer}
	for _, r := range s.roles.All() {
		names = append(names, r.Name)
	}
	return api.Fail(http.StatusBadRequest, "bad_member", "unknown role %.40q; use %s", role, strings.Join(names, ", "))
}
