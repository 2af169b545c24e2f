// Package deadletter stores events that a schema or policy rejected. They are kept until they are
// processed again, deleted, or expire.
//
// Only log entries change dead letters, so all replicas have the same ones. Each entry carries the
// limits for expiry. They are stored in a file to which checkpoints append (file.go). Memory holds
// an index for counting and filtering, and the dead letters that no checkpoint has written yet;
// others are read from the file (disk.go).
package deadletter

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unique"

	"github.com/cespare/xxhash/v2"

	"spoor/internal/vfs"
	"spoor/segment/encoding"
)

// Letter is a rejected event. It must not be modified.
type Letter struct {
	ID       string // the eventId, which is unique among dead letters
	Name     string // the eventName
	Source   string // source of the write key; may be empty
	Reason   string // error code
	Message  string // error message
	Path     string // path of the invalid value; may be empty
	Version  int    // schema version that rejected it, or 0
	Received int64  // microseconds since the Unix epoch
	Event    []byte // JSON after redaction, with eventId and timestamp
	Index    uint64 // log index
}

// size returns how much a dead letter counts. It must never change, or replicas would expire
// different ones.
func (l *Letter) size() int64 {
	const rest = 200 // size of the index: item, map and queue
	return int64(rest + len(l.ID) + len(l.Name) + len(l.Source) + len(l.Reason) + len(l.Message) + len(l.Path) +
		len(l.Event))
}

// Bounds limit the stored dead letters. Every entry carries them, so that all replicas expire the
// same ones.
type Bounds struct {
	Bytes  int64 // total size; the oldest expire first
	Oldest int64 // time of receipt before which dead letters expire, in microseconds since the Unix epoch
	// Fair makes room at the expense of the source with the most bytes, so that it cannot push out the dead letters of others.
	Fair bool
}

// fairBit marks fair bounds in their bytes.
const fairBit = 1 << 40

// HasFairBounds reports whether the body of an entry begins with fair bounds.
func HasFairBounds(body []byte) bool { return newReader(body).bounds().Fair }

func (r *reader) bounds() Bounds {
	bytes := r.Uvarint()
	return Bounds{Bytes: int64(min(bytes&^fairBit, MaxBytes)), Oldest: r.Varint(), Fair: bytes&fairBit != 0}
}

// MaxBytes is the maximum of Bounds.Bytes. The index in memory is at most as large as the dead
// letters.
const MaxBytes = 1 << 30

// ErrEntry is wrapped if an entry is invalid.
var ErrEntry = errors.New("invalid entry of dead letters")

// AppendBounds starts the body of an entry:
//
//	| uvarint bytes, plus fairBit | varint oldest |
//
// It is followed by dead letters to store, or by the ids of those to delete.
func AppendBounds(dst []byte, b Bounds) []byte {
	if b.Fair {
		b.Bytes |= fairBit
	}
	return binary.AppendVarint(binary.AppendUvarint(dst, uint64(b.Bytes)), b.Oldest)
}

// Append encodes a dead letter without its log index:
//
//	| text id | name | source | reason | message | path | uvarint version | varint received | text event |
//
// A string is a uvarint length and its bytes.
func Append(dst []byte, l *Letter) []byte {
	for _, t := range []string{l.ID, l.Name, l.Source, l.Reason, l.Message, l.Path} {
		dst = encoding.AppendPrefixed(dst, t)
	}
	dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(l.Version)), l.Received)
	return encoding.AppendPrefixed(dst, l.Event)
}

// Decode returns dead letters that Append has encoded.
func Decode(encoded []byte) (deadLetters []*Letter, err error) {
	r := newReader(encoded)
	for r.more() && r.error() == nil {
		deadLetters = append(deadLetters, r.deadLetter())
	}
	return deadLetters, r.error()
}

// reader decodes an entry. After an error it returns zeros.
type reader struct {
	*encoding.Lane
	nameless bool // whether a dead letter had no id
}

func newReader(b []byte) *reader { return &reader{Lane: encoding.NewLane(b)} }

func (r *reader) more() bool { return len(r.Rest()) > 0 }

