// Package budget keeps the queries of a process within a fixed amount of memory, and from crowding out writes.
//
// A query runs as a job of a Pool, and reserves from an Account before it allocates anything whose size depends on the query or on
// the data. Reservations are estimates. They need not be exact, but must grow with the real need.
//
// A reservation that fails ends the query with a panic, which Pool.Run turns into an error. So inner loops need no error paths, as
// in CockroachDB's vectorized engine and in PromQL. Code that reserves must release its locks with defer.
package budget

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

// ErrCrowded is the error of a query that had to make room for others each time that it was tried.
var ErrCrowded = errors.New("other queries need the memory")

// Pool is the memory of all queries. It is safe for concurrent use.
//
// One job may hold three quarters of it. If the pool is full, the job that holds most is evicted, and the others wait until it has
// ended, as with ClickHouse's memory overcommit. So a large query cannot keep small ones out. Nobody waits in a circle, because a job
// waits only for evicted jobs, and those wait for nothing. An evicted job runs again when it has room.
type Pool struct {
	size      int64
	scheduler *scheduler
	retrying  chan struct{} // held by the one evicted job that runs again

	mu      sync.Mutex
	used    int64
	heap    int64 // as last told to Watch
	jobs    map[*job]struct{}
	changed chan struct{} // closed and replaced when memory is given back
	stats   Stats
	begun   uint64 // jobs
}

// Stats describes a pool.
type Stats struct {
	Size, Used int64  // bytes
	Refused    uint64 // jobs that needed more than one may have
	Evicted    uint64 // times that a job had to make room
}

// job is one attempt to run a query, or a response that waits for its client.
type job struct {
	pool    *Pool
	ctx     context.Context
	cancel  context.CancelCauseFunc
	stopped atomic.Bool // ctx has ended

	takesTurns atomic.Bool
	turns      int // guarded by the mu of the scheduler

	// Guarded by pool.mu.
	held       int64
	byUse      [uses]int64
	heapBefore int64
	number     uint64 // in the order of their beginning
	evictedAt  time.Time
}

const (
	maxAttempts = 3
	// evictionGrace is how long others wait for an evicted job. It may be stuck in a write to a slow client.
	evictionGrace = time.Second
)

// NewPool returns a pool of so many bytes.
func NewPool(bytes int64) *Pool {
	return &Pool{size: bytes, scheduler: newScheduler(), retrying: make(chan struct{}, 1), jobs: map[*job]struct{}{}, changed: make(chan struct{})}
}

// PerQuery returns how many bytes one job may hold.
func (p *Pool) PerQuery() int64 { return p.size - p.size/4 }

// Stats returns the current numbers.
func (p *Pool) Stats() Stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.stats
	s.Size, s.Used = p.size, p.used
	return s
}

// Work is a query. Its context ends when it is evicted.
type Work func(ctx context.Context, memory *Account) error

// Run runs work, and again if it is evicted. Everything that it has reserved is released when Run returns. The error is that of work,
// a *LimitError, ErrCrowded, or the cause of ctx.
func (p *Pool) Run(ctx context.Context, work Work) error {
	inTurns := func(ctx context.Context, a *Account) error {
		a.job.takesTurns.Store(true)
		p.scheduler.add(+1)
		defer a.LeaveCores()
		a.Check()
		return work(ctx, a)
	}
	err := p.RunOnce(ctx, inTurns)
	if !errors.Is(err, ErrCrowded) {
		return err
	}
	select {
	case p.retrying <- struct{}{}:
		defer func() { <-p.retrying }()
	case <-ctx.Done():
		return err
	}
	for attempt := 1; attempt < maxAttempts && errors.Is(err, ErrCrowded) && p.awaitRoom(ctx); attempt++ {
		err = p.RunOnce(ctx, inTurns)
	}
	return err
}

// RunOnce is Run for a download: it cannot be repeated, and does not take turns on the processors.
func (p *Pool) RunOnce(ctx context.Context, work Work) error {
	j := p.begin(ctx)
	defer j.end()
	defer context.AfterFunc(j.ctx, func() { j.stopped.Store(true) })()
	err := Try(func() error { return work(j.ctx, &Account{job: j}) })
	if err != nil && ctx.Err() == nil && j.ctx.Err() != nil {
		return context.Cause(j.ctx) // err is only what work made of it
	}
	return err
}

