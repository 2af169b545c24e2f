package value

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// TimeReader reads the times of one file, in the notations that spreadsheets, databases and other products export. The zero
// value is ready to use.
type TimeReader struct {
	// Location is the zone of times without one. nil means UTC, never the zone of the machine.
	Location *time.Location
	// Zoneless is the first time that was read without a zone or a format.
	Zoneless string

	format, layout string // see SetFormat
	lastLayout     int    // the index in localLayouts that worked last
}

// SetFormat makes the reader accept only one format, which is written as for strptime.
func (r *TimeReader) SetFormat(format string) (err error) {
	r.format = format
	r.layout, err = goLayout(format)
	return err
}

// IsDayOrMonthFirst reports whether a date is written like 01/12/2026, which needs a format to be read.
func IsDayOrMonthFirst(s string) bool { return dayOrMonth.MatchString(s) }

// Zone returns the zone of times without one.
func (r *TimeReader) Zone() *time.Location { return cmp.Or(r.Location, time.UTC) }

// localLayouts are times without a zone. A year in front, points or the name of a month tell the day from
// the month; 01/12/2026 has two meanings, so it is missing. Seconds may have a fraction.
var localLayouts = []string{
	"2006-01-02 15:04:05", "2006-01-02T15:04:05", "2006-01-02 15:04", "2006-01-02T15:04", time.DateOnly,
	"2006/1/2 15:04:05", "2006/1/2 15:04", "2006/1/2",
	"2.1.2006 15:04:05", "2.1.2006 15:04", "2.1.2006", "2.1.2006, 15:04:05", "2.1.2006, 15:04",
	"2006-01-02 3:04:05 PM", "Jan 2, 2006, 3:04:05 PM", "Jan 2, 2006 3:04:05 PM", "Jan 2, 2006 15:04:05", "Jan 2, 2006",
	"2 Jan 2006 15:04:05", "2 Jan 2006 15:04", "2 Jan 2006", "2-Jan-2006 15:04:05", "2-Jan-2006",
	"Mon, 2 Jan 2006 15:04:05", "Mon Jan 2 2006 15:04:05",
}

// compactLayouts are numbers that are dates, by their length. As Unix times they would lie in 1970, 1976
// or after 2500.
var compactLayouts = map[int]string{8: "20060102", 12: "200601021504", 14: "20060102150405"}

// MinUnixSeconds is the first Unix time that is taken for one, in March 1973. Smaller numbers are zeros, durations, or
// days as spreadsheets count them.
const MinUnixSeconds = 100_000_000

// zoneHours are the offsets of abbreviations that usually mean one zone. Those of North America are as in
// RFC 5322, except CST, which is as often China's.
var zoneHours = map[string]int{
	"Z": 0, "UTC": 0, "GMT": 0, "UT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3,
	"EST": -5, "EDT": -4, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7, "JST": 9,
}

var (
	clockAndZone   = regexp.MustCompile(`^([^:]*[0-9]:[0-9][0-9:.,]*(?:\s?[AaPp][Mm]\b)?)\s*([^(\[]*?)\s*(?:[(\[](.*)[)\]])?$`)
	zoneOffset     = regexp.MustCompile(`^(?:UTC|GMT|UT)?\s?([+-])([0-9]{1,2}):?([0-9]{2})?$`)
	dayOrMonth     = regexp.MustCompile(`^[0-9]{1,2}[/-][0-9]{1,2}[/-]([0-9]{4}|[0-9]{2})\b`)
	numericTime    = regexp.MustCompile(`^-?[0-9]+(\.[0-9]*)?([eE]\+?[0-9]+)?$`)
	spacesInTimes  = strings.NewReplacer("\u00a0", " ", "\u202f", " ")
	timeDirectives = regexp.MustCompile(`%.?`)
)

// Read reads a time. Errors say what to add to the mapping of an import.
func (r *TimeReader) Read(text string) (t time.Time, err error) {
	text = strings.TrimSpace(spacesInTimes.Replace(text))
	if r.format != "" {
		t, err := time.ParseInLocation(r.layout, text, r.Zone())
		if err != nil {
			return t, fmt.Errorf("invalid time %.50q: the mapping says timeFormat: %q", text, r.format)
		}
		return t, nil
	}
	if iso, ok := ParseTime(text); ok && !iso.Local {
		return iso.UTC(), nil
	}
	if numericTime.MatchString(text) {
		return r.parseNumericTime(text)
	}
	local := text
	zone := r.Zone()
	named := false
	if parts := clockAndZone.FindStringSubmatch(text); parts != nil && parts[2]+parts[3] != "" {
		local = parts[1]
		named = true
		if zone, err = r.zoneOf(cmp.Or(parts[2], parts[3])); err != nil {
			return t, fmt.Errorf("invalid time %.50q: %w", text, err)
		}
	}
	for i := range localLayouts {
		next := (r.lastLayout + i) % len(localLayouts)
		if t, err := time.ParseInLocation(localLayouts[next], local, zone); err == nil {
			r.lastLayout = next
			if !named && r.Zoneless == "" {
				r.Zoneless = text
			}
			return t, nil
		}
	}
	if dayOrMonth.MatchString(text) {
		return t, fmt.Errorf(`%.50q may begin with the day or the month; add timeFormat to the mapping, `+
			`for example timeFormat: "%%d/%%m/%%Y %%H:%%M"`, text)
	}
	return t, fmt.Errorf("invalid time %.50q; write 2026-05-01T10:00:00Z, or add timeFormat to the mapping", text)
}

