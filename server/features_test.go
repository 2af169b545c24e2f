package server_test

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

func (n *testNode) putFeature(name, definition string) reply {
	n.t.Helper()
	return n.do("PUT", "/api/features/"+name, fmt.Appendf(nil, `{"definition":%q}`, definition))
}

func TestAProfileHasTheLatestEventsTraitsAndCohorts(t *testing.T) {
	var c clock
	c.set("12:00:00")
	n := start(t, server.Options{Now: c.now})
	require.Equal(t, 200, n.putFeature("orders", "count of purchase last 30d").status)
	require.Equal(t, 200, n.putFeature("hours_since_order", "hours since last purchase").status)
	require.Equal(t, 200, n.putFeature("region", "mode(region) of purchase").status)
	for name, query := range map[string]string{
		"buyers":   "users of purchase at least 2 last 30d",
		"pro":      `users of any last 30d where user.plan = "pro"`,
		"visitors": "users of page_viewed last 30d",
	} {
		require.Equal(t, 200, n.do("PUT", "/api/queries/"+name, []byte(query)).status)
	}
	profile := func(id string) map[string]any {
		r := n.do("GET", "/api/persons/"+id, nil)
		require.Equal(t, 200, r.status, "%s", r.body)
		p := r.json(t)
		features := p["features"].(map[string]any)
		if hours, ok := features["hours_since_order"].(float64); ok {
			features["hours_since_order"] = math.Round(hours)
		}
		return p
	}
	require.Equal(t, 404, n.do("GET", "/api/persons/ada", nil).status)
	n.buy("ada", "10:00:00", "eu")
	require.Equal(t, map[string]any{"hours_since_order": 2.0, "orders": 1.0, "region": "eu"}, profile("ada")["features"])
	require.Equal(t, []any{}, profile("ada")["cohorts"])

	require.Equal(t, 200, n.post("/api/events", `{"eventId":"2","userId":"ada","eventName":"purchase","timestamp":"2026-05-02T11:00:00Z","properties":{"region":"us"}}`).status)
	require.Equal(t, 200, n.post("/api/identify", `{"userId":"ada","traits":{"plan":"pro"}}`).status)
	both := `users of any last 30d where user in cohort "buyers" and user in cohort "pro"`
	require.Equal(t, 200, n.do("PUT", "/api/queries/both", []byte(both)).status)
	require.Equal(t, 200, n.do("PUT", "/api/flags/vip", []byte(`{"rules":[{"where":"plan = \"pro\""}]}`)).status)
	got := profile("ada")
	require.Equal(t, map[string]any{"vip": true}, got["flags"])
	require.Equal(t, map[string]any{"hours_since_order": 1.0, "orders": 2.0, "region": "us"}, got["features"], "of two regions, the later one")
	require.Equal(t, []any{"both", "buyers", "pro"}, got["cohorts"])
	require.Equal(t, map[string]any{"plan": "pro"}, got["traits"])

	r := n.post("/api/persons", `{"ids":["ada","nobody","ada"]}`)
	require.Equal(t, 200, r.status, "%s", r.body)
	persons := r.json(t)["persons"].([]any)
	require.Len(t, persons, 3)
	require.Equal(t, got["cohorts"], persons[0].(map[string]any)["cohorts"])
	require.Nil(t, persons[1])
	for _, body := range []string{`{}`, `{"ids":[]}`, `{"ids":["` + strings.Repeat(`x","`, 1000) + `"]}`, `[]`, `{"id":"ada"}`} {
		require.Equal(t, 400, n.post("/api/persons", body).status, "%.40s", body)
	}

	require.Equal(t, 200, n.do("DELETE", "/api/users/ada", nil).status)
	require.Equal(t, 404, n.do("GET", "/api/persons/ada", nil).status)
}

func TestFeaturesAreCheckedAndKeepTheirHistory(t *testing.T) {
	n := start(t, server.Options{})
	n.buy("ada", "10:00:00", "eu")
	r := n.putFeature("orders", "count of purchases")
	require.Equal(t, 200, r.status)
	require.Contains(t, string(r.body), `did you mean \"purchase\"?`)
	require.Equal(t, 200, n.putFeature("orders", "count of purchase").status)
	require.Equal(t, 200, n.do("PUT", "/api/features/orders", []byte(`{"definition":"count of purchase","description":"All orders"}`)).status)
	saved := n.do("GET", "/api/features/orders", nil).json(t)
	require.Equal(t, "All orders", saved["description"])
	require.Len(t, saved["history"], 1)
	require.Equal(t, "count of purchases", saved["history"].([]any)[0].(map[string]any)["definition"])
	require.NotContains(t, string(n.do("GET", "/api/features", nil).body), "history")

	for definition, message := range map[string]string{
		"count purchase": "expected `of`", "users of purchase": "about one person", `count of purchase where user.plan = "pro"`: "traits", "": "expected",
	} {
		r := n.putFeature("bad", definition)
		require.Equal(t, 400, r.status)
		require.Contains(t, string(r.body), message)
	}
	for _, name := range []string{"Orders", "orders-30d", "1st", strings.Repeat("x", 64)} {
		require.Equal(t, 400, n.putFeature(name, "count of purchase").status, name)
	}
	require.Equal(t, 400, n.do("PUT", "/api/features/x", []byte(`{"definition":"count of purchase","extra":1}`)).status)
	require.Equal(t, 200, n.do("DELETE", "/api/features/orders", nil).status)
	require.Equal(t, 404, n.do("DELETE", "/api/features/orders", nil).status)
	require.Equal(t, 404, n.do("GET", "/api/features/orders", nil).status)
}

