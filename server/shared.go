package server

import (
	"context"
	"fmt"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/annotations"
	"spoor/server/analytics/boards"
	"spoor/server/core/admission"
	"spoor/server/core/auth"
	"spoor/server/web"
)

// Visitors of a public link need no key. They see one board: the server runs the queries that are stored there, and
// takes nothing from the visitor but the position of a chart and a time range from a list.

// visitorKey stands for all visitors where the server tells keys apart, so they share one place in its queues. Only
// addresses have a rate: otherwise, somebody who guesses links could keep out those who have one.
var visitorKey = &auth.Key{ID: "public links", AddressRate: 30}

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

// admitVisitor finds the board of the link in the URL.
func (s *Server) admitVisitor(ctx *fasthttp.RequestCtx) (*boards.Board, error) {
	h := &ctx.Response.Header
	h.Set(fasthttp.HeaderCacheControl, "no-store")
	h.Set("X-Robots-Tag", "noindex, nofollow")
	if err := s.checkReady(); err != nil {
		return nil, err
	}
	if err := s.limitVisitor(ctx); err != nil {
		return nil, err
	}
	board := s.boards.Find(string(ctx.QueryArgs().Peek("link")))
	if board == nil {
		return nil, fail(fasthttp.StatusNotFound, "not_found", "this link does not exist, or no longer works")
	}
	return board, nil
}

// limitVisitor refuses an address that has sent too many requests without a key.
func (s *Server) limitVisitor(ctx *fasthttp.RequestCtx) error {
	address := s.clientAddress(ctx)
	if wait := s.rates.Wait(visitorKey, address, s.opts.Elapsed()); wait > 0 {
		s.metrics.limited.Inc()
		return &admission.BusyError{Resource: admission.KeyRate, RetryAfter: wait}
	}
	s.rates.Spend(visitorKey, address, 1, s.opts.Elapsed())
	return nil
}

// getSharedPage serves the page of a public link. Whether other websites may show it in a frame depends on the link.
func (s *Server) getSharedPage(ctx *fasthttp.RequestCtx, _ target) error {
	board, err := s.admitVisitor(ctx)
	if err != nil {
		ctx.SetStatusCode(fasthttp.StatusNotFound) // the page explains it
	}
	web.ServeShared(ctx, board != nil && board.Public.Embed)
	return nil
}

// getSharedBoard returns the titles and texts of the board.
func (s *Server) getSharedBoard(ctx *fasthttp.RequestCtx, _ target) error {
	board, err := s.admitVisitor(ctx)
	if err != nil {
		return err
	}
	return respondJSON(ctx, board.ForVisitors())
}

// getSharedResult returns the result of the chart in the URL parameter tile.
func (s *Server) getSharedResult(ctx *fasthttp.RequestCtx, _ target) error {
	board, err := s.admitVisitor(ctx)
	if err != nil {
		return err
	}
	tile, err := strconv.Atoi(string(ctx.QueryArgs().Peek("tile")))
	if err != nil {
		return fail(fasthttp.StatusBadRequest, "bad_request", "tile must be the number of a chart")
	}
	if version := string(ctx.QueryArgs().Peek("version")); version != strconv.FormatUint(board.Index, 10) {
		return fail(fasthttp.StatusPreconditionFailed, "changed", "the dashboard has changed; reload the page")
	}
	period := string(ctx.QueryArgs().Peek("period"))
	text, err := board.PublicQuery(tile, period)
	if err != nil {
		return err
	}
	chart := sharedChart{board: board.Name, version: board.Index, tile: tile, period: period}
	result, isNew := s.shared.result(chart, s.opts.Elapsed())
	if isNew {
		// The result is for all visitors, so the query goes on if this one leaves.
		s.background.Go(func() { s.computeShared(result, text, board.Public.Annotations) })
	}
	waiting, stop := s.whilePresent(ctx, s.opts.QueryTimeout+s.opts.WaitTimeout)
	defer stop()
	select {
	case <-result.done:
	case <-waiting.Done():
		return fail(fasthttp.StatusServiceUnavailable, "timeout", "the chart takes too long; try again later").again()
	}
	if result.err != nil {
		return result.err
	}
	respond(ctx, result.body)
	return nil
}

// computeShared runs a query for visitors.
func (s *Server) computeShared(result *sharedResult, text string, withAnnotations bool) {
	defer s.shared.finish(result)
	// What is wrong with a query is for those who wrote it.
	result.err = fail(fasthttp.StatusServiceUnavailable, "unavailable", "this chart cannot be shown now; try again later").again()
	result.expires = s.opts.Elapsed() + failedResultAge
	defer func() {
		// Nothing above this goroutine recovers, and a visitor must not stop the server.
		if p := recover(); p != nil {
			s.log.Error("query of a public link panicked", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
		}
	}()
	body, err := s.runShared(text, withAnnotations)
	if err != nil {
		s.log.Debug("query of a public link failed", "error", err)
		return
	}
	result.body = body
	result.err = nil
	result.expires = s.opts.Elapsed() + sharedResultAge
}

func (s *Server) runShared(text string, withAnnotations bool) ([]byte, error) {
	work, cancel := context.WithTimeout(s.ctx, s.opts.QueryTimeout)
	defer cancel()
	done, err := s.admission.StartQuery(work, visitorKey.ID)
	if err != nil {
		return nil, err
	}
	defer done()
	s.metrics.queries.Inc()
	full, err := s.back.Queries.Query(work, text, QueryOptions{ID: visitorKey.ID})
	if err != nil {
		return nil, err
	}
	public, from, to, err := boards.PublicResult(full)
	if err != nil {
		return nil, err
	}
	response := struct {
		Result      jsontext.Value           `json:"result"`
		Annotations []annotations.Annotation `json:"annotations"`
	}{Result: public, Annotations: []annotations.Annotation{}}
	if withAnnotations {
		response.Annotations = s.annotations.Between(from, to)
	}
	return json.Marshal(response, jsontext.AllowInvalidUTF8(true))
}
