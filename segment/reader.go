package segment

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"weak"

	"spoor/index"
	"spoor/segment/batch"
	"spoor/segment/encoding"
)

// Reader reads a segment. It is safe for concurrent use. The returned data is shared and must not
// be modified.
type Reader struct {
	src   io.ReaderAt
	size  int64
	name  string // shown in errors
	cache *Cache
	file  uint64 // key in the cache
	comp  *encoding.Compressor

	version   uint32
	meta      Meta
	stringIDs bool
	paths     []string
	pathIdx   map[string]uint32
	sections  []Section
	days      []dayDir
	persons   []atomic.Pointer[index.Persons] // by day
	dicts     map[dictKey]*dictionary
	ids       []idDir
	filter    ref
	rows      int
	shared    int      // number of shared columns
	isShared  []uint32 // by path: 1 if a section has it among them; nil if there are none

	footerLen uint32

	idFilters atomic.Pointer[idFilters]
	held      atomic.Pointer[held] // set while the whole file is in memory

	bytesRead atomic.Int64
	blanks    atomic.Pointer[blanks]

	memory *memory // nil for files

	onCorrupt func(error) // may be nil
}

type dictKey struct {
	path uint32
	kind batch.Kind
}

// dictionary is a dictionary of the file.
type dictionary struct {
	ref
	mu sync.Mutex
	// strings are those that were decoded last, as long as a query uses them. The cache may drop them, and segments in
	// memory have none.
	strs weak.Pointer[batch.Strings]
}

var readCompressor = sync.OnceValue(encoding.NewCompressor)

// Open reads the directory of a segment of size bytes. name is shown in errors.
func Open(src io.ReaderAt, size int64, name string, cache *Cache) (*Reader, error) {
	r := &Reader{src: src, size: size, name: name, cache: cache, file: fileNumber(), comp: readCompressor()}
	if err := r.open(); err != nil {
		return nil, fmt.Errorf("open segment %s: %w", name, err)
	}
	return r, nil
}

func (r *Reader) open() error {
	if r.size < headerSize+trailerSize {
		return corrupt("%d bytes are too short", r.size)
	}
	var head [headerSize]byte
	if _, err := r.src.ReadAt(head[:], 0); err != nil {
		return err
	}
	var err error
	if r.version, err = parseHeader(head[:]); err != nil {
		return err
	}
	var tail [trailerSize]byte
	if _, err := r.src.ReadAt(tail[:], r.size-trailerSize); err != nil {
		return err
	}
	footer, err := parseTrailer(tail[:], r.size, r.version)
	if err != nil {
		return err
	}
	b, err := r.region(footer)
	if err != nil {
		return err
	}
	r.footerLen = footer.len
	return r.parseFooter(b)
}

// region reads a region and verifies its checksum. Pad readable bytes follow the result.
func (r *Reader) region(ref ref) ([]byte, error) { return r.regionIn(r.held.Load(), ref) }

// regionIn reads from memory if the file is held.
func (r *Reader) regionIn(h *held, ref ref) ([]byte, error) {
	if r.memory != nil {
		return r.memory.region(ref.off, int(ref.len))
	}
	if ref.off+uint64(ref.len) > uint64(r.size) {
		return nil, corrupt("a region of %d bytes at %d in %d bytes", ref.len, ref.off, r.size)
	}
	if h != nil {
		b, err := h.region(ref)
		return b, r.noted(err)
	}
	b := make([]byte, int(ref.len)+encoding.Pad)
	if _, err := r.src.ReadAt(b[:ref.len], int64(ref.off)); err != nil {
		return nil, r.noted(err)
	}
	r.bytesRead.Add(int64(ref.len))
	if checksum(b[:ref.len]) != ref.crc {
		return nil, r.noted(corrupt("checksum mismatch in %d bytes at %d", ref.len, ref.off))
	}
	return b[:ref.len], nil
}

func (r *Reader) readStrings(l *encoding.Lane) []string {
	n := l.Count(maxNames)
	if l.Err() != nil || n > len(l.Rest())*256 {
		return nil
	}
	off, b, err := r.comp.ReadStrings(l, n)
	if err != nil {
		return nil
	}
	out := make([]string, n)
	for i := range out {
		out[i] = string(b[off[i]:off[i+1]])
	}
	return out
}

func readRef(l *encoding.Lane) ref {
	var x ref
	x.off = l.Uvarint()
	x.len = uint32(l.Count(math.MaxInt32))
	if b := l.Bytes(4); b != nil {
		x.crc = binary.LittleEndian.Uint32(b)
	}
	return x
}

