package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v5"
	"github.com/hashicorp/raft"

	"spoor/internal/frame"
	"spoor/internal/vfs"
)

// State transfer brings a node the state of another one: when it needs log entries that were truncated, when its store is lost, or when
// its replica is damaged.
//
// The Raft library would stream the state as a snapshot. That does not fit gigabytes of immutable files: a broken connection would
// start over, files that the node has would be sent again, and the node would not answer its leader meanwhile. So a snapshot here has
// only an index, which means "the state machine has everything up to here", and the files travel beside Raft (package statesync):
//
//	leader                               follower
//	offers the snapshot at index S  -->  rejects it (errInstalling), and starts take
//	holds its log                   <--  Fetch: a state at an index T >= S, piece by piece, with checksums
//	offers S again and again             swap: records T in installedName, then replaces the state
//	offers S                        -->  accepts it, because the state machine is durable up to T >= S
//	sends the entries after S       -->  logs all of them, and applies those after T
//
// The invariant is that the state machine and the log together leave no gap: a snapshot is stored only when the state machine is
// durable up to its index (accept), and a state is refused if it is older than the newest snapshot or the start of the log (swap).
// The state may be ahead of the log. That is safe because a state has only committed entries, which no leader can take back. For the
// same reason, it does not matter if the sender loses its leadership meanwhile.
//
// A crash at any point leaves a node that can start:
//
//   - During Fetch, the store is untouched. The next attempt keeps the pieces that have arrived.
//   - Between writeInstalled and Swap, the record allows more than there is, which does no harm.
//   - Swap is one rename of the engine's manifest, so there is the old state or the new one.
//   - Between Swap and the accepted snapshot, the store is ahead of everything that the log knows. Open normally takes that for a
//     store and a log from different times, and refuses to start; installedName tells it otherwise. That is why it is written first.
//
// A repair (ReplaceState) can go backwards, since the other node's state may be older than what this one has applied. The library does
// not deliver entries twice, so swap applies them again from the local log before it lets the next one in, and writes a checkpoint.
//
// The transfer must also end on a busy leader. It would not if the leader moved on to a newer snapshot, or truncated the entries after
// S, faster than the follower downloads; see offerSnapshot and HoldLog.

// StateReceiver receives the state of other nodes.
type StateReceiver interface {
	// Fetch downloads the state of another node, which must cover the log at least up to an index.
	// It may take long. An interrupted transfer continues in the next call, also after a crash.
	Fetch(ctx context.Context, from Member, atLeast uint64) (StateTransfer, error)
	// Settled is called when the node has caught up. Leftovers of an unfinished Fetch can be
	// deleted.
	Settled()
}

// StateTransfer is a state that is ready to use.
type StateTransfer interface {
	// AppliedIndex returns the log index of the state.
	AppliedIndex() uint64
	// Swap replaces the state of the state machine, completely or not at all. Nothing is applied
	// meanwhile.
	Swap() error
	// Discard releases the transfer. After Swap it does not affect the state machine.
	Discard()
}

var (
	errInstall    = errors.New("this node needs log entries that no longer exist; set it up again from a backup of the leader's data directory")
	errInstalling = errors.New("receiving the leader's state; the snapshot will be accepted after that") // see isInstalling
)

// stateTransfers tracks the transfers to this node.
type stateTransfers struct {
	open    atomic.Bool // whether the library runs, so that there is a leader to ask
	running atomic.Bool
	mu      sync.Mutex
	from    string // node whose state was last requested
	failed  error  // error of the last transfer
	done    int    // number of completed transfers
	holds   atomic.Int32
	// unreported is the error of a transfer that the leader has not been told yet.
	unreported atomic.Pointer[error]
}

// accept decides about a snapshot from the leader.
func (n *Node) accept(m manifest) error {
	if n.cfg.Installer == nil {
		return errInstall
	}
	if n.sm.sm.DurableIndex() >= m.MachineIndex {
		return nil
	}
	if !n.takeover.open.Load() {
		return errInstalling
	}
	id, address := n.Leader()
	if id == "" || !n.takeover.running.CompareAndSwap(false, true) {
		return errInstalling
	}
	if err := n.takeover.unreported.Swap(nil); err != nil { // the leader pauses before the next attempt
		n.takeover.running.Store(false)
		return *err
	}
	n.background(func() {
		defer n.takeover.running.Store(false)
		if err := n.take(n.ctx, Member{ID: id, Address: address}, m.MachineIndex); err != nil {
			n.takeover.unreported.Store(&err)
		}
	})
	return errInstalling
}

