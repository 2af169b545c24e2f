package statesync

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/cluster"
	"spoor/cluster/transport"
	"spoor/engine"
	"spoor/engine/event"
	"spoor/internal/vfs"
	"spoor/segment"
)

const (
	busyDays       = 12
	entriesEachDay = 3
)

// busyEntry has events of the day to which an index belongs, and a few of the day before.
func busyEntry(t testing.TB, index uint64, text string) []byte {
	var lines bytes.Buffer
	rng := rand.New(rand.NewPCG(index, 0))
	for i := range 100 {
		day := 1 + int(index-1)/entriesEachDay
		if i < 2 {
			day = max(1, day-1)
		}
		fmt.Fprintf(&lines, `{"eventId":"e%d-%d","eventName":"view","userId":"u%d","timestamp":"2026-05-%02dT10:00:00Z","properties":{"text":"%s%x%x%x"}}`+"\n",
			index, i, rng.IntN(50), day, text, rng.Uint64(), rng.Uint64(), rng.Uint64())
	}
	d := event.NewDecoder(event.DefaultLimits())
	require.NoError(t, d.AddAll(lines.Bytes(), "", nil, func(event.Item) error { return nil }))
	return engine.EventsEntry(nil, d.Seal(1_780_000_000_000_000+int64(index)*1000))
}

// busyStore has applied entries up to an index, and flushed after every so many.
func busyStore(t *testing.T, fsys vfs.FS, upTo, flushEvery uint64, text string) *engine.DB {
	db := openStore(t, fsys)
	for i := uint64(1); i <= upTo; i++ {
		require.Equal(t, 100, db.Apply(i, busyEntry(t, i, text)).Events.Accepted)
		if i%flushEvery == 0 {
			must(db.Checkpoint(t.Context()))
		}
	}
	return db
}

// counted is a Source on another node that counts what it reads.
type counted struct {
	*remote
	bytes *int64
}

func (c counted) ReadAt(ctx context.Context, name string, p []byte, off int64) error {
	*c.bytes += int64(len(p))
	return c.remote.ReadAt(ctx, name, p, off)
}

func TestARepairFetchesLittleMoreThanTheDamagedSegment(t *testing.T) {
	const last = busyDays * entriesEachDay
	sender := busyStore(t, vfs.NewMem(), last, 4, "")
	t.Cleanup(func() { require.NoError(t, sender.Close()) })
	leases := newLeases(t, sender, LeaseOptions{})
	port := func(id string) *transport.Transport {
		p, err := transport.Open(transport.Options{Listen: "127.0.0.1:0", Cluster: [16]byte{7}, ID: id})
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, p.Close()) })
		return p
	}
	own, current, older := port("own"), port("sender"), port("sender")
	leases.Serve(current)
	older.Handle(pathState, leases.serveManifest)
	older.Handle(pathFile, leases.serveFile)
	older.Handle(pathRelease, leases.serveRelease)
	snapshot := must(sender.Snapshot(t.Context()))
	defer snapshot.Release()
	total := int64(0)
	for _, f := range snapshot.Files {
		total += f.Bytes
	}

	for name, c := range map[string]struct {
		from    *transport.Transport
		text    string // in the events of the damaged node
		isAside bool
		isWhole bool
	}{
		"while the node runs":                {from: current},
		"when it starts":                     {from: current, isAside: true},
		"but everything from an older node":  {from: older, isWhole: true},
		"but everything if the rest differs": {from: current, text: "other", isWhole: true},
	} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			db := busyStore(t, mem, last-2, 3, c.text)
			defer func() { require.NoError(t, db.Close()) }()
			v := must(db.View())
			hurt := filepath.Join("/data/store", v.Segments[0].Name())
			v.Release()
			h := must(mem.OpenReadWrite(hurt))
			must(h.WriteAt([]byte("damage"), 100))
			require.NoError(t, h.Close())
			if c.isAside {
				require.NoError(t, db.Close())
				require.NoError(t, mem.Rename("/data/store", "/data/aside"))
				db = openStore(t, mem)
			} else {
				db.Suspect(segment.ErrCorrupt)
			}
			fetched := int64(0)
			p := NewPuller(db, Options{FS: mem, Dir: "/data/incoming", Damaged: "/data/aside", Dial: func(node, address string) (Source, error) {
				return counted{Remote(own, node, address).(*remote), &fetched}, nil
			}})
			got, err := p.Fetch(within(t), cluster.Member{ID: "sender", Address: c.from.Addr()}, 0)
			require.NoError(t, err)
			require.NoError(t, got.Swap())
			got.Discard()
			require.Equal(t, hashOf(t, sender), hashOf(t, db))
			require.NoError(t, must(db.Verify(t.Context(), nil)).Err())
			t.Logf("%d of %d bytes", fetched, total)
			if c.isWhole {
				require.Equal(t, total, fetched)
			} else {
				require.Less(t, fetched, total/2)
			}
		})
	}
}
