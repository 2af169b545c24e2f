package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/engine/objstore"
	"spoor/server/core/api"
	"spoor/server/core/jobs"
)

// Maintenance changes the files of this node, not their content.
type Maintenance interface {
	// Flush writes the memtable to segments.
	Flush(ctx context.Context) error
	// Compact merges segments and removes earlier entries from the log.
	Compact(ctx context.Context) error
	// Backup writes a backup, in the default project of all projects, to the subdirectory name of the backup directory, or returns ErrNoBackupDir.
	Backup(ctx context.Context, name string, progress engine.Progress) (*datadir.BackupReport, error)
}

// Checks reads the files of this node.
type Checks interface {
	// Verify reads every byte of the store, the log and snapshots. The report lists the damage.
	Verify(ctx context.Context, progress engine.Progress) (*datadir.Report, error)
	// Grep searches every byte of the data directory for texts, or returns ErrNoDataDir.
	Grep(ctx context.Context, texts []string, progress engine.Progress) (*datadir.Found, error)
}

// Storage reports what the engine does in the background.
type Storage interface {
	// Cold reports on the days that are in object storage only.
	Cold() engine.OffloadStatus
	// Merging is the compaction that runs now, if any.
	Merging() (engine.Merge, bool)
	// FailedMerge is the last compaction that failed, or nil.
	FailedMerge() *engine.Merge
}

const (
	maxCompactionTime = time.Hour
	maxOperationTime  = 24 * time.Hour // of a verification or a backup
	maxGrepTexts      = 100
	maxGrepTextBytes  = 1024
)

func (s *Server) postFlush(ctx *fasthttp.RequestCtx, _ target) error {
	if err := s.back.Maintenance.Flush(s.ctx); err != nil {
		return err
	}
	respond(ctx, []byte(`{"flushed":true}`))
	return nil
}

func (s *Server) postCompact(ctx *fasthttp.RequestCtx, _ target) error {
	work, stop := s.whilePresent(ctx, maxCompactionTime)
	defer stop()
	err := s.back.Maintenance.Compact(work)
	if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnknown) {
		return fail(fasthttp.StatusServiceUnavailable, "no_leader",
			"the files are merged, but truncating the log needs a leader, and none has responded; send the request again").again()
	}
	if err != nil {
		return err
	}
	respond(ctx, []byte(`{"compacted":true}`))
	return nil
}

// compactions describes the compaction that runs now and the last one that failed, for the list of jobs.
func (s *Server) compactions() (running, failed *jobs.Work) {
	if m, ok := s.back.Storage.Merging(); ok {
		running = mergeJob(&m)
	}
	if m := s.back.Storage.FailedMerge(); m != nil {
		failed = mergeJob(m)
	}
	return running, failed
}

func mergeJob(m *engine.Merge) *jobs.Work {
	day := func(n int32) string { return time.Unix(int64(n)*24*60*60, 0).UTC().Format(time.DateOnly) }
	name := fmt.Sprintf("%d files, %s", m.Files, day(m.First))
	if m.Last > m.First {
		name += " to " + day(m.Last)
	}
	return &jobs.Work{
		ID:    "merge-" + strconv.FormatInt(m.Began.UnixNano(), 36),
		Kind:  "merge",
		Name:  name,
		Unit:  "bytes",
		Done:  m.Done,
		Total: m.Bytes,
		Began: m.Began,
		Err:   m.Err,
	}
}

// postVerify checks every byte of the store while it is in use. With {"grep":[...]} it searches for texts instead.
func (s *Server) postVerify(ctx *fasthttp.RequestCtx, to target) error {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	var request struct {
		Grep []string `json:"grep"`
	}
	if len(b.data) > 0 {
		if err := readJSON(b.data, &request, json.RejectUnknownMembers(true)); err != nil {
			return err
		}
	}
	if request.Grep == nil {
		return s.runOperation(ctx, operation{
			kind: "verify",
			run: func(work context.Context, progress engine.Progress) (any, error) {
				return s.back.Checks.Verify(work, progress)
			},
		})
	}
	badText := func(text string) bool { return text == "" || len(text) > maxGrepTextBytes }
	if len(request.Grep) == 0 || len(request.Grep) > maxGrepTexts || slices.ContainsFunc(request.Grep, badText) {
		return fail(fasthttp.StatusBadRequest, "bad_grep", "grep must be a list of 1 to %d texts of 1 to %d bytes each",
			maxGrepTexts, maxGrepTextBytes)
	}
	return s.runOperation(ctx, operation{
		kind: "verify",
		run: func(work context.Context, progress engine.Progress) (any, error) {
			return s.back.Checks.Grep(work, request.Grep, progress)
		},
	})
}

