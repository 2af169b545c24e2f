package collect

import (
	"bytes"
	"io"
	"net/http"

	"github.com/valyala/fasthttp"

	"spoor/server/core/api"
)

const maxPassedBytes = 16 << 20

// passedHeaders are the headers of a request that the server needs to answer it.
var passedHeaders = []string{"Authorization", "Content-Type", "Origin", "Referer", "User-Agent", "X-Api-Key", "X-Write-Key", "If-None-Match"}

// pass lets the server answer a request that a collector cannot, such as one for the values of flags.
func (s *settings) pass(ctx *fasthttp.RequestCtx) error {
	request, err := http.NewRequest(string(ctx.Method()), s.url+string(ctx.RequestURI()), bytes.NewReader(ctx.Request.Body()))
	if err != nil {
		return api.Fail(http.StatusBadRequest, "bad_request", "this is not a valid URL")
	}
	for _, name := range passedHeaders {
		if value := ctx.Request.Header.Peek(name); len(value) > 0 {
			request.Header.Set(name, string(value))
		}
	}
	response, err := s.client.Do(request)
	if err == nil {
		defer func() { _ = response.Body.Close() }()
		var body []byte
		if body, err = io.ReadAll(io.LimitReader(response.Body, maxPassedBytes)); err == nil {
			ctx.SetStatusCode(response.StatusCode)
			ctx.Response.Header.SetContentType(response.Header.Get("Content-Type"))
			if tag := response.Header.Get("ETag"); tag != "" {
				ctx.Response.Header.Set("ETag", tag)
			}
			ctx.Response.SetBody(body)
			return nil
		}
	}
	s.log.Debug("cannot pass a request to the server", "error", err)
	return api.Fail(http.StatusServiceUnavailable, "not_ready", "the collector cannot reach the server, which answers this; try again")
}
