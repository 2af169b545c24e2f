package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"spoor/bench/ingest"
	"spoor/bench/process"
	"spoor/bench/questions"
	"spoor/engine/query"
	"spoor/engine/query/parser"
	"spoor/internal/workload"
	"spoor/server/ingestion/importer"
	"spoor/tools/internal/benchstore"
	"spoor/tools/internal/render"
)

// benchCmd groups the benchmark commands.
type benchCmd struct {
	Generate   generateCmd        `cmd:"" help:"Generate a reproducible stream of realistic events."`
	Ingest     ingestCmd          `cmd:"" help:"Measure ingestion: speed, CPU, memory and disk."`
	Query      benchQueryCmd      `cmd:"" help:"Measure the benchmark queries, without a server."`
	Dashboards benchDashboardsCmd `cmd:"" help:"Measure dashboards and live metrics while events arrive."`
}

type generateCmd struct {
	Events int64     `help:"Number of events, including duplicates." default:"1000000" placeholder:"N"`
	Seed   uint64    `help:"Random seed." default:"1" placeholder:"S"`
	Out    string    `help:"Output file; - is standard output. Names ending in .gz or .zst are compressed." default:"-" short:"o" files:"" placeholder:"FILE"`
	Format string    `help:"Output format: ${enum}." enum:"ndjson" default:"ndjson"`
	Start  time.Time `help:"First day of the events." format:"2006-01-02" default:"2026-05-01" placeholder:"DATE"`
	Days   int       `help:"Number of days that the events cover." default:"30"`
}

// Help implements kong.HelpProvider.
func (generateCmd) Help() string {
	return examples("The same flags produce the same bytes on every machine: a web shop with 30 event names, one user per 50 events, a funnel of view_product, add_to_cart, checkout_started and purchase_completed, 1 % duplicates and 2 % late events.",
		"spoor bench generate --events 100000 --out events.ndjson.zst",
		"spoor bench generate --events 1000 --seed 7 | head -1",
		"spoor bench generate --events 1000000 | spoor import -")
}

// Run implements the command.
func (c *generateCmd) Run(env *environment) error {
	g, err := workload.New(workload.Config{Events: c.Events, Seed: c.Seed, Start: c.Start, Days: c.Days})
	if err != nil {
		return usageError{err}
	}
	if c.Out == "-" {
		_, err := workload.NewReader(g).WriteTo(env.Stdout)
		return err
	}
	f, err := os.Create(c.Out)
	if err != nil {
		return err
	}
	err = errors.Join(writeStream(f, c.Out, g), f.Close())
	if err != nil {
		_ = os.Remove(c.Out)
		return fmt.Errorf("generate %s: %w", c.Out, err)
	}
	return nil
}

// writeStream compresses the stream as the file name requires.
func writeStream(f io.Writer, name string, g *workload.Generator) error {
	stream := workload.NewReader(g)
	var packer io.WriteCloser
	switch {
	case strings.HasSuffix(name, ".gz"):
		packer = gzip.NewWriter(f)
	case strings.HasSuffix(name, ".zst"):
		encoder, err := zstd.NewWriter(f, zstd.WithEncoderConcurrency(1))
		if err != nil {
			return err
		}
		packer = encoder
	default:
		w := bufio.NewWriter(f)
		_, err := stream.WriteTo(w)
		return errors.Join(err, w.Flush())
	}
	_, err := stream.WriteTo(packer)
	return errors.Join(err, packer.Close())
}

type ingestCmd struct {
	Events       int64  `help:"Number of events, including duplicates." default:"1000000" placeholder:"N"`
	Seed         uint64 `help:"Random seed." default:"1" placeholder:"S"`
	Days         int    `help:"Number of days that the events cover." default:"30"`
	Names        int    `help:"Number of distinct event names; 0 uses the 30 default names." default:"0" placeholder:"N"`
	LateDays     int    `help:"Make some events up to this many days late." default:"0" placeholder:"N"`
	LatePerMille int    `help:"How many of 1,000 events are that late." default:"10" placeholder:"N"`
	From         string `help:"Send the events in this file, one per line, instead of generated ones." files:"" placeholder:"FILE"`

	Batch       int   `help:"Events per request." default:"500" placeholder:"N"`
	Connections int   `help:"Number of parallel connections." default:"16" placeholder:"N"`
	Rate        int   `help:"Events per second; 0 sends as fast as possible. Latency then counts from when a request was due, so a server that falls behind is visible." placeholder:"N"`
	CrashEvents int64 `help:"Number of events to send before the server is killed." default:"250000" placeholder:"N"`

	Dir     string   `help:"Directory for temporary data; the system's default if omitted." type:"path" placeholder:"DIR"`
	Memory  byteSize `help:"Memory limit of the server." default:"1GiB" placeholder:"SIZE"`
	Profile string   `help:"Write a CPU profile of the server's first run." type:"path" placeholder:"FILE"`
	Remote  bool     `help:"Measure the running server of --server. Its memory, CPU, disk and start times are not measured."`
	JSON    bool     `help:"Print the results as JSON." name:"json"`
}

