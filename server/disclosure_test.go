package server_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"spoor/server"
)

func TestAPublicResultHasNoPersonalDataAndNoConditions(t *testing.T) {
	n := withKeys(t, server.Options{Elapsed: func() time.Duration { return time.Duration(time.Now().UnixNano()) * 1000 }})
	admin := n.with(adminKey)
	for _, name := range []string{"view", "buy"} {
		admin.ok("POST", "/api/events", `{"eventName":"`+name+`","userId":"ada","timestamp":"2026-05-01T10:00:00Z","context":{"device":{"id":"secret-device"}},
			"properties":{"email":"secret","phone":1234567,"url":"/hi?to=secret@shop.example","price":5,"items":[{"user_id":"secret"}]}}`)
	}
	const cohort = `user in (users of buy[email != "secret 1"] where email != "secret 2")`
	tiles := []struct {
		query   string
		isShown bool
	}{
		{"experiment email exposure view goal buy", false},
		{"experiment price exposure view goal buy value phone", false},
		{"trend max(phone) of buy", false},
		{"trend avg(max(price * phone) per user) of buy", false},
		{"histogram phone of buy", false},
		{"top context.device.id of buy", false},
		{"top items[].user_id of buy", false},
		{"trend count of buy by latest(email)", false},
		{"trend distinct(email) of buy", true},
		{`trend count of buy[email != "secret 3"] / count of view[email != "secret 4"]`, true},
		{"funnel view -> buy holding email", true},
		{"trend count of buy by " + cohort, true},
		{"funnel view -> buy by " + cohort, true},
		{"retention view -> buy by " + cohort, true},
		{"funnel view -> buy by " + cohort + " compare last week", true},
		{"retention view -> buy by " + cohort + " compare last week", true},
		{"top items of buy", true},
		{"trend count of buy by items, price", true},
		{"experiment items exposure view goal buy", true},
		{"paths of items", true},
		{"experiment url exposure view goal buy", true},
		{"paths of url", true},
		{"top url of buy", true},
	}
	var board []map[string]string
	for _, tile := range tiles {
		board = append(board, map[string]string{"title": "Tile", "query": tile.query + " last 7d"})
	}
	text, err := json.Marshal(map[string]any{"title": "Shop", "tiles": board})
	require.NoError(t, err)
	admin.ok("PUT", "/api/boards/shop", string(text))
	link := admin.ok("PUT", "/api/boards/shop/link", `{}`)
	for i, tile := range tiles {
		r := n.do("GET", fmt.Sprintf("/api/shared/result?link=%s&version=%v&tile=%d", link["secret"], link["index"], i), nil)
		assert.Equal(t, tile.isShown, r.status == 200, "%s: %s", tile.query, r.body)
		assert.NotContains(t, string(r.body), "secret", tile.query)
	}
}

func TestOnlyAdminsChangeWhatIsPublic(t *testing.T) {
	n := start(t, server.Options{})
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	analyst := owner.invite("anna@shop.example", "analyst")
	const board = `{"title":"Shop","tiles":[{"title":"Buyers","query":"trend count of buy where user in cohort \"outer\""}]}`
	changes := [][2]string{
		{"/api/queries/inner", "users of buy"},
		{"/api/queries/outer", `users of any where user in cohort "inner"`},
		{"/api/boards/shop", board},
	}
	for _, change := range changes {
		analyst.ok("PUT", change[0], change[1])
	}
	link := owner.ok("PUT", "/api/boards/shop/link", `{"annotations":true}`)
	analyst.ok("POST", "/api/annotations", `{"text":"of the analyst","at":"2026-05-01"}`)
	owner.ok("POST", "/api/annotations", `{"text":"of the owner","at":"2026-05-01"}`)
	seen := string(n.do("GET", fmt.Sprintf("/api/shared/result?link=%s&version=%v&tile=0", link["secret"], link["index"]), nil).body)
	assert.Contains(t, seen, "of the owner")
	assert.NotContains(t, seen, "of the analyst")
	for _, change := range changes {
		require.Equal(t, 403, analyst.ask("PUT", change[0], change[1]).status, change[0])
		require.Equal(t, 403, analyst.ask("DELETE", change[0], "").status, change[0])
		owner.ok("PUT", change[0], change[1])
	}
	analyst.ok("PUT", "/api/boards/copy", board)
	analyst.ok("PUT", "/api/queries/other", "users of buy")
}

