package process

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// Client sends requests to a server that is measured. It never retries, because that would hide time.
type Client struct {
	URL string      // such as http://127.0.0.1:7480
	Key string      // may be empty
	TLS *tls.Config // for https://; nil: the defaults
}

const (
	maxIdleConnections = 1000
	maxResponseBytes   = 64 << 20
)

// connections stay open between requests, so that measurements don't include handshakes.
var connections = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxIdleConnections}}

// Do sends a request and returns the response. A status of 300 or more is an error, too.
func (c Client) Do(ctx context.Context, method, path string, body []byte) (status int, response []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, method, c.URL+path, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	if c.Key != "" {
		req.Header.Set("Authorization", "Bearer "+c.Key)
	}
	via := connections
	if c.TLS != nil {
		via = &http.Client{Transport: &http.Transport{TLSClientConfig: c.TLS, DisableKeepAlives: true}}
	}
	resp, err := via.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	response, err = io.ReadAll(io.LimitReader(resp.Body, maxResponseBytes))
	if err == nil && resp.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: the server responded with status %d: %.200s", method, path, resp.StatusCode, response)
	}
	return resp.StatusCode, response, err
}

// Dial opens a connection for a caller that writes requests itself.
func (c Client) Dial(ctx context.Context) (net.Conn, error) {
	base, err := url.Parse(c.URL)
	if err != nil {
		return nil, err
	}
	address := net.JoinHostPort(base.Hostname(), cmp.Or(base.Port(), base.Scheme))
	if base.Scheme == "https" {
		return (&tls.Dialer{Config: c.TLS}).DialContext(ctx, "tcp", address)
	}
	return (&net.Dialer{}).DialContext(ctx, "tcp", address)
}

// Send is Do for a request whose response doesn't matter.
func (c Client) Send(ctx context.Context, method, path string, body []byte) error {
	_, _, err := c.Do(ctx, method, path, body)
	return err
}
