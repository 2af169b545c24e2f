package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// Call sends a request to the API and returns the JSON response. If the server rejects it, the
// error is an *Error. Requests are retried, so they must be idempotent.
func (c *Client) Call(ctx context.Context, method, path string, args url.Values, body []byte) (json.RawMessage, error) {
	return c.CallWith(ctx, Versions{}, method, path, args, body)
}

// Versions has the ETags of the stored objects that were read, by path; "" for those that do not exist.
type Versions map[string]string

// CallWith is Call for a command that reads an object and writes it back. A GET notes the version in read. A later PUT of the
// same path fails with status 412 if somebody else has changed the object meanwhile.
func (c *Client) CallWith(ctx context.Context, read Versions, method, path string, args url.Values, body []byte) (json.RawMessage, error) {
	m := message{method: method, path: path, contentType: "application/json", body: body, asking: true}
	if version, wasRead := read[path]; wasRead && method == http.MethodPut {
		m.version = &version
	}
	if len(args) > 0 {
		m.path += "?" + args.Encode()
	}
	answer, err := c.send(ctx, m)
	if err != nil {
		return nil, err
	}
	switch {
	case method == http.MethodGet && (answer.etag != "" || answer.status == http.StatusNotFound):
		read[path] = answer.etag
	case method != http.MethodGet && !args.Has("dryRun"):
		delete(read, path)
	}
	if answer.status != http.StatusOK {
		return nil, errorOf(answer)
	}
	return answer.body, nil
}
