package clienttest

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The example runs as its README says: it learns from the demo, and writes traits that a cohort and a flag use.
func TestTheChurnExampleWritesWhatItPredicts(t *testing.T) {
	example := filepath.Join("..", "..", "..", "..", "examples", "churn")
	dir, err := filepath.Abs(filepath.Join(nodeDir(), "python-churn"))
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	interpreter := filepath.Join(dir, "bin", "python")
	packages := filepath.Join(example, "requirements.txt")
	for _, install := range [][]string{{"python3", "-m", "venv", dir}, {interpreter, "-m", "pip", "install", "--quiet", "-r", packages}} {
		if out, err := exec.Command(install[0], install[1:]...).CombinedOutput(); err != nil {
			missing(t, "the example is not tested:", err, string(out))
		}
	}
	s := &server{dir: t.TempDir()}
	s.start(t)
	defer s.stop()
	ctx, cancel := context.WithTimeout(t.Context(), 2*clientTime)
	defer cancel()
	run := func(name string, args ...string) string {
		cmd := exec.CommandContext(ctx, name, args...)
		cmd.Env = append(os.Environ(), "SPOOR_SERVER="+s.url)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	run(filepath.Join(s.dir, "spoor"), "demo", "--events", "100000")
	out := run(interpreter, filepath.Join(example, "churn.py"))
	require.Regexp(t, `the AUC is 0\.[6-9]`, out, "better than guessing")
	require.Regexp(t, `cohorts \[\], win-back False\n`, out)
	require.Regexp(t, `cohorts \['likely to leave'\], win-back True\n`, out)
}
