// Package kernel computes funnels, sessions and other analytics from sorted keys. A kernel works on one range of
// persons, day by day, with flat state per person. It does not know where the rows come from.
package kernel

import (
	"math"
	"math/bits"
	"slices"

	"spoor/segment"
)

// none marks a person without a chain. It is before every possible start.
const none = math.MinInt64 / 4

// Funnel finds how far each person gets in a funnel of ordered steps. No event may match two steps, unless
// Untied is set; Chain does not need that.
//
// A chain is a series of one person's events, one for each of the first steps, with times that never fall and that all lie
// within the window of the first. A person with many events has a huge number of chains. The kernel keeps one for each step.
//
// # Why one start per step is enough
//
// Whether an event at time t continues a chain depends on two things: the chain has reached the step before by t, and
// t - start <= window. Of the chains that have reached a step by t, the one with the latest start passes that test whenever
// any of them does, and hands the same start on. So the latest start for each person and step is all the state there is.
// Nothing ever has to be expired: a start that is too old just fails the test.
//
// # Why a day is one pass per step
//
// Segments store the events of one name and day together, sorted by person and time. Merging the steps into one timeline
// would cost more than the funnel itself, so the kernel never does. It takes all rows of step k at once, and merges
// them with the rows that reached step k-1 today:
//
//	reached step k-1, today   ann 09:00 (start 08:00)   ann 11:00 (start 10:30)
//	rows of step k            ann 08:30   ann 10:00     ann 12:00
//	start that each gets      carried     08:00         10:30
//
// A row takes the start of the last row before it in that list, if that is of the same person, and otherwise the start that
// was carried over from earlier days. The last row is enough, because a person's starts never fall along a list: at the first
// step they are the sorted times themselves, and each later list copies them in order from the one before, after the
// carried start, which is no later than any of today's. The rows that pass the window test are the list for step k+1.
//
// The order of the writes matters. The carried starts of step k-1 must still be those of yesterday while step k reads
// them, or an event in the morning would continue a chain of the evening. So Step stores today's starts of step k-1 only after
// its pass.
//
// Rows with equal times continue each other in the order of the steps, not of their arrival, which is random. That is why an
// event must not match two steps: it would continue its own chain. With Untied, equal keys mean the same event, so the
// comparison becomes strict and the restriction goes away.
//
// # What can be skipped
//
// A person counts for a step, with the time since the start, the first time that a row reaches it. Later rows change neither,
// but they can bring a later start that a further step needs. Once a person has reached the last step, nothing can change,
// and a person who has never reached step k-1 has no use for rows of step k. Wanted lists the others, so that the scan need not
// decode the rest. If no row reached step k-1 today and even the latest carried start is out of the window at midnight, Live
// skips the step for everybody.
//
// # Where this ends
//
// The argument needs a later start never to be worse, and a chain to have no other state. Exclusions, strict order, limits
// between steps, optional steps and held values each break that. Chain and Search then walk through one person's
// events instead; package funnel chooses.
//
// All state is in flat arrays by person, so ranges of persons share nothing and need no locks. Days come in order. Begin takes
// the rows of the first step of a day, Step those of each other step, and End ends the day.
type Funnel struct {
	// Untied promises that no person has two events with the same time. Then rows with the same key are one event, which
	// serves one step only. Reset clears it.
	Untied bool
	// Only, if not nil, has a bit for each person who is Wanted at all. Reset clears it.
	Only []uint64

	steps   int
	window  int64 // microseconds, inclusive
	lo      uint32
	tags    bool
	carried []carried // by step
	prev    list      // the rows of today that reached the step before
	next    list
	wanted  []uint64
	fresh   []uint32 // indexes of rows in which a person reached a step for the first time
	source  []uint32 // with tags: by row of next, its row in prev; 0 if the chain is from an earlier day
	base    int64    // beginning of the day
}

