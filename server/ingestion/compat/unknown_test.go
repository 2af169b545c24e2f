package compat_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"spoor/server"
)

// lockedBuffer is a buffer for a log.
type lockedBuffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.Write(p)
}

func (b *lockedBuffer) text() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.String()
}

func TestPathsOfNewerSDKsAreCountedAndLogged(t *testing.T) {
	var log lockedBuffer
	n := start(t, server.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, map[string]string{"posthog": "/ph"})
	for range 3 {
		require.Equal(t, 404, n.post("/ph/i/v2/events?token=secret", `{}`).status)
		require.Equal(t, 404, n.post("/i/v2/events/ada@example.com/phc_Zx12/12345", `{}`).status)
		require.Equal(t, 404, n.post("/v1/replay", `{}`).status)
		require.Equal(t, 404, n.post("/wp-login.php", `{}`).status)
	}
	metrics := string(n.do("GET", "/metrics", nil).body)
	require.Contains(t, metrics, `spoor_compat_unknown_paths_total{product="posthog"} 6`)
	require.Contains(t, metrics, `spoor_compat_unknown_paths_total{product="segment"} 3`)
	require.Contains(t, metrics, `spoor_compat_unknown_paths_total{product="mixpanel"} 0`)
	text := log.text()
	for _, path := range []string{"path=/ph/i/v2/events", "path=/i/v2/events/*/*/*", "path=/v1/replay"} {
		require.Equal(t, 1, strings.Count(text, path+"\n"), "%s in %s", path, text)
	}
	for _, secret := range []string{"secret", "example.com", "phc_", "12345", "wp-login"} {
		require.NotContains(t, text, secret)
	}
	for i := range 300 { // hostile paths don't fill the log
		n.post("/v1/x"+strings.Repeat("a", i%20)+strings.Repeat("b", i/20), "")
	}
	require.LessOrEqual(t, strings.Count(log.text(), "\n"), 110)
}
