package parser

import (
	"strconv"
	"time"

	"spoor/engine/value"
)

// Microseconds of the units of a duration.
const (
	Millisecond int64 = 1000
	Second            = 1000 * Millisecond
	Minute            = 60 * Second
	Hour              = 60 * Minute
	Day               = 24 * Hour
	Week              = 7 * Day
)

// Time is a point in time as a query spells it: with an offset from UTC
// (2026-05-01T10:00:00Z) it is absolute, without one (2026-05-01, or
// 2026-05-01T10:00) it is a time of the clock in the query's time zone.
type Time struct {
	At Pos
	// Local tells a time of the clock from an absolute one.
	Local bool
	// Micros is microseconds since the Unix epoch; of a local time what they
	// would be if the zone were UTC.
	Micros int64
}

// String is the time as it is written in a query, in the shortest form.
func (t Time) String() string {
	at := time.UnixMicro(t.Micros).UTC()
	switch {
	case !t.Local:
		return at.Format("2006-01-02T15:04:05.999999Z")
	case t.Micros%Day == 0:
		return at.Format("2006-01-02")
	}
	return at.Format("2006-01-02T15:04:05.999999")
}

// Range is the time range of a query: the last Last microseconds or Months months, a period of the calendar, or
// [From, To).
type Range struct {
	At     Pos
	Last   int64 // 0: one of the others
	Months int   // `last 3 months`, or a year as 12 months; 0: one of the others
	// Calendar is a day, week, month, quarter or year: the current one until now or, with Previous, the one before.
	Calendar Unit
	Previous bool
	// FromSunday is set if weeks begin on Sunday.
	FromSunday bool
	From, To   Time
}

// Current reports whether the range is a period of the calendar that is not over.
func (r Range) Current() bool { return r.Calendar != UnitNone && !r.Previous }

// isAbsolute reports whether the range does not depend on the clock.
func (r Range) isAbsolute() bool { return r.Last == 0 && r.Months == 0 && r.Calendar == UnitNone }

// Resolve returns the range [from, to) in microseconds since the Unix epoch. Query.Times also aligns it with the
// periods.
func (r Range) Resolve(now time.Time, loc *time.Location) (from, to int64) {
	switch {
	case r.Last != 0:
		to = now.UnixMicro()
		return to - r.Last, to
	case r.Months != 0:
		to = now.UnixMicro()
		return distance{months: r.Months}.begin(to, loc), to
	case r.Calendar != UnitNone:
		period := Interval{Unit: r.Calendar, FromSunday: r.FromSunday}
		begin := period.Start(now.UnixMicro(), loc)
		if r.Previous {
			return period.Start(begin-1, loc), begin
		}
		return begin, max(now.UnixMicro(), begin+1) // never empty, not even at midnight
	}
	return r.From.Resolve(loc), r.To.Resolve(loc)
}

// String returns the range as it is written in a query.
func (r Range) String() string {
	switch {
	case r.Last != 0:
		return "last " + FormatDuration(r.Last)
	case r.Months == 1:
		return "last 1 month"
	case r.Months != 0:
		return "last " + strconv.Itoa(r.Months) + " months"
	case r.Calendar == UnitDay && r.Previous:
		return "yesterday"
	case r.Calendar == UnitDay:
		return "today"
	case r.Previous:
		return "last " + unitNames[r.Calendar]
	case r.Calendar != UnitNone:
		return "this " + unitNames[r.Calendar]
	}
	return "from " + r.From.String() + " to " + r.To.String()
}

// Times returns the queried range [from, to) in microseconds since the Unix epoch. `last 7d every day` is today and
// the six days before it: seven points, not the end of an eighth day.
func (q *Query) Times(now time.Time) (from, to int64) {
	loc := q.Location()
	from, to = q.Range.Resolve(now, loc)
	if q.Range.Months != 0 {
		if q.Every.Unit == UnitDay || q.Every.months() != 0 && q.Range.Months%q.Every.months() == 0 {
			end := q.Every.Next(q.Every.Start(to-1, loc), loc) // of the current period
			from = distance{months: q.Range.Months}.begin(end, loc)
		}
		return from, to
	}
	length := q.Every.Duration()
	if q.Range.Last == 0 || length == 0 || q.Range.Last%length != 0 {
		return from, to
	}
	before := q.Range.Last/length - 1 // whole periods before the current one
	latest := to - 1                  // at midnight, the day that ends is the current one
	if q.Every.Unit != UnitDay && q.Every.Unit != UnitWeek {
		_, offset := time.UnixMicro(latest).In(loc).Zone()
		shift := int64(offset) * Second
		if q.Every.Unit == UnitDuration {
			shift = -q.Every.Origin()
		}
		return latest - floorMod(latest+shift, length) - before*length, to
	}
	local := time.UnixMicro(latest).In(loc)
	days := int(before)
	if q.Every.Unit == UnitWeek {
		days = 7*days + q.Every.dayOfWeek(local)
	}
	return midnight(local.Year(), local.Month(), local.Day()-days, loc), to
}

func floorMod(a, b int64) int64 { return (a%b + b) % b }

// Unit is the unit of an Interval.
type Unit uint8

// The units. The calendar's follow the query's time zone, weeks begin on
// Monday; UnitDuration is a fixed length.
const (
	UnitNone Unit = iota
	UnitMinute
	UnitHour
	UnitDay
	UnitWeek
	UnitMonth
	UnitQuarter
	UnitYear
	UnitDuration
)

