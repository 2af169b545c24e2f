package server_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/internal/vfs"
	"spoor/server"
	"spoor/server/core/api"
	"spoor/server/core/store"
)

// eventsOf returns events with a format for their ids, which gets the numbers [from, to).
func eventsOf(name, ids string, from, to int) string {
	var lines strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&lines, `{"eventName":%q,`+ids+"}\n", name, i)
	}
	return lines.String()
}

func (n *testNode) personCount(event string) int {
	n.t.Helper()
	return len(n.post("/api/query", "users of "+event+" last 7d limit 1000").json(n.t)["users"].([]any))
}

func TestAtTheLimitOfPersonsStrangersStayApart(t *testing.T) {
	db, err := engine.Open("store", engine.Options{FS: vfs.NewMem(), ManualCompaction: true, MaxPersons: 150})
	require.NoError(t, err)
	n := &testNode{t: t, log: &testLog{db: db}}
	n.store = store.New(n.log, db, now)
	var passed atomic.Int64
	n.serve(server.Options{Now: func() time.Time { return now().Add(time.Duration(passed.Load())) }}, db.Close)
	require.Contains(t, n.must(200, "GET", "/api/admin/doctor", ""), `"name":"persons","status":"ok"`)

	require.Equal(t, 100, n.batch(eventsOf("view", `"userId":"viewer%d"`, 0, 100)).Accepted)
	require.Contains(t, n.must(200, "GET", "/api/admin/doctor", ""), `"name":"persons","status":"warning"`)
	answer := n.must(200, "POST", "/api/events/batch", eventsOf("buy", `"userId":"buyer%d"`, 0, 120))
	require.Contains(t, answer, `"accepted":50`)
	require.Equal(t, 70, strings.Count(answer, `"code":"person_limit"`))
	require.Equal(t, 150, n.personCount("any"))
	require.Equal(t, 50, n.personCount("buy"))
	require.Contains(t, n.must(200, "POST", "/api/query", "funnel view -> buy within 1d last 7d"), `"users":0`)
	letters, _, _ := db.DeadLetters().Len()
	require.Equal(t, 70, letters)
	passed.Add(int64(time.Second))
	require.Contains(t, n.must(200, "POST", "/api/dlq/replay", ""), `"refused":70`)
	require.Contains(t, n.must(200, "GET", "/api/admin/doctor", ""), `"name":"persons","status":"problem"`)
	require.Contains(t, n.must(200, "GET", "/metrics", ""), "spoor_person_limit_used_ratio 1\n")

	n.must(200, "POST", "/api/events", `{"eventName":"buy","userId":"viewer1","anonymousId":"phone"}`)
	require.Contains(t, n.must(400, "POST", "/api/events", `{"eventName":"buy","userId":"new"}`), "person_limit")
	require.Contains(t, n.must(200, "POST", "/api/events/batch", `[{"type":"identify","userId":"new","traits":{"a":1}}]`), "person_limit")
	for _, r := range [][3]string{
		{"POST", "/api/identify", `{"userId":"new","traits":{"a":1}}`},
		{"POST", "/api/alias", `{"userId":"new","previousId":"tablet"}`},
		{"PUT", "/api/users/new/consent", `{"purposes":{"ads":false}}`},
		{"POST", "/api/erasures", `{"kind":"unlink","user":"viewer1"}`},
	} {
		require.Contains(t, n.must(409, r[0], r[1], r[2]), "person_limit")
	}
	n.must(200, "POST", "/api/erasures", `{"kind":"history","user":"viewer1"}`)
	require.Equal(t, 149, n.personCount("any"))
}

func TestAUserWithTooManyDevicesLinksNoMore(t *testing.T) {
	n := start(t, server.Options{})
	const ids = `"userId":"test@example.com","anonymousId":"d%d"`
	require.Equal(t, 500, n.batch(eventsOf("view", ids, 0, 500)).Accepted)
	require.Equal(t, 400, n.personCount("any"))
	require.Contains(t, n.must(200, "POST", "/api/alias", `{"userId":"test@example.com","previousId":"d499"}`), "links no more")
	view, err := n.log.db.View()
	require.NoError(t, err)
	defer view.Release()
	device, _ := view.Identity.Find("d499")
	require.Equal(t, "a:d499", string(view.Identity.BelongsTo(device, 2, 1)), "the archive has the same person")

	n.put("/api/policy", `{"sharedAccounts":["test@example.com"]}`)
	require.Contains(t, n.must(200, "GET", "/api/quality", ""), `"sharedUsers":[]`)
	n.batch(eventsOf("view", ids, 400, 600))
	require.Equal(t, 300, n.personCount("any"))
	n.must(400, "PUT", "/api/policy", `{"sharedAccounts":["`+strings.Repeat("x", 16<<10+1)+`"]}`)

	n.put("/api/policy", `{}`)
	n.must(200, "POST", "/api/erasures", `{"kind":"unlink","user":"test@example.com"}`)
	require.Equal(t, 600, n.personCount("any"))
}

