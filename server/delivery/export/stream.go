package export

import (
	"io"
	"sync"
	"time"
)

const (
	// flushBytes is the size of a piece that is sent,
	flushBytes = 32 << 10
	// flushAge is the maximum time until a smaller piece is sent.
	flushAge = 100 * time.Millisecond
)

// Stream is the body of an export: one goroutine writes, the connection reads, and at most one
// piece is buffered.
type Stream struct {
	r       *io.PipeReader
	w       *io.PipeWriter
	lines   Format
	extend  func() error // extends the connection's deadline for the next piece
	buf     []byte
	flushed time.Time
	begun   bool

	once    sync.Once
	started chan struct{} // closed when there is something to send, or at the end
	failed  error         // error before anything was sent; read it after started
}

// NewStream returns a stream. lines may be nil if Fill writes it. extend is called before each
// piece is sent.
func NewStream(lines Format, extend func() error) *Stream {
	x := &Stream{lines: lines, extend: extend, started: make(chan struct{}), flushed: time.Now()}
	x.r, x.w = io.Pipe()
	return x
}

// Started waits for the first piece or the end. An error means that the export failed before
// anything was sent.
func (x *Stream) Started() error {
	<-x.started
	return x.failed
}

// Read implements io.Reader for the connection.
func (x *Stream) Read(p []byte) (int, error) {
	n, err := x.r.Read(p)
	if derr := x.extend(); derr != nil && err == nil {
		err = derr
	}
	return n, err
}

// Close is called after the response was sent or the client has disconnected.
func (x *Stream) Close() error { return x.r.Close() }

// Run writes the events of each. Started returns an error that occurs before the first piece. A
// later error truncates the response, without the final chunk.
func (x *Stream) Run(each func(yield func(event []byte) error) error) {
	x.buf = x.lines.Head(make([]byte, 0, flushBytes+4096))
	err := each(func(event []byte) error {
		var err error
		if x.buf, err = x.lines.Line(x.buf, event); err != nil {
			return err
		}
		if len(x.buf) >= flushBytes || time.Since(x.flushed) >= flushAge {
			return x.flush()
		}
		return nil
	})
	if err == nil {
		err = x.flush()
	} else if !x.begun {
		x.failed = err
	}
	_ = x.w.CloseWithError(err) // nil is the regular end
	x.start()
}

// Fill is Run for formats that are not written line by line.
func (x *Stream) Fill(write func(w io.Writer) error) {
	x.buf = make([]byte, 0, flushBytes+4096)
	err := write(filler{x})
	if err == nil {
		err = x.flush()
	} else if !x.begun {
		x.failed = err
	}
	_ = x.w.CloseWithError(err)
	x.start()
}

// filler buffers what is written.
type filler struct{ x *Stream }

func (f filler) Write(p []byte) (int, error) {
	f.x.buf = append(f.x.buf, p...)
	if len(f.x.buf) >= flushBytes {
		if err := f.x.flush(); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (x *Stream) start() { x.once.Do(func() { close(x.started) }) }

func (x *Stream) flush() error {
	x.begun = true
	x.start()
	if len(x.buf) == 0 {
		return nil
	}
	_, err := x.w.Write(x.buf)
	x.buf = x.buf[:0]
	x.flushed = time.Now()
	return err
}
