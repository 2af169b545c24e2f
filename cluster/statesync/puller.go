package statesync

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"spoor/cluster"
	"spoor/engine"
	"spoor/internal/vfs"
)

const (
	// DefaultNoProgress is how long a sender may send nothing.
	DefaultNoProgress = 30 * time.Second
	// retryPause is the time between attempts for a piece.
	retryPause = 200 * time.Millisecond
	// partSuffix marks incomplete files.
	partSuffix = ".part"
	// keptFreeBytes is disk space reserved for the log.
	keptFreeBytes = 256 << 20
)

// Dir is the directory for received files in the data directory.
const Dir = "incoming"

// Options configure a Puller.
type Options struct {
	FS  vfs.FS // default: the operating system's
	Dir string // on the disk of the store
	// Stores are directories with segments of this node, damaged or not. What a transfer finds there,
	// it does not download. They need not exist.
	Stores []string
	// Damaged is the directory to which a store is moved if it is too damaged to be opened. While it exists, a transfer keeps its
	// intact segments.
	Damaged string
	// Dial returns the state of a node.
	Dial func(node, address string) (Source, error)
	// BytesPerSecond limits the transfer rate; 0 means no limit.
	BytesPerSecond int64
	NoProgress     time.Duration // 0 means DefaultNoProgress
	Logger         *slog.Logger
}

// Puller receives states for an engine. It implements cluster.StateReceiver.
type Puller struct {
	db   *engine.DB
	opts Options

	mu           sync.Mutex  // one transfer at a time
	unclean      bool        // whether Dir may contain files
	unrepairable atomic.Bool // whether a repair has failed since the last Swap, so that it takes a whole state
	staged       atomic.Bool // whether a state waits for Swap or Discard
	done, total  atomic.Int64
	next         time.Time      // when the next byte may be requested
	local        []localSegment // during a transfer
}

var _ cluster.StateReceiver = (*Puller)(nil)

