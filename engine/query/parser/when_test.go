package parser

import (
	"archive/zip"
	"os/exec"
	"path/filepath"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/value"
)

func TestLocalTimeResolvesInItsZone(t *testing.T) {
	for _, c := range []struct{ zone, local, utc string }{
		{"UTC", "2026-05-01", "2026-05-01T00:00:00Z"},
		{"Europe/Berlin", "2026-05-01", "2026-04-30T22:00:00Z"},
		{"Asia/Kathmandu", "2026-05-01", "2026-04-30T18:15:00Z"},
		{"Europe/Berlin", "2026-03-29T02:30", "2026-03-29T01:00:00Z"}, // skipped: the moment of the skip
		{"Europe/Berlin", "2026-10-25T02:30", "2026-10-25T00:30:00Z"}, // twice: the first
		{"Europe/Berlin", "2026-10-25T03:00", "2026-10-25T02:00:00Z"}, // behind both
		{"America/Sao_Paulo", "2018-11-04", "2018-11-04T03:00:00Z"},   // the day begins at one o'clock
		{"America/St_Johns", "2006-10-29", "2006-10-29T02:30:00Z"},    // midnight twice, from 00:01 back
		{"Pacific/Apia", "2011-12-30", "2011-12-30T10:00:00Z"},        // a day that did not exist
		{"Pacific/Apia", "2011-12-31", "2011-12-30T10:00:00Z"},        // begins where it would have
	} {
		loc, err := value.LoadZone(c.zone)
		require.NoError(t, err)
		at, ok := parseTime(c.local)
		require.True(t, ok)
		got := time.UnixMicro(at.Resolve(loc)).UTC().Format(time.RFC3339)
		require.Equal(t, c.utc, got, "%s in %s", c.local, c.zone)
	}
}

// The definition, spelled out minute by minute: the first moment of all whose
// clock shows the time or, if none does, the first whose clock is beyond it.
func TestResolveMatchesZoneTransitions(t *testing.T) {
	for _, name := range []string{"Europe/Berlin", "America/St_Johns", "Asia/Kathmandu", "Africa/Casablanca", "Pacific/Apia", "Australia/Lord_Howe", "America/Sao_Paulo"} {
		loc, err := value.LoadZone(name)
		require.NoError(t, err)
		for _, year := range []int{2006, 2011, 2018, 2026} {
			at := time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)
			for at.Year() == year {
				_, end := at.In(loc).ZoneBounds()
				if end.IsZero() || end.UTC().Year() != year {
					break
				}
				checkAround(t, loc, end)
				at = end.UTC()
			}
		}
	}
}

func checkAround(t *testing.T, loc *time.Location, transition time.Time) {
	_, before := transition.Add(-time.Second).In(loc).Zone()
	walls := map[int64]int64{} // of each minute, the first moment
	for m := -30 * 60; m <= 30*60; m++ {
		at := transition.Add(time.Duration(m) * time.Minute)
		_, offset := at.In(loc).Zone()
		wall := at.UnixMicro() + int64(offset)*Second
		if _, ok := walls[wall]; !ok {
			walls[wall] = at.UnixMicro()
		}
	}
	for m := -3 * 60; m <= 3*60; m += 15 {
		local := transition.UnixMicro() + int64(before)*Second + int64(m)*Minute
		want, ok := walls[local]
		if !ok {
			want = transition.UnixMicro()
		}
		require.Equal(t, want, Time{Local: true, Micros: local}.Resolve(loc), "%s at %s", loc, transition)
	}
}

