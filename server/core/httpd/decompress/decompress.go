// Package decompress expands request bodies within limits of size and ratio. It recognizes the encoding by the first bytes.
package decompress

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zlib"
	"github.com/klauspost/compress/zstd"

	"spoor/internal/cores"
)

// Encoding is how a body is compressed.
type Encoding uint8

// Supported encodings.
const (
	Identity Encoding = iota
	Gzip
	Zstd
	Deflate // with a zlib header, as HTTP has it
)

// Errors of Decompressor.Append. All errors except those of its argument grow wrap one of them.
var (
	ErrTooLarge = errors.New("the decompressed body is too large")
	ErrRatio    = errors.New("the compression ratio of the body is suspiciously high")
	ErrCorrupt  = errors.New("the compressed body is damaged")
)

const (
	// maxWindowBytes limits the memory that a zstd frame can demand.
	maxWindowBytes = 8 << 20
	// maxRatio applies to bodies above freeBytes. Repetitive events reach a ratio of about 60.
	maxRatio  = 250
	freeBytes = 1 << 20
	// maxMembers limits the members of one gzip body. Log shippers concatenate a few.
	maxMembers = 1024
	// pieceBytes is the unit in which memory is requested.
	pieceBytes = 256 << 10
)

// DetectEncoding returns the encoding of a body by its first bytes.
func DetectEncoding(body []byte) Encoding {
	switch {
	case bytes.HasPrefix(body, []byte{0x1f, 0x8b}):
		return Gzip
	case bytes.HasPrefix(body, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		return Zstd
	case len(body) > 1 && body[0] == 0x78 && (body[1] == 0x01 || body[1] == 0x5e || body[1] == 0x9c || body[1] == 0xda):
		return Deflate
	}
	return Identity
}

// Decompressor decompresses bodies from untrusted clients. It limits the size, the ratio and the window,
// and rejects a stream that is cut off, damaged, or followed by other data. It works on as many bodies
// at once as there are CPUs.
type Decompressor struct {
	workers chan *decompressWorker
	pieces  sync.Pool // *[pieceBytes]byte
}

// decompressWorker has the decoders for one body at a time.
type decompressWorker struct {
	gzip gzip.Reader
	zstd *zstd.Decoder // created for the first zstd body
	zlib io.ReadCloser // created for the first deflate body
}

// NewDecompressor returns a Decompressor. Close frees its decoders.
func NewDecompressor() *Decompressor {
	d := &Decompressor{workers: make(chan *decompressWorker, cores.Count())}
	d.pieces.New = func() any { return new([pieceBytes]byte) }
	for range cap(d.workers) {
		d.workers <- new(decompressWorker)
	}
	return d
}

// Close frees the idle decoders. The Decompressor must not be used afterwards.
func (d *Decompressor) Close() {
	for {
		select {
		case w := <-d.workers:
			if w.zstd != nil {
				w.zstd.Close()
			}
		default:
			return
		}
	}
}

// Append appends the decompressed body to dst, at most limit bytes. It calls grow before it allocates
// memory; an error of grow ends the work. In total it asks for about twice the decompressed size.
func (d *Decompressor) Append(dst, body []byte, encoding Encoding, limit int,
	grow func(bytes int) error,
) ([]byte, error) {
	if len(body) == 0 {
		return dst, fmt.Errorf("%w: it is empty", ErrCorrupt)
	}
	if encoding == Identity {
		return append(dst, body...), nil
	}
	out := limitedOutput{pool: &d.pieces, limit: limit, compressed: len(body), grow: grow}
	defer out.release()
	w := <-d.workers
	var err error
	switch encoding {
	case Gzip:
		err = w.gunzip(&out, body)
	case Deflate:
		err = w.inflate(&out, body)
	default:
		err = w.unzstd(&out, body)
	}
	d.workers <- w
	if err != nil {
		return dst, err
	}
	return out.appendTo(dst)
}

func (w *decompressWorker) gunzip(out *limitedOutput, body []byte) error {
	in := bytes.NewReader(body)
	defer in.Reset(nil) // the gzip reader keeps it
	for member := 0; in.Len() > 0; member++ {
		if member == maxMembers {
			return fmt.Errorf("%w: it has more than %d gzip members", ErrRatio, maxMembers)
		}
		if err := w.gzip.Reset(in); err != nil {
			return describeDamage(err, member)
		}
		w.gzip.Multistream(false)
		if err := out.readAll(&w.gzip); err != nil {
			return describeDamage(err, member)
		}
	}
	return nil
}

// describeDamage wraps an error of a decoder in ErrCorrupt.
func describeDamage(err error, member int) error {
	switch {
	case errors.Is(err, ErrTooLarge), errors.Is(err, ErrRatio), errors.Is(err, errGrow):
		return err
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%w: it is cut off", ErrCorrupt)
	case member > 0 && errors.Is(err, gzip.ErrHeader):
		return fmt.Errorf("%w: other data follows the end of the stream", ErrCorrupt)
	}
	return fmt.Errorf("%w: %w", ErrCorrupt, err)
}

func (w *decompressWorker) inflate(out *limitedOutput, body []byte) error {
	in := bytes.NewReader(body)
	defer in.Reset(nil) // the zlib reader keeps it
	var err error
	if w.zlib == nil {
		w.zlib, err = zlib.NewReader(in)
	} else {
		err = w.zlib.(zlib.Resetter).Reset(in, nil)
	}
	if err != nil {
		w.zlib = nil
		return describeDamage(err, 0)
	}
	if err := out.readAll(w.zlib); err != nil {
		return describeDamage(err, 0)
	}
	if in.Len() > 0 {
		return fmt.Errorf("%w: other data follows the end of the stream", ErrCorrupt)
	}
	return nil
}

func (w *decompressWorker) unzstd(out *limitedOutput, body []byte) (err error) {
	if w.zstd == nil {
		// One goroutine and no read-ahead: a decoder needs one window and one block of memory.
		w.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
			zstd.WithDecoderMaxWindow(maxWindowBytes), zstd.WithDecoderMaxMemory(1<<30))
		if err != nil {
			return fmt.Errorf("create a zstd decoder: %w", err)
		}
	}
	err = w.zstd.Reset(bytes.NewReader(body))
	if err == nil {
		err = out.readAll(w.zstd)
	}
	if resetErr := w.zstd.Reset(nil); err == nil { // so that it does not keep the body
		err = resetErr
	}
	switch {
	case errors.Is(err, zstd.ErrWindowSizeExceeded), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return fmt.Errorf("%w: its zstd window exceeds %d MiB", ErrTooLarge, maxWindowBytes>>20)
	case err != nil:
		return describeDamage(err, 0)
	}
	return nil
}

