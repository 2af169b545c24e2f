package objstore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"spoor/internal/vfs"
)

// OffloadOptions configure offloading. The zero value disables it.
type OffloadOptions struct {
	Store SegmentStore
	// CacheBytes limits the local cache. Default: 1 GiB; minimum: MinBlocks.
	CacheBytes int64
	// BlockBytes is the size of cached blocks. Default: DefaultBlockBytes.
	BlockBytes int64
	// Timeout limits a request for a block. Default: 10 s.
	Timeout time.Duration
	// Every is the time between rounds. Default: one minute.
	Every time.Duration
	// Held reports whether the archive has the events of a day, so that local files may be removed.
	// nil means always.
	Held func(ctx context.Context, day int32) (bool, error)
	// Claim is called before each upload, to record which node owns the prefix; see Owner. It can be nil.
	Claim func(ctx context.Context, prefix string) error
}

const (
	// wholeBytes is the size of a request when a whole object is read. Its timeout is wholeFactor
	// times longer.
	wholeBytes  = 8 << 20
	wholeFactor = 3
	// maxRequests is the maximum number of concurrent requests; others wait.
	maxRequests = 16
	// backoffTime is how long no request is made after a failure, so that queries do not all wait for
	// it.
	backoffTime = 2 * time.Second
)

// Offloader accesses the objects of a segment store.
type Offloader struct {
	opts  OffloadOptions
	fs    vfs.FS
	dir   string
	log   *slog.Logger
	ctx   context.Context // canceled by Close
	stop  context.CancelFunc
	turns chan struct{}
	cache cache
	files atomic.Uint64

	mu      sync.Mutex
	flights map[blockKey]*flight
	failed  error // error of the last request, or nil
	until   time.Time

	hits, misses, read, written, errs, requests atomic.Int64
	nanos                                       atomic.Int64 // total duration of requests
	closed                                      atomic.Int64 // files closed since the start
}

// flight is a block being requested, shared by all who wait for it.
type flight struct {
	done chan struct{}
	data []byte
	err  error
}

// NewOffloader returns an Offloader for the store in dir. Open creates its cache.
func NewOffloader(fsys vfs.FS, dir string, log *slog.Logger, opts OffloadOptions) *Offloader {
	opts.CacheBytes = cmp.Or(opts.CacheBytes, 1<<30)
	opts.BlockBytes = cmp.Or(opts.BlockBytes, DefaultBlockBytes)
	opts.Timeout = cmp.Or(opts.Timeout, 10*time.Second)
	opts.Every = cmp.Or(opts.Every, time.Minute)
	t := &Offloader{
		opts: opts, fs: fsys, dir: dir, log: log, turns: make(chan struct{}, maxRequests),
		flights: map[blockKey]*flight{},
	}
	t.cache.block, t.cache.sum = opts.BlockBytes, int(max(opts.BlockBytes/sumsOfBlock, 1))
	t.ctx, t.stop = context.WithCancel(context.Background())
	return t
}

// Open creates an empty cache.
func (t *Offloader) Open() error {
	if t.opts.Store == nil {
		return nil
	}
	return t.cache.open(t.fs, path.Join(t.dir, CacheName), t.opts.CacheBytes)
}

// Close cancels requests and removes the cache.
func (t *Offloader) Close() {
	t.stop()
	if t.opts.Store != nil {
		t.cache.close()
		_ = t.fs.Remove(path.Join(t.dir, CacheName)) // the next start removes leftovers
	}
}

// Has reports whether a store is configured.
func (t *Offloader) Has() bool { return t.opts.Store != nil }

// Options returns the options with defaults.
func (t *Offloader) Options() OffloadOptions { return t.opts }

// Closed returns the number of files closed since the start. If it has changed, there may be unused
// objects.
func (t *Offloader) Closed() int64 { return t.closed.Load() }

// OffloadStatus describes the store and the cache.
type OffloadStatus struct {
	Place       string        `json:"place,omitempty"`
	CacheBytes  int64         `json:"cacheBytes"`
	CacheLimit  int64         `json:"cacheLimit"`
	Hits        int64         `json:"cacheHits"`
	Misses      int64         `json:"cacheMisses"`
	ReadBytes   int64         `json:"readBytes"` // read from the store since the start
	WriteBytes  int64         `json:"writtenBytes"`
	Requests    int64         `json:"requests"` // number of reads from the store
	Failures    int64         `json:"failures"` // failed ones
	RequestTime time.Duration `json:"-"`        // of all requests
	Away        string        `json:"away,omitempty"`
}

// Status returns the current status.
func (t *Offloader) Status() OffloadStatus {
	s := OffloadStatus{
		CacheBytes: t.cache.bytes(), CacheLimit: t.opts.CacheBytes, Hits: t.hits.Load(), Misses: t.misses.Load(),
		ReadBytes: t.read.Load(), WriteBytes: t.written.Load(), Requests: t.requests.Load(), Failures: t.errs.Load(),
		RequestTime: time.Duration(t.nanos.Load()),
	}
	if t.opts.Store != nil {
		s.Place = t.opts.Store.String()
	}
	t.mu.Lock()
	if t.failed != nil {
		s.Away = t.failed.Error()
	}
	t.mu.Unlock()
	return s
}

// away wraps an error of the store with an explanation.
func (t *Offloader) away(err error) error {
	return fmt.Errorf("%w (%s): %w", ErrUnavailable, t.place(), err)
}