// Help implements kong.HelpProvider.
func (ingestCmd) Help() string {
	return examples("Starts a server with a temporary data directory, loads events over HTTP, compacts, restarts, kills and restarts the server, and checks that no acknowledged event is lost. Needs about 500 bytes of disk per event; beyond 20 million events, which are generated while they are sent, about 50.",
		"spoor bench ingest",
		"spoor bench ingest --events 10000000 --json",
		"spoor bench ingest --names 1000 --days 90",
		"spoor bench ingest --connections 16 --rate 100000",
		"spoor bench ingest --remote --server http://127.0.0.1:7480")
}

// Run implements the command.
func (c *ingestCmd) Run(ctx context.Context, env *environment) error {
	config := ingest.Config{
		Workload: ingest.Workload{
			Config: workload.Config{Events: c.Events, Seed: c.Seed, Days: c.Days},
			Names:  c.Names, LateDays: c.LateDays, LatePerMille: c.LatePerMille,
		},
		From: c.From, Batch: c.Batch, Rate: c.Rate, Connections: c.Connections, CrashEvents: c.CrashEvents, Dir: c.Dir,
		Args:    []string{"--memory", c.Memory.String(), "--max-connections", strconv.Itoa(2 * ingest.MaxConnections)},
		Profile: c.Profile,
	}
	if c.Remote {
		authorities, err := env.authorities()
		if err != nil {
			return err
		}
		config.Remote = process.Client{URL: strings.TrimRight(env.Server, "/"), Key: env.Key, TLS: &tls.Config{RootCAs: authorities}}
	} else {
		binary, err := os.Executable()
		if err != nil {
			return err
		}
		config.Binary = binary
	}
	if env.StderrTerminal {
		config.Progress = func(step string) { env.notef("%s\n", step+" ...") }
	}
	r, err := ingest.Run(ctx, config)
	if err != nil {
		return fmt.Errorf("bench ingest: %w", err)
	}
	if c.JSON {
		return json.NewEncoder(env.Stdout).Encode(r)
	}
	return c.print(env.Stdout, r)
}

// print prints one measurement per line.
func (c *ingestCmd) print(w io.Writer, r *ingest.Report) error {
	out := bufio.NewWriter(w)
	line := func(name, format string, args ...any) {
		_, _ = fmt.Fprintf(out, "%-32s %s\n", name, fmt.Sprintf(format, args...))
	}
	line("events", "%s: %s accepted, %s duplicates, %s rejected", render.Count(r.Events), render.Count(r.Accepted),
		render.Count(r.Duplicates), render.Count(r.Rejected))
	line("requests", "%s events each over %d connections, %s retries", render.Count(int64(r.Batch)), r.Connections,
		render.Count(r.Retries))
	line("events/s acknowledged", "%s (%s)", render.Count(int64(r.EventsPerSecond)), render.Duration(r.LoadSeconds))
	line("latency p50, p99, max", "%s, %s, %s", render.Duration(r.LatencyP50), render.Duration(r.LatencyP99),
		render.Duration(r.LatencyMax))
	line("final compaction", "%s", render.Duration(r.CompactSeconds))
	if r.LoaderCPU > 0 {
		line("loader CPU per event", "%.2f us", r.LoaderCPU*1e6/float64(r.Events))
	}
	if c.Remote {
		return out.Flush()
	}
	if r.ServerCPU > 0 {
		line("server CPU per event", "%.2f us until compacted, %.2f us until the last response", r.ServerMicros,
			r.ServerLoad*1e6/float64(r.Events))
		line("peak RSS", "%.0f MiB", float64(r.PeakRSS)/(1<<20))
		line("written per event", "%.1f B (log, flushes, merges)", r.WrittenPerEvent)
	}
	line("disk per stored event", "%.2f B, %.2f B without the Raft log, in %d files", r.BytesPerEvent(),
		r.StoreBytesPerEvent(), r.Files)
	line("first start", "%s", render.Duration(r.ReadyEmpty))
	line("stop", "%s", render.Duration(r.Stop))
	line("start after a clean stop", "%s, %.1f MiB read", render.Duration(r.ReadyStopped),
		float64(r.ReadStopped)/(1<<20))
	line("start after kill -9", "%s, %.1f MiB read", render.Duration(r.ReadyKilled), float64(r.ReadKilled)/(1<<20))
	return out.Flush()
}

