package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"spoor/cluster/membership"
	"spoor/cluster/replicacheck"
	"spoor/server/core/api"
	"spoor/server/core/routing"
)

// Peers is the cluster as package server sees it: a Membership with the errors of that package.
type Peers struct {
	*membership.Membership
	Checker *replicacheck.Checker // nil: no replica consistency checks
}

var (
	_ routing.Cluster  = Peers{}
	_ routing.Verifier = Peers{}
)

// Verify reports the last replica consistency check, and starts another one if begin is set.
func (p Peers) Verify(begin bool) (replicacheck.Report, error) {
	if p.Checker == nil {
		return replicacheck.Report{}, fmt.Errorf("%w: this node runs without replica consistency checks",
			membership.ErrRefused)
	}
	report, err := p.Checker.Compare(begin)
	if errors.Is(err, replicacheck.ErrNotLeader) {
		err = fmt.Errorf("%w: %w", api.ErrNotLeader, err)
	}
	return report, err
}

// Replicas counts the results of replica consistency checks.
func (p Peers) Replicas() replicacheck.Counts {
	if p.Checker == nil {
		return replicacheck.Counts{}
	}
	return p.Checker.Counts()
}

// ReadIndex implements routing.Cluster.
func (p Peers) ReadIndex(ctx context.Context) (uint64, error) {
	index, err := p.Membership.ReadIndex(ctx)
	return index, changeFailure(err)
}

// Join implements routing.Cluster.
func (p Peers) Join(ctx context.Context, request membership.JoinRequest, trusted bool) (membership.JoinAnswer, error) {
	response, err := p.Membership.Join(ctx, request, trusted)
	return response, changeFailure(err)
}

// Remove implements routing.Cluster.
func (p Peers) Remove(ctx context.Context, id string, force bool) error {
	return changeFailure(p.Membership.Remove(ctx, id, force))
}

// Promote implements routing.Cluster.
func (p Peers) Promote(ctx context.Context, id string) (now bool, err error) {
	now, err = p.Membership.Promote(ctx, id)
	return now, changeFailure(err)
}

// Demote implements routing.Cluster.
func (p Peers) Demote(ctx context.Context, id string) error {
	return changeFailure(p.Membership.Demote(ctx, id))
}

// Transfer implements routing.Cluster.
func (p Peers) Transfer(ctx context.Context, id string) error {
	return changeFailure(p.Membership.Transfer(ctx, id))
}

// NewToken implements routing.Cluster.
func (p Peers) NewToken(ctx context.Context, life time.Duration) (membership.Token, error) {
	token, err := p.Membership.NewToken(ctx, life)
	return token, changeFailure(err)
}

func changeFailure(err error) error {
	if err == nil {
		return nil
	}
	if translated := proposeFailure(err); translated != err {
		return translated
	}
	return fmt.Errorf("change the cluster: %w", err)
}
