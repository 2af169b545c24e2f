package server

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/access/privacy"
	"spoor/server/core/api"
	"spoor/server/delivery/export"
	"spoor/server/ingestion/governance"
)

// eventsPerPage is how many events of a person are read at once for a copy of their data.
const eventsPerPage = 1000

func (s *Server) newPrivacy() *privacy.API {
	return privacy.New(s.back.Documents, privacy.Options{
		Random: s.opts.Random,
		Knows: func(user string) bool {
			_, found := s.back.Persons.Person(user)
			return found
		},
		Delete: func(c *api.Request, user, reference string) (string, error) {
			request := *c
			request.Name = user
			request.Arg = func(name string) string { return map[string]string{"reference": reference}[name] }
			deleted, err := s.erasures.DeleteUser(&request)
			if err != nil {
				return "", err
			}
			return deleted.(governance.ErasureStatus).ID, nil
		},
		Erasure: func(id string) (governance.ErasureStatus, error) {
			status, err := s.erasures.Get(&api.Request{Name: id})
			if err != nil {
				return governance.ErasureStatus{}, err
			}
			return status.(governance.ErasureStatus), nil
		},
		Destinations: s.forwarding.Names,
	})
}

// thenForget also removes the users whom a deletion has deleted from their privacy requests.
func (s *Server) thenForget(deletion func(*api.Request) (any, error)) func(*api.Request) (any, error) {
	return func(c *api.Request) (any, error) {
		result, err := deletion(c)
		if err != nil || c.Arg("dryRun") != "" {
			return result, err
		}
		if err := s.privacy.ForgetDeleted(c); err != nil {
			return nil, fmt.Errorf("the data was deleted, but not the user's ID in privacy requests; repeat the deletion: %w", err)
		}
		return result, nil
	}
}

// getPersonCopy sends everything that is known of a person as a ZIP file.
func (s *Server) getPersonCopy(ctx *fasthttp.RequestCtx, to target) error {
	person, found := s.back.Persons.Person(to.param)
	if !found {
		return fail(fasthttp.StatusNotFound, "not_found", "no person has the ID %q", quoted(to.param))
	}
	profile, err := json.Marshal(person, jsontext.WithIndent("  "), jsontext.AllowInvalidUTF8(true))
	if err != nil {
		return err
	}
	consent, err := s.governance.GetConsent(&api.Request{Name: to.param})
	if err != nil {
		return err
	}
	purposes, err := json.Marshal(consent, jsontext.WithIndent("  "))
	if err != nil {
		return err
	}
	full := &privacy.Copy{User: to.param, Profile: profile, Consent: purposes, Events: func(ctx context.Context, yield func([]byte) error) error {
		return s.eachEventOf(ctx, to.param, yield)
	}}
	done, err := s.admission.StartExport()
	if err != nil {
		return err
	}
	work, stop := s.whilePresent(ctx, maxExportTime)
	conn := ctx.Conn()
	stream := export.NewStream(nil, func() error { return conn.SetWriteDeadline(time.Now().Add(s.opts.WriteTimeout)) })
	now := s.opts.Now()
	s.background.Go(func() {
		defer done()
		defer stop()
		stream.Fill(func(w io.Writer) error { return full.Write(work, w, now) })
	})
	if err := stream.Started(); err != nil {
		return err
	}
	h := &ctx.Response.Header
	h.SetContentType("application/zip")
	h.Set(fasthttp.HeaderContentDisposition, `attachment; filename="personal-data.zip"`)
	h.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	ctx.Response.SetBodyStream(stream, -1)
	return nil
}

// eachEventOf yields the events of a person, oldest first.
func (s *Server) eachEventOf(ctx context.Context, user string, yield func(event []byte) error) error {
	cursor := ""
	for {
		text := fmt.Sprintf("events of any user %s from 1970-01-01 to 2199-01-01 limit %d%s", quotedText(user), eventsPerPage, cursor)
		result, err := s.back.Queries.Query(ctx, text, QueryOptions{NoCache: true})
		if err != nil {
			return err
		}
		var page struct {
			Events []jsontext.Value `json:"events"`
			Next   string           `json:"next"`
		}
		if err := json.Unmarshal(result, &page, jsontext.AllowInvalidUTF8(true)); err != nil {
			return fmt.Errorf("read the events of a person: %w", err)
		}
		for _, event := range page.Events {
			if err := yield(event); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		cursor = " after " + string(quotedText(page.Next))
	}
}

// quotedText returns a text as it is written in a query.
func quotedText(text string) []byte {
	quoted, _ := json.Marshal(text, jsontext.AllowInvalidUTF8(true)) // a string can be encoded
	return quoted
}

// scanForPersonalData lists the properties that seem to have personal data.
func (s *Server) scanForPersonalData(*api.Request) (any, error) {
	catalog, err := s.back.QueryEditor.Catalog("")
	if err != nil {
		return nil, err
	}
	fields := make([]privacy.Field, len(catalog.Fields))
	for i, f := range catalog.Fields {
		fields[i] = privacy.Field{Name: f.Field, Last: f.Field[strings.LastIndexByte(f.Field, '.')+1:], Share: f.Share, Values: f.Examples}
	}
	return map[string][]privacy.Finding{"findings": privacy.Scan(fields)}, nil
}