const (
	// firstOfferPause and maxOfferPause bound the time between two offers of a snapshot.
	firstOfferPause = 10 * time.Millisecond
	maxOfferPause   = time.Second
	// maxOfferTime is how long the same snapshot is offered. The library then takes the newest one.
	maxOfferTime = time.Minute
	// nextOfferTime is longer than the library's longest pause before that.
	nextOfferTime = 15 * time.Second
	// catchUpTime is how long a follower that has accepted a snapshot has for reading the log after it.
	catchUpTime = time.Minute
)

// offerSnapshot calls send again and again while the follower is receiving the state. It keeps the log after the snapshot until the
// follower has had time to read it.
//
// The library would wait for up to 10 s and then send its newest snapshot. On a busy leader, that one is newer than the state that the
// follower has just received, so the follower would start over for ever.
func (n *Node) offerSnapshot(term uint64, send func() error) error {
	release := n.HoldLog()
	err := send()
	began := time.Now()
	pauses := backoff.ExponentialBackOff{InitialInterval: firstOfferPause, MaxInterval: maxOfferPause, Multiplier: 2}
	for isInstalling(err) && time.Since(began) < maxOfferTime {
		select {
		case <-time.After(pauses.NextBackOff()):
		case <-n.ctx.Done():
		}
		if n.ctx.Err() != nil || !n.leadsIn(term) {
			break
		}
		err = send()
	}
	switch {
	case err == nil:
		time.AfterFunc(catchUpTime, release)
	case isInstalling(err):
		time.AfterFunc(nextOfferTime, release)
	default:
		release()
	}
	return err
}

// isInstalling reports whether an error is errInstalling, also if it has come over the network as a string.
func isInstalling(err error) bool {
	return err != nil && strings.Contains(err.Error(), errInstalling.Error())
}

func (n *Node) leadsIn(term uint64) bool {
	return n.takeover.open.Load() && n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
}

// background runs a function that Close waits for.
func (n *Node) background(f func()) {
	n.takeover.mu.Lock()
	defer n.takeover.mu.Unlock()
	if n.ctx.Err() == nil { // otherwise nobody is waiting
		n.wg.Go(f)
	}
}

// ReplaceState receives the state of another node, because this node's state is corrupt. Later log
// entries are applied again. Until the switch, the old state is used.
func (n *Node) ReplaceState(ctx context.Context, from Member) error {
	if n.cfg.Installer == nil {
		return errInstall
	}
	if !n.takeover.running.CompareAndSwap(false, true) {
		return errInstalling
	}
	defer n.takeover.running.Store(false)
	defer n.HoldLog()() // entries after the other node's state are applied from the log
	return n.take(ctx, from, 0)
}

// take downloads a state and switches to it.
func (n *Node) take(ctx context.Context, from Member, atLeast uint64) (err error) {
	n.log.Info("receiving the state of another node", "from", from.ID, "at_least", atLeast)
	defer func() {
		n.takeover.mu.Lock()
		n.takeover.from, n.takeover.failed = from.ID, err
		if err == nil {
			n.takeover.done++
		}
		n.takeover.mu.Unlock()
		if err != nil && n.ctx.Err() == nil {
			n.log.Warn("state transfer failed; retrying", "from", from.ID, "error", err)
		}
	}()
	atLeast = max(atLeast, n.snaps.machine.Load())
	got, err := n.cfg.Installer.Fetch(ctx, from, atLeast)
	if err != nil {
		return fmt.Errorf("receive state of node %s: %w", from.ID, err)
	}
	defer got.Discard()
	if err := n.swap(ctx, got); err != nil {
		return fmt.Errorf("receive state of node %s: %w", from.ID, err)
	}
	n.log.Info("state transfer complete", "from", from.ID, "applied", got.AppliedIndex())
	return nil
}

// ErrNoOther is wrapped if a node has lost its state, and there is no other node that has it.
var ErrNoOther = errors.New("no other node has this state")

// receiveLost receives the state of any other member before the library starts.
func (n *Node) receiveLost() error {
	first, err := n.store.FirstIndex()
	if err != nil {
		return err
	}
	least := n.snaps.machine.Load()
	if first > 0 {
		least = max(least, first-1)
	}
	if least == 0 {
		return nil // the log has everything
	}
	members, err := n.lastMembers()
	if err != nil {
		return err
	}
	failures := []error{ErrNoOther}
	for _, m := range members {
		if m.ID == raft.ServerID(n.cfg.ID) || n.cfg.Installer == nil {
			continue
		}
		from := Member{ID: string(m.ID), Address: string(m.Address)}
		n.log.Warn("the state of this node was lost; receiving that of another one", "from", from.ID)
		got, err := n.cfg.Installer.Fetch(n.ctx, from, least)
		if err != nil {
			failures = append(failures, fmt.Errorf("receive the state of node %s: %w", from.ID, err))
			continue
		}
		defer got.Discard()
		if err := n.snaps.writeInstalled(got.AppliedIndex()); err != nil {
			return err
		}
		return got.Swap()
	}
	return errors.Join(failures...)
}

