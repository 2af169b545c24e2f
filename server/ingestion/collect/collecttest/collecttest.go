// Package collecttest has traffic of SDKs, and compares what servers know about it. Only tests import it.
package collecttest

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Request is one that an SDK sends.
type Request struct {
	Path, Body string
	Device     int // that sends it
}

// Traffic is what a few people send who share devices, in order. A device or a person can have several products' SDKs.
func Traffic(random *rand.Rand, length int) (requests []Request) {
	const span = 2 * time.Hour
	began := time.Now().Add(-span)
	add := func(device int, path, body string) { requests = append(requests, Request{path, body, device}) }
	for i := range length {
		user, device := random.IntN(12), random.IntN(20)
		at := began.Add(time.Duration(i) * span / time.Duration(length)).UTC().Format(time.RFC3339Nano)
		name := []string{"view", "cart", "buy"}[random.IntN(3)]
		event := fmt.Sprintf(`{"eventId":"e%d","eventName":%q,"anonymousId":"d%d","timestamp":%q,"properties":{"price":%d,"tags":["a",{"b":1.50}],"to":{"city":"Köln"}},"context":{"ip":"203.0.113.%d"}}`,
			i, name, device, at, i, i%250)
		identified := strings.Replace(event, `"anonymousId"`, fmt.Sprintf(`"userId":"u%d","anonymousId"`, user), 1)
		identify := fmt.Sprintf(`{"type":"identify","userId":"u%d","anonymousId":"d%d","timestamp":%q,"traits":{"plan":"p%d","address":{"zip":%d}}}`, user, device, at, i, i)
		once := fmt.Sprintf(`{"type":"identify","userId":"u%d","timestamp":%q,"once":true,"traits":{"first":%d}}`, user, at, i)
		switch random.IntN(8) {
		case 0:
			add(device, "/api/identify", identify)
		case 1:
			add(device, "/api/alias", fmt.Sprintf(`{"userId":"u%d","previousId":"d%d"}`, user, device))
		case 2:
			add(device, "/api/events/batch", event+"\n"+identify+"\n"+once+"\n"+strings.Replace(identified, `"e`, `"f`, 1))
		case 3:
			add(device, "/segment/v1/batch", fmt.Sprintf(
				`{"batch":[{"type":"track","event":%q,"userId":"u%d","anonymousId":"d%d","messageId":"s%d","timestamp":%q},{"type":"group","groupId":"g%d","userId":"u%d","messageId":"t%d","timestamp":%q,"traits":{"size":%d}}]}`,
				name, user, device, i, at, i%3, user, i, at, i))
		case 4:
			add(device, "/posthog/batch", fmt.Sprintf(
				`{"api_key":"x","batch":[{"event":%q,"distinct_id":"u%d","uuid":"01a29825-7677-761a-8ae8-%012d","timestamp":%q,"properties":{"$set_once":{"first_seen":%d},"$set":{"color":"c%d"}}}]}`,
				name, user, i, at, i, i))
		case 5:
			add(device, "/api/events", identified)
		default:
			add(device, "/api/events", event)
		}
	}
	return requests
}

// RequireSameKnowledge waits until the server at url knows the same about this traffic as the one at reference.
func RequireSameKnowledge(t testing.TB, reference, url string, wait time.Duration) {
	t.Helper()
	var want, got map[string]any
	for deadline := time.Now().Add(wait); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		want = knowledge(t, reference) // again each time, because the points of a trend move on with the hour
		got = knowledge(t, url)
		if reflect.DeepEqual(want, got) {
			return
		}
	}
	for _, name := range slices.Sorted(maps.Keys(want)) {
		require.Equal(t, want[name], got[name], "%s at %s", name, url)
	}
}

// knowledge returns what a server knows about this traffic: the results of some queries, and all people.
func knowledge(t testing.TB, url string) map[string]any {
	all := map[string]any{}
	for _, query := range []string{
		"funnel view -> cart -> buy within 1h last 1d", "funnel view -> buy within 30m last 1d by price", "top eventName of any last 1d",
		"trend sum(price) of any last 1d every 1h", "sessions last 1d", "top to.city of any last 1d",
	} {
		var result map[string]any
		require.NoError(t, json.Unmarshal(ask(t, "POST", url+"/api/query", query), &result))
		for _, passing := range []string{"as_of", "query", "from", "to", "stats"} {
			delete(result, passing)
		}
		all[query] = result
	}
	for i := range 20 {
		for _, id := range []string{fmt.Sprintf("u%d", i), fmt.Sprintf("d%d", i)} {
			var person map[string]any
			require.NoError(t, json.Unmarshal(ask(t, "GET", url+"/api/users/"+id, ""), &person))
			if devices, ok := person["anonymousIds"].([]any); ok { // in the order of the links, which differs between partitions
				slices.SortFunc(devices, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
			}
			all[id] = person
		}
	}
	return all
}

func ask(t testing.TB, method, url, body string) []byte {
	t.Helper()
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return text
}
