// Command compare measures Spoor against ClickHouse, DuckDB and VictoriaLogs on the same data.
//
//	make build bench-peers
//	go run ./bench/compare run --events 1000000
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"spoor/bench/peers"
)

func main() {
	var commands struct {
		Run  runCmd  `cmd:"" help:"Load the same events into Spoor and the other systems, run the same queries, and compare times and results. Needs about 1 kB of disk and 400 bytes of memory per event. Fails if results differ."`
		Diff diffCmd `cmd:"" help:"Print each measurement of two reports and the ratio of the later to the earlier one."`
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	command := kong.Parse(&commands, kong.BindTo(ctx, (*context.Context)(nil)))
	command.FatalIfErrorf(command.Run())
}

type runCmd struct {
	Binary string   `help:"The Spoor to measure." default:"bin/spoor" type:"path" placeholder:"FILE"`
	Events int64    `help:"Number of events, including duplicates." default:"10000000" placeholder:"N"`
	Seed   uint64   `help:"Random seed. The default differs from other benchmarks, so that nothing is tuned to the measured data." default:"2" placeholder:"S"`
	Runs   int      `help:"Number of measured runs per query and system after one warm-up run; medians are reported." default:"7" placeholder:"N"`
	Peers  string   `help:"Directory where make bench-peers installed the other systems. Missing ones are skipped." default:"bench/.peers" type:"path" placeholder:"DIR"`
	Peer   []string `help:"Only this system: clickhouse, duckdb or victorialogs. Can be repeated. none measures Spoor alone." placeholder:"NAME"`
	Only   string   `help:"Only queries whose name contains this text." placeholder:"TEXT"`
	Dir    string   `help:"Directory for temporary data; the system's default if omitted." type:"path" placeholder:"DIR"`
	Memory string   `help:"Memory limit of the server." default:"4GiB" placeholder:"SIZE"`

	Live     bool          `help:"Measure Spoor as on a server that is never idle: without a final compaction, and while some events arrive."`
	Patience time.Duration `help:"Skip further runs of a query if the first one takes longer than this." default:"60s"`

	Page string `help:"Write the report as a page with a chart to this file." type:"path" default:"spoor-benchmark.html" placeholder:"FILE"`
	Out  string `help:"Also write the report as JSON to this file." type:"path" placeholder:"FILE"`
}

func (c *runCmd) Run(ctx context.Context) error {
	about, err := exec.CommandContext(ctx, c.Binary, "version", "--json").Output()
	if err != nil {
		return fmt.Errorf("run %s: %w; make build builds it", c.Binary, err)
	}
	var build struct{ Version string }
	if err := json.Unmarshal(about, &build); err != nil {
		return fmt.Errorf("read the version of %s: %w", c.Binary, err)
	}
	if slices.Equal(c.Peer, []string{"none"}) {
		c.Peer = []string{}
	}
	r, err := peers.Run(ctx, peers.Config{
		Events: c.Events, Seed: c.Seed, Runs: c.Runs, Dir: c.Dir, Binary: c.Binary, Version: build.Version,
		Args: []string{"--memory", c.Memory}, PeersDir: c.Peers,
		Peers: c.Peer, Only: c.Only, Live: c.Live, Patience: c.Patience,
		Progress: func(step string) { fmt.Fprintln(os.Stderr, step+" ...") },
	})
	if err != nil {
		return err
	}
	if err := errors.Join(c.writeJSON(r), c.writePage(r), r.WriteTable(os.Stdout)); err != nil {
		return err
	}
	fmt.Printf("\nThe page is %s\n", c.Page)
	if !r.Equal() {
		return errors.New("results differ")
	}
	return nil
}

func (c *runCmd) writeJSON(r *peers.Report) error {
	if c.Out == "" {
		return nil
	}
	content, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(c.Out, append(content, '\n'), 0o644)
}

func (c *runCmd) writePage(r *peers.Report) error {
	f, err := os.Create(c.Page)
	if err != nil {
		return err
	}
	return errors.Join(r.WritePage(f), f.Close())
}

type diffCmd struct {
	Before string `arg:"" help:"Report of the earlier run." type:"existingfile"`
	After  string `arg:"" help:"Report of the later run." type:"existingfile"`
}

func (c *diffCmd) Run() error {
	var reports [2]peers.Report
	for i, name := range []string{c.Before, c.After} {
		content, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(content, &reports[i]); err != nil {
			return fmt.Errorf("read report %s: %w", name, err)
		}
	}
	return peers.Compare(os.Stdout, &reports[0], &reports[1])
}
