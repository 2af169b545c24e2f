package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"spoor/bench/dashboards"
)

type benchDashboardsCmd struct {
	Events   int64         `help:"Number of events of the last 30 days to store first, including duplicates." default:"1000000" placeholder:"N"`
	Seed     uint64        `help:"Random seed." default:"1" placeholder:"S"`
	Rate     int           `help:"Events per second that arrive during the measurement." default:"50000" placeholder:"N"`
	Viewers  []int         `help:"How many people load dashboards at once. Each number is measured on its own." default:"1,8,32" placeholder:"N"`
	Metrics  int           `help:"Number of live metrics to follow, with up to 20 groups each; 0 skips them." default:"50" placeholder:"N"`
	Duration time.Duration `help:"Length of each part of the measurement." default:"10s"`
	Dir      string        `help:"Directory for temporary data; the system's default if omitted." type:"path" placeholder:"DIR"`
	Memory   byteSize      `help:"Memory limit of the server." default:"4GiB" placeholder:"SIZE"`
	Profile  string        `help:"Write a CPU profile of the server." type:"path" placeholder:"FILE"`
	JSON     bool          `help:"Print JSON." name:"json"`
}

// Help implements kong.HelpProvider.
func (benchDashboardsCmd) Help() string {
	return examples("Starts a server with a temporary data directory. A dashboard has ten queries, such as trends, a funnel and retention, which are asked at once, as a browser does. Most people have their own filter.",
		"spoor bench dashboards",
		"spoor bench dashboards --events 10000000 --viewers 8 --metrics 0",
		"spoor bench dashboards --metrics 200 --duration 1m --json")
}

// Run implements the command.
func (c *benchDashboardsCmd) Run(ctx context.Context, env *environment) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{"--memory", c.Memory.String()}
	if c.Profile != "" {
		args = append(args, "--cpu-profile", c.Profile)
	}
	r, err := dashboards.Run(ctx, dashboards.Config{
		Events: c.Events, Seed: c.Seed, Rate: c.Rate, Viewers: c.Viewers, Metrics: c.Metrics, Duration: c.Duration, Dir: c.Dir,
		Binary: binary, Args: args, Progress: func(step string) { env.notef("%s\n", step+" ...") },
	})
	if err != nil {
		return fmt.Errorf("bench dashboards: %w", err)
	}
	if c.JSON {
		out := json.NewEncoder(env.Stdout)
		out.SetIndent("", "  ")
		return out.Encode(r)
	}
	return r.WriteTable(env.Stdout)
}
