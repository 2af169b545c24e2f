package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"spoor/tools/internal/client"
)

const (
	// clearScreen clears a terminal and moves the cursor to the top.
	clearScreen = "\x1b[H\x1b[2J"
	// minWatch is the shortest time between two updates.
	minWatch = 100 * time.Millisecond
	// askTimeout is short, so that another node is tried soon.
	askTimeout = 3 * time.Second
)

type watchCmd struct {
	Every time.Duration `help:"Time between updates." default:"1s" placeholder:"TIME"`
	Count int           `help:"Stop after this many updates; 0 means never." placeholder:"N"`
	JSON  bool          `help:"Print a JSON object for each update." name:"json"`
}

// Help implements kong.HelpProvider.
func (watchCmd) Help() string {
	return examples("If the node does not respond, another node of the cluster is used. Press Ctrl-C to stop.",
		"spoor cluster watch", "spoor cluster watch --every 5s --json")
}

// Run implements the command.
func (x *watchCmd) Run(ctx context.Context, env *environment) error {
	servers := []string{""}
	for n := 1; ; n++ {
		s, from, err := env.askAny(ctx, servers)
		if ctx.Err() != nil {
			return nil
		}
		if err == nil { // next time, try the node that responded first
			servers = []string{from}
			for _, m := range s.Value.Nodes {
				if m.HTTP != "" && m.HTTP != from {
					servers = append(servers, m.HTTP)
				}
			}
			if from != "" {
				servers = append(servers, "")
			}
		}
		if err := x.picture(env, s, err); err != nil {
			return err
		}
		if n == x.Count {
			return err
		}
		if client.Wait(ctx, max(x.Every, minWatch)) != nil {
			return nil
		}
	}
}

func (x *watchCmd) picture(env *environment, s *withJSON[status], failed error) error {
	switch {
	case x.JSON && failed == nil:
		return json.NewEncoder(env.Stdout).Encode(s.JSON)
	case x.JSON:
		return json.NewEncoder(env.Stdout).Encode(map[string]string{"error": failed.Error()})
	case env.StdoutTerminal:
		env.printf(clearScreen)
	}
	env.printf("%s\n", time.Now().Format(time.TimeOnly))
	if failed != nil {
		env.printf("No node responds: %v\n", failed)
	} else if err := drawCluster(env, &s.Value); err != nil {
		return err
	}
	return env.printf("\n")
}

// askAny tries one server after another; "" is the server that the flags name.
func (env *environment) askAny(ctx context.Context, servers []string) (s *withJSON[status], from string, err error) {
	var errs []error
	for _, server := range slices.Compact(servers) {
		s, err := env.askOne(ctx, server)
		if err == nil {
			return s, server, nil
		}
		errs = append(errs, err)
	}
	return nil, "", errors.Join(errs...)
}

func (env *environment) askOne(ctx context.Context, server string) (s *withJSON[status], err error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	other := env.globals
	other.Server = cmp.Or(server, env.Server)
	s = new(withJSON[status])
	return s, other.callOnce(ctx, client.Request{Path: "/api/cluster"}, s)
}
