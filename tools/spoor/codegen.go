package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/token"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"spoor/tools/internal/client"
	"spoor/tools/internal/codegen"
)

// CodegenCmd groups the commands that generate code.
type CodegenCmd struct {
	TS toTypeScript `cmd:"" name:"ts" help:"Generate a TypeScript module for the JavaScript SDK."`
	Go toGo         `cmd:"" name:"go" help:"Generate a Go package for the Go SDK."`
}

// schemaSource says where schemas come from and where the code goes.
type schemaSource struct {
	From  string         `help:"Read schemas from this .json file, or from all .json files in this directory, instead of the server. A file is named after its event and holds its JSON Schema, or a response of GET /api/schemas/EVENT." type:"path" placeholder:"PATH"`
	Event []string       `help:"Events to include; all by default." placeholder:"NAME"`
	Pin   map[string]int `help:"Use this version of an event's schema instead of the latest." placeholder:"NAME=VERSION"`
	Out   string         `help:"Output file; standard output by default." short:"o" type:"path" placeholder:"FILE"`
	Check bool           `help:"Write nothing, and fail if --out is out of date. For CI."`
}

type toTypeScript struct {
	schemaSource `embed:""`
}

// Help implements kong.HelpProvider.
func (toTypeScript) Help() string {
	return `The module has no imports. Its functions take the browser or the Node client of the JavaScript SDK.

Examples:

    spoor codegen ts --out src/events.ts
    spoor codegen ts --from schemas --out src/events.ts --check`
}

// Run implements the command.
func (x *toTypeScript) Run(ctx context.Context, env *environment) error {
	return x.run(ctx, env, "ts", func(events []*codegen.Event) ([]byte, error) { return codegen.TypeScript(events), nil })
}

type toGo struct {
	schemaSource `embed:""`
	Package      string `help:"Name of the package." default:"events" placeholder:"NAME"`
}

// Help implements kong.HelpProvider.
func (toGo) Help() string {
	return `The package imports the Go SDK, spoor/sdk/go.

Examples:

    spoor codegen go --out events/events.go
    spoor codegen go --package tracking --event purchase --pin purchase=2`
}

// Run implements the command.
func (x *toGo) Run(ctx context.Context, env *environment) error {
	if !token.IsIdentifier(x.Package) || x.Package == "_" {
		return fmt.Errorf("--package: %q is not a valid package name", x.Package)
	}
	return x.run(ctx, env, "go", func(events []*codegen.Event) ([]byte, error) { return codegen.Go(events, x.Package) })
}

func (s *schemaSource) run(ctx context.Context, env *environment, language string,
	write func([]*codegen.Event) ([]byte, error),
) error {
	if s.Check && s.Out == "" {
		return errors.New("--check needs --out FILE, the file to check")
	}
	events, err := s.events(ctx, env)
	if err != nil {
		return err
	}
	text, err := write(events)
	if err != nil {
		return err
	}
	switch {
	case s.Check:
		return s.check(text, language)
	case s.Out == "":
		_, err = env.Stdout.Write(text)
		return err
	}
	// Write and rename: a build may read the file at the same time.
	next := s.Out + ".new"
	if err := os.WriteFile(next, text, 0o644); err != nil {
		return err
	}
	return os.Rename(next, s.Out)
}

// check compares the generated code with the file.
func (s *schemaSource) check(text []byte, language string) error {
	is, err := os.ReadFile(s.Out)
	if err != nil {
		return err
	}
	is = bytes.ReplaceAll(is, []byte("\r\n"), []byte("\n")) // git may have converted line endings
	if bytes.Equal(is, text) {
		return nil
	}
	have, want := strings.Split(string(is), "\n"), strings.Split(string(text), "\n")
	line := 0
	for line < min(len(have), len(want)) && have[line] == want[line] {
		line++
	}
	return fmt.Errorf("%s is out of date from line %d on; run spoor codegen %s --out %s", s.Out, line+1, language,
		s.Out)
}

