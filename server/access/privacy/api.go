package privacy

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/server/analytics/persons"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
)

// eventsPerPage is how many events of a person are read at once for a copy of their data.
const eventsPerPage = 1000

// getPersonCopy sends everything that is known of a person as a ZIP file.
func (a *API) getPersonCopy(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	person, found := persons.Find(a.env.Store.DB, to.Value)
	if !found {
		return persons.ErrUnknown(to.Value)
	}
	profile, err := json.Marshal(person, jsontext.WithIndent("  "), jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return err
	}
	consent, err := a.governance.ConsentOf(to.Value)
	if err != nil {
		return err
	}
	purposes, err := json.Marshal(consent, jsontext.WithIndent("  "))
	if err != nil {
		return err
	}
	full := &Copy{User: to.Value, Profile: profile, Consent: purposes, Events: func(ctx context.Context, yield func([]byte) error) error {
		return a.eachEventOf(ctx, to.Value, yield)
	}}
	now := a.env.Now()
	err = a.env.HTTP.Download(ctx, "application/zip", func(work context.Context, w io.Writer) error { return full.Write(work, w, now) })
	if err != nil {
		return err
	}
	h := &ctx.Response.Header
	h.Set(fasthttp.HeaderContentDisposition, `attachment; filename="personal-data.zip"`)
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	return nil
}

// eachEventOf yields the events of a person, oldest first.
func (a *API) eachEventOf(ctx context.Context, user string, yield func(event []byte) error) error {
	q, err := queries.Parse(fmt.Sprintf("events of any user %s from 1970-01-01 to 2199-01-01 limit %d", quotedString(user), eventsPerPage))
	if err != nil {
		return err
	}
	for {
		result, err := a.runner.Run(ctx, q, query.Options{NoCache: true})
		if err != nil {
			return err
		}
		page := result.(*query.EventsResult)
		for _, event := range page.Events {
			if err := yield(event); err != nil {
				return err
			}
		}
		if page.Next == nil {
			return nil
		}
		q.After = *page.Next
	}
}

// quotedString returns a string as it is written in a query.
func quotedString(text string) []byte {
	quoted, _ := json.Marshal(text, jsontext.AllowInvalidUTF8(true)) // a string can be encoded
	return quoted
}

// scanForPersonalData lists the properties that seem to have personal data.
func (a *API) scanForPersonalData(*api.Request) (any, error) {
	catalog, err := a.runner.Catalog("")
	if err != nil {
		return nil, err
	}
	fields := make([]Field, len(catalog.Fields))
	for i, f := range catalog.Fields {
		fields[i] = Field{Name: f.Field, Last: f.Field[strings.LastIndexByte(f.Field, '.')+1:], Share: f.Share, Values: f.Examples}
	}
	return map[string][]Finding{"findings": Scan(fields)}, nil
}
