package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"spoor/tools/internal/client"
)

// DeadLettersCmd groups the dead-letter commands.
type DeadLettersCmd struct {
	List   deadLettersList   `cmd:"" help:"List dead letters as JSON lines, oldest first."`
	Count  deadLettersCount  `cmd:"" help:"Count dead letters by event and reason."`
	Replay deadLettersReplay `cmd:"" help:"Process dead letters again with the current schemas and settings. Accepted events are stored and leave the list."`
	Purge  deadLettersPurge  `cmd:"" help:"Delete dead letters permanently."`
}

// deadLettersFilter is shared by the dead-letter commands.
type deadLettersFilter struct {
	Filter map[string]string `help:"Only dead letters that match: event, reason, source, path, or received from or to a time. For example --filter event=purchase --filter from=2026-05-01." placeholder:"KEY=VALUE"`
}

var filterKeys = []string{"event", "reason", "source", "path", "from", "to"}

func (f *deadLettersFilter) args() (url.Values, error) {
	args := url.Values{}
	for key, value := range f.Filter {
		if !slices.Contains(filterKeys, key) {
			return nil, fmt.Errorf("--filter: unknown key %s; known keys: %q", key, filterKeys)
		}
		args.Set(key, value)
	}
	return args, nil
}

type deadLettersList struct {
	deadLettersFilter
	Limit int `help:"Maximum number of dead letters." default:"100" placeholder:"N"`
}

// Run implements the command.
func (x *deadLettersList) Run(ctx context.Context, env *environment) error {
	args, err := x.args()
	if err != nil {
		return err
	}
	const page = 500
	for left := x.Limit; left > 0; {
		args.Set("limit", fmt.Sprint(min(left, page)))
		var answer struct {
			DeadLetters []json.RawMessage `json:"letters"`
			Next        string
		}
		if err := env.call(ctx, client.Request{Path: "/api/dlq", Args: args}, &answer); err != nil {
			return err
		}
		for _, l := range answer.DeadLetters {
			env.printf("%s\n", l)
		}
		left -= len(answer.DeadLetters)
		if answer.Next == "" {
			return nil
		}
		args.Set("after", answer.Next)
	}
	return nil
}

type deadLettersCount struct{ deadLettersFilter }

// Run implements the command.
func (x *deadLettersCount) Run(ctx context.Context, env *environment) error {
	args, err := x.args()
	if err != nil {
		return err
	}
	var answer struct {
		DeadLetters int `json:"letters"`
		Bytes       int64
		Counts      []struct {
			Event, Reason, Path string
			Version             int
			DeadLetters         int `json:"letters"`
		}
	}
	if err := env.call(ctx, client.Request{Path: "/api/dlq/count", Args: args}, &answer); err != nil {
		return err
	}
	rows := [][]string{{"EVENT", "REASON", "PATH", "SCHEMA", "COUNT"}}
	for _, x := range answer.Counts {
		version := ""
		if x.Version > 0 {
			version = fmt.Sprint("v", x.Version)
		}
		rows = append(rows, []string{x.Event, x.Reason, x.Path, version, fmt.Sprint(x.DeadLetters)})
	}
	if err := env.table(rows); err != nil {
		return err
	}
	return env.printf("%d in total, %d bytes\n", answer.DeadLetters, answer.Bytes)
}

type deadLettersReplay struct{ deadLettersFilter }

// Run implements the command.
func (x *deadLettersReplay) Run(ctx context.Context, env *environment) error {
	args, err := x.args()
	if err != nil {
		return err
	}
	var answer struct{ Replayed, Duplicates, Refused int }
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: "/api/dlq/replay", Args: args}, &answer); err != nil {
		return err
	}
	return env.printf("%d stored, %d duplicates, %d rejected again and kept\n", answer.Replayed,
		answer.Duplicates, answer.Refused)
}

type deadLettersPurge struct {
	deadLettersFilter
	All bool `help:"Delete all dead letters."`
}

// Run implements the command.
func (x *deadLettersPurge) Run(ctx context.Context, env *environment) error {
	args, err := x.args()
	if err != nil {
		return err
	}
	if len(args) == 0 && !x.All {
		return errors.New("give a --filter, or --all")
	}
	var answer struct{ Purged int }
	if err := env.call(ctx, client.Request{Method: http.MethodDelete, Path: "/api/dlq", Args: args}, &answer); err != nil {
		return err
	}
	return env.printf("%d dead letters deleted\n", answer.Purged)
}
