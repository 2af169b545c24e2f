package server_test

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/server"
	"spoor/server/archive/metadata"
	"spoor/server/core/docstore"
	"spoor/server/delivery/notify"
)

// must sends a request that has to get a status, and returns the body of the response.
func (n *testNode) must(status int, method, path, body string, header ...string) string {
	n.t.Helper()
	r := n.do(method, path, []byte(body), header...)
	require.Equal(n.t, status, r.status, "%s %s: %s", method, path, r.body)
	return string(r.body)
}

// sample makes a document of one kind through the API. TEXT in its body can be any word.
type sample struct{ kind, path, body string }

// samples are in an order in which each finds what it needs. They all use the cohort "buyers" if they can.
var samples = []sample{
	{"query", "/api/queries/nested", `users of TEXT where user in cohort "buyers"`},
	{"board", "/api/boards/x", `{"title":"TEXT","tiles":[{"title":"t","query":"trend count of any where user in cohort \"buyers\""}]}`},
	{"channel", "/api/channels/x", `{"type":"slack","url":"https://TEXT.example/hush"}`},
	{"alert", "/api/alerts/x", `{"title":"TEXT","query":"trend count of any where user in cohort \"buyers\" last 15m","condition":{"type":"above","value":99},"channels":["x"]}`},
	{"report", "/api/reports/x", `{"title":"TEXT","query":"trend count of any where user in cohort \"buyers\"","schedule":{"every":"day"},"channels":["x"]}`},
	{"metric", "/api/metrics/x", `{"title":"TEXT","query":"trend count of any where user in cohort \"buyers\" every 1m"}`},
	{"flag", "/api/flags/x", `{"description":"TEXT","rules":[{"where":"user in cohort \"buyers\""}],"stopOn":["x"]}`},
	{"destination", "/api/destinations/x", `{"title":"TEXT","type":"segment","url":"https://crm.example/hush","secret":"hush","cohorts":["buyers"],"paused":true}`},
	{"feature", "/api/features/x", `{"definition":"count of TEXT last 30d"}`},
	{"annotation", "/api/annotations/x", `{"text":"TEXT"}`},
	{"role", "/api/roles/x", `{"hidden":["TEXT"]}`},
	{"schema", "/api/schemas/x", `{"type":"object","description":"TEXT"}`},
	{"policy", "/api/policy", `{"consent":{"events":{"x":"TEXT"}}}`},
}

// withoutSample are the collections that no single request fills on a plain server, with where they are tested.
var withoutSample = map[string]string{
	"alert_state": "TestErasureReachesAlertsAndImports", "privacy_request": "TestARebuildRestoresEverything", "member": "TestARebuildRestoresEverything",
	"key": "TestARebuildRestoresEverything", "board_link": "TestARebuildRestoresEverything", "project": "tools/spoor",
	"history": "TestNoStaleWriteWins", "board_comments": "shared_test.go", "report_state": "package reports", "report_secret": "package reports",
	"destination_state": "destinations_test.go", "destination_failures": "destinations_test.go", "destination_members": "destinations_test.go",
	"topic": "package collect", "topic_state": "package collect", "export": "archive_test.go", "engine": "package engines",
	"session": "members_test.go", "invitation": "members_test.go", "secret": "governance_test.go", "remote_write": "remote_write_test.go",
	"retention": "erasures_test.go", "deletion": "erasures_test.go", "erasure_progress": "TestErasureReachesAlertsAndImports",
}

func (s sample) with(text string) string { return strings.ReplaceAll(s.body, "TEXT", text) }

func startWithSamples(t *testing.T) *testNode {
	n := start(t, server.Options{})
	n.must(200, "PUT", "/api/queries/buyers", `users of purchase`)
	for _, s := range samples {
		n.must(200, "PUT", s.path, s.with("first"))
	}
	return n
}

// TestEveryCollectionIsTested fails for a new collection until it has a sample, with which the tests below cover it.
func TestEveryCollectionIsTested(t *testing.T) {
	for _, c := range start(t, server.Options{}).store.Documents.Declarations() {
		hasSample := slices.ContainsFunc(samples, func(s sample) bool { return s.kind == c.Kind })
		require.NotEqual(t, hasSample, withoutSample[c.Kind] != "", "add a sample of the kind %q", c.Kind)
	}
}

