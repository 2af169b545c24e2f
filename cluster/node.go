// Package cluster replicates log entries: Propose appends an entry to the Raft log, which is the
// only write-ahead log, and returns when a majority has synced it and this node has applied it. A
// single node works the same way, without a network.
//
// The state machine makes entries durable later and in larger batches. Checkpoint waits for that
// and truncates the log. At start, the state machine receives the entries that it does not have
// yet.
//
// The package also works around known problems of the Raft library. The log itself is in package
// logstore.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"spoor/cluster/logstore"
	"spoor/cluster/transport"
)

// Node is a member of the cluster. It is safe for concurrent use.
type Node struct {
	cfg   Config
	log   *slog.Logger
	store *logstore.Store
	feed  *logReader
	snaps *snapshots
	sm    *fsm
	raft  *raft.Raft
	addr  raft.ServerAddress   // of this node, for the others
	peers *transport.Transport // nil if other nodes cannot connect

	queue chan *pending // pending requests to the library, oldest first
	order sync.Mutex    // held from preparing an entry until it has its place in the log
	load  load

	takeover  stateTransfers
	readiness readiness
	entered   atomic.Uint64 // last term in which this node has applied an entry as the leader
	commands  atomic.Uint32 // newest entry version that may be proposed
	fatal     atomic.Pointer[error]
	// refusedSince is when the library started to reject proposals because of a leadership
	// transfer, in nanoseconds; 0 if it accepts them.
	refusedSince atomic.Int64
	checkpoint   chan struct{} // holds a token while no checkpoint is running
	notify       chan bool     // the library reports here whether this node leads
	ctx          context.Context
	stop         context.CancelFunc
	wg           sync.WaitGroup // watch and what it starts
	answering    sync.WaitGroup // the goroutine that delivers results
	closing      sync.Once
	closed       error

	cuts pendingCuts
}

// ErrOwnCluster is wrapped if a node was to join others, but its log has begun a cluster, see Config.MustHaveJoined.
var ErrOwnCluster = errors.New("the log belongs to a cluster of this node alone")

// Open starts a node. Entries of the log that are not durable in the state machine are applied in
// the background; see WaitReady.
func Open(cfg Config, sm StateMachine) (*Node, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, fmt.Errorf("open node: %w", err)
	}
	n := &Node{
		cfg: cfg, log: cfg.Logger,
		queue:      make(chan *pending, cfg.MaxInFlight+maxInternal),
		load:       newLoad(&cfg),
		readiness:  newReadiness(),
		checkpoint: make(chan struct{}, 1),
		notify:     make(chan bool, 16),
	}
	n.checkpoint <- struct{}{}
	n.AllowCommands(1)
	n.ctx, n.stop = context.WithCancel(context.Background())
	if err := n.open(sm); err != nil {
		n.stop()
		if n.peers != nil {
			_ = n.peers.Close()
		}
		if n.store != nil {
			_ = n.store.Close()
		}
		return nil, fmt.Errorf("open node %s: %w", cfg.ID, err)
	}
	n.answering.Add(1)
	go n.answer()
	n.wg.Add(1)
	go n.watch()
	return n, nil
}

func (n *Node) open(sm StateMachine) error {
	var err error
	n.store, err = logstore.Open(logstore.Options{
		FS: n.cfg.FS, Dir: filepath.Join(n.cfg.Dir, LogDir),
		Cluster: n.cfg.ClusterID, NewCluster: logstore.ClusterID(uuid.New()),
		SegmentBytes: n.cfg.SegmentBytes, StallLimit: n.cfg.StallLimit,
		OnFatal: n.fail, Logger: n.log,
	})
	if err != nil {
		return err
	}
	if n.snaps, err = openSnapshots(n.cfg.FS, filepath.Join(n.cfg.Dir, SnapshotsDir)); err != nil {
		return err
	}
	trans, err := n.newTransport()
	if err != nil {
		return err
	}
	if err := n.openState(sm, trans); err != nil {
		if t, ok := trans.(raft.WithClose); ok {
			_ = t.Close()
		}
		return err
	}
	return nil
}

