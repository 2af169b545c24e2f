// Package alerts tells people when a number of their events is not as it should be: no purchases for a quarter of an
// hour, half the signups of last week.
//
// An alert is a trend query and a condition for its value, or for that of each group. The leader runs the query every few seconds, so the value
// is what the query returns at that moment, with late, duplicate and deleted events as they are in every other result.
// A change of state is committed to the log together with the notifications that it needs; they are sent after that,
// and removed from the log when they have arrived. So a new leader repeats none that is done and forgets none that is
// not. The alerts, their states and the channels are documents.
package alerts

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/server/core/api"
	"spoor/server/delivery/notify"
	"spoor/server/ingestion/governance"
)

// Kinds of documents.
const (
	AlertDocument   = "alert"
	StateDocument   = "alert_state" // one for each alert that has ever changed its state
	ChannelDocument = "channel"
)

// Limits of alerts.
const (
	MaxAlerts     = 500
	MaxChannels   = 100 // also of one alert
	MaxTitleBytes = 200
	MaxQueryBytes = 16 << 10
	MaxFor        = 24 * time.Hour
	MinWindow     = time.Minute
	MaxWindow     = 31 * 24 * time.Hour
	// MinUnusualWindow leaves a preview room for the weeks before it.
	MinUnusualWindow = 5 * time.Minute
)

// Store keeps documents and runs queries.
type Store interface {
	PutDocument(ctx context.Context, kind, name string, value []byte) (index uint64, err error)
	DeleteDocument(ctx context.Context, kind, name string) (found bool, index uint64, err error)
	Document(kind, name string) (governance.Document, bool)
	Documents(kind string) []governance.Document
	// ParseMeasure parses the query of an alert: a trend with one value, or one for each group, and a range such as
	// `last 15m`.
	ParseMeasure(text string) (Measure, error)
}

// Measure is a number that changes over time, or one for each group.
type Measure interface {
	Window() time.Duration    // the time over which it counts
	Location() *time.Location // of days and weeks
	Limit() int               // how many groups are watched; 0 for a query without `by`
	// Values counts in [from, to).
	Values(ctx context.Context, from, to time.Time) (Values, error)
	// Series returns the values of the windows in [from, to), one after the other, of the largest groups.
	Series(ctx context.Context, from, to time.Time, groups int) (Series, error)
}

// Series are the values of groups over time.
type Series struct {
	First    time.Time // beginning of the first window
	Groups   []Key     // the largest first
	Values   [][]float64
	More     bool     // there are groups that are not listed
	Warnings []string // of the query, such as names that no event has
}

// Alert is a condition that people want to know about.
type Alert struct {
	Name      string    `json:"name,omitzero"`  // from the path; not in the document
	Index     uint64    `json:"index,omitzero"` // log index of its last change; not in the document
	Title     string    `json:"title"`
	Query     string    `json:"query"`
	Condition Condition `json:"condition"`
	// For is how long the condition has to be met, and not to be met, before the state changes: "10m".
	For        string    `json:"for,omitzero"`
	Channels   []string  `json:"channels"`
	MutedUntil time.Time `json:"muted_until,omitzero"`

	wait    time.Duration
	measure Measure
}

// Options configure Alerts.
type Options struct {
	Sender *notify.Sender
	Log    *slog.Logger
	Now    func() time.Time
	Leads  func() error // nil while this node decides on writes
	// Dashboard is the URL of the dashboard, for links in messages; may be empty.
	Dashboard string
	// OtherUses returns the names of the reports that go to a channel.
	OtherUses func(channel string) []string
}

// Alerts handles requests, and watches the alerts while this node leads.
type Alerts struct {
	Options
	store Store
	// writing is held from reading a document until its change is stored.
	writing sync.Mutex

	mu       sync.Mutex
	observed map[string]*observation // by alert
	sending  map[string]*attempt     // by ID of the notification

	begun    map[string]bool // alerts that are being checked, or wait for it
	checking chan struct{}   // held by checks that run
	checks   sync.WaitGroup

	deliveries sync.WaitGroup
}

// New returns the alerts of a store. Call Watch to let them work.
func New(store Store, opts Options) *Alerts {
	return &Alerts{
		Options: opts, store: store, observed: map[string]*observation{}, sending: map[string]*attempt{},
		begun: map[string]bool{}, checking: make(chan struct{}, maxChecking),
	}
}

func (a *Alerts) read(d governance.Document) (*Alert, error) {
	var alert Alert
	err := json.Unmarshal(d.Value, &alert)
	if err == nil {
		err = a.prepare(&alert)
	}
	if err != nil {
		return nil, fmt.Errorf("alert %q cannot be used any more, save it again: %w", d.Name, err)
	}
	alert.Name = d.Name
	alert.Index = d.Index
	return &alert, nil
}

