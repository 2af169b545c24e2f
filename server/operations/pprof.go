package operations

import (
	"net/http"
	"runtime/pprof"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/httpd"
)

const (
	defaultProfileSeconds = 10
	maxProfileSeconds     = 60
)

// getPprof returns a profile of this process for "go tool pprof". It has the names of functions, and no data.
func (a *API) getPprof(ctx *fasthttp.RequestCtx, to httpd.Target) (err error) {
	if a.env.Project != "" {
		return api.Fail(http.StatusForbidden, "forbidden", "a profile shows the work of all projects; ask for it in the default project")
	}
	switch to.Value {
	case "heap", "goroutine":
		err = pprof.Lookup(to.Value).WriteTo(ctx, 0)
	case "cpu":
		err = a.profileCPU(ctx)
	default:
		err = api.Fail(http.StatusNotFound, "not_found", "there is no profile %.60q; choose heap, cpu or goroutine", to.Value)
	}
	if err == nil {
		ctx.SetContentType("application/octet-stream")
	}
	return err
}

func (a *API) profileCPU(ctx *fasthttp.RequestCtx) error {
	seconds, err := api.ReadCount("seconds", string(ctx.QueryArgs().Peek("seconds")), defaultProfileSeconds, maxProfileSeconds, "bad_request")
	if err != nil {
		return err
	}
	if err := pprof.StartCPUProfile(ctx); err != nil {
		return api.Fail(http.StatusTooManyRequests, "busy", "a CPU profile is being recorded already, by another request or for --cpu-profile")
	}
	defer pprof.StopCPUProfile()
	work, stop := a.env.HTTP.WhilePresent(ctx, time.Duration(seconds)*time.Second)
	defer stop()
	<-work.Done()
	return nil
}