// lastMembers returns the newest configuration in the log, or that of the newest snapshot.
func (n *Node) lastMembers() ([]raft.Server, error) {
	meta, _, err := n.snaps.newest()
	if err != nil {
		return nil, err
	}
	members := meta.Configuration.Servers
	last, err := n.store.LastIndex()
	if err != nil {
		return nil, err
	}
	for i := meta.Index + 1; i <= last; i++ {
		var l raft.Log
		if err := n.store.GetLog(i, &l); err != nil {
			return nil, err
		}
		if l.Type == raft.LogConfiguration {
			members = raft.DecodeConfiguration(l.Data).Servers
		}
	}
	return members, nil
}

// swap replaces the state between two entries. No checkpoint may run meanwhile: it would record
// indexes of the old state.
func (n *Node) swap(ctx context.Context, got StateTransfer) error {
	select {
	case <-n.checkpoint:
		defer func() { n.checkpoint <- struct{}{} }()
	case <-ctx.Done():
		return ctx.Err()
	}
	index := got.AppliedIndex()
	if least := n.snaps.machine.Load(); index < least {
		return fmt.Errorf("it covers the log up to entry %d, but this log was truncated after entry %d", index, least)
	}
	m := n.sm
	m.mu.Lock()
	defer m.mu.Unlock()
	applied := m.applied.Load()
	if first, _ := n.store.FirstIndex(); index < applied && first > index+1 {
		return fmt.Errorf("it covers the log up to entry %d, but this log starts with entry %d", index, first)
	}
	if index > applied {
		if err := n.snaps.writeInstalled(index); err != nil {
			return err
		}
	}
	if err := got.Swap(); err != nil {
		return err
	}
	for i := index + 1; i <= applied; i++ {
		var l raft.Log
		if err := n.store.GetLog(i, &l); err != nil {
			err = fmt.Errorf("apply entry %d again: %w", i, err)
			n.fail(err) // a restart reads them
			return err
		}
		if l.Type == raft.LogCommand {
			m.sm.Apply(l.Index, l.Data)
		}
	}
	m.skip = max(m.skip, index)
	m.applied.Store(max(applied, index))
	if index < applied {
		// The next start must not find a state machine that is behind the newest snapshot.
		if _, err := m.sm.Checkpoint(ctx); err != nil {
			return err
		}
	}
	return nil
}

// HoldLog prevents log truncation until release is called, because another node needs the entries.
// Explicit checkpoints and a log that is too long still truncate it.
func (n *Node) HoldLog() (release func()) {
	n.takeover.holds.Add(1)
	return sync.OnceFunc(func() { n.takeover.holds.Add(-1) })
}

// heldLogs is the maximum length of a held log, in multiples of CheckpointBytes.
const heldLogs = 8

// installedName is the file that records up to which index the state machine was ahead of its log
// after a state transfer.
const installedName = "installed"

func (s *snapshots) writeInstalled(index uint64) error {
	b, err := encodeManifest(index)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(s.fs, filepath.Join(s.dir, installedName), frame.WrapLine(b))
}

// installed returns the index in that file, or 0.
func (s *snapshots) installed() (uint64, error) {
	name := filepath.Join(s.dir, installedName)
	b, err := vfs.ReadFile(s.fs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	body, err := checked(b)
	var m manifest
	if err == nil {
		err = json.Unmarshal(body, &m)
	}
	if err != nil {
		return 0, fmt.Errorf("read %s: %w", name, err)
	}
	return m.MachineIndex, nil
}

// StateTransferStatus describes the transfers to this node.
type StateTransferStatus struct {
	Running bool
	From    string // node whose state it is, or ""
	Done    int    // number of completed transfers since the start
	Failed  string // error of the last transfer, or ""
}

func (n *Node) installStatus() StateTransferStatus {
	n.takeover.mu.Lock()
	defer n.takeover.mu.Unlock()
	s := StateTransferStatus{Running: n.takeover.running.Load(), From: n.takeover.from, Done: n.takeover.done}
	if n.takeover.failed != nil {
		s.Failed = n.takeover.failed.Error()
	}
	return s
}
