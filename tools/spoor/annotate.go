package main

import (
	"context"
	"net/http"
	"strings"

	"spoor/tools/internal/client"
)

type annotateCmd struct {
	Text string `arg:"" help:"What happened."`
	At   string `help:"When: a day, or a time such as 2026-05-01T10:00:00Z. By default now." placeholder:"TIME"`
}

// Help implements kong.HelpProvider.
func (annotateCmd) Help() string {
	return examples("Marks a release, a campaign or an incident on all charts over time. Needs an admin key.",
		`spoor annotate "Release 2.3"`,
		`spoor annotate "Spring campaign" --at 2026-03-20`)
}

// Run implements the command.
func (x *annotateCmd) Run(ctx context.Context, env *environment) error {
	var added struct{ ID, At, Text string }
	body := map[string]string{"text": strings.TrimSpace(x.Text), "at": x.At}
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: "/api/annotations", Body: body}, &added); err != nil {
		return err
	}
	return env.printf("Added %q at %s.\n", added.Text, added.At)
}
