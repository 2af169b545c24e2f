// Package ingest turns the events of many requests into few log entries.
//
// On the path of an event it comes after admission and before the log. A Decompressor unpacks the
// body of a request. A Collector decodes it, together with other requests, into a shared batch; when
// the log is idle or the batch is full, it commits the batch as one log entry and tells each request
// which of its events were new. So an idle log stores a single event at once, and a busy log stores
// everything that arrived in the meantime.
//
// Identify calls among the events go through an IdentifyBatch: they change persons, not rows, and
// become log entries of their own after the events.
package ingest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine/deadletter"
	"spoor/engine/event"
	"spoor/internal/cores"
	"spoor/segment/batch"
	"spoor/server/core/api"
)

// Log commits log entries.
type Log interface {
	// EventsEntry appends the log entry that stores b to dst.
	EventsEntry(dst []byte, b *batch.Batch) []byte
	// CommitEvents returns when the entry is durable and applied. After an error the log may keep
	// entry; otherwise the caller may reuse it.
	CommitEvents(ctx context.Context, entry []byte) (v Verdicts, index uint64, err error)
	// CommitDeadLetters returns when dead letters, encoded by deadletter.Append, are durable and applied.
	CommitDeadLetters(ctx context.Context, b deadletter.Bounds, encoded []byte) (index uint64, err error)
}

// Verdicts holds the outcome of each row of a log entry. A nil list means that no row is concerned.
type Verdicts struct {
	// Duplicate is set for rows whose eventId was stored before.
	Duplicate []bool
	// Refused is the reason why a row was not stored; nil for stored rows and duplicates.
	Refused []*event.Reject
	// DeadLetters are the dead letters of refused rows; nil for all other rows.
	DeadLetters []*deadletter.Letter

	deadLettersErr error // the dead letters could not be stored
}

// Errors of a request. Errors of Log are returned as they are.
var (
	// ErrClosed: the collector is shutting down. Nothing was stored.
	ErrClosed = api.ErrShuttingDown
	// ErrPartly: the dead letters of the request could not be stored. Some of its events may be stored.
	ErrPartly = fmt.Errorf("rejected events could not be stored as dead letters: %w", api.ErrUnknown)
	// ErrTooManyEvents: the body has more events than allowed. Nothing was stored.
	ErrTooManyEvents = errors.New("too many events in one request")
)

// A log entry holds 1.5 MiB at most. A batch is sealed as soon as it reaches sealBytes or sealRows. The
// last body or event may exceed that by up to MaxEventBytes.
const (
	sealBytes = 384 << 10 // of the encoded batch, estimated
	sealRows  = 4096
	// Bodies up to this size share a batch with other requests.
	maxSharedBody = 256 << 10
	// MaxEventBytes is the upper limit for CollectorOptions.Limits.EventBytes.
	MaxEventBytes = 1 << 20
	// maxInFlight is how many entries wait for the log at once. Only full batches use more than the
	// first place: other batches gain rows by waiting.
	maxInFlight = 8
	// maxFreeBuilders limits the memory of idle builders.
	maxFreeBuilders = 16
)

// CollectorOptions configure a Collector. Zero values select the defaults.
type CollectorOptions struct {
	Limits        event.Limits  // default event.DefaultLimits(), events of at most MaxEventBytes
	MaxEvents     int           // of one request; default 10,000
	CommitTimeout time.Duration // for one log entry; default 10 s
	Now           func() time.Time
	// Elapsed is a monotonic clock for measuring the log; default the system's.
	Elapsed func() time.Duration
	// Random fills p with random bytes for new eventIds; default crypto/rand. It is called from
	// several goroutines, but by one builder at a time.
	Random func(p []byte)
	// Governor returns what validates and redacts the events of one builder; nil accepts all events.
	Governor func() event.Governor
	// Duplicates is called with each batch that contains duplicates. It must not keep the arguments.
	Duplicates func(b *batch.Batch, duplicate []bool)
	// IsBehind reports whether the store will soon make all writes wait; nil means never.
	IsBehind func() bool
	// DeadLetterBounds returns which dead letters to keep at a time; default: as many as fit.
	DeadLetterBounds func(now time.Time) deadletter.Bounds
}