// error returns the first error: after truncated data there is no valid id either.
func (r *reader) error() error {
	switch {
	case r.nameless:
		return fmt.Errorf("%w: a dead letter without an id", ErrEntry)
	case r.Err() != nil:
		return fmt.Errorf("%w: truncated entry", ErrEntry)
	}
	return nil
}

func (r *reader) deadLetter() *Letter {
	l := &Letter{}
	for _, t := range []*string{&l.ID, &l.Name, &l.Source, &l.Reason, &l.Message, &l.Path} {
		*t = string(r.Prefixed())
	}
	l.Version, l.Received = int(r.Uvarint()), r.Varint()
	l.Event = slices.Clone(r.Prefixed())
	r.nameless = r.nameless || r.Err() == nil && l.ID == ""
	return l
}

// Kinds of operations in entries and in the file.
const (
	opPut    byte = 1
	opRemove byte = 2
	opWhole  byte = 3 // only in files
)

// item is a dead letter in the index. Only place changes.
type item struct {
	id       string
	labels   unique.Handle[labels]
	received int64
	index    uint64
	size     uint32 // size that counts for the limit
	length   uint32 // encoded length
	sum      uint64 // see sumOf
	place    int64  // position in the file, or in the body of the entry until the next checkpoint
}

// labels are values that many dead letters share.
type labels struct {
	Name, Source, Reason, Path string
	Version                    int
}

// sumOf returns the checksum of an encoded dead letter: XXH64 of its contribution to the hash of
// the state, "l" and two strings.
func sumOf(encoded []byte, index uint64) uint64 {
	b := encoding.AppendPrefixed(append(make([]byte, 0, len(encoded)+32), 'l'), encoded)
	return xxhash.Sum64(encoding.AppendPrefixed(b, binary.AppendUvarint(nil, index)))
}

// Store holds the dead letters. Changes must come from one goroutine; reading is safe for
// concurrent use. It must be closed.
type Store struct {
	mu       sync.RWMutex
	byID     map[string]*item
	queue    []*item // in log order; deleted ones have an empty id
	gone     int     // number of deleted ones in queue
	bytes    int64
	bySource map[string]int64 // bytes
	last     uint64           // log index of the last entry
	disk     *vfs.SharedFile  // nil if there is no file yet
	journal
}

// New returns an empty store.
func New() *Store {
	return &Store{byID: map[string]*item{}, bySource: map[string]int64{}, journal: journal{fresh: map[*item]fresh{}}}
}

// Put applies an entry that stores dead letters. Existing ids are skipped, as are entries that were
// already applied.
func (s *Store) Put(index uint64, body []byte) (stored int, err error) {
	return s.apply(index, opPut, body)
}

// Remove applies an entry that deletes dead letters by id. Unknown ids are ignored.
func (s *Store) Remove(index uint64, body []byte) (removed int, err error) {
	return s.apply(index, opRemove, body)
}

