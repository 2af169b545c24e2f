package archive

import (
	"bytes"
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/engine/objstore"
)

// oneFile is a store with one small file.
type oneFile struct {
	objstore.Store
	content []byte
}

func (f *oneFile) Read(context.Context, string) ([]byte, string, error) { return f.content, "1", nil }

func (f *oneFile) Replace(_ context.Context, _ string, content []byte, _ string) (string, error) {
	f.content = content
	return "1", nil
}

func TestADamagedManifestIsAnErrorAndNeverAnotherManifest(t *testing.T) {
	const key = "manifest/date=2026-05-01.json"
	day := Day{Version: ManifestVersion, Date: "2026-05-01", Rows: 100, Files: []File{{Key: "events/base.parquet", Rows: 100}}}
	store := &oneFile{}
	_, err := ReplaceJSON(t.Context(), store, key, day, "")
	require.NoError(t, err)
	good := store.content
	for bit := range 8 * len(good) {
		store.content = bytes.Clone(good)
		store.content[bit/8] ^= 1 << (bit % 8)
		var read Day
		if _, _, err := ReadJSON(t.Context(), store, key, &read); err != nil {
			require.ErrorContains(t, err, key)
		} else {
			require.Equal(t, day, read, "%s", store.content)
		}
	}
}

func TestAManifestOfAnEarlierVersionHasNoChecksum(t *testing.T) {
	store := &oneFile{content: []byte("{\n \"version\": 1,\n \"erasures\": 525\n}\n")}
	var read Erased
	_, _, err := ReadJSON(t.Context(), store, erasedKey, &read)
	require.NoError(t, err)
	require.Equal(t, Erased{Version: 1, Erasures: 525}, read)
}
