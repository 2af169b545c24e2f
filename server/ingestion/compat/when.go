package compat

import (
	"strings"
	"time"

	"spoor/engine/event"
	"spoor/engine/value"
)

// Time parses a time in any format that clients use, and returns it as JSON for the native API.
// sent is one of these as JSON:
//
//   - an RFC 3339 string; also without a time zone (UTC), with a space instead of T,
//     with a time zone without a colon, or only a date
//   - a number since 1970, also as a string: seconds below 10^11, also with a fraction,
//     milliseconds below 10^14, microseconds below 10^17, and nanoseconds above
//
// It also accepts what the native API repairs, such as Arabic digits. ok is false for anything else. An
// absent, null or empty value returns nil and true.
func Time(sent []byte) (out []byte, ok bool) {
	raw := String(sent)
	if len(raw) > maxTimeBytes {
		return nil, false
	}
	if len(raw) > len("2026-11-28T") && raw[10] == 'T' && len(raw)+2 == len(sent) { // the usual format
		if _, err := time.Parse(time.RFC3339Nano, string(raw)); err == nil {
			return sent, true
		}
	}
	text := strings.TrimSpace(string(raw))
	if text == "" {
		return nil, len(sent) == 0 || string(sent) == "null" || sent[0] == '"'
	}
	if date, err := time.Parse("20060102", text); err == nil {
		return FormatTime(date), true
	}
	if micros, ok := value.ParseUnixTime([]byte(text)); ok && event.CanRepairTime([]byte(text)) {
		return FormatTime(time.UnixMicro(micros)), true
	}
	if _, ok := event.ParseTime([]byte(text)); ok { // it keeps its offset
		return Quote(nil, []byte(text)), true
	}
	if t, ok := value.ParseUTC(text); ok {
		return FormatTime(t), true
	}
	if event.CanRepairTime([]byte(text)) { // the native API does, and marks the event
		return Quote(nil, []byte(text)), true
	}
	return nil, false
}

// EventTime is Time for the time of an event. If nobody can read it, the result is its text, so that the native API
// keeps the event as a dead letter.
func EventTime(value []byte) []byte {
	if t, ok := Time(value); ok {
		return t
	}
	text := String(value)
	if len(text) == 0 { // an object, for example
		text = value
	}
	return Quote(nil, text[:min(len(text), maxTimeBytes)])
}

// HasTime reports whether a JSON value is anything but missing, or a time that was never set.
func HasTime(value []byte) bool { return !event.StandsForNoTime(string(String(value))) }

// Local parses a date and time without a time zone as UTC.
func Local(raw []byte) (t time.Time, ok bool) {
	text := String(raw)
	parsed, ok := value.ParseTime(string(text))
	return parsed.UTC(), ok && parsed.Local && len(text) > len(time.DateOnly)
}

const (
	zoneStep = 15 * time.Minute // time zone offsets are multiples of this
	maxZone  = 15 * time.Hour
)

// ZoneOf returns the UTC offset of a device that sent its local time without a time zone, received
// at now.
func ZoneOf(sent, now time.Time) time.Duration {
	offset := sent.Sub(now).Round(zoneStep)
	if offset.Abs() > maxZone {
		return 0 // the clock is wrong by more than any time zone
	}
	return offset
}

// maxTimeBytes limits the length of a time.
const maxTimeBytes = 100

// FormatTime returns a time as JSON, with up to six fractional digits.
func FormatTime(t time.Time) []byte {
	return t.UTC().Truncate(time.Microsecond).AppendFormat(nil, `"`+time.RFC3339Nano+`"`)
}

// TimeHelp describes the formats that Time accepts.
const TimeHelp = "the time must be RFC 3339 or a number of seconds, milliseconds or microseconds since 1970"
