package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/query/sql"
	"spoor/engine/query/sqlgen"
	"spoor/server/archive/engines"
	"spoor/tools/internal/render"
)

type sqlCmd struct {
	Text []string `arg:"" optional:"" help:"The SQL, in quotes. Without it, spoor reads standard input."`

	Format string `help:"Output format: ${enum}." enum:"table,json,csv" default:"table" short:"f"`
	For    string `help:"Print SQL that means the same as this query of the query language. Needs no server." placeholder:"QUERY"`
}

// Help implements kong.HelpProvider.
func (sqlCmd) Help() string {
	return examples("Runs one SELECT on the server, with joins, window functions and subqueries. The tables are events, persons and sessions. See docs/guides/sql.md.",
		"spoor sql 'select event, count(*) from events group by event'",
		"spoor sql --format csv 'select person, timestamp, price from events where price > 100' > large.csv",
		"spoor sql < report.sql",
		"spoor sql --for 'trend users of any by context.device every day last 30d'")
}

// Run implements the command.
func (c *sqlCmd) Run(ctx context.Context, env *environment) error {
	if c.For != "" {
		return translate(env, c.For)
	}
	text, err := queryText(env, c.Text)
	if err != nil {
		return err
	}
	if text == "" {
		return usageError{errors.New("no SQL given; for example: spoor sql 'select event, count(*) from events group by event'")}
	}
	server, err := env.connect(1, time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	result, err := withProgress(ctx, env, server, func(ctx context.Context) (json.RawMessage, error) {
		return server.SQL(ctx, text)
	})
	if err != nil {
		return queryFailed(env, text, err)
	}
	return env.printResult(result, render.Format(c.Format))
}

// translate prints a query as SQL for the server.
func translate(env *environment, text string) error {
	q, err := parser.Parse(text)
	if err != nil {
		return queryFailed(env, text, err)
	}
	statement, err := sql.Translate(q, time.Now())
	if err != nil {
		return err
	}
	_, err = io.WriteString(env.Stdout, statement)
	return err
}

// EngineFlags are the flags for asking another engine, which reads the Parquet archive.
type EngineFlags struct {
	Engine       string `help:"Run the query on this engine, over a Parquet archive: duckdb, clickhouse, spark or trino. Needs --archive and no server." enum:",duckdb,clickhouse,spark,trino" default:""`
	Trino        string `help:"For --engine trino: its URL, followed by the catalog that has the archive, such as http://trino:8080/lake. A password comes from the variable TRINO_PASSWORD." placeholder:"URL"`
	SQL          string `help:"Print the query as SQL for this engine, instead of running it: duckdb, clickhouse, spark or trino. Needs --archive and no server." enum:",duckdb,clickhouse,spark,trino" default:"" name:"sql"`
	Archive      string `help:"The archive: a directory, or s3://BUCKET/PREFIX." placeholder:"PLACE"`
	archivePlace `embed:"" prefix:"archive-"`
}

// source reads what the archive has.
func (f *EngineFlags) source(ctx context.Context, d sqlgen.Dialect) (src sqlgen.Source, err error) {
	if f.Archive == "" {
		return src, usageError{errors.New("--engine and --sql need --archive, the location of the Parquet files")}
	}
	store, err := f.existing(f.Archive)
	if err != nil {
		return src, err
	}
	base, err := engines.Base(f.Archive, f.Endpoint, d)
	if err != nil {
		return src, err
	}
	return engines.Source(ctx, store, base)
}

// Print writes the SQL of a query.
func (f *EngineFlags) Print(ctx context.Context, out io.Writer, text string) error {
	q, err := parser.Parse(text)
	if err != nil {
		return err
	}
	d := sqlgen.Dialect(f.SQL)
	src, err := f.source(ctx, d)
	if err != nil {
		return err
	}
	if d == sqlgen.Spark || d == sqlgen.Trino {
		src = engines.Tables(src)
	}
	t, err := sqlgen.Generate(q, d, src, time.Now())
	if err != nil {
		return err
	}
	if t.Previous != nil {
		_, err = fmt.Fprintf(out, "%s;\n\n-- The range to compare with:\n%s;\n", t.SQL, t.Previous.SQL)
		return err
	}
	_, err = io.WriteString(out, t.SQL+";\n")
	return err
}

// start starts the engine, or connects to it.
func (f *EngineFlags) start(ctx context.Context, d sqlgen.Dialect) (*engines.Session, error) {
	if d != sqlgen.Trino {
		return engines.Start(ctx, d)
	}
	if f.Trino == "" {
		return nil, usageError{errors.New("--engine trino needs --trino, such as http://trino.example.com:8080/lake")}
	}
	return engines.ConnectTrino(ctx, f.Trino)
}

// Ask runs a query on the engine.
func (f *EngineFlags) Ask(ctx context.Context, text string) (json.RawMessage, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return nil, err
	}
	d := sqlgen.Dialect(f.Engine)
	src, err := f.source(ctx, d)
	if err != nil {
		return nil, err
	}
	session, err := f.start(ctx, d)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	if err := session.Use(src); err != nil {
		return nil, err
	}
	result, err := session.Query(ctx, q, time.Now())
	if err != nil {
		return nil, err
	}
	return json.Marshal(result)
}