func TestACustomRoleSeesNoCopiesOfHiddenValues(t *testing.T) {
	n := start(t, server.Options{})
	n.post("/api/events", `{"eventName":"buy","anonymousId":"secret","properties":{"$user_id":"secret","$ip":"secret","items":[{"userId":"x"}]},
		"context":{"device":{"id":"secret","type":"phone"},"traits":{"salary":"secret","plan":"pro"}}}`)
	owner := browser{testNode: n}.invite("olga@shop.example", "owner")
	owner.ok("PUT", "/api/roles/agency", `{"hidden":["user.salary","context.ip"]}`)
	agency := owner.invite("agency@other.example", "agency")
	for _, field := range []string{"context.device.id", "latest(context.device.id)", "distinct_id", "items[].userId", "context.traits.salary", "ip", "context.ipAddress"} {
		assert.Equal(t, 403, agency.ask("POST", "/api/query", "top "+field+" of buy").status, field)
	}
	agency.ok("POST", "/api/query", "trend count of buy by context.device.type, context.traits.plan")
	require.NotContains(t, string(agency.ask("GET", "/api/catalog", "").body), "secret")
}

// startWithVIP starts a server whose flags trait and cohort are on for the user ada.
func startWithVIP(t *testing.T) (n *testNode, admin browser) {
	n = startWithVendors(t, server.Options{})
	admin = n.with(n.makeKey("", `{"kind":"admin"}`).Key)
	admin.ok("POST", "/api/events/batch", `[{"eventName":"buy","userId":"ada","anonymousId":"phone","timestamp":"2026-05-01T10:00:00Z"},
		{"type":"identify","userId":"ada","traits":{"plan":"pro"}}]`)
	admin.ok("PUT", "/api/queries/vip", "users of buy")
	admin.ok("PUT", "/api/flags/trait", `{"rules":[{"where":"user.plan = \"pro\""}]}`)
	admin.ok("PUT", "/api/flags/cohort", `{"rules":[{"where":"user in cohort \"vip\""}]}`)
	return n, admin
}

// allFlags asks every endpoint for the flags of somebody. more are further attributes, each after a comma.
func (n *testNode) allFlags(key any, id, more string) []reply {
	return []reply{
		n.post(fmt.Sprint("/ofrep/v1/evaluate/flags?writeKey=", key), fmt.Sprintf(`{"context":{"targetingKey":%q%s}}`, id, more)),
		n.post(fmt.Sprint("/growthbook/api/eval/", key), fmt.Sprintf(`{"attributes":{"id":%q%s}}`, id, more)),
		n.post("/flags?v=2", fmt.Sprintf(`{"token":%q,"distinct_id":%q,"person_properties":{"a":1%s}}`, key, id, more)),
	}
}

// flagsOn counts the flags that are on in a response of allFlags.
func flagsOn(r reply) int {
	body := string(r.body)
	return strings.Count(body, `"value":true`) + strings.Count(body, `"defaultValue":true`) + strings.Count(body, `"enabled":true`)
}

