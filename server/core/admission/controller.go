// Package admission decides when a request may continue. It is the reason why the server neither runs
// out of memory nor starves a quiet client beside a busy one.
//
// On the path of an event it comes after authentication. Controller is the type to understand; a Quota
// is one of the limits inside it, and a Breaker is the last resort against a client that stays within all of them.
package admission

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"spoor/internal/cores"
)

// Controller admits requests to what they share: memory, CPUs and the log. A request with events holds
// a Ticket and passes three stages:
//
//  1. ReserveBody: memory for the body, while its bytes arrive.
//  2. StartDecoding: a place among the requests on the way to the log, room for their events, and a CPU. Weigh follows
//     when the body is decompressed.
//  3. DecodingDone gives back the CPU. Release gives back the rest when the response is ready.
//
// Queries, exports and operations have a limit each. Queries wait like events, but for up to Options.MaxQueryWait.
//
// Requests wait in a queue for each key, and the queues take turns, by the size of the requests. No key
// gets more than eight ninths of the memory, or of the room before the log, so that other keys find some.
// A request that waits longer than Options.MaxWait gets a *BusyError. Everything else that the server
// refuses for lack of capacity returns the same error.
type Controller struct {
	opts          Options
	bodyBytes     *Quota
	inFlight      *Quota // requests
	logBytes      *Quota // of events that are decoded or wait for the log
	cpus          *Quota
	queries       *Quota
	queuedQueries *Quota // that wait for their turn
	exports       chan struct{}
	operations    chan struct{}

	overloaded     atomic.Uint64
	queriesRefused atomic.Uint64
}

// Options configure a Controller. All fields are required.
type Options struct {
	BodyBytes    int64         // request bodies of one key in memory
	MaxInFlight  int           // requests of one key on the way to the log
	MaxQueries   int           // of one key at once; half as many more are left for other keys
	MaxExports   int           // at once
	MaxWait      time.Duration // of requests with events
	MaxQueryWait time.Duration
	// CommitLatency returns how long the log takes for an entry when it is not busy.
	CommitLatency func() time.Duration
	// OnWrite is called for each request with events. Optional.
	OnWrite func()
	Breaker *Breaker // optional
}

const (
	// logBytesPerKey is the room for events of one key. Further requests wait before they are decoded,
	// where keys take turns; after that, all events are in one line. Two CPUs decode it in about 60 ms,
	// and a disk that syncs in 100 ms still stores 40 MB of JSON per second.
	logBytesPerKey = 4 << 20
	// While several keys send, each gets only sharedLogBytes, plus what the CPUs decode during a commit:
	// sharedBytesPerMicrosecond. A busy key would otherwise delay the others after the queues, in the
	// line for the log. With less room, log entries would hold few events, which slows down everybody.
	sharedLogBytes            = 64 << 10
	sharedBytesPerMicrosecond = 30
	// requestCost is the work for a request of no size, in bytes of a body.
	requestCost = 512
	// usualCompression estimates the size of a compressed body after decompression.
	usualCompression = 4
	// So many queries wait at most. Each holds its text.
	queuedQueriesPerKey = 1024
	allQueuedQueries    = 2 * queuedQueriesPerKey
	// A small write is slow if it takes longer than slowCommits commits and slowMargin. It may have to wait for one before its own.
	slowCommits = 3
	slowMargin  = 2 * time.Millisecond
)

// New returns a Controller.
func New(opts Options) *Controller {
	cpus := int64(2 * cores.Count()) // for each CPU, one request that runs and one that wakes up
	c := &Controller{
		opts:          opts,
		bodyBytes:     newSharedQuota(opts.BodyBytes),
		inFlight:      newSharedQuota(int64(opts.MaxInFlight)),
		logBytes:      newSharedQuota(logBytesPerKey),
		cpus:          NewQuota(cpus, cpus),
		queries:       NewQuota(int64(opts.MaxQueries+opts.MaxQueries/2), int64(opts.MaxQueries)),
		queuedQueries: NewQuota(allQueuedQueries, queuedQueriesPerKey),
		exports:       make(chan struct{}, opts.MaxExports),
		operations:    make(chan struct{}, 1),
	}
	c.logBytes.LimitContended(func() int64 {
		return sharedLogBytes + sharedBytesPerMicrosecond*opts.CommitLatency().Microseconds()
	})
	return c
}

// newSharedQuota returns a quota with share units for one key, and an eighth more for all others.
func newSharedQuota(share int64) *Quota { return NewQuota(share+share/8, share) }

