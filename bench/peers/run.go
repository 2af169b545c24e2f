package peers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"spoor/bench/ingest"
	"spoor/bench/process"
	"spoor/bench/questions"
	"spoor/internal/workload"
)

// PeerNames are the systems to compare with.
var PeerNames = []string{clickhouseKind, duckdbKind, victoriaKind}

const (
	clickhouseKind = "clickhouse"
	duckdbKind     = "duckdb"
	victoriaKind   = "victorialogs"
)

// MaxRuns is the limit of Config.Runs.
const MaxRuns = questions.MaxRuns

// Config configures a comparison.
type Config struct {
	Events   int64
	Seed     uint64
	Runs     int
	Dir      string   // directory for events and data; "": the default for temporary files
	Binary   string   // Spoor's executable
	Version  string   // of Spoor, for the report
	Args     []string // additional flags for its server
	PeersDir string   // directory in which make bench-peers installed the other systems
	Peers    []string // the systems of PeerNames to compare with; nil: all
	Only     string   // only questions whose name contains this
	Live     bool     // see ingest.Config
	// Patience is the maximum time of a system's first result. If it takes longer, the question
	// isn't repeated. 0 is unlimited.
	Patience time.Duration
	Progress func(step string)
}

// Run runs the comparison. It returns a report even if results differ; see Report.Equal.
func Run(ctx context.Context, c Config) (report *Report, err error) {
	if c.Runs < 1 || c.Runs > MaxRuns {
		return nil, fmt.Errorf("%d runs requested, want 1 to %d", c.Runs, MaxRuns)
	}
	if !slices.ContainsFunc(questions.All(""), func(q questions.Question) bool {
		return strings.Contains(q.Name,
			c.Only)
	}) {
		return nil, fmt.Errorf("no question has a name that contains %q", c.Only)
	}
	for _, name := range c.Peers {
		if !slices.Contains(PeerNames, name) {
			return nil, fmt.Errorf("there is no system %q; want one of %s", name, strings.Join(PeerNames, ", "))
		}
	}
	dir, err := os.MkdirTemp(c.Dir, "spoor-peers-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := &run{
		c: c, dir: dir, workload: workload.Config{Events: c.Events, Seed: c.Seed, Paths: true},
		report: &Report{Date: time.Now().UTC().Format(time.DateOnly), Version: c.Version, Machine: describe(), Events: c.Events, Seed: c.Seed, Runs: c.Runs, Live: c.Live},
	}
	if r.wants(clickhouseKind) || r.wants(duckdbKind) || r.wants(victoriaKind) {
		c.Progress("making events")
		r.file = filepath.Join(dir, "events.ndjson")
		if err := r.generate(); err != nil {
			return nil, fmt.Errorf("generate the events: %w", err)
		}
	}
	r.report.Ingest, err = ingest.Run(ctx, ingest.Config{
		From: r.file, Batch: batchEvents, Connections: connections, Dir: dir, Binary: c.Binary, Args: c.Args,
		CrashEvents: crashEvents, Live: c.Live,
		Workload: ingest.Workload{Config: r.workload}, Progress: c.Progress, Loaded: r.loaded,
	})
	if err != nil {
		return nil, err
	}
	return r.report, nil
}

const (
	batchEvents = 500
	connections = 16
	crashEvents = 10_000
)

type run struct {
	c        Config
	dir      string
	workload workload.Config
	file     string         // of the events; "" if no other system needs one
	server   process.Client // of Spoor
	drivers  []*driver
	pids     []string // of Spoor's server, then of the drivers
	report   *Report
}

func (r *run) generate() (err error) {
	g, err := workload.New(r.workload)
	if err != nil {
		return err
	}
	f, err := os.Create(r.file)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	_, err = workload.NewReader(g).WriteTo(f)
	return err
}

// loaded is called when Spoor has loaded everything.
func (r *run) loaded(ctx context.Context, address, pid string, own *ingest.Report) (err error) {
	r.server.URL = "http://" + address
	r.pids = []string{pid}
	l := Load{
		Name: "Spoor", Seconds: own.LoadSeconds, CPU: own.ServerCPU, PrepareSeconds: own.CompactSeconds,
		PeakRSS: own.PeakRSS, Bytes: own.DataBytes,
	}
	l.derive(r.c.Events)
	r.report.Loads = append(r.report.Loads, l)
	defer func() {
		for _, d := range r.drivers {
			err = errors.Join(err, d.close())
		}
	}()
	if err := r.peers(ctx); err != nil {
		return err
	}
	return r.ask(ctx)
}

