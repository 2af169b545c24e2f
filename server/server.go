// Package server is the HTTP server of a node. It stores events, runs queries, and serves the dashboard.
//
// On the path of an event it comes first: it checks the key (package auth), waits for capacity (package
// admission), reads and decompresses the body, and hands it to a collector (package ingest), which
// returns when the events are durable. On the path of a query it waits until this node has applied what
// the client has seen (package routing), and writes the result.
//
// routes.go lists the API. Each resource has a file of its own, with the interface that it needs from
// the rest of the node; Backend brings them together.
package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/access/members"
	"spoor/server/access/privacy"
	"spoor/server/analytics/alerts"
	"spoor/server/analytics/annotations"
	"spoor/server/analytics/boards"
	"spoor/server/analytics/features"
	"spoor/server/analytics/flags"
	"spoor/server/analytics/metrics"
	"spoor/server/analytics/reports"
	"spoor/server/core/admission"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/jobs"
	"spoor/server/core/routing"
	"spoor/server/delivery/destinations"
	"spoor/server/delivery/feed"
	"spoor/server/delivery/notify"
	"spoor/server/delivery/webhook"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/importer"
	"spoor/server/ingestion/imports"
	"spoor/server/ingestion/ingest"
	"spoor/server/ingestion/replay"
	"spoor/server/ingestion/topics"
)

// Server serves one Backend over HTTP.
type Server struct {
	back Backend
	opts Options
	log  *slog.Logger
	http *fasthttp.Server

	router    *router
	metrics   *serverMetrics
	admission *admission.Controller

	// Writing.
	decompressor    *ingest.Decompressor
	collector       *ingest.Collector
	identifyBatches sync.Pool // of *ingest.IdentifyBatch
	collectedCalls  sync.Pool // the same, for calls that a collector has checked
	unknownPaths    *unknownPaths
	visitors        visitors
	refusals        refusals
	arrivals        sync.Map // of *arrival, by source
	governance      *governance.Pipeline

	// Other nodes.
	membersAPI *routing.API
	forwarder  *routing.Forwarder
	freshness  *routing.Freshness

	// Resources with handlers in their own packages.
	erasures    *governance.ErasureAPI
	privacy     *privacy.API
	flags       *flags.Flags
	topics      *topics.Topics
	boards      *boards.API
	shared      sharedResults // of boards with a public link
	annotations *annotations.API
	features    *features.Features
	imports     *imports.API
	alerts      *alerts.Alerts
	reports     *reports.Reports
	live        *feed.Hub
	listeners   listeners // clients of live
	forwarding  *destinations.Destinations
	userMetrics *metrics.Metrics // those that users define
	remoteWrite *metrics.RemoteWriter
	replay      *replay.API
	jobs        *jobs.Jobs
	audit       *audit.Log // nil if there is none
	stopAudit   func()     // writes the last records

	// elsewhere answers what a collector cannot; nil for other servers, which have the resources above.
	elsewhere func(*fasthttp.RequestCtx) error

	rates    *auth.Limits
	members  *members.Members
	provider *members.Provider // where members can sign in, too; nil: none
	sessions auth.Sessions     // of browsers that signed in with a key at this node
	keysMu   sync.Mutex        // held while a key is created or revoked
	// savingQuery is held from reading a saved query until its next version is stored.
	savingQuery     sync.Mutex
	changingProject sync.Mutex // held while a project is created or deleted
	welcome         []string   // the response of GET / to programs, split where the server's address belongs

	ctx        context.Context // ends when Shutdown stops waiting
	cancel     context.CancelFunc
	accepting  context.Context // ends when Shutdown begins
	refuse     context.CancelFunc
	background sync.WaitGroup // streams of responses, refused connections, expiry of dead letters
	refusing   chan struct{}  // connections that are being refused

	forwardedMu     sync.RWMutex // read-locked while a request from another node is served
	refuseForwarded bool
}

// maxHeaderBytes is the limit for the request line and headers, and the memory of an idle connection.
const maxHeaderBytes = 16 << 10

// New returns a server for back. Call Serve to start it, and Shutdown in any case.
func New(back Backend, opts Options) *Server {
	s := newIntake(back, opts)
	s.addResources()
	s.connect(s.routeTable())
	s.stopAudit = s.startAudit()
	s.background.Go(func() { s.governance.ExpireLetters(s.ctx, s.checkLeads, s.opts.Now, s.opts.CommitTimeout) })
	s.background.Go(func() { s.alerts.Watch(s.ctx) })
	s.background.Go(func() { s.userMetrics.Run(s.ctx, s.opts.Now, s.log) })
	s.background.Go(func() { s.remoteWrite.Run(s.ctx) })
	s.background.Go(func() { s.forwarding.Watch(s.ctx) })
	s.background.Go(func() { s.reports.Watch(s.ctx) })
	s.background.Go(func() { s.imports.Expire(s.ctx) })
	s.background.Go(func() { s.flags.Run(s.ctx) })
	s.background.Go(func() { s.topics.Watch(s.ctx) })
	return s
}