// carried is the state of one step from earlier days.
type carried struct {
	start  []int64  // by person-lo: start of the latest chain that reached the step
	latest int64    // of start
	users  int      // number of persons who reached the step
	who    []uint64 // a bit for each of these persons
	lags   []int64  // of each of these persons: time from the start to the step
	tag    []uint32 // with tags, by person-lo: of the latest chain
	// With tags, by person-lo: tag and time of the first chain that reached the step.
	firstTag []uint32
	firstLag []int64
}

// list has the rows of one day that reached a step, with the start of their latest chain. Guards before the first
// and after the last row are no keys of rows, so that loops need not check for the ends.
type list struct {
	key   []uint64
	start []int64
	tag   []uint32
	rows  int
}

const (
	timeMask = 1<<segment.KeyTimeBits - 1
	// guard is a key that no row has.
	guard = math.MaxUint64
	// ahead is how many rows of a list are compared at once.
	ahead = 4
)

// room makes room for n rows and sets the guard before them.
func (l *list) room(n int, tags bool) {
	if cap(l.key) < n+1+ahead {
		l.key, l.start = make([]uint64, n+n/4+1+ahead), make([]int64, n+n/4+1+ahead)
	}
	l.key, l.start = l.key[:n+1+ahead], l.start[:n+1+ahead]
	l.key[0], l.start[0] = guard, none
	if tags {
		l.tag = slices.Grow(l.tag[:0], n+1)[:n+1]
		l.tag[0] = 0
	}
}

// end sets the number of rows and the guards after them.
func (l *list) end(rows int) {
	l.rows = rows
	for i := range ahead {
		l.key[1+rows+i] = guard
	}
}

// Reset prepares for the persons [lo, hi). With tags, it carries a number from the first event of a chain to its
// end: the group of a breakdown. A Funnel keeps its memory between queries, so the result of Lags is only valid
// until the next Reset.
func (f *Funnel) Reset(steps int, window int64, lo, hi uint32, withTags bool) {
	f.Untied = false
	f.Only = nil
	f.steps = steps
	f.window = window
	f.lo = lo
	f.tags = withTags
	persons := int(hi - lo)
	f.wanted = slices.Grow(f.wanted[:0], (persons+63)/64)[:(persons+63)/64]
	f.carried = slices.Grow(f.carried[:0], steps)[:steps]
	for k := range f.carried {
		c := &f.carried[k]
		c.latest = none
		c.users = 0
		c.lags = c.lags[:0]
		c.who = slices.Grow(c.who[:0], len(f.wanted))[:len(f.wanted)]
		clear(c.who)
		c.start = slices.Grow(c.start[:0], persons)[:persons]
		for i := range c.start {
			c.start[i] = none
		}
		if withTags {
			c.tag = slices.Grow(c.tag[:0], persons)[:persons]
			c.firstTag = slices.Grow(c.firstTag[:0], persons)[:persons]
			c.firstLag = slices.Grow(c.firstLag[:0], persons)[:persons]
		}
	}
}

// Begin takes a day's rows of the first step, sorted by key, with their tags. It does not keep the slices.
func (f *Funnel) Begin(day int32, rows []uint64, tags []uint32) {
	f.base = int64(day) * segment.MicrosPerDay
	l := &f.prev
	l.room(len(rows), f.tags)
	copy(l.key[1:], rows)
	start := l.start[1 : 1+len(rows)]
	for i, k := range rows {
		start[i] = int64(k&timeMask) + f.base
	}
	if f.tags {
		copy(l.tag[1:], tags)
		for i := 1; i < len(rows); i++ {
			if rows[i] == rows[i-1] { // of several starts at one time, the first one stored counts
				l.tag[1+i] = l.tag[i]
			}
		}
	}
	l.end(len(rows))
	f.note(0, l)
}