// postBackup writes a backup to a directory of the server's machine.
func (s *Server) postBackup(ctx *fasthttp.RequestCtx, to target) error {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	var request struct {
		Name string `json:"name"` // a subdirectory of the backup directory
	}
	if err := readJSON(b.data, &request, json.RejectUnknownMembers(true)); err != nil {
		return err
	}
	if err := checkResourceName(request.Name); err != nil {
		return err
	}
	if strings.HasPrefix(request.Name, ".") {
		return fail(fasthttp.StatusBadRequest, "bad_name", "the name of a backup must not start with a dot")
	}
	if request.Name == datadir.JournalDir || request.Name == datadir.ProjectsDir {
		return fail(fasthttp.StatusBadRequest, "bad_name", "the server needs the folder %s for itself; choose another name", request.Name)
	}
	run := func(work context.Context, progress engine.Progress) (any, error) {
		wait, cancel := context.WithTimeout(work, 5*time.Second)
		defer cancel()
		_ = s.catchUp(wait) // without a leader, a backup of what is here is better than none
		return s.back.Maintenance.Backup(work, request.Name, progress)
	}
	return s.runOperation(ctx, operation{kind: "backup", name: request.Name, run: run})
}

// operation is long work for an operator. It appears in the list of jobs.
type operation struct {
	kind string
	name string
	run  func(work context.Context, progress engine.Progress) (any, error)
}

// runOperation responds with a stream of progress, followed by the result. One operation runs at a time.
func (s *Server) runOperation(ctx *fasthttp.RequestCtx, op operation) error {
	done, err := s.admission.StartOperation()
	if err != nil {
		return err
	}
	present, stop := s.whilePresent(ctx, maxOperationTime)
	work, cancel := context.WithCancel(present)
	conn := ctx.Conn() // ctx is reused after the handler has returned
	path := string(ctx.Path())
	stream := api.NewProgressStream(func() error { return conn.SetWriteDeadline(time.Now().Add(s.opts.WriteTimeout)) })
	job := s.jobs.Begin(op.kind+"-"+strconv.FormatInt(s.opts.Now().UnixMilli(), 10), op.kind, op.name, "bytes", cancel)
	run := func(report func(done, total int64)) (any, error) {
		defer done() // before the response ends: the client may start the next one
		result, err := op.run(work, func(done, total int64) {
			report(done, total)
			job.Told(done, total)
		})
		job.End(err)
		return result, err
	}
	describe := func(err error) (code, message string) {
		s.log.Error("operation failed", "path", path, "error", err)
		f := s.operationFailure(err)
		return f.code, f.message
	}
	s.background.Go(func() {
		defer stop()
		defer cancel()
		stream.Run(run, describe)
	})
	if err := stream.Started(); err != nil {
		return s.operationFailure(err)
	}
	ctx.Response.Header.SetContentType("application/x-ndjson")
	ctx.Response.Header.Set("X-Content-Type-Options", "nosniff")
	ctx.Response.SetBodyStream(stream, -1)
	return nil
}

// operationFailure describes an error to an operator, who may see details that other clients may not.
func (s *Server) operationFailure(err error) *failure {
	f := s.failureOf(err)
	var q *QueryError
	switch {
	case errors.As(err, &q):
		return fail(fasthttp.StatusBadRequest, q.Code, "%s", q.Message)
	case errors.Is(err, objstore.ErrUnavailable):
		return f
	case errors.Is(err, engine.ErrDamaged):
		return fail(fasthttp.StatusInternalServerError, codeDamaged, "%v", err)
	case f.status >= fasthttp.StatusInternalServerError && s.ctx.Err() == nil:
		return fail(fasthttp.StatusInternalServerError, "failed", "%v", err)
	}
	return f
}
