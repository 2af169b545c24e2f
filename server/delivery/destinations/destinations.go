// Package destinations forwards events to other systems.
//
// Each destination has a worker on the leader that reads the feed of events and posts them in batches, in the order in
// which they were received. The event store is the queue: a worker only keeps its position, as a document, so a new
// leader goes on where the old one was. A destination that is down delays nobody else and loses nothing. Events arrive
// at least once; their eventId tells them apart.
package destinations

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/go-json-experiment/json"
	"github.com/google/uuid"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/value"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/delivery/feed"
	"spoor/server/delivery/kafka"
	"spoor/server/delivery/webhook"
)

var spec = docstore.Spec[Destination]{
	Kind: "destination", Noun: "destination", ErrorCode: "bad_destination",
	Limits: docstore.Limits{Documents: maxDestinations, Bytes: docstore.MaxBytes, Versions: docstore.DefaultVersions},
	References: func(d *Destination) []docstore.Ref {
		return append(queries.ConditionRefs(d.Where), queries.CohortRefs(d.Cohorts...)...)
	},
	NoPersonalData: true, Rebuild: docstore.RebuildSecrets,
	Withhold: func(_ string, d *Destination) (*Destination, string) {
		d.URL, d.Secret, d.Paused = "", "", true
		return d, "is paused until you enter its URL and secret again; it then continues where it was"
	},
}

// stateSpec is for a rebuild, too: a position is a time of receipt, which the archive keeps.
var stateSpec = docstore.Spec[state]{
	Kind: "destination_state", Noun: "position of a destination", PartOf: spec.Kind, Limits: docstore.Limits{Documents: 10 * maxDestinations, Bytes: 4 << 10},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Admit: func(_ *api.Request, _ []docstore.Document, s *state) error {
		s.Position.Index, s.Sessions.Index = 0, 0 // of another log
		return nil
	},
}

var failuresSpec = docstore.Spec[[]Failure]{
	Kind: "destination_failures", Noun: "list of refused events", PartOf: spec.Kind, Limits: docstore.Limits{Documents: maxDestinations, Bytes: docstore.MaxBytes},
	NoReferences: true, Rebuild: docstore.RebuildAll,
	Erase: eraseFailures,
}

// eraseFailures drops the failures of deleted events. A reason has the response of the other system, which can repeat any part of the
// event, so it stays only if the event still has all that was sent.
func eraseFailures(ctx context.Context, e *docstore.Erasure, _ string, list *[]Failure) error {
	reader := query.New(e.DB, query.Limits{}, func() time.Time { return e.Now })
	left := []Failure{}
	for _, f := range *list {
		err := feed.FindEvent(ctx, e.DB, reader, feed.EventRef{ID: f.EventID, Name: f.EventName, Time: f.Time}, func(row *event.Row) error {
			if digest(row) != f.Digest {
				f.Reason, f.Digest = "refused; the response was removed, because data of the event was deleted since", ""
			}
			left = append(left, f)
			return nil
		})
		if err != nil {
			return err
		}
	}
	*list = left
	return nil
}

// digest changes when an event loses a property or an ID.
func digest(e *event.Row) string {
	sent := event.Row{ID: e.ID, UserID: e.UserID, AnonymousID: e.AnonymousID, Name: e.Name, Time: e.Time, Leaves: e.Leaves}
	return strconv.FormatUint(xxhash.Sum64(event.AppendJSON(nil, &sent)), 16)
}

// membersSpec has the members of a cohort that a destination knows of, as the numbers that persons have on this server only.
var membersSpec = docstore.Spec[[]byte]{
	Kind: "destination_members", Noun: "set of cohort members", PartOf: spec.Kind, Limits: docstore.Limits{Documents: 10_000, Bytes: docstore.MaxBytes},
	NoReferences: true, NoPersonalData: true, Rebuild: docstore.RebuildNone,
}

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

// Destinations handles requests, and forwards events while this node leads.
type Destinations struct {
	*platform.Env
	client *webhook.Client
	dial   kafka.Dial
	feed   feed.Store

	destinations *docstore.Collection[Destination]
	states       *docstore.Collection[state]
	failures     *docstore.Collection[[]Failure]
	members      *docstore.Collection[[]byte]
	workers      tasks.Workers[*worker]
}

// Register adds the feature to a server. Unless private addresses are allowed, it connects to public ones only.
func Register(env *platform.Env, events feed.Store, allowPrivate bool) {
	d := &Destinations{
		Env: env, client: webhook.NewClient(allowPrivate), dial: webhook.NewDialer(allowPrivate).DialContext, feed: events,
		destinations: docstore.Open(env.Documents, &spec), states: docstore.Open(env.Documents, &stateSpec),
		failures: docstore.Open(env.Documents, &failuresSpec), members: docstore.Open(env.Documents, &membersSpec),
	}
	env.Tasks.OnLeader(d.workers.Job("start destinations", d.destinations.AllStored, d.newWorker))
	env.HTTP.AddMetrics(env.IfLeader(d.WriteMetrics))
	// The leader sends to them, and knows how that goes.
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/destinations", Name: "destinations", Key: auth.Admin, Node: httpd.LeaderNode, JSON: d.List},
		{Method: "POST", Path: "/api/destinations/*/test", Name: "destination_test", Key: auth.Admin, Node: httpd.LeaderNode, Audit: "destination.test", JSON: d.Test},
		{Method: "POST", Path: "/api/destinations/*/replay", Name: "destination_replay", Key: auth.Admin, MaxBody: httpd.SmallBody, Node: httpd.LeaderNode, Audit: "destination.replay", JSON: d.Replay},
		{Method: "GET", Path: "/api/destinations/*", Name: "destination", Key: auth.Admin, Node: httpd.LeaderNode, JSON: d.Get},
		{Method: "PUT", Path: "/api/destinations/*", Name: "destination", Key: auth.Admin, MaxBody: httpd.SmallBody, Versioned: true, Audit: "destination.save", JSON: d.Put},
		{Method: "DELETE", Path: "/api/destinations/*", Name: "destination", Key: auth.Admin, Versioned: true, Audit: "destination.delete", JSON: d.Delete},
	})
}

