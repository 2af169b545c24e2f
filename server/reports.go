package server

import (
	"context"
	"errors"

	"github.com/valyala/fasthttp"

	"spoor/server/analytics/reports"
	"spoor/server/core/api"
)

// reportsID stands for all reports where the server tells keys apart, so they share one place in its queues.
const reportsID = "reports"

// runForReport runs a query of a report.
func (s *Server) runForReport(ctx context.Context, text string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.opts.QueryTimeout)
	defer cancel()
	done, err := s.admission.StartQuery(ctx, reportsID)
	if err != nil {
		return nil, err
	}
	defer done()
	s.metrics.queries.Inc()
	return s.back.Queries.Query(ctx, text, QueryOptions{ID: reportsID})
}

// catchUp returns when this node has applied everything that was committed before the call.
func (s *Server) catchUp(ctx context.Context) error {
	index, err := s.opts.Cluster.ReadIndex(ctx)
	if err != nil {
		return err
	}
	return s.opts.Cluster.WaitApplied(ctx, index)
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
func (s *Server) getReportPreview(ctx *fasthttp.RequestCtx, to target) error {
	reading, stop := s.whilePresent(ctx, s.opts.QueryTimeout)
	defer stop()
	page, err := s.reports.Preview(&api.Request{
		Reading: reading, Name: to.param, Now: s.opts.Now(),
		Arg: func(name string) string { return string(ctx.QueryArgs().Peek(name)) },
	})
	if err != nil {
		return err
	}
	respondPage(ctx, page, fasthttp.StatusOK)
	return nil
}

func readerOf(ctx *fasthttp.RequestCtx) reports.Reader {
	args := ctx.QueryArgs()
	return reports.Reader{Report: string(args.Peek("report")), Email: string(args.Peek("to")), Key: string(args.Peek("key"))}
}

func (s *Server) getUnsubscribe(ctx *fasthttp.RequestCtx, _ target) error {
	if err := errors.Join(s.checkReady(), s.limitVisitor(ctx)); err != nil {
		return err
	}
	page, status := s.reports.AskUnsubscribe(readerOf(ctx))
	respondPage(ctx, page, status)
	return nil
}

// postUnsubscribe serves the button of the page, and mail programs that unsubscribe with one click (RFC 8058).
func (s *Server) postUnsubscribe(ctx *fasthttp.RequestCtx, to target) error {
	if err := errors.Join(s.checkReady(), s.limitVisitor(ctx)); err != nil {
		return err
	}
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	var form fasthttp.Args
	form.ParseBytes(b.data)
	wait, cancel := s.changeContext(ctx)
	defer cancel()
	page, status, err := s.reports.Unsubscribe(wait, readerOf(ctx), form.Has("undo"))
	if err != nil {
		return err
	}
	respondPage(ctx, page, status)
	return nil
}
