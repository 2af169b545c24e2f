package flags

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
	"spoor/server/analytics/queries"
	"spoor/server/core/api"
	"spoor/server/core/auth"
	"spoor/server/core/httpd"
	"spoor/server/core/platform"
	"spoor/server/core/tasks"
	"spoor/server/ingestion/ingest"
	"spoor/server/ingestion/intake"
)

// API serves flags to apps, and their definitions to members.
type API struct {
	*Flags
	env    *platform.Env
	intake *intake.Intake
}

// Register adds the feature to a server.
func Register(env *platform.Env, runner *queries.Runner, in *intake.Intake) *API {
	a := &API{env: env, intake: in}
	a.Flags = New(env.Documents, storedPersons{runner}, Options{Now: env.Now, Log: env.Log, Expose: a.storeExposures, Queries: runner})
	env.Tasks.OnEveryNode(tasks.Job{Name: "tell apps about changed flags", Every: watchPause, Run: a.notify})
	env.Tasks.OnLeader(tasks.Job{Name: "disable flags whose alerts fire", Every: guardPause, Run: a.guard})
	// Any node evaluates flags.
	env.HTTP.Add([]httpd.Route{
		{Method: "GET", Path: "/api/flags", Name: "flags", Key: auth.Read, JSON: a.List},
		{Method: "POST", Path: "/api/flags/*/undo", Name: "flag_undo", Key: auth.Edit, MaxBody: httpd.SmallBody, Versioned: true, Audit: "flag.undo", JSON: a.Undo},
		{Method: "GET", Path: "/api/flags/*/check", Name: "flag_check", Key: auth.Read, Audit: "flag.check", JSON: a.Check},
		{Method: "GET", Path: "/api/flags/*", Name: "flag", Key: auth.Read, JSON: a.Get},
		{Method: "PUT", Path: "/api/flags/*", Name: "flag", Key: auth.Edit, Versioned: true, Audit: "flag.save", JSON: a.Put},
		{Method: "DELETE", Path: "/api/flags/*", Name: "flag", Key: auth.Edit, Versioned: true, Audit: "flag.delete", JSON: a.Delete},
		{Method: "POST", Path: "/api/experiments/plan", Name: "experiment_plan", Key: auth.Read, MaxBody: httpd.SmallBody, RunsQueries: true, JSON: a.Plan},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags", Name: "evaluate_flags", Key: auth.Write, AnyOrigin: true, MaxBody: httpd.SmallBody, Node: httpd.ThisNode, HTTP: a.postEvaluateFlags},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags/*", Name: "evaluate_flag", Key: auth.Write, AnyOrigin: true, MaxBody: httpd.SmallBody, Node: httpd.ThisNode, HTTP: a.postEvaluateFlag},
		{Method: "GET", Path: flagStreamPath, Name: "live_flags", Key: auth.Write, AnyOrigin: true, Node: httpd.ThisNode, HTTP: a.getFlagChanges},
		{Method: "GET", Path: "/growthbook/api/features/*", Name: "growthbook_features", Key: auth.Read, HTTP: a.getGrowthBookFeatures},
		{Method: "POST", Path: "/growthbook/api/eval/*", Name: "growthbook_eval", Key: auth.Open, AnyOrigin: true, MaxBody: httpd.SmallBody, Node: httpd.ThisNode, HTTP: a.postGrowthBookEval},
		{Method: "GET", Path: "/growthbook/sub/*", Name: "growthbook_stream", Key: auth.Open, AnyOrigin: true, Node: httpd.ThisNode, HTTP: a.getGrowthBookStream},
	})
	return a
}

// RegisterInCollector lets elsewhere answer the requests of apps about flags, which only a server knows.
func RegisterInCollector(env *platform.Env, elsewhere func(*fasthttp.RequestCtx) error) {
	pass := func(ctx *fasthttp.RequestCtx, to httpd.Target) error {
		b, err := env.HTTP.ReadBody(ctx, to.MaxBody)
		if err != nil {
			return err
		}
		defer b.Release()
		b.Restore(ctx)
		return elsewhere(ctx)
	}
	env.HTTP.Add([]httpd.Route{
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags", Name: "evaluate_flags", Key: auth.Write, AnyOrigin: true, MaxBody: httpd.SmallBody, HTTP: pass},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags/*", Name: "evaluate_flag", Key: auth.Write, AnyOrigin: true, MaxBody: httpd.SmallBody, HTTP: pass},
		{Method: "GET", Path: "/growthbook/api/features/*", Name: "growthbook_features", Key: auth.Open, HTTP: pass},
		{Method: "POST", Path: "/growthbook/api/eval/*", Name: "growthbook_eval", Key: auth.Open, AnyOrigin: true, MaxBody: httpd.SmallBody, HTTP: pass},
	})
}