func (o *CollectorOptions) setDefaults() {
	if o.Limits == (event.Limits{}) {
		o.Limits = event.DefaultLimits()
	}
	o.Limits.EventBytes = min(o.Limits.EventBytes, MaxEventBytes)
	if o.MaxEvents == 0 {
		o.MaxEvents = 10_000
	}
	if o.CommitTimeout == 0 {
		o.CommitTimeout = 10 * time.Second
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Elapsed == nil {
		start := time.Now()
		o.Elapsed = func() time.Duration { return time.Since(start) }
	}
	if o.DeadLetterBounds == nil {
		o.DeadLetterBounds = func(time.Time) deadletter.Bounds { return deadletter.Bounds{Bytes: deadletter.MaxBytes} }
	}
	if o.Random == nil {
		o.Random = cryptoRandom
	}
}

// Collector gathers the events of requests and commits them. It is safe for concurrent use.
type Collector struct {
	log  Log
	opts CollectorOptions

	decoders chan struct{} // held while a body is decoded, one for each CPU: more would split batches

	mu          sync.Mutex
	work        sync.Cond        // a committer may find an entry, or the collector was closed
	open        []*builder       // with rows, not full; the last one takes the next request
	full        []entry          // ready to commit, oldest first
	free        []*builder       // without rows
	deadLetters *deadLetterChunk // the entry of full that takes more dead letters, or nil
	inFlight    int              // entries
	overtook    int              // full entries in a row that went before an open builder
	inside      int              // requests
	closed      bool
	drained     sync.Cond // the last request has left after Close

	fairness   fairness
	lastCommit time.Duration // how long it took

	background sync.WaitGroup
	minCommit  atomic.Int64 // nanoseconds, see CommitLatency; written under mu
	stats      Stats
}

// Stats are counters since the start of the collector.
type Stats struct {
	Entries  uint64 // log entries committed
	Rows     uint64 // rows in them
	Failed   uint64 // log entries that failed
	Waiting  int    // requests inside the collector now
	Gathered int    // rows that are decoded and wait for the log now
}

// NewCollector returns a collector that commits to log until Close.
func NewCollector(log Log, opts CollectorOptions) *Collector {
	opts.setDefaults()
	c := &Collector{log: log, opts: opts, decoders: make(chan struct{}, cores.Count())}
	c.work.L = &c.mu
	c.drained.L = &c.mu
	c.fairness.init(&c.mu)
	c.background.Go(c.wakeLoop)
	for range maxInFlight {
		c.background.Go(c.commitLoop)
	}
	return c
}

// CommitLatency returns how long an unloaded log takes for an entry: roughly the minimum of recent commits.
func (c *Collector) CommitLatency() time.Duration { return time.Duration(c.minCommit.Load()) }

// Close refuses new requests, waits for those inside, and stops.
func (c *Collector) Close() {
	c.mu.Lock()
	c.closed = true
	for c.inside > 0 {
		c.drained.Wait()
	}
	c.work.Broadcast()
	c.fairness.wake.Broadcast()
	c.mu.Unlock()
	c.background.Wait()
}

// Stats returns the current counters.
func (c *Collector) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stats
	s.Waiting = c.inside
	for _, b := range c.open {
		s.Gathered += b.dec.Rows()
	}
	for i := range c.full {
		if e := &c.full[i]; e.builder != nil {
			s.Gathered += e.builder.dec.Rows()
		} else {
			s.Gathered += e.part.rows
		}
	}
	return s
}

func (c *Collector) enter(r *Request, bodyBytes int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return ErrClosed
	}
	c.inside++
	r.load = c.fairness.loadOf(r.Sender.Key)
	r.load.inside++
	now := c.opts.Elapsed()
	r.pacing = pacing{isHeavy: c.fairness.weigh(r.load, bodyBytes, now), since: now}
	return nil
}

func (c *Collector) leave(r *Request) {
	c.mu.Lock()
	c.inside--
	r.load.inside--
	c.fairness.sleep(r)
	if c.closed && c.inside == 0 {
		c.drained.Broadcast()
	}
	c.mu.Unlock()
}