func TestNoStaleWriteWins(t *testing.T) {
	n := startWithSamples(t)
	hasHistory := map[string]bool{}
	for _, c := range n.store.Documents.Declarations() {
		hasHistory[c.Kind] = c.Limits.Versions > 0
	}
	for _, s := range samples {
		seen := n.do("PUT", s.path, []byte(s.with("seen"))).header.Get("ETag")
		require.NotEmpty(t, seen, s.path)
		n.must(200, "PUT", s.path, s.with("won"), "If-Match", seen)
		stored := n.log.db.Documents(s.kind)
		require.Contains(t, n.must(412, "PUT", s.path, s.with("stale"), "If-Match", seen), `"changed"`)
		require.Contains(t, n.must(412, "PUT", s.path, s.with("stale"), "If-None-Match", "*"), `"name_taken"`)
		name := "current"
		if s.kind != "policy" {
			name = path.Base(s.path)
			n.must(412, "DELETE", s.path, "", "If-Match", seen)
		}
		require.Equal(t, stored, n.log.db.Documents(s.kind), s.path)
		if hasHistory[s.kind] {
			history := n.must(200, "GET", "/api/history/"+s.kind+"?name="+name, "")
			require.NotContains(t, history, "hush")
			require.Equal(t, 2, strings.Count(history, `"version":`), history)
		}
	}

	seen := n.do("GET", "/api/retention", nil).header.Get("ETag")
	n.must(200, "PUT", "/api/retention", `{"default":400}`, "If-Match", seen)
	n.must(412, "PUT", "/api/retention", `{"default":500}`, "If-Match", seen)
}

// TestAWrongIfMatchChangesNothingOnAnyRoute includes routes that have no versions.
func TestAWrongIfMatchChangesNothingOnAnyRoute(t *testing.T) {
	n := startWithSamples(t)
	before := n.log.entries.Load()
	for _, rt := range n.srv.Routes() {
		if rt.Method == "GET" {
			continue
		}
		url, body := strings.Replace(rt.Path, "*", "x", 1), "{}"
		if i := slices.IndexFunc(samples, func(s sample) bool { return s.path == url }); i >= 0 {
			body = samples[i].with("stale")
		}
		r := n.do(rt.Method, url, []byte(body), "If-Match", `"99999"`)
		require.GreaterOrEqual(t, r.status, 400, "%s %s", rt.Method, url)
	}
	require.Equal(t, before, n.log.entries.Load())
}

func TestReferencesCannotDangle(t *testing.T) {
	n := startWithSamples(t)
	inUse := n.must(409, "DELETE", "/api/queries/buyers", "")
	for _, s := range samples {
		if !strings.Contains(s.body, "buyers") {
			continue
		}
		typo := strings.ReplaceAll(s.with("typo"), "buyers", "byers")
		require.Contains(t, n.must(400, "PUT", s.path, typo), "byers", s.path)
		require.Contains(t, inUse, fmt.Sprintf(`%s \"%s\"`, s.kind, path.Base(s.path)))
	}
	require.Contains(t, n.must(400, "PUT", "/api/flags/typo", `{"rules":[{"where":"user in cohort \"byers\""}]}`), `did you mean \"buyers\"?`)
	require.Contains(t, n.must(409, "PUT", "/api/queries/buyers", `trend count of purchase`), "as a cohort")
	require.Contains(t, n.must(400, "PUT", "/api/queries/buyers", `users of any where user in cohort "nested"`), "buyers → nested → buyers")
	n.must(400, "PUT", "/api/queries/self", `users of any where user in cohort "self"`)
	require.Contains(t, n.must(409, "DELETE", "/api/alerts/x", ""), `the flag \"x\"`)
	n.must(400, "PUT", "/api/flags/y", `{"stopOn":["nothing"]}`)
	n.must(409, "PUT", "/api/channels/x", `{"type":"pagerduty","secret":"key"}`)

	n.putFlag("child", `{"requires":[{"flag":"x","variant":"on"}]}`)
	n.must(409, "PUT", "/api/flags/x", `{"variants":[{"name":"a"},{"name":"b"}]}`)
	n.must(200, "DELETE", "/api/flags/child", "")

	for _, s := range slices.Backward(samples) {
		if s.kind != "policy" {
			n.must(200, "DELETE", s.path, "")
		}
	}
	n.must(200, "DELETE", "/api/queries/buyers", "")
	for _, c := range n.store.Documents.Declarations() {
		if c.Kind != "policy" && c.Kind != "secret" {
			require.Empty(t, n.log.db.Documents(c.Kind), "parts and histories go with their documents")
		}
	}
}

