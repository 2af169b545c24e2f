package node

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"spoor/cluster"
	"spoor/engine"
	"spoor/server/core/routing"
	"spoor/server/core/store"
	"spoor/server/core/tasks"
)

// RaftLog is the Log of a node in a cluster.
type RaftLog struct {
	node  *cluster.Node
	ready atomic.Bool
}

// NewRaftLog returns the log of node. It is ready after Wait has returned.
func NewRaftLog(node *cluster.Node) *RaftLog { return &RaftLog{node: node} }

// Wait returns as soon as the node has applied its log and there is a leader.
func (l *RaftLog) Wait(ctx context.Context) error {
	if err := l.node.WaitReady(ctx); err != nil {
		return err
	}
	l.ready.Store(true)
	return nil
}

// Ready implements Log.
func (l *RaftLog) Ready() error {
	if !l.ready.Load() {
		return errors.New("it is reading its log or waiting for a leader")
	}
	return nil
}

// A new leader rejects entries of newer versions until it knows that all members support them, which
// takes about a second.
const (
	versionTimeout = 3 * time.Second
	versionPause   = 50 * time.Millisecond
)

// Propose implements Log.
func (l *RaftLog) Propose(ctx context.Context, data []byte) (result engine.Result, index uint64, err error) {
	return l.propose(ctx, func() (any, uint64, error) { return l.node.Propose(ctx, data) })
}

// ProposeInOrder implements Log.
func (l *RaftLog) ProposeInOrder(ctx context.Context, data []byte, prepare func()) (engine.Result, uint64, error) {
	return l.propose(ctx, func() (any, uint64, error) { return l.node.ProposeInOrder(ctx, data, prepare) })
}

func (l *RaftLog) propose(ctx context.Context, try func() (any, uint64, error)) (result engine.Result, index uint64, err error) {
	applied, index, err := try()
	for waited := time.Duration(0); errors.Is(err, cluster.ErrTooNew) && waited < versionTimeout; waited += versionPause {
		if !tasks.Sleep(ctx, versionPause) {
			break
		}
		applied, index, err = try()
	}
	if err != nil {
		return result, 0, routing.Failure(err)
	}
	result, _ = applied.(engine.Result) // of datadir.StateMachine
	return result, index, nil
}

// Checkpoint implements Log.
func (l *RaftLog) Checkpoint(ctx context.Context) error {
	return routing.Failure(l.node.Checkpoint(ctx))
}

// CutLog implements Log.
func (l *RaftLog) CutLog(ctx context.Context) error { return routing.Failure(l.node.CutLog(ctx)) }

// Verify implements Log.
func (l *RaftLog) Verify(ctx context.Context) (first, last uint64, err error) {
	r, err := l.node.VerifyLog(ctx)
	if err != nil {
		return 0, 0, err
	}
	return r.FirstIndex, r.LastIndex, nil
}

// Cluster implements Log.
func (l *RaftLog) Cluster() store.ClusterStatus {
	s := l.node.Status()
	status := store.ClusterStatus{
		Node:   s.ID,
		Role:   strings.ToLower(s.State),
		Leader: s.LeaderID,
		Term:   s.Term,
		Commit: s.CommitIndex,
	}
	for _, m := range s.Nodes {
		status.Members = append(status.Members, store.Member{ID: m.ID, Address: m.Address, Voter: m.Voter})
	}
	return status
}
