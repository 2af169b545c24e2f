package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"spoor/cluster/logstore"
	"spoor/internal/vfs"
)

// Servers and clients of fasthttp leave goroutines behind that end by themselves when they wake.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*workerPool).Start.func2"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.updateServerDate.func1"),
		goleak.IgnoreAnyFunction("github.com/valyala/fasthttp.(*HostClient).connsCleaner"))
}

// list is a state machine that remembers what it was given, in order.
type list struct {
	fs   vfs.FS
	name string

	mu      sync.Mutex
	entries []listEntry
	durable uint64
	replays int
	block   chan struct{} // Apply waits for it, if set
}

type listEntry struct {
	Index uint64
	Data  string
}

func openList(t testing.TB, fsys vfs.FS, name string) *list {
	t.Helper()
	l := &list{fs: fsys, name: name}
	b, err := vfs.ReadFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return l
	}
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(b, &l.entries))
	l.durable = l.last()
	return l
}

func (l *list) last() uint64 {
	if len(l.entries) == 0 {
		return 0
	}
	return l.entries[len(l.entries)-1].Index
}

func (l *list) Apply(index uint64, data []byte) any {
	if l.block != nil {
		<-l.block
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if index <= l.last() {
		panic(fmt.Sprintf("entry %d after %d", index, l.last()))
	}
	l.entries = append(l.entries, listEntry{index, string(data)})
	l.replays++
	return len(l.entries)
}

func (l *list) DurableIndex() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.durable
}

func (l *list) Checkpoint(context.Context) (uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, err := json.Marshal(l.entries)
	if err == nil {
		err = vfs.WriteFileAtomic(l.fs, l.name, b)
	}
	if err != nil {
		return 0, err
	}
	l.durable = l.last()
	return l.durable, nil
}

func (l *list) all() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	var s []string
	for _, e := range l.entries {
		s = append(s, e.Data)
	}
	return s
}

func testConfig(fsys vfs.FS) Config {
	return Config{
		ID: "n1", Dir: "/data/raft", FS: fsys, Bootstrap: true, SegmentBytes: 64 << 10,
		OnFatal: func(err error) { panic(err) },
	}
}

func within(t testing.TB) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// start opens a node and its list and waits until it is ready.
func start(t testing.TB, cfg Config) (*Node, *list) {
	t.Helper()
	l := openList(t, cfg.FS, "/data-"+cfg.ID)
	n, err := Open(cfg, l)
	require.NoError(t, err)
	require.NoError(t, n.WaitReady(within(t)))
	return n, l
}

func stop(t testing.TB, n *Node) {
	t.Helper()
	require.NoError(t, n.Close(within(t)))
}

func TestWhatWasProposedIsAppliedAndAnswered(t *testing.T) {
	n, l := start(t, testConfig(vfs.NewMem()))
	defer stop(t, n)
	before := uint64(0)
	for i := range 10 {
		result, index, err := n.Propose(within(t), fmt.Appendf(nil, "entry %d", i))
		require.NoError(t, err)
		require.Equal(t, i+1, result)
		require.Greater(t, index, before)
		before = index
	}
	require.Len(t, l.all(), 10)
	require.NoError(t, n.Barrier(within(t)))
	s := n.Status()
	require.Equal(t, "Leader", s.State)
	require.True(t, s.Ready)
	require.Equal(t, "n1", s.LeaderID)
	require.Equal(t, before, s.AppliedIndex)
	require.Equal(t, []Member{{ID: "n1", Address: "n1", Voter: true}}, s.Nodes)
	require.Zero(t, s.InFlight)
}

func TestACleanStopLeavesNothingToApply(t *testing.T) {
	mem := vfs.NewMem()
	n, _ := start(t, testConfig(mem))
	for i := range 100 {
		_, _, err := n.Propose(within(t), fmt.Appendf(nil, "%d", i))
		require.NoError(t, err)
	}
	stop(t, n)
	_, _, err := n.Propose(within(t), nil)
	require.ErrorIs(t, err, ErrClosed)
	require.ErrorIs(t, n.WaitReady(within(t)), ErrClosed)

	n, l := start(t, testConfig(mem))
	require.Len(t, l.all(), 100)
	require.Zero(t, l.replays)
	s := n.Status()
	require.Greater(t, s.FirstIndex, uint64(100), "the log was cut")
	stop(t, n)
}

