package intake

import (
	"crypto/sha256"
	"encoding/hex"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/core/auth"
	"spoor/server/core/docstore"
	"spoor/server/core/httpd"
)

// Collectors take events like a server, and write them to Kafka; see package collect. They get from here what a server has in its log.

// CollectorSettings is what a collector needs to take events like this server.
type CollectorSettings struct {
	Version int `json:"version"` // of the settings
	// Open: the server takes requests without a key, because only its machine can reach it.
	Open      bool                `json:"open"`
	Documents []docstore.Document `json:"documents"`
}

// CollectorSettingsVersion is the version of CollectorSettings. A change that earlier collectors would misunderstand gets a new one.
const CollectorSettingsVersion = 1

// CollectorSettingsPath is the path of the settings.
const CollectorSettingsPath = "/api/collectors/settings"

// saltDaysAhead is for how many days collectors can do without the server before visitors without an ID are refused.
const saltDaysAhead = 7

// getCollectorSettings returns the settings, or 304 if the collector has them.
func (in *Intake) getCollectorSettings(ctx *fasthttp.RequestCtx, _ httpd.Target) error {
	settings := CollectorSettings{Version: CollectorSettingsVersion, Open: in.env.HTTP.Keys.IsOpen()}
	keys, err := in.env.HTTP.Keys.Documents()
	if err != nil {
		return err
	}
	for _, d := range keys {
		settings.Documents = append(settings.Documents, docstore.Document{Kind: auth.DocumentKind, Name: d.Name, Value: d.Value, Index: d.Index})
	}
	settings.Documents = append(settings.Documents, in.Governance.Rules()...)
	today := in.env.Now().UTC().Truncate(24 * time.Hour)
	for day := -1; day <= saltDaysAhead; day++ {
		date := today.AddDate(0, 0, day)
		salt, err := in.visitorSalt(date, today)
		if err != nil {
			return err
		}
		settings.Documents = append(settings.Documents, docstore.Document{Kind: docstore.Secrets.Kind, Name: saltName(date), Value: salt})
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
	httpd.Respond(ctx, body)
	return nil
}
