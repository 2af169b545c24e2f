package query_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/engine/query/querytest"
	"spoor/engine/query/scan"
	"spoor/engine/query/table"
)

// TestResults runs testdata/*.test. The clock says 2026-05-20, so the default time range has the first weeks of May.
//
//	events
//	05-01T10:00 ann purchase {"price": 10}     a time in 2026, a userId, a name, and optionally properties
//	----
//
//	query
//	trend sum(price) of purchase
//	----
//	the result as CSV, then its warnings; or the error
//
// Each query must give that result from memory, from files, and when its persons are divided. -rewrite writes the results.
func TestResults(t *testing.T) {
	now := time.Date(2026, 5, 20, 0, 0, 0, 0, time.UTC)
	datadriven.Walk(t, "testdata", func(file *testing.T, path string) {
		var inMemory, inFiles *engine.DB
		datadriven.RunTest(file, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "events" {
				var events []string
				for i, line := range strings.Split(d.Input, "\n") {
					line, properties, _ := strings.Cut(line, "{")
					f := strings.Fields(line)
					events = append(events, fmt.Sprintf(`{"eventId":"e%d","timestamp":"2026-%s:00Z","userId":%q,"eventName":%q,"properties":{%s}}`,
						i+1, f[0], f[1], f[2], strings.TrimSuffix(properties, "}")))
				}
				inMemory, inFiles = querytest.Store(file, events...), querytest.Store(file, events...)
				_, err := inFiles.Checkpoint(t.Context())
				require.NoError(t, err)
				return ""
			}
			require.Equal(t, "query", d.Cmd, d.Pos)
			q, err := parser.Parse(d.Input)
			require.NoError(t, err, d.Pos)
			split := query.Split{Query: q, Now: now}
			d.MaybeScanArgs(t, "least", &split.LeastPersons)
			on := func(db *engine.DB) *query.Engine {
				return query.New(db, query.Limits{}, func() time.Time { return now })
			}
			options := query.Options{LeastPersons: split.LeastPersons}

			got := asCSV(on(inMemory).Run(t.Context(), q, options))
			require.Equal(t, got, asCSV(on(inFiles).Run(t.Context(), q, options)), "%s: from files", d.Pos)
			require.Equal(t, got, asCSV(inRanges(t, on(inFiles), inFiles, split)), "%s: in ranges of persons", d.Pos)
			return got
		})
	})
}

func inRanges(t *testing.T, e *query.Engine, db *engine.DB, split query.Split) (query.Result, error) {
	view, err := db.View()
	require.NoError(t, err)
	defer view.Release()
	var partials [][]byte
	for _, persons := range []scan.Persons{{Lo: 1, Hi: 3}, {Lo: 0, Hi: 1}, {Lo: 3, Hi: math.MaxUint32}} {
		p, err := e.Partial(t.Context(), view, split, persons)
		if err != nil {
			return nil, err
		}
		partials = append(partials, p)
	}
	return e.Finish(t.Context(), view, split, partials)
}

func asCSV(a query.Result, err error) string {
	var data []byte
	var tables []table.Table
	if err == nil {
		data, err = json.Marshal(a)
	}
	if err == nil {
		tables, err = table.Of(data, table.Programs)
	}
	if err != nil {
		return "error: " + err.Error()
	}
	out := table.AppendCSV(nil, tables)
	for _, w := range query.CommonOf(a).Warnings {
		out = fmt.Appendf(out, "warning: %s\n", w)
	}
	return string(out)
}
