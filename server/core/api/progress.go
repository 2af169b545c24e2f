package api

import (
	"encoding/json"
	"io"
	"sync"
	"time"
)

const (
	// progressInterval is the time between two lines.
	progressInterval = time.Second
	// firstProgress is the time until the first line. Work that fails earlier gets a normal error response.
	firstProgress = 100 * time.Millisecond
)

// ProgressStream is the response to long work of an operator. It has a line of JSON for each second, so that
// no proxy closes the connection, and a last line with the result:
//
//	{"done":1048576,"total":52428800}
//	{"result":{...}}                     or {"error":{"code":"...","message":"..."}}
//
// A stream without such a last line was cut off. Run writes, and the connection reads.
type ProgressStream struct {
	r      *io.PipeReader
	w      *io.PipeWriter
	extend func() error

	mu   sync.Mutex
	last progressLine

	hasLines bool          // something was written
	started  chan struct{} // closed at the first line, or at the end
	failed   error         // the work failed before the first line; read it after started
}

type progressLine struct {
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
}

type errorLine struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// NewProgressStream returns a stream. It calls extend after each read, to extend the write deadline of the
// connection.
func NewProgressStream(extend func() error) *ProgressStream {
	s := &ProgressStream{extend: extend, started: make(chan struct{})}
	s.r, s.w = io.Pipe()
	return s
}

// Started waits for the first line or the end of the work. If it returns an error, the work has failed and
// there is nothing to read.
func (s *ProgressStream) Started() error {
	<-s.started
	return s.failed
}

// Read implements io.Reader.
func (s *ProgressStream) Read(p []byte) (int, error) {
	n, err := s.r.Read(p)
	if extendErr := s.extend(); extendErr != nil && err == nil {
		err = extendErr
	}
	return n, err
}

// Close implements io.Closer.
func (s *ProgressStream) Close() error { return s.r.Close() }

// Run does the work, which calls report with its progress. describe turns an error into the last line.
func (s *ProgressStream) Run(work func(report func(done, total int64)) (any, error),
	describe func(error) (code, message string),
) {
	ended := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() { s.writeProgress(ended) })
	result, err := work(func(done, total int64) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.last = progressLine{done, total}
	})
	close(ended)
	reporting.Wait()
	switch {
	case err != nil && !s.hasLines:
		s.failed = err
		close(s.started)
	case err != nil:
		code, message := describe(err)
		err = s.writeLine(map[string]errorLine{"error": {code, message}})
	default:
		err = s.writeLine(map[string]any{"result": result})
	}
	_ = s.w.CloseWithError(err)
}

func (s *ProgressStream) writeProgress(ended <-chan struct{}) {
	for wait := firstProgress; ; wait = progressInterval {
		select {
		case <-time.After(wait):
		case <-ended:
			return
		}
		s.mu.Lock()
		line := s.last
		s.mu.Unlock()
		if s.writeLine(line) != nil {
			return // the client has left; the context of the work ends, too
		}
	}
}

// writeLine is called by one goroutine at a time.
func (s *ProgressStream) writeLine(v any) error {
	if !s.hasLines {
		s.hasLines = true
		close(s.started)
	}
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = s.w.Write(append(line, '\n'))
	return err
}
