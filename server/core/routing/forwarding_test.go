package routing_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// arrivals notes which events a reader has got, and checks their order.
type arrivals struct {
	t    *testing.T
	mu   sync.Mutex
	next map[int]int // by writer: the number of its next event
}

func (a *arrivals) add(eventID string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var writer, i int
	if _, err := fmt.Sscanf(eventID, "%d-%d", &writer, &i); err != nil {
		return // not of this test
	}
	if i > a.next[writer] {
		a.t.Errorf("event %d of writer %d came before event %d", i, writer, a.next[writer])
	}
	if i == a.next[writer] { // others come a second time
		a.next[writer]++
	}
}

func (a *arrivals) has(events int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.next[0] >= events && a.next[1] >= events
}

func TestEachEventIsForwardedWhenTheLeaderStops(t *testing.T) {
	nodes := three(t)
	forwarded := &arrivals{t: t, next: map[int]int{}}
	crm := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct{ Events []struct{ EventID string } }
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		for _, e := range body.Events {
			forwarded.add(e.EventID)
		}
	}))
	defer crm.Close()
	r := nodes[1].do("PUT", "/api/destinations/crm", fmt.Sprintf(`{"type":"webhook","url":%q}`, crm.URL))
	require.Equal(t, 200, r.status, "%s", r.body)

	streamed := &arrivals{t: t, next: map[int]int{}}
	stream, err := nodes[2].http.Get(nodes[2].url + "/api/live/events")
	require.NoError(t, err)
	defer stream.Body.Close()
	go func() {
		for lines := bufio.NewScanner(stream.Body); lines.Scan(); {
			var e struct{ EventID string }
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok && json.Unmarshal([]byte(data), &e) == nil {
				streamed.add(e.EventID)
			}
		}
	}()

	const events = 150
	var writers sync.WaitGroup
	for w := range 2 {
		writers.Go(func() {
			for i := range events {
				for nodes[1+w].do("POST", "/api/events", fmt.Sprintf(`{"eventId":"%d-%d","userId":"u%d","eventName":"step"}`, w, i, w)).status != 200 {
					time.Sleep(5 * time.Millisecond)
				}
				if w == 0 && i == events/2 {
					nodes[0].stop()
				}
			}
		})
	}
	writers.Wait()
	require.Eventually(t, func() bool { return forwarded.has(events) }, 20*time.Second, 10*time.Millisecond, "%v", forwarded.next)
	require.Eventually(t, func() bool { return streamed.has(events) }, 20*time.Second, 10*time.Millisecond, "%v", streamed.next)
}
