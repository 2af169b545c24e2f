package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"spoor/engine/value"
	"spoor/server/delivery/destinations"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// destinationCmd groups the commands for destinations.
type destinationCmd struct {
	Put    destinationPut    `cmd:"" help:"Create or change a destination."`
	List   destinationList   `cmd:"" help:"List destinations with their progress."`
	Show   destinationShow   `cmd:"" help:"Show a destination and the events that it refused."`
	Test   destinationTest   `cmd:"" help:"Send a test event."`
	Replay destinationReplay `cmd:"" help:"Send events again: all since a time, or those that were refused."`
	Delete destinationDelete `cmd:"" help:"Delete a destination."`
}

func destinationPath(name, what string) string {
	return "/api/destinations/" + url.PathEscape(name) + what
}

func destinationState(d *destinations.Status) string {
	switch {
	case d.Paused:
		return "paused"
	case d.Error != "":
		return "failing: " + render.Printable(d.Error)
	case d.LagSeconds > 10:
		return "catching up"
	}
	return "ok"
}

type destinationPut struct {
	Name     string   `arg:"" help:"Name of the destination."`
	URL      string   `help:"Where to send events: a web address, or kafka://BROKER:9092/TOPIC. Omit it to keep the URL and the secret." name:"url" placeholder:"URL"`
	Type     string   `help:"webhook, segment for any server with Segment's tracking API, or kafka. Default: by the URL." enum:"webhook,segment,kafka," default:"" placeholder:"TYPE"`
	Secret   string   `help:"Key that signs the requests of a webhook (openssl rand -base64 24), Segment's write key, or the password for Kafka." placeholder:"SECRET"`
	Title    string   `help:"Title in the dashboard; NAME by default." placeholder:"TEXT"`
	Event    []string `help:"Event names; all by default." placeholder:"NAME" short:"e"`
	Where    string   `help:"Condition in the query language." placeholder:"CONDITION"`
	Cohort   []string `help:"Saved cohorts: also send an event when somebody enters or leaves them." placeholder:"NAME"`
	Sessions bool     `help:"Also send an event, session_ended, when a session of a person has ended."`
	Pause    bool     `help:"Keep events until you run the command without --pause."`
}

// Help implements kong.HelpProvider.
func (destinationPut) Help() string {
	return examples("The destination gets the events from now on, in batches, each event at least once. For earlier events, run spoor destination replay. Needs an admin key.",
		"spoor destination put crm --url https://crm.example/events --event purchase --where 'price > 100'",
		"spoor destination put mailing --url https://mail.example/hook --cohort 'big spenders' --event cohort_entered",
		"spoor destination put crm --url https://crm.example/events --sessions --event session_ended",
		"spoor destination put lake --url kafka://broker1:9092,broker2:9092/events",
		"spoor destination put warehouse --type segment --url https://rudder.example --secret WRITE_KEY")
}

// Run implements the command.
func (x *destinationPut) Run(ctx context.Context, env *environment) error {
	kind := x.Type
	if kind == "" && strings.HasPrefix(x.URL, "kafka://") {
		kind = "kafka"
	}
	if kind == "" && x.URL == "" {
		var old destinations.Status
		if err := env.call(ctx, client.Request{Path: destinationPath(x.Name, "")}, &old); err != nil {
			return fmt.Errorf("%w; a new destination needs --url", err)
		}
		kind = old.Type
	}
	body := map[string]any{
		"title": cmp.Or(x.Title, x.Name), "type": cmp.Or(kind, "webhook"), "url": x.URL, "secret": x.Secret, "events": x.Event,
		"where": x.Where, "cohorts": x.Cohort, "sessions": x.Sessions, "paused": x.Pause,
	}
	var d destinations.Status
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: destinationPath(x.Name, ""), Body: body}, &d); err != nil {
		return err
	}
	env.warn(d.Warnings)
	return env.printf("Saved %s. Check that events arrive: spoor destination test %s\n", render.Printable(d.Name), render.Printable(d.Name))
}

type destinationList struct {
	jsonFlag
}

// Run implements the command.
func (x *destinationList) Run(ctx context.Context, env *environment) error {
	var all struct{ Destinations []destinations.Status }
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/destinations"}, &all); done {
		return err
	}
	rows := [][]string{{"NAME", "TO", "DELIVERED", "REFUSED", "LAG", "STATE"}}
	for _, d := range all.Destinations {
		rows = append(rows, []string{d.Name, d.Host, render.Count(d.Delivered), render.Count(d.Failed), render.Duration(d.LagSeconds), destinationState(&d)})
	}
	return env.list(rows, "No destinations. Create one: spoor destination put crm --url https://crm.example/events")
}

type destinationShow struct {
	Name string `arg:"" help:"Name of the destination."`
	jsonFlag
}

// Run implements the command.
func (x *destinationShow) Run(ctx context.Context, env *environment) error {
	var d destinations.Status
	if done, err := x.ask(ctx, env, client.Request{Path: destinationPath(x.Name, "")}, &d); done {
		return err
	}
	env.printf("%s (%s, %s): %s\n%s delivered, %s refused\n", render.Printable(d.Title), d.Type, render.Printable(d.Host),
		destinationState(&d), countOf(d.Delivered, "event"), render.Count(d.Failed))
	if len(d.Failures) == 0 {
		return nil
	}
	rows := [][]string{{"REFUSED EVENT", "NAME", "TIME", "REASON"}}
	for _, f := range d.Failures {
		rows = append(rows, []string{f.EventID, f.EventName, f.Time.Format(time.DateTime), strings.TrimSpace(f.Reason)})
	}
	env.printf("\n")
	return env.table(rows)
}

type destinationTest struct {
	Name string `arg:"" help:"Name of the destination."`
}

// Run implements the command.
func (x *destinationTest) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodPost, Path: destinationPath(x.Name, "/test")},
		"The test event arrived.\n")
}

type destinationReplay struct {
	Name   string `arg:"" help:"Name of the destination."`
	Since  string `help:"Send all events received since this time again, such as 2026-05-01 or 2026-05-01T10:00:00Z." placeholder:"TIME"`
	Failed bool   `help:"Send the events again that the destination refused."`
}

// Help implements kong.HelpProvider.
func (destinationReplay) Help() string {
	return examples("The other system should ignore eventIds that it knows.",
		"spoor destination replay crm --since 2026-05-01", "spoor destination replay crm --failed")
}

// Run implements the command.
func (x *destinationReplay) Run(ctx context.Context, env *environment) error {
	if x.Failed == (x.Since != "") {
		return usageError{errors.New("give either --since or --failed")}
	}
	since := x.Since
	if at, ok := value.ParseUTC(since); ok {
		since = at.Format(time.RFC3339Nano)
	} else if !x.Failed {
		return usageError{fmt.Errorf("--since: %q is not a time; write 2026-05-01 or 2026-05-01T10:00:00Z", since)}
	}
	body := map[string]any{"since": since, "failed": x.Failed}
	var result struct{ Delivered, Failed int64 }
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: destinationPath(x.Name, "/replay"), Body: body}, &result); err != nil {
		return err
	}
	if x.Failed {
		return env.printf("%s arrived, %s were refused again.\n", countOf(result.Delivered, "event"), render.Count(result.Failed))
	}
	return env.printf("Sending. Follow the progress: spoor destination list\n")
}

type destinationDelete struct {
	Name string `arg:"" help:"Name of the destination."`
}

// Run implements the command.
func (x *destinationDelete) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: destinationPath(x.Name, "")},
		"Deleted %s.\n", render.Printable(x.Name))
}
