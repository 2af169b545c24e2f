package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"spoor/engine/query/parser"
)

// Query runs a query and returns the JSON response as it is. With explain, the response describes
// the execution. A syntax error is an *Error with its position.
func (c *Client) Query(ctx context.Context, text string, explain bool) (json.RawMessage, error) {
	args := url.Values{}
	if explain {
		args.Set("explain", "1")
	}
	return c.runText(ctx, "/api/query", args, text)
}

// SQL runs SQL and returns the JSON response as it is.
func (c *Client) SQL(ctx context.Context, text string) (json.RawMessage, error) {
	return c.runText(ctx, "/api/sql", url.Values{}, text)
}

func (c *Client) runText(ctx context.Context, path string, args url.Values, text string) (result json.RawMessage, err error) {
	if id, ok := ctx.Value(queryIDKey{}).(string); ok {
		args.Set("id", id)
	}
	err = c.Call(ctx, Request{Method: http.MethodPost, Path: path, Args: args, Body: map[string]string{"query": text}}, &result)
	return result, err
}

type queryIDKey struct{}

// WithQueryID sets the id of a query, for Progress.
func WithQueryID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, queryIDKey{}, id)
}

// Progress returns the approximate share of a running query that is done. ok is false if no query
// with this id is running.
func (c *Client) Progress(ctx context.Context, id string) (share float64, ok bool, err error) {
	var answer struct {
		Running []struct{ Progress float64 } `json:"running"`
	}
	err = c.CallOnce(ctx, Request{Path: "/api/query/running", Args: url.Values{"id": {id}}}, &answer)
	if err != nil || len(answer.Running) == 0 {
		return 0, false, err
	}
	return answer.Running[0].Progress, true, nil
}

// Complete returns completions at pos, a byte offset.
func (c *Client) Complete(ctx context.Context, text string, pos int) ([]parser.Suggestion, error) {
	var answer struct {
		Suggestions []parser.Suggestion `json:"suggestions"`
	}
	args := url.Values{"q": {text}, "pos": {strconv.Itoa(pos)}}
	err := c.CallOnce(ctx, Request{Path: "/api/query/complete", Args: args}, &answer)
	return answer.Suggestions, err
}

// Ready returns nil if the server accepts events and queries.
func (c *Client) Ready(ctx context.Context) error {
	err := c.CallOnce(ctx, Request{Path: "/readyz"}, nil)
	if _, isRefused := errors.AsType[*Error](err); isRefused {
		return fmt.Errorf("the server at %s is not ready: %w", c.base, err)
	}
	return err
}

// readyInterval is the time between two checks of a starting server.
const readyInterval = 50 * time.Millisecond

// WaitReady waits up to d for the server to be ready, and returns the last error of Ready.
func (c *Client) WaitReady(ctx context.Context, d time.Duration) error {
	until := c.policy.now().Add(d)
	for {
		err := c.Ready(ctx)
		if err == nil || !c.policy.now().Before(until) {
			return err
		}
		if err := c.policy.wait(ctx, readyInterval); err != nil {
			return err
		}
	}
}