// Titles returns the titles of all destinations.
func Titles(documents *docstore.Store) (titles []string) {
	for _, d := range docstore.Open(documents, &spec).All() {
		titles = append(titles, d.Title)
	}
	return titles
}

// personKey returns what is the same for all events of a person, whatever IDs they have: the person's first ID.
func (d *Destinations) personKey(userID, anonymousID []byte) []byte {
	if _, firstID, isKnown := d.Store.DB.PersonOf(d.Store.Guard(), userID, anonymousID); isKnown {
		return bytes.Clone(firstID)
	}
	if len(anonymousID) > 0 {
		return anonymousID
	}
	return userID
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_destination", format, args...)
}

// decode reads a destination from a request. The URL and the secret are kept if they are left out, because the API does
// not show them.
func (d *Destinations) decode(body []byte, old *Destination) (*Destination, error) {
	var v Destination
	const expected = `the body must be a destination, for example {"title":"CRM","type":"webhook","url":"https://crm.example/events",` +
		`"events":["purchase"]}`
	if err := api.Decode(body, &v, "bad_destination", expected); err != nil {
		return nil, err
	}
	if old != nil && old.Type == v.Type {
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
	_, err := d.feed.OpenFeed(v.filter())
	return &v, err
}

// Put creates or replaces a destination. A new one gets the events from now on.
func (d *Destinations) Put(c *api.Request) (any, error) {
	v, err := d.destinations.Save(c, func(old *Destination) (*Destination, error) {
		v, err := d.decode(c.Body, old)
		if err != nil || old != nil && d.states.Has(c.Name) {
			return v, err
		}
		// The position comes first: without one, a destination would get all events ever.
		now, err := d.feed.LatestPosition()
		if err == nil {
			_, err = d.states.Put(audit.Without(c.Context), c.Name, &state{Position: now, Writer: uuid.NewString()})
		}
		return v, err
	})
	if err != nil {
		if !d.destinations.Has(c.Name) && !errors.Is(err, api.ErrUnknown) {
			_ = d.states.Delete(audit.Without(c.Context), c.Name) // one that stays is replaced by the next attempt
		}
		return nil, err
	}
	s := d.status(c.Name, c.Index, v)
	stored := v.filter()
	stored.Events = slices.DeleteFunc(slices.Clone(v.Events), func(name string) bool {
		return name == cohortEntered || name == cohortLeft || name == sessionEnded
	})
	if len(stored.Events) > 0 || len(v.Events) == 0 {
		s.Warnings = d.feed.Warnings(c.Context, stored)
	}
	return s, nil
}

// Delete deletes a destination with its position. Nothing is sent to it afterwards.
func (d *Destinations) Delete(c *api.Request) (any, error) {
	defer d.workers.Pause(c.Name)()
	return d.destinations.HandleDelete(c)
}

// Test sends an event that is not stored, and returns when it has arrived.
func (d *Destinations) Test(c *api.Request) (any, error) {
	v, err := d.destinations.Get(c.Name)
	if err != nil {
		return nil, err
	}
	if err := d.test(c.Reading, v, testEvent(c.Now)); err != nil {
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
	defer d.workers.Pause(c.Name)()
	v, err := d.destinations.Get(c.Name)
	if err != nil {
		return nil, err
	}
	if r.Failed {
		return d.resend(c, v)
	}
	s := d.states.Value(c.Name)
	s.Position = query.Position{Received: max(min(since.UnixMicro(), c.Now.UnixMicro())-1, 0)}
	s.Sessions = s.Position
	s.Generation++
	if c.Index, err = d.states.Put(c.Context, c.Name, &s); err != nil {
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

func (d *Destinations) status(name string, version uint64, v *Destination) Status {
	s := Status{
		Name: name, Index: version, Title: v.Title, Type: v.Type, Where: v.Where, Events: v.Events, Cohorts: v.Cohorts,
		Sessions: v.Sessions, Paused: v.Paused,
	}
	if u, err := url.Parse(v.URL); err == nil {
		s.Host = u.Host
	}
	if to, err := kafka.ParseAddress(v.URL); err == nil {
		s.Host = to.Brokers[0] + "/" + to.Topic
	}
	stored := d.states.Value(name)
	if w, isRunning := d.workers.Get(name); isRunning {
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
	for _, e := range d.destinations.Entries() {
		list = append(list, d.status(e.Name, e.Version, e.Value))
	}
	return map[string][]Status{"destinations": list}, nil
}

// Get returns a destination with the events that it has refused.
func (d *Destinations) Get(c *api.Request) (any, error) {
	v, err := d.destinations.Read(c)
	if err != nil {
		return nil, err
	}
	s := d.status(c.Name, *c.Version, v)
	s.Failures = d.failures.Value(c.Name)
	for i := range s.Failures {
		s.Failures[i].Digest = ""
	}
	slices.Reverse(s.Failures)
	return s, nil
}
