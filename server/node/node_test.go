package node_test

import (
	"context"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/cluster/datadir"
	"spoor/internal/encrypted"
	"spoor/server/node"
)

func config(t *testing.T, dir string) node.Config {
	return node.Config{
		ID: "n1", DataDir: dir, Listen: "127.0.0.1:0", MemoryBytes: 32 << 20, FlushRows: 1000,
		OnFatal: func(err error) { t.Error(err) },
	}
}

// run opens a node, calls use with its URL, and closes it.
func run(t *testing.T, cfg node.Config, use func(url string)) {
	url, stop := start(t, cfg)
	defer stop()
	use(url)
}

// start opens a node and waits until it is ready. It runs until stop is called, or the test ends.
func start(t *testing.T, cfg node.Config) (url string, stop func()) {
	ready := make(chan string, 1)
	cfg.OnReady = func(url string) { ready <- url }
	n, err := node.Open(t.Context(), cfg)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() {
		stopped <- n.Run(ctx)
		close(stopped)
	}()
	stop = sync.OnceFunc(func() {
		cancel()
		require.NoError(t, <-stopped)
		require.NoError(t, n.Close())
	})
	t.Cleanup(stop)
	select {
	case url = <-ready:
	case err := <-stopped:
		t.Fatalf("the node stopped before it was ready: %v", err)
	case <-time.After(time.Minute):
		t.Fatal("the node is not ready after a minute")
	}
	return url, stop
}

func post(t *testing.T, url, body string) string {
	resp, err := http.Post(url, "", strings.NewReader(body))
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(text)
}

func TestANodeKeepsItsEventsAfterItIsClosed(t *testing.T) {
	cfg := config(t, filepath.Join(t.TempDir(), "data"))
	const event = `{"eventId":"e1","eventName":"home","userId":"u1"}`
	run(t, cfg, func(url string) {
		require.Contains(t, post(t, url+"/api/events", event), `"accepted":1,"duplicates":0`)
	})
	run(t, cfg, func(url string) {
		require.Contains(t, post(t, url+"/api/events", event), `"accepted":0,"duplicates":1`)
	})
}

func TestANodeThatNeverRanCanBeClosed(t *testing.T) {
	n, err := node.Open(t.Context(), config(t, t.TempDir()))
	require.NoError(t, err)
	require.NoError(t, n.Close())
}

func TestANodeForOtherMachinesAsksForItsOwner(t *testing.T) {
	cfg := config(t, filepath.Join(t.TempDir(), "data"))
	cfg.Listen = "0.0.0.0:0"
	tokens := make(chan string, 1)
	cfg.OnFirstStart = func(_, token string) { tokens <- token }
	run(t, cfg, func(url string) {
		token := <-tokens
		url = strings.Replace(url, "[::]", "127.0.0.1", 1)
		require.Contains(t, post(t, url+"/api/events", `{"eventName":"home","userId":"u1"}`), "unauthorized")
		require.Contains(t, post(t, url+"/api/session/invitation", `{"token":"`+token+`"}`), `"reset":false`)
	})
}

