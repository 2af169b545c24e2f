package index

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"spoor/internal/vfs"
)

const (
	firstFilterKeys = 4 << 20  // capacity of the first generation
	maxFilterKeys   = 64 << 20 // of the largest one: 96 MiB
	filterKeyBits   = 12

	// The newest generation is saved again when it has grown by this fraction of its capacity. That
	// writes at most 12 bytes per event, and a restart reads at most that many ids from segments.
	saveShare = 8

	// saveChunk blocks are copied at a time while additions wait: 256 KiB, or some tens of
	// microseconds.
	saveChunk = 4096
)

// Filters is the dedupe filter over all stored eventIds. It consists of generations of growing
// capacity; only the newest accepts additions. A full generation is written one last time. The
// newest is saved from time to time with the log index that it covers. A lost filter can be rebuilt
// from segments and never causes a wrong result, because there are no false negatives.
//
// One goroutine adds ids. All other methods are safe to call concurrently.
type Filters struct {
	fsys  vfs.FS
	dir   string
	first int // capacity of the first generation

	mu     sync.Mutex
	gens   []*generation // oldest first, never empty
	reach  int32         // value of until for ids added now
	forgot int32         // latest day passed to Forget

	saveMu sync.Mutex // held while files are written
	stale  []string   // files of earlier sets that the next save removes
	// patched is set if an older generation was read from a file that lacks its latest ids. The
	// caller adds them to the newest generation, which must then be written before the older one
	// may be marked final.
	patched bool
	shrunk  bool // generations were dropped; the newest file must record it before their files are removed
}

// generation is one filter. Its file records its number and the first number of its set.
type generation struct {
	number, first uint32
	capacity      int
	bloom         *Bloom

	until   int32  // last day on which one of its ids can be looked up
	keys    int    // added keys
	saved   int    // keys when the file was written
	covered uint64 // log index of the file
	onDisk  bool   // whether it has a file
	sealed  bool   // whether the file is final
}

// OpenFilters reads the filters in dir. They contain every id up to the log index covered; the
// caller must add the ids of later entries before it uses them. On an error the filters are empty
// and usable, covered is 0, and the caller must add all stored ids. The error wraps fs.ErrNotExist
// if dir has no filter, and ErrCorrupt if one is corrupt or missing.
func OpenFilters(fsys vfs.FS, dir string) (f *Filters, covered uint64, err error) {
	return openFilters(fsys, dir, firstFilterKeys)
}

// OpenFiltersSized is OpenFilters with a capacity for the first generation of a new set.
func OpenFiltersSized(fsys vfs.FS, dir string, firstKeys int) (f *Filters, covered uint64, err error) {
	return openFilters(fsys, dir, firstKeys)
}

// NewFilters returns empty filters that will be saved in dir. dir must not contain filters when
// they are saved. firstKeys is as in OpenFiltersSized; 0 selects the default.
func NewFilters(fsys vfs.FS, dir string, firstKeys int) *Filters {
	if firstKeys == 0 {
		firstKeys = firstFilterKeys
	}
	return &Filters{fsys: fsys, dir: dir, first: firstKeys, gens: []*generation{newGeneration(1, 1, firstKeys)}}
}

func openFilters(fsys vfs.FS, dir string, firstKeys int) (*Filters, uint64, error) {
	f := &Filters{fsys: fsys, dir: dir, first: firstKeys}
	numbers, err := f.list()
	if err == nil {
		var covered uint64
		if covered, err = f.load(numbers); err == nil {
			return f, covered, nil
		}
	}
	next := uint32(1)
	for _, n := range numbers {
		next = max(next, n+1)
		f.stale = append(f.stale, f.path(n))
	}
	f.gens = []*generation{newGeneration(next, next, firstKeys)}
	return f, 0, fmt.Errorf("open dedupe filters in %s: %w", dir, err)
}

