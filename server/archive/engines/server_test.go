package engines_test

import (
	"encoding/json"
	"errors"
	"maps"
	"math/rand"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/oracle/workload"
	"spoor/engine/query/parser"
	"spoor/engine/query/sql"
	"spoor/engine/query/sqlgen"
	"spoor/server/archive/engines"
)

func TestSQLForTheServerMatchesTheOracle(t *testing.T) {
	first, ran, compared := number("SPOOR_ORACLE_SEED", 0), 0, 0
	for seed := first; seed < first+number("SPOOR_ORACLE_WORLDS", 4); seed++ {
		r := rand.New(rand.NewSource(int64(seed)))
		w := workload.Random(r, workload.Size{Persons: 1 + r.Intn(8), Events: 50 + r.Intn(100)})
		simplified(w)
		db, err := engine.Open(filepath.Join(t.TempDir(), "store"), engine.Options{ManualCompaction: true, MemoryBytes: 32 << 20})
		require.NoError(t, err)
		for i := range w.Batches {
			for _, e := range w.Batches[i].Events { // in SQLite, true is 1, and null is missing
				maps.DeleteFunc(e.Properties, func(_ string, v any) bool { return v == nil || v == true || v == false })
				maps.DeleteFunc(e.Context, func(_ string, v any) bool { return v == nil })
			}
			workload.Apply(t, db, &w.Batches[i])
		}
		model, now := w.Store(), time.UnixMicro(w.Now)
		for range 60 {
			text := workload.Query(r, w)
			q, err := parser.Parse(text)
			require.NoError(t, err)
			translation, err := sqlgen.ForServer(q, now)
			if errors.As(err, new(*sqlgen.ErrUnsupported)) {
				continue
			}
			require.NoError(t, err)
			table, err := sql.New(db, sql.Limits{}).Run(t.Context(), translation.SQL, "")
			if err != nil && isExpected.MatchString(err.Error()) {
				continue
			}
			if !assert.NoError(t, err, text) {
				continue
			}
			if ran++; !hasRowsOfOtherEngines(q) || hasOtherTypes.MatchString(text) {
				continue
			}
			var reply engines.Reply
			rows, err := json.Marshal(table.Rows)
			require.NoError(t, errors.Join(err, json.Unmarshal(rows, &reply.Rows)))
			got, err := engines.Result(translation, now, reply)
			require.NoError(t, err, text)
			want, err := model.Run(q, w.Now)
			require.NoError(t, err, text)
			if f, ok := got.(*query.FunnelResult); ok {
				f.Open = want.Funnel.Open // is as of now, instead of the last event
			}
			compared++
			if d := difference(t, want, got); d != "" {
				t.Errorf("workload %d: %s\n%s", seed, text, d)
			}
		}
		require.NoError(t, db.Close())
	}
	t.Logf("%d statements ran, %d were compared", ran, compared)
	require.Positive(t, compared)
}

// In SQLite, booleans are numbers, and objects are texts.
var hasOtherTypes = regexp.MustCompile(`true|false|properties\.item[ ),]`)

// Unknown fields are errors in SQL, and statements have limits.
var isExpected = regexp.MustCompile(`nested too deep|too much memory|unknown column "(properties|context|user)\.`)

// hasRowsOfOtherEngines is false where those have rows with totals, other columns, or times as numbers.
func hasRowsOfOtherEngines(q *parser.Query) bool {
	isList := q.Kind == parser.KindEvents || q.Kind == parser.KindUsers
	hasTotals := len(q.By) > 0 || q.Kind == parser.KindSessions && !q.Every.IsZero()
	hasTimes := q.Kind == parser.KindTop && slices.Contains([]string{"timestamp", "receivedAt"}, q.Top.Field.String())
	return !isList && !hasTotals && !hasTimes
}
