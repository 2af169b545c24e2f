package server

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"io"
	"log/slog"
	"net/netip"
	"time"

	"spoor/engine/event"
	"spoor/engine/query/budget"
	"spoor/internal/cores"
	"spoor/internal/vfs"
	"spoor/server/access/members"
	"spoor/server/access/projects"
	"spoor/server/analytics/metrics"
	"spoor/server/analytics/queries"
	"spoor/server/archive"
	"spoor/server/archive/exports"
	"spoor/server/core/admission"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/health"
	"spoor/server/core/jobs"
	"spoor/server/core/routing"
	"spoor/server/delivery/export"
	"spoor/server/delivery/notify"
	"spoor/server/ingestion/compat"
	"spoor/server/ingestion/governance"
	"spoor/server/ingestion/governance/enrich"
	"spoor/server/operations"
	"spoor/server/web"
)

// Options configure a Server. Zero values select the defaults.
type Options struct {
	Logger *slog.Logger // default: discard
	// Keys are the keys of the command line. New adds those in the log.
	Keys *auth.Keyring
	// Projects are the other projects of this server; nil: there can be none.
	Projects projects.Runner
	// Project and Members are set in those: the name of the project, and the members of the server with their roles there.
	Project string
	Members *members.Members
	// Provider is where members can sign in, too; nil: none.
	Provider *members.ProviderOptions
	// TrustedProxies are the networks of proxies that may name the client.
	TrustedProxies []netip.Prefix
	ProxyHeader    string // in which they do: X-Forwarded-For, Forwarded, or "" for either
	// UserHeader is a header in which these proxies name the member by email address, after they have checked the
	// person; "" for none. UserRole is for people without an account; "" keeps them out.
	UserHeader string
	UserRole   string

	TLS *tls.Config // for HTTPS; nil: plain HTTP
	// StrictTransport tells browsers never to use plain HTTP for the name of this server. That concerns all ports of the
	// name, so it is only for a server that has the standard ports of both.
	StrictTransport bool
	// Certificates are those in use, by what they are for, to report when they expire; nil: none.
	Certificates map[string]health.Certificate

	Cluster   routing.Cluster     // default: a cluster of this node alone
	Compat    *compat.Mounted     // compatibility endpoints; default: none
	Script    *web.SDKScript      // the SDK for websites; nil: not served
	Countries *enrich.Countries   // finds the country of an address; nil: no countries
	Lateness  governance.Lateness // what to do with late events
	Archive   *archive.Archive    // the Parquet archive, if there is one
	Exports   *exports.Exports    // the exports of that archive
	Jobs      *jobs.Jobs          // list of long work; default: a new one
	FS        vfs.FS              // for ImportDir; default: the operating system's
	ImportDir string              // for files that are imported in the dashboard; "": no such imports

	// QueryMemory is shared by all queries of the process; nil: responses are not counted.
	QueryMemory *budget.Pool
	// Breaker is shared by all projects of the process; nil: no client is ever paused.
	Breaker *admission.Breaker
	// Queries runs the queries; default: a new runner for the store.
	Queries *queries.Runner
	// Maintenance works on the files of the node. Required, except for a collector.
	Maintenance operations.Maintenance

	Audit *audit.Options // nil: there is no audit log

	Notify       notify.Options // how alerts reach people
	DashboardURL string         // for links in notifications; "" for none
	RemoteWrite  metrics.Remote // gets the live metrics; none without a URL

	// PlaceholderIDs are ids that identify nobody and link nothing; nil: event.DefaultPlaceholderIDs.
	PlaceholderIDs []string

	Limits       event.Limits
	MaxEvents    int   // of one request; default 10,000
	MaxBodyBytes int   // of one request, before and after decompression; default 16 MiB
	BodyMemory   int64 // bytes for the request bodies of one key; default 64 MiB
	MaxInFlight  int   // requests of one key on the way to the log; default 16,384
	MaxConns     int   // default 8,192
	MaxQueries   int   // of one key at once; default twice the number of CPUs, at least 4

	HeaderTimeout time.Duration // from the first byte of a request to the end of its headers; default 10 s
	BodyTimeout   time.Duration // for the whole body; default 30 s
	WriteTimeout  time.Duration // for the client to read a part of the response; default 30 s
	IdleTimeout   time.Duration // between requests; default 620 s, longer than load balancers keep connections
	QueryTimeout  time.Duration // default 30 s
	WaitTimeout   time.Duration // for capacity, before the response is that the server is busy; default 2 s
	CommitTimeout time.Duration // for the log; default 10 s

	// Gauges are further metrics, by name.
	Gauges map[string]func() float64
	// CheckMachine checks the machine for spoor doctor; nil: it is not checked.
	CheckMachine func() []health.Check

	Now     func() time.Time
	Elapsed func() time.Duration // a monotonic clock for rates; default: the system's
	Random  io.Reader            // for keys and sessions; default: crypto/rand

	exporter export.Exporter // for tests; default: the events of the store
}

func (o *Options) setDefaults() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Keys == nil {
		o.Keys = &auth.Keyring{}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Elapsed == nil {
		start := time.Now()
		o.Elapsed = func() time.Duration { return time.Since(start) }
	}
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.Jobs == nil {
		o.Jobs = jobs.New(o.Now)
	}
	if o.Limits == (event.Limits{}) {
		o.Limits = event.DefaultLimits()
	}
	o.Limits.Repair = true
	if o.Limits.Placeholders == nil {
		if o.PlaceholderIDs == nil {
			o.PlaceholderIDs = event.DefaultPlaceholderIDs
		}
		o.Limits.Placeholders = event.NewPlaceholderIDs(o.PlaceholderIDs)
	}
	o.MaxEvents = cmp.Or(o.MaxEvents, 10_000)
	o.MaxBodyBytes = cmp.Or(o.MaxBodyBytes, 16<<20)
	o.BodyMemory = cmp.Or(o.BodyMemory, 64<<20)
	o.BodyMemory = max(o.BodyMemory, 3*int64(o.MaxBodyBytes)+1<<20) // the largest body, and others beside it
	o.MaxInFlight = cmp.Or(o.MaxInFlight, 16<<10)
	o.MaxConns = cmp.Or(o.MaxConns, 8<<10)
	o.MaxQueries = cmp.Or(o.MaxQueries, max(4, 2*cores.Count()))

	o.HeaderTimeout = cmp.Or(o.HeaderTimeout, 10*time.Second)
	o.BodyTimeout = cmp.Or(o.BodyTimeout, 30*time.Second)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, 30*time.Second)
	o.IdleTimeout = cmp.Or(o.IdleTimeout, 620*time.Second)
	o.QueryTimeout = cmp.Or(o.QueryTimeout, 30*time.Second)
	o.WaitTimeout = cmp.Or(o.WaitTimeout, 2*time.Second)
	o.CommitTimeout = cmp.Or(o.CommitTimeout, 10*time.Second)
}