func TestAChangeOfTheClockEndsAnHour(t *testing.T) {
	for _, c := range []struct{ zone, from, local string }{
		{"America/St_Johns", "2006-10-29T02:30:00Z", "00:00 23:01 00:00 01:00"}, // back from 00:01
		{"Australia/Lord_Howe", "2026-10-03T14:30:00Z", "01:00 02:30 03:00 04:00"},
		{"Europe/Berlin", "2026-10-25T00:00:00Z", "02:00 02:00 03:00 04:00"},
	} {
		loc, err := value.LoadZone(c.zone)
		require.NoError(t, err)
		from, err := time.Parse(time.RFC3339, c.from)
		require.NoError(t, err)
		every := Interval{Unit: UnitHour}
		at := every.Start(from.UnixMicro(), loc)
		var hours []string
		for range 4 {
			hours = append(hours, time.UnixMicro(at).In(loc).Format("15:04"))
			at = every.Next(at, loc)
		}
		require.Equal(t, c.local, strings.Join(hours, " "), c.zone)
	}
}

func TestLastEndsNow(t *testing.T) {
	q, err := Parse("sessions last 3d")
	require.NoError(t, err)
	now := time.Date(2026, 5, 10, 12, 0, 0, 0, time.UTC)
	from, to := q.Range.Resolve(now, q.Location())
	require.Equal(t, now.UnixMicro(), to)
	require.Equal(t, 3*Day, to-from)
}

func TestLastReturnsAsManyPeriodsAsItSays(t *testing.T) {
	now := time.Date(2026, 5, 10, 12, 34, 0, 0, time.UTC) // a Sunday
	for text, want := range map[string]string{
		"last 7d every day":                      "2026-05-04T00:00:00Z",
		`last 7d every day tz "Asia/Kathmandu"`:  "2026-05-03T18:15:00Z",
		`last 60d every day tz "Europe/Berlin"`:  "2026-03-11T23:00:00Z",
		"last 2w every week":                     "2026-04-27T00:00:00Z",
		"last 2w every 1w":                       "2026-04-27T00:00:00Z",
		"last 1d every hour":                     "2026-05-09T13:00:00Z",
		`last 1d every hour tz "Asia/Kathmandu"`: "2026-05-09T13:15:00Z",
		"last 1d every 6h":                       "2026-05-09T18:00:00Z",
		"last 7d":                                "2026-05-03T12:34:00Z",
		"last 30d every month":                   "2026-04-10T12:34:00Z",
		"last 10d every week":                    "2026-04-30T12:34:00Z",
		"last 7 days every day":                  "2026-05-04T00:00:00Z",
		"last 2 weeks every week":                "2026-04-27T00:00:00Z",
		"last 1 day":                             "2026-05-09T12:34:00Z",
		"last 3 months":                          "2026-02-10T12:34:00Z",
		`last 3 months tz "Europe/Berlin"`:       "2026-02-10T13:34:00Z", // the clocks changed in March
		"last 3 months every month":              "2026-03-01T00:00:00Z",
		"last 3 months every day":                "2026-02-11T00:00:00Z",
		"last 3 months every week":               "2026-02-10T12:34:00Z",
		"last 3 months every quarter":            "2026-04-01T00:00:00Z",
		"last 2 months every quarter":            "2026-03-10T12:34:00Z",
		"last 2 quarters every quarter":          "2026-01-01T00:00:00Z",
		"last 2 quarters every month":            "2025-12-01T00:00:00Z",
		"last 1 year every month":                "2025-06-01T00:00:00Z",
		"last 2 years every year":                "2025-01-01T00:00:00Z",
	} {
		q, err := Parse("trend count of any " + text)
		require.NoError(t, err, text)
		from, to := q.Times(now)
		require.Equal(t, want, time.UnixMicro(from).UTC().Format(time.RFC3339), text)
		require.Equal(t, now.UnixMicro(), to, text)
	}
}

