package value

import (
	"math"
	"strconv"
	"strings"
	"time"

	"spoor/segment/batch"
)

// Time is a time as it was written: absolute if it had an offset from UTC, and else what a clock shows in a zone that the
// reader must know.
type Time struct {
	Local  bool  // it had no offset
	Micros int64 // since the Unix epoch; of a local time, as if its zone were UTC
}

// ParseTime reads ISO 8601, the notation of queries, flags, the API and the command line: a date (2026-05-01), optionally
// "T" or a space and a time with or without seconds, and then optionally "Z" or an offset (+02:00, +0200, +02). It
// drops digits beyond microseconds.
func ParseTime(s string) (t Time, ok bool) {
	const date = len(time.DateOnly)
	if len(s) < date || s[len("2006")] != '-' || !isDigit(s[0]) {
		return t, false
	}
	layout := time.DateOnly
	t.Local = true
	if len(s) > date {
		clock, zone := strings.ToUpper(s[date+1:]), ""
		if i := strings.IndexAny(clock, "Z+-"); i >= 0 {
			clock, zone = strings.TrimSuffix(clock[:i], " "), clock[i:]
		}
		layout = "2006-01-02T15:04:05" // Go accepts a fraction after the seconds
		if strings.Count(clock, ":") == 1 {
			layout = "2006-01-02T15:04"
		}
		layout += offsetLayouts[len(zone)]
		if !strings.ContainsRune("Tt ", rune(s[date])) {
			return t, false
		}
		s = s[:date] + "T" + clock + zone
		t.Local = zone == ""
	}
	parsed, err := time.Parse(layout, s)
	t.Micros = parsed.UnixMicro()
	return t, err == nil
}

// offsetLayouts are the layouts of offsets from UTC by their length.
var offsetLayouts = map[int]string{1: "Z07:00", 3: "Z07", 5: "Z0700", 6: "Z07:00"}

// ParseUTC is ParseTime where times without an offset are in UTC.
func ParseUTC(s string) (t time.Time, ok bool) {
	parsed, ok := ParseTime(s)
	if !ok {
		return t, false
	}
	return parsed.UTC(), true
}

// UTC returns the time, taking a local one to be in UTC.
func (t Time) UTC() time.Time { return time.UnixMicro(t.Micros).UTC() }

const day = 24 * 3600e6 // microseconds

// Resolve is the absolute time, microseconds since the Unix epoch. A time that
// the clock shows twice is the first of them; one that it skips is the moment
// of the skip, so that a day begins even where midnight does not exist.
func (t Time) Resolve(loc *time.Location) int64 {
	if !t.Local {
		return t.Micros
	}
	// The zone's offset changes at most once within a day of the time sought.
	var first int64
	found := false
	for _, near := range [2]int64{t.Micros - day, t.Micros + day} {
		candidate := t.Micros - OffsetAt(near, loc)
		if candidate+OffsetAt(candidate, loc) == t.Micros && (!found || candidate < first) {
			first, found = candidate, true
		}
	}
	if found {
		return first
	}
	skipped := t.Micros - OffsetAt(t.Micros-day, loc)
	start, _ := time.UnixMicro(skipped).In(loc).ZoneBounds()
	return start.UnixMicro()
}

// OffsetAt is the zone's offset from UTC at an absolute time, in microseconds.
func OffsetAt(micros int64, loc *time.Location) int64 {
	_, seconds := time.UnixMicro(micros).In(loc).Zone()
	return int64(seconds) * 1e6
}

// namedLayouts are usual ways to write a time with its zone besides ISO 8601, after " UTC" and " GMT" became "Z".
var namedLayouts = [...]string{
	"Mon, 02 Jan 2006 15:04:05Z07:00",   // HTTP
	"Mon, 02 Jan 2006 15:04:05 Z0700",   // mail
	"Mon Jan 02 2006 15:04:05 GMT-0700", // JavaScript's String(new Date())
}

// ParseZonedTime reads what programs write for a time with its zone: ISO 8601, also with 24:00:00 or a leap second, and the
// notations of HTTP, mail and JavaScript. It refuses a time without a zone, which has no single meaning.
func ParseZonedTime(s string) (t time.Time, ok bool) {
	s, _, _ = strings.Cut(strings.TrimSpace(s), " (") // the name of the zone, in JavaScript
	for _, utc := range [...]string{" UTC", " GMT"} {
		if rest, ok := strings.CutSuffix(s, utc); ok {
			s = rest + "Z"
		}
	}
	later := time.Duration(0)
	const clock = len("2006-01-02T")
	if len(s) > clock+len("15:04:05") && s[:1] <= "9" {
		switch {
		case s[clock:clock+len("15:04:05")] == "24:00:00":
			s = s[:clock] + "00" + s[clock+len("00"):]
			later = 24 * time.Hour
		case s[clock+len("15:04:"):clock+len("15:04:05")] == "60": // a leap second
			s = s[:clock+len("15:04:")] + "59" + s[clock+len("15:04:05"):]
			later = time.Second
		}
	}
	if parsed, ok := ParseTime(s); ok {
		return parsed.UTC().Add(later), !parsed.Local
	}
	for _, layout := range namedLayouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t.UTC(), true
		}
	}
	return t, false
}

// Numbers below these limits are seconds, milliseconds and microseconds since the Unix epoch, and
// larger ones nanoseconds. Each unit covers 1973 to 5138.
const (
	MaxUnixSeconds = 1e11
	maxMillis      = 1e14
	maxMicros      = 1e17
)

// isCompactDate reports whether a number looks like a date such as 20261201, which as seconds would be
// in August 1970.
func isCompactDate(n int64) bool { return n >= 1900_01_01 && n <= 2199_12_31 }

// ParseUnixTime parses a decimal number of seconds, milliseconds, microseconds or nanoseconds since the
// Unix epoch. The size of the number tells the unit. It returns microseconds, between 1900 and 2199, and
// rejects dates such as 20261201.
func ParseUnixTime(text []byte) (micros int64, ok bool) {
	whole, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return parseUnixFraction(text)
	}
	switch size := max(whole, -whole); {
	case isCompactDate(whole):
		return 0, false
	case size < MaxUnixSeconds:
		micros = whole * 1e6
	case size < maxMillis:
		micros = whole * 1e3
	case size < maxMicros:
		micros = whole
	default:
		micros = whole / 1000
	}
	return micros, micros >= batch.MinTime && micros < batch.MaxTime
}

// parseUnixFraction is ParseUnixTime for numbers with a fraction or an exponent.
func parseUnixFraction(text []byte) (micros int64, ok bool) {
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil || !(math.Abs(n) < math.MaxInt64) {
		return 0, false
	}
	switch size := math.Abs(n); {
	case size < MaxUnixSeconds:
		n *= 1e6
	case size < maxMillis:
		n *= 1e3
	case size >= maxMicros:
		n /= 1000
	}
	micros = int64(math.Round(n))
	return micros, micros >= batch.MinTime && micros < batch.MaxTime
}
