package server

import (
	"fmt"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/server/analytics/flags"
	"spoor/server/core/auth"
)

// GrowthBook's SDKs have the address of a server and a client key, which they append to each path. With remote evaluation, the
// key is a write key. To evaluate by themselves, they need the rules, which can name people: that takes a read key, and
// such a key belongs in a header.

// getGrowthBookFeatures returns the rules of the flags that SDKs can evaluate by themselves.
func (s *Server) getGrowthBookFeatures(ctx *fasthttp.RequestCtx, _ target) error {
	payload, err := s.flags.Payload()
	if err != nil {
		return err
	}
	ctx.Response.Header.Set("X-SSE-Support", "enabled")
	respond(ctx, payload)
	return nil
}

// postGrowthBookEval evaluates all flags, and returns them as flags without rules.
func (s *Server) postGrowthBookEval(ctx *fasthttp.RequestCtx, to target) error {
	if err := s.checkKey(ctx, accessRule{role: auth.Write, anyOrigin: true}, []byte(to.param)); err != nil {
		return err
	}
	if err := s.checkReady(); err != nil {
		return err
	}
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.release()
	var request struct {
		Attributes map[string]any `json:"attributes"`
	}
	if err := readJSON(b.data, &request); err != nil {
		return err
	}
	id, _ := request.Attributes["id"].(string)
	who, err := s.subject(id, request.Attributes)
	if err != nil {
		return fail(fasthttp.StatusBadRequest, "bad_person_id", "attributes: %s", err)
	}
	who.Source = callerOf(ctx).source()
	results, isAnswered, err := s.evaluateFlags(ctx, b.data, who, false)
	if isAnswered || err != nil {
		return err
	}
	type feature struct {
		Value jsontext.Value `json:"defaultValue"`
	}
	features := map[string]feature{}
	for i := range results {
		features[results[i].Flag] = feature{results[i].Value}
	}
	ctx.Response.Header.Set("X-SSE-Support", "enabled")
	ctx.Response.Header.Add(fasthttp.HeaderAccessControlExposeHeaders, "X-SSE-Support")
	text, err := json.Marshal(map[string]any{"status": fasthttp.StatusOK, "features": features}, json.Deterministic(true))
	if err != nil {
		return fmt.Errorf("encode flags: %w", err)
	}
	respond(ctx, text)
	return nil
}

// getGrowthBookStream sends the rules after each change, or with a write key only that there was one.
func (s *Server) getGrowthBookStream(ctx *fasthttp.RequestCtx, to target) error {
	follow := (*flags.Flags).FollowPayload
	if s.checkAccess(ctx, accessRule{role: auth.Read}) != nil {
		follow = (*flags.Flags).Follow
		if err := s.checkKey(ctx, accessRule{role: auth.Write, anyOrigin: true}, []byte(to.param)); err != nil {
			return err
		}
	}
	return s.listen(ctx, func() (subscription, error) { return follow(s.flags), nil })
}
