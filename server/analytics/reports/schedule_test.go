package reports

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheScheduleFollowsTheClockOfItsZone(t *testing.T) {
	for _, test := range []struct{ name, every, weekday, zone, now, latest, next string }{
		{"a day", "day", "", "UTC", "2026-12-21T08:00:00Z", "2026-12-21T08:00:00Z", "2026-12-22T08:00:00Z"},
		{"just before", "day", "", "UTC", "2026-12-21T07:59:59Z", "2026-12-20T08:00:00Z", "2026-12-21T08:00:00Z"},
		{"another date than in UTC", "week", "monday", "Asia/Shanghai", "2026-12-20T23:59:00Z", "2026-12-14T08:00:00+08:00", "2026-12-21T08:00:00+08:00"},
		{"west of UTC", "week", "monday", "America/Los_Angeles", "2026-12-21T15:59:00Z", "2026-12-14T08:00:00-08:00", "2026-12-21T08:00:00-08:00"},
		{"summer time begins", "day", "", "Europe/Berlin", "2026-03-29T05:59:00Z", "2026-03-28T08:00:00+01:00", "2026-03-29T08:00:00+02:00"},
		{"summer time ends", "day", "", "Europe/Berlin", "2026-10-25T06:59:00Z", "2026-10-24T08:00:00+02:00", "2026-10-25T08:00:00+01:00"},
		{"a short month ends", "month", "", "Europe/Berlin", "2026-02-28T23:00:00Z", "2026-02-01T08:00:00+01:00", "2026-03-01T08:00:00+01:00"},
		{"a year ends", "month", "", "UTC", "2026-12-31T23:59:59Z", "2026-12-01T08:00:00Z", "2027-01-01T08:00:00Z"},
	} {
		s := Schedule{Every: test.every, Weekday: test.weekday, Hour: 8, Zone: test.zone}
		require.NoError(t, s.prepare())
		now, err := time.Parse(time.RFC3339, test.now)
		require.NoError(t, err)
		require.Equal(t, test.latest, s.latest(now).Format(time.RFC3339), test.name)
		require.Equal(t, test.next, s.next(now).Format(time.RFC3339), test.name)
	}
}

func TestAnHourThatTheClockShowsTwiceOrNeverIsDueOnce(t *testing.T) {
	s := Schedule{Every: "day", Hour: 2, Zone: "Europe/Berlin"}
	require.NoError(t, s.prepare())
	due := map[string]int{}
	start := time.Date(2026, 3, 28, 12, 0, 0, 0, time.UTC)
	for range 24 * 60 * 2 {
		due[s.latest(start).Format(time.RFC3339)]++
		start = start.Add(time.Minute)
	}
	require.Len(t, due, 3)
	require.Contains(t, due, "2026-03-29T03:00:00+02:00", "the clock goes from 2 to 3")
	require.Equal(t, "2026-10-25T02:00:00+02:00", s.latest(time.Date(2026, 10, 25, 1, 30, 0, 0, time.UTC)).Format(time.RFC3339))
}