func TestCalendarRanges(t *testing.T) {
	now := time.Date(2026, 5, 10, 12, 34, 0, 0, time.UTC) // a Sunday
	for text, want := range map[string][2]string{
		"today":                           {"2026-05-10T00:00:00Z", "2026-05-10T12:34:00Z"},
		"yesterday":                       {"2026-05-09T00:00:00Z", "2026-05-10T00:00:00Z"},
		"this week":                       {"2026-05-04T00:00:00Z", "2026-05-10T12:34:00Z"},
		"last week":                       {"2026-04-27T00:00:00Z", "2026-05-04T00:00:00Z"},
		"this month":                      {"2026-05-01T00:00:00Z", "2026-05-10T12:34:00Z"},
		"last month":                      {"2026-04-01T00:00:00Z", "2026-05-01T00:00:00Z"},
		"this quarter":                    {"2026-04-01T00:00:00Z", "2026-05-10T12:34:00Z"},
		"last quarter":                    {"2026-01-01T00:00:00Z", "2026-04-01T00:00:00Z"},
		"this year":                       {"2026-01-01T00:00:00Z", "2026-05-10T12:34:00Z"},
		"last year":                       {"2025-01-01T00:00:00Z", "2026-01-01T00:00:00Z"},
		`today tz "Asia/Tokyo"`:           {"2026-05-09T15:00:00Z", "2026-05-10T12:34:00Z"},
		`this week tz "Pacific/Auckland"`: {"2026-05-10T12:00:00Z", "2026-05-10T12:34:00Z"}, // Monday already
		`last quarter tz "Europe/Berlin"`: {"2025-12-31T23:00:00Z", "2026-03-31T22:00:00Z"},
		"last month every week":           {"2026-04-01T00:00:00Z", "2026-05-01T00:00:00Z"},
	} {
		q, err := Parse("trend count of any " + text)
		require.NoError(t, err, text)
		from, to := q.Times(now)
		got := [2]string{time.UnixMicro(from).UTC().Format(time.RFC3339), time.UnixMicro(to).UTC().Format(time.RFC3339)}
		require.Equal(t, want, got, text)
	}
}

func TestCurrentDayIsNotEmptyAtMidnight(t *testing.T) {
	q, err := Parse("events today")
	require.NoError(t, err)
	from, to := q.Times(time.Date(2026, 5, 10, 0, 0, 0, 0, time.UTC))
	require.Equal(t, int64(1), to-from)
}

