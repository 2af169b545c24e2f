package replicacheck

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"spoor/cluster"
	"spoor/engine"
)

// slowFollower is a cluster whose follower has its checksums at a certain time.
type slowFollower struct {
	Node
	ready time.Time
}

func (slowFollower) Status() cluster.Status {
	return cluster.Status{ID: "n1", Nodes: []cluster.Member{{ID: "n1"}, {ID: "n2"}}}
}

func (f slowFollower) Call(_ context.Context, _ string, _ *fasthttp.Request, resp *fasthttp.Response) error {
	resp.SetBodyString(`{"index":7,"state":{}}`)
	if time.Now().Before(f.ready) {
		resp.SetStatusCode(fasthttp.StatusAccepted)
	}
	return nil
}

func TestTheLeaderWaitsForFollowersAsLongAsTheirDataNeeds(t *testing.T) {
	for takes, equal := range map[time.Duration]bool{20 * time.Minute: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			a := New(Options{})
			defer a.Close()
			a.node = slowFollower{ready: time.Now().Add(takes)}
			a.busy, a.making = true, 7
			time.AfterFunc(15*time.Minute, func() {
				a.mu.Lock()
				defer a.mu.Unlock()
				a.results = []Result{{Index: 7, State: &engine.StateHash{}}}
			})
			results, errs := a.gather(t.Context(), a.node, 7)
			require.Equal(t, equal, judge(7, results, errs).Equal, takes)
		})
	}
}

func TestAChecksumThatIsTooLongIsAnError(t *testing.T) {
	response := `{"state":{"persons":"` + strings.Repeat("ab", 17) + `"}}`
	require.ErrorContains(t, json.Unmarshal([]byte(response), &Result{}), "is not a hash")
}
