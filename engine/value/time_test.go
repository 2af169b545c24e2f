package value

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheSizeOfAUnixTimeTellsItsUnit(t *testing.T) {
	want := time.Date(2026, 11, 28, 12, 0, 0, 0, time.UTC)
	for text, fraction := range map[string]time.Duration{
		"1795867200": 0, "1795867200.5": 500 * time.Millisecond, "1795867200123": 123 * time.Millisecond,
		"1795867200123.4": 123400 * time.Microsecond, "1795867200123456": 123456 * time.Microsecond,
		"1795867200123456789": 123456 * time.Microsecond, "1.7958672e9": 0,
	} {
		micros, ok := ParseUnixTime([]byte(text))
		require.True(t, ok, text)
		require.Equal(t, want.Add(fraction), time.UnixMicro(micros).UTC(), text)
	}
	for _, text := range []string{"20261201", "19991231", "", "-", "1e30", "NaN", "Inf", "99999999999", "9223372036854775807", "0x10"} {
		_, ok := ParseUnixTime([]byte(text))
		require.False(t, ok, text)
	}
}

func TestTimesAreReadInEveryISOSpelling(t *testing.T) {
	ten := time.Date(2026, 5, 1, 10, 0, 0, 0, time.UTC).UnixMicro()
	for s, want := range map[string]Time{
		"2026-05-01": {true, ten - 10*3600e6}, "2026-05-01T10:00": {true, ten}, "2026-05-01 10:00:00": {true, ten},
		"2026-05-01t10:00:00z": {false, ten}, "2026-05-01T12:00+02:00": {false, ten}, "2026-05-01 12:00:00 +0200": {false, ten},
		"2026-05-01 07:00:00-03": {false, ten}, "2026-05-01T10:00:00.000001999Z": {false, ten + 1}, "2026-05-01T10:00:00,5Z": {false, ten + 5e5},
	} {
		got, ok := ParseTime(s)
		require.True(t, ok, s)
		require.Equal(t, want, got, s)
	}
	for _, s := range []string{"", "2026", "2026-02-30", "2026-05-01T", "2026-05-01Z", "2026-05-01T10", "2026-05-01T10:00 CET", "01/05/2026"} {
		_, ok := ParseTime(s)
		require.False(t, ok, s)
	}
}