func TestAPreviewShowsWhatPersonsWouldHave(t *testing.T) {
	n := start(t, server.Options{})
	for i := range 10 {
		n.buy(fmt.Sprint("user", i), "10:00:00", []string{"eu", "eu", "us"}[i%3])
	}
	preview := func(definition string) map[string]any {
		r := n.post("/api/features/draft/preview", fmt.Sprintf(`{"definition":%q}`, definition))
		require.Equal(t, 200, r.status, "%s", r.body)
		return r.json(t)
	}
	p := preview("last(region) of purchase")
	require.Equal(t, []any{10.0, 10.0, nil}, []any{p["people"], p["withValue"], p["numbers"]})
	require.Equal(t, []any{map[string]any{"value": "eu", "people": 7.0}, map[string]any{"value": "us", "people": 3.0}}, p["values"])
	p = preview("count of purchase")
	require.Equal(t, 1.0, p["numbers"].(map[string]any)["median"])
	require.NotEmpty(t, preview("count of buy")["warnings"])
	require.Equal(t, 400, n.post("/api/features/draft/preview", `{"definition":"count"}`).status)
	require.Equal(t, 404, n.do("GET", "/api/features/draft", nil).status)
}

func TestATrainingSetHasWhatWasKnownAtTheTime(t *testing.T) {
	var c clock
	n := start(t, server.Options{Now: c.now})
	c.set("10:00:05")
	n.buy("ada", "10:00:00", "eu")
	c.set("15:00:00")
	require.Equal(t, 200, n.post("/api/events", `{"eventId":"late","userId":"ada","eventName":"purchase","timestamp":"2026-05-02T11:00:00Z","properties":{"region":"us"}}`).status)
	ask := func(args, body string) reply { return n.do("POST", "/api/training-sets"+args, []byte(body)) }
	labels := "label,userId,time\n1,ada,2026-05-02T12:00:00Z\n0,ada,2026-05-02T16:00:00Z\n0,ada,2026-05-02T10:00:04Z\n1,nobody,2026-05-02\n"
	require.Contains(t, string(ask("", labels).body), "there are no features yet")
	require.Equal(t, 200, n.putFeature("orders", "count of purchase").status)
	require.Equal(t, 200, n.putFeature("region", "last(region) of purchase").status)

	require.Equal(t, "label,userId,time,orders,region\r\n1,ada,2026-05-02T12:00:00Z,1,eu\r\n0,ada,2026-05-02T16:00:00Z,2,us\r\n"+
		"0,ada,2026-05-02T10:00:04Z,0,\r\n1,nobody,2026-05-02T00:00:00Z,0,\r\n", string(ask("", labels).body))
	require.Contains(t, string(ask("?known=happened&features=region", labels).body), "time,region\r\n1,ada,2026-05-02T12:00:00Z,us\r\n")
	require.Equal(t, "PAR1", string(ask("?format=parquet", labels).body[:4]))

	imported := "userId,time\nada,2026-05-02T10:00:02Z\n"
	r := ask("", imported)
	require.Equal(t, 409, r.status)
	require.Contains(t, string(r.body), "100 % of the events")
	require.Equal(t, 200, ask("?known=received", imported).status)

	for body, message := range map[string]string{
		"":                             "the body is empty",
		"user,when\nada,2026-05-02\n":  "needs the columns userId and time",
		"userId,time\nada,yesterday\n": `line 2: \"yesterday\" is not a time`,
		"userId,time\n,2026-05-02\n":   "line 2 has no userId",
		"userId,time\nada\n":           "wrong number of fields",
		"userId,time,orders\n":         "which is the name of a feature",
		"userId,time,a,a\n":            "two columns",
		"userId,time\n\"ada":           "line 2",
	} {
		r := ask("", body)
		require.Equal(t, 400, r.status, body)
		require.Contains(t, string(r.body), message, body)
	}
	require.Equal(t, 404, ask("?features=nothing", labels).status)
	require.Equal(t, 400, ask("?known=maybe", labels).status)
	require.Equal(t, 400, ask("?format=xml", labels).status)
}

func TestOnlyReadersSeeProfilesAndOnlyEditorsDefineFeatures(t *testing.T) {
	n := withKeys(t, server.Options{})
	as := func(key, method, path, body string) int {
		return n.do(method, path, []byte(body), "Authorization", "Bearer "+key).status
	}
	require.Equal(t, http.StatusForbidden, as(writeKey, "GET", "/api/persons/ada", ""))
	require.Equal(t, http.StatusNotFound, as(readKey, "GET", "/api/persons/ada", ""))
	require.Equal(t, http.StatusForbidden, as(readKey, "PUT", "/api/features/orders", `{"definition":"count of purchase"}`))
	require.Equal(t, http.StatusOK, as(adminKey, "PUT", "/api/features/orders", `{"definition":"count of purchase"}`))
	require.Equal(t, http.StatusForbidden, as(writeKey, "POST", "/api/training-sets", "userId,time\n"))
	require.Equal(t, http.StatusOK, as(readKey, "POST", "/api/training-sets", "userId,time\n"))
}
