// Package tasks runs the background work of a server: periodic jobs, on every node or only on the leader, one worker for each
// document, and an outbox for messages that must arrive. All of it retries with backoff and survives a panic, because work
// that depends on a stored document could otherwise stop the server again after each restart.
package tasks

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"
)

// Job is work that is repeated.
type Job struct {
	Name  string        // completes "cannot ..." in the log, such as "send reports"
	Every time.Duration // from the end of one run to the start of the next
	// MaxPause bounds the pause after failures, which doubles from Every. The default is Every.
	MaxPause time.Duration
	Wake     <-chan struct{} // starts the next run at once; optional
	Run      func(ctx context.Context) error
	// Stop is called when the job ends, and each time that its node stops leading. Optional.
	Stop func()
}

// Leader tells jobs whether their node leads.
type Leader interface {
	// Term returns the Raft term in which this node is the leader, or an error if it is not.
	Term() (uint64, error)
	// CatchUp returns when this node has applied everything that was committed before the call.
	CatchUp(ctx context.Context) error
}

const (
	// leaderPoll is the longest time until a job notices that its node has become the leader.
	leaderPoll = time.Second
	// catchUpTimeout bounds one attempt of a new leader to apply what earlier leaders have committed.
	catchUpTimeout = 10 * time.Second
	// panicPause is the shortest pause after a panic, which fills the log with a stack trace each time.
	panicPause = 10 * time.Second
)

// Runner owns the goroutines of jobs. Add jobs, then call Start, and Stop in any case.
type Runner struct {
	log    *slog.Logger
	leader Leader

	work    []func(context.Context)
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewRunner returns a runner without jobs.
func NewRunner(log *slog.Logger, leader Leader) *Runner {
	return &Runner{log: log, leader: leader, cancel: func() {}}
}

// Go adds work that has a schedule of its own. It must return when ctx ends.
func (r *Runner) Go(work func(ctx context.Context)) { r.work = append(r.work, work) }

// OnEveryNode adds a job that runs regardless of who leads.
func (r *Runner) OnEveryNode(job Job) {
	r.Go(func(ctx context.Context) { Repeat(ctx, r.log, job) })
}

// OnLeader adds a job that runs while this node leads. In each term, the first run starts after the node has applied all that
// earlier leaders committed, so the job sees their progress. Leadership can end at any time during a run; writes then fail.
func (r *Runner) OnLeader(job Job) {
	r.Go(func(ctx context.Context) { repeat(ctx, r.log, job, &leadership{leader: r.leader}) })
}

// Start starts all work.
func (r *Runner) Start(ctx context.Context) {
	ctx, r.cancel = context.WithCancel(ctx)
	for _, work := range r.work {
		r.running.Go(func() { work(ctx) })
	}
}

// Stop ends all work and waits for it.
func (r *Runner) Stop() {
	r.cancel()
	r.running.Wait()
}

// Repeat runs a job until ctx ends, the first time at once. Of several equal failures in a row, it logs the first.
func Repeat(ctx context.Context, log *slog.Logger, job Job) { repeat(ctx, log, job, nil) }

func repeat(ctx context.Context, log *slog.Logger, job Job, only *leadership) {
	if job.Stop == nil {
		job.Stop = func() {}
	}
	defer job.Stop()
	pauses := Backoff(job.Every, max(job.MaxPause, job.Every))
	lastFailure := ""
	for ctx.Err() == nil {
		if only != nil && !only.holds(ctx, job.Stop) {
			Sleep(ctx, min(job.Every, leaderPoll))
			continue
		}
		pause := job.Every
		err := Try(log, func() error { return job.Run(ctx) })
		if err == nil {
			pauses.Reset()
			lastFailure = ""
		} else if ctx.Err() == nil {
			pause = PauseAfter(err, pauses)
			if err.Error() != lastFailure {
				log.Warn("cannot "+job.Name+"; retrying", "error", err)
			}
			lastFailure = err.Error()
		}
		select {
		case <-ctx.Done():
		case <-job.Wake:
		case <-time.After(pause):
		}
	}
}

// leadership follows the terms in which a job runs.
type leadership struct {
	leader   Leader
	caughtUp bool
	term     uint64
}

// holds reports whether the node leads and has caught up. It calls resign if a term in which the job ran is over.
func (l *leadership) holds(ctx context.Context, resign func()) bool {
	term, err := l.leader.Term()
	if l.caughtUp && (err != nil || term != l.term) {
		l.caughtUp = false
		resign()
	}
	if err == nil && !l.caughtUp {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		l.term = term
		l.caughtUp = l.leader.CatchUp(ctx) == nil
	}
	return l.caughtUp
}

var errPanic = errors.New("internal error; the server's log has the reason")

// Try calls a step of background work. A panic is logged and returned as an error.
func Try(log *slog.Logger, step func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			log.Error("background work panicked", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = errPanic
		}
	}()
	return step()
}
