// Package annotations stores notes about moments in time, such as releases and campaigns, which charts show as markers.
// An annotation is a document in the log, so all nodes and backups have it.
package annotations

import (
	"io"
	"net/http"
	"slices"
	"time"

	"spoor/engine/value"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// Limits of annotations.
const (
	MaxAnnotations = 10_000
	MaxTextBytes   = 200
)

var spec = docstore.Spec[Annotation]{
	Kind: "annotation", Noun: "annotation", Limits: docstore.Limits{Documents: MaxAnnotations, Bytes: 4 << 10, Versions: 10},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(a *Annotation, name string, version uint64) { a.ID, a.Index = name, version },
}

// Annotation says what happened at a time.
type Annotation struct {
	ID    string    `json:"id,omitzero"`    // the name of the document; not in it
	Index uint64    `json:"index,omitzero"` // log index of its last change; not in the document
	At    time.Time `json:"at"`
	Text  string    `json:"text"`
	// Internal: somebody without the right to publish wrote the text, so public links do not show it.
	Internal bool `json:"internal,omitzero"`
}

// API handles requests.
type API struct {
	annotations *docstore.Collection[Annotation]
	random      io.Reader
}

// Register adds the feature to a server.
func Register(env *platform.Env) *API {
	a := &API{annotations: docstore.Open(env.Documents, &spec), random: env.Random}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/annotations", Name: "annotations", Key: auth.Read, Restricted: true, JSON: a.List},
		{Method: "POST", Path: "/api/annotations", Name: "annotations", Key: auth.Edit, MaxBody: httpd.SmallBody, Audit: "annotation.create", JSON: a.Create},
		{Method: "PUT", Path: "/api/annotations/*", Name: "annotation", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "annotation.save", JSON: a.Put},
		{Method: "DELETE", Path: "/api/annotations/*", Name: "annotation", Key: auth.Edit, Versioned: true, Audit: "annotation.delete", JSON: a.annotations.HandleDelete},
	})
	return a
}

// Between returns the annotations in [from, to), oldest first.
func (a *API) Between(from, to time.Time) []Annotation {
	list := []Annotation{}
	for _, annotation := range a.annotations.All() {
		if !annotation.At.Before(from) && annotation.At.Before(to) {
			list = append(list, *annotation)
		}
	}
	slices.SortStableFunc(list, func(a, b Annotation) int { return a.At.Compare(b.At) })
	return list
}

// distantFuture is after the time of every annotation.
var distantFuture = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)

// List returns the annotations between the URL parameters from and to, by default all.
func (a *API) List(c *api.Request) (any, error) {
	from, err := readTime(c.Arg("from"), time.Time{})
	if err != nil {
		return nil, err
	}
	to, err := readTime(c.Arg("to"), distantFuture)
	if err != nil {
		return nil, err
	}
	return map[string][]Annotation{"annotations": a.Between(from, to)}, nil
}

// Create stores an annotation under a new ID.
func (a *API) Create(c *api.Request) (any, error) {
	c.Name = auth.NewID(a.random)
	return a.Put(c)
}

// Put creates or replaces an annotation.
func (a *API) Put(c *api.Request) (any, error) {
	var request struct {
		At   string `json:"at"`
		Text string `json:"text"`
	}
	if err := api.Decode(c.Body, &request, "bad_annotation", `the body must be an annotation, for example {"text":"Release 2.3"}`); err != nil {
		return nil, err
	}
	if !api.IsLine(request.Text, 1, MaxTextBytes) {
		return nil, invalid("text must have 1 to %d bytes of UTF-8 without control characters", MaxTextBytes)
	}
	at, err := readTime(request.At, c.Now)
	if err != nil {
		return nil, err
	}
	annotation := &Annotation{At: at.UTC().Truncate(time.Second), Text: request.Text, Internal: !c.IsAdmin}
	return annotation, a.annotations.Replace(c, annotation)
}

// readTime reads a time such as 2026-05-01T10:00:00Z, or a day in UTC.
func readTime(text string, standard time.Time) (time.Time, error) {
	if text == "" {
		return standard, nil
	}
	if at, ok := value.ParseUTC(text); ok && at.Year() >= 1 && at.Before(distantFuture) {
		return at, nil
	}
	return time.Time{}, invalid("%.40q is not a time; write 2026-05-01T10:00:00Z or 2026-05-01", text)
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_annotation", format, args...)
}
