// Package alerts tells people when a number of their events is not as it should be: no purchases for a quarter of an
// hour, half the signups of last week.
//
// An alert is a trend query and a condition for its value, or for that of each group. The leader runs the query every few seconds, so the value
// is what the query returns at that moment, with late, duplicate and deleted events as they are in every other result.
// A change of state is committed to the log together with the notifications that it needs; they are sent after that,
// and removed from the log when they have arrived. So a new leader repeats none that is done and forgets none that is
// not. The alerts and their states are documents.
package alerts

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/go-json-experiment/json"

	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/delivery/channels"
	"spoor/server/delivery/notify"
)

// Definitions declares the alerts.
var Definitions = docstore.Spec[Alert]{
	Kind: "alert", Noun: "alert", ErrorCode: "bad_alert",
	Limits: docstore.Limits{Documents: MaxAlerts, Bytes: 128 << 10, Versions: docstore.DefaultVersions},
	References: func(a *Alert) []docstore.Ref {
		return append(queries.Refs(a.Query), docstore.RefsTo(channels.Spec.Kind, a.Channels...)...)
	},
	Serves: docstore.Always[Alert], NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(a *Alert, name string, version uint64) { a.Name, a.Index = name, version },
}

// stateSpec has a document for each alert that has ever changed its state.
var stateSpec = docstore.Spec[state]{
	Kind: "alert_state", Noun: "state of an alert", PartOf: Definitions.Kind, Limits: docstore.Limits{Documents: MaxAlerts, Bytes: docstore.MaxBytes},
	NoReferences: true, Erase: eraseGroups, Rebuild: docstore.RebuildAll, Decode: decodeState,
}

// Limits of alerts.
const (
	MaxAlerts     = 500
	MaxChannels   = 100 // of one alert
	MaxTitleBytes = 200
	MaxQueryBytes = 16 << 10
	MaxFor        = 24 * time.Hour
	MinWindow     = time.Minute
	MaxWindow     = 31 * 24 * time.Hour
	// MinUnusualWindow leaves a preview room for the weeks before it.
	MinUnusualWindow = 5 * time.Minute
)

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
	// Dashboard is the URL of the dashboard, for links in messages; may be empty.
	Dashboard string
	// ParseMeasure parses the query of an alert: a trend with one value, or one for each group, and a range such as `last 15m`.
	ParseMeasure func(text string) (Measure, error)
	// LastDeletion is engine.DB.LastDeletion.
	LastDeletion func() uint64
}

// Alerts handles requests, and watches the alerts while this node leads.
type Alerts struct {
	Options
	alerts   *docstore.Collection[Alert]
	states   *docstore.Collection[state]
	channels *docstore.Collection[notify.Channel]
	outbox   tasks.Outbox // by the ID of the notification

	mu       sync.Mutex
	observed map[string]*observation // by alert
	begun    map[string]bool         // alerts that are being checked, or wait for it
	checking chan struct{}           // held by checks that run
	checks   sync.WaitGroup
}

// New returns the alerts of a store. Watch lets them work.
func New(documents *docstore.Store, opts Options) *Alerts {
	return &Alerts{
		Options: opts, alerts: docstore.Open(documents, &Definitions), states: docstore.Open(documents, &stateSpec),
		channels: docstore.Open(documents, &channels.Spec),
		outbox:   tasks.Outbox{Log: opts.Log, Now: time.Now, MaxSending: maxSending, FirstPause: firstPause, MaxPause: maxPause},
		observed: map[string]*observation{}, begun: map[string]bool{}, checking: make(chan struct{}, maxChecking),
	}
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, sender *notify.Sender) {
	a := New(env.Documents, Options{
		Sender: sender, Log: env.Log, Now: env.Now, Dashboard: env.DashboardURL, LastDeletion: env.Store.DB.LastDeletion,
		ParseMeasure: func(text string) (Measure, error) { return parseMeasure(runner.Engine, runner.ReadFailure, text) },
	})
	env.Tasks.OnLeader(a.Watch())
	env.HTTP.AddMetrics(env.IfLeader(a.WriteMetrics))
	// The leader knows the latest values.
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/alerts", Name: "alerts", Key: auth.Read, Node: httpd.LeaderNode, JSON: a.List},
		{Method: "POST", Path: "/api/alerts/*/preview", Name: "alert_preview", Key: auth.Read, MaxBody: httpd.SmallBody, RunsQueries: true, JSON: a.Preview},
		{Method: "GET", Path: "/api/alerts/*", Name: "alert", Key: auth.Read, Node: httpd.LeaderNode, JSON: a.Get},
		{Method: "PUT", Path: "/api/alerts/*", Name: "alert", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "alert.save", JSON: a.Put},
		{Method: "DELETE", Path: "/api/alerts/*", Name: "alert", Key: auth.Edit, Versioned: true, Audit: "alert.delete", JSON: a.Delete},
	})
}

// prepare parses the parts of an alert that are text.
func (a *Alerts) prepare(alert *Alert) (err error) {
	if alert.For != "" {
		alert.wait, err = time.ParseDuration(alert.For)
		if err != nil || alert.wait < 0 || alert.wait > MaxFor {
			return invalid("for must be a duration such as 10m, and at most %d hours", int(MaxFor.Hours()))
		}
	}
	alert.measure, err = a.ParseMeasure(alert.Query)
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
	const expected = `the body must be an alert, for example {"title":"No purchases","query":"trend count of purchase last 15m",` +
		`"condition":{"type":"below","value":1},"channels":["team"]}`
	if err := api.Decode(body, &alert, "bad_alert", expected); err != nil {
		return nil, err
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
	for _, alert := range a.alerts.All() {
		list = append(list, a.status(alert))
	}
	return map[string][]Status{"alerts": list}, nil
}

// Get returns an alert with its state.
func (a *Alerts) Get(c *api.Request) (any, error) {
	alert, err := a.alerts.Read(c)
	if err != nil {
		return nil, err
	}
	return a.status(alert), nil
}

// Put creates or replaces an alert. Its state remains.
func (a *Alerts) Put(c *api.Request) (any, error) {
	alert, err := a.decode(c.Body)
	if err != nil {
		return nil, err
	}
	if err := a.alerts.Replace(c, alert); err != nil {
		return nil, err
	}
	s := a.status(alert)
	ctx, cancel := context.WithTimeout(c.Context, checkTimeout)
	defer cancel()
	values, _ := alert.measure.Values(ctx, a.Now().Add(-alert.measure.Window()), a.Now()) // an error comes back with the next check
	s.Warnings = values.Warnings
	return s, nil
}

// Delete deletes an alert and its history.
func (a *Alerts) Delete(c *api.Request) (any, error) {
	wasFiring := a.states.Value(c.Name).Firing
	alert, err := a.alerts.Remove(c)
	if alert != nil && wasFiring {
		a.closeIncidents(c.Context, alert)
	}
	return api.Deleted, err
}
