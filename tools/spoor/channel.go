package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"spoor/server/delivery/channels"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// channelCmd groups the commands for channels.
type channelCmd struct {
	Put    channelPut    `cmd:"" help:"Create or replace a channel."`
	List   channelList   `cmd:"" help:"List channels, and what uses them."`
	Test   channelTest   `cmd:"" help:"Send a test message."`
	Delete channelDelete `cmd:"" help:"Delete a channel."`
}

func channelPath(name, what string) string { return "/api/channels/" + url.PathEscape(name) + what }

type channelPut struct {
	Name   string   `arg:"" help:"Name of the channel."`
	Type   string   `help:"slack, teams, discord, pagerduty, webhook or email." required:"" enum:"slack,teams,discord,pagerduty,webhook,email" placeholder:"TYPE"`
	URL    string   `help:"Where to post messages, for chats and webhooks." name:"url" placeholder:"URL"`
	To     []string `help:"Mail addresses, for email." placeholder:"ADDRESS"`
	Secret string   `help:"Integration key of PagerDuty, or the key that signs the requests of a webhook." placeholder:"SECRET"`
}

// Help implements kong.HelpProvider.
func (channelPut) Help() string {
	return examples("Alerts and reports go to channels. Needs an admin key.",
		"spoor channel put team --type slack --url https://hooks.slack.com/services/...",
		"spoor channel put oncall --type pagerduty --secret INTEGRATION_KEY",
		"spoor channel put office --type email --to ada@example.com")
}

// Run implements the command.
func (x *channelPut) Run(ctx context.Context, env *environment) error {
	settings := struct {
		Type   string   `json:"type"`
		URL    string   `json:"url,omitzero"`
		To     []string `json:"to,omitzero"`
		Secret string   `json:"secret,omitzero"`
	}{x.Type, x.URL, x.To, x.Secret}
	if err := env.call(ctx, client.Request{Method: http.MethodPut, Path: channelPath(x.Name, ""), Body: settings}, nil); err != nil {
		return err
	}
	name := render.Printable(x.Name)
	return env.printf("Saved %s. Check that messages arrive: spoor channel test %s\n", name, name)
}

type channelList struct {
	jsonFlag
}

// Run implements the command.
func (x *channelList) Run(ctx context.Context, env *environment) error {
	var all struct{ Channels []channels.Status }
	if done, err := x.ask(ctx, env, client.Request{Path: "/api/channels"}, &all); done {
		return err
	}
	rows := [][]string{{"NAME", "TYPE", "TO", "USED BY"}}
	for _, channel := range all.Channels {
		to := cmp.Or(strings.Join(channel.To, ", "), channel.Host, "-")
		uses := cmp.Or(strings.Join(append(channel.Used, channel.Reports...), ", "), "-")
		rows = append(rows, []string{channel.Name, channel.Type, to, uses})
	}
	return env.list(rows, "No channels. Create one: spoor channel put team --type slack --url https://hooks.slack.com/services/...")
}

type channelTest struct {
	Name string `arg:"" help:"Name of the channel."`
}

// Run implements the command.
func (x *channelTest) Run(ctx context.Context, env *environment) error {
	return env.testChannel(ctx, x.Name)
}

func (env *environment) testChannel(ctx context.Context, name string) error {
	if err := env.call(ctx, client.Request{Method: http.MethodPost, Path: channelPath(name, "/test")}, nil); err != nil {
		return fmt.Errorf("%s: %w", render.Printable(name), err)
	}
	return env.printf("The test message arrived at %s.\n", render.Printable(name))
}

type channelDelete struct {
	Name string `arg:"" help:"Name of the channel."`
}

// Run implements the command.
func (x *channelDelete) Run(ctx context.Context, env *environment) error {
	return env.do(ctx, client.Request{Method: http.MethodDelete, Path: channelPath(x.Name, "")},
		"Deleted %s.\n", render.Printable(x.Name))
}
