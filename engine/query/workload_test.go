package query_test

import (
	"context"
	"encoding/json"
	"maps"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/query"
	"spoor/engine/query/oracle"
	"spoor/engine/query/oracle/workload"
	"spoor/engine/query/parser"
	"spoor/internal/race"
)

// Months, time zones with changes of the clock, shared devices, links of ids, and
// queries with every clause of the language.
func TestEngineMatchesOracleOnWorkloads(t *testing.T) {
	worlds, queries := 60, 40
	if race.Enabled {
		worlds = 10
	}
	if n, err := strconv.Atoi(os.Getenv("SPOOR_ORACLE_WORLDS")); err == nil {
		worlds = n
	}
	failures, skipped := 0, 0
	first, _ := strconv.ParseInt(os.Getenv("SPOOR_ORACLE_SEED"), 10, 64)
	for seed := first; seed < first+int64(worlds); seed++ {
		r := rand.New(rand.NewSource(seed))
		w := workload.Random(r, workload.Size{Persons: 1 + r.Intn(8), Events: 1 + r.Intn(150)})
		model := w.Store()
		if ambiguous(w, model) {
			skipped++
			continue
		}
		db := openStore(t)
		limits := query.DefaultLimits()
		limits.Workers, limits.Rows = 1+r.Intn(4), 1+r.Intn(60)
		e := query.New(db, limits, func() time.Time { return time.UnixMicro(w.Now) })
		saveCohorts(t, db)
		var texts []string
		for range queries {
			texts = append(texts, workload.Query(r, w))
		}
		run := func(text string) (query.Result, error) {
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			return e.Run(context.Background(), q, query.Options{NoCache: true, Partials: true})
		}
		for i := range w.Batches {
			_, _ = run(texts[r.Intn(len(texts))]) // its partial results must not become wrong
			workload.Apply(t, db, &w.Batches[i])
			switch r.Intn(3 * len(w.Batches)) {
			case 0:
				_, err := db.Checkpoint(context.Background())
				require.NoError(t, err)
			case 1:
				require.NoError(t, db.Compact(context.Background()))
			}
		}
		for _, text := range texts {
			want, err := model.Query(text, w.Now)
			require.NoError(t, err, text)
			got, err := run(text)
			require.NoError(t, err, text)
			a, err := json.Marshal(want)
			require.NoError(t, err)
			b, err := json.Marshal(got)
			require.NoError(t, err)
			if d := oracle.Diff(a, b); d != "" {
				t.Errorf("workload %d: %s\n%s", seed, text, d)
				if failures++; failures > 20 {
					t.FailNow()
				}
			}
		}
	}
	require.LessOrEqual(t, skipped, 1+worlds*9/10)
}

// Each event gets a file of its own, so that most of them arrive outside the days that a query asks for.
func TestCachedResultsChangeWithEveryEventThatTheyDependOn(t *testing.T) {
	if race.Enabled {
		t.Skip("slow with the race detector")
	}
	worlds := 3
	if n, err := strconv.Atoi(os.Getenv("SPOOR_ORACLE_WORLDS")); err == nil {
		worlds = n
	}
	for seed := range int64(worlds) {
		r := rand.New(rand.NewSource(seed))
		w := workload.Random(r, workload.Size{Persons: 2, Events: 25})
		db := openStore(t)
		saveCohorts(t, db)
		e := query.New(db, query.DefaultLimits(), func() time.Time { return time.UnixMicro(w.Now) })
		queries := make([]*parser.Query, 60)
		for i := range queries {
			var err error
			queries[i], err = parser.Parse(workload.Query(r, w))
			require.NoError(t, err)
		}
		run := func(q *parser.Query, opt query.Options) map[string]any {
			result, err := e.Run(t.Context(), q, opt)
			require.NoError(t, err)
			return plain(t, result)
		}
		for _, b := range w.Batches {
			events := b.Events
			for _, i := range r.Perm(len(events)) {
				b.Events = events[i : i+1]
				workload.Apply(t, db, &b)
				_, err := db.Checkpoint(t.Context())
				require.NoError(t, err)
				for _, q := range queries {
					require.Empty(t, difference("", run(q, query.Options{NoCache: true}), run(q, query.Options{})), "workload %d: %s", seed, q)
				}
			}
		}
	}
}

func TestImportedHistoryChangesWhatHappenedForTheFirstTime(t *testing.T) {
	db := openStore(t)
	e := query.New(db, query.DefaultLimits(), time.Now)
	firstInMayAfter := func(day string) int {
		load(t, db, [][]byte{[]byte(`{"eventId":"` + day + `","userId":"u","eventName":"a","timestamp":"` + day + `T12:00:00Z"}`)}, 1)
		_, err := db.Checkpoint(t.Context())
		require.NoError(t, err)
		result, err := e.Query(t.Context(), "top eventName of a first time from 2026-05-01 to 2026-06-01")
		require.NoError(t, err)
		return len(result.(*query.TopResult).Values)
	}
	require.Equal(t, 1, firstInMayAfter("2026-05-10"))
	require.Equal(t, 0, firstInMayAfter("2026-01-10"))
}

func saveCohorts(t *testing.T, db *engine.DB) {
	for _, name := range slices.Sorted(maps.Keys(workload.Cohorts)) {
		value, err := json.Marshal(query.Saved{Kind: "users", Query: workload.Cohorts[name]})
		require.NoError(t, err)
		db.Apply(db.AppliedIndex()+1, engine.PutEntry(query.QueryDocument, name, value))
	}
}

// ambiguous reports whether persons who were merged only later have events of one
// microsecond, whose order is not promised.
func ambiguous(w *workload.Workload, model *oracle.Store) bool {
	type moment struct {
		person string
		time   int64
	}
	type owner struct {
		name      string
		isVisitor bool // a visitor and a user can have one name
	}
	former := map[moment]owner{}
	then := &oracle.Store{}
	for i := range w.Batches {
		b := &w.Batches[i]
		for _, e := range b.Events {
			then.Add(e)
			at := moment{model.Person(e.UserID, e.AnonymousID), e.Time}
			was := owner{then.Person(e.UserID, e.AnonymousID), then.IsVisitor(e.UserID, e.AnonymousID)}
			if other, ok := former[at]; ok && other != was {
				return true
			}
			former[at] = was
		}
		for _, l := range b.Links {
			then.Identify(l.UserID, l.AnonymousID)
		}
	}
	return false
}
