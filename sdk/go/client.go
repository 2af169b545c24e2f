package spoor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"spoor/sdk/go/internal/spool"
)

// Version is the version of this package. Events contain it in context.library.
const Version = "0.1.0"

// Client queues events and sends them. It is safe for concurrent use. Call Close to send the last
// events.
type Client struct {
	opts     Options
	static   map[string]any // Options.Context as JSON
	counters counters
	queue    *queue
	found    uint64 // events found in the spool
	http     *http.Client

	hurry  chan struct{}
	stop   context.CancelFunc // stops the sender immediately
	ended  chan struct{}      // the sender has stopped
	ending sync.Once
	result error // result of Close

	exposures exposures
	awaited   awaited
}

// New returns a client. It doesn't wait for a connection. With a spool, it first sends the events
// that an earlier client left there.
func New(options Options) (*Client, error) {
	o, err := options.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("spoor client: %w", err)
	}
	c := &Client{
		opts: o, static: make(map[string]any, len(o.Context)), hurry: make(chan struct{}),
		ended: make(chan struct{}), http: o.httpClient(),
	}
	for name, value := range o.Context {
		text, err := appendValue(nil, value, 2)
		if err != nil {
			return nil, fmt.Errorf("spoor client: Context %q: %w", name, err)
		}
		c.static[name] = encoded(text)
	}
	c.queue = newQueue(&c.opts, &c.counters)
	if o.SpoolDir == "" {
		c.queue.store = newMemory(o.QueueEvents, o.QueueBytes)
	} else {
		s, err := spool.Open(spool.Options{
			Dir: o.SpoolDir, MaxBytes: o.SpoolBytes, MaxLine: maxEventBytes, Sync: o.SpoolSync, Changed: c.queue.onDisk,
			Log: o.Logger,
		})
		if err != nil {
			return nil, fmt.Errorf("spoor client: %w", err)
		}
		c.queue.store, c.found = files{s}, uint64(s.Found())
		c.queue.pushed = int64(c.found)
	}
	ctx, stop := context.WithCancel(context.Background())
	c.stop = stop
	sender := &sender{
		refused: c.awaited.refuse, opts: &c.opts, queue: c.queue, counts: &c.counters, http: c.http, log: o.Logger,
		hurry: c.hurry, random: rand.Float64,
	}
	go func() {
		defer close(c.ended)
		sender.run(ctx)
	}()
	return c, nil
}

// buffers are used to encode events.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// maxKeptBuffer is the largest buffer that is reused.
const maxKeptBuffer = 64 << 10

// Enqueue queues an event. With a spool, the event is in a file when Enqueue returns nil. An error
// wraps ErrInvalid, ErrFull, ErrClosed, ErrSpool or ErrNotDurable. Enqueue waits for at most
// Options.MaxBlock, and never for the network unless Options.Synchronous is set. ctx provides the
// context added with WithContext and can end the wait; a ctx that is already done doesn't prevent
// queueing.
func (c *Client) Enqueue(ctx context.Context, e Event) error {
	now := time.Now()
	if e.ID == "" {
		e.ID = newID(now)
	}
	if e.Timestamp.IsZero() {
		e.Timestamp = now
	}
	around, static := contextOf(ctx), c.static
	if c.opts.BeforeSend != nil {
		merged := maps.Clone(c.opts.Context)
		maps.Copy(merged, around)
		maps.Copy(merged, e.Context)
		e.Context = merged
		around = nil
		static = nil
		if ok, err := c.hook(&e); err != nil || !ok {
			c.counters.droppedByHook.Add(1)
			return err
		}
	}
	if e.isEmpty() {
		return nil
	}
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	err := e.check()
	if err == nil {
		*buf, err = e.append((*buf)[:0], e.Context, around, static)
	}
	if err == nil && c.opts.SpoolDir == "" && int64(len(*buf)) > c.opts.QueueBytes {
		err = invalid("event %.256q has %d bytes as JSON, more than QueueBytes", e.Name, len(*buf))
	}
	if err != nil {
		c.counters.invalid.Add(1)
		return err
	}
	data := *buf
	if c.opts.SpoolDir == "" { // a spool copies it
		data = append(make([]byte, 0, len(data)), data...)
	}
	if cap(*buf) > maxKeptBuffer {
		*buf = nil
	}
	var answer *awaitedEvent
	if c.opts.Synchronous {
		answer = c.awaited.add(e.ID)
		defer c.awaited.remove(e.ID)
	}
	if err = c.queue.put(ctx, data); err == nil || errors.Is(err, ErrNotDurable) {
		c.counters.enqueued.Add(1)
	}
	if err == nil && answer != nil {
		err = c.await(ctx, now, answer)
	}
	return err
}

