package server_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/delivery/notify"
)

// receiver is another system that gets events.
type receiver struct {
	*httptest.Server
	mu     sync.Mutex
	down   bool
	refuse string // eventId that it never takes
	got    []string
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		r.mu.Lock()
		defer r.mu.Unlock()
		var body struct {
			Events []struct{ EventID, EventName, UserID string }
		}
		if err := json.NewDecoder(q.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		if r.down {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		var ids []string
		for _, e := range body.Events {
			if strings.HasPrefix(e.EventName, "cohort_") {
				e.EventID = e.EventName + " " + e.UserID
			}
			ids = append(ids, e.EventID)
		}
		if slices.Contains(ids, r.refuse) {
			http.Error(w, "no such product\xff", http.StatusUnprocessableEntity)
			return
		}
		r.got = append(r.got, ids...)
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) set(down bool, refuse string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = down
	r.refuse = refuse
}

// gets waits until the receiver has got events, and forgets them.
func (r *receiver) gets(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	require.Eventually(t, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		got = r.got
		return len(got) >= len(want)
	}, maxBecoming, 5*time.Millisecond, "want %v", want)
	require.Equal(t, want, got)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got = nil
}

func TestEventsAreForwarded(t *testing.T) {
	n := start(t, server.Options{Notify: notify.Options{AllowPrivate: true}})
	crm := newReceiver(t)
	other := newReceiver(t)
	send := func(id, user string) {
		require.Equal(t, 200, n.post("/api/events", fmt.Sprintf(`{"eventId":%q,"userId":%q,"eventName":"buy"}`, id, user)).status)
	}
	send("before", "u")
	for name, r := range map[string]*receiver{"crm": crm, "other": other} {
		reply := n.do("PUT", "/api/destinations/"+name, fmt.Appendf(nil, `{"title":"X","type":"webhook","url":%q,"events":["buy"],"where":"userId != \"test\""}`, r.URL))
		require.Equal(t, 200, reply.status, "%s", reply.body)
	}
	crm.set(false, "2")
	for i := range 5 {
		send(fmt.Sprint(i), "u")
	}
	send("of a tester", "test")
	crm.gets(t, "0", "1", "3", "4")
	other.gets(t, "0", "1", "2", "3", "4")

	// A destination that is down delays only itself, and does not get what was deleted meanwhile.
	crm.set(true, "")
	send("5", "u")
	send("6", "gone")
	send("7", "u")
	other.gets(t, "5", "6", "7")
	require.Equal(t, 200, n.do("DELETE", "/api/users/gone", nil).status)
	var status map[string]any
	require.Eventually(t, func() bool {
		status = n.do("GET", "/api/destinations/crm", nil).json(t)
		return strings.Contains(fmt.Sprint(status["error"]), "503") && status["failures"] != nil
	}, maxBecoming, 5*time.Millisecond)
	require.NotContains(t, fmt.Sprint(status), crm.URL)
	failures := status["failures"].([]any)
	require.Len(t, failures, 1)
	require.Contains(t, failures[0].(map[string]any)["reason"], "no such product")
	crm.set(false, "")
	crm.gets(t, "5", "7")
}

func TestADestinationHearsWhoEntersAndLeavesACohort(t *testing.T) {
	n := start(t, server.Options{Notify: notify.Options{AllowPrivate: true}})
	crm := newReceiver(t)
	buy := func(user string) {
		require.Equal(t, 200, n.post("/api/events", fmt.Sprintf(`{"userId":%q,"eventName":"buy","timestamp":"2026-05-02T11:00:00Z"}`, user)).status)
	}
	define := func(query string) {
		r := n.do("PUT", "/api/queries/buyers", []byte(query), "Content-Type", "text/plain")
		require.Equal(t, 200, r.status, "%s", r.body)
	}
	follow := func() { // a change makes it look at once
		r := n.do("PUT", "/api/destinations/crm", fmt.Appendf(nil, `{"type":"webhook","url":%q,"events":["cohort_entered"],"cohorts":["buyers"]}`, crm.URL))
		require.Equal(t, 200, r.status, "%s", r.body)
	}
	define("users of buy last 7d")
	buy("ada")
	follow()
	crm.gets(t, "cohort_entered ada")
	buy("bob")
	follow()
	crm.gets(t, "cohort_entered bob")
	define(`users of buy last 7d where userId != "ada"`)
	follow()
	crm.gets(t, "cohort_left ada")
}

func TestADestinationHearsOfEachSessionOnce(t *testing.T) {
	var c clock
	c.set("10:00:00")
	bodies := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		bodies <- string(body)
	}))
	defer hook.Close()
	opts := server.Options{Notify: notify.Options{AllowPrivate: true}, Now: c.now}
	n := start(t, opts)
	require.Equal(t, 200, n.do("PUT", "/api/destinations/crm", fmt.Appendf(nil, `{"title":"X","type":"webhook","url":%q,"events":["session_ended"],"sessions":true}`, hook.URL)).status)
	view := func(id, at, page string) {
		c.set(at)
		require.Equal(t, 200, n.post("/api/events", fmt.Sprintf(`{"eventId":%q,"userId":"ada","eventName":"page_viewed","timestamp":%q,"context":{"page":{"path":%q}}}`,
			id, c.now().Format(time.RFC3339), page)).status)
	}
	view("1", "10:00:10", "/")
	view("2", "10:20:00", "/pricing")
	view("3", "10:45:10", "/buy")
	c.set("11:16:20")
	var got struct{ Events []map[string]any }
	require.NoError(t, json.Unmarshal([]byte(<-bodies), &got))
	require.Len(t, got.Events, 1)
	require.Equal(t, "session_ended ada", fmt.Sprint(got.Events[0]["eventName"], " ", got.Events[0]["userId"]))
	require.Equal(t, map[string]any{
		"started_at": "2026-05-02T10:00:10Z", "ended_at": "2026-05-02T10:45:10Z", "duration": 2700.0, "events": 3.0,
		"entry_page": "/", "exit_page": "/buy", "entry_event": "page_viewed", "exit_event": "page_viewed",
	}, got.Events[0]["properties"])
	view("4", "12:00:00", "/again")
	require.NoError(t, n.srv.Shutdown(t.Context()))
	c.set("13:00:00")
	startOver(t, n, opts)
	require.Contains(t, <-bodies, `"entry_page":"/again"`)
	require.Empty(t, bodies)
}