func newGeneration(number, first uint32, capacity int) *generation {
	return &generation{number: number, first: first, capacity: capacity, bloom: NewBloom(capacity, filterKeyBits)}
}

func (f *Filters) path(number uint32) string {
	return filepath.Join(f.dir, fmt.Sprintf("dedupe-%d.bloom", number))
}

// list returns the numbers of filter files in ascending order.
func (f *Filters) list() ([]uint32, error) {
	entries, err := f.fsys.ReadDir(f.dir)
	if err != nil {
		return nil, err
	}
	var numbers []uint32
	for _, e := range entries {
		var n uint32
		if _, err := fmt.Sscanf(e.Name(), "dedupe-%d.bloom", &n); err == nil && filepath.Base(f.path(n)) == e.Name() {
			numbers = append(numbers, n)
		}
	}
	if len(numbers) == 0 {
		return nil, fs.ErrNotExist
	}
	slices.Sort(numbers)
	return numbers, nil
}

// load reads the newest generation and those before it. Together they cover the lowest index
// covered by an unsealed file: such a generation may have received ids later.
func (f *Filters) load(numbers []uint32) (covered uint64, err error) {
	newest, err := f.read(numbers[len(numbers)-1])
	if err != nil {
		return 0, err
	}
	if newest.sealed {
		return 0, corrupt("dedupe filter %d is missing", newest.number+1)
	}
	covered = newest.covered
	f.gens = nil
	for n := newest.first; n < newest.number; n++ {
		g, err := f.read(n)
		if errors.Is(err, fs.ErrNotExist) {
			return 0, corrupt("dedupe filter %d is missing", n)
		}
		if err != nil {
			return 0, err
		}
		if g.first > newest.first {
			return 0, corrupt("dedupe filter %d belongs to set %d, filter %d to set %d", n, g.first, newest.number,
				newest.first)
		}
		if !g.sealed {
			covered = min(covered, g.covered)
			f.patched = true
		}
		f.gens = append(f.gens, g)
	}
	f.gens = append(f.gens, newest)
	for _, n := range numbers {
		if n < newest.first {
			f.stale = append(f.stale, f.path(n))
		}
	}
	return covered, nil
}

// Has reports whether an id may have been added. False is certain.
func (f *Filters) Has(hash uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := len(f.gens) - 1; i >= 0; i-- {
		if f.gens[i].bloom.Has(hash) {
			return true
		}
	}
	return false
}

// HasAll sets maybe[i] to Has(hashes[i]). It is faster than single lookups, because cache misses
// overlap. Both slices have the same length.
func (f *Filters) HasAll(hashes []uint64, maybe []bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	clear(maybe[:len(hashes)])
	for _, g := range f.gens {
		g.bloom.orAll(hashes, maybe)
	}
}

// Reach sets the last day on which ids that are added from now on can be looked up. After it they
// may be dropped.
func (f *Filters) Reach(day int32) {
	f.mu.Lock()
	f.reach = day
	g := f.gens[len(f.gens)-1]
	g.until = max(g.until, day)
	f.mu.Unlock()
}

// Forget drops generations whose ids are not looked up on or after day. Their memory is freed
// immediately, their files by the next Save. Until then, OpenFilters may load them again.
func (f *Filters) Forget(day int32) {
	f.saveMu.Lock()
	defer f.saveMu.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.forgot = max(f.forgot, day)
	for len(f.gens) > 1 && f.gens[0].until < day {
		f.stale = append(f.stale, f.path(f.gens[0].number))
		f.gens = f.gens[1:]
		f.shrunk = true
	}
	for _, g := range f.gens {
		g.first = f.gens[0].number
	}
}

// Forgot returns the latest day passed to Forget.
func (f *Filters) Forgot() int32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.forgot
}

