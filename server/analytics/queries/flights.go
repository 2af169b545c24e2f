package queries

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"sync"

	"spoor/engine/query/parser"
	"spoor/server/core/admission"
	"spoor/server/core/httpd"
	"spoor/server/core/tasks"
)

// flights are the queries that requests wait for, by flightKey. Identical requests share one execution.
//
// A request must see every write that was acknowledged before it. So it joins a flight only if that has not started, or if nothing was
// written since it started. Each request waits in the queue of its own key, and the first whose turn comes starts the flight. So
// joining never takes longer than running alone, however long the queue of the others is.
type flights struct {
	mu    sync.Mutex
	byKey map[string]*flight
}

type flight struct {
	started context.Context // ends when the flight starts
	start   context.CancelFunc
	done    chan struct{} // closed when body and err are set
	body    []byte
	err     error

	// Guarded by flights.mu.
	requests int
	index    uint64             // of the log when it started
	cancel   context.CancelFunc // nil until then
}

// flightKey is the same for requests with the same response. It is "" for one that asks for an execution of its own.
func flightKey(q *parser.Query, opt Options) string {
	if opt.NoCache {
		return ""
	}
	opt.ID = ""
	sum := sha256.Sum256(fmt.Appendf(nil, "%v\n%s", opt, q))
	return string(sum[:])
}

// share returns the result of run, which may be that of another request with the same key. It must not be changed. run is called when it
// is the turn of a client, and its context ends when nobody waits for it any longer.
func (r *Runner) share(ctx context.Context, h *httpd.Server, client admission.Client, key string, run func(context.Context) ([]byte, error)) ([]byte, error) {
	f := r.flights.join(key, r.Store.DB.AppliedIndex())
	defer r.flights.leave(key, f)
	isOwn := false
	if f.started.Err() == nil {
		waiting, stop := context.WithCancel(ctx)
		defer stop()
		defer context.AfterFunc(f.started, stop)()
		turn, err := h.StartQuery(waiting, client)
		if err != nil && f.started.Err() == nil {
			return nil, err
		}
		if err == nil {
			isOwn = r.takeOff(h, f, turn, run)
		}
	}
	select {
	case <-f.done:
		if admission.IsPaused(f.err) && !isOwn { // the pause is not ours
			return r.share(ctx, h, client, key, run)
		}
		return f.body, f.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// takeOff starts a flight, or returns false if another request was faster. It ends the turn.
func (r *Runner) takeOff(h *httpd.Server, f *flight, turn *admission.Turn, run func(context.Context) ([]byte, error)) bool {
	r.flights.mu.Lock()
	defer r.flights.mu.Unlock()
	if f.cancel != nil {
		turn.End()
		return false
	}
	ctx, cancel := context.WithTimeout(h.Context(), h.QueryTimeout)
	f.index, f.cancel = r.Store.DB.AppliedIndex(), cancel
	f.start()
	h.Go(func() {
		defer close(f.done)
		f.err = tasks.Try(h.Log, func() error {
			return turn.Run(ctx, func(ctx context.Context) (err error) {
				f.body, err = run(ctx)
				return err
			})
		})
		r.flights.mu.Lock()
		defer r.flights.mu.Unlock()
		f.index = math.MaxUint64 // nobody joins any longer
	})
	return true
}

func (all *flights) join(key string, index uint64) *flight {
	all.mu.Lock()
	defer all.mu.Unlock()
	f := all.byKey[key]
	if isCurrent := f != nil && (f.cancel == nil || f.index == index); !isCurrent || key == "" {
		f = &flight{done: make(chan struct{})}
		f.started, f.start = context.WithCancel(context.Background())
		if all.byKey == nil {
			all.byKey = map[string]*flight{}
		}
		all.byKey[key] = f
	}
	f.requests++
	return f
}

func (all *flights) leave(key string, f *flight) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if f.requests--; f.requests > 0 {
		return
	}
	if all.byKey[key] == f {
		delete(all.byKey, key)
	}
	if f.cancel != nil {
		f.cancel()
	}
}
