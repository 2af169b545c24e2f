package routing

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/tasks"
)

const (
	// SessionHeader has the log index that a client has seen. Every response to a write or read sets it; a read
	// that sends it back sees at least the same state.
	SessionHeader = "Spoor-Session"
	// AgeHeader has the seconds since the node that served a read has heard from the leader.
	AgeHeader = "Spoor-Age"

	// maxWaitingReads limits the reads that wait, because their keys are not checked yet.
	maxWaitingReads = 1024
)

// Freshness makes a read wait until this node has applied what the read must see.
type Freshness struct {
	cluster Progress
	timeout time.Duration
	waiting chan struct{} // held by reads that wait
}

// NewFreshness returns a Freshness in which a read waits for at most timeout.
func NewFreshness(c Progress, timeout time.Duration) *Freshness {
	return &Freshness{cluster: c, timeout: timeout, waiting: make(chan struct{}, maxWaitingReads)}
}

// Await waits as the URL parameter consistency says, and sets the headers of the response:
//
//	stale           do not wait
//	session         until the entry in the Spoor-Session header is applied (default)
//	linearizable    until everything is applied that any node has acknowledged before the read
func (f *Freshness) Await(parent context.Context, ctx *fasthttp.RequestCtx) error {
	if err := f.await(parent, ctx); err != nil {
		return err
	}
	h := &ctx.Response.Header
	h.Set(SessionHeader, strconv.FormatUint(f.cluster.AppliedIndex(), 10))
	if age, ok := f.cluster.LastContact(); ok {
		h.Set(AgeHeader, strconv.FormatFloat(age.Seconds(), 'f', 3, 64))
	}
	return nil
}

func (f *Freshness) await(parent context.Context, ctx *fasthttp.RequestCtx) error {
	switch level := string(ctx.QueryArgs().Peek("consistency")); level {
	case "stale":
		return nil
	case "", "session":
		session := ctx.Request.Header.Peek(SessionHeader)
		if len(session) == 0 {
			return nil
		}
		index, err := strconv.ParseUint(string(session), 10, 64)
		if err != nil {
			return api.Fail(http.StatusBadRequest, "bad_session",
				"%s must be the number from an earlier response, not %.40q", SessionHeader, session)
		}
		if index <= f.cluster.AppliedIndex() {
			return nil
		}
		return f.withTimeout(parent, func(ctx context.Context) error { return f.waitApplied(ctx, index) })
	case "linearizable":
		return f.withTimeout(parent, f.waitLinearizable)
	default:
		return api.Fail(http.StatusBadRequest, "bad_consistency",
			"consistency must be stale, session or linearizable, not %.40q", level)
	}
}

func (f *Freshness) withTimeout(parent context.Context, wait func(context.Context) error) error {
	select {
	case f.waiting <- struct{}{}:
		defer func() { <-f.waiting }()
	default:
		return &admission.BusyError{Resource: admission.Reads, Limit: maxWaitingReads, RetryAfter: time.Second}
	}
	ctx, cancel := context.WithTimeout(parent, f.timeout)
	defer cancel()
	return wait(ctx)
}

func (f *Freshness) waitLinearizable(ctx context.Context) error {
	for {
		index, err := f.cluster.ReadIndex(ctx)
		if err == nil {
			return f.waitApplied(ctx, index)
		}
		if !tasks.Sleep(ctx, retryPause) {
			return api.Fail(http.StatusServiceUnavailable, "no_leader",
				"the cluster has no leader to ask for the latest write; try again, or use consistency=stale")
		}
	}
}

func (f *Freshness) waitApplied(ctx context.Context, index uint64) error {
	err := f.cluster.WaitApplied(ctx, index)
	if errors.Is(err, context.DeadlineExceeded) {
		return api.Fail(http.StatusServiceUnavailable, "behind",
			"this node has not applied log entry %d yet; try again, ask another node, or use consistency=stale", index)
	}
	return err
}
