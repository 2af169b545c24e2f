// Package replicacheck checks that all replicas hold the same data. The leader appends an entry to
// the log, each node computes checksums of its state at that entry in the background, and the
// leader compares them by partition. A node that differs from the majority or has corrupt files
// receives the state of a healthy one.
//
//	GET  /cluster/hash?index=N     a Result; 202 while it is computed, 404 if there is none
//	POST /cluster/repair?from=ID   makes the node receive the state of another one
//	POST /cluster/compare          makes the leader compare now, because a read found corruption
package replicacheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/cluster/transport"
	"spoor/engine"
	"spoor/engine/objstore"
)

const (
	pathHash   = "/cluster/hash"
	pathRepair = "/cluster/repair"

	// DefaultEvery is the time between checks.
	DefaultEvery = 6 * time.Hour
	// DefaultShare is the share of one core that computing checksums may use.
	DefaultShare = 0.25
	// keptResults is the number of results that a node keeps for slower leaders.
	keptResults = 4
	// sumPatience is how long the leader waits at least for other nodes after its own result is complete,
	// and maxSumTime how long it waits in all.
	sumPatience = 10 * time.Minute
	maxSumTime  = 24 * time.Hour
	// callTimeout limits a request to another node.
	callTimeout = time.Minute
	// askEvery is the time between two requests for a pending result.
	askEvery = 200 * time.Millisecond
	// maxRepairs is how often a node is repaired in a row before a person must look at it.
	maxRepairs = 3
)

