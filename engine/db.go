// Package engine is the database. It applies log entries to a memtable, flushes the memtable to
// segments, compacts segments, resolves persons, detects duplicates, and gives queries a consistent
// view.
//
// The path of an event: Apply decodes the batch. For each eventId it asks the dedupe filters and,
// if they say maybe, searches memtables and segments. It resolves the person and appends the event
// to the memtable. A flush writes the memtable as a level-0 segment that can span many days.
// Compaction merges those into segments by day.
package engine

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"spoor/engine/objstore"

	"spoor/engine/erasure"
	"spoor/engine/person"

	"spoor/engine/audit"
	"spoor/engine/deadletter"

	"spoor/index"
	"spoor/internal/frame"
	"spoor/internal/vfs"
	"spoor/segment"
	"spoor/segment/batch"
)

// Options configure a store. The zero value is valid.
type Options struct {
	FS     vfs.FS       // default: the operating system's
	Logger *slog.Logger // default: discard

	// MemoryBytes limits the memory of memtables and caches together. Default: 256 MiB.
	MemoryBytes int64
	// Cache is that of another store, to share it. Default: a new one with half of MemoryBytes.
	Cache *segment.Cache
	// MergeRows is the maximum number of rows of a day in a merge; larger days are split. By
	// default it depends on MemoryBytes: 700,000 rows for 256 MiB.
	MergeRows int
	// FlushRows is the maximum number of rows in a memtable. Default: 256 Ki.
	FlushRows int
	// FlushAge is the maximum age of a memtable. Default: 10 minutes.
	FlushAge time.Duration
	// OnFatal is called with the first error after which the store must not continue, such as a
	// failed write or fsync. The process should exit. Default: panic.
	OnFatal func(error)
	// CompactAfterIdle is how long no event must arrive before days are merged into single files.
	// Default: 20 s.
	CompactAfterIdle time.Duration
	// EraseWithin is the maximum time until deleted data is removed from files. Default: 24 h. It
	// happens earlier when the store is idle, and immediately with Compact. OnErased is then called
	// with the log index up to which that is true, so that the log can be truncated.
	EraseWithin time.Duration
	OnErased    func(index uint64)
	// Cold configures offloading of old segments to object storage. The retention decides which
	// days are old.
	Cold objstore.OffloadOptions
	// OnHash is called by Apply with the state at a HashEntry. It must return quickly and release
	// the state. It may be nil.
	OnHash func(*HashPoint)
	// OnDamage is called whenever a read finds damage in a segment. It must not block or call the store. It may be nil.
	OnDamage func(error)
	// ManualCompaction disables background compaction; call Compact.
	ManualCompaction bool
	// Random is the source of the secret of a new store, see idKey. Default: the system's. It does
	// not affect results.
	Random io.Reader
	// MaxPersons lets tests lower the limit of segment.MaxPersons. Replicas must agree on it.
	MaxPersons int

	firstFilterKeys int // of the dedupe filters; 0 means the default
	smallFileRows   int // rows below which days share a file; 0 means the default

	filePrefix string // of the names of new files
	noDedupe   bool   // no events will arrive, so the ids of stored ones are not needed
}

