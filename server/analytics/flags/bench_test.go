package flags

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"spoor/engine/event"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/segment/batch"
	"spoor/server/core/docstore"
	"spoor/server/core/docstore/docstoretest"
)

// fixed has persons who have a plan and a variant of each experiment.
type fixed struct{}

func (f *fixed) KnowsID(string) (asUser, asAnonymous bool) { return true, false }

func (f *fixed) FindPerson(userID, _ string, paths []string) (Person, bool) {
	p := Person{FirstID: userID}
	for _, path := range paths {
		switch path {
		case "plan":
			p.Traits = append(p.Traits, event.Leaf{Path: path, Kind: batch.KindString, Text: []byte("pro")})
		case "country", "version":
		default:
			p.Traits = append(p.Traits, event.Leaf{Path: path, Kind: batch.KindString, Text: []byte("on")})
		}
	}
	return p, true
}

func (f *fixed) Assign(context.Context, string, string, map[string]string) error { return nil }

func (f *fixed) MembersOf(context.Context, *parser.InCohort) (*query.Cohort, error) { return nil, nil }

// hundred returns 100 flags: by condition, by share, by both, and experiments.
func hundred() *Flags {
	log := docstoretest.NewLog()
	for i := range 100 {
		text := [...]string{
			`{"rules":[{"where":"plan = \"pro\" and country in (\"DE\",\"AT\")"}]}`,
			`{"rules":[{"percent":30}]}`,
			`{"rules":[{"where":"version >= \"2.1\""},{"percent":10}]}`,
			`{"rules":[{"split":[{"variant":"on","percent":50},{"variant":"off","percent":50}]}]}`,
		}[i%4]
		_, _ = log.Commit(context.Background(), docstore.Change{Kind: spec.Kind, Name: fmt.Sprintf("f%d", i), Value: []byte(text)})
	}
	return New(docstore.New(log, log.Commit), &fixed{}, Options{
		Now: time.Now, Log: slog.New(slog.DiscardHandler),
		Expose: func(context.Context, *Subject, []Exposure) error { return nil },
	})
}

func BenchmarkEvaluate(b *testing.B) {
	f := hundred()
	for name, flags := range map[string][]string{"condition": {"f0"}, "share": {"f1"}, "experiment": {"f3"}, "all": nil} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				who := &Subject{UserID: "u1", MayKeep: true, Attributes: map[string]any{"targetingKey": "u1", "country": "DE", "version": "2.0"}}
				if _, err := f.Evaluate(b.Context(), who, false, flags...); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