// Ticket holds what one request was admitted to. It belongs to one goroutine at a time.
type Ticket struct {
	c         *Controller
	client    Client
	turn      *Turn     // of a body that is not small
	isSmall   bool      // as told to Weigh
	began     time.Time // of StartDecoding
	bodyBytes int64
	logBytes  int64
	inFlight  bool
	cpu       bool
}

// Ticket returns an empty ticket for a request of a client.
func (c *Controller) Ticket(client Client) Ticket { return Ticket{c: c, client: client} }

// Client returns who has sent the request.
func (t *Ticket) Client() Client { return t.client }

// ReserveBody waits for memory for bytes more of the body.
func (t *Ticket) ReserveBody(bytes int) error {
	if t.bodyBytes+int64(bytes) > smallBodyBytes {
		if err := t.c.opts.Breaker.await(context.Background(), t.client, t.c.opts.MaxWait); err != nil {
			return err
		}
	}
	if !t.c.bodyBytes.Acquire(context.Background(), t.client.Key, int64(bytes), int64(bytes), t.c.opts.MaxWait) {
		return t.c.errOverloaded(BodyMemory)
	}
	t.bodyBytes += int64(bytes)
	return nil
}

// GrowBody takes memory without waiting, even beyond the limit. It is for requests that hold a CPU:
// those that have the memory may wait for that CPU. So only a few requests exceed the limit at a time,
// each by the size of a decompressed body.
func (t *Ticket) GrowBody(bytes int) {
	t.c.bodyBytes.ForceAcquire(t.client.Key, int64(bytes))
	t.bodyBytes += int64(bytes)
}

// Weigh tells the Breaker who has sent a body with events, and its size after decompression. It fails if the body is not small and the
// client is paused. A further call replaces the first, for protocols that have the key inside the body.
func (t *Ticket) Weigh(client Client, bytes int) (err error) {
	t.endTurn()
	if t.isSmall = bytes <= smallBodyBytes; !t.isSmall {
		t.turn, err = t.c.opts.Breaker.begin(client, int64(bytes))
	}
	return err
}

func (t *Ticket) endTurn() {
	if t.turn != nil {
		t.turn.End()
		t.turn = nil
	}
}

// StartDecoding waits until the events of a complete body can be decoded.
func (t *Ticket) StartDecoding(bodyBytes int, compressed bool) error {
	c := t.c
	if c.opts.OnWrite != nil {
		c.opts.OnWrite()
	}
	background := context.Background()
	t.began = time.Now()
	deadline := t.began.Add(c.opts.MaxWait)
	size := int64(bodyBytes)
	if compressed {
		size *= usualCompression
	}
	size = min(max(size, 1), logBytesPerKey)
	cost := size + requestCost
	if !c.inFlight.Acquire(background, t.client.Key, 1, 1, time.Until(deadline)) {
		return c.errOverloaded(Log)
	}
	t.inFlight = true
	if !c.logBytes.Acquire(background, t.client.Key, size, cost, time.Until(deadline)) {
		return c.errOverloaded(Log)
	}
	t.logBytes = size
	if !c.cpus.Acquire(background, t.client.Key, 1, cost, time.Until(deadline)) {
		return c.errOverloaded(CPU)
	}
	t.cpu = true
	return nil
}

// DecodingDone gives back the CPU. Further calls do nothing.
func (t *Ticket) DecodingDone() {
	if t.cpu {
		t.cpu = false
		t.c.cpus.Release(t.client.Key, 1)
	}
}

// Release gives everything back.
func (t *Ticket) Release() {
	t.DecodingDone()
	t.endTurn()
	if t.isSmall {
		t.c.noteWrite(time.Since(t.began))
	}
	if t.inFlight {
		t.c.inFlight.Release(t.client.Key, 1)
	}
	t.c.logBytes.Release(t.client.Key, t.logBytes)
	t.c.bodyBytes.Release(t.client.Key, t.bodyBytes)
	*t = Ticket{c: t.c, client: t.client}
}

// noteWrite tells the Breaker of a small write. One that was much faster than a commit has stored nothing, and must not hide slow ones.
func (c *Controller) noteWrite(took time.Duration) {
	if commit := c.opts.CommitLatency(); took >= commit/2 {
		c.opts.Breaker.noteWrite(took > slowCommits*commit+slowMargin)
	}
}

