// Package destinations forwards events to other systems.
//
// Each destination has a worker on the leader that reads the feed of events and posts them in batches, in the order in
// which they were received. The event store is the queue: a worker only keeps its position, as a document, so a new
// leader goes on where the old one was. A destination that is down delays nobody else and loses nothing. Events arrive
// at least once; their eventId tells them apart.
package destinations

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/google/uuid"

	"spoor/engine/query"
	"spoor/engine/value"
	"spoor/server/core/api"
	"spoor/server/delivery/feed"
	"spoor/server/delivery/kafka"
	"spoor/server/delivery/webhook"
	"spoor/server/ingestion/governance"
)

// Kinds of documents.
const (
	Document         = "destination"
	stateDocument    = "destination_state"
	failuresDocument = "destination_failures"
	membersDocument  = "destination_members" // by destination and cohort
)

const (
	maxDestinations = 50
	maxTitleBytes   = 200
	maxSecretBytes  = 500
	maxWhereBytes   = 16 << 10
	maxNames        = 1000 // of events
	maxCohorts      = 10
)

// Types of destinations.
const (
	Webhook = "webhook"
	Segment = "segment" // any server with Segment's HTTP tracking API: Segment, RudderStack, another Spoor
	Kafka   = "kafka"   // a topic
)

// Destination is another system that gets events.
type Destination struct {
	Title string `json:"title"`
	Type  string `json:"type"`
	URL   string `json:"url,omitzero"`
	// Secret signs the requests of a webhook. It is the write key for Segment, and the password for Kafka.
	Secret string   `json:"secret,omitzero"`
	Where  string   `json:"where,omitzero"`  // a condition of the query language
	Events []string `json:"events,omitzero"` // event names; none for all
	// Cohorts are saved cohorts. The destination also gets an event when somebody enters or leaves one.
	Cohorts []string `json:"cohorts,omitzero"`
	// Sessions says that the destination also gets an event when a session of a person has ended.
	Sessions bool `json:"sessions,omitzero"`
	// Paused keeps the position: all events since then are sent later.
	Paused bool `json:"paused,omitzero"`
}

func (d *Destination) filter() feed.Filter { return feed.Filter{Where: d.Where, Events: d.Events} }

// Documents stores the destinations and their positions.
type Documents interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
}

// Options configure Destinations.
type Options struct {
	Client *webhook.Client
	Dial   kafka.Dial
	// PersonKey returns what is the same for all events of a person, whatever IDs they have.
	PersonKey func(userID, anonymousID []byte) []byte
	Log       *slog.Logger
	Now       func() time.Time
	Leads     func() error // nil while this node decides on writes
}

// Destinations handles requests, and forwards events while this node leads.
type Destinations struct {
	Options
	store Documents
	feed  feed.Store
	// changing is held while workers are started or stopped, and while documents change.
	changing sync.Mutex

	mu      sync.Mutex
	workers map[string]*worker // by destination
}

// New returns the destinations of a store. Call Watch to let them work.
func New(store Documents, events feed.Store, opts Options) *Destinations {
	return &Destinations{Options: opts, store: store, feed: events, workers: map[string]*worker{}}
}

const watchInterval = 500 * time.Millisecond

// Watch forwards events until ctx ends.
func (d *Destinations) Watch(ctx context.Context) {
	api.Repeat(ctx, d.Log, watchInterval, func() { d.update(ctx) })
	d.changing.Lock()
	defer d.changing.Unlock()
	d.stopAll()
}

// update starts and stops workers, so that there is one for each destination that is not paused.
func (d *Destinations) update(ctx context.Context) {
	d.changing.Lock()
	defer d.changing.Unlock()
	if d.Leads() != nil {
		d.stopAll()
		return
	}
	documents := d.store.Documents(Document)
	for name, w := range d.running() {
		isCurrent := func(doc governance.Document) bool { return doc.Name == name && doc.Index == w.index }
		if !slices.ContainsFunc(documents, isCurrent) {
			d.stop(name)
		}
	}
	running := d.running()
	for _, doc := range documents {
		if running[doc.Name] != nil {
			continue
		}
		w, err := d.newWorker(doc)
		if err != nil {
			d.Log.Error("cannot start a destination", "destination", doc.Name, "error", err)
			continue
		}
		if w == nil {
			continue
		}
		var working context.Context
		working, w.cancel = context.WithCancel(ctx)
		go w.run(working)
		d.mu.Lock()
		d.workers[doc.Name] = w
		d.mu.Unlock()
	}
}

func (d *Destinations) running() map[string]*worker {
	d.mu.Lock()
	defer d.mu.Unlock()
	running := map[string]*worker{}
	for name, w := range d.workers {
		running[name] = w
	}
	return running
}

// stop ends a worker after it has saved its position. The caller holds changing.
func (d *Destinations) stop(name string) {
	w := d.running()[name]
	if w == nil {
		return
	}
	w.cancel()
	<-w.done
	d.mu.Lock()
	delete(d.workers, name)
	d.mu.Unlock()
}

