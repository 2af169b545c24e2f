package server

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/server/core/routing"
	"spoor/server/ingestion/ingest"
)

// serverMetrics are the metrics of one server. api.DocumentedMetrics describes them.
type serverMetrics struct {
	set          *metrics.Set
	accepted     *metrics.Counter
	duplicates   *metrics.Counter
	rejected     sync.Map // error code -> *metrics.Counter
	repaired     [len(event.RepairNames)]*metrics.Counter
	badRequests  *metrics.Counter
	connsRefused *metrics.Counter
	// failedHandshakes counts clients without the right protocol, version or trust in the certificate.
	failedHandshakes *metrics.Counter
	queries          *metrics.Counter
	limited          *metrics.Counter // requests beyond the rate of their key
}

// routeMetrics are the metrics of one route.
type routeMetrics struct {
	name    string
	classes [6]*metrics.Counter // by the first digit of the status
	latency *metrics.PrometheusHistogram
}

// latencyBounds are the buckets of the latency histograms, in seconds.
var latencyBounds = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}

func newMetrics(s *Server) *serverMetrics {
	set := metrics.NewSet()
	m := &serverMetrics{
		set:          set,
		accepted:     set.NewCounter("spoor_events_accepted_total"),
		duplicates:   set.NewCounter("spoor_events_duplicate_total"),
		badRequests:  set.NewCounter("spoor_http_bad_requests_total"),
		connsRefused: set.NewCounter("spoor_http_connections_refused_total"),

		failedHandshakes: set.NewCounter("spoor_tls_failed_handshakes_total"),

		queries: set.NewCounter("spoor_queries_total"),
		limited: set.NewCounter("spoor_http_rate_limited_total"),
	}
	for i, kind := range event.RepairNames {
		m.repaired[i] = set.NewCounter(fmt.Sprintf(`spoor_events_repaired_total{kind=%q}`, kind))
	}
	for _, gauges := range []map[string]func() float64{
		s.requestGauges(), s.storeGauges(), s.archiveGauges(), s.auditGauges(),
		routing.Gauges(s.opts.Cluster), s.opts.Gauges,
	} {
		for name, value := range gauges {
			set.NewGauge(name, value)
		}
	}
	for use, certificate := range s.opts.Certificates {
		set.NewGauge(fmt.Sprintf("spoor_certificate_expiry_timestamp_seconds{use=%q}", use), certificate.Expiry)
	}
	for name, n := range s.governance.Counters() {
		set.NewGauge(name, func() float64 { return float64(n.Load()) })
	}
	return m
}

func (s *Server) requestGauges() map[string]func() float64 {
	return map[string]func() float64{
		"spoor_placeholder_ids_total":  func() float64 { return float64(s.opts.Limits.Placeholders.Ignored()) },
		"spoor_shared_user_ids":        func() float64 { return float64(len(s.back.Persons.SharedUsers())) },
		"spoor_live_clients":           func() float64 { return float64(s.listeners.count()) },
		"spoor_body_bytes":             func() float64 { return float64(s.admission.Stats().BodyBytes) },
		"spoor_body_bytes_limit":       func() float64 { return float64(s.opts.BodyMemory) },
		"spoor_log_room_bytes":         func() float64 { return float64(s.admission.Stats().LogBytes) },
		"spoor_requests_waiting":       func() float64 { return float64(s.admission.Stats().Waiting) },
		"spoor_http_overloaded_total":  func() float64 { return float64(s.admission.Stats().Overloaded) },
		"spoor_queries_running":        func() float64 { return float64(s.admission.Stats().Queries) },
		"spoor_queries_waiting":        func() float64 { return float64(s.admission.Stats().QueriesWaiting) },
		"spoor_queries_refused_total":  func() float64 { return float64(s.admission.Stats().QueriesRefused) },
		"spoor_exports_running":        func() float64 { return float64(s.admission.Stats().Exports) },
		"spoor_http_connections":       func() float64 { return float64(s.http.GetOpenConnectionsCount()) },
		"spoor_http_connections_limit": func() float64 { return float64(s.opts.MaxConns) },
		"spoor_collector_waiting":      func() float64 { return float64(s.collector.Stats().Waiting) },
		"spoor_log_entries_total":      func() float64 { return float64(s.collector.Stats().Entries) },
		"spoor_log_entry_rows_total":   func() float64 { return float64(s.collector.Stats().Rows) },
		"spoor_log_failures_total":     func() float64 { return float64(s.collector.Stats().Failed) },
	}
}

