package compat_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

func TestIDsOfDifferentVendorsAndDevicesDontCollide(t *testing.T) {
	n := start(t, server.Options{}, nil)
	bodies := []struct{ path, body string }{
		{"/v1/track", `{"event":"x","userId":"ann","messageId":"1"}`},
		{"/v1/track", `{"event":"x","userId":"bob","messageId":"1"}`},
		{"/v1/track", `{"event":"y","userId":"bob","messageId":"1"}`},
		{"/posthog/e", `{"api_key":"k","event":"x","distinct_id":"ann","uuid":"1"}`},
		{"/2/httpapi", `{"api_key":"k","events":[{"event_type":"x","user_id":"ann","device_id":"phone","insert_id":"1"}]}`},
		{"/2/httpapi", `{"api_key":"k","events":[{"event_type":"x","user_id":"ann","device_id":"laptop","insert_id":"1"}]}`},
		{"/mixpanel/track", `[{"event":"x","properties":{"token":"k","distinct_id":"ann","time":1795866000,"$insert_id":"1"}}]`},
		{"/com.acme/v1", `{"data":[{"e":"se","se_ac":"x","uid":"ann","eid":"1"}]}`},
		{"/api/events", `{"eventName":"x","userId":"ann","eventId":"1"}`},
	}
	for range 2 {
		for _, b := range bodies {
			require.Equal(t, 200, n.post(b.path, b.body).status, b.path)
		}
	}
	require.Equal(t, len(bodies), strings.Count(string(n.export()), "\n"), "each counts once")
}

func TestRandomIDsAreKept(t *testing.T) {
	n := start(t, server.Options{}, nil)
	for _, id := range []string{"6b3c1a52-9f0e-4c1d-8a57-0d2f3f1c9e11", "ajs-next-1795866000-6b3c1a52-9f0e-4c1d-8a57-0d2f3f1c9e12", "ajs-6b3c1a529f0e4c1d8a570d2f3f1c9e13"} {
		require.Equal(t, 200, n.post("/v1/track", `{"event":"x","userId":"ann","messageId":"`+id+`"}`).status)
		require.Contains(t, string(n.export()), `"eventId":"`+id+`"`)
	}
	r := n.post("/v1/batch", `{"batch":[{"type":"track","event":"x","messageId":"mine"}]}`)
	require.Contains(t, string(r.body), `"eventId":"mine"`, "a rejection names the id that was sent")
}