// Wanted returns a bit for each person whose rows of step k, the next one, can matter today; nil for all. Persons
// who reached the last step are done, and those who did not reach the previous one cannot go on. The slice belongs
// to the funnel.
func (f *Funnel) Wanted(k int) []uint64 {
	done := &f.carried[f.steps-1]
	may := len(done.start)
	if k > 0 {
		may = f.carried[k-1].users
	}
	if may-done.users > len(done.start)-len(done.start)/fewShare {
		return f.Only
	}
	for i, d := range done.who {
		f.wanted[i] = ^d
	}
	for i, w := range f.Only {
		f.wanted[i] &= w
	}
	if k > 0 {
		for i, w := range f.carried[k-1].who {
			f.wanted[i] &= w
		}
	}
	return f.wanted
}

// fewShare is the share of persons below which skipping their rows takes longer than reading them.
const fewShare = 8

// Live reports whether a row of today can reach step k, the next one.
func (f *Funnel) Live(k int) bool {
	return f.prev.rows > 0 || f.base-f.carried[k-1].latest <= f.window
}

// Step takes the day's rows of step k, the next one.
func (f *Funnel) Step(k int, rows []uint64) {
	f.next.room(len(rows), f.tags)
	if len(rows) == 0 {
		f.next.end(0)
	} else {
		f.next.end(f.pass(k, rows))
		f.note(k, &f.next)
	}
	f.settle(k - 1)
	f.prev, f.next = f.next, f.prev
}

// End ends the day. Only a funnel of one step needs the chains at its last step.
func (f *Funnel) End() {
	if f.steps == 1 {
		f.settle(0)
	}
}

// note records who reached step k today for the first time, with the rows of l.
func (f *Funnel) note(k int, l *list) {
	c := &f.carried[k]
	keys := l.key[1 : 1+l.rows]
	if cap(f.fresh) < len(keys) {
		f.fresh = make([]uint32, len(keys)+len(keys)/4)
	}
	// Most persons are known already. Collecting the others without a branch is faster.
	fresh := f.fresh[:len(keys)]
	n := 0
	who := c.who
	lo := f.lo
	for i, at := range keys {
		p := uint32(at>>segment.KeyTimeBits) - lo
		fresh[n] = uint32(i)
		n += int(^who[p>>6] >> (p & 63) & 1)
	}
	for _, i := range fresh[:n] {
		at := keys[i]
		p := uint32(at>>segment.KeyTimeBits) - lo
		if who[p>>6]>>(p&63)&1 != 0 { // a second row of today
			continue
		}
		who[p>>6] |= 1 << (p & 63)
		lag := int64(at&timeMask) + f.base - l.start[1+i]
		c.users++
		c.lags = append(c.lags, lag)
		if f.tags {
			c.firstTag[p], c.firstLag[p] = l.tag[1+i], lag
		}
	}
}

// pass writes the rows of step k that continue a chain to f.next and returns their number. Except for one, it has
// no branches that depend on the data: it counts the previous rows before a row four at a time.
func (f *Funnel) pass(k int, rows []uint64) int {
	before := f.carried[k-1].start
	window := f.window
	base := f.base
	lo := f.lo
	prevKey, prevStart := f.prev.key, f.prev.start[:len(f.prev.key)]
	outKey, outStart := f.next.key[1:1+len(rows)], f.next.start[1:1+len(rows)]
	tags, source := f.tags, f.source[:0]
	if tags {
		f.source = slices.Grow(source, len(rows))[:len(rows)]
		source = f.source
	}
	tie := uint64(1) // a step can have the same time as the one before
	if f.Untied {
		tie = 0
	}
	n, at := 0, 1 // prevKey[at] is the first one that can follow the row
	for _, row := range rows {
		after := row + tie
		for {
			next := prevKey[at : at+ahead : at+ahead]
			passed := 0
			if next[0] < after {
				passed = 1
			}
			if next[1] < after {
				passed = 2
			}
			if next[2] < after {
				passed = 3
			}
			if next[3] < after {
				passed = 4
			}
			at += passed
			if passed < ahead {
				break
			}
		}
		person := row >> segment.KeyTimeBits
		best := before[uint32(person)-lo]
		today := prevStart[at-1]
		from := 0
		if prevKey[at-1]>>segment.KeyTimeBits == person { // the starts of a person never decrease
			best = max(best, today) // the guard, which has no start, looks like a key of the last person
			from = at - 1
		}
		outKey[n], outStart[n] = row, best
		if tags {
			source[n] = uint32(from)
		}
		if int64(row&timeMask)+base-best <= window {
			n++
		}
	}
	if f.tags {
		f.passTags(k, n)
	}
	return n
}

