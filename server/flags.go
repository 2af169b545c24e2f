package server

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/analytics/flags"
	"spoor/server/core/auth"
	"spoor/server/ingestion/ingest"
)

func (s *Server) newFlags() *flags.Flags {
	return flags.New(s.back.Documents, s.back.Flags, flags.Options{
		Now: s.opts.Now, Log: s.log, Expose: s.storeExposures, Leads: s.checkLeads, FiresSince: s.alerts.FiresSince,
		Queries: s.back.Metrics,
	})
}

// evaluateFlags evaluates flags for whoever an app names, by default all. If that stores something, and another node leads,
// the leader answers instead, and isAnswered is true.
func (s *Server) evaluateFlags(ctx *fasthttp.RequestCtx, body []byte, who *flags.Subject, isUse bool, names ...string) (results []flags.Result, isAnswered bool, err error) {
	who.MayKeep = s.mayKeep(who)
	for {
		wait, cancel := s.commitContext()
		results, err = s.flags.Evaluate(wait, who, isUse, names...)
		cancel()
		if !errors.Is(err, ErrNotLeader) {
			return results, false, err
		}
		ctx.Request.SetBody(body)
		if !s.serveHere(ctx) {
			return nil, true, nil
		}
	}
}

// mayKeep reports whether the consent of a person allows storing their variants.
func (s *Server) mayKeep(who *flags.Subject) bool {
	call := event.Identify{Event: []byte(`"` + flags.ExposureEvent + `"`)}
	if who.UserID != "" {
		call.UserID = []byte(who.UserID)
	}
	if who.AnonymousID != "" {
		call.AnonymousID = []byte(who.AnonymousID)
	}
	withheld, rejected := s.governance.GovernIdentify(&call)
	return rejected == nil && !slices.Contains(withheld, "")
}

// storeExposures implements flags.Options.Expose.
func (s *Server) storeExposures(ctx context.Context, who *flags.Subject, exposures []flags.Exposure) error {
	type properties struct {
		Experiment string `json:"experiment"`
		Variant    string `json:"variant"`
	}
	type exposureEvent struct {
		EventID     string     `json:"eventId"`
		EventName   string     `json:"eventName"`
		UserID      string     `json:"userId,omitzero"`
		AnonymousID string     `json:"anonymousId,omitzero"`
		Properties  properties `json:"properties"`
	}
	events := make([]exposureEvent, len(exposures))
	for i, x := range exposures {
		events[i] = exposureEvent{x.EventID, flags.ExposureEvent, who.UserID, who.AnonymousID, properties{x.Experiment, x.Variant}}
	}
	batch, err := json.Marshal(events)
	if err != nil {
		return err
	}
	r := ingest.NewRequest()
	defer r.Release()
	r.Input.Origin = event.Origin{ReceivedAt: s.opts.Now().UnixMicro()}
	r.Sender = ingest.Sender{Key: "flags", Source: who.Source}
	if err := s.storeBatch(r, batch); err != nil {
		return err
	}
	for i := range r.Result.Rejected { // it is among the dead letters
		s.log.Warn("an exposure was rejected", "reason", r.Result.Rejected[i].Message)
	}
	return ctx.Err()
}

// flagContext is the body of an evaluation in OFREP, the protocol of OpenFeature.
type flagContext struct {
	Context map[string]any `json:"context"`
}

// The responses of OFREP: https://openfeature.dev/docs/reference/other-technologies/ofrep
type (
	ofrepFlag struct {
		Key      string         `json:"key"`
		Value    jsontext.Value `json:"value"`
		Reason   flags.Reason   `json:"reason"`
		Variant  string         `json:"variant"`
		Metadata *ofrepMetadata `json:"metadata,omitzero"`
	}
	ofrepMetadata struct {
		Experiment string `json:"experiment"`
	}
	ofrepFailure struct {
		Key     string `json:"key,omitzero"`
		Code    string `json:"errorCode"`
		Details string `json:"errorDetails"`
	}
	ofrepStream struct {
		Type     string        `json:"type"`
		Endpoint ofrepEndpoint `json:"endpoint"`
	}
	ofrepEndpoint struct {
		RequestURI string `json:"requestUri"`
	}
)

func describeFlag(r *flags.Result) ofrepFlag {
	described := ofrepFlag{Key: r.Flag, Value: r.Value, Reason: r.Reason, Variant: r.Variant}
	if r.Experiment != "" {
		described.Metadata = &ofrepMetadata{r.Experiment}
	}
	return described
}

func refuseEvaluation(ctx *fasthttp.RequestCtx, status int, failure ofrepFailure) error {
	ctx.SetStatusCode(status)
	return respondJSON(ctx, failure)
}

// readFlagContext reads who flags are for. An error of the client is answered already, and who is nil.
func (s *Server) readFlagContext(ctx *fasthttp.RequestCtx, to target) (who *flags.Subject, body []byte, err error) {
	b, err := s.readBody(ctx, to.MaxBody)
	if err != nil {
		return nil, nil, err
	}
	defer b.release()
	var request flagContext
	if err := json.Unmarshal(b.data, &request); err != nil {
		return nil, nil, refuseEvaluation(ctx, fasthttp.StatusBadRequest,
			ofrepFailure{to.param, "PARSE_ERROR", fmt.Sprintf(`the body must be like {"context":{"targetingKey":"u1"}}: %.200s`, err)})
	}
	key, isText := request.Context["targetingKey"].(string)
	if request.Context["targetingKey"] != nil && !isText {
		return nil, nil, refuseEvaluation(ctx, fasthttp.StatusBadRequest, ofrepFailure{to.param, "INVALID_CONTEXT", "targetingKey must be a string"})
	}
	who, err = s.subject(key, request.Context)
	if err != nil {
		return nil, nil, refuseEvaluation(ctx, fasthttp.StatusBadRequest, ofrepFailure{to.param, "INVALID_CONTEXT", err.Error()})
	}
	who.Source = callerOf(ctx).source()
	return who, slices.Clone(b.data), nil
}