func (s *Server) auditGauges() map[string]func() float64 {
	if s.audit == nil {
		return nil
	}
	return map[string]func() float64{
		"spoor_audit_waiting": func() float64 { return float64(s.audit.Waiting()) },
		"spoor_audit_copy_lag": func() float64 {
			behind, _ := s.audit.Lag()
			return float64(behind)
		},
		"spoor_audit_copy_missed_total": func() float64 {
			_, missed := s.audit.Lag()
			return float64(missed)
		},
	}
}

func (s *Server) storeGauges() map[string]func() float64 {
	status := s.back.Status
	letters := s.back.Governance.Letters
	return map[string]func() float64{
		"spoor_ready":             func() float64 { return gaugeOf(status.Ready() == nil) },
		"spoor_applied_index":     func() float64 { return float64(status.Store().AppliedIndex) },
		"spoor_durable_index":     func() float64 { return float64(status.Store().DurableIndex) },
		"spoor_commit_index":      func() float64 { return float64(status.Cluster().Commit) },
		"spoor_cluster_term":      func() float64 { return float64(status.Cluster().Term) },
		"spoor_cluster_members":   func() float64 { return float64(len(status.Cluster().Members)) },
		"spoor_dead_letters":      func() float64 { n, _, _ := letters().Len(); return float64(n) },
		"spoor_dead_letter_bytes": func() float64 { _, bytes, _ := letters().Len(); return float64(bytes) },
	}
}

// archiveGauges are the metrics of the Parquet archive and of segments in object storage.
func (s *Server) archiveGauges() map[string]func() float64 {
	archive := s.opts.Archive
	if archive == nil {
		return nil
	}
	gauges := map[string]func() float64{
		"spoor_raw_files":       func() float64 { return float64(archive.Status().Files) },
		"spoor_raw_events":      func() float64 { return float64(archive.Status().Events) },
		"spoor_raw_bytes":       func() float64 { return float64(archive.Status().Bytes) },
		"spoor_raw_failures":    func() float64 { return float64(archive.Status().Failures) },
		"spoor_raw_lag_seconds": func() float64 { return archive.Status().Lag },
		"spoor_raw_erasing":     func() float64 { return gaugeOf(archive.Status().Pending) },
	}
	cached := &cachedOffloadStatus{read: s.back.Storage.Cold}
	offload := func(value func(engine.OffloadStatus) float64) func() float64 {
		return func() float64 { return value(cached.get()) }
	}
	maps.Copy(gauges, map[string]func() float64{
		"spoor_cold_files":                 offload(func(c engine.OffloadStatus) float64 { return float64(c.Files) }),
		"spoor_cold_bytes":                 offload(func(c engine.OffloadStatus) float64 { return float64(c.Bytes) }),
		"spoor_cold_stub_bytes":            offload(func(c engine.OffloadStatus) float64 { return float64(c.StubBytes) }),
		"spoor_cold_erasing_files":         offload(func(c engine.OffloadStatus) float64 { return float64(c.Waiting) }),
		"spoor_cold_failed_rounds":         offload(func(c engine.OffloadStatus) float64 { return float64(c.FailedRounds) }),
		"spoor_cold_away":                  offload(func(c engine.OffloadStatus) float64 { return gaugeOf(c.Away != "") }),
		"spoor_cold_cache_bytes":           offload(func(c engine.OffloadStatus) float64 { return float64(c.CacheBytes) }),
		"spoor_cold_cache_hits_total":      offload(func(c engine.OffloadStatus) float64 { return float64(c.Hits) }),
		"spoor_cold_cache_misses_total":    offload(func(c engine.OffloadStatus) float64 { return float64(c.Misses) }),
		"spoor_cold_read_bytes_total":      offload(func(c engine.OffloadStatus) float64 { return float64(c.ReadBytes) }),
		"spoor_cold_written_bytes_total":   offload(func(c engine.OffloadStatus) float64 { return float64(c.WriteBytes) }),
		"spoor_cold_requests_total":        offload(func(c engine.OffloadStatus) float64 { return float64(c.Requests) }),
		"spoor_cold_request_errors_total":  offload(func(c engine.OffloadStatus) float64 { return float64(c.Failures) }),
		"spoor_cold_request_seconds_total": offload(func(c engine.OffloadStatus) float64 { return c.RequestTime.Seconds() }),
	})
	return gauges
}