// Hold counts memory that is already in use, such as a response, until release is called. It never waits. If the memory is needed,
// evict is called in a goroutine of its own, and must cause release.
func (p *Pool) Hold(bytes int64, evict func()) (release func()) {
	j := p.begin(context.Background())
	stop := context.AfterFunc(j.ctx, evict)
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.used-p.leaving()+bytes > p.size && p.evict(p.largest(nil, 0)) {
	}
	j.held = bytes
	p.used += bytes
	return func() {
		stop()
		j.end()
	}
}

// Watch is the last resort if the heap is full although the pool is not: other parts of the process have grown, or a job has not
// reserved what it uses. Call it often with the bytes of the live heap and their limit. Each new figure near the limit evicts the largest
// job. Small ones are spared until the heap is beyond it; then the oldest goes during which the heap has grown much.
func (p *Pool) Watch(heap, limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	isNew := heap != p.heap
	p.heap = heap
	if !isNew || heap <= limit-limit/8 {
		return
	}
	if largest := p.largest(nil, 0); largest != nil && largest.held > p.size/8 {
		p.evict(largest)
		return
	}
	var oldest *job
	for j := range p.jobs {
		isSuspect := heap > limit && heap-j.heapBefore > p.size/4 && j.evictedAt.IsZero()
		if isSuspect && (oldest == nil || j.number < oldest.number) {
			oldest = j
		}
	}
	p.evict(oldest)
}

func (p *Pool) begin(ctx context.Context) *job {
	j := &job{pool: p}
	j.ctx, j.cancel = context.WithCancelCause(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.begun++
	j.heapBefore, j.number = p.heap, p.begun
	p.jobs[j] = struct{}{}
	return j
}

func (j *job) end() {
	j.cancel(nil)
	j.pool.mu.Lock()
	defer j.pool.mu.Unlock()
	delete(j.pool.jobs, j)
	j.giveBack(j.held)
}

// giveBack needs pool.mu.
func (j *job) giveBack(bytes int64) {
	p := j.pool
	j.held -= bytes
	p.used -= bytes
	close(p.changed)
	p.changed = make(chan struct{})
}

// awaitRoom waits until a job could get all that it may have, and returns false if ctx ends first. Others may never leave that much,
// so it gives them only a moment.
func (p *Pool) awaitRoom(ctx context.Context) bool {
	const patience = 2 * time.Second
	p.mu.Lock()
	defer p.mu.Unlock()
	for until := time.Now().Add(patience); p.used+p.PerQuery() > p.size && time.Now().Before(until) && ctx.Err() == nil; {
		p.wait(ctx)
	}
	return ctx.Err() == nil
}

// wait unlocks the pool until it may have changed.
func (p *Pool) wait(ctx context.Context) {
	changed := p.changed
	p.mu.Unlock()
	defer p.mu.Lock()
	select {
	case <-changed:
	case <-ctx.Done():
	case <-time.After(evictionGrace):
	}
}

// take gives a job so many bytes more. It needs pool.mu, which it unlocks while it waits.
func (j *job) take(bytes int64, use Use) error {
	p := j.pool
	for j.ctx.Err() == nil {
		switch {
		case j.held+bytes > p.PerQuery():
			p.stats.Refused++
			j.byUse[use] += bytes
			j.stop(newLimitError(p.PerQuery(), j.byUse))
		case p.used+bytes <= p.size:
			j.held += bytes
			j.byUse[use] += bytes
			p.used += bytes
			return nil
		case p.used-p.leaving()+bytes > p.size:
			p.evict(p.largest(j, bytes))
		default:
			p.wait(j.ctx)
		}
	}
	return context.Cause(j.ctx)
}

// leaving returns the bytes that evicted jobs are about to give back.
func (p *Pool) leaving() (bytes int64) {
	for j := range p.jobs {
		if time.Since(j.evictedAt) < evictionGrace {
			bytes += j.held
		}
	}
	return bytes
}

// largest returns the job that holds most, if asking gets so many bytes more; nil if all were evicted.
func (p *Pool) largest(asking *job, bytes int64) (largest *job) {
	most := int64(0)
	if asking != nil {
		largest, most = asking, asking.held+bytes
	}
	for j := range p.jobs {
		if j.evictedAt.IsZero() && j.held > most {
			largest, most = j, j.held
		}
	}
	return largest
}

// evict stops a job, and reports whether there was one.
func (p *Pool) evict(j *job) bool {
	if j == nil || !j.evictedAt.IsZero() {
		return false
	}
	p.stats.Evicted++
	j.evictedAt = time.Now()
	j.stop(ErrCrowded)
	return true
}

func (j *job) stop(cause error) {
	j.cancel(cause)
	j.stopped.Store(true)
}
