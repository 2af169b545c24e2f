package collect

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"spoor/cluster/logstore"
	"spoor/internal/vfs"
	"spoor/server/core/admission"
	"spoor/server/ingestion/collect/records"
)

// bufferLog identifies the log of a buffer. It belongs to no cluster.
var bufferLog = logstore.ClusterID{'c', 'o', 'l', 'l', 'e', 'c', 't', 'o', 'r'}

const (
	// bufferFileBytes is the size of a file of the buffer. Two are there also if it is empty.
	bufferFileBytes = 16 << 20
	// MinBufferBytes is the smallest limit for the buffer.
	MinBufferBytes = 4 * bufferFileBytes
	// maxEntryBytes is the size of an entry, unless it has a single record.
	maxEntryBytes = 4 << 20
	// fullPause is when clients should come back if the buffer is full.
	fullPause = 10 * time.Second
)

// buffer keeps lists of records on disk, in order, until Kafka has them. Its files are those of the Raft log: synced before put returns, with a
// checksum for each entry.
type buffer struct {
	log *logstore.Store
	max int64 // bytes

	mu   sync.Mutex
	next uint64 // index of the next entry
}

func openBuffer(fsys vfs.FS, dir string, maxBytes int64, log *slog.Logger, onFatal func(error)) (*buffer, error) {
	store, err := logstore.Open(logstore.Options{
		FS: fsys, Dir: dir, Cluster: bufferLog, NewCluster: bufferLog, SegmentBytes: bufferFileBytes, OnFatal: onFatal, Logger: log,
	})
	if err != nil {
		return nil, fmt.Errorf("open the buffer: %w", err)
	}
	last, err := store.LastIndex()
	if err != nil {
		return nil, errors.Join(err, store.Close())
	}
	return &buffer{log: store, max: maxBytes, next: last + 1}, nil
}

// errFull refuses events that fit neither into the topic nor into the buffer. Nothing was stored.
var errFull = &admission.BusyError{Resource: admission.Buffer, RetryAfter: fullPause}

// put returns when the records are on disk.
func (b *buffer) put(list []byte) error {
	pieces, err := split(list)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes()+int64(len(list)) > b.max {
		return errFull
	}
	entries := make([]*raft.Log, len(pieces))
	for i, piece := range pieces {
		entries[i] = &raft.Log{Index: b.next + uint64(i), Data: piece}
	}
	err = b.log.StoreLogs(entries)
	if errors.Is(err, logstore.ErrNoSpace) {
		return errFull
	}
	if err == nil {
		b.next += uint64(len(pieces))
	}
	return err
}

// split divides a list between its records, so that each piece fits into an entry.
func split(list []byte) (pieces [][]byte, err error) {
	if len(list) <= maxEntryBytes {
		return [][]byte{list}, nil
	}
	start, end := 0, 0
	err = records.Each(list, func(key, value []byte) {
		size := records.SizeOf(key, value)
		if end > start && end+size-start > maxEntryBytes {
			pieces = append(pieces, list[start:end])
			start = end
		}
		end += size
	})
	return append(pieces, list[start:end]), err
}

// bytes returns how much is in the buffer.
func (b *buffer) bytes() int64 { return b.log.Bytes(0, math.MaxUint64) }

// oldest returns lists of about size bytes, and the index of the last one; 0 if there are none.
func (b *buffer) oldest(size int) (lists [][]byte, last uint64, err error) {
	first, err := b.log.FirstIndex()
	if err != nil || first == 0 {
		return nil, 0, err
	}
	newest, err := b.log.LastIndex()
	if err != nil {
		return nil, 0, err
	}
	for index := first; index <= newest && size > 0; index++ {
		var entry raft.Log
		if err := b.log.GetLog(index, &entry); err != nil {
			return nil, 0, fmt.Errorf("read the buffer: %w", err)
		}
		lists = append(lists, entry.Data)
		size -= len(entry.Data)
		last = index
	}
	return lists, last, nil
}

// drop removes everything up to an index.
func (b *buffer) drop(last uint64) error { return b.log.DeleteRange(0, last) }

func (b *buffer) close() error { return b.log.Close() }