// openState checks that the state machine and the log belong together, and starts the library.
func (n *Node) openState(sm StateMachine, trans raft.Transport) error {
	if n.cfg.StateLost {
		if n.cfg.OnStateLost != nil {
			n.cfg.OnStateLost(n.store.Cluster().String())
		}
		if err := n.receiveLost(); err != nil {
			return err
		}
	}
	first, _ := n.store.FirstIndex()
	last, _ := n.store.LastIndex()
	if err := checkFit(n.snaps, first, last, sm.DurableIndex(), n.cfg.Dir); err != nil {
		return err
	}
	n.feed = newFeed(n.store, func() (index, term uint64) { return n.snaps.latest.Load(), n.snaps.term.Load() })
	n.sm = &fsm{sm: sm, skip: sm.DurableIndex(), feed: n.feed, latest: &n.snaps.latest, fail: n.fail}
	n.sm.applied.Store(n.sm.skip) // sessions that were served before the restart can continue
	n.snaps.accept = n.accept
	return n.start(trans)
}

// start starts the library.
func (n *Node) start(trans raft.Transport) error {
	rc := n.cfg.raftConfig(n.notify)
	self := raft.Server{ID: rc.LocalID, Address: trans.LocalAddr()}
	stable := votes{n.store.StableStore(), &n.feed.ghosts, trans.EncodePeer(self.ID, self.Address)}
	if n.cfg.Bootstrap {
		if err := n.bootstrap(stable, self); err != nil {
			return fmt.Errorf("make a cluster: %w", err)
		}
	}
	r, err := raft.NewRaft(rc, n.sm, n.feed, stable, n.snaps, trans)
	if err != nil {
		return err
	}
	n.raft, n.addr = r, self.Address
	n.takeover.open.Store(true)
	if n.peers != nil {
		n.serveOthers(n.peers)
	}
	committed := r.CommitIndex
	n.feed.committed.Store(&committed)
	if servers := r.GetConfiguration().Configuration().Servers; len(servers) == 1 {
		if servers[0].ID != self.ID {
			return errors.Join(fmt.Errorf("the data in %s belongs to a single node named %s; use that name", n.cfg.Dir,
				servers[0].ID), r.Shutdown().Error())
		}
		if hadNoPort := string(servers[0].Address) == n.cfg.ID; hadNoPort && n.cfg.MustHaveJoined {
			return errors.Join(ErrOwnCluster, r.Shutdown().Error())
		}
		if last, durable := r.LastIndex(), n.sm.sm.DurableIndex(); durable > last {
			return errors.Join(fmt.Errorf("the store in %s contains entry %d, but the log ends with entry %d, and there is no other node to get the rest from; restore a backup", n.cfg.Dir, durable, last), r.Shutdown().Error())
		}
		n.electAlone()
	} else if len(servers) > 1 && n.peers == nil && n.cfg.Transport == nil {
		return errors.Join(fmt.Errorf("the data in %s belongs to a cluster of %d nodes; give the address for other nodes (spoor serve --raft HOST:PORT)", n.cfg.Dir, len(servers)), r.Shutdown().Error())
	}
	return nil
}

// bootstrap writes the first entry of a new cluster with this node as its only member. Unlike the
// library's own function, it can be repeated after a crash.
func (n *Node) bootstrap(stable raft.StableStore, self raft.Server) error {
	if last, err := n.store.LastIndex(); err != nil || last > 0 || n.snaps.latest.Load() > 0 {
		return err
	}
	const firstTerm = 1
	term, err := stable.GetUint64([]byte(keyCurrentTerm))
	if err == nil && term > firstTerm {
		return fmt.Errorf("this node has been in another cluster; use an empty directory instead of %s", n.cfg.Dir)
	}
	if err := stable.SetUint64([]byte(keyCurrentTerm), firstTerm); err != nil {
		return err
	}
	servers := raft.Configuration{Servers: []raft.Server{self}}
	return n.store.StoreLog(&raft.Log{
		Index: 1, Term: firstTerm, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(servers),
	})
}

