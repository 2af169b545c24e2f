package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"spoor/tools/internal/client"
)

// projectCmd groups the commands for projects.
type projectCmd struct {
	List   projectListCmd   `cmd:"" help:"List projects and their URLs."`
	Create projectCreateCmd `cmd:"" help:"Create a project."`
	Delete projectDeleteCmd `cmd:"" help:"Stop a project and keep its data aside."`
}

type projectListCmd struct {
	jsonFlag
}

// Run implements the command.
func (x *projectListCmd) Run(ctx context.Context, env *environment) error {
	var all struct {
		Projects []struct{ Name, Title string }
	}
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/projects"}, &all); done {
		return err
	}
	rows := [][]string{{"PROJECT", "TITLE", "URL"}, {"-", "Default project", env.Server}}
	for _, p := range all.Projects {
		rows = append(rows, []string{p.Name, printable(p.Title), env.projectURL(p.Name)})
	}
	return env.table(rows)
}

func (env *environment) projectURL(name string) string {
	return strings.TrimRight(env.Server, "/") + "/p/" + url.PathEscape(name)
}

type projectCreateCmd struct {
	Name  string `arg:"" help:"Name in the URL: lower-case letters, digits and hyphens."`
	Title string `help:"Name in the dashboard." placeholder:"TEXT"`
}

// Help implements kong.HelpProvider.
func (projectCreateCmd) Help() string {
	return examples("A project has its own events, keys, dashboards and settings. All commands work with its URL.",
		"spoor project create staging",
		"spoor key create --server http://127.0.0.1:7480/p/staging --kind write --source web")
}

// Run implements the command.
func (x *projectCreateCmd) Run(ctx context.Context, env *environment) error {
	body := map[string]string{"title": cmp.Or(x.Title, x.Name)}
	return env.do(ctx, client.Request{Method: http.MethodPut, Path: "/api/projects/" + url.PathEscape(x.Name), Body: body},
		"%s\n", env.projectURL(x.Name))
}

type projectDeleteCmd struct {
	Name string `arg:"" help:"Name of the project."`
	Yes  bool   `help:"Do not ask."`
}

// Run implements the command.
func (x *projectDeleteCmd) Run(ctx context.Context, env *environment) error {
	if !x.Yes {
		if err := env.confirm(fmt.Sprintf("Nobody can use %s any more, and its keys stop working. Its data stays on the disk.", x.Name)); err != nil {
			return err
		}
	}
	var deleted struct {
		Dir string `json:"kept_in"`
	}
	if err := env.call(ctx, client.Request{Method: http.MethodDelete, Path: "/api/projects/" + url.PathEscape(x.Name)}, &deleted); err != nil {
		return err
	}
	return env.printf("Its data is in %s\n", deleted.Dir)
}
