package archive

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"spoor/server/core/health"
)

// status is written by Run and returned by Status.
type status struct {
	mu sync.Mutex
	Status
	completeAt time.Time // see Status.Lag
}

// Status is the state of the archive.
type Status struct {
	Place  string `json:"place"`
	Leads  bool   `json:"leads"` // whether this node writes it
	Days   int    `json:"days"`
	Files  int    `json:"files"`
	Events int64  `json:"events"`
	Bytes  int64  `json:"bytes"`
	Last   string `json:"lastDay,omitempty"` // that is sealed
	// Lag is the number of seconds since the archive had all events, or since this node became the leader if it has not had them since.
	Lag      float64 `json:"lagSeconds"`
	Uploaded int64   `json:"uploaded"` // files uploaded since the start
	Erasures uint64  `json:"erasures"` // log index up to which deletions were applied to all files
	Pending  bool    `json:"erasing"`  // whether there are later ones
	Round    string  `json:"round,omitempty"`
	Error    string  `json:"error,omitempty"` // of the last round
	Failures int     `json:"failures"`        // consecutive failed rounds
}

func (s *status) countUpload() {
	s.mu.Lock()
	s.Uploaded++
	s.mu.Unlock()
}

// leading reports whether this node was the leader in the last round.
func (t *Archive) leading() bool {
	t.status.mu.Lock()
	defer t.status.mu.Unlock()
	return t.status.Leads
}

// Healthy reports whether this node writes the archive and its last round succeeded, so the archive
// belongs to this store and is complete.
func (t *Archive) Healthy() bool {
	t.status.mu.Lock()
	defer t.status.mu.Unlock()
	return t.status.Leads && t.status.Round != "" && t.status.Error == ""
}

func (s *status) follow() {
	s.mu.Lock()
	s.Leads = false
	s.completeAt = time.Time{}
	s.mu.Unlock()
}

// lead begins to count the lag, if this node has just become the leader.
func (s *status) lead(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.completeAt.IsZero() {
		s.completeAt = now
	}
}

func (s *status) ended(t *Archive, now time.Time, err error) {
	if err == nil {
		s.update(t)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Leads = true
	s.Round = stamp(now)
	s.Error = ""
	if err != nil {
		s.Error = err.Error()
		s.Failures++
		return
	}
	s.Failures = 0
}

// erased records the log index up to which deletions were applied to all files.
func (s *status) erased(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Erasures = index
}

// update counts what the archive has.
func (s *status) update(t *Archive) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isWaiting := slices.ContainsFunc(t.appended.except, func(day int32) bool { return t.days[day] == nil })
	if !t.appended.at.IsZero() && !isWaiting {
		s.completeAt = t.appended.at
	}
	s.Days = len(t.days)
	s.Files = 0
	s.Events = 0
	s.Bytes = 0
	for _, d := range t.days {
		s.Files += len(d.Files)
		s.Events += d.Rows
		for i := range d.Files {
			s.Bytes += d.Files[i].Bytes
		}
		if !d.Open {
			s.Last = max(s.Last, d.Date)
		}
	}
}

// Status returns the current status.
func (t *Archive) Status() Status {
	t.status.mu.Lock()
	s, completeAt := t.status.Status, t.status.completeAt
	t.status.mu.Unlock()
	s.Place = t.store.String()
	if !completeAt.IsZero() { // this node leads; s.Leads says so only after its first round
		s.Lag = max(0, t.opts.Now().Sub(completeAt).Round(time.Second).Seconds())
		s.Pending = t.mayHaveDeletionsAfter(s.Erasures)
	}
	return s
}

// mayHaveDeletionsAfter asks the store, because a round knows only the deletions from before it began.
func (t *Archive) mayHaveDeletionsAfter(index uint64) bool {
	view, err := t.events.View()
	if err != nil {
		return true
	}
	defer view.Release()
	return view.Erasures() != index
}

// Check is for spoor doctor.
func (t *Archive) Check() health.Check {
	s := t.Status()
	lag := time.Duration(s.Lag) * time.Second
	c := health.Check{Name: "archive", Status: health.OK, Message: fmt.Sprintf("%s had all events %s ago", s.Place, lag)}
	switch {
	case s.Error != "":
		c.Status = health.Warning
		c.Message = s.Error
		c.Fix = "Spoor tries again by itself. Until that works, new events and deletions may not reach the archive."
	case !s.Leads || s.Round == "":
		c.Message = "this node has not written to it; only the leader does"
	case lag > 2*t.opts.Interval+time.Minute:
		c.Status = health.Warning
		c.Fix = "After a large import, wait. Otherwise, check the speed of the object store and the load of this machine."
	}
	return c
}