func (r *TimeReader) parseNumericTime(text string) (t time.Time, err error) {
	if layout := compactLayouts[len(text)]; layout != "" {
		if t, err := time.ParseInLocation(layout, text, r.Zone()); err == nil && t.Year() >= 1900 && t.Year() < 2200 {
			return t, nil
		}
	}
	micros, ok := ParseUnixTime([]byte(text))
	if t := time.UnixMicro(micros); ok && t.Unix() >= MinUnixSeconds {
		return t, nil
	}
	return t, fmt.Errorf("invalid time %.50q: as a Unix time it must be between 1973 and 2199", text)
}

// zoneOf returns the zone with an offset such as GMT+1, an abbreviation or an IANA name.
func (r *TimeReader) zoneOf(text string) (*time.Location, error) {
	if parts := zoneOffset.FindStringSubmatch(text); parts != nil {
		offset, err := time.ParseDuration(parts[1] + parts[2] + "h" + parts[3] + strings.Repeat("m", min(len(parts[3]), 1)))
		return time.FixedZone("", int(offset.Seconds())), err
	}
	if r.Location != nil { // its abbreviations mean what they mean there
		inZone, err := time.ParseInLocation("2006 MST", "2026 "+text, r.Location)
		if err == nil && inZone.Location() == r.Location {
			inUTC := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
			return time.FixedZone(text, int(inUTC.Sub(inZone).Seconds())), nil
		}
	}
	if hours, ok := zoneHours[text]; ok {
		return time.FixedZone(text, hours*3600), nil
	}
	if zone, err := LoadZone(text); err == nil && strings.Contains(text, "/") {
		return zone, nil
	}
	return nil, fmt.Errorf("the time zone %.20q is unknown, or several have this name; "+
		"add the zone to the mapping, for example timezone: America/Chicago", text)
}

// goTimes are the directives of a timeFormat, as in strptime, in Go's notation. The first form takes one
// or two digits.
var goTimes = map[string][2]string{
	"%Y": {"2006", "2006"}, "%y": {"06", "06"}, "%m": {"1", "01"}, "%d": {"2", "02"}, "%H": {"15", "15"},
	"%I": {"3", "03"}, "%M": {"4", "04"}, "%S": {"5", "05"}, "%p": {"PM", "PM"}, "%b": {"Jan", "Jan"},
	"%B": {"January", "January"}, "%a": {"Mon", "Mon"}, "%A": {"Monday", "Monday"}, "%z": {"Z0700", "Z0700"},
	"%T": {"15:04:05", "15:04:05"}, "%F": {"2006-01-02", "2006-01-02"}, "%%": {"%", "%"},
}

// goLayout converts a timeFormat such as "%d/%m/%Y %H:%M:%S". Seconds may always have a fraction, so ".%f"
// is optional.
func goLayout(format string) (string, error) {
	format = strings.NewReplacer(".%f", "", ",%f", "").Replace(format)
	if rest := timeDirectives.ReplaceAllString(format, ""); strings.ContainsAny(rest, "0123456789") || rest == format {
		return "", fmt.Errorf(`timeFormat: %q must be written like "%%d/%%m/%%Y %%H:%%M:%%S"`, format)
	}
	var unknown error
	found := timeDirectives.FindAllStringIndex(format, -1)
	var out strings.Builder
	at := 0
	for _, f := range found {
		out.WriteString(format[at:f[0]])
		at = f[1]
		forms, ok := goTimes[format[f[0]:f[1]]]
		if !ok {
			unknown = fmt.Errorf("timeFormat: unknown directive %q; use %%Y %%m %%d %%H %%M %%S, %%y %%b %%I %%p or %%z",
				format[f[0]:f[1]])
		}
		if at < len(format) && format[at] == '%' {
			out.WriteString(forms[1]) // no separator ends the number
		} else {
			out.WriteString(forms[0])
		}
	}
	out.WriteString(format[at:])
	return out.String(), unknown
}
