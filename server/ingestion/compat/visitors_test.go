package compat_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// persons returns the person of each event by its name.
func (n *testServer) persons() map[string]string {
	n.t.Helper()
	persons := map[string]string{}
	d := json.NewDecoder(bytes.NewReader(n.export()))
	for d.More() {
		var e struct{ EventName, Person string }
		require.NoError(n.t, d.Decode(&e))
		persons[e.EventName] = e.Person
	}
	return persons
}

func TestVisitorsWithoutCookiesAreDifferentPersonsEachDay(t *testing.T) {
	n := start(t, server.Options{}, nil)
	send := func(name, agent, ip string, at time.Time, more string) {
		t.Helper()
		r := n.post("/e", fmt.Sprintf(`{"api_key":"k","batch":[{"event":%q,"timestamp":%q,"properties":{"distinct_id":"$posthog_cookieless","$device_id":null,"$cookieless_mode":true,"$ip":%q%s}}]}`,
			name, at.Format(time.RFC3339), ip, more), "User-Agent", agent)
		require.Equal(t, 200, r.status, "%s", r.body)
		require.Empty(t, r.header.Get("X-Spoor-Rejected"))
	}
	send("first", "Firefox", "203.0.113.5", now(), "")
	send("again", "Firefox", "203.0.113.5", now().Add(-time.Hour), "")
	send("other browser", "Chrome", "203.0.113.5", now(), "")
	send("other address", "Firefox", "203.0.113.6", now(), "")
	send("yesterday", "Firefox", "203.0.113.5", now().AddDate(0, 0, -1), "")
	send("tomorrow in Auckland", "Firefox", "203.0.113.5", now(), `,"$timezone_offset":-780`)

	p := n.persons()
	require.Equal(t, p["first"], p["again"])
	different := map[string]bool{}
	for name, person := range p {
		require.NotContains(t, person, "$posthog_cookieless")
		require.NotContains(t, person, "203.0")
		if name != "again" {
			different[person] = true
		}
	}
	require.Len(t, different, 5)

	r := n.post("/batch", `{"api_key":"k","batch":[
		{"event":"$identify","distinct_id":"ann","properties":{"$anon_distinct_id":"$posthog_cookieless"},"$set":{"plan":"pro"}},
		{"event":"$create_alias","distinct_id":"$posthog_cookieless","properties":{"alias":"ann"}},
		{"event":"$create_alias","distinct_id":"ann","properties":{"alias":"$posthog_cookieless"}}]}`)
	require.Equal(t, 200, r.status)
	require.Contains(t, string(n.do("GET", "/api/users/ann", nil).body), `"anonymousIds":[],"traits":{"plan":"pro"}`, "strangers would become one person")
	require.Equal(t, p, n.persons())
}

func TestTheSaltsOfVisitorsAreForgotten(t *testing.T) {
	var days atomic.Int64
	n := start(t, server.Options{Now: func() time.Time { return now().AddDate(0, 0, int(days.Load())) }}, nil)
	for day := range 6 {
		days.Store(int64(day))
		r := n.post("/e", `{"api_key":"k","event":"x","distinct_id":"$posthog_cookieless"}`)
		require.Equal(t, 200, r.status)
	}
	var left []string
	for _, d := range n.log.db.Documents("secret") {
		left = append(left, d.Name)
	}
	require.Equal(t, []string{"visitors-2026-12-01", "visitors-2026-12-02", "visitors-2026-12-03"}, left)
}
