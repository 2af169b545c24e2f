package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"spoor/cluster"
	"spoor/engine/objstore"
	"spoor/server/core/tasks"
)

const (
	// claimEvery is how soon a node claims objects that an earlier version has uploaded. It costs no request once they are claimed.
	claimEvery = time.Second
	// maxOwnerWait is how long an upload waits for the start of the node. It must end, because the start can wait for the store.
	maxOwnerWait = 10 * time.Second
)

// objectOwner records the owner of objects before they are uploaded. Otherwise a node that stops for good right after an upload would
// leave objects that nobody ever deletes.
type objectOwner struct {
	store objstore.Store
	self  objstore.Owner
	once  sync.Once
	known chan struct{} // closed when self has its cluster
}

func newObjectOwner(store objstore.Store, node string) *objectOwner {
	return &objectOwner{store: store, self: objstore.Owner{Node: node}, known: make(chan struct{})}
}

// setCluster lets uploads begin. Call it once the node is sure to run in that cluster.
func (o *objectOwner) setCluster(id string) {
	o.once.Do(func() {
		o.self.Cluster = id
		close(o.known)
	})
}

// claim is objstore.OffloadOptions.Claim.
func (o *objectOwner) claim(ctx context.Context, prefix string) error {
	select {
	case <-o.known:
		return o.self.Claim(ctx, o.store, prefix)
	case <-time.After(maxOwnerWait):
		return errors.New("this node is still starting")
	case <-ctx.Done():
		return ctx.Err()
	}
}

// removeAbandoned removes the offloaded segments of removed nodes and replaced stores, until ctx ends. They have data of people
// who ask to be deleted later.
func (n *Node) removeAbandoned(ctx context.Context) {
	within := cmp.Or(n.cfg.EraseWithin, 24*time.Hour)
	janitor := objstore.Janitor{
		Store: n.cfg.Archive.Store,
		Self:  n.owner.self,
		Grace: within / 2,
	}
	hasLeft := func(id string) bool { // only the leader is sure to know the members
		return n.store.Leads() && !slices.ContainsFunc(n.raft.Status().Nodes, func(m cluster.Member) bool { return m.ID == id })
	}
	swept := time.Now()
	sweep := func(ctx context.Context) error {
		err := janitor.Claim(ctx, n.db.ObjectPrefix())
		if time.Since(swept) < within/24 {
			return nil // a claim lasts for hours, so a failure matters only now and then
		}
		swept = time.Now()
		if err == nil && n.raft.Peers() != nil {
			err = janitor.Sweep(ctx, swept, hasLeft)
		}
		return err
	}
	tasks.Repeat(ctx, n.log, tasks.Job{Name: "look for segments of removed nodes in object storage", Every: claimEvery, Run: sweep})
}
