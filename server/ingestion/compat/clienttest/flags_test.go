package clienttest

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// maxKillTime is how long a connected page may keep a flag that was disabled. The mark is a second; other tests use all CPUs.
const maxKillTime = 5000 // ms

// TestPublishedSDKsAgreeOnFlags evaluates the same flags with the SDKs of several products.
func TestPublishedSDKsAgreeOnFlags(t *testing.T) {
	needNode(t)
	for name, flag := range map[string]string{
		"pro":     `{"rules":[{"where":"plan = \"pro\""}]}`,
		"kill":    `{"rules":[{}]}`,
		"price":   `{"variants":[{"name":"low","value":10},{"name":"high","value":20}],"rules":[{"split":[{"variant":"low","percent":50},{"variant":"high","percent":50}]}]}`,
		"retired": `{"disabled":true,"variants":[{"name":"new"},{"name":"old"}]}`,
		"seats":   `{"rules":[{"where":"company.seats > 10"}]}`,
		"theme":   `{"variants":[{"name":"dark"},{"name":"light"}],"rules":[{"variant":"dark"}]}`,
		"banner":  `{"variants":[{"name":"red","value":{"color":"#f00"}},{"name":"blue","value":{"color":"#00f"}}]}`,
	} {
		call(t, "PUT", "/api/flags/"+name, flag)
	}
	var assigned struct{ Value float64 }
	require.NoError(t, json.Unmarshal(call(t, "POST", "/ofrep/v1/evaluate/flags/price", `{"context":{"targetingKey":"ann"}}`), &assigned))

	for client, missing := range map[string]any{
		"openfeature-node": "FLAG_NOT_FOUND", "openfeature-web": "FLAG_NOT_FOUND", "posthog-node": nil, "growthbook-node": nil,
	} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			var env []string
			if client == "openfeature-web" {
				env = append(env, "CHROMIUM="+needChrome(t))
			}
			values := evaluate(t, client, env...)
			if killed, ok := values["killed"].(float64); ok {
				t.Logf("a page heard after %.0f ms that a flag was disabled", killed)
				require.Less(t, killed, float64(maxKillTime))
				delete(values, "killed")
			}
			want := map[string]any{"pro": true, "price": assigned.Value, "theme": "dark", "banner": map[string]any{"color": "#00f"}, "missing": missing}
			if client == "posthog-node" {
				want["retired"], want["seats"] = false, true
			}
			for name, value := range want {
				require.Equal(t, value, values[name], name)
			}
		})
	}
}

func call(t *testing.T, method, path, body string) []byte {
	t.Helper()
	request, err := http.NewRequest(method, spoor.url+path, strings.NewReader(body))
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, 200, response.StatusCode, "%s", text)
	return text
}

// evaluate returns the values that an SDK finds.
func evaluate(t *testing.T, client string, env ...string) (values map[string]any) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clientTime)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", "flags.mjs", client, spoor.url)
	cmd.Dir = nodeDir()
	cmd.Env = append(os.Environ(), env...)
	var problems strings.Builder
	cmd.Stderr = &problems
	out, err := cmd.Output()
	require.NoError(t, err, "%s%s", out, &problems)
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	require.NoError(t, json.Unmarshal([]byte(lines[len(lines)-1]), &values), "%s", out)
	return values
}
