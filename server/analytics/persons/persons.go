// Package persons looks up persons by their IDs.
package persons

import (
	"context"
	"net/http"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// Person is a person as the API shows it.
type Person struct {
	Name         string         `json:"person"` // the userId, or the first anonymousId
	UserID       *string        `json:"userId"`
	AnonymousIDs []string       `json:"anonymousIds"` // oldest link first, at most MaxListedIDs
	Traits       jsontext.Value `json:"traits"`
}

// MaxListedIDs is how many anonymousIds of a person are listed.
const MaxListedIDs = 1000

// Find returns the person of a userId, or else of an anonymousId.
func Find(db *engine.DB, id string) (p Person, found bool) {
	identity := db.Persons()
	number, ok := identity.Find(id)
	if !ok {
		return p, false
	}
	userID, anonymousIDs := identity.IDs(number, MaxListedIDs)
	p = Person{
		Name: identity.Name(number), AnonymousIDs: []string{},
		Traits: event.AppendObject(nil, identity.Traits(number)),
	}
	if userID != nil {
		text := string(userID)
		p.UserID = &text
	}
	for _, id := range anonymousIDs {
		p.AnonymousIDs = append(p.AnonymousIDs, string(id))
	}
	return p, true
}

// ErrUnknown returns the response to a request for an ID that nobody has.
func ErrUnknown(id string) error {
	return api.Fail(http.StatusNotFound, "not_found", "no person has the ID %q", api.Quoted(id))
}

// API handles requests.
type API struct {
	env    *platform.Env
	runner *queries.Runner
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner) {
	a := &API{env: env, runner: runner}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/users/*", Name: "user", Key: auth.Read, Param: httpd.PersonID, Audit: "user.view", JSON: a.getUser},
		{Method: "POST", Path: "/api/query/users", Name: "query_users", Key: auth.Read, MaxBody: httpd.SmallBody, Audit: "user.list", HTTP: a.postUsers},
	})
}

func (a *API) getUser(r *api.Request) (any, error) {
	p, found := Find(a.env.Store.DB, r.Name)
	if !found {
		return nil, ErrUnknown(r.Name)
	}
	return p, nil
}

// postUsers runs a `users` query, and returns the profiles of the users instead of their names. The audit log has one record of it, and
// not one for each user.
func (a *API) postUsers(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	text, opt, err := queries.ReadRequest(a.env.HTTP, ctx, to)
	if err != nil {
		return err
	}
	q, err := queries.Parse(text)
	if err != nil {
		return err
	}
	if q.Kind != parser.KindUsers {
		return api.Fail(http.StatusBadRequest, "wrong_kind", "send a query such as `users of any`, not one of the kind %s", q.Kind)
	}
	return a.env.HTTP.WithQuerySlot(ctx, func(work context.Context) error {
		result, err := a.runner.Run(work, q, opt.Options)
		if err != nil {
			return err
		}
		found := result.(*query.UsersResult)
		var profiles []Person
		for _, name := range found.Users {
			if p, ok := Find(a.env.Store.DB, name); ok { // otherwise, the user was just deleted
				profiles = append(profiles, p)
			}
		}
		return httpd.RespondJSON(ctx, struct {
			Count int      `json:"count"`
			Users []Person `json:"users"`
			Next  *string  `json:"next"`
		}{found.Count, profiles, found.Next})
	})
}
