package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"spoor/server/analytics/flags"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// flagCmd groups the commands for feature flags.
type flagCmd struct {
	Put     flagPut     `cmd:"" help:"Create or change a flag."`
	List    flagList    `cmd:"" help:"List flags."`
	Show    flagShow    `cmd:"" help:"Show a flag and its history."`
	Check   flagCheck   `cmd:"" help:"Show which variant a user has, and why."`
	Disable flagDisable `cmd:"" help:"Give everybody the default, at once."`
	Enable  flagEnable  `cmd:"" help:"Apply the rules again."`
	Undo    flagUndo    `cmd:"" help:"Bring back the previous version of a flag."`
	Delete  flagDelete  `cmd:"" help:"Delete a flag."`
}

func flagPath(name, what string) string { return "/api/flags/" + url.PathEscape(name) + what }

// flagStatus is a flag, as in the API.
type flagStatus struct {
	flags.Flag
	Stale string
}

// describeRule says who gets what, such as "on for 10% of people with plan = "pro"".
func describeRule(r *flags.Rule) string {
	who := "everybody"
	if r.Where != "" {
		who = "people with " + r.Where
	}
	if len(r.Split) > 0 {
		shares := make([]string, len(r.Split))
		for i, share := range r.Split {
			shares[i] = fmt.Sprintf("%s %g%%", share.Variant, share.Percent)
		}
		return "experiment for " + who + ": " + strings.Join(shares, ", ")
	}
	if r.Percent != nil && *r.Percent < 100 {
		who = fmt.Sprintf("%g%% of %s", *r.Percent, who)
	}
	return cmp.Or(r.Variant, "on") + " for " + who
}

// flagSummary describes the rules in one line.
func flagSummary(f *flags.Flag) string {
	if f.Disabled {
		return "disabled"
	}
	var rules []string
	for i := range f.Rules {
		if f.Rules[i].Decision == nil {
			rules = append(rules, describeRule(&f.Rules[i]))
		}
	}
	if len(rules) == 0 {
		return cmp.Or(f.Default, "off") + " for everybody"
	}
	return strings.Join(rules, "; ")
}

type flagPut struct {
	Name        string   `arg:"" help:"Name of the flag, as in the code."`
	Percent     *float64 `help:"Turn it on for a share of the people." placeholder:"PERCENT"`
	Where       string   `help:"Turn it on only for people with these traits or attributes, such as 'plan = \"pro\"'." placeholder:"CONDITION"`
	Description string   `help:"What the flag is for." placeholder:"TEXT"`
	Comment     string   `help:"Why you change it." placeholder:"TEXT"`
	File        string   `help:"Read the whole flag as JSON from this file; - is standard input." placeholder:"FILE"`
}

// Help implements kong.HelpProvider.
func (flagPut) Help() string {
	return examples("Replaces the rules. Without options, the flag is on for everybody. For variants, experiments and several rules, use the dashboard or --file. Needs an admin key.",
		"spoor flag put new-checkout --percent 10",
		`spoor flag put new-checkout --where 'plan = "pro" and country = "DE"'`,
		"spoor flag show new-checkout --json | spoor flag put new-checkout --file - --server https://spoor.example.com/p/production")
}

// Run implements the command.
func (x *flagPut) Run(ctx context.Context, env *environment) error {
	settings, err := x.settings(ctx, env)
	if err != nil {
		return err
	}
	var saved flagStatus
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: flagPath(x.Name, ""), Body: settings}, &saved); err != nil {
		return err
	}
	return env.printf("Saved %s: %s.\n", render.Printable(x.Name), render.Printable(flagSummary(&saved.Flag)))
}

// settings returns the flag to save. It keeps the variants of an existing one.
func (x *flagPut) settings(ctx context.Context, env *environment) (map[string]any, error) {
	settings := map[string]any{}
	if x.File != "" {
		text, err := env.readFile(x.File)
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &settings); err != nil {
			return nil, fmt.Errorf("%s has no flag as JSON: %w", x.File, err)
		}
		return settings, nil
	}
	if err := env.call(ctx, client.Request{Path: flagPath(x.Name, "")}, &settings); err != nil && !client.IsNotFound(err) {
		return nil, err
	}
	settings["rules"] = []flags.Rule{{Percent: x.Percent, Where: x.Where}}
	settings["comment"] = x.Comment
	if x.Description != "" {
		settings["description"] = x.Description
	}
	return settings, nil
}

type flagList struct {
	jsonFlag
}

