package node_test

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/cluster/datadir"
	"spoor/internal/encrypted"
	"spoor/internal/vfs"
	"spoor/server/node"
)

// inBackup counts the places of a text in a backup.
func inBackup(t *testing.T, cfg node.Config, name string, texts ...string) int {
	t.Helper()
	dir := filepath.Join(cfg.BackupDir, name)
	fsys, err := datadir.OpenFS(t.Context(), dir, cfg.Encryption)
	require.NoError(t, err)
	found, err := datadir.Grep(t.Context(), fsys, dir, texts, nil)
	require.NoError(t, err)
	require.Empty(t, found.Undecoded)
	return len(found.Places)
}

func TestADeletedPersonLeavesTheBackups(t *testing.T) {
	master, err := encrypted.Source{Key: encrypted.NewKey()}.Master()
	require.NoError(t, err)
	for name, key := range map[string]encrypted.Master{"plain": nil, "encrypted": master} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			cfg := config(t, filepath.Join(dir, "data"))
			cfg.BackupDir = filepath.Join(dir, "backups")
			cfg.Encryption = key
			const query = "trend sum(properties.price), count, users of any by properties.plan from 2020-01-01 to 2100-01-01"
			result := func(url string) string {
				var answer struct{ Series json.RawMessage }
				require.NoError(t, json.Unmarshal([]byte(post(t, url+"/api/query", query)), &answer))
				return string(answer.Series)
			}
			expected := ""
			other := cfg // has its backups in the same directory
			other.DataDir = filepath.Join(dir, "other")
			run(t, other, func(url string) {
				require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"other"}`), `"files"`)
			})
			run(t, cfg, func(url string) {
				require.Contains(t, request(t, http.MethodPut, url+"/api/projects/staging", "{}"), "staging")
				for _, url := range []string{url + "/p/staging", url} {
					require.Contains(t, post(t, url+"/api/events/batch", `[
						{"eventName":"buy","userId":"ada-lovelace","anonymousId":"ada-phone","properties":{"price":5,"mail":"ada@shop.example"}},
						{"eventName":"buy","userId":"bob","properties":{"price":7,"plan":"pro"}}, {"eventName":"odd","userId":"bob","properties":{"price":1}}]`), `"accepted":3`)
					post(t, url+"/api/identify", `{"userId":"ada-lovelace","traits":{"name":"Ada King"}}`)
					post(t, url+"/api/privacy/requests", `{"kind":"access","user":"ada-lovelace"}`)
					require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"monday"}`), `"files"`)
					post(t, url+"/api/events", `{"eventName":"buy","userId":"ada-lovelace","properties":{"price":5}}`)
					require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"tuesday"}`), `"files"`)
				}
				person := []string{"ada-lovelace", "ada-phone", "ada@shop.example", "Ada King"}
				backups := []string{"monday", "tuesday", "projects/staging/monday", "monday/projects/staging"}
				for _, backup := range backups {
					require.GreaterOrEqual(t, inBackup(t, cfg, backup, person...), 4)
				}
				// The project has its own two backups, and its parts of those of the server.
				for url, count := range map[string]string{url: "2", url + "/p/staging": "4"} {
					eraseUser(t, url, "person", "ada-lovelace")
					require.Contains(t, get(t, url+"/api/erasures"), `"backupsLeft":`+count)
					require.Contains(t, get(t, url+"/api/admin/doctor"), "deleted data is gone from 0 of "+count+" backups")
					require.Contains(t, post(t, url+"/api/admin/compact", ""), "true")
					require.Contains(t, get(t, url+"/api/erasures"), `"backupsLeft":0`)
					require.Contains(t, get(t, url+"/api/admin/doctor"), "deleted data is gone from "+count+" of "+count+" backups")
				}
				for _, backup := range backups {
					require.Zero(t, inBackup(t, cfg, backup, person...), backup)
					require.Positive(t, inBackup(t, cfg, backup, "bob"))
				}
				expected = result(url)
				require.Contains(t, expected, "pro")

				// The next backup into the same directory copies what is there now, and is known to be clean.
				require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"tuesday"}`), `"files"`)
				require.Zero(t, inBackup(t, cfg, "tuesday", person...))
				require.Contains(t, get(t, url+"/api/erasures"), `"backupsLeft":0`)
			})
			fsys, err := datadir.OpenFS(t.Context(), filepath.Join(cfg.BackupDir, "monday"), key)
			require.NoError(t, err)
			restored := cfg
			restored.DataDir = filepath.Join(dir, "restored")
			restored.BackupDir = ""
			_, err = datadir.Restore(t.Context(), fsys, filepath.Join(cfg.BackupDir, "monday"), restored.DataDir, "n1", nil)
			require.NoError(t, err)
			run(t, restored, func(url string) {
				require.Equal(t, expected, result(url))
				require.Contains(t, post(t, url+"/api/events", `{"eventName":"buy","userId":"ada-lovelace"}`), "person_erased")
			})
		})
	}
}

