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

	"spoor/tools/internal/client"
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
	Days, Events, Rejected int64
	Persons                int64 `json:"people"`
	Reasons                []struct {
		Message, Example string
		Events           int64
	}
}

func (r *schemaReview) String() string {
	if r.Rejected == 0 {
		return fmt.Sprintf("None of the %s of the last %d days would have been rejected.", countOf(r.Events, "event"), r.Days)
	}
	text := fmt.Sprintf("This would have rejected %s of %s in the last %d days, from %s:", render.Count(r.Rejected),
		countOf(r.Events, "event"), r.Days, describePersons(r.Persons))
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
func (x *schemaPut) Run(ctx context.Context, env *environment) error {
	var body []byte
	if x.File == "" && x.Mode == "" {
		return errors.New("give a schema file or a --mode")
	}
	if x.File != "" {
		var err error
		if body, err = env.readFile(x.File); err != nil {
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
		if goesOn, err := x.review(ctx, env, args, body); err != nil || !goesOn {
			return err
		}
	}
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: schemaPath(x.Event, ""), Args: args, Body: body}, &e); err != nil {
		return err
	}
	env.printf("%s: version %d, %s\n", render.Printable(e.Event), e.Version, e.Mode)
	return env.changes(e.Changes)
}

// review shows what the schema would have rejected, if it is enforced, and asks whether to go on.
func (x *schemaPut) review(ctx context.Context, env *environment, args url.Values, body []byte) (goesOn bool, err error) {
	args = maps.Clone(args)
	args.Set("dryRun", "1")
	var preview struct{ Review *schemaReview }
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: schemaPath(x.Event, ""), Args: args, Body: body}, &preview); err != nil {
		return false, err
	}
	switch {
	case x.DryRun && preview.Review == nil:
		return false, env.printf("This rejects no events, because the schema is not enforced. Add --mode enforce.\n")
	case x.DryRun:
		return false, env.printf("%s\n", preview.Review)
	case preview.Review != nil && preview.Review.Rejected > 0:
		return true, env.confirm(preview.Review.String())
	}
	return true, nil
}

type schemaList struct{}

// Run implements the command.
func (*schemaList) Run(ctx context.Context, env *environment) error {
	var all struct {
		Schemas           []adminEntry
		UnknownEvents     string
		UnknownViolations uint64
	}
	if err := env.call(ctx, client.Request{Path: "/api/schemas"}, &all); err != nil {
		return err
	}
	rows := [][]string{{"EVENT", "MODE", "VERSION", "VIOLATING"}}
	for _, e := range all.Schemas {
		rows = append(rows, []string{e.Event, e.Mode, fmt.Sprint(e.Version), fmt.Sprint(e.Violations)})
	}
	rows = append(rows, []string{"(others)", all.UnknownEvents, "", fmt.Sprint(all.UnknownViolations)})
	return env.table(rows)
}

type schemaShow struct {
	Event   string `arg:"" help:"Event name."`
	Version int    `help:"Version number; the latest by default." placeholder:"N"`
	History bool   `help:"Show all versions."`
}

// Run implements the command.
func (x *schemaShow) Run(ctx context.Context, env *environment) error {
	if x.History {
		return env.showResponse(ctx, client.Request{Path: schemaPath(x.Event, "/versions")})
	}
	args := url.Values{}
	if x.Version != 0 {
		args.Set("version", fmt.Sprint(x.Version))
	}
	var e adminEntry
	if err := env.call(ctx, client.Request{Path: schemaPath(x.Event, ""), Args: args}, &e); err != nil {
		return err
	}
	return env.show(e.Schema)
}

type schemaDiff struct {
	Event string `arg:"" help:"Event name."`
	From  int    `help:"Older version; by default the one before the latest." placeholder:"N"`
	To    int    `help:"Newer version; the latest by default." placeholder:"N"`
}

// Run implements the command.
func (x *schemaDiff) Run(ctx context.Context, env *environment) error {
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
	if err := env.call(ctx, client.Request{Path: schemaPath(x.Event, "/diff"), Args: args}, &d); err != nil {
		return err
	}
	env.printf("version %d to %d: %d changes\n", d.From, d.To, len(d.Changes))
	return env.changes(d.Changes)
}

type schemaCheck struct {
	Event string `arg:"" help:"Event whose schema to use."`
	File  string `arg:"" help:"Events as a JSON array or one per line; - is standard input."`
}

// Run implements the command. It fails if an event violates the schema.
func (x *schemaCheck) Run(ctx context.Context, env *environment) error {
	body, err := env.readFile(x.File)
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
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: schemaPath(x.Event, "/check"), Body: body}, &v); err != nil {
		return err
	}
	bad := 0
	for _, e := range v.Events {
		if e.Valid {
			continue
		}
		bad++
		for _, m := range e.Violations {
			env.printf("event %d: %s\n", e.Index, render.Printable(m.Message))
		}
	}
	env.printf("%d events, %d violate version %d\n", len(v.Events), bad,
		v.Version)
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
func (x *schemaInfer) Run(ctx context.Context, env *environment) error {
	args := nonEmpty(map[string]string{"from": x.From, "to": x.To})
	if x.Enums {
		args.Set("enums", "1")
	}
	var e adminEntry
	if err := env.call(ctx, client.Request{Path: schemaPath(x.Event, "/infer"), Args: args}, &e); err != nil {
		return err
	}
	return env.show(e.Schema)
}

type schemaDrop struct {
	Event string `arg:"" help:"Event name."`
}

// Run implements the command.
func (x *schemaDrop) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: schemaPath(x.Event, "")},
		"%s: schema deleted\n", render.Printable(x.Event))
}

func (env *environment) changes(list []change) error {
	if len(list) == 0 {
		return nil
	}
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
	return env.table(rows)
}
