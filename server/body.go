package server

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/server/core/admission"
	"spoor/server/ingestion/ingest"
)

const (
	// firstReservation is how much memory a body gets before its bytes arrive. It doubles with the bytes
	// that did, so that a slow client holds at most twice what it has sent.
	firstReservation = 4 << 10
	// maxPooledBody is the size of the largest buffer that is kept for the next request.
	maxPooledBody = 1 << 20

	// A client that is still sending would not see the response to a body that is refused. So the rest is
	// read and ignored, up to maxDrained bytes, until the client pauses for longer than maxDrainPause.
	maxDrained    = 64 << 20
	maxDrainPause = 250 * time.Millisecond
)

// body is the decompressed body of a request, with the memory and other capacity that it holds.
type body struct {
	data       []byte
	compressed []byte // as it arrived, if it was compressed
	ticket     admission.Ticket

	decodingDone func() // the method of ticket, bound once
}

var bodies = sync.Pool{New: func() any {
	b := new(body)
	b.decodingDone = b.ticket.DecodingDone
	return b
}}

func (s *Server) newBody(key string) *body {
	b := bodies.Get().(*body)
	b.ticket = s.admission.Ticket(key)
	return b
}

// release gives back the memory. data must not be used afterwards.
func (b *body) release() {
	b.ticket.Release()
	b.data = reusable(b.data)
	b.compressed = reusable(b.compressed)
	bodies.Put(b)
}

func reusable(buf []byte) []byte {
	if cap(buf) > maxPooledBody {
		return nil
	}
	return buf[:0]
}

// bodyFormat says what kind of body to read.
type bodyFormat struct {
	limit int // bytes, before and after decompression
	// hasEvents: the body needs admission to be decoded. It holds a CPU until decodingDone is called.
	hasEvents bool
	// detectOnly: the first bytes tell the encoding, and wrong headers do not matter.
	detectOnly bool
}

// readBody reads a small body.
func (s *Server) readBody(ctx *fasthttp.RequestCtx, limit int) (*body, error) {
	return s.readBodyAs(ctx, bodyFormat{limit: limit})
}

// readBodyAs reads and decompresses the body of a request.
func (s *Server) readBodyAs(ctx *fasthttp.RequestCtx, format bodyFormat) (*body, error) {
	announced := ingest.Identity
	if !format.detectOnly {
		var err error
		if announced, err = announcedEncoding(&ctx.Request.Header); err != nil {
			return nil, err
		}
	}
	b := s.newBody(callerOf(ctx).id())
	if err := s.fillBody(ctx, b, format, announced); err != nil {
		b.release()
		return nil, err
	}
	return b, nil
}

func (s *Server) fillBody(ctx *fasthttp.RequestCtx, b *body, format bodyFormat, announced ingest.Encoding) error {
	if err := s.receiveBody(ctx, b, format.limit); err != nil {
		return err
	}
	encoding := ingest.DetectEncoding(b.data)
	if format.hasEvents {
		if err := b.ticket.StartDecoding(len(b.data), encoding != ingest.Identity); err != nil {
			return err
		}
	}
	if announced != ingest.Identity && announced != encoding {
		return fail(fasthttp.StatusBadRequest, "bad_encoding",
			"the Content-Encoding does not match the body; compress the body or omit the header")
	}
	if encoding == ingest.Identity {
		return nil
	}
	b.data, b.compressed = b.compressed, b.data
	return s.decompress(b, b.compressed, encoding, format.limit)
}

// decompress replaces the data of b.
func (s *Server) decompress(b *body, compressed []byte, encoding ingest.Encoding, limit int) error {
	grow := func(bytes int) error {
		b.ticket.GrowBody(bytes)
		return nil
	}
	var err error
	b.data, err = s.decompressor.Append(b.data[:0], compressed, encoding, limit, grow)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ingest.ErrTooLarge), errors.Is(err, ingest.ErrRatio):
		return fail(fasthttp.StatusRequestEntityTooLarge, "too_large",
			"%v; the limit is %d bytes after decompression, so send several smaller requests", err, limit)
	}
	return fail(fasthttp.StatusBadRequest, "bad_encoding", "%.200s; nothing was stored", err)
}

