package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"spoor/tools/internal/client"
)

// RetentionCmd groups the retention commands.
type RetentionCmd struct {
	Show retentionShow `cmd:"" default:"1" help:"Show how long events are kept, and what expires at the next midnight UTC."`
	Set  retentionSet  `cmd:"" help:"Set how long events are kept."`
	Undo retentionUndo `cmd:"" help:"Go back to the previous setting, before the new one deletes anything."`
}

// Help implements kong.HelpProvider.
func (RetentionCmd) Help() string {
	return `Events expire in whole days: with 90d, today and the 90 days before it are kept. Older events are rejected on arrival.

If a new setting deletes stored events, it shows them and asks. It deletes nothing for 24 hours; until then, spoor retention undo goes back. Expired events do not come back if you later choose a longer time, but you can import them again.

--dedupe 30d recognizes duplicates for 30 days after an event was received, instead of for as long as the event is kept. It saves memory. Events older than that become dead letters, because they may already be stored.

--local 90d moves events older than 90 days from local disks to object storage. Queries still find them. It needs spoor serve --archive and --dedupe of at most the same time.

Examples:

    spoor retention
    spoor retention set 365d --event page_viewed=90d --dry-run
    spoor retention set forever --dedupe 30d
    spoor retention set forever --dedupe 30d --local 90d
    spoor retention set forever
    spoor retention undo`
}

type retentionAnswer struct {
	Default int
	Events  map[string]int
	First   string
	Firsts  map[string]string
	Dedupe  int
	Local   int

	DedupeFirst string
	Expiring    []struct {
		Event         string
		Days          int
		Events, Bytes int64
	}
	Affected  affected
	DeletesAt time.Time // zero if no change is waiting
}

// events returns the number of events that expire.
func (a *retentionAnswer) events() (sum int64) {
	for _, e := range a.Expiring {
		sum += e.Events
	}
	return sum
}

func keptText(days int) string {
	if days == 0 {
		return "forever"
	}
	return fmt.Sprintf("%dd", days)
}

type retentionShow struct {
	jsonFlag
}

// Run implements the command.
func (x *retentionShow) Run(ctx context.Context, env *environment) error {
	var a retentionAnswer
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/retention"}, &a); done {
		return err
	}
	return env.retention(&a, "at the next midnight UTC")
}

type retentionSet struct {
	Default string            `arg:"" help:"How long to keep events: 365d, or forever."`
	Event   map[string]string `help:"A different time for one event name: --event page_viewed=90d." placeholder:"NAME=TIME"`
	Dedupe  string            `help:"How long to recognize duplicates: 30d, or forever (as long as events are kept)." placeholder:"TIME" default:"forever"`
	Local   string            `help:"How long to keep events on local disks: 90d, or forever (as long as events are kept)." placeholder:"TIME" default:"forever"`
	DryRun  bool              `help:"Show what would be deleted, and change nothing."`
	Now     bool              `help:"Delete expired events at once, instead of after 24 hours."`
	Yes     bool              `help:"Do not ask."`
	jsonFlag
}

// Run implements the command.
func (x *retentionSet) Run(ctx context.Context, env *environment) error {
	rules := struct {
		Default int            `json:"default"`
		Events  map[string]int `json:"events,omitempty"`
		Dedupe  int            `json:"dedupe,omitempty"`
		Local   int            `json:"local,omitempty"`
	}{Events: map[string]int{}}
	var err error
	if rules.Default, err = daysOf(x.Default); err != nil {
		return err
	}
	for name, text := range x.Event {
		if rules.Events[name], err = daysOf(text); err != nil {
			return fmt.Errorf("--event %s: %w", name, err)
		}
	}
	if rules.Dedupe, err = daysOf(x.Dedupe); err != nil {
		return fmt.Errorf("--dedupe: %w", err)
	}
	if rules.Local, err = daysOf(x.Local); err != nil {
		return fmt.Errorf("--local: %w", err)
	}
	if !x.DryRun && !x.Yes {
		if err := x.confirm(ctx, env, rules); err != nil {
			return err
		}
	}
	args := url.Values{}
	if x.DryRun {
		args.Set("dryRun", "1")
	}
	if x.Now {
		args.Set("now", "1")
	}
	var a retentionAnswer
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodPut, Path: "/api/retention", Args: args, Body: rules}, &a); done {
		return err
	}
	when := "now"
	if x.DryRun {
		when = "with this setting"
	}
	return env.retention(&a, when)
}

