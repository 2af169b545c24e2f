package server

import (
	"net/http"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
)

const (
	defaultProfileSeconds = 10
	maxProfileSeconds     = 60
)

// getPprof returns a profile of this process for "go tool pprof". It has the names of functions, and no data.
func (s *Server) getPprof(ctx *fasthttp.RequestCtx, to target) (err error) {
	if s.opts.Project != "" {
		return api.Fail(http.StatusForbidden, "forbidden", "a profile shows the work of all projects; ask for it in the default project")
	}
	switch to.param {
	case "heap", "goroutine":
		err = pprof.Lookup(to.param).WriteTo(ctx, 0)
	case "cpu":
		err = s.profileCPU(ctx)
	default:
		err = api.Fail(http.StatusNotFound, "not_found", "there is no profile %.60q; choose heap, cpu or goroutine", to.param)
	}
	if err == nil {
		ctx.SetContentType("application/octet-stream")
	}
	return err
}

func (s *Server) profileCPU(ctx *fasthttp.RequestCtx) error {
	seconds := defaultProfileSeconds
	if text := ctx.QueryArgs().Peek("seconds"); len(text) > 0 {
		var err error
		if seconds, err = strconv.Atoi(string(text)); err != nil || seconds < 1 || seconds > maxProfileSeconds {
			return api.Fail(http.StatusBadRequest, "bad_request", "seconds must be a number from 1 to %d", maxProfileSeconds)
		}
	}
	if err := pprof.StartCPUProfile(ctx); err != nil {
		return api.Fail(http.StatusTooManyRequests, "busy", "a CPU profile is being recorded already, by another request or for --cpu-profile")
	}
	defer pprof.StopCPUProfile()
	work, stop := s.whilePresent(ctx, time.Duration(seconds)*time.Second)
	defer stop()
	<-work.Done()
	return nil
}