// cachedOffloadStatus reads the status once for all gauges of a scrape.
type cachedOffloadStatus struct {
	read func() engine.OffloadStatus

	mu     sync.Mutex
	at     time.Time
	status engine.OffloadStatus
}

func (c *cachedOffloadStatus) get() engine.OffloadStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) > time.Second {
		c.status = c.read()
		c.at = time.Now()
	}
	return c.status
}

func gaugeOf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (m *serverMetrics) route(name string) *routeMetrics {
	r := &routeMetrics{name: name}
	for i := range r.classes {
		r.classes[i] = m.set.NewCounter(fmt.Sprintf(`spoor_http_requests_total{route=%q,status="%dxx"}`, name, i))
	}
	r.latency = m.set.NewPrometheusHistogramExt(fmt.Sprintf(`spoor_http_request_seconds{route=%q}`, name),
		latencyBounds)
	return r
}

func (r *routeMetrics) done(status int, took time.Duration) {
	r.classes[min(status/100, len(r.classes)-1)].Inc()
	r.latency.Update(took.Seconds())
}

// events counts the events of a request by their outcome.
func (m *serverMetrics) events(r *ingest.Result) {
	m.accepted.Add(r.Accepted)
	m.duplicates.Add(r.Duplicates)
	for i, n := range r.Repaired {
		if n > 0 {
			m.repaired[i].Add(n)
		}
	}
	for i := range r.Rejected {
		m.rejectedEvent(r.Rejected[i].Code)
	}
}

// rejectedEvent counts one rejected event. Codes are constants of the program, so the map stays small.
func (m *serverMetrics) rejectedEvent(code string) {
	c, ok := m.rejected.Load(code)
	if !ok {
		c, _ = m.rejected.LoadOrStore(code, m.set.GetOrCreateCounter(fmt.Sprintf(`spoor_events_rejected_total{code=%q}`,
			code)))
	}
	c.(*metrics.Counter).Inc()
}

// getMetrics writes all metrics in the text format of Prometheus.
func (s *Server) getMetrics(ctx *fasthttp.RequestCtx, _ target) error {
	var out bytes.Buffer
	s.metrics.set.WritePrometheus(&out)
	if s.elsewhere == nil {
		s.alerts.WriteMetrics(&out)
		s.forwarding.WriteMetrics(&out)
		s.remoteWrite.WriteMetrics(&out)
	}
	metrics.WriteProcessMetrics(&out)
	ctx.Response.Header.SetContentType("text/plain; version=0.0.4; charset=utf-8")
	ctx.Response.SetBodyRaw(out.Bytes())
	return nil
}

// getBusinessMetrics writes the metrics that users define, in the text format of Prometheus.
func (s *Server) getBusinessMetrics(ctx *fasthttp.RequestCtx, _ target) error {
	return s.withQuerySlot(ctx, func(work context.Context) error {
		var out bytes.Buffer
		s.userMetrics.WritePrometheus(work, &out, s.opts.Now())
		ctx.Response.Header.SetContentType("text/plain; version=0.0.4; charset=utf-8")
		ctx.Response.SetBodyRaw(out.Bytes())
		return nil
	})
}

// logRequest writes the access log. It never contains bodies, queries or keys.
func (s *Server) logRequest(ctx *fasthttp.RequestCtx, route string, took time.Duration) {
	if !s.log.Enabled(s.ctx, slog.LevelDebug) {
		return
	}
	s.log.Debug("request", "method", string(ctx.Method()), "route", route, "status", ctx.Response.StatusCode(),
		"bytes_in", ctx.Request.Header.ContentLength(), "took_ms", float64(took.Microseconds())/1000, "from",
		ctx.RemoteAddr().String())
}