type benchQueryCmd struct {
	Data    string `help:"Data directory. The first run fills it, which takes about a minute for 10 million events." required:"" type:"path" placeholder:"DIR"`
	Events  int64  `help:"Number of events. The targets apply to ${default}." default:"10000000" placeholder:"N"`
	Seed    uint64 `help:"Random seed." default:"1" placeholder:"S"`
	Runs    int    `help:"Number of measured runs after one warm-up run; the median is reported." default:"5" placeholder:"N"`
	Only    string `help:"Only queries whose name contains this text." placeholder:"TEXT"`
	Details bool   `help:"Measure each part of the query language beside a comparable query. Needs its own data directory, because the events also have pages, orders with several products, and traits."`
	Memory  int64  `help:"Memory limit in MiB." default:"1024" placeholder:"MIB"`
	JSON    bool   `help:"Print JSON." name:"json"`
	Query   string `help:"Measure this query instead of the benchmark queries." placeholder:"QUERY"`
	Profile string `help:"Write a CPU profile of the measurement." type:"path" placeholder:"FILE"`
}

// Help implements kong.HelpProvider.
func (benchQueryCmd) Help() string {
	return examples("Loads the events of spoor bench generate once, then measures each query in this process, warm and without the result cache.",
		"spoor bench query --data /tmp/marks",
		"spoor bench query --data /tmp/small --events 1000000 --json",
		"spoor bench query --data /tmp/marks --only funnel --runs 50 --profile cpu.out",
		"spoor bench query --data /tmp/details --events 1000000 --details",
		"spoor bench query --data /tmp/marks --query 'paths from page_viewed from 2026-05-01 to 2026-05-31'")
}

// measured is the output of --json.
type measured struct {
	Events     int64           `json:"events"`
	Seed       uint64          `json:"seed"`
	Go         string          `json:"go"`
	Processors int             `json:"processors"`
	Rows       []questions.Row `json:"rows"`
	// Compared has the rows of --details.
	Compared []questions.PairRow `json:"compared,omitempty"`
}

// Run implements the command.
func (c *benchQueryCmd) Run(ctx context.Context, env *environment) (err error) {
	w := workload.Config{Events: c.Events, Seed: c.Seed, Days: workload.DefaultDays, Details: c.Details, Paths: !c.Details}
	if _, err := workload.New(w); err != nil {
		return usageError{err}
	}
	var applied atomic.Int64
	stop := meter{events: c.Events}.show(env, func() importer.Progress { return importer.Progress{Events: applied.Load()} })
	db, err := benchstore.Open(ctx, c.Data, w, c.Memory<<20, applied.Store)
	stop()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	engine := query.New(db, query.Limits{}, time.Now)
	list, pairs, err := c.list(ctx, engine)
	if err != nil {
		return err
	}
	ask := func(ctx context.Context, text string) error {
		q, err := parser.Parse(text)
		if err != nil {
			return err
		}
		a, err := engine.Run(ctx, q, query.Options{NoCache: true})
		if err != nil {
			return err
		}
		_, err = json.Marshal(a)
		return err
	}
	if c.Profile != "" {
		stop, err := profileCPU(c.Profile)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, stop()) }()
	}
	rows, err := questions.Measure(ctx, list, c.Runs, time.Now, ask)
	if err != nil {
		return err
	}
	compared, err := questions.MeasurePairs(ctx, pairs, c.Runs, time.Now, ask)
	if err != nil {
		return err
	}
	if c.JSON {
		out := json.NewEncoder(env.Stdout)
		out.SetIndent("", "  ")
		return out.Encode(measured{c.Events, c.Seed, runtime.Version(), runtime.GOMAXPROCS(0), rows, compared})
	}
	if len(pairs) > 0 {
		return questions.WritePairs(env.Stdout, compared)
	}
	return questions.WriteTable(env.Stdout, rows, c.Events == questions.MarkEvents && c.Query == "")
}

// list returns what to measure: queries on their own, or with --details, beside comparable ones.
func (c *benchQueryCmd) list(ctx context.Context, engine *query.Engine) ([]questions.Question, []questions.Pair, error) {
	if c.Query != "" {
		return []questions.Question{{Name: c.Query, Text: c.Query}}, nil, nil
	}
	var list []questions.Question
	var pairs []questions.Pair
	if c.Details {
		for _, p := range questions.Pairs() {
			if strings.Contains(p.Name, c.Only) {
				pairs = append(pairs, p)
			}
		}
	} else {
		person, err := benchstore.Person(ctx, engine)
		if err != nil {
			return nil, nil, err
		}
		for _, q := range questions.All(person) {
			if strings.Contains(q.Name, c.Only) {
				list = append(list, q)
			}
		}
	}
	if len(list)+len(pairs) == 0 {
		return nil, nil, usageError{fmt.Errorf("no query name contains %q", c.Only)}
	}
	return list, pairs, nil
}

// profileCPU writes a CPU profile until stop is called.
func profileCPU(file string) (stop func() error, err error) {
	f, err := os.Create(file)
	if err != nil {
		return nil, err
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return func() error {
		pprof.StopCPUProfile()
		return f.Close()
	}, nil
}
