package server_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

func TestSQLReadsTheNewestEvents(t *testing.T) {
	n := shop(t)
	r := n.post("/api/sql", "select event, count(*) as n, sum(price) from events group by event order by n desc")
	require.Equal(t, 200, r.status, "%s", r.body)
	result := r.json(t)
	require.Equal(t, "sql", result["kind"])
	require.Equal(t, []any{"event", "n", "sum(price)"}, result["columns"])
	require.Equal(t, []any{[]any{"view", 3.0, 10.0}, []any{"Order Completed", 1.0, nil}}, result["rows"])

	require.Equal(t, 200, n.post("/api/events", `{"eventName":"view","userId":"u9"}`).status)
	require.Equal(t, []any{[]any{4.0}}, n.post("/api/sql", `{"query":"select count(*) from events where event = 'view'"}`).json(t)["rows"])
	require.Equal(t, 200, n.do("DELETE", "/api/users/u9", nil).status)
	require.Equal(t, []any{[]any{3.0}}, n.post("/api/sql", "select count(*) from persons").json(t)["rows"])
}

func TestWrongSQLIsExplained(t *testing.T) {
	n := shop(t)
	r := n.post("/api/sql", "select\n prise from events")
	require.Equal(t, 400, r.status)
	require.Equal(t, map[string]any{"code": "bad_sql", "message": `unknown column "prise"`, "line": 2.0, "column": 2.0, "hint": "did you mean price?"}, r.json(t)["error"])
	r = n.post("/api/sql", "delete from events")
	require.Equal(t, 400, r.status)
	require.Contains(t, string(r.body), "only SELECT can run")
	require.Equal(t, 400, n.post("/api/sql", " ").status)
}

func TestAQueryIsWrittenAsSQL(t *testing.T) {
	n := shop(t)
	r := n.do("GET", "/api/sql/translate?q="+url.QueryEscape("trend count of view"+inMay), nil)
	require.Equal(t, 200, r.status, "%s", r.body)
	require.Equal(t, []any{[]any{3.0}}, n.post("/api/sql", r.json(t)["sql"].(string)).json(t)["rows"])
	require.Equal(t, 400, n.do("GET", "/api/sql/translate?q=lifecycle+any", nil).status)
}

func TestTheTablesOfSQLAreListed(t *testing.T) {
	n := start(t, server.Options{})
	r := n.do("GET", "/api/sql", nil)
	require.Equal(t, 200, r.status)
	require.Len(t, r.json(t)["tables"], 3)
}