func TestComparedRanges(t *testing.T) {
	for _, c := range []struct{ now, text, from, to string }{
		// The period before, and of a running one the same part.
		{"2026-05-10T12:00", "last 30d compare", "2026-03-11T12:00", "2026-04-10T12:00"},
		{"2026-05-10T12:00", "last 7d every day compare", "2026-04-27T00:00", "2026-05-03T12:00"},
		{"2026-05-10T12:00", "last 2w every week compare", "2026-04-13T00:00", "2026-04-26T12:00"},
		{"2026-05-10T12:00", "last 3 months compare", "2025-11-10T12:00", "2026-02-10T12:00"},
		{"2026-05-31T12:00", "last 3 months every month compare", "2025-12-01T00:00", "2026-03-01T00:00"},
		{"2026-05-10T12:00", "last 3 months every day compare", "2025-11-11T00:00", "2026-02-10T12:00"},
		{"2026-05-10T12:00", "last 1 year every month compare", "2024-06-01T00:00", "2025-05-10T12:00"},
		{"2026-05-10T12:00", "today compare", "2026-05-09T00:00", "2026-05-09T12:00"},
		{"2026-05-10T12:00", "this week compare", "2026-04-27T00:00", "2026-05-03T12:00"},
		{"2026-05-10T12:00", "this month compare", "2026-04-01T00:00", "2026-04-10T12:00"},
		{"2026-05-10T12:00", "this quarter compare", "2026-01-01T00:00", "2026-02-10T12:00"},
		{"2026-05-10T12:00", "this year compare", "2025-01-01T00:00", "2025-05-10T12:00"},
		{"2026-05-10T12:00", "last month compare", "2026-03-01T00:00", "2026-04-01T00:00"},
		{"2026-05-10T12:00", "from 2026-05-01 to 2026-05-08 compare", "2026-04-24T00:00", "2026-05-01T00:00"},
		{"2026-05-10T12:00", "from 2026-05-01 to 2026-06-01 compare", "2026-04-01T00:00", "2026-04-10T12:00"},
		{"2026-05-10T12:00", "from 2026-05-01T10:00 to 2026-05-01T11:00 compare", "2026-05-01T09:00", "2026-05-01T10:00"},
		// The same range earlier.
		{"2026-05-10T12:00", "today compare last week", "2026-05-03T00:00", "2026-05-03T12:00"},
		{"2026-05-10T12:00", "last 7d compare yesterday", "2026-05-02T12:00", "2026-05-09T12:00"},
		{"2026-05-10T12:00", "last month compare last year", "2025-04-01T00:00", "2025-05-01T00:00"},
		{"2026-05-10T12:00", "last 30d compare last year", "2025-04-10T12:00", "2025-05-10T12:00"},
		{"2026-05-10T12:00", "compare last quarter", "2026-01-10T12:00", "2026-02-10T12:00"},
		{"2026-05-10T12:00", "today compare from 2026-04-01 to 2026-04-02", "2026-04-01T00:00", "2026-04-02T00:00"},
		// Days that the other month does not have.
		{"2026-03-31T12:00", "this month compare", "2026-02-01T00:00", "2026-03-01T00:00"},
		{"2026-04-30T12:00", "from 2026-03-30 to 2026-03-31 compare last month", "2026-02-28T00:00", "2026-03-01T00:00"},
		{"2028-02-29T12:00", "today compare last year", "2027-02-28T00:00", "2027-02-28T12:00"},
		// A day has the same hours of the clock, also where one is missing.
		{"2026-03-29T12:00", `today tz "Europe/Berlin" compare`, "2026-03-28T00:00", "2026-03-28T12:00"},
		{"2026-03-30T12:00", `yesterday tz "Europe/Berlin" compare`, "2026-03-28T00:00", "2026-03-29T00:00"},
		{"2026-03-30T12:00", `from 2026-03-29 to 2026-03-30 tz "Europe/Berlin" compare`, "2026-03-28T00:00", "2026-03-29T00:00"},
	} {
		q, err := Parse("trend count of any " + c.text)
		require.NoError(t, err, c.text)
		now, err := time.ParseInLocation("2006-01-02T15:04", c.now, q.Location())
		require.NoError(t, err)
		from, to := q.ComparedTimes(now)
		clock := func(micros int64) string { return time.UnixMicro(micros).In(q.Location()).Format("2006-01-02T15:04") }
		require.Equal(t, [2]string{c.from, c.to}, [2]string{clock(from), clock(to)}, "%s at %s", c.text, c.now)
	}
}

func TestUnknownTimeZonesFail(t *testing.T) {
	for _, name := range []string{"", "Local", "UTC+25", "../../etc/passwd", "Europe", "europe/berlin", "Europe/Berlin\n", "zone.tab", "posixrules", "Africa/Abidjan\nAfrica/Accra"} {
		_, err := value.LoadZone(name)
		require.Error(t, err, "%q", name)
	}
	for _, name := range value.ZoneNames() {
		_, err := value.LoadZone(name)
		require.NoError(t, err, name)
	}
}

func TestTimeZoneListMatchesTheToolchain(t *testing.T) {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Skip("the toolchain is not here: ", err)
	}
	db, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		t.Skip("the toolchain's database is not here: ", err)
	}
	defer db.Close()
	known := value.ZoneNames()
	require.True(t, sort.StringsAreSorted(known))
	for _, f := range db.File {
		switch f.Name {
		case "Factory", "localtime", "posixrules":
			continue
		}
		if !strings.HasSuffix(f.Name, "/") {
			require.Contains(t, known, f.Name)
		}
	}
}