func (o *Options) setDefaults() {
	if o.FS == nil {
		o.FS = vfs.OS()
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.MemoryBytes = cmp.Or(o.MemoryBytes, 256<<20)
	o.FlushRows = cmp.Or(o.FlushRows, 256<<10)
	o.FlushAge = cmp.Or(o.FlushAge, 10*time.Minute)
	o.CompactAfterIdle = cmp.Or(o.CompactAfterIdle, 20*time.Second)
	o.EraseWithin = cmp.Or(o.EraseWithin, 24*time.Hour)
	o.MaxPersons = cmp.Or(o.MaxPersons, segment.MaxPersons)
	if o.Random == nil {
		o.Random = rand.Reader
	}
	if o.OnFatal == nil {
		o.OnFatal = func(err error) { panic(err) }
	}
}

// DB is a store in a directory. Apply must be called by one goroutine at a time; everything else is
// safe for concurrent use.
//
// Locks are taken in this order: saved.readers, compactions.mu, flushes.mu, erasures, saved.mu,
// filters, mem, files. The lock of the identity graph is taken after saved.mu.
type DB struct {
	opts  Options
	fs    vfs.FS
	dir   string
	log   *slog.Logger
	lock  io.Closer // of the directory
	cache *segment.Cache
	cold  *objstore.Offloader

	content atomic.Pointer[state]
	files   fileSet

	// mem guards the memtables: active receives rows, the others are being flushed.
	mem struct {
		sync.RWMutex
		active   *memtable
		flushing []*memtable // oldest first
		closed   int64       // size of the memtables in flushing
		room     sync.Cond   // uses the lock; signals that there may be room for more, see awaitMemory
	}

	recent      recent
	progress    progress
	saved       savedFiles
	flushes     flushes
	compactions compactions
	offloading  offloadState
	suspects    suspects

	erasures sync.Mutex // held by deletions, and by operations that must not run during one
	filters  sync.Mutex // held while dedupe filters are written or replaced
	run      lifetime
}

// progress says how much of the log the store has processed. Positions are log indexes, times
// microseconds.
type progress struct {
	applied      atomic.Uint64
	durable      atomic.Uint64 // everything up to it is in files
	through      uint64        // files other than segments may have been ahead up to here when they were read
	lastErasure  uint64        // the last deletion, or entry at the limit of persons; guarded by DB.erasures and DB.mem
	lastReceived atomic.Int64
	maxTime      atomic.Int64 // latest event time
	accepted     atomic.Int64 // events accepted since the store was opened
}

// savedFiles is what the newest manifest names in addition to segments. The lock is held while the
// manifest changes.
type savedFiles struct {
	mu               sync.Mutex
	nextFile         atomic.Uint64
	identity         frame.File
	traits           frame.File
	documents        string
	documentsChanged atomic.Bool // since they were saved
	deadLetters      frame.File
	audit            frame.File
	offloadKey       string
	erasedRows       map[string]int64 // by deletion request
	forgotten        uint64
	strays           []string     // files of earlier manifests, or of one that failed; the next commit decides
	readers          sync.RWMutex // read-locked while somebody reads these files
}

// flushes is the state of writing memtables to segments, one flush at a time.
type flushes struct {
	mu           sync.Mutex
	wake         chan struct{}
	blockedSince atomic.Pointer[time.Time] // nil unless Apply waits in awaitMemory
	diskFull     atomic.Bool               // whether the last flush ran out of disk space
}

// compactions is the state of merging segments, one merge at a time.
type compactions struct {
	mu      sync.Mutex
	due     chan bool // requests due merges; true if the store is idle
	running atomic.Bool
	current atomic.Pointer[merging]
	failed  atomic.Pointer[Merge] // the last one that failed
	purged  purgeState            // guarded by mu
}

// lifetime ends the background work.
type lifetime struct {
	ctx        context.Context
	stop       context.CancelFunc
	goroutines sync.WaitGroup
	failed     atomic.Pointer[error] // the error that stopped the store
}

// state is everything in memory except events. A state received from another replica replaces it as
// a whole (see Swap), so code that needs several parts must take them from the same state.
type state struct {
	identity *person.Graph
	// guarded by the lock of identity, so that both are saved at the same moment
	traits      *person.TraitStore
	erasures    atomic.Pointer[erasure.Set] // nil if nothing was deleted
	docs        *DocumentStore
	deadLetters *deadletter.Store
	audit       *audit.Store
	filters     *index.Filters
	idKey       idKey // key of the hashes in filters and memtables
	// swaps counts how often the state was replaced since the store was opened.
	swaps uint64
	// reshaped counts the deletions that change what existing views read, see ErrDisturbed.
	reshaped atomic.Uint64
}

func (db *DB) state() *state { return db.content.Load() }

// lockName is the file that the owning process locks. The suffixes are those of segments and
// document files.
const (
	lockName      = "LOCK"
	segmentSuffix = ".seg"
	docsSuffix    = ".docs"
)

// errDocuments is wrapped if the file of the documents is corrupt.
var errDocuments = errors.New("invalid file of documents")

// ErrClosed is returned after Close.
var ErrClosed = errors.New("store is closed")

// Open opens or creates the store in dir. Log entries above DurableIndex must be applied again, in
// order, before queries see them.
func Open(dir string, opts Options) (*DB, error) {
	opts.setDefaults()
	db := &DB{
		opts: opts, fs: opts.FS, dir: dir, log: opts.Logger,
	}
	db.flushes.wake = make(chan struct{}, 1)
	db.compactions.due = make(chan bool)
	db.content.Store(&state{docs: NewDocumentStore()})
	db.mem.room.L = &db.mem
	db.offloading.round = make(chan struct{}, 1)
	db.offloading.received = map[string]string{}
	db.recent.max = min(maxRecentBytes, opts.MemoryBytes/8)
	if db.cache = opts.Cache; db.cache == nil {
		db.cache = segment.NewCache(opts.MemoryBytes / 2)
	}
	db.cold = objstore.NewOffloader(db.fs, dir, db.log, opts.Cold)
	db.run.ctx, db.run.stop = context.WithCancel(context.Background())
	if err := db.open(); err != nil {
		db.run.stop()
		if db.files.current != nil {
			db.files.current.release()
		}
		db.state().close()
		db.cold.Close()
		if db.lock != nil {
			_ = db.lock.Close()
		}
		if isDamage(err) || db.lock != nil && errors.Is(err, fs.ErrNotExist) { // a file of the manifest is missing
			err = fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		return nil, fmt.Errorf("open store %s: %w", dir, err)
	}
	if !opts.ManualCompaction {
		db.run.goroutines.Go(db.background)
		db.run.goroutines.Go(db.compactor)
		if db.cold.Has() {
			db.run.goroutines.Go(db.offloader)
		}
	}
	return db, nil
}

// isDamage reports whether a file has another content than was written.
func isDamage(err error) bool {
	if version := (*frame.VersionError)(nil); errors.As(err, &version) {
		return false
	}
	for _, damage := range []error{ErrManifest, errDocuments, errIDKey, segment.ErrCorrupt, person.ErrGraphFile, person.ErrTraitFile, deadletter.ErrFile, audit.ErrFile, objstore.ErrPlaceholder} {
		if errors.Is(err, damage) {
			return true
		}
	}
	return false
}

func (db *DB) open() error {
	if err := db.fs.MkdirAll(db.dir); err != nil {
		return err
	}
	var err error
	if db.lock, err = db.fs.Lock(path.Join(db.dir, lockName)); err != nil {
		return err
	}
	m, err := readManifest(db.fs, db.dir)
	if err != nil {
		return err
	}
	if m.DedupeKey == nil {
		if err := db.create(m); err != nil {
			return err
		}
	}
	l, err := loadState(db.fs, db.dir, m)
	if err != nil {
		return err
	}
	db.content.Store(l)
	db.saved.nextFile.Store(m.NextFile)
	db.saved.offloadKey = m.Cold
	db.files.current = &version{}
	for _, fm := range m.Files {
		f, err := db.openFile(fm)
		if err != nil {
			return err
		}
		db.files.current.files = append(db.files.current.files, f)
	}
	if n := len(db.files.cold()); n > 0 && !db.cold.Has() {
		db.log.Warn("segments of old days are in object storage, but none is configured: queries on those days will fail", "files", n)
	}
	if err := db.checkRemembered(db.run.ctx); err != nil {
		return err
	}
	if err := db.loadFilters(); err != nil {
		return err
	}
	db.mem.active = newMemtable()
	db.adopt(m)
	if set := l.erasures.Load(); set != nil {
		db.setErasures(set, 0)
	}
	if err := db.removeOrphans(m); err != nil {
		return err
	}
	return db.cold.Open()
}

// loadState reads the files of a manifest except segments and dedupe filters.
func loadState(fsys vfs.FS, dir string, m *manifest) (*state, error) {
	l := &state{docs: NewDocumentStore()}
	if err := l.load(fsys, dir, m); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

func (l *state) load(fsys vfs.FS, dir string, m *manifest) (err error) {
	if l.idKey, err = parseIDKey(m.DedupeKey); err != nil {
		return err
	}
	if l.identity, err = loadIdentity(fsys, dir, m); err != nil {
		return err
	}
	if l.traits, err = loadTraits(fsys, dir, m, len(l.identity.Canon())); err != nil {
		return err
	}
	l.identity.OnMerge(l.traits.Merge)
	if l.deadLetters, err = loadDeadLetters(fsys, dir, m); err != nil {
		return err
	}
	if l.audit, err = loadAudit(fsys, dir, m); err != nil {
		return err
	}
	if m.Documents != "" {
		b, err := vfs.ReadFile(fsys, path.Join(dir, m.Documents))
		if err != nil {
			return err
		}
		if err := l.docs.Unmarshal(b); err != nil {
			return fmt.Errorf("%w: %s: %w", errDocuments, m.Documents, err)
		}
	}
	return l.loadErasures()
}

// close closes the files of dead letters and of the audit log.
func (l *state) close() {
	if l.deadLetters != nil {
		l.deadLetters.Close()
	}
	if l.audit != nil {
		l.audit.Close()
	}
}

// adopt takes over values from the newest manifest.
func (db *DB) adopt(m *manifest) {
	db.saved.identity = frame.File{Name: m.IdentityFile, Bytes: m.IdentityBytes}
	db.saved.documents = m.Documents
	db.saved.traits, db.saved.deadLetters, db.saved.audit = m.Traits, m.DeadLetters, m.Audit
	db.saved.offloadKey = m.Cold
	db.saved.erasedRows, db.saved.forgotten = maps.Clone(m.Erased), m.Forgotten
	if db.saved.erasedRows == nil {
		db.saved.erasedRows = map[string]int64{}
	}
	db.progress.through = max(m.Applied, m.Through)
	db.progress.applied.Store(m.Applied)
	db.progress.durable.Store(m.Applied)
	db.progress.lastReceived.Store(m.LastReceived)
	db.progress.maxTime.Store(m.MaxTime)
	if m.MaxTime == 0 && len(m.Files) == 0 {
		db.progress.maxTime.Store(noEvents) // there is no manifest, or the store has no events
	}
}

// create writes the first manifest of a store, or the first with a key. It removes filters made
// without the key first: they would not recognize stored ids.
func (db *DB) create(m *manifest) error {
	entries, err := db.fs.ReadDir(db.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case strings.HasSuffix(name, ".bloom"):
			if err := db.fs.Remove(path.Join(db.dir, name)); err != nil {
				return err
			}
		case strings.HasSuffix(name, segmentSuffix) && m.Applied == 0 && len(m.Files) == 0:
			// The manifest is written before the first segment. So it was lost, and opening the
			// store would delete the data.
			return fmt.Errorf("%w: %s is missing in %s, which contains %s; restore it from a backup or replace this replica",
				ErrManifest, manifestName, db.dir, name)
		}
	}
	if err := db.fs.SyncDir(db.dir); err != nil {
		return err
	}
	if m.DedupeKey, err = newIDKey(db.opts.Random); err != nil {
		return err
	}
	return writeManifest(db.fs, db.dir, m)
}

// removeOrphans deletes leftovers of a crash: files that the manifest does not name.
func (db *DB) removeOrphans(m *manifest) error {
	entries, err := db.fs.ReadDir(db.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		if isOrphan(name, m) {
			db.log.Info("removing a leftover of a crash", "file", name)
			if err := db.fs.Remove(path.Join(db.dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// isOrphan reports whether a file can only be a leftover of a crash.
func isOrphan(name string, m *manifest) bool {
	if strings.HasSuffix(name, vfs.TempSuffix) {
		return true
	}
	if name == m.IdentityFile || name == m.Documents || name == m.Traits.Name || name == m.DeadLetters.Name ||
		name == m.Audit.Name ||
		slices.ContainsFunc(m.Files, func(f fileMeta) bool { return f.local() == name }) {
		return false
	}
	return strings.HasSuffix(name, objstore.PlaceholderSuffix) || name == objstore.CacheName ||
		strings.HasSuffix(name, segmentSuffix) || strings.HasSuffix(name, identitySuffix) ||
		strings.HasSuffix(name, docsSuffix) || strings.HasSuffix(name, person.TraitFileSuffix) ||
		strings.HasSuffix(name, deadletter.Suffix) || strings.HasSuffix(name, audit.Suffix)
}

// loadFilters opens the dedupe filters and adds missing ids: those of the last flushes before a
// crash, or all of them if a filter is corrupt or missing.
func (db *DB) loadFilters() error {
	if db.opts.noDedupe {
		db.state().filters = index.NewFilters(db.fs, db.dir, 1)
		return nil
	}
	open := index.OpenFilters
	if n := db.opts.firstFilterKeys; n > 0 {
		open = func(fsys vfs.FS, dir string) (*index.Filters, uint64, error) {
			return index.OpenFiltersSized(fsys, dir, n)
		}
	}
	filters, covered, err := open(db.fs, db.dir)
	if err != nil && (!errors.Is(err, fs.ErrNotExist) || len(db.files.current.files) > 0) {
		db.log.Warn("rebuilding dedupe filters from segments", "reason", err)
	}
	db.state().filters = filters
	return db.state().know(db.files.current.files, covered, segment.Day(db.progress.lastReceived.Load()))
}

// know adds the ids of files to the filters, which already cover the log up to covered. received is
// the day of the latest receipt.
func (l *state) know(files []*file, covered uint64, received int32) error {
	for _, f := range files {
		if f.meta.Last <= covered || f.isCold() { // its ids are forgotten
			continue
		}
		l.filters.Reach(max(f.meta.MaxDay, received))
		err := eachID(f.r, func(id batch.ID, str []byte) error {
			l.filters.Add(l.idKey.Hash(id, str))
			return nil
		})
		if err != nil {
			return fmt.Errorf("rebuild dedupe filters: %w", err)
		}
	}
	return nil
}

// LastReceived returns the latest receivedAt of all events in microseconds, or 0 if there are none.
func (db *DB) LastReceived() int64 { return db.progress.lastReceived.Load() }

// AppliedIndex returns the index of the last applied log entry.
func (db *DB) AppliedIndex() uint64 { return db.progress.applied.Load() }

// Cache returns the cache of pages, for Options.Cache.
func (db *DB) Cache() *segment.Cache { return db.cache }

// SkipLostEntries prepares the store for a new log, when the old one has ended: it raises AppliedIndex past entries that only some files
// have, which would otherwise skip new entries with those indexes. Call Checkpoint next, and not Apply at the same time.
func (db *DB) SkipLostEntries() {
	db.progress.applied.Store(max(db.progress.applied.Load(), db.progress.through))
}

// DurableIndex returns the log index up to which all entries are durable in the store's own files.
func (db *DB) DurableIndex() uint64 { return db.progress.durable.Load() }

// broken returns the error that stopped the store, or nil.
func (db *DB) broken() error {
	if err := db.run.failed.Load(); err != nil {
		return fmt.Errorf("the store has stopped after an error: %w", *err)
	}
	return nil
}

// fatal reports the first error that stops the store.
func (db *DB) fatal(err error) {
	if db.run.failed.CompareAndSwap(nil, &err) {
		db.mem.room.Broadcast()
		db.opts.OnFatal(err)
	}
}

// Close stops background work and closes the files. It does not flush, because the log has
// everything that is not durable. Call Checkpoint first for a fast next start.
func (db *DB) Close() error {
	db.run.stop()
	db.mem.Lock()
	db.mem.room.Broadcast()
	db.mem.Unlock()
	db.run.goroutines.Wait()
	db.compactions.mu.Lock()
	defer db.compactions.mu.Unlock()
	db.flushes.mu.Lock()
	defer db.flushes.mu.Unlock()
	if db.broken() == nil {
		db.saveFilters(true) // so that the next start does not read ids from segments
	}
	db.files.mu.Lock()
	current := db.files.current
	db.files.current = &version{}
	db.files.mu.Unlock()
	db.cold.Close() // first, so that blocks of its cache need not be overwritten: the file is deleted
	current.release()
	db.state().close()
	return db.lock.Close()
}
