// Package audit stores the audit log: who did what, when and from where.
//
// Records come through the log of the cluster, so all replicas have the same ones in the same order.
// Applying an entry numbers its records and chains them: each contains the hash of the one before
// it. Memory holds the records that no checkpoint has written yet, and where to find the others in
// the file (file.go). Nothing can change a record; only the oldest ones can be deleted.
package audit

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"spoor/internal/vfs"
	"spoor/segment/encoding"
)

// Record is a record that is to be stored.
type Record struct {
	Time int64  // microseconds since the Unix epoch
	JSON []byte // an object with at least one member, in one line
}

// Limits of an entry.
const (
	MaxRecords     = 4096
	MaxRecordBytes = 16 << 10
)

// ErrEntry is wrapped if an entry is invalid.
var ErrEntry = errors.New("invalid entry of the audit log")

// AppendEntry encodes records. Those with a number below first are deleted. The result can be followed
// by other data.
//
//	| uvarint first | uvarint records | records: varint time | text JSON |
//
// A string is a uvarint length and its bytes.
func AppendEntry(dst []byte, first uint64, records []Record) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, first), uint64(len(records)))
	for i := range records {
		dst = binary.AppendVarint(dst, records[i].Time)
		dst = binary.AppendUvarint(dst, uint64(len(records[i].JSON)))
		dst = append(dst, records[i].JSON...)
	}
	return dst
}

// ReadEntry decodes what AppendEntry has encoded, and returns the data after it. The records point into
// b.
func ReadEntry(b []byte) (first uint64, records []Record, rest []byte, err error) {
	r := encoding.NewLane(b)
	first = r.Uvarint()
	n := r.Uvarint()
	for i := uint64(0); i < n && n <= MaxRecords && r.Err() == nil; i++ {
		record := Record{Time: r.Varint()}
		record.JSON = r.Bytes(r.Count(len(r.Rest())))
		if len(record.JSON) > MaxRecordBytes {
			return 0, nil, nil, fmt.Errorf("%w: record %d has %d bytes, the limit is %d", ErrEntry, i, len(record.JSON), MaxRecordBytes)
		}
		isObject := len(record.JSON) > 2 && record.JSON[0] == '{' && record.JSON[len(record.JSON)-1] == '}'
		if r.Err() == nil && (!isObject || bytes.IndexByte(record.JSON, '\n') >= 0) {
			return 0, nil, nil, fmt.Errorf("%w: record %d is not an object in one line", ErrEntry, i)
		}
		records = append(records, record)
	}
	if r.Err() != nil || n > MaxRecords {
		return 0, nil, nil, fmt.Errorf("%w: %d records in %d bytes", ErrEntry, n, len(b))
	}
	return first, records, r.Rest(), nil
}

// Hash identifies a record and all before it.
type Hash [sha256.Size]byte

// String returns the hash in hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// A stored record is a line of JSON. Its last member is the SHA-256 of the text before that member:
//
//	{"seq":17,"index":4021, … ,"prev":"<hash of record 16>","hash":"<hash>"}
const hashMember = `,"hash":"`

// appendLine appends a record with its number, its log index and both hashes.
func appendLine(dst []byte, seq, index uint64, object []byte, prev Hash) ([]byte, Hash) {
	start := len(dst)
	dst = strconv.AppendUint(append(dst, `{"seq":`...), seq, 10)
	dst = strconv.AppendUint(append(dst, `,"index":`...), index, 10)
	dst = append(append(dst, ','), object[1:len(object)-1]...)
	dst = append(hex.AppendEncode(append(dst, `,"prev":"`...), prev[:]), '"')
	hash := Hash(sha256.Sum256(dst[start:]))
	dst = hex.AppendEncode(append(dst, hashMember...), hash[:])
	return append(dst, "\"}\n"...), hash
}

// Position says how far an audit log goes.
type Position struct {
	First uint64 // number of the oldest record
	Next  uint64 // number of the next record
	Head  Hash   // of the newest record; zeros if there never was one
}

// Store holds the records. Changes must come from one goroutine; reading is safe for concurrent use. It
// must be closed.
type Store struct {
	mu sync.RWMutex
	Position
	last    uint64          // log index of the last entry
	runs    []run           // in the file, oldest first
	fresh   run             // not in the file yet
	lines   []byte          // of fresh; only appended to
	changed bool            // since the last Save
	disk    *vfs.SharedFile // nil if there is no file yet
	file    fileState
}

// run describes consecutive records.
type run struct {
	first    uint64 // number of the first record
	n        int
	from, to int64 // the earliest and the latest time, in microseconds
	lines    int64 // bytes of their lines
	at       int64 // position of the frame in the file
	length   int64 // of the frame
}

