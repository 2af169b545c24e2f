package index

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// Persons is an immutable set of persons, stored as a roaring bitmap. It is safe for concurrent
// use. Operations return a new set or one of their operands.
type Persons struct {
	b     *roaring.Bitmap // without copy-on-write, which would make concurrent clones a race
	count int
}

// NewPersons returns a set of ascending ordinals. Duplicates are allowed. It does not keep the
// slice.
func NewPersons(sorted []uint32) *Persons {
	b := roaring.New()
	b.AddMany(sorted)
	b.RunOptimize()
	return wrapPersons(b)
}

// wrapPersons takes ownership of b.
func wrapPersons(b *roaring.Bitmap) *Persons {
	return &Persons{b: b, count: int(b.GetCardinality())}
}

// PersonsOf copies a bitmap.
func PersonsOf(b *roaring.Bitmap) *Persons {
	c := roaring.New()
	c.Or(b) // Clone would share the containers of a copy-on-write bitmap
	return wrapPersons(c)
}

// Count returns the number of persons.
func (p *Persons) Count() int { return p.count }

// Has reports whether the set contains a person.
func (p *Persons) Has(person uint32) bool { return p.b.Contains(person) }

// Max returns the largest ordinal. ok is false if the set is empty.
func (p *Persons) Max() (person uint32, ok bool) {
	if p.count == 0 {
		return 0, false
	}
	return p.b.Maximum(), true
}

// Min returns the smallest ordinal. ok is false if the set is empty.
func (p *Persons) Min() (person uint32, ok bool) {
	if p.count == 0 {
		return 0, false
	}
	return p.b.Minimum(), true
}

// Equal reports whether both sets contain the same persons.
func (p *Persons) Equal(q *Persons) bool { return p.count == q.count && p.b.Equals(q.b) }

// Intersects reports whether the sets have a person in common.
func (p *Persons) Intersects(q *Persons) bool { return p.b.Intersects(q.b) }

// And returns the intersection.
func (p *Persons) And(q *Persons) *Persons { return wrapPersons(roaring.And(p.b, q.b)) }

// Union returns the union of sets.
func Union(sets ...*Persons) *Persons {
	if len(sets) == 1 {
		return sets[0]
	}
	bitmaps := make([]*roaring.Bitmap, len(sets))
	for i, s := range sets {
		bitmaps[i] = s.b
	}
	return wrapPersons(roaring.FastOr(bitmaps...))
}

// Each calls f with the persons in ascending order.
func (p *Persons) Each(f func(person uint32)) {
	p.b.Iterate(func(x uint32) bool {
		f(x)
		return true
	})
}

// AppendOrdinals appends the persons to dst in ascending order.
func (p *Persons) AppendOrdinals(dst []uint32) []uint32 {
	n := len(dst)
	dst = slices.Grow(dst, p.count)[:n+p.count]
	it := p.b.ManyIterator()
	for out := dst[n:]; len(out) > 0; {
		out = out[it.NextMany(out):]
	}
	return dst
}

// AppendTo appends the set in the portable roaring format,
// https://github.com/RoaringBitmap/RoaringFormatSpec, which has no checksum.
func (p *Persons) AppendTo(dst []byte) []byte {
	dst = slices.Grow(dst, int(p.b.GetSerializedSizeInBytes()))
	w := bytes.NewBuffer(dst)
	if _, err := p.b.WriteTo(w); err != nil {
		panic(fmt.Sprintf("index: write persons to memory: %v", err))
	}
	return w.Bytes()
}

// ParsePersons decodes what AppendTo encoded. It does not keep data. Invalid data returns an error
// that wraps ErrCorrupt.
func ParsePersons(data []byte) (*Persons, error) {
	count, err := checkRoaring(data)
	if err != nil {
		return nil, err
	}
	b := roaring.New()
	if n, err := b.ReadFrom(bytes.NewReader(data)); err != nil || n != int64(len(data)) {
		return nil, corrupt("persons: %d of %d bytes read: %v", n, len(data), err)
	}
	return &Persons{b: b, count: count}, nil
}
