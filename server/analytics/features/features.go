// Package features keeps features: named values that describe a person, such as the number of orders in 30 days. They are
// answered for single people, for personalization, and for lists of people and times, to train models.
//
// A feature is a document in the log. Nothing is counted on the side: package feature computes the values from the events.
package features

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/maypok86/otter/v2"

	"spoor/engine/query/feature"
	"spoor/engine/query/parser"
	"spoor/server/analytics/flags"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// Limits of features.
const (
	MaxFeatures         = 200
	MaxDefinitionBytes  = 16 << 10
	MaxDescriptionBytes = 2000
)

// Cohorts that depend on more than a person's own events and traits, such as other cohorts, are read as a whole.
const (
	cohortAge  = 30 * time.Second // how old their members can be
	maxCohorts = 1000             // whose members are kept
)

var spec = docstore.Spec[Feature]{
	Kind: "feature", Noun: "feature", Limits: docstore.Limits{Documents: MaxFeatures, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	NoReferences:   true, // a definition is about the events of one person, so it cannot use a cohort
	NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(f *Feature, name string, version uint64) { f.Name, f.Index = name, version },
}

// Feature is a definition with a name.
type Feature struct {
	Name        string `json:"name,omitzero"`  // from the path; not in the document
	Index       uint64 `json:"index,omitzero"` // log index of its last change; not in the document
	Definition  string `json:"definition"`     // such as count of purchase last 30d
	Description string `json:"description,omitzero"`

	Owner     string `json:"owner,omitzero"`   // who created it
	Created   string `json:"created,omitzero"` // RFC 3339
	Changed   string `json:"changed,omitzero"`
	ChangedBy string `json:"changedBy,omitzero"`

	History []Version `json:"history,omitzero"` // earlier definitions, the latest first

	// Warnings name events and fields that nobody has sent. Only Put returns them; not in the document.
	Warnings []string `json:"warnings,omitzero"`
}

// Version is an earlier definition of a feature.
type Version struct {
	Definition string `json:"definition"`
	Changed    string `json:"changed,omitzero"`
	ChangedBy  string `json:"changedBy,omitzero"`
}

// Features handles requests.
type Features struct {
	env      *platform.Env
	runner   *queries.Runner
	flags    *flags.API
	features *docstore.Collection[Feature]
	saved    *docstore.Collection[queries.Saved]
	profiles *feature.Profiles
	// members are those of cohorts that depend on more than the events and traits of each person, by definition.
	members *otter.Cache[string, *cohortMembers]

	mu      sync.Mutex
	current *Current
	changed uint64 // DocumentsIndex of current
	version string // of the documents that current was made of
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, flags *flags.API) {
	f := &Features{
		env: env, runner: runner, flags: flags, features: docstore.Open(env.Documents, &spec), saved: docstore.Open(env.Documents, &queries.SavedQueries),
		profiles: feature.NewProfiles(env.Store.DB, feature.ProfileBytes, env.Store.Now),
		members:  otter.Must(&otter.Options[string, *cohortMembers]{MaximumSize: maxCohorts}),
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/persons/*", Name: "profile", Key: auth.Read, Param: httpd.PersonID, Audit: "user.view_profile", AuditInBulk: true, JSON: f.getPerson},
		{Method: "POST", Path: "/api/persons", Name: "profiles", Key: auth.Read, MaxBody: httpd.SmallBody, Audit: "user.view_profile", AuditInBulk: true, JSON: f.getPersons},
		{Method: "GET", Path: "/api/features", Name: "features", Key: auth.Read, JSON: f.List},
		{Method: "POST", Path: "/api/features/*/preview", Name: "feature_preview", Key: auth.Read, MaxBody: httpd.SmallBody, RunsQueries: true, Audit: "feature.preview", JSON: f.Preview},
		{Method: "GET", Path: "/api/features/*", Name: "feature", Key: auth.Read, JSON: f.Get},
		{Method: "PUT", Path: "/api/features/*", Name: "feature", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "feature.save", JSON: f.Put},
		{Method: "DELETE", Path: "/api/features/*", Name: "feature", Key: auth.Edit, Versioned: true, Audit: "feature.delete", JSON: f.features.HandleDelete},
		{Method: "POST", Path: "/api/training-sets", Name: "training_set", Key: auth.Read, Audit: "training_set.export", HTTP: f.postTrainingSet},
	})
}