var unitNames = [...]string{
	UnitNone: "", UnitMinute: "minute", UnitHour: "hour", UnitDay: "day", UnitWeek: "week", UnitMonth: "month",
	UnitQuarter: "quarter", UnitYear: "year", UnitDuration: "duration",
}

// Interval is the length of the periods in a result; the zero value means none. `every day` follows the calendar,
// where some days have 23 or 25 hours. `every 1d` is always 24 hours.
type Interval struct {
	At     Pos
	Unit   Unit
	Length int64 // UnitDuration only, microseconds
	// FromSunday is set if weeks begin on Sunday instead of Monday.
	FromSunday bool
}

// dayOfWeek returns the number of days since the week began.
func (i Interval) dayOfWeek(t time.Time) int {
	if i.FromSunday {
		return int(t.Weekday())
	}
	return (int(t.Weekday()) + 6) % 7
}

// IsZero reports whether there is no division.
func (i Interval) IsZero() bool { return i.Unit == UnitNone }

// months returns the number of months in a period; 0 if it is not made of months.
func (i Interval) months() int {
	switch i.Unit {
	case UnitMonth:
		return 1
	case UnitQuarter:
		return 3
	case UnitYear:
		return 12
	}
	return 0
}

// FollowsCalendar reports whether periods have different lengths: months, quarters and years.
func (i Interval) FollowsCalendar() bool { return !i.IsZero() && i.Duration() == 0 }

// Duration returns the length of a period in microseconds, a day being 24 hours; 0 if it is a month or longer.
func (i Interval) Duration() int64 {
	switch i.Unit {
	case UnitMinute:
		return Minute
	case UnitHour:
		return Hour
	case UnitDay:
		return Day
	case UnitWeek:
		return Week
	case UnitDuration:
		return i.Length
	}
	return 0
}

// Start returns the beginning of the period with time t.
func (i Interval) Start(t int64, loc *time.Location) int64 {
	if i.Unit == UnitDuration {
		return t - floorMod(t-i.Origin(), i.Length)
	}
	at := time.UnixMicro(t).In(loc)
	year, month, day := at.Date()
	switch i.Unit {
	case UnitMinute, UnitHour:
		start, _ := i.ofClock(at)
		return start
	case UnitWeek:
		day -= i.dayOfWeek(at)
	case UnitMonth:
		day = 1
	case UnitQuarter:
		month, day = month-(month-1)%3, 1
	case UnitYear:
		month, day = time.January, 1
	}
	return midnight(year, month, day, loc)
}

// Next returns the beginning of the period after the one that begins at t.
func (i Interval) Next(t int64, loc *time.Location) int64 {
	at := time.UnixMicro(t).In(loc)
	year, month, day := at.Date()
	switch i.Unit {
	case UnitDuration:
		return t + i.Duration()
	case UnitMinute, UnitHour:
		_, end := i.ofClock(at)
		return end
	case UnitWeek:
		day += 7
	case UnitMonth:
		month, day = month+1, 1
	case UnitQuarter:
		month, day = month+3, 1
	case UnitYear:
		year, month, day = year+1, time.January, 1
	default:
		day++
	}
	return midnight(year, month, day, loc)
}

// ofClock returns the minute or hour of the clock with a time. A change of the clock ends it, too.
func (i Interval) ofClock(at time.Time) (start, end int64) {
	_, offset := at.Zone()
	t := at.UnixMicro()
	start = t - floorMod(t+int64(offset)*Second, i.Duration())
	end = start + i.Duration()
	from, to := at.ZoneBounds()
	if !from.IsZero() {
		start = max(start, from.UnixMicro())
	}
	if !to.IsZero() {
		end = min(end, to.UnixMicro())
	}
	return start, end
}

// midnight returns the first moment of a day, also where clocks skip midnight.
func midnight(year int, month time.Month, day int, loc *time.Location) int64 {
	utc := time.Date(year, month, day, 0, 0, 0, 0, time.UTC).UnixMicro()
	return Time{Local: true, Micros: utc}.Resolve(loc)
}

// Origin is a time at which a period of UnitDuration begins: 1970 in UTC, but a Monday for whole weeks.
func (i Interval) Origin() int64 {
	if i.Length%Week == 0 {
		return 4 * Day // 1970-01-05
	}
	return 0
}

// String returns the interval as it is written after `every`, and in results.
func (i Interval) String() string {
	if i.Unit == UnitDuration {
		return FormatDuration(i.Length)
	}
	return unitNames[i.Unit]
}

// durationUnits are the units of the language, longest first.
var durationUnits = [...]struct {
	name   string
	micros int64
}{{"w", Week}, {"d", Day}, {"h", Hour}, {"m", Minute}, {"s", Second}, {"ms", Millisecond}}

// FormatDuration formats a duration in the largest unit that divides it, but weeks as days. It must be a whole
// number of milliseconds.
func FormatDuration(micros int64) string {
	for _, u := range durationUnits {
		if u.micros != Week && micros%u.micros == 0 {
			return strconv.FormatInt(micros/u.micros, 10) + u.name
		}
	}
	panic("parser: duration of " + strconv.FormatInt(micros, 10) + " µs is no whole number of milliseconds")
}

// Resolve returns the absolute time; see value.Time.Resolve.
func (t Time) Resolve(loc *time.Location) int64 {
	return value.Time{Local: t.Local, Micros: t.Micros}.Resolve(loc)
}
