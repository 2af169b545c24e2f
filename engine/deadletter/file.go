package deadletter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path"
	"slices"

	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment/encoding"
)

// The file is a frame.Journal. Each checkpoint with changes appends a frame. When the appended data outgrows the rest, the file is
// rewritten:
//
//	body:  operations: kind u8 | uvarint log index | uvarint length | bytes
//
// For kinds 1 and 2, the bytes are the body of the log entry that stored or deleted dead letters. A
// rewritten file contains what is left of each entry, with bounds that let nothing expire, and an
// empty deletion if the last entry left nothing. Kind 3, which is only read, contains all dead
// letters with their log index; it is always the first in a file.
var format = frame.Journal{Magic: "SPOORLET", Version: 1}

const (
	minJournal = 1 << 20 // operations are kept up to this size even if there are few dead letters
	frameBytes = 1 << 20 // approximate size of a frame in a rewritten file
	// Suffix is the file name suffix.
	Suffix = ".letters"
)

// ErrFile is wrapped if the file is invalid.
var ErrFile = errors.New("invalid file of dead letters")

// journal holds what the file does not have yet.
type journal struct {
	ops     []byte
	fresh   map[*item]fresh // dead letters that are not in the file
	rewrite bool
	behind  int64 // size of the operations since the file was rewritten, including ops
}

// fresh is a dead letter that waits for a checkpoint.
type fresh struct {
	encoded []byte // as encoded by Append
	at      int64  // its position in ops
}

// note records an operation for the next checkpoint, and the dead letters that it added. The caller
// holds mu.
func (s *Store) note(index uint64, op byte, body []byte, added []*item) {
	before := len(s.ops)
	if cap(s.ops)-before < len(body) { // append would grow it by a quarter, and copy megabytes for each entry
		s.ops = slices.Grow(s.ops, before+2*len(body))
	}
	s.ops = binary.AppendUvarint(append(s.ops, op), index)
	s.ops = encoding.AppendPrefixed(s.ops, body)
	s.behind += int64(len(s.ops) - before)
	start := int64(len(s.ops) - len(body))
	if len(added) > 0 {
		body = slices.Clone(body) // the caller may reuse it
	}
	for _, it := range added {
		if s.byID[it.id] == it { // it may have expired immediately
			s.fresh[it] = fresh{body[it.place : it.place+int64(it.length)], start + it.place}
		}
	}
}

// Waiting returns the number of bytes that wait for a checkpoint.
func (s *Store) Waiting() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.ops)
}

// Save makes all changes durable and returns the current file. newName returns the name of a
// rewritten file; the caller deletes the old one when nothing names it any more. Calls must not
// overlap. After an error, the next call rewrites the file.
func (s *Store) Save(fsys vfs.FS, dir string, old frame.File, newName func() string) (frame.File, error) {
	s.mu.Lock()
	if len(s.ops) == 0 && !s.rewrite {
		s.mu.Unlock()
		return old, nil
	}
	whole := s.rewrite || s.disk == nil || old.Name == "" || s.behind > max(2*s.bytes, minJournal)
	ops := s.ops
	waited := maps.Clone(s.fresh)
	last := s.last
	var r *reading
	if whole {
		r = s.reading(s.queue)
		s.behind = 0
	}
	s.ops, s.rewrite = nil, false
	s.mu.Unlock()

	var f frame.File
	var err error
	if whole {
		f, err = s.saveWhole(fsys, dir, newName(), r, last)
		r.close()
	} else {
		f, err = old.Append(fsys, dir, ops)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.rewrite = true
		return old, fmt.Errorf("write dead letters: %w", err)
	}
	if !whole {
		for it, w := range waited {
			it.place = old.Bytes + frame.HeadBytes + w.at
		}
	}
	for it := range waited {
		delete(s.fresh, it)
	}
	return f, nil
}

