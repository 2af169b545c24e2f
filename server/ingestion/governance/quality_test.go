package governance

import (
	"fmt"
	"math/rand"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var start = time.Date(2026, 5, 1, 0, 30, 0, 0, time.UTC)

// TestAReportEqualsACountOfAllEventsOfItsHours compares with a plain list.
func TestAReportEqualsACountOfAllEventsOfItsHours(t *testing.T) {
	r := rand.New(rand.NewSource(1))
	b := NewQualityStats()
	type noted struct {
		name, source string
		QualityEvent
	}
	var all []noted
	at := start
	for range 5000 {
		at = at.Add(time.Duration(r.Int63n(int64(2 * time.Minute))))
		e := QualityEvent{
			Received: at.UnixMicro(), Time: at.Add(-time.Duration(r.ExpFloat64()*float64(r.Int63n(int64(1000*time.Hour)))) + 10*time.Minute).UnixMicro(),
			Violating: r.Intn(3) == 0, Refused: r.Intn(5) == 0, Version: r.Intn(3),
		}
		e.Future = r.Intn(4) == 0
		x := noted{fmt.Sprint("e", r.Intn(3)), fmt.Sprint("s", r.Intn(2)), e}
		all = append(all, x)
		b.Series([]byte(x.name), []byte(x.source)).Note(&x.QualityEvent)
	}
	for _, hours := range []int{1, 5, 48} {
		from := at.Truncate(time.Hour).Add(-time.Duration(hours-1) * time.Hour)
		report := b.Report(QualityFilter{Hours: hours, Points: true}, at)
		require.Len(t, report.Series, 6)
		for _, s := range report.Series {
			var want QualityCounts
			for i := range all {
				x := &all[i]
				if x.name != s.Event || x.source != s.Source || x.Received < from.UnixMicro() {
					continue
				}
				want.Received++
				age := time.Duration(x.Received-x.Time) * time.Microsecond
				k := 0
				for k < len(LatenessBuckets) && age > LatenessBuckets[k] {
					k++
				}
				want.ages[k]++
				if x.Future {
					want.Future++
				}
				if x.Violating {
					want.Violating++
				}
				if x.Refused {
					want.Refused++
				}
			}
			require.Equal(t, want, s.QualityCounts)
			var sum QualityCounts
			for _, p := range s.Points {
				sum.add(&p.QualityCounts)
			}
			require.Equal(t, want, sum)
			require.LessOrEqual(t, len(s.Points), hours)
		}
	}
}

func TestTheWatermarkIsBehindNinetyNineOfAHundredEvents(t *testing.T) {
	b := NewQualityStats()
	s := b.Series([]byte("e"), []byte("web"))
	for i := range 1000 {
		late := 30 * time.Second
		if i%100 == 0 {
			late = 3 * time.Hour
		}
		s.Note(&QualityEvent{Received: start.UnixMicro(), Time: start.Add(-late).UnixMicro()})
	}
	require.Equal(t, start.Add(-time.Minute), *b.Report(QualityFilter{Hours: 1}, start).Sources[0].Watermark)
	for range 20 {
		s.Note(&QualityEvent{Received: start.UnixMicro(), Time: start.Add(-3 * time.Hour).UnixMicro()})
	}
	require.Equal(t, start.Add(-24*time.Hour), *b.Report(QualityFilter{Hours: 1}, start).Sources[0].Watermark)
	for range 1000 {
		s.Note(&QualityEvent{Received: start.UnixMicro(), Time: 0})
	}
	require.Nil(t, b.Report(QualityFilter{Hours: 1}, start).Sources[0].Watermark)
}

func TestNamesWithoutEndShareOneSeries(t *testing.T) {
	b := NewQualityStats()
	for i := range 3 * MaxSeries {
		b.Series(fmt.Appendf(nil, "e%d", i), nil).Note(&QualityEvent{Received: start.UnixMicro(), Time: start.UnixMicro()})
	}
	report := b.Report(QualityFilter{Hours: 1}, start)
	require.Len(t, report.Series, MaxSeries+1)
	require.Equal(t, Other, report.Series[0].Event)
	require.EqualValues(t, 2*MaxSeries, report.Series[0].Received)
}

func BenchmarkNote(b *testing.B) {
	board := NewQualityStats()
	name, source := []byte("product_viewed"), []byte("web")
	e := QualityEvent{Received: start.UnixMicro(), Time: start.UnixMicro(), Version: 3}
	for b.Loop() {
		board.Series(name, source).Note(&e)
	}
}
