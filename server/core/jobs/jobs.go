// Package jobs implements the API for long-running operations: the progress, speed and remaining
// time of replays, exports, backups and checks.
//
// Operations in this process report through a Job. External commands, such as spoor replay, report
// with PUT. Background work is observed. Nothing is persistent; operations that must survive a
// restart keep their own state.
package jobs

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"spoor/server/core/api"
)

const (
	// MaxJobs is the maximum number of listed jobs. The ones that ended first are dropped.
	MaxJobs = 100
	// SilentAfter is how long an external job may be silent before it counts as interrupted.
	SilentAfter = time.Minute
	// rateWindow is the period for measuring the rate, and sampleEvery the time between samples.
	rateWindow  = 30 * time.Second
	sampleEvery = time.Second
	maxText     = 500 // length of a text in bytes
	maxEta      = 10 * 365 * 24 * time.Hour
)

// States of a job.
const (
	Running   = "running"
	Canceling = "canceling" // cancellation was requested
	Done      = "done"
	Failed    = "failed"
	Canceled  = "canceled"
	Silent    = "silent" // no report for SilentAfter, so probably interrupted
)

// Status is a job in the API.
type Status struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"`           // replay, export, verify, backup or merge
	Name  string `json:"name,omitempty"` // for example the name of an export
	State string `json:"state"`
	Unit  string `json:"unit"` // of done and total: events, bytes or files
	Done  int64  `json:"done"`
	Total int64  `json:"total,omitzero"` // absent if unknown
	// Rate is the number of units per second over the last half minute.
	Rate float64 `json:"rate"`
	// Eta is the estimated remaining time in seconds; absent if unknown.
	Eta     *float64 `json:"eta,omitempty"`
	Began   string   `json:"began"`   // RFC 3339
	Changed string   `json:"changed"` // time of the last report
	Error   string   `json:"error,omitempty"`
}

// ended reports whether a state is final.
func ended(state string) bool { return state == Done || state == Failed || state == Canceled }

// Job is a long-running operation.
type Job struct {
	all     *Jobs
	cancel  context.CancelFunc // nil if it learns about a cancellation from the response to its report
	s       Status
	began   time.Time
	changed time.Time
	samples []sample // within the last rateWindow, oldest first
}

type sample struct {
	at   time.Time
	done int64
}

// Jobs is the list of jobs of this process.
type Jobs struct {
	now        func() time.Time
	look       func() (running, failed *Work) // nil if nothing is observed
	mu         sync.Mutex
	by         map[string]*Job
	seen       *Job   // what was last observed
	lastFailed string // ID of observed work
}

// Work is observed background work, such as merges. It cannot be canceled.
type Work struct {
	ID, Kind, Name, Unit string
	Done, Total          int64
	Began                time.Time
	Err                  error // why it failed
}

// Watch adds what look returns to the list: the work that runs and the last one that failed, each nil if there is none.
// Call it before any request.
func (a *Jobs) Watch(look func() (running, failed *Work)) { a.look = look }

// watch updates observed work. If it is gone, it has ended. The caller holds mu.
func (a *Jobs) watch() {
	if a.look == nil {
		return
	}
	running, failed := a.look()
	if old := a.seen; old != nil && (running == nil || old.s.ID != running.ID) {
		a.seen = nil
		switch {
		case ended(old.s.State):
		case failed != nil && !failed.Began.Before(old.began):
			delete(a.by, old.s.ID) // it has failed, or its outcome is unknown because a later attempt has
		default:
			old.s.Done = old.s.Total
			old.s.State = Done
			old.changed = a.now()
		}
	}
	if running != nil {
		if a.seen == nil {
			a.seen = a.observe(running)
		}
		a.seen.told(running.Done, running.Total)
	}
	if failed != nil && failed.ID != a.lastFailed {
		a.lastFailed = failed.ID
		j := a.observe(failed)
		j.told(failed.Done, failed.Total)
		j.s.State, j.s.Error = Failed, cut(failed.Err.Error())
		if errors.Is(failed.Err, context.Canceled) {
			j.s.State = Canceled
		}
		if running != nil && running.ID == failed.ID {
			a.seen = j
		}
	}
}