func TestEntriesThatAreNotDurableAreAppliedAgain(t *testing.T) {
	mem := vfs.NewMem()
	n, l := start(t, testConfig(mem))
	propose := func(from, to int) {
		for i := from; i < to; i++ {
			_, _, err := n.Propose(within(t), fmt.Appendf(nil, "%d", i))
			require.NoError(t, err)
		}
	}
	propose(0, 50)
	require.NoError(t, n.Checkpoint(within(t)))
	propose(50, 70)
	_, err := l.Checkpoint(within(t)) // the machine gets ahead of the newest snapshot by itself
	require.NoError(t, err)
	propose(70, 100)
	left := mem.CrashClone(rand.New(rand.NewPCG(1, 2)))
	stop(t, n)

	n, l = start(t, testConfig(left))
	require.Equal(t, 30, l.replays)
	require.Len(t, l.all(), 100)
	stop(t, n)
}

func TestFault_APowerCutAtAnyMomentLosesAndRepeatsNothing(t *testing.T) {
	for image := range 60 {
		rng := rand.New(rand.NewPCG(uint64(image), 3))
		mem := vfs.NewMem()
		acked := map[string]uint64{}
		for life := range 3 {
			var mu sync.Mutex
			var left *vfs.Mem
			ackedThen := map[string]uint64{}
			cutAt, calls := 20+rng.IntN(300), 0
			cutRNG := rand.New(rand.NewPCG(uint64(image), uint64(life)))
			fault := vfs.NewFault(mem, vfs.Plan{Before: func(vfs.Call) {
				mu.Lock()
				defer mu.Unlock()
				if calls++; calls == cutAt {
					left = mem.CrashClone(cutRNG)
					for k, v := range acked {
						ackedThen[k] = v
					}
				}
			}})
			cfg := testConfig(fault)
			cfg.SegmentBytes, cfg.CheckpointBytes = 8<<10, 1<<40
			n, l := start(t, cfg)
			requireAcked(t, l, acked, image)
			over := func() bool {
				mu.Lock()
				defer mu.Unlock()
				return left != nil
			}
			var wg sync.WaitGroup
			for w := range 4 {
				wg.Add(1)
				go func() {
					defer wg.Done()
					for i := 0; !over(); i++ {
						id := fmt.Sprintf("%d/%d/%d %s", life, w, i, strings.Repeat("x", i%700))
						_, index, err := n.Propose(context.Background(), []byte(id))
						if err != nil {
							t.Errorf("propose: %v", err)
							return
						}
						mu.Lock()
						acked[id] = index
						mu.Unlock()
						if w == 0 && i%9 == 8 {
							if err := n.Checkpoint(context.Background()); err != nil {
								t.Errorf("checkpoint: %v", err)
								return
							}
						}
					}
				}()
			}
			wg.Wait()
			stop(t, n)
			mem, acked = left, ackedThen
		}
		n, l := start(t, testConfig(mem))
		requireAcked(t, l, acked, image)
		stop(t, n)
	}
}

// requireAcked checks that every acknowledged entry is there once, where it was acknowledged.
func requireAcked(t *testing.T, l *list, acked map[string]uint64, image int) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	seen := map[string]bool{}
	for _, e := range l.entries {
		require.False(t, seen[e.Data], "image %d: %q is there twice", image, e.Data)
		seen[e.Data] = true
		if index, ok := acked[e.Data]; ok {
			require.Equal(t, index, e.Index, "image %d", image)
		}
	}
	for id := range acked {
		require.True(t, seen[id], "image %d: %q was acknowledged", image, id)
	}
}

func TestAfterAFailedSyncNothingIsAcknowledged(t *testing.T) {
	mem := vfs.NewMem()
	var armed atomic.Bool
	fault := vfs.NewFault(mem, vfs.Plan{FailAt: 1, Err: syscall.EIO, Only: func(op vfs.Op, name string) bool {
		return armed.Load() && op == vfs.OpSync && strings.HasSuffix(name, ".log")
	}})
	fatal := make(chan error, 2)
	cfg := testConfig(fault)
	cfg.OnFatal = func(err error) { fatal <- err }
	n, _ := start(t, cfg)
	_, _, err := n.Propose(within(t), []byte("kept"))
	require.NoError(t, err)
	armed.Store(true)
	for i := range 5 {
		_, _, err = n.Propose(within(t), []byte("lost"))
		require.Error(t, err)
		if i == 0 {
			require.ErrorIs(t, err, ErrUnknown)
		}
	}
	require.ErrorIs(t, <-fatal, syscall.EIO)
	require.ErrorIs(t, n.Failed(), logstore.ErrFailed)
	require.NotEmpty(t, n.Status().Failed)
	left := mem.CrashClone(rand.New(rand.NewPCG(1, 2)))
	require.NoError(t, n.Close(within(t)))
	require.Empty(t, fatal, "told once")

	n, l := start(t, testConfig(left))
	require.Equal(t, "kept", l.all()[0])
	stop(t, n)
}

