// Package intake is where every event enters a server or a collector, whether it comes from an SDK, an import, a topic or an experiment.
//
// On the path of an event, it comes after package httpd has checked the key and read the body. It passes the body to package ingest,
// with the rules of package governance, and responds when the events are durable.
package intake

import (
	"fmt"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"

	"spoor/engine/event"
	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/governance/enrich"
	"spoor/server/ingestion/ingest"
)

// Options configure an Intake.
type Options struct {
	MaxEvents int               // of one request
	Countries *enrich.Countries // nil: no countries
	Lateness  governance.Lateness
}

// Intake takes events and identify calls from all sources.
type Intake struct {
	Options
	Governance *governance.Pipeline

	env             *platform.Env
	log             Log
	collector       *ingest.Collector
	secrets         *docstore.Collection[[]byte]
	identifyBatches sync.Pool // of *ingest.IdentifyBatch
	collectedCalls  sync.Pool // the same, for calls that a collector has checked

	counters counters
	refusals refusals
	arrivals sync.Map // of *arrival, by source
}

// counters count events by their outcome. docs/reference/metrics.md describes them.
type counters struct {
	accepted   *metrics.Counter
	duplicates *metrics.Counter
	rejected   sync.Map // of *metrics.Counter, by error code
	repaired   [len(event.RepairNames)]*metrics.Counter
}

// Register adds the feature to a server or a collector. Call Close after the last request.
func Register(env *platform.Env, log Log, opts Options) *Intake {
	rules := governance.NewPipeline(env.Documents, opts.Countries, opts.Lateness, env.Log)
	limits := env.HTTP.Limits
	in := &Intake{Options: opts, Governance: rules, env: env, log: log, secrets: docstore.Open(env.Documents, &docstore.Secrets)}
	in.identifyBatches.New = func() any { return ingest.NewIdentifyBatch(limits, rules.GovernIdentify) }
	in.collectedCalls.New = func() any { return ingest.NewIdentifyBatch(limits, rules.GovernCollectedIdentify) }
	in.collector = ingest.NewCollector(log, ingest.CollectorOptions{
		Limits:           limits,
		MaxEvents:        opts.MaxEvents,
		CommitTimeout:    env.HTTP.CommitTimeout,
		Now:              env.Now,
		Governor:         rules.Governor,
		DeadLetterBounds: rules.DeadLetterBounds,
		Duplicates:       rules.Duplicates,
		IsBehind:         func() bool { return env.Store != nil && env.Store.DB.IsBehind() },
	})
	in.addMetrics()
	env.HTTP.OnRefusedWrite = in.noteRefusal
	env.HTTP.Add([]httpd.Route{
		{Method: "POST", Path: "/api/events", Name: "event", Key: auth.Write, AnyOrigin: true, HTTP: in.postEvent},
		{Method: "POST", Path: "/api/events/batch", Name: "batch", Key: auth.Write, AnyOrigin: true, HTTP: in.postBatch},
		{Method: "POST", Path: "/api/identify", Name: "identify", Key: auth.Write, AnyOrigin: true, MaxBody: httpd.SmallBody, HTTP: in.postIdentify},
		{Method: "POST", Path: "/api/alias", Name: "alias", Key: auth.Write, AnyOrigin: true, MaxBody: httpd.SmallBody, HTTP: in.postAlias},
	})
	if env.Store == nil {
		return in
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: CollectorSettingsPath, Name: "collector_settings", Key: auth.Collect, Node: httpd.LeaderNode, HTTP: in.getCollectorSettings},
		{Method: "GET", Path: "/api/sources", Name: "sources", Key: auth.Read, Node: httpd.ThisNode, HTTP: in.getSources},
	})
	env.HTTP.AddGauges(map[string]func() float64{"spoor_shared_user_ids": func() float64 { return float64(len(rules.SharedUsers())) }})
	env.OnErasure(in.refusals.clear)
	return in
}

// CommitLatency returns how long recent events took to become durable.
func (in *Intake) CommitLatency() time.Duration { return in.collector.CommitLatency() }

// Close commits the events that have reached the collector.
func (in *Intake) Close() { in.collector.Close() }

func (in *Intake) addMetrics() {
	set := in.env.HTTP.Metrics
	in.counters.accepted = set.NewCounter("spoor_events_accepted_total")
	in.counters.duplicates = set.NewCounter("spoor_events_duplicate_total")
	for i, kind := range event.RepairNames {
		in.counters.repaired[i] = set.NewCounter(fmt.Sprintf(`spoor_events_repaired_total{kind=%q}`, kind))
	}
	for name, n := range in.Governance.Counters() {
		set.NewGauge(name, func() float64 { return float64(n.Load()) })
	}
	in.env.HTTP.AddGauges(map[string]func() float64{
		"spoor_placeholder_ids_total": func() float64 { return float64(in.env.HTTP.Limits.Placeholders.Ignored()) },
		"spoor_collector_waiting":     func() float64 { return float64(in.collector.Stats().Waiting) },
		"spoor_log_entries_total":     func() float64 { return float64(in.collector.Stats().Entries) },
		"spoor_log_entry_rows_total":  func() float64 { return float64(in.collector.Stats().Rows) },
		"spoor_log_failures_total":    func() float64 { return float64(in.collector.Stats().Failed) },
	})
}

// Count counts the events of a request by their outcome.
func (in *Intake) Count(r *ingest.Result) {
	in.counters.accepted.Add(r.Accepted)
	in.counters.duplicates.Add(r.Duplicates)
	for i, n := range r.Repaired {
		if n > 0 {
			in.counters.repaired[i].Add(n)
		}
	}
	for i := range r.Rejected {
		in.CountRejected(r.Rejected[i].Code)
	}
}

// CountRejected counts one rejected event. Codes are constants of the program, so the map stays small.
func (in *Intake) CountRejected(code string) {
	c, ok := in.counters.rejected.Load(code)
	if !ok {
		c, _ = in.counters.rejected.LoadOrStore(code, in.env.HTTP.Metrics.GetOrCreateCounter(fmt.Sprintf(`spoor_events_rejected_total{code=%q}`,
			code)))
	}
	c.(*metrics.Counter).Inc()
}
