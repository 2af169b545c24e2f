package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAProjectDoesNotStartAgainWhileItsNodeStops(t *testing.T) {
	n, err := Open(t.Context(), Config{
		ID: "n1", DataDir: t.TempDir(), Listen: "127.0.0.1:0", MemoryBytes: 32 << 20, OnFatal: func(err error) { t.Error(err) },
	})
	require.NoError(t, err)
	defer func() { require.NoError(t, n.Close()) }()
	require.NoError(t, n.others.close())
	require.NoError(t, n.others.adaptOne(t.Context(), "staging"))
	require.Nil(t, n.others.find("staging"))
	require.Error(t, n.others.Start(t.Context(), "staging"))
}
