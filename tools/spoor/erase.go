package main

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// EraseCmd groups the commands that delete data on request.
type EraseCmd struct {
	User      eraseUser      `cmd:"" help:"Delete a user: events, ids and traits. New events of the user are rejected."`
	History   eraseHistory   `cmd:"" help:"Delete the events of a user, but keep the user."`
	Anonymise eraseAnonymise `cmd:"" help:"Anonymize a user: remove ids, traits and chosen fields. The events still count."`
	Events    eraseEvents    `cmd:"" help:"Delete events by name, condition and time."`
	Field     eraseField     `cmd:"" help:"Delete a field from all events."`
	Allow     eraseAllow     `cmd:"" help:"Accept events of a deleted user again."`
	List      eraseList      `cmd:"" help:"List deletion requests and their progress."`
	Journal   eraseJournal   `cmd:"" help:"Print the journal of deletions, which spoor restore repeats in a backup from before them."`
}

// Help implements kong.HelpProvider.
func (EraseCmd) Help() string {
	return `Each command shows what it would delete, and asks. Deleted data disappears from all results as soon as the command returns. Its bytes are removed from disk within the time set by spoor serve --erase-within (24 hours by default), or immediately with spoor compact. Prove it with spoor verify --grep. A deleted event that is sent again is not stored. That includes the files of backups in the server's --backup-dir. From copies elsewhere, a restore deletes it again.

Examples:

    spoor erase user u123 --reference TICKET-7
    spoor erase user u123 --yes                    # in a script
    spoor erase events --event signed_up --from 2026-05-01T10:00:00Z --to 2026-05-01T10:10:00Z --dry-run
    spoor erase field properties.email
    spoor erase list`
}

// eraseFlags are shared by the delete commands.
type eraseFlags struct {
	Reference string `help:"Your reference for the request, for example a ticket number." placeholder:"TEXT"`
	DryRun    bool   `help:"Show what would be deleted, and delete nothing."`
	Yes       bool   `help:"Delete without asking."`
	jsonFlag
}

// erasureRequest is the body of the API request.
type erasureRequest struct {
	Kind        string   `json:"kind"`
	User        string   `json:"user,omitempty"`
	AnonymousID string   `json:"anonymousId,omitempty"`
	Events      []string `json:"events,omitempty"`
	Where       string   `json:"where,omitempty"`
	From        string   `json:"from,omitempty"`
	To          string   `json:"to,omitempty"`
	Fields      []string `json:"fields,omitempty"`
	Reference   string   `json:"reference,omitempty"`
}

// erasureStatus is the response of the API.
type erasureStatus struct {
	ID, Kind, Reference, State, RequestedAt string
	Known                                   bool
	IDs                                     int
	EventsErased                            int64
	FilesLeft, BackupsLeft                  int
	Would                                   struct {
		Known   bool
		Events  int64
		IDs     int
		Devices int64
		affected
	}
}

// send shows what a request would do, asks, and then sends it.
func (f *eraseFlags) send(ctx context.Context, env *environment, r erasureRequest) error {
	r.Reference = f.Reference
	commit := client.Request{Method: http.MethodPost, Path: "/api/erasures", Body: r}
	dryRun := commit
	dryRun.Args = url.Values{"dryRun": {"1"}}
	if f.DryRun && f.JSON {
		return env.showResponse(ctx, dryRun)
	}
	if r.Kind == "allow" && f.DryRun {
		return env.do(ctx, dryRun, "This deletes nothing.\n")
	}
	if r.Kind != "allow" {
		var preview erasureStatus
		if err := env.call(ctx, dryRun, &preview); err != nil {
			return err
		}
		switch {
		case r.AnonymousID != "" && !preview.Would.Known:
			return fmt.Errorf("the device %q is not linked to a user %q; nothing was changed", r.AnonymousID, r.User)
		case r.User != "" && !preview.Would.Known:
			return fmt.Errorf("no user has the id %q; nothing was changed", r.User)
		case f.DryRun:
			return env.printf("%s\n", r.would(&preview))
		case !f.Yes:
			if err := env.confirm(r.would(&preview) + r.warning()); err != nil {
				return err
			}
		}
	}
	var s erasureStatus
	if done, err := f.ask(ctx, env, commit, &s); done {
		return err
	}
	if r.User != "" && !s.Known {
		return env.printf("No user has the id %q; nothing was changed (request %s).\n", r.User, s.ID)
	}
	return env.printf("%s (request %s).\n", r.done(s.IDs), s.ID)
}

// warning follows the question whether to go on.
func (r *erasureRequest) warning() string {
	if r.Kind == "unlink" {
		return ""
	}
	return "\nThis cannot be undone."
}

// would says what a request would do.
func (r *erasureRequest) would(s *erasureStatus) string {
	of := s.Would.ofUser(s.Would.Events)
	switch r.Kind {
	case "person":
		return fmt.Sprintf("This deletes user %q with %s: %s.", r.User, countOf(int64(s.Would.IDs), "id"), of)
	case "history":
		return fmt.Sprintf("This deletes the events of user %q: %s.", r.User, of)
	case "anonymise":
		return fmt.Sprintf("This removes the ids and traits of user %q. It keeps the events: %s.", r.User, of)
	case "unlink":
		if s.Would.Devices == 0 {
			return fmt.Sprintf("%q has no devices now. It will not be linked to any in the future.", r.User)
		}
		return fmt.Sprintf("This separates %s from %q. %s will belong to the devices.",
			countOf(s.Would.Devices, "device"), r.User, countOf(s.Would.Events, "event"))
	case "field":
		return fmt.Sprintf("This deletes %s from %s.", strings.Join(r.Fields, ", "), s.Would.describe(s.Would.Events))
	}
	return fmt.Sprintf("This deletes %s.", s.Would.describe(s.Would.Events))
}

