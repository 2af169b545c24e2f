package main

import (
	"context"
	"encoding/json"
	"fmt"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

type tailCmd struct {
	Event []string `help:"Event names; all by default." placeholder:"NAME" short:"e"`
	Where string   `help:"Condition in the query language." placeholder:"CONDITION"`
	JSON  bool     `help:"Print whole events as JSON, one per line." name:"json"`
}

// Help implements kong.HelpProvider.
func (tailCmd) Help() string {
	return examples("Shows new events until you press Ctrl-C, and connects again by itself. If there are more than you can read, it skips some and says so; for all events, use spoor export or a destination.",
		"spoor tail",
		"spoor tail --event purchase --where 'price > 100'",
		"spoor tail --json | jq .properties")
}

// Run implements the command.
func (c *tailCmd) Run(ctx context.Context, env *environment) error {
	server, err := env.connect(1, -1)
	if err != nil {
		return err
	}
	defer server.Close()
	note := func(format string, args ...any) { env.notef("spoor: "+format+"\n", args...) }
	for _, warning := range c.warnings(ctx, server) {
		note("%s", render.Printable(warning))
	}
	if env.StdoutTerminal {
		note("waiting for events; Ctrl-C ends")
	}
	return server.Live(ctx, client.LiveFilter{Events: c.Event, Where: c.Where}, client.Listener{
		Event: func(object json.RawMessage) error {
			line := string(object)
			if !c.JSON {
				var err error
				if line, err = render.Event(object, env.hasColor()); err != nil {
					return err
				}
			}
			return env.printf("%s\n", line)
		},
		Skipped: func(events int64) {
			if events == 0 {
				note("too many events at once; some are not shown")
				return
			}
			note("too many events at once; %s are not shown", render.Count(events))
		},
		Lost: func(err error) { note("connection lost, connecting again: %v", err) },
	})
}

// warnings returns names that no event has yet. Whoever waits for an event with a wrong name waits for ever.
func (c *tailCmd) warnings(ctx context.Context, server *client.Client) (warnings []string) {
	names := c.Event
	if len(names) == 0 {
		names = []string{""}
	}
	for _, name := range names {
		text := "events of any"
		if name != "" {
			text = fmt.Sprintf("events of %q", name)
		}
		if c.Where != "" {
			text += " where (\n" + c.Where + "\n)"
		}
		answer, err := server.Query(ctx, text+" last 1h limit 1", false)
		var result struct{ Warnings []string }
		if err == nil && json.Unmarshal(answer, &result) == nil { // an error comes from the stream, too
			warnings = append(warnings, result.Warnings...)
		}
	}
	return warnings
}