// StartQuery waits until a query may run.
func (c *Controller) StartQuery(ctx context.Context, client Client) (*Turn, error) {
	turn, err := c.awaitTurn(ctx, client)
	if err == nil {
		return turn, nil
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	c.queriesRefused.Add(1)
	return nil, err
}

func (c *Controller) awaitTurn(ctx context.Context, client Client) (*Turn, error) {
	errFull := &BusyError{Resource: Queries, Limit: c.opts.MaxQueries, RetryAfter: time.Second}
	if !c.queuedQueries.Acquire(ctx, client.Key, 1, 1, 0) {
		return nil, errFull
	}
	defer c.queuedQueries.Release(client.Key, 1)
	release := func() { c.queries.Release(client.Key, 1) }
	for deadline := time.Now().Add(c.opts.MaxQueryWait); ; release() { // again if the client was paused while it waited
		if err := c.opts.Breaker.await(ctx, client, time.Until(deadline)); err != nil {
			return nil, err
		}
		if !c.queries.Acquire(ctx, client.Key, 1, 1, time.Until(deadline)) {
			return nil, errFull
		}
		if turn, err := c.opts.Breaker.begin(client, 0); err == nil {
			turn.release = release
			return turn, nil
		}
	}
}

// StartExport admits an export, or refuses it at once. The caller calls done after it.
func (c *Controller) StartExport() (done func(), err error) { return start(c.exports, Exports) }

// StartOperation admits a verification or backup, or refuses it at once. The caller calls done after it.
func (c *Controller) StartOperation() (done func(), err error) {
	return start(c.operations, Operations)
}

func start(slots chan struct{}, resource Resource) (done func(), err error) {
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	default:
		return nil, &BusyError{Resource: resource, Limit: cap(slots), RetryAfter: time.Second}
	}
}

// Stats describes the load of now, and counts refused requests since the start.
type Stats struct {
	BodyBytes      int64
	LogBytes       int64
	Waiting        int // requests with events
	Queries        int
	QueriesWaiting int
	Exports        int

	Overloaded     uint64 // requests with events that waited in vain
	QueriesRefused uint64

	// Of all projects, see Breaker.
	PausedClients int
	Pauses        uint64
}

// Stats returns the current numbers.
func (c *Controller) Stats() Stats {
	s := Stats{
		BodyBytes:      c.bodyBytes.InUse(),
		LogBytes:       c.logBytes.InUse(),
		Waiting:        c.bodyBytes.Waiting() + c.inFlight.Waiting() + c.logBytes.Waiting() + c.cpus.Waiting(),
		Queries:        int(c.queries.InUse()),
		QueriesWaiting: c.queries.Waiting(),
		Exports:        len(c.exports),
		Overloaded:     c.overloaded.Load(),
		QueriesRefused: c.queriesRefused.Load(),
	}
	if b := c.opts.Breaker; b != nil {
		s.PausedClients, s.Pauses = int(b.paused.Load()), b.trips.Load()
	}
	return s
}

// Resource is something of which there is not enough.
type Resource string

// Resources that requests wait for.
const (
	BodyMemory  Resource = "memory for request bodies"
	CPU         Resource = "CPU time"
	Log         Resource = "capacity of the log"
	Queries     Resource = "queries"
	Exports     Resource = "exports"
	Operations  Resource = "operations"
	KeyRate     Resource = "requests of this key"
	ClientShare Resource = "share of this client"
	Reads       Resource = "reads that wait for a write"
	Buffer      Resource = "space for events until Kafka takes them again"
)

// BusyError refuses a request for lack of capacity. Nothing was stored; the client may send it again.
type BusyError struct {
	Resource   Resource
	Limit      int // how many of the resource exist; 0 if that does not matter to the client
	RetryAfter time.Duration
}

// IsPaused reports whether an error refuses a client that the Breaker has paused.
func IsPaused(err error) bool {
	var busy *BusyError
	return errors.As(err, &busy) && busy.Resource == ClientShare
}

func (e *BusyError) Error() string {
	if e.Resource == ClientShare {
		return fmt.Sprintf("this client has slowed down the server for others, so its queries and its requests of more than 64 KB are paused for %s; "+
			"send fewer or smaller ones at once, or raise the server's --memory", e.RetryAfter.Truncate(time.Second)+time.Second)
	}
	if e.Limit > 0 {
		return fmt.Sprintf("too many %s: the limit is %d", e.Resource, e.Limit)
	}
	return fmt.Sprintf("not enough %s", e.Resource)
}

func (c *Controller) errOverloaded(resource Resource) error {
	c.overloaded.Add(1)
	return &BusyError{Resource: resource, RetryAfter: time.Second}
}
