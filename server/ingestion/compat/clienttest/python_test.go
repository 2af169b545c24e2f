package clienttest

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPostHogPythonDeliversEveryEventOnce(t *testing.T) {
	dir, err := filepath.Abs(filepath.Join(nodeDir(), "python-pinned"))
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	if _, err := python.installIn(t.Context(), dir, false); err != nil {
		missing(t, "posthog-python is not tested:", err)
	}
	interpreter := filepath.Join(dir, "bin", "python")
	spoor.start(t)
	script, err := filepath.Abs(filepath.Join("clients", "run.py"))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		prefix  string
		answers []answer
	}{
		"root": {}, "prefix": {prefix: "/posthog"}, "after_503_and_a_lost_response": {answers: []answer{503, lose, pass}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProxy(t, append(c.answers, pass)...)
			event := "python_" + name
			ctx, cancel := context.WithTimeout(t.Context(), clientTime)
			defer cancel()
			cmd := exec.CommandContext(ctx, interpreter, script, "posthog", p.URL+c.prefix, event, "250")
			var out bytes.Buffer
			cmd.Stdout, cmd.Stderr = &out, &out
			require.NoError(t, cmd.Run(), "%s", &out)
			require.Contains(t, out.String(), "done")
			for _, e := range spoor.requireOnce(t, event, 250) {
				require.Equal(t, "user-"+event, e.Person)
			}
			who := spoor.person(t, "user-"+event)
			require.Equal(t, []any{"pro", 3.0}, []any{who.Traits["plan"], who.Traits["seats"]})
			require.Contains(t, who.AnonymousIDs, "old-"+event)
		})
	}
}