// saveWhole writes the dead letters of r to a new file, which becomes the file of the store.
func (s *Store) saveWhole(fsys vfs.FS, dir, name string, r *reading, last uint64) (frame.File, error) {
	f := frame.File{Name: name}
	places := make([]int64, len(r.places))
	full := path.Join(dir, name)
	err := vfs.WriteAtomic(fsys, full, func(w io.Writer) (err error) {
		f.Bytes, err = writeWhole(w, r, places, last)
		return err
	})
	if err != nil {
		return f, err
	}
	h, err := fsys.Open(full)
	if err != nil {
		return f, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range r.places {
		r.places[i].item.place = places[i]
		delete(s.fresh, r.places[i].item)
	}
	s.disk.Release()
	s.disk = vfs.Share(h, name)
	return f, nil
}

// writeWhole writes the dead letters of r, up to log index last, and records their positions.
func writeWhole(w io.Writer, r *reading, places []int64, last uint64) (written int64, err error) {
	put := func(b []byte) error {
		written += int64(len(b))
		_, err := w.Write(b)
		return err
	}
	if err := put(format.Header()); err != nil {
		return 0, err
	}
	all := Bounds{Bytes: MaxBytes, Oldest: math.MinInt64}
	var ops []byte
	index := uint64(0)
	for i := 0; i < len(r.places); {
		index = r.places[i].item.index
		body, first := AppendBounds(nil, all), i
		for ; i < len(r.places) && r.places[i].item.index == index; i++ {
			b, err := r.encoded(i)
			if err != nil {
				return 0, err
			}
			places[i] = int64(len(body))
			body = append(body, b...)
		}
		ops = encoding.AppendPrefixed(binary.AppendUvarint(append(ops, opPut), index), body)
		start := written + frame.HeadBytes + int64(len(ops)-len(body))
		for ; first < i; first++ {
			places[first] += start
		}
		if len(ops) >= frameBytes {
			if err := put(frame.Append(nil, ops)); err != nil {
				return 0, err
			}
			ops = ops[:0]
		}
	}
	if index < last {
		ops = encoding.AppendPrefixed(binary.AppendUvarint(append(ops, opRemove), last), AppendBounds(nil, all))
	}
	if len(ops) > 0 {
		err = put(frame.Append(nil, ops))
	}
	return written, err
}

// Load reads a file in dir completely and keeps it open until Close.
func Load(fsys vfs.FS, dir string, f frame.File) (*Store, error) {
	h, err := fsys.Open(path.Join(dir, f.Name))
	if err != nil {
		return nil, fmt.Errorf("read dead letters: %w", err)
	}
	s := New()
	if err := s.read(h, f.Bytes); err != nil {
		_ = h.Close()
		return nil, fmt.Errorf("%w: %s: %w", ErrFile, f.Name, err)
	}
	s.disk = vfs.Share(h, f.Name)
	return s, nil
}

// Check verifies the first n bytes of a file.
func Check(file io.ReaderAt, n int64) error {
	if err := New().read(file, n); err != nil {
		return fmt.Errorf("%w: %w", ErrFile, err)
	}
	return nil
}

// read reads the first bytes of a file.
func (s *Store) read(file io.ReaderAt, size int64) error {
	err := format.Each(file, size, s.operations)
	s.behind = max(0, size-s.bytes)
	return err
}

// operations applies the operations of a frame body, which starts at a byte of the file.
func (s *Store) operations(b []byte, at int64) error {
	r := newReader(b)
	for r.more() {
		op := r.Byte()
		index := r.Uvarint()
		body := r.Prefixed()
		if err := r.error(); err != nil {
			return err
		}
		start := at + int64(len(b)-len(r.Rest())-len(body))
		switch {
		case op == opWhole && s.last == 0 && len(s.queue) == 0:
			if err := s.readWhole(index, body, start); err != nil {
				return err
			}
		case (op == opPut || op == opRemove) && index > s.last:
			added, _, err := s.change(index, op, body)
			if err != nil {
				return err
			}
			for _, it := range added {
				it.place += start
			}
		default:
			return fmt.Errorf("operation of kind %d and log index %d after index %d", op, index, s.last)
		}
	}
	return nil
}

func (s *Store) readWhole(last uint64, body []byte, at int64) error {
	r := newReader(body)
	before := uint64(1)
	for r.more() {
		index := r.Uvarint()
		it := r.item(body, index)
		if err := r.error(); err != nil {
			return err
		}
		if index < before || index > last || s.byID[it.id] != nil {
			return fmt.Errorf("dead letter %.100q of log index %d is out of order or a duplicate", it.id, index)
		}
		it.place += at
		before = index
		s.add(it)
	}
	s.last = last
	return nil
}