func (r *run) add(time int64) {
	if r.n == 0 {
		r.from, r.to = time, time
	}
	r.from, r.to = min(r.from, time), max(r.to, time)
	r.n++
}

// end is the number of the record after the last one.
func (r *run) end() uint64 { return r.first + uint64(r.n) }

// New returns an empty store.
func New() *Store { return &Store{Position: Position{First: 1, Next: 1}, fresh: run{first: 1}} }

// Append applies an entry and returns the data after the records. An entry that was already applied
// changes nothing.
func (s *Store) Append(index uint64, body []byte) (rest []byte, err error) {
	first, records, rest, err := ReadEntry(body)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if index <= s.last {
		return rest, nil
	}
	s.last, s.changed = index, true
	before := len(s.lines)
	for _, r := range records {
		s.lines, s.Head = appendLine(s.lines, s.Next, index, r.JSON, s.Head)
		s.fresh.add(r.Time)
		s.Next++
	}
	s.fresh.lines += int64(len(s.lines) - before)
	s.First = max(s.First, min(first, s.Next))
	return rest, nil
}

// Waiting returns the number of bytes that wait for a checkpoint.
func (s *Store) Waiting() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.lines)
}

// Where returns how far the log goes.
func (s *Store) Where() Position {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.Position
}

// FirstSince returns the number of the oldest record that must stay if everything before a time, in
// microseconds, is deleted. It may keep older ones.
func (s *Store) FirstSince(time int64) uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i := range s.runs {
		if s.runs[i].to >= time {
			return max(s.runs[i].first, s.First)
		}
	}
	if s.fresh.n > 0 && s.fresh.to < time {
		return s.Next
	}
	return max(s.fresh.first, s.First)
}

// FirstWithin returns the number of the oldest record that can stay if all lines together must have at
// most limit bytes.
func (s *Store) FirstWithin(limit int64) uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	limit -= s.fresh.lines
	for i := len(s.runs) - 1; i >= 0; i-- {
		if limit -= s.runs[i].lines; limit < 0 {
			return max(s.runs[i].end(), s.First)
		}
	}
	return s.First
}

// OldestTime returns a time before that of all records, in microseconds; 0 if there are none.
func (s *Store) OldestTime() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i := range s.runs {
		if s.runs[i].n > 0 && s.runs[i].end() > s.First {
			return s.runs[i].from
		}
	}
	return s.fresh.from
}

// Range selects records.
type Range struct {
	From, To int64  // time in microseconds: [From, To); 0 for no end. Others may be included, too
	After    uint64 // only higher numbers
	Before   uint64 // only lower numbers; 0 for no end
}

func (r *Range) overlaps(part *run) bool {
	return part.n > 0 && part.end() > r.After+1 && (r.Before == 0 || part.first < r.Before) &&
		part.to >= r.From && (r.To == 0 || part.from < r.To)
}

// Newest calls f with the lines of records, the newest first, until it returns false. A line is valid
// until f returns. Corruption returns an ErrFile.
func (s *Store) Newest(in Range, f func(seq uint64, line []byte) bool) error {
	return s.each(in, true, f)
}

// Oldest is like Newest, but the oldest come first.
func (s *Store) Oldest(in Range, f func(seq uint64, line []byte) bool) error {
	return s.each(in, false, f)
}

func (s *Store) each(in Range, backward bool, f func(seq uint64, line []byte) bool) error {
	s.mu.RLock()
	parts := make([]run, 0, 8)
	for i := range s.runs {
		if in.overlaps(&s.runs[i]) {
			parts = append(parts, s.runs[i])
		}
	}
	fresh, lines := s.fresh, s.lines
	if in.overlaps(&fresh) {
		parts = append(parts, fresh)
	}
	in.After = max(in.After, s.First-1)
	disk := s.disk.Use()
	s.mu.RUnlock()
	defer disk.Release()
	if backward {
		slices.Reverse(parts)
	}
	var buffers frameBuffers
	for i := range parts {
		part := &parts[i]
		text := lines
		if part.length > 0 {
			var err error
			if text, err = readLines(disk, part, &buffers); err != nil {
				return err
			}
		}
		if !eachLine(text, part, in, backward, f) {
			return nil
		}
	}
	return nil
}

// eachLine returns false as soon as f does.
func eachLine(text []byte, part *run, in Range, backward bool, f func(seq uint64, line []byte) bool) bool {
	seq := part.first
	if backward {
		seq = part.end() - 1
	}
	for len(text) > 0 {
		var line []byte
		if backward {
			start := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
			line, text = text[start:len(text)-1], text[:start]
		} else {
			line, text, _ = bytes.Cut(text, []byte{'\n'})
		}
		if seq > in.After && (in.Before == 0 || seq < in.Before) && !f(seq, line) {
			return false
		}
		if backward {
			seq--
		} else {
			seq++
		}
	}
	return true
}
