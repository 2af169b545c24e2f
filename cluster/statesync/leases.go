package statesync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"spoor/cluster/transport"
	"spoor/engine"
)

const (
	// DefaultLeaseIdle is how long an unused snapshot is held.
	DefaultLeaseIdle = time.Minute
	// maxLeases is the maximum number of leases.
	maxLeases = 4
	// maxLeaseIDBytes is the maximum length of a lease id.
	maxLeaseIDBytes = 64
)

// Store takes snapshots: the engine.
type Store interface {
	Snapshot(ctx context.Context) (*engine.Snapshot, error)
}

// LeaseOptions configure Leases.
type LeaseOptions struct {
	// Hold prevents log truncation while a snapshot is held, see cluster.Node.HoldLog. It may be
	// nil.
	Hold   func() (release func())
	Idle   time.Duration    // 0 means DefaultLeaseIdle
	Now    func() time.Time // nil means the system clock
	Logger *slog.Logger
}

// Leases are the snapshots that this node holds for others.
type Leases struct {
	store Store
	opts  LeaseOptions
	ctx   context.Context
	stop  context.CancelFunc
	wg    sync.WaitGroup

	mu   sync.Mutex
	held map[string]*lease
}

type lease struct {
	made    chan struct{} // closed when s or err is set
	s       *engine.Snapshot
	err     error
	release func() // of the log

	used    time.Time // guarded by the lock of Leases, like the rest
	readers int
	over    bool    // release it after the last reader
	digest  *digest // nil until it is requested
}

// digest is the computation of a snapshot's digest.
type digest struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when sum or err is set
	sum    engine.Hash
	err    error
}

// NewLeases returns an empty set of leases. Close releases all of them.
func NewLeases(store Store, opts LeaseOptions) *Leases {
	if opts.Idle == 0 {
		opts.Idle = DefaultLeaseIdle
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Hold == nil {
		opts.Hold = func() func() { return func() {} }
	}
	l := &Leases{store: store, opts: opts, held: map[string]*lease{}}
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.wg.Go(l.expire)
	return l
}

// ErrBusy is wrapped when there are too many leases.
var ErrBusy = errors.New("too many snapshots are in use")

// take returns a lease, or creates it.
func (l *Leases) take(id string) (*lease, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if x := l.held[id]; x != nil {
		x.used = l.opts.Now()
		return x, nil
	}
	if len(l.held) >= maxLeases || l.ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %d", ErrBusy, len(l.held))
	}
	x := &lease{made: make(chan struct{}), used: l.opts.Now(), release: l.opts.Hold(), readers: 1}
	l.held[id] = x
	l.wg.Go(func() {
		defer l.leave(id, x)
		x.s, x.err = l.store.Snapshot(l.ctx)
		close(x.made)
		if x.err == nil {
			l.opts.Logger.Info("holding a snapshot for another node", "lease", id, "applied", x.s.AppliedIndex, "files",
				len(x.s.Files))
		}
	})
	return x, nil
}

// Manifest takes a snapshot for a lease, or returns the existing one. A nil result without an error
// means that it is not ready after wait.
func (l *Leases) Manifest(ctx context.Context, id string, wait time.Duration) ([]byte, error) {
	x, err := l.take(id)
	if err != nil {
		return nil, err
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-x.made:
	case <-t.C:
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if x.err != nil {
		l.Release(id)
		return nil, x.err
	}
	if n := len(x.s.Manifest); n > maxManifestBytes {
		l.Release(id)
		return nil, fmt.Errorf("the manifest has %d bytes, more than the limit of %d: compact the store", n,
			maxManifestBytes)
	}
	return x.s.Manifest, nil
}

// Digest returns the digest of the snapshot of a lease. A nil result without an error means that it is not ready after wait.
func (l *Leases) Digest(ctx context.Context, id string, wait time.Duration) (*engine.Hash, error) {
	d, err := l.beginDigest(id)
	if err != nil {
		return nil, err
	}
	t := time.NewTimer(wait)
	defer t.Stop()
	select {
	case <-d.done:
		return &d.sum, d.err
	case <-t.C:
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// beginDigest returns the computation of a lease, or starts it.
func (l *Leases) beginDigest(id string) (*digest, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x := l.held[id]
	if x == nil || l.ctx.Err() != nil {
		return nil, ErrLease
	}
	x.used = l.opts.Now()
	if x.digest != nil {
		return x.digest, nil
	}
	ctx, cancel := context.WithCancel(l.ctx)
	d := &digest{cancel: cancel, done: make(chan struct{})}
	x.digest = d
	x.readers++
	l.wg.Go(func() {
		defer close(d.done)
		defer l.leave(id, x)
		<-x.made
		if d.err = x.err; d.err == nil {
			d.sum, d.err = x.s.Digest(ctx)
		}
	})
	return d, nil
}

var errNoPiece = errors.New("the snapshot has no such piece")

// ReadAt reads a piece of a file of a lease.
func (l *Leases) ReadAt(id, name string, p []byte, off int64) error {
	l.mu.Lock()
	x := l.held[id]
	if x != nil {
		x.used = l.opts.Now()
		x.readers++
	}
	l.mu.Unlock()
	if x == nil {
		return ErrLease
	}
	defer l.leave(id, x)
	select {
	case <-x.made:
	default:
		return ErrLease // the manifest was not delivered yet
	}
	if x.err != nil {
		return x.err
	}
	has := func(f engine.SnapshotFile) bool { return f.Name == name && off >= 0 && off <= f.Bytes-int64(len(p)) }
	if !slices.ContainsFunc(x.s.Files, has) {
		return fmt.Errorf("%w: %d bytes of %.100q at %d", errNoPiece, len(p), name, off)
	}
	if n, err := x.s.ReadAt(name, p, off); n < len(p) {
		return fmt.Errorf("read %s: %d of %d bytes at %d: %w", name, n, len(p), off, err)
	}
	return nil
}

// Release ends a lease.
func (l *Leases) Release(id string) {
	l.mu.Lock()
	x := l.held[id]
	if x != nil {
		l.end(id, x)
	}
	l.mu.Unlock()
}

// end prevents new reads. The caller holds the lock.
func (l *Leases) end(id string, x *lease) {
	delete(l.held, id)
	if x.digest != nil {
		x.digest.cancel()
	}
	if x.over = true; x.readers == 0 {
		x.free()
	}
}

func (l *Leases) leave(id string, x *lease) {
	l.mu.Lock()
	defer l.mu.Unlock()
	x.used = l.opts.Now()
	if x.readers--; x.readers == 0 && x.over {
		x.free()
	}
}

func (x *lease) free() {
	x.release()
	if x.s != nil {
		x.s.Release()
	}
}

// Len returns the number of leases.
func (l *Leases) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.held)
}

// expire ends unused leases: a node that died must not hold files forever.
func (l *Leases) expire() {
	tick := time.NewTicker(l.opts.Idle / 4)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			l.endIdle()
		case <-l.ctx.Done():
			return
		}
	}
}

