package engines

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// readers define read(table), which returns an Iceberg table of the archive in Arrow's format.
var readers = map[string]string{
	"pyiceberg": `from pyiceberg.catalog import load_catalog
read = lambda table: load_catalog("spoor", uri=url + "/iceberg").load_table("spoor." + table).scan().to_arrow()`,
	"duckdb": `import duckdb
read = lambda table: duckdb.sql(f"FROM iceberg_scan('{archive}/{table}')").to_arrow_table()`,
	"chdb": `import chdb
read = lambda table: chdb.query(f"SELECT * FROM icebergLocal('{archive}/{table}')", "ArrowTable")`,
}

const readTables = `import json, os, sys
url, archive = json.load(sys.stdin)
os.chdir(archive)
%s
print(json.dumps({t: read(t).to_pylist() for t in ["people", "identity", "sessions", "dead_letters"]}, default=str))`

func TestEnginesReadPeopleAndSessionsBeforeAndAfterADeletion(t *testing.T) {
	w := world{dir: t.TempDir()}
	stop, err := w.make()
	require.NoError(t, err)
	defer func() { stop() }()
	restart := func() { // a start brings the archive up to date at once
		stop()
		stop, err = w.serve()
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			b, _ := get(w.url + "/api/raw")
			return strings.Contains(string(b), `"lastDay"`)
		}, 10*time.Minute, 50*time.Millisecond)
	}
	w.send(t, "PUT", "/api/schemas/strict?mode=enforce", `{"type":"object","required":["price"]}`)
	w.send(t, "POST", "/api/events", `{"eventName":"strict","userId":"annabel"}`)
	w.send(t, "POST", "/api/events", `{"eventName":"search","anonymousId":"her-phone","timestamp":"2026-05-03T10:00:00Z"}`)
	restart()
	w.send(t, "POST", "/api/events", `{"eventName":"search","userId":"annabel","anonymousId":"her-phone","timestamp":"2026-05-20T10:00:00Z"}`)
	restart()
	w.compareTables(t, map[string]int{"people": 1, "identity": 1, "sessions": 2, "dead_letters": 1})
	w.send(t, "POST", "/api/erasures", `{"kind":"person","user":"annabel"}`)
	restart()
	w.compareTables(t, map[string]int{})
}

func (w *world) send(t *testing.T, method, path, body string) {
	r, err := http.NewRequest(method, w.url+path, strings.NewReader(body))
	require.NoError(t, err)
	r.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	t.Log(method, path, resp.Status)
	require.NoError(t, resp.Body.Close())
}

// compareTables wants the totals of the query language in each reader, and so many rows about annabel.
func (w *world) compareTables(t *testing.T, annabel map[string]int) {
	out, err := w.run(w.binary, "--server", w.url, "query", "--format", "json", "sessions from 2026-01-01 to 2027-01-01")
	require.NoError(t, err)
	var want struct{ Sessions, Users int }
	require.NoError(t, json.Unmarshal(out, &want))
	for module, reader := range readers {
		t.Run(module, func(t *testing.T) {
			if module == "duckdb" && exec.Command("python3", "-c", "import duckdb; duckdb.sql('INSTALL iceberg')").Run() != nil {
				t.Skip("DuckDB cannot download its extension iceberg")
			}
			var tables map[string][]json.RawMessage
			require.NoError(t, json.Unmarshal(python(t, module, fmt.Sprintf(readTables, reader), []string{w.url, w.raw}), &tables))
			require.Equal(t, want.Sessions, len(tables["sessions"]))
			require.Equal(t, want.Users, len(tables["people"]))
			found := map[string]int{}
			for name, rows := range tables {
				for _, row := range rows {
					if strings.Contains(string(row), "annabel") {
						found[name]++
					}
				}
			}
			require.Equal(t, annabel, found)
			t.Logf("%d people, %d sessions", want.Users, want.Sessions)
		})
	}
}
