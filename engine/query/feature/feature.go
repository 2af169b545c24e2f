// Package feature computes values that describe a person at a time, such as the number of orders in 30 days. Profiles has the
// present values, for personalization, and TrainingSet those of earlier times, for machine learning. Both read the same
// events with the same code (reader) and get their values from the same function (Feature.at), so the two always agree.
package feature

import (
	"cmp"
	"math"
	"sort"
	"strings"

	"spoor/engine/query/aggregate"
	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// Feature is a definition with a name.
type Feature struct {
	Name string
	*parser.Feature
}

// Parse reads a definition.
func Parse(name, definition string) (*Feature, error) {
	f, err := parser.ParseFeature(definition)
	if err != nil {
		return nil, err
	}
	return &Feature{Name: name, Feature: f}, nil
}

// observation is what features need to know of one event.
type observation struct {
	time int64
	// known is when the event was received, and its person was known to have done it. In microseconds, like time.
	known int64
	value uint64 // bits of a float64, or an index into history.values
	// owner is where a profile has the event from, or who did it in a training set: a person and, if the event has no userId,
	// the device.
	owner uint64
	name  uint32 // index of the event's name in history.values, if it decides the order; otherwise 0
}

// history is the events that a selection takes, with the same field of each.
type history struct {
	events []observation
	values []any // different values and names; the first one is nil
	codes  map[any]uint32
}

// code returns the index of a value.
func (h *history) code(v any) uint32 {
	if code, known := h.codes[v]; known {
		return code
	}
	if h.codes == nil {
		h.codes = map[any]uint32{}
		h.values = []any{nil}
	}
	code := uint32(len(h.values))
	h.codes[v] = code
	h.values = append(h.values, v)
	return code
}

// order is that of time. At equal times, names decide and then the order of arrival, because nothing else survives
// compaction.
func (h *history) order(a, b *observation) int {
	if c := cmp.Compare(a.time, b.time); c != 0 {
		return c
	}
	if a.name != b.name && a.name != 0 && b.name != 0 {
		return strings.Compare(h.values[a.name].(string), h.values[b.name].(string))
	}
	return cmp.Compare(a.known, b.known)
}

// takesNumbers reports whether the feature calculates with the values of events.
func (f *Feature) takesNumbers() bool { return f.Agg.HasField() && f.Since == 0 && !f.TakesValues() }

// at returns the value at a time, of a person's events in order, whose values are in a list. Only events before that time count which were known then.
// The result is nil, a float64, or a value of an event: string, bool, int64, value.BigInt, value.Moment, value.Label or
// value.RawJSON.
func (f *Feature) at(events []observation, values []any, at int64) any {
	from, to := f.Times(at)
	first := sort.Search(len(events), func(i int) bool { return events[i].time >= from })
	end := first + sort.Search(len(events)-first, func(i int) bool { return events[first+i].time >= to })
	events = events[first:end]
	switch {
	case f.Since != 0:
		return f.timeSince(events, at)
	case f.TakesValues():
		return f.chosenValue(events, values, at)
	}
	var numbers []float64
	takesNumbers := f.takesNumbers()
	count := 0
	for i := range events {
		if events[i].known < at {
			count++
			if takesNumbers {
				numbers = append(numbers, math.Float64frombits(events[i].value))
			}
		}
	}
	if f.Agg == aggregate.Count {
		return float64(count)
	}
	v, ok := aggregate.Spec{Func: f.Agg, Percentile: f.Percentile}.Of(numbers)
	if !ok || math.IsInf(v, 0) || math.IsNaN(v) { // it can overflow
		return nil
	}
	return v
}

// timeSince returns the time since the first or last event in units of Since.
func (f *Feature) timeSince(events []observation, at int64) any {
	if f.Agg == aggregate.Last {
		for i := len(events) - 1; i >= 0; i-- {
			if events[i].known < at {
				return float64(at-events[i].time) / float64(f.Since)
			}
		}
		return nil
	}
	for i := range events {
		if events[i].known < at {
			return float64(at-events[i].time) / float64(f.Since)
		}
	}
	return nil
}

// chosenValue returns the first, last or most frequent value, or the number of different ones.
func (f *Feature) chosenValue(events []observation, values []any, at int64) any {
	times := map[uint64]int{}
	most := 0
	last := uint64(0)
	for i := range events {
		if events[i].known >= at {
			continue
		}
		last = events[i].value
		if f.Agg == aggregate.First {
			return values[last]
		}
		if f.Agg != aggregate.Last {
			times[last]++
			most = max(most, times[last])
		}
	}
	if f.Agg == aggregate.Distinct {
		return float64(len(times))
	}
	if f.Agg == aggregate.Mode {
		for i := len(events) - 1; i >= 0; i-- { // of several, the one that was used last
			if events[i].known < at && times[events[i].value] == most {
				return values[events[i].value]
			}
		}
	}
	if last == 0 {
		return nil
	}
	return values[last]
}

// earliest returns the time from which on events can still matter, now or later.
func (f *Feature) earliest(now int64) int64 {
	from, _ := f.Times(now)
	if from == math.MinInt64 {
		return from
	}
	return from - parser.Day // the clock of a follower may be behind
}

// asJSON returns a value as it is shown: a label as its text, a time as RFC 3339.
func asJSON(v any) any {
	switch v := v.(type) {
	case value.Label:
		return v.Text
	case value.Moment:
		return v.Text
	}
	return v
}
