package server_test

import (
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/core/audit"
)

// TestTheDashboardHasASentenceForEveryAction compares the server's actions with web/src/lib/audit.ts.
func TestTheDashboardHasASentenceForEveryAction(t *testing.T) {
	source, err := os.ReadFile("../web/src/lib/audit.ts")
	require.NoError(t, err)
	sentences := map[string]bool{}
	for _, found := range regexp.MustCompile(`(?m)^  '([a-z_]+\.[a-z_]+)':`).FindAllStringSubmatch(string(source), -1) {
		sentences[found[1]] = true
	}
	for route, action := range start(t, server.Options{}).srv.AuditActions() {
		require.True(t, sentences[action], "%s: %s has no sentence", route, action)
	}
}

// TestTheDashboardTranslatesMessagesThatExist compares web/src/lib/messages.ts with the source of the server.
func TestTheDashboardTranslatesMessagesThatExist(t *testing.T) {
	source, err := os.ReadFile("../web/src/lib/messages.ts")
	require.NoError(t, err)
	var all strings.Builder
	for _, dir := range []string{".", "../engine/query"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			all.Write(text)
			return err
		}))
	}
	messages := regexp.MustCompile(`(?m)^  (?:'(.+?)'|"(.+?)"): ?[t(]`).FindAllStringSubmatch(string(source), -1)
	require.Greater(t, len(messages), 30)
	for _, m := range messages {
		require.Contains(t, all.String(), m[1]+m[2], "the server no longer says this; correct web/src/lib/messages.ts")
	}
}

func TestMembersAreNamedByTheirID(t *testing.T) {
	n := start(t, auditing())
	var invitation struct{ Token string }
	require.NoError(t, json.Unmarshal(n.post("/api/invitations", `{"email":"anna@shop.example","role":"owner"}`).body, &invitation))
	session := []string{"X-Spoor-Session", "1"}
	r := n.post("/api/session", `{"invitation":{"token":"`+invitation.Token+`","name":"Anna","password":"correct horse battery"}}`, session...)
	require.Equal(t, 200, r.status, "%s", r.body)
	session = append(session, "Cookie", r.header.Get("Set-Cookie"))
	require.Equal(t, 401, n.post("/api/session", `{"email":"anna@shop.example","password":"wrong horse battery"}`, session[:2]...).status)
	require.Equal(t, 200, n.do("PUT", "/api/boards/sales", []byte(`{"title":"Sales","tiles":[]}`), session...).status)
	require.Equal(t, 200, n.do("DELETE", "/api/boards/sales", nil, session...).status)

	page := n.auditLog("actor=anna", session...)
	actions := map[string]audit.Record{}
	for _, r := range page.Records {
		actions[r.Action] = r
		require.Equal(t, audit.Person, r.Actor.Kind)
		require.Equal(t, "Anna", page.Members[r.Actor.ID])
	}
	require.Contains(t, actions, "session.sign_in")
	require.Equal(t, "Sales", actions["dashboard.delete"].Title)
	failed := n.auditLog("outcome=denied&action=session", session...)
	require.Len(t, failed.Records, 1)
	require.Equal(t, "Anna", failed.Members[failed.Records[0].Object])
	invited := n.auditLog("action=member.invite", session...).Records
	require.Len(t, invited, 1)
	require.Equal(t, "owner", invited[0].Role)

	raw := string(n.do("GET", "/api/audit?after=0", nil, session...).body)
	for _, secret := range []string{"anna@", "horse", invitation.Token} {
		require.NotContains(t, raw, secret)
	}
}

func TestAListOfUsersIsOneRecord(t *testing.T) {
	n := start(t, auditing())
	n.post("/api/events/batch", `[{"eventName":"view","userId":"ada"},{"eventName":"view","userId":"bob"}]`)
	n.post("/api/identify", `{"userId":"ada","traits":{"plan":"pro"}}`)
	r := n.post("/api/query/users", "users of any last 1d")
	require.JSONEq(t, `{"count":2,"next":null,"users":[{"person":"ada","userId":"ada","anonymousIds":[],"traits":{"plan":"pro"}},
		{"person":"bob","userId":"bob","anonymousIds":[],"traits":{}}]}`, string(r.body))
	require.Equal(t, "wrong_kind", n.post("/api/query/users", "trend count of any").errorCode(t))
	records := n.auditLog("action=user").Records
	require.Len(t, records, 2)
	for _, r := range records {
		require.Equal(t, "user.list", r.Action)
	}
}