// EvaluateAndKeep is Evaluate for an app: the person keeps the variants of experiments, if their consent allows that.
func (a *API) EvaluateAndKeep(who *Subject, isUse bool, names ...string) ([]Result, error) {
	who.MayKeep = a.mayKeep(who)
	wait, cancel := a.env.HTTP.CommitContext()
	defer cancel()
	results, err := a.Evaluate(wait, who, isUse, names...)
	for i := range results {
		if r := &results[i]; who.IsPublic && r.Reason == Split && r.Experiment == "" {
			r.Reason = Targeting // as for those who do not meet the condition of the rollout
		}
	}
	return results, err
}

// evaluateFlags evaluates flags for whoever an app names, by default all. If that stores something, and another node leads,
// the leader answers instead, and isAnswered is true.
func (a *API) evaluateFlags(ctx *fasthttp.RequestCtx, body []byte, who *Subject, isUse bool, names ...string) (results []Result, isAnswered bool, err error) {
	for {
		results, err = a.EvaluateAndKeep(who, isUse, names...)
		if !errors.Is(err, api.ErrNotLeader) {
			return results, false, err
		}
		ctx.Request.SetBody(body)
		if !a.env.HTTP.ServeHere(ctx) {
			return nil, true, nil
		}
	}
}

// mayKeep reports whether the consent of a person allows storing their variants.
func (a *API) mayKeep(who *Subject) bool {
	call := event.Identify{Event: []byte(`"` + ExposureEvent + `"`)}
	if who.UserID != "" {
		call.UserID = []byte(who.UserID)
	}
	if who.AnonymousID != "" {
		call.AnonymousID = []byte(who.AnonymousID)
	}
	withheld, rejected := a.intake.Governance.GovernIdentify(&call)
	return rejected == nil && !slices.Contains(withheld, "")
}

