// Package query runs queries in the query language: it plans which sections of which segments can matter, lets
// kernels read them on all cores, and turns their counts into results, the JSON of the API.
package query

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine"

	"spoor/engine/query/kernel"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// Store is the database that queries read.
type Store interface {
	View() (*engine.View, error)
	Document(kind, name string) (engine.Document, bool)
}

// Limits bound one query. DefaultLimits replace the zero value.
type Limits struct {
	Buckets int   // points of a series
	Groups  int   // distinct values of a breakdown
	Bytes   int64 // memory for the rows that a worker holds
	Cache   int64 // bytes of results that are kept
	Rows    int   // about how many rows a worker holds, if it goes person by person
	Workers int   // goroutines; default GOMAXPROCS
}

// DefaultLimits returns the documented limits. Queries and their caches each get a part of the memory that the Go runtime is allowed to use.
func DefaultLimits() Limits { return limitsFor(debug.SetMemoryLimit(-1), runtime.GOMAXPROCS(0)) }

// limitsFor returns the limits of a process with so many bytes of memory.
func limitsFor(memory int64, workers int) Limits {
	const (
		part       = 4   // of the memory: for a query, and for all caches
		rowBytes   = 160 // in all buffers of a worker, for paths
		caches     = 2 + mergedCacheFactor
		fewestRows = 128 << 10 // with fewer, neighbouring ranges of persons decode too many blocks twice
		mostRows   = 1 << 20
	)
	return Limits{
		Buckets: 20_000, Groups: 1_000_000, Bytes: 1 << 30, Workers: workers,
		Cache: min(memory/part/caches, 32<<20),
		Rows:  int(min(max(memory/part/rowBytes/int64(workers), fewestRows), mostRows)),
	}
}

// Engine runs queries on a store. It is safe for concurrent use.
type Engine struct {
	store  Store
	limits Limits
	now    func() time.Time
	cache  *resultCache[string, Result]
	// partials are the values of parts of segments, see partial.go.
	partials *resultCache[partialKey, *partialCells]
	// merged has the rows of merged persons, see merged.go.
	merged  *resultCache[fileDay, keptMerged]
	workers sync.Pool // of *scan.Worker, for their buffers
	funnels sync.Pool // of *kernel.Funnel

	mu      sync.Mutex
	running map[*exec]struct{}

	personValues personValueCache
	arrivals     arrivals
}

// New returns an engine. now is the clock for `last 7d` and other relative times.
func New(store Store, limits Limits, now func() time.Time) *Engine {
	if limits == (Limits{}) {
		limits = DefaultLimits()
	}
	return &Engine{
		store: store, limits: limits, now: now, cache: newResultCache[string, Result](limits.Cache),
		partials: newResultCache[partialKey, *partialCells](limits.Cache),
		merged:   newResultCache[fileDay, keptMerged](mergedCacheFactor * limits.Cache),
		running:  map[*exec]struct{}{},
		workers:  sync.Pool{New: func() any { return &scan.Worker{} }},
		funnels:  sync.Pool{New: func() any { return &kernel.Funnel{} }},
	}
}

// Error is a query that cannot run.
type Error struct {
	Code    string
	Message string
}

func (e *Error) Error() string { return e.Message }

