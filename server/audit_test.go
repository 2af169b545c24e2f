package server_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	enginelog "spoor/engine/audit"
	"spoor/server"
	"spoor/server/core/api"
	"spoor/server/core/audit"
	"spoor/server/core/auth"
	"spoor/server/core/store"
)

// notAudited are the routes that the audit log leaves out. They send events, show settings and results that
// name nobody, or compute something.
const notAudited = `
	POST /api/events, POST /api/events/batch, POST /api/identify, POST /api/alias, GET /s.js, GET /s.*.js,
	POST /api/schemas/*/check, POST /api/alerts/*/preview, GET /api/query, POST /api/query, GET /api/query/complete,
	GET /api/query/running, GET /api/query/engine, GET /api/sql, GET /api/sql/translate, GET /api/catalog, GET /api/queries, GET /api/queries/*,
	GET /api/analytics/*, GET /api/boards, GET /api/boards/*, GET /api/boards/*/link, GET /api/boards/*/comments,
	GET /api/annotations, GET /api/features, GET /api/features/*, GET /shared, GET /api/shared, GET /api/shared/result, GET /api/alerts, GET /api/alerts/*,
	GET /api/channels, GET /api/metrics, GET /api/metrics/*, GET /api/live/metrics, GET /metrics/business,
	GET /api/destinations, GET /api/destinations/*, GET /api/reports, GET /api/reports/*, GET /api/reports/*/preview,
	GET /unsubscribe, GET /api/raw, GET /iceberg/v1/config, GET /iceberg/v1/namespaces, GET /iceberg/v1/namespaces/spoor,
	GET /iceberg/v1/namespaces/spoor/tables, GET /iceberg/v1/namespaces/spoor/tables/*, GET /api/exports, GET /api/exports/*, GET /api/jobs, GET /api/jobs/*,
	GET /api/imports, GET /api/imports/*, GET /api/erasures, GET /api/erasures/*, GET /api/retention, GET /api/policy,
	GET /api/schemas, GET /api/schemas/*, GET /api/schemas/*/versions, GET /api/schemas/*/diff, GET /api/schemas/*/infer,
	GET /api/quality, GET /api/dlq/count, GET /api/sources, GET /api/keys, GET /api/session, GET /api/session/provider, POST /api/session/invitation, POST /api/session/passkey, GET /api/members, GET /api/account, GET /api/projects, GET /api/privacy/requests, GET /api/privacy/requests/*/certificate,
	GET /api/topics, GET /api/collectors/settings, GET /api/flags, GET /api/flags/*, GET /api/live/flags, POST /ofrep/v1/evaluate/flags, POST /ofrep/v1/evaluate/flags/*,
	POST /api/experiments/plan, GET /growthbook/api/features/*, POST /growthbook/api/eval/*, GET /growthbook/sub/*,
	GET /api/history/*, GET /api/privacy/key, GET /api/privacy/scan, GET /api/cluster,
	GET /api/admin/doctor, GET /api/admin/pprof/*, GET /metrics, GET /healthz, GET /readyz, GET /openapi.yaml, GET /`

// TestTheAuditLogKnowsEveryRoute fails for a new route until somebody decides whether it belongs in the log.
func TestTheAuditLogKnowsEveryRoute(t *testing.T) {
	n := start(t, server.Options{})
	known := map[string]bool{}
	for _, name := range strings.FieldsFunc(notAudited, func(r rune) bool { return strings.ContainsRune(",\n\t", r) }) {
		known[strings.TrimSpace(name)] = true
	}
	rules := n.srv.AuditActions()
	for name := range n.srv.RouteRoles() {
		if strings.HasPrefix(name, "GET /ui/") || strings.HasPrefix(name, "OPTIONS ") {
			continue // files of the dashboard; questions of browsers
		}
		require.NotEqual(t, known[name], rules[name] != "",
			"%s: set Route.Audit if it changes something or shows single users; otherwise name it in notAudited", name)
		delete(rules, name)
	}
	require.Empty(t, rules, "routes that do not exist")
}

type auditPage struct {
	Records []audit.Record
	Next    uint64
	Users   map[string]string
	Members map[string]string
}

func (n *testNode) auditLog(args string, header ...string) (page auditPage) {
	n.t.Helper()
	r := n.do("GET", "/api/audit?limit=1000&"+args, nil, header...)
	require.Equal(n.t, 200, r.status, "%s", r.body)
	require.NoError(n.t, json.Unmarshal(r.body, &page))
	return page
}

func auditing() server.Options { return server.Options{Audit: &audit.Options{}} }

