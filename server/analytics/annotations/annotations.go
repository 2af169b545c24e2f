// Package annotations stores notes about moments in time, such as releases and campaigns, which charts show as markers.
// An annotation is a document in the log, so all nodes and backups have it.
package annotations

import (
	"context"
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/value"
	"spoor/server/core/api"
	"spoor/server/ingestion/governance"
)

// DocumentKind is the kind of the documents that hold annotations.
const DocumentKind = "annotation"

// Limits of annotations.
const (
	MaxAnnotations = 10_000
	MaxTextBytes   = 200
)

// Store stores documents.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
}

// Annotation says what happened at a time.
type Annotation struct {
	ID   string    `json:"id,omitzero"` // the name of the document; not in it
	At   time.Time `json:"at"`
	Text string    `json:"text"`
}

// API handles requests.
type API struct {
	store  Store
	random io.Reader
}

// New returns the API for a store. random makes the IDs.
func New(store Store, random io.Reader) *API { return &API{store: store, random: random} }

// Between returns the annotations in [from, to), oldest first.
func (a *API) Between(from, to time.Time) []Annotation {
	list := []Annotation{}
	for _, d := range a.store.Documents(DocumentKind) {
		var annotation Annotation
		isReadable := json.Unmarshal(d.Value, &annotation) == nil
		if isReadable && !annotation.At.Before(from) && annotation.At.Before(to) {
			annotation.ID = d.Name
			list = append(list, annotation)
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
	random := make([]byte, 8)
	if _, err := io.ReadFull(a.random, random); err != nil {
		return nil, err
	}
	c.Name = hex.EncodeToString(random)
	return a.Put(c)
}

// Put creates or replaces an annotation.
func (a *API) Put(c *api.Request) (any, error) {
	var request struct {
		At   string `json:"at"`
		Text string `json:"text"`
	}
	if err := json.Unmarshal(c.Body, &request, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be an annotation, for example {"text":"Release 2.3"}: %.200s`, err)
	}
	if !api.IsLine(request.Text, 1, MaxTextBytes) {
		return nil, invalid("text must have 1 to %d bytes of UTF-8 without control characters", MaxTextBytes)
	}
	at, err := readTime(request.At, c.Now)
	if err != nil {
		return nil, err
	}
	annotation := Annotation{At: at.UTC().Truncate(time.Second), Text: request.Text}
	if _, exists := a.store.Document(DocumentKind, c.Name); !exists && len(a.store.Documents(DocumentKind)) >= MaxAnnotations {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d annotations; delete some",
			MaxAnnotations)
	}
	value, err := json.Marshal(annotation)
	if err != nil {
		return nil, err
	}
	if c.Index, err = a.store.PutDocument(c.Context, DocumentKind, c.Name, value); err != nil {
		return nil, err
	}
	annotation.ID = c.Name
	return annotation, nil
}

// Delete deletes an annotation.
func (a *API) Delete(c *api.Request) (any, error) {
	if err := c.Delete(a.store, DocumentKind, api.Fail(http.StatusNotFound, "not_found", "unknown annotation %.100q; GET /api/annotations lists them", c.Name)); err != nil {
		return nil, err
	}
	return map[string]bool{"deleted": true}, nil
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
