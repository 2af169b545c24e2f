package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	watchEvery = time.Second
	// pollEvery is how often a follower checks whether it is ready.
	pollEvery = 20 * time.Millisecond
	// askEvery is the pause after a failed request to the leader.
	askEvery = 200 * time.Millisecond
)

// readiness signals when the node becomes ready.
type readiness struct {
	mu    sync.Mutex
	ready bool
	ch    chan struct{} // closed while ready
}

func newReadiness() readiness { return readiness{ch: make(chan struct{})} }

func (r *readiness) set(ready bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ready == r.ready {
		return
	}
	if r.ready = ready; ready {
		close(r.ch)
	} else {
		r.ch = make(chan struct{})
	}
}

func (r *readiness) get() (bool, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ready, r.ch
}

// WaitReady returns when the node is the leader and has applied the whole log, or follows a leader
// and has applied what that leader had committed.
func (n *Node) WaitReady(ctx context.Context) error {
	if n.ctx.Err() != nil {
		return ErrClosed
	}
	for !n.IsReady() {
		var poll <-chan time.Time
		wasReady, ready := n.readiness.get()
		if wasReady { // as a follower; watch is about to learn of the election
			ready = nil
			poll = time.After(pollEvery)
		}
		select {
		case <-ready:
		case <-poll:
		case <-n.ctx.Done():
			return ErrClosed
		case <-ctx.Done():
			if err := n.Failed(); err != nil {
				return fmt.Errorf("wait for the node: %w", err)
			}
			return fmt.Errorf("wait for the node, which is %s: %w", n.raft.State(), ctx.Err())
		}
	}
	return nil
}

// IsReady reports whether WaitReady would return immediately.
func (n *Node) IsReady() bool {
	ready, _ := n.readiness.get()
	// The library leads before watch hears of it, so ready can be left over from an earlier term.
	return ready && (!n.IsLeader() || n.entered.Load() == n.raft.CurrentTerm())
}

// watch follows changes of leadership and takes checkpoints when the log has grown. It also reads
// from notify, because the library blocks on it.
func (n *Node) watch() {
	defer n.wg.Done()
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	poll := time.NewTicker(pollEvery)
	defer poll.Stop()
	var checks sync.WaitGroup
	defer checks.Wait()
	leads, terms := false, make(chan error, maxInternal)
	target := target{told: make(chan *uint64, 1)}
	for {
		pollFollower := poll.C
		if ready, _ := n.readiness.get(); ready || leads {
			pollFollower = nil
			target.forget()
		}
		select {
		case leads = <-n.notify:
			n.readiness.set(false)
			if leads {
				n.enter(terms)
			}
		case err := <-terms:
			if err == nil && leads && len(n.notify) == 0 {
				n.readiness.set(true)
			}
		case <-pollFollower:
			if _, id := n.raft.LeaderWithID(); id != "" && n.caughtUp() && target.reached(n, &checks) {
				n.readiness.set(true)
				if n.cfg.Installer != nil && !n.takeover.running.Load() {
					n.takeover.unreported.Store(nil)
					n.cfg.Installer.Settled()
				}
			}
		case <-tick.C:
			n.watchFollower(leads)
			n.watchRefusals(leads)
			if n.needsCheckpoint() {
				checks.Add(1)
				go func() {
					defer checks.Done()
					if err := n.Checkpoint(n.ctx); err != nil && n.ctx.Err() == nil {
						n.log.Error("checkpoint failed; the log grows until one succeeds", "error", err)
					}
				}()
			}
		case <-n.ctx.Done():
			return
		}
	}
}

// enter starts a term as leader: applying an entry of the new term also applies everything before
// it. Until then this node may know less than the previous leader.
func (n *Node) enter(terms chan<- error) {
	term := n.raft.CurrentTerm()
	n.submit(func() raft.Future { return n.raft.Barrier(enqueueTimeout) }, func(err error) {
		if err == nil {
			n.entered.Store(term)
		}
		select {
		case terms <- err:
		default: // nobody needs every change
		}
	})
	self := raft.ServerID(n.cfg.ID)
	for _, s := range n.raft.GetConfiguration().Configuration().Servers {
		if s.ID == self && s.Address != n.addr {
			n.log.Info("address of this node for others changed", "from", s.Address, "to", n.addr)
			n.submit(func() raft.Future { return n.raft.AddVoter(self, n.addr, 0, enqueueTimeout) }, func(err error) {
				if err != nil {
					n.log.Warn("cannot store the new address of this node", "error", err)
				}
			})
		}
	}
}

// submit adds an internal entry.
func (n *Node) submit(ask func() raft.Future, then func(error)) {
	if n.load.addInternal() {
		n.queue <- &pending{future: ask(), then: then}
	}
}

// target is what a follower must apply before it is ready: what the leader had committed when it
// was asked. The follower's own commit index is not sufficient, because it grows with the entries
// that arrive.
type target struct {
	index *uint64 // nil until it is known
	asked bool
	told  chan *uint64 // receives at most one response; nil if there was none
}

// forget makes the next call ask the leader again, after a pending response has arrived.
func (t *target) forget() {
	if t.index = nil; t.asked {
		select {
		case <-t.told:
			t.asked = false
		default:
		}
	}
}

// reached asks the leader in the background if needed, and reports whether the node has caught up.
func (t *target) reached(n *Node, asking *sync.WaitGroup) bool {
	if n.peers == nil { // a transport without calls
		return true
	}
	if t.asked {
		select {
		case t.index = <-t.told:
			t.asked = false
		default:
		}
	} else if t.index == nil {
		t.asked = true
		asking.Go(func() {
			ctx, cancel := context.WithTimeout(n.ctx, leaderCallTimeout)
			defer cancel()
			index, err := n.ReadIndex(ctx)
			if err != nil {
				n.log.Debug("the leader did not respond with its commit index", "error", err)
				select {
				case <-time.After(askEvery):
				case <-n.ctx.Done():
				}
				t.told <- nil
				return
			}
			t.told <- &index
		})
	}
	return t.index != nil && n.sm.applied.Load() >= *t.index
}

