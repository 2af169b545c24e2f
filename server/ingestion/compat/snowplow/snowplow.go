// Package snowplow implements the collector side of Snowplow's tracker protocol, with POST and GET,
// so that its trackers work unchanged.
//
// Each event of a payload becomes an event. A self-describing event gets the name of its schema.
// docs/guides/compatibility.md has the mapping of all fields.
package snowplow

import (
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/engine/event"
	"spoor/server/core/httpd"
	"spoor/server/ingestion/compat"
)

// vendor is the name of the protocol.
const vendor = "snowplow"

// Snowplow is the protocol.
type Snowplow struct{}

var _ compat.Dialect = Snowplow{}

// Name implements compat.Dialect.
func (Snowplow) Name() string { return vendor }

// Find returns the handler of /{vendor}/{version}. At the root, the vendor must be a reverse domain
// name with a dot.
func (Snowplow) Find(path string, root bool) compat.Handler {
	switch path {
	case "/i", "/ice.png":
		return pixel
	case "/health", "/sink-health":
		return health
	}
	vendor, version, ok := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if !ok || vendor == "" || version == "" || strings.Contains(version, "/") || root && !reverseDomain(vendor) {
		return nil
	}
	return collect
}

// reverseDomain reports whether a vendor looks like com.acme.
func reverseDomain(vendor string) bool {
	letter := vendor[0]|0x20 >= 'a' && vendor[0]|0x20 <= 'z'
	return letter && strings.Contains(vendor, ".") && !strings.HasSuffix(vendor, ".")
}

// Refusal uses status 400 for everything that shouldn't be retried: trackers keep retrying after
// any status except 2xx, 400, 401, 403, 410 and 422.
func (Snowplow) Refusal(r compat.Refusal) compat.Refusal {
	switch r.Status {
	case fasthttp.StatusRequestTimeout, fasthttp.StatusTooManyRequests, fasthttp.StatusUnauthorized,
		fasthttp.StatusForbidden:
	case fasthttp.StatusInsufficientStorage:
		r.Status = fasthttp.StatusServiceUnavailable
	default:
		if r.Status < 500 {
			r.Status = fasthttp.StatusBadRequest
		}
	}
	return r
}

func health(x *compat.Exchange) error {
	if err := x.Host.Ready(); err != nil {
		return err
	}
	return ok(x)
}

func ok(x *compat.Exchange) error { return x.Answer("text/plain; charset=utf-8", []byte("ok")) }

// collecting is a request.
type collecting struct {
	batch   *compat.Batch
	network string // id from the cookie; empty for anonymous tracking
	quiet   bool   // from the SP-Anonymous header
	params  params
	members compat.Object // buffer
	props   compat.Fields
	about   compat.Fields
}

// collect stores the events of a payload. A GET request contains an event in its query.
func collect(x *compat.Exchange) error {
	if !x.Ctx.IsPost() {
		return pixel(x)
	}
	data, err := x.Body()
	if err != nil {
		return err
	}
	body, err := compat.Split(nil, data)
	if err != nil {
		return err
	}
	events := body.Get("data")
	if events == nil {
		return compat.BadRequest(event.CodeMalformed,
			`the body must be a payload_data object with an array of events in "data"`)
	}
	b := x.NewBatch(vendor)
	c := newCollecting(x, b)
	err = compat.Each(events, func(_ int, item []byte) error {
		index, o, err := b.Open(c.members, item, "an event in a payload")
		if err != nil {
			return err
		}
		c.members = o
		c.params.read(o)
		if err := x.Admit(c.params["aid"]); err != nil || o == nil {
			return err
		}
		return c.add(index)
	})
	if err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	return ok(x)
}

// pixel stores the event in the query of an image URL. It returns the image even if the event is
// rejected, since a page that loads an image can't react to errors.
func pixel(x *compat.Exchange) error {
	b := x.NewBatch(vendor)
	c := newCollecting(x, b)
	c.params.query(x.Ctx.QueryArgs())
	if err := x.Admit(c.params["aid"]); err != nil {
		return err
	}
	index, err := b.Begin()
	if err != nil {
		return err
	}
	if err := c.add(index); err != nil {
		return err
	}
	if err := x.Store(b); err != nil {
		return err
	}
	return x.Pixel()
}

// The browser cookie.
const (
	cookieName = "sp"
	cookieLife = 365 * 24 * time.Hour
	idBytes    = 36
)

// newCollecting reads the ids of a request and refreshes the cookie, except for anonymous tracking.
func newCollecting(x *compat.Exchange, b *compat.Batch) *collecting {
	c := &collecting{batch: b, params: params{}}
	h := &x.Ctx.Request.Header
	if c.quiet = len(h.Peek("SP-Anonymous")) > 0; c.quiet {
		return c
	}
	if c.network = string(h.Cookie(cookieName)); len(c.network) != idBytes ||
		strings.Trim(c.network, "0123456789abcdefABCDEF-") != "" {
		c.network = x.Host.NewID()
	}
	var cookie fasthttp.Cookie
	cookie.SetKey(cookieName)
	cookie.SetValue(c.network)
	cookie.SetPath(httpd.Prefix(x.Ctx) + "/")
	cookie.SetMaxAge(int(cookieLife / time.Second))
	cookie.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	if httpd.IsEncrypted(x.Ctx) || strings.HasPrefix(string(h.Peek(fasthttp.HeaderOrigin)), "https://") {
		cookie.SetSecure(true) // required for requests from other sites
		cookie.SetSameSite(fasthttp.CookieSameSiteNoneMode)
	}
	x.Ctx.Response.Header.SetCookie(&cookie)
	return c
}
