package importer

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"spoor/server/core/httpd/decompress"
)

// Source is a file of records. The compression (none, gzip or zstd), the encoding of text and its line
// ends are detected.
type Source struct {
	Name string // shown in messages
	Size int64  // size of In in bytes; 0 if unknown
	In   io.Reader
	// Partial is set for a preview of a file that has not arrived completely.
	Partial bool
	// Stopped ends the reading with its error; it may be nil. A small compressed file can have hours of blank lines.
	Stopped func() error
	Conversion
}

// Stdin is the name of standard input in the list of files.
const Stdin = "-"

// Open opens a file, or standard input for "-". The caller must close In if it is an io.Closer.
func Open(path string, stdin io.Reader) (Source, error) {
	if path == Stdin {
		return Source{Name: "standard input", In: io.NopCloser(stdin)}, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return Source{}, err
	}
	info, err := f.Stat()
	if err != nil {
		_ = f.Close()
		return Source{}, err
	}
	if info.IsDir() {
		_ = f.Close()
		return Source{}, fmt.Errorf("%s is a directory; name the files in it", path)
	}
	source := Source{Name: path, In: f}
	if info.Mode().IsRegular() {
		source.Size = info.Size()
	}
	return source, nil
}

// Buffer sizes and limits, in bytes.
const (
	readBytes = 256 << 10
	// MaxLineBytes is the maximum length of a record. Longer ones are rejected and skipped.
	MaxLineBytes = 8 << 20
)

// openPlain returns the decompressed content of a source. It counts the bytes read from In.
func openPlain(s Source, read *atomic.Int64) (plain *bufio.Reader, closePlain func(), err error) {
	raw := bufio.NewReaderSize(&counter{s.In, read, s.Stopped}, readBytes)
	const magicBytes = 4
	magic, err := raw.Peek(magicBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	switch decompress.DetectEncoding(magic) {
	case decompress.Gzip:
		d, err := gzip.NewReader(raw)
		if err != nil {
			return nil, nil, fmt.Errorf("decompress gzip: %w", err)
		}
		return bufio.NewReaderSize(&counter{d, &atomic.Int64{}, s.Stopped}, readBytes), func() {}, nil
	case decompress.Zstd:
		d, err := zstd.NewReader(raw, zstd.WithDecoderConcurrency(1))
		if err != nil {
			return nil, nil, fmt.Errorf("decompress zstd: %w", err)
		}
		return bufio.NewReaderSize(&counter{d, &atomic.Int64{}, s.Stopped}, readBytes), d.Close, nil
	}
	return raw, func() {}, nil
}

// counter counts the bytes read.
type counter struct {
	in      io.Reader
	read    *atomic.Int64
	stopped func() error // see Source
}

func (c *counter) Read(p []byte) (int, error) {
	if c.stopped != nil {
		if err := c.stopped(); err != nil {
			return 0, err
		}
	}
	n, err := c.in.Read(p)
	c.read.Add(int64(n))
	return n, err
}
