package node

import (
	"fmt"

	"spoor/cluster/membership"
	"spoor/cluster/replicacheck"
	"spoor/server/core/routing"
)

// Peers is the cluster as package server sees it: its members, and the checks of their replicas.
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
	return p.Checker.Compare(begin)
}

// Replicas counts the results of replica consistency checks.
func (p Peers) Replicas() replicacheck.Counts {
	if p.Checker == nil {
		return replicacheck.Counts{}
	}
	return p.Checker.Counts()
}
