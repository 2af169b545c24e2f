// Package sqlapi serves read-only SQL over HTTP, and to clients of PostgreSQL.
package sqlapi

import (
	"context"
	"errors"

	"github.com/valyala/fasthttp"

	"spoor/engine/query/sql"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// API handles statements.
type API struct {
	env    *platform.Env
	runner *queries.Runner
	saved  *docstore.Collection[queries.Saved]
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner) *API {
	a := &API{env: env, runner: runner, saved: docstore.Open(env.Documents, &queries.SavedQueries)}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/sql", Name: "sql", Key: auth.Read, HTTP: a.getTables},
		{Method: "GET", Path: "/api/sql/translate", Name: "sql_translate", Key: auth.Read, HTTP: a.getTranslation},
		{Method: "POST", Path: "/api/sql", Name: "sql", Key: auth.Read, MaxBody: httpd.SmallBody, Audit: "sql.run", HTTP: a.postSQL},
	})
	return a
}

// postSQL runs the SQL in the body, which is text or JSON.
func (a *API) postSQL(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	text, opt, err := queries.ReadRequest(a.env.HTTP, ctx, to)
	if err != nil {
		return err
	}
	return a.env.HTTP.WithQuerySlot(ctx, func(work context.Context) error {
		result, err := a.runner.SQL.Run(work, text, opt.ID)
		if err != nil {
			return a.sqlFailure(err)
		}
		body, err := a.runner.Encode(work, result)
		if err == nil {
			queries.Respond(ctx, body)
		}
		return err
	})
}

// getTables lists the tables that SQL can read.
func (a *API) getTables(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	return httpd.RespondJSON(ctx, map[string][]sql.Table{"tables": sql.Tables()})
}

// getTranslation returns the query in the URL parameter q as SQL.
func (a *API) getTranslation(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	text := string(ctx.QueryArgs().Peek("q"))
	if err := queries.CheckText(text); err != nil {
		return err
	}
	statement, err := a.translate(text)
	if err != nil {
		return err
	}
	return httpd.RespondJSON(ctx, map[string]string{"sql": statement})
}

// codeSQL is the code of errors in SQL.
const codeSQL = "bad_sql"

// translate returns SQL that means the same as a query of the query language.
func (a *API) translate(text string) (string, error) {
	q, err := queries.Parse(text)
	if err != nil {
		return "", err
	}
	statement, err := sql.Translate(q, a.env.Store.Now())
	if err != nil {
		return "", a.sqlFailure(err)
	}
	return statement, nil
}

func (a *API) sqlFailure(err error) error {
	var wrong *sql.Error
	var tooMuch *sql.LimitError
	switch {
	case errors.As(err, &wrong):
		return &api.QueryError{
			Code: codeSQL, Message: wrong.Message, Line: wrong.Line, Column: wrong.Column, Hint: wrong.Hint,
		}
	case errors.As(err, &tooMuch):
		return queries.ErrLimit(tooMuch.Message)
	}
	return a.runner.ReadFailure(err)
}
