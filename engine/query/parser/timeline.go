package parser

import (
	"time"

	"spoor/engine/value"
)

// Span is the time [From, To) in microseconds since the Unix epoch.
type Span struct{ From, To int64 }

// IsEmpty reports whether the span has no time in it.
func (s Span) IsEmpty() bool { return s.From >= s.To }

func (s Span) within(outer Span) Span { return Span{max(s.From, outer.From), min(s.To, outer.To)} }

// ComparedTimes returns the range [from, to) that a query is compared with. A range that is not over is compared with
// the same part of the other one: this month until the 10th with last month until the 10th.
func (q *Query) ComparedTimes(now time.Time) (from, to int64) {
	loc := q.Location()
	c := q.Comparison
	own := Span{}
	own.From, own.To = q.Times(now)
	if c.isAbsolute() {
		from, to = c.From.Resolve(loc), c.To.Resolve(loc)
		if c.MatchWeekday {
			days := floorMod(dateOf(from, loc)-dateOf(own.From, loc)+3*Day, Week) - 3*Day
			if d := (distance{clock: days}); days != 0 {
				return d.begin(from, loc), max(d.end(to, loc), d.begin(from, loc)+1)
			}
		}
		return from, to
	}
	d := q.comparedDistance(own)
	if c.MatchWeekday {
		days := dateOf(own.From, loc) - dateOf(d.begin(own.From, loc), loc)
		slack := 3 * Day // the nearest such day
		if c.Earlier == UnitNone {
			slack = 6 * Day // the period before must not overlap
		}
		d = distance{clock: max((days+slack)/Week, 1) * Week}
	}
	own = own.until(now.UnixMicro())
	from, to = d.begin(own.From, loc), d.endOf(own, q.Every, loc)
	_, exists := d.onClock(clockOf(own.From, loc))
	if length := own.To - own.From; to <= from || !exists && to > from+length { // the clock skipped it, or the month lacks the day
		to = from + length
	}
	return from, to
}

// until returns the part of a span that has passed, or all of it if it has not begun.
func (s Span) until(now int64) Span {
	if s.From < now {
		s.To = min(s.To, now)
	}
	return s
}

// comparedDistance returns how much earlier than the range of the query the other one is.
func (q *Query) comparedDistance(own Span) distance {
	loc := q.Location()
	unit := q.Comparison.Earlier
	if unit == UnitNone {
		unit = q.Range.Calendar
	}
	switch {
	case unit == UnitDay || unit == UnitWeek:
		return distance{clock: Interval{Unit: unit}.Duration()}
	case unit != UnitNone:
		return distance{months: Interval{Unit: unit}.months()}
	case q.Range.Months != 0:
		return distance{months: q.Range.Months}
	case q.Range.Last != 0 && (q.Every.Unit == UnitDay || q.Every.Unit == UnitWeek) && q.Range.Last%Day == 0:
		return distance{clock: q.Range.Last}
	case q.Range.Last != 0:
		return distance{elapsed: q.Range.Last}
	}
	// Months differ in length, so the period before some whole ones is as many months, not as many days.
	months := monthsBetween(own.From, own.To, loc)
	isMonths := months > 0 && distance{months: months}.begin(own.To, loc) == own.From
	switch every := q.Every; {
	case every.FollowsCalendar() && every.Start(own.From, loc) == own.From:
		return distance{months: monthsBetween(own.From, every.Next(every.Start(own.To-1, loc), loc), loc)}
	case isMonths && (every.FollowsCalendar() || beginsMonth(own.From, loc) && beginsMonth(own.To, loc)):
		return distance{months: months}
	}
	if onClock := clockOf(own.To, loc) - clockOf(own.From, loc); onClock > 0 && onClock%Day == 0 {
		return distance{clock: onClock}
	}
	return distance{elapsed: own.To - own.From}
}

// Timeline says which events count for each point of a trend. The engine, the generated SQL and the oracle all use it, and its
// tests compare it with the calendar of PostgreSQL.
//
// It depends only on the two ranges, not on how they were written, so a query with absolute times has the same result as the
// one that it was resolved from.
type Timeline struct {
	Range    Span
	Compared Span // empty without `compare`

	every   Interval
	loc     *time.Location
	now     int64
	pairing distance // from a point to its counterpart
}

