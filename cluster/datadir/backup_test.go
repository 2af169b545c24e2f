package datadir_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
)

func newMaster(t *testing.T) encrypted.Master {
	t.Helper()
	master, err := encrypted.Source{Key: encrypted.NewKey()}.Master()
	require.NoError(t, err)
	return master
}

// backUpNewStore creates an encrypted data directory, and writes a backup of it to the directories in backups.
func backUpNewStore(t *testing.T, master encrypted.Master, backups datadir.Backups, name string) (err error) {
	t.Helper()
	backups.DataDir = t.TempDir()
	backups.FS, err = datadir.OpenFS(t.Context(), backups.DataDir, master)
	require.NoError(t, err)
	db, err := engine.Open(filepath.Join(backups.DataDir, datadir.StoreDir), engine.Options{FS: backups.FS})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	require.NoError(t, db.Apply(1, engine.PutEntry("query", "first", []byte(`{}`))).Err)
	_, err = backups.Write(t.Context(), db, name, nil, nil)
	return err
}

func requireRestorable(t *testing.T, dir, keysFile string, master encrypted.Master) {
	t.Helper()
	fsys, err := datadir.OpenBackup(t.Context(), dir, keysFile, master)
	require.NoError(t, err)
	_, err = datadir.RestoreTo(t.Context(), fsys, dir, vfs.OS(), filepath.Join(t.TempDir(), "restored"), "n1", nil)
	require.NoError(t, err)
}

func TestARefusedBackupLeavesTheKeysOfAnotherNodeAlone(t *testing.T) {
	master := newMaster(t)
	backups := datadir.Backups{Dir: t.TempDir()}
	require.NoError(t, backUpNewStore(t, master, backups, "nightly"))
	err := backUpNewStore(t, master, backups, "nightly")
	requireRestorable(t, filepath.Join(backups.Dir, "nightly"), "", master)
	require.ErrorIs(t, err, engine.ErrOtherBackup)
}

func TestNodesCanShareADirectoryForTheKeysOfBackups(t *testing.T) {
	same := newMaster(t)
	masters := map[string]encrypted.Master{"first": same, "second": same, "third": newMaster(t)}
	backups := datadir.Backups{Dir: t.TempDir(), KeysDir: t.TempDir()}
	for name, master := range masters {
		require.NoError(t, backUpNewStore(t, master, backups, name))
	}
	for name, master := range masters {
		requireRestorable(t, filepath.Join(backups.Dir, name), filepath.Join(backups.KeysDir, name+datadir.KeysSuffix), master)
	}
}
