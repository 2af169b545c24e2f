package engines

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// syncWarehouse parses the statements of the guide in each dialect, runs the common ones in DuckDB, and prints how many rows they
// deleted and inserted.
const syncWarehouse = `import json, re, sys, duckdb, sqlglot
guide, files, database = json.load(sys.stdin)
blocks = dict(re.findall(r"sql\n-- ([\w ]+)\n(.*?)\n\x60\x60\x60", guide, re.S))
sync = blocks.pop("All of them")
assert len(blocks) == 4, list(blocks)
for name, setup in blocks.items():
    for statement in sqlglot.parse(setup + sync, read=name.lower()):
        assert not isinstance(statement, sqlglot.exp.Command), (name, statement)
c = duckdb.connect(database)
c.execute(f"CREATE SCHEMA IF NOT EXISTS spoor; CREATE OR REPLACE VIEW spoor.staged AS SELECT filename AS file_name, json FROM read_ndjson_objects('{files}', filename = true)")
c.execute("CREATE TABLE IF NOT EXISTS spoor.events AS SELECT * FROM spoor.staged LIMIT 0")
print(*[c.execute(s).fetchone()[0] for s in sync.split(";") if s.strip()])`

func TestTheStatementsForWarehousesLoadWhatHasChanged(t *testing.T) {
	guide, err := os.ReadFile("../../docs/guides/export.md")
	require.NoError(t, err)
	w := world{dir: t.TempDir(), binary: spoor.binary}
	w.raw = filepath.Join(w.dir, "raw")
	sync := func(events int, change func()) string {
		stop, err := w.serve()
		require.NoError(t, err)
		change()
		stop()
		stop, err = w.serve() // a start applies deletions at once
		require.NoError(t, err)
		defer stop()
		require.Eventually(t, func() bool {
			b, _ := get(w.url + "/api/exports/warehouse")
			return strings.Contains(string(b), fmt.Sprintf(`"events":%d`, events))
		}, 2*time.Minute, 100*time.Millisecond)
		return string(python(t, "sqlglot", syncWarehouse, []string{string(guide), w.raw + "/exports/warehouse/*/*", w.dir + "/warehouse.db"}))
	}
	require.Equal(t, "0 3\n", sync(3, func() {
		for user, day := range map[string]int{"ada": 1, "bob": 1, "cyd": 2} {
			w.send(t, "POST", "/api/events", fmt.Sprintf(`{"eventName":"view","userId":%q,"timestamp":"2026-05-0%dT10:00:00Z"}`, user, day))
		}
		w.send(t, "POST", "/api/exports", `{"name":"warehouse","format":"ndjson","from":"2026-05-01","to":"2026-05-03"}`)
	}))
	require.Equal(t, "2 1\n", sync(2, func() { w.send(t, "POST", "/api/erasures", `{"kind":"person","user":"ada"}`) }))
}
