package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"spoor/internal/vfs"
)

func TestALeaderThatIsCutOffAnswersNoLinearizableRead(t *testing.T) {
	g := startGroup(t)
	_, err := g.propose(within(t), "before", -1)
	require.NoError(t, err)
	index, err := g.nodes[0].ReadIndex(within(t))
	require.NoError(t, err)
	require.Equal(t, g.nodes[0].AppliedIndex(), index)

	g.cut(0)
	_, err = g.propose(within(t), "after", 0)
	require.NoError(t, err)
	// It may believe that it leads; a majority does not.
	short, cancel := context.WithTimeout(within(t), 2*time.Second)
	defer cancel()
	_, err = g.nodes[0].ReadIndex(short)
	require.Error(t, err)
}

func TestAReadIndexHoldsWhatWasAcknowledgedBeforeIt(t *testing.T) {
	g := startGroup(t)
	for i := range 50 {
		leader, err := g.propose(within(t), fmt.Sprint(i), -1)
		require.NoError(t, err)
		index, err := g.nodes[leader].ReadIndex(within(t))
		require.NoError(t, err)
		follower := (leader + 1) % 3
		require.NoError(t, g.nodes[follower].WaitApplied(within(t), index))
		require.Len(t, g.lists[follower].all(), i+1)
	}
}

// stalledWire keeps followers from learning of commits while stalled is set. Nor does the node n1 get entries to them.
type stalledWire struct {
	*raft.InmemTransport
	stalled *atomic.Bool
}

func (w stalledWire) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (w stalledWire) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	request := *args
	if w.stalled.Load() {
		if string(request.ID) == "n1" && len(request.Entries) > 0 {
			return errors.New("the entries were lost")
		}
		request.LeaderCommitIndex = 0
	}
	return w.InmemTransport.AppendEntries(id, target, &request, resp)
}

// slowToSettle blocks Node.watch from the moment that a follower is ready until its context ends.
type slowToSettle struct {
	StateReceiver
	until context.Context
}

func (s slowToSettle) Settled() { <-s.until.Done() }

func TestANewLeaderAnswersNoLinearizableReadBeforeItKnowsWhatIsCommitted(t *testing.T) {
	var stalled atomic.Bool
	blocked, unblock := context.WithCancel(t.Context())
	defer unblock()
	g := startGroup(t, func(_ *group, c *Config, _ *list) {
		c.ElectionTimeout = 20 * time.Second // only the test changes the leader
		c.Transport = stalledWire{c.Transport.(*raft.InmemTransport), &stalled}
		if c.ID == "n1" {
			c.Installer = slowToSettle{until: blocked}
		}
	})
	stalled.Store(true)
	_, written, err := g.nodes[0].Propose(within(t), []byte("acknowledged"))
	require.NoError(t, err)

	// It was ready as a follower, and has the entry without knowing that it is committed.
	next := g.nodes[1]
	require.NoError(t, g.nodes[0].TransferLead(within(t), "n1"))
	require.Eventually(t, next.IsLeader, 30*time.Second, time.Millisecond)
	index, err := next.ReadIndex(within(t))
	require.ErrorIs(t, err, ErrNotLeader, "the read index is %d, the write has %d", index, written)
	require.False(t, next.IsReady())

	stalled.Store(false)
	unblock()
	require.NoError(t, next.WaitReady(within(t)))
	index, err = next.ReadIndex(within(t))
	require.NoError(t, err)
	require.Equal(t, written, index)
}

func TestWaitingForAnEntryEndsWithTheCallerOrTheNode(t *testing.T) {
	n, _ := start(t, testConfig(vfs.NewMem()))
	require.NoError(t, n.WaitApplied(within(t), 0))
	short, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, n.WaitApplied(short, 1000), context.DeadlineExceeded)
	done := make(chan error)
	go func() { done <- n.WaitApplied(context.Background(), 1000) }()
	require.Eventually(t, func() bool { return n.feed.waiting.Load() == 1 }, 10*time.Second, time.Millisecond)
	stop(t, n)
	require.ErrorIs(t, <-done, ErrClosed)
}

func TestASessionIsServedAfterARestartThatHadNothingToApply(t *testing.T) {
	mem := vfs.NewMem()
	n, _ := start(t, testConfig(mem))
	_, index, err := n.Propose(within(t), []byte("x"))
	require.NoError(t, err)
	stop(t, n)
	n, l := start(t, testConfig(mem))
	defer stop(t, n)
	require.Zero(t, l.replays)
	require.NoError(t, n.WaitApplied(within(t), index))
}

func TestALeaderThatRefusesWritesAsIfItHandedTheLeadOverForEverEnds(t *testing.T) {
	fatal := make(chan error, 1)
	cfg := testConfig(vfs.NewMem())
	cfg.ElectionTimeout = 100 * time.Millisecond
	cfg.OnFatal = func(err error) { fatal <- err }
	n, _ := start(t, cfg)
	n.noteRefusal(raft.ErrLeadershipTransferInProgress)
	n.noteRefusal(nil)
	require.Zero(t, n.refusedSince.Load(), "one that is taken ends it")
	n.noteRefusal(raft.ErrLeadershipTransferInProgress)
	first := n.refusedSince.Load()
	n.noteRefusal(raft.ErrLeadershipTransferInProgress)
	require.Equal(t, first, n.refusedSince.Load(), "it counts from the first one")
	n.watchRefusals(false)
	require.Zero(t, n.refusedSince.Load(), "another node leads")

	n.refusedSince.Store(time.Now().Add(-refusalTimeouts*cfg.ElectionTimeout - time.Second).UnixNano())
	require.ErrorContains(t, <-fatal, "it has rejected all writes since")
	_ = n.Close(within(t))
}

func TestANodeOfAClusterDoesNotStartWithoutAnAddressForTheOthers(t *testing.T) {
	g := startGroup(t)
	cfg := g.nodes[1].cfg
	require.NoError(t, g.nodes[1].Close(within(t)))
	cfg.Transport = nil
	_, err := Open(cfg, openList(t, cfg.FS, "/data-"+cfg.ID))
	require.ErrorContains(t, err, "give the address for other nodes")
}
