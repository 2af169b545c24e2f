package source

import (
	"sync"

	"spoor/engine/query/budget"
	"spoor/engine/query/parser"
	"spoor/engine/query/scan"
	"spoor/segment"
)

// keepFirst leaves only the first event that each person ever did in a selection, if it meets FirstWhere.
func (x *Source) keepFirst(s *Selection, sel *parser.EventSel) error {
	all := *sel
	all.First, all.FirstWhere = false, nil
	text := all.Label()
	first, known := x.firstRows[text]
	if !known {
		rows, err := x.findFirst(s)
		if err != nil {
			return err
		}
		first = scan.In(rows)
		if x.firstRows == nil {
			x.firstRows = map[string]*scan.Filter{}
		}
		x.firstRows[text] = first
	}
	then, err := x.filter(sel.FirstWhere)
	if err != nil {
		return err
	}
	for i := range s.Alternatives {
		s.Alternatives[i].Where = scan.And(s.Alternatives[i].Where, first, then)
		x.noteOrderTests(sel.FirstWhere, s.Alternatives[i])
	}
	return nil
}

// findFirst returns the first selected event of each person, if it is where the query looks. Earlier history only
// costs the stored sets of persons.
func (x *Source) findFirst(s *Selection) (scan.RowSet, error) {
	found := scan.RowSet{}
	if len(x.Days) == 0 {
		return found, nil
	}
	times := x.Reach()
	times.From = max(times.From, int64(x.Days[0].Number)*segment.MicrosPerDay)
	seen, err := x.PersonsBefore(s, times.From)
	if err != nil {
		return nil, err
	}
	days := x.DaysOf(times)
	ranges, err := x.AlignedRanges(days, s)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	return found, x.Parallel(ranges, func(_ int, w *scan.Worker) error {
		own := scan.RowSet{}
		keys := DayKeys{WithRows: true}
		for d := range days {
			if err := x.ReadKeys(w, &days[d], s, times, &keys); err != nil {
				return err
			}
			for i, k := range keys.K {
				person := segment.KeyPerson(k)
				if seen.Has(person) {
					continue
				}
				seen.Set(person)
				// Compaction does not keep the order of different events at the same time, so their names decide.
				first := i
				for next := i + 1; next < len(keys.K) && keys.K[next] == k; next++ {
					if keys.Parts[keys.Part[next]].S.Event() < keys.Parts[keys.Part[first]].S.Event() {
						first = next
					}
				}
				own.Add(keys.Parts[keys.Part[first]].S, int(keys.Row[first]))
			}
		}
		mu.Lock()
		defer mu.Unlock()
		for _, rows := range own {
			x.Memory.Reserve(128+8*len(rows), budget.Conditions)
		}
		found.Merge(own)
		return nil
	})
}