func TestAnEncryptedNodeLeavesNoPlaintext(t *testing.T) {
	dir := t.TempDir()
	cfg := config(t, filepath.Join(dir, "data"))
	cfg.BackupDir = filepath.Join(dir, "backups")
	count := func(url string) string { return post(t, url+"/api/query", "trend count of any by email last 1d") }
	send := func(url, email string) {
		require.Contains(t, post(t, url+"/api/events", `{"eventName":"signup","userId":"u1","properties":{"email":"`+email+`"}}`), `"accepted":1`)
	}
	run(t, cfg, func(url string) { send(url, "old@shop.example") }) // before encryption was turned on

	var err error
	cfg.Encryption, err = encrypted.Source{Key: encrypted.NewKey()}.Master()
	require.NoError(t, err)
	run(t, cfg, func(url string) {
		require.Contains(t, count(url), "old@shop.example")
		send(url, "ada@shop.example")
		post(t, url+"/api/identify", `{"userId":"u2","traits":{"email":"ada@shop.example"}}`)
		post(t, url+"/api/admin/flush", "")
		require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"b"}`), `"files"`)
	})
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		require.False(t, strings.Contains(string(text), "@shop"), path)
		return err
	}))
	run(t, cfg, func(url string) { require.Contains(t, count(url), "ada@shop.example") })

	fsys, err := datadir.OpenFS(t.Context(), filepath.Join(cfg.BackupDir, "b"), cfg.Encryption)
	require.NoError(t, err)
	restored := filepath.Join(dir, "restored")
	_, err = datadir.Restore(t.Context(), fsys, filepath.Join(cfg.BackupDir, "b"), restored, "n1", nil)
	require.NoError(t, err)
	cfg.DataDir = restored
	run(t, cfg, func(url string) { require.Contains(t, count(url), "ada@shop.example") })

	cfg.Encryption = nil
	_, err = node.Open(t.Context(), cfg)
	require.ErrorIs(t, err, encrypted.ErrNoMaster)
}

// client sends requests as a member or with a key.
type client struct {
	t      *testing.T
	url    string
	header http.Header
}

func (c client) do(method, path, body string) (status int, text string, header http.Header) {
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body))
	require.NoError(c.t, err)
	r.Header = c.header.Clone()
	resp, err := http.DefaultClient.Do(r)
	require.NoError(c.t, err)
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	require.NoError(c.t, err)
	return resp.StatusCode, string(content), resp.Header
}

// status is do for tests that only want to know whether it is allowed.
func (c client) status(method, path, body string) int {
	status, _, _ := c.do(method, path, body)
	return status
}

// invite returns a new member with a role in the project at path.
func (c client) invite(path, email, role string) client {
	_, made, _ := c.do("POST", path+"/api/invitations", `{"email":"`+email+`","role":"`+role+`"}`)
	_, rest, _ := strings.Cut(made, `"token":"`)
	token, _, _ := strings.Cut(rest, `"`)
	status, text, header := c.do("POST", path+"/api/session", `{"invitation":{"token":"`+token+`","name":"x","password":"four words that differ"}}`)
	require.Equal(c.t, 200, status, text)
	cookie, _, _ := strings.Cut(header.Get("Set-Cookie"), ";")
	return client{c.t, c.url, http.Header{"Cookie": {cookie}, "X-Spoor-Session": {"1"}}}
}

func TestProjectsAreApart(t *testing.T) {
	cfg := config(t, filepath.Join(t.TempDir(), "data"))
	const total = "trend count of any last 1d"
	run(t, cfg, func(url string) {
		anybody := client{t, url, http.Header{"X-Spoor-Session": {"1"}}}
		require.Equal(t, 200, anybody.status("PUT", "/api/projects/staging", `{"title":"Staging"}`))
		require.Equal(t, 400, anybody.status("PUT", "/api/projects/..", `{}`))
		require.Equal(t, 200, anybody.status("POST", "/api/events", `{"eventName":"production secret","userId":"u1"}`))
		owner := anybody.invite("", "olga@shop.example", "owner")
		require.Equal(t, 401, anybody.status("POST", "/p/staging/api/query", total), "the first account closes all projects")
		_, result, _ := owner.do("POST", "/p/staging/api/query", total)
		require.Contains(t, result, `"value":0`)

		// An admin of staging has no way into production.
		admin := owner.invite("/p/staging", "sam@shop.example", "admin")
		require.Equal(t, 200, admin.status("POST", "/p/staging/api/query", total))
		require.Equal(t, 403, admin.status("POST", "/api/query", total))
		require.Equal(t, 403, admin.status("GET", "/api/members", ""))
		_, members, _ := owner.do("GET", "/api/members", "")
		_, id, _ := strings.Cut(members[:strings.Index(members, "olga@")], `"id":"`)
		id, _, _ = strings.Cut(id, `"`)
		require.Equal(t, 403, admin.status("POST", "/p/staging/api/members/"+id+"/reset", ""))
		vera := owner.invite("", "vera@shop.example", "viewer")
		require.Equal(t, 403, vera.status("POST", "/p/staging/api/query", total), "nor the other way round")
		require.Equal(t, 200, admin.status("POST", "/p/staging/api/invitations", `{"email":"vera@shop.example","role":"analyst"}`))
		require.Equal(t, 200, vera.status("PUT", "/p/staging/api/queries/x", total))
		require.Equal(t, 403, vera.status("PUT", "/api/queries/x", total))

		// Nor have its keys.
		_, made, _ := admin.do("POST", "/p/staging/api/keys", `{"kind":"admin","name":"ops"}`)
		_, key, _ := strings.Cut(made, `"key":"`)
		key, _, _ = strings.Cut(key, `"`)
		program := client{t, url, http.Header{"Authorization": {"Bearer " + key}}}
		require.Equal(t, 200, program.status("POST", "/p/staging/api/events", `{"eventName":"test","userId":"u1"}`))
		require.Equal(t, 401, program.status("POST", "/api/events", `{"eventName":"test","userId":"u1"}`))
		for _, c := range []client{admin, program} {
			require.Equal(t, 403, c.status("POST", "/p/staging/api/invitations", `{"email":"eve@shop.example","role":"owner"}`), "owners are owners everywhere")
			require.Equal(t, 403, c.status("PUT", "/p/staging/api/roles/agency", `{"hidden":[]}`), "all projects share the roles")
		}
		// Nor could they take the account of somebody who comes later.
		taken := admin.invite("/p/staging", "cleo@shop.example", "viewer")
		_, account, _ := taken.do("GET", "/p/staging/api/account", "")
		id, _, _ = strings.Cut(strings.TrimPrefix(account, `{"id":"`), `"`)
		require.Equal(t, 400, owner.status("PUT", "/api/members/"+id, `{"role":"admin"}`))
		cleo := owner.invite("", "cleo@shop.example", "admin")
		require.Equal(t, 200, cleo.status("GET", "/api/members", ""))
		require.Equal(t, 200, cleo.status("GET", "/p/staging/api/catalog", ""))
		require.Equal(t, 401, taken.status("GET", "/api/members", ""))
		for _, path := range []string{"/api/catalog", "/api/query/complete?q=trend+count+of+", "/metrics", "/api/quality", "/api/query/running"} {
			_, text, _ := program.do("GET", "/p/staging"+path, "")
			require.NotContains(t, text, "production secret", path)
		}
		require.Equal(t, 404, program.status("GET", "/p/other/api/catalog", ""))
	})
	run(t, cfg, func(url string) {
		require.Contains(t, post(t, url+"/p/staging/api/query", total), "unauthorized", "it runs again after a restart")
	})
}
