package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"spoor/server/ingestion/importer"
	"spoor/tools/internal/client"
	"spoor/tools/internal/render"
)

// sendFlags are shared by the commands that send events.
type sendFlags struct {
	Connections int           `help:"Number of parallel connections. With 1, events are stored in file order." default:"4" placeholder:"N"`
	Compression string        `help:"Compression of requests: ${enum}." enum:"zstd,gzip,none" default:"zstd"`
	RetryFor    time.Duration `help:"How long to retry when the server is busy or restarting." default:"2m"`
	Wait        time.Duration `help:"Wait this long for the server to start." default:"0s"`
	JSON        bool          `help:"Print the summary as JSON." name:"json"`
}

type importCmd struct {
	Files []string `arg:"" help:"Files with JSON, CSV or Parquet, plain, gzip, zstd or ZIP; - is standard input." files:"" name:"file"`

	sendFlags   `embed:""`
	From        string `help:"Format of the files: segment, posthog, mixpanel, amplitude, ga4 (BigQuery export), plausible (table events_v2), ndjson (also a JSON array), csv or parquet. Default: detected." enum:",segment,posthog,mixpanel,amplitude,ga4,plausible,ndjson,csv,parquet" default:""`
	Mapping     string `help:"YAML file that maps columns to event fields; see docs/guides/import.md. Default: the files hold Spoor's own events." type:"existingfile" placeholder:"FILE"`
	Rate        int    `help:"Maximum events per second." placeholder:"N"`
	Batch       int    `help:"Events per request." default:"500" placeholder:"N"`
	DryRun      bool   `help:"Show the first events as they would be stored, and what is guessed or left out. Nothing is sent."`
	Strict      bool   `help:"Exit with code 1 instead of 3 if any event is rejected."`
	Rejects     string `help:"Write rejected events and the reasons to this file, as NDJSON." files:"" placeholder:"FILE"`
	ShowRejects int    `help:"Number of rejected events to print." default:"10" placeholder:"N"`
}

// Help implements kong.HelpProvider.
func (importCmd) Help() string {
	return examples("You can stop an import and run it again: events that are already stored count as duplicates. This also works for events without an eventId, because Spoor computes one from the line. Invalid records are rejected, and the rest is stored. Exit codes: 0 everything is stored, 3 some events were rejected, 1 nothing is stored or the import stopped.",
		"spoor import events.ndjson.gz",
		"spoor import --strict --rejects rejects.ndjson 2026-05-*.ndjson.zst",
		"spoor import --from mixpanel export.ndjson.gz",
		"spoor import --mapping shop.yaml --dry-run orders.csv",
		"spoor import --mapping shop.yaml --rate 2000 orders.csv",
		"zcat events.gz | jq -c 'select(.userId)' | spoor import -",
		"spoor import --json events.ndjson | jq .accepted")
}

// Run implements the command.
func (c *importCmd) Run(ctx context.Context, env *environment) (err error) {
	if c.Batch < 1 || c.Batch > importer.MaxBatchLines {
		return usageError{fmt.Errorf("--batch must be 1 to %d, got %d", importer.MaxBatchLines, c.Batch)}
	}
	var files, sources []importer.Source
	defer func() {
		for _, s := range files {
			if closer, ok := s.In.(io.Closer); ok {
				_ = closer.Close()
			}
		}
	}()
	conversion, err := importer.NewConversion(c.From, c.Mapping)
	if err != nil {
		return usageError{err}
	}
	total := int64(0)
	for _, path := range c.Files {
		s, err := importer.Open(path, env.Stdin)
		if err != nil {
			return err
		}
		s.Conversion = conversion
		files = append(files, s)
		inside, err := importer.Expand(s)
		if err != nil {
			return err
		}
		sources = append(sources, inside...)
	}
	for i := range sources {
		s := &sources[i]
		if err := s.Recognize(); err != nil {
			return err
		}
		if total += s.Size; s.Size == 0 {
			total = -1 << 62 // unknown size
		}
	}
	if c.DryRun {
		return c.preview(env, sources)
	}
	config := importer.Config{BatchLines: c.Batch, KeepRejects: c.ShowRejects, PerSecond: c.Rate}
	if c.Rejects != "" {
		f, err := os.Create(c.Rejects)
		if err != nil {
			return err
		}
		w := bufio.NewWriter(f)
		defer func() { err = errors.Join(err, w.Flush(), f.Close()) }()
		config.RejectsTo = w
	}
	summary, err := c.send(ctx, env, config, sources, meter{bytes: max(total, 0)})
	if err != nil {
		return err
	}
	switch {
	case summary.Rejected == 0:
		return nil
	case summary.Accepted+summary.Duplicates == 0:
		return errors.New("every event was rejected; nothing was stored")
	case c.Strict:
		return errReported
	}
	return errRejected
}

