package source

import (
	"slices"

	"spoor/engine/query/scan"
	"spoor/index"
	"spoor/segment"
)

// PersonsBefore returns the persons with a selected event before a time.
func (x *Source) PersonsBefore(sel *Selection, t int64) (index.Bits, error) {
	if len(x.Days) == 0 || int64(x.Days[0].Number)*segment.MicrosPerDay >= t {
		return index.NewBits(x.Units.Persons()), nil
	}
	past := scan.Times{From: int64(x.Days[0].Number) * segment.MicrosPerDay, To: t}
	sets, err := x.PersonSets(sel, past, &Periods{Starts: []int64{past.From, past.To}})
	if err != nil {
		return nil, err
	}
	return sets[0], nil
}

// PersonSets returns the persons with a selected event in each period. If all rows of a section are in one period,
// it uses the stored set of persons instead of reading rows.
func (x *Source) PersonSets(sel *Selection, times scan.Times, b *Periods) ([]index.Bits, error) {
	n := x.Units.Persons()
	sets := x.NewSets(b.Len())
	days := x.DaysOf(times)
	stored := make([][]storedSet, b.Len())
	byRow := make([][]scan.Part, len(days))
	for d := range days {
		if err := x.sortParts(&days[d], sel, times, b, stored, &byRow[d]); err != nil {
			return nil, err
		}
	}
	err := x.Spread(len(sets), func(i int) error {
		var spare index.Bits
		for k, s := range stored[i] {
			if k == 1 {
				spare = index.NewBits(n)
			}
			if err := s.into(sets[i], spare, x.Units); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(byRow, func(p []scan.Part) bool { return len(p) > 0 }) {
		return sets, nil
	}
	ranges, err := x.AlignedRanges(days, sel)
	if err != nil {
		return nil, err
	}
	return sets, x.Parallel(ranges, func(_ int, w *scan.Worker) error {
		var keys scan.Keys
		for d := range days {
			if err := x.Err(); err != nil {
				return err
			}
			for i := range byRow[d] {
				if err := w.Keys(days[d].Number, byRow[d][i:i+1], times, false, &keys); err != nil {
					return err
				}
				x.Counters.Rows.Add(int64(len(keys.K)))
				for _, k := range keys.K {
					sets[b.Of(segment.KeyTime(k, days[d].Number))].Set(segment.KeyPerson(k))
				}
			}
		}
		return nil
	})
}

// storedSet is a set of persons that is stored in a segment.
type storedSet struct {
	persons func() (*index.Persons, error)
	merged  *scan.Merged
	remap   bool
}

// into adds the stored set to another one. spare is a buffer, or nil if the other set is empty.
func (s storedSet) into(set, spare index.Bits, id scan.Identity) error {
	p, err := s.persons()
	if err != nil {
		return err
	}
	if !s.remap {
		if spare == nil {
			set.Put(p)
		} else {
			set.OrPersons(p, spare)
		}
		if s.merged != nil {
			s.merged.ReplaceIn(scan.Bits(set))
		}
		return nil
	}
	p.Each(func(person uint32) { set.Set(id.Person(person)) })
	return nil
}

// sortParts adds the sections of a day to the stored sets, or to those whose rows must be read.
func (x *Source) sortParts(d *Day, sel *Selection, times scan.Times, b *Periods, stored [][]storedSet,
	byRow *[]scan.Part,
) error {
	whole := sel.isAll() && x.wholeIn(d.Number, times, b)
	for f := range d.Files {
		for i := range d.Files[f].Sections {
			mask, err := x.mask(&d.Files[f].Sections[i])
			if err != nil {
				return err
			}
			// Stored sets include hidden events, but not those of sections that were erased from the file.
			whole = whole && mask.Where == nil && (!mask.All || d.Files[f].Sections[i].Erased())
		}
	}
	for f := range d.Files {
		if whole {
			file := &d.Files[f]
			merged, err := x.mergedIn(file)
			if err != nil {
				return err
			}
			to := b.Of(max(int64(d.Number)*segment.MicrosPerDay, b.Starts[0]))
			stored[to] = append(stored[to], storedSet{
				func() (*index.Persons, error) { return file.Reader.Persons(d.Number) },
				merged.few, merged.many,
			})
		}
	}
	if whole {
		return nil
	}
	parts, err := x.Parts(d, sel, times)
	if err != nil {
		return err
	}
	for _, p := range parts {
		s := p.S
		if p.Where == nil && s.MinTime() >= times.From && s.MaxTime() < times.To {
			if to := b.Of(s.MinTime()); to == b.Of(s.MaxTime()) {
				stored[to] = append(stored[to], storedSet{s.Persons, p.MergedOfDay(), p.Remap})
				continue
			}
		}
		*byRow = append(*byRow, p)
	}
	return nil
}

// wholeIn reports whether a day is completely in the time range and in one period.
func (x *Source) wholeIn(day int32, times scan.Times, b *Periods) bool {
	from := int64(day) * segment.MicrosPerDay
	to := from + segment.MicrosPerDay - 1
	return times.From <= from && to < times.To && b.Of(from) == b.Of(to)
}

// Union adds the persons of each set of from to the set at the same place of into, which can be nil, and returns it.
func Union(into, from []index.Bits) []index.Bits {
	if into == nil {
		return from
	}
	for i := range into {
		into[i].Or(from[i])
	}
	return into
}
