package main

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/sqlgen"
)

//go:embed dbt
var dbtFiles embed.FS

type dbtCmd struct {
	Init dbtInitCmd `cmd:"" help:"Write a dbt project with people, sessions, a funnel, retention and attribution."`
}

type dbtInitCmd struct {
	Dir string `arg:"" help:"A new or empty directory."`

	Archive      string   `help:"The archive: a directory, or s3://BUCKET/PREFIX." placeholder:"PLACE" required:""`
	Funnel       []string `help:"The steps of the funnel. Default: the most frequent events." placeholder:"EVENT"`
	Conversion   string   `help:"The event to attribute to campaigns. Default: the last step of the funnel." placeholder:"EVENT"`
	archivePlace `embed:"" prefix:"archive-"`
}

// Help implements kong.HelpProvider.
func (dbtInitCmd) Help() string {
	return examples("Writes a dbt project for DuckDB whose models read the Parquet archive. Change them, or write SQL for other questions with spoor query --sql duckdb. See docs/guides/archive.md.",
		"spoor dbt init ./analytics --archive /var/lib/spoor-archive --funnel view_product,add_to_cart,purchase_completed",
		"cd analytics && pip install dbt-duckdb && dbt build")
}

// Run implements the command.
func (c *dbtInitCmd) Run(ctx context.Context, env *environment) error {
	if entries, err := os.ReadDir(c.Dir); err == nil && len(entries) > 0 {
		return usageError{fmt.Errorf("%s is not empty; choose a new directory", c.Dir)}
	}
	place := EngineFlags{Archive: c.Archive, archivePlace: c.archivePlace}
	src, err := place.source(ctx, sqlgen.DuckDB)
	if err != nil {
		return err
	}
	if len(src.Files) == 0 {
		return errors.New("the archive has no events yet; it gets a day some hours after it ends")
	}
	models, err := c.models(src)
	if err != nil {
		return err
	}
	err = fs.WalkDir(dbtFiles, "dbt", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := dbtFiles.ReadFile(name)
		if err != nil {
			return err
		}
		models[strings.TrimPrefix(name, "dbt/")] = strings.ReplaceAll(string(text), "{{ARCHIVE}}", strings.TrimSuffix(src.Base, "/"))
		return nil
	})
	if err != nil {
		return err
	}
	for name, text := range models {
		path := filepath.Join(c.Dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			return err
		}
	}
	if len(c.Funnel) == 0 {
		env.notef("The funnel has the most frequent events. To choose its steps, use --funnel.\n")
	}
	return env.printf("Wrote a dbt project to %s. To build it:\n\n    cd %s\n    pip install dbt-duckdb\n    dbt build\n", c.Dir, c.Dir)
}

// models returns the SQL of the models by the name of their files.
func (c *dbtInitCmd) models(src sqlgen.Source) (map[string]string, error) {
	steps := c.Funnel
	if len(steps) == 0 {
		steps = frequentEvents(src.Files)
	}
	conversion := cmp.Or(c.Conversion, steps[len(steps)-1])
	for i, name := range steps {
		steps[i] = eventText(name)
	}
	first := slices.MinFunc(src.Files, func(a, b sqlgen.File) int { return cmp.Compare(a.From, b.From) }).From
	// Models are built again and again, so their time range has no end.
	always := " from " + time.UnixMicro(first).UTC().Format(time.DateOnly) + " to 2050-01-01"
	src.EventsTable = "{{ source('spoor', 'events') }}"
	if src.Persons != "" {
		src.PersonsTable = "{{ source('spoor', 'persons') }}"
	}
	by := " by context.campaign"
	questions := map[string]string{
		"funnel":      "funnel " + strings.Join(steps, " -> ") + " within 7d every month" + always,
		"retention":   "retention any -> any every week for 12 first" + always,
		"attribution": "attribution " + eventText(conversion) + by + " model position lookback 30d" + always,
		"sessions":    "sessions by context.device, context.country, context.campaign" + always,
		"people":      "users" + always,
	}
	models := map[string]string{}
	now := time.Now()
	for name, text := range questions {
		q, err := parser.Parse(text)
		if err != nil {
			return nil, err
		}
		sql := ""
		switch name {
		case "sessions":
			sql, err = sqlgen.SessionsTable(q, sqlgen.DuckDB, src, now)
		case "people":
			sql, err = sqlgen.PeopleTable(q, sqlgen.DuckDB, src, now)
		default:
			var t *sqlgen.Translation
			if t, err = sqlgen.Generate(q, sqlgen.DuckDB, src, now); err == nil {
				sql = t.SQL
			}
		}
		if err != nil {
			return nil, err
		}
		models["models/"+name+".sql"] = sql + "\n"
	}
	return models, nil
}

// eventText returns an event name as in a query.
func eventText(name string) string {
	selection := parser.EventSel{Alternatives: []parser.EventMatch{{Name: name}}}
	return selection.String()
}

// frequentEvents returns names of events that have files of their own, at most three.
func frequentEvents(files []sqlgen.File) (names []string) {
	days := map[string]int{}
	for _, f := range files {
		if f.Event != "" {
			days[f.Event]++
		}
	}
	for name := range days {
		names = append(names, name)
	}
	slices.SortFunc(names, func(a, b string) int { return cmp.Or(cmp.Compare(days[b], days[a]), cmp.Compare(a, b)) })
	if len(names) == 0 {
		return []string{"page_viewed", "signed_up"}
	}
	return names[:min(3, len(names))]
}
