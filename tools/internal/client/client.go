// Package client is the HTTP client of the spoor commands.
//
// Requests are retried while the server is busy, restarting or unreachable. Every event has an
// eventId, so sending it again is safe.
package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// maxAnswerBytes is the maximum size of a response.
const maxAnswerBytes = 1 << 30

// Options configure a Client. Zero values have defaults.
type Options struct {
	Server string // URL of the server, such as http://127.0.0.1:7480
	Key    string // sent as Authorization: Bearer; may be empty
	// Authorities are trusted to sign the certificates of servers; nil: those of the system.
	Authorities *x509.CertPool

	Connections int           // number of open connections; default 4
	Timeout     time.Duration // of a request; default 60 s
	RetryFor    time.Duration // how long to retry a request; default 2 minutes; negative disables retries

	// Wait sleeps between retries. Tests replace it.
	Wait func(context.Context, time.Duration) error
	// Now is the clock that limits retries.
	Now func() time.Time
}

// Client talks to one server. It is safe for concurrent use.
type Client struct {
	base    *url.URL
	key     string
	http    *http.Client
	policy  policy
	reached atomic.Bool // whether the server has responded at least once
	retries atomic.Int64
}

// InProject returns a client for another project of the same server, with the same key and connections.
func (c *Client) InProject(name string) *Client {
	base := *c.base
	base.Path += "/p/" + name
	return &Client{base: &base, key: c.key, http: c.http, policy: c.policy}
}

// New returns a client. It connects with the first request.
func New(o Options) (*Client, error) {
	base, err := url.Parse(strings.TrimRight(o.Server, "/"))
	if err != nil || base.Host == "" || base.Scheme != "http" && base.Scheme != "https" {
		return nil, fmt.Errorf("invalid server URL %q; write it like http://127.0.0.1:7480", o.Server)
	}
	o.Connections = cmp.Or(o.Connections, 4)
	if o.Wait == nil {
		o.Wait = Wait
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return &Client{
		base: base,
		key:  o.Key,
		http: &http.Client{
			Timeout: cmp.Or(o.Timeout, time.Minute),
			Transport: &http.Transport{
				Proxy:               http.ProxyFromEnvironment,
				DialContext:         (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
				TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: o.Authorities},
				MaxIdleConnsPerHost: o.Connections,
				MaxConnsPerHost:     o.Connections,
				IdleConnTimeout:     90 * time.Second,
				DisableCompression:  true,
			},
		},
		policy: policy{retryFor: cmp.Or(o.RetryFor, 2*time.Minute), wait: o.Wait, now: o.Now},
	}, nil
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Server returns the server's URL.
func (c *Client) Server() string { return c.base.String() }

// Retries returns the number of retried requests.
func (c *Client) Retries() int64 { return c.retries.Load() }

// message is a request that can be sent repeatedly.
type message struct {
	method, path string
	header       http.Header
	body         []byte
	asking       bool // whether a user waits for the response; see again
}

// reply is a final response.
type reply struct {
	status int
	body   []byte
	etag   string
}

// send sends the message until it gets a final response or the retry policy gives up.
func (c *Client) send(ctx context.Context, m message) (reply, error) {
	tries := c.policy.begin(m)
	for {
		answer, after, err := c.once(ctx, m)
		switch {
		case err == nil && !again(m, answer):
			c.reached.Store(true)
			return answer, nil
		case ctx.Err() != nil:
			return reply{}, ctx.Err()
		case untrusted(err) != nil, unreachable(err) && !c.reached.Load():
			return reply{}, c.explain(m, err)
		}
		if err == nil {
			c.reached.Store(true)
			err = errorOf(answer)
		}
		if waitErr := tries.next(ctx, after); waitErr != nil {
			if errors.Is(waitErr, errGiveUp) {
				return reply{}, fmt.Errorf("%s %s: gave up after %d tries: %w", m.method, m.path, tries.n, err)
			}
			return reply{}, waitErr
		}
		c.retries.Add(1)
	}
}

// once sends the message once. after is the server's Retry-After, or zero.
func (c *Client) once(ctx context.Context, m message) (answer reply, after time.Duration, err error) {
	resp, err := c.do(ctx, c.http, m)
	if err != nil {
		return reply{}, 0, err
	}
	answer, err = readReply(resp)
	return answer, retryAfter(resp.Header.Get("Retry-After"), c.policy.now()), err
}

func (c *Client) do(ctx context.Context, via *http.Client, m message) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, m.method, c.base.String()+m.path, bytes.NewReader(m.body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, m.header)
	if c.key != "" {
		req.Header.Set("Authorization", "Bearer "+c.key)
	}
	resp, err := via.Do(req)
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		err = urlErr.Err // the caller adds method and path
	}
	return resp, err
}

// readReply reads a whole response and closes it.
func readReply(resp *http.Response) (reply, error) {
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes+1))
	if err != nil {
		return reply{}, fmt.Errorf("read response: %w", err)
	}
	if len(body) > maxAnswerBytes {
		return reply{}, fmt.Errorf("the response is larger than %d bytes", maxAnswerBytes)
	}
	return reply{resp.StatusCode, body, resp.Header.Get("ETag")}, nil
}

// explain says what to do about a request that got no response.
func (c *Client) explain(m message, err error) error {
	if unreachable(err) {
		return fmt.Errorf("cannot connect to a server at %s: %w; start one with: spoor serve", c.base, err)
	}
	return cmp.Or(untrusted(err), fmt.Errorf("%s %s: %w", m.method, m.path, err))
}

// Error is an error response of the server.
type Error struct {
	Status  int    `json:"-"`
	Code    string `json:"code"`
	Message string `json:"message"`
	Line    int    `json:"line"`   // line of the query text, from 1; 0 if unknown
	Column  int    `json:"column"` // column in characters, from 1
	Hint    string `json:"hint"`
}

// IsNotFound reports whether the server does not have what a request was about.
func IsNotFound(err error) bool {
	var refused *Error
	return errors.As(err, &refused) && refused.Status == http.StatusNotFound
}

// Error implements error.
func (e *Error) Error() string {
	text := e.Message
	if e.Code != "" {
		text += " (" + e.Code + ")"
	}
	if e.Hint != "" {
		text += "; " + e.Hint
	}
	switch e.Status {
	case http.StatusUnauthorized, http.StatusForbidden:
		text += "; give a key with --key or SPOOR_KEY"
	}
	return text
}

// maxQuotedBytes is how much of an unknown response is shown.
const maxQuotedBytes = 200

// errorOf returns the error in a response other than 200.
func errorOf(answer reply) error {
	var shape struct {
		Error *Error `json:"error"`
	}
	if json.Unmarshal(answer.body, &shape) == nil && shape.Error != nil && shape.Error.Message != "" {
		shape.Error.Status = answer.status
		return shape.Error
	}
	text := strings.TrimSpace(string(answer.body[:min(len(answer.body), maxQuotedBytes)]))
	if text == "" {
		text = http.StatusText(answer.status)
	}
	return &Error{Status: answer.status, Message: fmt.Sprintf("the server responded %d: %s", answer.status, text)}
}
