package source

import (
	"slices"
	"sort"

	"spoor/engine/erasure"
	"spoor/engine/query/budget"
	"spoor/engine/query/kernel"
	"spoor/engine/query/result"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// DaysOf returns the days with times in a range.
func (x *Source) DaysOf(times scan.Times) []Day {
	if times.From >= times.To {
		return nil
	}
	if x.Looked == (scan.Times{}) {
		x.Looked = times
	}
	x.Looked = scan.Times{From: min(x.Looked.From, times.From), To: max(x.Looked.To, times.To)}
	lo, hi := segment.Day(times.From), segment.Day(times.To-1)
	i, _ := slices.BinarySearchFunc(x.Days, lo, func(d Day, day int32) int { return int(d.Number) - int(day) })
	j, _ := slices.BinarySearchFunc(x.Days, hi+1, func(d Day, day int32) int { return int(d.Number) - int(day) })
	return x.Days[i:j]
}

// Parts returns the sections of a day that can contain selected events, oldest first.
func (x *Source) Parts(d *Day, sel *Selection, times scan.Times) ([]scan.Part, error) {
	var out []scan.Part
	for f := range d.Files {
		secs := d.Files[f].Sections
		first := 0 // index of secs[0] in the day
		if len(sel.Alternatives) == 1 && !sel.Alternatives[0].Any {
			name := sel.Alternatives[0].Name
			i := sort.Search(len(secs), func(i int) bool { return secs[i].Event() >= name })
			if i == len(secs) || secs[i].Event() != name {
				continue
			}
			secs, first = secs[i:i+1], i
		}
		for i := range secs {
			s := &secs[i]
			x.Memory.Check()
			where, ok := sel.Match(s.Event())
			if !ok || s.MaxTime() < times.From || s.MinTime() >= times.To {
				continue
			}
			mask, err := x.mask(s)
			if err != nil {
				return nil, err
			}
			if mask.All {
				continue
			}
			where, some, err := scan.And(mask.Where, where).In(s)
			if err != nil {
				return nil, err
			}
			if !some {
				continue
			}
			merged, err := x.mergedIn(&d.Files[f])
			if err != nil {
				return nil, err
			}
			out = append(out, scan.Part{S: s, Where: where, Merged: merged.few.Section(first + i), Remap: merged.many})
		}
	}
	return out, nil
}

// mask returns which rows of a section are erased.
func (x *Source) mask(s *segment.Section) (erasure.Mask, error) {
	if x.View.Whole() {
		return x.View.Mask(s)
	}
	x.masks.Lock()
	defer x.masks.Unlock()
	m, ok := x.masks.of[s]
	if ok {
		return m, nil
	}
	m, err := x.View.Mask(s)
	if err == nil {
		if x.masks.of == nil {
			x.masks.of = map[*segment.Section]erasure.Mask{}
		}
		x.masks.of[s] = m
	}
	return m, err
}

// GroupRows returns the number of the group of each row.
func (x *Source) GroupRows(w *scan.Worker, keys *DayKeys, groups *scan.Tuples,
	dst []uint32,
) ([]uint32, error) {
	dst = slices.Grow(dst[:0], len(keys.K))[:len(keys.K)]
	if err := groups.Rows(w, keys.Parts, &keys.Keys, x.ByFields(), dst); err != nil {
		return nil, err
	}
	return dst, x.CheckGroups(groups)
}

// CheckGroups fails if a breakdown has too many groups.
func (x *Source) CheckGroups(groups *scan.Tuples) error {
	if groups.Len() > x.Limits.Groups {
		return result.Errorf(result.ErrTooMuch, "the breakdown has more than %d groups; add a filter, or use a field with fewer values", x.Limits.Groups)
	}
	return nil
}

// EachPerson calls f with the selected events of each person, ordered by time and arrival.
func (x *Source) EachPerson(w *scan.Worker, days []Day, sels []*Selection, all scan.Times, g *scan.Gather,
	f func(person uint32, events []kernel.Event) error,
) error {
	return x.EachPersonExcluding(w, days, sels, nil, all, g, f)
}

// EachPersonExcluding is EachPerson with exclusions besides the selections.
func (x *Source) EachPersonExcluding(w *scan.Worker, days []Day, sels, voids []*Selection, all scan.Times, g *scan.Gather,
	f func(person uint32, events []kernel.Event) error,
) error {
	for d := range days {
		if err := x.Err(); err != nil {
			return err
		}
		files, err := x.dayFiles(&days[d], sels, voids, g.All, all)
		if err != nil {
			return err
		}
		n, err := g.Add(w, files, all)
		if err != nil {
			return err
		}
		x.Counters.Rows.Add(int64(n))
		if g.Groups != nil {
			if err := x.CheckGroups(g.Groups); err != nil {
				return err
			}
		}
	}
	return g.Each(w, f)
}

// PersonsWith returns the persons with an event of first, for Gather.Wanted. It is nil if their events are not much fewer than
// those of all selections.
func (x *Source) PersonsWith(w *scan.Worker, days []Day, first *Selection, times scan.Times, all ...*Selection) ([]uint64, error) {
	const share = 4
	if RowsOf(days, first) > RowsOf(days, all...)/share {
		return nil, nil
	}
	persons := NoPersons(w)
	return persons, x.MarkPersons(w, days, first, times, persons)
}

// NoPersons returns an empty set for the persons of a worker.
func NoPersons(w *scan.Worker) scan.Bits { return make(scan.Bits, (w.Persons.Hi-w.Persons.Lo+63)/64) }

// MarkPersons adds the persons with a selected event to a set.
func (x *Source) MarkPersons(w *scan.Worker, days []Day, sel *Selection, times scan.Times, persons scan.Bits) error {
	return x.EachKeys(w, days, sel, times, func(_ int32, keys []uint64) {
		for _, key := range keys {
			persons.Set(int(segment.KeyPerson(key) - w.Persons.Lo))
		}
	})
}

// EachTimeline calls each with the selected rows of the worker's persons, day by day. withRows says where they are in
// the files, to read their fields.
func (x *Source) EachTimeline(w *scan.Worker, days []Day, sel *Selection, times scan.Times, withRows bool,
	each func(d *Day, files []scan.DayFile, line *scan.Timeline) error,
) error {
	var line scan.Timeline
	for i := range days {
		if err := x.Err(); err != nil {
			return err
		}
		files, err := x.TimelineFiles(&days[i], sel, times)
		if err != nil {
			return err
		}
		if err := w.Timeline(files, times, withRows, &line); err != nil {
			return err
		}
		x.Counters.Rows.Add(int64(len(line.K)))
		if err := each(&days[i], files, &line); err != nil {
			return err
		}
	}
	return nil
}

// TimelineFiles prepares the files of a day for reading the selected events in order.
func (x *Source) TimelineFiles(d *Day, sel *Selection, times scan.Times) ([]scan.DayFile, error) {
	stepFiles, err := x.dayFiles(d, []*Selection{sel}, nil, false, times)
	if err != nil {
		return nil, err
	}
	files := make([]scan.DayFile, len(stepFiles))
	for f := range stepFiles {
		files[f] = stepFiles[f].DayFile
		for i := range files[f].Take {
			if files[f].Take[i].Rows {
				where, _ := sel.Match(files[f].Sections[i].Event())
				files[f].Take[i].Where = scan.And(files[f].Take[i].Where, where)
			}
		}
	}
	return files, nil
}

// dayFiles prepares the files of a day: which rows to read, and which steps they match.
func (x *Source) dayFiles(d *Day, sels, voids []*Selection, everything bool,
	times scan.Times,
) ([]scan.StepFile, error) {
	var out []scan.StepFile
	memory := x.Memory.Sub() // only refuses what is too large: a worker keeps it for one day
	defer memory.Reset()
	for fi := range d.Files {
		f := scan.StepFile{DayFile: scan.DayFile{R: d.Files[fi].Reader, Day: d.Number, Sections: d.Files[fi].Sections}}
		f.Take, f.Steps = make([]scan.Take, len(f.Sections)), make([][]scan.StepFilter, len(f.Sections))
		wanted := false
		for i := range f.Sections {
			s := &f.Sections[i]
			if s.MaxTime() < times.From || s.MinTime() >= times.To {
				continue
			}
			mask, err := x.mask(s)
			if err != nil {
				return nil, err
			}
			if mask.All {
				continue
			}
			f.Take[i].Mark, f.Take[i].Where = x.names[s.Event()], mask.Where
			for k, sel := range sels {
				if where, ok := sel.Match(s.Event()); ok {
					f.Steps[i] = append(f.Steps[i], scan.StepFilter{Step: k, Where: where})
				}
			}
			for k, sel := range voids {
				if where, ok := sel.Match(s.Event()); ok {
					f.Steps[i] = append(f.Steps[i], scan.StepFilter{Step: k, Void: true, Where: where})
				}
			}
			memory.Check()
			memory.Reserve(2*budget.SizeOf[scan.StepFilter](len(f.Steps[i])), budget.Events)
			if len(f.Steps[i]) > 0 || everything {
				f.Take[i].Rows, wanted = true, true
				if everything {
					common, err := x.commonFilter()
					if err != nil {
						return nil, err
					}
					f.Take[i].Where = scan.And(mask.Where, common)
				}
			}
		}
		if wanted {
			merged, err := x.mergedIn(&d.Files[fi])
			if err != nil {
				return nil, err
			}
			f.Merged, f.Remap = merged.few, merged.many
			out = append(out, f)
		}
	}
	return out, nil
}

// DayKeys reads the keys of the selected events of a day for one worker, and keeps its buffers.
type DayKeys struct {
	scan.Keys
	// WithRows says where each event is in Parts, to read its fields.
	WithRows bool
	// Wanted, if not nil, has a bit for each person of the worker whose events are needed.
	Wanted []uint64
	Parts  []scan.Part
}

// ReadKeys replaces the keys with those of a day, sorted by person and time.
func (x *Source) ReadKeys(w *scan.Worker, d *Day, sel *Selection, times scan.Times, k *DayKeys) (err error) {
	if err := x.Err(); err != nil {
		return err
	}
	if k.Parts, err = x.Parts(d, sel, times); err != nil {
		return err
	}
	err = w.KeysOf(k.Wanted, d.Number, k.Parts, times, k.WithRows, &k.Keys)
	x.Counters.Rows.Add(int64(len(k.K)))
	return err
}

// EachKeys calls each with the selected rows of the worker's persons, day by day.
func (x *Source) EachKeys(w *scan.Worker, days []Day, sel *Selection, times scan.Times,
	each func(day int32, keys []uint64),
) error {
	var keys DayKeys
	for d := range days {
		if err := x.ReadKeys(w, &days[d], sel, times, &keys); err != nil {
			return err
		}
		each(days[d].Number, keys.K)
	}
	return nil
}
