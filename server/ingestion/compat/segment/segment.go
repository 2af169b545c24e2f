// Package segment implements Segment's HTTP tracking API and RudderStack's additions to it, so that
// the SDKs of both work unchanged.
//
// track, page, screen and group become events. identify, alias and RudderStack's merge become
// identify calls. docs/guides/compatibility.md has the mapping of all fields.
package segment

import (
	"strings"

	"github.com/valyala/fasthttp"

	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// vendor is the name of the protocol.
const vendor = "segment"

// Segment is the protocol.
type Segment struct{}

var _ compat.Dialect = Segment{}

// Name implements compat.Dialect.
func (Segment) Name() string { return vendor }

// kinds maps the last part of a path to a message type.
var kinds = map[string]string{
	"track": "track", "t": "track",
	"identify": "identify", "i": "identify",
	"page": "page", "p": "page",
	"screen": "screen", "s": "screen",
	"group": "group", "g": "group",
	"alias": "alias", "a": "alias",
	"merge": "merge",
}

// Find implements compat.Dialect.
func (Segment) Find(path string, _ bool) compat.Handler {
	switch path {
	case "/v1/batch", "/v1/b", "/v1/import", "/beacon/v1/batch":
		return batch
	case "/v1/m":
		return selfMetrics
	case "/pixel/v1/track":
		return func(x *compat.Exchange) error { return pixel(x, "track") }
	case "/pixel/v1/page":
		return func(x *compat.Exchange) error { return pixel(x, "page") }
	case "/sourceConfig":
		return sourceConfig
	case "/health":
		return health
	case "/version":
		return version
	}
	rest, ok := strings.CutPrefix(path, "/v1/")
	if !ok {
		return nil
	}
	if kind, ok := kinds[rest]; ok {
		return func(x *compat.Exchange) error { return single(x, kind) }
	}
	if key, ok := strings.CutPrefix(rest, "projects/"); ok {
		if key, ok = strings.CutSuffix(key, "/settings"); ok && key != "" && !strings.Contains(key, "/") {
			return func(x *compat.Exchange) error { return settings(x, key) }
		}
	}
	return nil
}

// Refusal returns r unchanged. Segment's clients retry after 429 and 5xx except 501, 505, 507 and
// 511, and drop events after all other errors.
func (Segment) Refusal(r compat.Refusal) compat.Refusal {
	if r.Status == fasthttp.StatusInsufficientStorage {
		r.Status = fasthttp.StatusServiceUnavailable
	}
	return r
}

const success = `{"success":true`

// selfMetrics ignores the metrics that analytics-next sends about itself.
func selfMetrics(x *compat.Exchange) error {
	return x.Answer(httpd.JSONType, []byte(success+"}"))
}

func health(x *compat.Exchange) error {
	if err := x.Host.Ready(); err != nil {
		return err
	}
	return x.Answer(httpd.JSONType, []byte(`{"server":"UP","db":"UP","acceptingEvents":"TRUE","routingEvents":"TRUE","mode":"NORMAL"}`))
}

func version(x *compat.Exchange) error {
	return x.Answer(httpd.JSONType, []byte(`{"Version":"spoor"}`))
}

// settings returns the settings that analytics-next and Segment's mobile SDKs load at startup, with
// this server as the destination.
func settings(x *compat.Exchange, key string) error {
	body := append([]byte(`{"integrations":{"Segment.io":{"apiKey":`), quote(key)...)
	if host := string(x.Ctx.Host()); httpd.IsPlainHost(host) {
		path := string(x.Ctx.URI().PathOriginal())
		at := strings.Index(path, "/projects/")
		body = append(append(body, `,"apiHost":`...), quote(host+httpd.BasePath(x.Ctx)+path[:at])...)
		body = append(append(body, `,"protocol":`...), quote(httpd.Scheme(x.Ctx))...)
	}
	body = append(body, `,"type":"browser","versionSettings":{"version":"4.4.7","componentTypes":["browser"]}}},`+
		`"plan":{"track":{"__default":{"enabled":true,"integrations":{}}},"identify":{"__default":{"enabled":true}},"group":{"__default":{"enabled":true}}},`+
		`"edgeFunction":{},"analyticsNextEnabled":true,"middlewareSettings":{},"enabledMiddleware":{},"metrics":{"sampleRate":0},"legacyVideoPluginsEnabled":false,"remotePlugins":[]}`...)
	x.Ctx.Response.Header.Add(fasthttp.HeaderVary, httpd.PrefixHeader)
	x.Ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "public, max-age=300")
	return x.Answer(httpd.JSONType, body)
}

// sourceConfig returns the settings that RudderStack's SDKs load at startup, with this server as
// the only destination.
func sourceConfig(x *compat.Exchange) error {
	key := compat.First(x.Ctx.QueryArgs().Peek("writeKey"), compat.KeyOf(&x.Ctx.Request.Header))
	quoted := quote(string(key))
	body := append([]byte(`{"isHosted":true,"source":{"id":"spoor","name":"spoor","writeKey":`), quoted...)
	body = append(body, `,"enabled":true,"isSourceEnabled":true,"workspaceId":"spoor","createdAt":"2026-01-01T00:00:00.000Z","updatedAt":"2026-01-01T00:00:00.000Z",`+
		`"config":{"statsCollection":{"errors":{"enabled":false},"metrics":{"enabled":false}}},"sourceDefinition":{"name":"spoor"},"connections":[],"destinations":[]}}`...)
	x.Ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return x.Answer(httpd.JSONType, body)
}

func quote(text string) []byte { return compat.Quote(nil, []byte(text)) }
