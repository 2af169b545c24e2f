package httpd

import (
	"fmt"
	"io"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"spoor/engine/query/budget"
	"spoor/server/core/api"
)

// serverMetrics count requests. docs/reference/metrics.md describes them.
type serverMetrics struct {
	set          *metrics.Set
	badRequests  *metrics.Counter
	connsRefused *metrics.Counter
	// failedHandshakes counts clients without the right protocol, version or trust in the certificate.
	failedHandshakes *metrics.Counter
	queries          *metrics.Counter
	limited          *metrics.Counter // requests beyond the rate of their key

	unknown   *routeMetrics            // of paths that do not exist
	protocols map[string]*routeMetrics // by name
}

func newMetrics(set *metrics.Set) *serverMetrics {
	m := &serverMetrics{
		set:              set,
		badRequests:      set.NewCounter("spoor_http_bad_requests_total"),
		connsRefused:     set.NewCounter("spoor_http_connections_refused_total"),
		failedHandshakes: set.NewCounter("spoor_tls_failed_handshakes_total"),
		queries:          set.NewCounter("spoor_queries_total"),
		limited:          set.NewCounter("spoor_http_rate_limited_total"),
		protocols:        map[string]*routeMetrics{},
	}
	m.unknown = m.route("none")
	return m
}

// AddGauges adds metrics by name. Only the constructors of features may call it.
func (s *Server) AddGauges(gauges map[string]func() float64) {
	for name, value := range gauges {
		s.Metrics.NewGauge(name, value)
	}
}

// AddMetrics adds a function that writes metrics with changing labels, in the text format of Prometheus.
func (s *Server) AddMetrics(write func(io.Writer)) { s.Metrics.RegisterMetricsWriter(write) }

// MetricsType is the content type of the text format of Prometheus.
const MetricsType = "text/plain; version=0.0.4; charset=utf-8"

func (s *Server) getMetrics(ctx *fasthttp.RequestCtx, _ Target) error {
	s.Metrics.WritePrometheus(ctx)
	metrics.WriteProcessMetrics(ctx)
	ctx.SetContentType(MetricsType)
	return nil
}

// routeMetrics are the metrics of one route.
type routeMetrics struct {
	name    string
	classes [6]*metrics.Counter // by the first digit of the status
	latency *metrics.PrometheusHistogram
}

// latencyBounds are the buckets of the latency histograms, in seconds.
var latencyBounds = []float64{.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}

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

func (s *Server) requestGauges() map[string]func() float64 {
	return map[string]func() float64{
		"spoor_ready":                  func() float64 { return api.GaugeOf(s.Ready() == nil) },
		"spoor_live_clients":           func() float64 { return float64(s.listeners.count.Load()) },
		"spoor_body_bytes":             func() float64 { return float64(s.Admission.Stats().BodyBytes) },
		"spoor_body_bytes_limit":       func() float64 { return float64(s.BodyMemory) },
		"spoor_log_room_bytes":         func() float64 { return float64(s.Admission.Stats().LogBytes) },
		"spoor_requests_waiting":       func() float64 { return float64(s.Admission.Stats().Waiting) },
		"spoor_http_overloaded_total":  func() float64 { return float64(s.Admission.Stats().Overloaded) },
		"spoor_queries_running":        func() float64 { return float64(s.Admission.Stats().Queries) },
		"spoor_queries_waiting":        func() float64 { return float64(s.Admission.Stats().QueriesWaiting) },
		"spoor_queries_refused_total":  func() float64 { return float64(s.Admission.Stats().QueriesRefused) },
		"spoor_clients_paused":         func() float64 { return float64(s.Admission.Stats().PausedClients) },
		"spoor_client_pauses_total":    func() float64 { return float64(s.Admission.Stats().Pauses) },
		"spoor_exports_running":        func() float64 { return float64(s.Admission.Stats().Exports) },
		"spoor_http_connections":       func() float64 { return float64(s.http.GetOpenConnectionsCount()) },
		"spoor_http_connections_limit": func() float64 { return float64(s.MaxConns) },
	}
}

func (s *Server) auditGauges() map[string]func() float64 {
	if s.Audit == nil {
		return nil
	}
	return map[string]func() float64{
		"spoor_audit_waiting": func() float64 { return float64(s.Audit.Waiting()) },
		"spoor_audit_copy_lag": func() float64 {
			behind, _ := s.Audit.Lag()
			return float64(behind)
		},
		"spoor_audit_copy_missed_total": func() float64 {
			_, missed := s.Audit.Lag()
			return float64(missed)
		},
	}
}

func memoryGauges(pool *budget.Pool) map[string]func() float64 {
	if pool == nil {
		return nil
	}
	return map[string]func() float64{
		"spoor_query_memory_bytes":         func() float64 { return float64(pool.Stats().Used) },
		"spoor_query_memory_limit_bytes":   func() float64 { return float64(pool.Stats().Size) },
		"spoor_query_memory_refused_total": func() float64 { return float64(pool.Stats().Refused) },
		"spoor_query_memory_evicted_total": func() float64 { return float64(pool.Stats().Evicted) },
	}
}
