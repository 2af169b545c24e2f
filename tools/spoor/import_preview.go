package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"spoor/server/ingestion/importer"
	"spoor/tools/internal/render"
)

// preview prints what an import would do, without a server.
func (c *importCmd) preview(env *environment, sources []importer.Source) error {
	var out strings.Builder
	previews := []*importer.Preview{}
	for i, s := range sources {
		p, err := importer.NewPreview(s, c.ShowRejects)
		if err != nil {
			return err
		}
		previews = append(previews, p)
		if i > 0 {
			out.WriteString("\n")
		}
		printPreview(&out, p)
	}
	if c.JSON {
		return json.NewEncoder(env.Stdout).Encode(map[string]any{"files": previews})
	}
	out.WriteString("\nNothing was sent. Run the command without --dry-run to import.\n")
	_, err := io.WriteString(env.Stdout, out.String())
	return err
}

func printPreview(out *strings.Builder, p *importer.Preview) {
	fmt.Fprintf(out, "%s: %s\n", p.File, p.Describe())
	if p.Timezone != "" {
		fmt.Fprintf(out, "Times without a time zone: read as %s\n", p.Timezone)
	}
	if len(p.Numbers) > 0 {
		fmt.Fprintf(out, "Numbers: %s\n", render.Printable(strings.Join(p.Numbers, ", ")))
	}
	if len(p.Unused) > 0 {
		fmt.Fprintf(out, "Not imported: %s\n", render.Printable(strings.Join(p.Unused, ", ")))
	}
	for _, e := range p.Events {
		printEvent(out, e.Event, fmt.Sprintf("%s %d", p.Unit, e.Line))
	}
	read := "All " + render.Count(p.Records)
	if !p.Complete {
		read = "The first " + render.Count(p.Records)
	}
	fmt.Fprintf(out, "\n%s records: %s would be sent, %s rejected, %s skipped by the mapping\n", read,
		render.Count(p.Records-p.Rejected-p.Skipped), render.Count(p.Rejected), render.Count(p.Skipped))
	for _, r := range p.Rejects {
		fmt.Fprintf(out, "  %s: %s\n", r.Place(), render.Printable(r.Message))
	}
	for _, w := range p.Warnings {
		fmt.Fprintf(out, "warning: %s\n", render.Printable(w))
	}
}

// printEvent prints one line for each member of an event or identify call from a place in the file.
func printEvent(out *strings.Builder, event []byte, place string) {
	var members map[string]json.RawMessage
	if json.Unmarshal(event, &members) != nil {
		return
	}
	title := "Event"
	if members["type"] != nil {
		title = "Identify call"
	}
	fmt.Fprintf(out, "\n%s from %s\n", title, place)
	names := []string{"eventName", "userId", "anonymousId", "timestamp", "eventId", "properties", "context", "traits"}
	for _, name := range names {
		v, ok := members[name]
		if !ok {
			continue
		}
		text := string(v)
		var plain string
		if json.Unmarshal(v, &plain) == nil {
			text = plain
		}
		fmt.Fprintf(out, "  %-12s %s\n", name, render.Printable(text))
	}
}
