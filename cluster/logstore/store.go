// Package logstore is the write-ahead log: the log store and stable store of the Raft library.
// Acknowledged events are here, checksummed and synced, until a segment of the engine contains
// them.
//
// The log is a sequence of files. Every call of StoreLogs is one write and one fsync for all its
// entries. While it runs, the Raft library collects the next proposals (group commit). Files are
// filled with zeros before use, so that an fsync does not have to persist a new length.
//
// All reads are verified. A bad record is either the rest of an unacknowledged write after a power
// failure, which Open clears, or corruption, which Open refuses. DESIGN.md in this directory
// describes the format and how the two are distinguished.
package logstore

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sort"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"spoor/internal/vfs"
)

// Limits and defaults of Options.
const (
	DefaultSegmentBytes = 16 << 20
	MinSegmentBytes     = 4 << 10
	MaxSegmentBytes     = 1 << 30
	DefaultStallLimit   = 5 * time.Second

	// markSyncEvery is the maximum age of unsynced changes of the high-water mark.
	markSyncEvery = time.Second
	// keepBufferBytes is the maximum buffer size kept between writes.
	keepBufferBytes = 8 << 20
)

// Options configure a log.
type Options struct {
	FS  vfs.FS
	Dir string
	// Cluster is the expected cluster id. Zero accepts any.
	Cluster ClusterID
	// NewCluster is the cluster id of a new log. It must not be zero if there is no log.
	NewCluster ClusterID
	// SegmentBytes is the maximum file size. Default: DefaultSegmentBytes. See also shortShare.
	SegmentBytes int64
	// StallLimit is the maximum duration of a disk operation. Default: DefaultStallLimit.
	StallLimit time.Duration
	// OnFatal is called once, from any goroutine, when a write fails or hangs. The process must
	// exit: the store accepts nothing any more.
	OnFatal func(error)
	Logger  *slog.Logger
}

// Store is an open log with consecutive indexes. It is safe for concurrent use. Reads continue
// during writes.
type Store struct {
	*poison
	opts    Options
	fs      vfs.FS
	log     *slog.Logger
	cluster ClusterID
	stable  *Stable

	// write is held by all changes of the log.
	write sync.Mutex
	meta  meta
	buf   []byte
	roll  bool // whether the next entry starts a new file

	// view guards what readers see.
	view     sync.RWMutex
	segments []*segment // ascending; appends go to the last one
	first    uint64     // 0 if the log is empty
	next     uint64     // index of the next entry; 0 if any index is valid

	markMu   sync.Mutex
	mark     *mark
	markWant bool // whether the mark was written but not synced

	spare spare
	stop  chan struct{}
	done  sync.WaitGroup
	once  sync.Once
}

// StableStore returns the store for the Raft library's term and vote.
func (s *Store) StableStore() *Stable { return s.stable }

// Cluster returns the cluster id.
func (s *Store) Cluster() ClusterID { return s.cluster }

// Failed returns the error that stopped the store, or nil.
func (s *Store) Failed() error { return s.failed() }

// Fail stops the store as a failed write does, for a caller that cannot go on after a failed read. It returns the first error.
func (s *Store) Fail(err error) error { return s.fail(err) }

// IsMonotonic tells the Raft library that indexes have no gaps, so that it deletes the old log when
// it installs a snapshot.
func (s *Store) IsMonotonic() bool { return true }

// FirstIndex returns the index of the oldest entry, or 0.
func (s *Store) FirstIndex() (uint64, error) {
	s.view.RLock()
	defer s.view.RUnlock()
	if s.first == s.next {
		return 0, nil
	}
	return s.first, nil
}

// LastIndex returns the index of the newest entry, or 0.
func (s *Store) LastIndex() (uint64, error) {
	s.view.RLock()
	defer s.view.RUnlock()
	if s.first == s.next {
		return 0, nil
	}
	return s.next - 1, nil
}

// find returns the segment that contains an index.
func (s *Store) find(index uint64) (*segment, bool) {
	if index < s.first || index >= s.next {
		return nil, false
	}
	i := sort.Search(len(s.segments), func(i int) bool { return s.segments[i].next() > index })
	return s.segments[i], true
}

// GetLog reads and verifies an entry. The caller owns its bytes.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	s.view.RLock()
	defer s.view.RUnlock()
	g, ok := s.find(index)
	if !ok {
		return raft.ErrLogNotFound
	}
	r, err := g.read(index)
	if err != nil {
		return err
	}
	r.entry(l)
	return nil
}

// Bytes returns the size on disk of the entries after one index up to another, as far as the log
// has them.
func (s *Store) Bytes(after, upTo uint64) int64 {
	s.view.RLock()
	defer s.view.RUnlock()
	return s.bytes(after, upTo)
}

