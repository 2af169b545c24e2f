package destinations

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/server/core/api"
	"spoor/server/core/tasks"
	"spoor/server/delivery/feed"
	"spoor/server/delivery/kafka"
	"spoor/server/delivery/webhook"
)

const (
	pageSize     = 2000 // events
	readInterval = 200 * time.Millisecond
	saveInterval = time.Second
	saveTimeout  = 5 * time.Second
	// maxDrift is how old the saved position may be without a delivery.
	maxDrift = time.Minute

	firstPause = time.Second
	maxPause   = 5 * time.Minute

	// maxFailures is how many refused events are listed.
	maxFailures = 200
	maxReason   = 200 // bytes
	// maxRefusals is how many events in a row a destination may refuse. Then something else must be wrong.
	maxRefusals = 50
)

// state is the document with the progress of a destination.
type state struct {
	Position query.Position `json:"position"`
	// Sessions is the position until which ended sessions were sent; zero if the destination does not get them.
	Sessions  query.Position `json:"sessions,omitzero"`
	Delivered int64          `json:"delivered"`
	Failed    int64          `json:"failed"`
	LastSent  time.Time      `json:"last_sent,omitzero"`
	// Writer identifies this destination to Kafka, and Generation grows when events are sent again on purpose.
	Writer     string `json:"writer,omitzero"`
	Generation int64  `json:"generation,omitzero"`
}

// Failure is an event that a destination has refused.
type Failure struct {
	EventID   string    `json:"eventId"`
	EventName string    `json:"eventName"`
	Time      time.Time `json:"timestamp"`
	At        time.Time `json:"refusedAt"`
	Reason    string    `json:"reason"`
	Digest    string    `json:"digest,omitempty"` // of the event, for eraseFailures; not part of the API
}

// worker sends events to one destination.
type worker struct {
	all    *Destinations
	name   string
	to     Destination
	reader feed.Reader
	writer *kafka.Writer // nil until it is needed, and after an error
	values []byte        // memory for its next records

	handled    map[string]bool // events after the position that were delivered or refused, by eventId
	cohortsAt  time.Time       // of the last complete update
	sessionsAt time.Time       // of the next update
	saved      state
	savedAt    time.Time
	refusals   int // in a row
	newlyLost  []Failure

	mu      sync.Mutex // guards the fields below, which report reads
	state   state
	pending int64 // receivedAt of the oldest event that still has to be sent; 0 if there is none
	err     error // of the last attempt
	// cohortErr is why a cohort cannot be followed.
	cohortErr error
}

// newWorker returns false if the destination is paused, or if a rebuild has not restored its position yet.
func (d *Destinations) newWorker(name string) (*worker, bool) {
	to := d.destinations.Find(name)
	if to == nil || to.Paused || !d.states.Has(name) {
		return nil, false
	}
	w := &worker{all: d, name: name, to: *to, handled: map[string]bool{}}
	w.reader, w.err = d.feed.OpenFeed(w.to.filter())
	w.state = d.states.Value(name)
	switch {
	case !w.to.Sessions:
		w.state.Sessions = query.Position{}
	case w.state.Sessions == query.Position{}:
		w.state.Sessions = query.Position{Received: w.state.Position.Received}
	}
	w.saved = w.state
	return w, true
}

// report adds what only the leader knows.
func (w *worker) report(s *Status) state {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.pending > 0 {
		s.LagSeconds = max(0, w.all.Now().Sub(time.UnixMicro(w.pending)).Seconds())
	}
	if err := cmp.Or(w.err, w.cohortErr); err != nil {
		s.Error = err.Error()
	}
	return w.state
}