// Run implements the command.
func (x *flagList) Run(ctx context.Context, env *environment) error {
	var all struct{ Flags []flagStatus }
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/flags"}, &all); done {
		return err
	}
	rows := [][]string{{"NAME", "WHO GETS WHAT", "DESCRIPTION"}}
	for _, f := range all.Flags {
		rows = append(rows, []string{f.Name, flagSummary(&f.Flag), cmp.Or(f.Stale, f.Description)})
	}
	return env.list(rows, "No flags. Create one: spoor flag put new-checkout --percent 10")
}

type flagShow struct {
	Name string `arg:"" help:"Name of the flag."`
	jsonFlag
}

// Run implements the command.
func (x *flagShow) Run(ctx context.Context, env *environment) error {
	var f flagStatus
	if done, err := x.ask(ctx, env, client.Request{Path: flagPath(x.Name, "")}, &f); done {
		return err
	}
	env.printf("%s: %s\n", render.Printable(f.Name), render.Printable(flagSummary(&f.Flag)))
	if f.Description != "" {
		env.printf("%s\n", render.Printable(f.Description))
	}
	rows := [][]string{{"CHANGED", "BY", "WHO GOT WHAT", "WHY"}, {f.Changed, f.ChangedBy, flagSummary(&f.Flag), inOneLine(f.Comment)}}
	for _, version := range f.History {
		var earlier flags.Flag
		if err := json.Unmarshal(version.Flag, &earlier); err != nil {
			return err
		}
		rows = append(rows, []string{version.Changed, version.ChangedBy, flagSummary(&earlier), inOneLine(version.Comment)})
	}
	env.printf("\n")
	return env.table(rows)
}

type flagCheck struct {
	Name string `arg:"" help:"Name of the flag."`
	User string `arg:"" help:"The userId or anonymousId."`
}

// Run implements the command.
func (x *flagCheck) Run(ctx context.Context, env *environment) error {
	var found struct {
		Variant string
		Reason  string
		Rule    int
		Known   bool
	}
	if err := env.call(ctx, client.Request{Path: flagPath(x.Name, "/check"), Args: url.Values{"user": {x.User}}}, &found); err != nil {
		return err
	}
	why := "no rule applies"
	if found.Rule > 0 {
		why = fmt.Sprintf("rule %d applies", found.Rule)
	}
	if found.Reason == "DISABLED" {
		why = "the flag is disabled"
	}
	if !found.Known {
		why += "; there are no events or traits of this user yet"
	}
	return env.printf("%s: %s\n", render.Printable(found.Variant), why)
}

type flagDisable struct {
	Name string `arg:"" help:"Name of the flag."`
}

// Run implements the command.
func (x *flagDisable) Run(ctx context.Context, env *environment) error {
	return env.switchFlag(ctx, x.Name, true, "Disabled. Apps have it within a second.")
}

type flagEnable struct {
	Name string `arg:"" help:"Name of the flag."`
}

// Run implements the command.
func (x *flagEnable) Run(ctx context.Context, env *environment) error {
	return env.switchFlag(ctx, x.Name, false, "Enabled.")
}

func (env *environment) switchFlag(ctx context.Context, name string, isDisabled bool, done string) error {
	var settings map[string]any
	if err := env.call(ctx, client.Request{Path: flagPath(name, "")}, &settings); err != nil {
		return err
	}
	settings["disabled"] = isDisabled
	settings["comment"] = ""
	return env.do(ctx, client.Request{Method: http.MethodPut, Path: flagPath(name, ""), Body: settings},
		"%s\n", done)
}

type flagUndo struct {
	Name string `arg:"" help:"Name of the flag."`
}

// Run implements the command.
func (x *flagUndo) Run(ctx context.Context, env *environment) error {
	var f flagStatus
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: flagPath(x.Name, "/undo")}, &f); err != nil {
		return err
	}
	return env.printf("Restored %s: %s.\n", render.Printable(x.Name), render.Printable(flagSummary(&f.Flag)))
}

type flagDelete struct {
	Name string `arg:"" help:"Name of the flag."`
}

// Help implements kong.HelpProvider.
func (flagDelete) Help() string {
	return examples("Apps then use the value in their code. To keep a copy, run spoor flag show NAME --json first. Needs an admin key.", "spoor flag delete new-checkout")
}

// Run implements the command.
func (x *flagDelete) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: flagPath(x.Name, "")},
		"Deleted %s.\n", render.Printable(x.Name))
}