var errGrow = errors.New("no memory for the decompressed body")

// limitedOutput collects decompressed bytes. They stay in pooled pieces until the whole stream is valid,
// so that a decompression bomb leaves no garbage.
type limitedOutput struct {
	pool       *sync.Pool
	pieces     []*[pieceBytes]byte
	lastBytes  int // used bytes of the last piece
	size       int
	limit      int // of size
	compressed int // size of the input
	grow       func(int) error
}

func (o *limitedOutput) readAll(r io.Reader) error {
	for {
		if len(o.pieces) == 0 || o.lastBytes == pieceBytes {
			if err := o.reserve(pieceBytes); err != nil {
				return err
			}
			o.pieces = append(o.pieces, o.pool.Get().(*[pieceBytes]byte))
			o.lastBytes = 0
		}
		n, err := r.Read(o.pieces[len(o.pieces)-1][o.lastBytes:])
		o.lastBytes += n
		o.size += n
		switch {
		case o.size > o.limit:
			return ErrTooLarge
		case o.size > freeBytes && o.size/maxRatio > o.compressed:
			return ErrRatio
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}
	}
}

func (o *limitedOutput) reserve(bytes int) error {
	if err := o.grow(bytes); err != nil {
		return fmt.Errorf("%w: %w", errGrow, err)
	}
	return nil
}

func (o *limitedOutput) appendTo(dst []byte) ([]byte, error) {
	if need := len(dst) + o.size; cap(dst) < need {
		if err := o.reserve(o.size); err != nil {
			return dst, err
		}
		dst = append(make([]byte, 0, need), dst...)
	}
	for i, piece := range o.pieces {
		n := pieceBytes
		if i == len(o.pieces)-1 {
			n = o.lastBytes
		}
		dst = append(dst, piece[:n]...)
	}
	return dst, nil
}

func (o *limitedOutput) release() {
	for _, piece := range o.pieces {
		o.pool.Put(piece)
	}
	o.pieces = nil
}