// maxCollectedEventBytes is the largest event of a collector. With what it adds, it must fit into a message of Kafka, by default 1 MB.
const maxCollectedEventBytes = 512 << 10

// NewCollector returns a server that only takes events. Of back, it needs Events, Persons, Documents, Governance and Status. elsewhere
// answers requests of SDKs that are about more than events, such as the values of flags.
func NewCollector(back Backend, opts Options, elsewhere func(*fasthttp.RequestCtx) error) *Server {
	if opts.Limits == (event.Limits{}) {
		opts.Limits = event.DefaultLimits()
	}
	opts.Limits.EventBytes = min(opts.Limits.EventBytes, maxCollectedEventBytes)
	s := newIntake(back, opts)
	s.elsewhere = elsewhere
	s.connect(s.collectorRoutes())
	return s
}

// newIntake returns a server with what it needs to take events: keys, governance, admission and the collector.
func newIntake(back Backend, opts Options) *Server {
	opts.setDefaults()
	s := &Server{
		back:         back,
		opts:         opts,
		log:          opts.Logger,
		decompressor: ingest.NewDecompressor(),
		rates:        auth.NewLimits(auth.MaxBuckets),
		refusing:     make(chan struct{}, maxRefusing),
		stopAudit:    func() {},
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.accepting, s.refuse = context.WithCancel(s.ctx)
	if s.members = opts.Members; s.members == nil {
		s.members = members.New(back.Documents, members.Options{Random: opts.Random, Now: opts.Now, FieldPath: s.fieldPath})
	}
	opts.Keys.Attach(keyStore{back.Governance, s.members})

	s.governance = governance.NewPipeline(back.Governance, opts.Countries, opts.Lateness, opts.Logger)
	s.identifyBatches.New = func() any { return ingest.NewIdentifyBatch(opts.Limits, s.governance.GovernIdentify) }
	s.collectedCalls.New = func() any { return ingest.NewIdentifyBatch(opts.Limits, s.governance.GovernCollectedIdentify) }
	s.collector = ingest.NewCollector(back.Events, ingest.CollectorOptions{
		Limits:        opts.Limits,
		MaxEvents:     opts.MaxEvents,
		CommitTimeout: opts.CommitTimeout,
		Now:           opts.Now,
		Governor:      s.governance.Governor,
		LetterBounds:  s.governance.LetterBounds,
		Duplicates:    s.governance.Duplicates,
	})
	s.admission = admission.New(admission.Options{
		BodyBytes:     opts.BodyMemory,
		MaxInFlight:   opts.MaxInFlight,
		MaxQueries:    opts.MaxQueries,
		MaxExports:    maxExports,
		MaxWait:       opts.WaitTimeout,
		CommitLatency: s.collector.CommitLatency,
	})
	if s.opts.Cluster == nil {
		s.opts.Cluster = routing.SingleNode{
			Status:  s.singleNodeStatus,
			Applied: func() uint64 { return back.Status.Store().AppliedIndex },
		}
	}
	return s
}

// addResources adds everything besides taking events.
func (s *Server) addResources() {
	back, opts := s.back, s.opts
	s.jobs = opts.Jobs
	s.membersAPI = routing.NewAPI(opts.Cluster)
	s.welcome = strings.Split(welcomeFor(opts.Script), "ADDRESS")
	s.erasures = governance.NewErasureAPI(back.Erasure)
	s.replay = replay.New(back.Replay)
	s.boards = boards.New(back.Boards, opts.Random)
	s.annotations = annotations.New(back.Documents, opts.Random)
	s.features = features.New(back.Features)
	if opts.Provider != nil {
		s.provider = members.NewProvider(s.members, *opts.Provider)
	}
	sender := notify.NewSender(opts.Notify)
	s.alerts = alerts.New(back.Alerts, alerts.Options{
		Sender: sender, Dashboard: opts.DashboardURL, Log: opts.Logger, Now: opts.Now, Leads: s.checkLeads,
		OtherUses: func(channel string) []string { return s.reports.Uses(channel) },
	})
	s.reports = reports.New(back.Boards, reports.Options{
		Sender: sender, Dashboard: opts.DashboardURL, Log: opts.Logger, Now: opts.Now, Random: opts.Random,
		Leads: s.checkLeads, CatchUp: s.catchUp, Query: s.runForReport, Channel: s.alerts.Channel,
	})
	s.live = feed.NewHub(s.ctx, back.Feed, opts.Now, func(err error) { s.log.Warn("cannot read new events; retrying", "error", err) })
	s.userMetrics = metrics.New(back.Metrics)
	s.remoteWrite = s.userMetrics.NewRemoteWriter(metrics.RemoteOptions{
		Remote: opts.RemoteWrite, Project: opts.Project, Log: opts.Logger, Now: opts.Now, Leads: s.checkLeads, CatchUp: s.catchUp,
	})
	s.forwarding = destinations.New(back.Documents, back.Feed, destinations.Options{
		Client: webhook.NewClient(opts.Notify.AllowPrivate), Dial: webhook.NewDialer(opts.Notify.AllowPrivate).DialContext,
		PersonKey: s.personKey, Log: opts.Logger, Now: opts.Now, Leads: s.checkLeads,
	})
	s.privacy = s.newPrivacy()
	s.flags = s.newFlags()
	s.topics = topics.New(back.Documents, topics.Options{
		Dial: webhook.NewDialer(opts.Notify.AllowPrivate).DialContext, Log: opts.Logger, Leads: s.checkLeads,
		To: func(topic string) importer.Sender {
			return &importSink{server: s, sender: ingest.Sender{Key: "topic " + topic, Source: topic}}
		},
		Collected: func(topic string) topics.Collected {
			return &importSink{server: s, sender: ingest.Sender{Key: "topic " + topic}, isCollected: true}
		},
	})
	s.jobs.Watch(s.compactions)
	s.audit = s.newAuditLog()
	s.imports = s.newImports()
}

// connect prepares the server for the requests of some routes.
func (s *Server) connect(table []route) {
	s.metrics = newMetrics(s)
	s.unknownPaths = newUnknownPaths(s.metrics.set, s.opts.Compat.Names())
	s.freshness = routing.NewFreshness(s.opts.Cluster, s.opts.WaitTimeout)
	s.forwarder = routing.NewForwarder(s.opts.Cluster, s.opts.WaitTimeout, s.opts.CommitTimeout+s.opts.WaitTimeout,
		s.metrics.set)
	s.router = newRouter(s, table)
	s.http = s.newHTTPServer()
}

// Members returns the members of the server.
func (s *Server) Members() *members.Members { return s.members }

func (s *Server) newHTTPServer() *fasthttp.Server {
	return &fasthttp.Server{
		Handler:                      s.handle,
		ErrorHandler:                 s.protocolError,
		HeaderReceived:               s.headerReceived,
		ExpectHandler:                s.expect,
		Logger:                       discardLogger{},
		Concurrency:                  s.opts.MaxConns + connSlack,
		ReadBufferSize:               maxHeaderBytes,
		ReadTimeout:                  s.opts.HeaderTimeout,
		WriteTimeout:                 s.opts.WriteTimeout,
		IdleTimeout:                  s.opts.IdleTimeout,
		MaxRequestBodySize:           s.opts.MaxBodyBytes,
		StreamRequestBody:            true,
		DisablePreParseMultipartForm: true,
		SecureErrorLogMessage:        true,
		NoDefaultServerHeader:        true,
		NoDefaultContentType:         true,
		CloseOnShutdown:              true,
		LazyRequestTime:              true,
		TCPKeepalive:                 true,
		MaxIdleWorkerDuration:        10 * time.Second,
		KeepHijackedConns:            true, // see getLiveEvents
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
		s.respondError(ctx, ErrNotLeader)
		return
	}
	if string(ctx.URI().PathOriginal()) == auditRecordsPath {
		if err := s.receiveRecords(ctx); err != nil {
			s.respondError(ctx, err)
		}
		return
	}
	s.handle(ctx)
}

// Shutdown stops accepting requests and lets running ones finish. When ctx ends, it stops queries and
// exports. Events that have reached the collector are always committed.
func (s *Server) Shutdown(ctx context.Context) error {
	stop := context.AfterFunc(ctx, s.cancel)
	defer stop()
	s.refuse()
	s.listeners.close()
	err := s.http.ShutdownWithContext(ctx)
	if errors.Is(err, net.ErrClosed) {
		err = nil
	}
	s.cancel()
	s.forwardedMu.Lock() // waits for Handle
	s.refuseForwarded = true
	s.forwardedMu.Unlock()
	s.stopAudit() // after the last request
	s.collector.Close()
	s.background.Wait()
	if s.live != nil {
		s.live.Wait()
	}
	s.decompressor.Close()
	if err != nil {
		return fmt.Errorf("shut down: %w", err)
	}
	return nil
}
