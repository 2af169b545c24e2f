package reports

import (
	"context"

	"github.com/valyala/fasthttp"

	"spoor/server/analytics/queries"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/delivery/notify"
)

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, sender *notify.Sender, isBlocked func(email string) bool) *Reports {
	r := New(env.Documents, Options{
		Sender: sender, Dashboard: env.DashboardURL, Log: env.Log, Now: env.Now, Random: env.Random, IsBlocked: isBlocked,
		Query: func(ctx context.Context, text string) ([]byte, error) {
			result, err := runner.RunInTurn(ctx, env.HTTP, "reports", text)
			if err != nil {
				return nil, err
			}
			return runner.Encode(ctx, result)
		},
	})
	env.Tasks.OnLeader(r.Watch())
	p := &pages{env: env, reports: r}
	// Reports have the addresses of their readers. The leader knows why one could not be sent. To unsubscribe, the link replaces the key.
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/reports", Name: "reports", Key: auth.Edit, Node: httpd.LeaderNode, JSON: r.List},
		{Method: "GET", Path: "/api/reports/*/preview", Name: "report_preview", Key: auth.Read, HTTP: p.getReportPreview},
		{Method: "POST", Path: "/api/reports/*/test", Name: "report_test", Key: auth.Edit, MaxBody: httpd.SmallBody, Node: httpd.LeaderNode, Audit: "report.send", JSON: r.Send},
		{Method: "GET", Path: "/api/reports/*", Name: "report", Key: auth.Edit, Node: httpd.LeaderNode, JSON: r.Get},
		{Method: "PUT", Path: "/api/reports/*", Name: "report", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "report.save", JSON: r.Put},
		{Method: "DELETE", Path: "/api/reports/*", Name: "report", Key: auth.Edit, Versioned: true, Audit: "report.delete", JSON: r.reports.HandleDelete},
		{Method: "GET", Path: UnsubscribePath, Name: "unsubscribe", Key: auth.Open, HTTP: p.getUnsubscribe},
		{Method: "POST", Path: UnsubscribePath, Name: "unsubscribe", Key: auth.Open, MaxBody: httpd.SmallBody, Node: httpd.LeaderNode, Audit: "report.unsubscribe", HTTP: p.postUnsubscribe},
	})
	return r
}

// pages serves HTML.
type pages struct {
	env     *platform.Env
	reports *Reports
}

// respondPage responds with a page that has no scripts.
func respondPage(ctx *fasthttp.RequestCtx, page string, status int) {
	h := &ctx.Response.Header
	h.SetContentType("text/html; charset=utf-8")
	h.Set(fasthttp.HeaderContentSecurityPolicy, "default-src 'none'; img-src data:; style-src 'unsafe-inline'; "+
		"base-uri 'none'; form-action 'self'; frame-ancestors 'none'")
	h.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	h.Set(fasthttp.HeaderReferrerPolicy, "no-referrer")
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	h.Set("X-Robots-Tag", "noindex, nofollow")
	ctx.SetStatusCode(status)
	ctx.SetBodyString(page)
}

// getReportPreview serves a report as its readers see it.
func (p *pages) getReportPreview(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	reading, stop := p.env.HTTP.WhilePresent(ctx, p.env.HTTP.QueryTimeout)
	defer stop()
	page, err := p.reports.Preview(reading, to.Value, string(ctx.QueryArgs().Peek("report")))
	if err != nil {
		return err
	}
	respondPage(ctx, page, fasthttp.StatusOK)
	return nil
}

func readerOf(ctx *fasthttp.RequestCtx) Reader {
	args := ctx.QueryArgs()
	return Reader{Report: string(args.Peek("report")), Email: string(args.Peek("to")), Key: string(args.Peek("key"))}
}

func (p *pages) getUnsubscribe(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	if err := p.env.HTTP.AdmitVisitor(ctx); err != nil {
		return err
	}
	page, status := p.reports.AskUnsubscribe(readerOf(ctx))
	respondPage(ctx, page, status)
	return nil
}

// postUnsubscribe serves the button of the page, and mail programs that unsubscribe with one click (RFC 8058).
func (p *pages) postUnsubscribe(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	if err := p.env.HTTP.AdmitVisitor(ctx); err != nil {
		return err
	}
	b, err := p.env.HTTP.ReadBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.Release()
	var form fasthttp.Args
	form.ParseBytes(b.Data)
	wait, cancel := p.env.HTTP.ChangeContext(ctx)
	defer cancel()
	page, status, err := p.reports.Unsubscribe(wait, readerOf(ctx), form.Has("undo"))
	if err != nil {
		return err
	}
	respondPage(ctx, page, status)
	return nil
}
