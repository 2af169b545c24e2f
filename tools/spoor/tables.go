package main

import (
	"context"
	"encoding/json"
	"os"
	"time"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// TablesCmd keeps daily query results as Parquet tables.
type TablesCmd struct {
	Config  string        `arg:"" help:"YAML file that defines the tables." type:"existingfile"`
	Archive string        `required:"" help:"The archive: a directory, or s3://BUCKET/PREFIX." placeholder:"PLACE"`
	Place   archivePlace  `embed:"" prefix:"archive-"`
	From    string        `help:"First day, for example 2026-05-01." placeholder:"DATE"`
	To      string        `help:"Last day, exclusive." placeholder:"DATE"`
	Every   time.Duration `help:"Keep running, and update the tables this often." placeholder:"TIME"`
}

// Help implements kong.HelpProvider.
func (TablesCmd) Help() string {
	return `Runs each query for every archived day and writes the results as Parquet next to the archive: tables/NAME/date=2026-05-01/. A day is computed once, and again when its events or the query have changed. A new table is filled for all past days.

    tables:
      - name: daily_active
        query: trend users of any by context.country every day
      - name: checkout
        query: funnel view_product -> purchase_completed within 7d
        refresh: 8          # always recompute the latest 8 days

Examples:

    spoor tables tables.yaml --archive s3://events/prod --archive-endpoint https://s3.example.com
    spoor tables tables.yaml --archive ./archive --every 1h`
}

// Run implements the command.
func (c *TablesCmd) Run(ctx context.Context, env *environment) error {
	if err := checkDates(c.From, c.To); err != nil {
		return err
	}
	text, err := os.ReadFile(c.Config)
	if err != nil {
		return err
	}
	all, err := readTables(text)
	if err != nil {
		return err
	}
	store, err := c.Place.existing(c.Archive)
	if err != nil {
		return err
	}
	server, err := env.connect(1, 2*time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	for {
		r, err := writeTables(ctx, store, all, c.From, c.To,
			func(ctx context.Context, query string) (json.RawMessage, error) {
				return server.Query(ctx, query, false)
			})
		env.printf("%s daily tables written, %s unchanged\n", render.Count(int64(r.Made)),
			render.Count(int64(r.Kept)))
		if c.Every == 0 {
			return err
		}
		if err != nil && ctx.Err() == nil {
			env.notef("spoor: %v; retrying in %s\n", err, c.Every)
		}
		if client.Wait(ctx, c.Every) != nil {
			return nil
		}
	}
}
