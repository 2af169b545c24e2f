package main

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/workload"
	"spoor/tools/internal/benchstore"
)

func store(t *testing.T, events int64) string {
	dir := filepath.Join(t.TempDir(), "store")
	db, err := benchstore.Open(context.Background(), dir, workload.Config{Events: events, Seed: 1, Days: 3}, 64<<20, func(int64) {})
	require.NoError(t, err)
	require.NoError(t, db.Close())
	return dir
}

func TestTheAccountIsAllBytesOfAllFiles(t *testing.T) {
	dir := store(t, 20_000)
	var want int64
	require.NoError(t, filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			info, err := d.Info()
			require.NoError(t, err)
			want += info.Size()
		}
		return err
	}))
	r, err := segmentSizes([]string{dir})
	require.NoError(t, err)
	require.Equal(t, want, r.Bytes)
	require.InDelta(t, 20_000, r.Events, 500, "less those that were sent again")
	sum, names := int64(0), map[string]sizesPart{}
	for _, p := range r.Parts {
		sum += p.Bytes
		names[p.Name] = p
	}
	require.Equal(t, want, sum)
	for _, name := range []string{"ids", "places of ids", "filter of ids", "keys: person and time", "receivedAt", "timeline", "properties.price (number)", "context.country (string)", "dedupe filters", "identity graph", sizesRest} {
		require.Positive(t, names[name].Bytes, name)
	}
	require.Greater(t, names["ids"].PerEvent+names["places of ids"].PerEvent, 122.0/8, "the random bits of a UUID")
	var out bytes.Buffer
	r.WriteTable(&out)
	require.Contains(t, out.String(), "context.country (string)")
}

func TestWhatIsNotThereOrDamagedIsAnError(t *testing.T) {
	_, err := segmentSizes([]string{filepath.Join(t.TempDir(), "missing")})
	require.ErrorIs(t, err, fs.ErrNotExist)
	name := filepath.Join(t.TempDir(), "1.seg")
	require.NoError(t, os.WriteFile(name, []byte("no segment, but long enough to have a header and a trailer"), 0o600))
	_, err = segmentSizes([]string{name})
	require.ErrorContains(t, err, name)
}
