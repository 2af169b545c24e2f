package queries

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/core/api"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
)

// Saved is a query with a name. Queries of earlier versions have a kind and a text only.
type Saved struct {
	Name  string `json:"name,omitempty"`
	Kind  string `json:"kind"` // funnel, retention, trend, ...
	Query string `json:"query"`
	Index uint64 `json:"index,omitempty"` // log entry that stored it

	Description string `json:"description,omitempty"`
	Folder      string `json:"folder,omitempty"`
	Owner       string `json:"owner,omitempty"`   // name of the key that created it
	Created     string `json:"created,omitempty"` // RFC 3339
	Changed     string `json:"changed,omitempty"`
	ChangedBy   string `json:"changedBy,omitempty"`

	History []savedVersion `json:"history,omitempty"` // earlier versions, the latest first; see withHistory
}

// savedVersion is an earlier version of a saved query.
type savedVersion struct {
	Query     string `json:"query"`
	Changed   string `json:"changed,omitempty"`
	ChangedBy string `json:"changedBy,omitempty"`
}

// SavedQueries declares the saved queries. Those of the kind users are cohorts, which the engine reads by itself.
var SavedQueries = docstore.Spec[Saved]{
	Kind: query.QueryDocument, Noun: "saved query", ErrorCode: "bad_cohort",
	Limits:         docstore.Limits{Documents: 20_000, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	References:     func(q *Saved) []docstore.Ref { return Refs(q.Query) },
	Serves:         func(q *Saved, as string) bool { return as != asCohort || q.isCohort() },
	NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(q *Saved, name string, version uint64) { q.Name, q.Index = name, version },
}

const (
	maxDescriptionBytes  = 2000
	maxSavedFolderLength = 100
)

func (q *Saved) isCohort() bool { return q.Kind == parser.KindUsers.String() }

// withHistory lists the earlier texts of a query. Documents of earlier releases have their own list, which comes after them.
func (a *API) withHistory(q *Saved) *Saved {
	later := q.Query
	for _, earlier := range a.saved.History(q.Name) {
		if earlier.Query != later {
			q.History = append(q.History, savedVersion{Query: earlier.Query, Changed: earlier.Changed, ChangedBy: earlier.ChangedBy})
		}
		q.History = append(q.History, earlier.History...)
		later = earlier.Query
	}
	return q
}

func (a *API) listQueries(r *api.Request) (any, error) {
	var list []*Saved
	for _, q := range a.saved.All() {
		q.History = nil
		if CheckVisible(a.env.Documents, r.Restriction, q.Query) == nil {
			list = append(list, q)
		}
	}
	return map[string][]*Saved{"queries": list}, nil
}

func (a *API) getSaved(r *api.Request) (any, error) {
	q, err := a.saved.Read(r)
	if err != nil {
		return nil, err
	}
	if r.Restriction == nil {
		return a.withHistory(q), nil
	}
	q.History = nil // it may have had a hidden property
	return q, CheckVisible(a.env.Documents, r.Restriction, q.Query)
}

// savedDetails are the members of a request beside the query. Those that are missing keep their values.
type savedDetails struct {
	Description *string `json:"description"`
	Folder      *string `json:"folder"`
}

func readSavedDetails(body []byte) (details savedDetails, err error) {
	if trimmed := bytes.TrimSpace(body); len(trimmed) == 0 || trimmed[0] != '{' {
		return details, nil // the body is the query
	}
	if err := api.ReadJSON(body, &details); err != nil {
		return details, err
	}
	tooLong := func(text *string, limit int) bool { return text != nil && len(*text) > limit }
	if tooLong(details.Description, maxDescriptionBytes) || tooLong(details.Folder, maxSavedFolderLength) {
		return details, api.Fail(fasthttp.StatusBadRequest, "bad_name",
			"the description must have at most %d bytes, and the folder %d", maxDescriptionBytes, maxSavedFolderLength)
	}
	return details, nil
}

// putSaved saves the query in the body.
func (a *API) putSaved(r *api.Request) (any, error) {
	text, _, err := parseQueryRequest(r.Body, Options{})
	if err != nil {
		return nil, err
	}
	details, err := readSavedDetails(r.Body)
	if err != nil {
		return nil, err
	}
	parsed, err := Parse(text)
	if err != nil {
		return nil, err
	}
	now := r.Now.UTC().Format(time.RFC3339)
	q, err := a.saved.Save(r, func(q *Saved) (*Saved, error) {
		q = cmp.Or(q, &Saved{Owner: r.Caller, Created: now})
		q.Query, q.Kind, q.History = text, parsed.Kind.String(), nil
		q.Changed, q.ChangedBy = now, r.Caller
		if details.Description != nil {
			q.Description = *details.Description
		}
		if details.Folder != nil {
			q.Folder = strings.TrimSpace(*details.Folder)
		}
		return q, nil
	})
	if err != nil {
		return nil, err
	}
	return a.withHistory(q), nil
}

// getAnalytics runs the saved query that the URL parameter name selects. Its kind must be the one in the path.
func (a *API) getAnalytics(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	kind := to.Value
	if !slices.Contains(parser.KindNames(), kind) {
		return api.Fail(fasthttp.StatusNotFound, "not_found", "unknown kind of query %q; use %s", api.Quoted(kind),
			strings.Join(parser.KindNames(), ", "))
	}
	name := string(ctx.QueryArgs().Peek("name"))
	if name == "" {
		return api.Fail(fasthttp.StatusBadRequest, "missing_name",
			"name is missing; write /api/analytics/%s?name=NAME with the name of a saved query", kind)
	}
	q, err := a.saved.Get(name)
	if err != nil {
		return err
	}
	if q.Kind != kind {
		return api.Fail(fasthttp.StatusBadRequest, "wrong_kind", "the saved query %q is of the kind %s, not %s",
			api.Quoted(name), q.Kind, kind)
	}
	return a.runQuery(ctx, q.Query, queryOptions(ctx))
}