func (r *Reader) parseFooter(b []byte) error {
	l := encoding.NewLane(b)
	r.meta = Meta{FirstIndex: l.Uvarint(), LastIndex: l.Uvarint(), IdentityIndex: l.Uvarint()}
	r.stringIDs = l.Byte() == 1
	names := r.readStrings(l)
	r.paths = r.readStrings(l)
	r.pathIdx = make(map[string]uint32, len(r.paths))
	for i, p := range r.paths {
		r.pathIdx[p] = uint32(i)
	}
	r.sections = make([]Section, l.Count(len(b)))
	day := int32(0)
	for i := range r.sections {
		s := &r.sections[i]
		s.r = r
		s.number = int32(i)
		day += int32(l.Varint())
		s.day = day
		if name := l.Uvarint(); name < uint64(len(names)) {
			s.name = names[name]
		} else {
			return corrupt("footer: event name %d of %d", name, len(names))
		}
		s.rows = l.Count(math.MaxInt32)
		s.distinct = l.Count(s.rows)
		s.minTime = l.Varint()
		s.maxTime = s.minTime + int64(l.Uvarint())
		s.unit = l.Uvarint()
		s.personsRef = readRef(l)
		s.dirRef = readRef(l)
		s.first = r.rows
		r.rows += s.rows
		if l.Err() != nil || s.rows == 0 || s.unit == 0 || s.unit > MicrosPerDay {
			return corrupt("footer: section %d", i)
		}
	}
	r.days = make([]dayDir, l.Count(len(r.sections)))
	r.persons = make([]atomic.Pointer[index.Persons], len(r.days))
	day = 0
	for i := range r.days {
		d := &r.days[i]
		day += int32(l.Varint())
		d.day = day
		d.from = l.Count(len(r.sections))
		d.to = d.from + l.Count(len(r.sections)-d.from)
		rows := 0
		for s := d.from; s < d.to; s++ {
			rows += r.sections[s].rows
		}
		readColumn(l, &d.timeline, rows)
		d.persons = readRef(l)
		if l.Err() != nil || d.timeline.present != rows || d.from == d.to {
			return corrupt("footer: day %d", i)
		}
	}
	r.dicts = make(map[dictKey]*dictionary)
	for range l.Count(len(b)) {
		k := dictKey{path: uint32(l.Count(len(r.paths))), kind: batch.Kind(l.Byte())}
		r.dicts[k] = &dictionary{ref: readRef(l)}
	}
	r.ids = make([]idDir, l.Count(len(b)))
	rows := 0
	for i := range r.ids {
		d := &r.ids[i]
		d.rows = l.Count(idBlockRows)
		d.uuids = l.Count(d.rows)
		d.place = readRef(l)
		d.pages = make([]idPage, d.uuidPages()+d.stringPages())
		for p := range d.pages {
			if lo := l.Bytes(8); lo != nil {
				d.pages[p].firstLo = binary.LittleEndian.Uint64(lo)
			}
			d.pages[p].ref = readRef(l)
		}
		if l.Err() != nil || d.rows == 0 {
			return corrupt("footer: id block %d", i)
		}
		rows += d.rows
	}
	r.filter = readRef(l)
	if r.version > 2 {
		r.shared = l.Count(math.MaxInt32)
	}
	if r.shared > 0 {
		r.isShared = make([]uint32, len(r.paths))
		_ = encoding.ReadInts(l, r.isShared)
	}
	if l.Err() != nil || rows != r.rows && r.memory == nil {
		return corrupt("footer: %d ids of %d rows", rows, r.rows)
	}
	return nil
}

// Name returns the name passed to Open.
func (r *Reader) Name() string { return r.name }

// Size returns the file size in bytes.
func (r *Reader) Size() int64 { return r.size }

// Rows returns the number of events.
func (r *Reader) Rows() int { return r.rows }

// Meta returns what the engine wrote into the footer.
func (r *Reader) Meta() Meta { return r.meta }

// Paths returns the column paths of the file.
func (r *Reader) Paths() []string { return r.paths }

// HasPath reports whether an event of the file may have a value at a path.
func (r *Reader) HasPath(path string) bool {
	_, ok := r.pathIdx[path]
	return ok
}

// SharedColumns returns the number of shared columns in all sections of a file.
func (r *Reader) SharedColumns() int { return r.shared }

// describing reads a region that describes rows. The caller keeps what it decodes, so the bytes are not cached.
func (r *Reader) describing(ref ref) ([]byte, error) {
	b, err := r.region(ref)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, err)
	}
	return b, nil
}

