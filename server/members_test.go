package server_test

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pquerna/otp/totp"
	"github.com/stretchr/testify/require"

	"spoor/server"
)

var updateAccess = flag.Bool("update", false, "write testdata/access.txt again")

// browser is a member who is signed in.
type browser struct {
	*testNode
	header []string
}

func (b browser) ask(method, path, body string) reply {
	b.t.Helper()
	return b.do(method, path, []byte(body), b.header...)
}

// enter sends a request that signs somebody in.
func (n *testNode) enter(format string, args ...any) browser {
	n.t.Helper()
	r := n.do("POST", "/api/session", fmt.Appendf(nil, format, args...), "X-Spoor-Session", "1")
	require.Equal(n.t, 200, r.status, "%s", r.body)
	cookie, _, _ := strings.Cut(r.header.Get("Set-Cookie"), ";")
	return browser{n, []string{"Cookie", cookie, "X-Spoor-Session", "1"}}
}

const password = "four words that differ"

// invite creates the account of a member.
func (b browser) invite(email, role string) browser {
	b.t.Helper()
	made := b.ask("POST", "/api/invitations", fmt.Sprintf(`{"email":%q,"role":%q}`, email, role))
	require.Equal(b.t, 200, made.status, "%s", made.body)
	return b.enter(`{"invitation":{"token":%q,"name":%q,"password":%q}}`, made.json(b.t)["token"], role, password)
}

func TestMembersGetTheirAccountsByInvitation(t *testing.T) {
	n := start(t, server.Options{})
	require.Equal(t, "first_member", n.post("/api/invitations", `{"email":"anna@shop.example","role":"viewer"}`).errorCode(t), "who would let others in?")
	owner := browser{testNode: n}.invite("Olga@shop.example", "owner")
	require.Equal(t, 401, n.do("GET", "/api/queries", nil).status, "with the first account, the server is closed")
	require.Contains(t, string(owner.ask("GET", "/api/session", "").body), `"role":"admin","name":"owner"`)
	analyst := owner.invite("anna@shop.example", "analyst")

	invitation := owner.ask("POST", "/api/invitations", `{"email":"vera@shop.example","role":"viewer"}`).json(t)["token"].(string)
	who := n.do("POST", "/api/session/invitation", fmt.Appendf(nil, `{"token":%q}`, invitation))
	require.JSONEq(t, `{"email":"vera@shop.example","by":"owner","reset":false}`, string(who.body))
	accept := func(token, password string) reply {
		return n.do("POST", "/api/session", fmt.Appendf(nil, `{"invitation":{"token":%q,"password":%q}}`, token, password), "X-Spoor-Session", "1")
	}
	require.Equal(t, "weak_password", accept(invitation, "short").errorCode(t))
	require.Equal(t, "weak_password", accept(invitation, "I am vera at work").errorCode(t))
	require.Equal(t, 200, accept(invitation, password).status)
	require.Equal(t, "no_invitation", accept(invitation, password).errorCode(t), "a link works once")

	// Only owners manage owners, and one remains.
	admin := owner.invite("adam@shop.example", "admin")
	require.Equal(t, "forbidden", admin.ask("POST", "/api/invitations", `{"email":"x@shop.example","role":"owner"}`).errorCode(t))
	ids := map[string]string{}
	for _, m := range owner.ask("GET", "/api/members", "").json(t)["members"].([]any) {
		ids[m.(map[string]any)["email"].(string)] = m.(map[string]any)["id"].(string)
	}
	require.Len(t, ids, 4)
	olga := "/api/members/" + ids["olga@shop.example"]
	require.Equal(t, "forbidden", admin.ask("POST", olga+"/reset", "").errorCode(t), "an admin cannot take over an owner's account")
	require.Equal(t, "forbidden", admin.ask("PUT", "/api/members/"+ids["adam@shop.example"], `{"role":"owner"}`).errorCode(t))
	require.Equal(t, "last_owner", owner.ask("PUT", olga, `{"role":"admin"}`).errorCode(t))
	require.Equal(t, "last_owner", owner.ask("DELETE", olga, "").errorCode(t))

	// Roles count at once, and who is disabled is out.
	anna := "/api/members/" + ids["anna@shop.example"]
	const query = "trend count of any"
	require.Equal(t, 200, analyst.ask("PUT", "/api/queries/x", query).status)
	require.Equal(t, 200, admin.ask("PUT", anna, `{"role":"viewer"}`).status)
	require.Equal(t, 403, analyst.ask("PUT", "/api/queries/x", query).status)
	require.Equal(t, 200, analyst.ask("POST", "/api/query", query).status)
	require.Equal(t, 200, admin.ask("PUT", anna, `{"disabled":true}`).status)
	require.Equal(t, 401, analyst.ask("POST", "/api/query", query).status)
	signIn := fmt.Sprintf(`{"email":"anna@shop.example","password":%q}`, password)
	require.Equal(t, "wrong_password", n.do("POST", "/api/session", []byte(signIn), "X-Spoor-Session", "1").errorCode(t))

	// A key of an admin cannot do more, not even if it was restored or replaces one of an owner.
	require.Equal(t, 200, owner.ask("POST", "/api/keys", `{"kind":"admin","name":"ops"}`).status)
	hash := fmt.Sprintf("%x", sha256.Sum256([]byte("a key that the admin knows")))
	restored := admin.ask("POST", "/api/admin/replay/governance",
		`{"document":{"kind":"key","name":"`+hash+`","value":"{\"version\":1,\"name\":\"old\",\"kind\":\"admin\",\"made\":\"2026-01-01T00:00:00Z\"}"}}`)
	require.Contains(t, string(restored.body), `"accepted":1`)
	for _, key := range []string{
		admin.ask("POST", "/api/keys", `{"kind":"admin"}`).json(t)["key"].(string),
		admin.ask("POST", "/api/keys", `{"rotate":"ops"}`).json(t)["key"].(string),
		"a key that the admin knows",
	} {
		withKey := browser{n, []string{"Authorization", "Bearer " + key}}
		require.Equal(t, 200, withKey.ask("GET", "/api/members", "").status)
		require.Equal(t, "forbidden", withKey.ask("PUT", "/api/members/"+ids["adam@shop.example"], `{"role":"owner"}`).errorCode(t))
	}

	// A reset sets a new password, and ends all sessions.
	reset := owner.ask("POST", "/api/members/"+ids["adam@shop.example"]+"/reset", "").json(t)["token"].(string)
	again := n.enter(`{"invitation":{"token":%q,"password":"another long password"}}`, reset)
	require.Equal(t, 401, admin.ask("GET", "/api/members", "").status)
	require.Equal(t, 200, again.ask("GET", "/api/members", "").status)
}

