package server

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/server/ingestion/governance"
)

// Documents keeps small named values, such as saved queries and keys, in the log.
type Documents interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	// PutDocumentIf replaces only the version that the caller has read: Document.Index, or 0 if there was none. Otherwise it returns
	// api.ErrConflict. A lock is not enough for that, because a write whose outcome was unknown can still be stored later.
	PutDocumentIf(ctx context.Context, kind, name string, version uint64, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (Document, bool)
	Documents(kind string) []Document // by name
	DocumentsIndex() uint64           // log entry that changed a document last
}

// Document is a stored document. Its value must not be changed.
type Document = governance.Document

// savedQuery is a query with a name. Queries of earlier versions have a kind and a text only.
type savedQuery struct {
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

	History []savedVersion `json:"history,omitempty"` // earlier versions, the latest first
}

// savedVersion is an earlier version of a saved query.
type savedVersion struct {
	Query     string `json:"query"`
	Changed   string `json:"changed,omitempty"`
	ChangedBy string `json:"changedBy,omitempty"`
}

const (
	maxSavedVersions     = 50
	maxHistoryBytes      = 128 << 10
	maxDescriptionBytes  = 2000
	maxSavedFolderLength = 100
)

func readSavedQuery(d Document) (savedQuery, error) {
	var q savedQuery
	if err := json.Unmarshal(d.Value, &q); err != nil {
		return q, fail(fasthttp.StatusInternalServerError, "internal",
			"the saved query %q is not readable; save it again", quoted(d.Name))
	}
	q.Name = d.Name
	q.Index = d.Index
	return q, nil
}

func (s *Server) findSavedQuery(name string) (savedQuery, error) {
	d, ok := s.back.Documents.Document(query.QueryDocument, name)
	if !ok {
		return savedQuery{}, fail(fasthttp.StatusNotFound, "not_found",
			"no saved query has the name %q; save one with PUT /api/queries/NAME", quoted(name))
	}
	return readSavedQuery(d)
}

func (s *Server) listQueries(ctx *fasthttp.RequestCtx, _ target) error {
	documents := s.back.Documents.Documents(query.QueryDocument)
	list := make([]savedQuery, 0, len(documents))
	for _, d := range documents {
		q, err := readSavedQuery(d)
		if err != nil {
			return err
		}
		q.History = nil
		if s.checkCallerSees(ctx, q.Query) == nil {
			list = append(list, q)
		}
	}
	return respondJSON(ctx, map[string][]savedQuery{"queries": list})
}

func (s *Server) getSaved(ctx *fasthttp.RequestCtx, to target) error {
	q, err := s.findSavedQuery(to.param)
	if err == nil {
		err = s.checkCallerSees(ctx, q.Query)
	}
	if err != nil {
		return err
	}
	if callerOf(ctx).restriction != nil {
		q.History = nil // it may have had a hidden property
	}
	return respondJSON(ctx, q)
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
	if err := readJSON(body, &details); err != nil {
		return details, err
	}
	tooLong := func(text *string, limit int) bool { return text != nil && len(*text) > limit }
	if tooLong(details.Description, maxDescriptionBytes) || tooLong(details.Folder, maxSavedFolderLength) {
		return details, fail(fasthttp.StatusBadRequest, "bad_name",
			"the description must have at most %d bytes, and the folder %d", maxDescriptionBytes, maxSavedFolderLength)
	}
	return details, nil
}

// putSaved saves the query in the body. It replaces an earlier one with the same name and keeps its history, unless
// the client sends If-None-Match: *.
func (s *Server) putSaved(ctx *fasthttp.RequestCtx, to target) error {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	text, _, err := parseQueryRequest(ctx, b.data)
	if err != nil {
		return err
	}
	details, err := readSavedDetails(b.data)
	if err != nil {
		return err
	}
	kind, err := s.back.QueryEditor.CheckQuery(text)
	if err != nil {
		return err
	}
	s.savingQuery.Lock() // all writes go through the leader
	defer s.savingQuery.Unlock()
	q := savedQuery{Owner: callerOf(ctx).name(), Created: s.opts.Now().UTC().Format(time.RFC3339)}
	d, exists := s.back.Documents.Document(query.QueryDocument, to.param)
	if exists {
		if string(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)) == "*" {
			return fail(fasthttp.StatusPreconditionFailed, "name_taken", "a saved query has the name %q already", quoted(to.param))
		}
		if earlier, err := readSavedQuery(d); err == nil { // an unreadable one is replaced
			q = earlier
		}
	}
	q.change(text, kind)
	q.Changed = s.opts.Now().UTC().Format(time.RFC3339)
	q.ChangedBy = callerOf(ctx).name()
	if details.Description != nil {
		q.Description = *details.Description
	}
	if details.Folder != nil {
		q.Folder = strings.TrimSpace(*details.Folder)
	}
	q.Name, q.Index = "", 0
	value, err := json.Marshal(q)
	if err != nil {
		return err
	}
	wait, cancel := s.changeContext(ctx)
	defer cancel()
	index, err := s.back.Documents.PutDocumentIf(wait, query.QueryDocument, to.param, d.Index, value)
	if err != nil {
		return err
	}
	setIndex(ctx, index)
	q.Name = to.param
	q.Index = index
	return respondJSON(ctx, q)
}

// change sets the query and keeps the earlier one in the history, if it is another one.
func (q *savedQuery) change(text, kind string) {
	if q.Query != "" && q.Query != text {
		q.History = slices.Insert(q.History, 0, savedVersion{Query: q.Query, Changed: q.Changed, ChangedBy: q.ChangedBy})
	}
	size := 0
	for i := range q.History {
		if size += len(q.History[i].Query); size > maxHistoryBytes || i == maxSavedVersions {
			q.History = q.History[:i]
			break
		}
	}
	q.Query = text
	q.Kind = kind
}

func (s *Server) deleteSaved(ctx *fasthttp.RequestCtx, to target) error {
	wait, cancel := s.changeContext(ctx)
	defer cancel()
	found, index, err := s.back.Documents.DeleteDocument(wait, query.QueryDocument, to.param)
	if err != nil {
		return err
	}
	if !found {
		return fail(fasthttp.StatusNotFound, "not_found", "no saved query has the name %q", quoted(to.param))
	}
	setIndex(ctx, index)
	respond(ctx, []byte(`{"deleted":true}`))
	return nil
}

// analyses are the kinds of saved queries with a path of their own below /api/analytics.
var analyses = []string{
	"funnel", "retention", "trend", "sessions", "paths", "attribution", "experiment", "top", "events", "users",
	"lifecycle", "stickiness", "histogram",
}

// getAnalytics runs the saved query that the URL parameter name selects. Its kind must be the one in the path.
func (s *Server) getAnalytics(ctx *fasthttp.RequestCtx, to target) error {
	kind := to.param
	if !slices.Contains(analyses, kind) {
		return fail(fasthttp.StatusNotFound, "not_found", "unknown kind of query %q; use %s", quoted(kind),
			strings.Join(analyses, ", "))
	}
	name := string(ctx.QueryArgs().Peek("name"))
	if name == "" {
		return fail(fasthttp.StatusBadRequest, "missing_name",
			"name is missing; write /api/analytics/%s?name=NAME with the name of a saved query", kind)
	}
	q, err := s.findSavedQuery(name)
	if err != nil {
		return err
	}
	if q.Kind != kind {
		return fail(fasthttp.StatusBadRequest, "wrong_kind", "the saved query %q is of the kind %s, not %s",
			quoted(name), q.Kind, kind)
	}
	return s.runQuery(ctx, q.Query, queryOptions(ctx))
}
