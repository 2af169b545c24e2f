package cluster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/cluster/replicacheck"
	"spoor/cluster/transport"
	"spoor/engine"
	"spoor/segment"
)

// audited is a cluster of three whose nodes are members of a real network of calls.
type audited struct {
	*engines
	auditors [nodes]*replicacheck.Checker
	ports    [nodes]*transport.Transport
}

// caller is a node whose calls go over ports of the test.
type caller struct {
	*cluster.Node
	g *audited
	i int
}

func (c caller) Call(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error {
	for i, m := range c.g.members {
		if m.id() == id {
			return c.g.ports[c.i].Call(ctx, id, c.g.ports[i].Addr(), req, resp)
		}
	}
	return errors.New("no such node")
}

func startAudited(t *testing.T, repair bool) *audited {
	g := &audited{}
	at := 0
	g.engines = startEngines(t, func(_ *cluster.Config, o *engine.Options) {
		g.auditors[at] = replicacheck.New(replicacheck.Options{Every: -1, Share: 1, Repair: repair})
		o.OnHash = g.auditors[at].OnHash
		at++
	})
	for i, m := range g.members {
		var err error
		g.ports[i], err = transport.Open(transport.Options{Listen: "127.0.0.1:0", ID: m.id(), Cluster: [16]byte{1}})
		require.NoError(t, err)
		g.auditors[i].Start(caller{m.node, g, i}, g.ports[i])
	}
	t.Cleanup(g.stop)
	return g
}

// stop ends auditors before their nodes.
func (g *audited) stop() {
	for i := range g.ports {
		_ = g.ports[i].Close()
		g.auditors[i].Close()
	}
}

func (g *audited) round() *replicacheck.Verdict {
	g.t.Helper()
	for {
		lead := g.led()
		v, err := g.auditors[lead.i].Round(within(g.t))
		if errors.Is(err, replicacheck.ErrNotLeader) || errors.Is(err, cluster.ErrNotLeader) {
			continue
		}
		require.NoError(g.t, err)
		return v
	}
}

func (g *audited) fill(n int) *ledger {
	l := &ledger{ids: map[string]bool{}}
	ctx, cancel := context.WithCancel(context.Background())
	wait := g.write(ctx, 3, l)
	l.acknowledged(g.t, n, settleTime)
	cancel()
	wait()
	return l
}

func states(v *replicacheck.Verdict) string {
	var s []string
	for _, f := range v.Nodes {
		s = append(s, f.ID+" "+f.State+" "+strings.Join(f.Different, ","))
	}
	return strings.Join(s, "; ")
}

func TestReplicasThatHoldTheSameAreFoundEqualWhileEventsComeIn(t *testing.T) {
	g := startAudited(t, true)
	l := &ledger{ids: map[string]bool{}}
	ctx, cancel := context.WithCancel(context.Background())
	wait := g.write(ctx, 3, l)
	for range 5 {
		l.acknowledged(t, 300, settleTime)
		v := g.round()
		require.True(t, v.Equal, states(v))
		require.Len(t, v.Nodes, nodes)
		require.Len(t, v.Partitions, 9+5) // days, and what is not events
	}
	cancel()
	wait()
	g.requireEqual(l)
}

func TestFault_AReplicaThatHoldsSomethingElseTakesTheStateOfTheOthers(t *testing.T) {
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprintf("it leads: %v", leads), func(t *testing.T) {
			g := startAudited(t, true)
			l := g.fill(500)
			g.requireEqual(l)
			wrong := g.led()
			if !leads {
				wrong = g.members[(wrong.i+1)%nodes]
			}
			// An event that only this replica has, as after a flipped bit in its memory: it is
			// applied behind the log's back, at an index that the log used for itself.
			data, _ := batch(99, 5, 1)
			wrong.tamper(data)
			v := g.round()
			require.False(t, v.Equal)
			for _, f := range v.Nodes {
				if f.ID == wrong.id() {
					require.Equal(t, replicacheck.Different, f.State)
					require.Contains(t, f.Different, "2026-05-06")
					if !strings.Contains(f.Repair, "none: cannot transfer leadership to") { // the lead may have gone by itself: a later round repairs
						require.NotContains(t, f.Repair, "none")
					}
				} else {
					require.Equal(t, replicacheck.Equal, f.State, states(v))
				}
			}
			require.Eventually(t, func() bool { v := g.round(); return v.Equal }, 2*settleTime, 50*time.Millisecond)
			require.Positive(t, wrong.node.Status().Install.Done)
			g.requireEqual(l)
			b, err := json.Marshal(v)
			require.NoError(t, err)
			var again replicacheck.Verdict
			require.NoError(t, json.Unmarshal(b, &again))
			require.Equal(t, v, &again)
		})
	}
}

