package ingest

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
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
	address string // host:port of the server
	key     string
	src     batches

	mu   sync.Mutex
	sums loaded
}

// loaded is the sum of the server's responses.
type loaded struct {
	accepted, duplicates, rejected, retries int64
	latency                                 []time.Duration // of each successful request; sorted at the end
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
func (l *loader) run(ctx context.Context, connections int) (loaded, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	errs := make([]error, connections)
	var senders sync.WaitGroup
	for i := range connections {
		senders.Go(func() {
			if errs[i] = l.send(ctx); errs[i] != nil {
				cancel()
			}
		})
	}
	senders.Wait()
	slices.Sort(l.sums.latency)
	for _, err := range errs { // the first error that isn't caused by another
		if err != nil && !errors.Is(err, context.Canceled) {
			return l.sums, err
		}
	}
	return l.sums, errors.Join(errs...)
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
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", c.address)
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
	for try := range maxTries {
		if err := c.open(ctx); err != nil {
			return err
		}
		begin := time.Now()
		status, body, err := c.post(size)
		if err != nil { // an overloaded server closes connections instead of reading their requests
			c.close()
		}
		if err != nil || status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
			sums.retries++
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-time.After(retryAfter << min(try, maxDoublings)):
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
	fmt.Fprintf(&c.request, "POST /api/events/batch HTTP/1.1\r\nHost: %s\r\nContent-Type: application/x-ndjson\r\nContent-Length: %d\r\n", c.address, size)
	if c.key != "" {
		fmt.Fprintf(&c.request, "Authorization: Bearer %s\r\n", c.key)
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

// quantile returns a quantile of the latencies.
func (s *loaded) quantile(share float64) time.Duration {
	if len(s.latency) == 0 {
		return 0
	}
	return s.latency[min(int(share*float64(len(s.latency))), len(s.latency)-1)]
}
