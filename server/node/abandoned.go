package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"spoor/cluster"
	"spoor/engine/objstore"
)

// claimEvery is how soon a node says whose its objects are. It costs no request unless they are new.
const claimEvery = time.Second

// removeAbandoned removes the offloaded segments of removed nodes and replaced stores, until ctx ends. They have data of people
// who ask to be deleted later.
func (n *Node) removeAbandoned(ctx context.Context) {
	within := cmp.Or(n.cfg.EraseWithin, 24*time.Hour)
	janitor := objstore.Janitor{
		Store: n.cfg.Archive.Store,
		Self:  objstore.Owner{Cluster: n.raft.Status().ClusterID, Node: n.cfg.ID},
		Grace: within / 2,
	}
	hasLeft := func(id string) bool { // only the leader is sure to know the members
		return n.backend.Leads() && !slices.ContainsFunc(n.raft.Status().Nodes, func(m cluster.Member) bool { return m.ID == id })
	}
	tick := time.NewTicker(claimEvery)
	defer tick.Stop()
	for swept := time.Now(); ctx.Err() == nil; {
		err := janitor.Claim(ctx, n.db.ObjectPrefix())
		if time.Since(swept) >= within/24 {
			swept = time.Now()
			if err == nil && n.raft.Peers() != nil {
				err = janitor.Sweep(ctx, swept, hasLeft)
			}
			if err != nil && ctx.Err() == nil {
				n.log.Warn("cannot look for segments of removed nodes in object storage; trying again", "error", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}
