package features

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/flags"
	"spoor/server/analytics/persons"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
	"spoor/server/delivery/export"
)

// personProfile is a person with everything that personalization needs.
type personProfile struct {
	persons.Person
	*Profile
	Flags Values `json:"flags"`
}

// maxProfiles is how many people a request can ask for.
const maxProfiles = 1000

// getPerson returns the profile of a person.
func (f *Features) getPerson(r *api.Request) (any, error) {
	p, err := f.profile(r, r.Name)
	if err == nil && p == nil {
		return nil, persons.ErrUnknown(r.Name)
	}
	return p, err
}

// getPersons returns the profiles of several people, in the order of the request; null for an unknown ID.
func (f *Features) getPersons(r *api.Request) (any, error) {
	var request struct {
		IDs []string `json:"ids"`
	}
	if err := api.ReadJSON(r.Body, &request, json.RejectUnknownMembers(true)); err != nil {
		return nil, err
	}
	if len(request.IDs) == 0 || len(request.IDs) > maxProfiles {
		return nil, api.Fail(http.StatusBadRequest, "bad_argument", "ids must have 1 to %d userIds or anonymousIds", maxProfiles)
	}
	list := make([]*personProfile, len(request.IDs))
	for i, id := range request.IDs {
		var err error
		if list[i], err = f.profile(r, id); err != nil {
			return nil, err
		}
	}
	return map[string][]*personProfile{"persons": list}, nil
}

// profile returns nil if nobody has the ID.
func (f *Features) profile(r *api.Request, id string) (*personProfile, error) {
	values, found, err := f.Profile(r.Reading, id)
	if err != nil || !found {
		return nil, err
	}
	p, found := persons.Find(f.env.Store.DB, id)
	if !found { // deleted meanwhile
		return nil, nil
	}
	who := &flags.Subject{} // who only looks is in no experiment afterwards
	who.UserID, who.AnonymousID = f.flags.Identify(id, nil)
	flagged, err := f.flags.Evaluate(r.Reading, who, false)
	if err != nil {
		return nil, err
	}
	profile := &personProfile{Person: p, Profile: values}
	for i := range flagged {
		if result := &flagged[i]; result.Err == nil {
			profile.Flags = append(profile.Flags, namedValue{result.Flag, result.Value})
		}
	}
	return profile, nil
}

// postTrainingSet returns the labels in the body with the features that were known at their times. The URL parameter features
// names some features, numbers the columns of the labels that are numbers, and known since when events count.
func (f *Features) postTrainingSet(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	format := string(ctx.QueryArgs().Peek("format"))
	if format != "" && format != "csv" && format != "parquet" {
		return api.Fail(fasthttp.StatusBadRequest, "bad_format", "unknown format %q; use csv or parquet", api.Quoted(format))
	}
	b, err := f.env.HTTP.ReadBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	labels, err := ReadLabels(b.Data)
	b.Release()
	if err != nil {
		return err
	}
	choices := Choices{Features: listArg(ctx, "features"), Numbers: listArg(ctx, "numbers"), Known: string(ctx.QueryArgs().Peek("known"))}
	contentType := "text/csv; charset=utf-8; header=present"
	if format == "parquet" {
		contentType = export.ParquetType
	}
	return f.env.HTTP.Download(ctx, contentType, func(work context.Context, w io.Writer) error {
		set, err := f.TrainingSet(work, labels, choices)
		switch {
		case err != nil:
			return err
		case format == "parquet":
			return set.WriteParquet(w)
		}
		return set.WriteCSV(w)
	})
}

// listArg returns the names in a URL parameter, separated by commas; nil without it.
func listArg(ctx *fasthttp.RequestCtx, name string) []string {
	if !ctx.QueryArgs().Has(name) {
		return nil
	}
	return strings.FieldsFunc(string(ctx.QueryArgs().Peek(name)), func(c rune) bool { return c == ',' })
}
