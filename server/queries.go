package server

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/access/members"
)

// Queries runs queries.
type Queries interface {
	// Query returns the result as a JSON object. The error is a *QueryError if the text is wrong.
	Query(ctx context.Context, text string, opt QueryOptions) (json []byte, err error)
	// Persons lists the persons behind one number in the result of a funnel or retention query.
	Persons(ctx context.Context, text string, at query.ResultCell) (*query.UsersResult, error)
	// Running lists the queries that run now, oldest first.
	Running() []query.Running
}

// QueryOptions change how a query runs and, except for LeastPersons, not its result.
type QueryOptions struct {
	Explain bool   // return the plan instead of the result
	NoCache bool   // compute the result even if it is cached
	ID      string // identifies the query in GET /api/query/running
	// LeastPersons hides numbers about fewer persons; 0 shows all.
	LeastPersons int
}

// QueryError says what is wrong with a query, and where.
type QueryError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Line    int    `json:"line,omitzero"`
	Column  int    `json:"column,omitzero"`
	Hint    string `json:"hint,omitzero"`
}

func (e *QueryError) Error() string { return e.Message }

const (
	maxQueryBytes   = 64 << 10
	maxQueryIDBytes = 64
	// maxListedPersons is how many persons one response lists.
	maxListedPersons = 1000
)

// queryRequest is the JSON form of a query: {"query":"...","explain":true,"cache":false}.
type queryRequest struct {
	Query   string `json:"query"`
	Explain bool   `json:"explain"`
	Cache   *bool  `json:"cache"`
}

// postQuery runs the query in the body, which is text or JSON.
func (s *Server) postQuery(ctx *fasthttp.RequestCtx, to target) error {
	text, opt, err := s.readQuery(ctx, to)
	if err != nil {
		return err
	}
	return s.runQuery(ctx, text, opt)
}

// getQuery runs the query in the URL parameter q.
func (s *Server) getQuery(ctx *fasthttp.RequestCtx, _ target) error {
	text := string(ctx.QueryArgs().Peek("q"))
	if err := checkQueryText(text); err != nil {
		return err
	}
	return s.runQuery(ctx, text, queryOptions(ctx))
}

// readQuery reads a query from the body, and its options.
func (s *Server) readQuery(ctx *fasthttp.RequestCtx, to target) (string, QueryOptions, error) {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return "", QueryOptions{}, err
	}
	defer b.release()
	return parseQueryRequest(ctx, b.data)
}

// parseQueryRequest reads a query from a body, which is text or a queryRequest, and the options of the URL.
func parseQueryRequest(ctx *fasthttp.RequestCtx, body []byte) (string, QueryOptions, error) {
	opt := queryOptions(ctx)
	data := bytes.TrimPrefix(body, []byte("\xef\xbb\xbf"))
	trimmed := bytes.TrimSpace(data)
	if len(trimmed) == 0 || trimmed[0] != '{' {
		text := string(data)
		return text, opt, checkQueryText(text)
	}
	var request queryRequest
	if err := readJSON(trimmed, &request); err != nil {
		return "", opt, err
	}
	opt.Explain = opt.Explain || request.Explain
	opt.NoCache = opt.NoCache || request.Cache != nil && !*request.Cache
	return request.Query, opt, checkQueryText(request.Query)
}

func checkQueryText(text string) error {
	switch {
	case len(text) > maxQueryBytes:
		return fail(fasthttp.StatusRequestEntityTooLarge, "too_large", "the query has %d bytes, the limit is %d",
			len(text), maxQueryBytes)
	case !utf8.ValidString(text):
		return fail(fasthttp.StatusBadRequest, "invalid_utf8", "the query is not valid UTF-8")
	case len(bytes.TrimSpace([]byte(text))) == 0:
		return fail(fasthttp.StatusBadRequest, "missing_query",
			`the query is missing; send it as the body, as {"query":"..."}, or as ?q=`)
	}
	return nil
}

// queryOptions reads the URL parameters explain=1, cache=off and id.
func queryOptions(ctx *fasthttp.RequestCtx) QueryOptions {
	args := ctx.QueryArgs()
	id := args.Peek("id")
	return QueryOptions{
		Explain: args.GetBool("explain"),
		NoCache: string(args.Peek("cache")) == "off",
		ID:      string(id[:min(len(id), maxQueryIDBytes)]),
	}
}

func (s *Server) runQuery(ctx *fasthttp.RequestCtx, text string, opt QueryOptions) error {
	s.auditQuery(ctx, text)
	if err := s.checkCallerSees(ctx, text); err != nil {
		return err
	}
	if role := callerOf(ctx).restriction; role != nil {
		opt.LeastPersons = role.MinPersons
	}
	if opt.LeastPersons > 0 && opt.Explain {
		return fail(fasthttp.StatusForbidden, "hidden", "a plan says how many rows a condition finds; your role hides small numbers")
	}
	return s.withQuerySlot(ctx, func(work context.Context) error {
		result, err := s.back.Queries.Query(work, text, opt)
		var refused *QueryError
		if errors.As(err, &refused) && (refused.Code == query.ErrSmallGroup || refused.Code == query.ErrHidden) {
			return fail(fasthttp.StatusForbidden, refused.Code, "%s", refused.Message)
		}
		if err != nil {
			return err
		}
		ctx.Response.Header.SetContentType(jsonType)
		ctx.Response.SetBodyRaw(result)
		return nil
	})
}

