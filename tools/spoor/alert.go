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

	"spoor/server/analytics/alerts"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// alertCmd groups the commands for alerts.
type alertCmd struct {
	Put     alertPut     `cmd:"" help:"Create or change an alert."`
	List    alertList    `cmd:"" help:"List alerts with their states."`
	Show    alertShow    `cmd:"" help:"Show an alert, its groups and its latest changes."`
	Preview alertPreview `cmd:"" help:"Show when an alert would have fired in the last 30 days."`
	Test    alertTest    `cmd:"" help:"Send a test message to the channels of an alert."`
	Mute    alertMute    `cmd:"" help:"Send no messages for a while."`
	Unmute  alertUnmute  `cmd:"" help:"Send messages again."`
	Delete  alertDelete  `cmd:"" help:"Delete an alert and its history."`
}

func alertPath(name, what string) string { return "/api/alerts/" + url.PathEscape(name) + what }

// describeCondition returns text such as "below 1", after "fires when the value is".
func describeCondition(c alerts.Condition) string {
	switch c.Type {
	case "above", "below":
		return fmt.Sprintf("%s %g", c.Type, c.Value)
	case "fall":
		return fmt.Sprintf("%.10g%% less than a %s ago", 100*c.Value, cmp.Or(c.Compare, "week"))
	case "rise":
		return fmt.Sprintf("%.10g%% more than a %s ago", 100*c.Value, cmp.Or(c.Compare, "week"))
	}
	return c.Type
}

// alertValues returns the latest value, or how many groups fire.
func alertValues(a *alerts.Status) string {
	if a.Groups == nil {
		return valueText(a.Value)
	}
	firing := 0
	for _, g := range a.Groups {
		if g.State == "firing" {
			firing++
		}
	}
	return fmt.Sprintf("%d of %s", firing, countOf(int64(len(a.Groups)), "group"))
}

func alertState(a *alerts.Status) string {
	if a.MutedUntil.After(time.Now()) {
		return a.State + ", muted"
	}
	return a.State
}

// alert returns the settings of an alert.
func (env *environment) alert(ctx context.Context, name string) (a alerts.Alert, err error) {
	err = env.call(ctx, client.Request{Path: alertPath(name, "")}, &a)
	return a, err
}

// alertBody returns an alert for a request. Unlike alerts.Condition, it spells out a limit of 0, as the server requires.
func alertBody(a alerts.Alert) any {
	return struct {
		alerts.Alert
		Condition map[string]any `json:"condition"`
	}{a, map[string]any{"type": a.Condition.Type, "value": a.Condition.Value, "compare": a.Condition.Compare}}
}

func (env *environment) putAlert(ctx context.Context, name string, settings alerts.Alert) error {
	var saved struct{ Warnings []string }
	err := env.call(ctx, client.Request{Method: http.MethodPut, Path: alertPath(name, ""), Body: alertBody(settings)}, &saved)
	env.warn(saved.Warnings)
	return err
}

func valueText(v *float64) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprintf("%.6g", *v)
}

// alertFlags describe an alert.
type alertFlags struct {
	Query   string   `help:"Trend to watch, such as 'trend count of purchase last 15m'. With by, each group is watched." placeholder:"QUERY"`
	Below   *float64 `help:"Fire when the value is below a limit." placeholder:"LIMIT" xor:"condition"`
	Above   *float64 `help:"Fire when the value is above a limit." placeholder:"LIMIT" xor:"condition"`
	Fall    *float64 `help:"Fire when the value is so many percent less than a week ago." placeholder:"PERCENT" xor:"condition"`
	Rise    *float64 `help:"Fire when the value is so many percent more than a week ago." placeholder:"PERCENT" xor:"condition"`
	Unusual bool     `help:"Fire when the value is far from those at the same time in the last 6 weeks." xor:"condition"`
	Compare string   `help:"With --fall and --rise: day, to compare with yesterday." enum:"day,week," default:"" placeholder:"week"`
	For     string   `help:"How long the condition must last, such as 10m." placeholder:"TIME"`
	Channel []string `help:"Channels to notify; see spoor channel list." placeholder:"NAME"`
	Title   string   `help:"Title of the messages; NAME by default." placeholder:"TEXT"`
}