// confirm shows which events the rules would delete, if any, and asks whether to go on.
func (x *retentionSet) confirm(ctx context.Context, env *environment, rules any) error {
	args := url.Values{"dryRun": {"1"}}
	if x.Now {
		args.Set("now", "1")
	}
	var preview retentionAnswer
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: "/api/retention", Args: args, Body: rules}, &preview); err != nil {
		return err
	}
	if len(preview.Expiring) == 0 {
		return nil
	}
	text := fmt.Sprintf("This deletes %s.\n", preview.Affected.describe(preview.events()))
	if preview.DeletesAt.IsZero() {
		text += "They are deleted at once. This cannot be undone."
	} else {
		text += "Nothing is deleted before " + timeText(preview.DeletesAt) + ". Until then, spoor retention undo keeps them."
	}
	return env.confirm(text)
}

type retentionUndo struct {
	jsonFlag
}

// Run implements the command.
func (x *retentionUndo) Run(ctx context.Context, env *environment) error {
	var now struct {
		DeletesAt time.Time
		Previous  json.RawMessage
	}
	if err := env.call(ctx, client.Request{Path: "/api/retention"}, &now); err != nil {
		return err
	}
	if now.DeletesAt.IsZero() {
		return errors.New("there is nothing to undo: no change of the retention is waiting to delete events")
	}
	var a retentionAnswer
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodPut, Path: "/api/retention", Body: now.Previous}, &a); done {
		return err
	}
	return env.retention(&a, "now")
}

func timeText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// daysOf parses a number of days: 90d, 90 or forever.
func daysOf(text string) (int, error) {
	if text == "forever" {
		return 0, nil
	}
	days, err := strconv.Atoi(strings.TrimSuffix(text, "d"))
	if err != nil || days < 1 {
		return 0, fmt.Errorf("invalid retention time %q; write it as 90d, or forever", text)
	}
	return days, nil
}

func (env *environment) retention(a *retentionAnswer, when string) error {
	rows := [][]string{{"EVENTS", "KEPT", "FIRST DAY"}, {"all others", keptText(a.Default), a.First}}
	for name, days := range a.Events {
		rows = append(rows, []string{name, keptText(days), a.Firsts[name]})
	}
	if err := env.table(rows); err != nil {
		return err
	}
	if a.Dedupe > 0 || a.DedupeFirst != "" {
		env.printf("Duplicates are recognized %s, now from %s on.\n",
			map[bool]string{true: "forever", false: "for " + keptText(a.Dedupe)}[a.Dedupe == 0],
			a.DedupeFirst)
	}
	if a.Local > 0 {
		env.printf("Nodes with an archive keep events on local disks for %s; older events are in object storage.\n", keptText(a.Local))
	}
	if !a.DeletesAt.IsZero() {
		when = "on " + timeText(a.DeletesAt) + ", unless you run spoor retention undo"
	}
	if len(a.Expiring) == 0 {
		return env.printf("Nothing expires %s.\n", when)
	}
	env.printf("\nExpires %s:\n", when)
	rows = [][]string{{"EVENT", "DAYS", "EVENTS", "BYTES"}}
	for _, e := range a.Expiring {
		rows = append(rows, []string{e.Event, fmt.Sprint(e.Days), fmt.Sprint(e.Events), fmt.Sprint(e.Bytes)})
	}
	return env.table(rows)
}