func failf(code, format string, args ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// ErrTooMuch is the code of a query that exceeds a limit.
const ErrTooMuch = "query_too_large"

// Result is the result of a query of any kind. It marshals to the JSON that the API documents.
type Result interface{ common() *Common }

// Common is part of every result.
type Common struct {
	Kind     string   `json:"kind"`
	Query    string   `json:"query"`
	Warnings []string `json:"warnings,omitempty"`
	// SmallGroups is set if the result must hide numbers about few persons.
	SmallGroups *SmallGroups `json:"small_groups,omitempty"`
	Stats       Stats        `json:"stats"`
	AsOf        AsOf         `json:"as_of"`
}

func (c *Common) common() *Common { return c }

// CommonOf returns the part that every result has.
func CommonOf(r Result) *Common { return r.common() }

// Stats is the cost of a query.
type Stats struct {
	ElapsedMS     float64 `json:"elapsed_ms"`
	Partitions    int     `json:"partitions"`
	Segments      int     `json:"segments"`
	BlocksRead    int64   `json:"blocks_read"`
	BlocksSkipped int64   `json:"blocks_skipped"`
	RowsScanned   int64   `json:"rows_scanned"`
	BytesRead     int64   `json:"bytes_read"`
	Cached        bool    `json:"cached,omitempty"` // it was computed for an earlier question
	// Engine is what answered, if there is a choice. EngineNote says why it is not the one that the project has chosen.
	Engine     string `json:"engine,omitempty"`
	EngineNote string `json:"engine_note,omitempty"`
}

// AsOf describes the data that a result includes. Times are null in an empty store.
type AsOf struct {
	Index       uint64  `json:"index"`
	ReceivedAt  *string `json:"received_at"`
	DataThrough *string `json:"data_through"`
	// FutureEvents counts events dated after the day that follows the latest receipt (UTC): their clocks were wrong.
	FutureEvents int `json:"future_events,omitempty"`
}

// Options change how a query runs and, except for LeastPersons, not its result.
type Options struct {
	// LeastPersons hides numbers about fewer persons, see SmallGroups. 0 shows all.
	LeastPersons int

	NoCache bool // do not use the result cache, nor values of parts of segments without Partials
	// Partials keeps the values of all parts of segments, even of short ones, for a query that runs every second.
	Partials bool
	ID       string // name in the list of running queries
}

// Query parses and runs a query.
func (e *Engine) Query(ctx context.Context, text string) (Result, error) {
	q, err := parser.Parse(text)
	if err != nil {
		return nil, err
	}
	return e.Run(ctx, q, Options{})
}

// Run runs a parsed query.
func (e *Engine) Run(ctx context.Context, q *parser.Query, opt Options) (Result, error) {
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	return e.runOn(ctx, view, q, opt)
}

// Outcome is the result of a query, or why there is none.
type Outcome struct {
	Result Result
	Err    error
	Took   time.Duration
}

// RunTogether runs queries on the same view, one after the other. That takes less time than one by one if many events
// arrive, which each new view sorts.
func (e *Engine) RunTogether(ctx context.Context, queries []*parser.Query, opt Options) []Outcome {
	outcomes := make([]Outcome, len(queries))
	if len(queries) == 0 {
		return outcomes
	}
	view, err := e.store.View()
	if err != nil {
		for i := range outcomes {
			outcomes[i].Err = err
		}
		return outcomes
	}
	defer view.Release()
	for i, q := range queries {
		began := time.Now()
		outcomes[i].Result, outcomes[i].Err = e.runOn(ctx, view, q, opt)
		outcomes[i].Took = time.Since(began)
	}
	return outcomes
}

func (e *Engine) runOn(ctx context.Context, view *engine.View, q *parser.Query, opt Options) (Result, error) {
	start := time.Now()
	x, err := e.newExec(ctx, q, view)
	if err != nil {
		return nil, err
	}
	depends := q.Dependencies()
	if opt.Partials || !opt.NoCache {
		x.keepPartials(depends)
	}
	if !opt.Partials {
		x.minKept = segment.BlockRows
	}
	if x.least = opt.LeastPersons; x.least > 0 {
		if err := x.canHideSmall(); err != nil {
			return nil, err
		}
	}
	key := ""
	keep := !opt.NoCache && q.Kind != parser.KindEvents // pages of events are large and cheap to read
	if keep {
		key = x.cacheKey(depends)
		if kept, ok := e.cache.Get(key); ok {
			a := copyOf(kept)
			c := a.common()
			c.Stats = Stats{ElapsedMS: milliseconds(start), Cached: true}
			c.AsOf, err = x.asOf()
			return a, err
		}
	}
	defer e.begin(x, opt.ID)()
	a, err := x.execute()
	if err == nil {
		err = x.hideSmall(a)
	}
	if err != nil {
		return nil, err
	}
	c := a.common()
	c.Kind = q.Kind.String()
	c.Query = q.Resolved(x.now)
	c.Warnings = slices.Concat(x.lastWarnings(), x.warnings)
	c.Stats = Stats{ElapsedMS: milliseconds(start)}
	if x.least == 0 { // otherwise, they would count events of few persons
		typeWarnings, err := x.typeWarnings()
		if err != nil {
			return nil, err
		}
		c.Warnings = append(c.Warnings, typeWarnings...)
		c.Stats = x.statistics(start)
	}
	if c.AsOf, err = x.asOf(); err != nil {
		return nil, err
	}
	if q.Kind != parser.KindEvents { // they calculate nothing
		if err := dropOverflows(a); err != nil {
			return nil, err
		}
	}
	if keep && len(x.warnings) == 0 { // unknown names may be known with the next event
		if size, ok := sizeOf(a); ok {
			e.cache.Put(key, a, int64(len(key))+size)
			a = copyOf(a)
		}
	}
	return a, nil
}

// Explain runs a query and returns how it ran instead of its result. It does not use a kept result, but says if there is one.
func (e *Engine) Explain(ctx context.Context, q *parser.Query) (*Plan, error) {
	start := time.Now()
	rec := newStageRecorder(time.Now)
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	rec.Stage("take a view", 0, 0)
	x, err := e.newExec(ctx, q, view)
	if err != nil {
		return nil, err
	}
	x.keepPartials(q.Dependencies())
	x.minKept = segment.BlockRows
	_, isCached := e.cache.Get(x.cacheKey(q.Dependencies()))
	rec.Stage("plan", 0, 0)
	x.rec = rec
	defer e.begin(x, "")()
	if _, err := x.execute(); err != nil {
		return nil, err
	}
	rec.Stage("assemble the result", 0, 0)
	stats := x.statistics(start)
	p := &Plan{
		Kind: "explain", Of: q.Kind.String(), Query: q.Resolved(x.now), Strategy: x.strategy, Stages: rec.Stages(),
		Warnings: x.warnings,
		Cached:   isCached, RowsKept: x.counters.kept.Load(),
		RowsScanned: stats.RowsScanned, BytesRead: stats.BytesRead, ElapsedMS: stats.ElapsedMS,
	}
	return p, p.survey(x)
}

// AsOf describes a view, for the result that another engine has for a query on it.
func (e *Engine) AsOf(ctx context.Context, view *engine.View, q *parser.Query) (AsOf, error) {
	x, err := e.newExec(ctx, q, view)
	if err != nil {
		return AsOf{}, err
	}
	return x.asOf()
}

func (x *exec) asOf() (AsOf, error) {
	view := x.view
	a := AsOf{Index: view.AppliedIndex}
	if view.Empty() {
		return a, nil
	}
	received := formatTime(view.LastReceived)
	through := formatTime(view.DataThrough)
	a.ReceivedAt = &received
	a.DataThrough = &through
	var err error
	a.FutureEvents, err = x.futureEvents()
	return a, err
}

// futureEvents counts the events dated more than a day after the latest receipt. Whole days are counted, so that
// no row has to be read.
func (x *exec) futureEvents() (n int, err error) {
	tomorrow := segment.Day(x.view.LastReceived) + 1
	for d := len(x.days) - 1; d >= 0 && x.days[d].day > tomorrow; d-- {
		for _, file := range x.days[d].files {
			for i := range file.sections {
				_, rows, err := x.view.Left(&file.sections[i])
				if err != nil {
					return 0, err
				}
				n += rows
			}
		}
	}
	return n, nil
}

// copyOf returns a copy whose Common can be changed. It shares the rest.
func copyOf(a Result) Result {
	c := reflect.New(reflect.TypeOf(a).Elem())
	c.Elem().Set(reflect.ValueOf(a).Elem())
	return c.Interface().(Result)
}

// sizeOf estimates the memory of a result from its JSON.
func sizeOf(a Result) (int64, bool) {
	data, err := json.Marshal(a)
	return 2 * int64(len(data)), err == nil
}

func milliseconds(since time.Time) float64 { return float64(time.Since(since).Microseconds()) / 1000 }

// Running is a query in progress.
type Running struct {
	ID        string  `json:"id,omitempty"`
	Query     string  `json:"query"`
	ElapsedMS float64 `json:"elapsed_ms"`
	Rows      int64   `json:"rows"`       // decoded so far
	RowsTotal int64   `json:"rows_total"` // in the time range
	Progress  float64 `json:"progress"`   // estimate, below 1
}

// begin adds a query to the running ones until done is called.
func (e *Engine) begin(x *exec, id string) (done func()) {
	x.id, x.began = id, time.Now()
	e.mu.Lock()
	e.running[x] = struct{}{}
	e.mu.Unlock()
	return func() {
		e.mu.Lock()
		delete(e.running, x)
		e.mu.Unlock()
	}
}

// Running returns the queries in progress, oldest first.
func (e *Engine) Running() []Running {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := []Running{}
	for x := range e.running {
		r := Running{
			ID: x.id, Query: x.q.Resolved(x.now), ElapsedMS: milliseconds(x.began),
			Rows: x.counters.rows.Load(), RowsTotal: x.rowsIn(x.reach()),
		}
		if r.RowsTotal > 0 {
			r.Progress = min(float64(r.Rows)/float64(r.RowsTotal), 0.99)
		}
		out = append(out, r)
	}
	slices.SortFunc(out, func(a, b Running) int {
		return cmp.Or(cmp.Compare(b.ElapsedMS, a.ElapsedMS),
			cmp.Compare(a.ID, b.ID))
	})
	return out
}

var errUnsupported = errors.New("unknown kind of query")

func (x *exec) execute() (Result, error) {
	a, err := x.executeKind()
	if err == nil && x.traits.err != nil {
		return nil, x.traits.err
	}
	return a, err
}

func (x *exec) executeKind() (Result, error) {
	switch x.q.Kind {
	case parser.KindFunnel:
		return x.funnel()
	case parser.KindTrend:
		return x.trend()
	case parser.KindRetention:
		return x.retention()
	case parser.KindSessions:
		return x.sessions()
	case parser.KindTop:
		return x.top()
	case parser.KindEvents:
		return x.events()
	case parser.KindUsers:
		return x.users()
	case parser.KindLifecycle:
		return x.lifecycle()
	case parser.KindStickiness:
		return x.stickiness()
	case parser.KindHistogram:
		return x.histogram()
	case parser.KindPaths:
		return x.paths()
	case parser.KindAttribution:
		return x.attribution()
	case parser.KindExperiment:
		return x.experiment()
	}
	return nil, errUnsupported
}

// counters are shared by all workers of a query.
type counters struct {
	rows      atomic.Int64
	kept      atomic.Int64 // rows that were not read again
	keyBlocks atomic.Int64
	blocks    atomic.Int64 // of other columns
}

// took adds the blocks that a worker decoded.
func (c *counters) took(keys, others int64) {
	c.keyBlocks.Add(keys)
	c.blocks.Add(others)
}

// formatTime formats a time as RFC 3339 in UTC.
func formatTime(micros int64) string {
	return time.UnixMicro(micros).UTC().Format(time.RFC3339Nano)
}

// formatLocal formats a time as RFC 3339 in the time zone of the query.
func (x *exec) formatLocal(micros int64) string {
	return time.UnixMicro(micros).In(x.loc).Format(time.RFC3339Nano)
}
