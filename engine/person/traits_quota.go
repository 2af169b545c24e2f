package person

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"spoor/engine/event"
	"spoor/segment/encoding"
)

// Quota is part of a log entry. In such an entry, each source has its own limits in place of MaxTraitPaths, and internal traits
// share no limit with others. Entries from before version 9 have no quota, and keep their meaning.
//
// Each value remembers the source that set it, and a source's usage follows from the values that are stored. So replicas agree on
// it, it survives restarts, and deleting values frees it.
type Quota struct {
	// Names is the number of paths with values of a source from which on it cannot add paths. Paths in use always pass.
	Names int
	// Bytes limits the values of a source, see Usage.Bytes.
	Bytes int64
	// Sources has the source of each call. If it is empty, the calls are the server's, and count for no source.
	Sources []Source
}

// Source stands for the source of a write key. Values without one, such as those of earlier versions, have 0.
type Source uint32

// SourceOf returns the Source with a name. It is stored, and must not change.
func SourceOf(name string) Source { return Source(xxhash.Sum64String(name)) | 1 }

// Limits under a Quota, whatever it says.
const (
	MaxTraitPathsOfAll = 50_000           // paths in use
	maxSourceBytes     = maxBytes / 4 * 3 // of one source, counted like maxBytes
	maxExternalBytes   = maxBytes / 8 * 7 // the rest is for internal traits
)

// AppendQuota appends a quota to a log entry:
//
//	| uvarint names | uvarint bytes | uvarint n | n x uvarint source |
func AppendQuota(dst []byte, q *Quota) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(q.Names)), uint64(q.Bytes))
	dst = binary.AppendUvarint(dst, uint64(len(q.Sources)))
	for _, source := range q.Sources {
		dst = binary.AppendUvarint(dst, uint64(source))
	}
	return dst
}

// ReadQuota reads what AppendQuota has appended. Errors are in r.
func ReadQuota(r *encoding.Lane) *Quota {
	q := &Quota{Names: r.Count(MaxTraitPathsOfAll), Bytes: int64(r.Uvarint())}
	for range r.Count(MaxIdentifyCalls) {
		q.Sources = append(q.Sources, Source(r.Uvarint()))
	}
	return q
}

// Usage is what the values of a source take.
type Usage struct {
	Names int   // paths
	Bytes int64 // the size of each value, and listedCellBytes

	values int64
}

// listedCellBytes is the memory of a cell in a list.
const listedCellBytes = 8

// Usage returns the usage of a source.
func (s *TraitStore) Usage(source Source) Usage {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.usage[source]
}

// charge counts a value that is added to a column (n is 1) or removed from it (-1).
func (s *TraitStore) charge(c *column, x cell, n int) {
	source := s.stamps[x.stamp].source
	if source == 0 {
		return
	}
	u := s.usage[source]
	u.values += int64(n)
	u.Bytes += int64(n * (s.size(x) + listedCellBytes))
	if c.bySource == nil {
		c.bySource = map[Source]int{}
	}
	before := c.bySource[source]
	if before == 0 || before+n == 0 {
		u.Names += n
	}
	c.bySource[source] = before + n
	s.usage[source] = u
}

// IsInternal reports whether a trait is the server's own. Clients cannot set it.
func IsInternal(path string) bool {
	return strings.HasPrefix(path, AssignmentPrefix) || nameOf(path) == ConsentTrait
}

// Limit says which limit keeps a trait out.
type Limit uint8

// Limits.
const (
	noLimit    Limit = iota
	StoreLimit       // one of the constants of this package
	NamesQuota       // Quota.Names
	BytesQuota       // Quota.Bytes
)

// LeftOut is a trait that was not set.
type LeftOut struct {
	Name  string
	Limit Limit
}