func TestAMemberManagesTheirOwnAccount(t *testing.T) {
	c := clockAt(now())
	n := start(t, server.Options{Now: c.now})
	first := browser{testNode: n}.invite("olga@shop.example", "owner")
	second := n.enter(`{"email":" Olga@Shop.example","password":%q}`, password)
	sessions := second.ask("GET", "/api/account", "").json(t)["sessions"].([]any)
	require.Len(t, sessions, 2)

	secret := first.ask("POST", "/api/account/two-factor", "").json(t)["secret"].(string)
	code := func() string {
		code, err := totp.GenerateCode(secret, c.now())
		require.NoError(t, err)
		return code
	}
	signIn := func(code string) reply {
		return n.do("POST", "/api/session", fmt.Appendf(nil, `{"email":"olga@shop.example","password":%q,"code":%q}`, password, code), "X-Spoor-Session", "1")
	}
	require.Equal(t, 200, signIn("").status, "nothing changes before a code confirms it")
	require.Equal(t, "wrong_code", first.ask("PUT", "/api/account/two-factor", `{"code":"000000"}`).errorCode(t))
	recovery := first.ask("PUT", "/api/account/two-factor", `{"code":"`+code()+`"}`).json(t)["recovery_codes"].([]any)
	require.Equal(t, "code_needed", signIn("").errorCode(t))
	require.Equal(t, "wrong_code", signIn(code()).errorCode(t), "a code works once")
	c.pass(time.Minute)
	require.Equal(t, 200, signIn(code()).status)
	require.Equal(t, 200, signIn(recovery[0].(string)).status)
	require.Equal(t, "wrong_code", signIn(recovery[0].(string)).errorCode(t))
	id := first.ask("GET", "/api/account", "").json(t)["id"].(string)
	reset := fmt.Sprintf(`{"invitation":{"token":%q,"password":%q}`, first.ask("POST", "/api/members/"+id+"/reset", "").json(t)["token"], password)
	require.Equal(t, "code_needed", n.do("POST", "/api/session", []byte(reset+"}"), "X-Spoor-Session", "1").errorCode(t), "a link replaces the password only")
	first = n.enter(`%s,"code":%q}`, reset, recovery[1])
	require.Equal(t, "wrong_password", first.ask("DELETE", "/api/account/two-factor", `{"password":"x"}`).errorCode(t))
	require.Equal(t, 200, first.ask("DELETE", "/api/account/two-factor", fmt.Sprintf(`{"password":%q}`, password)).status)
	require.Equal(t, 200, signIn("").status)

	change := fmt.Sprintf(`{"password":%q,"new_password":"another long password"}`, password)
	require.Equal(t, 200, first.ask("PUT", "/api/account", change).status)
	require.Equal(t, 401, second.ask("GET", "/api/account", "").status, "a new password signs out other browsers")
	require.Equal(t, 200, first.ask("GET", "/api/account", "").status)
	require.Equal(t, "no_account", n.withAdminKey(first).ask("GET", "/api/account", "").errorCode(t))
}