// Add adds an id. It reports whether the newest generation changed; if not, the id may have been
// added before.
func (f *Filters) Add(hash uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	g := f.gens[len(f.gens)-1]
	if g.keys >= g.capacity {
		g = newGeneration(g.number+1, g.first, max(g.capacity, min(2*g.capacity, maxFilterKeys)))
		g.until = f.reach
		f.gens = append(f.gens, g)
	}
	changed := g.bloom.Add(hash)
	if changed {
		g.keys++
	}
	return changed
}

// FilterStats describes filters.
type FilterStats struct {
	Generations int
	Keys        int // added keys, without false positives
	Bytes       int // memory size
}

// Stats returns current statistics.
func (f *Filters) Stats() FilterStats {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := FilterStats{Generations: len(f.gens)}
	for _, g := range f.gens {
		s.Keys += g.keys
		s.Bytes += g.bloom.Bytes()
	}
	return s
}

// Save writes files so that a later OpenFilters covers the log up to covered. All ids up to there
// must have been added. Without all, it skips the newest generation until that has grown enough.
// With all, the file is also compressed, which takes longer.
func (f *Filters) Save(covered uint64, all bool) error {
	f.saveMu.Lock()
	defer f.saveMu.Unlock()
	f.mu.Lock()
	gens := slices.Clone(f.gens)
	newest := gens[len(gens)-1]
	grown := newest.keys - newest.saved
	f.mu.Unlock()

	written := false
	if f.patched || f.shrunk || grown >= newest.capacity/saveShare || all && (grown > 0 || newest.covered < covered) {
		if err := f.write(newest, covered, false, all); err != nil {
			return err
		}
		written = true
		f.patched = false
		f.shrunk = false
	}
	// Write the successor before marking a generation as sealed: a sealed generation without a
	// successor means that the successor was lost.
	for i := len(gens) - 2; i >= 0; i-- {
		if g := gens[i]; !g.sealed && gens[i+1].onDisk {
			if err := f.write(g, covered, true, false); err != nil {
				return err
			}
			written = true
		}
	}
	if !written {
		return nil
	}
	for len(f.stale) > 0 {
		if err := f.fsys.Remove(f.stale[0]); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove old dedupe filter: %w", err)
		}
		f.stale = f.stale[1:]
	}
	return nil
}

// write saves a generation while ids are added between its chunks; additional ids do no harm. pack
// allows compression.
func (f *Filters) write(g *generation, covered uint64, sealed, pack bool) error {
	f.mu.Lock()
	keys, until := g.keys, g.until
	f.mu.Unlock()
	err := vfs.WriteAtomic(f.fsys, f.path(g.number), func(w io.Writer) (failed error) {
		head := fileHead{
			number: g.number, first: g.first, sealed: sealed, packed: pack && keys < g.capacity/packShare &&
				g.capacity <= maxPackedKeys,
			capacity: uint64(g.capacity), keys: uint64(keys), covered: covered, until: until,
		}
		if _, err := w.Write(head.append(nil)); err != nil {
			return err
		}
		if head.packed {
			p, err := newPacker(w)
			if err != nil {
				return err
			}
			defer func() { failed = errors.Join(failed, p.Close()) }()
			w = p
		}
		buf := g.bloom.appendHead(make([]byte, 0, saveChunk*blockBytes))
		sum := uint32(0)
		for rest := g.bloom.blocks; ; {
			sum = crc32.Update(sum, castagnoli, buf)
			if len(rest) == 0 {
				buf = appendSum(buf, sum)
			}
			if _, err := w.Write(buf); err != nil || len(rest) == 0 {
				return err
			}
			n := min(saveChunk, len(rest))
			f.mu.Lock()
			buf = appendBlocks(buf[:0], rest[:n])
			f.mu.Unlock()
			rest = rest[n:]
		}
	})
	if err != nil {
		return fmt.Errorf("save dedupe filter: %w", err)
	}
	g.saved = keys
	g.covered = covered
	g.onDisk = true
	g.sealed = sealed
	return nil
}
