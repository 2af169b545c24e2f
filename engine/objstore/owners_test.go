package objstore

import (
	"path"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlySegmentsOfStoresThatAreGoneAreRemoved(t *testing.T) {
	ctx := t.Context()
	store, err := Open(t.TempDir(), Options{})
	require.NoError(t, err)
	for prefix, owner := range map[string]Owner{
		"own": {"c", "n1"}, "damaged": {"c", "n1"}, "member": {"c", "n2"}, "removed": {"c", "n3"}, "foreign": {"d", "n3"}, "unknown": {},
	} {
		require.NoError(t, ForSegments(store).Put(ctx, prefix+"/1.seg", strings.NewReader("x"), 1))
		if owner.Node != "" {
			require.NoError(t, (&Janitor{Store: store, Self: owner}).Claim(ctx, prefix))
		}
	}
	j := &Janitor{Store: store, Self: Owner{"c", "n1"}, Grace: time.Hour}
	require.NoError(t, j.Claim(ctx, "own"))
	leftAfter := func(d time.Duration) (prefixes []string) {
		require.NoError(t, j.Sweep(ctx, time.Unix(0, 0).Add(d), func(node string) bool { return node == "n3" }))
		keys, err := j.keys(ctx, segmentsDir)
		require.NoError(t, err)
		for _, key := range keys {
			if path.Ext(key) == ".seg" {
				prefixes = append(prefixes, path.Base(path.Dir(key)))
			}
		}
		return prefixes
	}
	require.Len(t, leftAfter(0), 6)
	require.Len(t, leftAfter(59*time.Minute), 6)
	require.ElementsMatch(t, []string{"own", "member", "foreign", "unknown"}, leftAfter(time.Hour))
}