// BytesRead returns the number of bytes read from the file.
func (r *Reader) BytesRead() int64 { return r.bytesRead.Load() }

// Sections returns the sections, sorted by day and event name.
func (r *Reader) Sections() []Section { return r.sections }

// Days calls f with the sections of each day.
func (r *Reader) Days(f func(day int32, sections []Section)) {
	for i := range r.days {
		f(r.days[i].day, r.sections[r.days[i].from:r.days[i].to])
	}
}

// Persons returns the persons of a day as they were written.
func (r *Reader) Persons(day int32) (*index.Persons, error) {
	i := sort.Search(len(r.days), func(i int) bool { return r.days[i].day >= day })
	if i == len(r.days) || r.days[i].day != day {
		return nil, fmt.Errorf("read segment %s: no day %d", r.name, day)
	}
	return r.personSet(r.days[i].persons, &r.persons[i], part{dayPersons, int32(i)})
}

// personSet reads a set of persons, unless it is still kept.
func (r *Reader) personSet(ref ref, kept *atomic.Pointer[index.Persons], which part) (*index.Persons, error) {
	if p := kept.Load(); p != nil {
		return p, nil
	}
	b, err := r.describing(ref)
	if err != nil {
		return nil, err
	}
	p, err := index.ParsePersons(b)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, corrupt("persons at %d: %v", ref.off, err))
	}
	if kept.CompareAndSwap(nil, p) {
		r.cache.keep(r, which, personsBytes+2*len(b))
	}
	return p, nil
}

// Find returns the section of a day and event name, or nil.
func (r *Reader) Find(day int32, name string) *Section {
	i := sort.Search(len(r.sections), func(i int) bool {
		s := &r.sections[i]
		return s.day > day || s.day == day && s.name >= name
	})
	if i < len(r.sections) && r.sections[i].day == day && r.sections[i].name == name {
		return &r.sections[i]
	}
	return nil
}

// Extent is a range of bytes in a file.
type Extent struct{ Off, Len int64 }

// Directory returns the byte ranges, ascending and disjoint, that describe the content of the file:
// header, section directories, sets of persons, footer and trailer. With these bytes alone, a
// reader can open the file and tell which sections matter to a query.
func (r *Reader) Directory() []Extent {
	all := []Extent{{0, headerSize}, {r.size - trailerSize - int64(r.footerLen), int64(r.footerLen) + trailerSize}}
	add := func(x ref) { all = append(all, Extent{int64(x.off), int64(x.len)}) }
	for i := range r.sections {
		add(r.sections[i].personsRef)
		add(r.sections[i].dirRef)
	}
	for i := range r.days {
		add(r.days[i].persons)
	}
	slices.SortFunc(all, func(a, b Extent) int { return cmp.Compare(a.Off, b.Off) })
	out := all[:1]
	for _, e := range all[1:] {
		if last := &out[len(out)-1]; e.Off <= last.Off+last.Len {
			last.Len = max(last.Len, e.Off+e.Len-last.Off)
		} else {
			out = append(out, e)
		}
	}
	return out
}

// page returns a verified page. Its blocks start at the returned offsets.
func (r *Reader) page(off uint64, size uint32) ([]byte, error) {
	if r.memory != nil {
		return r.memory.region(off, int(size))
	}
	k := cacheKey{r.file, off}
	if v, ok := r.cache.get(k); ok {
		return v.page, nil
	}
	if size < 4 || off+uint64(size) > uint64(r.size) {
		return nil, corrupt("page of %d bytes at %d of %d", size, off, r.size)
	}
	if h := r.held.Load(); h != nil {
		b, err := h.page(off, size)
		if err != nil {
			return nil, fmt.Errorf("read segment %s: %w", r.name, r.noted(err))
		}
		return b, nil
	}
	b := make([]byte, int(size)+encoding.Pad)
	if _, err := r.src.ReadAt(b[:size], int64(off)); err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, r.noted(err))
	}
	r.bytesRead.Add(int64(size))
	if binary.LittleEndian.Uint32(b[size-4:]) != checksum(b[:size-4]) {
		return nil, fmt.Errorf("read segment %s: %w", r.name, r.noted(corrupt("checksum mismatch in the page at %d", off)))
	}
	r.cache.set(k, cached{page: b, bytes: uint32(len(b))})
	return b, nil
}