// events returns the selected events, sorted by name.
func (s *schemaSource) events(ctx context.Context, env *environment) (events []*codegen.Event, err error) {
	if s.From != "" {
		if len(s.Pin) > 0 {
			return nil, errors.New("--pin works only with schemas from a server; a file has one version")
		}
		events, err = s.files()
	} else {
		events, err = s.served(ctx, env)
	}
	if err != nil {
		return nil, err
	}
	slices.SortFunc(events, func(a, b *codegen.Event) int { return cmp.Compare(a.Name, b.Name) })
	for i := 1; i < len(events); i++ {
		if events[i].Name == events[i-1].Name {
			return nil, fmt.Errorf("more than one file has a schema for %q", events[i].Name)
		}
	}
	for _, name := range s.Event {
		if !slices.ContainsFunc(events, func(e *codegen.Event) bool { return e.Name == name }) {
			return nil, fmt.Errorf("no schema for %q", name)
		}
	}
	if len(s.Event) > 0 {
		events = slices.DeleteFunc(events, func(e *codegen.Event) bool { return !slices.Contains(s.Event, e.Name) })
	}
	if len(events) == 0 {
		return nil, errors.New("no schemas found; create one with spoor schema put or spoor schema infer")
	}
	return events, nil
}

// entry is a response of GET /api/schemas/EVENT.
type entry struct {
	Event   string          `json:"event"`
	Version int             `json:"version"`
	Schema  json.RawMessage `json:"schema"`
}

// served reads schemas from the server.
func (s *schemaSource) served(ctx context.Context, env *environment) (events []*codegen.Event, err error) {
	var all struct{ Schemas []entry }
	if err := env.call(ctx, client.Request{Path: "/api/schemas"}, &all); err != nil {
		return nil, err
	}
	for _, named := range all.Schemas {
		if len(s.Event) > 0 && !slices.Contains(s.Event, named.Event) {
			continue
		}
		args := url.Values{}
		if n, ok := s.Pin[named.Event]; ok {
			args.Set("version", strconv.Itoa(n))
		}
		var e entry
		if err := env.call(ctx, client.Request{Path: schemaPath(named.Event, ""), Args: args}, &e); err != nil {
			return nil, fmt.Errorf("schema of %q: %w", named.Event, err)
		}
		event, err := codegen.Load(e.Event, e.Version, e.Schema)
		if err != nil {
			return nil, err
		}
		events = append(events, event)
	}
	for name := range s.Pin {
		if !slices.ContainsFunc(events, func(e *codegen.Event) bool { return e.Name == name }) {
			return nil, fmt.Errorf("--pin: %q is not among the selected events", name)
		}
	}
	return events, nil
}

const extension = ".json"

// files reads schemas from a file or a directory.
func (s *schemaSource) files() (events []*codegen.Event, err error) {
	info, err := os.Stat(s.From)
	if err != nil {
		return nil, err
	}
	paths := []string{s.From}
	if info.IsDir() {
		names, err := os.ReadDir(s.From)
		if err != nil {
			return nil, err
		}
		paths = paths[:0]
		for _, name := range names {
			if strings.HasSuffix(name.Name(), extension) && !name.IsDir() {
				paths = append(paths, filepath.Join(s.From, name.Name()))
			}
		}
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		e := entry{}
		if json.Unmarshal(text, &e) != nil || e.Schema == nil {
			name, err := url.PathUnescape(strings.TrimSuffix(filepath.Base(path), extension))
			if err != nil {
				return nil, fmt.Errorf("%s: the file name must be the event name, percent-encoded where needed: %w",
					path, err)
			}
			e = entry{Event: name, Schema: text}
		}
		event, err := codegen.Load(e.Event, e.Version, bytes.TrimSpace(e.Schema))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		events = append(events, event)
	}
	return events, nil
}
