package feed

import (
	"context"
	"errors"

	"github.com/valyala/fasthttp"

	"spoor/engine/query"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/delivery/export"
)

// Register lets clients of a server follow new events.
func Register(env *platform.Env, store Store) {
	hub := NewHub(env.HTTP.Context(), store, env.Now, func(err error) { env.Log.Warn("cannot read new events; retrying", "error", err) })
	env.Tasks.Go(func(ctx context.Context) {
		<-ctx.Done()
		hub.Wait()
	})
	a := &liveEvents{env: env, hub: hub}
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/live/events", Name: "live_events", Key: auth.Read, Audit: "event.watch", HTTP: a.getLiveEvents},
	})
}

type liveEvents struct {
	env *platform.Env
	hub *Hub
}

// getLiveEvents streams new events as Server-Sent Events.
func (a *liveEvents) getLiveEvents(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	args := ctx.QueryArgs()
	filter := Filter{Where: string(args.Peek("where"))}
	for _, name := range args.PeekMulti("event") {
		filter.Events = append(filter.Events, string(name))
	}
	if err := export.CheckFilter(filter.Where, filter.Events); err != nil {
		return err
	}
	last := string(ctx.Request.Header.Peek("Last-Event-ID"))
	if last == "" {
		last = string(args.Peek("after"))
	}
	var after *query.Position
	if last != "" {
		position, err := query.ParsePosition(last)
		if err != nil {
			return api.Fail(fasthttp.StatusBadRequest, "bad_position", "%s", err)
		}
		after = &position
	}
	return a.env.HTTP.Listen(ctx, func() (httpd.Subscription, error) {
		events, err := a.hub.Subscribe(filter, after)
		if errors.Is(err, ErrTooManyFilters) {
			return nil, api.Fail(fasthttp.StatusTooManyRequests, "too_many_filters",
				"live events are read with %d different filters already; use one of them, or filter in the client", MaxFilters).Again()
		}
		return events, err
	})
}
