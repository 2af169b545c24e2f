package table

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNumbersReadWell(t *testing.T) {
	for n, want := range map[int64]string{0: "0", 7: "7", 999: "999", 1000: "1,000", -1234567: "-1,234,567", 100000: "100,000"} {
		require.Equal(t, want, Count(n))
	}
	for v, want := range map[float64]string{0: "0", 0.5: "0.5", 0.12345: "0.1235", 12.5: "12.5", 1234.567: "1,234.57", 3: "3", -2.5: "-2.5", 1e20: "1e+20", 0.00001: "1e-05"} {
		require.Equal(t, want, Decimals(v))
	}
	for seconds, want := range map[float64]string{0.25: "250 ms", 12.34: "12.3 s", 90: "1 m 30 s", 3700: "1 h 01 m", 200000: "2 d 07 h"} {
		require.Equal(t, want, Duration(seconds))
	}
	for at, want := range map[string]string{
		"2026-05-01T00:00:00Z": "2026-05-01", "2026-05-01T10:30:00Z": "2026-05-01 10:30",
		"2026-05-01T10:30:05.25Z": "2026-05-01 10:30:05.25", "2026-05-01T00:00:00+02:00": "2026-05-01", "soon": "soon",
	} {
		require.Equal(t, want, Moment(at))
	}
}

func TestASparklineThinsWhatIsTooWide(t *testing.T) {
	require.Equal(t, "▁▅█", sparkline([]float64{0, 5, 9.9}, 10))
	require.Equal(t, "▁▁", sparkline([]float64{0, 0}, 10))
	require.Equal(t, "██", sparkline([]float64{1, 1, 1, 1}, 2))
}

func TestRowsSayWhichColumnsAreNumbers(t *testing.T) {
	columns, rows, err := Records([]byte(`{"kind":"trend","by":["plan"],"series":[{"measure":"users","event":"any","key":["=pro"],"points":[{"t":"2026-05-01T00:00:00Z","value":12}]}]}`))
	require.NoError(t, err)
	require.Equal(t, []Column{{Name: "t"}, {Name: "measure"}, {Name: "event"}, {Name: "plan"}, {Name: "value", IsNumber: true}}, columns)
	require.Equal(t, [][]string{{"2026-05-01T00:00:00Z", "users", "any", "=pro", "12"}}, rows)
	columns, rows, err = Records([]byte(`{"kind":"funnel","steps":[{"event":"a","users":2,"conversion":1,"step_conversion":1,"median_seconds":null}]}`))
	require.NoError(t, err)
	require.Equal(t, "step event users", columns[1].Name+" "+columns[2].Name+" "+columns[3].Name)
	require.True(t, columns[1].IsNumber && !columns[2].IsNumber && columns[6].IsNumber)
	require.Equal(t, []string{"", "1", "a", "2", "1", "1", ""}, rows[0])
	_, _, err = Records([]byte("nonsense"))
	require.Error(t, err)
}

func TestCSVRunsNoFormulaFromAnEvent(t *testing.T) {
	tables, err := Of([]byte(`{"kind":"top","values":[{"value":"=1+1","count":2,"users":1},{"value":-3,"count":1,"users":1}]}`), Programs)
	require.NoError(t, err)
	require.Equal(t, "value,count,users\n\"'=1+1\",2,1\n-3,1,1\n", string(AppendCSV(nil, tables)))
}
