package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"spoor/internal/workload"
	"spoor/server/ingestion/importer"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

type demoCmd struct {
	sendFlags `embed:""`
	Events    int64  `help:"Number of events." default:"100000" placeholder:"N"`
	Seed      uint64 `help:"Random seed." default:"1" placeholder:"S"`
	Live      bool   `help:"Send events that happen now, 20 a second, until you press Ctrl-C."`
}

// Help implements kong.HelpProvider.
func (demoCmd) Help() string {
	return examples("Loads events of a web shop from the last 30 days until now. Running it again with the same seed adds nothing, since those events are already stored.",
		"spoor demo",
		"spoor demo --events 1000000",
		"spoor demo --live",
		"spoor demo --server http://127.0.0.1:7480")
}

// demoQueries are printed as suggestions.
var demoQueries = []string{
	"retention view_product -> any every week" + demoRange,
	"trend users of any every day" + demoRange,
	"sessions by context.device" + demoRange,
	"top properties.category of purchase_completed" + demoRange,
	`experiment variant exposure experiment_viewed goal purchase_completed split "control" 50, "treatment_a" 25, "treatment_b" 25` + demoRange,
}

const (
	demoRange  = " last 31d"
	demoFunnel = "funnel view_product -> add_to_cart -> checkout_started -> purchase_completed within 7d" + demoRange
)

// Run implements the command.
func (c *demoCmd) Run(ctx context.Context, env *environment) error {
	if c.Live {
		return c.runLive(ctx, env)
	}
	stream, err := workload.New(workload.Config{Events: c.Events, Seed: c.Seed, Until: time.Now(), Details: true})
	if err != nil {
		return usageError{err}
	}
	source := importer.Source{Name: "demo", In: workload.NewReader(stream)}
	if _, err := c.send(ctx, env, importer.Config{KeepRejects: 3}, []importer.Source{source},
		meter{events: c.Events}); err != nil {
		return err
	}
	server, err := env.connect(1, time.Minute)
	if err != nil {
		return err
	}
	defer server.Close()
	if err := sendTraits(ctx, server, stream); err != nil {
		return err
	}
	if err := addDemoMetrics(ctx, server); err != nil {
		return err
	}
	if c.JSON {
		return nil
	}
	env.printf("\n%s\n\n", demoFunnel)
	answer, err := server.Query(ctx, demoFunnel, false)
	if err != nil {
		return queryFailed(env, demoFunnel, err)
	}
	if err := env.printResult(answer, render.Table); err != nil {
		return err
	}
	env.printf("\nTry more queries, or run spoor query for a prompt:\n\n")
	for _, q := range demoQueries {
		env.printf("  spoor query '%s'\n", q)
	}
	return nil
}

// sendTraits sends the traits of all persons: plans, accounts and the day on which they signed up.
func sendTraits(ctx context.Context, server *client.Client, stream *workload.Generator) error {
	sender, err := server.NewSender(client.Zstd)
	if err != nil {
		return err
	}
	var lines [][]byte
	for person := range uint32(stream.Persons()) {
		if line, ok := stream.AppendTraits(nil, person); ok {
			lines = append(lines, line)
		}
	}
	for batch := range slices.Chunk(lines, importer.DefaultBatchLines) {
		if _, err := sender.Send(ctx, batch); err != nil {
			return fmt.Errorf("send traits: %w", err)
		}
	}
	return nil
}
