package compat_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// personal has every kind of message of each vendor that carries data of a person. %s is the member with
// the consent, where the vendor has one.
var personal = []struct{ name, path, body string }{
	{"segment", "/v1/batch", `{"batch":[
		{"type":"track","event":"x","userId":"ann","anonymousId":"device","properties":{"email":"ann@a.de"}%[1]s},
		{"type":"identify","userId":"ann","anonymousId":"device","traits":{"email":"ann@a.de"}%[1]s},
		{"type":"alias","userId":"ann","previousId":"earlier"%[1]s},
		{"type":"group","userId":"ann","groupId":"acme","traits":{"name":"Acme"}%[1]s},
		{"type":"merge","mergeProperties":[{"type":"userId","value":"ann"},{"type":"anonymousId","value":"other"}]%[1]s}]}`},
	{"posthog", "/batch", `{"api_key":"k","batch":[
		{"event":"x","distinct_id":"ann","properties":{"$set":{"email":"ann@a.de"},"$set_once":{"first":"ann@a.de"}}},
		{"event":"$identify","distinct_id":"ann","properties":{"$anon_distinct_id":"device"},"$set":{"email":"ann@a.de"}},
		{"event":"$create_alias","distinct_id":"ann","properties":{"alias":"earlier"}},
		{"event":"$set","distinct_id":"ann","properties":{"$set":{"email":"ann@a.de"}}}]}`},
	{"amplitude", "/2/httpapi", `{"api_key":"k","events":[
		{"event_type":"x","user_id":"ann","device_id":"device","user_properties":{"email":"ann@a.de"}},
		{"event_type":"$identify","user_id":"ann","device_id":"device","user_properties":{"$set":{"email":"ann@a.de"},"$setOnce":{"b":1}}}]}`},
	{"mixpanel", "/track", `[{"event":"x","properties":{"token":"k","$user_id":"ann","$device_id":"device"}},
		{"event":"$identify","properties":{"$identified_id":"ann","$anon_id":"device"}},
		{"event":"$create_alias","properties":{"distinct_id":"ann","alias":"earlier"}}]`},
	{"engage", "/mixpanel/engage", `[{"$token":"k","$distinct_id":"ann","$set":{"email":"ann@a.de"},"$set_once":{"b":1}}]`},
}

func TestNothingOfAPersonWithoutConsentIsStored(t *testing.T) {
	denials := map[string]string{
		"rudderstack": `,"context":{"consentManagement":{"deniedConsentIds":["ads","analytics"],"allowedConsentIds":[]}}`,
		"segment":     `,"context":{"consent":{"categoryPreferences":{"analytics":false}}}`,
		"spoor":       `,"context":{"consent":{"analytics":false}}`,
	}
	for _, p := range personal {
		for name, denial := range denials {
			inRequest := strings.Contains(p.body, "%[1]s")
			if !inRequest && name != "spoor" {
				continue
			}
			t.Run(p.name+"/"+name, func(t *testing.T) {
				n := start(t, server.Options{}, nil)
				require.Equal(t, 200, n.do("PUT", "/api/policy", []byte(`{"consent":{"default":"analytics","unknown":"allow"}}`)).status)
				body := p.body
				if inRequest {
					body = fmt.Sprintf(body, denial)
				} else {
					require.Equal(t, 200, n.do("PUT", "/api/users/ann/consent", []byte(`{"purposes":{"analytics":false}}`)).status)
				}
				before := string(n.do("GET", "/api/users/ann", nil).body)
				require.Equal(t, 200, n.post(p.path, body).status)
				require.Empty(t, n.export())
				require.Equal(t, before, string(n.do("GET", "/api/users/ann", nil).body))
				for _, id := range []string{"device", "earlier", "other"} {
					require.Equal(t, 404, n.do("GET", "/api/users/"+id, nil).status, id)
				}
				require.NotContains(t, string(n.do("GET", "/metrics", nil).body), "\nspoor_consent_dropped_total 0\n")
			})
		}
	}
}

