package main

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"spoor/tools/internal/client"
)

const (
	// reportEvery is the time between two progress reports to the server.
	reportEvery = time.Second
	// lastReportTime is the timeout of the final report. The replay's context may already be
	// canceled.
	lastReportTime = 3 * time.Second
	maxReportText  = 400 // of an error message, in bytes
)

// ErrCanceled is returned if the replay was canceled in the server's list of jobs.
var ErrCanceled = errors.New("the replay was canceled in the server's list of jobs; run it again to continue")

// reportReplay is a progress report.
type reportReplay struct {
	Kind  string `json:"kind"`
	Name  string `json:"name"`
	Unit  string `json:"unit"`
	State string `json:"state"`
	Done  int64  `json:"done"`
	Total int64  `json:"total"`
	Error string `json:"error,omitempty"`
}

// reporting reports progress to the server until done is called with the result. The returned
// context is canceled when somebody cancels the job on the server. Failed reports do not stop a
// replay: the server may be older, or the key may lack permission.
func (r *archiveReplay) reporting(ctx context.Context) (working context.Context, done func(error)) {
	working, stop := context.WithCancelCause(ctx)
	tell := func(ctx context.Context, state string, err error) (canceling, taken bool) {
		say := reportReplay{Kind: "replay", Name: r.store.String(), Unit: "events", State: state}
		say.Done, say.Total = r.Progress()
		if err != nil {
			say.Error = err.Error()[:min(len(err.Error()), maxReportText)]
		}
		var status struct{ State string }
		err = r.client.Call(ctx, client.Request{Method: http.MethodPut, Path: "/api/jobs/" + url.PathEscape(r.config.Job), Body: say}, &status)
		var refused *client.Error
		if errors.As(err, &refused) {
			return false, false
		}
		return status.State == "canceling", true
	}
	taken := true
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for taken {
			var canceling bool
			if canceling, taken = tell(working, "running", nil); canceling {
				stop(ErrCanceled)
			}
			if client.Wait(working, reportEvery) != nil {
				return
			}
		}
	})
	return working, func(err error) {
		canceled := working.Err() != nil
		stop(nil)
		reporter.Wait()
		if !taken {
			return
		}
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastReportTime)
		defer cancel()
		switch {
		case err == nil:
			tell(last, "done", nil)
		case canceled:
			tell(last, "canceled", err)
		default:
			tell(last, "failed", err)
		}
	}
}
