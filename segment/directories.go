package segment

import (
	"math/rand/v2"
	"sync"
	"unsafe"
	"weak"
)

// directories limits the memory of decoded section directories and sets of persons.
//
// A query asks for them several times per section, so they hang on their Section or Reader, where finding one costs an atomic load.
// This type only counts them. Beyond its limit it unhooks some, which the next use reads again; whoever still has one keeps a valid
// copy. It picks them at random, because hits are not recorded, and because a scan that is slightly larger than the limit then still
// finds most of them, where evicting the oldest would leave none.
type directories struct {
	mu           sync.Mutex
	limit, bytes int64
	kept         []keptPart
	random       rand.PCG
}

// part names something that a Reader keeps decoded.
type part struct {
	kind   partKind
	number int32 // of the section or day
}

type partKind uint8

const (
	sectionColumns partKind = iota
	sectionPersons
	dayPersons
)

// keptPart does not keep a deleted file in memory. It counts until it is evicted.
type keptPart struct {
	reader weak.Pointer[Reader]
	part   part
	bytes  int64
}

// personsBytes is the memory of an empty set of persons.
const personsBytes = 256

// LimitDirectories sets how many bytes decoded section directories and sets of persons may take, in addition to the size of the cache.
func (c *Cache) LimitDirectories(bytes int64) {
	d := &c.directories
	d.mu.Lock()
	defer d.mu.Unlock()
	d.limit = bytes
	d.makeRoom(0)
}

// keep counts a part that r has just decoded. Without a cache, it stays for as long as r.
func (c *Cache) keep(r *Reader, p part, bytes int) {
	if c == nil {
		return
	}
	k := keptPart{weak.Make(r), p, int64(bytes) + int64(unsafe.Sizeof(keptPart{}))}
	d := &c.directories
	d.mu.Lock()
	defer d.mu.Unlock()
	d.makeRoom(k.bytes)
	d.kept = append(d.kept, k)
	d.bytes += k.bytes
}

func (d *directories) makeRoom(bytes int64) {
	for len(d.kept) > 0 && d.bytes+bytes > d.limit {
		last := len(d.kept) - 1
		i := d.random.Uint64() % uint64(len(d.kept))
		evicted := d.kept[i]
		d.kept[i] = d.kept[last]
		d.kept = d.kept[:last]
		d.bytes -= evicted.bytes
		if r := evicted.reader.Value(); r != nil {
			r.drop(evicted.part)
		}
	}
}

func (r *Reader) drop(p part) {
	switch p.kind {
	case sectionColumns:
		r.sections[p.number].dir.Store(nil)
	case sectionPersons:
		r.sections[p.number].persons.Store(nil)
	case dayPersons:
		r.persons[p.number].Store(nil)
	}
}

// bytes returns the memory of a directory that was read from a file.
func (d *sectionDir) bytes() int {
	const perColumn = int(unsafe.Sizeof(column{}) + unsafe.Sizeof(Column{}) + unsafe.Sizeof(d.paths[0]))
	bytes := int(unsafe.Sizeof(*d)) + 8*len(d.firstKeys) + perColumn*len(d.columns)
	for i := range d.columns {
		c := &d.columns[i]
		bytes += 4 * (len(c.pages) + len(c.values.codes) + len(c.values.rows))
	}
	return bytes
}