func (a *Jobs) observe(w *Work) *Job {
	j, _ := a.begin(Status{ID: w.ID, Kind: w.Kind, Name: w.Name, Unit: w.Unit}, func() {})
	j.began, j.samples[0].at = w.Began, w.Began
	return j
}

// New returns an empty list.
func New(now func() time.Time) *Jobs { return &Jobs{now: now, by: map[string]*Job{}} }

// Begin adds an operation of this process. cancel is called on request. An existing job with the
// same id starts again.
func (a *Jobs) Begin(id, kind, name, unit string, cancel context.CancelFunc) *Job {
	a.mu.Lock()
	defer a.mu.Unlock()
	j, _ := a.begin(Status{ID: id, Kind: kind, Name: name, Unit: unit}, cancel)
	return j
}

// Continue is Begin for work in several steps: an unfinished job with the same id continues.
func (a *Jobs) Continue(id, kind, name, unit string, cancel context.CancelFunc) *Job {
	a.mu.Lock()
	defer a.mu.Unlock()
	if j := a.by[id]; j != nil && !ended(j.s.State) {
		j.cancel = cancel
		return j
	}
	j, _ := a.begin(Status{ID: id, Kind: kind, Name: name, Unit: unit}, cancel)
	return j
}

func (a *Jobs) begin(s Status, cancel context.CancelFunc) (*Job, bool) {
	delete(a.by, s.ID)
	if len(a.by) >= MaxJobs && !a.forget() && cancel == nil {
		return nil, false
	}
	now := a.now()
	s.State = Running
	j := &Job{all: a, cancel: cancel, s: s, began: now, changed: now, samples: []sample{{now, s.Done}}}
	a.by[s.ID] = j
	return j, true
}

// forget drops the job that ended or became silent first.
func (a *Jobs) forget() bool {
	var oldest *Job
	for _, j := range a.by {
		if (ended(j.s.State) || j.silent(a.now())) && (oldest == nil || j.changed.Before(oldest.changed)) {
			oldest = j
		}
	}
	if oldest != nil {
		delete(a.by, oldest.s.ID)
	}
	return oldest != nil
}

// Told reports progress. A total of 0 means unknown.
func (j *Job) Told(done, total int64) {
	j.all.mu.Lock()
	defer j.all.mu.Unlock()
	j.told(done, total)
}

func (j *Job) told(done, total int64) {
	now := j.all.now()
	j.s.Done = done
	j.s.Total = total
	j.changed = now
	if last := &j.samples[len(j.samples)-1]; len(j.samples) > 1 && now.Sub(last.at) < sampleEvery {
		return
	}
	j.samples = append(j.samples, sample{now, done})
	from := 0
	for from < len(j.samples)-2 && now.Sub(j.samples[from+1].at) >= rateWindow {
		from++
	}
	j.samples = append(j.samples[:0], j.samples[from:]...)
}

// End ends the job with an error or nil, or as canceled if that was requested.
func (j *Job) End(err error) {
	j.all.mu.Lock()
	defer j.all.mu.Unlock()
	state := Done
	if err != nil {
		state = Failed
		if j.s.State == Canceling {
			state = Canceled
		}
		j.s.Error = cut(err.Error())
	}
	j.s.State, j.changed = state, j.all.now()
}

// Cancel ends the job as canceled.
func (j *Job) Cancel() {
	j.all.mu.Lock()
	defer j.all.mu.Unlock()
	j.s.State, j.changed = Canceled, j.all.now()
}

func cut(text string) string {
	for len(text) > maxText || !utf8.ValidString(text) {
		text = text[:min(len(text)-1, maxText)]
	}
	return text
}

func (j *Job) silent(now time.Time) bool {
	return j.cancel == nil && !ended(j.s.State) && now.Sub(j.changed) >= SilentAfter
}

