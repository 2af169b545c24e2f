// Package imports implements the API for importing files from the dashboard: a file arrives in pieces, its
// records are shown as they would be stored, and a job in this process stores them.
//
// On the path of an event, the job reads records with package importer and stores their events like a request to
// /api/events/batch. So a file gives the same events here and with the command spoor import, with the same
// eventIds.
//
// Files are in a directory of the leader until they are stored, at most for a day. They do not survive a restart,
// after which the user chooses the file again; what was stored before counts as duplicate.
package imports

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"spoor/engine/query/sql"
	"spoor/internal/vfs"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/platform"
	"spoor/server/ingestion/importer"
	"spoor/server/ingestion/intake"
)

// Limits of imports.
const (
	// MaxFileBytes is the largest file.
	MaxFileBytes = 64 << 30
	// MaxImports is the number of imports that are kept at a time.
	MaxImports = 20
	// MaxRunning is how many store events at a time.
	MaxRunning = 2

	keptFor        = 24 * time.Hour // after the last request or event
	expiryInterval = 10 * time.Minute
	minFreeBytes   = 2 << 30 // what a file must leave on the disk, or its own size if that is less
	maxNameBytes   = 255
	maxRejectBytes = 32 << 20 // of the file with rejected records
	maxPreviewTime = 30 * time.Second
	shownRejects   = 20
	connections    = 2
)

// States of an import.
const (
	Uploading = "uploading"
	Ready     = "ready" // to start
	Running   = "running"
	Done      = "done"
	Failed    = "failed"
	Canceled  = "canceled"
)

// Status is an import in the API.
type Status struct {
	ID       string `json:"id"`
	Name     string `json:"name"`
	Size     int64  `json:"size"`
	Received int64  `json:"received"`
	State    string `json:"state"`
	Created  string `json:"created"` // RFC 3339

	// Of a running import.
	Bytes  int64 `json:"bytes"` // read so far, of total
	Total  int64 `json:"total"`
	Events int64 `json:"events"`

	Summary *importer.Summary `json:"summary,omitempty"` // when it has ended
	Error   string            `json:"error,omitempty"`
}

// upload is a file and what happens to it.
type upload struct {
	status  Status
	path    string
	touched time.Time
	// deletion is the last one of which the files have no data. isDiscarded: they were deleted for one.
	deletion    uint64
	isDiscarded bool
	writing     sync.Mutex // held while a piece is written

	run    *importer.Import // nil unless it runs
	cancel context.CancelFunc
}

// API handles requests.
type API struct {
	env    *platform.Env
	intake *intake.Intake
	sql    *sql.Engine
	fs     vfs.FS
	dir    string // where files are kept; "" for no imports

	mu      sync.Mutex
	uploads map[string]*upload
}

// expire deletes files that nobody needs any more.
func (a *API) expire(context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, u := range a.uploads {
		if u.run == nil && a.env.Now().Sub(u.touched) > keptFor {
			a.remove(u)
		}
	}
	return nil
}

// erase implements platform.Eraser. Files can be compressed and in any format, so nobody can tell whose data they have: all that
// were begun before a deletion go, with their rejected records. They are copies of files that their users still have. An import
// that is running ends first.
func (a *API) erase(deletion uint64) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, u := range a.uploads {
		switch {
		case u.deletion >= deletion:
		case u.run != nil:
			err = errors.New("the file of an import that is running")
		default:
			err = errors.Join(err, a.discard(u, deletion))
		}
	}
	return err
}

// discard deletes everything that an import has of its records, and keeps its numbers. The caller holds mu.
func (a *API) discard(u *upload, deletion uint64) error {
	u.isDiscarded = true
	if u.status.State != Done {
		u.status.State, u.status.Error = Failed, errDiscarded.Message
	}
	summary := *cmp.Or(u.status.Summary, &importer.Summary{})
	summary.Rejects = []importer.Reject{}
	u.status.Summary = &summary
	if err := a.removeFiles(u); err != nil {
		return err
	}
	u.deletion = deletion
	return nil
}

var errDiscarded = api.Fail(http.StatusConflict, "no_file", "the file was deleted, because it may have had data that was erased since; choose it again")

// remove forgets an import and deletes its files. The caller holds mu.
func (a *API) remove(u *upload) {
	delete(a.uploads, u.status.ID)
	if err := a.removeFiles(u); err != nil {
		a.env.Log.Warn("cannot delete the file of an import", "error", err)
	}
}