// eachBlock calls f with the blocks of c that overlap the rows [from, to) of a column with rows
// rows. block contains the bytes from the start of the block to the end of the page, first is its
// first row, and n its number of rows.
func (r *Reader) eachBlock(c *column, rows, from, to int, f func(block []byte, first, n int) error) error {
	off := c.off
	var sizes [pageBlocks]uint32
	for p, size := range c.pages {
		first := p * pageBlocks * blockRows
		if first >= to {
			return nil
		}
		last := min(first+pageBlocks*blockRows, rows)
		if last <= from {
			off += uint64(size)
			continue
		}
		page, err := r.page(off, size)
		if err != nil {
			return err
		}
		off += uint64(size)
		l := encoding.NewLane(page)
		n := l.Count(pageBlocks)
		if n != blocksOf(last-first) || encoding.ReadInts(l, sizes[:n]) != nil {
			return fmt.Errorf("read segment %s: %w", r.name, corrupt("page of %d blocks", n))
		}
		body := l.Rest()
		for _, size := range sizes[:n] {
			end := min(first+blockRows, last)
			if int(size) > len(body) {
				return fmt.Errorf("read segment %s: %w", r.name, corrupt("block of %d bytes", size))
			}
			if end > from && first < to {
				if err := f(body, first, end-first); err != nil {
					return fmt.Errorf("read segment %s: %w", r.name, err)
				}
			}
			body = body[size:]
			first = end
		}
	}
	return nil
}

// decodedBlock is a bit of the cache keys of decoded blocks, which no offset has.
const decodedBlock = 1 << 63

// blockStrings returns the strings of a block without a dictionary, which begins with the given row.
func (r *Reader) blockStrings(c *column, l *encoding.Lane, first, n int) (*batch.Strings, error) {
	k := cacheKey{r.file, decodedBlock | c.off + uint64(first/blockRows)} // a block has at least one byte
	if v, ok := r.cache.get(k); ok {
		return v.decoded.(*batch.Strings), nil
	}
	off, bytes, err := r.comp.ReadStrings(l, n)
	if err != nil {
		return nil, corrupt("texts of column %d", c.path)
	}
	t := &batch.Strings{Off: off, Bytes: bytes}
	if r.held.Load() == nil {
		r.cache.set(k, cached{decoded: t, bytes: uint32(4*len(off) + len(bytes))})
	}
	return t, nil
}

// dict returns the file's dictionary of a path and kind.
func (r *Reader) dict(path uint32, kind batch.Kind) (*batch.Strings, error) {
	if r.memory != nil {
		if t, ok := r.memory.strs.Load(dictKey{path, kind}); ok {
			return t.(*batch.Strings), nil
		}
	}
	d, ok := r.dicts[dictKey{path, kind}]
	if !ok {
		return nil, corrupt("no dictionary for %s", r.paths[path])
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.strs.Value(); t != nil {
		return t, nil
	}
	t, err := r.decodeDict(d.ref, path)
	if err != nil {
		return nil, err
	}
	d.strs = weak.Make(t)
	return t, nil
}

func (r *Reader) decodeDict(ref ref, path uint32) (*batch.Strings, error) {
	k := cacheKey{r.file, ref.off}
	if v, ok := r.cache.get(k); ok {
		return v.decoded.(*batch.Strings), nil
	}
	h := r.held.Load()
	if h != nil {
		if t, ok := h.strs.Load(ref.off); ok {
			return t.(*batch.Strings), nil
		}
	}
	b, err := r.regionIn(h, ref)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, err)
	}
	l := encoding.NewLane(b)
	n := l.Count(r.rows)
	off, bytes, err := r.comp.ReadStrings(l, n)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, corrupt("dictionary of %s", r.paths[path]))
	}
	t := &batch.Strings{Off: off, Bytes: bytes}
	if h != nil {
		h.strs.Store(ref.off, t)
		return t, nil
	}
	r.cache.set(k, cached{decoded: t, bytes: uint32(4*len(off) + len(bytes))})
	return t, nil
}

// cachedRegion reads a region through the cache.
func (r *Reader) cachedRegion(ref ref) ([]byte, error) {
	k := cacheKey{r.file, ref.off}
	if v, ok := r.cache.get(k); ok {
		return v.page, nil
	}
	h := r.held.Load()
	b, err := r.regionIn(h, ref)
	if err != nil {
		return nil, fmt.Errorf("read segment %s: %w", r.name, err)
	}
	if h == nil { // otherwise the cache would hold the whole file
		r.cache.set(k, cached{page: b, bytes: uint32(cap(b))})
	}
	return b, nil
}
