// Package httpd is the HTTP core of a server: connections, routing, authentication, admission, audit records and errors. It knows
// no feature; features add their routes.
//
// On the path of an event it checks the key (package auth), waits for capacity (package admission), and reads and decompresses
// the body. In a cluster, it forwards writes to the leader, and lets reads wait until this node has applied what the client has
// seen (package routing).
package httpd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/engine/query/budget"
	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/httpd/decompress"
	"spoor/server/core/routing"
)

// Options configure a Server. There are no defaults; see server.Options for their meaning.
type Options struct {
	Log     *slog.Logger
	Keys    *auth.Keyring
	Project string
	Cluster routing.Cluster
	Ready   func() error // nil as soon as the node serves reads and writes
	// CheckWrites returns an error while writes are stalled, for /readyz; other routes are still served. It may be nil.
	CheckWrites func() error

	TLS            *tls.Config
	TrustedProxies []netip.Prefix
	ProxyHeader    string // the header that they write; "" if it is not known
	UserHeader     string
	DashboardURL   string

	Limits        event.Limits
	MaxBodyBytes  int
	BodyMemory    int64
	MaxInFlight   int
	MaxConns      int
	MaxQueries    int
	QueryMemory   *budget.Pool // also holds large responses; nil without queries
	Breaker       *admission.Breaker
	CommitLatency func() time.Duration // of recent events, for admission

	HeaderTimeout, BodyTimeout, WriteTimeout, IdleTimeout time.Duration
	QueryTimeout, WaitTimeout, CommitTimeout              time.Duration

	Now     func() time.Time
	Elapsed func() time.Duration
}

// Server takes HTTP requests and hands those that may proceed to the handlers of their routes. Its exported fields must not change
// after Serve was called.
type Server struct {
	Options
	Admission *admission.Controller
	Metrics   *metrics.Set

	Sessions Sessions
	Audit    *audit.Log // nil if there is none
	// Divert may serve a request before this server looks at it, and reports whether it has. Optional.
	Divert func(ctx *fasthttp.RequestCtx) bool
	// OnRefusedWrite is told why a request with events was refused, with the strings that may be its key. Optional.
	OnRefusedWrite func(ctx *fasthttp.RequestCtx, err error, candidates [][]byte)

	http         *fasthttp.Server
	router       router
	routes       []Route
	protocols    Protocols
	metrics      *serverMetrics
	rates        *auth.Limits
	decompressor *decompress.Decompressor
	forwarder    *routing.Forwarder
	freshness    *routing.Freshness
	listeners    listeners
	watches      watches
	dashboard    *url.URL      // of the default project; empty without DashboardURL
	refusing     chan struct{} // connections that are being refused

	ctx        context.Context // ends when Shutdown stops waiting
	cancel     context.CancelFunc
	accepting  context.Context // ends when Shutdown begins
	refuse     context.CancelFunc
	background sync.WaitGroup // work that outlives its handler

	forwardedMu     sync.RWMutex // read-locked while a request from another node is served
	refuseForwarded bool
}

// maxExports is how many downloads run at once.
const maxExports = 8

