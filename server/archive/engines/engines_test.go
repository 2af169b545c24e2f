package engines_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/event"
	"spoor/engine/objstore"
	"spoor/engine/query"
	"spoor/engine/query/oracle"
	"spoor/engine/query/oracle/workload"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/internal/testenv"
	"spoor/server/archive"
	"spoor/server/archive/engines"
)

// stored gives the archive access to a store.
type stored struct {
	*engine.DB
	*query.Engine
}

func (s stored) View() (*engine.View, error) { return s.DB.View() }

func (s stored) Rows(ctx context.Context, view *engine.View, q *parser.Query, yield func(*event.Row) error) error {
	return s.Engine.Rows(ctx, view, q, yield)
}

// simplified makes the events of a workload such that columns hold them: without lists and with exact numbers. Ids rise
// in the order of the log, by which SQL sorts events of the same time.
func simplified(w *workload.Workload) {
	ids := map[string]string{}
	for b := range w.Batches {
		for i := range w.Batches[b].Events {
			e := &w.Batches[b].Events[i]
			if ids[e.EventID] == "" {
				ids[e.EventID] = fmt.Sprintf("e%05d", len(ids))
			}
			e.EventID = ids[e.EventID]
			properties := map[string]any{}
			for name, v := range e.Properties {
				text, err := json.Marshal(v)
				if err != nil {
					panic(err)
				}
				if name == "big" || text[0] == '[' && name != "products" || string(text) == "{}" || len(text) > 12 && (text[0] == '9' || text[0] == '1') {
					continue
				}
				properties[name] = v
			}
			lines, _ := properties["products"].([]any)
			for _, line := range lines {
				if line, ok := line.(map[string]any); ok {
					if size, isObject := line["size"].(map[string]any); !isObject || len(size) == 0 {
						delete(line, "size")
					}
				}
			}
			e.Properties = properties
		}
	}
}

// archiveDir returns an empty directory for an archive that an engine can read.
func archiveDir(t *testing.T, d sqlgen.Dialect) string {
	if d != sqlgen.Trino {
		return t.TempDir()
	}
	dir := os.Getenv("SPOOR_TRINO_ARCHIVE") // which its catalog serves; see deploy/with-trino.sh
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, entry := range entries {
		if entry.Name() != "owner.json" {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, entry.Name())))
		}
	}
	return dir
}

// backdate moves the snapshots of the tables of an archive into the past. The clocks of these tests are in the future, which
// Trino does not accept.
func backdate(t *testing.T, dir string) {
	times := regexp.MustCompile(`("timestamp-ms"|"last-updated-ms"):[0-9]+`)
	files, err := filepath.Glob(filepath.Join(dir, "*", "metadata", "*.json"))
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file, times.ReplaceAll(text, []byte("$1:1000")), 0o600))
	}
}

// missing ends a test without its engine. CI must have DuckDB; make engines installs the others.
func missing(t *testing.T, d sqlgen.Dialect, err error) {
	if d == sqlgen.DuckDB {
		testenv.Missing(t, err)
	}
	t.Skip(err)
}