func TestTheGuardWaitsForOldNodes(t *testing.T) {
	n := start(t, server.Options{})
	n.store.CheckVersion = func(entry []byte) error {
		if engine.EntryVersion(entry) > 7 {
			return api.ErrOldNodes
		}
		return nil
	}
	require.Equal(t, 200, n.batch(eventsOf("view", `"userId":"kiosk","anonymousId":"d%d"`, 0, 200)).Accepted)
	require.Equal(t, 1, n.personCount("any"))
}

func TestADeviceThatDeniedConsentIsNotLinked(t *testing.T) {
	calls := [][2]string{
		{"/api/alias", `{"userId":"ann","previousId":"phone"}`},
		{"/api/identify", `{"userId":"ann","anonymousId":"phone","context":{"consent":{"analytics":true,"ads":true}}}`},
		{"/api/events/batch", `[{"type":"identify","userId":"ann","anonymousId":"phone","traits":{"a":1}}]`},
		{"/api/events", `{"eventName":"view","userId":"ann","anonymousId":"phone"}`},
		{"/api/events", `{"eventName":"boot","userId":"ann","anonymousId":"phone"}`},
	}
	const user = `{"purposes":{"analytics":true,"ads":true}}`
	for _, action := range []string{"drop", "strip"} {
		for _, device := range []string{`{"analytics":false}`, `{"analytics":true,"ads":false}`} {
			n := start(t, server.Options{})
			n.put("/api/policy", `{"consent":{"default":"analytics","events":{"boot":""},"action":"`+action+`"}}`)
			n.put("/api/users/ann/consent", user)
			n.put("/api/users/phone/consent?id=anonymous", `{"purposes":`+device+`}`)
			for _, call := range calls {
				r := n.post(call[0], call[1])
				require.Equal(t, 200, r.status, "%s: %s", call[0], r.body)
				require.NotContains(t, n.person("ann"), "phone", "%s, %s, %s", action, device, call)
			}
			require.Equal(t, map[string]any{"analytics": true, "ads": true}, n.do("GET", "/api/users/ann/consent", nil).json(t)["purposes"])
			require.Len(t, n.stored("boot"), 1, "an event that needs no consent is the user's")
			if action == "drop" && device == `{"analytics":false}` {
				require.Empty(t, n.stored("view"))
			}

			n.put("/api/users/phone/consent?id=anonymous", user)
			require.Contains(t, n.must(200, "POST", calls[0][0], calls[0][1]), `"linked":true`)
		}
	}
}

func TestLinksAndConsentInOtherOrders(t *testing.T) {
	n := start(t, server.Options{})
	n.put("/api/policy", `{"consent":{"default":"analytics","action":"strip"}}`)
	consent := func(id string) any { return n.do("GET", "/api/users/"+id+"/consent", nil).json(t)["purposes"] }
	alias := func(user, device, more string) string {
		return n.must(200, "POST", "/api/alias", fmt.Sprintf(`{"userId":%q,"previousId":%q%s}`, user, device, more))
	}

	n.put("/api/users/ann/consent", `{"purposes":{"analytics":false}}`)
	n.put("/api/users/phone/consent?id=anonymous", `{"purposes":{"analytics":true}}`)
	alias("ann", "phone", "")
	require.Equal(t, map[string]any{"analytics": false}, consent("ann"), "a device grants nothing that its user has denied")

	n.put("/api/users/tablet/consent?id=anonymous", `{"purposes":{"analytics":true,"ads":false}}`)
	require.Contains(t, alias("bob", "tablet", ""), `"linked":true`)
	require.Equal(t, map[string]any{"analytics": true, "ads": false}, consent("bob"), "a visitor keeps the answers when signing up")

	n.put("/api/users/tv/consent?id=anonymous", `{"purposes":{"analytics":false}}`)
	require.Contains(t, alias("cyd", "tv", ""), "has not consented")
	require.Contains(t, alias("bob", "laptop", `,"context":{"consent":{"analytics":false}}`), "has not consented")
}