// Timeline returns the timeline of the query at a time.
func (q *Query) Timeline(now time.Time) *Timeline {
	t := &Timeline{every: q.Every, loc: q.Location(), now: now.UnixMicro()}
	t.Range.From, t.Range.To = q.Times(now)
	if q.Comparison != nil {
		t.Compared.From, t.Compared.To = q.ComparedTimes(now)
		t.pairing = t.byPosition()
		if months, ok := t.byDate(); ok && !q.Comparison.MatchWeekday {
			t.pairing = months
		}
	}
	return t
}

// byDate returns the months between the ranges, if their points are paired by date: December 25 with December 25. That is
// so if they are whole months apart on purpose, and not because the 30 days before May 10 happen to begin on April 10.
func (t *Timeline) byDate() (d distance, ok bool) {
	own, other := t.Range.until(t.now), t.Compared
	d.months = monthsBetween(other.From, own.From, t.loc)
	if d.months == 0 || d.begin(own.From, t.loc) != other.From {
		return d, false
	}
	if _, exists := d.onClock(clockOf(own.From, t.loc)); !exists && monthsBetween(own.From, own.To-1, t.loc) == 0 {
		return d, false // the other month has none of these dates
	}
	endsAlike := d.endOf(own, t.every, t.loc) == other.To
	isSameLength := clockOf(own.To, t.loc)-clockOf(own.From, t.loc) == clockOf(other.To, t.loc)-clockOf(other.From, t.loc)
	return d, d.months%12 == 0 || beginsMonth(own.From, t.loc) || t.every.FollowsCalendar() || endsAlike && !isSameLength
}

// byPosition returns the distance that pairs the first point with the first one, the second with the second, and so on.
func (t *Timeline) byPosition() distance {
	own, other := t.Range.until(t.now), t.Compared
	onClock := clockOf(own.From, t.loc) - clockOf(other.From, t.loc)
	elapsed := own.From - other.From
	switch t.every.Unit {
	case UnitDuration:
		return distance{elapsed: elapsed}
	case UnitMinute, UnitHour: // 9:00 is paired with 9:00, unless the range is like `last 24h` and the clock changes in it
		isElapsed := own.To-other.To == elapsed && clockOf(own.To, t.loc)-clockOf(other.To, t.loc) != onClock
		if isElapsed || onClock%Day != 0 {
			return distance{elapsed: elapsed}
		}
	}
	return distance{clock: onClock}
}

// Window returns the time of the events that a measure counts for a period. Without `every`, the period is the range.
func (t *Timeline) Window(period Span, w Window) Span {
	return t.window(period.within(t.Range), t.Range.From, t.rollingEnd(period, w), w)
}

// ComparedWindow is Window for the counterpart of a period. It is empty if the compared range has none, as for February 29 in
// most years.
func (t *Timeline) ComparedWindow(period Span, w Window) Span {
	if t.every.IsZero() {
		return t.Compared
	}
	own := t.counterpart(period).within(t.Compared)
	if own.IsEmpty() {
		return Span{t.Compared.From, t.Compared.From}
	}
	end := t.counterpart(Span{period.From, t.rollingEnd(period, w)}).To
	if !t.isCurrent(period) {
		end = min(end, t.Compared.To)
	}
	return t.window(own, t.Compared.From, end, w)
}

func (t *Timeline) window(own Span, begin, rollingEnd int64, w Window) Span {
	switch {
	case w.Cumulative:
		return Span{begin, own.To}
	case w.Rolling == 0:
		return own
	}
	length := distance{elapsed: w.Rolling}
	if w.Rolling%Day == 0 {
		length = distance{clock: w.Rolling}
	}
	end := min(rollingEnd, own.To)
	return Span{min(length.begin(rollingEnd, t.loc), end), end}
}

// isCurrent reports whether the range has the present moment in a period, or ends with it.
func (t *Timeline) isCurrent(period Span) bool {
	own := period.within(t.Range)
	return own.From <= t.now && t.now <= own.To
}

// rollingEnd returns the time from which a rolling window goes back: the end of the period, or that of the range if it cuts the
// period off. In the current period, `rolling 7d` is today and the six days before, and `rolling 2h` this hour and the one before.
func (t *Timeline) rollingEnd(period Span, w Window) int64 {
	end := min(period.To, t.Range.To)
	if !t.isCurrent(period) {
		return end
	}
	unit := Interval{Unit: UnitMinute}
	switch {
	case w.Rolling%Day == 0:
		unit.Unit = UnitDay
	case w.Rolling%Hour == 0:
		unit.Unit = UnitHour
	}
	present := max(t.now-1, period.From, t.Range.From) // at midnight, the day that ends is the current one
	return min(period.To, unit.Next(unit.Start(present, t.loc), t.loc))
}

