package oracle

import (
	"cmp"
	"math"
	"slices"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
)

// Feature returns the value of a feature for a person at a time, in microseconds. Only events before that time count, and
// only those that were received and known to be the person's before it. The result is nil or what encoding/json takes.
//
//	order       time, then name, then receipt; of the most frequent values the one that was used last
//	known       an event of an anonymousId belongs to a user since the first event with both ids was received; since ever if only
//	            an identify call links them. What one asks for by anonymousId is known the other way round, too
//	nothing     count, distinct and sum are 0, everything else is null
func (s *Store) Feature(f *parser.Feature, id string, at int64) any {
	p := s.named(id)
	if p == nil {
		p = &person{}
	}
	r := &run{Store: s, q: &parser.Query{Where: f.Where}, now: at, loc: f.Location()}
	from, to := f.Times(at)
	type hit struct {
		event  *Event
		value  value
		number float64
	}
	var hits []hit
	for _, e := range p.events {
		if e.Time < from || e.Time >= to || s.knownSince(e, id) >= at || !r.matches(&f.Of, p, e) {
			continue
		}
		h := hit{event: e}
		if f.Agg.HasField() && f.Since == 0 {
			if slices.Contains([]aggregate.Func{aggregate.First, aggregate.Last, aggregate.Mode, aggregate.Distinct}, f.Agg) {
				if h.value = r.read(p, e, &f.Field); !h.value.present() {
					continue
				}
			} else {
				var ok bool
				if h.number, ok = r.number(p, e, absent, &f.Field); !ok {
					continue
				}
			}
		}
		hits = append(hits, h)
	}
	slices.SortStableFunc(hits, func(a, b hit) int {
		return cmp.Or(cmp.Compare(a.event.Time, b.event.Time), cmp.Compare(a.event.Name, b.event.Name),
			cmp.Compare(a.event.ReceivedAt, b.event.ReceivedAt))
	})
	if f.Agg == aggregate.Count {
		return float64(len(hits))
	}
	numbers := []float64{}
	times := map[string]int{}
	for _, h := range hits {
		numbers = append(numbers, h.number)
		times[h.value.identity()]++
	}
	var n *float64
	switch f.Agg {
	case aggregate.Sum:
		return sum(numbers)
	case aggregate.Distinct:
		return float64(len(times))
	case aggregate.Avg:
		n = mean(numbers)
	case aggregate.Min:
		n = quantile(numbers, 0)
	case aggregate.Max:
		n = quantile(numbers, 1)
	case aggregate.Median:
		n = median(numbers)
	case aggregate.Percentile:
		n = quantile(numbers, f.Percentile/100)
	case aggregate.Stddev:
		n = deviation(numbers)
	default:
		if len(hits) == 0 {
			return nil
		}
		chosen := hits[len(hits)-1]
		if f.Agg == aggregate.First {
			chosen = hits[0]
		}
		if f.Agg == aggregate.Mode {
			for _, h := range hits {
				if times[h.value.identity()] >= times[chosen.value.identity()] {
					chosen = h
				}
			}
		}
		if f.Since != 0 {
			return float64(at-chosen.event.Time) / float64(f.Since)
		}
		return chosen.value.json(r.loc)
	}
	if n == nil {
		return nil
	}
	return *n
}

// knownSince returns when an event was received, and known to be of the person with an id.
func (s *Store) knownSince(e *Event, id string) int64 {
	known := e.ReceivedAt
	device := ""
	if e.UserID == "" || e.ofDevice {
		device = e.AnonymousID
	}
	asked := ""
	if !s.isUser(id) {
		asked = id
	}
	if device != "" && device == asked {
		return known
	}
	return max(known, s.linkedSince(device), s.linkedSince(asked))
}

// linkedSince returns when the first event with an anonymousId and its user was received; math.MinInt64 if there is none.
func (s *Store) linkedSince(device string) int64 {
	since := int64(math.MinInt64)
	for _, e := range s.events {
		if device != "" && e.AnonymousID == device && e.UserID == s.links[device] && !e.ofDevice {
			if since == math.MinInt64 || e.ReceivedAt < since {
				since = e.ReceivedAt
			}
		}
	}
	return since
}