// checkCallerSees is checkVisible for the role of the caller. It is also for the text of queries, which can have values of
// hidden properties.
func (s *Server) checkCallerSees(ctx *fasthttp.RequestCtx, text string) error {
	if role := callerOf(ctx).restriction; role != nil {
		return s.checkVisible(role, text)
	}
	return nil
}

// checkVisible refuses a query that shows a member with a custom role single people or events, or uses a property that the
// role must not see. It does not matter where: a filter would let them guess its values.
func (s *Server) checkVisible(role *members.Role, text string) error {
	uses, err := s.back.QueryEditor.Uses(text)
	if err != nil {
		return err
	}
	if uses.Kind == parser.KindEvents.String() || uses.Kind == parser.KindUsers.String() {
		return fail(fasthttp.StatusForbidden, "hidden", "your role, %s, sees numbers, but no single people or events", quoted(role.Name))
	}
	for _, path := range uses.Fields {
		isPerson := path == parser.ScopeUserID.String() || path == parser.ScopeAnonymousID.String()
		if isPerson || role.Hides(path) {
			return fail(fasthttp.StatusForbidden, "hidden", "your role, %s, does not see %s", quoted(role.Name), quoted(parser.FieldName(path)))
		}
	}
	return nil
}

// withQuerySlot calls run as soon as fewer than Options.MaxQueries queries run. The context of run
// ends when the client closes the connection.
func (s *Server) withQuerySlot(ctx *fasthttp.RequestCtx, run func(work context.Context) error) error {
	work, stop := s.whilePresent(ctx, s.opts.QueryTimeout)
	defer stop()
	done, err := s.startQuery(work, ctx)
	if err != nil {
		return err
	}
	defer done()
	return run(work)
}

// startQuery returns as soon as fewer than Options.MaxQueries queries run. The caller calls done after the query.
func (s *Server) startQuery(work context.Context, ctx *fasthttp.RequestCtx) (done func(), err error) {
	done, err = s.admission.StartQuery(work, callerOf(ctx).id())
	if err == nil {
		s.metrics.queries.Inc()
	}
	return done, err
}

// postPersons lists the persons behind one number in the result of the query in the body.
//
// In a funnel, the URL parameter step names the step that they completed; with lost=1 they did not
// complete the next one. group is the group as a JSON array. In a retention query, cohort and column
// name the number.
func (s *Server) postPersons(ctx *fasthttp.RequestCtx, to target) error {
	text, _, err := s.readQuery(ctx, to)
	if err != nil {
		return err
	}
	args := ctx.QueryArgs()
	at := query.ResultCell{Lost: args.GetBool("lost"), Limit: 100, Column: -1, After: string(args.Peek("after"))}
	for _, parameter := range []struct {
		name  string
		value *int
	}{{"step", &at.Step}, {"cohort", &at.Cohort}, {"column", &at.Column}, {"limit", &at.Limit}} {
		text := string(args.Peek(parameter.name))
		if text == "" {
			continue
		}
		if *parameter.value, err = strconv.Atoi(text); err != nil || *parameter.value < 0 {
			return fail(fasthttp.StatusBadRequest, "bad_place", "%s must be a number from 0, not %q", parameter.name,
				quoted(text))
		}
	}
	if at.Limit < 1 || at.Limit > maxListedPersons {
		return fail(fasthttp.StatusBadRequest, "bad_place", "limit must be a number from 1 to %d", maxListedPersons)
	}
	if group := args.Peek("group"); len(group) > 0 {
		if err := readJSON(group, &at.Group); err != nil || at.Group == nil {
			return fail(fasthttp.StatusBadRequest, "bad_place",
				"group must be a JSON array with the values of the group")
		}
	}
	return s.withQuerySlot(ctx, func(work context.Context) error {
		persons, err := s.back.Queries.Persons(work, text, at)
		if err != nil {
			return err
		}
		return respondJSON(ctx, persons)
	})
}

// getRunning lists the running queries, or only the one with the URL parameter id.
func (s *Server) getRunning(ctx *fasthttp.RequestCtx, _ target) error {
	running := s.back.Queries.Running()
	if id := string(ctx.QueryArgs().Peek("id")); id != "" {
		running = slices.DeleteFunc(running, func(r query.Running) bool { return r.ID != id })
	}
	return respondJSON(ctx, map[string][]query.Running{"running": running})
}
