package flags

import (
	"errors"
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/intake"
)

// GrowthBook's SDKs have the address of a server and a client key, which they append to each path. With remote evaluation, the
// key is a write key. To evaluate by themselves, they need the rules, which can name people: that takes a read key, and
// such a key belongs in a header.

// getGrowthBookFeatures returns the rules of the flags that SDKs can evaluate by themselves.
func (a *API) getGrowthBookFeatures(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	payload, err := a.Payload()
	if err != nil {
		return err
	}
	ctx.Response.Header.Set("X-SSE-Support", "enabled")
	httpd.Respond(ctx, payload)
	return nil
}

// postGrowthBookEval evaluates all flags, and returns them as flags without rules.
func (a *API) postGrowthBookEval(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	if err := a.env.HTTP.CheckKey(ctx, httpd.Access{Role: auth.Write, AnyOrigin: true}, []byte(to.Value)); err != nil {
		return err
	}
	if err := a.env.HTTP.CheckReady(); err != nil {
		return err
	}
	b, err := a.env.HTTP.ReadBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.Release()
	var request struct {
		Attributes map[string]any `json:"attributes"`
	}
	if err := api.ReadJSON(b.Data, &request); err != nil {
		return err
	}
	who, err := a.Subject(ctx, idOf(request.Attributes["id"]), request.Attributes)
	if errors.Is(err, intake.ErrUnverified) {
		return err
	}
	if err != nil {
		return api.Fail(fasthttp.StatusBadRequest, "bad_person_id", "attributes: %s", err)
	}
	results, isAnswered, err := a.evaluateFlags(ctx, b.Data, who, false)
	if isAnswered || err != nil {
		return err
	}
	type value struct {
		Value jsontext.Value `json:"defaultValue"`
	}
	features := map[string]value{}
	for i := range results {
		if results[i].Err == nil { // otherwise, the app uses the value in its code
			features[results[i].Flag] = value{results[i].Value}
		}
	}
	ctx.Response.Header.Set("X-SSE-Support", "enabled")
	ctx.Response.Header.Add(fasthttp.HeaderAccessControlExposeHeaders, "X-SSE-Support")
	text, err := json.Marshal(map[string]any{"status": fasthttp.StatusOK, "features": features}, json.Deterministic(true))
	if err != nil {
		return fmt.Errorf("encode flags: %w", err)
	}
	httpd.Respond(ctx, text)
	return nil
}

// getGrowthBookStream sends the rules after each change, or with a write key only that there was one.
func (a *API) getGrowthBookStream(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	follow := (*Flags).FollowPayload
	if a.env.HTTP.CheckAccess(ctx, httpd.Access{Role: auth.Read}) != nil {
		follow = (*Flags).Follow
		if err := a.env.HTTP.CheckKey(ctx, httpd.Access{Role: auth.Write, AnyOrigin: true}, []byte(to.Value)); err != nil {
			return err
		}
	}
	return a.env.HTTP.Listen(ctx, func() (httpd.Subscription, error) { return follow(a.Flags), nil })
}
