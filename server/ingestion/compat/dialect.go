// Package compat lets the SDKs of other products send events to Spoor unchanged. Each subpackage
// implements the protocol of one product: its paths, request formats, authentication, and the
// responses that make its clients continue, retry or drop.
//
// A Dialect converts requests to events and identify calls of the native API and passes them to the
// Host, so the same limits, deduplication and durability apply. docs/guides/compatibility.md has
// the mappings of all fields.
package compat

import (
	"slices"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/analytics/flags"
	"spoor/server/core/auth"
)

// Dialect is the protocol of a product.
type Dialect interface {
	// Name is used in metrics and logs, and as the default path prefix.
	Name() string
	// Find returns the handler of a path without a trailing slash, or nil. root is true for paths
	// without a prefix, where several protocols may have the same path.
	Find(path string, root bool) Handler
	// Refusal converts an error to the response to which the product's clients react correctly.
	Refusal(r Refusal) Refusal
}

// Handler handles a request. It writes the response to x.Ctx, or returns an error.
type Handler func(x *Exchange) error

// Exchange is a request and its response.
type Exchange struct {
	Ctx  *fasthttp.RequestCtx
	Host Host
	// Admitted is set once the write key was checked. Source is what it belongs to.
	Admitted bool
	Source   string

	frees []func() // release memory
	form  []byte   // JSON of the body, if Form has read it
	// fields are the other fields of a form that Form has read.
	fields fasthttp.Args
}

// Serve handles a request, and then releases its body and its batch.
func (run Handler) Serve(ctx *fasthttp.RequestCtx, host Host) error {
	x := &Exchange{Ctx: ctx, Host: host}
	defer func() {
		for _, free := range slices.Backward(x.frees) {
			free()
		}
	}()
	return run(x)
}

// hold keeps data from the Host until the handler has returned.
func (x *Exchange) hold(data []byte, free func(), err error) ([]byte, error) {
	if err == nil {
		x.frees = append(x.frees, free)
	}
	return data, err
}

// Body returns the decompressed body, or what Form has read.
func (x *Exchange) Body() ([]byte, error) {
	if x.form != nil {
		return x.form, nil
	}
	return x.hold(x.Host.Body(x.Ctx))
}

// Admit checks the write key of the request, unless that was done before. Without one, the key must be in a header.
func (x *Exchange) Admit(key []byte) (err error) {
	if !x.Admitted {
		x.Source, err = x.Host.Admit(x.Ctx, key)
		x.Admitted = err == nil
	}
	return err
}

// NewBatch returns an empty batch, which is released with the exchange.
func (x *Exchange) NewBatch(vendor string) *Batch {
	b := NewBatch(x.Host, vendor)
	x.frees = append(x.frees, b.Release)
	return b
}

// Store stores a batch like Host.Store. A request without any message, which would have had the key, is admitted here.
func (x *Exchange) Store(b *Batch) error {
	if err := x.Admit(nil); err != nil {
		return err
	}
	return x.Host.Store(x.Ctx, b, x.Source)
}

// BatchHost is what a Batch needs, with or without a server.
type BatchHost interface {
	// Reserve reserves memory from the limit for all requests.
	Reserve(bytes int) (free func(), err error)
	// Now returns the time of receipt.
	Now() time.Time
	// NewID returns a random id.
	NewID() string
}

// Host is the server. Handlers return its errors unchanged.
type Host interface {
	// Admit checks a write key, which may be empty, and returns the source that it belongs to.
	Admit(ctx *fasthttp.RequestCtx, key []byte) (source string, err error)
	// Body returns the decompressed body. It recognizes compression by the first bytes and ignores
	// the headers. free releases the memory.
	Body(ctx *fasthttp.RequestCtx) (data []byte, free func(), err error)
	// Inflate decompresses a value inside a body.
	Inflate(packed []byte) (data []byte, free func(), err error)
	// Store stores a batch durably, and adds what is rejected to the batch's rejections. If the
	// server is overloaded, it waits before it fails.
	Store(ctx *fasthttp.RequestCtx, b *Batch, source string) error
	// Ready returns an error if the server can't accept events.
	Ready() error
	// Visitor returns an id for a visitor whose client has none, since it may not store any. It is the
	// same for a day.
	Visitor(ctx *fasthttp.RequestCtx, source string, v Visitor) (id []byte, err error)
	BatchHost
	FlagHost
}

// FlagHost evaluates feature flags.
type FlagHost interface {
	HasFlags() bool
	// EvaluateFlags checks a write key, and returns the values of flags for the person whom an SDK means by an ID. Names that no
	// flag has are ignored; no names stand for all flags.
	EvaluateFlags(ctx *fasthttp.RequestCtx, key []byte, id string, attributes map[string]any, names []string) ([]flags.Result, error)
	// StaticFlags checks a read key, and returns all flags, without a value if it depends on the person.
	StaticFlags(ctx *fasthttp.RequestCtx) ([]flags.Result, error)
}

