package objstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"path"
	"time"
)

// Each store removes its own unused objects. But a node can be removed from its cluster, and a damaged store replaced. No
// deletion would ever reach their objects. So each node says whose its objects are:
//
//	_cold/PREFIX/00000017.seg
//	_cold_owners/PREFIX          {"cluster":"...","node":"n1"}
const ownersDir = "_cold_owners/"

// Owner is a node of a cluster.
type Owner struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
}

// Claim records that a prefix is that of the node's store.
func (o Owner) Claim(ctx context.Context, store Store, prefix string) error {
	b, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return store.Put(ctx, ownersDir+prefix, bytes.NewReader(b), int64(len(b)))
}

// Janitor removes the offloaded segments of stores that a cluster no longer has. It never touches those of other clusters, or
// without a known owner.
type Janitor struct {
	Store Store
	Self  Owner
	// Grace is how long segments must have been abandoned.
	Grace time.Duration

	claimed string
	since   map[string]time.Time // when a prefix was first seen abandoned
}

// Claim records that a prefix is that of this node's store.
func (j *Janitor) Claim(ctx context.Context, prefix string) error {
	if prefix == j.claimed {
		return nil
	}
	err := j.Self.Claim(ctx, j.Store, prefix)
	if err == nil {
		j.claimed = prefix
	}
	return err
}

// Sweep removes the segments of this node's earlier stores, and of nodes that have left. Call Claim first.
func (j *Janitor) Sweep(ctx context.Context, now time.Time, hasLeft func(node string) bool) error {
	claims, err := j.keys(ctx, ownersDir)
	if err != nil {
		return err
	}
	since := map[string]time.Time{}
	for _, key := range claims {
		b, _, err := j.Store.Read(ctx, key)
		if err != nil && !errors.Is(err, ErrMissing) {
			return err
		}
		var owner Owner
		prefix := path.Base(key)
		if json.Unmarshal(b, &owner) != nil || owner.Cluster != j.Self.Cluster || prefix == j.claimed {
			continue
		}
		if owner == j.Self || hasLeft(owner.Node) {
			since[prefix] = cmp.Or(j.since[prefix], now)
		}
	}
	j.since = since
	for prefix, at := range since {
		if now.Sub(at) < j.Grace {
			continue
		}
		segments, err := j.keys(ctx, segmentsDir+prefix+"/")
		if err != nil {
			return err
		}
		for _, key := range append(segments, ownersDir+prefix) {
			if err := j.Store.Remove(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

func (j *Janitor) keys(ctx context.Context, prefix string) (keys []string, err error) {
	err = j.Store.List(ctx, prefix, func(o Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	return keys, err
}
