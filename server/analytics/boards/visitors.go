package boards

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/maypok86/otter/v2"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/annotations"
	"spoor/server/core/api"
	"spoor/server/core/httpd"
	"spoor/server/core/tasks"
	"spoor/server/web"
)

// Visitors of a public link need no key. They see one board: the server runs the queries that are stored there, and
// takes nothing from the visitor but the position of a chart and a time range from a list.

const (
	// sharedResultAge is how long visitors see the same result.
	sharedResultAge = time.Minute
	// failedResultAge is how long a query that failed is not repeated.
	failedResultAge = 5 * time.Second
	// maxSharedBytes limits the memory for results, each of which counts as at least minSharedBytes.
	minSharedBytes = 32 << 10
	maxSharedBytes = 32 << 20
)

// sharedResults are the latest results for visitors. All who look at a chart wait for the same query.
type sharedResults = otter.Cache[sharedChart, sharedResult]

type sharedChart struct {
	board   string
	version uint64
	tile    int
	period  string
}

type sharedResult struct {
	body    []byte        // nil if the query has failed
	expires time.Duration // on Options.Elapsed
}

// resetShared implements platform.Eraser: the groups of a result can be the values of a deleted person. It replaces the cache, so
// that a query that is still running leaves its result in the old one.
func (a *API) resetShared(uint64) error {
	a.shared.Store(otter.Must(&otter.Options[sharedChart, sharedResult]{
		MaximumWeight: maxSharedBytes,
		Weigher:       func(_ sharedChart, r sharedResult) uint32 { return uint32(max(len(r.body), minSharedBytes)) },
	}))
	return nil
}

// visitorsQueue is where the queries of all visitors wait, so that together they get the share of one key.
const visitorsQueue = "public links"

// admitVisitor finds the board of the link in the URL.
func (a *API) admitVisitor(ctx *fasthttp.RequestCtx) (*Board, error) {
	h := &ctx.Response.Header
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	h.Set("X-Robots-Tag", "noindex, nofollow")
	if err := a.env.HTTP.AdmitVisitor(ctx); err != nil {
		return nil, err
	}
	board := a.Find(string(ctx.QueryArgs().Peek("link")))
	if board == nil {
		return nil, api.Fail(fasthttp.StatusNotFound, "not_found", "this link does not exist, or no longer works")
	}
	return board, nil
}

// getSharedPage serves the page of a public link. Whether other websites may show it in a frame depends on the link.
func (a *API) getSharedPage(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	board, err := a.admitVisitor(ctx)
	if err != nil {
		ctx.SetStatusCode(fasthttp.StatusNotFound) // the page explains it
	}
	web.ServeShared(ctx, board != nil && board.Public.Embed)
	return nil
}

// getSharedBoard returns the titles and texts of the board.
func (a *API) getSharedBoard(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	board, err := a.admitVisitor(ctx)
	if err != nil {
		return err
	}
	return httpd.RespondJSON(ctx, board.ForVisitors())
}

// getSharedResult returns the result of the chart in the URL parameter tile.
func (a *API) getSharedResult(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	board, err := a.admitVisitor(ctx)
	if err != nil {
		return err
	}
	tile, err := strconv.Atoi(string(ctx.QueryArgs().Peek("tile")))
	if err != nil {
		return api.Fail(fasthttp.StatusBadRequest, "bad_request", "tile must be the number of a chart")
	}
	if version := string(ctx.QueryArgs().Peek("version")); version != strconv.FormatUint(board.Index, 10) {
		return api.Fail(fasthttp.StatusPreconditionFailed, "changed", "the dashboard has changed; reload the page")
	}
	period := string(ctx.QueryArgs().Peek("period"))
	text, err := board.PublicQuery(tile, period)
	if err != nil {
		return err
	}
	chart := sharedChart{board: board.Name, version: board.Index, tile: tile, period: period}
	results := a.shared.Load()
	if kept, ok := results.GetIfPresent(chart); ok && a.env.HTTP.Elapsed() >= kept.expires {
		results.Invalidate(chart)
	}
	compute := func(context.Context, sharedChart) (sharedResult, error) {
		return a.computeShared(text, board.Public.Annotations), nil
	}
	result, err := results.Get(a.env.HTTP.Context(), chart, otter.LoaderFunc[sharedChart, sharedResult](compute))
	if err != nil || result.body == nil { // what is wrong with a query is for those who wrote it
		return api.Fail(fasthttp.StatusServiceUnavailable, "unavailable", "this chart cannot be shown now; try again later")
	}
	httpd.Respond(ctx, result.body)
	return nil
}

// computeShared runs a query for all visitors, so it goes on if the first one leaves.
func (a *API) computeShared(text string, withAnnotations bool) sharedResult {
	var body []byte
	err := tasks.Try(a.env.Log, func() (err error) { // a visitor must not stop the server
		body, err = a.runShared(text, withAnnotations)
		return err
	})
	if err != nil {
		a.env.Log.Debug("query of a public link failed", "error", err)
		return sharedResult{expires: a.env.HTTP.Elapsed() + failedResultAge}
	}
	return sharedResult{body: body, expires: a.env.HTTP.Elapsed() + sharedResultAge}
}

func (a *API) runShared(text string, withAnnotations bool) ([]byte, error) {
	result, err := a.runner.RunInTurn(a.env.HTTP.Context(), a.env.HTTP, visitorsQueue, text)
	if err != nil {
		return nil, err
	}
	full, err := a.runner.Encode(a.env.HTTP.Context(), result)
	if err != nil {
		return nil, err
	}
	public, from, to, err := PublicResult(full)
	if err != nil {
		return nil, err
	}
	response := struct {
		Result      jsontext.Value           `json:"result"`
		Annotations []annotations.Annotation `json:"annotations"`
	}{Result: public, Annotations: []annotations.Annotation{}}
	if withAnnotations {
		response.Annotations = slices.DeleteFunc(a.annotations.Between(from, to), func(note annotations.Annotation) bool { return note.Internal })
	}
	return json.Marshal(response, jsontext.AllowInvalidUTF8(true))
}
