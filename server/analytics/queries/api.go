package queries

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// API handles requests.
type API struct {
	env    *platform.Env
	runner *Runner
	saved  *docstore.Collection[Saved]
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *Runner) {
	a := &API{env: env, runner: runner, saved: docstore.Open(env.Documents, &SavedQueries)}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/query", Name: "query", Key: auth.Read, Restricted: true, HTTP: a.getQuery},
		{Method: "POST", Path: "/api/query", Name: "query", Key: auth.Read, Restricted: true, MaxBody: httpd.SmallBody, HTTP: a.postQuery},
		{Method: "GET", Path: "/api/query/complete", Name: "complete", Key: auth.Read, Restricted: true, HTTP: a.inTurn(a.getComplete)},
		{Method: "POST", Path: "/api/query/persons", Name: "persons", Key: auth.Read, MaxBody: httpd.SmallBody, Audit: "user.list", HTTP: a.postPersons},
		{Method: "GET", Path: "/api/query/running", Name: "running", Key: auth.Read, HTTP: a.getRunning},
		{Method: "GET", Path: "/api/catalog", Name: "catalog", Key: auth.Read, Restricted: true, HTTP: a.inTurn(a.getCatalog)},
		{Method: "GET", Path: "/api/queries", Name: "queries", Key: auth.Read, Restricted: true, JSON: a.listQueries},
		{Method: "GET", Path: "/api/queries/*", Name: "saved_query", Key: auth.Read, Restricted: true, JSON: a.getSaved},
		{Method: "PUT", Path: "/api/queries/*", Name: "saved_query", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "query.save", JSON: a.putSaved},
		{Method: "DELETE", Path: "/api/queries/*", Name: "saved_query", Key: auth.Edit, Versioned: true, Audit: "query.delete", JSON: a.saved.HandleDelete},
		{Method: "GET", Path: "/api/analytics/*", Name: "analytics", Key: auth.Read, Restricted: true, HTTP: a.getAnalytics},
	})
}

// inTurn lets a handler that reads events wait like a query.
func (a *API) inTurn(handle func(*fasthttp.RequestCtx, httpd.Target) error) func(*fasthttp.RequestCtx, httpd.Target) error {
	return func(ctx *fasthttp.RequestCtx, to httpd.Target) error {
		return a.env.HTTP.WithQuerySlot(ctx, func(context.Context) error { return handle(ctx, to) })
	}
}

// Options say how a client wants its query to run.
type Options struct {
	query.Options
	Explain bool // return the plan instead of the result
}

