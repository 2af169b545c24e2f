// Package posthog implements PostHog's capture API and its feature flags, so that its SDKs work unchanged.
//
// An event becomes an event of the same name. $identify, $create_alias, $merge_dangerously and $set
// become identify calls, as do the members $set and $set_once of other events, in addition to the
// event. docs/guides/compatibility.md has the mapping of all fields.
package posthog

import (
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// vendor is the name of the protocol.
const vendor = "posthog"

// PostHog is the protocol.
type PostHog struct{}

var _ compat.Dialect = PostHog{}

// Name implements compat.Dialect.
func (PostHog) Name() string { return vendor }

// Find implements compat.Dialect.
func (PostHog) Find(path string, _ bool) compat.Handler {
	switch path {
	case "/e", "/batch", "/capture", "/i/v0/e", "/track", "/engage":
		return capture
	case "/i/v1/analytics/events", "/i/v1/ai/events":
		return captureV1
	case "/flags", "/decide":
		return evaluateFlags
	case "/flags/definitions", "/api/feature_flag/local_evaluation":
		return flagDefinitions
	}
	rest, ok := strings.CutPrefix(path, "/array/")
	if !ok {
		return nil
	}
	token, file, _ := strings.Cut(rest, "/")
	if !plainToken(token) {
		return nil
	}
	switch file {
	case "config":
		return func(x *compat.Exchange) error { return config(x, token) }
	case "config.js":
		return func(x *compat.Exchange) error { return configScript(x, token) }
	}
	return nil
}

// maxTokenBytes limits the length of a project token in a path.
const maxTokenBytes = 128

func plainToken(token string) bool {
	return token != "" && len(token) <= maxTokenBytes &&
		strings.Trim(token, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_") == ""
}

// Refusal uses status 503 for errors that should be retried: posthog-js drops events after any 4xx,
// including 429. After 413, posthog-node splits the batch.
func (PostHog) Refusal(r compat.Refusal) compat.Refusal {
	switch r.Status {
	case fasthttp.StatusTooManyRequests, fasthttp.StatusRequestTimeout, fasthttp.StatusInsufficientStorage:
		r.Status = fasthttp.StatusServiceUnavailable
		r.RetryAfter = max(r.RetryAfter, 1)
	}
	return r
}

const remoteConfig = `"captureDeadClicks":false,"capturePerformance":false,` +
	`"autocapture_opt_out":false,"autocaptureExceptions":false,"analytics":{"endpoint":"/i/v0/e/"},"elementsChainAsString":true,` +
	`"sessionRecording":false,"heatmaps":false,"surveys":false,"productTours":false,"defaultIdentifiedOnly":true,"toolbarParams":{},"isAuthenticated":false,"siteApps":[]`

// configOf returns the members of the configuration that SDKs load.
func configOf(x *compat.Exchange) string {
	return `"supportedCompression":["gzip","gzip-js"],"hasFeatureFlags":` + strconv.FormatBool(x.Host.HasFlags()) + "," + remoteConfig
}

func config(x *compat.Exchange, token string) error {
	x.Ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "public, max-age=300")
	return x.Answer(httpd.JSONType, []byte(`{"token":"`+token+`",`+configOf(x)+`}`))
}

func configScript(x *compat.Exchange, token string) error {
	x.Ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "public, max-age=300")
	return x.Answer("application/javascript; charset=utf-8", []byte(
		`(function(){window._POSTHOG_REMOTE_CONFIG=window._POSTHOG_REMOTE_CONFIG||{};window._POSTHOG_REMOTE_CONFIG["`+
			token+`"]={config:{"token":"`+token+`",`+configOf(x)+`},siteApps:[]}})();`))
}