// receiveBody reads the body as it was sent. It reserves memory as bytes arrive, not as they are announced.
func (s *Server) receiveBody(ctx *fasthttp.RequestCtx, b *body, limit int) error {
	stream := ctx.RequestBodyStream()
	length := ctx.Request.Header.ContentLength() // -1 if the body is chunked
	switch {
	case length > limit:
		s.drain(ctx, b, stream)
		return errBodyTooLarge(limit).final()
	case stream == nil:
		return s.copyBody(b, ctx.Request.Body(), limit)
	case length == 0:
		b.data = b.data[:0]
		return nil
	}
	maxBytes := limit + 1 // one byte more shows that a chunked body is too large
	if length > 0 {
		maxBytes = length
	}
	reserved := min(firstReservation, maxBytes)
	if err := b.ticket.ReserveBody(reserved); err != nil {
		return s.failureOf(err).final()
	}
	b.data = withCapacity(b.data[:0], reserved)
	for {
		if len(b.data) == reserved {
			if reserved == length {
				return nil
			}
			more := min(reserved, maxBytes-reserved)
			if err := b.ticket.ReserveBody(more); err != nil {
				return s.failureOf(err).final()
			}
			reserved += more
			b.data = withCapacity(b.data, reserved)
		}
		n, err := stream.Read(b.data[len(b.data):reserved])
		b.data = b.data[:len(b.data)+n]
		switch {
		case len(b.data) > limit:
			s.drain(ctx, b, stream)
			return errBodyTooLarge(limit).final()
		case err == io.EOF && length > len(b.data):
			return fail(fasthttp.StatusBadRequest, "incomplete_body",
				"the body ended after %d of %d bytes; nothing was stored", len(b.data), length).final()
		case err == io.EOF:
			return nil
		case err != nil:
			return bodyReadFailure(err)
		}
	}
}

// withCapacity returns buf with room for exactly size bytes or more.
func withCapacity(buf []byte, size int) []byte {
	if cap(buf) >= size {
		return buf
	}
	return append(make([]byte, 0, size), buf...)
}

// copyBody takes a body that was read before, in order to forward it to a leader that this node has
// become in the meantime.
func (s *Server) copyBody(b *body, whole []byte, limit int) error {
	if len(whole) > limit {
		return errBodyTooLarge(limit)
	}
	if err := b.ticket.ReserveBody(len(whole)); err != nil {
		return s.failureOf(err).final()
	}
	b.data = append(b.data[:0], whole...)
	return nil
}

// drain reads the rest of a refused body, see maxDrained.
func (s *Server) drain(ctx *fasthttp.RequestCtx, b *body, stream io.Reader) {
	const pieceBytes = 16 << 10
	b.data = withCapacity(b.data, pieceBytes)
	buf := b.data[:pieceBytes]
	conn := ctx.Conn()
	deadline := time.Now().Add(s.opts.BodyTimeout)
	for drained := 0; drained < maxDrained; {
		pause := time.Now().Add(maxDrainPause)
		if pause.After(deadline) || conn.SetReadDeadline(pause) != nil {
			return
		}
		n, err := stream.Read(buf)
		if err != nil {
			return
		}
		drained += n
	}
}

func errBodyTooLarge(limit int) *failure {
	return fail(fasthttp.StatusRequestEntityTooLarge, "too_large",
		"the body exceeds %d bytes; send several smaller requests", limit)
}

func bodyReadFailure(err error) *failure {
	var netErr net.Error
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, &netErr) && netErr.Timeout() {
		return fail(fasthttp.StatusRequestTimeout, "slow_body",
			"the body did not arrive in time; nothing was stored").final()
	}
	return fail(fasthttp.StatusBadRequest, "bad_body",
		"the body does not match its HTTP framing; nothing was stored").final()
}

// announcedEncoding reads Content-Encoding, and rejects a charset other than UTF-8 in Content-Type. It
// ignores the media type, because clients send all kinds of them.
func announcedEncoding(h *fasthttp.RequestHeader) (ingest.Encoding, error) {
	switch charset := charsetOf(string(h.ContentType())); charset {
	case "", "utf-8", "utf8", "us-ascii":
	default:
		return ingest.Identity, fail(fasthttp.StatusUnsupportedMediaType, "bad_charset",
			"unsupported charset %q; send UTF-8", quoted(charset))
	}
	switch name := strings.ToLower(strings.TrimSpace(string(h.Peek(fasthttp.HeaderContentEncoding)))); name {
	case "", "identity":
		return ingest.Identity, nil
	case "gzip", "x-gzip":
		return ingest.Gzip, nil
	case "zstd":
		return ingest.Zstd, nil
	case "deflate":
		return ingest.Deflate, nil
	default:
		return ingest.Identity, fail(fasthttp.StatusUnsupportedMediaType, "bad_encoding",
			"unsupported Content-Encoding %q; use gzip, deflate, zstd or none", quoted(name))
	}
}

func charsetOf(contentType string) string {
	_, params, ok := strings.Cut(contentType, ";")
	for ok {
		var param string
		param, params, ok = strings.Cut(params, ";")
		name, value, _ := strings.Cut(param, "=")
		if strings.EqualFold(strings.TrimSpace(name), "charset") {
			return strings.ToLower(strings.Trim(strings.TrimSpace(value), `"'`))
		}
	}
	return ""
}
