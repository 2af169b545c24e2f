package ingest

import (
	"io"
	"sync"

	"spoor/internal/workload"
)

// MaxFileEvents is the largest number of events that are written to a file before they are sent, which takes 9 GB then. More are
// generated while they are sent. That lowers the events per second, because it takes processor time from the server.
const MaxFileEvents = 20_000_000

// maxFileConnections is the same for connections, each of which opens the file.
const maxFileConnections = 1024

// stream generates the batches of a workload when they are needed.
type stream struct {
	size int // events per batch

	mu        sync.Mutex
	generator *workload.Generator
	change    *change
}

func newStream(w Workload, size int) (*stream, error) {
	g, err := workload.New(w.Config)
	return &stream{size: size, generator: g, change: newChange(w)}, err
}

// appendBatch appends the next batch to dst. It has no events after the last.
func (s *stream) appendBatch(dst []byte) (lines []byte, events int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var e workload.Event
	for ; events < s.size && s.generator.NextEvent(&e); events++ {
		s.change.apply(&e)
		dst = append(e.AppendJSON(dst), '\n')
	}
	return dst, events
}

func (s *stream) open() (batchReader, error) { return &streamReader{stream: s}, nil }

type streamReader struct {
	*stream
	body []byte
}

func (r *streamReader) next() (bytes int64, events int) {
	r.body, events = r.appendBatch(r.body[:0])
	return int64(len(r.body)), events
}

func (r *streamReader) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(r.body)
	return int64(n), err
}

func (r *streamReader) Close() error { return nil }
