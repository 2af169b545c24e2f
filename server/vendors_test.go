package server_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
	"spoor/server/ingestion/compat"
	"spoor/server/ingestion/compat/amplitude"
	"spoor/server/ingestion/compat/mixpanel"
	"spoor/server/ingestion/compat/posthog"
	"spoor/server/ingestion/compat/segment"
	"spoor/server/ingestion/compat/snowplow"
)

func startWithVendors(t *testing.T, o server.Options) *testNode {
	t.Helper()
	o.Compat, _ = compat.Mount(nil, segment.Segment{}, posthog.PostHog{}, snowplow.Snowplow{}, amplitude.Amplitude{}, mixpanel.Mixpanel{})
	return start(t, o)
}

func TestTimesThatWereNeverSetBecomeTheTimeOfArrival(t *testing.T) {
	n := startWithVendors(t, server.Options{})
	count := func(where string) string {
		r := n.post("/api/sql", "SELECT count(*) FROM events WHERE "+where)
		require.Equal(t, 200, r.status, "%s", r.body)
		return fmt.Sprint(r.json(t)["rows"])
	}
	sent := 0
	for path, body := range map[string]string{
		"/api/events":          `{"eventName":"x","userId":"u","timestamp":%s}`,
		"/segment/v1/track":    `{"event":"x","userId":"u","timestamp":%[1]s,"sentAt":%[1]s}`,
		"/posthog/e/":          `{"event":"x","distinct_id":"u","timestamp":%s}`,
		"/amplitude/2/httpapi": `{"events":[{"event_type":"x","user_id":"u","time":%s}]}`,
		"/mixpanel/track":      `{"event":"x","properties":{"distinct_id":"u","time":%s}}`,
		"/snowplow/com.a/tp2":  `{"data":[{"e":"pv","uid":"u","dtm":%s}]}`,
	} {
		for _, zero := range []string{
			`0`, `-1`, `"0"`, `"-1"`, `0.0`, `-1000`, `"1970-01-01T00:00:00Z"`, `"1969-12-31T23:59:59.999Z"`, `"1970-01-01T00:00:00+01:00"`,
			`"1970-01-01 00:00:00"`, `"1970-01-01"`, `"Thu, 01 Jan 1970 00:00:00 GMT"`, `"0001-01-01T00:00:00Z"`, `-62135596800`, `-62135596800000`,
		} {
			r := n.post(path, fmt.Sprintf(body, zero))
			require.Equal(t, 200, r.status, "%s %s: %s", path, zero, r.body)
			sent++
		}
		for _, small := range []string{`45000`, `5000000`, `"-5000000"`} {
			n.post(path, fmt.Sprintf(body, small))
		}
	}
	require.Equal(t, fmt.Sprintf("[[%d]]", sent), count("true"), "other small numbers are rejected")
	require.Equal(t, fmt.Sprintf("[[%d]]", sent), count("timestamp > '2026-01-01' AND context LIKE '%bad_timestamp%'"))

	n.post("/api/identify", `{"userId":"u","traits":{"plan":"free"},"timestamp":"2026-01-01T00:00:00Z"}`)
	n.post("/api/identify", `{"userId":"u","traits":{"plan":"pro"},"timestamp":0}`)
	require.Contains(t, string(n.do("GET", "/api/persons/u", nil).body), `"plan":"pro"`)
}