func (n *Node) caughtUp() bool {
	committed := n.raft.CommitIndex()
	return committed > 0 && n.raft.AppliedIndex() >= committed && n.feed.caughtUp(committed)
}

// watchFollower marks a follower that has lost its leader as not ready.
func (n *Node) watchFollower(leads bool) {
	if _, id := n.raft.LeaderWithID(); id == "" && !leads {
		n.readiness.set(false)
	}
}

// noteRefusal records since when proposals are rejected because of a leadership transfer.
func (n *Node) noteRefusal(err error) {
	switch {
	case err == nil:
		n.refusedSince.Store(0)
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		n.refusedSince.CompareAndSwap(0, time.Now().UnixNano())
	}
}

// refusalTimeouts is how long a leader may reject proposals, in election timeouts.
const refusalTimeouts = 3

// watchRefusals stops a leader that rejects proposals for too long: the library may not notice that
// a leadership transfer failed. It proposes an internal entry to be sure that rejections continue.
func (n *Node) watchRefusals(leads bool) {
	since := n.refusedSince.Load()
	switch {
	case since == 0:
	case !leads:
		n.refusedSince.Store(0)
	case time.Since(time.Unix(0, since)) > refusalTimeouts*n.cfg.ElectionTimeout:
		n.fail(fmt.Errorf("it has rejected all writes since %s because of an unfinished leadership transfer; restart the node", time.Unix(0, since).UTC().Format(time.RFC3339)))
	default:
		n.submit(func() raft.Future { return n.raft.Barrier(enqueueTimeout) }, func(error) {})
	}
}

func (n *Node) needsCheckpoint() bool {
	last, err := n.store.LastIndex()
	if err != nil || n.Failed() != nil || len(n.checkpoint) == 0 {
		return false
	}
	if n.cuts.due(time.Now()) > 0 && n.IsReady() && n.takeover.holds.Load() == 0 {
		return true
	}
	limit := n.cfg.CheckpointBytes
	if n.takeover.holds.Load() > 0 {
		limit *= heldLogs
	}
	return n.store.Bytes(n.snaps.latest.Load(), last) > limit
}

// Checkpoint makes applied entries durable in the state machine and truncates the log. Only one
// runs at a time; a concurrent call waits and then takes its own.
func (n *Node) Checkpoint(ctx context.Context) error {
	select {
	case <-n.checkpoint:
	case <-ctx.Done():
		return fmt.Errorf("checkpoint: %w", ctx.Err())
	}
	if err := n.Failed(); err != nil {
		n.checkpoint <- struct{}{}
		return err
	}
	n.sm.ctx.Store(&ctx)
	rc := n.raft.ReloadableConfig()
	cut := n.cuts.due(time.Now())
	rc.TrailingLogs = n.trailing(cut)
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.checkpoint <- struct{}{}
		return fmt.Errorf("checkpoint: %w", err)
	}
	done := make(chan error, 1)
	go func() {
		err := n.raft.Snapshot().Error()
		n.checkpoint <- struct{}{}
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			return checkpointFailure(err)
		}
		n.cuts.done(cut)
		return nil
	case <-ctx.Done():
		return fmt.Errorf("checkpoint: %w", ctx.Err())
	}
}

// checkpointFailure wraps ErrOverloaded if the checkpoint can be taken a moment later.
func checkpointFailure(err error) error {
	if isMembersPending(err) {
		return fmt.Errorf("checkpoint: %w: %w", ErrOverloaded, err)
	}
	return fmt.Errorf("checkpoint: %w", err)
}

// isMembersPending reports whether a checkpoint was refused because a membership change is in the
// log but not applied yet. That resolves itself. The library has no error value for it, only a
// text.
func isMembersPending(err error) bool {
	return err != nil && strings.Contains(err.Error(), "cannot take snapshot now")
}

// CutLog takes a checkpoint and deletes all entries before the call from disk, including those that
// share a file with later ones. After it, deleted data is no longer in this node's log; call it on
// each node. It writes an entry, so it needs a leader.
//
// A node of a cluster keeps the latest of these entries for slower nodes, for up to twice Config.CutDelay.
func (n *Node) CutLog(ctx context.Context) error {
	if err := n.store.Roll(); err != nil {
		return fmt.Errorf("truncate log: %w", err)
	}
	if err := n.newEntry(ctx); err != nil { // the new file must keep one entry
		return fmt.Errorf("truncate log: %w", err)
	}
	if !n.isAlone() {
		n.cuts.add(logCut{before: n.raft.AppliedIndex(), due: time.Now().Add(n.cfg.CutDelay)})
	}
	// The snapshot before the newest belongs to an earlier truncation and contains only indexes.
	return n.Checkpoint(ctx)
}

// trailing returns how many entries to keep after a checkpoint for slower nodes: none before the index cut. A single node
// keeps one, because the library expects the log to have an end.
func (n *Node) trailing(cut uint64) uint64 {
	if n.isAlone() {
		return 1
	}
	fromCut := max(n.raft.LastIndex(), cut) - cut + 1
	return max(1, min(n.store.EntriesWithin(n.cfg.TrailingBytes), fromCut))
}

func (n *Node) isAlone() bool { return len(n.raft.GetConfiguration().Configuration().Servers) <= 1 }
