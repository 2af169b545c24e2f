package source

import (
	"sync"
	"weak"

	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// mergedInFile says how a query reads a day of a file in which persons may belong to another unit by now.
type mergedInFile struct {
	once sync.Once
	few  *scan.Merged // nil if there are none, or many
	many bool         // so that the person of each row is looked up
	err  error
}

type fileDay struct {
	file weak.Pointer[segment.Reader] // does not keep the segment in memory
	day  int32
}

// keptMerged is what an earlier query found in a day of a file.
type keptMerged struct {
	all weak.Pointer[index.Persons] // the merged persons of the store at that time
	few *scan.Merged
}

// A day of a file has many merged persons if they are more than minManyMerged, and more than 1/manyMergedShare of its persons.
const (
	minManyMerged   = 256
	manyMergedShare = 4
)

// MergedCacheFactor times Limits.Cache is the memory for the rows of merged persons. A usual store needs less than a byte of it
// per event.
const MergedCacheFactor = 8

// mergedIn returns the merged persons of a day of a file.
func (x *Source) mergedIn(f *DayFile) (*mergedInFile, error) {
	m := f.merged
	m.once.Do(func() {
		if _, ok := x.Units.(*accounts); ok { // the persons of an account are never stored as one
			m.many = true
			return
		}
		m.few, m.many, m.err = x.findMerged(f)
	})
	return m, m.err
}

// findMerged reuses what earlier queries found, unless persons of this very day and file were merged since.
func (x *Source) findMerged(f *DayFile) (few *scan.Merged, many bool, err error) {
	id := x.View.Identity
	all := id.MergedSince(f.Reader)
	if all == nil {
		return nil, false, nil
	}
	key := fileDay{weak.Make(f.Reader), f.Sections[0].Day()}
	kept, _ := x.merged.Get(key)
	if kept.all.Value() == all {
		return kept.few, false, nil
	}
	persons, err := f.Reader.Persons(key.day)
	if err != nil {
		return nil, false, err
	}
	stored := persons.And(all).AppendOrdinals(nil)
	if len(stored) > max(minManyMerged, persons.Count()/manyMergedShare) {
		return nil, true, nil
	}
	current := make([]uint32, len(stored))
	for i, person := range stored {
		current[i] = id.Person(person)
	}
	cache := x.merged
	bytes := int64(0)
	if len(stored) > 0 {
		if few = kept.few; few == nil || !few.Equal(stored, current) {
			few = scan.NewMerged(stored, current, len(f.Sections), func(bytes int64) { cache.Grow(key, bytes) })
		}
		bytes = few.Bytes()
	}
	x.dropGoneFiles.Do(func() { cache.DeleteFunc(func(k fileDay) bool { return k.file.Value() == nil }) })
	cache.Put(key, keptMerged{weak.Make(all), few}, bytes)
	return few, false, nil
}
