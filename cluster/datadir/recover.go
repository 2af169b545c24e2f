package datadir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/hashicorp/raft"

	"spoor/cluster"
	"spoor/cluster/logstore"
	"spoor/engine"
	"spoor/internal/vfs"
)

// recoveredSuffix is appended to the log and snapshots that a recovery replaces.
const recoveredSuffix = ".before-recover"

// Recovered is the result of Recover.
type Recovered struct {
	Dir string `json:"dir"`
	// OldCluster is the previous cluster of the node.
	OldCluster string `json:"old_cluster"`
	// Index is the last log entry in the store.
	Index uint64 `json:"index"`
	// Applied is the number of entries that were only in the log.
	Applied int `json:"applied"`
}

// RecoverOptions configure Recover.
type RecoverOptions struct {
	FS      vfs.FS
	Dir     string
	NodeID  string
	Logger  *slog.Logger
	OnFatal func(error)
}

// Recover turns a data directory into a new cluster of one node, after its cluster lost the
// majority for good. It applies everything in the node's log, committed or not. The new cluster has
// a new id: nodes of the old cluster are rejected, and there cannot be two leaders. Entries that
// other nodes acknowledged and this node never received are lost. The old log is kept.
func Recover(ctx context.Context, o RecoverOptions) (r *Recovered, err error) {
	store, backup, err := storeOf(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	if backup {
		return nil, fmt.Errorf("%w in %s: it is a backup; use spoor restore", ErrNoData, o.Dir)
	}
	db, err := engine.Open(store, engine.Options{
		FS: o.FS, Logger: o.Logger, OnFatal: o.OnFatal,
		ManualCompaction: true,
	})
	if err != nil {
		return nil, fmt.Errorf("recover %s: %w", o.Dir, err)
	}
	r = &Recovered{Dir: o.Dir}
	err = recoverInto(ctx, o, db, r)
	if err = errors.Join(err, db.Close()); err != nil {
		return nil, fmt.Errorf("recover %s: %w", o.Dir, err)
	}
	return r, nil
}

// WasRecovered reports whether a data directory still has the log that Recover has replaced.
func WasRecovered(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(filepath.Join(dir, cluster.LogDir) + recoveredSuffix)
	return err == nil
}

func recoverInto(ctx context.Context, o RecoverOptions, db *engine.DB, r *Recovered) error {
	log, snaps := filepath.Join(o.Dir, cluster.LogDir), filepath.Join(o.Dir, cluster.SnapshotsDir)
	// An interrupted recovery has already moved the log; continue from there.
	kept := log + recoveredSuffix
	_, err := o.FS.Stat(log)
	switch {
	case err == nil:
		if _, err := cluster.Verify(ctx, o.FS, o.Dir, db.DurableIndex()); err != nil {
			return err
		}
		if err := applyLog(ctx, o, log, db, r); err != nil {
			return err
		}
		db.SkipLostEntries() // a state from another node can be ahead of this log
		if r.Index, err = db.Checkpoint(ctx); err != nil {
			return err
		}
		for _, dir := range []string{kept, snaps + recoveredSuffix} {
			if err := o.FS.RemoveAll(dir); err != nil { // from an earlier recovery
				return err
			}
		}
		if err := o.FS.Rename(log, kept); err != nil {
			return err
		}
	case errors.Is(err, fs.ErrNotExist):
		if _, kerr := o.FS.Stat(kept); kerr != nil {
			return errors.Join(fmt.Errorf("no log in %s", log), kerr)
		}
		r.Index = db.DurableIndex()
	default:
		return err
	}
	if _, err := o.FS.Stat(snaps + recoveredSuffix); errors.Is(err, fs.ErrNotExist) {
		if err := o.FS.Rename(snaps, snaps+recoveredSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := o.FS.SyncDir(o.Dir); err != nil {
		return err
	}
	return cluster.Bootstrap(o.FS, o.Dir, o.NodeID, r.Index)
}

// applyLog applies the log entries that the store does not have.
func applyLog(ctx context.Context, o RecoverOptions, dir string, db *engine.DB, r *Recovered) error {
	s, err := logstore.Open(logstore.Options{
		FS: o.FS, Dir: dir, SegmentBytes: logstore.MinSegmentBytes,
		OnFatal: o.OnFatal, Logger: o.Logger,
	})
	if err != nil {
		return err
	}
	r.OldCluster = s.Cluster().String()
	err = func() error {
		first, err := s.FirstIndex()
		if err != nil {
			return err
		}
		last, err := s.LastIndex()
		if err != nil {
			return err
		}
		for i := max(first, db.DurableIndex()+1); i > 0 && i <= last; i++ {
			if err := ctx.Err(); err != nil {
				return err
			}
			var l raft.Log
			if err := s.GetLog(i, &l); err != nil {
				return err
			}
			if l.Type == raft.LogCommand {
				db.Apply(i, l.Data)
				r.Applied++
			}
		}
		return nil
	}()
	return errors.Join(err, s.Close())
}