// passTags sets the tags of the n rows that pass kept.
func (f *Funnel) passTags(k, n int) {
	before, prevTag := f.carried[k-1].tag, f.prev.tag
	outKey, outTag := f.next.key[1:1+n], f.next.tag[1:1+n]
	for i, from := range f.source[:n] {
		tag := before[uint32(outKey[i]>>segment.KeyTimeBits)-f.lo]
		if from > 0 {
			tag = prevTag[from]
		}
		outTag[i] = tag
	}
}

// settle keeps the last start of each person in today's rows of step k, which are in f.prev. The starts of a
// person never decrease.
func (f *Funnel) settle(k int) {
	c := &f.carried[k]
	l := &f.prev
	lo := f.lo
	start := l.start[1 : 1+l.rows]
	kept := c.start
	latest := c.latest
	for i, at := range l.key[1 : 1+l.rows] {
		kept[uint32(at>>segment.KeyTimeBits)-lo] = start[i]
		latest = max(latest, start[i])
	}
	c.latest = latest
	if f.tags {
		for i, at := range l.key[1 : 1+l.rows] {
			c.tag[uint32(at>>segment.KeyTimeBits)-f.lo] = l.tag[1+i]
		}
	}
}

// Users returns the number of persons who reached each step.
func (f *Funnel) Users() []int {
	n := make([]int, f.steps)
	for k := range f.carried {
		n[k] = f.carried[k].users
	}
	return n
}

// Lags returns the times from the first event to step k, for each person who reached it, unordered. The slice
// belongs to the funnel.
func (f *Funnel) Lags(k int) []int64 { return f.carried[k].lags }

// Open counts the persons who did not reach the last step, but whose window was open at time through.
func (f *Funnel) Open(through int64) int {
	n := 0
	last := f.carried[f.steps-1].who
	for p, s := range f.carried[0].start {
		if s+f.window > through && last[p>>6]>>(p&63)&1 == 0 {
			n++
		}
	}
	return n
}

// Deepest calls yield for each person in the funnel, with the tag of the first chain that reached their deepest
// step, and the times to all their steps. It needs tags. lags is valid until yield returns.
func (f *Funnel) Deepest(yield func(tag uint32, lags []int64)) {
	lags := make([]int64, f.steps)
	for p, s := range f.carried[0].start {
		if s == none {
			continue
		}
		step := 0
		for step+1 < f.steps && f.carried[step+1].who[p>>6]>>(p&63)&1 != 0 {
			step++
			lags[step] = f.carried[step].firstLag[p]
		}
		yield(f.carried[step].firstTag[p], lags[:step+1])
	}
}

// Reached calls yield for each person who reached step k, in order; with lost, only for those who did not reach
// the next step. tag is that of the first chain that reached their deepest step, or 0 without tags.
func (f *Funnel) Reached(k int, lost bool, yield func(person, tag uint32)) {
	for i, w := range f.carried[k].who {
		if lost {
			w &^= f.carried[k+1].who[i]
		}
		for ; w != 0; w &= w - 1 {
			p := uint32(i*64 + bits.TrailingZeros64(w))
			tag := uint32(0)
			if f.tags {
				deepest := k
				for deepest+1 < f.steps && f.carried[deepest+1].who[i]>>(p&63)&1 != 0 {
					deepest++
				}
				tag = f.carried[deepest].firstTag[p]
			}
			yield(f.lo+p, tag)
		}
	}
}