// tamper lets the engine apply what the log does not hold.
func (m *fsm) tamper(data []byte) {
	for {
		// An entry of the library's own has an index that the engine never sees.
		if err := m.g.leaderNode().Barrier(within(m.g.t)); err != nil {
			continue
		}
		index := m.db.AppliedIndex() + 1
		last := m.node.Status().LastIndex
		if last >= index {
			r := m.db.Apply(index, data).Events
			if r != nil && r.Accepted == 1 {
				return
			}
		}
	}
}

func (g *engines) leaderNode() *cluster.Node {
	for {
		if m := g.leader(); m != nil {
			return m.node
		}
		time.Sleep(time.Millisecond)
	}
}

func TestFault_AReplicaWithADamagedFileTakesTheStateOfTheOthers(t *testing.T) {
	g := startAudited(t, true)
	l := g.fill(1500)
	g.requireEqual(l)
	hurt := g.members[(g.led().i+1)%nodes]
	require.NoError(t, hurt.node.Checkpoint(within(t)))
	hurt.damage(t)
	v := g.round()
	require.False(t, v.Equal)
	require.Contains(t, states(v), hurt.id()+" "+replicacheck.Damaged)
	require.Eventually(t, func() bool { return g.round().Equal }, 2*settleTime, 50*time.Millisecond)
	report, err := hurt.db.Verify(context.Background(), nil)
	require.NoError(t, err)
	require.NoError(t, report.Err())
	g.requireEqual(l)
}

func TestFault_DamageThatAReadFindsIsRepairedWithoutAnybodyAsking(t *testing.T) {
	for _, lead := range []bool{false, true} {
		g := startAudited(t, true)
		l := g.fill(1500)
		g.requireEqual(l)
		hurt := g.led()
		if !lead {
			hurt = g.members[(hurt.i+1)%nodes]
		}
		require.NoError(t, hurt.node.Checkpoint(within(t)))
		hurt.damage(t)
		g.auditors[hurt.i].Suspect(segment.ErrCorrupt)
		require.Eventually(t, func() bool { // a leader hands the lead over, and the next one repairs it
			report, err := hurt.db.Verify(context.Background(), nil)
			return err == nil && report.Err() == nil
		}, 2*settleTime, 50*time.Millisecond)
		g.requireEqual(l)
		g.stop()
	}
}

// damage flips bits all over the largest segment.
func (m *fsm) damage(t *testing.T) {
	entries, err := m.mem.ReadDir("/data/store")
	require.NoError(t, err)
	name, size := "", int64(0)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), ".seg") && info.Size() > size {
			name, size = e.Name(), info.Size()
		}
	}
	require.NotEmpty(t, name)
	f, err := m.mem.OpenReadWrite("/data/store/" + name)
	require.NoError(t, err)
	b := make([]byte, size/2)
	_, _ = f.ReadAt(b, 0)
	for i := 50; i < len(b); i += 20 {
		b[i] ^= 1
	}
	_, err = f.WriteAt(b, 0)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestFault_WithoutAMajorityNothingIsRepaired(t *testing.T) {
	g := startAudited(t, true)
	l := g.fill(300)
	g.requireEqual(l)
	for i, m := range g.members[1:] {
		data, _ := batch(90+i, 5, 1) // of one day, each another
		m.tamper(data)
	}
	lead := g.led()
	v := g.round()
	require.False(t, v.Equal)
	for _, f := range v.Nodes {
		require.Equal(t, replicacheck.Different, f.State)
		require.Contains(t, f.Repair, "none: there is no majority")
	}
	require.Same(t, lead, g.leader())
	for _, m := range g.members {
		require.Zero(t, m.node.Status().Install.Done)
	}
}
