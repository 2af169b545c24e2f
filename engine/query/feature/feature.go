// Package feature computes values that describe a person at a time, such as the number of orders in 30 days. Profiles has the
// present values, for personalization, and TrainingSet those of earlier times, for machine learning. Both read the same
// events with the same code (reader) and get their values from the same function (Feature.at), so the two always agree.
package feature

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"

	"gonum.org/v1/gonum/floats"
	"gonum.org/v1/gonum/stat"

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
func (f *Feature) takesNumbers() bool { return f.Agg.HasField() && f.Since == 0 && !f.takesValues() }

// takesValues reports whether the values of events can have any type.
func (f *Feature) takesValues() bool {
	if f.Since != 0 {
		return false
	}
	switch f.Agg {
	case parser.AggFirst, parser.AggLast, parser.AggMode, parser.AggDistinct:
		return true
	}
	return false
}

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
	case f.takesValues():
		return f.chosenValue(events, values, at)
	}
	var numbers []float64
	count := 0
	for i := range events {
		if events[i].known < at {
			count++
			if f.takesNumbers() {
				numbers = append(numbers, math.Float64frombits(events[i].value))
			}
		}
	}
	if f.Agg == parser.AggCount {
		return float64(count)
	}
	value := f.calculate(numbers)
	if number, ok := value.(float64); ok && (math.IsInf(number, 0) || math.IsNaN(number)) {
		return nil // it has overflowed
	}
	return value
}

// calculate aggregates numbers. Of none, the sum is 0 and everything else is missing.
func (f *Feature) calculate(numbers []float64) any {
	if f.Agg == parser.AggSum {
		return floats.SumCompensated(numbers)
	}
	if len(numbers) == 0 {
		return nil
	}
	switch f.Agg {
	case parser.AggAvg:
		return floats.SumCompensated(numbers) / float64(len(numbers))
	case parser.AggMin:
		return slices.Min(numbers)
	case parser.AggMax:
		return slices.Max(numbers)
	case parser.AggMedian:
		return quantile(numbers, 0.5)
	case parser.AggPercentile:
		return quantile(numbers, f.Percentile/100)
	case parser.AggStddev:
		if len(numbers) > 1 {
			return stat.StdDev(numbers, nil)
		}
	}
	return nil
}

// quantile interpolates between the two nearest numbers, like the percentiles of a trend. It sorts them.
func quantile(numbers []float64, share float64) float64 {
	slices.Sort(numbers)
	place := share * float64(len(numbers)-1)
	low := int(place)
	if low == len(numbers)-1 {
		return numbers[low]
	}
	return numbers[low] + (place-float64(low))*(numbers[low+1]-numbers[low])
}

// timeSince returns the time since the first or last event in units of Since.
func (f *Feature) timeSince(events []observation, at int64) any {
	if f.Agg == parser.AggLast {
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
		if f.Agg == parser.AggFirst {
			return values[last]
		}
		if f.Agg != parser.AggLast {
			times[last]++
			most = max(most, times[last])
		}
	}
	if f.Agg == parser.AggDistinct {
		return float64(len(times))
	}
	if f.Agg == parser.AggMode {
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