func (w *worker) note(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// Run sends events until ctx ends.
func (w *worker) Run(ctx context.Context) {
	defer w.closeWriter()
	defer func() {
		if w.all.Store.Leads() {
			w.save(context.WithoutCancel(ctx), true)
		}
	}()
	if w.reader == nil { // the filter of an earlier version; it can be replaced
		<-ctx.Done()
	}
	pauses := tasks.Backoff(firstPause, maxPause)
	for ctx.Err() == nil {
		before := len(w.handled)
		var page *query.FeedPage
		err := tasks.Try(w.all.Log, func() (err error) {
			page, err = w.next(ctx)
			return err
		})
		if err != nil {
			if len(w.handled) > before {
				pauses.Reset()
			}
			w.postpone(ctx, err, tasks.PauseAfter(err, pauses))
			continue // with events from the store, because some may be deleted meanwhile
		}
		pauses.Reset()
		clear(w.handled)
		w.note(func() {
			w.state.Position = page.Next
			if !page.More {
				w.pending = 0
			}
		})
		w.save(ctx, false)
		if !page.More {
			tasks.Sleep(ctx, readInterval)
		}
	}
}

// next sends the next page of events, after changes of cohorts and ended sessions.
func (w *worker) next(ctx context.Context) (page *query.FeedPage, err error) {
	if err := w.openWriter(ctx); err != nil {
		return nil, err
	}
	if err := w.updateCohorts(ctx); err != nil {
		return nil, err
	}
	if err := w.updateSessions(ctx); err != nil {
		return nil, err
	}
	if w.to.Type == Kafka {
		return w.writePage(ctx)
	}
	page, err = w.reader.Read(ctx, w.state.Position, pageSize)
	if err != nil {
		return nil, fmt.Errorf("cannot read events: %w", err)
	}
	return page, w.deliver(ctx, page.Events)
}

// postpone waits until the next attempt.
func (w *worker) postpone(ctx context.Context, err error, pause time.Duration) {
	if ctx.Err() != nil {
		return
	}
	w.note(func() {
		if w.err == nil {
			w.all.Log.Warn("a destination does not take events; retrying", "destination", w.name, "error", err)
		}
		w.err = err
	})
	w.save(ctx, false)
	tasks.Sleep(ctx, pause)
}

// deliver sends the events of a page that are not handled yet, in requests of a limited size.
func (w *worker) deliver(ctx context.Context, page []*event.Row) error {
	events := slices.DeleteFunc(page, func(e *event.Row) bool { return w.handled[string(e.ID)] })
	for len(events) > 0 {
		w.note(func() { w.pending = events[0].ReceivedAt })
		n := fitting(events)
		if err := w.send(ctx, events[:n]); err != nil {
			return err
		}
		events = events[n:]
	}
	return nil
}

// send makes a request. If the destination refuses the events, they are halved until those that it refuses are alone;
// these are listed as failures.
func (w *worker) send(ctx context.Context, events []*event.Row) error {
	err := w.post(ctx, events)
	var refusal *webhook.Refusal
	isRefused := errors.As(err, &refusal) && refusal.IsFinal() && w.refusals < maxRefusals
	if isRefused && len(events) > 1 {
		half := len(events) / 2
		if err := w.send(ctx, events[:half]); err != nil {
			return err
		}
		return w.send(ctx, events[half:])
	}
	switch {
	case isRefused:
		w.refusals++
		w.newlyLost = append(w.newlyLost, w.all.failureOf(events[0], err))
		w.note(func() { w.state.Failed++ })
	case err != nil:
		return err
	default:
		w.refusals = 0
		w.note(func() {
			w.state.Delivered += int64(len(events))
			w.state.LastSent = w.all.Now().UTC()
			w.err = nil
		})
	}
	for _, e := range events {
		w.handled[string(e.ID)] = true
	}
	return nil
}

func (d *Destinations) failureOf(e *event.Row, err error) Failure {
	reason := webhook.Explain(err)
	return Failure{
		EventID: string(e.ID), EventName: string(e.Name), Time: time.UnixMicro(e.Time).UTC(), At: d.Now().UTC(),
		Reason: reason[:min(len(reason), maxReason)], Digest: digest(e),
	}
}

// save stores the progress, if there is enough of it. Without a delivery the position is stored rarely, because storing
// it is progress of the log, too.
func (w *worker) save(ctx context.Context, now bool) {
	isNews := w.state.Delivered != w.saved.Delivered || w.state.Failed != w.saved.Failed
	drift := w.state.Position.Received - w.saved.Position.Received
	if !isNews && drift < maxDrift.Microseconds() || !now && time.Since(w.savedAt) < saveInterval {
		return
	}
	w.savedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	err := w.saveFailures(ctx)
	if err == nil {
		err = w.all.states.Update(ctx, w.name, func(s *state) error {
			*s = w.state
			return nil
		})
	}
	if err != nil {
		w.all.Log.Warn("cannot store the position of a destination; retrying", "destination", w.name, "error", err)
		return
	}
	w.saved = w.state
}

func (w *worker) saveFailures(ctx context.Context) error {
	if len(w.newlyLost) == 0 {
		return nil
	}
	err := w.all.failures.Update(ctx, w.name, func(list *[]Failure) error {
		for _, f := range w.newlyLost {
			*list = append(slices.DeleteFunc(*list, func(old Failure) bool { return old.EventID == f.EventID }), f)
		}
		*list = (*list)[max(0, len(*list)-maxFailures):]
		return nil
	})
	if err == nil {
		w.newlyLost = nil
	}
	return err
}

// resend sends the listed failures again, as far as they are still stored. The caller has paused the worker.
func (d *Destinations) resend(c *api.Request, to *Destination) (any, error) {
	delivered := 0
	left := []Failure{}
	list := d.failures.Value(c.Name)
	for i, f := range list {
		isFound := false
		err := d.feed.FindEvent(c.Reading, feed.EventRef{ID: f.EventID, Name: f.EventName, Time: f.Time}, func(e *event.Row) error {
			isFound = true
			err := d.test(c.Reading, to, []*event.Row{e})
			if err == nil {
				delivered++
				return nil
			}
			left = append(left, d.failureOf(e, err))
			var refusal *webhook.Refusal
			var tooLarge *kafka.TooLargeError
			if errors.As(err, &refusal) && refusal.IsFinal() || errors.As(err, &tooLarge) {
				return nil
			}
			return err
		})
		if err != nil { // the others would fail, too
			if !isFound {
				left = append(left, f)
			}
			left = append(left, list[i+1:]...)
			break
		}
	}
	var err error
	if c.Index, err = d.failures.Put(c.Context, c.Name, &left); err != nil {
		return nil, err
	}
	s := d.states.Value(c.Name)
	s.Delivered += int64(delivered)
	if c.Index, err = d.states.Put(c.Context, c.Name, &s); err != nil {
		return nil, err
	}
	return map[string]int{"delivered": delivered, "failed": len(left)}, nil
}

// WriteMetrics writes the progress of each destination in Prometheus's format. Only the leader knows it.
func (d *Destinations) WriteMetrics(out io.Writer) {
	for _, doc := range d.destinations.Entries() {
		s := d.status(doc.Name, doc.Version, doc.Value)
		label := api.EscapeLabel(doc.Name)
		_, _ = fmt.Fprintf(out, "spoor_destination_lag_seconds{destination=\"%s\"} %g\n", label, s.LagSeconds)
		_, _ = fmt.Fprintf(out, "spoor_destination_delivered_total{destination=\"%s\"} %d\n", label, s.Delivered)
		_, _ = fmt.Fprintf(out, "spoor_destination_failed_total{destination=\"%s\"} %d\n", label, s.Failed)
	}
}