// electAlone skips the wait for a leader that cannot exist. The library checks its election timer
// again when the timeout gets shorter.
func (n *Node) electAlone() {
	rc := n.raft.ReloadableConfig()
	rc.HeartbeatTimeout--
	if err := n.raft.ReloadConfig(rc); err != nil {
		n.log.Warn("cannot speed up the first election", "error", err)
	}
}

// checkFit compares the log, the newest snapshot and the state machine, to detect missing entries.
func checkFit(snaps *snapshots, first, last, durable uint64, dir string) error {
	meta, data, err := snaps.newest()
	if err != nil {
		return err
	}
	if first > meta.Index+1 {
		return fmt.Errorf("%w: it starts with entry %d, but the newest snapshot ends with entry %d; restore %s from a backup", logstore.ErrDamaged, first, meta.Index, dir)
	}
	installed, err := snaps.installed()
	if err != nil {
		return err
	}
	if durable > max(last, meta.Index, installed) {
		return fmt.Errorf("%w: it ends with entry %d, but the store contains entry %d; they are from different times, restore them together", logstore.ErrDamaged, max(last, meta.Index), durable)
	}
	if meta.Index == 0 {
		return nil
	}
	m, err := readManifest(data)
	if err != nil {
		return err
	}
	if durable < m.MachineIndex {
		return fmt.Errorf("%w: it was truncated when the store contained everything up to entry %d, but the store ends with entry %d; they are from different times, restore them together", logstore.ErrDamaged, m.MachineIndex, durable)
	}
	return nil
}

// fail is called when the log fails.
func (n *Node) fail(err error) {
	if n.fatal.CompareAndSwap(nil, &err) {
		n.log.Error("the node must stop", "error", err)
		n.cfg.OnFatal(err)
	}
}

// Failed returns the error that stopped the node, or nil.
func (n *Node) Failed() error {
	if e := n.fatal.Load(); e != nil {
		return *e
	}
	return nil
}

// Close waits for pending proposals, takes a checkpoint for a fast next start, and stops the node.
// If ctx expires, it skips the rest. Acknowledged entries are safe in any case.
func (n *Node) Close(ctx context.Context) error {
	n.closing.Do(func() { n.closed = n.close(ctx) })
	return n.closed
}

func (n *Node) close(ctx context.Context) error {
	drained := n.load.close()
	var errs []error
	select {
	case <-drained:
	case <-ctx.Done():
		errs = append(errs, fmt.Errorf("close node: proposals are still pending: %w", ctx.Err()))
	}
	if n.Failed() == nil && len(errs) == 0 {
		if err := n.Checkpoint(ctx); isMembersPending(err) {
			n.log.Info("closed without a checkpoint because of a membership change in progress; the next start reads the log", "error", err)
		} else if err != nil {
			errs = append(errs, fmt.Errorf("close node: %w", err))
		}
	}
	return errors.Join(append(errs, n.shutdown(ctx))...)
}

// shutdown stops all goroutines.
func (n *Node) shutdown(ctx context.Context) error {
	n.takeover.mu.Lock() // background starts nothing after this
	n.stop()
	n.takeover.mu.Unlock()
	n.feed.release()
	stopped := make(chan error, 1)
	go func() {
		n.wg.Wait()
		err := n.raft.Shutdown().Error()
		close(n.queue)
		n.answering.Wait()
		if n.peers != nil {
			err = errors.Join(err, n.peers.Close())
		}
		stopped <- errors.Join(err, n.store.Close())
	}()
	select {
	case err := <-stopped:
		return err
	case <-ctx.Done():
		return fmt.Errorf("stop node: %w", ctx.Err())
	}
}
