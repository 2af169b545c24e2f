package engines_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/engine/query"
	"spoor/engine/query/oracle"
	"spoor/engine/query/oracle/workload"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/server/archive"
	"spoor/server/archive/engines"
)

// project is a store with an archive and another engine.
type project struct {
	*engines.Router
	t      *testing.T
	db     *engine.DB
	rounds int // of the archive, whose clock advances by a day with each
}

func newProject(t *testing.T, d sqlgen.Dialect, now time.Time) *project {
	if err := engines.CheckInstalled(t.Context(), d); err != nil {
		missing(t, d, err)
	}
	db, err := engine.Open(filepath.Join(t.TempDir(), "store"), engine.Options{ManualCompaction: true, MemoryBytes: 32 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	r := &engines.Router{Store: db, Dir: filepath.Join(t.TempDir(), "engine"), Now: func() time.Time { return now }, Logger: slog.New(slog.DiscardHandler)}
	r.Native = query.New(db, query.Limits{}, r.Now)
	r.Files, err = objstore.Open(archiveDir(t, d), objstore.Options{})
	require.NoError(t, err)
	p := &project{Router: r, t: t, db: db}
	p.restart(1)
	p.put(engines.SettingKind, engines.SettingName, engines.Setting{Engine: string(d), MoreThanEvents: 1})
	return p
}

// restart starts a new writer of the archive.
func (p *project) restart(eraseWithin time.Duration) {
	p.Archive = archive.New(p.Files, stored{p.db, p.Native}, archive.Options{
		Store: func(context.Context) (string, error) { return "store", nil }, Dir: filepath.Join(p.t.TempDir(), "shop"),
		Now: func() time.Time { return p.Now().AddDate(1, 0, p.rounds) }, MinRows: 20, Erasures: p.db.Erasures, EraseWithin: eraseWithin,
	})
}

func (p *project) apply(entry []byte) {
	require.NoError(p.t, p.db.Apply(p.db.AppliedIndex()+1, entry).Err)
}

func (p *project) put(kind, name string, value any) {
	b, err := json.Marshal(value)
	require.NoError(p.t, err)
	p.apply(engine.PutEntry(kind, name, b))
}

// send stores an event on a day in May, at a time that no other event has.
func (p *project) send(day int, name, rest string) {
	p.sendAt(time.Date(2026, 5, day, 10, 0, int(p.db.AppliedIndex()), 0, time.UTC), name, rest)
}

func (p *project) sendAt(at time.Time, name, rest string) {
	n := p.db.AppliedIndex()
	d := event.NewDecoder(event.DefaultLimits())
	_, rejected := d.Add(fmt.Appendf(nil, `{"eventId":"e%d","eventName":%q,"timestamp":%q,%s}`, n, name, at.Format(time.RFC3339), rest), "", nil)
	require.Nil(p.t, rejected)
	p.apply(engine.EventsEntry(nil, d.Seal(p.Now().UnixMicro()+int64(n)*parser.Second)))
}

func (p *project) erase(r erasure.Request) {
	r.ID = fmt.Sprint("r", p.db.AppliedIndex())
	entry, err := engine.EraseEntry(&r)
	require.NoError(p.t, err)
	p.apply(entry)
}

func (p *project) archive() {
	p.rounds++
	require.NoError(p.t, p.Archive.Round(p.t.Context()))
}

// ask wants the result of the native engine, wherever a query runs.
func (p *project) ask(text string, opt query.Options) query.Stats {
	p.t.Helper()
	q, err := parser.Parse(text)
	require.NoError(p.t, err)
	opt.NoCache = true
	want, wantErr := p.Native.Run(p.t.Context(), q, opt)
	got, err := p.Run(p.t.Context(), q, opt)
	require.Equal(p.t, wantErr, err, text)
	if err != nil {
		return query.Stats{}
	}
	require.NoDirExists(p.t, p.Dir)
	require.Equal(p.t, query.CommonOf(want).AsOf, query.CommonOf(got).AsOf)
	if d := oracle.Diff(p.numbers(want), p.numbers(got)); d != "" {
		p.t.Errorf("%s\n%s", text, d)
	}
	c := query.CommonOf(got)
	if c.Stats.EngineNote != "" && len(c.Warnings) > len(query.CommonOf(want).Warnings) {
		p.t.Log(text, c.Warnings)
	}
	return c.Stats
}

// numbers returns a result without its cost, warnings, and the histogram of times to convert, which SQL does not have.
func (p *project) numbers(r query.Result) []byte {
	if f, ok := r.(*query.FunnelResult); ok {
		if f.TimeToConvert != nil {
			f.TimeToConvert.Histogram = nil
		}
		if f.Previous != nil && f.Previous.TimeToConvert != nil {
			f.Previous.TimeToConvert.Histogram = nil
		}
	}
	c := query.CommonOf(r)
	defer func(all query.Common) { *c = all }(*c)
	c.Stats = query.Stats{}
	c.Warnings = nil
	b, err := json.Marshal(r)
	require.NoError(p.t, err)
	return b
}

func TestIntegration_AQueryGoesToAnotherEngineOnlyIfItsResultIsTheSame(t *testing.T) {
	p := newProject(t, sqlgen.DuckDB, june)
	goes := func(text string) {
		t.Helper()
		stats := p.ask(text, query.Options{})
		require.Equal(t, "duckdb", stats.Engine, stats.EngineNote)
	}
	stays := func(text, why string) {
		t.Helper()
		stats := p.ask(text, query.Options{})
		require.Equal(t, "spoor", stats.Engine, text)
		require.Contains(t, stats.EngineNote, why, text)
	}
	p.send(1, "view", `"anonymousId":"phone","properties":{"tags":["a"],"size":1,"Size":2}`)
	p.send(1, "view", `"userId":"bob"`)
	p.archive()
	p.sendAt(time.Date(2026, 5, 1, 9, 0, 0, 0, time.UTC), "view", `"userId":"late"`)
	p.send(2, "buy", `"userId":"ada","anonymousId":"phone"`)

	const funnel = "funnel view -> buy within 7d last 60d"
	goes(funnel + " by userId")
	require.Equal(t, "spoor", p.ask(funnel, query.Options{LeastPersons: 2}).Engine)
	stays(funnel+` where tags = "a"`, "lists")
	stays(funnel+" where size = 1", "capitals")
	stays(funnel+" where prize = 1", "does not occur")
	p.sendAt(time.Date(2026, 5, 1, 9, 0, 0, 0, time.UTC), "view", `"userId":"late"`)
	stays(funnel+" by userId", "same time")
	stays(funnel+" totals order any", "no SQL")

	p.put(engines.SettingKind, engines.SettingName, engines.Setting{Engine: "duckdb", OlderThanDays: 90, MoreThanEvents: 5})
	stays(funnel, "")
	p.put(engines.SettingKind, engines.SettingName, engines.Setting{Engine: "duckdb", OlderThanDays: 30})
	p.erase(erasure.Request{Kind: erasure.Person, User: "bob"})
	stays(funnel, "deleted")
	p.archive()
	goes(funnel)

	require.NoError(t, os.RemoveAll(filepath.Join(p.Files.String(), "events", "date=2026-05-02")))
	stays(funnel, "duckdb failed")
}

// The archive has the first half of a workload, with lists, long numbers and events at the same time.
func TestIntegration_RoutedQueriesMatchTheNativeEngine(t *testing.T) {
	first, worlds := number("SPOOR_ORACLE_SEED", 0), number("SPOOR_ORACLE_WORLDS", 0)
	if worlds == 0 {
		t.Skip("starts an engine for each query; make engines runs it")
	}
	for _, d := range []sqlgen.Dialect{sqlgen.DuckDB, sqlgen.ClickHouse} {
		t.Run(string(d), func(t *testing.T) {
			answers := map[string]int{}
			for seed := first; seed < first+worlds; seed++ {
				r := rand.New(rand.NewSource(int64(seed)))
				w := workload.Random(r, workload.Size{Persons: 1 + r.Intn(8), Events: 50 + r.Intn(150)})
				p := newProject(t, d, time.UnixMicro(w.Now))
				for name, text := range workload.Cohorts {
					p.put(query.QueryDocument, name, query.Saved{Kind: "users", Query: text})
				}
				for i := range w.Batches {
					workload.Apply(t, p.db, &w.Batches[i])
					if i == len(w.Batches)/2 {
						p.archive()
					}
				}
				for range 100 {
					stats := p.ask(workload.Query(r, w), query.Options{})
					answers[cmp.Or(stats.EngineNote, stats.Engine)]++
				}
			}
			for _, answer := range slices.Sorted(maps.Keys(answers)) {
				t.Logf("%4d %s", answers[answer], answer)
			}
			require.Positive(t, answers[string(d)])
		})
	}
}