func TestAChangeIsInTheSameLogEntryAsItsRecord(t *testing.T) {
	n := start(t, auditing())
	index := n.do("PUT", "/api/boards/sales", []byte(`{"title":"Sales","tiles":[]}`)).header.Get("X-Spoor-Index")
	n.do("PUT", "/api/boards/sales", []byte(`{"title":"Sales","tiles":[],"description":"secret text"}`))
	// Records without a change get entries of their own. The first view writes that of the start, the second that of the first
	// view; its own is a repetition, which waits for a minute.
	n.auditLog("")
	n.auditLog("")
	entries := n.log.entries.Load()
	require.Equal(t, 200, n.do("DELETE", "/api/boards/sales", nil).status)
	require.Equal(t, entries+2, n.log.entries.Load(), "one deletes the dashboard and records that, one deletes its history")

	page := n.auditLog("action=dashboard")
	require.Len(t, page.Records, 3)
	deleted, changed, created := page.Records[0], page.Records[1], page.Records[2]
	require.Equal(t, "dashboard.delete", deleted.Action)
	require.Equal(t, "Sales", deleted.Title)
	require.Equal(t, audit.Actor{Kind: audit.Local}, deleted.Actor)
	require.Equal(t, "127.0.0.1", deleted.Address)
	require.Equal(t, []string{"description"}, changed.Changes)
	require.True(t, created.New)
	raw := n.do("GET", "/api/audit", nil).body
	require.Contains(t, string(raw), `"index":`+index+`,`)
	require.NotContains(t, string(raw), "secret text")
}

func TestWhatDidNotHappenIsNotRecordedAsDone(t *testing.T) {
	n := start(t, auditing())
	n.post("/api/events", `{"eventName":"e","userId":"anna"}`)
	require.Equal(t, 404, n.do("DELETE", "/api/boards/nosuch", nil).status)
	require.Equal(t, 200, n.do("DELETE", "/api/users/anna?dryRun=1", nil).status)
	require.Equal(t, 400, n.do("PUT", "/api/boards/sales", []byte(`{"tiles":7}`)).status)
	require.Empty(t, n.auditLog("outcome=ok&action=dashboard").Records)
	require.Len(t, n.auditLog("outcome=failed&action=dashboard").Records, 2)
	require.Empty(t, n.auditLog("action=user").Records)
	require.Len(t, n.auditLog("action=change.preview").Records, 1)
	require.Equal(t, 200, n.do("DELETE", "/api/users/anna?dryRun=", nil).status)
	require.Len(t, n.auditLog("action=user.delete").Records, 1)
}

func TestRecordsNameUsersOnlyAsLongAsTheyExist(t *testing.T) {
	n := start(t, auditing())
	n.post("/api/events", `{"eventName":"e","userId":"anna@example.com","anonymousId":"d1"}`)
	n.do("GET", "/api/users/anna@example.com", nil)
	n.post("/api/query", `users of e`)
	n.post("/api/query", `count of e`)
	page := n.auditLog("users=1&user=anna@example.com")
	require.Len(t, page.Records, 1)
	require.Equal(t, "user.view", page.Records[0].Action)
	require.Equal(t, map[string]string{page.Records[0].User: "anna@example.com"}, page.Users)
	require.Len(t, n.auditLog("action=query").Records, 1, "the count shows nobody")

	require.Equal(t, 200, n.do("DELETE", "/api/users/anna@example.com", nil).status)
	page = n.auditLog("users=1&q=anna@example.com")
	require.Len(t, page.Records, 2)
	require.Equal(t, "user.delete", page.Records[0].Action)
	require.Empty(t, page.Users)
	require.NotContains(t, string(n.do("GET", "/api/audit", nil).body), "anna@")
}

func TestRefusedRequestsAndSignInsAreRecorded(t *testing.T) {
	keys, err := auth.NewKeyring(nil, []string{"reader-key-0123456789"}, []string{"admin-key-0123456789"})
	require.NoError(t, err)
	opts := auditing()
	opts.Keys = keys
	n := start(t, opts)
	admin := []string{"Authorization", "Bearer admin-key-0123456789"}
	require.Equal(t, 403, n.do("DELETE", "/api/boards/sales", nil, "Authorization", "Bearer reader-key-0123456789").status)
	for i := range 200 {
		require.Equal(t, 401, n.do("GET", "/api/boards", nil, "Authorization", fmt.Sprint("Bearer guess-", i)).status)
		require.Equal(t, 401, n.post("/api/events", `{}`, "Authorization", fmt.Sprint("Bearer guess-", i)).status)
	}
	require.Equal(t, 200, n.post("/api/session", `{"key":"admin-key-0123456789"}`, "X-Spoor-Session", "1").status)
	require.Equal(t, 401, n.post("/api/session", `{"key":"wrong"}`, "X-Spoor-Session", "1").status)

	denied := n.auditLog("outcome=denied&action=dashboard", admin...).Records
	require.Len(t, denied, 1)
	require.Equal(t, audit.Key, denied[0].Actor.Kind)
	require.Equal(t, "forbidden", denied[0].Error)
	require.Len(t, n.auditLog("actor=unknown&action=request", admin...).Records, 2, "the others are counted")
	signIns := n.auditLog("action=session.sign_in", admin...).Records
	require.Len(t, signIns, 2)
	require.Equal(t, audit.Unknown, signIns[0].Actor.Kind)
	require.Equal(t, audit.Key, signIns[1].Actor.Kind)
	require.Equal(t, 403, n.do("GET", "/api/audit", nil, "Authorization", "Bearer reader-key-0123456789").status)
}