func TestAPublicKeyGetsNoServerSideFlagsAndClaimsNothingInternal(t *testing.T) {
	n, admin := startWithVIP(t)
	public := admin.ok("POST", "/api/keys", `{"kind":"write","source":"web"}`)["key"]
	admin.ok("PUT", "/api/flags/group", `{"rules":[{"where":"company.plan = \"pro\""}]}`)
	for _, r := range n.allFlags(public, "eve", `,"spoorCohorts":["vip"],"spoorRules":["cohort 0"],"spoorGroups":{"company":{"plan":"pro"}}`) {
		assert.Zero(t, flagsOn(r), "%s", r.body)
	}

	admin.ok("PUT", "/api/flags/cohort", `{"serverOnly":true,"rules":[{"where":"user in cohort \"vip\""}]}`)
	backend := admin.ok("POST", "/api/keys", `{"kind":"write","source":"backend","server_side":true}`)["key"]
	for key, want := range map[any]int{public: 1, backend: 2} {
		for _, r := range n.allFlags(key, "ada", "") {
			require.Equal(t, want, flagsOn(r), "%s", r.body)
			require.Equal(t, key == backend, strings.Contains(string(r.body), `"cohort"`))
		}
	}
	require.Equal(t, 404, n.with(public.(string)).ask("POST", "/ofrep/v1/evaluate/flags/cohort", `{"context":{"targetingKey":"ada"}}`).status)
	require.Zero(t, flagsOn(n.post("/flags", fmt.Sprintf(`{"token":%q,"distinct_id":"ada","flag_keys_to_evaluate":["cohort"]}`, public))))
	require.Equal(t, "bad_flag", admin.ask("PUT", "/api/flags/child", `{"requires":[{"flag":"cohort","variant":"on"}]}`).errorCode(t))
	admin.ok("PUT", "/api/flags/child", `{"requires":[{"flag":"trait","variant":"on"}]}`)
	require.Equal(t, "bad_flag", admin.ask("PUT", "/api/flags/trait", `{"serverOnly":true}`).errorCode(t))
}

func signed(secret any, id string) string {
	mac := hmac.New(sha256.New, []byte(secret.(string)))
	mac.Write([]byte(id))
	return fmt.Sprintf("%s.%x", id, mac.Sum(nil))
}

func TestAVerifyingKeyActsOnlyAsTheUserWhoIsSignedIn(t *testing.T) {
	n, admin := startWithVIP(t)
	made := admin.ok("POST", "/api/keys", `{"kind":"write","source":"web","verify_identity":true}`)
	key, secret := made["key"].(string), made["identity_secret"]
	require.NotContains(t, string(admin.ask("GET", "/api/keys", "").body), secret)
	forged := "ada" + strings.TrimPrefix(signed(secret, "eve"), "eve")
	send := func(id string) {
		for _, request := range [][2]string{
			{"/api/events", `{"eventName":"sent","userId":"ID"}`},
			{"/api/events", `{"eventName":"sent","userId":"ID","timestamp":"never"}`},
			{"/api/events/batch", `[{"eventName":"sent","userId":"ID"},{"type":"identify","userId":"ID","traits":{"a":"sent"}}]`},
			{"/api/identify", `{"userId":"ID","traits":{"b":"sent"}}`},
			{"/api/alias", `{"userId":"ID","previousId":"sent"}`},
			{"/v1/identify", `{"userId":"ID","traits":{"c":"sent"}}`},
			{"/e", `{"event":"sent","distinct_id":"ID","properties":{"$set":{"d":"sent"}}}`},
			{"/2/httpapi", `{"events":[{"event_type":"sent","user_id":"ID","user_properties":{"e":"sent"}}]}`},
			{"/mixpanel/engage", `[{"$distinct_id":"ID","$set":{"f":"sent"}}]`},
			{"/com.snowplowanalytics.snowplow/tp2", `{"data":[{"e":"se","se_ac":"sent","uid":"ID"}]}`},
		} {
			n.with(key).ask("POST", request[0], strings.ReplaceAll(request[1], "ID", id))
		}
	}
	stored := func() string {
		return fmt.Sprintf("%s %s %s", admin.ask("GET", "/api/users/ada", "").body, admin.ask("POST", "/api/events/export", "{}").body, admin.ask("GET", "/api/dlq", "").body)
	}
	send("ada")
	send(forged)
	require.Equal(t, "unverified_user", n.with(key).ask("POST", "/api/identify", `{"anonymousId":"phone","traits":{"plan":"sent"}}`).errorCode(t))
	require.NotContains(t, stored(), `"sent"`)
	n.with(key).ok("POST", "/api/events", `{"eventName":"view","anonymousId":"visitor","userId":"undefined"}`)
	for _, who := range [][2]string{{"ada", ""}, {"phone", ""}, {"x", `,"anonymousId":"phone"`}, {forged, ""}, {signed(secret, "eve"), `,"userId":"ada"`}} {
		for _, r := range n.allFlags(key, who[0], who[1]) {
			require.Zero(t, flagsOn(r), "%s: %s", who, r.body)
		}
	}

	// A user with too many devices stands for whoever has the device.
	eve := signed(secret, "eve")
	for i := range 102 {
		n.with(key).ok("POST", "/api/alias", fmt.Sprintf(`{"userId":%q,"previousId":"device %d"}`, eve, i))
	}
	n.with(key).ok("POST", "/api/identify", fmt.Sprintf(`{"userId":%q,"anonymousId":"phone","traits":{"plan":"sent"}}`, eve))
	n.with(key).ok("POST", "/api/events/batch", fmt.Sprintf(`[{"type":"identify","userId":%q,"anonymousId":"phone","traits":{"x":"sent"}}]`, eve))
	require.NotContains(t, stored(), `"sent"`)
	require.Contains(t, string(admin.ask("GET", "/api/users/eve", "").body), `"x":"sent"`)
	admin.ok("POST", "/api/identify", `{"userId":"eve","traits":{"plan":"free"}}`)
	for _, r := range n.allFlags(key, eve, `,"anonymousId":"phone"`) {
		require.Zero(t, flagsOn(r), "%s", r.body)
	}

	ada := signed(secret, "ada")
	send(ada)
	require.NotContains(t, stored(), ada, "the signature is not stored")
	for _, trait := range "abcdef" {
		require.Contains(t, stored(), fmt.Sprintf(`"%c":"sent"`, trait))
	}
	next := admin.ok("POST", "/api/keys", `{"rotate":"web-write"}`)
	for _, r := range append(n.allFlags(next["key"], ada, ""), n.allFlags(key, signed(next["identity_secret"], "ada"), "")...) {
		require.Equal(t, 2, flagsOn(r), "%s", r.body)
	}
	admin.ok("DELETE", fmt.Sprint("/api/keys/", made["id"]), "")
	require.Equal(t, 400, n.allFlags(next["key"], ada, "")[0].status, "the secret ends with its key")
}