func TestConsentInARequestCountsForAllThatItCarries(t *testing.T) {
	for name, consent := range map[string]string{
		"rudderstack": `"consentManagement":{"allowedConsentIds":["analytics"],"deniedConsentIds":["ads"]}`,
		"segment":     `"consent":{"categoryPreferences":{"analytics":true}}`,
	} {
		t.Run(name, func(t *testing.T) {
			n := start(t, server.Options{}, nil)
			require.Equal(t, 200, n.do("PUT", "/api/policy", []byte(`{"consent":{"default":"analytics"}}`)).status)
			r := n.post("/v1/batch", `{"context":{`+consent+`},"batch":[{"type":"track","event":"x","userId":"ann"},
				{"type":"identify","userId":"ann","anonymousId":"device","traits":{"email":"ann@a.de"}}]}`)
			require.Equal(t, 200, r.status)
			require.Empty(t, r.header.Get("X-Spoor-Rejected"))
			require.Equal(t, 1, strings.Count(string(n.export()), "\n"))
			require.Contains(t, string(n.do("GET", "/api/users/device", nil).body), `"traits":{"email":"ann@a.de"}`)
			r = n.post("/v1/identify", `{"userId":"bob","traits":{"email":"bob@a.de"}}`)
			require.Equal(t, 200, r.status, "a missing consent is not an error of the client")
			require.Equal(t, "1", r.header.Get("X-Spoor-Rejected"))
			require.Equal(t, 404, n.do("GET", "/api/users/bob", nil).status)
		})
	}
}

func TestTraitsOfAnEventNeedItsConsent(t *testing.T) {
	n := start(t, server.Options{}, nil)
	require.Equal(t, 200, n.do("PUT", "/api/policy", []byte(`{"consent":{"events":{"ad":"ads"},"properties":{"user.email":"mail"}}}`)).status)
	r := n.post("/batch", `{"api_key":"k","batch":[{"event":"ad","distinct_id":"ann","$set":{"seen":1}},
		{"event":"x","distinct_id":"ann","$set":{"plan":"pro","email":"ann@a.de"}}]}`)
	require.Equal(t, "1", r.header.Get("X-Spoor-Rejected"))
	require.Contains(t, string(n.do("GET", "/api/users/ann", nil).body), `"traits":{"plan":"pro"}`)
}

func TestNoProtocolLinksADeviceThatDeniedConsent(t *testing.T) {
	for _, call := range [][2]string{
		{"/v1/alias", `{"userId":"ann-1","previousId":"phone"}`},
		{"/v1/identify", `{"userId":"ann-1","anonymousId":"phone"}`},
		{"/v1/track", `{"event":"view","userId":"ann-1","anonymousId":"phone"}`},
		{"/batch/", `{"api_key":"k","batch":[{"event":"$identify","distinct_id":"ann-1","properties":{"$anon_distinct_id":"phone"}}]}`},
		{"/batch/", `{"api_key":"k","batch":[{"event":"$create_alias","distinct_id":"ann-1","properties":{"alias":"phone"}}]}`},
		{"/2/httpapi", `{"api_key":"k","events":[{"event_type":"view","user_id":"ann-1","device_id":"phone"}]}`},
		{"/track", `[{"event":"view","properties":{"token":"k","distinct_id":"ann-1","$user_id":"ann-1","$device_id":"phone"}}]`},
		{"/com.snowplowanalytics.snowplow/tp2", `{"schema":"iglu:com.snowplowanalytics.snowplow/payload_data/jsonschema/1-0-4",
			"data":[{"e":"pv","p":"web","tv":"js","uid":"ann-1","duid":"phone"}]}`},
	} {
		for _, action := range []string{"drop", "strip"} {
			n := start(t, server.Options{}, nil)
			put := func(path, body string) { require.Equal(t, 200, n.do("PUT", path, []byte(body)).status) }
			put("/api/policy", `{"consent":{"default":"analytics","action":"`+action+`"}}`)
			put("/api/users/ann-1/consent", `{"purposes":{"analytics":true}}`)
			for _, granted := range []bool{false, true} {
				put("/api/users/phone/consent?id=anonymous", `{"purposes":{"analytics":`+strconv.FormatBool(granted)+`}}`)
				require.Equal(t, 200, n.post(call[0], call[1]).status, call)
				user := string(n.do("GET", "/api/users/ann-1", nil).body)
				require.Equal(t, granted, strings.Contains(user, "phone"), "%s, %s: %s", action, call, user)
				require.Contains(t, user, `"analytics":true`)
			}
		}
	}
}
