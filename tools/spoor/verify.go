package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"

	"spoor/cluster/datadir"
	"spoor/engine"
	"spoor/tools/internal/render"
)

type verifyCmd struct {
	Data string   `help:"Check this data directory or backup, with all its projects. No server may be using it. By default the server checks its own data." type:"path" placeholder:"DIR"`
	Grep []string `help:"Instead of checking, search all stored data for this text, to prove that it was deleted. Can be repeated." sep:"none" placeholder:"TEXT"`
	JSON bool     `help:"Print JSON." name:"json"`

	backupKeysFlag  `embed:""`
	encryptionFlags `embed:""`
}

// Help implements kong.HelpProvider.
func (verifyCmd) Help() string {
	return examples("Reads every byte and checks checksums, values, duplicates, and that the log matches the data. Nothing is changed. With --grep it decodes all files, including leftovers of a crash and discarded parts of the log, and lists every place where the text occurs.\n\nThe exit code is 0 if all is well and no text was found, 1 if something is corrupt, the text was found, or the check failed.",
		"spoor verify --data ./data",
		"spoor verify --server http://127.0.0.1:7480",
		"spoor verify --data /backups/monday",
		"spoor verify --data ./data --grep ada@example.com --grep user-4711 && echo gone",
		"spoor verify --server http://127.0.0.1:7480 --grep ada@example.com",
		"spoor verify --data ./data --json | jq .problems")
}

// Run implements the command.
func (c *verifyCmd) Run(ctx context.Context, env *environment) error {
	if len(c.Grep) > 0 {
		return c.grep(ctx, env)
	}
	told, hide := shareBar(env)
	report, err := &datadir.Report{}, error(nil)
	if c.Data != "" {
		report, err = c.verifyStopped(ctx, told)
	} else {
		err = operate(ctx, env, "/api/admin/verify", nil, told, report)
		report.Dir = env.Server
	}
	hide()
	if err != nil {
		return err
	}
	if c.JSON {
		report.Problems, report.Notes = listed(report.Problems), listed(report.Notes)
		err = json.NewEncoder(env.Stdout).Encode(report)
	} else {
		err = c.print(env.Stdout, report)
	}
	if err == nil && len(report.Problems) > 0 {
		return errReported
	}
	return err
}

// project returns the command for a project in the directory.
func (c *verifyCmd) project(name string) *verifyCmd {
	part := *c
	part.Data, part.BackupKeys = datadir.FindPart(c.Data, c.BackupKeys, name)
	if own := filepath.Join(c.Data, datadir.ProjectsDir, name); part.Data != own {
		part.Data, part.BackupKeys = own, "" // of a data directory
	}
	return &part
}

// verifyStopped checks a directory with all its projects, and adds up the reports.
func (c *verifyCmd) verifyStopped(ctx context.Context, told engine.Progress) (*datadir.Report, error) {
	fsys, err := c.openBackup(ctx, c.Data, &c.encryptionFlags)
	if err != nil {
		return nil, err
	}
	report, err := datadir.Verify(ctx, fsys, c.Data, told)
	if err != nil {
		return nil, err
	}
	dirs, err := datadir.Projects(c.Data)
	if err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		prefix := datadir.ProjectsDir + "/" + filepath.Base(dir) + "/"
		part, err := c.project(filepath.Base(dir)).verifyStopped(ctx, told)
		if err != nil {
			return nil, err
		}
		for _, p := range part.Problems {
			report.Problems = append(report.Problems, engine.Problem{File: prefix + p.File, Text: p.Text})
		}
		for _, note := range part.Notes {
			report.Notes = append(report.Notes, prefix+": "+note)
		}
		report.More += part.More
		report.Files += part.Files
		report.Bytes += part.Bytes
		report.Rows += part.Rows
		report.Persons += part.Persons
		report.Documents += part.Documents
	}
	if !report.Backup || len(report.Problems) > 0 {
		return report, nil
	}
	projects, err := datadir.ProjectNames(fsys, c.Data)
	for _, name := range projects {
		if dir, _ := datadir.FindPart(c.Data, "", name); dir == "" {
			report.Notes = append(report.Notes, lacksProject(name))
		}
	}
	return report, err
}

