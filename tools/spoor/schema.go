package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"

	"spoor/tools/internal/render"
)

// SchemaCmd groups the schema commands.
type SchemaCmd struct {
	Put   schemaPut   `cmd:"" help:"Add a new version of an event's schema, or change its mode."`
	List  schemaList  `cmd:"" help:"List events with a schema."`
	Show  schemaShow  `cmd:"" help:"Show a schema or its versions."`
	Diff  schemaDiff  `cmd:"" help:"Compare two versions of a schema."`
	Check schemaCheck `cmd:"" help:"Validate the events in a file against a schema. Nothing is stored."`
	Infer schemaInfer `cmd:"" help:"Suggest a schema based on stored events."`
	Drop  schemaDrop  `cmd:"" help:"Delete an event's schema and all its versions."`
}

func schemaPath(event, what string) string { return "/api/schemas/" + url.PathEscape(event) + what }

type schemaPut struct {
	Event         string `arg:"" help:"Event name."`
	File          string `arg:"" optional:"" help:"JSON Schema of the event's properties; - is standard input. Omit it to change only the mode."`
	Mode          string `help:"What happens to events that violate the schema: off (nothing), observe (count and tag them), enforce (turn them into dead letters)." enum:"off,observe,enforce," default:""`
	Compatibility string `help:"Compatibility that a new version must keep: ${enum}." enum:"backward,forward,full,none" default:"backward"`
	DryRun        bool   `help:"Show which events of the last week would have been rejected, and change nothing."`
	Yes           bool   `help:"Do not ask."`
}

// schemaReview says which events of the last days a schema would have rejected.
type schemaReview struct {
	Days, Events, Rejected, People int64
	Reasons                        []struct {
		Message, Example string
		Events           int64
	}
}

func (r *schemaReview) String() string {
	if r.Rejected == 0 {
		return fmt.Sprintf("None of the %s of the last %d days would have been rejected.", countOf(r.Events, "event"), r.Days)
	}
	text := fmt.Sprintf("This would have rejected %s of %s in the last %d days, from %s:", render.Count(r.Rejected),
		countOf(r.Events, "event"), r.Days, describePersons(r.People))
	for _, reason := range r.Reasons {
		text += fmt.Sprintf("\n  %s: %s (such as event %s)", countOf(reason.Events, "event"), render.Printable(reason.Message),
			render.Printable(reason.Example))
	}
	return text + "\nRejected events are kept as dead letters, which you can replay."
}

type change struct {
	Path, What, From, To string
	Narrows, Widens      bool
}

type adminEntry struct {
	Event, Mode string
	Version     int
	Violations  uint64
	Changes     []change
	Schema      json.RawMessage
}

// Run implements the command.
func (x *schemaPut) Run(ctx context.Context, c *adminConsole) error {
	var body []byte
	if x.File == "" && x.Mode == "" {
		return errors.New("give a schema file or a --mode")
	}
	if x.File != "" {
		var err error
		if body, err = c.readFile(x.File); err != nil {
			return err
		}
		if len(bytes.TrimSpace(body)) == 0 {
			return fmt.Errorf("%s is empty", x.File)
		}
	}
	var e adminEntry
	args := url.Values{"compatibility": {x.Compatibility}}
	if x.Mode != "" {
		args.Set("mode", x.Mode)
	}
	if !x.Yes || x.DryRun {
		if goesOn, err := x.review(ctx, c, args, body); err != nil || !goesOn {
			return err
		}
	}
	if _, err := c.call(ctx, http.MethodPut, schemaPath(x.Event, ""), args, body, &e); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c.Stdout, "%s: version %d, %s\n", render.Printable(e.Event), e.Version,
		e.Mode); err != nil || len(e.Changes) == 0 {
		return err
	}
	return c.changes(e.Changes)
}

// review shows what the schema would have rejected, if it is enforced, and asks whether to go on.
func (x *schemaPut) review(ctx context.Context, c *adminConsole, args url.Values, body []byte) (goesOn bool, err error) {
	args = maps.Clone(args)
	args.Set("dryRun", "1")
	var preview struct{ Review *schemaReview }
	if _, err := c.call(ctx, http.MethodPut, schemaPath(x.Event, ""), args, body, &preview); err != nil {
		return false, err
	}
	switch {
	case x.DryRun && preview.Review == nil:
		_, err = fmt.Fprintln(c.Stdout, "This rejects no events, because the schema is not enforced. Add --mode enforce.")
		return false, err
	case x.DryRun:
		_, err = fmt.Fprintln(c.Stdout, preview.Review)
		return false, err
	case preview.Review != nil && preview.Review.Rejected > 0:
		return true, c.confirm(preview.Review.String())
	}
	return true, nil
}

type schemaList struct{}

// Run implements the command.
func (*schemaList) Run(ctx context.Context, c *adminConsole) error {
	var all struct {
		Schemas           []adminEntry
		UnknownEvents     string
		UnknownViolations uint64
	}
	if _, err := c.call(ctx, http.MethodGet, "/api/schemas", nil, nil, &all); err != nil {
		return err
	}
	rows := [][]string{{"EVENT", "MODE", "VERSION", "VIOLATING"}}
	for _, e := range all.Schemas {
		rows = append(rows, []string{e.Event, e.Mode, fmt.Sprint(e.Version), fmt.Sprint(e.Violations)})
	}
	rows = append(rows, []string{"(others)", all.UnknownEvents, "", fmt.Sprint(all.UnknownViolations)})
	return c.table(rows)
}

