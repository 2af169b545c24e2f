package ingest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"spoor/bench/process"
)

// Config configures a benchmark.
type Config struct {
	Workload    Workload
	From        string // file of events to send; "": generate the workload
	Batch       int    // events per request
	Rate        int    // events per second, sent on schedule even if responses are slow; 0: as fast as possible
	Connections int
	Dir         string // directory for the events and the server's data; "": the default for temporary files

	Binary string   // the server's executable
	Args   []string // additional flags for it
	// Profile is the file for a CPU profile of the server, from its start to its first stop; "":
	// none.
	Profile string
	// Remote is a running server to use instead, if it has a URL. CPU, memory and disk are not measured then.
	Remote process.Client
	// CrashEvents is the number of events to send before the server is killed, and to recover from
	// the log afterwards.
	CrashEvents int64
	// Live leaves out the final compaction and keeps some events coming, so that the files stay as they are on a server that
	// is never idle. It has no effect with Remote.
	Live bool
	// Progress, if set, is called at each step.
	Progress func(step string)
	// Loaded, if set, is called when everything is loaded, compacted and measured. The server runs
	// until it returns. It is not called with Remote.
	Loaded func(ctx context.Context, address, pid string, soFar *Report) error
}

// Limits of a Config.
const (
	MaxBatch       = 10_000
	MaxConnections = 10_000
)

// Run runs the benchmark and removes the directories that it created.
func Run(ctx context.Context, c Config) (report *Report, err error) {
	if c.Batch < 1 || c.Batch > MaxBatch || c.Connections < 1 || c.Connections > MaxConnections {
		return nil, fmt.Errorf("batches of %d events over %d connections requested; the limits are %d and %d", c.Batch,
			c.Connections, MaxBatch, MaxConnections)
	}
	dir, err := os.MkdirTemp(c.Dir, "spoor-bench-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	m := &measurement{
		c: c, dir: dir, data: filepath.Join(dir, "data"),
		report: &Report{Batch: c.Batch, Connections: c.Connections},
	}
	if m.c.Progress == nil {
		m.c.Progress = func(string) {}
	}
	if m.src, err = m.source(ctx); err != nil {
		return nil, fmt.Errorf("generate the events: %w", err)
	}
	if c.Remote.URL != "" {
		return m.report, m.remote(ctx)
	}
	return m.report, m.local(ctx)
}

type measurement struct {
	c      Config
	dir    string
	data   string
	src    batches
	report *Report
}

func (m *measurement) source(ctx context.Context) (batches, error) {
	if m.c.From != "" {
		m.c.Progress("reading " + m.c.From)
		s, err := index(m.c.From, m.c.Batch)
		return &pass{source: s}, err
	}
	if m.c.Workload.Events > MaxFileEvents || m.c.Connections > maxFileConnections {
		return newStream(m.c.Workload, m.c.Batch)
	}
	m.c.Progress("making events")
	s, err := generate(ctx, filepath.Join(m.dir, "events.ndjson"), m.c.Workload, m.c.Batch)
	return &pass{source: s}, err
}

// remote measures a running server from the client's side.
func (m *measurement) remote(ctx context.Context) error {
	if err := m.load(ctx, m.c.Remote, m.src); err != nil {
		return err
	}
	return m.compact(ctx, m.c.Remote)
}

// local starts a server and measures it.
func (m *measurement) local(ctx context.Context) (err error) {
	args := m.c.Args
	if m.c.Profile != "" {
		args = append(slices.Clone(args), "--cpu-profile", m.c.Profile)
	}
	p, took, err := process.Start(ctx, m.c.Binary, m.data, args)
	if err != nil {
		return err
	}
	defer func() {
		if p != nil {
			err = errors.Join(err, p.Kill())
		}
	}()
	r := m.report
	r.ReadyEmpty = took.Seconds()

	// Leave out the cost of the start.
	before, known := process.UsageOf(p.PID())
	if err := m.load(ctx, p.Client(), m.src); err != nil {
		return err
	}
	loaded, _ := process.UsageOf(p.PID())
	stopTrickle := func() {}
	if m.c.Live {
		stopTrickle = trickle(ctx, p.Client())
		defer stopTrickle()
	} else if err := m.compact(ctx, p.Client()); err != nil {
		return err
	}
	if known == nil {
		after, err := process.UsageOf(p.PID())
		if err != nil {
			return err
		}
		events := float64(r.Events)
		r.ServerLoad = (loaded.CPU - before.CPU).Seconds()
		r.ServerCPU = (after.CPU - before.CPU).Seconds()
		r.ServerMicros = r.ServerCPU * 1e6 / events
		r.PeakRSS = after.PeakRSS
		r.WrittenPerEvent = float64(after.Written-before.Written) / events
	}
	if err := m.disk(); err != nil {
		return err
	}
	if m.c.Loaded != nil {
		if err := m.c.Loaded(ctx, p.Address, p.PID(), r); err != nil {
			return err
		}
	}

	stopTrickle()
	m.c.Progress("restarting")
	stopping := time.Now()
	err = p.Stop()
	if p = nil; err != nil {
		return err
	}
	r.Stop = time.Since(stopping).Seconds()
	if p, took, err = process.Start(ctx, m.c.Binary, m.data, m.c.Args); err != nil {
		return err
	}
	r.ReadyStopped = took.Seconds()
	if u, err := process.UsageOf(p.PID()); err == nil {
		r.ReadStopped = u.Read
	}
	return m.crash(ctx, &p)
}