// prepare parses the parts of an alert that are text.
func (a *Alerts) prepare(alert *Alert) (err error) {
	if alert.For != "" {
		alert.wait, err = time.ParseDuration(alert.For)
		if err != nil || alert.wait < 0 || alert.wait > MaxFor {
			return invalid("for must be a duration such as 10m, and at most %d hours", int(MaxFor.Hours()))
		}
	}
	alert.measure, err = a.store.ParseMeasure(alert.Query)
	if err != nil {
		return err
	}
	if w := alert.measure.Window(); w < MinWindow || w > MaxWindow {
		return invalid("the time range of an alert must be between a minute and %d days; write for example last 15m",
			int(MaxWindow.Hours()/24))
	} else if alert.Condition.Type == "unusual" && w < MinUnusualWindow {
		return invalid("what is unusual needs a time range of at least %d minutes", int(MinUnusualWindow.Minutes()))
	}
	return nil
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_alert", format, args...)
}

// decode reads an alert from a request and validates it.
func (a *Alerts) decode(body []byte) (*Alert, error) {
	var alert Alert
	if err := json.Unmarshal(body, &alert, json.RejectUnknownMembers(true)); err != nil {
		return nil, invalid(`the body must be an alert, for example {"title":"No purchases","query":"trend count of purchase last 15m",`+
			`"condition":{"type":"below","value":1},"channels":["team"]}: %.200s`, err)
	}
	alert.Name, alert.Index = "", 0
	var given struct{ Condition struct{ Value *float64 } }
	isLimit := alert.Condition.Type == "above" || alert.Condition.Type == "below"
	if isLimit && json.Unmarshal(body, &given, json.MatchCaseInsensitiveNames(true)) == nil && given.Condition.Value == nil {
		return nil, invalid("the condition %q needs a value", alert.Condition.Type)
	}
	if err := checkTitle(alert.Title); err != nil {
		return nil, err
	}
	if len(alert.Query) > MaxQueryBytes {
		return nil, invalid("the query has %d bytes, the limit is %d", len(alert.Query), MaxQueryBytes)
	}
	if err := alert.Condition.check(); err != nil {
		return nil, err
	}
	if len(alert.Channels) > MaxChannels {
		return nil, invalid("an alert can have up to %d channels", MaxChannels)
	}
	if alert.Channels == nil {
		alert.Channels = []string{}
	}
	for _, name := range alert.Channels {
		if _, ok := a.store.Document(ChannelDocument, name); !ok {
			return nil, invalid("unknown channel %.100q; create it with PUT /api/channels/NAME", name)
		}
	}
	return &alert, a.prepare(&alert)
}

func checkTitle(text string) error {
	if !api.IsLine(text, 1, MaxTitleBytes) {
		return invalid("the title must have 1 to %d bytes of UTF-8 without control characters", MaxTitleBytes)
	}
	return nil
}

// List returns all alerts with their states, sorted by name.
func (a *Alerts) List(*api.Request) (any, error) {
	list := []Status{}
	for _, d := range a.store.Documents(AlertDocument) {
		list = append(list, a.status(d))
	}
	return map[string][]Status{"alerts": list}, nil
}

// Get returns an alert with its state.
func (a *Alerts) Get(c *api.Request) (any, error) {
	d, ok := a.store.Document(AlertDocument, c.Name)
	if !ok {
		return nil, unknownAlert(c.Name)
	}
	return a.status(d), nil
}

func unknownAlert(name string) error {
	return api.Fail(http.StatusNotFound, "not_found", "unknown alert %.100q; GET /api/alerts lists them", name)
}

// Put creates or replaces an alert. Its state remains.
func (a *Alerts) Put(c *api.Request) (any, error) {
	a.writing.Lock()
	defer a.writing.Unlock()
	alert, err := a.decode(c.Body)
	if err != nil {
		return nil, err
	}
	if _, exists := a.store.Document(AlertDocument, c.Name); !exists && len(a.store.Documents(AlertDocument)) >= MaxAlerts {
		return nil, api.Fail(http.StatusConflict, "too_many_documents", "there are already %d alerts; delete some", MaxAlerts)
	}
	value, err := json.Marshal(alert)
	if err != nil {
		return nil, err
	}
	if c.Index, err = a.store.PutDocument(c.Context, AlertDocument, c.Name, value); err != nil {
		return nil, err
	}
	s := a.status(governance.Document{Name: c.Name, Value: value, Index: c.Index})
	ctx, cancel := context.WithTimeout(c.Context, checkTimeout)
	defer cancel()
	values, _ := alert.measure.Values(ctx, a.Now().Add(-alert.measure.Window()), a.Now()) // an error comes back with the next check
	s.Warnings = values.Warnings
	return s, nil
}

// Delete deletes an alert and its history.
func (a *Alerts) Delete(c *api.Request) (any, error) {
	a.closeIncidents(c.Context, c.Name)
	a.writing.Lock()
	defer a.writing.Unlock()
	err := c.Delete(a.store, AlertDocument, unknownAlert(c.Name))
	if err != nil {
		return nil, err
	}
	if _, exists := a.store.Document(StateDocument, c.Name); exists {
		if _, c.Index, err = a.store.DeleteDocument(c.Context, StateDocument, c.Name); err != nil {
			return nil, err
		}
	}
	return map[string]bool{"deleted": true}, nil
}
