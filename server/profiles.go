package server

import (
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/features"
	"spoor/server/analytics/flags"
	"spoor/server/core/api"
	"spoor/server/delivery/export"
)

// personProfile is a person with everything that personalization needs.
type personProfile struct {
	Person
	*features.Profile
	Flags flagValues `json:"flags"`
}

// flagValues are the values of feature flags, in the order of their names. It is written as an object.
type flagValues []flags.Result

// MarshalJSONTo implements json.MarshalerTo.
func (v flagValues) MarshalJSONTo(e *jsontext.Encoder) error {
	if err := e.WriteToken(jsontext.BeginObject); err != nil {
		return err
	}
	for i := range v {
		if err := e.WriteToken(jsontext.String(v[i].Flag)); err != nil {
			return err
		}
		if err := json.MarshalEncode(e, v[i].Value); err != nil {
			return err
		}
	}
	return e.WriteToken(jsontext.EndObject)
}

// maxProfiles is how many people a request can ask for.
const maxProfiles = 1000

// getPerson returns the profile of a person.
func (s *Server) getPerson(r *api.Request) (any, error) {
	p, err := s.profile(r, r.Name)
	if err == nil && p == nil {
		return nil, fail(http.StatusNotFound, "not_found", "no person has the ID %q", quoted(r.Name))
	}
	return p, err
}

// getPersons returns the profiles of several people, in the order of the request; null for an unknown ID.
func (s *Server) getPersons(r *api.Request) (any, error) {
	var request struct {
		IDs []string `json:"ids"`
	}
	if err := readJSON(r.Body, &request, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if len(request.IDs) == 0 || len(request.IDs) > maxProfiles {
		return nil, fail(http.StatusBadRequest, "bad_argument", "ids must have 1 to %d userIds or anonymousIds", maxProfiles)
	}
	list := make([]*personProfile, len(request.IDs))
	for i, id := range request.IDs {
		var err error
		if list[i], err = s.profile(r, id); err != nil {
			return nil, err
		}
	}
	return map[string][]*personProfile{"persons": list}, nil
}

// profile returns nil if nobody has the ID.
func (s *Server) profile(r *api.Request, id string) (*personProfile, error) {
	values, found, err := s.features.Profile(r.Reading, id)
	if err != nil || !found {
		return nil, err
	}
	p, found := s.back.Persons.Person(id)
	if !found { // deleted meanwhile
		return nil, nil
	}
	who := &flags.Subject{} // who only looks is in no experiment afterwards
	who.UserID, who.AnonymousID = s.flags.Identify(id, nil)
	flagged, err := s.flags.Evaluate(r.Reading, who, false)
	if err != nil {
		return nil, err
	}
	return &personProfile{Person: p, Profile: values, Flags: flagged}, nil
}

// postTrainingSet returns the labels in the body with the features that were known at their times. The URL parameter features
// names some features, numbers the columns of the labels that are numbers, and known since when events count.
func (s *Server) postTrainingSet(ctx *fasthttp.RequestCtx, to target) error {
	format := string(ctx.QueryArgs().Peek("format"))
	if format != "" && format != "csv" && format != "parquet" {
		return fail(fasthttp.StatusBadRequest, "bad_format", "unknown format %q; use csv or parquet", quoted(format))
	}
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	labels, err := features.ReadLabels(b.data)
	b.release()
	if err != nil {
		return err
	}
	done, err := s.admission.StartExport()
	if err != nil {
		return err
	}
	work, stop := s.whilePresent(ctx, maxExportTime)
	set, err := s.features.TrainingSet(work, labels, features.Choices{
		Features: listArg(ctx, "features"), Numbers: listArg(ctx, "numbers"), Known: string(ctx.QueryArgs().Peek("known")),
	})
	if err != nil {
		stop()
		done()
		return err
	}
	write, contentType := set.WriteCSV, "text/csv; charset=utf-8; header=present"
	if format == "parquet" {
		write, contentType = set.WriteParquet, parquetType
	}
	conn := ctx.Conn()
	stream := export.NewStream(nil, func() error { return conn.SetWriteDeadline(time.Now().Add(s.opts.WriteTimeout)) })
	s.background.Go(func() {
		defer done()
		defer stop()
		stream.Fill(func(w io.Writer) error { return write(w) })
	})
	if err := stream.Started(); err != nil {
		return err
	}
	ctx.Response.Header.SetContentType(contentType)
	ctx.Response.Header.Set("X-Content-Type-Options", "nosniff")
	ctx.Response.SetBodyStream(stream, -1)
	return nil
}

// listArg returns the names in a URL parameter, separated by commas; nil without it.
func listArg(ctx *fasthttp.RequestCtx, name string) []string {
	if !ctx.QueryArgs().Has(name) {
		return nil
	}
	return strings.FieldsFunc(string(ctx.QueryArgs().Peek(name)), func(c rune) bool { return c == ',' })
}
