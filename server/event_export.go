package server

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/delivery/export"
)

// Exporter reads stored events.
type Exporter interface {
	// Export yields the events that spec selects as JSON objects, ordered by time, then eventId.
	// A line is valid until yield returns; an error of yield ends the export.
	Export(ctx context.Context, spec export.Spec, yield func(line []byte) error) error
	// ExportParquet writes them as one Parquet file.
	ExportParquet(ctx context.Context, spec export.Spec, w io.Writer) error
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

const (
	maxExports     = 8 // at once
	maxExportTime  = 24 * time.Hour
	maxExportNames = 1000 // of events, or of columns

	parquetType = "application/vnd.apache.parquet"
)

// postExport streams events. If the export fails halfway, the response is cut off.
func (s *Server) postExport(ctx *fasthttp.RequestCtx, to target) error {
	spec, format, err := s.readExport(ctx, to)
	if err != nil {
		return err
	}
	done, err := s.admission.StartExport()
	if err != nil {
		return err
	}
	// The work lasts as long as the stream. WriteTimeout applies to each piece that the client reads.
	work, stop := s.whilePresent(ctx, maxExportTime)
	conn := ctx.Conn()
	stream := export.NewStream(format, func() error { return conn.SetWriteDeadline(time.Now().Add(s.opts.WriteTimeout)) })
	s.background.Go(func() {
		defer done()
		defer stop()
		if format == nil {
			stream.Fill(func(w io.Writer) error { return s.back.Exporter.ExportParquet(work, spec, w) })
			return
		}
		stream.Run(func(yield func(event []byte) error) error { return s.back.Exporter.Export(work, spec, yield) })
	})
	if err := stream.Started(); err != nil {
		return err
	}
	contentType := parquetType
	if format != nil {
		contentType = format.ContentType()
	}
	ctx.Response.Header.SetContentType(contentType)
	ctx.Response.Header.Set("X-Content-Type-Options", "nosniff")
	ctx.Response.SetBodyStream(stream, -1)
	return nil
}

// readExport reads the request. format is nil for Parquet.
func (s *Server) readExport(ctx *fasthttp.RequestCtx, to target) (spec export.Spec, format export.Format, err error) {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return spec, nil, err
	}
	defer b.release()
	var request exportRequest
	if len(b.data) > 0 {
		if err := readJSON(b.data, &request, json.RejectUnknownMembers(true)); err != nil {
			return spec, nil, err
		}
	}
	if err := request.check(); err != nil {
		return spec, nil, err
	}
	spec = export.Spec{
		From: request.From, To: request.To, Where: request.Where, Events: request.Events,
		Limit: request.Limit,
	}
	switch request.Format {
	case "", "ndjson":
		if request.Columns != nil {
			return spec, nil, fail(fasthttp.StatusBadRequest, "bad_columns",
				"columns requires the format csv or parquet; NDJSON contains whole events")
		}
		format = export.NDJSON{}
	case "csv":
		if request.Columns, err = s.expandColumns(request.Columns, request.Events); err != nil {
			return spec, nil, err
		}
		if format, err = export.NewCSV(request.Columns); err != nil {
			return spec, nil, exportFailure(err)
		}
	case "parquet":
		if len(request.Columns) > maxExportNames {
			return spec, nil, fail(fasthttp.StatusBadRequest, "bad_columns", "columns has %d names, the limit is %d",
				len(request.Columns), maxExportNames)
		}
		spec.Columns = request.Columns
	default:
		return spec, nil, fail(fasthttp.StatusBadRequest, "bad_format", "unknown format %q; use ndjson, csv or parquet",
			quoted(request.Format))
	}
	if spec.After, err = export.ReadCursor(request.Cursor); err != nil {
		return spec, nil, exportFailure(err)
	}
	return spec, format, nil
}

// expandColumns replaces the column "*" by one column for each property and each field of the context.
func (s *Server) expandColumns(columns, events []string) ([]string, error) {
	at := slices.Index(columns, "*")
	if at < 0 {
		return columns, nil
	}
	fields, err := s.back.QueryEditor.EventFields(events)
	if err != nil {
		return nil, err
	}
	return slices.Concat(columns[:at], fields, columns[at+1:]), nil
}

func (r *exportRequest) check() error {
	switch {
	case r.Limit < 0:
		return fail(fasthttp.StatusBadRequest, "bad_limit", "limit must not be negative; omit it to export all events")
	case len(r.Events) > maxExportNames:
		return fail(fasthttp.StatusBadRequest, "too_many_names", "events has %d names, the limit is %d", len(r.Events),
			maxExportNames)
	case len(r.Where) > maxQueryBytes:
		return fail(fasthttp.StatusBadRequest, "too_large", "where has %d bytes, the limit is %d", len(r.Where),
			maxQueryBytes)
	case slices.Contains(r.Events, ""):
		return fail(fasthttp.StatusBadRequest, "bad_event_name", "events contains an empty name")
	}
	return nil
}

func exportFailure(err error) error {
	var fault *export.Fault
	if errors.As(err, &fault) {
		return fail(fasthttp.StatusBadRequest, fault.Code, "%s", fault.Message)
	}
	return err
}
