package httpd

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/internal/sockets"
	"spoor/server/core/api"
)

const (
	// heartbeat keeps proxies from closing a quiet stream, and finds clients that have gone.
	heartbeat = 15 * time.Second
	// maxListening is when a stream ends, so that a proxy checks the client again. Clients come back by
	// themselves and miss nothing.
	maxListening = 15 * time.Minute
	// listenerTimeout is how long a client may take for a page of events; it keeps the page in memory.
	listenerTimeout = 10 * time.Second
	// listenerBuffer is what the system keeps for a slow client, in bytes.
	listenerBuffer = 64 << 10
)

const liveHeader = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\nCache-Control: no-store\r\n" +
	"X-Accel-Buffering: no\r\nX-Content-Type-Options: nosniff\r\nConnection: close\r\n"

// streamHeader returns the header of a stream. Pages of the websites that allowOrigin has named may read it.
func streamHeader(ctx *fasthttp.RequestCtx) string {
	header := liveHeader
	for _, name := range []string{fasthttp.HeaderAccessControlAllowOrigin, fasthttp.HeaderAccessControlAllowCredentials} {
		if value := ctx.Response.Header.Peek(name); len(value) > 0 {
			header += name + ": " + string(value) + "\r\n"
		}
	}
	return header + "\r\n"
}

// Subscription is what a client listens to.
type Subscription interface {
	// Next returns texts to send, which must not be changed. changed is closed when there may be more; nil if there are
	// more now.
	Next(ctx context.Context) (texts [][]byte, changed <-chan struct{}, err error)
	// Beat returns what to send first, and when there is nothing else for a while.
	Beat() []byte
	Close()
}

// Listen streams what a client subscribes to.
//
// The connection leaves fasthttp, so that a waiting client costs one goroutine and no buffers.
func (s *Server) Listen(ctx *fasthttp.RequestCtx, subscribe func() (Subscription, error)) error {
	listening, done := s.listeners.add(s.accepting, s.MaxConns)
	if done == nil {
		return api.Fail(fasthttp.StatusServiceUnavailable, "too_many_connections",
			"too many clients listen to events; try again, or ask another node")
	}
	subscribed, err := subscribe()
	if err != nil {
		done()
		return err
	}
	listening, unwatch := s.WhileAllowed(listening, s.stillAllowed(ctx))
	end := func() {
		unwatch()
		subscribed.Close()
		done()
	}
	header := streamHeader(ctx)
	// fasthttp does not call the handler if the connection breaks before.
	stop := context.AfterFunc(listening, end)
	ctx.HijackSetNoResponse(true)
	ctx.Hijack(func(conn net.Conn) {
		if inner, ok := conn.(interface{ UnsafeConn() net.Conn }); ok {
			conn = inner.UnsafeConn()
		}
		if !stop() {
			_ = conn.Close()
			return
		}
		go func() { // without the request, whose memory fasthttp uses again
			defer end()
			defer conn.Close()
			_ = s.stream(listening, conn, header, subscribed)
		}()
	})
	return nil
}

// stream writes to a client until it leaves or ctx ends.
func (s *Server) stream(ctx context.Context, conn net.Conn, header string, subscribed Subscription) error {
	if tcp, ok := conn.(interface{ SetWriteBuffer(int) error }); ok {
		_ = tcp.SetWriteBuffer(listenerBuffer)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetWriteDeadline(time.Now()) })()
	write := func(text []byte) error {
		if err := conn.SetWriteDeadline(time.Now().Add(listenerTimeout)); err != nil {
			return err
		}
		if ctx.Err() != nil { // the deadline for it was just replaced
			return ctx.Err()
		}
		_, err := conn.Write(text)
		return err
	}
	if err := write(fmt.Appendf(nil, "%sretry: 1000\n%s", header, subscribed.Beat())); err != nil {
		return err
	}
	beat := time.NewTimer(heartbeat)
	defer beat.Stop()
	for {
		texts, changed, err := subscribed.Next(ctx)
		if err != nil {
			return err
		}
		for _, text := range texts {
			if err := write(text); err != nil {
				return err
			}
		}
		if changed == nil {
			continue
		}
		select {
		case <-changed:
		case <-beat.C:
			if sockets.Check(conn) == sockets.Closed {
				return nil
			}
			if err := write(subscribed.Beat()); err != nil {
				return err
			}
			beat.Reset(heartbeat)
		case <-ctx.Done():
			return nil
		}
	}
}

// listeners counts the clients of live events.
type listeners struct {
	mu      sync.Mutex // keeps clients from being added while Shutdown begins to wait
	count   atomic.Int64
	running sync.WaitGroup
}

// add returns the context of a new client, which ends with accepting and after maxListening. The caller calls done, unless that is
// nil because there are limit clients, or because the server shuts down.
func (l *listeners) add(accepting context.Context, limit int) (listening context.Context, done func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if accepting.Err() != nil || l.count.Load() >= int64(limit) {
		return nil, nil
	}
	l.count.Add(1)
	l.running.Add(1)
	listening, cancel := context.WithTimeout(accepting, maxListening)
	return listening, func() {
		cancel()
		l.count.Add(-1)
		l.running.Done()
	}
}

// wait returns when all streams have ended. Call it after the context of add has.
func (l *listeners) wait() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.running.Wait()
}
