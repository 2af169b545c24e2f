package httpd

import (
	"cmp"
	"context"
	"io"
	"net"
	"time"

	"github.com/valyala/fasthttp"
)

// maxDownloadTime bounds the work for one streamed response.
const maxDownloadTime = 24 * time.Hour

// Download is StreamBody for one of a limited number of exports.
func (s *Server) Download(ctx *fasthttp.RequestCtx, contentType string, write func(work context.Context, w io.Writer) error) error {
	done, err := s.Admission.StartExport()
	if err != nil {
		return err
	}
	return s.StreamBody(ctx, contentType, func(work context.Context, w io.Writer) error {
		defer done()
		return write(work, w)
	})
}

// StreamBody responds with what write writes. An error before the first piece is returned, to become the response. A later one
// cuts the response off. write goes on after the handler has returned, so it must not use ctx; work ends as in WhilePresent.
func (s *Server) StreamBody(ctx *fasthttp.RequestCtx, contentType string, write func(work context.Context, w io.Writer) error) error {
	work, stop := s.WhilePresent(ctx, maxDownloadTime)
	d := &download{conn: ctx.Conn(), timeout: s.WriteTimeout, started: make(chan struct{}), flushed: time.Now()}
	d.out, d.in = io.Pipe()
	s.Go(func() {
		defer stop()
		defer context.AfterFunc(work, func() { _ = d.in.CloseWithError(context.Cause(work)) })() // also if write waits for the client
		d.end(write(work, d))
	})
	<-d.started
	if d.failure != nil {
		return d.failure
	}
	ctx.Response.Header.SetContentType(contentType)
	ctx.Response.Header.Set(fasthttp.HeaderXContentTypeOptions, "nosniff")
	ctx.Response.SetBodyStream(d, -1)
	return nil
}

// A piece of a download is sent when it has flushBytes, or with the first write after flushAge.
const (
	flushBytes = 32 << 10
	flushAge   = 100 * time.Millisecond
)

// download is the body of a response. One goroutine writes, the connection reads, and at most one piece is buffered.
type download struct {
	conn    net.Conn
	timeout time.Duration // for the client to read a piece
	out     *io.PipeReader
	in      *io.PipeWriter

	piece      []byte
	flushed    time.Time
	hasStarted bool
	started    chan struct{} // closed when there is something to send, or at the end
	failure    error         // before anything was sent; read it after started
}

func (d *download) Read(p []byte) (int, error) {
	n, err := d.out.Read(p)
	return n, cmp.Or(err, d.conn.SetWriteDeadline(time.Now().Add(d.timeout)))
}

// Close is called after the response was sent, or the client has left.
func (d *download) Close() error { return d.out.Close() }

func (d *download) Write(p []byte) (int, error) {
	d.piece = append(d.piece, p...)
	if len(d.piece) < flushBytes && time.Since(d.flushed) < flushAge {
		return len(p), nil
	}
	return len(p), d.flush()
}

func (d *download) flush() error {
	if !d.hasStarted {
		d.hasStarted = true
		close(d.started)
	}
	if len(d.piece) == 0 {
		return nil
	}
	_, err := d.in.Write(d.piece)
	d.piece = d.piece[:0]
	d.flushed = time.Now()
	return err
}

func (d *download) end(err error) {
	if err == nil {
		err = d.flush()
	} else if !d.hasStarted {
		d.failure = err
		close(d.started)
	}
	_ = d.in.CloseWithError(err) // nil is the regular end
}