// TestABrokenDefinitionAffectsNoOther stores what earlier releases accepted.
func TestABrokenDefinitionAffectsNoOther(t *testing.T) {
	n := start(t, server.Options{})
	n.must(200, "POST", "/api/events", `{"eventName":"purchase","userId":"ada"}`)
	n.putFlag("good", `{"rules":[{"percent":100}]}`)
	const typo = `{"rules":[{"where":"user in cohort \"byers\""}]}`
	for _, d := range [][3]string{
		{"flag", "typo", typo},
		{"flag", "child", `{"requires":[{"flag":"typo","variant":"on"}]}`},
		{"flag", "unreadable", `[`},
		{"board", "unreadable", `[`},
		{"query", "circle", `{"kind":"users","query":"users of any where user in cohort \"circle\""}`},
	} {
		_, _, err := n.store.Propose(t.Context(), engine.PutEntry(d[0], d[1], []byte(d[2])))
		require.NoError(t, err)
	}
	const ada = `{"context":{"targetingKey":"ada"}}`
	require.Equal(t, "on STATIC", n.evaluate("good", `{"targetingKey":"ada"}`))
	all := n.must(200, "POST", "/ofrep/v1/evaluate/flags", ada)
	require.Contains(t, all, `{"key":"good","value":true`)
	require.Contains(t, all, `{"key":"typo","errorCode":"GENERAL"`)
	require.Contains(t, all, `{"key":"child","errorCode":"GENERAL"`)
	n.must(400, "POST", "/ofrep/v1/evaluate/flags/typo", ada)
	require.Contains(t, n.must(400, "GET", "/api/flags/typo/check?user=ada", ""), "byers")

	profile := n.must(200, "GET", "/api/persons/ada", "")
	require.Contains(t, profile, `"brokenCohorts":["circle"]`)
	require.Contains(t, profile, `"flags":{"good":true}`)
	n.must(200, "GET", "/api/flags", "")
	n.must(200, "GET", "/api/boards", "")
	n.putFlag("typo", strings.Replace(typo, "{", `{"disabled":true,`, 1)) // it can still be turned off
}

// TestHistoriesOfEarlierReleasesAreKept stores documents that have their history inside.
func TestHistoriesOfEarlierReleasesAreKept(t *testing.T) {
	n := start(t, server.Options{})
	for kind, value := range map[string]string{
		"query": `{"kind":"trend","query":"trend count of second","history":[{"query":"trend count of first"}]}`,
		"flag":  `{"description":"second","history":[{"flag":{"description":"first"}}]}`,
	} {
		_, _, err := n.store.Propose(t.Context(), engine.PutEntry(kind, "x", []byte(value)))
		require.NoError(t, err)
	}
	require.Regexp(t, "third.*second.*first", n.must(200, "PUT", "/api/queries/x", "trend count of third"))
	require.Regexp(t, "third.*second.*first", n.must(200, "PUT", "/api/flags/x", `{"description":"third"}`))
}

func TestARebuildRestoresEverything(t *testing.T) {
	lost := startWithSamples(t)
	lost.must(200, "POST", "/api/events", `{"eventName":"view","userId":"ada"}`)
	lost.must(200, "POST", "/api/privacy/requests", `{"kind":"access","user":"ada"}`)
	link := lost.do("PUT", "/api/boards/x/link", []byte("{}")).json(t)["secret"].(string)
	key := lost.makeKey("", `{"kind":"admin","name":"ops"}`)
	owner := browser{lost, []string{"Authorization", bearer(key.Key)}}.invite("olga@shop.example", "owner")
	owner.invite("rita@shop.example", "x")

	for _, withSecrets := range []bool{true, false} {
		archived, err := lost.store.Documents.Archive(withSecrets)
		require.NoError(t, err)
		archived = slices.DeleteFunc(archived, func(a docstore.Archived) bool { return a.Value == nil })
		var file bytes.Buffer
		_, err = metadata.WriteDocuments(&file, archived)
		require.NoError(t, err)
		_, lines, _ := strings.Cut(file.String(), "\n")
		require.Equal(t, withSecrets, strings.Contains(lines, "hush"))
		require.Equal(t, withSecrets, strings.Contains(lines, link))

		n := start(t, server.Options{})
		require.Contains(t, n.must(200, "POST", "/api/admin/replay/governance", lines), `"rejected":[]`)
		for _, c := range n.store.Documents.Declarations() {
			isWithheld := !withSecrets && (c.Kind == "secret" || c.Kind == "board_link")
			if c.Rebuild != docstore.RebuildNone && !isWithheld {
				require.Len(t, n.log.db.Documents(c.Kind), len(lost.log.db.Documents(c.Kind)), c.Kind)
			}
		}
		n.must(401, "GET", "/api/boards", "")
		n.must(200, "GET", "/api/shared?link="+link, "")
		rita := n.enter(`{"email":"rita@shop.example","password":%q}`, password)
		require.Equal(t, "hidden", rita.ask("POST", "/api/query", "top first of any").errorCode(t))
	}
}

