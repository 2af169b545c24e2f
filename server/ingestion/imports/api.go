package imports

import (
	"bytes"
	"strconv"

	"github.com/valyala/fasthttp"

	"spoor/engine/query/sql"
	"spoor/internal/vfs"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/ingest"
	"spoor/server/ingestion/intake"
)

// Register adds the feature to a server. dir is for the files; "" allows no imports.
func Register(env *platform.Env, in *intake.Intake, statements *sql.Engine, fsys vfs.FS, dir string) {
	a := &API{env: env, intake: in, sql: statements, fs: fsys, dir: dir, uploads: map[string]*upload{}}
	if dir != "" {
		if err := fsys.RemoveAll(dir); err != nil {
			env.Log.Warn("cannot delete files of earlier imports", "error", err)
		}
	}
	env.Tasks.OnEveryNode(tasks.Job{Name: "delete the files of imports", Every: expiryInterval, Run: a.expire})
	env.OnErasure(a.erase)
	// The leader has the files.
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/imports", Name: "imports", Key: auth.Admin, Node: httpd.LeaderNode, JSON: a.List},
		{Method: "POST", Path: "/api/imports", Name: "imports", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "import.create", JSON: a.Create},
		{Method: "POST", Path: "/api/imports/sample", Name: "import_sample", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "import.sample", HTTP: a.startSampleImport},
		{Method: "PUT", Path: "/api/imports/*/content", Name: "import_content", Key: auth.Admin, Audit: "import.upload", AuditInBulk: true, HTTP: a.putImportContent},
		{Method: "POST", Path: "/api/imports/*/preview", Name: "import_preview", Key: auth.Admin, MaxBody: httpd.SmallBody, Node: httpd.LeaderNode, Audit: "import.preview", AuditInBulk: true, JSON: a.Preview},
		{Method: "POST", Path: "/api/imports/*/start", Name: "import_start", Key: auth.Admin, MaxBody: httpd.SmallBody, Audit: "import.start", HTTP: a.startImport},
		{Method: "POST", Path: "/api/imports/*/cancel", Name: "import_cancel", Key: auth.Admin, Audit: "import.cancel", JSON: a.Cancel},
		{Method: "GET", Path: "/api/imports/*/rejects", Name: "import_rejects", Key: auth.Admin, Node: httpd.LeaderNode, Audit: "import.view_rejects", HTTP: a.getImportRejects},
		{Method: "GET", Path: "/api/imports/*", Name: "import", Key: auth.Admin, Node: httpd.LeaderNode, JSON: a.Get},
		{Method: "DELETE", Path: "/api/imports/*", Name: "import", Key: auth.Admin, Audit: "import.delete", JSON: a.Remove},
	})
}

// putImportContent stores a piece of a file. It takes the bytes as they are: a compressed file stays compressed.
func (a *API) putImportContent(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	offset, err := strconv.ParseInt(string(ctx.QueryArgs().Peek("offset")), 10, 64)
	if err != nil {
		return api.Fail(fasthttp.StatusBadRequest, "bad_offset", "offset must be the position of the piece in the file, in bytes")
	}
	b := a.env.HTTP.NewBody(httpd.CallerOf(ctx).Client())
	defer b.Release()
	if err := a.env.HTTP.ReceiveBody(ctx, b, to.MaxBody); err != nil {
		return err
	}
	status, err := a.Append(to.Value, offset, b.Data)
	if err != nil {
		return err
	}
	return httpd.RespondJSON(ctx, status)
}

func (a *API) startImport(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	who := httpd.CallerOf(ctx)
	sink := NewSink(a.env, a.intake, ingest.Sender{Key: who.ID(), Source: who.Source(), Allows: who.AllowedEvents()})
	start := a.env.HTTP.ServeJSON(func(r *api.Request) (any, error) { return a.start(r.Name, r.Body, sink) })
	return start(ctx, to)
}

// startSampleImport stores generated events with a source of their own, so that they can be deleted again.
func (a *API) startSampleImport(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	sink := NewSink(a.env, a.intake, ingest.Sender{Key: httpd.CallerOf(ctx).ID(), Source: SampleSource})
	start := a.env.HTTP.ServeJSON(func(r *api.Request) (any, error) { return a.StartSample(r, sink) })
	return start(ctx, to)
}

func (a *API) getImportRejects(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	var out bytes.Buffer
	if err := a.WriteRejects(to.Value, &out); err != nil {
		return err
	}
	ctx.Response.Header.SetContentType("text/csv; charset=utf-8")
	ctx.Response.Header.Set("Content-Disposition", `attachment; filename="rejected.csv"`)
	ctx.Response.SetBodyRaw(out.Bytes())
	return nil
}
