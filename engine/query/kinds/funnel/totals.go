package funnel

import (
	"slices"

	"spoor/engine/query/kernel"
)

// attemptEvents is how many events of a unit are read at first to find its next conversion.
const attemptEvents = 32

// countAttempts counts every attempt of a unit, for `totals`. An attempt begins with the first step. It ends with a
// conversion, or when the window is over since the latest first step.
func (u *unitWalk) countAttempts(events []kernel.Event) {
	for u.err == nil {
		first := 0
		for first < len(events) && !u.enters(&events[first]) {
			first++
		}
		if first == len(events) {
			return
		}
		from := events[first].Time
		for first > 0 && events[first-1].Time == from {
			first--
		}
		events = events[first:]
		events = events[u.countAttempt(events, from):]
	}
}

// countAttempt counts the attempt that begins with the first of the events, and returns how many of them it takes.
func (u *unitWalk) countAttempt(events []kernel.Event, from int64) int {
	latest := from // first step
	end := 0
	for size := attemptEvents; ; size *= 2 {
		for end < len(events) && events[end].Time <= latest+u.rules.Window && (end < size || events[end].Time == events[end-1].Time) {
			if u.enters(&events[end]) {
				latest = events[end].Time
			}
			end++
		}
		o := u.solve(events[:end], from, latest+1, false)
		last := u.rules.Steps - 1
		converted := o != nil && o.reached>>last&1 != 0
		if converted {
			end = endOfTime(events[:end], o.at[last])
			if u.rules.Optional != 0 || u.rules.StrictExclusions {
				// What the person did after the conversion does not count for it.
				o = u.solve(events[:end], from, latest+1, false)
			}
		}
		isOver := end == len(events) || events[end].Time > latest+u.rules.Window
		if converted || isOver || u.err != nil {
			u.addAttempt(o, events)
			return end
		}
	}
}

// endOfTime returns the number of events up to a time.
func endOfTime(events []kernel.Event, t int64) int {
	n, _ := slices.BinarySearchFunc(events, t+1, func(e kernel.Event, t int64) int {
		if e.Time < t {
			return -1
		}
		return 1
	})
	return n
}

// addAttempt counts an attempt in the range, and in the period in which its best chain began.
func (u *unitWalk) addAttempt(o *outcome, events []kernel.Event) {
	if o == nil {
		return
	}
	u.add(o, events)
	if u.x.Query.Every.IsZero() {
		return
	}
	period := u.periods.Of(o.start)
	u.p.Points[period].add(o.reached, o.lag)
	if len(u.x.Query.By) > 0 {
		u.p.group(o.group).Points[period].add(o.reached, o.lag)
	}
}
