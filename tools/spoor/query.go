package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"spoor/engine/query/parser"
	"spoor/tools/internal/client"

	"spoor/tools/internal/render"
)

type queryCmd struct {
	Text []string `arg:"" optional:"" help:"The query. Put it in quotes, because > has a meaning in the shell. Without it, spoor reads standard input or opens a prompt."`

	Format      string `help:"Output format: ${enum}." enum:"table,json,csv" default:"table" short:"f"`
	Explain     bool   `help:"Show how the query is executed." xor:"mode"`
	Fmt         bool   `help:"Format the query text and print it. Needs no server." xor:"mode"`
	EngineFlags `embed:""`
}

// Help implements kong.HelpProvider.
func (queryCmd) Help() string {
	return examples("Runs a query: funnel, trend, retention, sessions, paths, top, events and more. See docs/query-language.md.",
		"spoor query 'funnel view_product -> add_to_cart -> purchase_completed within 7d last 30d'",
		"spoor query --format csv 'trend users of any every day last 30d' > users.csv",
		"spoor query 'retention signed_up -> any every week'",
		"spoor query --explain 'top properties.category of purchase_completed'",
		"spoor query --fmt < checkout.query",
		"spoor query --engine duckdb --archive s3://events/prod 'trend users of any every day last 30d'",
		"spoor query --sql duckdb --archive s3://events/prod 'trend users of any every day last 30d' > users.sql",
		"spoor query                                            # interactive prompt")
}

// maxQueryBytes is the maximum length of a query from standard input.
const maxQueryBytes = 1 << 20

// queryText returns the query on the command line or from standard input. It is "" if there is none and standard
// input is a terminal.
func queryText(env *environment, words []string) (string, error) {
	text := strings.Join(words, " ")
	if text != "" || env.StdinTerminal {
		return text, nil
	}
	data, err := io.ReadAll(io.LimitReader(env.Stdin, maxQueryBytes+1))
	if err != nil {
		return "", fmt.Errorf("read query: %w", err)
	}
	if len(data) > maxQueryBytes {
		return "", usageError{fmt.Errorf("the query is longer than %d bytes", maxQueryBytes)}
	}
	if text = strings.TrimSpace(string(data)); text == "" {
		return "", usageError{errors.New("no query given")}
	}
	return text, nil
}

// Run implements the command.
func (c *queryCmd) Run(ctx context.Context, env *environment) error {
	text, err := queryText(env, c.Text)
	if err != nil {
		return err
	}
	if c.Fmt {
		if text == "" {
			return usageError{errors.New("--fmt: no query given")}
		}
		return layOut(env, text)
	}
	if c.EngineFlags.SQL != "" || c.Engine != "" {
		return c.askArchive(ctx, env, text)
	}
	server, err := env.connect(1, time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	if text == "" {
		return c.prompt(ctx, env, server)
	}
	return c.ask(ctx, env, server, text)
}

// ask runs a query and prints the result.
func (c *queryCmd) ask(ctx context.Context, env *environment, server *client.Client, text string) error {
	answer, err := withProgress(ctx, env, server, func(ctx context.Context) (json.RawMessage, error) {
		return server.Query(ctx, text, c.Explain)
	})
	if err != nil {
		return queryFailed(env, text, err)
	}
	return env.printResult(answer, render.Format(c.Format))
}

// askArchive runs the query on another engine, or prints the SQL for it.
func (c *queryCmd) askArchive(ctx context.Context, env *environment, text string) error {
	if text == "" {
		return usageError{errors.New("no query given")}
	}
	var answer json.RawMessage
	var err error
	if c.EngineFlags.SQL != "" {
		err = c.Print(ctx, env.Stdout, text)
	} else {
		answer, err = c.Ask(ctx, text)
	}
	if err != nil || answer == nil {
		return queryFailed(env, text, err)
	}
	return env.printResult(answer, render.Format(c.Format))
}

// layOut prints the formatted query.
func layOut(env *environment, text string) error {
	formatted, err := parser.Format(text)
	if err != nil {
		return queryFailed(env, text, err)
	}
	return env.printf("%s\n", formatted)
}

// queryFailed points to the position of an error in the query, if it has one.
func queryFailed(env *environment, text string, err error) error {
	var e *client.Error
	if place, ok := errors.AsType[*parser.Error](err); ok {
		e = &client.Error{Code: place.Code, Message: place.Message, Line: place.Line, Column: place.Column, Hint: place.Hint}
		err = e
	} else if !errors.As(err, &e) {
		return err
	}
	caret := render.Caret(text, e.Line, e.Column)
	if caret == "" {
		return err
	}
	env.notef("%s\nspoor: line %d, column %d: %s\n", caret, e.Line, e.Column,
		render.Printable(e.Message))
	if e.Hint != "" {
		env.notef("hint: %s\n", render.Printable(e.Hint))
	}
	return errReported
}

// printResult prints the result of a query.
func (env *environment) printResult(result json.RawMessage, format render.Format) error {
	return render.Answer(env.Stdout, env.Stderr, result, render.Options{Format: format, Width: env.Width, Color: env.hasColor()})
}

func (env *environment) hasColor() bool {
	return env.StdoutTerminal && env.Getenv("NO_COLOR") == "" && env.Getenv("TERM") != "dumb"
}
