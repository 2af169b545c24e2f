package boards

import (
	"strconv"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/annotations"
	"spoor/server/analytics/queries"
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
	// maxSharedResults and maxSharedBytes limit the memory for results.
	maxSharedResults = 1000
	maxSharedBytes   = 32 << 20
)

// sharedResults are the latest results for visitors. All who look at a chart wait for the same query.
type sharedResults struct {
	mu    sync.Mutex
	all   map[sharedChart]*sharedResult
	bytes int
}

type sharedChart struct {
	board   string
	version uint64
	tile    int
	period  string
}

type sharedResult struct {
	done    chan struct{} // closed when the other members are set
	body    []byte
	err     error
	expires time.Duration // on Options.Elapsed
}

func (r *sharedResult) isDone() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// result returns the current result of a chart, and whether the caller must compute it.
func (r *sharedResults) result(chart sharedChart, now time.Duration) (result *sharedResult, isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if found := r.all[chart]; found != nil && (!found.isDone() || now < found.expires) {
		return found, false
	}
	if len(r.all) >= maxSharedResults || r.bytes > maxSharedBytes {
		r.all = nil
		r.bytes = 0
	}
	if r.all == nil {
		r.all = map[sharedChart]*sharedResult{}
	}
	result = &sharedResult{done: make(chan struct{})}
	r.all[chart] = result
	return result, true
}

func (r *sharedResults) finish(result *sharedResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bytes += len(result.body)
	close(result.done)
}

// clear implements platform.Eraser: the groups of a result can be the values of a deleted person.
func (r *sharedResults) clear(uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all, r.bytes = nil, 0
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
	result, isNew := a.shared.result(chart, a.env.HTTP.Elapsed())
	if isNew {
		// The result is for all visitors, so the query goes on if this one leaves.
		a.env.HTTP.Go(func() { a.computeShared(result, text, board.Public.Annotations) })
	}
	waiting, stop := a.env.HTTP.WhilePresent(ctx, a.env.HTTP.QueryTimeout+a.env.HTTP.WaitTimeout)
	defer stop()
	select {
	case <-result.done:
	case <-waiting.Done():
		return api.Fail(fasthttp.StatusServiceUnavailable, "timeout", "the chart takes too long; try again later")
	}
	if result.err != nil {
		return result.err
	}
	httpd.Respond(ctx, result.body)
	return nil
}

// computeShared runs a query for visitors.
func (a *API) computeShared(result *sharedResult, text string, withAnnotations bool) {
	defer a.shared.finish(result)
	// What is wrong with a query is for those who wrote it.
	result.err = api.Fail(fasthttp.StatusServiceUnavailable, "unavailable", "this chart cannot be shown now; try again later")
	result.expires = a.env.HTTP.Elapsed() + failedResultAge
	var body []byte
	err := tasks.Try(a.env.Log, func() (err error) { // a visitor must not stop the server
		body, err = a.runShared(text, withAnnotations)
		return err
	})
	if err != nil {
		a.env.Log.Debug("query of a public link failed", "error", err)
		return
	}
	result.body = body
	result.err = nil
	result.expires = a.env.HTTP.Elapsed() + sharedResultAge
}

func (a *API) runShared(text string, withAnnotations bool) ([]byte, error) {
	result, err := a.runner.RunInTurn(a.env.HTTP.Context(), a.env.HTTP, visitorsQueue, text)
	if err != nil {
		return nil, err
	}
	full, err := queries.Encode(result)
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
		response.Annotations = a.annotations.Between(from, to)
	}
	return json.Marshal(response, jsontext.AllowInvalidUTF8(true))
}