func TestOnlyAnOwnerRestoresMembers(t *testing.T) {
	n := start(t, server.Options{})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	line := func(email string) string {
		return `{"document":{"kind":"member","name":"m","value":"{\"email\":\"` + email + `\",\"role\":\"owner\"}"}}`
	}
	const path = "/api/admin/replay/governance"
	require.Contains(t, string(owner.invite("adam@shop.example", "admin").ask("POST", path, line("x@shop.example")).body), "only an owner")
	require.Contains(t, string(owner.ask("POST", path, line("olga@shop.example")).body), "already has another account")
	require.Contains(t, string(owner.ask("POST", path, `{"document":{"kind":"session","name":"s","value":"{}"}}`).body), "not_restored")
}

func TestErasureReachesAlertsAndImports(t *testing.T) {
	const email = "ada@shop.example"
	down := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	t.Cleanup(down.Close)
	for name, erase := range map[string][3]string{
		"person":   {"DELETE", "/api/users/ada", ""},
		"property": {"POST", "/api/erasures", `{"kind":"field","fields":["properties.email"],"events":["failed"]}`},
		"events":   {"POST", "/api/erasures", `{"kind":"events","events":["failed"]}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			n := start(t, server.Options{Notify: notify.Options{AllowPrivate: true}, ImportDir: dir})
			n.must(200, "POST", "/api/events/batch", `[
				{"eventName":"failed","userId":"ada","timestamp":"2026-05-02T11:59:00Z","properties":{"email":"`+email+`"}},
				{"eventName":"retried","userId":"bob","timestamp":"2026-05-02T11:59:00Z","properties":{"email":"bob@shop.example"}}]`)
			n.must(200, "PUT", "/api/channels/team", `{"type":"slack","url":"`+down.URL+`"}`)
			for alert, event := range map[string]string{"all": "any", "others": "retried"} {
				n.must(200, "PUT", "/api/alerts/"+alert, `{"title":"t","query":"trend count of `+event+` by email last 15m","condition":{"type":"above","value":0},"channels":["team"]}`)
			}
			records := `{"userId":"ada","properties":{"email":"` + email + `"}}` + "\n" + `{"eventName":"view","userId":"bob"}` + "\n"
			waiting, done := importFile(t, n, "waiting.ndjson", records), importFile(t, n, "done.ndjson", records)
			runImport(t, n, done, `{"from":"ndjson"}`)

			places := func() map[string]string {
				found := map[string]string{"documents": "", "files": ""}
				for _, path := range []string{"/metrics", "/api/alerts", done + "/rejects"} {
					found[path] = string(n.do("GET", path, nil).body)
				}
				for _, c := range n.store.Documents.Declarations() {
					for _, d := range n.log.db.Documents(c.Kind) {
						found["documents"] += string(d.Value)
					}
				}
				files, _ := filepath.Glob(filepath.Join(dir, "*"))
				for _, file := range files {
					content, _ := os.ReadFile(file)
					found["files"] += string(content)
				}
				return found
			}
			require.Eventually(t, func() bool { return len(n.log.db.Documents("alert_state")) == 2 }, maxBecoming, 10*time.Millisecond)
			for place, content := range places() {
				require.Contains(t, content, email, place)
			}

			n.must(200, erase[0], erase[1], erase[2])
			for place, content := range places() {
				require.NotContains(t, content, email, place)
			}
			require.Contains(t, n.must(200, "GET", "/api/alerts/others", ""), "bob@shop.example: The value is 1", "what is about others stays")
			require.Contains(t, n.must(409, "POST", waiting+"/start", "{}"), "choose it again")
		})
	}
}

// TestADeletionWithoutARequestReachesDocuments is what happens after a crash halfway, and after a restore.
func TestADeletionWithoutARequestReachesDocuments(t *testing.T) {
	n := start(t, server.Options{})
	n.must(200, "POST", "/api/events", `{"eventName":"view","userId":"ada"}`)
	n.must(200, "POST", "/api/privacy/requests", `{"kind":"access","user":"ada"}`)
	n.must(200, "PUT", "/api/alerts/old", `{"title":"t","query":"trend count of any by email last 15m","condition":{"type":"above","value":9}}`)
	deletion, err := engine.EraseEntry(&erasure.Request{ID: "er-1", Kind: erasure.Person, User: "ada", At: now().UnixMicro()})
	require.NoError(t, err)
	earlierRelease := `{"firing":false,"changes":[{"at":"2026-05-01T00:00:00Z","firing":true,"text":"ada@shop.example: The value is 10, above 9."}]}`
	for _, entry := range [][]byte{engine.PutEntry("alert_state", "old", []byte(earlierRelease)), deletion} {
		_, _, err = n.store.Propose(t.Context(), entry)
		require.NoError(t, err)
	}
	require.Eventually(t, func() bool {
		return !strings.Contains(n.must(200, "GET", "/api/privacy/requests", "")+n.must(200, "GET", "/api/alerts", ""), "ada")
	}, maxBecoming, 10*time.Millisecond)
}
