package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
)

// Request is a request to the API.
type Request struct {
	Method string // GET if empty
	Path   string
	Args   url.Values
	Header http.Header
	Body   any // sent as JSON; a []byte or json.RawMessage is sent as it is

	// Read is for a command that reads an object and writes it back. A GET notes the version in it. A later PUT of the
	// same path fails with status 412 if somebody else has changed the object meanwhile.
	Read Versions
}

// Versions has the ETags of the stored objects that were read, by path; "" for those that do not exist.
type Versions map[string]string

// message encodes the request.
func (r Request) message() (m message, err error) {
	m = message{method: cmp.Or(r.Method, http.MethodGet), path: r.Path, header: http.Header{"Content-Type": {"application/json"}}, asking: true}
	maps.Copy(m.header, r.Header)
	if args := r.Args.Encode(); args != "" {
		m.path += "?" + args
	}
	if version, wasRead := r.Read[r.Path]; wasRead && r.Method == http.MethodPut {
		if version == "" {
			m.header.Set("If-None-Match", "*")
		} else {
			m.header.Set("If-Match", version)
		}
	}
	switch body := r.Body.(type) {
	case nil:
	case []byte:
		m.body = body
	case json.RawMessage:
		m.body = body
	default:
		m.body, err = json.Marshal(body)
	}
	return m, err
}

// Call sends a request and decodes the JSON response into result, unless that is nil. If the server rejects the request, the
// error is an *Error. Requests are retried, so they must be idempotent.
func (c *Client) Call(ctx context.Context, r Request, result any) error {
	m, err := r.message()
	if err != nil {
		return err
	}
	answer, err := c.send(ctx, m)
	if err != nil {
		return err
	}
	switch {
	case r.Read == nil:
	case m.method == http.MethodGet && (answer.etag != "" || answer.status == http.StatusNotFound):
		r.Read[r.Path] = answer.etag
	case m.method != http.MethodGet && !r.Args.Has("dryRun"):
		delete(r.Read, r.Path)
	}
	return c.decode(answer, result)
}

// CallOnce is Call without retries.
func (c *Client) CallOnce(ctx context.Context, r Request, result any) error {
	m, err := r.message()
	if err != nil {
		return err
	}
	answer, _, err := c.once(ctx, m)
	if err != nil {
		return c.explain(m, err)
	}
	return c.decode(answer, result)
}

func (c *Client) decode(answer reply, result any) error {
	switch {
	case answer.status != http.StatusOK:
		return errorOf(answer)
	case result == nil:
		return nil
	case !json.Valid(answer.body):
		return fmt.Errorf("the response of %s is not JSON; is it a Spoor server?", c.base)
	}
	return json.Unmarshal(answer.body, result)
}

// Open sends a request once, without a timeout, and returns the body of the response, which may be large. The caller closes it.
func (c *Client) Open(ctx context.Context, r Request) (io.ReadCloser, error) {
	m, err := r.message()
	if err != nil {
		return nil, err
	}
	resp, err := c.do(ctx, &http.Client{Transport: c.http.Transport}, m)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, errors.New("interrupted")
	case err != nil:
		return nil, c.explain(m, err)
	case resp.StatusCode == http.StatusOK:
		return resp.Body, nil
	}
	answer, err := readReply(resp)
	if err != nil {
		return nil, c.explain(m, err)
	}
	return nil, errorOf(answer)
}
