// Package query runs queries in the query language. It takes a view of the store, hands the query to the package of its kind
// (see package kinds), adds statistics and warnings, and keeps the result until its data changes.
package query

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"spoor/engine"
	"spoor/engine/query/lru"
	"spoor/engine/query/parser"
	"spoor/engine/query/source"
	"spoor/segment"
)

// Nearest returns the most similar name, or "" if none is similar.
func Nearest(name string, names iter.Seq[string]) string { return source.Nearest(name, names) }

// DefaultLimits returns the documented limits. Queries and their caches each get a part of the memory that the Go runtime is allowed to use.
func DefaultLimits() Limits { return limitsFor(debug.SetMemoryLimit(-1), runtime.GOMAXPROCS(0)) }

// limitsFor returns the limits of a process with so many bytes of memory.
func limitsFor(memory int64, workers int) Limits {
	const (
		part       = 4   // of the memory: for a query, and for all caches
		rowBytes   = 160 // in all buffers of a worker, for paths
		caches     = 2 + source.MergedCacheFactor
		fewestRows = 128 << 10 // with fewer, neighboring ranges of persons decode too many blocks twice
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
	store    Store
	shared   *source.Shared
	now      func() time.Time
	cache    *lru.Cache[string, Result]
	arrivals arrivals

	mu      sync.Mutex
	running map[*source.Source]started
}

// started says when a running query began, and its name.
type started struct {
	id string
	at time.Time
}

// New returns an engine. now is the clock for `last 7d` and other relative times.
func New(store Store, limits Limits, now func() time.Time) *Engine {
	if limits == (Limits{}) {
		limits = DefaultLimits()
	}
	return &Engine{
		store: store, shared: source.NewShared(store, limits), now: now,
		cache: lru.New[string, Result](limits.Cache), running: map[*source.Source]started{},
	}
}

func (e *Engine) open(ctx context.Context, q *parser.Query, view *engine.View) *source.Source {
	return e.shared.Open(ctx, q, view, e.now())
}

// Options change how a query runs and, except for LeastPersons, not its result.
type Options struct {
	// LeastPersons hides numbers about fewer persons, see result.SmallGroups. 0 shows all.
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
	x := e.open(ctx, q, view)
	depends := q.Dependencies()
	if opt.Partials || !opt.NoCache {
		keepPartials(x, depends)
	}
	if !opt.Partials {
		x.MinKept = segment.BlockRows
	}
	x.Least = opt.LeastPersons
	key := ""
	keep := !opt.NoCache && q.Kind != parser.KindEvents // pages of events are large and cheap to read
	if keep {
		key = cacheKey(x, depends)
		if kept, ok := e.cache.Get(key); ok {
			a := copyOf(kept)
			c := CommonOf(a)
			c.Stats = Stats{ElapsedMS: milliseconds(start), Cached: true}
			var err error
			c.AsOf, err = asOf(x)
			return a, err
		}
	}
	defer e.begin(x, opt.ID)()
	a, err := kindsOf[q.Kind].Run(x)
	if err == nil {
		err = complete(x, a, start)
	}
	if err != nil {
		return nil, err
	}
	if keep && len(x.Warned()) == 0 { // unknown names may be known with the next event
		if size, ok := sizeOf(a); ok {
			e.cache.Put(key, a, int64(len(key))+size)
			a = copyOf(a)
		}
	}
	return a, nil
}

// complete adds what all results have.
func complete(x *source.Source, a Result, start time.Time) (err error) {
	c := CommonOf(a)
	c.Kind = x.Query.Kind.String()
	c.Query = x.Query.Resolved(x.Now)
	c.Warnings = slices.Concat(x.LastWarnings(), x.Warned())
	c.Stats = Stats{ElapsedMS: milliseconds(start)}
	if x.Least == 0 { // otherwise, they would count events of few persons
		typeWarnings, err := x.TypeWarnings()
		if err != nil {
			return err
		}
		c.Warnings = append(c.Warnings, typeWarnings...)
		c.Stats = statistics(x, start)
	}
	if c.AsOf, err = asOf(x); err != nil {
		return err
	}
	if x.Query.Kind == parser.KindEvents { // they calculate nothing
		return nil
	}
	return dropOverflows(a)
}

// Explain runs a query and returns how it ran instead of its result. It does not use a kept result, but says if there is one.
func (e *Engine) Explain(ctx context.Context, q *parser.Query) (*Plan, error) {
	start := time.Now()
	rec := source.NewStageRecorder(time.Now)
	view, err := e.store.View()
	if err != nil {
		return nil, err
	}
	defer view.Release()
	rec.Stage("take a view", 0, 0)
	x := e.open(ctx, q, view)
	keepPartials(x, q.Dependencies())
	x.MinKept = segment.BlockRows
	_, isCached := e.cache.Get(cacheKey(x, q.Dependencies()))
	rec.Stage("plan", 0, 0)
	x.Stages = rec
	defer e.begin(x, "")()
	if _, err := kindsOf[q.Kind].Run(x); err != nil {
		return nil, err
	}
	rec.Stage("assemble the result", 0, 0)
	stats := statistics(x, start)
	p := &Plan{
		Kind: "explain", Of: q.Kind.String(), Query: q.Resolved(x.Now), Strategy: x.Strategy, Stages: rec.Stages(),
		Warnings: x.Warned(),
		Cached:   isCached, RowsKept: x.Counters.Kept.Load(),
		RowsScanned: stats.RowsScanned, BytesRead: stats.BytesRead, ElapsedMS: stats.ElapsedMS,
	}
	return p, p.survey(x)
}

// AsOf describes a view, for the result that another engine has for a query on it.
func (e *Engine) AsOf(ctx context.Context, view *engine.View, q *parser.Query) (AsOf, error) {
	x := e.open(ctx, q, view)
	return asOf(x)
}

func asOf(x *source.Source) (AsOf, error) {
	view := x.View
	a := AsOf{Index: view.AppliedIndex}
	if view.Empty() {
		return a, nil
	}
	received := formatTime(view.LastReceived)
	through := formatTime(view.DataThrough)
	a.ReceivedAt = &received
	a.DataThrough = &through
	var err error
	a.FutureEvents, err = futureEvents(x)
	return a, err
}

// futureEvents counts the events dated more than a day after the latest receipt. Whole days are counted, so that
// no row has to be read.
func futureEvents(x *source.Source) (n int, err error) {
	tomorrow := segment.Day(x.View.LastReceived) + 1
	for d := len(x.Days) - 1; d >= 0 && x.Days[d].Number > tomorrow; d-- {
		for _, file := range x.Days[d].Files {
			for i := range file.Sections {
				_, rows, err := x.View.Left(&file.Sections[i])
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
func (e *Engine) begin(x *source.Source, id string) (done func()) {
	e.mu.Lock()
	e.running[x] = started{id, time.Now()}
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
	for x, began := range e.running {
		r := Running{
			ID: began.id, Query: x.Query.Resolved(x.Now), ElapsedMS: milliseconds(began.at),
			Rows: x.Counters.Rows.Load(), RowsTotal: rowsIn(x, x.Reach()),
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

// formatTime formats a time as RFC 3339 in UTC.
func formatTime(micros int64) string {
	return time.UnixMicro(micros).UTC().Format(time.RFC3339Nano)
}
