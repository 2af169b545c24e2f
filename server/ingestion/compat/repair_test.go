package compat_test

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// messages are a request of each product with one event that has a time and properties.
var messages = map[string]struct{ path, body string }{
	"segment":   {"/v1/batch", `{"batch":[{"type":"track","event":"x","userId":"u\ud83d","timestamp":%s,"properties":{%s}}]}`},
	"posthog":   {"/posthog/batch", `{"api_key":"k","batch":[{"event":"x","distinct_id":"u\ud83d","timestamp":%s,"properties":{%s}}]}`},
	"amplitude": {"/2/httpapi", `{"api_key":"k","events":[{"event_type":"x","user_id":"u\ud83d","time":%s,"event_properties":{%s}}]}`},
	"mixpanel":  {"/mixpanel/import", `[{"event":"x","properties":{"$user_id":"u\ud83d","time":%s,%s}}]`},
}

func TestOddValuesAreRepairedAsInTheNativeAPI(t *testing.T) {
	for name, m := range messages {
		t.Run(name, func(t *testing.T) {
			n := start(t, server.Options{}, nil)
			r := n.post(m.path, fmt.Sprintf(m.body, `"2026-11-28T10:00:00Z"`, `"a":NaN,"b":"\ud83d","c":1,"c":2,"d":"`+"\t"+`"`))
			require.Equal(t, 200, r.status, "%s", r.body)
			require.Empty(t, r.header.Get("X-Spoor-Rejected"), "%s", r.body)
			stored := string(n.export())
			require.Contains(t, stored, `"userId":"u\\ud83d"`, "different ids stay different")
			require.Contains(t, stored, `"properties":{"a":"NaN","b":"�","c":2,"d":"\t"}`)
			require.Contains(t, stored, `"spoor":{"repaired":["not_a_number","invalid_utf8","control_character","duplicate_key"]}`)
			require.Contains(t, string(n.do("GET", "/metrics", nil).body), `spoor_events_repaired_total{kind="not_a_number"} 1`+"\n")
		})
	}
}

func TestOddTimesAreRepairedAsInTheNativeAPI(t *testing.T) {
	for name, m := range messages {
		t.Run(name, func(t *testing.T) {
			n := start(t, server.Options{}, nil)
			for _, at := range []string{`"٢٠٢٦-١١-٢٨T١٠:٠٠:٠٠Z"`, `"2569-11-28T10:00:00Z"`, `"0000-00-00 00:00:00"`} {
				r := n.post(m.path, fmt.Sprintf(m.body, at, `"a":1`))
				require.Empty(t, r.header.Get("X-Spoor-Rejected"), "%s: %s", at, r.body)
			}
			stored := string(n.export())
			require.Contains(t, stored, `"timestamp":"2026-11-28T10:00:00Z"`)
			require.Contains(t, stored, `"sentTimestamp":"0000-00-00 00:00:00"`)
			for _, at := range []string{`{}`, `true`, `"yesterday"`} {
				r := n.post(m.path, fmt.Sprintf(m.body, at, `"a":1`))
				require.Equal(t, "1", r.header.Get("X-Spoor-Rejected"), "%s: %s", at, r.body)
			}
		})
	}
}

func TestOddValuesFromSnowplowAreRepaired(t *testing.T) {
	n := start(t, server.Options{}, nil)
	packed := base64.RawURLEncoding.EncodeToString([]byte(`{"data":{"schema":"iglu:com.x/seen/jsonschema/1-0-0","data":{"a":"\ud83d"}}}`))
	r := n.post("/com.snowplowanalytics.snowplow/tp2", `{"schema":"x","data":[{"e":"pv","uid":"u","page":"Sale \ud83d"},{"e":"ue","uid":"u","ue_px":"`+packed+`"}]}`)
	require.Equal(t, 200, r.status, "%s", r.body)
	require.Empty(t, r.header.Get("X-Spoor-Rejected"), "%s", r.body)
	stored := string(n.export())
	require.Contains(t, stored, `"title":"Sale �"`)
	require.Contains(t, stored, `"properties":{"a":"�"}`)
	require.Equal(t, 2, strings.Count(stored, `"repaired":["invalid_utf8"]`), stored)
}

func TestAnOddValueDoesNotLoseTheContextOfABatch(t *testing.T) {
	n := start(t, server.Options{}, nil)
	r := n.post("/v1/batch", `{"context":{"app":{"name":"shop"},"n":NaN},"batch":[{"type":"track","event":"x","userId":"u"}]}`)
	require.Equal(t, 200, r.status, "%s", r.body)
	require.Contains(t, string(n.export()), `"app":{"name":"shop"}`)
}
