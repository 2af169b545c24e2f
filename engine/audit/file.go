package audit

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/klauspost/compress/zstd"

	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment/encoding"
)

// The file is a frame.Journal. Each checkpoint with changes appends a frame:
//
//	body:  uvarint log index of the last entry | uvarint number of the oldest kept record
//	       | uvarint number of the first record | uvarint records | varint earliest, latest time
//	       | hash of the last record, 32 bytes | uvarint bytes of lines | lines, compressed with zstd
//
// When the small frames of many checkpoints, or deleted records, outgrow the rest, the file is
// rewritten with large frames.
var format = frame.Journal{Magic: "SPOORAUD", Version: 1}

const (
	largeFrame    = 256 << 10 // bytes of lines in a frame of a rewritten file
	maxFrameLines = 1 << 30   // bytes; memory holds all records between two checkpoints, which are one frame
	minRewrite    = 1 << 20   // smaller files are not rewritten

	// Suffix is the file name suffix.
	Suffix = ".audit"
)

// ErrFile is wrapped if the file is invalid.
var ErrFile = errors.New("invalid file of the audit log")

// fileState says whether to rewrite the file.
type fileState struct {
	small   int64 // bytes of frames that were appended since it was rewritten
	rewrite bool  // the last write failed
}

var (
	encoder, _ = zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	decoder, _ = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxFrameLines))
)

// appendBody encodes the body of a frame.
func (s *Store) appendBody(dst []byte, part *run, lines []byte) []byte {
	for _, v := range []uint64{s.last, s.First, part.first, uint64(part.n)} {
		dst = binary.AppendUvarint(dst, v)
	}
	dst = binary.AppendVarint(binary.AppendVarint(dst, part.from), part.to)
	dst = binary.AppendUvarint(append(dst, s.Head[:]...), uint64(len(lines)))
	return encoder.EncodeAll(lines, dst)
}

// readFrame decodes a frame without its lines, which are returned compressed.
func readFrame(body []byte) (last uint64, p Position, part run, compressed []byte, err error) {
	r := encoding.NewLane(body)
	last, p.First = r.Uvarint(), r.Uvarint()
	part.first = r.Uvarint()
	n := r.Uvarint()
	part.from, part.to = r.Varint(), r.Varint()
	copy(p.Head[:], r.Bytes(len(p.Head)))
	lines := r.Uvarint()
	if r.Err() != nil || lines > maxFrameLines || n > lines {
		return 0, p, part, nil, errors.New("its frame is not valid")
	}
	part.n, part.lines = int(n), int64(lines)
	p.Next = part.end()
	return last, p, part, r.Rest(), nil
}

// Save makes all changes durable and returns the current file. newName returns the name of a rewritten
// file; the caller deletes the old one when nothing names it any more. Calls must not overlap. After an
// error, the next call rewrites the file.
func (s *Store) Save(fsys vfs.FS, dir string, old frame.File, newName func() string) (frame.File, error) {
	s.mu.RLock()
	if !s.changed && !s.file.rewrite {
		s.mu.RUnlock()
		return old, nil
	}
	saved := *s.snapshot()
	s.mu.RUnlock()
	f, runs, disk, err := saved.write(fsys, dir, old, newName)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.file.rewrite = true
		return old, fmt.Errorf("write the audit log: %w", err)
	}
	s.runs, s.file = runs, saved.file
	if disk != nil {
		s.disk.Release()
		s.disk = disk
	}
	// Apply may have added records meanwhile.
	s.changed = s.last != saved.last
	s.lines = slices.Clone(s.lines[len(saved.lines):])
	s.fresh.first, s.fresh.n = saved.Next, int(s.Next-saved.Next)
	s.fresh.lines = int64(len(s.lines))
	return f, nil
}

// snapshot returns what Save writes. The caller holds mu.
func (s *Store) snapshot() *Store {
	return &Store{
		Position: s.Position, last: s.last, runs: slices.Clone(s.runs), fresh: s.fresh, lines: s.lines,
		disk: s.disk, file: s.file,
	}
}

func (s *Store) write(fsys vfs.FS, dir string, old frame.File, newName func() string) (frame.File, []run, *vfs.SharedFile, error) {
	var kept, gone int64
	for i := range s.runs {
		if s.runs[i].end() <= s.First && s.runs[i].n > 0 {
			gone += s.runs[i].length
		} else {
			kept += s.runs[i].length
		}
	}
	if s.file.rewrite || s.disk == nil || old.Name == "" || max(s.file.small, gone) > max(kept/2, minRewrite) {
		return s.rewrite(fsys, dir, newName())
	}
	f, err := old.Append(fsys, dir, s.appendBody(nil, &s.fresh, s.lines))
	s.fresh.at, s.fresh.length = old.Bytes, f.Bytes-old.Bytes
	s.file.small += s.fresh.length
	return f, append(s.runs, s.fresh), nil, err
}

