package statesync

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/cluster"
	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/objstore"
	"spoor/internal/vfs"
)

// smallDisk is a disk of limited size that also has the space which a transfer leaves free for the log.
type smallDisk struct{ *vfs.Mem }

func (d smallDisk) FreeBytes(dir string) (uint64, error) {
	free, err := d.Mem.FreeBytes(dir)
	return free + keptFreeBytes, err
}

func TestANewFollowerNeedsNoDiskForEventsInTheObjectStore(t *testing.T) {
	objects, err := objstore.Open(t.TempDir(), objstore.Options{})
	require.NoError(t, err)
	open := func(fsys vfs.FS, store objstore.SegmentStore) *engine.DB {
		// Nothing runs in the background, so only the transfer can have offloaded anything.
		db, err := engine.Open("/data/store", engine.Options{
			FS: fsys, ManualCompaction: true,
			Cold: objstore.OffloadOptions{Store: store, BlockBytes: 512, CacheBytes: 4096},
		})
		require.NoError(t, err)
		return db
	}
	leader := open(vfs.NewMem(), objstore.ForSegments(objects))
	const days = 8
	for i := uint64(1); i <= days; i++ { // one segment each
		require.NoError(t, leader.Apply(i, entry(t, i, 1000)).Err)
		require.NoError(t, leader.Compact(t.Context()))
	}
	now := time.Date(2026, 7, 1, 0, 0, 0, 0, time.UTC)
	retention := must(engine.RetentionEntry(&erasure.Retention{Dedupe: 3, Local: 3}, now))
	require.NoError(t, leader.Apply(days+1, retention).Err)
	require.NoError(t, leader.Offload(t.Context(), now))
	offloaded := leader.OffloadStatus()
	require.Equal(t, days, offloaded.Files)

	src := &local{leases: newLeases(t, leader, LeaseOptions{}), id: "1"}
	disk := smallDisk{vfs.NewMem().WithDiskLimit(offloaded.Bytes / 2)}
	follower := open(disk, nil)
	_, err = newPuller(follower, disk, src).Fetch(within(t), cluster.Member{}, 0)
	require.ErrorContains(t, err, "the state needs up to", "without an object store, the disk is too small")
	require.NoError(t, follower.Close())

	follower = open(disk, objstore.ForSegments(objects))
	got, err := newPuller(follower, disk, src).Fetch(within(t), cluster.Member{}, 0)
	require.NoError(t, err)
	require.NoError(t, got.Swap())
	got.Discard()
	require.Equal(t, offloaded.Bytes, follower.OffloadStatus().Bytes)
	require.Equal(t, hashOf(t, leader), hashOf(t, follower))
	require.NoError(t, errors.Join(follower.Close(), leader.Close()))
}
