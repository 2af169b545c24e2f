package main

import "context"

// PersonCmd groups the commands that change the identity graph.
type PersonCmd struct {
	Unlink personUnlink `cmd:"" help:"Separate a user from one or all devices."`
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
