package node_test

import (
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/cluster/datadir"
	"spoor/internal/vfs"
	"spoor/server/node"
)

// member returns the configuration of a node with a port for others. It joins the nodes at some URLs, without a vote.
func member(t *testing.T, id string, join ...string) node.Config {
	cfg := config(t, filepath.Join(t.TempDir(), id))
	cfg.ID = id
	cfg.Cluster = node.ClusterConfig{Raft: "127.0.0.1:0", Join: join, Learner: len(join) > 0}
	if len(join) > 0 {
		ln, err := net.Listen("tcp", cfg.Cluster.Raft)
		require.NoError(t, err)
		cfg.Cluster.Raft = ln.Addr().String()
		require.NoError(t, ln.Close())
	}
	return cfg
}

func TestANewNodeReceivesTheStateOfAProject(t *testing.T) {
	run(t, member(t, "n1"), func(first string) {
		require.Contains(t, request(t, http.MethodPut, first+"/api/projects/staging", "{}"), "staging")
		require.Contains(t, post(t, first+"/p/staging/api/events", `{"eventName":"view","userId":"u1"}`), `"accepted":1`)
		require.NotContains(t, post(t, first+"/p/staging/api/admin/compact", ""), "error") // the log no longer has the event
		run(t, member(t, "n2", first), func(second string) {
			require.Eventually(t, func() bool {
				return strings.Contains(post(t, second+"/p/staging/api/query?consistency=stale", "trend count of view last 2d"), `"value":1`)
			}, time.Minute, 20*time.Millisecond)
		})
	})
}

// restore backs up the node at a URL into its BackupDir, and restores that as the data of another one.
func restore(t *testing.T, url string, from, to node.Config) {
	require.Contains(t, post(t, url+"/api/admin/backup", `{"name":"b"}`), `"files"`)
	_, err := datadir.Restore(t.Context(), vfs.OS(), filepath.Join(from.BackupDir, "b"), to.DataDir, to.ID, nil)
	require.NoError(t, err)
}

func TestARestoredNodeRefusesToJoin(t *testing.T) {
	founder := member(t, "n1")
	founder.BackupDir = t.TempDir()
	var restored node.Config
	run(t, founder, func(url string) {
		require.Contains(t, post(t, url+"/api/events", `{"eventName":"view","userId":"u1"}`), `"accepted":1`)
		restored = member(t, "n2", url)
		restore(t, url, founder, restored)
	})
	restored.Cluster.Raft = "127.0.0.1:0"
	restored.Cluster.RaftAdvertise = "127.0.0.1:1"
	for range 2 { // a supervisor starts it again
		_, err := node.Open(t.Context(), restored)
		require.ErrorContains(t, err, "To join, use an empty directory")
	}

	// A node that was recovered on purpose keeps its flags.
	_, err := datadir.Recover(t.Context(), datadir.RecoverOptions{FS: vfs.OS(), Dir: restored.DataDir, NodeID: restored.ID, OnFatal: restored.OnFatal})
	require.NoError(t, err)
	run(t, restored, func(url string) {
		require.Contains(t, post(t, url+"/api/query", "trend count of view last 2d"), `"value":1`)
	})
}

func TestACompactionWithoutALeaderCanBeSentAgain(t *testing.T) {
	first, stopLeader := start(t, member(t, "n1"))
	second, _ := start(t, member(t, "n2", first))
	stopLeader() // the follower still takes it for the leader
	status, text, header := client{t, second, http.Header{}}.do("POST", "/api/admin/compact", "")
	require.Equal(t, http.StatusServiceUnavailable, status, text)
	require.Contains(t, text, "truncating the log needs a leader")
	require.NotEmpty(t, header.Get("Retry-After"))
}

func TestARestoredFounderWarnsThatItStartsASecondCluster(t *testing.T) {
	logOf := func(cfg *node.Config) (read func() string) {
		file, err := os.Create(filepath.Join(t.TempDir(), "log"))
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, file.Close()) })
		cfg.Logger = slog.New(slog.NewTextHandler(file, nil))
		return func() string {
			text, err := os.ReadFile(file.Name())
			require.NoError(t, err)
			return string(text)
		}
	}
	const warning = "started a new cluster with the data of another one"
	founder, restored := member(t, "n1"), member(t, "n1")
	founder.BackupDir = t.TempDir()
	founderLog, restoredLog := logOf(&founder), logOf(&restored)
	run(t, founder, func(url string) {
		run(t, member(t, "n2", url), func(string) { restore(t, url, founder, restored) })
	})
	require.NotContains(t, founderLog(), warning)
	run(t, restored, func(string) {})
	require.Contains(t, restoredLog(), warning)
	require.Contains(t, restoredLog(), "former_members=n2")
}