// withAdminKey returns a program with a key that b creates.
func (n *testNode) withAdminKey(b browser) browser {
	n.t.Helper()
	made := b.ask("POST", "/api/keys", `{"kind":"admin","name":"ops"}`).json(n.t)
	return browser{n, []string{"Authorization", "Bearer " + made["key"].(string)}}
}

func TestPasswordsCannotBeGuessedQuickly(t *testing.T) {
	c := clockAt(now())
	n := start(t, server.Options{Now: c.now})
	browser{testNode: n}.invite("olga@shop.example", "owner")
	signIn := func(email, password string) string {
		r := n.do("POST", "/api/session", fmt.Appendf(nil, `{"email":%q,"password":%q}`, email, password), "X-Spoor-Session", "1")
		if r.status == 200 {
			return ""
		}
		return r.errorCode(t)
	}
	for range 10 {
		require.Equal(t, "wrong_password", signIn("olga@shop.example", "a guess"))
	}
	require.Equal(t, "too_many_attempts", signIn("olga@shop.example", password), "the right password does not help either")
	require.Equal(t, "wrong_password", signIn("anna@shop.example", "a guess"), "others are not affected")
	c.pass(time.Minute)
	require.Empty(t, signIn("olga@shop.example", password))
}

// TestWhoCanDoWhat compares the permissions of every route with testdata/access.txt.
func TestWhoCanDoWhat(t *testing.T) {
	const path = "testdata/access.txt"
	n := start(t, server.Options{})
	owner := browser{testNode: n}.invite("owner@shop.example", "owner")
	key := func(kind string) browser {
		made := owner.ask("POST", "/api/keys", fmt.Sprintf(`{"kind":%q,"source":%q}`, kind, map[string]string{"write": "web"}[kind])).json(t)
		return browser{n, []string{"Authorization", "Bearer " + made["key"].(string)}}
	}
	require.Equal(t, 200, owner.ask("PUT", "/api/roles/custom", `{"hidden":["email"]}`).status)
	callers := []struct {
		name string
		browser
	}{
		{"write-key", key("write")},
		{"read-key", key("read")},
		{"collect-key", key("collect")},
		{"admin-key", key("admin")},
		{"custom", owner.invite("custom@shop.example", "custom")},
		{"viewer", owner.invite("viewer@shop.example", "viewer")},
		{"analyst", owner.invite("analyst@shop.example", "analyst")},
		{"admin", owner.invite("admin@shop.example", "admin")},
		{"owner", owner},
	}
	// isAllowed sends a request without a useful body. It does not read the response, which may never end.
	isAllowed := func(method, path string, header []string) bool {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.addr+path, nil)
		require.NoError(t, err)
		for i := 0; i < len(header); i += 2 {
			r.Header.Set(header[i], header[i+1])
		}
		response, err := n.http.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		return response.StatusCode != http.StatusUnauthorized && response.StatusCode != http.StatusForbidden
	}
	d, err := described()
	require.NoError(t, err)
	lines := []string{}
	for place, operations := range d.paths {
		for method := range operations.(map[string]any) {
			if !slices.Contains(verbs, method) || method == "options" {
				continue
			}
			method = strings.ToUpper(method)
			address := parameter.ReplaceAllString(place, "x")
			allowed := []string{}
			if isAllowed(method, address, []string{"X-Spoor-Session", "1"}) {
				allowed = append(allowed, "everybody")
			} else {
				for _, c := range callers {
					if isAllowed(method, address, c.header) {
						allowed = append(allowed, c.name)
					}
				}
			}
			lines = append(lines, fmt.Sprintf("%-6s %-40s %s", method, place, strings.Join(allowed, " ")))
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return cmp.Or(cmp.Compare(a[7:], b[7:]), cmp.Compare(a, b)) })
	text := strings.Join(lines, "\n") + "\n"
	if *updateAccess {
		require.NoError(t, os.MkdirAll("testdata", 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, string(want), text, "who can do what has changed; if that is right, run this test with -update")
}

func TestACustomRoleSeesNumbersButNoPersons(t *testing.T) {
	n := start(t, server.Options{})
	n.post("/api/events/batch", `[{"eventName":"buy","userId":"ada","properties":{"price":5,"email":"ada@shop.example","card":{"number":"4111"}},"context":{"country":"GB"}},
		{"eventName":"buy","userId":"bob","properties":{"price":7,"email":"bob@shop.example"},"context":{"country":"GB"}}]`)
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	require.Equal(t, "bad_role", owner.ask("PUT", "/api/roles/agency", `{"hidden":["no field"]}`).errorCode(t))
	require.Equal(t, "bad_role", owner.ask("PUT", "/api/roles/owner", `{"hidden":[]}`).errorCode(t))
	require.Equal(t, 200, owner.ask("PUT", "/api/roles/agency", `{"hidden":["email","user.email","card.number"]}`).status)
	agency := owner.invite("agency@other.example", "agency")
	require.Equal(t, "in_use", owner.ask("DELETE", "/api/roles/agency", "").errorCode(t))

	require.Contains(t, string(agency.ask("POST", "/api/query", "trend sum(price) of buy by context.country last 1d").body), `"value":12`)
	require.Equal(t, 200, owner.ask("PUT", "/api/queries/vip", `users of buy where email = "ada@shop.example" last 1d`).status)
	for _, query := range []string{
		"trend count of buy by email last 1d", `trend sum(price) of buy where email starts with "a" last 1d`, "top card of buy last 1d", "top card.number of buy last 1d",
		"trend users of buy by latest(email) last 1d", "trend count of buy by user.email last 1d", `trend count of buy by userId last 1d`,
		"trend sum(price) of buy where user in cohort \"vip\" last 1d", `trend count of buy where user in (users of buy where email = "x" last 1d) last 1d`,
		"events of buy last 1d", "users of buy last 1d", `trend count of buy last 1d user "ada"`,
	} {
		require.Equal(t, "hidden", agency.ask("POST", "/api/query", query).errorCode(t), query)
		require.Equal(t, 200, owner.ask("POST", "/api/query", query).status, query)
	}
	require.Equal(t, 200, owner.ask("PUT", "/api/boards/sales", `{"title":"Sales","tiles":[{"title":"Ada","query":"trend count of buy where email = \"ada@shop.example\" last 1d"},
		{"title":"All","query":"trend count of buy last 1d"}]}`).status)
	for _, path := range []string{"/api/queries", "/api/queries/vip", "/api/boards", "/api/boards/sales"} {
		text := string(agency.ask("GET", path, "").body)
		require.NotContains(t, text, "ada@shop.example", path)
		require.Equal(t, strings.HasPrefix(path, "/api/boards"), strings.Contains(text, "trend count of buy last 1d"), path)
	}
	catalog := string(agency.ask("GET", "/api/catalog", "").body)
	require.Contains(t, catalog, `"properties.price"`)
	require.NotContains(t, catalog, "@shop.example")
	require.NotContains(t, string(agency.ask("GET", "/api/query/complete?q=trend+count+of+buy+where+email+%3D+", "").body), "@shop.example")
	for _, path := range []string{"/api/users/ada", "/api/live/events", "/api/dlq", "/api/schemas/buy/infer", "/api/sql", "/api/members", "/api/metrics", "/metrics"} {
		require.Equal(t, 403, agency.ask("GET", path, "").status, path)
	}
	require.Equal(t, 403, agency.ask("PUT", "/api/boards/x", `{}`).status)
}

func TestACustomRoleSeesNoSmallGroups(t *testing.T) {
	n := start(t, server.Options{})
	var events []string
	for i := range 12 {
		country := "GB"
		if i == 0 {
			country = "MT"
		}
		events = append(events, fmt.Sprintf(`{"eventName":"buy","userId":"u%d","properties":{"price":5,"first":"only%d"},"context":{"country":%q}}`, i, i, country))
	}
	n.post("/api/events/batch", "["+strings.Join(events, ",")+"]")
	n.post("/api/events/batch", `[{"eventName":"rare","userId":"u3","properties":{"secret":"of one"}}]`)
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	require.Equal(t, "bad_role", owner.ask("PUT", "/api/roles/agency", `{"hidden":[],"min_persons":-1}`).errorCode(t))
	require.Equal(t, 200, owner.ask("PUT", "/api/roles/agency", `{"hidden":[],"min_persons":5}`).status)
	agency := owner.invite("agency@other.example", "agency")

	require.Contains(t, string(agency.ask("POST", "/api/query", "trend count of buy last 1d").body), `"value":12`)
	require.Equal(t, 200, owner.ask("PUT", "/api/queries/malta", `trend count of buy where context.country = "MT" last 1d`).status)
	for _, request := range []struct{ method, path, body, code string }{
		{"POST", "/api/query", `trend count of buy where context.country = "MT" last 1d`, "small_group"},
		{"POST", "/api/query", `trend count of buy where context.country = "XX" last 1d`, "small_group"},
		{"GET", "/api/query?q=top+context.country+of+rare+last+1d", "", "small_group"},
		{"GET", "/api/query?explain=1&q=trend+count+of+buy+last+1d", "", "hidden"},
		{"POST", "/api/query", `{"query":"trend count of buy last 1d","explain":true}`, "hidden"},
		{"POST", "/api/query", `trend max(price) of buy last 1d`, "hidden"},
		{"GET", "/api/analytics/trend?name=malta", "", "small_group"},
	} {
		r := agency.ask(request.method, request.path, request.body)
		require.Equal(t, request.code, r.errorCode(t), request.path+request.body)
		require.Equal(t, 403, r.status, request.path+request.body)
		require.Equal(t, 200, owner.ask(request.method, request.path, request.body).status, request.path+request.body)
	}
	// Neither the result of somebody who sees everything nor the cost of a query tells more.
	text := `trend count of buy by context.country last 1d`
	require.Contains(t, string(owner.ask("POST", "/api/query", text).body), `"MT"`)
	seen := string(agency.ask("POST", "/api/query", text).body)
	require.NotContains(t, seen, `"MT"`)
	require.Contains(t, seen, `"small_groups":{"fewer_than":5,"groups":2}`)
	require.Contains(t, seen, `"rows_scanned":0`)
	catalog := string(agency.ask("GET", "/api/catalog", "").body)
	require.Contains(t, catalog, `"properties.secret"`)
	require.NotContains(t, catalog, "of one")
	require.NotContains(t, catalog, `"events":1`)
}

func TestARemovedMemberGetsNoMoreReports(t *testing.T) {
	n := start(t, server.Options{})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	owner.invite("anna@shop.example", "analyst")
	owner.ask("PUT", "/api/boards/shop", `{"title":"Shop","tiles":[]}`)
	saved := owner.ask("PUT", "/api/reports/daily",
		`{"title":"Daily","board":"shop","schedule":{"every":"day"},"emails":["Anna@shop.example","guest@example.com"]}`)
	require.Equal(t, 200, saved.status, "%s", saved.body)
	for _, m := range owner.ask("GET", "/api/members", "").json(t)["members"].([]any) {
		if m := m.(map[string]any); m["role"] == "analyst" {
			require.Equal(t, 200, owner.ask("DELETE", fmt.Sprint("/api/members/", m["id"]), "").status)
		}
	}
	require.Equal(t, []any{"guest@example.com"}, owner.ask("GET", "/api/reports/daily", "").json(t)["emails"])
}
