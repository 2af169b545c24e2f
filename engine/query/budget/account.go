package budget

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"unsafe"
)

// Use is what memory is reserved for. The error of a query says how to reduce its largest use.
type Use uint8

// The uses.
const (
	Cells      Use = iota // groups × periods × series or steps
	Groups                // distinct values
	Values                // of single events or persons, such as for a percentile
	Events                // that a worker holds
	Persons               // sets, and arrays by person
	Conditions            // compiled
	Result
	SQL
	uses
)

var advice = [uses]string{
	Cells:      "for its groups and periods; use a longer period, a shorter range, a breakdown with fewer values, or fewer series or steps",
	Groups:     "for distinct values; add a filter, or use a field with fewer or shorter values",
	Values:     "for the values of single events or people; shorten the time range, add a filter, or use fewer percentiles and distinct counts",
	Events:     "for the events that it reads at once; shorten the time range, add a filter, or use fewer steps",
	Persons:    "for sets of people; use a longer period, a shorter range, or fewer cohorts and traits",
	Conditions: "for its conditions; use fewer of them, or fewer event names with a condition",
	Result:     "for its result; lower the limit, or use a longer period, a shorter range, or fewer series or steps",
	SQL:        "to sort, group or join rows; add a condition on timestamp or event, or select fewer columns",
}

// LimitError is the error of a query that needs more memory than one may have.
type LimitError struct {
	Limit int64 // bytes
	Use   Use   // the largest
}

func newLimitError(limit int64, byUse [uses]int64) *LimitError {
	return &LimitError{limit, Use(slices.Index(byUse[:], slices.Max(byUse[:])))}
}

func (e *LimitError) Error() string {
	return fmt.Sprintf("the query needs more than %d MiB of memory, mostly %s. The server's --memory sets this limit", e.Limit>>20, advice[e.Use])
}

// Account counts some of the memory of a job. It is safe for concurrent use. A nil Account counts nothing.
//
// It takes memory from the pool in steps, so that most reservations cost one atomic addition.
type Account struct {
	job     *job
	used    atomic.Int64
	granted atomic.Int64 // by the pool
	byUse   [uses]int64  // of granted; guarded by the pool's mu
}

// step is how many bytes an account takes ahead of its need.
const step = 32 << 10

// Sub returns another account of the same job, for memory that is released sooner, or for a worker that reserves often.
func (a *Account) Sub() *Account {
	if a == nil {
		return nil
	}
	return &Account{job: a.job}
}

// Reserve counts so many bytes. It may wait for them, and ends the job if it cannot get them.
func (a *Account) Reserve(bytes int, use Use) {
	if a != nil && a.used.Add(int64(bytes)) > a.granted.Load() {
		a.extend(use)
		a.Check()
	}
}

func (a *Account) extend(use Use) {
	p := a.job.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes := a.used.Load() - a.granted.Load()
	if bytes <= 0 {
		return
	}
	bytes += step
	if err := a.job.take(bytes, use); err != nil {
		panic(abort{err})
	}
	a.granted.Add(bytes)
	a.byUse[use] += bytes
}

// Grow reserves for a buffer that is reused. reserved is the most bytes that it has needed so far.
func (a *Account) Grow(reserved *int, bytes int, use Use) {
	if more := bytes - *reserved; more > 0 {
		*reserved = bytes
		a.Reserve(more, use)
	}
}

// Release makes reserved bytes available to the same account again.
func (a *Account) Release(bytes int) {
	if a != nil {
		a.used.Add(-int64(bytes))
	}
}

// Reset gives everything back to the pool. Nobody may reserve meanwhile.
func (a *Account) Reset() {
	if a == nil || a.granted.Load() == 0 {
		return
	}
	a.job.pool.mu.Lock()
	defer a.job.pool.mu.Unlock()
	a.job.giveBack(a.granted.Swap(0))
	for use, bytes := range a.byUse {
		a.job.byUse[use] -= bytes
	}
	a.used.Store(0)
	a.byUse = [uses]int64{}
}

// Check ends the job if it was canceled or evicted, and waits if it is the turn of another one. Every long loop must call it.
func (a *Account) Check() {
	if a != nil && (a.job.stopped.Load() || a.job.pool.scheduler.mustAsk.Load()) {
		a.job.check()
	}
}

func (j *job) check() {
	if j.takesTurns.Load() && !j.stopped.Load() {
		j.pool.scheduler.takeTurns(j)
	}
	if j.ctx.Err() != nil {
		panic(abort{context.Cause(j.ctx)})
	}
}

// SizeOf returns the bytes of n elements, without what they point to.
func SizeOf[T any](n int) int { return n * int(unsafe.Sizeof(*new(T))) }

// Make reserves a slice and returns it.
func Make[T any](a *Account, n int, use Use) []T {
	a.Reserve(SizeOf[T](n), use)
	return make([]T, n)
}

// abort is the value of the panic that ends a job.
type abort struct{ err error }

// Try calls f, and returns the error of a failed reservation in it. Each goroutine of a job needs it.
func Try(f func() error) (err error) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case abort:
			err = cause.err
		default:
			panic(cause)
		}
	}()
	return f()
}