func (s *Store) bytes(after, upTo uint64) int64 {
	if s.first == s.next {
		return 0
	}
	from, to := max(after+1, s.first), min(upTo, s.next-1)
	if from > to {
		return 0
	}
	a, _ := s.find(from)
	b, _ := s.find(to)
	return b.base + b.recordEnd(int(to-b.first)) - a.base - int64(a.offsets[from-a.first])
}

// EntriesWithin returns how many of the newest entries take at most this many bytes.
func (s *Store) EntriesWithin(bytes int64) uint64 {
	s.view.RLock()
	defer s.view.RUnlock()
	if s.first == s.next {
		return 0
	}
	last := s.next - 1
	n := sort.Search(int(s.next-s.first), func(n int) bool { return s.bytes(last-uint64(n)-1, last) > bytes })
	return uint64(n)
}

// StoreLog stores an entry.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs appends entries and returns when they are durable. After a disk error the store fails,
// see ErrFailed. ErrNoSpace and rejected entries leave it unchanged.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	s.write.Lock()
	defer s.write.Unlock()
	if err := s.failed(); err != nil {
		return err
	}
	if len(logs) == 0 {
		return nil
	}
	size, want := int64(0), s.next
	for _, l := range logs {
		if err := checkEntry(l, want); err != nil {
			return err
		}
		want = l.Index + 1
		size += int64(recordBytes(l))
	}
	if size > math.MaxUint32/2 {
		return fmt.Errorf("store log entries %d to %d: %d bytes exceed the limit", logs[0].Index, want-1, size)
	}
	g, err := s.room(size, logs[0].Index)
	if err != nil {
		return err
	}
	return s.append(g, logs, size)
}

// append writes entries to the end of g, which is the last segment or follows it.
func (s *Store) append(g *segment, logs []*raft.Log, size int64) error {
	b, start := s.buf[:0], g.end
	if int64(cap(b)) < size+segmentHeaderBytes {
		b = make([]byte, 0, size+segmentHeaderBytes)
	}
	if start == 0 {
		b = appendSegmentHeader(b, s.cluster, g.seq, logs[0].Index)
	}
	offsets := make([]uint32, 0, len(logs))
	for _, l := range logs {
		offsets = append(offsets, uint32(start)+uint32(len(b)))
		b = appendRecord(b, l, g.salt, uint32(start))
	}
	if s.buf = b; cap(b) > keepBufferBytes {
		s.buf = nil
	}
	err := s.watched("write", g.name, func() error {
		_, err := g.f.WriteAt(b, start)
		return err
	})
	if err == nil {
		err = s.watched("sync", g.name, g.f.Sync)
	}
	if err != nil {
		return s.fail(fmt.Errorf("store log entries from %d: %w", logs[0].Index, err))
	}
	s.publish(g, logs[0].Index, offsets, start+int64(len(b)))
	if g.end > g.f.Size()/2 {
		s.wantSpare()
	}
	return s.advanceMark(s.next - 1)
}

// publish makes durable entries visible to readers.
func (s *Store) publish(g *segment, first uint64, offsets []uint32, end int64) {
	s.view.Lock()
	defer s.view.Unlock()
	if g.end == 0 {
		g.first = first
		if n := len(s.segments); n > 0 {
			g.base = s.segments[n-1].base + s.segments[n-1].end
		}
		s.segments = append(s.segments, g)
	}
	if s.first == s.next { // the log was empty
		s.first = first
	}
	g.offsets = append(g.offsets, offsets...)
	g.end = end
	s.next = g.next()
}

func (s *Store) advanceMark(index uint64) error {
	s.markMu.Lock()
	defer s.markMu.Unlock()
	if err := s.mark.set(index); err != nil {
		return s.fail(fmt.Errorf("write %s: %w", s.mark.file.name, err))
	}
	s.markWant = true
	return nil
}

// syncMark syncs the mark if needed.
func (s *Store) syncMark() error {
	s.markMu.Lock()
	defer s.markMu.Unlock()
	if !s.markWant {
		return nil
	}
	if err := s.watched("sync", s.mark.file.name, s.mark.file.f.Sync); err != nil {
		return s.fail(fmt.Errorf("sync %s: %w", s.mark.file.name, err))
	}
	s.markWant = false
	return nil
}

// Close closes the store, also after a failure. Entries are already durable.
func (s *Store) Close() error {
	var err error
	s.once.Do(func() {
		close(s.stop)
		s.wakeSpare()
		s.done.Wait()
		s.write.Lock()
		defer s.write.Unlock()
		if s.failed() == nil {
			err = s.syncMark()
		}
		s.end()
		err = errors.Join(err, s.closeFiles())
	})
	return err
}

func (s *Store) closeFiles() error {
	s.view.Lock()
	defer s.view.Unlock()
	var errs []error
	for _, g := range s.segments {
		errs = append(errs, g.f.Close())
	}
	s.segments = nil
	s.first = 0
	s.next = 0
	if g := s.spare.take(); g != nil {
		errs = append(errs, g.f.Close())
	}
	return errors.Join(append(errs, s.mark.file.f.Close(), s.stable.close())...)
}
