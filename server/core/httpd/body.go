package httpd

import (
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/valyala/fasthttp"

	"spoor/server/core/admission"
	"spoor/server/core/api"
	"spoor/server/core/httpd/decompress"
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

// Body is the decompressed body of a request, with the memory and other capacity that it holds.
type Body struct {
	Data       []byte
	compressed []byte // as it arrived, if it was compressed
	ticket     admission.Ticket

	// DecodingDone gives back the CPU of a body with events. It is the method of the ticket, bound once.
	DecodingDone func()
}

var bodies = sync.Pool{New: func() any {
	b := new(Body)
	b.DecodingDone = b.ticket.DecodingDone
	return b
}}

// NewBody returns an empty body whose memory counts for a caller.
func (s *Server) NewBody(client admission.Client) *Body {
	b := bodies.Get().(*Body)
	b.ticket = s.Admission.Ticket(client)
	return b
}

// Release gives back the memory. data must not be used afterwards.
func (b *Body) Release() {
	b.ticket.Release()
	b.Data = reusable(b.Data)
	b.compressed = reusable(b.compressed)
	bodies.Put(b)
}

// Weigh refuses a large body with events if its sender is paused; see admission.Ticket.Weigh.
func (b *Body) Weigh(sender *Caller, bytes int) error { return b.ticket.Weigh(sender.Client(), bytes) }

func reusable(buf []byte) []byte {
	if cap(buf) > maxPooledBody {
		return nil
	}
	return buf[:0]
}

// BodyFormat says what kind of body to read.
type BodyFormat struct {
	Limit int // bytes, before and after decompression
	// HasEvents: the body needs admission to be decoded. It holds a CPU until DecodingDone is called.
	HasEvents bool
	// DetectOnly: the first bytes tell the encoding, and wrong headers do not matter.
	DetectOnly bool
}

// ReadBody reads a small body.
func (s *Server) ReadBody(ctx *fasthttp.RequestCtx, limit int) (*Body, error) {
	return s.ReadBodyAs(ctx, BodyFormat{Limit: limit})
}

// ReadBodyAs reads and decompresses the body of a request.
func (s *Server) ReadBodyAs(ctx *fasthttp.RequestCtx, format BodyFormat) (*Body, error) {
	announced := decompress.Identity
	if !format.DetectOnly {
		var err error
		if announced, err = announcedEncoding(&ctx.Request.Header); err != nil {
			return nil, err
		}
	}
	b := s.NewBody(CallerOf(ctx).Client())
	err := s.fillBody(ctx, b, format, announced)
	if err == nil && format.HasEvents {
		err = b.Weigh(CallerOf(ctx), len(b.Data))
	}
	if err == nil {
		return b, nil
	}
	b.Release()
	if admission.IsPaused(err) {
		return nil, s.Delayed(err)
	}
	return nil, err
}

func (s *Server) fillBody(ctx *fasthttp.RequestCtx, b *Body, format BodyFormat, announced decompress.Encoding) error {
	if err := s.ReceiveBody(ctx, b, format.Limit); err != nil {
		return err
	}
	encoding := decompress.DetectEncoding(b.Data)
	if format.HasEvents {
		if err := b.ticket.StartDecoding(len(b.Data), encoding != decompress.Identity); err != nil {
			return err
		}
	}
	if announced != decompress.Identity && announced != encoding {
		return api.Fail(fasthttp.StatusBadRequest, "bad_encoding",
			"the Content-Encoding does not match the body; compress the body or omit the header")
	}
	if encoding == decompress.Identity {
		return nil
	}
	b.Data, b.compressed = b.compressed, b.Data
	return s.Decompress(b, b.compressed, encoding, format.Limit)
}

// Decompress replaces the data of b.
func (s *Server) Decompress(b *Body, compressed []byte, encoding decompress.Encoding, limit int) error {
	grow := func(bytes int) error {
		b.ticket.GrowBody(bytes)
		return nil
	}
	var err error
	b.Data, err = s.decompressor.Append(b.Data[:0], compressed, encoding, limit, grow)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, decompress.ErrTooLarge), errors.Is(err, decompress.ErrRatio):
		return api.Fail(fasthttp.StatusRequestEntityTooLarge, "too_large",
			"%v; the limit is %d bytes after decompression, so send several smaller requests", err, limit)
	}
	return api.Fail(fasthttp.StatusBadRequest, "bad_encoding", "%.200s; nothing was stored", err)
}

