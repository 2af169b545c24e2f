package httpd

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/internal/sockets"
	"spoor/server/core/api"
	"spoor/server/core/tasks"
)

// headerReceived sets the limits for the body of a request. MaxRequestBodySize is 1, so that fasthttp calls
// the handler after the first byte. The handler reads the rest into its own memory, or refuses it.
func (s *Server) headerReceived(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	if length := h.ContentLength(); length > 0 || length == -1 {
		return fasthttp.RequestConfig{ReadTimeout: s.BodyTimeout, MaxRequestBodySize: 1}
	}
	return fasthttp.RequestConfig{}
}

// expect answers Expect: 100-continue, so that a client does not send a body that is too large.
func (s *Server) expect(ctx *fasthttp.RequestCtx) int {
	if ctx.Request.Header.ContentLength() > s.MaxBodyBytes {
		return fasthttp.StatusRequestEntityTooLarge
	}
	return fasthttp.StatusContinue
}

// protocolError responds to what fasthttp cannot read as a request.
func (s *Server) protocolError(ctx *fasthttp.RequestCtx, err error) {
	var tooSmall *fasthttp.ErrSmallBuffer
	var netErr net.Error
	f := api.Fail(fasthttp.StatusBadRequest, "bad_request", "this is not a valid HTTP/1.1 request")
	switch {
	case errors.As(err, &tooSmall):
		f = api.Fail(fasthttp.StatusRequestHeaderFieldsTooLarge, "headers_too_large",
			"the request line and headers exceed %d bytes", maxHeaderBytes)
	case errors.As(err, &netErr) && netErr.Timeout():
		f = api.Fail(fasthttp.StatusRequestTimeout, "slow_request", "the request did not arrive in time")
	}
	s.metrics.badRequests.Inc()
	ctx.Response.Reset()
	s.respondFailure(ctx, f.Final())
}

// checkFraming refuses requests whose end two HTTP implementations could see in different places, which
// would allow request smuggling: Content-Length together with Transfer-Encoding, a Transfer-Encoding other
// than chunked, and folded headers. fasthttp refuses the rest, such as repeated lengths.
func checkFraming(h *fasthttp.RequestHeader) *api.Failure {
	if version := string(h.Protocol()); version != "HTTP/1.1" && version != "HTTP/1.0" {
		return api.Fail(fasthttp.StatusHTTPVersionNotSupported, "bad_version",
			"unsupported protocol version; use HTTP/1.1").Final()
	}
	hasLength := false
	hasEncoding := false
	rest := h.RawHeaders()
	for len(rest) > 0 {
		if rest[0] == ' ' || rest[0] == '\t' {
			return badFraming("a header must not continue on the next line")
		}
		var line []byte
		line, rest, _ = bytes.Cut(rest, []byte{'\n'})
		hasLength = hasLength || hasHeaderName(line, "content-length")
		hasEncoding = hasEncoding || hasHeaderName(line, "transfer-encoding")
	}
	switch {
	case hasLength && hasEncoding:
		return badFraming("a request must not have both Content-Length and Transfer-Encoding")
	case hasEncoding && h.ContentLength() != -1:
		return badFraming("Transfer-Encoding must be chunked")
	}
	if expect := h.Peek("Expect"); len(expect) > 0 && !bytes.EqualFold(expect, []byte("100-continue")) {
		return api.Fail(fasthttp.StatusExpectationFailed, "bad_expectation",
			"unsupported Expect header; only 100-continue is supported").Final()
	}
	return nil
}

func badFraming(message string) *api.Failure {
	return api.Fail(fasthttp.StatusBadRequest, "bad_request", "%s", message).Final()
}

// hasHeaderName reports whether a header line has a name, which is given in lower case.
func hasHeaderName(line []byte, name string) bool {
	if len(line) <= len(name) || line[len(name)] != ':' || line[0]|0x20 != name[0] {
		return false
	}
	return bytes.EqualFold(line[:len(name)], []byte(name))
}

const (
	// connSlack is how many connections beyond Options.MaxConns fasthttp accepts: it counts closed ones a
	// little longer.
	connSlack = 256
	// maxRefusing is how many refused connections get time to read the response at once.
	maxRefusing = 64
	// refuseTimeout is how long a refused client may take to read, and refuseTLSTimeout with the handshake before.
	refuseTimeout    = 250 * time.Millisecond
	refuseTLSTimeout = time.Second
	// presenceInterval is how often WhilePresent looks at the connection.
	presenceInterval = 20 * time.Millisecond
	// tlsHandshake is the first byte of a TLS connection, and of no HTTP request.
	tlsHandshake = 0x16
)

// limitedListener refuses connections beyond Options.MaxConns.
type limitedListener struct {
	net.Listener
	s *Server
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if int(l.s.http.GetOpenConnectionsCount()) >= l.s.MaxConns {
			l.s.refuseConn(conn)
			continue
		}
		if l.s.TLS != nil {
			return l.s.newSecureConn(conn), nil
		}
		if tcp, ok := conn.(*net.TCPConn); ok {
			conn = &plainConn{TCPConn: tcp}
		}
		return conn, nil
	}
}

