package reports

import (
	"slices"
	"time"

	"spoor/engine/query/parser"
	"spoor/engine/value"
)

// Schedule says when a report is sent, on the clock of a time zone.
type Schedule struct {
	Every string `json:"every"` // day, week or month; a month on its first day
	// Weekday is the day of weekly reports, such as monday.
	Weekday string `json:"weekday,omitzero"`
	Hour    int    `json:"hour"` // 0 to 23
	Zone    string `json:"timezone"`

	loc *time.Location
}

// defaultHour is early enough for the first meeting of the day.
const defaultHour = 8

var weekdays = []string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"}

// prepare checks a schedule and fills in its defaults.
func (s *Schedule) prepare() (err error) {
	if s.Zone == "" {
		s.Zone = parser.DefaultTZ
	}
	if s.loc, err = value.LoadZone(s.Zone); err != nil {
		return invalid(`unknown time zone %.60q; write a name such as "Europe/Berlin"`, s.Zone)
	}
	if s.Hour < 0 || s.Hour > 23 {
		return invalid("hour must be 0 to 23")
	}
	switch s.Every {
	case "day", "month":
		if s.Weekday != "" {
			return invalid("weekday belongs to weekly reports")
		}
	case "week":
		if s.Weekday == "" {
			s.Weekday = "monday"
		}
		if !slices.Contains(weekdays, s.Weekday) {
			return invalid("weekday must be monday, tuesday, and so on")
		}
	default:
		return invalid("every must be day, week or month")
	}
	return nil
}

// on returns when a report is sent on a day, and whether it is sent on that day at all. An hour that the clock shows
// twice is the first of them; one that it skips is the moment of the skip.
func (s *Schedule) on(year int, month time.Month, day int) (at time.Time, ok bool) {
	date := time.Date(year, month, day, s.Hour, 0, 0, 0, time.UTC)
	local := parser.Time{Local: true, Micros: date.UnixMicro()}
	at = time.UnixMicro(local.Resolve(s.loc)).In(s.loc)
	switch s.Every {
	case "week":
		return at, weekdays[date.Weekday()] == s.Weekday
	case "month":
		return at, date.Day() == 1
	}
	return at, true
}

// maxDays is longer than any time between two reports.
const maxDays = 32

// latest returns the last time at or before now at which the report was due.
func (s *Schedule) latest(now time.Time) time.Time {
	year, month, day := now.In(s.loc).Date()
	for back := range maxDays {
		if at, ok := s.on(year, month, day-back); ok && !at.After(now) {
			return at
		}
	}
	return time.Time{}
}

// next returns the first time after now at which the report is due.
func (s *Schedule) next(now time.Time) time.Time {
	year, month, day := now.In(s.loc).Date()
	for ahead := range maxDays {
		if at, ok := s.on(year, month, day+ahead); ok && at.After(now) {
			return at
		}
	}
	return time.Time{}
}

// period returns the time range that a report covers: the last complete day, week or month.
func (s *Schedule) period() string {
	if s.Every == "day" {
		return "yesterday"
	}
	return "last " + s.Every
}
