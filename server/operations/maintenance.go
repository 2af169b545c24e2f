package operations

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
	"spoor/server/core/jobs"
	"spoor/server/core/routing"
	"spoor/server/core/tasks"
)

// Maintenance works on the files of this node, not on their content.
type Maintenance interface {
	// Flush writes the memtable to segments.
	Flush(ctx context.Context) error
	// Compact merges segments and removes earlier entries from the log.
	Compact(ctx context.Context) error
	// Backup writes a backup, in the default project of all projects, to the subdirectory name of the backup directory, or returns ErrNoBackupDir.
	Backup(ctx context.Context, name string, progress engine.Progress) (*datadir.BackupReport, error)
	// Verify reads every byte of the store, the log and snapshots. The report lists the damage.
	Verify(ctx context.Context, progress engine.Progress) (*datadir.Report, error)
	// Grep searches every byte of the data directory for strings, or returns ErrNoDataDir.
	Grep(ctx context.Context, needles []string, progress engine.Progress) (*datadir.Found, error)
	// BackupsWith returns how many backups may still have the data of a deletion.
	BackupsWith(r *erasure.Record) int
}

// Errors of Maintenance.
var (
	ErrNoDataDir   error = api.Fail(http.StatusConflict, "no_data_dir", "the server keeps its data in memory and has no data directory")
	ErrNoBackupDir error = api.Fail(http.StatusConflict, "no_backup_dir", "the server has no directory for backups; start it with --backup-dir DIR")
)

const (
	maxCompactionTime  = time.Hour
	maxGrepStrings     = 100
	maxGrepStringBytes = 1024
)

func (a *API) postFlush(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if err := a.Maintenance.Flush(a.env.HTTP.Context()); err != nil {
		return err
	}
	httpd.Respond(ctx, []byte(`{"flushed":true}`))
	return nil
}

func (a *API) postCompact(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	work, stop := a.env.HTTP.WhilePresent(ctx, maxCompactionTime)
	defer stop()
	err := a.Maintenance.Compact(work)
	if errors.Is(err, api.ErrNotLeader) || errors.Is(err, api.ErrUnknown) {
		return api.Fail(fasthttp.StatusServiceUnavailable, "no_leader",
			"the files are merged, but truncating the log needs a leader, and none has responded; send the request again")
	}
	if err != nil {
		return err
	}
	httpd.Respond(ctx, []byte(`{"compacted":true}`))
	return nil
}

