package server

import (
	"cmp"

	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/server/access/erasures"
	"spoor/server/access/keys"
	"spoor/server/access/members"
	"spoor/server/access/privacy"
	"spoor/server/access/projects"
	"spoor/server/analytics/alerts"
	"spoor/server/analytics/annotations"
	"spoor/server/analytics/boards"
	"spoor/server/analytics/features"
	"spoor/server/analytics/flags"
	"spoor/server/analytics/metrics"
	"spoor/server/analytics/persons"
	"spoor/server/analytics/queries"
	"spoor/server/analytics/reports"
	"spoor/server/analytics/sqlapi"
	"spoor/server/archive"
	"spoor/server/archive/engines"
	"spoor/server/archive/exports"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/delivery/channels"
	"spoor/server/delivery/destinations"
	"spoor/server/delivery/export"
	"spoor/server/delivery/feed"
	"spoor/server/delivery/notify"
	"spoor/server/ingestion/imports"
	"spoor/server/ingestion/intake"
	"spoor/server/ingestion/replay"
	"spoor/server/ingestion/topics"
	"spoor/server/operations"
	"spoor/server/web"
)

// addFeatures adds the features of a server. A new one takes one line here, after those that it needs.
func (s *Server) addFeatures(opts *Options) {
	env := s.env
	runner := cmp.Or(opts.Queries, queries.NewRunner(env.Store, query.DefaultLimits()))
	exporter := cmp.Or[export.Exporter](opts.exporter, export.NewEvents(runner))
	feeds := feed.NewStore(runner)
	sender := notify.NewSender(opts.Notify)
	log := intake.NewStoreLog(env.Store)

	// Ingestion.
	s.intake = intake.Register(env, log, opts.intake())
	s.intake.Governance.Register(env, exporter, s.intake.ReplayDeadLetters)
	imports.Register(env, s.intake, runner.SQL, opts.FS, opts.ImportDir)
	topics.Register(env, s.intake, opts.Notify.AllowPrivate)
	replay.Register(env, log)

	// Analytics.
	queries.Register(env, runner)
	s.SQL = sqlapi.Register(env, runner)
	persons.Register(env, runner)
	boards.Register(env, runner, annotations.Register(env))
	alerts.Register(env, runner, sender)
	scheduled := reports.Register(env, runner, sender, s.Members.IsBlocked)
	metrics.Register(env, runner, opts.RemoteWrite)
	featureFlags := flags.Register(env, runner, s.intake)
	features.Register(env, runner, featureFlags)
	opts.Compat.Register(env, s.intake, featureFlags)

	// Delivery.
	export.Register(env, runner, exporter)
	feed.Register(env, feeds)
	destinations.Register(env, feeds, opts.Notify.AllowPrivate)
	channels.Register(env, sender)

	// Access.
	keys.Register(env, s.Members)
	members.Register(env, s.Members, members.APIOptions{Provider: opts.Provider, UserRole: opts.UserRole, OnRemoval: scheduled.RemoveReader})
	projects.Register(env, opts.Projects, s.Members)
	privacy.Register(env, runner, erasures.Register(env, opts.Maintenance.BackupsWith), s.intake.Governance)

	// The archive, operations and the dashboard.
	archive.Register(env, opts.Archive)
	exports.Register(env, opts.Exports)
	engines.Register(env, opts.Archive != nil)
	operations.Register(env, operations.Options{
		Maintenance: opts.Maintenance, Archive: opts.Archive, Certificates: opts.Certificates, CheckMachine: opts.CheckMachine,
	})
	web.Register(env.HTTP, opts.Script, opts.StrictTransport)
}

// addCollectorFeatures adds what it takes to accept events.
func (s *Server) addCollectorFeatures(c Collector, opts *Options) {
	s.intake = intake.Register(s.env, c.Log, opts.intake())
	keys.Register(s.env, s.Members)
	flags.RegisterInCollector(s.env, c.Elsewhere)
	opts.Compat.RegisterInCollector(s.env, s.intake, c.Elsewhere)
	opts.Script.Register(s.Server)
	s.Add([]httpd.Route{{Method: "GET", Path: "/", Name: "root", Key: auth.Open, HTTP: getCollectorRoot}})
}

func (o *Options) intake() intake.Options {
	return intake.Options{MaxEvents: o.MaxEvents, Countries: o.Countries, Lateness: o.Lateness}
}

func getCollectorRoot(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	ctx.Response.Header.SetContentType("text/plain; charset=utf-8")
	ctx.Response.SetBodyString("This is a Spoor collector. It takes events, and writes them to Kafka. The dashboard and the rest of the API are at the Spoor server.\n")
	return nil
}
