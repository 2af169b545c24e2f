package statesync

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/cluster"
	"spoor/engine"
	"spoor/internal/vfs"
)

// compactedStore has the same events in one segment whatever the arguments: the log index after which they come, and after how
// many entries it flushes.
func compactedStore(t *testing.T, fsys vfs.FS, after, flushEvery uint64) *engine.DB {
	db := openStore(t, fsys)
	t.Cleanup(func() { require.NoError(t, db.Close()) })
	for i := uint64(1); i <= 40; i++ {
		require.NotNil(t, db.Apply(after+i, entry(t, i, 150)).Events)
		if i%flushEvery == 0 {
			_, err := db.Checkpoint(t.Context())
			require.NoError(t, err)
		}
	}
	require.NoError(t, db.Compact(t.Context()))
	return db
}

// onlySegment returns the path and the content of the segment of a store.
func onlySegment(t *testing.T, fsys vfs.FS) (path string, content []byte) {
	entries, err := fsys.ReadDir("/data/store")
	require.NoError(t, err)
	for _, e := range entries {
		if filepath.Ext(e.Name()) == segmentSuffix {
			require.Empty(t, path)
			path = filepath.Join("/data/store", e.Name())
		}
	}
	return path, must(vfs.ReadFile(fsys, path))
}

func TestOnlyTheFooterOfASegmentIsFetchedUnlessItsTwinIsDamaged(t *testing.T) {
	for _, isDamaged := range []bool{false, true} {
		senderFS, mem := vfs.NewMem(), vfs.NewMem()
		sender, receiver := compactedStore(t, senderFS, 1000, 14), compactedStore(t, mem, 0, 25)
		_, wanted := onlySegment(t, senderFS)
		path, own := onlySegment(t, mem)
		require.NotEqual(t, wanted, own)
		if isDamaged {
			h, err := mem.OpenReadWrite(path)
			require.NoError(t, err)
			_, err = h.WriteAt([]byte{^own[100]}, 100)
			require.NoError(t, err)
			require.NoError(t, h.Close())
		}
		fetched := 0
		src := &local{leases: newLeases(t, sender, LeaseOptions{}), id: "1", fail: func(name string, p []byte, _ int64) error {
			if filepath.Ext(name) == segmentSuffix {
				fetched += len(p)
			}
			return nil
		}}
		p := newPuller(receiver, mem, src)
		p.opts.Stores = []string{"/data/none", "/data/store"}
		got, err := p.Fetch(within(t), cluster.Member{}, 0)
		require.NoError(t, err)
		require.NoError(t, got.Swap())
		got.Discard()
		_, own = onlySegment(t, mem)
		require.Equal(t, wanted, own)
		require.Equal(t, hashOf(t, sender), hashOf(t, receiver))
		if isDamaged {
			require.Greater(t, fetched, len(wanted))
		} else {
			require.Less(t, fetched, len(wanted)/10)
		}
	}
}
