// Package queries runs queries in Spoor's language, helps to write them, and keeps saved queries and cohorts.
//
// On the path of a query, its routes come after package httpd has checked the key. They parse the query, check what the caller's role
// may see, and hand the syntax tree to the engine. Other features run their queries through the same Runner.
package queries

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"spoor/engine/query"
	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/sql"
	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
	"spoor/server/core/store"
)

// Runner runs queries on one node, for users and for other features. Its errors are ready to become responses.
type Runner struct {
	Store  *store.Store
	Engine *query.Engine
	SQL    *sql.Engine
	// Route runs the queries of users. It is Engine.Run, unless the archive sends some to another engine. Set it before the first use.
	Route func(ctx context.Context, q *parser.Query, opt query.Options) (query.Result, error)

	flights flights
}

// NewRunner returns the runner of a node.
func NewRunner(s *store.Store, limits query.Limits) *Runner {
	engine := query.New(s.DB, limits, s.Now)
	return &Runner{Store: s, Engine: engine, SQL: sql.New(s.DB, sql.LimitsFor(limits.Memory)), Route: engine.Run}
}

// parsing limits the queries that are parsed at once. That happens before they wait for their turn, and a large one takes megabytes.
var parsing = make(chan struct{}, 2)

// Parse returns the syntax tree of a query. The error is an *api.QueryError.
func Parse(text string) (*parser.Query, error) {
	parsing <- struct{}{}
	defer func() { <-parsing }()
	q, err := parser.Parse(text)
	return q, Failure(err)
}

// Run runs the query of a user.
func (r *Runner) Run(ctx context.Context, q *parser.Query, opt query.Options) (query.Result, error) {
	result, err := r.Route(ctx, q, opt)
	return result, r.ReadFailure(err)
}

// RunInTurn runs a query for which no client waits. It takes turns with the queries of clients, as if queue were a key.
func (r *Runner) RunInTurn(ctx context.Context, h *httpd.Server, queue, text string) (query.Result, error) {
	q, err := Parse(text)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, h.QueryTimeout)
	defer cancel()
	turn, err := h.StartQuery(ctx, admission.Client{Key: queue, IsTrusted: true})
	if err != nil {
		return nil, err
	}
	defer turn.End()
	return r.Run(ctx, q, query.Options{ID: queue})
}

// RunTogether runs queries on the events of the same moment.
func (r *Runner) RunTogether(ctx context.Context, queries []*parser.Query) []query.Outcome {
	outcomes := r.Engine.RunTogether(ctx, queries, query.Options{NoCache: true, Partials: true, ID: "metrics"})
	for i := range outcomes {
		if outcomes[i].Err != nil {
			outcomes[i].Err = r.ReadFailure(outcomes[i].Err)
		}
	}
	return outcomes
}

// MembersOf returns the persons in a cohort.
func (r *Runner) MembersOf(ctx context.Context, cohort *parser.InCohort) (*query.Cohort, error) {
	members, err := r.Engine.MembersOf(ctx, cohort)
	return members, r.ReadFailure(err)
}

// Encode returns a result as the API shows it. Results are defined for encoding/json, see package api.
func (r *Runner) Encode(ctx context.Context, v any) ([]byte, error) {
	const copies = 4 // the result, the encoder's buffer while it grows, and ours
	var out bytes.Buffer
	pool := r.Engine.Memory()
	err := pool.Run(ctx, func(_ context.Context, memory *budget.Account) error {
		memory.Reserve(copies*result.JSONSize(v, int(pool.PerQuery()/copies)), budget.Result)
		enc := json.NewEncoder(&out)
		enc.SetEscapeHTML(false)
		if err := enc.Encode(v); err != nil {
			return fmt.Errorf("encode a result: %w", err)
		}
		return nil
	})
	return out.Bytes(), Failure(err)
}

// ErrLimit returns the response to a query that exceeds a limit.
func ErrLimit(message string) error {
	return api.Fail(http.StatusUnprocessableEntity, "query_limit", "the query exceeds a limit: %s; narrow the time range, the events or the breakdown", message)
}

// ReadFailure is Failure for errors of reading segment files.
func (r *Runner) ReadFailure(err error) error {
	r.Store.DB.Suspect(err)
	return Failure(err)
}

// Failure translates errors of the query engine.
func Failure(err error) error {
	var syntax *parser.Error
	var planned *query.Error
	var tooMuch *budget.LimitError
	switch {
	case errors.As(err, &syntax):
		return &api.QueryError{
			Code: syntax.Code, Message: syntax.Message, Line: syntax.Line, Column: syntax.Column,
			Hint: syntax.Hint,
		}
	case errors.As(err, &tooMuch):
		return api.Fail(http.StatusUnprocessableEntity, "query_limit", "%v", tooMuch)
	case errors.As(err, &planned) && planned.Code == query.ErrTooMuch:
		return ErrLimit(planned.Message)
	case errors.As(err, &planned):
		return &api.QueryError{Code: planned.Code, Message: planned.Message}
	}
	return err
}