func TestCopiesOfABackupCannotBeReadWithoutTheKeysThatADeletionDestroys(t *testing.T) {
	master, err := encrypted.Source{Key: encrypted.NewKey()}.Master()
	require.NoError(t, err)
	for name, key := range map[string]encrypted.Master{"plain": nil, "encrypted": master} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			cfg := config(t, filepath.Join(dir, "data"))
			cfg.BackupDir = filepath.Join(dir, "backups")
			cfg.BackupKeys = filepath.Join(dir, "keys")
			cfg.Encryption = key
			backup := filepath.Join(cfg.BackupDir, "monday")
			keys := filepath.Join(cfg.BackupKeys, "monday.keys")
			tape := filepath.Join(dir, "tape")
			oldKeys := filepath.Join(dir, "old", "monday.keys")
			// restorable returns what a restore from a directory has of a text, or its error.
			restorable := func(from, keys string) (places int, err error) {
				fsys, err := datadir.OpenBackup(t.Context(), from, keys, key)
				if err != nil {
					return 0, err
				}
				to := filepath.Join(t.TempDir(), "restored")
				if _, err := datadir.RestoreTo(t.Context(), fsys, from, vfs.OS(), to, "n1", nil); err != nil {
					return 0, err
				}
				found, err := datadir.Grep(t.Context(), vfs.OS(), to, []string{"ada-lovelace"}, nil)
				return len(found.Places), err
			}
			run(t, cfg, func(url string) {
				require.Contains(t, post(t, url+"/api/events/batch", `[{"eventName":"buy","userId":"ada-lovelace"},{"eventName":"buy","userId":"bob"}]`), `"accepted":2`)
				require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"monday"}`), `"files"`)
				require.NoError(t, os.CopyFS(tape, os.DirFS(backup)))
				require.NoError(t, os.CopyFS(filepath.Dir(oldKeys), os.DirFS(cfg.BackupKeys)))
				places, err := restorable(tape, keys)
				require.NoError(t, err)
				require.Positive(t, places)
				_, err = restorable(tape, "")
				require.ErrorIs(t, err, datadir.ErrKeysApart)

				// A new backup leaves the old copy as it is.
				post(t, url+"/api/events", `{"eventName":"buy","userId":"cleo"}`)
				require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"monday"}`), `"files"`)
				_, err = restorable(tape, keys)
				require.NoError(t, err)

				eraseUser(t, url, "person", "ada-lovelace")
				require.Contains(t, post(t, url+"/api/admin/compact", ""), "true")
				places, err = restorable(backup, keys)
				require.NoError(t, err)
				require.Zero(t, places)
			})
			_, err := restorable(tape, keys)
			require.ErrorIs(t, err, encrypted.ErrForgotten)
			fsys, err := datadir.OpenBackup(t.Context(), tape, keys, key)
			require.NoError(t, err)
			files, err := os.ReadDir(tape)
			require.NoError(t, err)
			for _, file := range files {
				text, err := os.ReadFile(filepath.Join(tape, file.Name()))
				require.NoError(t, err)
				require.NotContains(t, string(text), "ada-lovelace")
				if file.Name() != "LOCK" {
					_, err = fsys.Open(filepath.Join(tape, file.Name()))
					require.ErrorIs(t, err, encrypted.ErrForgotten, file.Name())
				}
			}
			places, err := restorable(tape, oldKeys)
			require.NoError(t, err)
			require.Positive(t, places, "only the key was missing")

			// Copies of a backup that the server does not have any more end with the next deletion.
			require.NoError(t, os.RemoveAll(backup))
			run(t, cfg, func(url string) {
				post(t, url+"/api/admin/compact", "")
				require.FileExists(t, keys)
				eraseUser(t, url, "person", "bob")
				post(t, url+"/api/admin/compact", "")
				require.NoFileExists(t, keys)
			})
		})
	}
}

func request(t *testing.T, method, url, body string) string {
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return string(text)
}

func get(t *testing.T, url string) string { return request(t, http.MethodGet, url, "") }