// apply changes what the flags name. It returns an error if something is missing then.
func (f *alertFlags) apply(s *alerts.Alert) error {
	s.Query = cmp.Or(f.Query, s.Query)
	s.For = cmp.Or(f.For, s.For)
	s.Title = cmp.Or(f.Title, s.Title)
	if f.Channel != nil {
		s.Channels = f.Channel
	}
	switch {
	case f.Below != nil:
		s.Condition = alerts.Condition{Type: "below", Value: *f.Below}
	case f.Above != nil:
		s.Condition = alerts.Condition{Type: "above", Value: *f.Above}
	case f.Fall != nil:
		s.Condition = alerts.Condition{Type: "fall", Value: *f.Fall / 100}
	case f.Rise != nil:
		s.Condition = alerts.Condition{Type: "rise", Value: *f.Rise / 100}
	case f.Unusual:
		s.Condition = alerts.Condition{Type: "unusual"}
	}
	s.Condition.Compare = cmp.Or(f.Compare, s.Condition.Compare)
	if s.Query == "" {
		return usageError{errors.New("a new alert needs --query, such as --query 'trend count of purchase last 15m'")}
	}
	if s.Condition.Type == "" {
		return usageError{errors.New("a new alert needs a condition: --below, --above, --fall, --rise or --unusual")}
	}
	return nil
}

type alertPut struct {
	Name string `arg:"" help:"Name of the alert."`
	alertFlags
}

// Help implements kong.HelpProvider.
func (alertPut) Help() string {
	return examples("An existing alert keeps what you leave out. Create a channel first: spoor channel put. Needs an admin key.",
		"spoor alert put no-purchases --query 'trend count of purchase last 15m' --below 1 --channel team",
		"spoor alert put errors --query 'trend count of error by context.app.version last 1h' --rise 100 --channel team",
		"spoor alert put errors --for 10m")
}

// Run implements the command.
func (x *alertPut) Run(ctx context.Context, env *environment) error {
	settings, err := env.alert(ctx, x.Name)
	if err != nil && !client.IsNotFound(err) {
		return err
	}
	settings.Title = cmp.Or(settings.Title, x.Name)
	if err := x.apply(&settings); err != nil {
		return err
	}
	if err := env.putAlert(ctx, x.Name, settings); err != nil {
		return err
	}
	name := render.Printable(x.Name)
	if len(settings.Channels) == 0 {
		return env.printf("Saved %s. Nobody gets a message until you add --channel NAME.\n", name)
	}
	return env.printf("Saved %s. See when it would have fired: spoor alert preview %s\n", name, name)
}

type alertList struct {
	jsonFlag
}

// Run implements the command.
func (x *alertList) Run(ctx context.Context, env *environment) error {
	var all struct{ Alerts []alerts.Status }
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/alerts"}, &all); done {
		return err
	}
	rows := [][]string{{"NAME", "STATE", "VALUE", "FIRES WHEN", "QUERY"}}
	for _, a := range all.Alerts {
		rows = append(rows, []string{a.Name, alertState(&a), alertValues(&a), describeCondition(a.Condition), a.Query})
	}
	return env.list(rows, "No alerts. Create one: spoor alert put no-purchases --query 'trend count of purchase last 15m' --below 1")
}

type alertShow struct {
	Name string `arg:"" help:"Name of the alert."`
	jsonFlag
}

// maxShownChanges is how many changes are listed.
const maxShownChanges = 10

// Run implements the command.
func (x *alertShow) Run(ctx context.Context, env *environment) error {
	var a alerts.Status
	if done, err := x.ask(ctx, env, client.Request{Path: alertPath(x.Name, "")}, &a); done {
		return err
	}
	env.printf("%s: %s\n%s\nFires when it is %s. Now: %s\n", render.Printable(a.Title), alertState(&a), render.Printable(a.Query),
		describeCondition(a.Condition), alertValues(&a))
	if len(a.Channels) > 0 {
		env.printf("Notifies %s\n", render.Printable(strings.Join(a.Channels, ", ")))
	}
	if a.Error != "" {
		env.printf("Cannot be checked: %s\n", render.Printable(a.Error))
	}
	for channel, problem := range a.Waiting {
		env.printf("Cannot reach %s, trying again: %s\n", render.Printable(channel), render.Printable(problem))
	}
	if a.MoreGroups {
		env.printf("There are more groups. Only the largest are watched.\n")
	}
	groups := [][]string{{"GROUP", "STATE", "VALUE"}}
	for _, g := range a.Groups {
		groups = append(groups, []string{groupText(g.Key), g.State, valueText(g.Value)})
	}
	changes := [][]string{{"TIME", "CHANGE"}}
	for _, change := range a.Changes[:min(len(a.Changes), maxShownChanges)] {
		what := "resolved"
		if change.Firing {
			what = "fired"
		}
		changes = append(changes, []string{change.At.Format(time.DateTime), what + ": " + inOneLine(change.Text)})
	}
	for _, rows := range [][][]string{groups, changes} {
		if len(rows) == 1 {
			continue
		}
		env.printf("\n")
		if err := env.table(rows); err != nil {
			return err
		}
	}
	return nil
}