// ReceiveBody reads the body as it was sent. It reserves memory as bytes arrive, not as they are announced.
func (s *Server) ReceiveBody(ctx *fasthttp.RequestCtx, b *Body, limit int) error {
	stream := ctx.RequestBodyStream()
	length := ctx.Request.Header.ContentLength() // -1 if the body is chunked
	switch {
	case length > limit:
		s.drain(ctx, b, stream)
		return errBodyTooLarge(limit).Final()
	case stream == nil:
		return s.copyBody(b, ctx.Request.Body(), limit)
	case length == 0:
		b.Data = b.Data[:0]
		return nil
	}
	maxBytes := limit + 1 // one byte more shows that a chunked body is too large
	if length > 0 {
		maxBytes = length
	}
	reserved := min(firstReservation, maxBytes)
	if err := b.ticket.ReserveBody(reserved); err != nil {
		return s.FailureOf(err).Final()
	}
	b.Data = withCapacity(b.Data[:0], reserved)
	for {
		if len(b.Data) == reserved {
			if reserved == length {
				return nil
			}
			more := min(reserved, maxBytes-reserved)
			if err := b.ticket.ReserveBody(more); err != nil {
				return s.FailureOf(err).Final()
			}
			reserved += more
			b.Data = withCapacity(b.Data, reserved)
		}
		n, err := stream.Read(b.Data[len(b.Data):reserved])
		b.Data = b.Data[:len(b.Data)+n]
		switch {
		case len(b.Data) > limit:
			s.drain(ctx, b, stream)
			return errBodyTooLarge(limit).Final()
		case err == io.EOF && length > len(b.Data):
			return api.Fail(fasthttp.StatusBadRequest, "incomplete_body",
				"the body ended after %d of %d bytes; nothing was stored", len(b.Data), length).Final()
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
func (s *Server) copyBody(b *Body, whole []byte, limit int) error {
	if len(whole) > limit {
		return errBodyTooLarge(limit)
	}
	if err := b.ticket.ReserveBody(len(whole)); err != nil {
		return s.FailureOf(err).Final()
	}
	b.Data = append(b.Data[:0], whole...)
	return nil
}

// drain reads the rest of a refused body, see maxDrained.
func (s *Server) drain(ctx *fasthttp.RequestCtx, b *Body, stream io.Reader) {
	const pieceBytes = 16 << 10
	b.Data = withCapacity(b.Data, pieceBytes)
	buf := b.Data[:pieceBytes]
	conn := ctx.Conn()
	deadline := time.Now().Add(s.BodyTimeout)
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

func errBodyTooLarge(limit int) *api.Failure {
	return api.Fail(fasthttp.StatusRequestEntityTooLarge, "too_large",
		"the body exceeds %d bytes; send several smaller requests", limit)
}

func bodyReadFailure(err error) *api.Failure {
	var netErr net.Error
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.As(err, &netErr) && netErr.Timeout() {
		return api.Fail(fasthttp.StatusRequestTimeout, "slow_body",
			"the body did not arrive in time; nothing was stored").Final()
	}
	return api.Fail(fasthttp.StatusBadRequest, "bad_body",
		"the body does not match its HTTP framing; nothing was stored").Final()
}

// announcedEncoding reads Content-Encoding, and rejects a charset other than UTF-8 in Content-Type. It
// ignores the media type, because clients send all kinds of them.
func announcedEncoding(h *fasthttp.RequestHeader) (decompress.Encoding, error) {
	switch charset := charsetOf(string(h.ContentType())); charset {
	case "", "utf-8", "utf8", "us-ascii":
	default:
		return decompress.Identity, api.Fail(fasthttp.StatusUnsupportedMediaType, "bad_charset",
			"unsupported charset %q; send UTF-8", api.Quoted(charset))
	}
	switch name := strings.ToLower(strings.TrimSpace(string(h.Peek(fasthttp.HeaderContentEncoding)))); name {
	case "", "identity":
		return decompress.Identity, nil
	case "gzip", "x-gzip":
		return decompress.Gzip, nil
	case "zstd":
		return decompress.Zstd, nil
	case "deflate":
		return decompress.Deflate, nil
	default:
		return decompress.Identity, api.Fail(fasthttp.StatusUnsupportedMediaType, "bad_encoding",
			"unsupported Content-Encoding %q; use gzip, deflate, zstd or none", api.Quoted(name))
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

// Owner returns the caller for whom the memory of the body counts.
func (b *Body) Owner() admission.Client { return b.ticket.Client() }

// Restore puts the body back into its request, for another handler or server.
func (b *Body) Restore(ctx *fasthttp.RequestCtx) {
	ctx.Request.Header.Del(fasthttp.HeaderContentEncoding)
	ctx.Request.SetBody(b.Data)
}

// ReadJSON decodes a small body, which must have no unknown members. The body stays in the request, so that ServeHere can still
// forward it.
func (s *Server) ReadJSON(ctx *fasthttp.RequestCtx, to Target, into any) error {
	b, err := s.readCommand(ctx, to.MaxBody)
	if err != nil {
		return err
	}
	defer b.Release()
	b.Restore(ctx)
	if len(b.Data) == 0 && to.OptionalBody {
		return nil
	}
	return api.ReadJSON(b.Data, into, json.RejectUnknownMembers(true))
}
