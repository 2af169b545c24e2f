// The web SDK is served by the same server that receives events, so that a single line of HTML
// starts tracking.
//
// It has two URLs. The permanent one, such as /s.js, is cached for minutes and revalidated with its
// ETag. The other one contains a hash of the content, /s.0123456789abcdef.js, and is cached for a
// year.
package web

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
)

// MaxPathBytes is the maximum length of the path.
const MaxPathBytes = 64

const (
	hashBytes = 8
	// forMinutes applies to the permanent URL: browsers may use an outdated file for another day
	// while they fetch a new one.
	forMinutes = "public, max-age=600, stale-while-revalidate=86400"
	forAYear   = "public, max-age=31536000, immutable"
)

// SDKScript is a script at a path. It is immutable.
type SDKScript struct {
	path, before, after string // the path, and the parts around the hash in the other one
	hash                string
	plain, packed       []byte
}

// NewSDKScript returns a script at a path chosen by the operator, because ad blockers know usual
// names. The path starts with a slash and has at most MaxPathBytes letters, digits and -_./.
func NewSDKScript(at string, script []byte) (*SDKScript, error) {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./"
	first, _, _ := strings.Cut(strings.TrimPrefix(at, "/"), "/")
	switch {
	case len(at) < 2 || len(at) > MaxPathBytes || at[0] != '/' || strings.Trim(at, letters) != "" ||
		path.Clean(at) != at:
		return nil, fmt.Errorf("invalid path %.100q; use a slash and up to %d letters, digits and -_./, for example /s.js", at, MaxPathBytes-1)
	case first == "api" || first == "metrics" || first == "healthz" || first == "readyz" || first == "openapi.yaml":
		return nil, fmt.Errorf("the path %q is used by the server", at)
	}
	sum := sha256.Sum256(script)
	extension := path.Ext(at)
	f := &SDKScript{
		path: at, before: strings.TrimSuffix(at, extension) + ".", after: extension,
		hash: hex.EncodeToString(sum[:hashBytes]), plain: script, packed: compressed(script),
	}

	return f, nil
}

// Path returns the permanent path.
func (f *SDKScript) Path() string { return f.path }

// Pattern returns the path with a star instead of the hash.
func (f *SDKScript) Pattern() string { return f.before + "*" + f.after }

// HashPath returns the path with the hash.
func (f *SDKScript) HashPath() string { return f.before + f.hash + f.after }

// Serve serves the script. hash is the hash in the URL, or empty for the permanent one. If it
// belongs to another version, this version is served with a short cache time, so that pages created
// before an upgrade still work.
func (f *SDKScript) Serve(ctx *fasthttp.RequestCtx, hash string) error {
	h := &ctx.Response.Header
	body, tag := f.plain, f.hash
	if takesGzip(string(ctx.Request.Header.Peek(fasthttp.HeaderAcceptEncoding))) {
		body, tag = f.packed, f.hash+"-gzip" // another encoding needs another tag
		h.Set(fasthttp.HeaderContentEncoding, "gzip")
	}
	tag = `"` + tag + `"`
	h.Set(fasthttp.HeaderVary, fasthttp.HeaderAcceptEncoding)
	h.Set(fasthttp.HeaderETag, tag)
	h.Set(fasthttp.HeaderCacheControl, forMinutes)
	if hash == f.hash {
		h.Set(fasthttp.HeaderCacheControl, forAYear)
	}
	// Pages of any site can load it, also with cross-origin isolation or integrity checks.
	h.Set(fasthttp.HeaderAccessControlAllowOrigin, "*")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
	h.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	h.Set("Content-Location", f.HashPath())
	if matches(string(ctx.Request.Header.Peek(fasthttp.HeaderIfNoneMatch)), tag) {
		h.Del(fasthttp.HeaderContentEncoding)
		ctx.SetStatusCode(fasthttp.StatusNotModified)
		return nil
	}
	h.SetContentType("text/javascript; charset=utf-8")
	ctx.Response.SetBodyRaw(body)
	return nil
}

// matches reports whether an If-None-Match header contains a tag.
func matches(list, tag string) bool {
	for item := range strings.SplitSeq(list, ",") {
		if item = strings.TrimPrefix(strings.TrimSpace(item), "W/"); item == tag || item == "*" {
			return true
		}
	}
	return false
}

// takesGzip reports whether Accept-Encoding allows gzip.
func takesGzip(list string) bool {
	any := false
	for item := range strings.SplitSeq(list, ",") {
		name, params, _ := strings.Cut(item, ";")
		name = strings.ToLower(strings.TrimSpace(name))
		if name != "gzip" && name != "*" {
			continue
		}
		wanted := true
		for param := range strings.SplitSeq(params, ";") {
			if q, ok := strings.CutPrefix(strings.ToLower(strings.TrimSpace(param)), "q="); ok {
				weight, err := strconv.ParseFloat(q, 64)
				wanted = err == nil && weight > 0
			}
		}
		if name == "gzip" {
			return wanted // named explicitly, so a star does not apply
		}
		any = wanted
	}
	return any
}
