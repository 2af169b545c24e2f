package server

import (
	"context"

	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/server/archive"
	"spoor/server/archive/exports"
	"spoor/server/core/api"
	"spoor/server/core/health"
)

// Archive reports the state of the Parquet archive.
type Archive interface {
	Check() health.Check
	Status() archive.Status
	// Table returns the location and content of the metadata of one of its Iceberg tables.
	Table(ctx context.Context, name string) (location string, metadata []byte, err error)
}

func errNoArchive(status int) error {
	return fail(status, "no_raw_tier", "this server has no Parquet archive; start it with --archive PLACE")
}

func (s *Server) getRaw(ctx *fasthttp.RequestCtx, _ target) error {
	if s.opts.Archive == nil {
		return errNoArchive(fasthttp.StatusNotFound)
	}
	return respondJSON(ctx, struct {
		archive.Status
		Local engine.OffloadStatus `json:"local"`
	}{s.opts.Archive.Status(), s.back.Storage.Cold()})
}

// exporting makes a handler of a method of the archive's exports.
func (s *Server) exporting(run func(*exports.Exports, *api.Request) (any, error)) func(*api.Request) (any, error) {
	return func(r *api.Request) (any, error) {
		if s.opts.Exports == nil {
			return nil, errNoArchive(fasthttp.StatusConflict)
		}
		return run(s.opts.Exports, r)
	}
}
