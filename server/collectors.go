package server

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/core/auth"
)

// Collectors take events like a server, and write them to Kafka; see package collect. They get from here what a server has in its log.

// CollectorSettings is what a collector needs to take events like this server.
type CollectorSettings struct {
	Version int `json:"version"` // of the settings
	// Open: the server takes requests without a key, because only its machine can reach it.
	Open      bool               `json:"open"`
	Documents []CollectorSetting `json:"documents"`
}

// CollectorSetting is a document of the server: a key, a schema, the policy or a secret.
type CollectorSetting struct {
	Kind  string `json:"kind"`
	Name  string `json:"name"`
	Value []byte `json:"value"`
	Index uint64 `json:"index"`
}

// CollectorSettingsVersion is the version of CollectorSettings. A change that earlier collectors would misunderstand gets a new one.
const CollectorSettingsVersion = 1

// CollectorSettingsPath is the path of the settings.
const CollectorSettingsPath = "/api/collectors/settings"

// saltDaysAhead is for how many days collectors can do without the server before visitors without an ID are refused.
const saltDaysAhead = 7

// errElsewhere: only the server can answer, and not a collector.
var errElsewhere = errors.New("a collector does not know this")

// collectorRoutes lists what a collector serves besides the compatibility endpoints.
func (s *Server) collectorRoutes() []route {
	const small = maxSmallBody
	elsewhere := func(ctx *fasthttp.RequestCtx, to target) error {
		b, err := s.readBody(ctx, to.MaxBody)
		if err != nil {
			return err
		}
		defer b.release()
		setReadBody(ctx, b)
		return s.elsewhere(ctx)
	}
	table := []route{
		{Method: "POST", Path: "/api/events", Name: "event", Key: auth.Write, AnyOrigin: true, HTTP: s.postEvent},
		{Method: "POST", Path: "/api/events/batch", Name: "batch", Key: auth.Write, AnyOrigin: true, HTTP: s.postBatch},
		{Method: "POST", Path: "/api/identify", Name: "identify", Key: auth.Write, AnyOrigin: true, MaxBody: small, HTTP: s.postIdentify},
		{Method: "POST", Path: "/api/alias", Name: "alias", Key: auth.Write, AnyOrigin: true, MaxBody: small, HTTP: s.postAlias},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags", Name: "evaluate_flags", Key: auth.Write, AnyOrigin: true, MaxBody: small, HTTP: elsewhere},
		{Method: "POST", Path: "/ofrep/v1/evaluate/flags/*", Name: "evaluate_flag", Key: auth.Write, AnyOrigin: true, MaxBody: small, HTTP: elsewhere},
		{Method: "GET", Path: "/growthbook/api/features/*", Name: "growthbook_features", Key: auth.Open, HTTP: elsewhere},
		{Method: "POST", Path: "/growthbook/api/eval/*", Name: "growthbook_eval", Key: auth.Open, AnyOrigin: true, MaxBody: small, HTTP: elsewhere},

		{Method: "GET", Path: "/metrics", Name: "metrics", Key: auth.Read, Node: thisNode, BeforeReady: true, HTTP: s.getMetrics},
		{Method: "GET", Path: "/healthz", Name: "health", Key: auth.Open, HTTP: s.getHealth},
		{Method: "GET", Path: "/readyz", Name: "ready", Key: auth.Open, HTTP: s.getReady},
		{Method: "GET", Path: "/", Name: "root", Key: auth.Open, HTTP: getCollectorRoot},
	}
	return append(table, s.scriptRoutes()...)
}

// setReadBody puts back a body that was read and decompressed, for another server.
func setReadBody(ctx *fasthttp.RequestCtx, b *body) {
	ctx.Request.Header.Del(fasthttp.HeaderContentEncoding)
	ctx.Request.SetBody(b.data)
}

func getCollectorRoot(ctx *fasthttp.RequestCtx, _ target) error {
	ctx.Response.Header.SetContentType("text/plain; charset=utf-8")
	ctx.Response.SetBodyString("This is a Spoor collector. It takes events, and writes them to Kafka. The dashboard and the rest of the API are at the Spoor server.\n")
	return nil
}

// getCollectorSettings returns the settings, or 304 if the collector has them.
func (s *Server) getCollectorSettings(ctx *fasthttp.RequestCtx, _ target) error {
	settings := CollectorSettings{Version: CollectorSettingsVersion, Open: s.opts.Keys.IsOpen()}
	keys, err := s.opts.Keys.Documents()
	if err != nil {
		return err
	}
	for _, d := range keys {
		settings.Documents = append(settings.Documents, CollectorSetting{auth.DocumentKind, d.Name, d.Value, d.Index})
	}
	for _, r := range s.governance.Rules() {
		settings.Documents = append(settings.Documents, CollectorSetting{r.Kind, r.Name, r.Value, r.Index})
	}
	today := s.opts.Now().UTC().Truncate(24 * time.Hour)
	for day := -1; day <= saltDaysAhead; day++ {
		date := today.AddDate(0, 0, day)
		salt, err := s.visitorSalt(date, today)
		if err != nil {
			return err
		}
		settings.Documents = append(settings.Documents, CollectorSetting{Kind: saltKind, Name: saltName(date), Value: salt})
	}
	body, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(body)
	tag := `"` + hex.EncodeToString(sum[:16]) + `"`
	ctx.Response.Header.Set(fasthttp.HeaderETag, tag)
	ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	if string(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)) == tag {
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	respond(ctx, body)
	return nil
}
