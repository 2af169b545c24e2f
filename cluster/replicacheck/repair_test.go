package replicacheck

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/engine"
	"spoor/internal/vfs"
)

// trio is a cluster without a network, led by n1. The repair of a node lasts until end is closed.
type trio struct {
	Node
	stores   map[string]*engine.DB
	checkers map[string]*Checker
	repairs  atomic.Int32
	end      chan struct{}
}

func (*trio) IsLeader() bool { return true }

func (*trio) Status() cluster.Status {
	return cluster.Status{ID: "n1", Nodes: []cluster.Member{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}}}
}

func (c *trio) Propose(_ context.Context, data []byte) (any, uint64, error) {
	index := c.stores["n1"].AppliedIndex() + 1
	for _, db := range c.stores {
		db.Apply(index, data)
	}
	return nil, index, nil
}

func (c *trio) Call(_ context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error {
	var call fasthttp.RequestCtx
	req.CopyTo(&call.Request)
	if string(call.Path()) == pathRepair {
		c.checkers[id].serveRepair(&call)
	} else {
		c.checkers[id].serveHash(&call)
	}
	call.Response.CopyTo(resp)
	return nil
}

func (c *trio) ReplaceState(ctx context.Context, _ cluster.Member) error {
	c.repairs.Add(1)
	select {
	case <-c.end:
	case <-ctx.Done():
	}
	return nil
}

func TestACheckDuringARepairStartsNoSecondOne(t *testing.T) {
	c := &trio{stores: map[string]*engine.DB{}, checkers: map[string]*Checker{}, end: make(chan struct{})}
	for _, m := range c.Status().Nodes {
		checker := New(Options{Every: -1, Share: 1, Repair: true})
		db, err := engine.Open("store", engine.Options{FS: vfs.NewMem(), ManualCompaction: true, OnHash: checker.OnHash})
		require.NoError(t, err)
		t.Cleanup(func() {
			checker.Close()
			require.NoError(t, db.Close())
		})
		checker.Start(c, nil)
		c.stores[m.ID], c.checkers[m.ID] = db, checker
		value := "right"
		if m.ID == "n3" {
			value = "wrong"
		}
		db.Apply(1, engine.PutEntry("setting", "name", []byte(value)))
	}
	check := func() Finding {
		v, err := c.checkers["n1"].Round(t.Context())
		require.NoError(t, err)
		return v.Nodes[2]
	}
	require.Equal(t, "receiving the state of n1", check().Repair)
	during := check()
	close(c.end)
	c.checkers["n3"].wg.Wait()
	require.EqualValues(t, 1, c.repairs.Load())
	require.Equal(t, Finding{ID: "n3", State: Unknown, Error: "it is being repaired"}, during)

	require.Equal(t, "receiving the state of n1", check().Repair, "the repair has not helped")
}
