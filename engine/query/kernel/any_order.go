package kernel

import "math/bits"

// anyOrder finds the window in which most steps have an event of their own. NotFirst marks events before the
// range, which cannot begin a chain. Search handles exclusions.
func (c *Chain) anyOrder(events []Event) {
	for k := range c.res.Events {
		c.res.Events[k] = -1
	}
	fill := c.fillSingle
	steps := uint64(0)
	for i := range events {
		if events[i].Steps&(events[i].Steps-1) != 0 {
			fill = c.fill
		}
		steps |= events[i].Steps
	}
	deepest := min(bits.OnesCount64(steps), c.rules.Steps)
	end, last := 0, 0
	for i := range events {
		if events[i].Steps == 0 || events[i].Void&NotFirst != 0 {
			continue
		}
		if c.res.Depth == deepest && events[i].Time > c.res.End {
			c.res.LastStart = lastStart(events[i:]) // no other chain can be better
			return
		}
		c.res.LastStart = events[i].Time
		for end = max(end, i); end < len(events) && events[end].Time-events[i].Time <= c.rules.Window; end++ {
		}
		if i > 0 && len(events) > manyEvents && end == last {
			continue // the window only lost events, so it cannot go deeper
		}
		last = end
		c.rules.Memory.Check()
		c.window = c.window[:0]
		fill(events, i, end)
	}
}

// lastStart returns the time of the last event that a chain in any order can begin with.
func lastStart(events []Event) int64 {
	i := len(events) - 1
	for events[i].Steps == 0 || events[i].Void&NotFirst != 0 {
		i--
	}
	return events[i].Time
}

// manyEvents is from how many events per person windows that can only repeat an earlier result are skipped. The
// shortest time to a step can be missed then.
const manyEvents = 10_000

// NotFirst is a bit of Event.Void: no chain in any order begins with the event.
const NotFirst = 1 << 63

// fillSingle is fill for events that match one step at most.
func (c *Chain) fillSingle(events []Event, i, end int) {
	missing := uint64(1)<<c.rules.Steps - 1
	start := events[i].Time
	times := c.window
	for e := i; e < end && missing != 0; e++ {
		if events[e].Steps&missing == 0 {
			continue
		}
		missing &^= events[e].Steps
		times = append(times, e)
		if c.reach(len(times)-1, events[e].Time, start) {
			c.setEvents(times)
		}
	}
	c.window = times
}

// setEvents sets the events of the best chain, in the order of time.
func (c *Chain) setEvents(chain []int) {
	for step := copy(c.res.Events, chain); step < len(c.res.Events); step++ {
		c.res.Events[step] = -1
	}
}

// fill assigns the events [i, end) to steps in the order of time, beginning with event i. Each event that lets one
// more step be matched becomes the next event of the chain.
func (c *Chain) fill(events []Event, i, end int) {
	c.match.begin(nil)
	depth := 0
	times := c.window
	for e := i; e < end && depth < c.rules.Steps; e++ {
		if !c.match.offer(events[e].Steps, e-i, c.rules.Steps) {
			if e == i {
				return
			}
			continue
		}
		times = append(times, e)
		depth++
		if c.reach(depth-1, events[e].Time, events[i].Time) {
			c.setEvents(times)
		}
	}
	c.window = times
}
