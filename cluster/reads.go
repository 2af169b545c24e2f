package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"github.com/valyala/fasthttp"

	"spoor/cluster/transport"
)

// readIndexPath returns the index that a linearizable read must see.
const readIndexPath = "/cluster/read-index"

// leaderCallTimeout limits work for another node whose deadline is unknown.
const leaderCallTimeout = 5 * time.Second

// AppliedIndex returns the index of the last applied entry.
func (n *Node) AppliedIndex() uint64 { return n.sm.applied.Load() }

// LastContact returns the time since this node last heard from its leader, 0 on the leader, and
// false if it never has.
func (n *Node) LastContact() (age time.Duration, ok bool) {
	if n.IsLeader() {
		return 0, true
	}
	at := n.raft.LastContact()
	return time.Since(at), !at.IsZero()
}

// WaitApplied returns when this node has applied the entry at an index that Propose returned on any
// node. Later reads see what was written.
func (n *Node) WaitApplied(ctx context.Context, index uint64) error {
	if n.sm.applied.Load() >= index {
		return nil
	}
	err := n.feed.await(ctx, func() bool { return n.sm.applied.Load() >= index })
	if err != nil {
		return fmt.Errorf("wait for entry %d, last applied entry is %d: %w", index, n.sm.applied.Load(), err)
	}
	return nil
}

// ReadIndex asks the leader for the index that a read starting now must see. After WaitApplied for
// it, the read is linearizable.
func (n *Node) ReadIndex(ctx context.Context) (uint64, error) {
	if n.IsLeader() {
		return n.readIndex(ctx)
	}
	id, _ := n.Leader()
	if id == "" {
		return 0, fmt.Errorf("read index: %w", ErrNotLeader)
	}
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetHost(id)
	req.SetRequestURI(readIndexPath)
	if err := n.Call(ctx, id, req, resp); err != nil {
		return 0, fmt.Errorf("read index: %w", err)
	}
	if resp.StatusCode() != fasthttp.StatusOK {
		return 0, fmt.Errorf("read index: %w: node %s: %.200s", ErrNotLeader, id, resp.Body())
	}
	var answer readIndexAnswer
	if err := json.Unmarshal(resp.Body(), &answer); err != nil {
		return 0, fmt.Errorf("read index: invalid response of node %s: %w", id, err)
	}
	return answer.Index, nil
}

type readIndexAnswer struct {
	Index uint64 `json:"index"`
	// Last is the end of the leader's log.
	Last uint64 `json:"last"`
}

var errNewTerm = fmt.Errorf("read index: %w: a term has just started", ErrNotLeader)

// readIndex is the leader's part. The result includes everything committed before the call. The
// leader knows that index once it has applied an entry of its own term, and a majority confirms
// afterwards that it was still the leader in that term.
func (n *Node) readIndex(ctx context.Context) (uint64, error) {
	term := n.entered.Load()
	if !n.leadsIn(term) {
		return 0, errNewTerm
	}
	committed := n.raft.CommitIndex()
	if err := n.do(ctx, "read index", func() raft.Future { return n.raft.VerifyLeader() }); err != nil {
		return 0, err
	}
	if n.raft.CurrentTerm() != term {
		return 0, errNewTerm
	}
	// Not every entry reaches the state machine, so return the last one that did.
	if err := n.feed.await(ctx, func() bool { return n.feed.caughtUp(committed) }); err != nil {
		return 0, fmt.Errorf("read index: %w", err)
	}
	return n.sm.applied.Load(), nil
}

// serveOthers handles requests of followers.
func (n *Node) serveOthers(p *transport.Transport) {
	answer := func(work func(context.Context) (uint64, error)) fasthttp.RequestHandler {
		return func(call *fasthttp.RequestCtx) {
			ctx, cancel := context.WithTimeout(n.ctx, leaderCallTimeout)
			defer cancel()
			index, err := work(ctx)
			if err != nil {
				call.Error(err.Error(), fasthttp.StatusServiceUnavailable)
				return
			}
			last, _ := n.store.LastIndex()
			b, _ := json.Marshal(readIndexAnswer{index, last}) // cannot fail for two numbers
			call.SetBody(b)
		}
	}
	p.Handle(readIndexPath, answer(n.readIndex))
	p.Handle(barrierPath, answer(func(ctx context.Context) (uint64, error) { return 0, n.Barrier(ctx) }))
}

const barrierPath = "/cluster/barrier"

// newEntry returns when this node's log has an entry that was created after the call.
func (n *Node) newEntry(ctx context.Context) error {
	if n.IsLeader() {
		return n.Barrier(ctx)
	}
	id, _ := n.Leader()
	if id == "" {
		return ErrNotLeader
	}
	req, resp := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(req)
	defer fasthttp.ReleaseResponse(resp)
	req.Header.SetHost(id)
	req.SetRequestURI(barrierPath)
	if err := n.Call(ctx, id, req, resp); err != nil {
		return fmt.Errorf("%w, and the leader does not respond: %w", ErrNotLeader, err)
	}
	var answer readIndexAnswer
	if resp.StatusCode() != fasthttp.StatusOK {
		return fmt.Errorf("%w: node %s: %.200s", ErrNotLeader, id, resp.Body())
	}
	if err := json.Unmarshal(resp.Body(), &answer); err != nil {
		return fmt.Errorf("the response of node %s: %w", id, err)
	}
	tick := time.NewTicker(pollEvery) // internal entries do not reach the state machine
	defer tick.Stop()
	for {
		if n.raft.AppliedIndex() >= answer.Last {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// await waits until done returns true. It calls done after every applied entry.
func (f *logReader) await(ctx context.Context, done func() bool) error {
	f.waiting.Add(1)
	defer f.waiting.Add(-1)
	f.mu.Lock()
	defer f.mu.Unlock()
	stop := context.AfterFunc(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.cond.Broadcast()
	})
	defer stop()
	for !done() {
		if f.closed {
			return ErrClosed
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		f.cond.Wait()
	}
	return nil
}
