package sql

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	sqlite3 "github.com/ncruces/go-sqlite3"

	"spoor/segment"
)

// timeCollation compares texts by the time that they name, so that '2026-05-01', '2026-05-01 00:00' and
// '2026-05-01T02:00+02:00' are equal.
const timeCollation = "TIME"

const timeLayout = "2006-01-02 15:04:05.999999"

// timeWriter writes times in UTC as SQLite's date functions do, without trailing zeros. Most times follow one of the
// same day, so it keeps the date.
type timeWriter struct {
	day  int64 // 1 + days since 1970; 0 for none
	date []byte
}

func (w *timeWriter) append(dst []byte, micros int64) []byte {
	day := micros / segment.MicrosPerDay
	if micros < 0 {
		return time.UnixMicro(micros).UTC().AppendFormat(dst, timeLayout)
	}
	if w.day != day+1 {
		w.day = day + 1
		w.date = time.UnixMicro(micros).UTC().AppendFormat(w.date[:0], "2006-01-02 ")
	}
	ofDay := micros - day*segment.MicrosPerDay
	seconds := ofDay / 1e6
	dst = appendTwoDigits(append(dst, w.date...), seconds/3600)
	dst = appendTwoDigits(append(dst, ':'), seconds/60%60)
	dst = appendTwoDigits(append(dst, ':'), seconds%60)
	fraction := ofDay % 1e6
	if fraction == 0 {
		return dst
	}
	dst = append(dst, '.')
	for unit := int64(100_000); fraction > 0; unit /= 10 {
		dst = append(dst, '0'+byte(fraction/unit))
		fraction %= unit
	}
	return dst
}

func appendTwoDigits(dst []byte, n int64) []byte { return append(dst, '0'+byte(n/10), '0'+byte(n%10)) }

// parseTime reads a date, or a date and time, in the usual notations. Times without a zone are in UTC.
func parseTime(text string) (micros int64, ok bool) {
	const longest = 40
	if len(text) < len("2006") || len(text) > longest || text[0] < '0' || text[0] > '9' {
		return 0, false
	}
	for _, layout := range [...]string{"2006-01-02", "2006-01-02 15:04:05", "2006-01-02 15:04", "2006-01", "2006"} {
		// The parser accepts a fraction after the seconds.
		if t, err := time.Parse(layout, text); err == nil {
			return t.UnixMicro(), true
		}
	}
	text = strings.Replace(text, "T", " ", 1)
	for _, layout := range [...]string{
		"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04:05", "2006-01-02 15:04Z07:00", "2006-01-02 15:04",
	} {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UnixMicro(), true
		}
	}
	return 0, false
}

// isStored reports whether a text is written like the times of this package. Those sort by bytes.
func isStored(text []byte) bool {
	const seconds = len("2006-01-02 15:04:05")
	if len(text) < seconds || text[4] != '-' || text[10] != ' ' {
		return false
	}
	last := text[len(text)-1]
	return len(text) == seconds || text[seconds] == '.' && last > '0' && last <= '9'
}

// compareTimes implements timeCollation. Texts that are no times come last.
func compareTimes(a, b []byte) int {
	if isStored(a) && isStored(b) {
		return bytes.Compare(a, b)
	}
	timeA, isTimeA := parseTime(string(a))
	timeB, isTimeB := parseTime(string(b))
	switch {
	case isTimeA && isTimeB && timeA != timeB:
		return int(min(max(timeA-timeB, -1), 1))
	case isTimeA && isTimeB:
		return 0
	case isTimeA:
		return -1
	case isTimeB:
		return 1
	}
	return bytes.Compare(a, b)
}

// addTimeFunctions adds the functions that SQLite lacks for times in other zones and for weeks.
func addTimeFunctions(db *sqlite3.Conn) error {
	const flags = sqlite3.DETERMINISTIC | sqlite3.INNOCUOUS
	zones := map[string]*time.Location{}
	zone := func(name string) (*time.Location, error) {
		if loc, known := zones[name]; known {
			return loc, nil
		}
		loc, err := time.LoadLocation(name)
		if err != nil || name == "Local" {
			return nil, fmt.Errorf("unknown time zone %s; write a name such as 'Europe/Berlin'", strconv.Quote(name))
		}
		zones[name] = loc
		return loc, nil
	}
	truncate := func(ctx sqlite3.Context, args ...sqlite3.Value) {
		micros, ok := parseTime(args[1].Text())
		if !ok {
			ctx.ResultNull()
			return
		}
		loc := time.UTC
		if len(args) > 2 {
			var err error
			if loc, err = zone(args[2].Text()); err != nil {
				ctx.ResultError(err)
				return
			}
		}
		start, err := startOf(args[0].Text(), time.UnixMicro(micros).In(loc))
		if err != nil {
			ctx.ResultError(err)
			return
		}
		ctx.ResultText(start)
	}
	inZone := func(ctx sqlite3.Context, args ...sqlite3.Value) {
		loc, err := zone(args[0].Text())
		if err != nil {
			ctx.ResultError(err)
			return
		}
		micros, ok := parseTime(args[1].Text())
		if !ok {
			ctx.ResultNull()
			return
		}
		ctx.ResultText(time.UnixMicro(micros).In(loc).Format(timeLayout))
	}
	return errors.Join(
		db.CreateFunction("date_trunc", 2, flags, truncate),
		db.CreateFunction("date_trunc", 3, flags, truncate),
		db.CreateFunction("timezone", 2, flags, inZone),
	)
}

// startOf returns the date on which a period begins, or the time for periods shorter than a day.
func startOf(unit string, t time.Time) (string, error) {
	year, month, day := t.Date()
	switch strings.ToLower(unit) {
	case "minute":
		return t.Format("2006-01-02 15:04:00"), nil
	case "hour":
		return t.Format("2006-01-02 15:00:00"), nil
	case "day":
	case "week":
		day -= (int(t.Weekday()) + 6) % 7 // weeks begin on Monday
	case "month":
		day = 1
	case "quarter":
		day = 1
		month -= (month - 1) % 3
	case "year":
		day = 1
		month = time.January
	default:
		return "", fmt.Errorf("date_trunc: unknown unit %s; use minute, hour, day, week, month, quarter or year",
			strconv.Quote(unit))
	}
	return time.Date(year, month, day, 0, 0, 0, 0, time.UTC).Format(time.DateOnly), nil
}

// periodStart writes the date on which the period of a day begins. It keeps the last one, because rows of the same day
// follow each other.
type periodStart struct {
	unit string
	day  int32
	date []byte
}

func (p *periodStart) of(unit string, day int32) []byte {
	if p.date == nil || p.unit != unit || p.day != day {
		date, err := startOf(unit, time.UnixMicro(int64(day)*segment.MicrosPerDay).UTC())
		if err != nil {
			panic(err) // the unit is one of periodUnits
		}
		*p = periodStart{unit, day, []byte(date)}
	}
	return p.date
}
