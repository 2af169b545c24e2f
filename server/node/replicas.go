package node

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"time"

	"spoor/cluster"
	"spoor/cluster/datadir"
	"spoor/cluster/replicacheck"
	"spoor/cluster/statesync"
	"spoor/cluster/transport"
	"spoor/engine"
	"spoor/internal/vfs"
)

// ReplicaConfig configures how the nodes of a cluster stay the same.
type ReplicaConfig struct {
	// maximum rate for receiving the state of another node, in bytes per second; 0 for no limit
	PullBytes   int64
	VerifyEvery time.Duration // time between replica consistency checks; 0 for only on request
	NoRepair    bool          // do not replace a replica that is damaged or differs
}

// replicas keeps this node the same as the others: it receives the state of another node when it is too
// far behind, sends its own state to others, and compares itself with them.
type replicas struct {
	cfg       ReplicaConfig
	log       *slog.Logger
	checker   *replicacheck.Checker
	leases    *statesync.Leases // snapshots that other nodes read
	transport atomic.Pointer[transport.Transport]
	damage    chan error // that the checker has not been told yet
}

func newReplicas(cfg ReplicaConfig, log *slog.Logger) *replicas {
	every := cfg.VerifyEvery
	if every <= 0 {
		every = -1
	}
	return &replicas{cfg: cfg, log: log, damage: make(chan error, 1), checker: replicacheck.New(replicacheck.Options{
		Every:  every,
		Repair: !cfg.NoRepair, Logger: log,
	})}
}

// receiver returns what replaces the state of db by that of another node.
func (r *replicas) receiver(db *engine.DB, fsys vfs.FS, dataDir string) cluster.StateReceiver {
	store := filepath.Join(dataDir, datadir.StoreDir)
	return statesync.NewPuller(db, statesync.Options{
		FS:             fsys,
		Dir:            filepath.Join(dataDir, statesync.Dir),
		Stores:         []string{store, store + damagedSuffix},
		Damaged:        store + damagedSuffix,
		BytesPerSecond: r.cfg.PullBytes,
		Logger:         r.log,
		Dial: func(node, address string) (statesync.Source, error) {
			port := r.transport.Load()
			if port == nil {
				return nil, transport.ErrNotReached
			}
			return statesync.Remote(port, node, address), nil
		},
	})
}

// start is called when the node has started.
func (r *replicas) start(node *cluster.Node, db *engine.DB) {
	r.leases = statesync.NewLeases(db, statesync.LeaseOptions{Hold: node.HoldLog, Logger: r.log})
	if port := node.Peers(); port != nil {
		r.leases.Serve(port)
	}
	r.checker.Start(node, node.Peers())
}

// noteDamage implements engine.Options.OnDamage.
func (r *replicas) noteDamage(err error) {
	select {
	case r.damage <- err:
	default: // one check covers both
	}
}

// reportDamage has the replicas checked whenever a read finds damage, until ctx ends.
func (r *replicas) reportDamage(ctx context.Context) {
	for {
		select {
		case err := <-r.damage:
			r.checker.Suspect(err)
		case <-ctx.Done():
			return
		}
	}
}

// close is called before the node is closed.
func (r *replicas) close() {
	r.checker.Close()
	r.leases.Close()
}
