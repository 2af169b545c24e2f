package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"
)

// LiveFilter selects events of the live stream.
type LiveFilter struct {
	Events []string // names; none for all
	Where  string   // a condition of the query language
}

// Listener hears of what happens on the live stream.
type Listener struct {
	Event   func(object json.RawMessage) error // a new event; an error ends the stream
	Skipped func(events int64)                 // too many events at once; 0 if their number is unknown
	Lost    func(err error)                    // the connection; it is made again
}

const (
	// silence is how long the server may say nothing. It sends something every 15 seconds.
	silence = 45 * time.Second
	// maxLivePause is the longest pause between two attempts to connect again.
	maxLivePause = 5 * time.Second
)

// Live listens to new events until ctx ends. After a lost connection it goes on where it was.
func (c *Client) Live(ctx context.Context, f LiveFilter, on Listener) error {
	args := url.Values{"event": f.Events}
	if f.Where != "" {
		args.Set("where", f.Where)
	}
	s := liveStream{args: args, on: on}
	pauses := newPauses(maxLivePause)
	isLost := false
	for {
		before := s.lastID
		err := s.read(ctx, c)
		var refused *Error
		isRefused := errors.As(err, &refused) && refused.Status < 500 && refused.Status != http.StatusTooManyRequests
		if ctx.Err() != nil {
			return nil
		}
		if s.failed != nil || isRefused || s.lastID == "" {
			return err
		}
		if s.lastID != before {
			pauses.Reset()
			isLost = false
		}
		if err != nil && !isLost {
			on.Lost(err)
			isLost = true
		}
		if c.policy.wait(ctx, pauses.NextBackOff()) != nil {
			return nil
		}
	}
}

type liveStream struct {
	args   url.Values
	on     Listener
	lastID string
	failed error // of on.Event
}

// read connects once. It returns nil if the server has ended the stream.
func (s *liveStream) read(ctx context.Context, c *Client) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	header := http.Header{"Accept": {"text/event-stream"}}
	if s.lastID != "" {
		header.Set("Last-Event-ID", s.lastID)
	}
	body, err := c.Open(ctx, Request{Path: "/api/live/events", Args: s.args, Header: header})
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	silent := time.AfterFunc(silence, cancel)
	defer silent.Stop()
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxLineBytes)
	kind := ""
	for lines.Scan() {
		silent.Reset(silence)
		field, value, _ := bytes.Cut(lines.Bytes(), []byte(": "))
		switch string(field) {
		case "":
			kind = ""
		case "id":
			s.lastID = string(value)
		case "event":
			kind = string(value)
		case "data":
			if err := s.handle(kind, value); err != nil {
				s.failed = err
				return err
			}
		}
	}
	if err := lines.Err(); err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return err
	}
	return nil
}

func (s *liveStream) handle(kind string, data []byte) error {
	if kind != "skipped" {
		return s.on.Event(data)
	}
	var skipped struct{ Events int64 }
	if err := json.Unmarshal(data, &skipped); err != nil {
		return err
	}
	s.on.Skipped(skipped.Events)
	return nil
}
