package enrich

import (
	"sync"

	"github.com/cespare/xxhash/v2"

	"spoor/engine/event"
)

// Clock corrects timestamps of devices with wrong clocks. A device's clock is trusted unless its
// time of sending differs from the time of receipt by more than maxSkew. Then a single offset
// applies to the device and its session, so that the order of its events does not change. It is
// rounded to minutes to hide network latency. Clock is safe for concurrent use.
//
// An old time of sending doesn't prove that the clock is behind: many clients keep a request that failed,
// and send it again hours later as it was. A delay is different each time, and the error of a clock is
// not. So a clock only counts as behind after two requests, sent at different times, with the same
// difference. A time of sending after the receipt always is the clock's fault.
type Clock struct {
	mu sync.Mutex
	// Devices and sessions whose time of sending was wrong. When young is full it becomes old, so active
	// devices keep their offset.
	young, old map[uint64]deviceClock
}

// deviceClock is what is known about a clock. All times are in microseconds.
type deviceClock struct {
	offset int64 // what to add to its times
	// skew and sent are those of an earlier request, whose skew was no error of the clock so far.
	skew, sent int64
}

const (
	micros     = 1_000_000
	maxSkew    = 5 * 60 * micros
	offsetStep = 60 * micros
	// minApart is how much time must be between two requests that prove that a clock is behind. It is more
	// than the difference that two skews may have.
	minApart    = 2 * offsetStep
	maxDevices  = 1 << 16
	markOffset  = "context.spoor.clockOffset"   // added seconds
	markRawTime = "context.spoor.sentTimestamp" // the original timestamp
)

// NewClock returns an empty Clock.
func NewClock() *Clock { return &Clock{young: map[uint64]deviceClock{}} }

// offset returns what to add to the times of a device.
func (c *Clock) offset(device uint64, sent, received int64) int64 {
	skew := received - sent
	c.mu.Lock()
	defer c.mu.Unlock()
	known, ok := c.young[device]
	if !ok {
		if known, ok = c.old[device]; ok {
			c.keep(device, known)
		}
	}
	switch {
	case known.offset != 0 && abs(skew-known.offset) <= maxSkew:
		return known.offset
	case abs(skew) <= maxSkew:
		if ok { // the clock was corrected, or the first request came late
			delete(c.young, device)
			delete(c.old, device)
		}
		return 0
	case skew < 0 && skew < known.offset:
		known = deviceClock{offset: roundOffset(skew)}
	case known.skew != 0 && abs(skew-known.skew) <= offsetStep:
		if abs(sent-known.sent) < minApart {
			return known.offset
		}
		known = deviceClock{offset: roundOffset(skew)}
	default:
		known.skew, known.sent = skew, sent
		if known.offset > skew { // would be after the receipt
			known.offset = 0
		}
	}
	c.keep(device, known)
	return known.offset
}

func roundOffset(skew int64) int64 {
	rounded := (abs(skew) + offsetStep/2) / offsetStep * offsetStep
	if skew < 0 {
		return -rounded
	}
	return rounded
}

func (c *Clock) keep(device uint64, clock deviceClock) {
	if len(c.young) >= maxDevices {
		c.old, c.young = c.young, make(map[uint64]deviceClock)
	}
	c.young[device] = clock
}

func abs(x int64) int64 {
	if x < 0 {
		return -x
	}
	return x
}

// correct corrects the event's timestamp.
func (c *Clock) correct(d *event.Draft, w *places) {
	o := d.Origin()
	sent := o.SentAt
	if text := stringAt(d, &w.sentAt); text != nil {
		if t, ok := event.ParseTime(text); ok {
			sent = t
		}
	}
	time, ok := d.Time()
	if event.IsZeroTime(sent) || o.ReceivedAt == 0 || !ok {
		return
	}
	h := xxhash.New()
	device := d.AnonymousID()
	if len(device) == 0 {
		device = d.UserID()
	}
	_, _ = h.Write(device)
	for _, p := range []*event.Place{&w.sessionID, &w.posthogSession} {
		_, _ = h.Write([]byte{0})
		_, _ = h.Write(stringAt(d, p))
	}
	offset := c.offset(h.Sum64(), sent, o.ReceivedAt)
	if offset == 0 || d.Has("context.spoor") { // already corrected, in an imported export
		return
	}
	raw := d.TimeText()
	d.SetTime(time + offset)
	d.AddString(markRawTime, raw)
	d.AddNumber(markOffset, float64(offset/micros))
}
