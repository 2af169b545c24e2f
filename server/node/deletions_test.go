package node_test

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/cluster/datadir"
	"spoor/engine/erasure/journal"
	"spoor/internal/vfs"
)

// eraseUser deletes a user through the API.
func eraseUser(t *testing.T, url, kind, user string) {
	require.Contains(t, post(t, url+"/api/erasures", `{"kind":"`+kind+`","user":"`+user+`"}`), `"state"`)
}

func TestABackupReplacesADamagedJournal(t *testing.T) {
	dir := t.TempDir()
	cfg := config(t, filepath.Join(dir, "data"))
	cfg.BackupDir = filepath.Join(dir, "backups")
	file := filepath.Join(cfg.BackupDir, datadir.JournalDir, datadir.JournalFile)
	run(t, cfg, func(url string) {
		eraseUser(t, url, "person", "ada")
		for range 2 {
			require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"b"}`), `"files"`)
			text, err := os.ReadFile(file)
			require.NoError(t, err)
			j, _, err := journal.Read(text)
			require.NoError(t, err)
			require.Len(t, j.Entries, 1)
			require.NoError(t, os.Truncate(file, 10))
		}
	})
}

// In a shared directory, it can be a newer one from another node.
func TestABackupLeavesAnIntactJournal(t *testing.T) {
	dir := t.TempDir()
	cfg := config(t, filepath.Join(dir, "data"))
	cfg.BackupDir = filepath.Join(dir, "backups")
	run(t, cfg, func(url string) {
		backUp := func() os.FileInfo {
			require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"b"}`), `"files"`)
			info, err := os.Stat(filepath.Join(cfg.BackupDir, datadir.JournalDir, datadir.JournalFile))
			require.NoError(t, err)
			return info
		}
		eraseUser(t, url, "person", "ada")
		first, second, third := backUp(), backUp(), backUp()
		// The server also writes it once in the background, because of the deletion.
		require.True(t, os.SameFile(first, second) || os.SameFile(second, third), "each backup replaced the journal")
	})
}

func TestNobodyComesBackWithABackup(t *testing.T) {
	dir := t.TempDir()
	cfg := config(t, filepath.Join(dir, "data"))
	cfg.BackupDir = filepath.Join(dir, "backups")
	run(t, cfg, func(url string) {
		require.Contains(t, post(t, url+"/api/events/batch", `[
			{"eventName":"view","userId":"ada","anonymousId":"phone"}, {"eventName":"view","anonymousId":"tablet"},
			{"eventName":"view","userId":"bob"}, {"eventName":"view","userId":"cleo"}, {"eventName":"odd","userId":"dan"}, {"eventName":"view","userId":"dan"},
			{"eventName":"view","userId":"twin"}, {"eventName":"view","anonymousId":"twin"}]`), `"accepted":8`)
		eraseUser(t, url, "person", "unknown")
		require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"b"}`), `"files"`)

		require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"deletions"}`), "bad_name")

		// The tablet turns out to be Ada's, and Eve only comes after the backup.
		require.Contains(t, post(t, url+"/api/events/batch", `[{"eventName":"view","userId":"ada","anonymousId":"tablet"},{"eventName":"view","userId":"eve"},
			{"eventName":"view","userId":"eve","anonymousId":"twin"}]`), `"accepted":3`)
		eraseUser(t, url, "person", "ada")
		eraseUser(t, url, "person", "eve")
		eraseUser(t, url, "history", "cleo")
		eraseUser(t, url, "person", "bob")
		eraseUser(t, url, "allow", "bob")
		require.Contains(t, post(t, url+"/api/erasures", `{"kind":"events","events":["odd"]}`), `"state"`)
		require.Contains(t, post(t, url+"/api/events", `{"eventName":"view","userId":"bob"}`), `"accepted":1`)
	})
	text, err := os.ReadFile(filepath.Join(cfg.BackupDir, datadir.JournalDir, datadir.JournalFile))
	require.NoError(t, err)
	for _, id := range []string{"ada", "eve", "cleo", "bob", "tablet", "unknown"} {
		require.NotContains(t, string(text), `"`+id+`"`, "the journal names nobody")
	}
	restore := func(name string) datadir.Options {
		o := datadir.Options{FS: vfs.OS(), Dir: filepath.Join(dir, name), NodeID: "n1", OnFatal: func(err error) { t.Error(err) }}
		_, err := datadir.Restore(t.Context(), vfs.OS(), filepath.Join(cfg.BackupDir, "b"), o.Dir, "n1", nil)
		require.NoError(t, err)
		return o
	}
	restored := restore("restored")
	repeated, err := datadir.RepeatDeletions(t.Context(), restored, text, nil)
	require.NoError(t, err)
	require.Equal(t, 6, repeated.Requests)
	require.Len(t, repeated.Left, 1, "the id of Eve's device was also a userId")
	again, err := datadir.RepeatDeletions(t.Context(), restored, text, nil)
	require.NoError(t, err)
	require.Zero(t, again.Requests)

	after := cfg
	after.DataDir = restored.Dir
	run(t, after, func(url string) {
		require.Contains(t, post(t, url+"/api/query", "users of any last 1d"), `"users":["dan","twin","twin (anonymous)"]`)
		require.Contains(t, post(t, url+"/api/query", "trend count of any last 1d"), `"value":3`, "dan's odd event is gone")
		for user, accepted := range map[string]string{"ada": "0", "eve": "0", "unknown": "0", "bob": "1", "cleo": "1"} {
			require.Contains(t, post(t, url+"/api/events", `{"eventName":"view","userId":"`+user+`"}`), `"accepted":`+accepted, user)
		}
	})
	// The journal of the restored server is still complete, for a restore from the same backup.
	text, err = os.ReadFile(filepath.Join(cfg.BackupDir, datadir.JournalDir, datadir.JournalFile))
	require.NoError(t, err)
	repeated, err = datadir.RepeatDeletions(t.Context(), restore("again"), text, nil)
	require.NoError(t, err)
	require.Equal(t, 6, repeated.Requests)

	// Somebody who can write to the backups cannot change what is deleted.
	other := restore("other")
	_, err = datadir.RepeatDeletions(t.Context(), other, []byte(strings.Replace(string(text), "history", "person", 1)), nil)
	require.ErrorIs(t, err, journal.ErrJournal)
	_, err = datadir.RepeatDeletions(t.Context(), other, text[:len(text)/2], nil)
	require.ErrorIs(t, err, journal.ErrJournal)
	secret := make(journal.Secret, journal.SecretBytes)
	forged, err := journal.Encode(nil, secret)
	require.NoError(t, err)
	_, err = datadir.RepeatDeletions(t.Context(), other, forged, nil)
	require.ErrorIs(t, err, datadir.ErrOtherServer)
	require.ErrorContains(t, err, hex.EncodeToString(secret.PublicKey()))
	_, err = datadir.RepeatDeletions(t.Context(), other, forged, secret.PublicKey())
	require.NoError(t, err)
}
