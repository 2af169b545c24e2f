package feed

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"spoor/engine/query"
	"spoor/server/core/tasks"
)

const (
	// MaxFilters is how many different filters clients can have at once. All clients with the same filter share one
	// reader.
	MaxFilters = 64

	readPause = 100 * time.Millisecond
	// busyShare bounds the work for one filter: reading takes at most a fifth of the time of one CPU.
	busyShare = 5
	pageSize  = 1000 // events
	// maxLag is how far a stream may be behind before it skips to the latest events.
	maxLag = 5 * time.Second
	// keptBytes is how much of a stream is kept for clients that are slower than others.
	keptBytes = 4 << 20
	// idleTime is how long a stream without clients goes on, for those that come back.
	idleTime = 10 * time.Second
)

// ErrTooManyFilters is returned by Subscribe.
var ErrTooManyFilters = errors.New("clients have too many different filters for live events")

// Hub streams new events to clients.
type Hub struct {
	store  Store
	ctx    context.Context
	now    func() time.Time
	report func(error) // a stream could not be read

	mu      sync.Mutex
	streams map[string]*stream // by filter
	running sync.WaitGroup

	resuming chan struct{} // held by clients that read what they have missed
}

// NewHub returns a hub that works until ctx ends. It calls report with errors of reading.
func NewHub(ctx context.Context, store Store, now func() time.Time, report func(error)) *Hub {
	return &Hub{store: store, ctx: ctx, now: now, report: report, streams: map[string]*stream{}, resuming: make(chan struct{}, maxResuming)}
}

// Wait returns when all streams have ended.
func (h *Hub) Wait() { h.running.Wait() }

// stream reads the events of one filter for all clients that want them.
type stream struct {
	reader  Reader
	clients int // guarded by Hub.mu

	mu       sync.Mutex
	position query.Position // of the reader
	chunks   []*chunk       // the latest, oldest first
	bytes    int            // in chunks
	dropped  int64          // receivedAt of the last event of earlier chunks
	total    int64          // events so far
	skipped  bool           // events after the last chunk
	changed  chan struct{}  // closed with the next chunk
}

// Subscribe returns a subscription to the events after a position; nil for those from now on. The caller closes it.
func (h *Hub) Subscribe(f Filter, after *query.Position) (*Subscription, error) {
	key, err := json.Marshal(f)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.streams[string(key)]
	if s == nil {
		if len(h.streams) >= MaxFilters {
			return nil, ErrTooManyFilters
		}
		s = &stream{changed: make(chan struct{})}
		if s.reader, err = h.store.OpenFeed(f); err != nil {
			return nil, err
		}
		if s.position, err = h.store.LatestPosition(); err != nil {
			return nil, err
		}
		h.streams[string(key)] = s
		h.running.Go(func() { h.run(string(key), s) })
	}
	s.clients++
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := &Subscription{hub: h, stream: s, position: s.position, counted: s.total}
	if after != nil && after.Received < s.position.Received {
		sub.position = *after
		sub.resumes = true
	}
	return sub, nil
}

// run reads a stream until it has had no clients for a while.
func (h *Hub) run(key string, s *stream) {
	idle := time.Now()
	for pause := readPause; tasks.Sleep(h.ctx, pause); {
		h.mu.Lock()
		if s.clients > 0 {
			idle = time.Now()
		}
		if time.Since(idle) > idleTime {
			delete(h.streams, key)
			h.mu.Unlock()
			return
		}
		h.mu.Unlock()
		began := time.Now()
		if err := h.advance(s); err != nil && h.ctx.Err() == nil {
			h.report(err)
		}
		pause = max(readPause, (busyShare-1)*time.Since(began))
	}
}

// advance reads the next page of a stream.
func (h *Hub) advance(s *stream) (err error) {
	defer func() {
		if p := recover(); p != nil { // one bad stream does not end the server
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	page, err := s.reader.Read(h.ctx, s.position, pageSize)
	if err != nil {
		return err
	}
	next := page.Next
	isLate := page.More && h.now().Sub(time.UnixMicro(next.Received)) > maxLag
	if isLate {
		if next, err = h.store.LatestPosition(); err != nil {
			return err
		}
	}
	var c *chunk
	if len(page.Events) > 0 {
		c = newChunk(page, s.position, s.skipped)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.position = next
	if c == nil {
		return nil
	}
	s.skipped = isLate
	c.before = s.total
	s.total += int64(len(c.events))
	s.chunks = append(s.chunks, c)
	s.bytes += len(c.text)
	for s.bytes > keptBytes && len(s.chunks) > 1 {
		s.bytes -= len(s.chunks[0].text)
		s.dropped = s.chunks[0].end.Received
		s.chunks[0] = nil
		s.chunks = s.chunks[1:]
	}
	close(s.changed)
	s.changed = make(chan struct{})
	return nil
}