// crash kills the server right after its last response and measures the next start.
func (m *measurement) crash(ctx context.Context, p **process.Server) error {
	m.c.Progress("killing and restarting")
	w := m.c.Workload
	w.Seed, w.Events = ^w.Seed, m.c.CrashEvents
	more, err := generate(ctx, filepath.Join(m.dir, "crash.ndjson"), w, m.c.Batch)
	if err != nil {
		return err
	}
	l := &loader{server: (*p).Client(), src: &pass{source: more}}
	if _, err := l.run(ctx, m.c.Connections); err != nil {
		return err
	}
	err = (*p).Kill()
	if *p = nil; err != nil {
		return err
	}
	next, took, err := process.Start(ctx, m.c.Binary, m.data, m.c.Args)
	if err != nil {
		return err
	}
	*p = next
	m.report.ReadyKilled = took.Seconds()
	if u, err := process.UsageOf(next.PID()); err == nil {
		m.report.ReadKilled = u.Read
	}
	// Every acknowledged event must be a duplicate now.
	l = &loader{server: next.Client(), src: &pass{source: more}}
	again, err := l.run(ctx, m.c.Connections)
	if err != nil {
		return err
	}
	if again.accepted > 0 {
		return fmt.Errorf("%d acknowledged events were lost by the kill", again.accepted)
	}
	return nil
}

func (m *measurement) load(ctx context.Context, server process.Client, s batches) error {
	m.c.Progress("loading")
	before, known := process.UsageOf("self")
	begin := time.Now()
	l := &loader{server: server, src: s}
	if m.c.Rate > 0 {
		l.interval = time.Second * time.Duration(m.c.Batch) / time.Duration(m.c.Rate)
	}
	sums, err := l.run(ctx, m.c.Connections)
	if err != nil {
		return err
	}
	r := m.report
	r.LoadSeconds = time.Since(begin).Seconds()
	if known == nil {
		after, err := process.UsageOf("self")
		if err != nil {
			return err
		}
		r.LoaderCPU = (after.CPU - before.CPU).Seconds()
	}
	r.Events = sums.accepted + sums.duplicates + sums.rejected
	r.Accepted = sums.accepted
	r.Duplicates = sums.duplicates
	r.Rejected = sums.rejected
	r.Retries = sums.retries
	r.EventsPerSecond = float64(r.Events) / r.LoadSeconds
	r.LatencyP50 = process.Quantile(sums.latency, 0.5).Seconds()
	r.LatencyP99 = process.Quantile(sums.latency, 0.99).Seconds()
	r.LatencyMax = process.Quantile(sums.latency, 1).Seconds()
	return nil
}

// compact waits for all compactions to finish.
func (m *measurement) compact(ctx context.Context, server process.Client) error {
	m.c.Progress("compacting")
	begin := time.Now()
	err := server.Send(ctx, http.MethodPost, "/api/admin/compact", nil)
	m.report.CompactSeconds = time.Since(begin).Seconds()
	return err
}

// trickle sends an event each second until stop is called. Its time is before that of all workloads.
func trickle(ctx context.Context, server process.Client) (stop func()) {
	const event = `{"userId":"trickle","eventName":"trickle","timestamp":"2020-01-01T00:00:00Z"}`
	ctx, cancel := context.WithCancel(ctx)
	var sending sync.WaitGroup
	sending.Go(func() {
		for process.Sleep(ctx, time.Second) == nil {
			_ = server.Send(ctx, http.MethodPost, "/api/events", []byte(event)) // if the server is gone, the measurement fails anyway
		}
	})
	return func() {
		cancel()
		sending.Wait()
	}
}

// disk measures the size of the data directory.
func (m *measurement) disk() error {
	files, size, err := process.DiskUsage(m.data)
	_, logSize, logErr := process.DiskUsage(filepath.Join(m.data, "log"))
	m.report.Files = files
	m.report.DataBytes = size
	m.report.StoreBytes = size - logSize
	return errors.Join(err, logErr)
}