func (d *Destinations) stopAll() {
	running := d.running()
	for _, w := range running {
		w.cancel() // all at once
	}
	for name := range running {
		d.stop(name)
	}
}

func (d *Destinations) read(name string) (Destination, bool) {
	var v Destination
	doc, ok := d.store.Document(Document, name)
	return v, ok && json.Unmarshal(doc.Value, &v) == nil
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_destination", format, args...)
}

// decode reads a destination from a request. The URL and the secret are kept if they are left out, because the API does
// not show them.
func (d *Destinations) decode(ctx context.Context, body []byte, name string) (*Destination, error) {
	var v Destination
	if err := json.Unmarshal(body, &v, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be a destination, for example {"title":"CRM","type":"webhook","url":"https://crm.example/events",`+
			`"events":["purchase"]}: %.200s`, err)
	}
	if old, ok := d.read(name); ok && old.Type == v.Type {
		if v.URL == "" {
			v.URL = old.URL
			if v.Secret == "" {
				v.Secret = old.Secret
			}
		}
	}
	if !api.IsLine(v.Title, 0, maxTitleBytes) {
		return nil, invalid("the title must have at most %d bytes of UTF-8 without control characters", maxTitleBytes)
	}
	if len(v.Secret) > maxSecretBytes || len(v.Where) > maxWhereBytes || len(v.Events) > maxNames {
		return nil, invalid("the secret can have %d bytes, the condition %d, and the list of events %d names", maxSecretBytes, maxWhereBytes, maxNames)
	}
	switch v.Type {
	case Webhook:
		if err := webhook.CheckSecret(v.Secret); err != nil {
			return nil, invalid("%s", err)
		}
	case Segment:
		if v.Secret == "" {
			return nil, invalid("secret is missing: the write key of the source in the other system")
		}
	case Kafka:
		if _, err := kafka.ParseAddress(v.URL); err != nil {
			return nil, invalid("url: %s", err)
		}
	default:
		return nil, invalid("unknown type %.40q; use webhook, segment or kafka", v.Type)
	}
	if err := webhook.CheckURL(v.URL); err != nil && v.Type != Kafka {
		return nil, invalid("%s", err)
	}
	if len(v.Cohorts) > maxCohorts {
		return nil, invalid("a destination can follow %d cohorts", maxCohorts)
	}
	for _, name := range v.Cohorts {
		if _, err := d.feed.Cohort(ctx, name); err != nil {
			return nil, err
		}
	}
	_, err := d.feed.OpenFeed(v.filter())
	return &v, err
}

// Put creates or replaces a destination. A new one gets the events from now on.
func (d *Destinations) Put(c *api.Request) (any, error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	v, err := d.decode(c.Reading, c.Body, c.Name)
	if err != nil {
		return nil, err
	}
	if _, exists := d.store.Document(stateDocument, c.Name); !exists {
		if len(d.store.Documents(Document)) >= maxDestinations {
			return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d destinations; delete some", maxDestinations)
		}
		now, err := d.feed.LatestPosition()
		if err != nil {
			return nil, err
		}
		if _, err := d.put(c.Context, stateDocument, c.Name, state{Position: now, Writer: uuid.NewString()}); err != nil {
			return nil, err
		}
	}
	if c.Index, err = d.put(c.Context, Document, c.Name, v); err != nil {
		return nil, err
	}
	doc, _ := d.store.Document(Document, c.Name)
	s := d.status(doc)
	stored := v.filter()
	stored.Events = slices.DeleteFunc(slices.Clone(v.Events), func(name string) bool {
		return name == cohortEntered || name == cohortLeft || name == sessionEnded
	})
	if len(stored.Events) > 0 || len(v.Events) == 0 {
		s.Warnings = d.feed.Warnings(c.Context, stored)
	}
	return s, nil
}

func (d *Destinations) put(ctx context.Context, kind, name string, v any) (index uint64, err error) {
	value, err := json.Marshal(v, jsontext.AllowInvalidUTF8(true)) // the answer of a destination can be anything
	if err != nil {
		return 0, err
	}
	return d.store.PutDocument(ctx, kind, name, value)
}

// Delete deletes a destination with its position.
func (d *Destinations) Delete(c *api.Request) (any, error) {
	d.changing.Lock()
	defer d.changing.Unlock()
	err := c.Delete(d.store, Document, unknown(c.Name))
	if err != nil {
		return nil, err
	}
	d.stop(c.Name)
	for _, kind := range []string{stateDocument, failuresDocument, membersDocument} {
		for _, doc := range d.store.Documents(kind) {
			if doc.Name != c.Name && !(kind == membersDocument && strings.HasPrefix(doc.Name, membersName(c.Name, ""))) {
				continue
			}
			if _, c.Index, err = d.store.DeleteDocument(c.Context, kind, doc.Name); err != nil {
				return nil, err
			}
		}
	}
	return map[string]bool{"deleted": true}, nil
}

func unknown(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown destination %.100q; GET /api/destinations lists them", name)
}

// Test sends an event that is not stored, and returns when it has arrived.
func (d *Destinations) Test(c *api.Request) (any, error) {
	v, ok := d.read(c.Name)
	if !ok {
		return nil, unknown(c.Name)
	}
	if err := d.test(c.Reading, &v, testEvent(c.Now)); err != nil {
		return nil, api.Fail(http.StatusBadGateway, "not_delivered", "the test event did not arrive: %.500s", webhook.Explain(err))
	}
	return map[string]bool{"delivered": true}, nil
}

type replayRequest struct {
	Since  string `json:"since"`
	Failed bool   `json:"failed"`
}

// Replay sends all events since a time again, or those that were refused.
func (d *Destinations) Replay(c *api.Request) (any, error) {
	var r replayRequest
	err := json.Unmarshal(c.Body, &r, json.RejectUnknownMembers(true))
	since, isTime := value.ParseUTC(r.Since)
	if err != nil || r.Failed == (r.Since != "") || !r.Failed && !isTime {
		return nil, api.Fail(http.StatusBadRequest, "bad_replay",
			`the body must be {"since":"2026-05-01T00:00:00Z"}, or {"failed":true} for the events that were refused`)
	}
	d.changing.Lock()
	defer d.changing.Unlock()
	v, ok := d.read(c.Name)
	if !ok {
		return nil, unknown(c.Name)
	}
	d.stop(c.Name) // Watch starts it again
	if r.Failed {
		return d.resend(c, &v)
	}
	s := d.state(c.Name)
	s.Position = query.Position{Received: max(min(since.UnixMicro(), c.Now.UnixMicro())-1, 0)}
	s.Sessions = s.Position
	s.Generation++
	if c.Index, err = d.put(c.Context, stateDocument, c.Name, s); err != nil {
		return nil, err
	}
	return map[string]string{"since": since.UTC().Format(time.RFC3339)}, nil
}

// Status is a destination as the API shows it, without its secrets.
type Status struct {
	Name    string   `json:"name"`
	Index   uint64   `json:"index"`
	Title   string   `json:"title"`
	Type    string   `json:"type"`
	Host    string   `json:"host"` // of the URL; the rest may be a secret
	Where   string   `json:"where,omitzero"`
	Events  []string `json:"events,omitzero"`
	Cohorts []string `json:"cohorts,omitzero"`
	// Sessions is whether the destination gets an event for each session.
	Sessions bool `json:"sessions,omitzero"`
	Paused   bool `json:"paused"`

	// LagSeconds is the age of the oldest event that still has to be sent; 0 if there is none.
	LagSeconds float64   `json:"lag_seconds"`
	Delivered  int64     `json:"delivered"`
	Failed     int64     `json:"failed"`
	LastSent   time.Time `json:"last_sent,omitzero"`
	// Error is why events do not arrive now. They are sent again.
	Error string `json:"error,omitzero"`
	// Failures are the latest events that the destination refused, newest first.
	Failures []Failure `json:"failures,omitzero"`
	// Warnings are what may be wrong with the filter, such as names that no event has. Only Put returns them.
	Warnings []string `json:"warnings,omitzero"`
}

func (d *Destinations) status(doc governance.Document) Status {
	v, _ := d.read(doc.Name)
	s := Status{
		Name: doc.Name, Index: doc.Index, Title: v.Title, Type: v.Type, Where: v.Where, Events: v.Events, Cohorts: v.Cohorts,
		Sessions: v.Sessions, Paused: v.Paused,
	}
	if u, err := url.Parse(v.URL); err == nil {
		s.Host = u.Host
	}
	if to, err := kafka.ParseAddress(v.URL); err == nil {
		s.Host = to.Brokers[0] + "/" + to.Topic
	}
	stored := d.state(doc.Name)
	if w := d.running()[doc.Name]; w != nil {
		stored = w.report(&s)
	}
	s.Delivered = stored.Delivered
	s.Failed = stored.Failed
	s.LastSent = stored.LastSent
	return s
}

// List returns all destinations, sorted by name.
func (d *Destinations) List(*api.Request) (any, error) {
	list := []Status{}
	for _, doc := range d.store.Documents(Document) {
		list = append(list, d.status(doc))
	}
	return map[string][]Status{"destinations": list}, nil
}

// Get returns a destination with the events that it has refused.
func (d *Destinations) Get(c *api.Request) (any, error) {
	doc, ok := d.store.Document(Document, c.Name)
	if !ok {
		return nil, unknown(c.Name)
	}
	s := d.status(doc)
	s.Failures = d.failures(c.Name)
	slices.Reverse(s.Failures)
	return s, nil
}