func TestConcurrentProposalsShareSyncs(t *testing.T) {
	var syncs atomic.Int64
	fault := vfs.NewFault(vfs.NewMem(), vfs.Plan{Before: func(c vfs.Call) {
		if c.Op == vfs.OpSync && strings.HasSuffix(c.Path, ".log") {
			syncs.Add(1)
			time.Sleep(200 * time.Microsecond) // a disk that takes its time
		}
	}})
	cfg := testConfig(fault)
	cfg.SegmentBytes = 4 << 20
	n, l := start(t, cfg)
	defer stop(t, n)
	before := syncs.Load()
	const callers, each = 64, 20
	var wg sync.WaitGroup
	for c := range callers {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for i := range each {
				if _, _, err := n.Propose(context.Background(), fmt.Appendf(nil, "%d/%d", c, i)); err != nil {
					t.Error(err)
				}
			}
		}()
	}
	wg.Wait()
	require.Len(t, l.all(), callers*each)
	require.Less(t, syncs.Load()-before, int64(callers*each/4))
}

func TestTooMuchInFlightIsRefusedAndNotStored(t *testing.T) {
	cfg := testConfig(vfs.NewMem())
	cfg.MaxInFlight, cfg.MaxInFlightBytes = 4, MaxEntryBytes
	n, l := start(t, cfg)
	l.block = make(chan struct{})
	answers := make(chan error, 4)
	for range 4 {
		go func() {
			_, _, err := n.Propose(context.Background(), []byte("x"))
			answers <- err
		}()
	}
	require.Eventually(t, func() bool { return n.Status().InFlight == 4 }, 10*time.Second, time.Millisecond)
	_, _, err := n.Propose(within(t), []byte("refused"))
	require.ErrorIs(t, err, ErrOverloaded)
	require.NotErrorIs(t, err, ErrUnknown)
	close(l.block)
	for range 4 {
		require.NoError(t, <-answers)
	}
	_, _, err = n.Propose(within(t), make([]byte, MaxEntryBytes))
	require.NoError(t, err)
	_, _, err = n.Propose(within(t), make([]byte, MaxEntryBytes+1))
	require.ErrorIs(t, err, ErrTooLarge)
	require.NotContains(t, l.all(), "refused")
	require.Len(t, l.all(), 5)
	stop(t, n)
}

func TestACallThatRunsOutOfTimeIsUnknown(t *testing.T) {
	n, l := start(t, testConfig(vfs.NewMem()))
	l.block = make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	answer := make(chan error, 1)
	go func() {
		_, _, err := n.Propose(ctx, []byte("x"))
		answer <- err
	}()
	require.Eventually(t, func() bool { return n.Status().InFlight == 1 }, 10*time.Second, time.Millisecond)
	cancel()
	require.ErrorIs(t, <-answer, ErrUnknown)
	close(l.block)
	stop(t, n)
	require.Equal(t, []string{"x"}, l.all())
}

func TestAFullDiskRefusesEntriesAndComesBack(t *testing.T) {
	mem := vfs.NewMem()
	cfg := testConfig(mem)
	n, l := start(t, cfg)
	mem.WithDiskLimit(400 << 10)
	var err error
	stored := 0
	for ; err == nil; stored++ {
		require.Less(t, stored, 1000)
		_, _, err = n.Propose(within(t), make([]byte, 4<<10))
	}
	require.ErrorIs(t, err, ErrDiskFull)
	require.NotErrorIs(t, err, ErrUnknown)
	require.NoError(t, n.Failed())
	require.True(t, n.IsLeader(), "a full disk does not end the lead")
	mem.WithDiskLimit(0)
	require.Eventually(t, func() bool {
		_, _, err := n.Propose(within(t), []byte("more"))
		return err == nil
	}, 10*time.Second, 10*time.Millisecond)
	require.Len(t, l.all(), stored)
	stop(t, n)
}

