package cluster

import (
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"spoor/cluster/logstore"
	"spoor/internal/vfs"
)

func TestANodeThatCannotReadItsLogStops(t *testing.T) {
	var broken atomic.Bool
	disk := vfs.NewFault(vfs.NewMem(), vfs.Plan{
		FailAt: 1, Err: syscall.EIO, Only: func(op vfs.Op, _ string) bool { return op == vfs.OpRead && broken.Load() },
	})
	var fatal error
	s, err := logstore.Open(logstore.Options{FS: disk, Dir: "/log", NewCluster: logstore.ClusterID{1}, SegmentBytes: 4096, OnFatal: func(err error) { fatal = err }})
	require.NoError(t, err)
	defer s.Close()
	log := newFeed(s, func() (index, term uint64) { return 0, 0 })
	require.NoError(t, log.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("event")}))

	require.ErrorIs(t, log.GetLog(2, &raft.Log{}), raft.ErrLogNotFound)
	require.NoError(t, fatal, "an entry that the log does not have is no failure")

	broken.Store(true)
	require.ErrorIs(t, log.GetLog(1, &raft.Log{}), syscall.EIO)
	require.ErrorIs(t, fatal, logstore.ErrFailed)
	require.ErrorContains(t, fatal, "read log entry 1")
}
