package imports

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"slices"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/engine/query/table"
	"spoor/server/core/api"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/importer"
)

const rejectsEnding = ".rejects"

// start stores the events of a file with some settings, in the background. An import that failed or was canceled can be started again.
func (a *API) start(id string, settings []byte, to importer.Destination) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	u, err := a.find(id)
	if err != nil {
		return nil, err
	}
	running := 0
	for _, other := range a.uploads {
		if other.run != nil {
			running++
		}
	}
	switch {
	case u.run != nil:
		return statusOf(u), nil
	case u.isDiscarded:
		return nil, errDiscarded
	case u.status.Received < u.status.Size:
		return nil, api.Fail(http.StatusConflict, "incomplete_file", "%d of %d bytes have arrived; send the rest first",
			u.status.Received, u.status.Size)
	case running >= MaxRunning:
		return nil, api.Fail(http.StatusTooManyRequests, "too_many_jobs", "%d imports are already running; wait for one to end", running)
	}
	file, sources, err := openFile(a.fs, u.path, u.status, settings)
	if err != nil {
		return nil, err
	}
	rejects, err := a.fs.Create(u.path + rejectsEnding)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create the list of rejected records: %w", err), file.Close())
	}
	u.status.State, u.status.Summary, u.status.Error = Running, nil, ""
	u.status.Total = 0
	for _, s := range sources {
		u.status.Total += s.Size
	}
	ctx, cancel := context.WithCancel(a.env.HTTP.Context())
	u.cancel = cancel
	limited := &limitedWriter{to: bufio.NewWriter(rejects), room: maxRejectBytes}
	u.run = importer.New(to, importer.Config{
		Connections: connections, KeepRejects: shownRejects, RejectsTo: limited, Now: a.env.Now, Select: a.selectRows,
	})
	for i := range sources {
		sources[i].Stopped = ctx.Err
	}
	a.env.HTTP.Go(func() {
		defer cancel()
		summary, err := a.store(ctx, u, sources)
		err = errors.Join(err, limited.to.Flush(), rejects.Close(), file.Close())
		a.end(ctx, u, summary, err)
	})
	return statusOf(u), nil
}

// store runs the import and reports its progress as a job. A file that makes a reader panic ends its import only.
func (a *API) store(ctx context.Context, u *upload, sources []importer.Source) (summary importer.Summary, err error) {
	defer func() {
		if p := recover(); p != nil {
			a.env.Log.Error("an import panicked", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = errors.New("the file cannot be read; the server's log has the reason")
		}
	}()
	job := a.env.Jobs.Begin("import-"+u.status.ID, "import", u.status.Name, "bytes", u.cancel)
	reporting := tasks.NewRunner(a.env.Log, nil)
	reporting.OnEveryNode(tasks.Job{Name: "report on an import", Every: time.Second, Run: func(context.Context) error {
		job.Told(min(u.run.Progress().Bytes, u.status.Total), u.status.Total)
		return nil
	}})
	job.Told(0, u.status.Total)
	reporting.Start(ctx)
	defer func() {
		reporting.Stop()
		if errors.Is(err, context.Canceled) {
			job.Cancel()
		} else {
			job.End(err)
		}
	}()
	for i := range sources {
		if err := sources[i].Recognize(); err != nil {
			return importer.Summary{Rejects: []importer.Reject{}}, err
		}
	}
	return u.run.Run(ctx, sources)
}

// end keeps the result of an import. The file is only kept if the import can be repeated.
func (a *API) end(ctx context.Context, u *upload, summary importer.Summary, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	progress := u.run.Progress()
	u.run, u.cancel = nil, nil
	u.touched = a.env.Now()
	u.status.Summary = &summary
	u.status.Bytes, u.status.Events = progress.Bytes, progress.Events
	switch {
	case err == nil:
		u.status.State = Done
		u.status.Bytes = u.status.Total
	case errors.Is(err, context.Canceled) && a.env.HTTP.Context().Err() == nil && ctx.Err() != nil:
		u.status.State = Canceled
	default:
		u.status.State = Failed
		u.status.Error = err.Error()
	}
	if a.uploads[u.status.ID] != u { // removed while it ran
		a.remove(u)
	} else if err == nil {
		if err := a.fs.Remove(u.path); err != nil {
			a.env.Log.Warn("cannot delete the file of an import", "error", err)
		}
	}
	a.env.Log.Info("import ended", "file", u.status.Name, "state", u.status.State, "accepted", summary.Accepted,
		"duplicates", summary.Duplicates, "rejected", summary.Rejected)
}

// limitedWriter ignores what does not fit.
type limitedWriter struct {
	to   *bufio.Writer
	room int
}

func (w *limitedWriter) Write(p []byte) (int, error) {
	if w.room -= len(p); w.room < 0 {
		return len(p), nil
	}
	return w.to.Write(p)
}

// WriteRejects writes the rejected records of an import as CSV: as many as were kept.
func (a *API) WriteRejects(id string, out *bytes.Buffer) error {
	a.mu.Lock()
	u, err := a.find(id)
	a.mu.Unlock()
	if err != nil {
		return err
	}
	file, err := a.fs.Open(u.path + rejectsEnding)
	if err != nil {
		return api.Fail(http.StatusConflict, "no_file", "this import has not rejected anything yet, or its rejected records were deleted because of an erasure")
	}
	defer file.Close()
	type row struct {
		file int // index in files
		line int64
		text []byte
	}
	var rows []row // they are few, see maxRejectBytes, and in the order in which they were rejected
	files := map[string]int{}
	lines := bufio.NewReader(io.NewSectionReader(file, 0, file.Size()))
	for {
		line, err := lines.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			break // a last line without an end is still being written
		}
		if err != nil {
			return err
		}
		var reject struct {
			importer.Reject
			Text string `json:"text"`
		}
		if err := json.Unmarshal(line, &reject); err != nil {
			return err
		}
		if _, ok := files[reject.File]; !ok {
			files[reject.File] = len(files)
		}
		cells := []string{
			reject.File, strconv.FormatInt(reject.Line, 10), reject.Message, reject.Code, reject.EventID, reject.Text,
		}
		var text []byte
		for _, cell := range cells {
			text = append(table.AppendString(text, []byte(cell)), ',')
		}
		rows = append(rows, row{files[reject.File], reject.Line, text[:len(text)-1]})
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Or(cmp.Compare(a.file, b.file), cmp.Compare(a.line, b.line)) })
	out.WriteString("file,line,reason,code,eventId,record\r\n")
	for _, r := range rows {
		out.Write(r.text)
		out.WriteString("\r\n")
	}
	return nil
}

// selectRows is importer.Config.Select.
func (a *API) selectRows(ctx context.Context, statement string) ([][]any, error) {
	result, err := a.sql.Run(ctx, statement, "")
	if err != nil {
		return nil, err
	}
	return result.Rows, nil
}
