package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/peterh/liner"

	"spoor/engine/query/parser"
	"spoor/tools/internal/client"
)

// Prompts of the first and of further lines of a query.
const (
	firstPrompt   = "spoor> "
	furtherPrompt = "  ...> "
)

const promptHelp = `Type a query and press Enter. Tab completes. End a line with \ to continue on the next line.

  funnel view_product -> add_to_cart -> purchase_completed within 7d last 30d
  trend count, users of page_viewed by properties.surface every day
  retention signed_up -> any every week
  sessions gap 30m by context.device
  paths from page_viewed depth 4
  top properties.category of product_clicked limit 20
  events of purchase_completed limit 10

  \h  show this help     \q  quit (or Ctrl-D)     Ctrl-C  clear the line or cancel the query
`

// lineReader reads lines from the user. It returns io.EOF at the end and liner.ErrPromptAborted if
// a line was cleared.
type lineReader interface {
	Prompt(prompt string) (string, error)
	AppendHistory(line string)
}

// prompt runs queries interactively.
func (c *queryCmd) prompt(ctx context.Context, env *environment, server *client.Client) error {
	cooked, err := liner.TerminalMode()
	if err != nil {
		return fmt.Errorf("read terminal mode: %w", err)
	}
	state := liner.NewLiner()
	defer func() { _ = state.Close() }()
	state.SetCtrlCAborts(true)
	state.SetMultiLineMode(true)
	raw, err := liner.TerminalMode()
	if err != nil {
		return fmt.Errorf("read terminal mode: %w", err)
	}
	state.SetTabCompletionStyle(liner.TabPrints)
	state.SetWordCompleter(func(line string, pos int) (string, []string, string) {
		return completeQuery(ctx, server.Complete, line, pos)
	})
	history := historyPath(os.UserConfigDir)
	readHistory(state, history)

	env.printf("%s at %s. \\h helps, \\q leaves.\n", "Spoor "+build().Version, server.Server())
	ask := func(text string) error {
		// Restore the normal terminal mode while a query runs, so that Ctrl-C cancels it.
		_ = cooked.ApplyMode()
		defer func() { _ = raw.ApplyMode() }()
		ctx, stop := signal.NotifyContext(context.WithoutCancel(ctx), os.Interrupt)
		defer stop()
		return c.ask(ctx, env, server, text)
	}
	err = converse(env, state, ask)
	return errors.Join(err, writeHistory(state, history))
}

// maxCompletionWait is how long Tab waits for the server.
const maxCompletionWait = time.Second

// completeQuery returns the text before the completed word, the candidates, and the text after it.
// pos counts characters.
func completeQuery(ctx context.Context, complete func(context.Context, string, int) ([]parser.Suggestion, error),
	line string, pos int,
) (string, []string, string) {
	ctx, cancel := context.WithTimeout(ctx, maxCompletionWait)
	defer cancel()
	at := len(string([]rune(line)[:pos]))
	list, err := complete(ctx, line, at)
	if err != nil || len(list) == 0 {
		return line[:at], nil, line[at:]
	}
	// All candidates replace the same text.
	from, to := list[0].From, list[0].To
	var words []string
	for _, s := range list {
		if s.From == from && s.To == to {
			words = append(words, s.Text)
		}
	}
	if from > len(line) || to > len(line) || from > to {
		return line[:at], nil, line[at:]
	}
	return line[:from], words, line[to:]
}

// converse reads and runs queries until the user quits.
func converse(env *environment, lines lineReader, ask func(text string) error) error {
	var parts []string
	for {
		prompt := firstPrompt
		if len(parts) > 0 {
			prompt = furtherPrompt
		}
		line, err := lines.Prompt(prompt)
		switch {
		case errors.Is(err, io.EOF):
			env.printf("\n")
			return nil
		case errors.Is(err, liner.ErrPromptAborted):
			parts = nil
			continue
		case err != nil:
			return fmt.Errorf("read a line: %w", err)
		}
		if more, ok := strings.CutSuffix(strings.TrimRight(line, " \t"), `\`); ok {
			parts = append(parts, more)
			continue
		}
		text := strings.TrimSpace(strings.Join(append(parts, line), "\n"))
		parts = nil
		switch text {
		case "":
			continue
		case `\q`:
			return nil
		case `\h`, `\?`, "help":
			_, _ = io.WriteString(env.Stdout, promptHelp)
			continue
		}
		lines.AppendHistory(strings.ReplaceAll(text, "\n", " "))
		if err := ask(text); err != nil && !errors.Is(err, errReported) {
			env.notef("spoor: %v\n", err)
		}
	}
}

// historyPath returns the file with the query history, or "" if there is none.
func historyPath(configDir func() (string, error)) string {
	dir, err := configDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "spoor", "history")
}

func readHistory(state *liner.State, path string) {
	if path == "" {
		return
	}
	f, err := os.Open(path)
	if err != nil {
		return // missing or unreadable; the prompt works without a history
	}
	defer func() { _ = f.Close() }()
	_, _ = state.ReadHistory(f)
}

// writeHistory saves the history, readable by the user only: queries may contain names.
func writeHistory(state *liner.State, path string) error {
	if path == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("save history: %w", err)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return fmt.Errorf("save history: %w", err)
	}
	_, err = state.WriteHistory(f)
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("save history: %w", err)
	}
	return nil
}