// Current is all features and cohorts, prepared for reading profiles.
type Current struct {
	Set *feature.Set
	// others are cohorts that take a query of their own.
	others []otherCohort
}

type otherCohort struct{ name, definition string }

// Current returns the present features and cohorts. They are only read again after a change.
func (f *Features) Current() *Current {
	f.mu.Lock()
	defer f.mu.Unlock()
	index := f.env.Documents.Index()
	if f.current != nil && f.changed == index {
		return f.current
	}
	features, saved := f.features.AllStored(), f.saved.AllStored()
	version := ""
	for _, d := range slices.Concat(features, saved) {
		version += fmt.Sprintf("%q %d ", d.Name, d.Index)
	}
	f.changed = index
	if f.current != nil && f.version == version { // other documents have changed
		return f.current
	}
	f.version = version
	f.current = f.prepare()
	return f.current
}

func (f *Features) prepare() *Current {
	c := &Current{}
	var defined []*feature.Feature
	for _, saved := range f.features.All() {
		if one, err := parse(saved.Name, saved.Definition); err == nil {
			defined = append(defined, one)
		}
	}
	var cohorts []*feature.Cohort
	for _, saved := range f.saved.All() {
		q, err := queries.Parse(saved.Query)
		if err != nil || q.Kind != parser.KindUsers {
			continue
		}
		if cohort, ok := feature.NewCohort(saved.Name, q); ok {
			cohorts = append(cohorts, cohort)
		} else {
			c.others = append(c.others, otherCohort{name: saved.Name, definition: saved.Query})
		}
	}
	c.Set = feature.NewSet(defined, cohorts)
	return c
}

// goodName is that of a column in most programs.
var goodName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,62}$`)

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_feature", format, args...)
}

// List returns all features, sorted by name, without their history.
func (f *Features) List(*api.Request) (any, error) {
	list := f.features.All()
	for _, saved := range list {
		saved.History = nil
	}
	return map[string][]*Feature{"features": list}, nil
}

// Get returns a feature with its history.
func (f *Features) Get(c *api.Request) (any, error) {
	saved, err := f.features.Read(c)
	if err != nil {
		return nil, err
	}
	return f.withHistory(saved), nil
}

// withHistory lists the earlier definitions of a feature. Documents of earlier releases have their own list, which comes after them.
func (f *Features) withHistory(saved *Feature) *Feature {
	later := saved.Definition
	for _, earlier := range f.features.History(saved.Name) {
		if earlier.Definition != later {
			saved.History = append(saved.History, Version{Definition: earlier.Definition, Changed: earlier.Changed, ChangedBy: earlier.ChangedBy})
		}
		saved.History = append(saved.History, earlier.History...)
		later = earlier.Definition
	}
	return saved
}

// Put creates or replaces a feature, and keeps its earlier definitions.
func (f *Features) Put(c *api.Request) (any, error) {
	var request struct {
		Definition  string  `json:"definition"`
		Description *string `json:"description"`
	}
	if err := api.Decode(c.Body, &request, "bad_feature", `the body must be a feature, for example {"definition":"count of purchase last 30d"}`); err != nil {
		return nil, err
	}
	if !goodName.MatchString(c.Name) {
		return nil, invalid("the name of a feature has lower-case letters, digits and underscores, such as orders_30d")
	}
	if len(request.Definition) > MaxDefinitionBytes {
		return nil, invalid("the definition has %d bytes, the limit is %d", len(request.Definition), MaxDefinitionBytes)
	}
	if request.Description != nil && len(*request.Description) > MaxDescriptionBytes {
		return nil, invalid("the description has %d bytes, the limit is %d", len(*request.Description), MaxDescriptionBytes)
	}
	one, err := parse(c.Name, request.Definition)
	if err != nil {
		return nil, err
	}
	now := c.Now.UTC().Format(time.RFC3339)
	saved, err := f.features.Save(c, func(saved *Feature) (*Feature, error) {
		saved = cmp.Or(saved, &Feature{Owner: c.Caller, Created: now})
		saved.Definition, saved.History = request.Definition, nil
		saved.Description = *cmp.Or(request.Description, &saved.Description)
		saved.Changed, saved.ChangedBy = now, c.Caller
		return saved, nil
	})
	if err != nil {
		return nil, err
	}
	saved.Warnings, err = f.warnings(c.Context, one)
	return f.withHistory(saved), err
}