// send imports the sources, shows a progress bar and prints the summary.
func (f *sendFlags) send(ctx context.Context, env *environment, config importer.Config,
	sources []importer.Source, m meter,
) (importer.Summary, error) {
	if f.Connections < 1 || f.Connections > importer.MaxConnections {
		return importer.Summary{}, usageError{fmt.Errorf("--connections must be 1 to %d, got %d",
			importer.MaxConnections, f.Connections)}
	}
	if f.RetryFor == 0 {
		f.RetryFor = -1 // 0 would mean the client's default
	}
	c, err := env.connect(f.Connections, f.RetryFor)
	if err != nil {
		return importer.Summary{}, err
	}
	defer c.Close()
	if f.Wait > 0 {
		if err := c.WaitReady(ctx, f.Wait); err != nil {
			return importer.Summary{}, err
		}
	}
	config.Connections = f.Connections
	config.Select = func(ctx context.Context, statement string) ([][]any, error) {
		var result struct{ Rows [][]any }
		text, err := c.SQL(ctx, statement)
		if err == nil {
			err = json.Unmarshal(text, &result)
		}
		return result.Rows, err
	}

	run := importer.New(remoteServer{c, client.Compression(f.Compression)}, config)
	stop := m.show(env, run.Progress)
	summary, err := run.Run(ctx, sources)
	stop()
	if printErr := f.print(env, summary); printErr != nil {
		return summary, errors.Join(err, printErr)
	}
	if err != nil && interrupted(ctx) {
		return summary, errors.New("interrupted; run the command again to send the rest (stored events count as duplicates)")
	}
	return summary, err
}

// remoteServer implements importer.Destination.
type remoteServer struct {
	*client.Client
	compression client.Compression
}

func (r remoteServer) NewSender() (importer.Sender, error) {
	s, err := r.Client.NewSender(r.compression)
	return remoteSender{s}, err
}

type remoteSender struct{ *client.Sender }

func (s remoteSender) Send(ctx context.Context, lines [][]byte) (importer.Stored, error) {
	sum, err := s.Sender.Send(ctx, lines)
	stored := importer.Stored{Accepted: sum.Accepted, Duplicates: sum.Duplicates}
	for _, r := range sum.Rejected {
		stored.Refused = append(stored.Refused,
			importer.Refused{Index: r.Index, EventID: r.EventID, Code: r.Code, Message: r.Message})
	}
	return stored, err
}

func (f *sendFlags) print(env *environment, s importer.Summary) error {
	if f.JSON {
		return json.NewEncoder(env.Stdout).Encode(s)
	}
	for _, r := range s.Rejects {
		env.notef("%s: %s (%s)\n", r.Place(), render.Printable(r.Message),
			render.Printable(r.Code))
	}
	if more := s.Rejected - int64(len(s.Rejects)); more > 0 {
		env.notef("and %s more rejected\n", render.Count(more))
	}
	for _, warning := range s.Warnings {
		env.notef("warning: %s\n", render.Printable(warning))
	}
	rate := ""
	if s.Seconds > 0 {
		rate = fmt.Sprintf(" (%s/s)", render.Count(int64(float64(s.Events)/s.Seconds)))
	}
	skipped := ""
	if s.Skipped > 0 {
		skipped = fmt.Sprintf(", and %s skipped by the mapping", render.Count(s.Skipped))
	}
	return env.printf("%s events in %s%s: %s accepted, %s duplicates, %s rejected%s\n",
		render.Count(s.Events), render.Duration(s.Seconds), rate, render.Count(s.Accepted), render.Count(s.Duplicates),
		render.Count(s.Rejected), skipped)
}
