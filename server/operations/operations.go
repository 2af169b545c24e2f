// Package operations serves those who run a server: flush, compact, verify and back up, the members of the cluster, jobs, the audit
// log, the history of settings, profiles and checks.
package operations

import (
	"github.com/valyala/fasthttp"

	"spoor/server/archive"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/health"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/routing"
)

// Options say what there is to operate.
type Options struct {
	Maintenance  Maintenance
	Archive      *archive.Archive // nil if there is none
	Certificates map[string]health.Certificate
	CheckMachine func() []health.Check // nil: the machine is not checked
}

// API handles the requests of operators.
type API struct {
	Options
	env     *platform.Env
	cluster *routing.API
}

// Register adds the feature to a server.
func Register(env *platform.Env, opts Options) {
	a := &API{Options: opts, env: env, cluster: routing.NewAPI(env.HTTP.Cluster)}
	env.Jobs.Watch(a.compactions)
	env.HTTP.AddGauges(env.Store.Gauges())
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/jobs", Name: "jobs", Key: auth.Read, JSON: env.Jobs.List},
		{Method: "GET", Path: "/api/jobs/*", Name: "job", Key: auth.Read, JSON: env.Jobs.Get},
		{Method: "PUT", Path: "/api/jobs/*", Name: "job", Key: auth.Admin, Audit: "job.report", AuditInBulk: true, JSON: env.Jobs.Put},
		{Method: "DELETE", Path: "/api/jobs/*", Name: "job", Key: auth.Admin, Audit: "job.cancel", JSON: env.Jobs.Cancel},
		{Method: "GET", Path: "/api/audit", Name: "audit", Key: auth.Admin, Audit: "audit.view", HTTP: a.getAudit},
		{Method: "GET", Path: "/api/cluster", Name: "cluster", Key: auth.Read, Node: httpd.ThisNode, BeforeReady: true, JSON: a.cluster.Get},
		{Method: "POST", Path: "/api/cluster/join", Name: "cluster_join", Key: auth.Open, Node: httpd.LeaderNode, Audit: "node.join", HTTP: a.postJoin},
		{Method: "POST", Path: "/api/cluster/verify", Name: "cluster_verify", Key: auth.Admin, Audit: "cluster.verify", JSON: a.cluster.Verify},
		{Method: "POST", Path: "/api/cluster/token", Name: "cluster_token", Key: auth.Admin, Audit: "cluster.create_token", JSON: a.cluster.Token},
		{Method: "POST", Path: "/api/cluster/transfer", Name: "cluster_transfer", Key: auth.Admin, Audit: "cluster.transfer", JSON: a.cluster.Transfer},
		{Method: "POST", Path: "/api/cluster/nodes/*/promote", Name: "node_promote", Key: auth.Admin, Audit: "node.promote", JSON: a.cluster.Promote},
		{Method: "POST", Path: "/api/cluster/nodes/*/demote", Name: "node_demote", Key: auth.Admin, Audit: "node.demote", JSON: a.cluster.Demote},
		{Method: "DELETE", Path: "/api/cluster/nodes/*", Name: "node", Key: auth.Admin, Audit: "node.remove", JSON: a.cluster.Remove},
		{Method: "GET", Path: "/api/admin/doctor", Name: "doctor", Key: auth.Admin, Node: httpd.ThisNode, BeforeReady: true, HTTP: a.getDoctor},
		{Method: "GET", Path: "/api/admin/pprof/*", Name: "pprof", Key: auth.Admin, Node: httpd.ThisNode, BeforeReady: true, HTTP: a.getPprof},
		{Method: "POST", Path: "/api/admin/flush", Name: "flush", Key: auth.Admin, Node: httpd.ThisNode, Audit: "server.flush", HTTP: a.postFlush},
		{Method: "POST", Path: "/api/admin/compact", Name: "compact", Key: auth.Admin, Node: httpd.ThisNode, Audit: "server.compact", HTTP: a.postCompact},
		{Method: "POST", Path: "/api/admin/verify", Name: "verify", Key: auth.Admin, Node: httpd.ThisNode, MaxBody: httpd.SmallBody, OptionalBody: true, Audit: "server.verify", HTTP: a.postVerify},
		{Method: "POST", Path: "/api/admin/backup", Name: "backup", Key: auth.Admin, Node: httpd.ThisNode, MaxBody: httpd.SmallBody, Audit: "server.backup", HTTP: a.postBackup},
		{Method: "GET", Path: "/api/history/*", Name: "history", Key: auth.Admin, JSON: env.Documents.HandleHistory},
	})
}

// postJoin adds a node to the cluster. The request needs an admin key, or a join token in its body.
func (a *API) postJoin(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	if err := a.env.HTTP.CheckReady(); err != nil {
		return err
	}
	trusted := a.env.HTTP.CheckAccess(ctx, httpd.Access{Role: auth.Admin}) == nil
	ctx.Response.Header.Del(fasthttp.HeaderWWWAuthenticate)
	join := a.env.HTTP.ServeJSON(func(r *api.Request) (any, error) { return a.cluster.Join(r, trusted) })
	return join(ctx, to)
}
