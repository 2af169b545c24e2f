package main

import (
	"context"
	"fmt"
	"net/http"

	"spoor/tools/internal/client"
)

// PersonCmd groups the commands that change the identity graph and traits.
type PersonCmd struct {
	Unlink       personUnlink       `cmd:"" help:"Separate a user from one or all devices."`
	DeleteTraits personDeleteTraits `cmd:"" help:"Delete traits of all persons, to free their names."`
}

type personUnlink struct {
	User      string `arg:"" help:"The userId."`
	Device    string `arg:"" optional:"" help:"The anonymousId to separate; all by default." name:"anonymousId"`
	Reference string `help:"Your reference for the change, for example a ticket number." placeholder:"TEXT"`
	DryRun    bool   `help:"Show what would change, and change nothing."`
	Yes       bool   `help:"Do not ask."`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (personUnlink) Help() string {
	return `Use it for a userId that many people share, such as "kiosk" or "test", and that makes them count as one person. Each device becomes a person of its own with all its events, also in results for the past. From then on, the userId links no devices. To undo this, run spoor erase allow; the next events link the devices again.

With an anonymousId, only that device is separated, for example a shared tablet. Events with the userId stay with the user. The next identify call with both ids links them again.

Examples:

    spoor person unlink kiosk
    spoor person unlink ada tablet-17 --dry-run
    spoor erase allow kiosk`
}

// Run implements the command.
func (x *personUnlink) Run(ctx context.Context, env *environment) error {
	flags := eraseFlags{Reference: x.Reference, DryRun: x.DryRun, Yes: x.Yes, jsonFlag: x.jsonFlag}
	return flags.send(ctx, env, erasureRequest{Kind: "unlink", User: x.User, AnonymousID: x.Device})
}

type personDeleteTraits struct {
	Prefix     string `help:"Only traits whose name begins with this." placeholder:"TEXT"`
	Source     string `help:"Only values that this source has set." placeholder:"NAME"`
	MaxPersons int    `help:"Only traits that at most so many persons have." placeholder:"N"`
	Yes        bool   `help:"Delete them. Without it, only show what would be deleted."`
	jsonFlag
}

// Help implements kong.HelpProvider.
func (personDeleteTraits) Help() string {
	return `Use it when a source has used up its quota with names that nobody needs. Consent and the variants of experiments are never deleted.

Examples:

    spoor person delete-traits --prefix cart_
    spoor person delete-traits --source web --max-persons 1 --yes`
}

// Run implements the command.
func (x *personDeleteTraits) Run(ctx context.Context, env *environment) error {
	args := nonEmpty(map[string]string{"prefix": x.Prefix, "source": x.Source})
	if x.MaxPersons != 0 {
		args.Set("max_persons", fmt.Sprint(x.MaxPersons))
	}
	verb := "Deleted"
	if !x.Yes {
		args.Set("dry_run", "1")
		verb = "With --yes, this deletes"
	}
	var r struct {
		Names, Values int
		Examples      []string
	}
	if done, err := x.ask(ctx, env, client.Request{Method: http.MethodDelete, Path: "/api/traits", Args: args}, &r); done {
		return err
	}
	env.printf("%s %d values of %d traits, such as %q\n", verb, r.Values, r.Names, r.Examples[:min(len(r.Examples), 10)])
	return nil
}