// New returns a server whose only routes are /healthz, /readyz and /metrics. Call Shutdown and Close in any case.
func New(opts Options) *Server {
	var onWrite func()
	if opts.QueryMemory != nil {
		onWrite = opts.QueryMemory.Writing
	}
	s := &Server{
		Options:      opts,
		Metrics:      metrics.NewSet(),
		Sessions:     noSessions{},
		router:       router{exact: map[string]*pathRoutes{}},
		rates:        auth.NewLimits(auth.MaxBuckets),
		decompressor: decompress.NewDecompressor(),
		freshness:    routing.NewFreshness(opts.Cluster, opts.WaitTimeout),
		refusing:     make(chan struct{}, maxRefusing),
		Admission: admission.New(admission.Options{
			BodyBytes: opts.BodyMemory, MaxInFlight: opts.MaxInFlight, MaxQueries: opts.MaxQueries, MaxExports: maxExports,
			MaxWait: opts.WaitTimeout, MaxQueryWait: opts.QueryTimeout * 2 / 3, CommitLatency: opts.CommitLatency, OnWrite: onWrite,
			Breaker: opts.Breaker,
		}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.accepting, s.refuse = context.WithCancel(s.ctx)
	s.Go(func() { s.watches.run(s.ctx) })
	s.dashboard = rootOf(opts.DashboardURL, opts.Project)
	s.metrics = newMetrics(s.Metrics)
	s.forwarder = routing.NewForwarder(opts.Cluster, opts.WaitTimeout, opts.CommitTimeout+opts.WaitTimeout, s.Metrics)
	s.http = s.newHTTPServer()
	s.AddGauges(s.requestGauges())
	s.AddGauges(memoryGauges(opts.QueryMemory))
	s.AddGauges(routing.Gauges(opts.Cluster))
	s.Add([]Route{
		{Method: "GET", Path: "/metrics", Name: "metrics", Key: auth.Read, Node: ThisNode, BeforeReady: true, HTTP: s.getMetrics},
		{Method: "GET", Path: "/healthz", Name: "health", Key: auth.Open, HTTP: s.getHealth},
		{Method: "GET", Path: "/readyz", Name: "ready", Key: auth.Open, HTTP: s.getReady},
	})
	return s
}

// UseAudit lets the server record requests in a log.
func (s *Server) UseAudit(log *audit.Log) {
	s.Audit = log
	s.AddGauges(s.auditGauges())
}

// Context returns a context that ends when Shutdown stops waiting for requests.
func (s *Server) Context() context.Context { return s.ctx }

// Accepting returns a context that ends when Shutdown begins.
func (s *Server) Accepting() context.Context { return s.accepting }

// Go runs work that outlives the handler that starts it. It must end with Context; Close waits for it.
func (s *Server) Go(work func()) { s.background.Go(work) }

// maxHeaderBytes is the limit for the request line and headers, and the memory of an idle connection.
const maxHeaderBytes = 16 << 10

func (s *Server) newHTTPServer() *fasthttp.Server {
	return &fasthttp.Server{
		Handler:                      s.handle,
		ErrorHandler:                 s.protocolError,
		HeaderReceived:               s.headerReceived,
		ExpectHandler:                s.expect,
		Logger:                       discardLogger{},
		Concurrency:                  s.MaxConns + connSlack,
		ReadBufferSize:               maxHeaderBytes,
		ReadTimeout:                  s.HeaderTimeout,
		WriteTimeout:                 s.WriteTimeout,
		IdleTimeout:                  s.IdleTimeout,
		MaxRequestBodySize:           s.MaxBodyBytes,
		StreamRequestBody:            true,
		DisablePreParseMultipartForm: true,
		SecureErrorLogMessage:        true,
		NoDefaultServerHeader:        true,
		NoDefaultContentType:         true,
		CloseOnShutdown:              true,
		LazyRequestTime:              true,
		TCPKeepalive:                 true,
		MaxIdleWorkerDuration:        10 * time.Second,
		KeepHijackedConns:            true, // see Listen
	}
}

// discardLogger drops the messages of fasthttp about broken connections. The metrics count them.
type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}

// Serve serves the connections of ln until Shutdown.
func (s *Server) Serve(ln net.Listener) error {
	// fasthttp closes the listener at shutdown, but does not know it if Shutdown came first.
	stop := context.AfterFunc(s.ctx, func() { _ = ln.Close() })
	defer stop()
	if err := s.http.Serve(&limitedListener{ln, s}); err != nil {
		return fmt.Errorf("serve %s: %w", ln.Addr(), err)
	}
	return nil
}

// Handle serves a request that another node has forwarded. Shutdown waits for it. After Shutdown, the
// other node learns that it has to find another leader.
func (s *Server) Handle(ctx *fasthttp.RequestCtx) {
	s.forwardedMu.RLock()
	defer s.forwardedMu.RUnlock()
	if s.refuseForwarded {
		s.RespondError(ctx, api.ErrNotLeader)
		return
	}
	if string(ctx.URI().PathOriginal()) == auditRecordsPath {
		if err := s.receiveRecords(ctx); err != nil {
			s.RespondError(ctx, err)
		}
		return
	}
	s.handle(ctx)
}

// Shutdown stops accepting requests and lets running ones finish. When ctx ends, it stops queries and downloads.
func (s *Server) Shutdown(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.cancel)
	defer stop()
	s.refuse()
	s.listeners.wait()
	err := s.http.ShutdownWithContext(ctx)
	s.cancel()
	s.forwardedMu.Lock() // waits for Handle
	s.refuseForwarded = true
	s.forwardedMu.Unlock()
	if err != nil && !errors.Is(err, net.ErrClosed) {
		return fmt.Errorf("shut down: %w", err)
	}
	return nil
}

// Close waits for the work of Go, and releases memory. Call it after Shutdown.
func (s *Server) Close() {
	s.background.Wait()
	s.decompressor.Close()
}

func (s *Server) getHealth(ctx *fasthttp.RequestCtx, _ Target) error {
	Respond(ctx, []byte(`{"status":"ok"}`))
	return nil
}

func (s *Server) getReady(ctx *fasthttp.RequestCtx, _ Target) error {
	if err := s.CheckReady(); err != nil {
		return err
	}
	if s.CheckWrites != nil {
		if err := s.CheckWrites(); err != nil {
			return api.Fail(fasthttp.StatusServiceUnavailable, api.CodeNotReady, "this node is not ready: %s", err)
		}
	}
	Respond(ctx, []byte(`{"status":"ready"}`))
	return nil
}

// CheckReady returns the response of a node that is still starting, or nil.
func (s *Server) CheckReady() error {
	if err := s.Ready(); err != nil {
		return api.Fail(fasthttp.StatusServiceUnavailable, api.CodeNotReady, "this node is not ready yet: %.200s", err)
	}
	return nil
}