// NewPuller returns a Puller for a store.
func NewPuller(db *engine.DB, opts Options) *Puller {
	if opts.FS == nil {
		opts.FS = vfs.OS()
	}
	if opts.NoProgress == 0 {
		opts.NoProgress = DefaultNoProgress
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	return &Puller{db: db, opts: opts, unclean: true}
}

// Progress returns the progress of the current transfer in bytes, or zeros.
func (p *Puller) Progress() (done, total int64) { return p.done.Load(), p.total.Load() }

// pulled is a state that is ready to use.
type pulled struct {
	p      *Puller
	src    Source
	staged *engine.Staged
}

func (x *pulled) AppliedIndex() uint64 { return x.staged.AppliedIndex }

func (x *pulled) Swap() error {
	x.p.unrepairable.Store(false)
	return x.p.db.Swap(x.staged)
}

func (x *pulled) Discard() {
	x.staged.Discard(x.p.db)
	x.src.Close()
	x.p.staged.Store(false)
	x.p.Settled()
}

// Fetch implements cluster.StateReceiver.
func (p *Puller) Fetch(ctx context.Context, from cluster.Member, atLeast uint64) (cluster.StateTransfer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unclean = true
	defer func() {
		p.done.Store(0)
		p.total.Store(0)
	}()
	if salvage := p.salvage(ctx); salvage != nil {
		got, err := p.fetchFrom(ctx, from, atLeast, salvage)
		salvage.Release()
		if !errors.Is(err, errUnrepairable) || ctx.Err() != nil {
			return got, err
		}
		p.unrepairable.Store(true)
		p.opts.Logger.Warn("fetching a whole state", "reason", err)
	}
	return p.fetchFrom(ctx, from, atLeast, nil)
}

// fetchFrom receives the state of a node: what a salvage lacks, or all of it if that is nil.
func (p *Puller) fetchFrom(ctx context.Context, from cluster.Member, atLeast uint64, salvage *engine.Salvage) (cluster.StateTransfer, error) {
	src, err := p.opts.Dial(from.ID, from.Address)
	if err != nil {
		return nil, err
	}
	staged, err := p.fetch(ctx, src, atLeast, salvage)
	if err != nil {
		src.Close()
		return nil, err
	}
	p.staged.Store(true)
	return &pulled{p, src, staged}, nil
}

func (p *Puller) fetch(ctx context.Context, src Source, atLeast uint64, salvage *engine.Salvage) (*engine.Staged, error) {
	began := time.Now()
	manifest, err := src.Manifest(ctx)
	if err != nil {
		return nil, fmt.Errorf("request snapshot: %w", err)
	}
	files, applied, err := engine.ReadSnapshot(manifest)
	if err != nil {
		return nil, err
	}
	if applied < atLeast {
		return nil, fmt.Errorf("the snapshot covers the log up to entry %d, but entry %d is needed", applied, atLeast)
	}
	var staged *engine.Staged
	var moved int64
	if salvage != nil {
		staged, moved, err = p.repair(ctx, src, manifest, salvage)
	} else if moved, err = p.download(ctx, src, files); err == nil {
		staged, err = p.db.Stage(ctx, manifest, p.opts.Dir)
	}
	if errors.Is(err, engine.ErrSourceDamaged) {
		_ = p.opts.FS.RemoveAll(p.opts.Dir) // the same bytes would be found again
	}
	if err != nil {
		return nil, err
	}
	total := int64(0)
	for _, f := range files {
		total += f.Bytes
	}
	p.opts.Logger.Info("fetched a state", "applied", applied, "files", len(files), "bytes", total, "pulled", moved,
		"repair", salvage != nil, "seconds", time.Since(began).Seconds())
	return staged, nil
}

// download gets files into Dir. moved is the number of bytes received.
func (p *Puller) download(ctx context.Context, src Source, files []engine.SnapshotFile) (moved int64, err error) {
	if err := p.opts.FS.MkdirAll(p.opts.Dir); err != nil {
		return 0, err
	}
	if err := p.prepare(files); err != nil {
		return 0, err
	}
	p.local = p.localSegments()
	defer func() { p.local = nil }()
	for i := range files {
		n, err := p.receive(ctx, src, &files[i])
		if err != nil {
			return 0, fmt.Errorf("fetch %s: %w", files[i].Name, err)
		}
		moved += n
	}
	return moved, p.opts.FS.SyncDir(p.opts.Dir)
}

// prepare deletes unneeded files and checks the disk space.
func (p *Puller) prepare(files []engine.SnapshotFile) error {
	wanted, total := map[string]bool{}, int64(0)
	var local, passing int64 // bytes that stay, and the largest file that does not
	for _, f := range files {
		wanted[f.PulledName()] = true
		total += f.Bytes
		if offloads, _ := p.db.Offloads(f); offloads {
			passing = max(passing, f.Bytes)
		} else {
			local += f.Bytes
		}
	}
	p.done.Store(0)
	p.total.Store(total)
	entries, err := p.opts.FS.ReadDir(p.opts.Dir)
	if err != nil {
		return err
	}
	need := local + passing
	for _, e := range entries {
		if !wanted[strings.TrimSuffix(e.Name(), partSuffix)] {
			if err := p.opts.FS.Remove(filepath.Join(p.opts.Dir, e.Name())); err != nil {
				return err
			}
			continue
		}
		if info, err := e.Info(); err == nil {
			need -= info.Size()
		}
	}
	free, err := p.opts.FS.FreeBytes(p.opts.Dir)
	if err == nil && need > 0 && uint64(need)+keptFreeBytes > free {
		err = fmt.Errorf("the disk of %s has %d bytes free, but the state needs up to %d more", p.opts.Dir, free, need)
	}
	return err
}

// receive gets a file, and passes it on to object storage if it belongs there.
func (p *Puller) receive(ctx context.Context, src Source, f *engine.SnapshotFile) (moved int64, err error) {
	offloads, done := p.db.Offloads(*f)
	if done {
		p.done.Add(f.Bytes)
		return 0, nil
	}
	if moved, err = p.file(ctx, src, f); err != nil || !offloads {
		return moved, err
	}
	name := filepath.Join(p.opts.Dir, f.PulledName())
	if err := p.db.OffloadReceived(ctx, *f, name); err != nil {
		return moved, err
	}
	return moved, p.opts.FS.Remove(name)
}

// file stores a file in Dir under its checksum, verified and synced. moved is the number of bytes
// received.
func (p *Puller) file(ctx context.Context, src Source, f *engine.SnapshotFile) (moved int64, err error) {
	name := filepath.Join(p.opts.Dir, f.PulledName())
	if _, err := p.opts.FS.Stat(name); err == nil { // from an earlier attempt, which a crash may have interrupted
		if sum, err := p.sum(ctx, name, f.Bytes); err == nil && sum == f.SHA256 {
			p.done.Add(f.Bytes)
			return 0, nil
		}
		if err := p.opts.FS.Remove(name); err != nil {
			return 0, err
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	if held, err := p.db.LinkHeld(ctx, *f, name); held || err != nil {
		p.done.Add(f.Bytes)
		return 0, err
	}
	_, err = p.opts.FS.Stat(name + partSuffix)
	isBegun := err == nil || p.beginWithTwin(ctx, src, f, name+partSuffix)
	moved, err = p.pull(ctx, src, f, name)
	if !isBegun || !errors.Is(err, errChecksum) {
		return moved, err
	}
	p.done.Add(-f.Bytes) // the bytes that were here may be the wrong ones
	again, err := p.pull(ctx, src, f, name)
	return moved + again, err
}

var errChecksum = errors.New("the received bytes have the checksum")

func (p *Puller) sum(ctx context.Context, name string, size int64) (string, error) {
	h, err := p.opts.FS.Open(name)
	if err != nil {
		return "", err
	}
	defer func() { _ = h.Close() }()
	sum := sha256.New()
	if h.Size() != size {
		return "", fmt.Errorf("%s has %d bytes instead of %d", name, h.Size(), size)
	}
	err = hashTo(ctx, sum, h, 0, size)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// hashTo adds bytes of a file to a hash.
func hashTo(ctx context.Context, to hash.Hash, h vfs.File, from, end int64) error {
	b := make([]byte, min(1<<20, max(end-from, 1)))
	for from < end {
		if err := ctx.Err(); err != nil {
			return err
		}
		piece := b[:min(int64(len(b)), end-from)]
		if n, err := h.ReadAt(piece, from); n < len(piece) {
			return err
		}
		to.Write(piece)
		from += int64(len(piece))
	}
	return nil
}

// pull downloads a file and continues an interrupted download.
func (p *Puller) pull(ctx context.Context, src Source, f *engine.SnapshotFile, name string) (moved int64, err error) {
	part := name + partSuffix
	h, err := p.opts.FS.OpenReadWrite(part)
	if errors.Is(err, fs.ErrNotExist) {
		h, err = p.opts.FS.Create(part)
	}
	if err != nil {
		return 0, err
	}
	sum := sha256.New()
	moved, err = p.pullTo(ctx, src, f, h, sum)
	if err == nil {
		err = h.Sync()
	}
	if cerr := h.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return moved, err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != f.SHA256 {
		return moved, errors.Join(fmt.Errorf("%w %s instead of %s", errChecksum, got, f.SHA256),
			p.opts.FS.Remove(part))
	}
	return moved, p.opts.FS.Rename(part, name)
}

func (p *Puller) pullTo(ctx context.Context, src Source, f *engine.SnapshotFile, h vfs.File,
	sum hash.Hash,
) (moved int64, err error) {
	at := min(h.Size(), f.Bytes)
	if h.Size() > f.Bytes {
		if err := h.Truncate(f.Bytes); err != nil {
			return 0, err
		}
	}
	if err := hashTo(ctx, sum, h, 0, at); err != nil {
		return 0, err
	}
	p.done.Add(at)
	b := make([]byte, min(MaxPieceBytes, max(f.Bytes-at, 1)))
	for at < f.Bytes {
		piece := b[:min(int64(len(b)), f.Bytes-at)]
		if p.opts.BytesPerSecond > 0 { // small pieces make the rate smooth
			piece = piece[:min(int64(len(piece)), max(p.opts.BytesPerSecond/8, 4<<10))]
		}
		if err := p.pace(ctx, int64(len(piece))); err != nil {
			return moved, err
		}
		if err := p.piece(ctx, src, f.Name, piece, at); err != nil {
			return moved, err
		}
		if _, err := h.WriteAt(piece, at); err != nil {
			return moved, err
		}
		sum.Write(piece)
		at += int64(len(piece))
		moved += int64(len(piece))
		p.done.Add(int64(len(piece)))
	}
	return moved, nil
}

// piece requests a piece until it arrives, nothing has arrived for too long, or the snapshot is
// gone.
func (p *Puller) piece(ctx context.Context, src Source, name string, b []byte, at int64) error {
	ctx, cancel := context.WithTimeout(ctx, p.opts.NoProgress)
	defer cancel()
	for {
		err := src.ReadAt(ctx, name, b, at)
		if err == nil || errors.Is(err, ErrLease) {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("no data received for %s: %w", p.opts.NoProgress, err)
		case <-time.After(retryPause):
		}
	}
}

// pace waits until n bytes may be requested.
func (p *Puller) pace(ctx context.Context, n int64) error {
	if p.opts.BytesPerSecond <= 0 {
		return ctx.Err()
	}
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	wait := p.next.Sub(now)
	p.next = p.next.Add(time.Duration(float64(n) / float64(p.opts.BytesPerSecond) * float64(time.Second)))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(wait):
		return nil
	}
}

// Settled deletes received files that are in the store or no longer needed.
func (p *Puller) Settled() {
	if !p.mu.TryLock() { // a transfer is running
		return
	}
	defer p.mu.Unlock()
	if !p.unclean || p.staged.Load() {
		return
	}
	p.db.ForgetReceived()
	if err := p.opts.FS.RemoveAll(p.opts.Dir); err != nil {
		p.opts.Logger.Warn("cannot delete received files", "dir", p.opts.Dir, "error", err)
		return
	}
	p.unclean = false
}