// limitOf returns the limit that does not allow replacing a trait, if any. q may be nil.
func (s *TraitStore) limitOf(q *Quota, source Source, person uint32, name string, trait []event.Leaf) Limit {
	fresh, bytes := 0, 0
	for i := range trait {
		size := valueSize(&trait[i])
		if size > MaxTraitValueBytes {
			return StoreLimit
		}
		bytes += size
		if c := s.byPath[trait[i].Path]; c == nil || c.live == 0 {
			fresh++
		}
	}
	added := int64(bytes + cellBytes*len(trait))
	if s.bytes+added > maxBytes {
		return StoreLimit
	}
	if q != nil && IsInternal(name) {
		return noLimit
	}
	var have held
	if int(person) < len(s.persons) {
		have = s.persons[person]
	}
	growth := int64(bytes + listedCellBytes*len(trait)) // of the source
	for _, c := range s.names[name] {
		if x := c.get(person); x.value != 0 {
			have.values--
			have.bytes -= uint32(s.size(x))
			if s.stamps[x.stamp].source == source {
				growth -= int64(s.size(x) + listedCellBytes)
			}
		}
	}
	fitsPerson := func() bool {
		return int(have.values)+len(trait) <= MaxTraitsPerPerson && int(have.bytes)+bytes <= MaxTraitBytesPerPerson
	}
	if q != nil && !fitsPerson() { // only then is it worth leaving out the internal ones
		for _, c := range s.internal {
			if x := c.get(person); x.value != 0 {
				have.values--
				have.bytes -= uint32(s.size(x))
			}
		}
	}
	u := s.usage[source]
	isLargest := u.Bytes+(cellBytes-listedCellBytes)*u.values+added > maxSourceBytes
	switch {
	case !fitsPerson(), q == nil && s.paths+fresh > MaxTraitPaths:
		return StoreLimit
	case q == nil:
		return noLimit
	case source != 0 && fresh > 0 && u.Names+fresh > q.Names:
		return NamesQuota
	case source != 0 && growth > 0 && (u.Bytes+growth > q.Bytes || isLargest):
		return BytesQuota
	case fresh > 0 && s.paths+fresh > MaxTraitPathsOfAll, s.bytes+added > maxExternalBytes:
		return StoreLimit
	}
	return noLimit
}

// TraitFilter selects values of traits, but never internal ones. All conditions must hold.
type TraitFilter struct {
	Prefix     string `json:"prefix,omitzero"`     // of the path
	Source     Source `json:"source,omitzero"`     // that set the value
	MaxPersons int    `json:"maxPersons,omitzero"` // who have a value at the path
}

// TraitCount describes the values that a filter selects.
type TraitCount struct {
	Paths  []string // sorted
	Values int
}

// Count returns what Delete would delete.
func (s *TraitStore) Count(f TraitFilter) TraitCount {
	s.mu.RLock()
	defer s.mu.RUnlock()
	_, count := s.selected(f)
	return count
}

func (s *TraitStore) selected(f TraitFilter) (columns []*column, count TraitCount) {
	for _, c := range s.columns {
		n := c.live
		if f.Source != 0 {
			n = c.bySource[f.Source]
		}
		isRare := f.MaxPersons == 0 || c.live <= f.MaxPersons
		if n > 0 && isRare && !IsInternal(c.path) && strings.HasPrefix(c.path, f.Prefix) {
			columns = append(columns, c)
			count.Paths = append(count.Paths, c.path)
			count.Values += n
		}
	}
	slices.Sort(count.Paths)
	return columns, count
}

// Delete deletes values for all persons, which frees their names and the quotas of their sources. The next checkpoint rewrites
// the file.
func (s *TraitStore) Delete(f TraitFilter) TraitCount {
	s.mu.Lock()
	defer s.mu.Unlock()
	columns, count := s.selected(f)
	for _, c := range columns {
		c.each(func(person uint32, x cell) {
			if f.Source == 0 || s.stamps[x.stamp].source == f.Source {
				s.remove(c, person)
			}
		})
		s.rewrite, s.dirty = true, true
	}
	return count
}
