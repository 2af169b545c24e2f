package export

import (
	"context"
	"io"
	"slices"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
)

// API handles requests.
type API struct {
	env      *platform.Env
	runner   *queries.Runner
	exporter Exporter
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, exporter Exporter) {
	a := &API{env: env, runner: runner, exporter: exporter}
	env.HTTP.Add([]httpd.Route{
		{Method: "POST", Path: "/api/events/export", Name: "export", Key: auth.Read, MaxBody: 2*httpd.SmallBody + event.ExportLimits().EventBytes, OptionalBody: true, Audit: "event.export", HTTP: a.postExport}, // a cursor may be an event
	})
}

// ParquetType is the content type of Parquet files.
const ParquetType = "application/vnd.apache.parquet"

const maxExportNames = 1000 // of events, or of columns

// postExport streams events. If the export fails halfway, the response is cut off.
func (a *API) postExport(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	spec, format, err := a.readExport(ctx, to)
	if err != nil {
		return err
	}
	return a.env.HTTP.Download(ctx, contentType(format), func(work context.Context, w io.Writer) error {
		_, err := Write(work, a.exporter, spec, format, w)
		return err
	})
}

func contentType(format Format) string {
	if format == nil {
		return ParquetType
	}
	return format.ContentType()
}

// CheckFilter refuses a condition or a list of event names that is too large.
func CheckFilter(where string, events []string) error {
	return (&exportRequest{Where: where, Events: events}).check()
}

// exportRequest selects events and a format.
//
// Events come ordered by time, then eventId, so that every line is a position. To continue an export
// that was cut off, send the same request with the last complete line as cursor: the JSON object of
// NDJSON as it is, or "TIMESTAMP,EVENTID" from the cells of CSV (receivedAt if there is no timestamp).
type exportRequest struct {
	From    string         `json:"from"`
	To      string         `json:"to"`
	Where   string         `json:"where"`
	Events  []string       `json:"events"`
	Format  string         `json:"format"` // ndjson, csv or parquet
	Columns []string       `json:"columns"`
	Limit   int            `json:"limit"`
	Cursor  jsontext.Value `json:"cursor"`
}

// readExport reads the request. format is nil for Parquet.
func (a *API) readExport(ctx *fasthttp.RequestCtx, to httpd.Target) (spec Spec, format Format, err error) {
	var request exportRequest
	if err := a.env.HTTP.ReadJSON(ctx, to, &request); err != nil {
		return spec, nil, err
	}
	if err := request.check(); err != nil {
		return spec, nil, err
	}
	spec = Spec{
		From: request.From, To: request.To, Where: request.Where, Events: request.Events,
		Limit: request.Limit,
	}
	switch request.Format {
	case "", "ndjson":
		if request.Columns != nil {
			return spec, nil, api.Fail(fasthttp.StatusBadRequest, "bad_columns",
				"columns requires the format csv or parquet; NDJSON contains whole events")
		}
		format = NDJSON{}
	case "csv":
		if request.Columns, err = a.expandColumns(request.Columns, request.Events); err != nil {
			return spec, nil, err
		}
		if format, err = NewCSV(request.Columns); err != nil {
			return spec, nil, err
		}
	case "parquet":
		if len(request.Columns) > maxExportNames {
			return spec, nil, api.Fail(fasthttp.StatusBadRequest, "bad_columns", "columns has %d names, the limit is %d",
				len(request.Columns), maxExportNames)
		}
		spec.Columns = request.Columns
	default:
		return spec, nil, api.Fail(fasthttp.StatusBadRequest, "bad_format", "unknown format %q; use ndjson, csv or parquet",
			api.Quoted(request.Format))
	}
	if spec.After, err = ReadCursor(request.Cursor); err != nil {
		return spec, nil, err
	}
	return spec, format, nil
}

// expandColumns replaces the column "*" by one column for each property and each field of the context.
func (a *API) expandColumns(columns, events []string) ([]string, error) {
	at := slices.Index(columns, "*")
	if at < 0 {
		return columns, nil
	}
	fields, err := a.runner.EventFields(events)
	if err != nil {
		return nil, err
	}
	return slices.Concat(columns[:at], fields, columns[at+1:]), nil
}

func (r *exportRequest) check() error {
	switch {
	case r.Limit < 0:
		return api.Fail(fasthttp.StatusBadRequest, "bad_limit", "limit must not be negative; omit it to export all events")
	case len(r.Events) > maxExportNames:
		return api.Fail(fasthttp.StatusBadRequest, "too_many_names", "events has %d names, the limit is %d", len(r.Events),
			maxExportNames)
	case len(r.Where) > queries.MaxBytes:
		return api.Fail(fasthttp.StatusBadRequest, "too_large", "where has %d bytes, the limit is %d", len(r.Where),
			queries.MaxBytes)
	case slices.Contains(r.Events, ""):
		return api.Fail(fasthttp.StatusBadRequest, "bad_event_name", "events contains an empty name")
	}
	return nil
}
