package engine_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/internal/vfs"
)

// loadNames stores events with a name of their own each, and 20 events with so many properties of their own.
func loadNames(l *loader, events, properties int) {
	var lines []byte
	for i := range events {
		if lines = fmt.Appendf(lines, `{"eventId":"n%d","userId":"ann","eventName":"n%[1]d"}`+"\n", i); i%1000 == 999 {
			l.apply(lines)
			lines = nil
		}
	}
	for i := range 20 {
		lines = fmt.Appendf(lines, `{"eventId":"w%d","userId":"u%[1]d","eventName":"wide","properties":{"z":"secret %[1]d"`, i)
		for j := range properties {
			lines = fmt.Appendf(lines, `,"p%d_%d":%[2]d`, i, j)
		}
		l.apply(append(lines, "}}\n"...))
		lines = nil
	}
}

func TestManyNamesCostInProportionToTheirData(t *testing.T) {
	db := openStore(t, t.TempDir(), engine.Options{MemoryBytes: 1 << 30})
	defer db.Close()
	loadNames(newLoader(t, db), 20_000, 900)
	before, err := db.StateHash(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Compact(t.Context()))
	after, err := db.StateHash(t.Context())
	require.NoError(t, err)
	require.Equal(t, before, after)
	v, err := db.View()
	require.NoError(t, err)
	defer v.Release()
	shared := 0
	for _, r := range v.Segments {
		shared += r.SharedColumns()
	}
	require.Greater(t, shared, 17_000)
}

func TestDeletionsReachSharedColumns(t *testing.T) {
	db := openStore(t, t.TempDir(), engine.Options{})
	defer db.Close()
	loadNames(newLoader(t, db), 0, 100)
	require.NoError(t, db.Compact(t.Context()))
	found := func(text string) (places []string) {
		v, err := db.View()
		require.NoError(t, err)
		defer v.Release()
		for _, r := range v.Segments {
			report, err := r.Verify(t.Context(), text)
			require.NoError(t, err)
			places = append(places, report.Found...)
		}
		return places
	}
	require.NotEmpty(t, found("secret 7"))
	entry, err := engine.EraseEntry(&erasure.Request{ID: "r", Kind: erasure.Anonymise, User: "u7", Fields: []string{"properties.z", "properties.p7_55"}})
	require.NoError(t, err)
	require.True(t, db.Apply(db.AppliedIndex()+1, entry).Erasure.Known)
	before, err := db.StateHash(t.Context())
	require.NoError(t, err)
	require.NoError(t, db.Compact(t.Context()))
	after, err := db.StateHash(t.Context())
	require.NoError(t, err)
	require.Equal(t, before, after)
	require.Empty(t, found("secret 7"))
	require.Empty(t, found("p7_55"))
	require.NotEmpty(t, found("secret 8"))
}

// slowSegments is a file system on which the creation of segments waits until proceed is closed.
type slowSegments struct {
	vfs.FS
	proceed chan struct{}
}

func (s slowSegments) Create(name string) (vfs.File, error) {
	if strings.HasSuffix(name, ".seg.tmp") {
		<-s.proceed
	}
	return s.FS.Create(name)
}

func TestAStalledStoreSaysSoAndCloseAbandonsItsFlush(t *testing.T) {
	fsys := slowSegments{vfs.NewMem(), make(chan struct{})}
	db, err := engine.Open("store", engine.Options{FS: fsys, MemoryBytes: 1 << 20, OnFatal: func(err error) { t.Errorf("fatal: %v", err) }})
	require.NoError(t, err)
	require.Zero(t, db.Stalled())
	l := newLoader(t, db)
	var running sync.WaitGroup
	running.Go(func() {
		defer close(fsys.proceed) // Close has ended the wait
		loadNames(l, 2000, 0)
	})
	require.Eventually(t, func() bool { return db.Stalled() > 0 }, time.Minute, time.Millisecond)
	require.True(t, db.IsBehind())
	require.NoError(t, db.Close())
	running.Wait()
	require.Zero(t, db.DurableIndex())
}
