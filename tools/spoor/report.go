package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"spoor/server/analytics/reports"
	"spoor/tools/internal/client"
)

const reportsPath = "/api/reports"

// reportCmd groups the commands for scheduled reports.
type reportCmd struct {
	List   reportListCmd   `cmd:"" help:"List scheduled reports, and when they were sent."`
	Send   reportSendCmd   `cmd:"" help:"Send a report now."`
	Delete reportDeleteCmd `cmd:"" help:"Delete a scheduled report."`
}

type reportListCmd struct {
	jsonFlag
}

// Run implements the command.
func (x *reportListCmd) Run(ctx context.Context, env *environment) error {
	var list struct{ Reports []reports.Status }
	if done, err := x.ask(ctx, env, client.Request{Path: reportsPath}, &list); done {
		return err
	}
	t := tabwriter.NewWriter(env.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "NAME\tTITLE\tTO\tLAST SENT\tNEXT")
	for _, r := range list.Reports {
		sent := "never"
		if !r.Sent.IsZero() {
			sent = r.Sent.Format(time.DateTime)
		}
		to := strings.Join(slices.Concat(r.Channels, r.Emails), ", ")
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\n", r.Name, r.Title, to, sent, r.Next.Format(time.DateTime))
		if r.Error != "" {
			_, _ = fmt.Fprintf(t, "  %s\n", r.Error)
		}
		for recipient, problem := range r.Failed {
			_, _ = fmt.Fprintf(t, "  %s: %s\n", recipient, problem)
		}
	}
	return t.Flush()
}

type reportSendCmd struct {
	Name string   `arg:"" help:"Name of the report."`
	To   []string `help:"Send a test to these mail addresses instead of the recipients." placeholder:"ADDRESS"`
}

// Help implements kong.HelpProvider.
func (reportSendCmd) Help() string {
	return examples("Needs an admin key.", "spoor report send weekly", "spoor report send weekly --to ada@example.com")
}

// Run implements the command.
func (x *reportSendCmd) Run(ctx context.Context, env *environment) error {
	var result struct{ Sent int64 }
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: reportsPath + "/" + url.PathEscape(x.Name) + "/test", Body: map[string][]string{"emails": x.To}}, &result); err != nil {
		return err
	}
	return env.printf("Sent %s.\n", countOf(result.Sent, "message"))
}

type reportDeleteCmd struct {
	Name string `arg:"" help:"Name of the report."`
}

// Run implements the command.
func (x *reportDeleteCmd) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: reportsPath + "/" + url.PathEscape(x.Name)},
		"Deleted the report %s.\n", x.Name)
}
