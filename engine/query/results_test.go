package query_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/kinds"
	"spoor/engine/query/parser"
	"spoor/engine/query/querytest"
	"spoor/engine/query/scan"
	"spoor/engine/query/table"
)

// TestResults runs testdata/*.test. The clock says 2026-05-20, so the default time range has the first weeks of May.
//
//	events
//	05-01T10:00 ann purchase {"price": 10}     a time in 2026, a userId, a name, and optionally properties
//	05-01T10:00 u# purchase *30                  30 such events, of the users u1 to u30
//	05-01T10:00 ann purchase *30d                one on each of 30 days
//	----
//
//	query
//	trend sum(price) of purchase
//	----
//	the result as CSV, then its warnings; or the error
//
// With sample-ratio instead of query, the result is the p-value of an experiment's sample ratio.
//
// Each query must give that result from memory, from files, and when its persons are divided. -rewrite writes the results.
func TestResults(t *testing.T) {
	now := time.Date(2026, 5, 20, 0, 0, 0, 0, time.UTC)
	datadriven.Walk(t, "testdata", func(file *testing.T, path string) {
		var inMemory, inFiles *engine.DB
		datadriven.RunTest(file, path, func(t *testing.T, d *datadriven.TestData) string {
			if d.Cmd == "events" {
				var events []string
				for line := range strings.SplitSeq(d.Input, "\n") {
					line, properties, _ := strings.Cut(line, "{")
					line, repeat, _ := strings.Cut(line, "*")
					f := strings.Fields(line)
					at, err := time.Parse("2006-01-02T15:04", "2026-"+f[0])
					require.NoError(t, err, line)
					repeat, isDaily := strings.CutSuffix(strings.TrimSpace(repeat), "d")
					n, _ := strconv.Atoi(repeat)
					for i := range max(n, 1) {
						events = append(events, fmt.Sprintf(`{"eventId":"e%d","timestamp":%q,"userId":%q,"eventName":%q,"properties":{%s}}`,
							len(events)+1, at.Format(time.RFC3339), strings.Replace(f[1], "#", strconv.Itoa(i+1), 1), f[2], strings.TrimSuffix(properties, "}")))
						if isDaily {
							at = at.AddDate(0, 0, 1)
						}
					}
				}
				inMemory, inFiles = querytest.Store(file, events...), querytest.Store(file, events...)
				_, err := inFiles.Checkpoint(t.Context())
				require.NoError(t, err)
				return ""
			}
			show := map[string]func(query.Result, error) string{"query": asCSV, "sample-ratio": sampleRatio}[d.Cmd]
			require.NotNil(t, show, d.Pos)
			q, err := parser.Parse(d.Input)
			require.NoError(t, err, d.Pos)
			split := query.Split{Query: q, Now: now}
			d.MaybeScanArgs(t, "least", &split.LeastPersons)
			on := func(db *engine.DB) *query.Engine {
				return query.New(db, query.Limits{}, func() time.Time { return now })
			}
			options := query.Options{LeastPersons: split.LeastPersons}

			got := show(on(inMemory).Run(t.Context(), q, options))
			require.Equal(t, got, show(on(inFiles).Run(t.Context(), q, options)), "%s: from files", d.Pos)
			require.Equal(t, got, show(inRanges(t, on(inFiles), inFiles, split)), "%s: in ranges of persons", d.Pos)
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
	a, err := e.Finish(t.Context(), view, split, partials)
	if errors.Is(err, kinds.ErrSecondRound) {
		split.FirstRound = partials
		return inRanges(t, e, db, split)
	}
	return a, err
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

func sampleRatio(a query.Result, err error) string {
	if err != nil {
		return "error: " + err.Error()
	}
	e := a.(*query.ExperimentResult)
	return fmt.Sprintf("%.2g %q\n", *e.SRM, e.Warnings)
}
