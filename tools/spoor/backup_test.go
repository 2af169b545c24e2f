package main

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/internal/encrypted"
)

// spoorCommand runs a command in this process, and returns its exit code and all that it printed.
func spoorCommand(t *testing.T, args ...string) (code int, printed string) {
	out := newOutput()
	code = run(t.Context(), &environment{Stdin: strings.NewReader(""), Stdout: out, Stderr: out, Getenv: func(string) string { return "" }}, args)
	return code, out.String()
}

func mustRun(t *testing.T, args ...string) (printed string) {
	t.Helper()
	code, printed := spoorCommand(t, args...)
	require.Zero(t, code, printed)
	return printed
}

// addProject creates a project in which each user has one event.
func (s *serving) addProject(name string, users ...string) {
	s.t.Helper()
	mustRun(s.t, "project", "create", name, "--server", s.url)
	for _, user := range users {
		s.post("/p/"+name+"/api/events", `{"eventName":"view","userId":"`+user+`"}`)
	}
}

// requireEvents waits until the project below a path has started, and has that many events.
func (s *serving) requireEvents(path, count string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		response, err := http.Post(s.url+path+"/api/query", "", strings.NewReader("trend count of view last 2d"))
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return strings.Contains(string(body), `"value":`+count)
	}, 30*time.Second, 20*time.Millisecond, "%s\n%s", path, s.log)
}

func serveReady(t *testing.T, args ...string) *serving {
	s := startServe(t, args...)
	t.Cleanup(func() {
		s.stop()
		if t.Failed() {
			t.Log(s.log)
		}
	})
	s.awaitReady()
	return s
}

func TestOneBackupAndOneRestoreCoverAllProjects(t *testing.T) {
	for _, mode := range []string{"plain", "encrypted", "keys apart", "encrypted, keys apart"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			at := func(name string) string { return filepath.Join(dir, name) }
			var key, keysDir, keysFile []string
			if strings.Contains(mode, "encrypted") {
				key = []string{"--encryption-key=" + encrypted.NewKey()}
			}
			if strings.Contains(mode, "apart") {
				keysDir = []string{"--backup-keys", at("keys")}
				keysFile = []string{"--backup-keys", at("keys/nightly.keys")}
			}
			with := func(flags []string, args ...string) []string { return append(append(args, flags...), key...) }

			s := serveReady(t, with(keysDir, "--data", at("data"), "--backup-dir", at("backups"))...)
			s.post("/api/events", `{"eventName":"view","userId":"cleo"}`)
			s.addProject("staging", "ada-lovelace", "bob", "dan")
			s.addProject("gone", "eve")
			s.addProject("again", "eve")
			require.Contains(t, mustRun(t, "backup", "--server", s.url, "--to", "nightly"), "project staging")

			// The next backup follows projects that were deleted, also if a new one has the name.
			mustRun(t, "project", "delete", "gone", "--yes", "--server", s.url)
			mustRun(t, "project", "delete", "again", "--yes", "--server", s.url)
			s.addProject("again", "fay", "gus")
			mustRun(t, "backup", "--server", s.url, "--to", "nightly")
			require.NoDirExists(t, at("backups/nightly/projects/gone"))
			require.Contains(t, mustRun(t, with(keysFile, "verify", "--data", at("backups/nightly"))...), "good: 6 events")

			// A deletion in a project reaches its part of the backup.
			grep := with(keysFile, "verify", "--data", at("backups/nightly"), "--grep", "ada-lovelace")
			code, printed := spoorCommand(t, grep...)
			require.NotZero(t, code)
			require.Contains(t, printed, `FOUND "ada-lovelace" in projects/staging/`)
			mustRun(t, "erase", "user", "ada-lovelace", "--yes", "--server", s.url+"/p/staging")
			mustRun(t, "compact", "--server", s.url+"/p/staging")
			require.NotContains(t, mustRun(t, grep...), "Not searched")

			// One that has not reached it yet is repeated by the restore.
			mustRun(t, "erase", "user", "bob", "--yes", "--server", s.url+"/p/staging")
			s.end()
			printed = mustRun(t, with(keysFile, "restore", "--from", at("backups/nightly"), "--data", at("restored"))...)
			require.NotContains(t, printed, "WARNING")

			mustRun(t, with(nil, "backup", "--data", at("data"), "--to", at("backups/offline"))...)
			mustRun(t, with(nil, "restore", "--from", at("backups/offline"), "--data", at("restored-offline"))...)
			for _, data := range []string{"restored", "restored-offline"} {
				s := serveReady(t, with(nil, "--data", at(data))...)
				s.requireEvents("", "1")
				s.requireEvents("/p/staging", "1")
				s.requireEvents("/p/again", "2")
				require.NotContains(t, mustRun(t, "project", "list", "--server", s.url), "gone")
				s.end()
			}
		})
	}
}

func TestARestoreWarnsOfProjectsThatABackupLacks(t *testing.T) {
	t.Parallel()
	backups, restored := t.TempDir(), t.TempDir()
	s := serveReady(t, "--data", t.TempDir(), "--backup-dir", backups)
	s.addProject("staging", "ada")
	s.addProject("shop", "bob", "cleo")
	mustRun(t, "backup", "--server", s.url, "--to", "old")
	// Earlier versions needed a command for each project.
	require.NoError(t, os.RemoveAll(filepath.Join(backups, "old", "projects")))
	mustRun(t, "backup", "--server", s.url+"/p/shop", "--to", "old")
	s.end()

	const warning = "WARNING: the backup does not have the project staging"
	require.Contains(t, mustRun(t, "verify", "--data", filepath.Join(backups, "old")), warning)
	printed := mustRun(t, "restore", "--from", filepath.Join(backups, "old"), "--data", restored)
	require.Contains(t, printed, warning)
	require.Equal(t, 1, strings.Count(printed, "WARNING"))
	s = serveReady(t, "--data", restored)
	s.requireEvents("/p/shop", "2")
	s.end()
}

func TestTheBackupOfAFollowerRestoresTheProjectsOfACluster(t *testing.T) {
	t.Parallel()
	backups, restored := t.TempDir(), t.TempDir()
	founder := func(data string) *serving { return serveReady(t, "--data", data, "--raft", "127.0.0.1:0") }
	follower := func(leader *serving, id string, flags ...string) *serving {
		return serveReady(t, append(flags, "--data", t.TempDir(), "--node-id", id, "--raft", freeAddress(t), "--join", leader.url, "--learner")...)
	}
	first := founder(t.TempDir())
	second := follower(first, "n2", "--backup-dir", backups)
	first.addProject("staging", "ada")
	second.requireEvents("/p/staging", "1")
	first.post("/p/staging/api/events", `{"eventName":"view","userId":"bob"}`)
	mustRun(t, "backup", "--server", second.url, "--to", "nightly")
	second.end()
	first.end()

	mustRun(t, "restore", "--from", filepath.Join(backups, "nightly"), "--data", restored)
	first = founder(restored)
	first.requireEvents("/p/staging", "2")
	second = follower(first, "n3")
	second.requireEvents("/p/staging", "2")
	second.end()
	first.end()
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	return listener.Addr().String()
}