// compactions describes the compaction that runs now and the last one that failed, for the list of jobs.
func (a *API) compactions() (running, failed *jobs.Work) {
	if m, ok := a.env.Store.DB.Merging(); ok {
		running = mergeJob(&m)
	}
	if m := a.env.Store.DB.FailedMerge(); m != nil {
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
func (a *API) postVerify(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	var request struct {
		Grep []string `json:"grep"`
	}
	if err := a.env.HTTP.ReadJSON(ctx, to, &request); err != nil {
		return err
	}
	if request.Grep == nil {
		return a.runOperation(ctx, "verify", "", func(work context.Context, progress engine.Progress) (any, error) {
			return a.Maintenance.Verify(work, progress)
		})
	}
	isBadString := func(text string) bool { return text == "" || len(text) > maxGrepStringBytes }
	if len(request.Grep) == 0 || len(request.Grep) > maxGrepStrings || slices.ContainsFunc(request.Grep, isBadString) {
		return api.Fail(fasthttp.StatusBadRequest, "bad_grep", "grep must be a list of 1 to %d texts of 1 to %d bytes each",
			maxGrepStrings, maxGrepStringBytes)
	}
	return a.runOperation(ctx, "verify", "", func(work context.Context, progress engine.Progress) (any, error) {
		return a.Maintenance.Grep(work, request.Grep, progress)
	})
}

// postBackup writes a backup to a directory of the server's machine.
func (a *API) postBackup(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	var request struct {
		Name string `json:"name"` // a subdirectory of the backup directory
	}
	if err := a.env.HTTP.ReadJSON(ctx, to, &request); err != nil {
		return err
	}
	if err := httpd.CheckResourceName(request.Name); err != nil {
		return err
	}
	if strings.HasPrefix(request.Name, ".") {
		return api.Fail(fasthttp.StatusBadRequest, "bad_name", "the name of a backup must not start with a dot")
	}
	if request.Name == datadir.JournalDir || request.Name == datadir.ProjectsDir {
		return api.Fail(fasthttp.StatusBadRequest, "bad_name", "the server needs the folder %s for itself; choose another name", request.Name)
	}
	return a.runOperation(ctx, "backup", request.Name, func(work context.Context, progress engine.Progress) (any, error) {
		wait, cancel := context.WithTimeout(work, 5*time.Second)
		defer cancel()
		_ = routing.CatchUp(wait, a.env.HTTP.Cluster) // without a leader, a backup of what is here is better than none
		return a.Maintenance.Backup(work, request.Name, progress)
	})
}

// operation is long work for an operator.
type operation func(work context.Context, progress engine.Progress) (result any, err error)

const (
	// firstProgress is the time until the first line of progress. Work that fails earlier gets a normal error response.
	firstProgress    = 100 * time.Millisecond
	progressInterval = time.Second
)

type progressLine struct {
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

// runOperation runs one operation at a time, which appears in the list of jobs. The response has a line of JSON for each second, so
// that no proxy closes the connection, and a last line with the result:
//
//	{"done":1048576,"total":52428800}
//	{"result":{...}}                     or {"error":{"code":"...","message":"..."}}
//
// A response without such a last line was cut off.
func (a *API) runOperation(ctx *fasthttp.RequestCtx, kind, name string, run operation) error {
	done, err := a.env.HTTP.Admission.StartOperation()
	if err != nil {
		return err
	}
	path := string(ctx.Path())
	return a.env.HTTP.StreamBody(ctx, "application/x-ndjson", func(work context.Context, w io.Writer) error {
		work, cancel := context.WithCancel(work)
		defer cancel()
		job := a.env.Jobs.Begin(kind+"-"+strconv.FormatInt(a.env.Now().UnixMilli(), 10), kind, name, "bytes", cancel)
		lines := json.NewEncoder(w)
		hasLines := false
		var latest atomic.Pointer[progressLine]
		var reporting sync.WaitGroup
		reporting.Go(func() {
			for wait := firstProgress; tasks.Sleep(work, wait); wait = progressInterval {
				hasLines = true
				_ = lines.Encode(cmp.Or(latest.Load(), &progressLine{})) // if the client has left, work ends, too
			}
		})
		result, err := run(work, func(done, total int64) {
			latest.Store(&progressLine{done, total})
			job.Told(done, total)
		})
		job.End(err)
		done() // before the response ends: the client may start the next one
		cancel()
		reporting.Wait()

		if err == nil {
			return lines.Encode(map[string]any{"result": result})
		}
		f := a.operationFailure(err)
		if !hasLines {
			return f
		}
		a.env.Log.Error("operation failed", "path", path, "error", err)
		_, err = w.Write(append(httpd.AppendError(nil, f.Code, f.Message), '\n'))
		return err
	})
}

// operationFailure describes an error to an operator, who may see details that other clients may not.
func (a *API) operationFailure(err error) *api.Failure {
	f := a.env.HTTP.FailureOf(err)
	var q *api.QueryError
	switch {
	case errors.As(err, &q):
		return api.Fail(fasthttp.StatusBadRequest, q.Code, "%s", q.Message)
	case errors.Is(err, objstore.ErrUnavailable):
		return f
	case errors.Is(err, engine.ErrDamaged):
		return api.Fail(fasthttp.StatusInternalServerError, api.CodeDamaged, "%v", err)
	case f.Status >= fasthttp.StatusInternalServerError && a.env.HTTP.Context().Err() == nil:
		return api.Fail(fasthttp.StatusInternalServerError, "failed", "%v", err)
	}
	return f
}