// done says what a completed request did to a user with that many ids.
func (r *erasureRequest) done(ids int) string {
	switch r.Kind {
	case "person":
		if ids == 0 {
			return fmt.Sprintf("Deleted user %q", r.User)
		}
		return fmt.Sprintf("Deleted user %q and %s", r.User, countOf(int64(ids), "id"))
	case "unlink":
		return fmt.Sprintf("Separated %s from %q", countOf(int64(ids), "device"), r.User)
	case "history":
		return fmt.Sprintf("Deleted the events of user %q", r.User)
	case "anonymise":
		return fmt.Sprintf("Anonymized user %q", r.User)
	case "field":
		return "Deleted " + strings.Join(r.Fields, ", ")
	case "allow":
		return fmt.Sprintf("Events of user %q are accepted again", r.User)
	}
	return "Deleted the events"
}

// countOf returns "1 event" or "2 events".
func countOf(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return render.Count(n) + " " + noun
}

type eraseUser struct {
	User string `arg:"" help:"The userId, or the anonymousId of a visitor who never signed in."`
	eraseFlags
}

// Run implements the command.
func (x *eraseUser) Run(ctx context.Context, env *environment) error {
	return x.send(ctx, env, erasureRequest{Kind: "person", User: x.User})
}

type eraseHistory struct {
	User string `arg:"" help:"The userId, or the anonymousId of a visitor who never signed in."`
	eraseFlags
}

// Run implements the command.
func (x *eraseHistory) Run(ctx context.Context, env *environment) error {
	return x.send(ctx, env, erasureRequest{Kind: "history", User: x.User})
}

type eraseAnonymise struct {
	User  string   `arg:"" help:"The userId, or the anonymousId of a visitor who never signed in."`
	Field []string `help:"Also delete this field from the user's events." placeholder:"FIELD"`
	eraseFlags
}

// Run implements the command.
func (x *eraseAnonymise) Run(ctx context.Context, env *environment) error {
	return x.send(ctx, env, erasureRequest{Kind: "anonymise", User: x.User, Fields: x.Field})
}

type eraseEvents struct {
	Event []string `help:"Name of the events; all names by default." placeholder:"NAME"`
	Where string   `help:"Condition in the query language, on the event's own fields." placeholder:"CONDITION"`
	From  string   `help:"Events from this time on." placeholder:"TIME"`
	To    string   `help:"Events before this time." placeholder:"TIME"`
	eraseFlags
}

// Run implements the command.
func (x *eraseEvents) Run(ctx context.Context, env *environment) error {
	return x.send(ctx, env, erasureRequest{Kind: "events", Events: x.Event, Where: x.Where, From: x.From, To: x.To})
}

type eraseField struct {
	Fields []string `arg:"" help:"properties.x or context.x, including its nested fields."`
	Event  []string `help:"Only in events with this name; all by default." placeholder:"NAME"`
	eraseFlags
}

// Run implements the command.
func (x *eraseField) Run(ctx context.Context, env *environment) error {
	return x.send(ctx, env, erasureRequest{Kind: "field", Fields: x.Fields, Events: x.Event})
}

type eraseAllow struct {
	User string `arg:"" help:"The id of the deleted user."`
	eraseFlags
}

// Run implements the command.
func (x *eraseAllow) Run(ctx context.Context, env *environment) error {
	return x.send(ctx, env, erasureRequest{Kind: "allow", User: x.User})
}

type eraseJournal struct{}

// Help implements kong.HelpProvider.
func (eraseJournal) Help() string {
	return examples("A server with --backup-dir writes the journal next to its backups. Print it if you restore a backup elsewhere, while the old server still runs. It names no users.",
		"spoor erase journal >deletions.journal",
		"spoor restore --from /backups/monday --data ./restored --deletions deletions.journal")
}

// Run implements the command.
func (eraseJournal) Run(ctx context.Context, env *environment) error {
	var answer struct{ Journal string }
	if err := env.call(ctx, client.Request{Path: "/api/erasures/journal"}, &answer); err != nil {
		return err
	}
	return env.printf("%s", answer.Journal)
}

type eraseList struct {
	jsonFlag
}

// Run implements the command.
func (x *eraseList) Run(ctx context.Context, env *environment) error {
	var answer struct {
		Erasures []erasureStatus
		Total    int
	}
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/erasures"}, &answer); done {
		return err
	}
	rows := [][]string{{"REQUESTED", "KIND", "STATE", "EVENTS", "FILES LEFT", "BACKUPS LEFT", "REFERENCE", "ID"}}
	for _, e := range answer.Erasures {
		at, _, _ := strings.Cut(e.RequestedAt, ".")
		rows = append(rows, []string{
			at, e.Kind, strings.ReplaceAll(e.State, "_", " "), fmt.Sprint(e.EventsErased),
			fmt.Sprint(e.FilesLeft), fmt.Sprint(e.BackupsLeft), e.Reference, e.ID,
		})
	}
	if err := env.table(rows); err != nil {
		return err
	}
	return env.printf("%d requests\n", answer.Total)
}
