package compat

import (
	"strconv"
	"strings"
	"time"

	"spoor/engine/event"
)

// Time parses a time in any format that clients use, and returns it as JSON for the native API.
// value is one of these as JSON:
//
//   - an RFC 3339 string; also without a time zone (UTC), with a space instead of T,
//     with a time zone without a colon, or only a date
//   - a number since 1970, also as a string: seconds below 10^11, also with a fraction,
//     milliseconds below 10^14, microseconds below 10^17, and nanoseconds above
//
// It also accepts what the native API repairs, such as Arabic digits. ok is false for anything else. An
// absent, null or empty value returns nil and true.
func Time(value []byte) (out []byte, ok bool) {
	raw := Text(value)
	if len(raw) > maxTimeBytes {
		return nil, false
	}
	if len(raw) > len("2026-11-28T") && raw[10] == 'T' && len(raw)+2 == len(value) { // the usual format
		if _, err := time.Parse(time.RFC3339Nano, string(raw)); err == nil {
			return value, true
		}
	}
	text := strings.TrimSpace(string(raw))
	if text == "" {
		return nil, len(value) == 0 || string(value) == "null" || value[0] == '"'
	}
	if date, err := time.Parse("20060102", text); err == nil {
		return FormatTime(date), true
	}
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		micros, ok := event.ParseUnixTime([]byte(text))
		if !ok {
			return nil, false
		}
		return FormatTime(time.UnixMicro(micros)), true
	}
	for _, layout := range timeLayouts {
		t, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		if layout == time.RFC3339Nano && strings.IndexByte(text, 'T') == 10 {
			return Quote(nil, []byte(text)), true
		}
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
	text := Text(value)
	if len(text) == 0 { // an object, for example
		text = value
	}
	return Quote(nil, text[:min(len(text), maxTimeBytes)])
}

// localLayouts are formats without a time zone.
var localLayouts = []string{"2006-01-02T15:04:05.999999999", "2006-01-02 15:04:05.999999999"}

// Local parses a date and time without a time zone as UTC.
func Local(value []byte) (t time.Time, ok bool) {
	text := string(Text(value))
	if len(text) > maxTimeBytes {
		return t, false
	}
	for _, layout := range localLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, true
		}
	}
	return t, false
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

var timeLayouts = []string{
	time.RFC3339Nano,
	"2006-01-02T15:04:05.999999999Z0700",
	"2006-01-02T15:04:05.999999999",
	"2006-01-02 15:04:05.999999999Z07:00",
	"2006-01-02 15:04:05.999999999",
	"2006-01-02T15:04Z07:00",
	"2006-01-02",
}

// FormatTime returns a time as JSON, with up to six fractional digits.
func FormatTime(t time.Time) []byte {
	return t.UTC().Truncate(time.Microsecond).AppendFormat(nil, `"`+time.RFC3339Nano+`"`)
}

// TimeHelp describes the formats that Time accepts.
const TimeHelp = "the time must be RFC 3339 or a number of seconds, milliseconds or microseconds since 1970"