// rewrite writes the records that are kept to a new file, in large frames.
func (s *Store) rewrite(fsys vfs.FS, dir, name string) (f frame.File, runs []run, opened *vfs.SharedFile, err error) {
	f.Name = name
	err = vfs.WriteAtomic(fsys, path.Join(dir, name), func(w io.Writer) error {
		head := format.Header()
		if _, err := w.Write(head); err != nil {
			return err
		}
		f.Bytes = int64(len(head))
		var lines, framed []byte
		var part run
		put := func() error {
			framed = frame.Append(framed[:0], s.appendBody(nil, &part, lines))
			part.at, part.length, part.lines = f.Bytes, int64(len(framed)), int64(len(lines))
			f.Bytes += part.length
			runs = append(runs, part)
			part, lines = run{first: part.end()}, lines[:0]
			_, err := w.Write(framed)
			return err
		}
		var buffers frameBuffers
		for _, r := range append(slices.Clone(s.runs), s.fresh) {
			if r.end() <= s.First && r.n > 0 || r.n == 0 {
				continue
			}
			text := s.lines
			if r.length > 0 {
				if text, err = readLines(s.disk, &r, &buffers); err != nil {
					return err
				}
			}
			if part.n == 0 {
				part = run{first: r.first, from: r.from, to: r.to}
			}
			part.from, part.to = min(part.from, r.from), max(part.to, r.to)
			part.n += r.n
			lines = append(lines, text...)
			if len(lines) >= largeFrame {
				if err := put(); err != nil {
					return err
				}
			}
		}
		if part.n > 0 || len(runs) == 0 {
			if part.n == 0 {
				part.first = s.Next
			}
			return put()
		}
		return nil
	})
	if err != nil {
		return f, nil, nil, err
	}
	h, err := fsys.Open(path.Join(dir, name))
	if err != nil {
		return f, nil, nil, err
	}
	s.file = fileState{}
	return f, runs, vfs.Share(h, name), nil
}

// Load reads a file in dir and keeps it open until Close.
func Load(fsys vfs.FS, dir string, f frame.File) (*Store, error) {
	h, err := fsys.Open(path.Join(dir, f.Name))
	if err != nil {
		return nil, fmt.Errorf("read the audit log: %w", err)
	}
	s := New()
	if err := s.read(h, f.Bytes, false); err != nil {
		_ = h.Close()
		return nil, fmt.Errorf("%w: %s: %w; restore a backup, or replace this replica", ErrFile, f.Name, err)
	}
	s.disk = vfs.Share(h, f.Name)
	return s, nil
}

// Check verifies the first n bytes of a file, with the hashes of all records.
func Check(file io.ReaderAt, n int64) error {
	if err := New().read(file, n, true); err != nil {
		return fmt.Errorf("%w: %w", ErrFile, err)
	}
	return nil
}

// read reads the frames of a file and, if verify is set, checks the chain.
func (s *Store) read(file io.ReaderAt, size int64, verify bool) error {
	var verifier Verifier
	var buffers frameBuffers
	err := format.Each(file, size, func(body []byte, at int64) error {
		at -= frame.HeadBytes
		last, p, part, compressed, err := readFrame(body)
		if err != nil {
			return fmt.Errorf("at byte %d: %w", at, err)
		}
		if len(s.runs) > 0 && part.first != s.Next {
			return fmt.Errorf("at byte %d: record %d follows record %d", at, part.first, s.Next-1)
		}
		part.at, part.length = at, int64(frame.HeadBytes+len(body))
		if verify {
			text, err := part.unpack(compressed, &buffers)
			if err != nil {
				return err
			}
			if err := verifier.Lines(text); err != nil {
				return err
			}
		}
		s.last, s.Position = last, p
		s.runs = append(s.runs, part)
		if part.lines < largeFrame {
			s.file.small += part.length
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.fresh = run{first: s.Next}
	if verify && verifier.Records > 0 && verifier.Head != s.Head.String() {
		return fmt.Errorf("the last record has the hash %s, expected %s", verifier.Head, s.Head)
	}
	return nil
}

// frameBuffers are reused from frame to frame.
type frameBuffers struct {
	frames frame.Reader
	lines  []byte
}

// Close releases the file. No other method may be called after it.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.Release()
	s.disk = nil
}

var errClosed = errors.New("the audit log was closed, because the store is closed or received the state of another replica")

// readLines reads the records of a frame. They are valid until the next call.
func readLines(disk *vfs.SharedFile, part *run, buffers *frameBuffers) ([]byte, error) {
	if disk == nil {
		return nil, errClosed
	}
	r := &buffers.frames
	r.File, r.At, r.End = disk, part.at, part.at+part.length
	body, err := r.Next()
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrFile, disk.Path, err)
	}
	_, _, _, compressed, err := readFrame(body)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrFile, disk.Path, err)
	}
	text, err := part.unpack(compressed, buffers)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrFile, disk.Path, err)
	}
	return text, nil
}

func (r *run) unpack(compressed []byte, buffers *frameBuffers) ([]byte, error) {
	var err error
	if buffers.lines, err = decoder.DecodeAll(compressed, buffers.lines[:0]); err != nil {
		return nil, fmt.Errorf("at byte %d: %w", r.at, err)
	}
	if int64(len(buffers.lines)) != r.lines || bytes.Count(buffers.lines, []byte{'\n'}) != r.n {
		return nil, fmt.Errorf("at byte %d: expected %d records in %d bytes", r.at, r.n, r.lines)
	}
	return buffers.lines, nil
}