type schemaShow struct {
	Event   string `arg:"" help:"Event name."`
	Version int    `help:"Version number; the latest by default." placeholder:"N"`
	History bool   `help:"Show all versions."`
}

// Run implements the command.
func (x *schemaShow) Run(ctx context.Context, c *adminConsole) error {
	if x.History {
		answer, err := c.call(ctx, http.MethodGet, schemaPath(x.Event, "/versions"), nil, nil, nil)
		if err != nil {
			return err
		}
		return c.show(answer)
	}
	args := url.Values{}
	if x.Version != 0 {
		args.Set("version", fmt.Sprint(x.Version))
	}
	var e adminEntry
	if _, err := c.call(ctx, http.MethodGet, schemaPath(x.Event, ""), args, nil, &e); err != nil {
		return err
	}
	return c.show(e.Schema)
}

type schemaDiff struct {
	Event string `arg:"" help:"Event name."`
	From  int    `help:"Older version; by default the one before the latest." placeholder:"N"`
	To    int    `help:"Newer version; the latest by default." placeholder:"N"`
}

// Run implements the command.
func (x *schemaDiff) Run(ctx context.Context, c *adminConsole) error {
	args := url.Values{}
	if x.From != 0 {
		args.Set("from", fmt.Sprint(x.From))
	}
	if x.To != 0 {
		args.Set("to", fmt.Sprint(x.To))
	}
	var d struct {
		From, To int
		Changes  []change
	}
	if _, err := c.call(ctx, http.MethodGet, schemaPath(x.Event, "/diff"), args, nil, &d); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c.Stdout, "version %d to %d: %d changes\n", d.From, d.To, len(d.Changes)); err != nil ||
		len(d.Changes) == 0 {
		return err
	}
	return c.changes(d.Changes)
}

type schemaCheck struct {
	Event string `arg:"" help:"Event whose schema to use."`
	File  string `arg:"" help:"Events as a JSON array or one per line; - is standard input."`
}

// Run implements the command. It fails if an event violates the schema.
func (x *schemaCheck) Run(ctx context.Context, c *adminConsole) error {
	body, err := c.readFile(x.File)
	if err != nil {
		return err
	}
	var v struct {
		Version int
		Events  []struct {
			Index      int
			Valid      bool
			Violations []struct{ Message string }
		}
	}
	if _, err := c.call(ctx, http.MethodPost, schemaPath(x.Event, "/check"), nil, body, &v); err != nil {
		return err
	}
	bad := 0
	for _, e := range v.Events {
		if e.Valid {
			continue
		}
		bad++
		for _, m := range e.Violations {
			if _, err := fmt.Fprintf(c.Stdout, "event %d: %s\n", e.Index, render.Printable(m.Message)); err != nil {
				return err
			}
		}
	}
	if _, err := fmt.Fprintf(c.Stdout, "%d events, %d violate version %d\n", len(v.Events), bad,
		v.Version); err != nil {
		return err
	}
	if bad > 0 {
		return fmt.Errorf("%d of %d events violate the schema", bad, len(v.Events))
	}
	return nil
}

type schemaInfer struct {
	Event string `arg:"" help:"Event name."`
	From  string `help:"Use events from this day on." placeholder:"DAY"`
	To    string `help:"Use events before this day." placeholder:"DAY"`
	Enums bool   `help:"Also list the values of properties that have few. Events with a new value then violate the schema."`
}

// Run implements the command.
func (x *schemaInfer) Run(ctx context.Context, c *adminConsole) error {
	args := url.Values{}
	if x.From != "" {
		args.Set("from", x.From)
	}
	if x.To != "" {
		args.Set("to", x.To)
	}
	if x.Enums {
		args.Set("enums", "1")
	}
	var e adminEntry
	if _, err := c.call(ctx, http.MethodGet, schemaPath(x.Event, "/infer"), args, nil,
		&struct{ Schema *json.RawMessage }{&e.Schema}); err != nil {
		return err
	}
	return c.show(e.Schema)
}

type schemaDrop struct {
	Event string `arg:"" help:"Event name."`
}

// Run implements the command.
func (x *schemaDrop) Run(ctx context.Context, c *adminConsole) error {
	if _, err := c.call(ctx, http.MethodDelete, schemaPath(x.Event, ""), nil, nil, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.Stdout, "%s: schema deleted\n", render.Printable(x.Event))
	return err
}

func (c *adminConsole) changes(list []change) error {
	rows := [][]string{{"FIELD", "WHAT", "FROM", "TO", ""}}
	for _, x := range list {
		note := ""
		if x.Narrows {
			note = "narrower"
		} else if x.Widens {
			note = "wider"
		}
		rows = append(rows, []string{x.Path, x.What, x.From, x.To, note})
	}
	return c.table(rows)
}
