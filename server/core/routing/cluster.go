// Package routing sends each request to a node that can serve it.
//
// On the path of an event, it forwards a request to the leader, which checks keys, rates, consent and
// duplicates in one place (Forwarder). On the path of a query, it waits until this node has applied what the
// client has seen (Freshness). It also has the part of the API that shows and changes the cluster (API).
package routing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/cluster/membership"
	"spoor/cluster/replicacheck"
	"spoor/cluster/transport"
	"spoor/server/core/api"
)

// Cluster is this node as a member of a cluster.
type Cluster interface {
	Leadership
	Progress
	Members
}

// Leadership finds the leader.
type Leadership interface {
	// Leader returns the current leader; id is "" if there is none.
	Leader() (id, address string)
	IsLeader() bool
	// Call sends a request to a node once. If the error is transport.ErrNotReached, nothing was sent.
	Call(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error
}

// Progress tells how much of the log this node has applied.
type Progress interface {
	AppliedIndex() uint64
	// WaitApplied returns as soon as this node has applied an entry.
	WaitApplied(ctx context.Context, index uint64) error
	// ReadIndex returns the entry that a linearizable read starting now has to see.
	ReadIndex(ctx context.Context) (uint64, error)
	// LastContact returns the time since this node has heard from its leader.
	LastContact() (age time.Duration, ok bool)
}

// Members shows and changes the members of the cluster.
type Members interface {
	Survey(ctx context.Context) membership.Status
	Counts() membership.Counts
	Join(ctx context.Context, q membership.JoinRequest, trusted bool) (membership.JoinAnswer, error)
	Remove(ctx context.Context, id string, force bool) error
	Promote(ctx context.Context, id string) (now bool, err error)
	Demote(ctx context.Context, id string) error
	Transfer(ctx context.Context, id string) error
	NewToken(ctx context.Context, life time.Duration) (membership.Token, error)
}

// SingleNode is the Cluster of a server without Raft. It always leads, and cannot get other members.
type SingleNode struct {
	Status  func() membership.Status // of a cluster with this node alone
	Applied func() uint64            // last applied log entry
}

// Leader implements Leadership.
func (n SingleNode) Leader() (id, address string) { return n.Status().Leader, "" }

// IsLeader implements Leadership.
func (n SingleNode) IsLeader() bool { return true }

// Call implements Leadership.
func (n SingleNode) Call(context.Context, string, *fasthttp.Request, *fasthttp.Response) error {
	return transport.ErrNotReached
}

// AppliedIndex implements Progress.
func (n SingleNode) AppliedIndex() uint64 { return n.Applied() }

// WaitApplied implements Progress. It does not wait: no other node can send a missing entry.
func (n SingleNode) WaitApplied(_ context.Context, index uint64) error {
	if n.Applied() < index {
		return context.DeadlineExceeded
	}
	return nil
}

// ReadIndex implements Progress.
func (n SingleNode) ReadIndex(context.Context) (uint64, error) { return n.Applied(), nil }

// LastContact implements Progress.
func (n SingleNode) LastContact() (age time.Duration, ok bool) { return 0, true }

// Survey implements Members.
func (n SingleNode) Survey(context.Context) membership.Status { return n.Status() }

// Counts implements Members.
func (n SingleNode) Counts() membership.Counts { return membership.Counts{} }

var errSingleNode = fmt.Errorf("%w: this server is not part of a cluster", membership.ErrRefused)

// Join implements Members.
func (n SingleNode) Join(context.Context, membership.JoinRequest, bool) (membership.JoinAnswer, error) {
	return membership.JoinAnswer{}, errSingleNode
}

// Remove implements Members.
func (n SingleNode) Remove(context.Context, string, bool) error { return errSingleNode }

// Promote implements Members.
func (n SingleNode) Promote(context.Context, string) (now bool, err error) {
	return false, errSingleNode
}

// Demote implements Members.
func (n SingleNode) Demote(context.Context, string) error { return errSingleNode }

// Transfer implements Members.
func (n SingleNode) Transfer(context.Context, string) error { return errSingleNode }

// NewToken implements Members.
func (n SingleNode) NewToken(context.Context, time.Duration) (membership.Token, error) {
	return membership.Token{}, errSingleNode
}

// CatchUp returns when this node has applied everything that was committed before the call.
func CatchUp(ctx context.Context, c Cluster) error {
	index, err := c.ReadIndex(ctx)
	if err != nil {
		return Failure(err)
	}
	return c.WaitApplied(ctx, index)
}

// Failure translates errors of package cluster into those of package api. ErrUnknown comes first, because it may wrap an
// error that alone would mean that nothing was stored.
func Failure(err error) error {
	for _, translation := range []struct{ from, to error }{
		{cluster.ErrUnknown, api.ErrUnknown},
		{cluster.ErrNotLeader, api.ErrNotLeader},
		{replicacheck.ErrNotLeader, api.ErrNotLeader},
		{cluster.ErrOverloaded, api.ErrOverloaded},
		{cluster.ErrTooLarge, api.ErrTooLarge},
		{cluster.ErrDiskFull, api.ErrDiskFull},
		{cluster.ErrClosed, api.ErrShuttingDown},
		{cluster.ErrTooNew, api.ErrOldNodes},
	} {
		if errors.Is(err, translation.from) {
			return fmt.Errorf("%w: %w", translation.to, err)
		}
	}
	return err
}
