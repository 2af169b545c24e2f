package server_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/delivery/notify"
)

func TestAReportShowsEveryKindOfQuery(t *testing.T) {
	message := ""
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		message = string(body)
	}))
	defer hook.Close()
	n := start(t, server.Options{Notify: notify.Options{AllowPrivate: true}})
	do := func(status int, method, path, body string) string {
		t.Helper()
		r := n.do(method, path, []byte(body))
		require.Equal(t, status, r.status, "%s", r.body)
		return string(r.body)
	}
	yesterday := now().AddDate(0, 0, -1).Format("2006-01-02")
	for _, event := range []string{"view", "buy"} {
		do(200, "POST", "/api/events", `{"eventName":"`+event+`","userId":"ada","timestamp":"`+yesterday+`T09:00:00Z","properties":{"price":5,"variant":"a","email":"ada@example.com"}}`)
	}
	type tile struct {
		Title string `json:"title"`
		Query string `json:"query"`
	}
	board := struct {
		Title string `json:"title"`
		Tiles []tile `json:"tiles"`
	}{Title: "All"}
	for _, query := range []string{
		"trend users of any every day last 30d", "trend count of view, 100 * users of buy / users of view", "trend count of any by price every day",
		"funnel view -> buy", "retention view -> any every day last 7d", "sessions", "sessions by price", "top price of buy", "lifecycle any",
		"stickiness any", "histogram price of buy", "attribution buy by price", "paths from view", "experiment variant exposure view goal buy",
		"users of buy", "events of buy", "top email of buy",
	} {
		board.Tiles = append(board.Tiles, tile{query, query})
	}
	body, err := json.Marshal(board)
	require.NoError(t, err)
	do(200, "PUT", "/api/boards/all", string(body))
	do(200, "PUT", "/api/channels/team", `{"type":"slack","url":"`+hook.URL+`"}`)
	const report = `{"title":"Each day","board":"all","schedule":{"every":"day"},"channels":["team"]}`
	do(200, "PUT", "/api/reports/daily", report)
	require.Contains(t, do(200, "GET", "/api/reports", ""), `"next":"`)
	do(409, "DELETE", "/api/channels/team", "")

	page := do(200, "GET", "/api/reports/daily/preview", "")
	require.Equal(t, page, do(200, "GET", "/api/reports/new/preview?report="+url.QueryEscape(report), ""))
	require.Equal(t, 4, strings.Count(page, `src="data:image/png;base64,`), "charts")
	require.Equal(t, 2, strings.Count(page, "This list shows people"))
	require.NotContains(t, page, "ada@example.com")
	do(200, "POST", "/api/reports/daily/test", "")
	require.Contains(t, message, "*Each day: ")
	require.Contains(t, do(200, "GET", "/api/reports/daily", ""), `"sent":"`)

	require.Contains(t, do(404, "GET", "/unsubscribe?report=daily&to=ada&key=x", ""), "does not work any more")
	do(404, "POST", "/unsubscribe?report=daily&to=ada&key=x", "List-Unsubscribe=One-Click")
	do(200, "DELETE", "/api/reports/daily", "")
	do(200, "DELETE", "/api/channels/team", "")
	do(404, "GET", "/api/reports/daily/preview", "")
}
