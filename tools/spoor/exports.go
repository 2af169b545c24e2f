package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"text/tabwriter"
	"time"

	"spoor/server/archive/exports"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

const exportsPath = "/api/exports"

// askEvery is the time between two requests for the progress of an export.
const askEvery = time.Second

// intoArchive starts an export into the archive and waits for it. Ctrl-C stops waiting, not the export.
func (c *ExportCmd) intoArchive(ctx context.Context, env *environment) error {
	if c.Limit != 0 || c.Resume || c.Out != "-" {
		return errors.New("--limit, --resume and --out do not work with --name")
	}
	body := struct {
		Name string `json:"name"`
		exports.Definition
	}{c.Name, exports.Definition{
		From: c.From, To: c.To, Every: c.Every, Window: c.Window, Delay: c.Delay, Late: c.IncludeLate,
		Format: c.Format, Where: c.Where, Events: c.Event, Columns: c.Columns,
	}}
	var s exports.Status
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: exportsPath, Body: body}, &s); err != nil {
		return err
	}
	told, hide := shareBar(env)
	var err error
	for err == nil && s.Progress == "running" {
		told(int64(s.Done), int64(s.Due))
		if err = client.Wait(ctx, askEvery); err == nil {
			err = env.call(ctx, client.Request{Path: exportsPath + "/" + url.PathEscape(c.Name)}, &s)
		}
	}
	hide()
	if err != nil && interrupted(ctx) {
		env.notef("the export continues on the server; check it with spoor exports %s, stop it with --cancel\n", s.Name)
		return nil
	}
	if err != nil {
		return err
	}
	env.printf("exports/%s: %s, %s files, %s events, %s bytes\n", s.Name, s.Progress,
		render.Count(int64(s.Done)), render.Count(s.Events), render.Count(s.Bytes))
	if s.Progress == "failed" {
		return fmt.Errorf("export failed, retrying: %s", s.Error)
	}
	return nil
}

// ExportsCmd lists or stops exports into the archive.
type ExportsCmd struct {
	Name   string `arg:"" optional:"" help:"Name of an export; all by default."`
	Cancel bool   `help:"Stop the export and keep its files." xor:"end"`
	Remove bool   `help:"Stop the export and delete its files." xor:"end"`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (ExportsCmd) Help() string {
	return `Start an export with spoor export --name. The server writes a file for each day or hour, and continues after a restart.

Examples:

    spoor exports
    spoor exports daily
    spoor exports daily --remove`
}

// Run implements the command.
func (c *ExportsCmd) Run(ctx context.Context, env *environment) error {
	var all struct{ Exports []exports.Status }
	var result any = &all
	request := client.Request{Path: exportsPath}
	if c.Name != "" {
		request.Path += "/" + url.PathEscape(c.Name)
		all.Exports = make([]exports.Status, 1)
		result = &all.Exports[0]
	}
	switch {
	case (c.Cancel || c.Remove) && c.Name == "":
		return errors.New("name the export to stop")
	case c.Cancel:
		request.Method = http.MethodPost
		request.Path += "/cancel"
	case c.Remove:
		request.Method = http.MethodDelete
	}
	if done, err := c.ask(ctx, env, request, result); done {
		return err
	}
	t := tabwriter.NewWriter(env.Stdout, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "NAME\tSTATE\tFILES\tEVENTS\tBYTES\tLAST\tEVERY\tFORMAT")
	for _, s := range all.Exports {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%d of %d\t%s\t%s\t%s\t%s\t%s\n", s.Name, s.Progress, s.Done, s.Due,
			render.Count(s.Events), render.Count(s.Bytes), s.Last, s.Every, s.Format)
		if s.Error != "" {
			_, _ = fmt.Fprintf(t, "  %s\n", s.Error)
		}
	}
	return t.Flush()
}
