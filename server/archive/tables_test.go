package archive_test

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"
	"github.com/stretchr/testify/require"

	"spoor/engine/erasure"
)

// rowsOf returns the rows of a Parquet file, each as its values without nulls. Times are day, hour and minute.
func (w *world) rowsOf(file []byte) (rows []string) {
	r := parquet.NewReader(bytes.NewReader(file))
	for row := make([]parquet.Row, 1); ; {
		if n, err := r.ReadRows(row); n == 0 {
			require.ErrorIs(w.t, err, io.EOF)
			return rows
		}
		var cells []string
		for _, v := range row[0] {
			switch {
			case v.IsNull():
			case v.Kind() == parquet.Int64 && v.Int64() >= day0.UnixMicro():
				cells = append(cells, time.UnixMicro(v.Int64()).UTC().Format("02T15:04"))
			default:
				cells = append(cells, v.String())
			}
		}
		rows = append(rows, strings.Join(cells, " "))
	}
}

// has wants these rows in the current snapshot of a table, and the files of all snapshots to exist.
func (w *world) has(name string, want ...string) {
	w.t.Helper()
	_, content, err := w.tier.Table(w.t.Context(), name)
	require.NoError(w.t, err)
	var table iceTable
	require.NoError(w.t, json.Unmarshal(content, &table))
	read := func(location string) []byte { return w.read(name + strings.TrimPrefix(location, table.Location)) }
	var rows []string
	for _, s := range table.Snapshots {
		manifests, err := iceberg.ReadManifestList(bytes.NewReader(read(s.ManifestList)))
		require.NoError(w.t, err)
		for _, m := range manifests {
			entries, err := iceberg.ReadManifest(m, bytes.NewReader(read(m.FilePath())), true)
			require.NoError(w.t, err)
			for _, e := range entries {
				if file := read(e.DataFile().FilePath()); s.ID == table.Current {
					rows = append(rows, w.rowsOf(file)...)
				}
			}
		}
	}
	require.ElementsMatch(w.t, want, rows, name)
}

func TestDerivedTablesFollowSignInsLateEventsAndDeletions(t *testing.T) {
	w := newWorld(t, directory(t))
	visit := func(who, at, page string) {
		w.send("", `{"eventId":%q,"eventName":"view",%s,"timestamp":"2026-05-%s:00Z","context":{"page":{"path":%q}}}`, at, who, at, page)
	}
	later := func() {
		w.round()
		w.now = w.now.Add(6 * time.Hour)
		w.round()
	}
	w.at(9, 0)
	visit(`"anonymousId":"her-phone"`, "01T23:50", "/a")
	visit(`"userId":"annabel"`, "02T00:10", "/b")
	visit(`"userId":"bob"`, "05T23:55", "/secret")
	w.deadLetter("dead", "annabel")
	w.round()
	bob := "bob 05T23:55 05T23:55 0 1 view view /secret /secret"
	w.has("sessions", "her-phone 01T23:50 01T23:50 0 1 view view /a /a", "annabel 02T00:10 02T00:10 0 1 view view /b /b", bob)
	w.has("dead_letters", `dead view 10T00:00 schema_violation {"eventId":"dead","eventName":"view","userId":"annabel"}`)

	w.identify("annabel", "her-phone", "pro")
	later()
	annabel := "annabel 01T23:50 02T00:10 1200 2 view view /a /b"
	w.has("sessions", annabel, bob)
	w.has("identity", `annabel her-phone {"plan":"pro"}`, "bob")
	w.has("people", `annabel annabel 01T23:50 02T00:10 2 {"plan":"pro"}`, "bob bob 05T23:55 05T23:55 1 {}")

	visit(`"userId":"bob"`, "06T00:05", "/c")
	require.NoError(t, w.store.Remove(t.Context(), w.keys("sessions/date=2026-05-01/")[0]))
	later()
	bob = "bob 05T23:55 06T00:05 600 2 view view"
	w.has("sessions", annabel, bob+" /secret /c")

	w.erase(&erasure.Request{Kind: erasure.Person, User: "annabel"}, func(_, _ string) bool { return false })
	w.erase(&erasure.Request{Kind: erasure.Field, Fields: []string{"context.page.path"}}, func(_, _ string) bool { return false })
	w.round()
	w.now = w.now.Add(w.opts.EraseWithin / 2)
	w.round()
	w.has("sessions", bob)
	w.has("identity", "bob")
	w.has("people", "bob bob 05T23:55 06T00:05 2 {}")
	w.has("dead_letters")
	for _, trace := range []string{"annabel", "her-phone", "/secret"} {
		require.False(t, strings.Contains(w.everything(), trace), "%s is left", trace)
	}
}
