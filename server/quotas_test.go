package server_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// twoSources returns the headers of an admin and of the write keys of two sources.
func (n *testNode) twoSources() (admin, bad, good []string) {
	key := n.makeKey("", `{"kind":"admin"}`).Key
	header := func(key string) []string { return []string{"Authorization", bearer(key)} }
	return header(key), header(n.makeKey(key, `{"kind":"write","source":"bad"}`).Key), header(n.makeKey(key, `{"kind":"write","source":"good"}`).Key)
}

// manyMembers returns n members of an object, with names from a prefix.
func manyMembers(prefix string, n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf(`"%s%d":%d`, prefix, i, i)
	}
	return strings.Join(list, ",")
}

func TestASourceHasAQuotaOfNewNames(t *testing.T) {
	var passed atomic.Int64
	opts := server.Options{Now: func() time.Time { return now().Add(time.Duration(passed.Load())) }}
	n := start(t, opts)
	admin, bad, good := n.twoSources()
	n.must(200, "PUT", "/api/policy", `{"quotas":{"eventNames":2,"propertyNames":3}}`, admin...)
	send := func(status int, key []string, name, properties string) string {
		t.Helper()
		return n.must(status, "POST", "/api/events", fmt.Sprintf(`{"eventName":%q,"userId":"u","properties":{%s}}`, name, properties), key...)
	}
	send(200, bad, "a", manyMembers("p", 2))
	require.Contains(t, send(400, bad, "b", manyMembers("p", 4)), `\"properties.p2\" is a new property name`)
	send(200, bad, "c", manyMembers("p", 3)) // the rejected event has used nothing
	require.Contains(t, send(400, bad, "d", ""), `"code":"quota_exceeded"`)
	send(200, good, "e", manyMembers("q", 3))
	send(200, bad, "e", manyMembers("q", 3))
	require.Contains(t, n.must(200, "GET", "/api/quality", "", admin...),
		`{"source":"bad","quota":"eventNames","used":2,"limit":2,"rejected":1,"examples":["a","c","d"]}`)
	require.Contains(t, n.must(200, "GET", "/metrics", "", admin...), `spoor_quota_exceeded_total{source="bad",quota="eventNames"} 1`)

	passed.Add(int64(time.Second))
	require.Contains(t, n.must(200, "POST", "/api/dlq/replay", "", admin...), `"refused":2`)
	passed.Add(int64(24 * time.Hour))
	require.Contains(t, n.must(200, "POST", "/api/dlq/replay?reason=quota_exceeded", "", admin...), `"replayed":2`)

	n = startOver(t, n, opts)
	send(200, bad, "f", manyMembers("r", 3))
	send(200, bad, "g", "")
	send(400, bad, "h", "")
	send(200, bad, "a", manyMembers("p", 4)) // known from the store
}

func TestScatteredTimestampsHaveAQuotaButImportsPass(t *testing.T) {
	n := start(t, server.Options{})
	n.put("/api/policy", `{"quotas":{"eventDays":3}}`)
	overDays := func(name string, perDay int) string {
		var lines strings.Builder
		for i := range 10 * perDay {
			fmt.Fprintf(&lines, `{"eventName":%q,"userId":"u","timestamp":"2020-01-%02dT10:00:00Z"}`+"\n", name, 1+i/perDay)
		}
		return lines.String()
	}
	require.Equal(t, 320, n.batch(overDays("imported", 32)).Accepted)
	require.Equal(t, 2, n.batch(overDays("scattered", 1)).Accepted)
	require.Equal(t, 10, n.batch(overDays("imported", 1)).Accepted)
	require.Equal(t, 1, n.batch(`{"eventName":"scattered","userId":"u"}`).Accepted)
}

func TestOneSourceCannotUseUpTheNamesOfTraits(t *testing.T) {
	n := start(t, server.Options{})
	admin, bad, good := n.twoSources()
	identify := func(key []string, user, traits string) string {
		return n.must(200, "POST", "/api/identify", fmt.Sprintf(`{"userId":%q,"traits":{%s}}`, user, traits), key...)
	}
	identify(bad, "x", manyMembers("junk_x", 1000))
	identify(bad, "y", manyMembers("junk_y", 1000))
	require.Contains(t, identify(bad, "z", `"more":1`), "raise quotas.traitNames")
	claimsSource := `[{"type":"identify","userId":"z","source":"good","traits":{"more":1}}]`
	require.Contains(t, n.must(200, "POST", "/api/events/batch", claimsSource, bad...), "quota_exceeded")
	require.Contains(t, n.must(200, "GET", "/api/quality", "", admin...), `"quota":"traitNames","used":2000,"limit":2000,"rejected":2`)
	identify(good, "ann", `"plan":"pro","$experiment/f":"off"`)
	require.Contains(t, n.must(200, "GET", "/api/users/ann", "", admin...), `{"plan":"pro"}`)

	n.must(200, "PUT", "/api/flags/f", `{"rules":[{"experiment":"f","split":[{"variant":"on","percent":100},{"variant":"off","percent":0}]}]}`, admin...)
	n.must(200, "PUT", "/api/policy", `{"quotas":{"eventNames":1}}`, admin...)
	n.must(200, "POST", "/api/events", `{"eventName":"last","userId":"x"}`, bad...)
	require.Contains(t, n.must(200, "POST", "/ofrep/v1/evaluate/flags/f", `{"context":{"targetingKey":"x"}}`, bad...), `"variant":"on"`)
	require.Contains(t, n.must(200, "POST", "/api/query", "events of any last 7d", admin...), `"variant":"on"`)

	n.must(400, "DELETE", "/api/traits", "", admin...)
	n.must(403, "DELETE", "/api/traits?source=good", "", bad...)
	require.Contains(t, n.must(200, "DELETE", "/api/traits?source=bad&dry_run=1", "", admin...), `"names":2000`)
	require.Contains(t, n.must(200, "DELETE", "/api/traits?source=bad&prefix=junk_x", "", admin...), `"names":1000`)
	require.NotContains(t, identify(bad, "z", `"more":1`), "warnings")
}

func TestRarePropertiesStayQueryable(t *testing.T) {
	n := start(t, server.Options{})
	var lines strings.Builder
	for i := range 20 {
		fmt.Fprintf(&lines, `{"eventId":"e%d","eventName":"wide","userId":"u%[1]d","properties":{%s,"z":"text %[1]d"}}`+"\n", i, manyMembers(fmt.Sprintf("p%d_", i), 500))
	}
	require.Equal(t, 20, n.batch(lines.String()).Accepted)
	inMemory := n.stored("wide")
	for range 2 {
		require.Contains(t, n.must(200, "POST", "/api/query", `users of wide where p9_499 > 400 and z = "text 9" last 7d`), `"u9"`)
		require.Contains(t, n.must(200, "POST", "/api/query", "top z of wide where p9_7 = 7 last 7d"), `"text 9"`)
		require.Contains(t, n.must(200, "POST", "/api/sql", "select properties from events where user_id = 'u9'"), `p9_99\":99,\"z\":\"text 9`)
		require.NoError(t, n.log.db.Compact(t.Context()))
		require.Equal(t, inMemory, n.stored("wide"))
	}
	require.Len(t, inMemory[9]["properties"], 501)
}