// storeExposures implements Options.Expose.
func (a *API) storeExposures(ctx context.Context, who *Subject, exposures []Exposure) error {
	type properties struct {
		Experiment string `json:"experiment"`
		Variant    string `json:"variant"`
		Split      string `json:"assignedSplit,omitzero"`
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
		events[i] = exposureEvent{x.EventID, ExposureEvent, who.UserID, who.AnonymousID, properties{x.Experiment, x.Variant, x.Split}}
	}
	batch, err := json.Marshal(events)
	if err != nil {
		return err
	}
	r := ingest.NewRequest()
	defer r.Release()
	r.Input.Origin = event.Origin{ReceivedAt: a.env.Now().UnixMicro(), Internal: true}
	r.Sender = ingest.Sender{Key: "flags", Source: who.Source}
	if err := a.intake.StoreEvents(r, batch); err != nil {
		return err
	}
	for i := range r.Result.Rejected { // it is among the dead letters
		a.env.Log.Warn("an exposure was rejected", "reason", r.Result.Rejected[i].Message)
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
		Reason   Reason         `json:"reason"`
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

func describeFlag(r *Result) ofrepFlag {
	described := ofrepFlag{Key: r.Flag, Value: r.Value, Reason: r.Reason, Variant: r.Variant}
	if r.Experiment != "" {
		described.Metadata = &ofrepMetadata{r.Experiment}
	}
	return described
}

// failureOf tells an app to use the value in its code. The reason is for members: a write key must not learn the names of cohorts.
func failureOf(r *Result) ofrepFailure {
	return ofrepFailure{r.Flag, "GENERAL", "the flag uses a cohort that cannot be read; spoor flag check says why"}
}

func refuseEvaluation(ctx *fasthttp.RequestCtx, status int, failure ofrepFailure) error {
	ctx.SetStatusCode(status)
	return httpd.RespondJSON(ctx, failure)
}

// readFlagContext reads who flags are for. An error of the client is answered already, and who is nil.
func (a *API) readFlagContext(ctx *fasthttp.RequestCtx, to httpd.Target) (who *Subject, body []byte, err error) {
	b, err := a.env.HTTP.ReadBody(ctx, to.MaxBody)
	if err != nil {
		return nil, nil, err
	}
	defer b.Release()
	var request flagContext
	if err := json.Unmarshal(b.Data, &request); err != nil {
		return nil, nil, refuseEvaluation(ctx, fasthttp.StatusBadRequest,
			ofrepFailure{to.Value, "PARSE_ERROR", fmt.Sprintf(`the body must be like {"context":{"targetingKey":"u1"}}: %.200s`, err)})
	}
	key, isText := request.Context["targetingKey"].(string)
	if request.Context["targetingKey"] != nil && !isText {
		return nil, nil, refuseEvaluation(ctx, fasthttp.StatusBadRequest, ofrepFailure{to.Value, "INVALID_CONTEXT", "targetingKey must be a string"})
	}
	who, err = a.Subject(ctx, key, request.Context)
	if err != nil {
		return nil, nil, refuseEvaluation(ctx, fasthttp.StatusBadRequest, ofrepFailure{to.Value, "INVALID_CONTEXT", err.Error()})
	}
	return who, slices.Clone(b.Data), nil
}

// Subject returns who the app that has sent a request means by a targeting key and attributes, which it may change.
func (a *API) Subject(ctx *fasthttp.RequestCtx, key string, attributes map[string]any) (*Subject, error) {
	caller := httpd.CallerOf(ctx)
	who := &Subject{Attributes: attributes, Source: caller.Source(), IsPublic: caller.AppendsOnly() && !caller.Key.ServerSide}
	if verify := a.intake.Verifier(ctx); verify == nil {
		who.UserID, who.AnonymousID = a.Identify(key, attributes)
	} else if !who.verify(key, verify) {
		return nil, intake.ErrUnverified
	}
	for _, id := range []string{who.UserID, who.AnonymousID} {
		if id == "" {
			continue
		}
		if err := a.intake.CheckPersonID("targetingKey", id); err != nil {
			return nil, err
		}
	}
	return who, nil
}

// postEvaluateFlag evaluates one flag, as the providers of OpenFeature for servers ask for it.
func (a *API) postEvaluateFlag(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	who, body, err := a.readFlagContext(ctx, to)
	if who == nil {
		return err
	}
	results, isAnswered, err := a.evaluateFlags(ctx, body, who, true, to.Value)
	switch {
	case isAnswered:
		return nil
	case errors.Is(err, ErrNotFound):
		return refuseEvaluation(ctx, fasthttp.StatusNotFound, ofrepFailure{to.Value, "FLAG_NOT_FOUND", fmt.Sprintf("there is no flag %q", api.Quoted(to.Value))})
	case err != nil:
		return err
	case results[0].Err != nil:
		return refuseEvaluation(ctx, fasthttp.StatusBadRequest, failureOf(&results[0]))
	}
	return httpd.RespondJSON(ctx, describeFlag(&results[0]))
}

// postEvaluateFlags evaluates all flags, as the providers of OpenFeature for browsers and apps ask for them.
func (a *API) postEvaluateFlags(ctx *fasthttp.RequestCtx, to httpd.Target) error {
	who, body, err := a.readFlagContext(ctx, to)
	if who == nil {
		return err
	}
	results, isAnswered, err := a.evaluateFlags(ctx, body, who, false)
	if isAnswered || err != nil {
		return err
	}
	response := struct {
		Flags        []any         `json:"flags"`
		EventStreams []ofrepStream `json:"eventStreams,omitempty"`
	}{Flags: make([]any, len(results))}
	for i := range results {
		response.Flags[i] = describeFlag(&results[i])
		if results[i].Err != nil {
			response.Flags[i] = failureOf(&results[i])
		}
	}
	if who := httpd.CallerOf(ctx); who.Key == nil || who.AppendsOnly() { // an EventSource has its key in the URL, where only public ones belong
		response.EventStreams = []ofrepStream{{"sse", ofrepEndpoint{a.flagStreamPath(ctx)}}}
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
	httpd.Respond(ctx, text)
	return nil
}

const flagStreamPath = "/api/live/flags"

// flagStreamPath returns the path at which a client hears of changes.
func (a *API) flagStreamPath(ctx *fasthttp.RequestCtx) string {
	path := httpd.BasePath(ctx) + flagStreamPath
	for _, candidate := range httpd.WriteKeyCandidates(ctx) {
		if len(candidate) > 0 {
			return path + "?writeKey=" + url.QueryEscape(string(candidate))
		}
	}
	return path
}

// getFlagChanges tells apps with Server-Sent Events when to evaluate their flags again.
func (a *API) getFlagChanges(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	return a.env.HTTP.Listen(ctx, func() (httpd.Subscription, error) { return a.Follow(), nil })
}
