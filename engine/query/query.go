// Package query runs queries in the query language. It takes a view of the store, hands the query to the package of its kind
// (see package kinds), adds statistics and warnings, and keeps the result until its data changes.
package query

import (
	"cmp"
	"context"
	"iter"
	"math"
	"reflect"
	"slices"
	"sync"
	"time"

	"spoor/engine"
	"spoor/engine/query/budget"
	"spoor/engine/query/lru"
	"spoor/engine/query/parser"
	"spoor/engine/query/result"
	"spoor/engine/query/source"
	"spoor/internal/cores"
	"spoor/segment"
)

// Nearest returns the most similar name, or "" if none is similar.
func Nearest(name string, names iter.Seq[string]) string { return source.Nearest(name, names) }

// DefaultLimits returns the limits of a process that has set none.
func DefaultLimits() Limits { return LimitsFor(budget.NewPool(min(4<<30, math.MaxInt))) }

// LimitsFor returns the limits of queries that share a pool. Their caches take a quarter of its size in addition.
func LimitsFor(memory *budget.Pool) Limits {
	const (
		rowBytes   = 200 // in all buffers of a worker, for paths
		rowsPart   = 2   // of the memory of a query, for these buffers
		caches     = 2 + source.MergedCacheFactor + source.PersonValuesFactor
		fewestRows = 32 << 10 // with fewer, neighboring ranges of persons decode too many blocks twice
		mostRows   = 1 << 20
	)
	workers := cores.Count()
	rows := memory.PerQuery() / rowsPart / rowBytes
	workers = min(workers, max(int(rows/fewestRows), 1))
	return Limits{
		Buckets: 20_000, Groups: 1_000_000, Workers: workers, Memory: memory,
		Cache: min(memory.Stats().Size/4/caches, 32<<20),
		Rows:  int(min(max(rows/int64(workers), fewestRows), mostRows)),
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

// open returns a source whose memory is not counted, for work that has limits of its own.
func (e *Engine) open(ctx context.Context, q *parser.Query, view *engine.View) *source.Source {
	return e.shared.Open(ctx, nil, q, view, e.now())
}

// compute calls f with a source whose memory counts toward the pool, and again if it had to make room for other queries.
func compute[T any](ctx context.Context, e *Engine, q *parser.Query, view *engine.View, now time.Time, f func(*source.Source) (T, error)) (T, error) {
	var out T
	err := e.Memory().Run(ctx, func(_ context.Context, memory *budget.Account) (err error) {
		out, err = f(e.shared.Open(ctx, memory, q, view, now))
		return err
	})
	return out, err
}

// Memory returns the pool of the engine's queries.
func (e *Engine) Memory() *budget.Pool { return e.shared.Limits.Memory }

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
	return compute(ctx, e, q, view, e.now(), func(x *source.Source) (Result, error) { return e.run(x, opt, start) })
}

func (e *Engine) run(x *source.Source, opt Options, start time.Time) (Result, error) {
	q := x.Query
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
		e.cache.Put(key, a, int64(len(key)+2*result.JSONSize(a, int(e.shared.Limits.Cache))))
		a = copyOf(a)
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
	return compute(ctx, e, q, view, e.now(), func(x *source.Source) (*Plan, error) { return e.explain(x, rec, start) })
}

func (e *Engine) explain(x *source.Source, rec *source.StageRecorder, start time.Time) (*Plan, error) {
	q := x.Query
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
