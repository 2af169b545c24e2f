package privacy

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/server/analytics/persons"
	"spoor/server/analytics/queries"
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
	about := fmt.Appendf(nil, aboutCopy, to.Value, a.env.Now().UTC().Format(time.RFC1123))
	files := []copiedFile{{"README.txt", about}, {"profile.json", profile}, {"consent.json", purposes}}
	err = a.env.HTTP.Download(ctx, "application/zip", func(work context.Context, w io.Writer) error { return a.writeCopy(work, w, to.Value, files) })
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
