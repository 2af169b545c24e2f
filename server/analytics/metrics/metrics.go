// Package metrics keeps metrics: queries with a name whose latest values other systems can read, such as page views per
// minute or the conversion rate of the checkout.
//
// A value is not counted on the side. It is what the query returns over the events of its window at that moment, so late,
// duplicate, merged and deleted events are in it as they are in every other result, on every node, and a new metric has
// its history at once. Metrics are documents in the log.
package metrics

import (
	"bytes"
	"context"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine/query/parser"
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
)

// Limits of metrics.
const (
	MaxMetrics    = 200
	MaxTitleBytes = 200
	MaxQueryBytes = 16 << 10
	MaxGroups     = 100
	MinWindow     = 10 * time.Second
	MaxLateness   = 7 * 24 * time.Hour
	MaxWindows    = 500

	defaultLateness = time.Minute
	defaultWindows  = 60
)

var spec = docstore.Spec[Metric]{
	Kind: "metric", Noun: "metric", ErrorCode: "bad_metric",
	Limits:         docstore.Limits{Documents: MaxMetrics, Bytes: 128 << 10, Versions: docstore.DefaultVersions},
	References:     func(m *Metric) []docstore.Ref { return queries.Refs(m.Query) },
	NoPersonalData: true, Rebuild: docstore.RebuildAll,
	Stamp: func(m *Metric, name string, version uint64) { m.Name, m.Index = name, version },
}

// Metric is a query with a name.
type Metric struct {
	Name  string `json:"name,omitzero"`  // from the path; not in the document
	Index uint64 `json:"index,omitzero"` // log index of its last change; not in the document
	Title string `json:"title,omitzero"`
	// Query is a trend with one series, a funnel or sessions, with `every`, which is the window. Its time range does not
	// matter.
	Query string `json:"query"`
	// Lateness is how long a window waits for events after its end until it is final: "1m" by default.
	Lateness string `json:"lateness,omitzero"`

	// Warnings are those of the query, such as names that no event has. Only Put returns them; not in the document.
	Warnings []string `json:"warnings,omitzero"`

	query *parser.Query
	// reach is for how long after the end of a window people can still do what it counts, such as the last step of a funnel.
	reach time.Duration
	// settles is how long after its end a window is final: the reach and the lateness.
	settles time.Duration
}

// Metrics handles requests, and streams values to clients.
type Metrics struct {
	metrics   *docstore.Collection[Metric]
	positions *docstore.Collection[remoteState]
	runner    *queries.Runner
	live      live
}

// New returns the metrics of a store.
func New(documents *docstore.Store, runner *queries.Runner) *Metrics {
	return &Metrics{
		metrics: docstore.Open(documents, &spec), positions: docstore.Open(documents, &remoteSpec), runner: runner,
		live: live{metrics: map[string]*liveMetric{}, texts: map[uint64][][]byte{}},
	}
}

// Register adds the feature to a server. remote gets the values by remote write, if it has a URL.
func Register(env *platform.Env, runner *queries.Runner, remote Remote) {
	m := New(env.Documents, runner)
	env.Tasks.OnEveryNode(tasks.Job{Name: "update the metrics", Every: updatePause, Run: func(ctx context.Context) error {
		if !m.live.isFollowed() {
			return nil
		}
		return m.update(ctx, env.Now())
	}})
	if remote.URL != "" {
		w := m.NewRemoteWriter(RemoteOptions{Remote: remote, Project: env.Project, Log: env.Log, Now: env.Now})
		env.Tasks.OnLeader(tasks.Job{Name: "send metrics by remote write", Every: remoteTick, MaxPause: remoteMaxPause, Run: w.SendDue})
		env.HTTP.AddMetrics(env.IfLeader(w.WriteMetrics))
	}
	follow := func(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
		return env.HTTP.Listen(ctx, func() (httpd.Subscription, error) { return m.Follow(), nil })
	}
	scrape := func(r *api.Request) (any, error) {
		var out bytes.Buffer
		m.WritePrometheus(r.Reading, &out, r.Now)
		return api.Raw{ContentType: httpd.MetricsType, Body: out.Bytes()}, nil
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/metrics", Name: "business_metrics", Key: auth.Read, JSON: m.List},
		{Method: "GET", Path: "/api/metrics/*", Name: "business_metric", Key: auth.Read, RunsQueries: true, JSON: m.Get},
		{Method: "PUT", Path: "/api/metrics/*", Name: "business_metric", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "metric.save", JSON: m.Put},
		{Method: "DELETE", Path: "/api/metrics/*", Name: "business_metric", Key: auth.Edit, Versioned: true, Audit: "metric.delete", JSON: m.metrics.HandleDelete},
		{Method: "GET", Path: "/api/live/metrics", Name: "live_metrics", Key: auth.Read, HTTP: follow},
		{Method: "GET", Path: "/metrics/business", Name: "business_prometheus", Key: auth.Read, RunsQueries: true, JSON: scrape},
	})
}

