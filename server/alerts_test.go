package server_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/delivery/notify"
)

func TestAnAlertFiresWhenEventsStopAndResolvesWithTheNextOne(t *testing.T) {
	messages := make(chan string, 10)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		messages <- string(body)
	}))
	defer hook.Close()
	began := time.Now()
	n := start(t, server.Options{
		Notify: notify.Options{AllowPrivate: true},
		Now:    func() time.Time { return now().Add(10 * time.Since(began)) }, // shortens the pauses between checks
	})
	do := func(status int, method, path, body string) string {
		t.Helper()
		r := n.do(method, path, []byte(body))
		require.Equal(t, status, r.status, "%s", r.body)
		return string(r.body)
	}
	next := func() string {
		t.Helper()
		select {
		case m := <-messages:
			return m
		case <-time.After(10 * time.Second):
			t.Fatal("no message after 10 seconds")
			return ""
		}
	}
	do(200, "PUT", "/api/channels/team", `{"type":"slack","url":"`+hook.URL+`/secret"}`)
	require.NotContains(t, do(200, "GET", "/api/channels", ""), "secret")
	do(200, "POST", "/api/channels/team/test", "")
	require.Contains(t, next(), "Alerts will arrive here")

	const alert = `{"title":"No purchases","query":"trend count of purchase last 15m","condition":{"type":"below","value":1},"channels":["team"]}`
	do(200, "PUT", "/api/alerts/buys", alert)
	require.Contains(t, next(), "*Alert: No purchases*\\nThe value is 0, below 1.")
	require.Contains(t, do(200, "GET", "/api/alerts/buys", ""), `"state":"firing"`)
	require.Contains(t, do(200, "GET", "/metrics", ""), `spoor_alert_firing{alert="buys"} 1`)
	do(409, "DELETE", "/api/channels/team", "")

	do(200, "POST", "/api/events", `{"eventName":"purchase","userId":"ada","timestamp":"`+now().Add(-time.Minute).Format(time.RFC3339)+`"}`)
	require.Contains(t, next(), "*Resolved: No purchases*\\nThe value is 1, no longer below 1.")
	require.Contains(t, do(200, "GET", "/api/alerts", ""), `"state":"ok","value":1`)
	require.Contains(t, do(200, "POST", "/api/alerts/buys/preview", alert), `"checked":2880`)

	for _, country := range []string{"DE", "FR"} {
		do(200, "POST", "/api/events", `{"eventName":"visit","userId":"`+country+`","timestamp":"`+now().Add(-time.Hour).Format(time.RFC3339)+
			`","properties":{"country":"`+country+`"}}`)
	}
	const grouped = `{"title":"No visits","query":"trend count of visit by country last 15m","condition":{"type":"below","value":1},"channels":["team"]}`
	do(200, "PUT", "/api/alerts/visits", grouped)
	require.Contains(t, next(), "*Alert: No visits (DE, FR)*\\nDE, FR: The value is 0, below 1.")
	require.Contains(t, do(200, "GET", "/api/alerts/visits", ""), `"groups":[{"key":["DE"],"state":"firing","value":0},{"key":["FR"]`)
	require.Contains(t, do(200, "GET", "/metrics", ""), `spoor_alert_value{alert="visits",group="[\"DE\"]"} 0`)
	require.Contains(t, do(200, "POST", "/api/alerts/visits/preview", grouped), `"text":"DE, FR: The value is 0, below 1."`)

	do(200, "DELETE", "/api/alerts/visits", "")
	do(200, "DELETE", "/api/alerts/buys", "")
	do(200, "DELETE", "/api/channels/team", "")
	do(404, "GET", "/api/alerts/buys", "")
}

func TestAnAlertThatCannotWorkIsRefused(t *testing.T) {
	n := start(t, server.Options{})
	for _, body := range []string{
		`{"title":"t","query":"trend count of buy by device last 1h limit 101","condition":{"type":"below","value":1}}`,
		`{"title":"t","query":"trend count of buy today","condition":{"type":"below","value":1}}`,
		`{"title":"t","query":"trend count of buy every hour last 1h","condition":{"type":"below","value":1}}`,
		`{"title":"t","query":"trend count of buy last 10s","condition":{"type":"below","value":1}}`,
		`{"title":"t","query":"trend count of buy last 1h","condition":{"type":"less","value":1}}`,
		`{"title":"t","query":"trend count of buy last 1h","condition":{"type":"fall"}}`,
		`{"title":"t","query":"trend count of buy last 1h","condition":{"type":"below","value":1},"channels":["nobody"]}`,
		`{"title":"t","query":"trend count of buy last 1h","condition":{"type":"below","value":1},"for":"2 days"}`,
	} {
		r := n.do("PUT", "/api/alerts/a", []byte(body))
		require.Equal(t, 400, r.status, "%s: %s", body, r.body)
		require.Contains(t, string(r.body), `"bad_alert"`)
	}
}