// grepStopped searches a directory with all its projects, also deleted ones.
func (c *verifyCmd) grepStopped(ctx context.Context, told engine.Progress) (*datadir.Found, error) {
	fsys, err := c.openBackup(ctx, c.Data, &c.encryptionFlags)
	if err != nil {
		return nil, err
	}
	found, err := datadir.Grep(ctx, fsys, c.Data, c.Grep, told)
	if err != nil {
		return nil, err
	}
	for _, dir := range found.Projects {
		part, err := c.project(filepath.Base(dir)).grepStopped(ctx, told)
		if err != nil {
			return nil, err
		}
		for _, p := range part.Places {
			p.File = dir + "/" + p.File
			found.Places = append(found.Places, p)
		}
		for _, p := range part.Undecoded {
			found.Undecoded = append(found.Undecoded, engine.Problem{File: dir + "/" + p.File, Text: p.Text})
		}
		found.More += part.More
		found.Files += part.Files
		found.Bytes += part.Bytes
	}
	found.Projects = nil
	return found, nil
}

// listed returns s, or an empty list instead of nil, so that JSON shows [].
func listed[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}

func (c *verifyCmd) print(w io.Writer, r *datadir.Report) error {
	for _, p := range r.Problems {
		fmt.Fprintf(w, "DAMAGED %s: %s\n", p.File, render.Printable(p.Text))
	}
	if r.More > 0 {
		fmt.Fprintf(w, "and %d problems more\n", r.More)
	}
	for _, n := range r.Notes {
		fmt.Fprintf(w, "note: %s\n", render.Printable(n))
	}
	what := r.Dir
	if r.Backup {
		what += " (a backup)"
	}
	size := fmt.Sprintf("%s events, %s users, %s documents in %s files, %s bytes, up to log entry %d",
		render.Count(r.Rows), render.Count(int64(r.Persons)), render.Count(int64(r.Documents)),
		render.Count(int64(r.Files)), render.Count(r.Bytes), max(r.AppliedIndex, r.LastIndex))
	if len(r.Problems) == 0 {
		_, err := fmt.Fprintf(w, "%s: good: %s\n", what, size)
		return err
	}
	advice := "Stop the server and keep this directory unchanged. Restore the latest good backup into another directory (spoor restore), and start the server there."
	if r.Backup {
		advice = "Do not restore this backup. Create a new one in another directory."
	}
	_, err := fmt.Fprintf(w, "%s: %d PROBLEMS in %s\n%s\n", what, len(r.Problems)+r.More, size, advice)
	return err
}

func (c *verifyCmd) grep(ctx context.Context, env *environment) error {
	told, hide := shareBar(env)
	found, err := &datadir.Found{}, error(nil)
	if c.Data != "" {
		found, err = c.grepStopped(ctx, told)
	} else {
		err = operate(ctx, env, "/api/admin/verify", map[string][]string{"grep": c.Grep}, told, found)
	}
	hide()
	if err != nil {
		return err
	}
	if c.JSON {
		found.Places, found.Undecoded = listed(found.Places), listed(found.Undecoded)
		err = json.NewEncoder(env.Stdout).Encode(found)
	} else {
		for _, p := range found.Places {
			env.printf("FOUND %q in %s: %s\n", p.Text, p.File, render.Printable(p.Where))
		}
		if found.More > 0 {
			env.printf("and %d places more\n", found.More)
		}
		for _, p := range found.Undecoded {
			env.printf("NOT PROVEN: %s could only be searched as raw bytes, because it cannot be decoded: %s\n", p.File, render.Printable(p.Text))
		}
		for _, project := range found.Projects {
			env.printf("Not searched: %s, another project. Search it with its URL as --server.\n", render.Printable(project))
		}
		if found.Gone() {
			env.printf("Not found: none of %d files (%s bytes) contains the text.\n", found.Files,
				render.Count(found.Bytes))
		}
	}
	if err == nil && !found.Gone() {
		return errReported
	}
	return err
}
