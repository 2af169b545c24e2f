package encrypted_test

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/internal/encrypted"
	"spoor/internal/vfs"
)

func TestADamagedKeyFileIsNamedAndNeverReplaced(t *testing.T) {
	const name = "d/" + encrypted.KeyFile
	master, err := encrypted.Source{Key: encrypted.NewKey()}.Master()
	require.NoError(t, err)
	inner := vfs.NewMem()
	keys, err := encrypted.OpenKeys(t.Context(), inner, "d", master)
	require.NoError(t, err)
	require.NoError(t, vfs.WriteFileAtomic(encrypted.NewFS(inner, keys), "d/f", []byte("secret")))
	good, err := vfs.ReadFile(inner, name)
	require.NoError(t, err)

	for bit := range 8 * len(good) {
		damaged := bytes.Clone(good)
		damaged[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, vfs.WriteFileAtomic(inner, name, damaged))
		var got []byte
		keys, problem := encrypted.OpenKeys(t.Context(), inner, "d", master)
		if problem == nil {
			got, problem = vfs.ReadFile(encrypted.NewFS(inner, keys), "d/f")
		}
		after, err := vfs.ReadFile(inner, name)
		require.NoError(t, err)
		require.Equal(t, string(damaged), string(after), "somebody can still repair it")
		if problem == nil {
			require.Equal(t, "secret", string(got))
		} else {
			require.ErrorContains(t, problem, encrypted.KeyFile, "%s", damaged)
		}
	}
}
