// Package features keeps features: named values that describe a person, such as the number of orders in 30 days. They are
// answered for single people, for personalization, and for lists of people and times, to train models.
//
// A feature is a document in the log. Nothing is counted on the side: package feature computes the values from the events.
package features

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/maypok86/otter/v2"

	"spoor/engine/query"
	"spoor/engine/query/feature"
	"spoor/engine/query/parser"
	"spoor/server/core/api"
	"spoor/server/ingestion/governance"
)

// DocumentKind is the kind of the documents that hold features.
const DocumentKind = "feature"

// Limits of features.
const (
	MaxFeatures         = 200
	MaxDefinitionBytes  = 16 << 10
	MaxDescriptionBytes = 2000
	MaxVersions         = 20
)

// Cohorts that depend on more than a person's own events and traits, such as other cohorts, are read as a whole.
const (
	cohortAge  = 30 * time.Second // how old their members can be
	maxCohorts = 1000             // whose members are kept
)

// Store keeps documents and computes features.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
	DocumentsIndex() uint64
	ParseQuery(text string) (*parser.Query, error)
	// ParseFeature reads a definition.
	ParseFeature(name, definition string) (*feature.Feature, error)
	// FeatureWarnings returns what is probably a mistake in a definition.
	FeatureWarnings(ctx context.Context, f *feature.Feature) ([]string, error)
	// Profile returns the features and cohorts of a person. found is false if nobody has the ID.
	Profile(ctx context.Context, set *feature.Set, id string) (p *feature.Profile, found bool, err error)
	// MembersOf returns the people in a cohort.
	MembersOf(ctx context.Context, cohort *parser.InCohort) (*query.Cohort, error)
	// TrainingSet returns features as they were known at the times of labels.
	TrainingSet(ctx context.Context, set *feature.Set, labels []feature.Label, options feature.Options) (*feature.Values, error)
	// SampleIDs returns up to limit IDs of people, evenly from all.
	SampleIDs(limit int) []string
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
	store Store
	// members are those of cohorts that depend on more than the events and traits of each person, by definition.
	members *otter.Cache[string, *cohortMembers]

	mu      sync.Mutex
	current *Current
	changed uint64 // DocumentsIndex of current
	version string // of the documents that current was made of
}

// New returns the features of a store.
func New(store Store) *Features {
	return &Features{store: store, members: otter.Must(&otter.Options[string, *cohortMembers]{MaximumSize: maxCohorts})}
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
	index := f.store.DocumentsIndex()
	if f.current != nil && f.changed == index {
		return f.current
	}
	features, queries := f.store.Documents(DocumentKind), f.store.Documents(query.QueryDocument)
	version := ""
	for _, d := range slices.Concat(features, queries) {
		version += fmt.Sprintf("%q %d ", d.Name, d.Index)
	}
	f.changed = index
	if f.current != nil && f.version == version { // other documents have changed
		return f.current
	}
	f.version = version
	f.current = f.prepare(features, queries)
	return f.current
}

func (f *Features) prepare(features, queries []governance.Document) *Current {
	c := &Current{}
	var defined []*feature.Feature
	for _, d := range features {
		var saved Feature
		if json.Unmarshal(d.Value, &saved) != nil {
			continue
		}
		if one, err := f.store.ParseFeature(d.Name, saved.Definition); err == nil {
			defined = append(defined, one)
		}
	}
	var cohorts []*feature.Cohort
	for _, d := range queries {
		var saved query.Saved
		if json.Unmarshal(d.Value, &saved) != nil || saved.Kind != parser.KindUsers.String() {
			continue
		}
		q, err := f.store.ParseQuery(saved.Query)
		if err != nil || q.Kind != parser.KindUsers {
			continue
		}
		if cohort, ok := feature.NewCohort(d.Name, q); ok {
			cohorts = append(cohorts, cohort)
		} else {
			c.others = append(c.others, otherCohort{name: d.Name, definition: saved.Query})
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

func unknown(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown feature %.100q; GET /api/features lists them", name)
}

func read(d governance.Document) (Feature, error) {
	var saved Feature
	if err := json.Unmarshal(d.Value, &saved); err != nil {
		return saved, api.Fail(http.StatusInternalServerError, "internal", "the feature %.100q is not readable; save it again", d.Name)
	}
	saved.Name = d.Name
	saved.Index = d.Index
	return saved, nil
}

// List returns all features, sorted by name, without their history.
func (f *Features) List(*api.Request) (any, error) {
	list := []Feature{}
	for _, d := range f.store.Documents(DocumentKind) {
		saved, err := read(d)
		if err != nil {
			return nil, err
		}
		saved.History = nil
		list = append(list, saved)
	}
	return map[string][]Feature{"features": list}, nil
}

// Get returns a feature with its history.
func (f *Features) Get(c *api.Request) (any, error) {
	d, ok := f.store.Document(DocumentKind, c.Name)
	if !ok {
		return nil, unknown(c.Name)
	}
	return read(d)
}

// Put creates or replaces a feature, and keeps its earlier definitions.
func (f *Features) Put(c *api.Request) (any, error) {
	var request struct {
		Definition  string  `json:"definition"`
		Description *string `json:"description"`
	}
	if err := json.Unmarshal(c.Body, &request, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a feature, for example {"definition":"count of purchase last 30d"}: %.200s`, err)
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
	one, err := f.store.ParseFeature(c.Name, request.Definition)
	if err != nil {
		return nil, err
	}
	now := c.Now.UTC().Format(time.RFC3339)
	saved := Feature{Owner: c.Caller, Created: now}
	if d, exists := f.store.Document(DocumentKind, c.Name); exists {
		if earlier, err := read(d); err == nil { // an unreadable one is replaced
			saved = earlier
		}
	} else if len(f.store.Documents(DocumentKind)) >= MaxFeatures {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d features; delete some", MaxFeatures)
	}
	if saved.Definition != "" && saved.Definition != request.Definition {
		saved.History = slices.Insert(saved.History, 0, Version{Definition: saved.Definition, Changed: saved.Changed, ChangedBy: saved.ChangedBy})
		saved.History = saved.History[:min(len(saved.History), MaxVersions)]
	}
	saved.Definition = request.Definition
	if request.Description != nil {
		saved.Description = *request.Description
	}
	saved.Changed = now
	saved.ChangedBy = c.Caller
	saved.Name, saved.Index = "", 0
	value, err := json.Marshal(saved)
	if err != nil {
		return nil, err
	}
	if c.Index, err = f.store.PutDocument(c.Context, DocumentKind, c.Name, value); err != nil {
		return nil, err
	}
	saved.Name = c.Name
	saved.Index = c.Index
	saved.Warnings, err = f.store.FeatureWarnings(c.Context, one)
	return saved, err
}

// Delete deletes a feature. No event is deleted, so it has the same values if it is created again.
func (f *Features) Delete(c *api.Request) (any, error) {
	if err := c.Delete(f.store, DocumentKind, unknown(c.Name)); err != nil {
		return nil, err
	}
	return map[string]bool{"deleted": true}, nil
}
