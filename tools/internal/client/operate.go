package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
)

// maxLineBytes is the maximum length of a line in a progress stream. The last line holds the
// result.
const maxLineBytes = 16 << 20

// Operate runs a long operation on the server, such as a backup. It calls told with the progress
// and decodes the result into result. There is no timeout; the operation ends if the connection is
// closed.
func (c *Client) Operate(ctx context.Context, path string, call any, told func(done, total int64), result any) error {
	body := []byte{}
	if call != nil {
		var err error
		if body, err = json.Marshal(call); err != nil {
			return fmt.Errorf("POST %s: %w", path, err)
		}
	}
	resp, err := c.open(ctx, path, body)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	lines := bufio.NewScanner(resp.Body)
	lines.Buffer(nil, maxLineBytes)
	for lines.Scan() {
		var line struct {
			Done, Total int64
			Result      json.RawMessage
			Error       *Error
		}
		if err := json.Unmarshal(lines.Bytes(), &line); err != nil {
			return fmt.Errorf("POST %s: read response of %s: %w", path, c.base, err)
		}
		switch {
		case line.Error != nil:
			return line.Error
		case line.Result != nil:
			if err := json.Unmarshal(line.Result, result); err != nil {
				return fmt.Errorf("POST %s: read response of %s: %w", path, c.base, err)
			}
			return nil
		}
		told(line.Done, line.Total)
	}
	if err := ctx.Err(); err != nil {
		return errors.New("interrupted")
	}
	return fmt.Errorf("POST %s: connection lost: %w", path, errors.Join(io.ErrUnexpectedEOF, lines.Err()))
}

// Await sends a request without a timeout and returns the response.
func (c *Client) Await(ctx context.Context, path string) (json.RawMessage, error) {
	resp, err := c.open(ctx, path, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxLineBytes))
	if err != nil {
		return nil, fmt.Errorf("POST %s: read response: %w", path, err)
	}
	return answer, nil
}

// Stream sends a request without a timeout and returns the response body.
func (c *Client) Stream(ctx context.Context, path string, call any) (io.ReadCloser, error) {
	body, err := json.Marshal(call)
	if err != nil {
		return nil, fmt.Errorf("POST %s: %w", path, err)
	}
	resp, err := c.open(ctx, path, body)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// Convert sends a document that is not JSON, without a timeout, and returns what the server makes of it.
func (c *Client) Convert(ctx context.Context, path string, args url.Values, contentType string, document []byte) (io.ReadCloser, error) {
	resp, err := c.openWith(ctx, http.MethodPost, path+"?"+args.Encode(), http.Header{"Content-Type": {contentType}}, document)
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

// open sends a request once, without a timeout.
func (c *Client) open(ctx context.Context, path string, body []byte) (*http.Response, error) {
	return c.openWith(ctx, http.MethodPost, path, nil, body)
}

func (c *Client) openWith(ctx context.Context, method, path string, header http.Header, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.base.String()+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	maps.Copy(req.Header, header)
	if len(body) > 0 && req.Header.Get("Content-Type") == "" {
		req.Header.Set("Content-Type", "application/json")
	}
	if c.key != "" {
		req.Header.Set("Authorization", "Bearer "+c.key)
	}
	resp, err := (&http.Client{Transport: c.http.Transport}).Do(req)
	if err != nil {
		var urlErr *url.Error
		switch {
		case ctx.Err() != nil:
			return nil, errors.New("interrupted")
		case unreachable(err):
			return nil, fmt.Errorf("cannot connect to a server at %s: %w; start one with: spoor serve", c.base, err)
		case untrusted(err) != nil:
			return nil, untrusted(err)
		case errors.As(err, &urlErr):
			err = urlErr.Err
		}
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxLineBytes))
	if err != nil {
		return nil, fmt.Errorf("%s %s: read response: %w", method, path, err)
	}
	return nil, errorOf(reply{status: resp.StatusCode, body: text})
}

// Download returns the body of a GET response, which may be large. The caller closes it.
func (c *Client) Download(ctx context.Context, path string) (io.ReadCloser, error) {
	response, err := c.openWith(ctx, http.MethodGet, path, nil, nil)
	if err != nil {
		return nil, err
	}
	return response.Body, nil
}