// start starts an engine, or skips the test if there is none.
func start(t *testing.T, d sqlgen.Dialect) *engines.Session {
	var s *engines.Session
	var err error
	switch address := os.Getenv("SPOOR_TRINO_URL"); {
	case d != sqlgen.Trino:
		if s, err = engines.Start(context.Background(), d); err != nil {
			missing(t, d, err)
		}
	case address == "":
		t.Skip("no Trino is running; make trino starts one")
	default:
		s, err = engines.ConnectTrino(context.Background(), address)
		require.NoError(t, err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// archived writes a workload into an archive.
func archived(t *testing.T, w *workload.Workload, dir string) sqlgen.Source {
	db, err := engine.Open(filepath.Join(t.TempDir(), "store"), engine.Options{ManualCompaction: true, MemoryBytes: 32 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	for i := range w.Batches {
		workload.Apply(t, db, &w.Batches[i])
	}
	late := time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
	store, err := objstore.Open(dir, objstore.Options{})
	require.NoError(t, err)
	a := archive.New(store, stored{db, query.New(db, query.Limits{}, func() time.Time { return late })}, archive.Options{
		Store: func(context.Context) (string, error) { return "store", nil }, Dir: filepath.Join(t.TempDir(), "shop"),
		Now: func() time.Time { return late }, MinRows: 20,
	})
	require.NoError(t, a.Round(context.Background()))
	backdate(t, dir)
	src, err := engines.Source(context.Background(), store, dir+"/")
	require.NoError(t, err)
	src.Cohort = func(name string) string { return workload.Cohorts[name] }
	return src
}

func number(name string, otherwise int) int {
	if n, err := strconv.Atoi(os.Getenv(name)); err == nil {
		return n
	}
	return otherwise
}

// TestMain looks for engines where make duckdb and make engines install them.
func TestMain(m *testing.M) {
	cache, err := os.UserCacheDir()
	dir := cmp.Or(os.Getenv("SPOOR_ENGINES_DIR"), filepath.Join(cache, "spoor-engines"))
	if _, missing := os.Stat(dir); err == nil && missing == nil {
		path := append(filepath.SplitList(os.Getenv("PYTHONPATH")), dir)
		_ = os.Setenv("PYTHONPATH", strings.Join(path, string(filepath.ListSeparator)))
	}
	os.Exit(m.Run())
}

// SPOOR_ORACLE_WORLDS and SPOOR_ORACLE_SEED choose the workloads, SPOOR_ORACLE_KIND the kind of queries.
func TestIntegration_EnginesMatchTheOracle(t *testing.T) {
	for _, d := range sqlgen.Dialects {
		t.Run(string(d), func(t *testing.T) {
			s := start(t, d)
			worlds, queries := number("SPOOR_ORACLE_WORLDS", 0), 60
			switch {
			case worlds > 0:
			case d == sqlgen.DuckDB:
				worlds = 2
			default: // takes up to a second for each query
				worlds, queries = 1, 10
			}
			compare(t, d, s, worlds, queries)
		})
	}
}

func compare(t *testing.T, dialect sqlgen.Dialect, s *engines.Session, worlds, queries int) {
	first := number("SPOOR_ORACLE_SEED", 0)
	refused, asked, failures := map[string]int{}, 0, 0
	for seed := first; seed < first+worlds; seed++ {
		r := rand.New(rand.NewSource(int64(seed)))
		w := workload.Random(r, workload.Size{Persons: 1 + r.Intn(8), Events: 1 + r.Intn(150)})
		simplified(w)
		model := w.Store()
		src := archived(t, w, archiveDir(t, dialect))
		if seed%3 == 2 { // as if there were more fields than columns
			src.IsWide = true
			maps.DeleteFunc(src.Columns, func(name string, _ bool) bool { return strings.Contains(name, "/") && r.Intn(2) == 0 })
		}
		require.NoError(t, s.Use(src))
		for range queries {
			text := workload.Query(r, w)
			if !strings.HasPrefix(text, os.Getenv("SPOOR_ORACLE_KIND")) {
				continue
			}
			q, err := parser.Parse(text)
			require.NoError(t, err, text)
			got, err := s.Query(context.Background(), q, time.UnixMicro(w.Now))
			var unsupported *sqlgen.ErrUnsupported
			if errors.As(err, &unsupported) {
				refused[unsupported.What]++
				continue
			}
			asked++
			d := ""
			if err != nil {
				d = err.Error()
			} else {
				want, err := model.Run(q, w.Now)
				require.NoError(t, err, text)
				if f, ok := got.(*query.FunnelResult); ok && sharesEvents(q.Funnel) {
					want.Funnel.Groups, f.Groups = nil, nil // events of the same time can be in one group or another
				}
				d = difference(t, want, got)
			}
			if d != "" {
				t.Errorf("workload %d: %s\n%s", seed, text, d)
				if failures++; failures > number("SPOOR_ORACLE_FAILURES", 10) {
					t.FailNow()
				}
			}
		}
	}
	total := 0
	for what, n := range refused {
		total += n
		if testing.Verbose() {
			t.Logf("%4d refused: %s", n, what)
		}
	}
	t.Logf("%d equal results, %d queries refused", asked-failures, total)
}

// sharesEvents reports whether an event can match two steps.
func sharesEvents(f *parser.Funnel) bool {
	seen := map[string]bool{}
	for _, step := range f.Steps {
		for _, a := range step.Alternatives {
			if a.Any && len(f.Steps) > 1 || seen[a.Name] {
				return true
			}
		}
		for _, a := range step.Alternatives {
			seen[a.Name] = true
		}
	}
	return false
}

func difference(t *testing.T, want *oracle.Result, got query.Result) string {
	if want.Funnel != nil { // SQL has no histogram of these times
		if times := want.Funnel.TimeToConvert; times != nil {
			times.Histogram = nil
		}
		if previous := want.Funnel.Previous; previous != nil && previous.TimeToConvert != nil {
			previous.TimeToConvert.Histogram = nil
		}
	}
	if want.Users != nil {
		want.Users.Next = nil // SQL has no cursors
	}
	if want.Events != nil {
		want.Events.Next = nil
	}
	a, err := json.Marshal(want)
	require.NoError(t, err)
	b, err := json.Marshal(got)
	require.NoError(t, err)
	return oracle.Diff(a, b)
}

// Random workloads have no such texts.
func TestIntegration_AllEnginesReadTimesAndURLsInTexts(t *testing.T) {
	for _, d := range sqlgen.Dialects {
		t.Run(string(d), func(t *testing.T) {
			if d != sqlgen.DuckDB && number("SPOOR_ORACLE_WORLDS", 0) == 0 {
				t.Skip("make engines runs it")
			}
			s := start(t, d)
			p := newProject(t, d, june)
			p.send(1, "view", `"userId":"ada","properties":{"url":"/sale/50%off","v":"v1.1.0","at":"2026-05-01T23:00:00.123456Z"}`)
			p.send(1, "view", `"userId":"ada","properties":{"url":"/caf%C3%A9?q=50%","v":"2.0.0-beta.1","at":"2026-05-01 23:30"}`)
			p.send(1, "view", `"userId":"ada","properties":{"url":"/100%","v":"2.0+7","at":"2026-05-02"}`)
			p.archive()
			backdate(t, p.Files.String())
			p.askArchive(s,
				"trend count of view by path(url) last 60d",
				"trend count of view by day(properties.at) last 60d",
				`trend count of view where properties.at > "2026-05-01T23:00:00.123400Z" last 60d`,
				`trend count of view where v >= "2.0.0" by v last 60d`,
				`trend count of view where v < "2.0.0" by v last 60d`,
			)
		})
	}
}

func TestTheURLOfTrinoNamesACatalog(t *testing.T) {
	for address, problem := range map[string]string{
		"trino:8080/lake": "must end with the catalog", "http://trino:8080/": "must end with the catalog", "https://me:secret@trino/lake": "TRINO_PASSWORD",
	} {
		_, err := engines.ConnectTrino(t.Context(), address)
		require.ErrorContains(t, err, problem)
	}
}

// Trino is too large for every test run, but sqlglot knows its grammar.
func TestIntegration_SQLForTrinoParses(t *testing.T) {
	if err := exec.Command("python3", "-c", "import sqlglot").Run(); err != nil {
		testenv.Missing(t, "sqlglot is not installed: pip install sqlglot")
	}
	r := rand.New(rand.NewSource(1))
	w := workload.Random(r, workload.Size{Persons: 5, Events: 100})
	src := engines.Tables(archived(t, w, t.TempDir()))
	statements := []string{}
	for range 300 {
		q, err := parser.Parse(workload.Query(r, w))
		require.NoError(t, err)
		if translation, err := sqlgen.Generate(q, sqlgen.Trino, src, time.UnixMicro(w.Now)); err == nil {
			statements = append(statements, translation.SQL)
		}
	}
	require.Greater(t, len(statements), 50)
	text, err := json.Marshal(statements)
	require.NoError(t, err)
	parse := exec.Command("python3", "-c", "import json, sys, sqlglot\nfor s in json.load(sys.stdin): sqlglot.parse_one(s, read='trino')")
	parse.Stdin = bytes.NewReader(text)
	out, err := parse.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
