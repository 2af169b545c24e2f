package sessions

import (
	"math"
	"slices"
	"sync"

	"spoor/engine/query/scan"
	"spoor/engine/query/source"
	"spoor/segment"
)

// Times returns the times to read for the sessions that begin in the queried range. Such a session may end
// after the range, and one that began before the range must be recognized by its earlier events.
func Times(x *source.Source, sel *source.Selection, gap, longest int64) (scan.Times, error) {
	times := scan.Times{From: x.From - gap, To: x.To}
	if x.From >= x.To {
		return scan.Times{From: x.From, To: x.From}, nil
	}
	var err error
	if longest > 0 { // where a session is cut depends on its very first event
		if times.From, err = activeUntil(x, sel, gap, x.From, backward); err != nil {
			return times, err
		}
	}
	last, err := activeUntil(x, sel, gap, x.To, forward)
	if longest > 0 {
		last = min(last, x.To+longest)
	}
	times.To = last + 1
	if x.Until != 0 {
		times.To = min(times.To, x.Until)
	}
	return times, err
}

type direction int

const (
	backward direction = -1
	forward  direction = +1
)

// activeUntil returns how far the activity of any person goes on from a time without a pause longer than gap.
func activeUntil(x *source.Source, sel *source.Selection, gap, start int64, way direction) (int64, error) {
	times := scan.Times{From: start, To: math.MaxInt64}
	if way == backward {
		times = scan.Times{From: math.MinInt64, To: start}
	}
	days := slices.Clone(x.Days)
	days = slices.DeleteFunc(days, func(d source.Day) bool {
		return d.Number < segment.Day(start) && way == forward || d.Number > segment.Day(start) && way == backward
	})
	if way == backward {
		slices.Reverse(days)
	}
	farthest := start
	if len(days) == 0 {
		return farthest, nil
	}
	ranges, err := x.Ranges(days[:1], sel)
	if err != nil {
		return 0, err
	}
	var mu sync.Mutex
	err = x.Parallel(ranges, func(_ int, w *scan.Worker) error {
		last, err := activePersons(x, w, days, sel, times, gap, start, way)
		mu.Lock()
		defer mu.Unlock()
		if way == forward {
			farthest = max(farthest, last)
		} else {
			farthest = min(farthest, last)
		}
		return err
	})
	return farthest, err
}

// activePersons is activeUntil for the persons of one worker. It stops at the first day on which none is active.
func activePersons(x *source.Source, w *scan.Worker, days []source.Day, sel *source.Selection, times scan.Times, gap, start int64,
	way direction,
) (int64, error) {
	w.NeedPerPerson(8)
	latest := make([]int64, w.Persons.Hi-w.Persons.Lo) // time of the last event without a pause before it
	for i := range latest {
		latest[i] = start
	}
	farthest := start
	var keys source.DayKeys
	for d := range days {
		day := days[d].Number
		reached := int64(day) * segment.MicrosPerDay
		if way == backward {
			reached += segment.MicrosPerDay
		}
		active := slices.ContainsFunc(latest, func(t int64) bool { return int64(way)*(reached-t) <= gap })
		if !active {
			break
		}
		if err := x.ReadKeys(w, &days[d], sel, times, &keys); err != nil {
			return 0, err
		}
		if way == backward {
			slices.Reverse(keys.K)
		}
		for _, k := range keys.K {
			person := segment.KeyPerson(k) - w.Persons.Lo
			t := segment.KeyTime(k, day)
			if int64(way)*(t-latest[person]) <= gap {
				latest[person] = t
			}
		}
	}
	for _, t := range latest {
		if int64(way)*(t-farthest) > 0 {
			farthest = t
		}
	}
	return farthest, nil
}