// Node is the part of cluster.Node that a Checker needs.
type Node interface {
	Propose(ctx context.Context, data []byte) (result any, index uint64, err error)
	IsLeader() bool
	Status() cluster.Status
	// Call sends a request to another member.
	Call(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error
	// ReplaceState receives the state of another node.
	ReplaceState(ctx context.Context, from cluster.Member) error
	// TransferLead transfers leadership.
	TransferLead(ctx context.Context, id string) error
}

// Options configure a Checker.
type Options struct {
	Every  time.Duration // 0 means DefaultEvery; negative means only on request
	Share  float64       // of one core; 0 means DefaultShare
	Now    func() time.Time
	Logger *slog.Logger
	// Repair allows a node that differs to receive the state of another one.
	Repair bool
}

// Result contains a node's checksums at an entry.
type Result struct {
	Index uint64            `json:"index"`
	State *engine.StateHash `json:"state,omitempty"`
	Error string            `json:"error,omitempty"` // why there are none
	// Damaged means that a file could not be read.
	Damaged bool `json:"damaged,omitempty"`
}

// Checker compares replicas. Set engine.Options.OnHash to its OnHash before Start.
type Checker struct {
	opts Options
	ctx  context.Context
	stop context.CancelFunc
	wg   sync.WaitGroup

	mu       sync.Mutex
	node     Node
	busy     bool
	making   uint64 // index of the entry whose checksums are being computed
	results  []Result
	last     *Verdict
	asked    bool           // whether a user waits for the running check
	failed   error          // of the last check
	repaired map[string]int // consecutive repairs by node
	counts   Counts
	round    sync.Mutex // one at a time
	// repairing says that this node is receiving the state of another one.
	repairing bool
	// suspected is when a read of this node last triggered a check.
	suspected time.Time
}

// Counts are metrics.
type Counts struct {
	Rounds    int // completed checks
	Different int // nodes that differed or were corrupt, over all checks
	Repairs   int // repairs that this node started
}

// New returns a Checker.
func New(o Options) *Checker {
	if o.Every == 0 {
		o.Every = DefaultEvery
	}
	if o.Share == 0 {
		o.Share = DefaultShare
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	a := &Checker{opts: o, repaired: map[string]int{}}
	a.ctx, a.stop = context.WithCancel(context.Background())
	return a
}

// OnHash implements engine.Options.OnHash.
func (a *Checker) OnHash(p *engine.HashPoint) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.repairing { // the state is known to be wrong; saying so again could start a second repair when this one has ended
		a.keep(Result{Index: p.Index(), Error: "it is being repaired"})
		p.Release()
		return
	}
	if a.busy || a.ctx.Err() != nil { // one at a time; there is no result for this entry
		p.Release()
		return
	}
	a.busy, a.making = true, p.Index()
	a.wg.Go(func() {
		defer p.Release()
		began, worked := time.Now(), time.Duration(0)
		state, err := p.Sum(a.ctx, func() {
			worked += time.Since(began)
			pause(a.ctx, time.Duration(float64(time.Since(began))*(1/a.opts.Share-1)))
			began = time.Now()
		})
		r := Result{Index: p.Index(), State: state}
		if err != nil {
			r.Error = err.Error()
			r.Damaged = !errors.Is(err, engine.ErrDisturbed) && !errors.Is(err, objstore.ErrUnavailable) &&
				a.ctx.Err() == nil
		}
		if r.Damaged {
			a.opts.Logger.Error("the data of this node is corrupt", "error", err)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.busy = false
		a.keep(r)
	})
}

// keep stores a result for the leader. The caller holds mu.
func (a *Checker) keep(r Result) {
	if a.results = append(a.results, r); len(a.results) > keptResults {
		a.results = a.results[1:]
	}
}

func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// result returns the checksums of an entry. making is true while they are computed.
func (a *Checker) result(index uint64) (r Result, found, making bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.results {
		if r.Index == index {
			return r, true, false
		}
	}
	return Result{}, false, a.busy && a.making == index
}

// Start starts periodic checks, and responds to other nodes unless port is nil.
func (a *Checker) Start(n Node, port *transport.Transport) {
	a.mu.Lock()
	a.node = n
	a.mu.Unlock()
	if port != nil {
		port.Handle(pathHash, a.serveHash)
		port.Handle(pathRepair, a.serveRepair)
		port.Handle(pathCompare, a.serveCompare)
	}
	if a.opts.Every > 0 {
		a.wg.Go(a.run)
	}
}

// Close stops the checker and waits for running work.
func (a *Checker) Close() {
	a.mu.Lock()
	a.stop()
	a.mu.Unlock()
	a.wg.Wait()
}

func (a *Checker) run() {
	tick := time.NewTicker(a.opts.Every)
	defer tick.Stop()
	for {
		select {
		case <-a.ctx.Done():
			return
		case <-tick.C:
		}
		if !a.node.IsLeader() || len(a.node.Status().Nodes) < 2 {
			continue
		}
		if _, err := a.Round(a.ctx); err != nil && a.ctx.Err() == nil {
			a.opts.Logger.Warn("replica check failed; retrying", "error", err)
		}
	}
}

// Last returns the latest verdict of this node as leader, or nil.
func (a *Checker) Last() *Verdict {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.last
}

// Counts returns metrics since the start.
func (a *Checker) Counts() Counts {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts
}

func (a *Checker) serveHash(call *fasthttp.RequestCtx) {
	index, err := strconv.ParseUint(string(call.QueryArgs().Peek("index")), 10, 64)
	if err != nil {
		call.Error("index must be a number", fasthttp.StatusBadRequest)
		return
	}
	r, found, making := a.result(index)
	switch {
	case found:
		b, err := json.Marshal(r)
		if err != nil {
			call.Error(err.Error(), fasthttp.StatusInternalServerError)
			return
		}
		call.SetBody(b)
	case making:
		call.SetStatusCode(fasthttp.StatusAccepted)
	default:
		call.Error(fmt.Sprintf("no checksums for entry %d", index), fasthttp.StatusNotFound)
	}
}

func (a *Checker) serveRepair(call *fasthttp.RequestCtx) {
	from := string(call.QueryArgs().Peek("from"))
	if err := a.repairSelf(from); err != nil {
		call.Error(err.Error(), fasthttp.StatusServiceUnavailable)
		return
	}
	call.SetStatusCode(fasthttp.StatusAccepted)
}

// repairSelf receives the state of another member in the background.
func (a *Checker) repairSelf(from string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.node == nil || a.ctx.Err() != nil {
		return errors.New("this node is starting or shutting down")
	}
	if a.repairing {
		return nil
	}
	for _, m := range a.node.Status().Nodes {
		if m.ID == from {
			a.counts.Repairs++
			a.repairing = true
			a.wg.Go(func() {
				if err := a.node.ReplaceState(a.ctx, m); err != nil && a.ctx.Err() == nil {
					a.opts.Logger.Error("cannot replace this node's corrupt state; the next check tries again", "from",
						from, "error", err)
				}
				a.mu.Lock()
				defer a.mu.Unlock()
				a.repairing = false
			})
			return nil
		}
	}
	return fmt.Errorf("unknown node %q", from)
}

// ask requests the checksums of an entry from another member.
func (a *Checker) ask(ctx context.Context, id string, index uint64) (r Result, err error) {
	const tries = 25 // until a follower has applied the entry
	for unknown := 0; ; {
		status, err := a.call(ctx, id, fasthttp.MethodGet, pathHash,
			url.Values{"index": {strconv.FormatUint(index, 10)}}, &r)
		if status == fasthttp.StatusNotFound {
			if unknown++; unknown < tries {
				status, err = fasthttp.StatusAccepted, nil
			}
		}
		if err != nil || status == fasthttp.StatusOK {
			return r, err
		}
		pause(ctx, askEvery)
		if ctx.Err() != nil {
			return r, ctx.Err()
		}
	}
}

// call sends a request and decodes the JSON response into out, unless out is nil.
func (a *Checker) call(ctx context.Context, id, method, path string, query url.Values,
	out any,
) (status int, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetMethod(method)
	req.Header.SetHost(id)
	req.SetRequestURI(path + "?" + query.Encode())
	if err := a.node.Call(ctx, id, req, resp); err != nil {
		return 0, err
	}
	status = resp.StatusCode()
	switch {
	case status == fasthttp.StatusOK && out != nil:
		return status, json.Unmarshal(resp.Body(), out)
	case status == fasthttp.StatusOK, status == fasthttp.StatusAccepted:
		return status, nil
	}
	return status, fmt.Errorf("node %s: %d: %.300s", id, status, resp.Body())
}
