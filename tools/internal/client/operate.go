package client

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
)

// maxLineBytes is the maximum length of a line in a progress stream. The last line holds the
// result.
const maxLineBytes = 16 << 20

// Operate runs a long operation on the server, such as a backup. It calls told with the progress
// and decodes the result into result. There is no timeout; the operation ends if the connection is
// closed.
func (c *Client) Operate(ctx context.Context, path string, call any, told func(done, total int64), result any) error {
	body, err := c.Open(ctx, Request{Method: http.MethodPost, Path: path, Body: call})
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	lines := bufio.NewScanner(body)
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
