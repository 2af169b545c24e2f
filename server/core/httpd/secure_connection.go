package httpd

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"

	"spoor/server/core/https"
)

// secureConn is a connection with TLS. A client that speaks plain HTTP gets a response that says so.
type secureConn struct {
	*tls.Conn
	raw *startConn
	s   *Server
}

func (s *Server) newSecureConn(conn net.Conn) *secureConn {
	raw := &startConn{Conn: conn}
	return &secureConn{tls.Server(raw, s.TLS), raw, s}
}

// NetConn returns the connection below TLS.
func (c *secureConn) NetConn() net.Conn { return c.raw.Conn }

// SetWriteBuffer limits what the system keeps for a slow client.
func (c *secureConn) SetWriteBuffer(bytes int) error {
	if tcp, ok := c.raw.Conn.(*net.TCPConn); ok {
		return tcp.SetWriteBuffer(bytes)
	}
	return nil
}

// Handshake is called by fasthttp before it reads a request, outside of the loop that accepts connections, and with
// a deadline of Options.HeaderTimeout.
func (c *secureConn) Handshake() error {
	// Shutdown would wait for a client that never completes it.
	defer context.AfterFunc(c.s.accepting, func() { _ = c.raw.Close() })()
	err := c.Conn.Handshake()
	if err == nil {
		return nil
	}
	c.s.metrics.failedHandshakes.Inc()
	if c.raw.plain != nil {
		answerPlain(c.raw.Conn, c.raw.plain)
	}
	_ = c.raw.Close() // fasthttp would go on to read a request
	return err
}

// startConn keeps what a client sends first, if that is not TLS.
type startConn struct {
	net.Conn
	started bool
	plain   []byte
}

func (c *startConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if !c.started && n > 0 {
		c.started = true
		if p[0] != tlsHandshake {
			c.plain = bytes.Clone(p[:n])
		}
	}
	return n, err
}

// answerPlain responds to a request without TLS, of which start is already read.
func answerPlain(conn net.Conn, start []byte) {
	in := io.LimitReader(io.MultiReader(bytes.NewReader(start), conn), maxHeaderBytes)
	request, err := http.ReadRequest(bufio.NewReader(in))
	if err != nil {
		return // it is not HTTP either
	}
	if https.AnswerPlain(request, request.Host).Write(conn) != nil {
		return
	}
	if half, ok := conn.(*net.TCPConn); ok && half.CloseWrite() == nil {
		// If the connection is closed with unread data, the system discards the response.
		_, _ = io.Copy(io.Discard, io.LimitReader(conn, maxDrained))
	}
}