const (
	// MaxBytes bounds the text of a query.
	MaxBytes        = 64 << 10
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
func (a *API) postQuery(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	text, opt, err := ReadRequest(a.env.HTTP, ctx, to)
	if err != nil {
		return err
	}
	return a.runQuery(ctx, text, opt)
}

// getQuery runs the query in the URL parameter q.
func (a *API) getQuery(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	text := string(ctx.QueryArgs().Peek("q"))
	if err := CheckText(text); err != nil {
		return err
	}
	return a.runQuery(ctx, text, queryOptions(ctx))
}

// ReadRequest reads a query from the body, and its options.
func ReadRequest(h *httpd.Server, ctx *fasthttp.RequestCtx, to httpd.Target) (string, Options, error) {
	b, err := h.ReadBody(ctx, to.MaxBody)
	if err != nil {
		return "", Options{}, err
	}
	defer b.Release()
	return parseQueryRequest(b.Data, queryOptions(ctx))
}

// parseQueryRequest reads a query from a body, which is text or a queryRequest, and adds its options to opt.
func parseQueryRequest(body []byte, opt Options) (string, Options, error) {
	data := bytes.TrimPrefix(body, []byte("\xef\xbb\xbf"))
	trimmed := bytes.TrimSpace(data)
	if len(trimmed) == 0 || trimmed[0] != '{' {
		text := string(data)
		return text, opt, CheckText(text)
	}
	var request queryRequest
	if err := api.ReadJSON(trimmed, &request); err != nil {
		return "", opt, err
	}
	opt.Explain = opt.Explain || request.Explain
	opt.NoCache = opt.NoCache || request.Cache != nil && !*request.Cache
	return request.Query, opt, CheckText(request.Query)
}

// CheckText refuses a query that is empty, too long or not UTF-8.
func CheckText(text string) error {
	switch {
	case len(text) > MaxBytes:
		return api.Fail(fasthttp.StatusRequestEntityTooLarge, "too_large", "the query has %d bytes, the limit is %d",
			len(text), MaxBytes)
	case !utf8.ValidString(text):
		return api.Fail(fasthttp.StatusBadRequest, "invalid_utf8", "the query is not valid UTF-8")
	case len(bytes.TrimSpace([]byte(text))) == 0:
		return api.Fail(fasthttp.StatusBadRequest, "missing_query",
			`the query is missing; send it as the body, as {"query":"..."}, or as ?q=`)
	}
	return nil
}

// queryOptions reads the URL parameters explain=1, cache=off and id.
func queryOptions(ctx *fasthttp.RequestCtx) Options {
	args := ctx.QueryArgs()
	id := args.Peek("id")
	opt := query.Options{NoCache: string(args.Peek("cache")) == "off", ID: string(id[:min(len(id), maxQueryIDBytes)])}
	return Options{Options: opt, Explain: args.GetBool("explain")}
}

// postPersons lists the persons behind one number in the result of the query in the body.
//
// In a funnel, the URL parameter step names the step that they completed; with lost=1 they did not
// complete the next one. group is the group as a JSON array, and other=1 the group of all others. In a retention query, cohort and column
// name the number.
func (a *API) postPersons(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	text, _, err := ReadRequest(a.env.HTTP, ctx, to)
	if err != nil {
		return err
	}
	args := ctx.QueryArgs()
	at := query.ResultCell{Lost: args.GetBool("lost"), Other: args.GetBool("other"), Limit: 100, Column: -1, After: string(args.Peek("after"))}
	for _, parameter := range []struct {
		name  string
		value *int
	}{{"step", &at.Step}, {"cohort", &at.Cohort}, {"column", &at.Column}, {"limit", &at.Limit}} {
		text := string(args.Peek(parameter.name))
		if text == "" {
			continue
		}
		if *parameter.value, err = strconv.Atoi(text); err != nil || *parameter.value < 0 {
			return api.Fail(fasthttp.StatusBadRequest, "bad_place", "%s must be a number from 0, not %q", parameter.name,
				api.Quoted(text))
		}
	}
	if at.Limit < 1 || at.Limit > maxListedPersons {
		return api.Fail(fasthttp.StatusBadRequest, "bad_place", "limit must be a number from 1 to %d", maxListedPersons)
	}
	if group := args.Peek("group"); len(group) > 0 {
		if err := api.ReadJSON(group, &at.Group); err != nil || at.Group == nil {
			return api.Fail(fasthttp.StatusBadRequest, "bad_place",
				"group must be a JSON array with the values of the group")
		}
	}
	return a.env.HTTP.WithQuerySlot(ctx, func(work context.Context) error {
		q, err := Parse(text)
		if err != nil {
			return err
		}
		persons, err := a.runner.Engine.Persons(work, q, at)
		if err != nil {
			return a.runner.ReadFailure(err)
		}
		return httpd.RespondJSON(ctx, persons)
	})
}

// queryAction is the audit action of a query whose result shows single persons or events.
const queryAction = "query.run_for_users"

func (a *API) runQuery(ctx *fasthttp.RequestCtx, text string, opt Options) error {
	q, err := Parse(text)
	if err != nil {
		return err
	}
	if q.ListsPersons() || q.Dependencies()&parser.OnIDs != 0 {
		a.env.HTTP.Record(ctx, queryAction)
	}
	if role := httpd.CallerOf(ctx).Restriction(); role != nil {
		if err := checkVisible(a.saved, role, q); err != nil {
			return err
		}
		opt.LeastPersons = role.MinPersons
	}
	if opt.LeastPersons > 0 && opt.Explain {
		return api.Fail(fasthttp.StatusForbidden, "hidden", "a plan says how many rows a condition finds; your role hides small numbers")
	}
	work, stop := a.env.HTTP.WhilePresent(ctx, a.env.HTTP.QueryTimeout)
	defer stop()
	body, err := a.runner.share(work, a.env.HTTP, httpd.CallerOf(ctx).Client(), flightKey(q, opt), func(ctx context.Context) ([]byte, error) {
		return a.resultOf(ctx, text, opt)
	})
	var refused *api.QueryError
	if errors.As(err, &refused) && (refused.Code == query.ErrSmallGroup || refused.Code == query.ErrHidden) {
		return api.Fail(fasthttp.StatusForbidden, refused.Code, "%s", refused.Message)
	}
	if err == nil {
		Respond(ctx, body)
	}
	return err
}

// resultOf returns the encoded result of a query. It parses the text again, so that queries hold no syntax tree while they wait.
func (a *API) resultOf(ctx context.Context, text string, opt Options) ([]byte, error) {
	q, err := Parse(text)
	if err != nil {
		return nil, err
	}
	var result any
	if opt.Explain {
		result, err = a.runner.Engine.Explain(ctx, q)
		err = a.runner.ReadFailure(err)
	} else {
		result, err = a.runner.Run(ctx, q, opt.Options)
	}
	if err != nil {
		return nil, err
	}
	return a.runner.Encode(ctx, result)
}

// Respond responds with an encoded result, which it does not copy.
func Respond(ctx *fasthttp.RequestCtx, body []byte) {
	ctx.SetContentType(httpd.JSONType)
	ctx.Response.SetBodyRaw(body)
}

// getRunning lists the running queries, oldest first, or only the one with the URL parameter id.
func (a *API) getRunning(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	running := append(a.runner.Engine.Running(), a.runner.SQL.Running()...)
	slices.SortStableFunc(running, func(a, b query.Running) int { return cmp.Compare(b.ElapsedMS, a.ElapsedMS) })
	if id := string(ctx.QueryArgs().Peek("id")); id != "" {
		running = slices.DeleteFunc(running, func(r query.Running) bool { return r.ID != id })
	}
	return httpd.RespondJSON(ctx, map[string][]query.Running{"running": running})
}