// counterpart returns the time that a period, or its first part, is compared with. It may reach beyond the compared range.
func (t *Timeline) counterpart(period Span) Span {
	d := t.pairing
	if d.months == 0 && d.clock == 0 {
		return Span{period.From - d.elapsed, period.To - d.elapsed}
	}
	clock, exists := d.onClock(clockOf(period.From, t.loc))
	from := resolve(clock, t.loc)
	switch length := t.every.Duration(); {
	case length == 0: // months
		return Span{from, d.end(period.To, t.loc)}
	case t.every.Unit == UnitDay || t.every.Unit == UnitWeek:
		return Span{from, d.afterLastDay(period.To, t.loc)}
	case !exists && length <= Day, length <= Hour && from+value.OffsetAt(from, t.loc) != clock: // a missing date, a skipped hour
		return Span{from, from}
	}
	return Span{from, from + period.To - period.From}
}

// distance is how much earlier one time is than another. Only one of the fields is set.
type distance struct {
	months  int
	clock   int64 // microseconds on the clock, on which every day has 24 hours
	elapsed int64 // microseconds
}

// onClock returns what the clock showed the distance earlier. If that month has no such day, exists is false, and the result is the
// beginning of the next month.
func (d distance) onClock(clock int64) (earlier int64, exists bool) {
	if d.months == 0 {
		return clock - d.clock, true
	}
	year, month, day := time.UnixMicro(clock).UTC().Date()
	first := time.Date(year, month-time.Month(d.months), 1, 0, 0, 0, 0, time.UTC)
	earlier = first.UnixMicro() + int64(day-1)*Day + floorMod(clock, Day)
	next := first.AddDate(0, 1, 0).UnixMicro()
	return min(earlier, next), earlier < next
}

// end returns the end of a range the distance earlier. A day that the month lacks becomes the end of the month.
func (d distance) end(t int64, loc *time.Location) int64 {
	if d.months == 0 && d.clock == 0 {
		return t - d.elapsed
	}
	clock, _ := d.onClock(clockOf(t, loc))
	return resolve(clock, loc)
}

// endOf returns the end of a range the distance earlier. Whole months stay whole months. Other ranges keep their dates.
func (d distance) endOf(own Span, every Interval, loc *time.Location) int64 {
	if d.months == 0 || every.FollowsCalendar() || beginsMonth(own.From, loc) {
		return d.end(own.To, loc)
	}
	return d.afterLastDay(own.To, loc)
}

// afterLastDay is end for a range of days, which ends with the counterpart of its last day: February 28 is followed by March 1
// in one year, and not in another.
func (d distance) afterLastDay(t int64, loc *time.Location) int64 {
	last, exists := d.onClock(clockOf(t, loc) - 1)
	if exists {
		last++
	}
	return resolve(last, loc)
}

// begin is end for the beginning of a range. A day that the month lacks becomes its last day.
func (d distance) begin(t int64, loc *time.Location) int64 {
	now := clockOf(t, loc)
	if nextMonth, exists := d.onClock(now); !exists {
		return resolve(nextMonth-Day+floorMod(now, Day), loc)
	}
	return d.end(t, loc)
}

// clockOf returns what the clock of a zone shows, as microseconds since 1970 on that clock. A day begins at 0:00, even if the clock
// skips that hour.
func clockOf(t int64, loc *time.Location) int64 {
	clock := t + value.OffsetAt(t, loc)
	if midnight := clock - floorMod(clock, Day); t-1+value.OffsetAt(t-1, loc) < midnight {
		return midnight
	}
	return clock
}

// dateOf returns the last midnight on the clock.
func dateOf(t int64, loc *time.Location) int64 {
	clock := clockOf(t, loc)
	return clock - floorMod(clock, Day)
}

func resolve(clock int64, loc *time.Location) int64 {
	return Time{Local: true, Micros: clock}.Resolve(loc)
}

func beginsMonth(t int64, loc *time.Location) bool {
	return Interval{Unit: UnitMonth}.Start(t, loc) == t
}

// monthsBetween counts from the month of one time to that of another, whatever their days.
func monthsBetween(from, to int64, loc *time.Location) int {
	a, b := time.UnixMicro(from).In(loc), time.UnixMicro(to).In(loc)
	return 12*(b.Year()-a.Year()) + int(b.Month()-a.Month())
}
