package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/valyala/fasthttp"
)

const (
	// MaxBodyBytes is the maximum size of a response body. Larger data is requested in pieces.
	MaxBodyBytes = 17 << 20
	// MaxRequestBytes is the maximum size of a request body for Handle. MaxCalls of them can be in
	// memory.
	MaxRequestBytes = 64 << 10
	// maxHeaderBytes is the maximum size of request line and headers. It allows for a forwarded
	// client request.
	maxHeaderBytes = 20 << 10
	// maxCallsOfNode is the maximum number of concurrent calls to a node; others wait.
	maxCallsOfNode = 256
	// MaxCalls is the maximum number of concurrent calls from other nodes.
	MaxCalls = 512
	// maxClients is the maximum number of nodes with open clients.
	maxClients = 64

	// idleTimeout is longer on the serving side, so that the dialing side closes idle connections.
	idleTimeout       = 60 * time.Second
	serveIdleTimeout  = 2 * idleTimeout
	serveReadTimeout  = 30 * time.Second
	serveWriteTimeout = 30 * time.Second
	// DefaultCallTimeout is used if the context has no deadline.
	DefaultCallTimeout = 30 * time.Second
)

// errStale is returned by an idle connection that the other side has closed.
var errStale = errors.New("the connection was closed")

// Handle registers the handler of a path. The body is in ctx.PostBody(), at most MaxRequestBytes.
// The handler must not keep ctx.
func (p *Transport) Handle(path string, h fasthttp.RequestHandler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[path] = h
}

// HandleRest registers the handler of all other paths. Their bodies are streams of any length, in
// ctx.RequestBodyStream().
func (p *Transport) HandleRest(h fasthttp.RequestHandler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fallback = h
}

// Caller returns the id of the calling node, which its hello and its certificate confirm.
func Caller(ctx *fasthttp.RequestCtx) string {
	if c, ok := ctx.Conn().(*tracked); ok {
		return c.node
	}
	return ""
}

func (p *Transport) newServer() *fasthttp.Server {
	return &fasthttp.Server{
		Handler:                      p.serve,
		Logger:                       discard{},
		Concurrency:                  MaxCalls,
		ReadBufferSize:               maxHeaderBytes,
		ReadTimeout:                  serveReadTimeout,
		WriteTimeout:                 serveWriteTimeout,
		IdleTimeout:                  serveIdleTimeout,
		MaxRequestBodySize:           MaxBodyBytes,
		StreamRequestBody:            true,
		HeaderReceived:               headerReceived,
		DisablePreParseMultipartForm: true,
		NoDefaultServerHeader:        true,
		NoDefaultDate:                true,
		NoDefaultContentType:         true,
		CloseOnShutdown:              true,
	}
}

// headerReceived lets handlers start before the body has arrived, so that they can reserve memory
// as it comes.
func headerReceived(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	if length := h.ContentLength(); length > 0 || length == -1 {
		return fasthttp.RequestConfig{ReadTimeout: serveReadTimeout, MaxRequestBodySize: 1}
	}
	return fasthttp.RequestConfig{}
}

type discard struct{}

func (discard) Printf(string, ...any) {}

func (p *Transport) serve(ctx *fasthttp.RequestCtx) {
	p.mu.Lock()
	h, rest := p.handlers[string(ctx.URI().PathOriginal())], p.fallback
	p.mu.Unlock()
	if h == nil {
		h = rest
	} else if err := readBody(ctx); err != nil {
		ctx.Error(err.Error(), fasthttp.StatusBadRequest)
		ctx.SetConnectionClose()
		return
	}
	if h == nil {
		ctx.Error("unknown path "+string(ctx.Path())+" yet", fasthttp.StatusServiceUnavailable)
		return
	}
	h(ctx)
}

// readBody reads the whole body into ctx.PostBody().
func readBody(ctx *fasthttp.RequestCtx) error {
	stream := ctx.RequestBodyStream()
	if stream == nil {
		return nil
	}
	b, err := io.ReadAll(io.LimitReader(stream, MaxRequestBytes+1))
	switch {
	case err != nil:
		return fmt.Errorf("read body: %w", err)
	case len(b) > MaxRequestBytes:
		return fmt.Errorf("the body is larger than %d bytes", MaxRequestBytes)
	}
	ctx.Request.SetBodyRaw(b)
	return nil
}

// Call sends a request to the node at an address and reads the response, whatever its status. The
// request's URI needs no host; its Host header is sent unchanged. A call is not repeated: after an
// error that wraps ErrNotReached the node has received nothing; after any other error that is
// unknown.
func (p *Transport) Call(ctx context.Context, node, address string, req *fasthttp.Request,
	resp *fasthttp.Response,
) error {
	c, err := p.client(target{node, address})
	if err != nil {
		return err
	}
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(DefaultCallTimeout)
	}
	err = ctx.Err()
	if err == nil {
		err = c.DoDeadline(req, resp, deadline)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNotReached):
		return fmt.Errorf("call %s: %w", node, err)
	case errors.Is(err, errStale), errors.Is(err, fasthttp.ErrNoFreeConns), ctx.Err() != nil && err == ctx.Err():
		return fmt.Errorf("call %s: %w: %w", node, ErrNotReached, err)
	}
	return fmt.Errorf("call %s: %w", node, err)
}

// client returns the HTTP client for a node.
func (p *Transport) client(to target) (*fasthttp.HostClient, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, fmt.Errorf("call %s: %w: this node is shutting down", to.node, ErrNotReached)
	}
	if c := p.clients[to]; c != nil {
		return c, nil
	}
	if len(p.clients) >= maxClients { // drop clients of removed nodes; their connections time out
		for old, c := range p.clients {
			c.CloseIdleConnections()
			delete(p.clients, old)
			break
		}
	}
	c := &fasthttp.HostClient{
		Addr: to.address,
		DialTimeout: func(_ string, timeout time.Duration) (net.Conn, error) {
			ctx := p.ctx
			if timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, timeout)
				defer cancel()
			}
			return p.dial(ctx, to, purposeCall)
		},
		MaxConns:                      maxCallsOfNode,
		MaxConnWaitTimeout:            DefaultCallTimeout,
		MaxIdleConnDuration:           idleTimeout,
		ReadBufferSize:                maxHeaderBytes,
		MaxResponseBodySize:           MaxBodyBytes,
		NoDefaultUserAgentHeader:      true,
		DisableHeaderNamesNormalizing: true,
		DisablePathNormalizing:        true,
		MaxIdemponentCallAttempts:     maxCallsOfNode + 1, // try each stale connection once
		RetryIfErr: func(_ *fasthttp.Request, _ int, err error) (resetTimeout, retry bool) {
			return false, errors.Is(err, errStale)
		},
	}
	p.clients[to] = c
	return c, nil
}
