package ingest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"spoor/bench/process"
)

// batches are the events to send. Each connection opens a reader, and each batch goes to one of them.
type batches interface {
	open() (batchReader, error)
}

type batchReader interface {
	// next moves on to another batch and returns its size; no events after the last.
	next() (bytes int64, events int)
	// WriterTo writes the current batch, as often as it is called.
	io.WriterTo
	io.Closer
}

// loader sends the batches of a source over several connections.
type loader struct {
	server process.Client
	src    batches
	// interval is the time between two batches of all connections; 0 sends them as fast as possible.
	interval time.Duration

	base      *url.URL // of server
	began     time.Time
	scheduled atomic.Int64 // batches

	mu   sync.Mutex
	sums loaded
}

// loaded is the sum of the server's responses.
type loaded struct {
	accepted, duplicates, rejected, retries int64
	latency                                 []time.Duration // of each successful request
}

const (
	// retryAfter is the delay before the first retry. It doubles up to maxDoublings times.
	retryAfter   = 10 * time.Millisecond
	maxDoublings = 7
	// maxTries limits the attempts for a batch, to a few minutes in total.
	maxTries = 200
	// maxAnswerBytes limits the size of a response, which lists each rejected event.
	maxAnswerBytes = 16 << 20
)

// run sends everything and returns the sum of the responses.
func (l *loader) run(ctx context.Context, connections int) (_ loaded, err error) {
	if l.base, err = url.Parse(l.server.URL); err != nil || l.base.Host == "" {
		return loaded{}, fmt.Errorf("server %q is not a URL like http://127.0.0.1:7480", l.server.URL)
	}
	l.began = time.Now()
	senders, ctx := errgroup.WithContext(ctx)
	for range connections {
		senders.Go(func() error { return l.send(ctx) })
	}
	err = senders.Wait()
	return l.sums, err
}

// due returns when the next batch is to be sent.
func (l *loader) due() time.Time {
	return l.began.Add(time.Duration(l.scheduled.Add(1)-1) * l.interval)
}

// send sends batches over one connection, one at a time.
func (l *loader) send(ctx context.Context) error {
	reader, err := l.src.open()
	if err != nil {
		return err
	}
	defer func() { _ = reader.Close() }()
	c := &connection{loader: l, reader: reader}
	defer c.close()
	var sums loaded
	for size, events := reader.next(); events > 0; size, events = reader.next() {
		if err := c.batch(ctx, size, events, &sums); err != nil {
			if ctx.Err() != nil {
				err = ctx.Err()
			}
			return fmt.Errorf("send a batch: %w", err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sums.accepted += sums.accepted
	l.sums.duplicates += sums.duplicates
	l.sums.rejected += sums.rejected
	l.sums.retries += sums.retries
	l.sums.latency = append(l.sums.latency, sums.latency...)
	return nil
}

// connection is one of the connections of a loader.
type connection struct {
	*loader
	conn    net.Conn    // nil while closed
	unwatch func() bool // of the context that closes conn
	in      *bufio.Reader
	reader  batchReader
	request bytes.Buffer
}

// open connects, unless the connection is open.
func (c *connection) open(ctx context.Context) error {
	if c.conn != nil {
		return nil
	}
	conn, err := c.server.Dial(ctx)
	if err != nil {
		return err
	}
	c.conn = conn
	c.in = bufio.NewReader(conn)
	c.unwatch = context.AfterFunc(ctx, func() { _ = conn.Close() })
	c.request.Reset()
	return nil
}

func (c *connection) close() {
	if c.conn != nil {
		c.unwatch()
		_ = c.conn.Close()
		c.conn = nil
	}
}

// batch sends the current batch until the server accepts it.
func (c *connection) batch(ctx context.Context, size int64, events int, sums *loaded) error {
	due := c.due()
	if err := process.Sleep(ctx, time.Until(due)); err != nil {
		return err
	}
	for try := range maxTries {
		if err := c.open(ctx); err != nil {
			return err
		}
		begin := time.Now()
		if c.interval > 0 {
			begin = due // so that a server that falls behind is visible
		}
		status, body, err := c.post(size)
		if err != nil { // an overloaded server closes connections instead of reading their requests
			c.close()
		}
		if err != nil || status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
			sums.retries++
			if err := process.Sleep(ctx, retryAfter<<min(try, maxDoublings)); err != nil {
				return err
			}
			continue
		}
		var answer struct {
			Accepted   int64             `json:"accepted"`
			Duplicates int64             `json:"duplicates"`
			Rejected   []json.RawMessage `json:"rejected"`
		}
		if err := json.Unmarshal(body, &answer); err != nil || status != http.StatusOK {
			return fmt.Errorf("the server responded with status %d: %.200s", status, body)
		}
		if n := answer.Accepted + answer.Duplicates + int64(len(answer.Rejected)); n != int64(events) {
			return fmt.Errorf("the server acknowledged %d of %d events", n, events)
		}
		sums.latency = append(sums.latency, time.Since(begin))
		sums.accepted += answer.Accepted
		sums.duplicates += answer.Duplicates
		sums.rejected += int64(len(answer.Rejected))
		return nil
	}
	return fmt.Errorf("the server was overloaded or closed the connection %d times", maxTries)
}

// smallBody is up to how many bytes a body is sent in one packet with the header, as HTTP clients do.
const smallBody = 8 << 10

// writeRequest sends the current batch, which has size bytes.
func (c *connection) writeRequest(size int64) error {
	fmt.Fprintf(&c.request, "POST %s/api/events/batch HTTP/1.1\r\nHost: %s\r\nContent-Type: application/x-ndjson\r\nContent-Length: %d\r\n", c.base.Path, c.base.Host, size)
	if c.server.Key != "" {
		fmt.Fprintf(&c.request, "Authorization: Bearer %s\r\n", c.server.Key)
	}
	c.request.WriteString("\r\n")
	if size <= smallBody {
		if _, err := c.reader.WriteTo(&c.request); err != nil {
			return err
		}
	}
	_, err := c.request.WriteTo(c.conn)
	if err == nil && size > smallBody {
		_, err = c.reader.WriteTo(c.conn)
	}
	return err
}

// post sends the current batch and returns the response.
func (c *connection) post(size int64) (status int, body []byte, err error) {
	if err := c.writeRequest(size); err != nil {
		return 0, nil, err
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return 0, nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	return resp.StatusCode, body, err
}
