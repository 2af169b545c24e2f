package parser

import (
	"encoding/csv"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func spanString(s Span, loc *time.Location) string {
	if s.IsEmpty() {
		return "none"
	}
	const layout = "2006-01-02T15:04Z07:00"
	return time.UnixMicro(s.From).In(loc).Format(layout) + " to " + time.UnixMicro(s.To).In(loc).Format(layout)
}

// testdata/calendar.sql says how the expected times were computed.
func TestTimelineAgreesWithPostgreSQL(t *testing.T) {
	file, err := os.Open("testdata/calendar.csv")
	require.NoError(t, err)
	defer file.Close()
	rows, err := csv.NewReader(file).ReadAll()
	require.NoError(t, err)
	require.Greater(t, len(rows), 500)
	now := time.Date(2027, 6, 1, 0, 0, 0, 0, time.UTC)
	for _, row := range rows {
		q, err := Parse(row[0])
		require.NoError(t, err, row[0])
		resolved, err := Parse(q.Resolved(now))
		require.NoError(t, err, row[0])
		span := func(column int) (s Span) {
			from, _ := strconv.ParseInt(row[column], 10, 64)
			to, _ := strconv.ParseInt(row[column+1], 10, 64)
			return Span{from * Second, to * Second}
		}
		loc, period := q.Location(), span(1)
		check := func(want, got Span, what string) {
			require.Equal(t, spanString(want, loc), spanString(got, loc), "%s of %s in %s", what, spanString(period, loc), row[0])
		}
		check(period, Span{q.Every.Start(period.To-1, loc), q.Every.Next(period.From, loc)}, "bounds")
		for _, timeline := range []*Timeline{q.Timeline(now), resolved.Timeline(now)} {
			check(span(3), timeline.ComparedWindow(period, Window{}), "counterpart")
			check(span(5), timeline.Window(period, Window{Rolling: Week}), "window")
		}
	}
}

func TestWindowsOfTheCurrentPeriod(t *testing.T) {
	for _, c := range []struct{ now, query, window, compared string }{
		{"2026-10-10T09:00", "count rolling 7d of a every month this year compare", "2026-10-04T00:00Z to 2026-10-10T09:00Z", "2025-10-04T00:00Z to 2025-10-10T09:00Z"},
		{"2026-10-10T09:00", "count rolling 7d of a every month from 2026-10-01 to 2027-01-01 compare", "2026-10-04T00:00Z to 2026-10-11T00:00Z", "2026-07-04T00:00Z to 2026-07-10T09:00Z"},
		{"2026-10-07T09:00", "count rolling 3d of a every week last 14d compare", "2026-10-05T00:00Z to 2026-10-07T09:00Z", "2026-09-21T00:00Z to 2026-09-23T09:00Z"},
		{"2026-10-10T09:30", "count rolling 2h of a every day today compare", "2026-10-10T08:00Z to 2026-10-10T09:30Z", "2026-10-09T08:00Z to 2026-10-09T09:30Z"},
		{"2026-10-10T09:00", "count rolling 1d of a every day last 7d compare", "2026-10-10T00:00Z to 2026-10-10T09:00Z", "2026-10-03T00:00Z to 2026-10-03T09:00Z"},
		{"2026-03-31T09:30", "count of a every hour today compare last month", "2026-03-31T09:00Z to 2026-03-31T09:30Z", "2026-02-28T09:00Z to 2026-02-28T09:30Z"},
		{"2028-02-29T09:30", "count of a every day today compare last year", "2028-02-29T00:00Z to 2028-02-29T09:30Z", "2027-02-28T00:00Z to 2027-02-28T09:30Z"},
		{"2028-02-29T09:30", "count of a every day last 7d compare last year", "2028-02-29T00:00Z to 2028-02-29T09:30Z", "none"},
		// The 30 days before happen to begin on the same day of the month.
		{"2026-06-08T09:00", "count of a every day last 30d compare", "2026-06-08T00:00Z to 2026-06-08T09:00Z", "2026-05-09T00:00Z to 2026-05-09T09:00Z"},
	} {
		now, err := time.Parse("2006-01-02T15:04", c.now)
		require.NoError(t, err)
		q, err := Parse("trend " + c.query)
		require.NoError(t, err, c.query)
		start := q.Every.Start(now.UnixMicro(), time.UTC)
		period, window := Span{start, q.Every.Next(start, time.UTC)}, q.Trend.Series[0].Measures[0].Window
		require.Equal(t, c.window, spanString(q.Timeline(now).Window(period, window), time.UTC), c.query)
		require.Equal(t, c.compared, spanString(q.Timeline(now).ComparedWindow(period, window), time.UTC), c.query)
	}
}