// ErrUnanswered means that the event is queued and will be retried, but the server hasn't confirmed
// it within MaxBlock or the deadline of ctx. It occurs only with Options.Synchronous.
var ErrUnanswered = errors.New("the event is queued, but the server has not confirmed it yet")

// RefusedError means that the server permanently rejected the event. It occurs only with
// Options.Synchronous.
type RefusedError struct{ Dead }

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the server rejected event %s: %s: %s", e.EventID, e.Code, e.Message)
}

// await waits for the server's response to an event.
func (c *Client) await(ctx context.Context, since time.Time, event *awaitedEvent) error {
	ctx, cancel := context.WithDeadline(ctx, since.Add(c.opts.MaxBlock))
	defer cancel()
	if err := c.queue.flush(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrUnanswered, err)
	}
	c.awaited.mu.Lock()
	defer c.awaited.mu.Unlock()
	if event.refused != nil {
		return event.refused
	}
	return nil
}

// awaited contains the events that calls are waiting for, by id.
type awaited struct {
	mu     sync.Mutex
	events map[string]*awaitedEvent
}

type awaitedEvent struct {
	calls   int
	refused *RefusedError // nil if it was stored
}

func (a *awaited) add(id string) *awaitedEvent {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.events == nil {
		a.events = map[string]*awaitedEvent{}
	}
	if a.events[id] == nil {
		a.events[id] = &awaitedEvent{}
	}
	a.events[id].calls++
	return a.events[id]
}

func (a *awaited) remove(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.events[id].calls--; a.events[id].calls == 0 {
		delete(a.events, id)
	}
}

func (a *awaited) refuse(d Dead) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if e := a.events[d.EventID]; e != nil {
		e.refused = &RefusedError{d}
	}
}

// hook calls BeforeSend. If it panics, the event is dropped, since it may contain what the hook
// should have removed.
func (c *Client) hook(e *Event) (ok bool, err error) {
	defer func() {
		if p := recover(); p != nil {
			ok, err = false, fmt.Errorf("BeforeSend panicked; the event was dropped: %v", p)
			c.opts.Logger.Error("BeforeSend panicked; the event was dropped", "event", e.Name, "panic", fmt.Sprint(p))
		}
	}()
	return c.opts.BeforeSend(e), nil
}

// Flush waits until all events queued so far are stored, rejected or dropped, or until ctx is done.
func (c *Client) Flush(ctx context.Context) error { return c.queue.flush(ctx) }

// UnsentError means that the client was closed before all events were sent. It wraps the error of
// the context.
type UnsentError struct {
	Events  int64
	Spooled bool // true: the events are in the spool, and the next client sends them; false: they are lost
	Cause   error
}

func (e *UnsentError) Error() string {
	where := "and were lost"
	if e.Spooled {
		where = "and remain in the spool"
	}
	return fmt.Sprintf("%d events were not sent before the client was closed (%v) %s", e.Events, e.Cause, where)
}

// Unwrap returns the error of the context.
func (e *UnsentError) Unwrap() error { return e.Cause }

// Close sends the queued events and stops the client. If ctx is done first, it returns an
// *UnsentError. Further calls return the same result.
func (c *Client) Close(ctx context.Context) error {
	c.ending.Do(func() { c.result = c.close(ctx) })
	return c.result
}

func (c *Client) close(ctx context.Context) error {
	c.queue.close()
	close(c.hurry)
	var cause error
	select {
	case <-c.ended:
	case <-ctx.Done():
		cause = ctx.Err()
		c.stop()
		<-c.ended
	}
	c.stop()
	left, _ := c.queue.size()
	err := c.queue.store.close()
	if c.opts.HTTPClient == nil {
		c.http.CloseIdleConnections()
	}
	if left > 0 {
		err = errors.Join(&UnsentError{Events: left, Spooled: c.opts.SpoolDir != "", Cause: cause}, err)
	}
	return err
}
