package deadletter

import (
	"errors"
	"fmt"
	"io"

	"spoor/internal/vfs"
)

// Close releases the file. No other method may be called after it.
func (s *Store) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disk.Release()
	s.disk = nil
}

var errClosed = errors.New("the dead letters were closed, because the store is closed or received the state of another replica")

// reading reads dead letters as of one moment. It must be closed.
type reading struct {
	disk   *vfs.SharedFile
	places []place
	buf    []byte // buffered part of the file, starting at byte at
	at     int64
}

// place is the position of a dead letter in memory or in the file.
type place struct {
	item  *item
	fresh []byte
	at    int64
}

// reading prepares to read items that were not deleted. The caller holds mu.
func (s *Store) reading(items []*item) *reading {
	r := &reading{disk: s.disk.Use(), places: make([]place, 0, len(items))}
	for _, it := range items {
		if !isGone(it) {
			r.places = append(r.places, place{it, s.fresh[it].encoded, it.place})
		}
	}
	return r
}

func (r *reading) close() { r.disk.Release() }

const (
	aheadBytes = 256 << 10 // read ahead if the next dead letters are close
	nearBytes  = 16 << 10
)

// encoded returns a dead letter as encoded by Append. It is valid until the next call.
func (r *reading) encoded(i int) ([]byte, error) {
	p := &r.places[i]
	b := p.fresh
	switch {
	case b != nil:
	case r.disk == nil:
		return nil, errClosed
	default:
		var err error
		if b, err = r.bytes(i); err != nil {
			return nil, fmt.Errorf("%w: %s: dead letter %.100q at byte %d: %w", ErrFile, r.disk.Path, p.item.id, p.at,
				err)
		}
	}
	if sumOf(b, p.item.index) != p.item.sum {
		return nil, fmt.Errorf("%w: checksum mismatch in dead letter %.100q at byte %d of %s; restore the store from a backup or replace this replica", ErrFile, p.item.id, p.at, r.disk.Path)
	}
	return b, nil
}

// bytes reads a dead letter, and the following ones if they are close.
func (r *reading) bytes(i int) ([]byte, error) {
	n, from := int64(r.places[i].item.length), r.places[i].at
	if from >= r.at && from+n <= r.at+int64(len(r.buf)) {
		return r.buf[from-r.at:][:n], nil
	}
	end := from + n
	for _, p := range r.places[i+1:] {
		next := p.at + int64(p.item.length)
		if p.fresh != nil || p.at < end || p.at > end+nearBytes || next > from+aheadBytes {
			break
		}
		end = next
	}
	if int64(cap(r.buf)) < end-from {
		r.buf = make([]byte, max(end-from, min(aheadBytes, int64(len(r.places)-i)<<10)))
	}
	r.buf, r.at = r.buf[:end-from], from
	if got, err := r.disk.ReadAt(r.buf, from); got < len(r.buf) {
		r.buf = r.buf[:0]
		if err == nil {
			err = io.ErrUnexpectedEOF
		}
		return nil, err
	}
	return r.buf[:n], nil
}

// deadLetter reads one dead letter.
func (r *reading) deadLetter(i int) (*Letter, error) {
	b, err := r.encoded(i)
	if err != nil {
		return nil, err
	}
	in := newReader(b)
	l := in.deadLetter()
	l.Index = r.places[i].item.index
	return l, in.error()
}