func (a *API) removeFiles(u *upload) error {
	for _, path := range []string{u.path, u.path + rejectsEnding} {
		if err := a.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// find returns an import. The caller holds mu.
func (a *API) find(id string) (*upload, error) {
	u := a.uploads[id]
	if u == nil {
		return nil, api.Fail(http.StatusNotFound, "not_found",
			"this import does not exist any more, for example because the server was restarted; choose the file again")
	}
	u.touched = a.env.Now()
	return u, nil
}

// statusOf returns an import for a response. The caller holds mu.
func statusOf(u *upload) Status {
	s := u.status
	if u.run != nil {
		progress := u.run.Progress()
		s.Bytes = min(progress.Bytes, s.Total)
		s.Events = progress.Events
	}
	return s
}

// List returns all imports, the latest first.
func (a *API) List(*api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	list := []Status{}
	for _, u := range a.uploads {
		list = append(list, statusOf(u))
	}
	slices.SortFunc(list, func(x, y Status) int {
		return cmp.Or(cmp.Compare(y.Created, x.Created), cmp.Compare(x.ID, y.ID))
	})
	return map[string][]Status{"imports": list}, nil
}

// Get returns an import.
func (a *API) Get(r *api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	u, err := a.find(r.Name)
	if err != nil {
		return nil, err
	}
	return statusOf(u), nil
}

// Create announces a file.
func (a *API) Create(r *api.Request) (any, error) {
	var file struct {
		Name string `json:"name"`
		Size int64  `json:"size"`
	}
	if err := api.Decode(r.Body, &file, "bad_import", `the body must name a file and its size, for example {"name":"orders.csv","size":1024}`); err != nil {
		return nil, err
	}
	return a.create(file.Name, file.Size)
}

func (a *API) create(name string, size int64) (Status, error) {
	switch {
	case !api.IsLine(name, 1, maxNameBytes):
		return Status{}, api.Fail(http.StatusBadRequest, "bad_import", "name must have 1 to %d bytes of text", maxNameBytes)
	case size <= 0:
		return Status{}, api.Fail(http.StatusBadRequest, "bad_import", "the file is empty")
	case size > MaxFileBytes:
		return Status{}, api.Fail(http.StatusRequestEntityTooLarge, "too_large",
			"the file has more than %d GB; import it with the command spoor import", MaxFileBytes>>30)
	case a.dir == "":
		return Status{}, api.Fail(http.StatusConflict, "no_data_dir", "this server has no data directory for files")
	}
	if err := a.fs.MkdirAll(a.dir); err != nil {
		return Status{}, fmt.Errorf("create directory for imports: %w", err)
	}
	freeBytes, err := a.fs.FreeBytes(a.dir)
	if err != nil {
		return Status{}, fmt.Errorf("read free disk space: %w", err)
	}
	free := int64(min(freeBytes, math.MaxInt64))
	deletion := a.env.Store.DB.LastDeletion()

	a.mu.Lock()
	defer a.mu.Unlock()
	for _, u := range a.uploads {
		if u.run == nil {
			free -= u.status.Size - u.status.Received
		}
	}
	if free-size < min(minFreeBytes, size) {
		return Status{}, api.Fail(http.StatusInsufficientStorage, "disk_full",
			"the server's disk has too little space for the file; import it with the command spoor import, which needs none")
	}
	if len(a.uploads) >= MaxImports && !a.forgetOldest() {
		return Status{}, api.Fail(http.StatusTooManyRequests, "too_many_jobs", "%d imports are open; finish one first", MaxImports)
	}
	u := &upload{deletion: deletion, touched: a.env.Now(), status: Status{
		ID: hex.EncodeToString(auth.RandomBytes(a.env.Random, 12)), Name: name, Size: size, State: Uploading,
		Created: a.env.Now().UTC().Format(time.RFC3339),
	}}
	u.path = filepath.Join(a.dir, u.status.ID)
	a.uploads[u.status.ID] = u
	return statusOf(u), nil
}

// forgetOldest removes the import that ended first. The caller holds mu.
func (a *API) forgetOldest() bool {
	var oldest *upload
	for _, u := range a.uploads {
		hasEnded := u.status.Summary != nil && u.run == nil
		if hasEnded && (oldest == nil || u.touched.Before(oldest.touched)) {
			oldest = u
		}
	}
	if oldest != nil {
		a.remove(oldest)
	}
	return oldest != nil
}

// Append adds a piece of the file that starts at offset. A piece that was received before changes nothing, so
// clients can repeat a request.
func (a *API) Append(id string, offset int64, piece []byte) (Status, error) {
	a.mu.Lock()
	u, err := a.find(id)
	a.mu.Unlock()
	if err != nil {
		return Status{}, err
	}
	u.writing.Lock()
	defer u.writing.Unlock()
	a.mu.Lock()
	status := statusOf(u)
	a.mu.Unlock()
	end := offset + int64(len(piece))
	switch {
	case offset < 0 || end > status.Size:
		return Status{}, api.Fail(http.StatusBadRequest, "bad_offset", "the piece ends after the %d bytes of the file", status.Size)
	case end <= status.Received:
		return status, nil
	case offset != status.Received:
		return Status{}, api.Fail(http.StatusConflict, "bad_offset", "continue at offset %d, not %d", status.Received, offset)
	}
	file, err := a.fs.OpenReadWrite(u.path)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = a.fs.Create(u.path)
	}
	if err != nil {
		return Status{}, fmt.Errorf("open the file of an import: %w", err)
	}
	_, err = file.WriteAt(piece, offset)
	if err := errors.Join(err, file.Close()); err != nil {
		return Status{}, fmt.Errorf("write the file of an import: %w", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.uploads[id] != u { // removed while the piece was written
		a.remove(u)
		_, err := a.find(id)
		return Status{}, err
	}
	u.status.Received = end
	if u.isDiscarded { // before or while the piece was written
		return Status{}, cmp.Or(a.removeFiles(u), error(errDiscarded))
	}
	if end == u.status.Size {
		u.status.State = Ready
	}
	return statusOf(u), nil
}

// settings say how to read a file. They are those of the command spoor import.
type settings struct {
	From    string         `json:"from"`
	Mapping jsontext.Value `json:"mapping"`
}

func (s *settings) conversion() (importer.Conversion, error) {
	var text []byte
	if s.Mapping.Kind() == '{' {
		text = s.Mapping // JSON is YAML
	}
	c, err := importer.ParseConversion(s.From, text)
	if err != nil {
		return c, api.Fail(http.StatusBadRequest, "bad_mapping", "%v", err)
	}
	return c, nil
}

// openFile returns the sources to read with the settings in the body of a request.
func openFile(fsys vfs.FS, path string, status Status, body []byte) (file io.Closer, sources []importer.Source, err error) {
	var s settings
	if err := api.Decode(body, &s, "bad_import", `the body must say how to read the file, for example {"from":"","mapping":null}`); err != nil {
		return nil, nil, err
	}
	conversion, err := s.conversion()
	if err != nil {
		return nil, nil, err
	}
	content, err := fsys.Open(path)
	if err != nil {
		return nil, nil, api.Fail(http.StatusConflict, "no_file", "the file has not arrived, or is stored already; choose it again")
	}
	source := importer.Source{Name: status.Name, Size: status.Size, In: io.NewSectionReader(content, 0, content.Size()), Conversion: conversion}
	source.Partial = status.Received < status.Size
	if sources, err = importer.Expand(source); err != nil {
		return nil, nil, errors.Join(whyUnreadable(&source, err), content.Close())
	}
	return content, sources, nil
}

func unreadable(err error) error {
	return api.Fail(http.StatusUnprocessableEntity, "bad_file", "%v", err)
}

// whyUnreadable is unreadable for formats that can only be read as a whole.
func whyUnreadable(source *importer.Source, err error) error {
	if source.Partial {
		return api.Fail(http.StatusConflict, "incomplete_file", "files of this format can be read when they have arrived completely")
	}
	return unreadable(err)
}

// preview is what an import would do.
type preview struct {
	*importer.Inspection
	Files   int               `json:"files"` // in a ZIP file
	Preview *importer.Preview `json:"preview,omitempty"`
	// Problem is why there is no preview, for example because the mapping misses something.
	Problem string `json:"problem,omitempty"`
}

// Preview shows how the first records would be stored. Without settings, it guesses them.
func (a *API) Preview(r *api.Request) (any, error) {
	a.mu.Lock()
	u, err := a.find(r.Name)
	if err != nil {
		a.mu.Unlock()
		return nil, err
	}
	status := statusOf(u)
	a.mu.Unlock()
	file, sources, err := openFile(a.fs, u.path, status, r.Body)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	reading, stop := context.WithTimeout(r.Reading, maxPreviewTime)
	defer stop()
	sources[0].Stopped = reading.Err
	p, err := previewOf(sources)
	if reading.Err() != nil {
		return nil, api.Fail(http.StatusUnprocessableEntity, "bad_file", "the first records of the file take too long to read")
	}
	return p, err
}

func previewOf(sources []importer.Source) (any, error) {
	source := sources[0]
	p := preview{Files: len(sources)}
	var err error
	if p.Inspection, err = importer.Inspect(source); err != nil {
		return nil, whyUnreadable(&source, err)
	}
	if source.Mapping == nil {
		switch {
		case p.Mapping != nil:
			guess, err := json.Marshal(p.Mapping)
			if err != nil {
				return nil, err
			}
			conversion, err := importer.ParseConversion("", guess)
			if err != nil {
				p.Problem = err.Error()
				return p, nil
			}
			source.Conversion = conversion
		default:
			if err := source.Recognize(); err != nil {
				return nil, unreadable(err)
			}
		}
	}
	p.Preview, err = importer.NewPreview(source, shownRejects)
	if err != nil {
		p.Problem = err.Error()
	}
	return p, nil
}

// Cancel stops a running import. What is stored stays.
func (a *API) Cancel(r *api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	u, err := a.find(r.Name)
	if err != nil {
		return nil, err
	}
	if u.cancel != nil {
		u.cancel()
	}
	return statusOf(u), nil
}

// Remove deletes an import and its file, but no stored events. It cancels a running one.
func (a *API) Remove(r *api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if u := a.uploads[r.Name]; u != nil {
		if u.cancel != nil {
			u.cancel()
		}
		a.remove(u)
	}
	return api.Deleted, nil
}
