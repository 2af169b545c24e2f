package scan

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"spoor/engine/query/parser"
	"spoor/engine/value"
	"spoor/segment/batch"
)

func TestQuartersWithAChangeOfTheClockAreNotKept(t *testing.T) {
	quarterOf := func(str string) uint64 {
		at, err := time.Parse(time.RFC3339, str)
		require.NoError(t, err)
		return uint64(at.UnixMicro()-batch.MinTime) / quarterHour
	}
	in := func(zone string) *function {
		location, err := value.LoadZone(zone)
		require.NoError(t, err)
		return &function{location: location}
	}
	require.True(t, in("Asia/Kathmandu").isSameIn(quarterOf("2026-05-01T10:00:00Z")))
	require.True(t, in("Europe/Berlin").isSameIn(quarterOf("2026-03-29T01:00:00Z")), "it changes between quarters")
	require.False(t, in("America/St_Johns").isSameIn(quarterOf("2010-03-14T03:30:00Z")), "it changed at 00:01")
	require.False(t, in("Europe/Amsterdam").isSameIn(quarterOf("1930-01-01T10:00:00Z")), "20 minutes from UTC")
}

func TestPartsOfURLs(t *testing.T) {
	for str, want := range map[string][3]any{
		"https://Shop.example.com:80/product/123/?x=1#top": {"shop.example.com", "/product/123", "/product/*"},
		"http://example.com":         {"example.com", "/", "/"},
		"/user/3f2b8c1d-0d3e/edit":   {nil, "/user/3f2b8c1d-0d3e/edit", "/user/*/edit"},
		"/2026/05/01/facade":         {nil, "/2026/05/01/facade", "/*/*/*/facade"},
		"/iphone15/a1":               {nil, "/iphone15/a1", "/iphone15/a1"},
		"mailto:someone@example.com": {nil, nil, nil},
		"plain text":                 {nil, nil, nil},
		"":                           {nil, nil, nil},
	} {
		got := [3]any{ofURL(parser.FuncHost, str), ofURL(parser.FuncPath, str), ofURL(parser.FuncRoute, str)}
		require.Equal(t, want, got, str)
	}
}

func TestBuckets(t *testing.T) {
	for _, c := range []struct {
		v      float64
		bounds []float64
		want   string
	}{
		{0, []float64{10}, "0 to 10"},
		{10, []float64{10}, "10 to 20"},
		{-0.5, []float64{10}, "-10 to 0"},
		{0.3, []float64{0.1}, "0.3 to 0.4"},
		{1790000000123, []float64{1000}, "1790000000000 to 1790000001000"},
		{-1, []float64{0, 7}, "less than 0"},
		{0, []float64{0, 7}, "0 to 7"},
		{7, []float64{0, 7}, "7 or more"},
	} {
		require.Equal(t, c.want, bucketOf(c.v, c.bounds).(value.Label).Text)
	}
}