// peers loads the events into the installed systems.
func (r *run) peers(ctx context.Context) error {
	python := filepath.Join(r.c.PeersDir, "bin", "python")
	for _, peer := range []struct{ kind, module string }{{clickhouseKind, "chdb"}, {duckdbKind, "duckdb"}} {
		if !r.wants(peer.kind) {
			continue
		}
		if exec.CommandContext(ctx, python, "-c", "import "+peer.module).Run() != nil {
			r.c.Progress(peer.module + " is not installed and is skipped; make bench-peers installs it")
			continue
		}
		r.c.Progress("loading " + peer.kind)
		d, err := startDriver(ctx, python, peer.kind, filepath.Join(r.dir, peer.kind), runtime.GOMAXPROCS(0))
		if err != nil {
			return err
		}
		r.drivers, r.pids = append(r.drivers, d), append(r.pids, strconv.Itoa(d.cmd.Process.Pid))
		l, err := d.fill(r.file, r.c.Events)
		if err != nil {
			return fmt.Errorf("load %s: %w", peer.kind, err)
		}
		r.report.Loads = append(r.report.Loads, l)
	}
	if !r.wants(victoriaKind) {
		return nil
	}
	binary := filepath.Join(r.c.PeersDir, "bin", "victoria-logs")
	if _, err := os.Stat(binary); err != nil {
		r.c.Progress("VictoriaLogs is not installed and is skipped; make bench-peers installs it")
		return nil
	}
	r.c.Progress("loading VictoriaLogs")
	l, err := victoria(ctx, binary, filepath.Join(r.dir, "victoria"), r.file, r.c.Events)
	if err != nil {
		return err
	}
	r.report.Loads = append(r.report.Loads, l)
	return nil
}

func (r *run) wants(kind string) bool { return r.c.Peers == nil || slices.Contains(r.c.Peers, kind) }

// ask asks each question of all systems in turn, so that other load on the machine affects all of
// them.
func (r *run) ask(ctx context.Context) error {
	person, err := r.person(ctx)
	if err != nil {
		return err
	}
	for _, q := range questions.All(person) {
		if !strings.Contains(q.Name, r.c.Only) {
			continue
		}
		r.c.Progress("asking: " + q.Name)
		row := Question{Name: q.Name, Text: q.Text}
		for _, pid := range r.pids {
			_ = process.ResetPeak(pid) // if this fails, peaks are those of the whole run
		}
		want, _, err := r.spoor(ctx, q, true)
		if err != nil {
			return err
		}
		took := make([][]time.Duration, 1+len(r.drivers))
		differs := make([]string, len(took))
		once := make([]bool, len(took))
		for i, d := range r.drivers {
			got, t, err := d.ask(q, person, true)
			if err != nil {
				return err
			}
			differs[1+i] = differences(want, got)
			if r.c.Patience > 0 && t > r.c.Patience {
				took[1+i], once[1+i] = append(took[1+i], t), true
			}
		}
		for range r.c.Runs {
			_, t, err := r.spoor(ctx, q, false)
			if err != nil {
				return err
			}
			took[0] = append(took[0], t)
			for i, d := range r.drivers {
				if once[1+i] {
					continue
				}
				if _, t, err = d.ask(q, person, false); err != nil {
					return err
				}
				took[1+i] = append(took[1+i], t)
			}
		}
		for i := range took {
			t := timesOf(r.report.Loads[i].Name, took[i])
			t.Differs, t.Once = differs[i], once[i]
			t.Statement = q.Text
			if i > 0 {
				t.Statement = r.drivers[i-1].dialect.question(q, person)
			}
			if u, err := process.UsageOf(r.pids[i]); err == nil {
				t.PeakRSS = u.PeakRSS
			}
			row.Times = append(row.Times, t)
		}
		row.finish()
		r.report.Questions = append(r.report.Questions, row)
	}
	return nil
}

// spoor asks Spoor. Its query cache is off.
func (r *run) spoor(ctx context.Context, q questions.Question, read bool) (Rows, time.Duration, error) {
	begin := time.Now()
	_, body, err := r.server.Do(ctx, http.MethodPost, "/api/query?cache=off", []byte(q.Text))
	took := time.Since(begin)
	if err != nil || !read {
		return nil, took, err
	}
	rows, err := spoorRows(body, aggregations[q.Name].cents)
	return rows, took, err
}

// person returns a user with an average number of events.
func (r *run) person(ctx context.Context) (string, error) {
	_, body, err := r.server.Do(ctx, http.MethodPost, "/api/query", []byte(questions.AveragePerson))
	if err != nil {
		return "", err
	}
	var a struct {
		Users []string `json:"users"`
	}
	if err := json.Unmarshal(body, &a); err != nil {
		return "", err
	}
	if len(a.Users) == 0 {
		return "", fmt.Errorf("no user in the workload has %d events; use more events", workload.EventsPerPerson)
	}
	return a.Users[0], nil
}