func TestTrustedProxiesNameTheClientInForwarded(t *testing.T) {
	trusted := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("10.0.0.0/8")}
	const usual, standard, proxy = "X-Forwarded-For", "Forwarded", "127.0.0.1"
	type request struct {
		want    string
		headers []string
	}
	forged := []string{usual, "192.0.2.1", standard, "for=192.0.2.2"}
	for header, requests := range map[string][]request{
		"": {
			{"192.0.2.1", []string{standard, "for=192.0.2.1"}},
			{"192.0.2.1", []string{standard, `proto=https; For="192.0.2.1:4711";by=10.0.0.1`}},
			{"192.0.2.1", []string{standard, `for="192.0.2.1:_port"`}},
			{"2001:db8::1", []string{standard, `for="[2001:db8::1]:443"`}},
			{"2001:db8::1", []string{standard, `for="[2001:db8::1]"`}},
			{"192.0.2.1", []string{standard, "for=203.0.113.9, for=192.0.2.1, for=10.1.2.3"}},
			{"192.0.2.1", []string{standard, "for=203.0.113.9", standard, "for=192.0.2.1", standard, "for=10.1.2.3"}},
			{"192.0.2.1", []string{standard, `for=203.0.113.9;x=", for=192.0.2.1`}},
			{"192.0.2.1", []string{standard, `for=192.0.2.1;host="a\",for=203.0.113.9;b"`}},
			{"10.1.2.3", []string{standard, "for=203.0.113.9, for=_hidden, for=10.1.2.3"}},
			{proxy, []string{standard, "for=203.0.113.9, for=unknown"}},
			{proxy, []string{standard, "for=203.0.113.9, proto=https"}},
			{"192.0.2.1", []string{usual, "192.0.2.1", standard, "for=192.0.2.1"}},
			{"192.0.2.1", []string{usual, "192.0.2.1", standard, "proto=https"}},
			{"192.0.2.1", []string{usual, "192.0.2.1", standard, "junk"}},
			{proxy, forged},
		},
		"x-forwarded-for": {{"192.0.2.1", forged}, {proxy, forged[2:]}},
		"forwarded":       {{"192.0.2.2", forged}, {proxy, forged[:2]}},
	} {
		n := start(t, server.Options{TrustedProxies: trusted, ProxyHeader: header})
		for _, r := range requests {
			require.Contains(t, string(n.do("GET", "/api/admin/doctor", nil, r.headers...).body), "yours is "+r.want+`"`, "%s %q", header, r.headers)
		}
	}

	settings := func(o server.Options, headers ...string) string {
		n := startWithVendors(t, o)
		n.makeKey("", `{"kind":"admin","name":"ops"}`)
		headers = append(headers, standard, `for=192.0.2.1;proto=HTTPS;host="events.example:8443"`)
		return string(n.do("GET", "/v1/projects/k/settings", nil, headers...).body)
	}
	require.Contains(t, settings(server.Options{TrustedProxies: trusted}), `"apiHost":"events.example:8443/v1","protocol":"https"`)
	require.NotContains(t, settings(server.Options{}), "events.example")
	require.NotContains(t, settings(server.Options{TrustedProxies: trusted}, usual, "192.0.2.1"), "events.example", "the client may have written it")

	open := start(t, server.Options{TrustedProxies: trusted})
	require.Equal(t, 200, open.do("GET", "/api/flags", nil, standard, "host=other.example").status, "without keys, only Host counts")
}

func TestADisabledFlagIsOffForPostHog(t *testing.T) {
	n := startWithVendors(t, server.Options{})
	n.putFlag("theme", `{"disabled":true,"variants":[{"name":"dark","value":{"a":1}},{"name":"light","value":{"a":2}}],"rules":[{"variant":"dark"}]}`)
	for _, path := range []string{"/flags/?v=2", "/decide/?v=3"} {
		body := string(n.post(path, `{"distinct_id":"u"}`).body)
		require.Contains(t, body, `"theme":{"key":"theme","enabled":false,"reason"`)
		require.Contains(t, body, `"featureFlags":{"theme":false},"featureFlagPayloads":{}`)
	}
	require.Contains(t, string(n.do("GET", "/flags/definitions", nil).body), `"rollout_percentage":0}]},"ensure_experience_continuity":false`)
}

func TestFlagsUnderstandWhatSDKsSend(t *testing.T) {
	n := startWithVendors(t, server.Options{})
	n.post("/api/identify", `{"userId":"123","traits":{"plan":"pro"}}`)
	n.post("/api/identify", `{"userId":"9007199254740993","traits":{"plan":"pro"}}`)
	const company = `"distinct_id":"u","groups":{"company":7},"group_properties":{"company":{"plan":"pro","seats":20}}`
	for _, c := range []struct {
		where, request string
		want           bool
	}{
		{`plan = "pro"`, `"distinct_id":123`, true},
		{`plan = "pro"`, `"distinct_id":9007199254740993`, true},
		{`plan = "pro"`, `"distinct_id":9007199254740992`, false},
		{`plan = "pro"`, `"distinct_id":123,"groups":[],"person_properties":[],"group_properties":[],"flag_keys_to_evaluate":[]`, true},
		{`plan = "pro"`, `"distinct_id":"123","groups":null,"person_properties":null,"$device_id":null,"$anon_distinct_id":5`, true},
		{`company.plan = "pro" and company.seats > 10 and company = "7"`, company, true},
		{`distinct_id = "u"`, company, true},
		{`company.plan = "free"`, company, false},
		{`plan = "pro"`, company, false},
		{`company.plan missing`, `"distinct_id":"u","groups":{"company":7},"group_properties":{"company":[]}`, true},
	} {
		n.putFlag("f", fmt.Sprintf(`{"rules":[{"where":%q}]}`, c.where))
		require.Contains(t, string(n.post("/flags/?v=2", "{"+c.request+"}").body), fmt.Sprintf(`"featureFlags":{"f":%t}`, c.want), c)
	}
	require.Equal(t, 400, n.post("/flags/", `{"distinct_id":`).status)

	n.putFlag("f", `{"rules":[{"where":"plan = \"pro\""}]}`)
	require.Contains(t, string(n.post("/growthbook/api/eval/k", `{"attributes":{"id":123}}`).body), `"defaultValue":true`)
	require.True(t, strings.HasPrefix(n.evaluate("f", `{"userId":123}`), "on"))
}
