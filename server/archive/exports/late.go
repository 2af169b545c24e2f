package exports

import (
	"fmt"
	"math"
	"slices"
	"time"

	"spoor/engine"
	"spoor/segment"
	"spoor/server/archive"
)

const (
	// countEvery is how often the store is checked for late events.
	countEvery = 5 * time.Minute
	// lateEvery is how often late events cause one file to be written again, at most.
	lateEvery = time.Hour
)

const hoursPerDay = 24

// counts are the numbers of events in the store. If that of a period is no longer the one in its Part, there are late events.
type counts struct {
	at   time.Time
	from int32 // first day
	days map[int32]*dayCount
	// isOfRound is set once a round has counted. It does not count again, so that it ends while events keep arriving.
	isOfRound bool
}

type dayCount struct {
	events int64
	hours  [hoursPerDay]int64
}

// between returns the number of events in the hours that a period touches.
func (c *counts) between(from, to time.Time) (events int64) {
	for at := from.Truncate(time.Hour); at.Before(to); at = at.Add(time.Hour) {
		if day := c.days[segment.Day(at.UnixMicro())]; day != nil {
			events += day.hours[at.UTC().Hour()]
		}
	}
	return events
}

// countIfDue brings the counts up to date from a time on. It reads only days whose total has changed.
func (x *Exports) countIfDue(from time.Time) error {
	c := &x.counts
	now := x.opts.Now()
	first := segment.Day(from.UnixMicro())
	if c.days != nil {
		if c.from <= first && (c.isOfRound || now.Sub(c.at).Abs() < countEvery) {
			c.isOfRound = true
			return nil
		}
		first = min(first, c.from)
	}
	view, err := x.store.View()
	if err != nil {
		return err
	}
	defer view.Release()
	days, err := countDays(view, first, c.days)
	if err != nil {
		return fmt.Errorf("look for late events: %w", err)
	}
	*c = counts{at: now, from: first, days: days, isOfRound: true}
	return nil
}

func countDays(view *engine.View, first int32, before map[int32]*dayCount) (map[int32]*dayCount, error) {
	all := archive.Selection{From: int64(first) * segment.MicrosPerDay, To: math.MaxInt64}
	totals := map[int32]int64{}
	err := all.Each(view, func(s *segment.Section) error {
		_, n, err := view.Left(s)
		totals[s.Day()] += int64(n)
		return err
	})
	if err != nil {
		return nil, err
	}
	days := make(map[int32]*dayCount, len(totals))
	for day, total := range totals {
		if days[day] = before[day]; days[day] == nil || days[day].events != total {
			days[day] = &dayCount{events: total}
		}
	}
	var scratch segment.Scratch
	var keys []uint64
	return days, all.Each(view, func(s *segment.Section) error {
		day := days[s.Day()]
		if day == before[s.Day()] {
			return nil
		}
		left, n, err := view.Left(s)
		if err != nil || n == 0 {
			return err
		}
		keys = slices.Grow(keys[:0], s.Rows())[:s.Rows()]
		if err := s.Keys(keys, 0, s.Rows(), &scratch); err != nil {
			return err
		}
		for i, k := range keys {
			if left == nil || left.Has(i) {
				day.hours[time.UnixMicro(segment.KeyTime(k, s.Day())).UTC().Hour()]++
			}
		}
		return nil
	})
}

// lacksEvents reports whether a file is to be written again for late events.
func (x *Exports) lacksEvents(p *plan, old *Part, from, to time.Time) bool {
	if !p.Late || p.State != "" || old.Stored == x.counts.between(from, to) {
		return false
	}
	written, _ := time.Parse(time.RFC3339, old.Written)
	return x.opts.Now().Sub(written).Abs() >= lateEvery
}