func (t *Offloader) place() string {
	if t.opts.Store == nil {
		return "no store"
	}
	return t.opts.Store.String()
}

// backingOff returns the error of a recent failed request, or nil.
func (t *Offloader) backingOff() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed != nil && time.Now().Before(t.until) {
		return t.failed
	}
	return nil
}

func (t *Offloader) ended(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failed = err; err != nil {
		t.until = time.Now().Add(backoffTime)
	}
}

// fetch reads from an object within the given time. After a failure, the store counts as
// unavailable for a moment.
func (t *Offloader) fetch(ctx context.Context, key string, p []byte, off int64, within time.Duration) error {
	if t.opts.Store == nil {
		return t.away(ErrNoStore)
	}
	select {
	case t.turns <- struct{}{}:
		defer func() { <-t.turns }()
	case <-ctx.Done():
		return t.away(ctx.Err())
	}
	if err := t.backingOff(); err != nil {
		return err
	}
	timed, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	began := time.Now()
	err := t.opts.Store.ReadAt(timed, key, p, off)
	t.nanos.Add(int64(time.Since(began)))
	t.requests.Add(1)
	switch {
	case err == nil:
		t.read.Add(int64(len(p)))
		t.ended(nil)
		return nil
	case errors.Is(err, ErrSegmentMissing):
		t.errs.Add(1)
		return err
	}
	if timed.Err() != nil && ctx.Err() == nil && t.ctx.Err() == nil {
		err = fmt.Errorf("no response within %s: %w", within, err)
	}
	err = t.away(err)
	t.errs.Add(1)
	if ctx.Err() == nil && t.ctx.Err() == nil {
		t.ended(err)
	}
	return err
}

// block fills p with the content of block n of a file at off.
func (t *Offloader) block(f *OffloadedSegment, n int64, p []byte, off int) error {
	k := blockKey{f.number, n}
	if t.cache.get(k, p, off) {
		t.hits.Add(1)
		return nil
	}
	t.misses.Add(1)
	t.mu.Lock()
	w := t.flights[k]
	if w == nil {
		w = &flight{done: make(chan struct{})}
		t.flights[k] = w
		t.mu.Unlock()
		data := make([]byte, min(t.opts.BlockBytes, f.size-n*t.opts.BlockBytes))
		if w.err = t.fetch(t.ctx, f.key, data, n*t.opts.BlockBytes, t.opts.Timeout); w.err == nil {
			w.data = data
			t.cache.put(k, data)
		}
		t.mu.Lock()
		delete(t.flights, k)
		t.mu.Unlock()
		close(w.done)
	} else {
		t.mu.Unlock()
		<-w.done // the request has a timeout
	}
	if w.err != nil {
		return w.err
	}
	copy(p, w.data[off:])
	return nil
}

// Copy copies an object of size bytes to w, bypassing the cache.
func (t *Offloader) Copy(ctx context.Context, key string, size int64, w io.Writer) error {
	buf := make([]byte, min(wholeBytes, max(size, 1)))
	for off := int64(0); off < size; {
		b := buf[:min(int64(len(buf)), size-off)]
		if err := t.fetch(ctx, key, b, off, wholeFactor*t.opts.Timeout); err != nil {
			return err
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
		off += int64(len(b))
	}
	return nil
}

// whole is Copy with verification of the SHA-256 in hexadecimal.
func (t *Offloader) whole(ctx context.Context, key string, size int64, sum string, w io.Writer) error {
	h := sha256.New()
	if err := t.Copy(ctx, key, size, io.MultiWriter(w, h)); err != nil {
		return err
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != sum {
		return fmt.Errorf("%w: %s in %s has the SHA-256 %s instead of %s", ErrDamaged, key, t.place(), got, sum)
	}
	return nil
}

// Put uploads an object, reads it back and verifies its SHA-256.
func (t *Offloader) Put(ctx context.Context, key string, r io.ReaderAt, size int64, sum string) error {
	if t.opts.Store == nil {
		return t.away(ErrNoStore)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	if err := t.opts.Store.Put(ctx, key, r, size); err != nil {
		return fmt.Errorf("put %s into %s: %w", key, t.place(), err)
	}
	t.written.Add(size)
	if err := t.whole(ctx, key, size, sum, io.Discard); err != nil {
		return fmt.Errorf("read back the uploaded object: %w", err)
	}
	return nil
}

// List calls f with the objects whose keys start with prefix.
func (t *Offloader) List(ctx context.Context, prefix string, f func(key string, bytes int64) error) error {
	if t.opts.Store == nil {
		return t.away(ErrNoStore)
	}
	return t.opts.Store.List(ctx, prefix, f)
}

// Reach returns an error that wraps ErrUnavailable unless the store responds now.
func (t *Offloader) Reach(ctx context.Context) error {
	if t.opts.Store == nil {
		return t.away(ErrNoStore)
	}
	ctx, cancel := context.WithTimeout(ctx, t.opts.Timeout)
	defer cancel()
	if err := t.opts.Store.List(ctx, "none/", func(string, int64) error { return nil }); err != nil {
		return t.away(err)
	}
	return nil
}

// Remove deletes an object.
func (t *Offloader) Remove(ctx context.Context, key string) error {
	if t.opts.Store == nil {
		return t.away(ErrNoStore)
	}
	return t.opts.Store.Remove(ctx, key)
}

// EndBackoff allows new requests immediately after a failure.
func (t *Offloader) EndBackoff() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.until = time.Time{}
}