func TestURLsAndCookiesHaveThePrefixOfTheProxy(t *testing.T) {
	for _, c := range []struct {
		dashboard, project string
		header             []string
		prefix             string
	}{
		{header: []string{"X-Forwarded-Prefix", "/analytics/"}, prefix: "/analytics"},
		{dashboard: "https://shop.example/analytics", prefix: "/analytics"},
		{dashboard: "https://shop.example/analytics/p/app", project: "app", prefix: "/analytics"},
		{dashboard: "https://shop.example/analytics", header: []string{"X-Forwarded-Prefix", "/"}},
		{header: []string{"X-Forwarded-Prefix", "//evil.example"}},
		{header: []string{"X-Forwarded-Prefix", "/a; Domain=evil.example"}},
	} {
		n := startWithVendors(t, server.Options{DashboardURL: c.dashboard, Project: c.project})
		base := c.prefix
		if c.project != "" {
			base += "/p/" + c.project
		}
		assert.Contains(t, string(n.post("/ofrep/v1/evaluate/flags", `{"context":{}}`, c.header...).body), `"`+base+`/api/live/flags"`)
		assert.Contains(t, string(n.do("GET", "/v1/projects/key/settings", nil, c.header...).body), `"`+n.addr+base+`/v1"`)
		assert.Contains(t, n.do("GET", "/i?e=pv", nil, c.header...).header.Get("Set-Cookie"), "path="+c.prefix+"/;")
		signIn := fmt.Sprintf(`{"key":%q}`, n.makeKey("", `{"kind":"admin"}`).Key)
		assert.Contains(t, n.post("/api/session", signIn, append(c.header, "X-Spoor-Session", "1")...).header.Get("Set-Cookie"), "path="+c.prefix+"/;")
		if c.header == nil {
			direct := n.post("/api/session", signIn, "X-Spoor-Session", "1", "Origin", "http://"+n.addr)
			assert.Contains(t, direct.header.Get("Set-Cookie"), "path=/;", "a browser that does not use the proxy")
		}
	}
}