// status returns the job for the API.
func (j *Job) status(now time.Time) Status {
	s := j.s
	s.Began, s.Changed = j.began.UTC().Format(time.RFC3339), j.changed.UTC().Format(time.RFC3339)
	first := j.samples[0]
	until := now
	if ended(s.State) {
		first, until = sample{at: j.began}, j.changed
	}
	if d := until.Sub(first.at).Seconds(); d > 0 {
		s.Rate = float64(s.Done-first.done) / d
	}
	if j.silent(now) {
		s.State, s.Rate = Silent, 0
	}
	if !ended(s.State) && s.Total > 0 && s.Rate > 0 {
		if eta := float64(max(0, s.Total-s.Done)) / s.Rate; eta < maxEta.Seconds() {
			s.Eta = &eta
		}
	}
	return s
}

// List returns all jobs: running ones first, then by time of the last report.
func (a *Jobs) List(*api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.watch()
	now := a.now()
	list := []Status{}
	for _, j := range a.by {
		list = append(list, j.status(now))
	}
	rank := func(s Status) int {
		if s.State == Running || s.State == Canceling {
			return 0
		}
		return 1
	}
	slices.SortFunc(list, func(x, y Status) int {
		return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(y.Changed, x.Changed), cmp.Compare(x.ID, y.ID))
	})
	return map[string][]Status{"jobs": list}, nil
}

// Get returns a job.
func (a *Jobs) Get(c *api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.watch()
	j := a.by[c.Name]
	if j == nil {
		return nil, notFound(c.Name)
	}
	return j.status(a.now()), nil
}

func notFound(id string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown job %.100q; GET /api/jobs lists them", id)
}

// report is the report of an external job.
type report struct {
	Kind  string `json:"kind"`
	Name  string `json:"name"`
	Unit  string `json:"unit"`
	State string `json:"state"` // running, done, failed or canceled
	Done  int64  `json:"done"`
	Total int64  `json:"total"`
	Error string `json:"error"`
}

// Put accepts the report of an external job. The response has the state canceling if it should
// stop.
func (a *Jobs) Put(c *api.Request) (any, error) {
	var r report
	if err := api.Decode(c.Body, &r, "bad_job", `the body must be a report, for example {"kind":"replay","unit":"events","done":1,"total":2}`); err != nil {
		return nil, err
	}
	if r.State == "" {
		r.State = Running
	}
	switch {
	case !api.IsLine(r.Kind, 1, maxText) || !api.IsLine(r.Name, 0, maxText) || !utf8.ValidString(r.Error) || len(r.Error) > maxText:
		return nil, api.Fail(http.StatusBadRequest, "bad_job",
			"kind must have 1 to %d bytes of text, name and error at most as many", maxText)
	case r.Unit != "events" && r.Unit != "bytes" && r.Unit != "files":
		return nil, api.Fail(http.StatusBadRequest, "bad_job", "unit must be events, bytes or files")
	case r.Done < 0 || r.Total < 0:
		return nil, api.Fail(http.StatusBadRequest, "bad_job", "done and total must not be negative")
	case r.State != Running && !ended(r.State):
		return nil, api.Fail(http.StatusBadRequest, "bad_job", "state must be running, done, failed or canceled")
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.by[c.Name]
	switch {
	case j != nil && j.cancel != nil:
		return nil, api.Fail(http.StatusConflict, "id_taken", "job %.100q belongs to this server", c.Name)
	case j == nil || ended(j.s.State):
		var ok bool
		if j, ok = a.begin(Status{ID: c.Name, Kind: r.Kind, Name: r.Name, Unit: r.Unit, Done: r.Done}, nil); !ok {
			return nil, api.Fail(http.StatusTooManyRequests, "too_many_jobs", "%d jobs are already running", MaxJobs)
		}
	}
	j.told(r.Done, r.Total)
	if ended(r.State) {
		j.s.State, j.s.Error = r.State, r.Error
	}
	return j.status(a.now()), nil
}

// Cancel requests that a job stops.
func (a *Jobs) Cancel(c *api.Request) (any, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	j := a.by[c.Name]
	if j == nil {
		return nil, notFound(c.Name)
	}
	if j == a.seen {
		return nil, api.Fail(http.StatusConflict, "not_cancelable", "a %s cannot be canceled", j.s.Kind)
	}
	if !ended(j.s.State) {
		j.s.State = Canceling
		if j.cancel != nil {
			j.cancel()
		}
	}
	return j.status(a.now()), nil
}