func TestTheLogIsCutWhenItHasGrown(t *testing.T) {
	cfg := testConfig(vfs.NewMem())
	cfg.CheckpointBytes = 200 << 10
	n, _ := start(t, cfg)
	defer stop(t, n)
	for range 100 {
		_, _, err := n.Propose(within(t), make([]byte, 4<<10))
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool {
		s := n.Status()
		return s.LogBytes < cfg.CheckpointBytes && s.FirstIndex > 100
	}, 10*time.Second, 5*time.Millisecond)
}

func TestALogAndAStoreThatDoNotFitAreRefused(t *testing.T) {
	mem := vfs.NewMem()
	n, _ := start(t, testConfig(mem))
	for range 10 {
		_, _, err := n.Propose(within(t), []byte("x"))
		require.NoError(t, err)
	}
	stop(t, n)

	_, err := Open(testConfig(mem), &list{fs: mem})
	require.ErrorIs(t, err, logstore.ErrDamaged)
	require.ErrorContains(t, err, "they are from different times, restore them together")

	full := openList(t, mem, "/data-n1")
	full.durable = 1000
	_, err = Open(testConfig(mem), full)
	require.ErrorContains(t, err, "the store contains entry 1000")

	names, err := mem.ReadDir("/data/raft/snapshots")
	require.NoError(t, err)
	for _, e := range names {
		require.NoError(t, mem.Remove("/data/raft/snapshots/"+e.Name()))
	}
	_, err = Open(testConfig(mem), openList(t, mem, "/data-n1"))
	require.ErrorIs(t, err, logstore.ErrDamaged)
}

func TestADamagedSnapshotIsRefused(t *testing.T) {
	mem := vfs.NewMem()
	n, _ := start(t, testConfig(mem))
	_, _, err := n.Propose(within(t), []byte("x"))
	require.NoError(t, err)
	stop(t, n)
	names, err := mem.ReadDir("/data/raft/snapshots")
	require.NoError(t, err)
	path := "/data/raft/snapshots/" + names[len(names)-1].Name()
	b, err := vfs.ReadFile(mem, path)
	require.NoError(t, err)
	for at := range b {
		bad := append([]byte(nil), b...)
		bad[at] ^= 2
		require.NoError(t, vfs.WriteFileAtomic(mem, path, bad))
		_, err = Open(testConfig(mem), openList(t, mem, "/data-n1"))
		require.ErrorContains(t, err, "corrupt", "byte %d", at)
	}
}

func TestANodeAloneDoesNotWaitForALeader(t *testing.T) {
	cfg := testConfig(vfs.NewMem())
	cfg.ElectionTimeout = 20 * time.Second
	for range 3 {
		began := time.Now()
		n, _ := start(t, cfg)
		require.Less(t, time.Since(began), cfg.ElectionTimeout)
		stop(t, n)
	}
}

func TestABatchOfTheLibraryIsAnsweredOneForOne(t *testing.T) {
	s, err := logstore.Open(logstore.Options{FS: vfs.NewMem(), Dir: "/log", NewCluster: logstore.ClusterID{1}, SegmentBytes: 4096, OnFatal: func(error) {}})
	require.NoError(t, err)
	defer s.Close()
	m := &fsm{sm: &list{}, skip: 2, feed: newFeed(s, func() (index, term uint64) { return 0, 0 })}
	answers := m.ApplyBatch([]*raft.Log{
		{Index: 1, Type: raft.LogConfiguration}, {Index: 2, Type: raft.LogCommand, Data: []byte("durable")}, {Index: 3, Type: raft.LogCommand, Data: []byte("new")},
	})
	require.Equal(t, []any{nil, nil, 1}, answers)
}

// The library says it by a string alone, which an upgrade may change.
func TestACheckpointThatWaitsForAChangeOfTheMembersIsToldApart(t *testing.T) {
	pending := checkpointFailure(errors.New("cannot take snapshot now, wait until the configuration entry at 12 has been applied (have applied 10)"))
	require.True(t, isMembersPending(pending))
	require.ErrorIs(t, pending, ErrOverloaded)
	require.False(t, isMembersPending(nil))
	require.False(t, isMembersPending(errors.New("checkpoint: no space")))
}
