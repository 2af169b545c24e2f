package engines_test

import (
	"bytes"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine"
	"spoor/engine/erasure"
	"spoor/engine/person"
	"spoor/engine/query"
	"spoor/engine/query/oracle"
	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
	"spoor/server/archive/engines"
)

var june = time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)

// questionsAboutPeople name the person of every event.
var questionsAboutPeople = []string{
	"events of any last 60d limit 1000",
	"users last 60d limit 1000",
	"trend users of any by user.plan last 60d",
	"funnel view -> buy within 30d last 60d",
}

// askArchive wants the result of the native engine from the archive alone, as spoor query --engine reads it.
func (p *project) askArchive(s *engines.Session, texts ...string) {
	p.t.Helper()
	src, err := engines.Source(p.t.Context(), p.Files, p.Files.String()+"/")
	require.NoError(p.t, err)
	require.NoError(p.t, s.Use(src))
	for _, text := range texts {
		q, err := parser.Parse(text)
		require.NoError(p.t, err)
		want, err := p.Native.Run(p.t.Context(), q, query.Options{NoCache: true})
		require.NoError(p.t, err)
		got, err := s.Query(p.t.Context(), q, p.Now())
		require.NoError(p.t, err)
		require.Empty(p.t, query.CommonOf(got).Warnings)
		query.CommonOf(got).AsOf = query.CommonOf(want).AsOf
		require.Empty(p.t, oracle.Diff(p.numbers(want), p.numbers(got)), text)
	}
}

func TestIntegration_EnginesKnowWhoWasAnonymisedOrUnlinked(t *testing.T) {
	for name, requests := range map[string][]erasure.Request{
		"anonymised":  {{Kind: erasure.Anonymise, User: "ada"}, {Kind: erasure.Anonymise, User: "bob"}},
		"one device":  {{Kind: erasure.Unlink, User: "ada", AnonymousID: "tablet"}},
		"all devices": {{Kind: erasure.Unlink, User: "ada"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := newProject(t, sqlgen.DuckDB, june)
			p.send(1, "view", `"anonymousId":"phone"`)
			p.send(1, "view", `"anonymousId":"tablet"`)
			p.send(1, "view", `"userId":"bob"`)
			p.send(2, "buy", `"userId":"ada","anonymousId":"phone"`)
			p.send(2, "buy", `"userId":"ada","anonymousId":"tablet"`)
			p.archive()
			for _, r := range requests {
				p.erase(r)
			}
			p.archive()
			p.askArchive(start(t, sqlgen.DuckDB), questionsAboutPeople...)

			p.send(3, "buy", `"userId":"ada","anonymousId":"phone"`)
			p.send(3, "buy", `"userId":"eve","anonymousId":"tablet"`)
			stats := p.ask("funnel view -> buy within 30d last 60d", query.Options{})
			require.Equal(t, "duckdb", stats.Engine, stats.EngineNote)
		})
	}
}

func TestIntegration_AllEnginesReadWhomAnEventBelongsTo(t *testing.T) {
	if number("SPOOR_ORACLE_WORLDS", 0) == 0 {
		t.Skip("starts each engine; make engines runs it")
	}
	for _, d := range sqlgen.Dialects {
		t.Run(string(d), func(t *testing.T) {
			s := start(t, d)
			p := newProject(t, d, june)
			p.send(1, "view", `"userId":"bob"`)
			p.send(1, "view", `"userId":"kiosk","anonymousId":"phone"`)
			p.send(1, "view", `"userId":"kiosk","anonymousId":"tablet"`)
			p.erase(erasure.Request{Kind: erasure.Unlink, User: "kiosk"})
			p.erase(erasure.Request{Kind: erasure.Anonymise, User: "bob"})
			p.archive()
			p.send(2, "buy", `"userId":"ada","anonymousId":"phone"`)
			p.archive()
			backdate(t, p.Files.String())
			p.askArchive(s, questionsAboutPeople...)
		})
	}
}

func (p *project) warning() string {
	src, err := engines.Source(p.t.Context(), p.Files, "")
	require.NoError(p.t, err)
	return src.Warning
}

func TestIntegration_AnArchiveWarnsWhileOnlyAPartOfItHasADeletion(t *testing.T) {
	p := newProject(t, sqlgen.DuckDB, june)
	p.send(1, "view", `"anonymousId":"phone"`)
	p.send(1, "buy", `"userId":"ada","anonymousId":"phone"`)
	p.archive()
	p.restart(100 * 24 * time.Hour)
	p.archive()
	require.Empty(t, p.warning())

	p.erase(erasure.Request{Kind: erasure.Anonymise, User: "ada"})
	p.archive() // writes only the identity graph
	require.Contains(t, p.warning(), "only a part")
}

func TestIntegration_FilesOfEarlierVersionsAreWrittenAgain(t *testing.T) {
	p := newProject(t, sqlgen.DuckDB, june)
	p.send(1, "view", `"userId":"ada"`)
	p.archive()
	manifest := filepath.Join(p.Files.String(), "manifest", "date=2026-05-01.json")
	text, err := os.ReadFile(manifest)
	require.NoError(t, err)
	text = bytes.Replace(text, []byte("checksum"), []byte("ignored"), 1) // they had none
	require.NoError(t, os.WriteFile(manifest, bytes.ReplaceAll(text, []byte("hasBelongsTo"), []byte("unknown")), 0o600))
	p.restart(1)
	p.archive()
	require.Empty(t, p.warning(), "nothing was ever deleted")

	p.erase(erasure.Request{Kind: erasure.Unlink, User: "nobody"})
	p.archive()
	require.Contains(t, p.warning(), "earlier version")
	require.Equal(t, "spoor", p.ask("trend users of any last 60d", query.Options{}).Engine)
	p.archive()
	require.Empty(t, p.warning())
}

func TestIntegration_EnginesFindThePersonAfterAnyRequests(t *testing.T) {
	first := number("SPOOR_ORACLE_SEED", 0)
	for seed := first; seed < first+number("SPOOR_ORACLE_WORLDS", 1); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewSource(int64(seed)))
			pick := func(of ...string) string { return of[r.Intn(len(of))] }
			p := newProject(t, sqlgen.DuckDB, june)
			s := start(t, sqlgen.DuckDB)
			for range 6 {
				for range 25 {
					user, device := pick("ada", "bob", "kiosk"), pick("phone", "tablet", "laptop", "ada")
					switch n := r.Intn(20); {
					case n < 14:
						ids := []string{`"userId":"` + user + `"`, `"anonymousId":"` + device + `"`}
						p.send(1+r.Intn(2), pick("view", "buy"), pick(ids[0], ids[1], ids[0]+","+ids[1], ids[0]+","+ids[1]))
					case n < 15:
						p.apply(engine.IdentifyEntry(person.IdentifyCall{UserID: []byte(user), AnonymousID: []byte(device)}))
					case n < 17:
						p.erase(erasure.Request{Kind: erasure.Unlink, User: user, AnonymousID: pick("", device)})
					case n < 19:
						p.erase(erasure.Request{Kind: erasure.Allow, User: user})
					default:
						kind := pick("anonymise", "anonymise", "history", "person")
						p.erase(erasure.Request{Kind: erasure.Kind(kind), User: pick(user, device)})
					}
				}
				p.archive()
				p.askArchive(s, questionsAboutPeople[0])
			}
		})
	}
}
