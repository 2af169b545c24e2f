package reliability

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// request sends a request and returns its status, 0 without a response.
func (p *process) request(method, path, body string) (status int) {
	r, err := http.NewRequest(method, p.url()+path, strings.NewReader(body))
	require.NoError(p.t, err)
	response, err := p.client.Do(r)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

// TestFault_AProjectOfAClusterLosesNothingWithItsLeader writes to a project on all nodes, kills the one that leads, and deletes the project.
func TestFault_AProjectOfAClusterLosesNothingWithItsLeader(t *testing.T) {
	g := startGroup(t)
	running := func() (up []int) {
		for i := range g.nodes {
			if g.at(i) != nil {
				up = append(up, i)
			}
		}
		return up
	}
	awaitMembers := func() {
		t.Helper()
		for _, i := range running() {
			require.Eventually(t, func() bool {
				response, err := g.at(i).client.Get(g.at(i).url() + "/p/staging/api/cluster")
				if err != nil {
					return false
				}
				defer response.Body.Close()
				var s clusterStatus
				_ = json.NewDecoder(response.Body).Decode(&s)
				voters := 0
				for _, n := range s.Nodes {
					if n.Voter && n.Lag == 0 && n.State != "unreachable" {
						voters++
					}
				}
				return voters == len(g.nodes) && s.Leader == g.at(i).status().Leader
			}, time.Minute, 50*time.Millisecond, "the project is not on all nodes, or led by another one than the default project")
		}
	}
	sent := 0
	send := func() {
		t.Helper()
		began := time.Now()
		for i := sent; ; i++ {
			if p := g.at(i % len(g.nodes)); p != nil && p.request(http.MethodPost, "/p/staging/api/events", fmt.Sprintf(`{"eventId":"e%d","eventName":"view","userId":"u%d"}`, sent, sent%5)) == http.StatusOK {
				sent++
				return
			}
			require.Less(t, time.Since(began), maxSilence)
		}
	}
	check := func() {
		t.Helper()
		for _, i := range running() {
			require.Eventually(t, func() bool { // after a new leader was elected
				return g.at(i).request(http.MethodPost, "/p/staging/api/query?consistency=linearizable", "trend count of any") == http.StatusOK
			}, maxSilence, 50*time.Millisecond)
			const query = "trend count of view last 1d"
			require.Contains(t, string(g.at(i).ask("/p/staging/api/query?consistency=linearizable", query)), fmt.Sprintf(`"value":%d`, sent))
			require.NotContains(t, string(g.at(i).ask("/api/query?consistency=linearizable", query)), fmt.Sprintf(`"value":%d`, sent), "the default project has none of them")
		}
	}

	require.Equal(t, http.StatusOK, g.at(1).request(http.MethodPut, "/api/projects/staging", `{}`))
	awaitMembers()
	for range 50 {
		send()
	}
	check()
	leader := g.leader()
	g.kill(leader)
	for range 50 {
		send()
	}
	check()
	g.launch(leader)
	require.True(t, g.at(leader).await(), "%s", g.at(leader).out)
	awaitMembers()
	check()

	require.Equal(t, http.StatusOK, g.at(leader).request(http.MethodDelete, "/api/projects/staging", ""))
	for i := range g.nodes {
		require.Eventually(t, func() bool {
			kept, err := filepath.Glob(filepath.Join(g.data(i), "projects", "staging.*.deleted"))
			return err == nil && len(kept) == 1 && g.at(i).request(http.MethodGet, "/p/staging/api/cluster", "") == http.StatusNotFound
		}, 20*time.Second, 50*time.Millisecond, "n%d: %s", i+1, g.at(i).out)
	}

	// A node that is down while a project is deleted and created again does not bring the old one back.
	create := func(through int) {
		require.Equal(t, http.StatusOK, g.at(through).request(http.MethodPut, "/api/projects/staging", `{}`))
	}
	create(0)
	awaitMembers()
	sent = 0
	send()
	down := (g.leader() + 1) % len(g.nodes)
	up := (down + 1) % len(g.nodes)
	g.kill(down)
	require.Equal(t, http.StatusOK, g.at(up).request(http.MethodDelete, "/api/projects/staging", ""))
	create(up)
	g.launch(down)
	require.True(t, g.at(down).await(), "%s", g.at(down).out)
	awaitMembers()
	sent = 0
	for range 3 {
		send()
	}
	check()
}
