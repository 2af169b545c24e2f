// Package server assembles the product for one project: an HTTP core, and the features on top of it.
//
// The folders below it are:
//
//	core        what features are built on: HTTP, keys, the log, documents, background tasks. It knows no feature.
//	ingestion   how events get in: our API, other products' SDKs, files, topics, and the rules that apply to them
//	analytics   what users ask: queries, SQL, boards, alerts, reports, metrics, flags, profiles
//	delivery    how events and messages get out: exports, live events, destinations, channels
//	access      who may do what, and what must be forgotten: members, keys, projects, deletions, privacy requests
//	archive     Parquet files and Iceberg tables in object storage
//	operations  what operators need
//	node        a process: the engine, Raft and a server for each project
//
// features.go is the one place that lists the features.
package server

import (
	"context"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster/membership"
	"spoor/engine"
	"spoor/server/access/members"
	"spoor/server/analytics/sqlapi"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/routing"
	"spoor/server/core/store"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/intake"
)

// Server starts and stops the HTTP core and the features of one project.
type Server struct {
	*httpd.Server
	Members *members.Members
	SQL     *sqlapi.API // nil in a collector

	env       *platform.Env
	intake    *intake.Intake
	stopAudit func() // writes the last records
}

// New returns the server of a store. Call Serve to start it, and Shutdown in any case.
func New(s *store.Store, opts Options) *Server {
	opts.setDefaults()
	if opts.Cluster == nil {
		opts.Cluster = singleNode(s.Log.Cluster, s.DB.AppliedIndex)
	}
	srv := newServer(s.Documents, s.Log.Ready, &opts)
	srv.CheckWrites = s.CheckWrites
	leader := leader{opts.Cluster, s.Log}
	srv.env.Store = s
	srv.env.Tasks = tasks.NewRunner(opts.Logger, leader)
	srv.addFeatures(&opts)
	if opts.Audit != nil {
		srv.startAudit(*opts.Audit, leader)
	}
	srv.env.Tasks.Start(srv.Context())
	return srv
}

// Collector is what a collector has instead of a store.
type Collector struct {
	Log      intake.Log
	Settings *docstore.Store // those of a server
	Ready    func() error    // nil as soon as there are settings
	// Elsewhere answers requests of SDKs that are about more than events, such as the values of flags.
	Elsewhere func(*fasthttp.RequestCtx) error
}

// maxCollectedEventBytes is the largest event of a collector. With what it adds, it must fit into a message of Kafka, by default 1 MB.
const maxCollectedEventBytes = 512 << 10

// NewCollector returns a server that only takes events.
func NewCollector(c Collector, opts Options) *Server {
	opts.setDefaults()
	opts.Limits.EventBytes = min(opts.Limits.EventBytes, maxCollectedEventBytes)
	opts.Cluster = singleNode(func() store.ClusterStatus { return store.ClusterStatus{} }, func() uint64 { return 0 })
	srv := newServer(c.Settings, c.Ready, &opts)
	srv.env.Tasks = tasks.NewRunner(opts.Logger, nil)
	srv.addCollectorFeatures(c, &opts)
	return srv
}

func newServer(documents *docstore.Store, ready func() error, o *Options) *Server {
	s := &Server{Members: o.Members, stopAudit: func() {}}
	if s.Members == nil {
		s.Members = members.New(documents, members.Options{Random: o.Random, Now: o.Now})
	}
	s.Server = httpd.New(httpd.Options{
		Log: o.Logger, Keys: o.Keys, Project: o.Project, Cluster: o.Cluster, Ready: ready,
		TLS: o.TLS, TrustedProxies: o.TrustedProxies, ProxyHeader: o.ProxyHeader, UserHeader: o.UserHeader, DashboardURL: o.DashboardURL,
		Limits: o.Limits, MaxBodyBytes: o.MaxBodyBytes, BodyMemory: o.BodyMemory, MaxInFlight: o.MaxInFlight, MaxConns: o.MaxConns, MaxQueries: o.MaxQueries,
		QueryMemory: o.QueryMemory, Breaker: o.Breaker,
		HeaderTimeout: o.HeaderTimeout, BodyTimeout: o.BodyTimeout, WriteTimeout: o.WriteTimeout, IdleTimeout: o.IdleTimeout,
		QueryTimeout: o.QueryTimeout, WaitTimeout: o.WaitTimeout, CommitTimeout: o.CommitTimeout,
		Now: o.Now, Elapsed: o.Elapsed, CommitLatency: func() time.Duration { return s.intake.CommitLatency() },
	})
	s.AddGauges(o.Gauges)
	for use, certificate := range o.Certificates {
		s.Metrics.NewGauge(fmt.Sprintf("spoor_certificate_expiry_timestamp_seconds{use=%q}", use), certificate.Expiry)
	}
	s.env = &platform.Env{
		HTTP: s.Server, Documents: documents, Jobs: o.Jobs, Log: o.Logger, Now: o.Now, Random: o.Random, Project: o.Project, DashboardURL: o.DashboardURL,
	}
	return s
}

// startAudit starts writing records. That outlasts the other tasks, so that it has the records of the last requests.
func (s *Server) startAudit(opts audit.Options, l leader) {
	opts.Log, opts.Now, opts.Random = s.env.Log, s.env.Now, s.env.Random
	opts.Node, opts.Members, opts.Send = l.log.Cluster().Node, s.Members.Names, s.SendRecords
	opts.Leads = l.leads
	s.UseAudit(audit.New(s.env.Store, s.env.Documents, opts))
	writing := tasks.NewRunner(s.env.Log, nil)
	writing.Go(s.Audit.Run)
	writing.Start(context.Background())
	s.stopAudit = writing.Stop
}

// Shutdown stops accepting requests and lets running ones finish. When ctx ends, it stops queries and exports. Events that have
// reached the collector are always committed.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.Server.Shutdown(ctx)
	s.stopAudit()
	s.intake.Close()
	s.env.Tasks.Stop()
	s.Server.Close()
	return err
}

// leader implements tasks.Leader.
type leader struct {
	cluster routing.Cluster
	log     store.Log
}

// leads returns nil while this node decides on writes.
func (l leader) leads() error {
	if !l.cluster.IsLeader() {
		return api.ErrNotLeader
	}
	return l.log.Ready()
}

func (l leader) Term() (uint64, error) {
	if err := l.leads(); err != nil {
		return 0, err
	}
	return l.log.Cluster().Term, nil
}

func (l leader) CatchUp(ctx context.Context) error { return routing.CatchUp(ctx, l.cluster) }

// singleNode returns a cluster that consists of this node.
func singleNode(status func() store.ClusterStatus, applied func() uint64) routing.Cluster {
	describe := func() membership.Status {
		c := status()
		self := membership.NodeStatus{ID: c.Node, Voter: true, State: membership.StateLeader, Applied: applied(), Silent: new(float64)}
		return membership.Status{Leader: c.Node, Term: c.Term, CommandVersion: engine.MaxEntryVersion, Nodes: []membership.NodeStatus{self}}
	}
	return routing.SingleNode{Status: describe, Applied: applied}
}
