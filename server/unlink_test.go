package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// people returns the names of all people with events, in order.
func (n *testNode) persons() []any {
	n.t.Helper()
	return n.post("/api/query", "users of any last 7d").json(n.t)["users"].([]any)
}

func TestUnlinkSeparatesStrangersForGood(t *testing.T) {
	n := start(t, server.Options{})
	n.post("/api/events/batch", `[{"eventName":"a","anonymousId":"phone"},{"eventName":"b","userId":"kiosk","anonymousId":"phone"},
		{"eventName":"a","anonymousId":"tablet"},{"eventName":"b","userId":"kiosk","anonymousId":"tablet"},{"eventName":"c","userId":"kiosk"}]`)
	require.Equal(t, []any{"kiosk"}, n.persons())
	funnel := "funnel a -> b within 1d last 7d"
	require.Contains(t, string(n.post("/api/query", funnel).body), `"users":1`)

	would := n.post("/api/erasures?dryRun=1", `{"kind":"unlink","user":"kiosk"}`)
	require.Contains(t, string(would.body), `"would":{"known":true,"events":4,"devices":2}`)
	require.Equal(t, []any{"kiosk"}, n.persons())
	require.Equal(t, 200, n.post("/api/erasures", `{"kind":"unlink","user":"kiosk"}`).status)
	require.Equal(t, []any{"kiosk", "phone", "tablet"}, n.persons())
	require.Contains(t, string(n.post("/api/query", funnel).body), `"users":2`, "cached results must notice")

	n.post("/api/events/batch", `[{"eventName":"a","userId":"kiosk","anonymousId":"phone"},{"eventName":"a","userId":"kiosk","anonymousId":"laptop"},
		{"type":"identify","userId":"kiosk","anonymousId":"tablet","traits":{"plan":"pro"}}]`)
	require.Equal(t, []any{"kiosk", "laptop", "phone", "tablet"}, n.persons())
	require.Contains(t, string(n.do("GET", "/api/users/tablet", nil).body), `"plan":"pro"`)

	require.Contains(t, string(n.post("/api/identify", `{"userId":"kiosk","anonymousId":"phone"}`).body),
		`{"linked":false,"warnings":["\"kiosk\" was separated from its devices and links nothing.`)

	n.post("/api/erasures", `{"kind":"allow","user":"kiosk"}`)
	n.post("/api/events", `{"eventName":"a","userId":"kiosk","anonymousId":"phone"}`)
	require.Equal(t, []any{"kiosk", "laptop", "tablet"}, n.persons())
}

func TestUnlinkOneDevice(t *testing.T) {
	n := start(t, server.Options{})
	n.post("/api/events/batch", `[{"eventName":"a","anonymousId":"tablet"},{"eventName":"b","userId":"ada","anonymousId":"tablet"},
		{"eventName":"b","userId":"ada","anonymousId":"phone"},{"eventName":"a","anonymousId":"phone"}]`)
	would := n.post("/api/erasures?dryRun=1", `{"kind":"unlink","user":"ada","anonymousId":"tablet"}`)
	require.Contains(t, string(would.body), `"would":{"known":true,"events":1,"devices":1}`)
	n.post("/api/erasures", `{"kind":"unlink","user":"ada","anonymousId":"tablet"}`)
	n.post("/api/events", `{"eventName":"b","userId":"ada","anonymousId":"tablet"}`)
	require.Equal(t, []any{"ada", "tablet"}, n.persons())
	require.Contains(t, string(n.post("/api/erasures?dryRun=1", `{"kind":"unlink","user":"ada","anonymousId":"tablet"}`).body), `"known":false`)
	require.Equal(t, `{"linked":true}`, string(n.post("/api/identify", `{"userId":"ada","anonymousId":"tablet"}`).body))
	require.Equal(t, []any{"ada"}, n.persons())
	require.Equal(t, 400, n.post("/api/erasures", `{"kind":"person","user":"ada","anonymousId":"tablet"}`).status)
}

func TestIDsWithTooManyDevicesAreReported(t *testing.T) {
	n := start(t, server.Options{})
	var lines strings.Builder
	for i := range 101 {
		fmt.Fprintf(&lines, `{"eventName":"a","userId":"ada","anonymousId":"d%d"}`+"\n", i)
	}
	for i := range 100 {
		fmt.Fprintf(&lines, `{"eventName":"a","userId":"bob","anonymousId":"b%d"}`+"\n", i)
	}
	n.post("/api/events/batch", lines.String())
	require.Contains(t, string(n.do("GET", "/api/quality", nil).body), `"sharedUsers":[{"userId":"ada","devices":101}]`)
	require.Contains(t, string(n.do("GET", "/metrics", nil).body), "spoor_shared_user_ids 1\n")
	require.Contains(t, string(n.post("/api/identify", `{"userId":"ada","anonymousId":"phone"}`).body), "more than 100 devices")
	n.post("/api/erasures", `{"kind":"unlink","user":"ada"}`)
	require.Contains(t, string(n.do("GET", "/api/quality", nil).body), `"sharedUsers":[]`)
}