func (l *Leases) endIdle() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, x := range l.held {
		if x.readers == 0 && l.opts.Now().Sub(x.used) >= l.opts.Idle {
			l.opts.Logger.Info("releasing an unused snapshot of another node", "lease", id)
			l.end(id, x)
		}
	}
}

// Close ends all leases. No other method may be called after it.
func (l *Leases) Close() {
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	l.wg.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, x := range l.held {
		l.end(id, x)
	}
}

// Serve handles requests of other nodes.
func (l *Leases) Serve(port *transport.Transport) {
	port.Handle(pathState, l.serveManifest)
	port.Handle(pathFile, l.serveFile)
	port.Handle(pathDigest, l.serveDigest)
	port.Handle(pathRelease, l.serveRelease)
}

func (l *Leases) serveRelease(call *fasthttp.RequestCtx) {
	l.Release(string(call.QueryArgs().Peek("lease")))
}

func (l *Leases) serveManifest(call *fasthttp.RequestCtx) {
	id := string(call.QueryArgs().Peek("lease"))
	if id == "" || len(id) > maxLeaseIDBytes {
		call.Error("the lease needs an id", fasthttp.StatusBadRequest)
		return
	}
	manifest, err := l.Manifest(l.ctx, id, manifestWait)
	switch {
	case err != nil:
		call.Error(err.Error(), fasthttp.StatusServiceUnavailable)
	case manifest == nil:
		call.SetStatusCode(fasthttp.StatusAccepted)
	default:
		call.SetBody(manifest)
	}
}

func (l *Leases) serveDigest(call *fasthttp.RequestCtx) {
	sum, err := l.Digest(l.ctx, string(call.QueryArgs().Peek("lease")), manifestWait)
	switch {
	case errors.Is(err, ErrLease):
		call.Error(err.Error(), fasthttp.StatusGone)
	case err != nil:
		call.Error(err.Error(), fasthttp.StatusServiceUnavailable)
	case sum == nil:
		call.SetStatusCode(fasthttp.StatusAccepted)
	default:
		call.SetBodyString(sum.String())
	}
}

func (l *Leases) serveFile(call *fasthttp.RequestCtx) {
	q := call.QueryArgs()
	from, ferr := q.GetUint("from")
	n, nerr := q.GetUint("bytes")
	if ferr != nil || nerr != nil || n > MaxPieceBytes {
		call.Error(fmt.Sprintf("a piece needs an offset and a size of at most %d bytes", MaxPieceBytes),
			fasthttp.StatusBadRequest)
		return
	}
	b := make([]byte, n)
	err := l.ReadAt(string(q.Peek("lease")), string(q.Peek("name")), b, int64(from))
	switch {
	case errors.Is(err, ErrLease):
		call.Error(err.Error(), fasthttp.StatusGone)
	case errors.Is(err, errNoPiece):
		call.Error(err.Error(), fasthttp.StatusBadRequest)
	case err != nil:
		call.Error(err.Error(), fasthttp.StatusInternalServerError)
	default:
		call.Response.SetBodyRaw(b)
	}
}
