package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"spoor/engine/value"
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

type destination struct {
	Name       string    `json:"name"`
	Title      string    `json:"title"`
	Type       string    `json:"type"`
	Host       string    `json:"host"`
	Paused     bool      `json:"paused"`
	LagSeconds float64   `json:"lag_seconds"`
	Delivered  int64     `json:"delivered"`
	Failed     int64     `json:"failed"`
	LastSent   time.Time `json:"last_sent"`
	Error      string    `json:"error"`
	Warnings   []string  `json:"warnings"`
	Failures   []struct {
		EventID   string    `json:"eventId"`
		EventName string    `json:"eventName"`
		Timestamp time.Time `json:"timestamp"`
		Reason    string    `json:"reason"`
	} `json:"failures"`
}

func (d *destination) state() string {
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
func (x *destinationPut) Run(ctx context.Context, c *adminConsole) error {
	kind := x.Type
	if kind == "" && strings.HasPrefix(x.URL, "kafka://") {
		kind = "kafka"
	}
	if kind == "" && x.URL == "" {
		var old destination
		if _, err := c.call(ctx, http.MethodGet, destinationPath(x.Name, ""), nil, nil, &old); err != nil {
			return fmt.Errorf("%w; a new destination needs --url", err)
		}
		kind = old.Type
	}
	body, err := json.Marshal(map[string]any{
		"title": cmp.Or(x.Title, x.Name), "type": cmp.Or(kind, "webhook"), "url": x.URL, "secret": x.Secret, "events": x.Event,
		"where": x.Where, "cohorts": x.Cohort, "sessions": x.Sessions, "paused": x.Pause,
	})
	if err != nil {
		return err
	}
	var d destination
	if _, err := c.call(ctx, http.MethodPut, destinationPath(x.Name, ""), nil, body, &d); err != nil {
		return err
	}
	c.warn(d.Warnings)
	_, err = fmt.Fprintf(c.Stdout, "Saved %s. Check that events arrive: spoor destination test %s\n", render.Printable(d.Name), render.Printable(d.Name))
	return err
}

type destinationList struct {
	JSON bool `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *destinationList) Run(ctx context.Context, c *adminConsole) error {
	var all struct{ Destinations []destination }
	answer, err := c.call(ctx, http.MethodGet, "/api/destinations", nil, nil, &all)
	if err != nil {
		return err
	}
	if x.JSON {
		_, err := fmt.Fprintln(c.Stdout, string(answer))
		return err
	}
	if len(all.Destinations) == 0 {
		_, err := fmt.Fprintln(c.Stdout, "No destinations. Create one: spoor destination put crm --url https://crm.example/events")
		return err
	}
	rows := [][]string{{"NAME", "TO", "DELIVERED", "REFUSED", "LAG", "STATE"}}
	for i := range all.Destinations {
		d := &all.Destinations[i]
		rows = append(rows, []string{d.Name, d.Host, render.Count(d.Delivered), render.Count(d.Failed), render.Duration(d.LagSeconds), d.state()})
	}
	return c.table(rows)
}

type destinationShow struct {
	Name string `arg:"" help:"Name of the destination."`
	JSON bool   `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *destinationShow) Run(ctx context.Context, c *adminConsole) error {
	var d destination
	answer, err := c.call(ctx, http.MethodGet, destinationPath(x.Name, ""), nil, nil, &d)
	if err != nil {
		return err
	}
	if x.JSON {
		_, err := fmt.Fprintln(c.Stdout, string(answer))
		return err
	}
	_, _ = fmt.Fprintf(c.Stdout, "%s (%s, %s): %s\n%s delivered, %s refused\n", render.Printable(d.Title), d.Type, render.Printable(d.Host),
		d.state(), countOf(d.Delivered, "event"), render.Count(d.Failed))
	if len(d.Failures) == 0 {
		return nil
	}
	rows := [][]string{{"REFUSED EVENT", "NAME", "TIME", "REASON"}}
	for _, f := range d.Failures {
		rows = append(rows, []string{f.EventID, f.EventName, f.Timestamp.Format(time.DateTime), strings.TrimSpace(f.Reason)})
	}
	_, _ = fmt.Fprintln(c.Stdout)
	return c.table(rows)
}

type destinationTest struct {
	Name string `arg:"" help:"Name of the destination."`
}

// Run implements the command.
func (x *destinationTest) Run(ctx context.Context, c *adminConsole) error {
	if _, err := c.call(ctx, http.MethodPost, destinationPath(x.Name, "/test"), nil, nil, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintln(c.Stdout, "The test event arrived.")
	return err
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
func (x *destinationReplay) Run(ctx context.Context, c *adminConsole) error {
	if x.Failed == (x.Since != "") {
		return usageError{errors.New("give either --since or --failed")}
	}
	since := x.Since
	if at, ok := value.ParseUTC(since); ok {
		since = at.Format(time.RFC3339Nano)
	} else if !x.Failed {
		return usageError{fmt.Errorf("--since: %q is not a time; write 2026-05-01 or 2026-05-01T10:00:00Z", since)}
	}
	body, err := json.Marshal(map[string]any{"since": since, "failed": x.Failed})
	if err != nil {
		return err
	}
	var result struct{ Delivered, Failed int64 }
	if _, err := c.call(ctx, http.MethodPost, destinationPath(x.Name, "/replay"), nil, body, &result); err != nil {
		return err
	}
	if x.Failed {
		_, err = fmt.Fprintf(c.Stdout, "%s arrived, %s were refused again.\n", countOf(result.Delivered, "event"), render.Count(result.Failed))
		return err
	}
	_, err = fmt.Fprintln(c.Stdout, "Sending. Follow the progress: spoor destination list")
	return err
}

type destinationDelete struct {
	Name string `arg:"" help:"Name of the destination."`
}

// Run implements the command.
func (x *destinationDelete) Run(ctx context.Context, c *adminConsole) error {
	if _, err := c.call(ctx, http.MethodDelete, destinationPath(x.Name, ""), nil, nil, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.Stdout, "Deleted %s.\n", render.Printable(x.Name))
	return err
}