// subject returns who an app means.
func (s *Server) subject(key string, attributes map[string]any) (*flags.Subject, error) {
	who := &flags.Subject{Attributes: attributes}
	who.UserID, who.AnonymousID = s.flags.Identify(key, attributes)
	for _, id := range []string{who.UserID, who.AnonymousID} {
		if id == "" {
			continue
		}
		if err := s.checkAliasID("targetingKey", id); err != nil {
			return nil, err
		}
	}
	return who, nil
}

// postEvaluateFlag evaluates one flag, as the providers of OpenFeature for servers ask for it.
func (s *Server) postEvaluateFlag(ctx *fasthttp.RequestCtx, to target) error {
	who, body, err := s.readFlagContext(ctx, to)
	if who == nil {
		return err
	}
	results, isAnswered, err := s.evaluateFlags(ctx, body, who, true, to.param)
	switch {
	case isAnswered:
		return nil
	case errors.Is(err, flags.ErrNotFound):
		return refuseEvaluation(ctx, fasthttp.StatusNotFound, ofrepFailure{to.param, "FLAG_NOT_FOUND", fmt.Sprintf("there is no flag %q", quoted(to.param))})
	case err != nil:
		return err
	}
	return respondJSON(ctx, describeFlag(&results[0]))
}

// postEvaluateFlags evaluates all flags, as the providers of OpenFeature for browsers and apps ask for them.
func (s *Server) postEvaluateFlags(ctx *fasthttp.RequestCtx, to target) error {
	who, body, err := s.readFlagContext(ctx, to)
	if who == nil {
		return err
	}
	results, isAnswered, err := s.evaluateFlags(ctx, body, who, false)
	if isAnswered || err != nil {
		return err
	}
	response := struct {
		Flags        []ofrepFlag   `json:"flags"`
		EventStreams []ofrepStream `json:"eventStreams,omitempty"`
	}{Flags: make([]ofrepFlag, len(results))}
	for i := range results {
		response.Flags[i] = describeFlag(&results[i])
	}
	if who := callerOf(ctx); who.key == nil || who.appendsOnly() { // an EventSource has its key in the URL, where only public ones belong
		response.EventStreams = []ofrepStream{{"sse", ofrepEndpoint{s.flagStreamPath(ctx)}}}
	}
	text, err := json.Marshal(response, json.Deterministic(true))
	if err != nil {
		return err
	}
	hash := sha256.Sum256(text)
	tag := `"` + base64.RawURLEncoding.EncodeToString(hash[:12]) + `"`
	ctx.Response.Header.Set(fasthttp.HeaderETag, tag)
	if strings.TrimPrefix(string(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)), "W/") == tag {
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	respond(ctx, text)
	return nil
}

const flagStreamPath = "/api/live/flags"

// flagStreamPath returns the path at which a client hears of changes.
func (s *Server) flagStreamPath(ctx *fasthttp.RequestCtx) string {
	path := flagStreamPath
	if s.opts.Project != "" {
		path = "/p/" + url.PathEscape(s.opts.Project) + path
	}
	for _, candidate := range writeKeyCandidates(ctx) {
		if len(candidate) > 0 {
			return path + "?writeKey=" + url.QueryEscape(string(candidate))
		}
	}
	return path
}

// getFlagChanges tells apps with Server-Sent Events when to evaluate their flags again.
func (s *Server) getFlagChanges(ctx *fasthttp.RequestCtx, _ target) error {
	return s.listen(ctx, func() (subscription, error) { return s.flags.Follow(), nil })
}

// HasFlags implements compat.FlagHost.
func (h *compatHost) HasFlags() bool {
	if h.s.elsewhere != nil {
		return true // perhaps: SDKs ask for them, and the server knows
	}
	all, err := h.s.flags.Static()
	return err != nil || len(all) > 0
}

// EvaluateFlags implements compat.FlagHost.
func (h *compatHost) EvaluateFlags(ctx *fasthttp.RequestCtx, key []byte, id string, attributes map[string]any, names []string) ([]flags.Result, error) {
	if h.s.elsewhere != nil {
		if h.body != nil {
			setReadBody(ctx, h.body)
		}
		return nil, errElsewhere
	}
	source, err := h.Admit(ctx, key)
	if err != nil {
		return nil, err
	}
	who, err := h.s.subject(id, attributes)
	if err != nil {
		return nil, err
	}
	who.Source = source
	isUse := names != nil
	if names, err = h.s.flags.Existing(names); err != nil {
		return nil, err
	}
	if !isUse {
		names = nil
	}
	who.MayKeep = h.s.mayKeep(who)
	wait, cancel := h.s.commitContext()
	defer cancel()
	return h.s.flags.Evaluate(wait, who, isUse, names...)
}

// StaticFlags implements compat.FlagHost.
func (h *compatHost) StaticFlags(ctx *fasthttp.RequestCtx) ([]flags.Result, error) {
	if h.s.elsewhere != nil {
		return nil, errElsewhere
	}
	if err := h.s.checkAccess(ctx, accessRule{role: auth.Read}); err != nil {
		return nil, err
	}
	return h.s.flags.Static()
}