// plainConn responds to a client that starts with TLS. Otherwise the server would wait for the end of a
// request that never comes.
type plainConn struct {
	*net.TCPConn
	started        bool
	reading, wrote deadline
}

func (c *plainConn) Read(p []byte) (n int, err error) {
	for again := true; again; {
		n, err = c.TCPConn.Read(p)
		again = n == 0 && c.reading.isEarly(err, c.TCPConn.SetReadDeadline)
	}
	if c.started || n == 0 {
		return n, err
	}
	c.started = true
	if p[0] != tlsHandshake {
		return n, err
	}
	writeRawError(c.TCPConn, "400 Bad Request", "", "bad_request",
		"this port does not support TLS; use http:// in the URL")
	return 0, io.EOF
}

func (c *plainConn) Write(p []byte) (n int, err error) {
	for again := true; again; {
		var some int
		some, err = c.TCPConn.Write(p[n:])
		n += some
		again = c.wrote.isEarly(err, c.TCPConn.SetWriteDeadline)
	}
	return n, err
}

// ReadFrom hides that of the TCP connection, which would end at its early deadline.
func (c *plainConn) ReadFrom(r io.Reader) (int64, error) {
	return io.Copy(struct{ io.Writer }{c}, r)
}

// SetReadDeadline implements net.Conn.
func (c *plainConn) SetReadDeadline(t time.Time) error {
	return c.reading.set(t, c.TCPConn.SetReadDeadline)
}

// SetWriteDeadline implements net.Conn.
func (c *plainConn) SetWriteDeadline(t time.Time) error {
	return c.wrote.set(t, c.TCPConn.SetWriteDeadline)
}

// SetDeadline implements net.Conn.
func (c *plainConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

// deadline is that of a connection. Each request sets several later ones, which takes longer than to decode an event. So the
// connection keeps an earlier deadline until that is reached.
type deadline struct {
	mu     sync.Mutex
	wanted time.Time // zero for none
	actual time.Time // of the connection; never after wanted
}

// set changes the wanted deadline. change sets that of the connection.
func (d *deadline) set(t time.Time, change func(time.Time) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wanted = t
	if !d.actual.IsZero() && (t.IsZero() || !t.Before(d.actual)) {
		return nil
	}
	d.actual = t
	return change(t)
}

// isEarly reports whether an operation failed before the wanted deadline, and can be done again.
func (d *deadline) isEarly(err error, change func(time.Time) error) bool {
	if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.wanted.Equal(d.actual) || !d.wanted.IsZero() && !time.Now().Before(d.wanted) {
		return false
	}
	d.actual = d.wanted
	return change(d.wanted) == nil
}

// writeRawError writes a response without fasthttp. headers is empty or ends with a line break.
func writeRawError(conn net.Conn, status, headers, code, message string) {
	body := AppendError(nil, code, message)
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 %s\r\nContent-Type: %s\r\nContent-Length: %d\r\n%sConnection: close\r\n\r\n%s",
		status, JSONType, len(body), headers, body)
}

// refuseConn tells a client that there are too many connections. Clients read a response only after they
// have sent the request, so this waits for the start of it.
func (s *Server) refuseConn(conn net.Conn) {
	s.metrics.connsRefused.Inc()
	_ = conn.SetDeadline(time.Now().Add(refuseTimeout))
	select {
	case s.refusing <- struct{}{}:
	default:
		if s.TLS == nil { // a handshake would hold up other clients
			writeTooManyConnections(conn)
		}
		_ = conn.Close()
		return
	}
	if s.TLS != nil {
		_ = conn.SetDeadline(time.Now().Add(refuseTLSTimeout))
		conn = tls.Server(conn, s.TLS)
	}
	s.background.Go(func() {
		defer func() { <-s.refusing }()
		defer conn.Close()
		if _, err := conn.Read(make([]byte, maxHeaderBytes)); err != nil {
			return
		}
		writeTooManyConnections(conn)
		if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
			// If the connection is closed with unread data, the system discards the response.
			_, _ = io.Copy(io.Discard, io.LimitReader(conn, maxDrained))
		}
	})
}

func writeTooManyConnections(conn net.Conn) {
	writeRawError(conn, "503 Service Unavailable", "Retry-After: 1\r\n", "too_many_connections",
		"the server has reached its connection limit; nothing was stored, try again")
}

// WhilePresent returns a context for work that only serves the client of ctx. It ends when the client
// closes the connection, or half of it; when it loses its rights; after timeout; or when Shutdown stops waiting.
// The caller must call stop before the handler returns.
func (s *Server) WhilePresent(ctx *fasthttp.RequestCtx, timeout time.Duration) (work context.Context, stop func()) {
	limited, release := context.WithTimeout(s.ctx, timeout)
	work, unwatch := s.WhileAllowed(limited, s.stillAllowed(ctx))
	cancel := func() {
		unwatch()
		release()
	}
	conn := ctx.Conn()
	if sockets.Check(conn) == sockets.Unknown {
		return work, cancel
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for tasks.Sleep(work, presenceInterval) {
			if sockets.Check(conn) == sockets.Closed {
				cancel()
			}
		}
	}()
	return work, func() {
		cancel()
		<-done
	}
}