// all returns the metrics that can be used, sorted by name.
func (m *Metrics) all() []*Metric {
	var all []*Metric
	for _, metric := range m.metrics.All() {
		if m.prepare(metric) == nil {
			all = append(all, metric)
		}
	}
	return all
}

// prepare parses the parts of a metric that are text.
func (m *Metrics) prepare(metric *Metric) (err error) {
	metric.settles = defaultLateness
	if metric.Lateness != "" {
		metric.settles, err = time.ParseDuration(metric.Lateness)
		if err != nil || metric.settles < 0 || metric.settles > MaxLateness {
			return invalid("lateness must be a duration such as 1m, and at most %d hours", int(MaxLateness.Hours()))
		}
	}
	q, err := queries.Parse(metric.Query)
	if err != nil {
		return err
	}
	switch {
	case q.Kind != parser.KindTrend && q.Kind != parser.KindFunnel && q.Kind != parser.KindSessions:
		return invalid("a metric is a trend, a funnel or sessions, not a %s query", q.Kind)
	case q.Kind == parser.KindTrend && len(q.Trend.Series) != 1:
		return invalid("a metric has one value; this trend has %d", len(q.Trend.Series))
	case q.Every.IsZero():
		return invalid("the query needs the length of a window; add every 1m")
	case q.Every.Duration() != 0 && q.Every.Duration() < MinWindow.Microseconds():
		return invalid("a window must last at least %d seconds", int(MinWindow.Seconds()))
	case q.Comparison != nil:
		return invalid("a metric cannot have compare")
	case isCumulative(q):
		return invalid("a metric cannot have cumulative: its values would depend on where the first window begins; use rolling 30d")
	case len(q.By) > 0 && q.Limit > MaxGroups:
		return invalid("a metric can have up to %d groups; write limit %d", MaxGroups, MaxGroups)
	}
	switch {
	case q.Kind == parser.KindFunnel: // whoever enters it at the end of a window still has time
		metric.reach = time.Duration(q.Funnel.Within) * time.Microsecond
	case q.Kind == parser.KindSessions && dependsOnEvents(q.Sessions):
		metric.reach = time.Duration(q.Sessions.Gap) * time.Microsecond
	}
	metric.settles += metric.reach
	metric.query = q
	return nil
}

// dependsOnEvents reports whether later events of a session decide if it counts. Longer sessions revise a window.
func dependsOnEvents(s *parser.Sessions) bool { return s.Goal != nil || len(s.With)+len(s.Without) > 0 }

func isCumulative(q *parser.Query) bool {
	return q.Kind == parser.KindTrend &&
		slices.ContainsFunc(q.Trend.Series[0].Measures, func(m parser.Measure) bool { return m.Window.Cumulative })
}

func invalid(format string, args ...any) error {
	return api.Fail(http.StatusBadRequest, "bad_metric", format, args...)
}

// List returns all metrics, sorted by name.
func (m *Metrics) List(*api.Request) (any, error) {
	return map[string][]*Metric{"metrics": m.metrics.All()}, nil
}

// WithWindows is a metric with its latest values.
type WithWindows struct {
	Metric
	Windows []Window `json:"windows"` // oldest first; the last one is open
}

// Get returns a metric with as many windows as the URL parameter windows says.
func (m *Metrics) Get(c *api.Request) (any, error) {
	metric, err := m.metrics.Read(c)
	if err != nil {
		return nil, err
	}
	windows, err := api.ReadCount("windows", c.Arg("windows"), defaultWindows, MaxWindows, "bad_argument")
	if err != nil {
		return nil, err
	}
	if err := m.prepare(metric); err != nil {
		return nil, err
	}
	history, err := m.history(c.Reading, metric, windows, c.Now, nil)
	if err != nil {
		return nil, err
	}
	return WithWindows{*metric, history}, nil
}

// goodName is what Prometheus accepts as the name of a metric, without upper case and colons.
var goodName = regexp.MustCompile(`^[a-z_][a-z0-9_]{0,99}$`)

// Put creates or replaces a metric.
func (m *Metrics) Put(c *api.Request) (any, error) {
	var metric Metric
	if err := api.Decode(c.Body, &metric, "bad_metric", `the body must be a metric, for example {"query":"trend count of purchase every 1m"}`); err != nil {
		return nil, err
	}
	metric.Name, metric.Index, metric.Warnings = "", 0, nil
	if !goodName.MatchString(c.Name) {
		return nil, invalid("the name of a metric has lower-case letters, digits and underscores, such as orders_per_minute")
	}
	if !api.IsLine(metric.Title, 0, MaxTitleBytes) {
		return nil, invalid("the title can have up to %d bytes of UTF-8 without control characters", MaxTitleBytes)
	}
	if len(metric.Query) > MaxQueryBytes {
		return nil, invalid("the query has %d bytes, the limit is %d", len(metric.Query), MaxQueryBytes)
	}
	if err := m.prepare(&metric); err != nil {
		return nil, err
	}
	if err := m.metrics.Replace(c, &metric); err != nil {
		return nil, err
	}
	metric.Warnings = m.warnings(c.Context, &metric, c.Now)
	return metric, nil
}
