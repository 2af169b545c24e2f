package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// featureCmd groups the commands for features.
type featureCmd struct {
	Put     featurePut     `cmd:"" help:"Create or change a feature."`
	List    featureList    `cmd:"" help:"List features."`
	Preview featurePreview `cmd:"" help:"Show the values that a definition has for a sample of people."`
	Of      featureOf      `cmd:"" help:"Show the features and cohorts of a person."`
	Export  featureExport  `cmd:"" help:"Make a training set: features as they were known at given times."`
	Delete  featureDelete  `cmd:"" help:"Delete a feature, but no events."`
}

func featurePath(name, what string) string { return "/api/features/" + url.PathEscape(name) + what }

type featurePut struct {
	Name        string  `arg:"" help:"Name, such as orders_30d."`
	Definition  string  `arg:"" help:"What it measures, such as 'count of purchase last 30d'."`
	Description *string `help:"What it is for." placeholder:"TEXT"`
}

// Help implements kong.HelpProvider.
func (featurePut) Help() string {
	return examples("A feature is a value that describes a person. Everybody has it at once, from the events that are stored. Needs an admin key.",
		"spoor feature put orders_30d 'count of purchase last 30d'",
		"spoor feature put revenue 'sum(price) of purchase'",
		"spoor feature put favorite_category 'mode(category) of page_viewed last 90d'",
		"spoor feature put days_since_visit 'days since last any'")
}

// Run implements the command.
func (x *featurePut) Run(ctx context.Context, env *environment) error {
	body := struct {
		Definition  string  `json:"definition"`
		Description *string `json:"description,omitempty"`
	}{x.Definition, x.Description}
	var saved struct{ Warnings []string }
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: featurePath(x.Name, ""), Body: body}, &saved); err != nil {
		return err
	}
	env.warn(saved.Warnings)
	return env.printf("Saved %s. See it for somebody: spoor feature of USER\n", render.Printable(x.Name))
}

type featureList struct {
	jsonFlag
}

// Run implements the command.
func (x *featureList) Run(ctx context.Context, env *environment) error {
	var all struct {
		Features []struct{ Name, Definition, Description string }
	}
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/features"}, &all); done {
		return err
	}
	rows := [][]string{{"NAME", "DEFINITION", "DESCRIPTION"}}
	for _, f := range all.Features {
		rows = append(rows, []string{f.Name, f.Definition, f.Description})
	}
	return env.list(rows, "No features. Create one: spoor feature put orders_30d 'count of purchase last 30d'")
}

type featurePreview struct {
	Definition string `arg:"" help:"What it measures, such as 'count of purchase last 30d'."`
	jsonFlag
}

// Run implements the command.
func (x *featurePreview) Run(ctx context.Context, env *environment) error {
	var p struct {
		Persons   int64 `json:"people"`
		WithValue int64
		Numbers   *struct{ Min, LowerQuartile, Median, UpperQuartile, Max float64 }
		Values    []struct {
			Value   any
			Persons int64 `json:"people"`
		}
		Warnings []string
	}
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodPost, Path: featurePath("preview", "/preview"), Body: map[string]string{"definition": x.Definition}}, &p); done {
		return err
	}
	env.warn(p.Warnings)
	env.printf("%s of %s have a value.\n", render.Count(p.WithValue), describePersons(p.Persons))
	if n := p.Numbers; n != nil {
		env.printf("Half of them have %.6g to %.6g, the median is %.6g, and the largest %.6g.\n", n.LowerQuartile, n.UpperQuartile, n.Median, n.Max)
	}
	rows := [][]string{{"VALUE", "PEOPLE"}}
	for _, v := range p.Values {
		rows = append(rows, []string{featureText(v.Value), render.Count(v.Persons)})
	}
	return env.table(rows)
}

// featureText writes a value of a feature.
func featureText(v any) string {
	switch v := v.(type) {
	case nil:
		return "-"
	case string:
		return v
	case float64:
		return fmt.Sprintf("%.6g", v)
	}
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(text)
}

type featureOf struct {
	User string `arg:"" help:"A userId or anonymousId."`
	jsonFlag
}

// Run implements the command.
func (x *featureOf) Run(ctx context.Context, env *environment) error {
	var p struct {
		Cohorts  []string
		Features map[string]any
	}
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/persons/" + url.PathEscape(x.User)}, &p); done {
		return err
	}
	rows := [][]string{{"FEATURE", "VALUE"}}
	for _, name := range slices.Sorted(maps.Keys(p.Features)) {
		rows = append(rows, []string{name, featureText(p.Features[name])})
	}
	if err := env.table(rows); err != nil {
		return err
	}
	if len(p.Cohorts) > 0 {
		env.printf("\nIn the cohorts %s\n", render.Printable(strings.Join(p.Cohorts, ", ")))
	}
	return nil
}

type featureDelete struct {
	Name string `arg:"" help:"Name of the feature."`
}

// Run implements the command.
func (x *featureDelete) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: featurePath(x.Name, "")},
		"Deleted %s. Its events are still there.\n", render.Printable(x.Name))
}
