package clienttest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// node is a node of a cluster.
type node struct {
	cmd  *exec.Cmd
	args []string
	url  string
}

func (n *node) start(t *testing.T) {
	t.Helper()
	n.cmd = exec.Command(filepath.Join(spoor.dir, "spoor"), n.args...)
	require.NoError(t, n.cmd.Start())
}

func (n *node) kill() {
	_ = n.cmd.Process.Kill()
	_ = n.cmd.Wait()
}

func freeAddress(t *testing.T) string {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	return ln.Addr().String()
}

// startCluster starts three nodes, and returns when all have a vote.
func startCluster(t *testing.T) (nodes []*node) {
	t.Helper()
	for i := range 3 {
		address := freeAddress(t)
		n := &node{url: "http://" + address, args: []string{
			"serve", "--data", filepath.Join(t.TempDir(), "data"), "--listen", address, "--log-level", "error",
			"--node-id", fmt.Sprintf("n%d", i+1), "--raft", freeAddress(t),
		}}
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].url)
		}
		n.start(t)
		t.Cleanup(n.kill)
		require.Eventually(t, func() bool { return isReady(n.url) }, time.Minute, 50*time.Millisecond)
		nodes = append(nodes, n)
	}
	require.Eventually(t, func() bool {
		voters := 0
		for _, member := range statusOf(nodes[0].url).Nodes {
			if member.Voter {
				voters++
			}
		}
		return voters == len(nodes)
	}, time.Minute, 50*time.Millisecond)
	return nodes
}

func isReady(url string) bool {
	response, err := http.Get(url + "/readyz")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

type clusterStatus struct {
	Leader string
	Nodes  []struct{ Voter bool }
}

func statusOf(url string) (s clusterStatus) {
	response, err := http.Get(url + "/api/cluster")
	if err != nil {
		return s
	}
	defer response.Body.Close()
	_ = json.NewDecoder(response.Body).Decode(&s)
	return s
}

// killLeader kills the node that leads, and starts it again.
func killLeader(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		if leader := statusOf(n.url).Leader; leader != "" {
			number, err := strconv.Atoi(strings.TrimPrefix(leader, "n"))
			require.NoError(t, err)
			nodes[number-1].kill()
			time.Sleep(time.Second) // others take over
			nodes[number-1].start(t)
			return
		}
	}
	t.Fatal("nobody leads")
}

// variant is a variant in the result of an experiment.
type variant struct {
	Name             string
	Users, Converted int
	PValue           *float64 `json:"p_value"`
}

func resultOf(t *testing.T, url, experiment string) (variants []variant, several int) {
	t.Helper()
	text := fmt.Sprintf(`experiment variant goal purchase exposure experiment_viewed[experiment = %q] last 1d`, experiment)
	response, err := http.Post(url+"/api/query?consistency=linearizable", "text/plain", strings.NewReader(text))
	require.NoError(t, err)
	defer response.Body.Close()
	var result struct {
		Variants []variant
		Several  int `json:"multiple_variants"`
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&result))
	return result.Variants, result.Several
}

// TestNobodySeesTwoVariantsWhileLeadersAreKilled runs an A/B test, in which the new variant sells more, and an A/A test, in which
// nothing differs.
func TestNobodySeesTwoVariantsWhileLeadersAreKilled(t *testing.T) {
	needNode(t)
	people := 3000
	if text := os.Getenv("SPOOR_VISITORS"); text != "" {
		var err error
		people, err = strconv.Atoi(text)
		require.NoError(t, err)
	}
	nodes := startCluster(t)
	for _, flag := range []string{"checkout", "same"} {
		body := `{"variants":[{"name":"control"},{"name":"short"}],"rules":[{"split":[{"variant":"control","percent":50},{"variant":"short","percent":50}]}]}`
		request, err := http.NewRequest("PUT", nodes[0].url+"/api/flags/"+flag, strings.NewReader(body))
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		response.Body.Close()
		require.Equal(t, 200, response.StatusCode)
	}

	cmd := exec.CommandContext(t.Context(), "node", "visitors.mjs", strconv.Itoa(people), nodes[0].url, nodes[1].url, nodes[2].url)
	cmd.Dir = nodeDir()
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	began := time.Now()
	kills := 0
	last := ""
	for lines := bufio.NewScanner(out); lines.Scan(); {
		last = lines.Text()
		if done, err := strconv.Atoi(last); err == nil && done >= (kills+1)*people/3 && kills < 2 {
			kills++
			killLeader(t, nodes)
		}
	}
	require.NoError(t, cmd.Wait(), "%s", &problems)
	var visits struct {
		People, Evaluations int
		Changed             [][]string
	}
	require.NoError(t, json.Unmarshal([]byte(last), &visits))
	require.Empty(t, visits.Changed, "people who saw two variants")
	require.Equal(t, 2, kills)
	t.Logf("%d people, %d evaluations in %s, 2 leaders killed", visits.People, visits.Evaluations, time.Since(began).Round(time.Second))

	for experiment, isDifferent := range map[string]bool{"checkout": true, "same": false} {
		variants, several := resultOf(t, nodes[1].url, experiment)
		require.Len(t, variants, 2)
		require.Zero(t, several)
		require.Equal(t, people, variants[0].Users+variants[1].Users, "everybody who was evaluated is in the experiment, once")
		p := variants[0].PValue
		if p == nil {
			p = variants[1].PValue
		}
		t.Logf("%s: %+v, p = %.2g", experiment, variants, *p)
		if isDifferent {
			require.Less(t, *p, 0.01)
		} else {
			require.Greater(t, *p, 0.0001)
		}
	}
}
