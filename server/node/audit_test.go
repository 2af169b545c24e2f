package node_test

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	enginelog "spoor/engine/audit"
	"spoor/server/core/audit"
)

func TestEachProjectHasItsOwnAuditLog(t *testing.T) {
	dir := t.TempDir()
	cfg := config(t, filepath.Join(dir, "data"))
	cfg.HTTP.Audit = &audit.Options{File: filepath.Join(dir, "audit.jsonl")}
	run(t, cfg, func(url string) {
		anybody := client{t, url, http.Header{}}
		require.Equal(t, 200, anybody.status("PUT", "/api/projects/staging", `{"title":"Staging"}`))
		require.Equal(t, 200, anybody.status("PUT", "/p/staging/api/boards/trial", `{"title":"Trial","tiles":[]}`))
		_, production, _ := anybody.do("GET", "/api/audit", "")
		require.Contains(t, production, "project.save")
		require.NotContains(t, production, "trial")
		_, staging, _ := anybody.do("GET", "/p/staging/api/audit", "")
		require.Contains(t, staging, "trial")
		require.NotContains(t, staging, "project.save")

		// Only nodes can send records.
		forged := string(enginelog.AppendEntry(nil, 0, []enginelog.Record{{JSON: []byte(`{"action":"forged"}`)}}))
		require.Equal(t, 403, anybody.status("POST", "/p/staging/audit/records", forged))
		require.Equal(t, 404, anybody.status("POST", "/audit/records", forged))
		_, staging, _ = anybody.do("GET", "/p/staging/api/audit", "")
		require.NotContains(t, staging, "forged")

		for _, name := range []string{"audit.jsonl", "audit.staging.jsonl"} {
			require.Eventually(t, func() bool {
				f, err := os.Open(filepath.Join(dir, name))
				if err != nil {
					return false
				}
				defer f.Close()
				v := new(enginelog.Verifier)
				return v.Read(f) == nil && v.Records >= 2 && len(v.Gaps) == 0
			}, 20*time.Second, 10*time.Millisecond, name)
		}
	})
}