// Visitor is what is known about somebody without an id.
type Visitor struct {
	Day       time.Time // in the visitor's time zone, as UTC
	Address   string    // empty: the client's
	UserAgent string    // empty: the request's
}

// Refusal is an error response.
type Refusal struct {
	Status  int
	Code    string // error code
	Message string // error message
	// RetryAfter is the delay in seconds before a retry; 0: don't retry.
	RetryAfter int
	// Body is the JSON of the response; nil: the format of the native API.
	Body []byte
}

func (r *Refusal) Error() string { return r.Code + ": " + r.Message }

// BadRequest returns an error for an invalid request.
func BadRequest(code, message string) error {
	return &Refusal{Status: fasthttp.StatusBadRequest, Code: code, Message: message}
}

// Mounted are the protocols of a server.
type Mounted struct {
	all []mounted
}

type mounted struct {
	Dialect
	prefix string // starts with a slash and doesn't end with one
}

// MaxPrefixBytes limits the length of a prefix.
const MaxPrefixBytes = 64

// Mount mounts protocols at the root and under /name, or under the prefix in prefixes for the name.
// ok is false if a prefix is invalid.
func Mount(prefixes map[string]string, dialects ...Dialect) (m *Mounted, ok bool) {
	m = &Mounted{}
	for _, d := range dialects {
		prefix := strings.Trim(prefixes[d.Name()], "/")
		if prefix == "" {
			prefix = d.Name()
		}
		if len(prefix) > MaxPrefixBytes || strings.Trim(prefix, prefixLetters) != "" ||
			strings.Contains(prefix, "//") || reserved(prefix) {
			return nil, false
		}
		m.all = append(m.all, mounted{d, "/" + prefix})
	}
	return m, true
}

const prefixLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./"

// reserved reports whether a prefix collides with the server's own paths.
func reserved(prefix string) bool {
	first, _, _ := strings.Cut(prefix, "/")
	switch first {
	case "api", "metrics", "healthz", "readyz", ".", "..":
		return true
	}
	return false
}

// Find returns the protocol and the handler of a path, or nil.
func (m *Mounted) Find(path []byte) (Dialect, Handler) {
	if m == nil || len(path) > maxPathBytes {
		return nil, nil
	}
	p := strings.TrimSuffix(oneSlash(string(path)), "/")
	for i := range m.all {
		d := &m.all[i]
		if rest, ok := strings.CutPrefix(p, d.prefix); ok && strings.HasPrefix(rest, "/") {
			if h := d.Find(oneSlash(rest), false); h != nil {
				return d.Dialect, h
			}
		}
	}
	var found shared
	for i := range m.all {
		d := m.all[i].Dialect
		if h := d.Find(p, true); h == nil {
			continue
		} else if found.run == nil {
			found = shared{Dialect: d, path: p, run: h}
		} else if c, ok := d.(Claimant); ok {
			found.others = append(found.others, c)
		}
	}
	if found.run == nil || len(found.others) == 0 {
		return found.Dialect, found.run
	}
	return &found, found.serve
}

const maxPathBytes = 512

// oneSlash removes the further slashes that a path begins with if an endpoint is configured with a trailing one.
func oneSlash(path string) string { return "/" + strings.TrimLeft(path, "/") }

// Names returns the names of the protocols.
func (m *Mounted) Names() (names []string) {
	if m != nil {
		for i := range m.all {
			names = append(names, m.all[i].Name())
		}
	}
	return names
}

// KeyOf returns the key in the Authorization header of a request, or nil.
func KeyOf(h *fasthttp.RequestHeader) []byte {
	return auth.FromAuthorization(h.Peek(fasthttp.HeaderAuthorization))
}

// Answer writes a response.
func (x *Exchange) Answer(contentType string, body []byte) error {
	x.Ctx.Response.Header.SetContentType(contentType)
	x.Ctx.Response.SetBody(body)
	return nil
}

// transparent is a GIF with one transparent pixel.
const transparent = "GIF89a\x01\x00\x01\x00\x80\x00\x00\x00\x00\x00\xff\xff\xff!\xf9\x04\x01\x00\x00\x00\x00,\x00\x00\x00\x00\x01\x00\x01\x00\x00\x02\x02D\x01\x00;"

// Pixel responds with a transparent image that must not be cached.
func (x *Exchange) Pixel() error {
	x.Ctx.Response.Header.Set(fasthttp.HeaderCacheControl, "no-cache, no-store, must-revalidate, max-age=0")
	return x.Answer("image/gif", []byte(transparent))
}