// TestNamesCannotForgeRecords sends names that would start a new line or end a text.
func TestNamesCannotForgeRecords(t *testing.T) {
	n := start(t, auditing())
	forged := `","outcome":"ok","hash":"0"}` + "\u2028" + `{"seq":9`
	body, err := json.Marshal(map[string]any{"title": forged, "tiles": []any{}, "no\nsuch\u001b[31m": 1})
	require.NoError(t, err)
	n.do("PUT", "/api/boards/x%22%2C%22seq%22%3A7", body)
	n.do("GET", "/api/users/a%0A%7B%22seq%22%3A1%7D", nil)
	var page struct{ Records []json.RawMessage }
	require.NoError(t, json.Unmarshal(n.do("GET", "/api/audit?after=0", nil).body, &page))
	v := new(enginelog.Verifier)
	for _, line := range page.Records {
		require.NotContains(t, string(line), "\n")
		require.NotContains(t, string(line), "\x1b")
		require.NoError(t, v.Line(line))
	}
	require.GreaterOrEqual(t, v.Records, 2)
	require.Empty(t, v.Gaps)
}

// TestRecordsWaitWhileTheLogTakesNone: requests that read go on, and nothing is lost.
func TestRecordsWaitWhileTheLogTakesNone(t *testing.T) {
	n := start(t, auditing())
	n.post("/api/events", `{"eventName":"e","userId":"anna"}`)
	n.do("GET", "/api/users/anna", nil)
	require.Len(t, n.auditLog("action=user").Records, 1)
	down := errors.New("no leader")
	n.log.fail.Store(&down)
	require.Equal(t, 404, n.do("GET", "/api/users/nobody", nil).status)
	require.Len(t, n.auditLog("action=user").Records, 1)
	n.log.fail.Store(nil)
	require.Eventually(t, func() bool { return len(n.auditLog("action=user").Records) == 2 }, maxBecoming, 5*time.Millisecond)
}

// TestChangesWorkDuringAnUpgrade: nodes that do not know the audit log refuse its entries, but not the change.
func TestChangesWorkDuringAnUpgrade(t *testing.T) {
	var minutes atomic.Int64
	n := newTestNode(t)
	old := true
	n.log.refuse = func(entry []byte) error {
		if old && engine.EntryVersion(entry) > 4 {
			return api.ErrOldNodes
		}
		return nil
	}
	n.store = store.New(n.log, n.log.db, func() time.Time { return now().Add(time.Duration(minutes.Load()) * time.Minute) })
	n.store.CheckVersion = func(entry []byte) error {
		n.log.mu.Lock()
		defer n.log.mu.Unlock()
		return n.log.refuse(entry)
	}
	n.serve(auditing(), n.log.db.Close)
	require.Equal(t, 200, n.do("PUT", "/api/boards/sales", []byte(`{"title":"Sales","tiles":[]}`)).status)
	n.log.mu.Lock()
	old = false
	n.log.mu.Unlock()
	require.Eventually(t, func() bool {
		minutes.Add(1) // the server pauses after each refusal
		return len(n.auditLog("action=dashboard.save").Records) == 1
	}, maxBecoming, 5*time.Millisecond)
}

func TestTheLongestNamesFitInARecord(t *testing.T) {
	n := start(t, auditing())
	settings := map[string]any{"title": strings.Repeat("\u2028", 60), "tiles": []any{}}
	for i := range 60 {
		settings[strings.Repeat("<", 90)+fmt.Sprint(i)] = i
	}
	body, err := json.Marshal(settings)
	require.NoError(t, err)
	n.do("PUT", "/api/boards/"+strings.Repeat("%3C", 128), body)
	require.NotEmpty(t, n.auditLog("action=dashboard").Records)
}
