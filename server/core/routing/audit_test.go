package routing_test

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	enginelog "spoor/engine/audit"
)

// auditLines returns the records of a node, after it has checked their chain.
func (n *testNode) auditLines() (lines []string) {
	n.t.Helper()
	r := n.do("GET", "/api/audit?after=0&limit=1000&consistency=linearizable", "")
	require.Equal(n.t, 200, r.status, "%s", r.body)
	var page struct{ Records []json.RawMessage }
	require.NoError(n.t, json.Unmarshal(r.body, &page))
	v := new(enginelog.Verifier)
	for _, line := range page.Records {
		require.NoError(n.t, v.Line(line))
		lines = append(lines, string(line))
	}
	require.Empty(n.t, v.Gaps)
	return lines
}

// TestNoChangeIsWithoutItsRecordThoughTheLeaderStops changes dashboards through followers, and reads a user
// on each node.
func TestNoChangeIsWithoutItsRecordThoughTheLeaderStops(t *testing.T) {
	nodes := three(t)
	require.Equal(t, 200, nodes[0].do("POST", "/api/events", `{"userId":"u","eventName":"e"}`).status)
	for _, n := range nodes {
		require.Eventually(t, func() bool { return n.do("GET", "/api/users/u", "").status == 200 }, 20*time.Second, 10*time.Millisecond)
	}
	var writers sync.WaitGroup
	for w := range 2 {
		writers.Go(func() {
			for i := range 40 {
				_ = nodes[1+w].do("PUT", fmt.Sprintf("/api/boards/%d-%d", w, i), `{"title":"x","tiles":[]}`)
				if w == 0 && i == 15 {
					nodes[0].stop()
				}
			}
		})
	}
	writers.Wait()

	type record struct {
		Index                         uint64
		Action, Object, Outcome, Node string
	}
	stored, viewers := map[record]bool{}, map[string]bool{}
	require.Eventually(t, func() bool {
		clear(stored)
		for _, line := range nodes[1].auditLines() {
			var r record
			require.NoError(t, json.Unmarshal([]byte(line), &r))
			if r.Action == "user.view" && r.Outcome == "ok" {
				viewers[r.Node] = true
			}
			r.Node = ""
			stored[r] = true
		}
		return len(viewers) == 3
	}, 20*time.Second, 50*time.Millisecond)
	var boards struct {
		Boards []struct {
			Name  string
			Index uint64
		}
	}
	r := nodes[2].do("GET", "/api/boards?consistency=linearizable", "")
	require.NoError(t, json.Unmarshal(r.body, &boards), "%s", r.body)
	require.Greater(t, len(boards.Boards), 40)
	for _, b := range boards.Boards {
		require.True(t, stored[record{Index: b.Index, Action: "dashboard.save", Object: b.Name, Outcome: "ok"}], "the record of %s", b.Name)
	}
	mine, others := nodes[1].auditLines(), nodes[2].auditLines()
	common := min(len(mine), len(others))
	require.Equal(t, mine[:common], others[:common])
}
