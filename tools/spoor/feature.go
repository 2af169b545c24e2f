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
func (x *featurePut) Run(ctx context.Context, c *adminConsole) error {
	body, err := json.Marshal(struct {
		Definition  string  `json:"definition"`
		Description *string `json:"description,omitempty"`
	}{x.Definition, x.Description})
	if err != nil {
		return err
	}
	var saved struct{ Warnings []string }
	if _, err := c.call(ctx, http.MethodPut, featurePath(x.Name, ""), nil, body, &saved); err != nil {
		return err
	}
	c.warn(saved.Warnings)
	_, err = fmt.Fprintf(c.Stdout, "Saved %s. See it for somebody: spoor feature of USER\n", render.Printable(x.Name))
	return err
}

type featureList struct {
	JSON bool `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *featureList) Run(ctx context.Context, c *adminConsole) error {
	var all struct {
		Features []struct{ Name, Definition, Description string }
	}
	return c.list(ctx, "/api/features", x.JSON, &all, "No features. Create one: spoor feature put orders_30d 'count of purchase last 30d'", func() [][]string {
		rows := [][]string{{"NAME", "DEFINITION", "DESCRIPTION"}}
		for _, f := range all.Features {
			rows = append(rows, []string{f.Name, f.Definition, f.Description})
		}
		return rows
	})
}

type featurePreview struct {
	Definition string `arg:"" help:"What it measures, such as 'count of purchase last 30d'."`
	JSON       bool   `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *featurePreview) Run(ctx context.Context, c *adminConsole) error {
	body, err := json.Marshal(map[string]string{"definition": x.Definition})
	if err != nil {
		return err
	}
	var p struct {
		People, WithValue int64
		Numbers           *struct{ Min, LowerQuartile, Median, UpperQuartile, Max float64 }
		Values            []struct {
			Value  any
			People int64
		}
		Warnings []string
	}
	answer, err := c.call(ctx, http.MethodPost, featurePath("preview", "/preview"), nil, body, &p)
	if err != nil {
		return err
	}
	if x.JSON {
		return c.show(answer)
	}
	c.warn(p.Warnings)
	_, _ = fmt.Fprintf(c.Stdout, "%s of %s have a value.\n", render.Count(p.WithValue), describePersons(p.People))
	if n := p.Numbers; n != nil {
		_, _ = fmt.Fprintf(c.Stdout, "Half of them have %.6g to %.6g, the median is %.6g, and the largest %.6g.\n", n.LowerQuartile, n.UpperQuartile, n.Median, n.Max)
	}
	rows := [][]string{{"VALUE", "PEOPLE"}}
	for _, v := range p.Values {
		rows = append(rows, []string{featureText(v.Value), render.Count(v.People)})
	}
	return c.table(rows)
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
	JSON bool   `help:"Print the response as JSON." name:"json"`
}

// Run implements the command.
func (x *featureOf) Run(ctx context.Context, c *adminConsole) error {
	var p struct {
		Cohorts  []string
		Features map[string]any
	}
	answer, err := c.call(ctx, http.MethodGet, "/api/persons/"+url.PathEscape(x.User), nil, nil, &p)
	if err != nil {
		return err
	}
	if x.JSON {
		return c.show(answer)
	}
	rows := [][]string{{"FEATURE", "VALUE"}}
	for _, name := range slices.Sorted(maps.Keys(p.Features)) {
		rows = append(rows, []string{name, featureText(p.Features[name])})
	}
	if err := c.table(rows); err != nil {
		return err
	}
	if len(p.Cohorts) > 0 {
		_, err = fmt.Fprintf(c.Stdout, "\nIn the cohorts %s\n", render.Printable(strings.Join(p.Cohorts, ", ")))
	}
	return err
}

type featureDelete struct {
	Name string `arg:"" help:"Name of the feature."`
}

// Run implements the command.
func (x *featureDelete) Run(ctx context.Context, c *adminConsole) error {
	if _, err := c.call(ctx, http.MethodDelete, featurePath(x.Name, ""), nil, nil, nil); err != nil {
		return err
	}
	_, err := fmt.Fprintf(c.Stdout, "Deleted %s. Its events are still there.\n", render.Printable(x.Name))
	return err
}