// Erase deletes the dead letters with a log index of at least since for which gone returns true, on
// behalf of the log entry index, and returns their number. It must be called by the applying
// goroutine. The next checkpoint rewrites the file, so that no data remains. After an error nothing
// has changed.
func (s *Store) Erase(index, since uint64, gone func(l *Letter) bool) (n int, err error) {
	s.mu.RLock()
	done := index < s.last // before the store was opened
	from, _ := slices.BinarySearchFunc(s.queue, &item{index: since}, order)
	r := s.reading(s.queue[from:])
	s.mu.RUnlock()
	defer r.close()
	if done {
		return 0, nil
	}
	var out []*item
	for i := range r.places {
		l, err := r.deadLetter(i)
		if err != nil {
			return 0, err
		}
		if gone(l) {
			out = append(out, r.places[i].item)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = index
	for _, it := range out {
		s.clear(s.at(it))
	}
	s.shrink()
	s.rewrite = s.rewrite || len(out) > 0
	return len(out), nil
}

func (s *Store) apply(index uint64, op byte, body []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index <= s.last {
		return 0, nil
	}
	added, n, err := s.change(index, op, body)
	if err != nil {
		return 0, err
	}
	s.note(index, op, body, added)
	return n, nil
}

// change applies an operation. It returns the added dead letters, with positions in body, and how
// many were added or deleted. It validates the whole body first.
func (s *Store) change(index uint64, op byte, body []byte) (added []*item, n int, err error) {
	r := newReader(body)
	b := r.bounds()
	var put []*item
	var ids []string
	for r.more() {
		if op == opPut {
			put = append(put, r.item(body, index))
		} else {
			ids = append(ids, string(r.Prefixed()))
		}
	}
	if err := r.error(); err != nil {
		return nil, 0, err
	}
	for _, it := range put {
		if s.byID[it.id] == nil {
			s.add(it)
			added = append(added, it)
		}
	}
	n = len(added)
	for _, id := range ids {
		if it := s.byID[id]; it != nil {
			s.clear(s.at(it))
			s.shrink()
			n++
		}
	}
	s.expire(b)
	s.last = index
	return added, n, nil
}

// item decodes a dead letter; r holds the rest of body.
func (r *reader) item(body []byte, index uint64) *item {
	at := len(body) - len(r.Rest())
	l := r.deadLetter()
	encoded := body[at : len(body)-len(r.Rest())]
	return &item{
		id: l.ID, labels: unique.Make(labels{l.Name, l.Source, l.Reason, l.Path, l.Version}), received: l.Received,
		index: index,
		size:  uint32(l.size()), length: uint32(len(encoded)), sum: sumOf(encoded, index), place: int64(at),
	}
}

// order compares log indexes. Deleted items keep theirs, so that the queue stays sorted.
func order(a, b *item) int { return cmp.Compare(a.index, b.index) }

// at returns the position of an item in the queue, which must contain it.
func (s *Store) at(it *item) int {
	i, _ := slices.BinarySearchFunc(s.queue, it, order)
	for s.queue[i] != it {
		i++
	}
	return i
}

func (s *Store) add(it *item) {
	s.byID[it.id] = it
	s.queue = append(s.queue, it)
	s.bytes += int64(it.size)
	s.bySource[it.labels.Value().Source] += int64(it.size)
}

// forget removes an item from everything but the queue.
func (s *Store) forget(it *item) {
	delete(s.byID, it.id)
	delete(s.fresh, it)
	s.bytes -= int64(it.size)
	source := it.labels.Value().Source
	if s.bySource[source] -= int64(it.size); s.bySource[source] == 0 {
		delete(s.bySource, source)
	}
}

// clear removes an item from the queue but keeps its slot.
func (s *Store) clear(i int) {
	s.forget(s.queue[i])
	s.queue[i] = &item{index: s.queue[i].index}
	s.gone++
}

// shrink removes empty slots from the queue if there are many.
func (s *Store) shrink() {
	if s.gone > len(s.queue)/2 {
		s.queue = slices.DeleteFunc(s.queue, isGone)
		s.gone = 0
	}
}

func isGone(it *item) bool { return it.id == "" }

// expire deletes the oldest dead letters until the limits are met.
func (s *Store) expire(b Bounds) {
	i := 0
	for ; i < len(s.queue); i++ {
		it := s.queue[i]
		if isGone(it) {
			s.gone--
			continue
		}
		if it.received >= b.Oldest && (b.Fair || s.bytes <= b.Bytes) {
			break
		}
		s.forget(it)
	}
	if i > 0 {
		s.queue = slices.Delete(s.queue, 0, i)
	}
	next := map[string]int{} // by source: where in the queue its oldest dead letter is, at the earliest
	for s.bytes > b.Bytes {
		source := s.largestSource()
		at := next[source]
		for isGone(s.queue[at]) || s.queue[at].labels.Value().Source != source {
			at++
		}
		s.clear(at)
		next[source] = at
	}
	s.shrink()
}

// largestSource returns the source with the most bytes, and of several the first by name.
func (s *Store) largestSource() (largest string) {
	most := int64(0)
	for source, bytes := range s.bySource {
		if bytes > most || bytes == most && source < largest {
			largest, most = source, bytes
		}
	}
	return largest
}

// Filter selects dead letters. Empty fields match everything.
type Filter struct {
	Name, Reason, Source, Path string
	From, To                   int64 // time of receipt: [From, To); 0 means no end
}

func (f *Filter) has(it *item) bool {
	if isGone(it) || it.received < f.From || f.To != 0 && it.received >= f.To {
		return false
	}
	l := it.labels.Value()
	return (f.Name == "" || f.Name == l.Name) && (f.Reason == "" || f.Reason == l.Reason) &&
		(f.Source == "" || f.Source == l.Source) &&
		(f.Path == "" || f.Path == l.Path)
}

// List returns dead letters in log order after the given id, which must exist unless it is empty.
// It returns at most limit, and at most one if more exceed maxBytes. more reports whether there are
// others. Corruption returns an ErrFile.
func (s *Store) List(f Filter, after string, limit, maxBytes int) (list []*Letter, more bool, err error) {
	s.mu.RLock()
	items, more := s.listed(f, after, limit, maxBytes)
	r := s.reading(items)
	s.mu.RUnlock()
	defer r.close()
	for i := range r.places {
		l, err := r.deadLetter(i)
		if err != nil {
			return nil, false, err
		}
		list = append(list, l)
	}
	return list, more, nil
}

// IDs returns the ids that List would return without a limit on bytes. It does not read the file.
func (s *Store) IDs(f Filter, after string, limit int) (ids []string, more bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	items, more := s.listed(f, after, limit, MaxBytes)
	for _, it := range items {
		ids = append(ids, it.id)
	}
	return ids, more
}

func (s *Store) listed(f Filter, after string, limit, maxBytes int) (list []*item, more bool) {
	from := 0
	if after != "" {
		it := s.byID[after]
		if it == nil {
			return nil, false
		}
		from = s.at(it) + 1
	}
	for _, it := range s.queue[from:] {
		if !f.has(it) {
			continue
		}
		if maxBytes -= int(it.length); len(list) == limit || maxBytes < 0 && len(list) > 0 {
			return list, true
		}
		list = append(list, it)
	}
	return list, false
}

// Count is the number of dead letters with the same name and reason.
type Count struct {
	Name        string `json:"event"`
	Reason      string `json:"reason"`
	Path        string `json:"path,omitempty"`
	Version     int    `json:"version,omitzero"`
	DeadLetters int    `json:"letters"`
	Bytes       int64  `json:"bytes"`
}

// Counts counts dead letters by name, reason, path and version, largest first.
func (s *Store) Counts(f Filter) []Count {
	s.mu.RLock()
	defer s.mu.RUnlock()
	by := map[Count]*Count{}
	for _, it := range s.queue {
		if !f.has(it) {
			continue
		}
		l := it.labels.Value()
		key := Count{Name: l.Name, Reason: l.Reason, Path: l.Path, Version: l.Version}
		c := by[key]
		if c == nil {
			kept := key
			c = &kept
			by[key] = c
		}
		c.DeadLetters++
		c.Bytes += int64(it.size)
	}
	out := make([]Count, 0, len(by))
	for _, c := range by {
		out = append(out, *c)
	}
	slices.SortFunc(out, func(a, b Count) int {
		return cmp.Or(cmp.Compare(b.DeadLetters, a.DeadLetters), strings.Compare(a.Name, b.Name),
			strings.Compare(a.Reason, b.Reason), strings.Compare(a.Path, b.Path), cmp.Compare(a.Version, b.Version))
	})
	return out
}

// Len returns the number of dead letters, their size, and when the oldest was received, or zeros.
func (s *Store) Len() (deadLetters int, bytes, oldest int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, it := range s.queue {
		if !isGone(it) {
			oldest = it.received
			break
		}
	}
	return len(s.byID), s.bytes, oldest
}

// Each calls f for every dead letter in log order. Corruption returns an ErrFile.
func (s *Store) Each(f func(*Letter)) error {
	s.mu.RLock()
	r := s.reading(s.queue)
	s.mu.RUnlock()
	defer r.close()
	for i := range r.places {
		l, err := r.deadLetter(i)
		if err != nil {
			return err
		}
		f(l)
	}
	return nil
}

// EachSum calls f with the checksum of every dead letter, which is its contribution to the hash of
// the state. It does not read the file. f must not call the store.
func (s *Store) EachSum(f func(sum uint64)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, it := range s.queue {
		if !isGone(it) {
			f(it.sum)
		}
	}
}