func inOneLine(text string) string { return strings.ReplaceAll(text, "\n", " ") }

func groupText(encoded []byte) string {
	var key []any
	if json.Unmarshal(encoded, &key) != nil {
		return string(encoded)
	}
	names := make([]string, len(key))
	for i, v := range key {
		names[i] = "(not set)"
		if v != nil {
			names[i] = fmt.Sprint(v)
		}
	}
	return strings.Join(names, ", ")
}

type alertPreview struct {
	Name string `arg:"" optional:"" help:"Name of an alert, unless you give --query and a condition."`
	jsonFlag
	alertFlags
}

// Help implements kong.HelpProvider.
func (alertPreview) Help() string {
	return examples("Saves nothing. With a name, the flags show what a change would do.",
		"spoor alert preview no-purchases", "spoor alert preview no-purchases --below 5",
		"spoor alert preview --query 'trend count of purchase last 1h' --unusual")
}

// Run implements the command.
func (x *alertPreview) Run(ctx context.Context, env *environment) error {
	settings := alerts.Alert{Title: "Preview"}
	if x.Name != "" {
		a, err := env.alert(ctx, x.Name)
		if err != nil {
			return err
		}
		settings = a
	}
	if err := x.apply(&settings); err != nil {
		return err
	}
	settings.Channels = nil // they need not exist yet
	var result struct {
		From, To time.Time
		Warnings []string
		Fired    []struct {
			From time.Time
			To   *time.Time
			Text string
		}
	}
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodPost, Path: alertPath(cmp.Or(x.Name, "preview"), "/preview"), Body: alertBody(settings)}, &result); done {
		return err
	}
	env.warn(result.Warnings)
	days := int64(result.To.Sub(result.From).Round(24*time.Hour) / (24 * time.Hour))
	env.printf("It would have fired %s in the last %s.\n", countOf(int64(len(result.Fired)), "time"), countOf(days, "day"))
	if len(result.Fired) == 0 {
		return nil
	}
	rows := [][]string{{"FROM", "TO", "REASON"}}
	for _, incident := range result.Fired {
		end := "now"
		if incident.To != nil {
			end = incident.To.Format(time.DateTime)
		}
		rows = append(rows, []string{incident.From.Format(time.DateTime), end, inOneLine(incident.Text)})
	}
	env.printf("\n")
	return env.table(rows)
}

type alertTest struct {
	Name string `arg:"" help:"Name of the alert."`
}

// Run implements the command.
func (x *alertTest) Run(ctx context.Context, env *environment) error {
	a, err := env.alert(ctx, x.Name)
	if err != nil {
		return err
	}
	if len(a.Channels) == 0 {
		return fmt.Errorf("the alert has no channels; add one: spoor alert put %s --channel NAME", render.Printable(x.Name))
	}
	for _, channel := range a.Channels {
		if err := env.testChannel(ctx, channel); err != nil {
			return err
		}
	}
	return nil
}

type alertMute struct {
	Name string        `arg:"" help:"Name of the alert."`
	Time time.Duration `arg:"" optional:"" default:"1h" help:"How long, such as 30m. Default: 1h."`
}

// Help implements kong.HelpProvider.
func (alertMute) Help() string {
	return examples("If the alert still fires afterwards, you get the message then. Needs an admin key.", "spoor alert mute no-purchases 2h")
}

// Run implements the command.
func (x *alertMute) Run(ctx context.Context, env *environment) error {
	if x.Time <= 0 {
		return usageError{errors.New("the time must be positive, such as 2h; to end it, run spoor alert unmute")}
	}
	until := time.Now().Add(x.Time).UTC().Truncate(time.Second)
	return env.muteAlert(ctx, x.Name, until, "Muted until "+until.Format(time.DateTime)+" UTC.")
}

type alertUnmute struct {
	Name string `arg:"" help:"Name of the alert."`
}

// Run implements the command.
func (x *alertUnmute) Run(ctx context.Context, env *environment) error {
	return env.muteAlert(ctx, x.Name, time.Time{}, "No longer muted.")
}

func (env *environment) muteAlert(ctx context.Context, name string, until time.Time, done string) error {
	a, err := env.alert(ctx, name)
	if err != nil {
		return err
	}
	a.MutedUntil = until
	if err := env.putAlert(ctx, name, a); err != nil {
		return err
	}
	return env.printf("%s\n", done)
}

type alertDelete struct {
	Name string `arg:"" help:"Name of the alert."`
}

// Run implements the command.
func (x *alertDelete) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: alertPath(x.Name, "")},
		"Deleted %s.\n", render.Printable(x.Name))
}
